// Decides when a process has been without a proof for too long. Without clock or I/O.
//
// A process gets no proofs while it is paused. If another member follows, that one keeps the deadline meanwhile, and
// this one catches up with its removals when it wakes. So the pause does not count, and `now` leaves it out.

import { TICK } from './timing.ts'

export class Deadline {
  readonly #maxLag: number
  #ranAt: number
  #pausedFor = 0
  /** All commits before this time are removed. */
  #provenAt: number

  /** The first proof has `maxLag` to come. */
  constructor (maxLag: number, realTime: number) {
    this.#maxLag = maxLag
    this.#ranAt = this.#provenAt = realTime
  }

  get provenAt (): number {
    return this.#provenAt
  }

  /** When results have to expire. A tick early, because only a tick notices it. */
  get end (): number {
    return this.#provenAt + this.#maxLag - TICK
  }

  /** Call this at least once a tick. All other times of this class are those that it returns. */
  now (realTime: number, hasOtherFollower: () => boolean): number {
    const gap = realTime - this.#ranAt
    if (gap > 2 * TICK && hasOtherFollower()) this.#pausedFor += gap - TICK
    this.#ranAt = realTime
    return realTime - this.#pausedFor
  }

  /** For how long a proof has been overdue. */
  overdue (now: number): number {
    return Math.max(0, now - this.#provenAt - 2 * TICK)
  }

  onProof (provenAt: number): void {
    this.#provenAt = Math.max(this.#provenAt, provenAt)
  }
}
