// One process of bench/deploy.ts: a member that gets keys at a steady rate, and reports each load to the parent.

import { setTimeout as delay } from 'node:timers/promises'
import { bootstrap, bytes, createGroupcache } from 'groupcache'
import { valueOf } from './contestants/contestant.ts'
import { generator, zipf } from './zipf.ts'
import type { Group, StandaloneGroupcache } from 'groupcache'

export interface Traffic {
  seed: number
  /** Gets per second. */
  rate: number
  /** Keys per get. More than one are read with `getMany`, like the products on a page. */
  list: number
  keys: number
  /** The fraction of gets that are for new keys. */
  fresh: number
}

export type Order =
  | { start: { name: string, addresses: string[], copies: 1 | 2, hasWrites: boolean } }
  | { ready: number }
  | { warm: [number, number] }
  | { traffic: Traffic }
  /** Answered with the time at which the set resolved. */
  | { set: { key: string, version: number } }
  | { endTraffic: true }
  | { owned: number }
  /** Milliseconds of CPU time that the process has used. */
  | { cpu: true }
  /** When this member learned of these failures, in the host's monotonic nanoseconds. */
  | { failed: string[] }
  | { stop: true }

/** The version that a get returned, and when the get began, in the host's monotonic microseconds. */
export interface Read { key: string, version: number, began: number }

/** The result of a window of traffic. It has `reads` only in a run with writes. */
export interface Report { gets: number, failures: string[], took: number[], reads: Read[] }

/** A value of 1 kB that begins with its version. */
function valueWith (version: number): Uint8Array {
  const value = valueOf(1_000)
  new DataView(value.buffer).setUint32(0, version)
  return value
}

const versionOf = (value: Uint8Array): number => new DataView(value.buffer, value.byteOffset).getUint32(0)
const now = (): number => Number(process.hrtime.bigint() / 1_000n)

const VALUE = valueWith(0)
let hasWrites = false
/** Loads that wait for the parent, which is the database and answers in order. */
const queries: Array<(version: number) => void> = []
let cache: StandaloneGroupcache
let group: Group<Uint8Array>
const failedAt = new Map<string, bigint>()
let timer: NodeJS.Timeout | undefined
let report: Report = { gets: 0, failures: [], took: [], reads: [] }
const pending = new Set<Promise<unknown>>()

async function load (key: string): Promise<Uint8Array> {
  process.send?.({ load: key })
  const value = hasWrites ? valueWith(await new Promise(resolve => queries.push(resolve))) : VALUE
  await delay(5)
  return value
}

async function get (keys: string[]): Promise<void> {
  const begin = performance.now()
  report.gets++
  try {
    const began = now()
    const values = keys.length === 1 ? [await group.get(keys[0] as string)] : await group.getMany(keys)
    if (hasWrites) {
      report.reads.push(...values.map((value, i) => ({ key: keys[i] as string, version: versionOf(value), began })))
    }
  } catch (err) {
    report.failures.push(`${keys.join()}: ${String(err)}`)
  }
  report.took.push(performance.now() - begin)
}

/** Starts gets at a fixed rate, whether or not the earlier ones have been answered. */
function begin ({ seed, rate, list, keys, fresh }: Traffic): void {
  const random = generator(seed)
  const rank = zipf(Math.floor(keys / list), 1, random)
  const next = (count: number): string[] => {
    const [name, first] = random() < fresh ? [`fresh ${seed}`, count * list] : ['key', rank() * list]
    return Array.from({ length: list }, (_, i) => `${name} ${first + i}`)
  }
  const started = performance.now()
  let count = 0
  timer = setInterval(() => {
    for (const due = (performance.now() - started) * rate / 1_000; count < due; count++) {
      const work = get(next(count)).finally(() => { pending.delete(work) })
      pending.add(work)
    }
  }, 5)
}

async function follow (order: Order): Promise<unknown> {
  if ('start' in order) {
    const { name, addresses, copies } = order.start
    hasWrites = order.start.hasWrites
    cache = await createGroupcache({ name, discovery: [bootstrap(addresses)], listen: ['/ip4/127.0.0.1/tcp/0'] })
    cache.addEventListener('member:fail', ({ detail }) => { failedAt.set(detail.name, process.hrtime.bigint()) })
    group = cache.group<Uint8Array>('bench', { copies, maxBytes: 2 ** 30, codec: bytes(), load })
    return cache.multiaddrs.map(String)
  }
  if ('ready' in order) return cache.ready({ members: order.ready, signal: AbortSignal.timeout(20_000) })
  if ('warm' in order) {
    for (let i = order.warm[0]; i < order.warm[1]; i += 500) {
      await group.getMany(Array.from({ length: Math.min(500, order.warm[1] - i) }, (_, k) => `key ${i + k}`))
    }
    return undefined
  }
  if ('traffic' in order) return begin(order.traffic)
  if ('set' in order) {
    const work = group
      .set(order.set.key, valueWith(order.set.version))
      .then(now)
      .finally(() => {
        pending.delete(work)
      })
    pending.add(work)
    return work
  }
  if ('endTraffic' in order) {
    clearInterval(timer)
    await Promise.allSettled(pending)
    const over = report
    report = { gets: 0, failures: [], took: [], reads: [] }
    return over
  }
  if ('cpu' in order) {
    const { user, system } = process.cpuUsage()
    return (user + system) / 1_000
  }
  if ('owned' in order) {
    return Array.from({ length: order.owned }, (_, i) => `key ${i}`).filter(key => group.owner(key).self)
  }
  if ('failed' in order) {
    return order.failed.map(name => {
      const at = failedAt.get(name)
      if (at === undefined) throw new Error(`did not learn that ${name} is dead`)
      return String(at)
    })
  }
  const began = performance.now()
  await cache.stop()
  return performance.now() - began
}

process.on('message', (message: { id: number, order: Order } | { version: number }) => {
  if ('version' in message) return queries.shift()?.(message.version)
  const { id, order } = message
  follow(order).then(
    result => process.send?.({ id, result }),
    (err: unknown) => process.send?.({ id, failure: String(err) })
  )
})
process.on('disconnect', () => { process.exit() })
