import { expect } from 'chai'
import { startCluster, useVirtualTime, type VirtualCluster } from '../support/virtual-cluster.ts'
import { eventually, sleep } from '../support/virtual-time.ts'

/** Holds back all that these members send and receive. @returns a function that ends the stall */
function stall<Name extends string> (cluster: VirtualCluster<Name>, ...names: Name[]): () => void {
  const releases = names.flatMap(name =>
    cluster.names.flatMap(other => [cluster.hold(name, other), cluster.hold(other, name)]))
  return () => { for (const release of releases) release() }
}

function within<T> (ms: number, call: Promise<T>): Promise<T | 'waiting'> {
  return Promise.race([call, sleep(ms).then(() => 'waiting' as const)])
}

describe('hedged gets', () => {
  useVirtualTime()

  it('a get waits 500 ms for a stalled owner, and later gets and lists do not wait again', async () => {
    const cluster = await startCluster(['a', 'b', 'c'], { membership: 'manual' })
    const { a } = await cluster.group()
    const [key = '', ...list] = [...cluster.keys(2, 'b', 'c'), cluster.key('b', 'a')]
    // the successor's lease from the owner ends meanwhile
    await sleep(10_000)
    stall(cluster, 'b')
    const getting = a.get(key)
    expect([await within(490, getting), await within(120, getting)]).to.deep.equal(['waiting', `${key} from c`])
    expect(await within(5, a.getMany(list))).to.deep.equal([`${list[0]} from c`, `${list[1]} from a`])
    expect(a.stats()).to.include({ gets: 3, hedgedGets: 3, peerHits: 2, loaded: 1 })
  })

  it('the next owner keeps what it has loaded for a killed owner before the others confirm the death', async () => {
    const cluster = await startCluster(['a', 'b', 'c', 'd'])
    const { a, c } = await cluster.group()
    const key = cluster.key('b', 'c')
    const wake = stall(cluster, 'd')
    await cluster.kill('b')
    expect([await a.get(key), c.owner(key).name]).to.deep.equal([`${key} from c`, 'b'])
    wake()
    await eventually(() => c.owner(key).self)
    await sleep(10_000)
    expect([await c.get(key), c.stats().loads]).to.deep.equal([`${key} from c`, 1])
  })

  it('what a member has loaded for a stalled owner is not listed or kept after that owner is back', async () => {
    const cluster = await startCluster(['a', 'b', 'c'], { membership: 'manual' })
    const { a, c } = await cluster.group(name => ({
      load: (key, { setTtl }) => {
        setTtl(name === 'b' ? 0 : '1h')
        return `${key} from ${name}`
      }
    }))
    const wake = stall(cluster, 'b')
    // the successor's lease from the owner ends meanwhile
    await sleep(6_000)
    const key = cluster.key('b', 'c')
    expect([await a.get(key), c.stats().hotItems]).to.deep.equal([`${key} from c`, 1])
    wake()
    await sleep(1_000)
    for await (const listed of a.keys()) expect.fail(`${listed} is listed`)
    await sleep(7_000)
    expect(c.stats().hotItems).to.equal(0)
  })

  it('with copies: 2, a hedged get takes the replica, and loads only what has none', async () => {
    const cluster = await startCluster(['a', 'b', 'c'])
    const { a, b } = await cluster.group({ copies: 2, hedge: '20ms' })
    const [missing = '', ...cached] = [...cluster.keys(2, 'b', 'c'), cluster.key('b', 'a')]
    const values = await b.getMany(cached)
    await sleep(500)
    stall(cluster, 'b')
    expect(await within(30, a.getMany([missing, ...cached]))).to.deep.equal([`${missing} from c`, ...values])
  })

  it('a load of five seconds runs once, even if its owner pauses briefly', async () => {
    const cluster = await startCluster(['a', 'b', 'c'])
    const { a } = await cluster.group(name => ({ hedge: '20ms', load: () => sleep(5_000).then(() => name) }))
    const getting = a.get(cluster.key('b'))
    await sleep(1_000)
    await sleep(100).then(stall(cluster, 'b'))
    expect([await getting, a.stats().hedgedGets]).to.deep.equal(['b', 0])
  })

  it('a healthy owner is not hedged while a group with a longer `hedge` waits for it too', async () => {
    const cluster = await startCluster(['a', 'b'], { membership: 'manual' })
    const slowly = (hedge: number) => (name: string) => ({ hedge, load: () => sleep(1_000).then(() => name) })
    const patient = await cluster.group(slowly(500))
    const hasty = await cluster.group(slowly(50))
    for (const [i, key] of cluster.keys(20, 'b').entries()) {
      await Promise.all([patient.a.get(key), sleep(5 + 10 * i).then(() => hasty.a.get(key))])
      await sleep(1_000)
    }
    expect(hasty.a.stats()).to.include({ peerHits: 20, hedgedGets: 0 })
  })

  it('by default a get waits for ten typical loads, also in a process that has loaded nothing', async () => {
    const cluster = await startCluster(['a', 'b'], { membership: 'manual' })
    const { a } = await cluster.group(name => ({ load: () => sleep(150).then(() => name) }))
    const [first = '', second = ''] = cluster.keys(2, 'b')
    await a.get(first)
    stall(cluster, 'b')
    const getting = a.get(second)
    expect([await within(1_600, getting), await within(400, getting)]).to.deep.equal(['waiting', 'a'])
  })

  it('the default wait falls back to 500 ms after loads have become fast', async () => {
    const cluster = await startCluster(['a', 'b'], { membership: 'manual' })
    const [slow = '', before = '', after = '', ...fast] = cluster.keys(43, 'b')
    const { a } = await cluster.group(name => ({ load: key => key === slow ? sleep(150).then(() => name) : name }))
    await a.get(slow)
    void sleep(1_000).then(stall(cluster, 'b'))
    expect(await a.get(before)).to.equal('b')
    for (const key of fast) await a.get(key)
    stall(cluster, 'b')
    const getting = a.get(after)
    expect([await within(490, getting), await within(120, getting)]).to.deep.equal(['waiting', 'a'])
  })

  for (const [when, options] of Object.entries({
    'hedge is false': { hedge: false as const },
    'the other load is slower': { load: () => sleep(2_000).then(() => 'loaded') },
    'the other load fails': { load: () => { throw new Error('the source is down') } },
    'no other member has a value or a loader': { load: undefined }
  })) {
    it(`a get returns the value of a stalled owner if ${when}`, async () => {
      const cluster = await startCluster(['a', 'b', 'c'])
      const { a, b } = await cluster.group(options)
      const key = cluster.key('b', 'c')
      await b.set(key, 'set')
      void sleep(900).then(stall(cluster, 'b'))
      expect(await within(910, a.get(key))).to.equal('set')
    })
  }

  it('without a loader, `hedge` ends the wait for a stalled member that may be about to load the group', async () => {
    const cluster = await startCluster(['a', 'b', 'c'])
    const wake = stall(cluster, 'c')
    cluster.member('b').group('new', { hedge: '20ms' })
    const a = cluster.member('a').group('new', { hedge: '20ms' })
    const keys = Array.from({ length: 20 }, (_, i) => `k${i}`)
    // it may also be the previous owner of a key, which gets half a second
    expect(await within(1_000, a.getMany(keys))).to.deep.equal(keys.map(() => undefined))
    wake()
  })

  it('without a loader, `hedge` ends the wait for a stalled owner with the replica or a miss', async () => {
    const cluster = await startCluster(['a', 'b', 'c'], { membership: 'manual' })
    const single = await cluster.group({ load: undefined, hedge: '20ms' })
    const double = await cluster.group({ load: undefined, hedge: '20ms', copies: 2 })
    const keys = [cluster.key('b', 'c'), cluster.key('b', 'a')]
    for (const { b } of [single, double]) await b.setMany(keys.map(key => [key, 'set']))
    await sleep(500)
    const wake = stall(cluster, 'b')
    const reads = [single, double].map(({ a }) => Promise.all([a.getMany(keys), ...keys.map(key => a.has(key))]))
    expect(await within(30, Promise.all(reads)))
      .to.deep.equal([[[undefined, undefined], false, false], [['set', 'set'], true, true]])
    wake()
    await sleep()
    expect(await single.a.getMany(keys)).to.deep.equal(['set', 'set'])
  })

  it('a process without a loader gets no miss from `hedge` if other members load the group', async () => {
    const cluster = await startCluster(['a', 'b'])
    const { a } = await cluster.group(name => name === 'a' ? { load: undefined, hedge: '20ms' } : { hedge: '20ms' })
    void sleep(200).then(stall(cluster, 'b'))
    expect(await a.get('k')).to.equal('k from b')
  })

  it('a get is hedged by a member that has passed it on to a stalled owner', async () => {
    const cluster = await startCluster(['a', 'b', 'c'], { membership: 'manual' })
    const { a } = await cluster.group({ hedge: '20ms' })
    await cluster.setRing(['a', 'c'], 'a')
    stall(cluster, 'b')
    expect(await within(30, a.get(cluster.key('b', 'c')))).to.match(/from c/)
  })

  it('a process does not hedge while most members are stalled', async () => {
    const cluster = await startCluster(['a', 'b', 'c', 'd'])
    const { a } = await cluster.group({ hedge: '20ms' })
    void sleep(300).then(stall(cluster, 'b', 'c', 'd'))
    expect(await a.get(cluster.key('b', 'a'))).to.match(/from b/)
  })

  for (const [hedge, roundTime] of [[20, 30], [1_000, 450]] as const) {
    it(`a process does not hedge after ${hedge} ms while its own event loop is late`, async () => {
      const cluster = await startCluster(['a', 'b'], { membership: 'manual' })
      const { a } = await cluster.group({ hedge })
      stall(cluster, 'b')
      const getting = a.get(cluster.key('b'))
      for (let round = 0; round < 10; round++) {
        expect(await within(1, getting)).to.equal('waiting')
        cluster.stall(roundTime)
      }
      expect(await within(1.5 * hedge, getting)).to.match(/from a/)
    })
  }

  it('getOrSet makes the value if the owner stalls, before or after it has granted the claim', async () => {
    const cluster = await startCluster(['a', 'b', 'c'])
    const { a, b } = await cluster.group({ load: undefined, hedge: '20ms' })
    const [first = '', second = ''] = cluster.keys(2, 'b', 'c')
    const making = a.getOrSet(first, () => sleep(10).then(() => 'one'))
    await sleep(5)
    const wake = stall(cluster, 'b')
    expect([await within(40, making), await within(5, a.getOrSet(second, () => 'two'))]).to.deep.equal(['one', 'two'])
    await sleep().then(wake).then(() => sleep())
    expect(await within(5, b.getOrSet(second, () => 'no claim is left'))).to.equal('no claim is left')
  })

  it('the turn of a stalled getOrSet passes to the next caller, but a claim stays exclusive', async () => {
    const cluster = await startCluster(['a', 'b', 'c'])
    const { a, c } = await cluster.group({ load: undefined, hedge: '20ms' })
    const [made = '', claimed = ''] = cluster.keys(2, 'b')
    const making = a.getOrSet(made, () => sleep(50).then(() => 'from a'))
    await a.claim(claimed)
    stall(cluster, 'a')
    const values = await Promise.all([made, claimed].map(key => within(100, c.getOrSet(key, () => 'from c'))))
    expect([...values, await making]).to.deep.equal(['from c', 'waiting', 'from a'])
  })
})
