// Measures the gets of a node's callers, for those who watch the cluster: which keys they ask for most, how long they
// wait, and how the loads went. Only a sample of the gets is measured, and stands for the rest. See
// observability/figures.ts.

import { SLOW_GET, Waits } from './flights.js'
import { DroppedValues } from './dropped-values.js'
import { Outage } from './outage.js'
import type { LoadOutcome } from '../observability/tracing.js'

/** The countdown's start while nobody watches: so large that hardly any get calls `look`. */
const RESTING = 1_000_000_000
/** About this many gets are sampled per second. */
const LOOKED_AT = 500

export class Usage {
  /** Counts down with each get of a key. The get that takes it below 0 is sampled. */
  left = RESTING
  readonly keys = new HotKeys()
  readonly waits = new Waits()
  /** How many gets the next sample stands for; 0 = nobody watches. */
  #step = 0
  /** The samples in this second, and the gets that they stand for. */
  #looks = 0
  #gets = 0

  /** Call this each second while somebody watches which keys are asked for most. */
  watch (): void {
    if (this.#step === 0) this.left = 0
    this.#step = Math.max(1, Math.round(this.#gets / LOOKED_AT))
    this.#looks = this.#gets = 0
    this.keys.age(SECOND_LATER)
  }

  rest (): void {
    this.#step = this.#looks = this.#gets = 0
    this.left = RESTING
    this.keys.clear()
  }

  /** Samples a get. */
  look (group: string, key: string): void {
    if (this.#step === 0) {
      this.left = RESTING
      return
    }
    this.keys.asked(group, key, this.#step)
    this.#gets += this.#step
    // many more gets come than in the last second
    if (++this.#looks % (2 * LOOKED_AT) === 0) this.#step *= 2
    // sample at random intervals: gets may come in a rhythm in which a fixed interval would always miss some keys
    this.left = Math.floor(Math.random() * (2 * this.#step - 1))
  }

  /** Converts a key's fading count to gets per second. @param seconds - the time since the counting began */
  static rateOf (count: number, seconds: number): number {
    const whole = Math.floor(seconds)
    return count / (SECOND_LATER * (1 - SECOND_LATER ** whole) / (1 - SECOND_LATER) + seconds - whole)
  }
}

/** Each second, the counts fade by this factor. */
const SECOND_LATER = 0.9

/** A key that is asked for often. */
export interface HotKey {
  group: string
  key: string
  /** Recent gets; older gets count less. The count may be too high, but never too low. */
  gets: number
}

/** Keys that are counted at a time. A key with more than one in 256 of the gets is surely among them. */
const COUNTERS = 256
/** Characters of a key that are kept, so that counting long keys takes little memory. */
export const MAX_SHOWN = 200
/** A key as pages show it. */
export function shownKey (key: string): string {
  return key.length > MAX_SHOWN ? `${key.slice(0, MAX_SHOWN).toWellFormed()}…` : key
}

/** A key whose count fades below this is forgotten. */
const NOTHING_LEFT = 0.1

/**
 * Finds the keys that are asked for most: the Space-Saving algorithm (Metwally et al., 2005), with counts that fade, so
 * that keys which are no longer hot give way.
 */
export class HotKeys {
  readonly #counts = new Map<string, HotKey>()

  asked (group: string, key: string, gets = 1): void {
    const shown = shownKey(key)
    const id = `${group}\0${shown}`
    const known = this.#counts.get(id)
    if (known !== undefined) {
      known.gets += gets
    } else if (this.#counts.size < COUNTERS) {
      this.#counts.set(id, { group, key: shown, gets })
    } else {
      this.#replaceLeast(id, group, shown, gets)
    }
  }

  /** The `count` hottest keys, the hottest first. */
  top (count: number): HotKey[] {
    return [...this.#counts.values()].sort((a, b) => b.gets - a.gets).slice(0, count).map(hot => ({ ...hot }))
  }

  /** Fades all counts; call this at even intervals. @param part - the share of each count that remains */
  age (part: number): void {
    for (const [id, hot] of this.#counts) {
      hot.gets *= part
      if (hot.gets < NOTHING_LEFT) this.#counts.delete(id)
    }
  }

  clear (): void {
    this.#counts.clear()
  }

  #replaceLeast (id: string, group: string, key: string, gets: number): void {
    let least: [string, HotKey] | undefined
    for (const entry of this.#counts) {
      if (least === undefined || entry[1].gets < least[1].gets) least = entry
    }
    if (least === undefined) return
    this.#counts.delete(least[0])
    this.#counts.set(id, { group, key, gets: least[1].gets + gets })
  }
}

/** Milliseconds for which a slow load, and a failure, is remembered. */
const REMEMBERED_FOR = 10 * 60_000
const MAX_SLOW = 3
/** Characters of a failure that are kept. */
const MAX_REASON = 200

export interface SlowLoad { readonly key: string, readonly ms: number }

/** How the loads of a group went. */
export class LoadTimes {
  readonly outage: Outage
  readonly dropped = new DroppedValues()
  /** The total milliseconds of all loads that have ended, and their number. */
  total = 0
  ended = 0
  #failure: { readonly reason: string, readonly at: number } | undefined
  /** The slowest loads, the slowest first. */
  #slow: Array<SlowLoad & { readonly at: number }> = []

  /** @param gets - how often this member was asked for values */
  constructor (gets: () => number) {
    this.outage = new Outage(gets)
  }

  begun (keys: readonly string[], now: number): void {
    for (const key of keys) this.dropped.loaded(key, now)
    this.outage.begun(now)
  }

  /** @param isNew - this member has no earlier value for the key */
  add (key: string, ms: number, now: number, outcome: LoadOutcome = 'ok', isNew = false): void {
    this.total += ms
    this.ended++
    if (outcome === 'ok') this.outage.succeeded(ms, now, isNew)
    else if (outcome === 'error' && isNew) this.outage.failedNew(key, now)
    else if (outcome !== 'left' || ms >= SLOW_GET) this.outage.failed(key, outcome !== 'left')
    else this.outage.left(now)
    const least = this.#slow[MAX_SLOW - 1]
    if (least !== undefined && ms <= least.ms && now - least.at < REMEMBERED_FOR) return
    const others = this.#slow.filter(slow => slow.key !== key && now - slow.at < REMEMBERED_FOR)
    const before = this.#slow.find(slow => slow.key === key)
    const slow =
      before !== undefined && before.ms > ms && now - before.at < REMEMBERED_FOR ? before : { key, ms, at: now }
    this.#slow = [...others, slow].sort((a, b) => b.ms - a.ms).slice(0, MAX_SLOW)
  }

  failed (reason: string, now: number): void {
    this.#failure = { reason: reason.slice(0, MAX_REASON).toWellFormed(), at: now }
  }

  slowest (now: number): Array<SlowLoad & { readonly at: number }> {
    return this.#slow.filter(({ at }) => now - at < REMEMBERED_FOR)
  }

  /** The reason of the latest failed load; '' if no load failed lately. */
  lastFailure (now: number): string {
    return this.#failure === undefined || now - this.#failure.at >= REMEMBERED_FOR ? '' : this.#failure.reason
  }

  /** Milliseconds since the latest failed load, at least 1; 0 = no load failed lately. */
  failedAgo (now: number): number {
    return this.lastFailure(now) === '' ? 0 : Math.max(1, now - (this.#failure?.at ?? now))
  }
}
