// Keeps the verdict from flapping: it gets worse at once, but better only after the improvement has lasted.

import { RANKS } from './health.js'
import { TITLES, type Verdict } from './verdict.js'

/** Milliseconds that an improvement has to last. */
const RECOVERY = 10_000

export class SteadyVerdict {
  #level: Verdict['level'] = 'well'
  #betterSince: number | undefined

  next (verdict: Verdict, now: number): Verdict {
    this.#betterSince ??= now
    if (RANKS[verdict.level] <= RANKS[this.#level] || now - this.#betterSince >= RECOVERY) {
      this.#level = verdict.level
      this.#betterSince = undefined
      return verdict
    }
    const held = { ...verdict, level: this.#level, title: TITLES[this.#level] }
    return verdict.reasons.length > 0 ? held : { ...held, reasons: ['The problem seems to be over'], help: [null] }
  }
}
