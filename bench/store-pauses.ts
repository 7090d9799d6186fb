// For how long a large store stands still: while it fills, while it is full and evicts, when a second store joins and is killed; with two copies, when it inherits all second copies of another one.
//
//   npm run build && node --import tsx bench/store-pauses.ts [--gigabytes 1,4,8] [--value-bytes 4000] [--copies 2]

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { PerformanceObserver, monitorEventLoopDelay } from 'node:perf_hooks'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { bootstrap, bytes, createGroupcache } from 'groupcache'
import { IpcCalls, answerCalls } from '../test/support/ipc-calls.js'
import { until } from '../test/support/until.js'
import type { ChildProcess } from 'node:child_process'
import type { Answer } from '../test/support/ipc-calls.js'

const CLUSTER = 'store-pauses'
const KEYS_AT_ONCE = 1_000
/** Of what a store holds, so much is loaded once more when it is full. */
const TURNOVER = 0.25
/** A full store has no room for second copies. */
const NOT_FULL = 0.8
/** Milliseconds in which a store has done most of what a change of the ring makes it do. */
const AFTERMATH = 3_000
const PATIENCE = 120_000

/** Since the last report; milliseconds and bytes. */
interface Report { longest: number, collector: number, items: number, evictions: number, rss: number }
interface Run {
  store: Store
  /** Loads so large a part of what the store holds. */
  load: (part: number) => Promise<Report>
  /** Waits until there are so many stores, and for the work that follows. */
  afterChange: (stores: number) => Promise<Report>
  end: () => Promise<void>
}
interface Store { child: ChildProcess, address: string, report: () => Promise<Report> }

async function beStore (): Promise<void> {
  const delays = monitorEventLoopDelay({ resolution: 5 })
  let collector = 0
  new PerformanceObserver(list => { for (const { duration } of list.getEntries()) collector = Math.max(collector, duration) }).observe({ entryTypes: ['gc'] })
  let cache: Awaited<ReturnType<typeof createGroupcache>> | undefined
  answerCalls({
    start: async (name: string, maxBytes: number, peers: string[]) => {
      cache = await createGroupcache({ cluster: CLUSTER, name, store: true, maxBytes, listen: ['/ip4/127.0.0.1/tcp/0'], discovery: [bootstrap(peers)], log: false })
      delays.enable()
      return String(cache.multiaddrs[0])
    },
    report: (): Report => {
      const { items = 0, evictions = 0 } = cache?.stats().groups['values'] ?? {}
      const report = { longest: delays.max / 1e6, collector, items, evictions, rss: process.memoryUsage.rss() }
      delays.reset()
      collector = 0
      return report
    }
  })
  process.once('disconnect', () => process.exit())
  process.send?.('ready')
}

async function startStore (name: string, maxBytes: number, peers: string[]): Promise<Store> {
  const child = fork(fileURLToPath(import.meta.url), ['--store'])
  await once(child, 'message')
  const calls = new IpcCalls(name, (message, onSent) => child.send(message, onSent))
  child.on('message', answer => { calls.onAnswer(answer as Answer) })
  child.once('exit', () => { calls.end(new Error(`${name} has ended`)) })
  return { child, address: await calls.call('start', [name, maxBytes, peers]), report: () => calls.call('report', []) }
}

/** A store, and a process that asks it for new keys. */
async function begin (maxBytes: number, valueBytes: number, copies: 1 | 2): Promise<Run> {
  const store = await startStore('large', maxBytes, [])
  const cache = await createGroupcache({ cluster: CLUSTER, weight: 0, listen: [], discovery: [bootstrap([store.address])], log: false })
  const value = new Uint8Array(valueBytes).fill(1)
  const group = cache.group('values', { codec: bytes(), hot: false, copies, loadMany: keys => keys.map(() => value) })
  let loaded = 0
  return {
    store,
    load: async part => {
      for (const end = loaded + part * maxBytes / valueBytes; loaded < end;) await group.getMany(Array.from({ length: KEYS_AT_ONCE }, () => `key:${loaded++}`))
      return store.report()
    },
    afterChange: async stores => {
      await until(() => cache.members.length === stores + 1, { what: `there are ${stores} stores`, timeout: PATIENCE })
      await delay(AFTERMATH)
      return store.report()
    },
    end: async () => {
      await cache.stop()
      store.child.kill('SIGKILL')
    }
  }
}

async function withOneCopy (maxBytes: number, valueBytes: number): Promise<Array<string | number>> {
  const { store, load, afterChange, end } = await begin(maxBytes, valueBytes, 1)
  const full = await load(1 + TURNOVER)
  if (full.evictions === 0) throw new Error(`expected a full store, got one with ${full.items} values that has evicted none`)
  const second = await startStore('second', maxBytes, [store.address])
  const joined = await afterChange(2)
  second.child.kill('SIGKILL')
  const killed = await afterChange(1)
  await end()
  return [full.items.toLocaleString('en'), `${(full.rss / 1e9).toFixed(1)} GB`, full.collector, full.longest, joined.longest, killed.longest]
}

async function withTwoCopies (maxBytes: number, valueBytes: number): Promise<Array<string | number>> {
  const { store, load, afterChange, end } = await begin(maxBytes, valueBytes, 2)
  const second = await startStore('second', maxBytes, [store.address])
  await afterChange(2)
  await load(NOT_FULL)
  const before = await afterChange(2)
  second.child.kill('SIGKILL')
  const killed = await afterChange(1)
  await end()
  return [(killed.items - before.items).toLocaleString('en'), killed.longest]
}

const { values } = parseArgs({
  options: { store: { type: 'boolean' }, gigabytes: { type: 'string', default: '1,4,8' }, 'value-bytes': { type: 'string', default: '4000' }, copies: { type: 'string', default: '1' } }
})
if (values.store === true) await beStore()
else {
  const [measure, columns] = values.copies === '2'
    ? [withTwoCopies, ['values that it inherits', 'longest pause']]
    : [withOneCopy, ['values', 'process', 'longest pause of the collector', 'of the event loop', 'when a store joins', 'when that is killed']]
  console.log(`| maxBytes | ${columns.join(' | ')} |`)
  for (const gigabytes of values.gigabytes.split(',')) {
    const cells = await measure(Number(gigabytes) * 1e9, Number(values['value-bytes']))
    console.log(`| ${gigabytes} GB | ${cells.map(cell => typeof cell === 'number' ? `${cell.toFixed(0)} ms` : cell).join(' | ')} |`)
  }
}
