import { expect } from 'chai'
import { CountingOrigin } from '../support/counting-origin.ts'
import { rejection } from '../support/thrown.ts'
import { sharedCluster, startCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { abortedAfter, duration, eventually, sleep } from '../support/virtual-time.ts'

const KEYS = Array.from({ length: 60 }, (_, i) => `k${i}`)

describe('loaders:', () => {
  useVirtualTime()

  it('loadMany gets at most maxBatch keys in a call, and runs at most maxConcurrentLoads calls', async () => {
    const sizes: number[] = []
    const { a } = await (await sharedCluster('a')).group({
      maxBatch: 25,
      maxConcurrentLoads: 1,
      loadMany: async keys => { sizes.push(keys.length); await sleep(100); return keys }
    })
    expect(await duration(a.getMany(KEYS))).to.be.at.least(300)
    expect(sizes).to.deep.equal([25, 25, 10])
  })

  it('loadMany may fail one key with an Error, and leave out a key that has no value', async () => {
    const rows = new Map<string, string | Error>([['good', 'row'], ['bad', new Error('no such row')]])
    const { a } = await (await sharedCluster('a')).group({ loadMany: () => rows })
    const [good, none, bad] = await Promise.all([a.get('good'), a.get('none'), rejection(a.get('bad'))])
    expect([good, none, bad.name, bad.cause]).to.deep.equal(['row', undefined, 'LoadError', rows.get('bad')])
  })

  it('loadMany sets the ttl and the tags of each key separately', async () => {
    const { a } = await (await sharedCluster('a')).group({
      loadMany: (keys, { setTtl, setTags }) => { setTtl('k0', 0); setTags('k1', ['t']); return keys }
    })
    await a.getMany(KEYS)
    await a.removeByTag('t')
    expect(KEYS.filter(key => a.peek(key) === undefined)).to.deep.equal(['k0', 'k1'])
  })

  it('an invalid result of loadMany fails with a message that says what was expected', async () => {
    const cluster = await sharedCluster('a')
    for (const [result, message] of [
      [[], /expected 1 values? in the order of the keys, got 0/],
      [[1, 2], /expected 1 values? in the order of the keys, got 2/],
      [{ k: 1 }, /expected a Map by key, or an array.*got \[object Object\]/],
      [new Map([[{}, 1]]), /expected keys that are strings or numbers, got /],
      [undefined, /expected a Map by key, or an array.*got undefined/]
    ] as const) {
      const { a } = await cluster.group({ loadMany: () => result as never })
      expect(String(await rejection(a.get('k')))).to.match(/^LoadError/).and.match(message)
    }
  })

  it('loadMany is aborted at loadTimeout, and when its last caller aborts', async () => {
    const signals: AbortSignal[] = []
    const { a } = await (await sharedCluster('a')).group({
      loadTimeout: 20,
      loadMany: (_keys, { signal }) => new Promise(() => { signals.push(signal) })
    })
    expect((await rejection(a.get('late'))).message).to.include('did not settle within 20 ms')
    await rejection(a.get('left', abortedAfter(5)))
    expect(signals.map(({ aborted }) => aborted)).to.deep.equal([true, true])
  })

  it('a loader gets the expired value as `previous`, but never a removed one', async () => {
    const cluster = await sharedCluster('a')
    const { a } = await cluster.group<string>({ ttl: 100, load: (key, { previous }) => key + (previous?.value ?? '') })
    await a.get('k')
    cluster.age(100)
    expect(await a.get('k')).to.equal('kk')
    await a.remove('k')
    expect(await a.get('k')).to.equal('k')
  })

  it('the error of a loader at another member keeps its small properties of plain data', async () => {
    const cluster = await sharedCluster('a', 'b')
    const kept = { code: 'E_GONE', status: 404, details: [{ field: 'id' }] }
    const dropped = { request: { send () {} }, at: new Date(5), body: 'x'.repeat(5_000), toString: 'text' }
    const load = (): never => { throw Object.assign(new TypeError('gone'), kept, dropped) }
    const { a } = await cluster.group({ loadLocallyOnLoadError: false, load })
    const { cause } = await rejection(a.get(cluster.key('b')))
    expect([String(cause), { ...cause as object }]).to.deep.equal(['TypeError: gone', kept])
  })

  it('a group without any loader has what was set, and counts other gets as misses', async () => {
    const cluster = await startCluster(['a', 'b'])
    const { a, b } = await cluster.group({ load: undefined })
    const keys = [cluster.key('a'), cluster.key('b')]
    expect(await a.getMany(keys)).to.deep.equal([undefined, undefined])
    await b.setMany(keys.map(key => [key, key]))
    expect(await a.getMany(keys)).to.deep.equal(keys)
    expect(a.stats()).to.include({ items: 1, misses: 2, loads: 0, peerErrors: 0 })
  })

  it('a member without the loader gets values at once, and owns keys only when it has a loader', async () => {
    const cluster = await startCluster(['web', 'worker'])
    const web = cluster.member('web').group('g', { load: key => key })
    expect(await cluster.member('worker').group('g').getMany(KEYS)).to.deep.equal(KEYS)
    await eventually(() => KEYS.every(key => web.owner(key).self))
    cluster.age(30_000)
    await web.getMany(KEYS)
    expect(web.stats().loads).to.equal(KEYS.length)
    cluster.member('worker').group('g', { replace: true, load: key => key })
    await eventually(() => !web.owner(cluster.key('worker')).self)
  })

  it('a member without the loader gets the error of a failed load, and may compute the value itself', async () => {
    const { load } = new CountingOrigin({ isDown: true })
    const { b } = await (await startCluster(['a', 'b'])).group(name => ({ load: name === 'a' ? load : undefined }))
    expect((await rejection(b.get('k'))).name).to.equal('LoadError')
    expect(await b.getOrSet('k', () => 'computed')).to.equal('computed')
  })
})
