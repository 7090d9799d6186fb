// What is measured. All shops run at the same time and take short turns with the same requests, so a noisy machine
// slows them equally, and their ratios hold even where the absolute figures do not.

import { WORKERS } from './shops.ts'
import type { RunningShop } from './running-shop.ts'
import type { Visits } from './traffic.ts'

/** A phase at full speed ends after `requests` to each shop or, on a slow machine, after `seconds` for each shop. */
interface Phase { readonly requests: number, readonly seconds: number }

const COLD: Phase = { requests: 5_000, seconds: 15 }
/** Not reported: it fills the caches, and gives V8 time to optimize. */
const WARM_UP: Phase = { requests: 35_000, seconds: 35 }
const WARM: Phase = { requests: 15_000, seconds: 15 }
/** Requests in one turn at full speed, and how many of them are in flight. */
const TURN = 250
const IN_FLIGHT = 16
/** Turns at the steady rate, and the milliseconds of each. */
const STEADY_TURNS = 10
const STEADY_TURN = 1_000
/** Milliseconds of unmeasured traffic before a deploy or a kill. It reloads what expired while the shop was idle. */
const BEFORE_CHANGE = 1_500
/** Milliseconds for which the measurement continues after a deploy or a kill. */
const AFTER_CHANGE = 3_000

/** Requests per second in the phases that measure latency. */
export const RATE = 200

export interface Throughput {
  /** To each shop. */
  requests: number
  perSecond: number
  /** Milliseconds of CPU time per request, for the workers and the cache server. NaN except on Linux. */
  cpu: number
  /** Database queries per 1,000 requests. */
  queries: number
  failed: number
  stale: number
}

/** Times are milliseconds. */
export interface Latency { median: number, p99: number, failed: number, retried: number, stale: number }
export interface Change extends Latency { duration: number }

export interface Figures {
  cold: Throughput
  warmUp: Throughput
  warm: Throughput
  steady: Latency
  deploy: Change
  kill: Change
  /** Database queries per 1,000 requests, after a rolling restart of the same code, and after one of changed code. */
  queriesAfter: { restart: number, deploy: number }
}

/** Counts the queries that the database gets. */
export interface Queries { reset (): Promise<void>, read (): Promise<number> }

/**
 * @param scale - multiplies the length of the phases without a change
 * @param report - is called with the name of each phase when it begins
 * @returns the figures of each shop, in their order
 */
export async function measure (
  shops: readonly RunningShop[],
  queries: Queries,
  scale: number,
  report: (phase: string) => void
): Promise<Figures[]> {
  const atFullSpeed = (name: string, { requests, seconds }: Phase): Promise<Throughput[]> => {
    report(name)
    return throughput(shops, queries, { requests: requests * scale, seconds: seconds * scale })
  }
  const cold = await atFullSpeed('cold', COLD)
  const warmUp = await atFullSpeed('warming up', WARM_UP)
  const warm = await atFullSpeed('warm', WARM)

  report(`${RATE} requests per second`)
  const steady = shops.map((): Visits[] => [])
  for (let turn = 0; turn < STEADY_TURNS * scale; turn++) {
    for (const [i, { visitors }] of shops.entries()) steady[i]?.push(await visitors.atRate(RATE, after(STEADY_TURN)))
  }

  // one shop at a time, because a deploy takes CPU time that the other shops would miss
  const figures: Figures[] = []
  for (const [i, shop] of shops.entries()) {
    report(`rolling restart and kill, shop ${i + 1} of ${shops.length}`)
    const queriesAfter = async (): Promise<number> =>
      (await throughput([shop], queries, { requests: COLD.requests * scale, seconds: Infinity }))[0]?.queries ?? NaN
    const deploy = await during(shop, RATE, () => shop.replace(WORKERS))
    const restart = await queriesAfter()
    const kill = await during(shop, RATE, () => shop.killOne())
    await shop.replace(WORKERS, 'changed')
    figures.push({
      cold: cold[i] as Throughput,
      warmUp: warmUp[i] as Throughput,
      warm: warm[i] as Throughput,
      steady: latency(steady[i] as Visits[]),
      deploy,
      kill,
      queriesAfter: { restart, deploy: await queriesAfter() }
    })
  }
  return figures
}

/** Sends the same requests to each shop, in turns, as fast as they are answered. */
export async function throughput (
  shops: readonly RunningShop[],
  queries: Queries,
  phase: Phase
): Promise<Throughput[]> {
  const tallies = shops.map(shop => ({ shop, cpuBefore: shop.cpuTime(), queries: 0, turns: [] as Visits[] }))
  const isLate = after(phase.seconds * 1_000 * shops.length)
  let requests = 0
  for (; requests < phase.requests && !isLate(); requests += TURN) {
    for (const tally of tallies) {
      await queries.reset()
      tally.turns.push(await tally.shop.visitors.atFullSpeed(TURN, IN_FLIGHT))
      tally.queries += await queries.read()
    }
  }
  return tallies.map(({ shop, cpuBefore, queries, turns }) => ({
    requests,
    perSecond: requests / sum(turns, 'seconds'),
    cpu: (shop.cpuTime() - cpuBefore) / requests,
    queries: queries / requests * 1_000,
    failed: sum(turns, 'failed'),
    stale: sum(turns, 'stale')
  }))
}

/**
 * Measures latency from the start of a change until shortly after its end.
 *
 * @param change - resolves with its duration
 */
export async function during (shop: RunningShop, rate: number, change: () => Promise<number>): Promise<Change> {
  await shop.visitors.atRate(rate, after(BEFORE_CHANGE))
  let isOver = (): boolean => false
  const changed = change().finally(() => { isOver = after(AFTER_CHANGE) })
  const [duration, visits] = await Promise.all([changed, shop.visitors.atRate(rate, () => isOver())])
  return { duration, ...latency([visits]) }
}

export function latency (turns: readonly Visits[]): Latency {
  const sorted = Float64Array.from(turns.flatMap(({ took }) => took)).sort()
  const quantile = (part: number): number => sorted[Math.floor(sorted.length * part)] ?? NaN
  return {
    median: quantile(0.5),
    p99: quantile(0.99),
    failed: sum(turns, 'failed'),
    retried: sum(turns, 'retried'),
    stale: sum(turns, 'stale')
  }
}

function sum (turns: readonly Visits[], field: 'seconds' | 'failed' | 'retried' | 'stale'): number {
  return turns.reduce((total, turn) => total + turn[field], 0)
}

/** @returns a function that says whether `ms` milliseconds have passed */
export function after (ms: number): () => boolean {
  const began = performance.now()
  return () => performance.now() - began >= ms
}
