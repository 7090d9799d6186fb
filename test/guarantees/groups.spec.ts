import { expect } from 'chai'
import { randomBytes } from 'node:crypto'
import { DuplicateGroupError, bytes, json } from '../../src/index.ts'
import { rejection } from '../support/thrown.ts'
import { sharedCluster, startCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { sleep } from '../support/virtual-time.ts'
import { warningsOf } from '../support/warnings.ts'

const KEYS = Array.from({ length: 60 }, (_, i) => `k${i}`)

describe('a group', () => {
  useVirtualTime()

  it('keeps its values when it is replaced, and its loader and options unless new ones are given', async () => {
    const cache = (await sharedCluster('a')).member('a')
    const users = cache.group<string>('users', { load: () => 'first' })
    await users.get('old')
    cache.group('users', { replace: true, ttl: 60_000, load: () => 'second' })
    cache.group('users', { replace: true, staleIfError: 1_000 })
    expect(await users.getMany(['old', 'new'])).to.deep.equal(['first', 'second'])
    expect((await users.getEntry('new')).ttl).to.be.within(50_000, 60_000)
    expect(() => cache.group('users', { ttl: 1_000 })).to.throw(DuplicateGroupError)
  })

  it('answers a queued get when its loadMany is replaced by load', async () => {
    const cache = (await sharedCluster('a')).member('a')
    const loadMany = (keys: readonly string[]) => sleep(10).then(() => keys)
    const values = cache.group('g', { maxConcurrentLoads: 1, maxBatch: 1, loadMany }).getMany(['running', 'queued'])
    await sleep(1)
    cache.group('g', { replace: true, load: key => key })
    expect(await values).to.deep.equal(['running', 'queued'])
  })

  for (const [before, after] of [[4, 1], [1, 4]] as const) {
    it(`applies a change of maxConcurrentLoads from ${before} to ${after} to its queued loads`, async () => {
      const cache = (await sharedCluster('a')).member('a')
      let running = 0
      const load = async (): Promise<number> => { running++; await sleep(10); return running-- }
      const counts = cache.group('g', { maxConcurrentLoads: before, load }).getMany(KEYS)
      await sleep(1)
      cache.group('g', { replace: true, maxConcurrentLoads: after, load })
      expect(Math.max(...(await counts).slice(before))).to.equal(after)
    })
  }

  it('can be opened by its name alone, before and after it gets its loader', async () => {
    const cache = (await sharedCluster('a')).member('a')
    const early = cache.group('users')
    cache.group('users', { load: key => key })
    expect([await early.get('k'), cache.group('users').peek('k')]).to.deep.equal(['k', 'k'])
  })

  it('shares the maxBytes of its member with all other groups, and keeps what is read often', async () => {
    const cache = (await startCluster(['a'], { maxBytes: 4_000_000 })).member('a')
    const groups = KEYS.map(name => cache.group(name, { load: () => new Uint8Array(10_000) }))
    for (const key of KEYS.slice(0, 14)) {
      for (const group of groups) await group.get(key)
      await groups[0]?.get('k0')
    }
    expect(groups.reduce((sum, group) => sum + group.stats().bytes, 0)).to.be.within(3_900_000, 4_000_000)
    expect(groups[0]?.stats().loads).to.equal(14)
  })

  it('reports the age and the remaining ttl of an entry at every member', async () => {
    const cluster = await sharedCluster('a', 'b')
    for (const name of cluster.names) {
      const group = (await cluster.group({ ttl: 100_000, staleWhileRevalidate: 60_000 }))[name]
      await group.get('k')
      cluster.age(30_000)
      expect(await group.getEntry('k')).to.include({ age: 30_000 }).and.have.property('ttl').within(60_000, 70_000)
      cluster.age(80_000)
      expect(await group.getEntry('k')).to.include({ age: 110_000, ttl: 0 })
    }
    expect(await (await cluster.group({ ttl: Infinity })).a.getEntry('k')).to.have.property('ttl', undefined)
  })

  it('is loaded by the other members once its owner has closed it, and can be created again', async () => {
    const cluster = await sharedCluster('a', 'b')
    const { a, b } = await cluster.group()
    await a.close()
    expect(await b.get(cluster.key('a'))).to.include('from b')
    expect(await cluster.member('a').group(a.name, { load: key => key }).get('new')).to.include('new')
  })

  it('causes one warning at each member if their settings for it differ', async () => {
    const cluster = await startCluster(['a', 'b'], { log: false })
    const warnings = await warningsOf('GROUPCACHE_SETTINGS_DIFFER', async () => {
      await cluster.group({ ttl: 1_000 })
      await cluster.group(name => name === 'a' ? { ttl: 1_000 } : { load: undefined })
      await cluster.group(name => ({ ttl: name === 'a' ? 1_000 : 2_000 }))
    })
    expect(warnings).to.have.length(2)
    expect(warnings.sort()[1]).to.match(/"g3" has other settings at member "b".*ttl is 1000 here and 2000 there/)
  })

  it('stores all entries of a setMany that it can encode, and rejects for the first other one', async () => {
    const { a } = await (await sharedCluster('a', 'b')).group<unknown>({ codec: json() })
    const err = await rejection(a.setMany([['a', 1], ['b', 2n], ['c', 3n], ['d', 4]]))
    expect(err).to.include({ name: 'CodecError', key: 'b' })
    expect(await a.getMany(['a', 'd'])).to.deep.equal([1, 4])
  })

  it('passes bytes of any length between members unchanged, as a plain Uint8Array', async () => {
    const cluster = await sharedCluster('a', 'b')
    const { a, b } = await cluster.group({ codec: bytes(), load: undefined })
    const keys = cluster.keys(7, 'b')
    const values = keys.map((_, i) => randomBytes(10 ** i))
    await a.setMany(keys.map((key, i) => [key, values[i] as Buffer]))
    for (const group of [a, a, b]) {
      for (const [i, value] of (await group.getMany(keys)).entries()) {
        expect([value.constructor, values[i]?.equals(value)]).to.deep.equal([Uint8Array, true])
      }
    }
  })
})
