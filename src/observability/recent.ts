// What a group did in the last half minute: a single second says too little.

import type { GroupFigures, RecentCounts } from '../rpc/wire/figures.js'

/** Milliseconds between two notes, and how many there are: half a minute, and what has passed since the last one. */
export const RECENT_INTERVAL = 2_000
const NOTES = 15
/**
 * Thresholds for evicted values that were loaded again in the last seconds: a count, and a share of the gets. When both
 * are reached, that rate is extrapolated to half a minute.
 */
const AGAIN = { least: 50, part: 0.2 }

type Counts = Pick<GroupFigures, 'gets' | 'loads' | 'failedGets' | 'evictions' | 'loadedAgain'> &
  Partial<Pick<GroupFigures, 'serverGets'>>
type CountsNote = Required<Counts> & { readonly at: number }

/**
 * Gets of other members, which are all that a store has. Only this process knows the figure: the page adds up the gets
 * of all members.
 */
export interface RecentlyServed { readonly recentServed: number }

export class Recent {
  /** The oldest first. */
  readonly #notes: CountsNote[]

  /** @param at - when the group began to count */
  constructor (at: number) {
    this.#notes = [{ at, gets: 0, serverGets: 0, loads: 0, failedGets: 0, evictions: 0, loadedAgain: 0 }]
  }

  /** To be called at even intervals. */
  note (at: number, { gets, serverGets = 0, loads, failedGets, evictions, loadedAgain }: Counts): void {
    this.#notes.push({ at, gets, serverGets, loads, failedGets, evictions, loadedAgain })
    if (this.#notes.length > NOTES) this.#notes.shift()
  }

  /**
   * The counts of the last half minute. Failures are capped at the rate of the last seconds, so that they drop as soon
   * as an outage ends. Reloads are raised to that rate when it is high.
   */
  until (now: number, counts: Counts): RecentCounts & RecentlyServed {
    const before = this.#notes[0] as CountsNote
    const since = (name: keyof Counts): number => Math.max(0, (counts[name] ?? 0) - before[name])
    const latest = this.#notes.at(-2) ?? before
    const ms = Math.max(1, now - before.at)
    const lately = (name: keyof Counts): number => Math.max(0, (counts[name] ?? 0) - latest[name])
    const inHalfAMinute = (count: number): number => Math.round(count * ms / Math.max(1, now - latest.at))
    const again = lately('loadedAgain')
    const isMuch = again >= Math.max(AGAIN.least, AGAIN.part * lately('gets'), AGAIN.part * lately('serverGets'))
    return {
      recentMs: ms,
      recentGets: since('gets'),
      recentServed: since('serverGets'),
      recentLoads: since('loads'),
      recentFailed: Math.min(since('failedGets'), inHalfAMinute(lately('failedGets'))),
      recentEvictions: since('evictions'),
      recentAgain: Math.max(since('loadedAgain'), isMuch ? inHalfAMinute(again) : 0)
    }
  }
}
