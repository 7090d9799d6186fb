// What each process of a fleet does, and which figures are reported of it.

import { ms, whole } from '../suite/markdown.ts'

export const PROCESSES = 4
/** Each process makes its calls at this interval in milliseconds, whether or not the earlier ones have finished. */
export const TICK = 10
const LIST_LENGTH = 24
const HOUR = 3_600_000

/** The calls of one process. They return at once, and are timed in the background. */
export interface Calls {
  /** Which of the processes this is, from 0. */
  readonly index: number
  readonly random: () => number
  /** Draws one of the workload's keys by Zipf's law. */
  readonly popularKey: () => number
  get (key: number): void
  list (keys: number[]): void
  /** Changes the row, and then removes its key. */
  write (key: number): void
  /** Makes a call at a random moment of the next milliseconds. */
  within (milliseconds: number, call: () => void): void
}

export interface Outcome {
  /** Latencies in milliseconds, of the processes that were not blocked. */
  times: Record<'get' | 'list' | 'remove', number[]>
  loaded: number
  /** The written keys for which a process returns an old value after all calls have finished. */
  stale: number[]
}

export interface Phase {
  /** The first process is blocked for `length` milliseconds of each `period`. */
  block?: { length: number, period: number }
  /** The name of its row in the table. */
  title: string
  cell (outcome: Outcome): string
}

export interface Workload {
  keys: number
  /** The number of records of about 100 bytes in a value. */
  records: number
  /** This and the other durations are in milliseconds. */
  loadTime: number
  ttl: number
  /** What a round trip to Redis or to another member takes in addition. */
  delay?: number
  /** Whether all keys are loaded in advance. */
  isPreloaded?: boolean
  /** @param tick - counts on through all phases */
  step (calls: Calls, tick: number): void
  phases: Phase[]
}

const percentile = (times: readonly number[], share: number): number =>
  [...times].sort((a, b) => a - b)[Math.floor(times.length * share)] ?? NaN
const getLatency = ({ times }: Outcome): string =>
  `${percentile(times.get, 0.5).toFixed(2)} ms, ${ms(percentile(times.get, 0.99))}`
const tails = ({ times, loaded }: Outcome): string =>
  `${[times.get, times.list, times.remove].map(each => whole(percentile(each, 0.99))).join(' / ')} (${whole(loaded)})`

const READS = { records: 2, loadTime: 3, ttl: HOUR, step: (calls: Calls): void => { calls.get(calls.popularKey()) } }

export const WORKLOADS = {
  expensive: {
    ...READS,
    keys: 1,
    loadTime: 200,
    ttl: 2_000,
    phases: [{
      title: 'An expensive value that expires: loads, p99',
      cell: ({ loaded, times }) => `${loaded} loads, ${ms(percentile(times.get, 0.99))}`
    }]
  },
  large: {
    ...READS,
    keys: 20,
    records: 1_000,
    isPreloaded: true,
    phases: [{ title: 'Popular values of 100 kB: median, p99', cell: getLatency }]
  },
  network: {
    ...READS,
    keys: 1_000,
    delay: 1,
    isPreloaded: true,
    phases: [{ title: 'A network with 1 ms of delay: median, p99', cell: getLatency }]
  },
  writes: {
    ...READS,
    keys: 1,
    // Each tick has a new row. One process changes it, and all read it, at random moments within 50 ms.
    step: (calls, tick) => {
      calls.within(50, () => { calls.get(tick) })
      if (tick % PROCESSES === calls.index) calls.within(50, () => { calls.write(tick) })
    },
    phases: [{
      title: 'Outdated values left by writes during reads',
      cell: ({ stale, times }) => `${new Set(stale).size} of ${whole(times.remove.length)}`
    }]
  },
  blocked: {
    ...READS,
    keys: 50_000,
    step: (calls, tick) => {
      calls.get(calls.popularKey())
      if (tick % 5 === 0) calls.list(Array.from({ length: LIST_LENGTH }, calls.popularKey))
      if (tick % 10 === 2) calls.write(Math.floor(calls.random() * 50_000))
    },
    phases: [
      { title: 'Never blocked: p99 in ms of get / list / remove (rows loaded)', cell: tails },
      { block: { length: 200, period: 1_000 }, title: 'One process blocked for 200 ms of every second', cell: tails },
      { block: { length: 4_000, period: HOUR }, title: 'One process blocked once for 4 s', cell: tails }
    ]
  }
} satisfies Record<string, Workload>

export type WorkloadName = keyof typeof WORKLOADS
