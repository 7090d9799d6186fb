// What becomes of the memory of values that can no longer be served.

import { expect } from 'chai'
import { startCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { sleep } from '../support/virtual-time.ts'
import type { Group, LoadContext } from '../../src/index.ts'

/** Milliseconds after which a value that cannot be served is gone. */
const FREED_AFTER = 6_100

const keys = (count: number, prefix = 'k'): string[] => Array.from({ length: count }, (_, i) => `${prefix}${i}`)

function entriesIn (...groups: Array<Pick<Group<unknown>, 'stats'>>): number {
  return groups
    .map(group => group.stats())
    .reduce((sum, each) => sum + each.items + each.hotItems + each.replicaItems, 0)
}

describe('an expired value', () => {
  useVirtualTime()

  it('makes room before any valid value of another group does, and counts as no eviction', async () => {
    const cluster = await startCluster(['a'], { maxBytes: 200_000 })
    const { a: settings } = await cluster.group({ ttl: '1h' })
    const { a: searches } = await cluster.group({ ttl: 100, load: key => key.padEnd(1_000) })
    await settings.getMany(keys(50))
    for (let round = 0; round < 20; round++) {
      await searches.getMany(keys(30, `${round} `))
      await sleep(101)
    }
    expect([settings.stats().items, settings.stats().evictions, searches.stats().evictions]).to.deep.equal([50, 0, 0])
  })

  it('is freed with its copies and its replica, although nobody uses the cache', async () => {
    const cluster = await startCluster(['a', 'b', 'c'])
    const { a, b, c } = await cluster.group({ ttl: 2_000, copies: 2 })
    await a.getMany(keys(300))
    await sleep(1_000)
    expect(entriesIn(a, b, c)).to.be.above(600)
    await sleep(1_000 + FREED_AFTER)
    expect(entriesIn(a, b, c)).to.equal(0)
  })

  it('is freed however it was made and has expired, and valid values among them stay', async () => {
    const cluster = await startCluster(['a'])
    const { a } = await cluster.group<number>({ load: undefined })
    const memoized = cluster.member('a').memoize('f', (id: number) => id, { ttl: 100 })
    // more than the timer frees in one step
    for (const [i, key] of keys(3_000).entries()) await a.getOrSet(key, () => i, { ttl: i % 10 === 0 ? '1h' : 100 })
    await Promise.all([a.set('set', 1, { ttl: 100 }), a.set('by key', 1), a.set('by tag', 1, { tags: ['t'] })])
    await Promise.all([a.expire('by key'), a.expireByTag('t'), memoized(1)])
    await sleep(100 + FREED_AFTER)
    expect([entriesIn(a), entriesIn(memoized.group)]).to.deep.equal([300, 0])
  })

  for (const option of ['staleWhileRevalidate', 'staleIfError']) {
    it(`stays for as long as ${option} may serve it`, async () => {
      const { a } = await (await startCluster(['a'])).group({ ttl: 100, [option]: 20_000 })
      await a.get('k')
      await sleep(20_000)
      expect(entriesIn(a)).to.equal(1)
      await sleep(100 + FREED_AFTER)
      expect(entriesIn(a)).to.equal(0)
    })
  }

  it('stays for staleIfError at a store that is replaced while no client runs', async () => {
    const cluster = await startCluster<'old' | 'fresh' | 'a'>(['old', 'a'], name =>
      name === 'a' ? { weight: 0 } : { store: true })
    const { a } = await cluster.group(name => name === 'a' ? { ttl: 5_000, staleIfError: '1h' } : undefined)
    await a.get('k')
    await cluster.stop('a')
    await cluster.add('fresh')
    await cluster.stop('old')
    await sleep(5_000 + FREED_AFTER)
    expect(cluster.member('fresh').stats().groups.g1?.items).to.equal(1)
  })

  it('stays once a loader or closure has read `previous`, even from a copy of its context', async () => {
    const cluster = await startCluster(['a'])
    const next = ({ previous }: LoadContext<number>): number => (previous?.value ?? 0) + 1
    const { a: loaded } = await cluster.group({ ttl: 100, load: (_key, context) => next({ ...context }) })
    const { a: made } = await cluster.group<number>({ ttl: 100, load: undefined })
    await Promise.all([loaded.get('k'), made.getOrSet('k', next)])
    await sleep(3 * FREED_AFTER)
    expect([await loaded.get('k'), await made.getOrSet('k', next)]).to.deep.equal([2, 2])
  })

  it('is freed if the loader takes its whole context, but never reads `previous`', async () => {
    const load = (_key: string, context: LoadContext<boolean>): boolean => context.signal.aborted
    const { a } = await (await startCluster(['a'])).group({ ttl: 100, load })
    await a.get('k')
    await sleep(100 + FREED_AFTER)
    expect(entriesIn(a)).to.equal(0)
  })

  it('stays for a loader that reads `previous`, also at a store', async () => {
    const load = (_key: string, { previous }: LoadContext<number>): number => (previous?.value ?? 0) + 1
    for (const hasStore of [false, true]) {
      const cluster = await startCluster(['owner', 'a'], name => name === 'a' ? { weight: 0 } : { store: hasStore })
      const { a } = await cluster.group(name => name === 'owner' && hasStore ? undefined : { ttl: 100, load })
      await a.get('k')
      await sleep(3 * FREED_AFTER)
      expect(await a.get('k'), `with a store: ${hasStore}`).to.equal(2)
    }
  })
})
