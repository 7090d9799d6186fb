// One process of a fleet. It runs the phases that its parent asks for, and ends if any call fails.

import { openSync, readSync, writeSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { openCache } from '../service/caches.ts'
import { generator, zipf } from '../zipf.ts'
import { PROCESSES, TICK, WORKLOADS } from './workloads.ts'
import type { CacheSettings, Values } from '../service/caches.ts'
import type { Calls, Outcome, Phase, Workload, WorkloadName } from './workloads.ts'

export interface Contender { cache: 'groupcache' | 'Redis' | 'bentocache', options?: object }

export interface Setup extends Contender, CacheSettings {
  workload: WorkloadName
  index: number
  /** The file that stands for the database. It has one byte for each row: its version. */
  database: string
  /** The port on which this member listens, and the addresses at which all members are reached. */
  port: number
  addresses: string[]
}

export type Order =
  | { type: 'run', firstTick: number, ticks: number, block: Phase['block'] }
  | { type: 'report', written: number[] }

interface Row { version: number, records: object[] }

process.on('disconnect', () => process.exit())
const setup = JSON.parse(process.argv[2] as string) as Setup
const workload: Workload = WORKLOADS[setup.workload]
const database = openSync(setup.database, 'r+')
const random = generator(setup.index + 1)
const pending: Array<Promise<unknown>> = []
const written: number[] = []
const noOutcome = (): Outcome => ({ times: { get: [], list: [], remove: [] }, loaded: 0, stale: [] })
let outcome = noOutcome()
let loaded = 0

function versionOf (key: number): number {
  const byte = Buffer.alloc(1)
  readSync(database, byte, 0, 1, key)
  return byte.readUInt8()
}

async function loadMany (keys: readonly string[]): Promise<Map<string, Row>> {
  loaded += keys.length
  const records = Array.from({ length: workload.records }, (_, id) => ({ id, price: id / 4, name: `${id}`.padEnd(66) }))
  const found = new Map(keys.map(key => [key, { version: versionOf(Number(key)), records }]))
  await sleep(workload.loadTime)
  return found
}

async function openRows (): Promise<Values<Row>> {
  if (setup.cache !== 'groupcache') return (await openCache(setup.cache, setup)).lists('rows', loadMany, workload.ttl)
  const { bootstrap, createGroupcache } = await import('groupcache')
  const cache = await createGroupcache({
    cluster: setup.cluster,
    listen: [`127.0.0.1:${setup.port}`],
    announce: setup.addresses.slice(setup.index, setup.index + 1),
    discovery: [bootstrap(setup.addresses)],
    maxBytes: 200_000_000,
    log: false
  })
  const group = cache.group<Row>('rows', { loadMany, ttl: workload.ttl, ...setup.options })
  await cache.ready({ members: PROCESSES })
  return group
}

const rows = await openRows()

function time (kind: keyof Outcome['times'], call: () => Promise<unknown>): void {
  const start = performance.now()
  pending.push(call().then(() => outcome.times[kind].push(performance.now() - start)))
}

const calls: Calls = {
  index: setup.index,
  random,
  popularKey: zipf(workload.keys, 1, random),
  get: key => { time('get', () => rows.get(String(key))) },
  list: keys => { time('list', () => rows.getMany([...new Set(keys)].map(String))) },
  write: key => {
    writeSync(database, Uint8Array.of(versionOf(key) + 1), 0, 1, key)
    written.push(key)
    time('remove', () => rows.remove(String(key)))
  },
  within: (milliseconds, call) => { pending.push(sleep(random() * milliseconds).then(call)) }
}

/** @returns the keys that were written */
async function run ({ firstTick, ticks, block }: Extract<Order, { type: 'run' }>): Promise<number[]> {
  outcome = noOutcome()
  loaded = 0
  // The processes take turns within a tick, because requests do not reach all of them at the same moment.
  const start = performance.now() + setup.index * TICK / PROCESSES
  for (let tick = 0; tick < ticks; tick++) {
    await sleep(Math.max(0, start + tick * TICK - performance.now()))
    workload.step(calls, firstTick + tick)
    if (block !== undefined && tick * TICK % block.period === 0) {
      // This blocks the event loop without taking a core from the others.
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, block.length)
      tick += block.length / TICK
    }
  }
  while (pending.length > 0) await Promise.all(pending.splice(0))
  if (block !== undefined) outcome.times = noOutcome().times
  outcome.loaded = loaded
  return written.splice(0)
}

async function report (keys: number[]): Promise<Outcome> {
  const found = await rows.getMany(keys.map(String))
  return { ...outcome, stale: keys.filter((key, i) => found[i]?.version !== versionOf(key)) }
}

if (workload.isPreloaded === true) {
  // Each process reads only its share, so the others' keys are not in its memory yet.
  for (let key = setup.index; key < workload.keys; key += PROCESSES) await rows.get(String(key))
}
process.on('message', (order: Order) => {
  void (order.type === 'run' ? run(order) : report(order.written)).then(answer => process.send?.(answer))
})
process.send?.('ready')
