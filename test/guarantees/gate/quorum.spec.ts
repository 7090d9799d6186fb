// With the option `quorum`, no value is stale after a resolved removal, even during a partition.

import { prometheusMetrics } from '@libp2p/prometheus-metrics'
import { expect } from 'chai'
import { Registry } from 'prom-client'
import { rejection } from '../../support/thrown.ts'
import { startCluster, useVirtualTime, type MemberOptions, type VirtualCluster } from '../../support/virtual-cluster.ts'
import { duration, eventually, sleep } from '../../support/virtual-time.ts'
import type { Group } from '../../../src/index.ts'

type Name = 'a' | 'b' | 'c' | 'd'

describe('with a quorum', () => {
  useVirtualTime()
  let cluster: VirtualCluster<Name>
  /** What the database has for every key. */
  let version: number
  /** The log and the metrics of member a. */
  let lines: string[]
  let registry: Registry

  async function start (
    names: Name[] = ['a', 'b', 'c'],
    options?: MemberOptions
  ): Promise<Record<Name, Group<number>>> {
    version = 1
    lines = []
    registry = new Registry()
    const note = (line: string): void => { if (line.includes('quorum')) lines.push(line) }
    const metrics = prometheusMetrics({ registry, collectDefaultMetrics: false })
    cluster = await startCluster(names, name =>
      ({ quorum: 2, ...options, ...name === 'a' && { metrics, log: { info: note, warn: note } } }))
    return cluster.group<number>({ load: (_key, context) => { context.setTags(['tag']); return version } })
  }

  const untilLogged = (text: string): Promise<void> => eventually(() => lines.at(-1)?.includes(text) === true)
  const metric = async (name: string): Promise<number> =>
    Number((await registry.metrics()).split(`\ngroupcache_${name} `)[1]?.split('\n')[0])

  const WRITES: Record<string, (group: Group<number>, key: string) => Promise<void>> = {
    remove: (group, key) => group.remove(key),
    set: (group, key) => group.set(key, version),
    removeByTag: group => group.removeByTag('tag')
  }

  for (const cut of ['isolate', 'refuse'] as const) {
    for (const [name, write] of Object.entries(WRITES)) {
      it(`${name} resolves only with the majority, and holds on both sides of "${cut}"`, async () => {
        const { a, b } = await start()
        const [own, other] = cluster.keys(2, 'a') as [string, string]
        await a.get(own)
        cluster[cut]('a')
        version++
        const refused = rejection(a.set(other, 0))
        await write(b, own)
        expect(await a.get(own)).to.equal(2)
        expect((await refused).name).to.equal('InvalidationIncompleteError')
        expect((await rejection(write(a, other))).message).to.include('did not reach a quorum')
      })
    }
  }

  it('a member that lacks it makes every value at once, and keeps none', async () => {
    const { a } = await start()
    const many = await cluster.group<number>({ loadMany: keys => keys.map(() => version), loadAt: 'caller' })
    const plain = await cluster.group<number>({ load: undefined })
    const query = async (_key: string): Promise<number> => version
    const memoized = cluster.member('a').memoize('m', query)
    cluster.member('b').memoize('m', query)
    const readAll = (): Promise<unknown[]> => Promise.all([cluster.key('a'), cluster.key('b')].flatMap(key =>
      [a.get(key), many.a.get(key), plain.a.getOrSet(key, () => version), memoized(key)]))
    await readAll()
    cluster.isolate('a')
    await untilLogged('lacks')
    for (version = 2; version < 4; version++) {
      // a resync, which would wait for the silent members, holds up no get either
      if (version === 3) cluster.stall(2_500)
      const reading = readAll()
      expect(await duration(reading)).to.be.below(10)
      expect(await reading).to.deep.equal(Array(8).fill(version))
    }
    const { items } = a.stats()
    await a.getMany(cluster.keys(5, 'a'))
    expect(a.stats().items).to.equal(items)
  })

  it('a member that lacks it keeps to maxConcurrentLoads, and shares only loads that have not begun', async () => {
    await start(['a'])
    let loads = 0
    const load = async (): Promise<number> => { await sleep(100); return ++loads }
    const { a } = await cluster.group<number>({ maxConcurrentLoads: 1, load })
    const gets = []
    for (let i = 0; i < 4; i++) {
      gets.push(a.get('k'))
      await sleep(10)
    }
    expect(await Promise.all(gets)).to.deep.equal([1, 2, 2, 2])
  })

  it('both sides exchange their removals after a partition, and keep their other values', async () => {
    const { a, b } = await start()
    const [kept, removed] = cluster.keys(2, 'a') as [string, string]
    const theirs = cluster.key('b')
    await a.getMany([kept, removed, theirs])
    cluster.refuse('a')
    await untilLogged('lacks its quorum of 2')
    version++
    await Promise.all([b.remove(removed), rejection(a.remove(theirs))])
    expect([await b.get(theirs), await metric('quorum_lost'), await metric('rejected_removals_total')])
      .to.deep.equal([1, 1, 1])
    cluster.heal()
    await untilLogged('has reached')
    expect([...await a.getMany([kept, removed]), await metric('quorum_lost')]).to.deep.equal([1, 2, 0])
    await eventually(async () => await b.get(theirs) === 2)
  })

  it('a member drops its values if it regains it only through new processes', async () => {
    const { a, b } = await start()
    const key = cluster.key('a', 'd')
    await a.get(key)
    cluster.refuse('a')
    version++
    await b.remove(key)
    await Promise.all([cluster.kill('b'), cluster.kill('c')])
    cluster.heal()
    await cluster.add('d')
    await untilLogged('has reached')
    expect(await a.get(key)).to.equal(2)
  })

  it('a stall or a graceful stop costs no value, and holds up no write', async () => {
    await start()
    const { a } = await cluster.group<number>({ load: undefined })
    await a.set('k', 1)
    for (const ms of [1_400, 6_000]) {
      cluster.stall(ms)
      expect(await a.get('k')).to.equal(1)
    }
    await cluster.stop('c')
    expect(await duration(a.remove('other'))).to.be.below(500)
    await sleep(6_000)
    expect([await a.get('k'), lines]).to.deep.equal([1, []])
  })

  it('a process that waits to replace another counts, and a client-only member does not', async () => {
    const groups = await start(['a', 'd'], { name: undefined, quorum: 3 })
    await cluster.add('b', { weight: 0 })
    await sleep(11_000)
    for (const group of [groups.a, groups.b]) {
      expect((await rejection(group.remove('k'))).name).to.equal('InvalidationIncompleteError')
    }
    await cluster.add('c')
    expect(cluster.member('a').members.filter(({ weight }) => weight > 0)).to.have.length(2)
    await Promise.all(cluster.names.map(name => groups[name].remove('k')))
  })

  it('ready() with allowAlone lets the processes of a cold cluster start one after the other', async () => {
    const groups = await start([], { quorum: 3 })
    for (const name of ['a', 'b', 'c'] as const) {
      await cluster.add(name)
      expect(await duration(cluster.member(name).ready({ members: 3, allowAlone: true }))).to.be.below(5_000)
    }
    await groups.c.remove('key')
  })

  it('ready() waits for votes that are slow to come', async () => {
    const { a } = await start(['a', 'b'], { membership: 'manual' })
    const release = cluster.hold('b', 'a')
    await untilLogged('lacks')
    setTimeout(release, 1_000)
    await cluster.member('a').ready({ members: 2 })
    await a.remove('k')
    expect(await metric('quorum_lost')).to.equal(0)
  })

  it('an idle member asks only for the votes that it needs, and warns at twice the quorum', async () => {
    await start()
    expect(lines).to.deep.equal([])
    await cluster.add('d')
    await untilLogged('with 4 members, both sides of a partition could have the quorum of 2')
    const votes = (): Promise<number> => metric('rpc_duration_seconds_count{request="vote"}')
    const before = await votes()
    await sleep(10_000)
    expect(await votes() - before).to.be.within(10, 14)
  })
})
