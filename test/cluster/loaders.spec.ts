// Loaders as they are written: one query for many keys, values that are renewed, groups that have what is set.

import { expect } from 'chai'
import { LoadError } from '../../src/index.js'
import { createTestCluster } from '../../src/integrations/testing/index.js'
import { rejection } from '../support/thrown.js'
import { until } from '../support/until.js'
import type { Group, Many, ManyContext } from '../../src/index.js'
import type { TestCluster } from '../../src/integrations/testing/index.js'

const KEYS = Array.from({ length: 300 }, (_, i) => `product ${i}`)

describe('a cluster\'s loaders', () => {
  let cluster: TestCluster
  let names = 0

  before(async () => {
    cluster = await createTestCluster(3)
    // for three seconds after the last one has joined, some keys are wanted by way of their former owners, and so a moment later than the others of one list
    await until(async () => {
      const groups = cluster.group<string>(`settled ${++names}`, { load: key => key })
      await groups[0]?.getMany(KEYS)
      return groups.slice(1).every(group => group.stats().peerGets === 0)
    })
  })
  after(() => cluster.stop())

  const createMany = (loadMany: (keys: readonly string[], context: ManyContext) => Many<string> | Promise<Many<string>>, options = {}): Array<Group<string>> =>
    cluster.group<string>(`many ${++names}`, { loadMany, ...options })

  describe('for many keys', () => {
    it('are given no more than maxBatch at a time, in no more than maxConcurrentLoads calls', async () => {
      let running = 0
      let most = 0
      const calls: number[] = []
      const [group] = createMany(async keys => {
        calls.push(keys.length)
        most = Math.max(most, ++running)
        await new Promise(resolve => { setImmediate(resolve) })
        running--
        return [...keys]
      }, { maxBatch: 7, maxConcurrentLoads: 1 })
      const keys = Array.from({ length: 30 }, (_, nth) => cluster.keyOwnedBy(0, nth))
      expect(await group?.getMany(keys)).to.deep.equal(keys)
      expect([most, Math.max(...calls), calls.reduce((sum, length) => sum + length)]).to.deep.equal([1, 7, 30])
    })

    it('fail for the keys that fail, and may leave out what there is not', async () => {
      const [group] = createMany(keys => new Map(keys.filter(key => key !== 'none').map(key => [key, key === 'bad' ? new RangeError('no such thing') : key])))
      const [good, bad, none] = await group?.getManySettled(['good', 'bad', 'none']) ?? []
      expect([good, none]).to.deep.equal([{ status: 'fulfilled', value: 'good' }, { status: 'fulfilled', value: undefined }])
      expect((bad as PromiseRejectedResult).reason).to.be.instanceOf(LoadError).with.property('message').that.includes('no such thing')
    })

    it('say of each value how long it lives and which tags it has', async () => {
      let version = 1
      const keys = [0, 1, 2].map(nth => cluster.keyOwnedBy(0, nth)) as [string, string, string]
      const [brief, tagged] = keys
      const [group] = createMany((keys, { setTtl, setTags }) => {
        if (version === 1 && keys.includes(brief)) setTtl(brief, 0)
        if (version === 1 && keys.includes(tagged)) setTags(tagged, ['t'])
        return keys.map(key => `${key} ${version}`)
      })
      expect(await group?.getMany(keys)).to.deep.equal(keys.map(key => `${key} 1`))
      version = 2
      await group?.removeByTag('t')
      expect(await group?.getMany(keys)).to.deep.equal([`${keys[0]} 2`, `${keys[1]} 2`, `${keys[2]} 1`])
    })

    const wrong: Array<[string, (keys: readonly string[], context: ManyContext) => unknown, RegExp]> = [
      ['too few values', keys => keys.slice(1), /expected 1 values? in the order of the keys, got 0/],
      ['too many values', keys => [...keys, 'more'], /expected 1 values? in the order of the keys, got 2/],
      ['a plain object', keys => Object.fromEntries(keys.map(key => [key, key])), /expected a Map by key, or an array.*got \[object Object\]/],
      ['a Map by object', () => new Map([[{ id: 42 }, 'x']]), /expected keys that are strings or numbers, got /],
      ['nothing', () => undefined, /expected a Map by key, or an array.*got undefined/]
    ]
    for (const [what, loadMany, message] of wrong) {
      it(`are told what is wrong with ${what}`, async () => {
        const [group] = createMany(loadMany as never, { loadLocallyOnLoadError: false })
        expect(await rejection((group as Group<string>).get('42'))).to.be.instanceOf(LoadError).with.property('message').that.matches(message)
      })
    }

    it('are given up after loadTimeout, and when nobody waits any more', async () => {
      const signals: AbortSignal[] = []
      const hangs = (_: readonly string[], { signal }: ManyContext): Promise<never> => { signals.push(signal); return new Promise(() => {}) }
      const [late] = createMany(hangs, { loadTimeout: 20, loadLocallyOnLoadError: false })
      expect(await rejection((late as Group<string>).get(cluster.keyOwnedBy(0)))).to.have.property('message').that.includes('did not settle within 20 ms')
      const [left] = createMany(hangs)
      const caller = new AbortController()
      const got = rejection((left as Group<string>).get(cluster.keyOwnedBy(0), { signal: caller.signal }))
      await until(() => signals.length === 2)
      caller.abort()
      await got
      expect(signals.map(({ aborted }) => aborted)).to.deep.equal([true, true])
    })
  })

  it('are told what they renew, but for what was removed', async () => {
    const seen: unknown[] = []
    const [group] = cluster.group('renewed', { ttl: 1, load: async (key, { previous }) => { seen.push(previous?.value); return `${key} ${seen.length}` } })
    const key = cluster.keyOwnedBy(0)
    const get = async (): Promise<unknown> => group?.get(key)
    await get()
    await until(() => group?.peek(key) === undefined)
    await get()
    await group?.remove(key)
    await get()
    expect(seen).to.deep.equal([undefined, `${key} 1`, undefined])
  })

  it('may be none at all: then a group has what is set in it, and a get of anything else is undefined', async () => {
    const groups = cluster.group<string>('sessions', {})
    const keys = [0, 1, 2].map(index => cluster.keyOwnedBy(index))
    for (const group of groups) expect(await group.getMany(keys)).to.deep.equal([undefined, undefined, undefined])
    for (const [i, key] of keys.entries()) await groups[(i + 1) % 3]?.set(key, `session ${i}`)
    for (const group of groups) expect(await group.getMany(keys)).to.deep.equal(['session 0', 'session 1', 'session 2'])
    await groups[0]?.remove(keys[1] as string)
    for (const group of groups) expect(await group.get(keys[1] as string)).to.equal(undefined)
    const stats = groups.map(group => group.stats())
    expect(stats.map(({ loads, loaded, peerErrors }) => [loads, loaded, peerErrors])).to.deep.equal(Array(3).fill([0, 0, 0]))
    expect(stats.map(({ misses }) => misses)).to.deep.equal([4, 4, 4])
  })

  it('[long] have their time for a batch of any length', async () => {
    const groups = cluster.group('warmed up', { maxConcurrentLoads: 100, load: async key => key })
    const keys = Array.from({ length: 20_000 }, (_, i) => `${i}`)
    expect(await groups[0]?.getMany(keys)).to.deep.equal(keys)
  })
})
