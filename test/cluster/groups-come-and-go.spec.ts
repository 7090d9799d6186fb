// Groups that are replaced and closed, and one limit for all groups of a process.

import { expect } from 'chai'
import { DuplicateGroupError } from '../../src/index.js'
import { createTestCluster } from '../../src/integrations/testing/index.js'
import { until } from '../support/until.js'
import { rejection } from '../support/thrown.js'
import type { StandaloneGroupcache } from '../../src/index.js'

const MIB = 1024 * 1024

describe('groups of a process', () => {
  it('may be replaced a hundred times: one loader, the same values, and nothing more than before', async () => {
    await using cluster = await createTestCluster(1)
    const [cache] = cluster.nodes as [StandaloneGroupcache]
    const first = cache.group<string>('users', { load: async key => `${key} by 0` })
    expect(await first.get('old')).to.equal('old by 0')
    const resources = process.getActiveResourcesInfo().length
    for (let version = 1; version <= 100; version++) cache.group<string>('users', { replace: true, load: async key => `${key} by ${version}` })
    expect([await first.get('old'), await first.get('new')]).to.deep.equal(['old by 0', 'new by 100'])
    // other timers of the process come and go meanwhile
    await until(() => process.getActiveResourcesInfo().length <= resources, { what: 'nothing more than before' })
    expect(cache.stats().groups.users?.items).to.equal(2)
    expect(() => cache.group('users', { ttl: 1_000 })).to.throw(DuplicateGroupError)
  })

  it('answer a get that waits for `loadMany` when that is replaced by `load`', async () => {
    await using cluster = await createTestCluster(1)
    const [cache] = cluster.nodes as [StandaloneGroupcache]
    const { promise: open, resolve } = Promise.withResolvers<void>()
    let calls = 0
    const group = cache.group<string>('users', { maxConcurrentLoads: 1, maxBatch: 1, loadMany: async keys => { calls++; await open; return keys } })
    const gets = Promise.all([group.get('running'), group.get('waiting')])
    await until(() => calls === 1)
    cache.group<string>('users', { replace: true, load: async key => key })
    resolve()
    expect(await gets).to.deep.equal(['running', 'waiting'])
  })

  for (const [before, after] of [[4, 1], [1, 4]] as const) {
    it(`run the loads that wait ${after} at a time when \`maxConcurrentLoads\` was ${before}, and is replaced`, async () => {
      await using cluster = await createTestCluster(1)
      const [cache] = cluster.nodes as [StandaloneGroupcache]
      const { promise: open, resolve } = Promise.withResolvers<void>()
      /** How many loads ran when each began. */
      const beside: number[] = []
      let running = 0
      const load = async (key: string): Promise<string> => {
        beside.push(++running)
        await open
        running--
        return key
      }
      const gets = cache.group('users', { maxConcurrentLoads: before, load }).getMany([...'abcdefgh'])
      await until(() => running === before)
      cache.group('users', { replace: true, maxConcurrentLoads: after, load })
      resolve()
      await gets
      expect(Math.max(...beside.slice(before))).to.equal(after)
    })
  }

  it('may be closed, and created anew', async () => {
    await using cluster = await createTestCluster(2)
    const groups = cluster.group('g', index => ({ load: async () => `by ${index}` }))
    const key = cluster.keyOwnedBy(0)
    await groups[1]?.get(key)
    await groups[0]?.close()
    expect(await rejection(groups[0]?.get(key) as Promise<string>)).to.have.property('name', 'NotStartedError')
    await groups[1]?.remove(key)
    expect(await groups[1]?.get(key)).to.equal('by 1')
    expect(await cluster.nodes[0]?.group('g', { load: () => 'anew' }).get(key)).to.be.a('string')
  })

  it('keep within the limit for all of them; what was used last stays', async () => {
    await using cluster = await createTestCluster(1, { maxBytes: 4 * MIB })
    const groups = Array.from({ length: 40 }, (_, i) => cluster.group<Uint8Array>(`group ${i}`, { load: async () => new Uint8Array(10_000) })[0])
    const all = (): number => Object.values(cluster.nodes[0]?.stats().groups ?? {}).reduce((sum, { bytes, hotBytes }) => sum + bytes + hotBytes, 0)
    for (let i = 0; i < 20; i++) {
      for (const group of groups) await group?.get(`${i}`)
      await groups[0]?.get('0')
    }
    expect(all()).to.be.within(3.9 * MIB, 4 * MIB)
    expect([groups[0]?.peek('0') === undefined, groups[1]?.peek('0') === undefined]).to.deep.equal([false, true])
  })

  it('say how old a value is, and for how long it is fresh, at its owner and elsewhere', async () => {
    await using cluster = await createTestCluster(2)
    const groups = cluster.group('aged', { ttl: 100_000, load: async key => key })
    const key = cluster.keyOwnedBy(0)
    for (const group of groups) await group.get(key)
    cluster.clock.advance(30_000)
    for (const group of groups) {
      const { value, age, ttl } = await group.getEntry(key)
      expect(value).to.equal(key)
      expect(age).to.be.within(30_000, 40_000)
      expect(ttl).to.be.within(50_000, 70_000)
    }
    const old = cluster.group('old', { ttl: 1_000, staleWhileRevalidate: 60_000, load: async key => key })
    await old[0]?.get(key)
    for (const group of old) {
      cluster.clock.advance(30_000)
      const { age, ttl } = await group.getEntry(key)
      expect([age > 30_000, ttl], 'answered while it is loaded anew').to.deep.equal([true, 0])
      await until(async () => (await group.getEntry(key)).ttl !== 0)
    }
    const [endless] = cluster.group('endless', { load: async key => key })
    expect(await endless?.getEntry(key)).to.have.property('ttl', undefined)
  })

  it('[long] tell the keys that any member has, ten thousand as well as one', async () => {
    await using cluster = await createTestCluster(2)
    const groups = cluster.group('listed', { load: async key => key })
    const keys = Array.from({ length: 10_000 }, (_, i) => `${i % 2 === 0 ? 'even' : 'odd'} ${i}`)
    const list = async (prefix?: string): Promise<string[]> => {
      const found: string[] = []
      for await (const key of groups[1]?.keys({ prefix }) ?? []) found.push(key)
      return found.sort()
    }
    await until(async () => {
      // a process that stood still keeps nothing of what it was loading
      await groups[0]?.getMany(keys)
      return (await list()).length === keys.length
    })
    expect(await list()).to.deep.equal([...keys].sort())
    expect(await list('odd ')).to.have.length(5_000)
    expect(await list('odd 4999')).to.deep.equal(['odd 4999'])
  })

  it('tell all keys that a member has listed, although another joins while the caller goes through them', async () => {
    await using cluster = await createTestCluster(1)
    const [group] = cluster.group('listed', { load: async key => key })
    const keys = Array.from({ length: 100 }, (_, i) => `${i}`)
    await until(async () => {
      // a process that stood still keeps nothing of what it was loading
      await group?.getMany(keys)
      return group?.stats().items === keys.length
    })
    const found: string[] = []
    for await (const key of group?.keys() ?? []) {
      if (found.push(key) > 1) continue
      await cluster.add()
      await until(() => keys.some(key => group?.owner(key).self === false), { what: 'the new member owns keys' })
    }
    expect(found).to.have.members(keys)
  })

  it('tell their keys with pauses in which others have their turn', async () => {
    await using cluster = await createTestCluster(1)
    const [group] = cluster.group('listed', { load: async key => key })
    await until(async () => {
      // a process that stood still keeps nothing of what it was loading
      await group?.getMany(Array.from({ length: 10_000 }, (_, i) => `${i}`))
      return group?.stats().items === 10_000
    })
    let rounds = 0
    let turn = setImmediate(function again () { rounds++; turn = setImmediate(again) })
    let keys = 0
    for await (const key of group?.keys() ?? []) keys += Number(key !== '')
    clearImmediate(turn)
    expect([keys, rounds > 1]).to.deep.equal([10_000, true])
  })
})

