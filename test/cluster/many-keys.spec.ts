// A batch is one question to each owner, and one answer from it, between real members.

import { prometheusMetrics } from '@libp2p/prometheus-metrics'
import { expect } from 'chai'
import { Registry } from 'prom-client'
import { systemClock } from '../../src/util/clock.js'
import { MAX_BATCH_KEYS } from '../../src/util/constants.js'
import { startCluster, startNode, addressOf, stopNodes } from '../support/nodes.js'
import { rejection } from '../support/thrown.js'
import { bootstrap, json } from '../../src/index.js'
import type { Histogram } from 'prom-client'
import type { Group, GroupOptions } from '../../src/index.js'

interface Row { key: string, at: Date, text: string }

describe('getMany of keys that other members have in memory', () => {
  let asker: Group<Row>
  let owners: Array<Group<Row>>
  let requests: () => Promise<Record<string, number>>
  let loads: string[]

  beforeEach(async () => {
    loads = []
    const registry = new Registry()
    const nodes = await startCluster(2)
    const node = await startNode({ name: 'asker', metrics: prometheusMetrics({ registry }), discovery: [bootstrap(nodes.map(addressOf))] })
    await Promise.all([...nodes, node].map(each => each.ready({ members: 3, signal: AbortSignal.timeout(60_000) })))
    const options: GroupOptions<Row> = {
      load: (key, { setTags }) => {
        loads.push(key)
        setTags([`tag of ${key}`, 'ä'])
        return { key, at: new Date(0), text: 'x'.repeat(Number(key.split(' ')[1] ?? 0)) }
      }
    }
    owners = nodes.map(each => each.group('rows', options))
    asker = node.group('rows', options)
    requests = async () => {
      const { values } = await (registry.getSingleMetric('groupcache_rpc_duration_seconds') as Histogram).get()
      return Object.fromEntries(values.filter(({ metricName }) => metricName?.endsWith('_count')).map(({ labels, value }) => [String(labels['request']), value]))
    }
  })
  afterEach(stopNodes)

  const ownKeys = (name: (i: number) => string, count: number): string[] =>
    Array.from({ length: 3 * count }, (_, i) => name(i)).filter(key => !asker.owner(key).self).slice(0, count)

  it('asks each owner once, and keeps copies that go when they are removed', async () => {
    const keys = ownKeys(i => `kéy-${i}`, 200)
    await owners[0]?.getMany(keys)
    const before = await requests()
    expect(await asker.getMany(keys)).to.deep.equal(keys.map(key => ({ key, at: new Date(0), text: '' })))
    const after = await requests()
    expect([(after['get_many'] ?? 0) - (before['get_many'] ?? 0), (after['get'] ?? 0) - (before['get'] ?? 0)]).to.deep.equal([2, 0])
    expect(loads).to.have.length(200)
    const [first, second, third] = keys as [string, string, string]
    expect([first, second, third].map(key => asker.peek(key)?.key)).to.deep.equal([first, second, third])
    await owners[0]?.remove(first)
    await owners[1]?.removeByTag(`tag of ${second}`)
    expect([first, second, third].map(key => asker.peek(key)?.key)).to.deep.equal([undefined, undefined, third])
  })

  it('has all values, however long they are together', async () => {
    const keys = ownKeys(i => `${i} ${[10, 1_000, 15_000, 100_000][i % 4]}`, 100)
    await owners[0]?.getMany(keys)
    const found = await asker.getMany(keys)
    expect(found.map(({ key, text }) => `${key.split(' ')[0]} ${text.length}`)).to.deep.equal(keys)
    expect(loads).to.have.length(100)
  })

  it('leaves room for all else in its process, however often it is asked for what is in memory', async () => {
    const keys = ownKeys(i => `kéy-${i}`, 20)
    await asker.getMany(keys)
    const rounds: number[] = []
    // one getMany may span two ticks of the timer
    const timer = setInterval(() => { if (rounds.push(systemClock.now()) === 5) clearInterval(timer) }, 1)
    const end = systemClock.now() + 1_000
    while (rounds.length < 5 && systemClock.now() < end) await asker.getMany(keys)
    clearInterval(timer)
    expect(rounds).to.have.length(5)
  })
})

describe('a long batch at a member that is alone, where nothing waits for the network,', () => {
  afterEach(stopNodes)
  const keys = (count: number): string[] => Array.from({ length: count }, (_, i) => `k${i}`)

  /** What `read` says in the next round of the event loop, and when `work` is done. */
  async function soonAndAtLast (work: () => Promise<unknown>, read: () => number): Promise<[number, number]> {
    const soon = new Promise<number>(resolve => { setImmediate(() => { resolve(read()) }) })
    await work()
    return [await soon, read()]
  }

  it('lets the event loop turn while its loads fail at once', async () => {
    const down = new Error('the circuit is open')
    const group = (await startNode()).group('failing', { load: () => { throw down } })
    const count = MAX_BATCH_KEYS + 100
    expect(await soonAndAtLast(() => group.getManySettled(keys(count)), () => group.stats().gets)).to.deep.equal([MAX_BATCH_KEYS, count])
  })

  it('lets the event loop turn while its values are set', async () => {
    const group = (await startNode()).group<number>('set')
    const [soon, atLast] = await soonAndAtLast(() => group.setMany(keys(20_000).map(key => [key, 1])), () => group.stats().items)
    expect(soon).to.be.below(atLast)
    expect(atLast).to.equal(20_000)
  })

  it('sets all values that it can, and fails for the first one that it cannot', async () => {
    const group = (await startNode()).group<unknown>('set', { codec: json() })
    expect(await rejection(group.setMany([['a', 1], ['b', 2n], ['c', 3n], ['d', 4]]))).to.include({ name: 'CodecError', key: 'b' })
    expect(await group.getMany(['a', 'd'])).to.deep.equal([1, 4])
  })
})
