import { expect } from 'chai'
import { seeded } from '../support/seeds.ts'
import { sharedCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { sleep } from '../support/virtual-time.ts'
import type { Group, GroupStats } from '../../src/index.ts'

describe('the stats of a group', () => {
  useVirtualTime()

  it('start at 0, and are a snapshot', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const { a } = await cluster.group()
    const before = a.stats()
    await a.get(cluster.key('a'))
    expect(before).to.include.keys('gets', 'takenOver', 'evictions', 'hotBytes', 'replicaItems', 'replicaBytes')
    const { uncached, ...counts } = before
    expect(new Set([...Object.values(counts), ...Object.values(uncached)])).to.deep.equal(new Set([0]))
    before.loads = 99
    uncached.context = 99
    expect(a.stats().uncached.context).to.equal(0)
    expect(a.stats().loads).to.equal(1)
  })

  it('count each get once, by where its value came from, and what is held until it is removed', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const { a, b } = await cluster.group()
    const key = cluster.key('b')
    for (const group of [b, a]) {
      await Promise.all([group.get(key), group.get(key)])
      await group.get(key)
    }
    expect(b.stats()).to.include({ gets: 3, loaded: 1, joined: 1, mainHits: 1, hotHits: 0, peerHits: 0, serverGets: 1 })
    expect(a.stats()).to.include({ gets: 3, loaded: 0, joined: 1, mainHits: 0, hotHits: 1, peerHits: 1, peerGets: 1 })
    expect(Math.min(b.stats().bytes, a.stats().hotBytes)).to.be.above(0)
    await a.clear()
    for (const group of [a, b]) {
      expect(group.stats()).to.include({ items: 0, bytes: 0, hotItems: 0, hotBytes: 0, evictions: 0 })
    }
  })

  it('count a getOrSet or claim once, by what it found before it waited', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const { a, b } = await cluster.group({ load: undefined })
    const key = cluster.key('b')
    const make = (): Promise<string> => sleep(10).then(() => 'v')
    const made = b.getOrSet(key, make)
    await sleep()
    expect(await Promise.all([made, a.getOrSet(key, make), a.getOrSet(key, make), a.claim(key)]))
      .to.deep.equal(['v', 'v', 'v', { value: 'v' }])
    expect(b.stats()).to.include({ gets: 1, misses: 1, mainHits: 0, loaded: 0 })
    expect(a.stats()).to.include({ gets: 3, misses: 1, joined: 2, hotHits: 0, peerHits: 0 })
    const withLoader = await cluster.group()
    for (let i = 0; i < 2; i++) await withLoader.b.getOrSet(key, make)
    expect(withLoader.b.stats()).to.include({ gets: 2, loaded: 1, mainHits: 1, misses: 0 })
  })

  it('add up after a random mix of calls (seed 1)', async () => {
    // with one generator for both, the calls would depend on the number of loads
    const [random, forLoads] = [seeded(1), seeded(2)]
    const cluster = await sharedCluster('a', 'b', 'c')
    let [gets, loads] = [0, 0]
    const load = async (key: string): Promise<string> => {
      loads++
      await sleep(forLoads() * 3)
      return forLoads() > 0.2 ? key : expect.fail('no value')
    }
    const groups = Object.values(
      await cluster.group({
        ttl: 50,
        staleWhileRevalidate: 20,
        staleIfError: 20,
        maxBytes: 3_000,
        hot: { maxItems: 5, ttl: 30 },
        load
      })
    )
    const calls: Array<Promise<unknown>> = []
    for (let i = 0; i < 600; i++) {
      const [group, key, dice] = [groups[i % 3] as Group<string>, `k${Math.floor(random() ** 2 * 30)}`, random()]
      if (dice < 0.8) gets += dice < 0.7 ? 1 : new Set([key, 'k0', 'k1']).size
      if (dice < 0.7) calls.push(Promise.allSettled([group.get(key, { timeout: dice < 0.2 ? 1 : undefined })]))
      else if (dice < 0.8) calls.push(group.getManySettled([...new Set([key, 'k0', 'k1'])]))
      else if (dice < 0.87) {
        calls.push(dice < 0.84 ? group.remove(key) : dice < 0.86 ? group.set(key, 'set') : group.clear())
      } else await sleep(random() * 20)
    }
    await Promise.all(calls)
    const sum = (field: Exclude<keyof GroupStats, 'uncached'>): number =>
      groups.reduce((total, group) => total + group.stats()[field], 0)
    expect([sum('gets'), sum('loads')]).to.deep.equal([gets, loads])
    for (const stats of groups.map(group => group.stats())) {
      expect(stats.mainHits + stats.hotHits + stats.joined + stats.peerHits + stats.loaded)
        .to.be.within(stats.gets / 2, stats.gets)
      expect(stats.peerErrors).to.be.within(1, stats.peerGets)
      expect(stats.loadErrors).to.be.within(1, stats.loads)
      expect(stats.bytes + stats.hotBytes).to.be.within(1, 3_000)
    }
  })
})
