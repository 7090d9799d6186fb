// Measures the gets of a node's callers, for those who watch the cluster: which keys they ask for most, and how long
// they wait. Only a sample of the keys is counted, and stands for the rest. See observability/figures.ts.

import { Waits } from './waits.js'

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
    this.keys.age(FADE_PER_SECOND)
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
    return count / (FADE_PER_SECOND * (1 - FADE_PER_SECOND ** whole) / (1 - FADE_PER_SECOND) + seconds - whole)
  }
}

/** Each second, the counts fade by this factor. */
const FADE_PER_SECOND = 0.9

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