describe('a group that two files want', () => {
  const load = async (id: string): Promise<string> => `user ${id}`

  it('is the one that is there, by its name alone, whichever file comes first', async () => {
    await using cluster = await createTestCluster(1)
    const [cache] = cluster.nodes as [StandaloneGroupcache]
    const early = cache.group('users')
    const routes = cache.group('users', { ttl: 60_000, load })
    const late = cache.group('users')
    expect([await early.get('1'), await late.get('2'), await routes.get('3')]).to.deep.equal(['user 1', 'user 2', 'user 3'])
    await late.remove('1')
    expect([routes.peek('1'), routes.peek('2'), cache.stats().groups.users?.items]).to.deep.equal([undefined, 'user 2', 2])
    expect(() => cache.group('users', { load }), 'two loaders are a mistake still').to.throw(DuplicateGroupError)
  })

  it('keeps its loader, and what is not said anew, when it is replaced without one', async () => {
    await using cluster = await createTestCluster(1)
    const [cache] = cluster.nodes as [StandaloneGroupcache]
    const routes = cache.group('users', { ttl: 60_000, load })
    const jobs = cache.group('users', { replace: true, staleIfError: 1_000 })
    expect(await jobs.get('1')).to.equal('user 1')
    expect((await routes.getEntry('1')).ttl).to.be.within(50_000, 60_000)
  })
})
