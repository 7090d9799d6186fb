import { expect } from 'chai'
import { getEventListeners } from 'node:events'
import { CountingOrigin } from '../support/counting-origin.ts'
import { rejection } from '../support/thrown.ts'
import { sharedCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { abortedAfter, duration, sleep } from '../support/virtual-time.ts'
import type { Group } from '../../src/index.ts'

const KEYS = Array.from({ length: 300 }, (_, i) => `product ${i}`)

describe('getMany and getManySettled', () => {
  useVirtualTime()

  it('return values in the order of the keys, wherever they are, and fetch a repeated key once', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const { a, b } = await cluster.group({ load: key => `value of ${key}`, clone: false })
    const [copied, atOwner, missing] = cluster.keys(3, 'b') as [string, string, string]
    await Promise.all([a.get(copied), b.get(atOwner)])
    const keys = [missing, copied, cluster.key('a'), atOwner, missing, cluster.key('c'), atOwner]
    const expected = keys.map(key => `value of ${key}`)
    const values = a.getMany(keys)
    keys.length = 0
    expect(await values).to.deep.equal(expected)
    expect(a.stats()).to.include({ gets: 6, joined: 0, hotHits: 1, peerGets: 4, peerHits: 4, loads: 1, hotItems: 4 })
    expect(b.stats()).to.include({ serverGets: 3, loads: 3 })
    expect([await a.getMany([]), await a.getManySettled([])]).to.deep.equal([[], []])
  })

  it('share loads with single gets and with other batches, earlier and later ones', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const origin = new CountingOrigin({ isSlow: true })
    const { a } = await cluster.group({ load: origin.load })
    const [k1, k2, k3] = cluster.keys(3, 'b') as [string, string, string]
    const gets = Promise.all([a.get(k1), a.getMany([k1, k2]), a.getMany([k2, k3]), a.get(k3)])
    await origin.finish()
    const [v1, v2, v3] = [k1, k2, k3].map(key => `v${origin.keys.indexOf(key) + 1}`)
    expect([await gets, origin.loads.length]).to.deep.equal([[v1, [v1, v2], [v2, v3], v3], 3])
  })

  it('keep the other values of a request when one of its keys is removed on the way', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const { a, b } = await cluster.group()
    const keys = cluster.keys(4, 'b') as [string, ...string[]]
    await b.getMany(keys)
    const release = cluster.hold('b', 'a')
    const getting = a.getMany(keys)
    await sleep()
    const removing = a.remove(keys[0])
    await sleep()
    release()
    await Promise.all([getting, removing])
    expect(keys.map(key => a.peek(key) !== undefined)).to.deep.equal([false, true, true, true])
  })

  it('get the hits of a request while its misses load, which takes no second request', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const { a, b } = await cluster.group({ load: key => sleep(10).then(() => key) })
    const keys = cluster.keys(3, 'b') as [string, string, string]
    await b.get(keys[1])
    const getting = a.getMany(keys)
    await sleep()
    expect(keys.map(key => a.peek(key))).to.deep.equal([undefined, keys[1], undefined])
    // from now on nothing that the asker sends arrives
    const release = cluster.hold('a', 'b')
    expect(await getting.finally(release)).to.deep.equal(keys)
  })

  it('are not overtaken by a write that follows in the same tick', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const { a } = await cluster.group<string>({ hot: false })
    const key = cluster.key('b')
    const writes = [
      () => a.set(key, 'new'),
      () => a.remove(key),
      () => a.clear(),
      () => cluster.member('a').removeByTag('tag')
    ]
    for (const write of writes) {
      await a.set(key, 'old', { tags: ['tag'] })
      expect(await Promise.all([a.get(key), a.getMany([key]), write()]), String(write))
        .to.deep.equal(['old', ['old'], undefined])
    }
  })

  it('abort only the loads of a request that no later caller has joined', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const origin = new CountingOrigin({ isSlow: true })
    const { a } = await cluster.group({ load: origin.load })
    const keys = cluster.keys(2, 'b') as [string, string]
    const [impatient, patient] = [rejection(a.getMany(keys, abortedAfter(100))), a.get(keys[1])]
    await impatient
    await origin.finish()
    expect([await patient, origin.aborted]).to.deep.equal(['v2', [true, false]])
  })

  it('fail for the keys that fail, while the other keys go on and are kept', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const [good, bad, slow] = cluster.keys(3, 'b') as [string, string, string]
    const { a } = await cluster.group({
      clone: false,
      loadLocallyOnLoadError: false,
      load: key => key === bad ? expect.fail('no row') : sleep(10).then(() => key)
    })
    const outcomes = await a.getManySettled([good, bad, good, bad])
    expect(outcomes.map(outcome => outcome.status === 'fulfilled' ? outcome.value : (outcome.reason as Error).name))
      .to.deep.equal([good, 'LoadError', good, 'LoadError'])
    expect(await duration(rejection(a.getMany([slow, bad])))).to.equal(0)
    await sleep(10)
    expect(a.peek(slow)).to.equal(slow)
  })

  it('apply their timeout to the whole batch; the loads go on, and late values change nothing', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const origin = new CountingOrigin()
    const { a, b } = await cluster.group({ load: origin.load })
    const [there, shared, alone] = cluster.keys(3, 'b') as [string, string, string]
    await b.get(there)
    origin.isSlow = true
    const other = a.get(shared)
    const outcomes = await a.getManySettled([there, shared, alone, alone], { timeout: 100 })
    await origin.finish()
    const timedOut = 'not all of 4 values within 100 ms'
    expect(outcomes.map(outcome => outcome.status === 'fulfilled' ? outcome.value : (outcome.reason as Error).message))
      .to.deep.equal(['v1', timedOut, timedOut, timedOut])
    expect([await other, origin.aborted]).to.deep.equal(['v2', [false, false, false]])
  })

  it('reject with the reason of their signal or at their timeout while an owner does not answer, ' +
    'with one listener that they remove', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const { a } = await cluster.group()
    const [keys, caller, reason] = [cluster.keys(100, 'b'), new AbortController(), new Error('mine')]
    const listeners = (): number => getEventListeners(caller.signal, 'abort').length
    const release = cluster.hold('b', 'a')
    const late = rejection(a.getMany(keys, { timeout: 100, signal: caller.signal }))
    expect([listeners(), (await late).name, listeners()]).to.deep.equal([1, 'TimeoutError', 0])
    const aborted = rejection(a.getMany(keys, caller))
    await sleep()
    caller.abort(reason)
    expect(await aborted).to.equal(reason)
    release()
  })
})

describe('loadMany', () => {
  useVirtualTime()

  const ways: Record<string, (groups: Record<'a' | 'b' | 'c', Group<string>>) => Promise<string[]>> = {
    'one getMany': ({ a }) => a.getMany(KEYS),
    'many single gets': ({ a }) => Promise.all(KEYS.map(key => a.get(key))),
    'a getMany at every member': async ({ a, b, c }) =>
      (await Promise.all([a.getMany(KEYS), b.getMany(KEYS), c.getMany(KEYS)]))[2]
  }
  for (const [way, get] of Object.entries(ways)) {
    it(`is called once at each owner for ${way}`, async () => {
      const cluster = await sharedCluster('a', 'b', 'c')
      const asked: string[] = []
      const groups = await cluster.group({
        loadMany: keys => {
          asked.push(...keys)
          return keys.map(key => `value of ${key}`)
        }
      })
      expect(await get(groups)).to.deep.equal(KEYS.map(key => `value of ${key}`))
      expect(asked).to.have.members(KEYS)
      expect(Object.values(groups).map(group => group.stats().loads)).to.deep.equal([1, 1, 1])
    })
  }
})
