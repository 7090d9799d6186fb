// Decides when a dial may begin. A handshake costs each end some milliseconds, and is given up after CONNECT_TIMEOUT. When many members start at once and lack processor time,
// all handshakes would share it, none would end in time, and all would begin anew, for ever. So a process whose event loop is late makes few at a time.
//
// Node.js accepts one connection in each round of its event loop. When members slow down the rounds of their seed by connecting to each other, newcomers wait to be accepted until
// they give up. So after a slow handshake a process that lacks time dials no member for a while.

import { pause, systemClock } from '../clock.js'
import { Concurrency } from '../limits.js'
import type { Clock } from '../clock.js'

const MAX_DIALS = 4
/** Milliseconds after which a process that has time gives a dial's place to the next dial: peers that do not answer must not hold up others. */
const PAUSE = 5
/** A process that lacks time gives the place away after this many pauses, which is more rounds of the event loop than a handshake takes. */
const MAX_PAUSES = 20
/** Once a pause takes more than `after` ms, the process counts as lacking time for the next `for` ms: busy rounds alternate with rounds in which it waits for busy peers. */
const LATE = { after: 40, for: 1_000 }
/** A handshake of `from` ms or more is slow. If at least `waiting` dials are queued, the process then rests as long as the handshake took, up to `most` ms. */
const SLOW = { from: 400, waiting: 16, most: 2_000 }

export class DialTurns {
  readonly #clock: Clock
  readonly #places = new Concurrency(MAX_DIALS)
  /** Dials that are not urgent wait here first: a dial that waits out a rest must not hold a place. */
  readonly #queue = new Concurrency(MAX_DIALS)
  #lateUntil = -Infinity
  #restUntil = -Infinity

  constructor (clock: Clock) {
    this.#clock = clock
  }

  /** Dials wait because this process lacks time: a slow answer then says nothing about the peer. */
  get isCrowded (): boolean {
    // nothing measures the rounds during a rest
    const isShortOfTime = this.#isLate || this.#clock.now() < this.#restUntil + LATE.for
    return isShortOfTime && this.#places.waiting + this.#queue.waiting > 0
  }

  get #isLate (): boolean {
    return this.#clock.now() < this.#lateUntil
  }

  /** Runs `dial` in its turn. @param isUrgent - the dial goes before all that are not urgent, and ignores a rest */
  run<T> (dial: () => Promise<T>, isUrgent = false): Promise<T> {
    const clock = this.#clock
    return new Promise<T>(resolve => {
      const inItsPlace = (): Promise<void> => this.#places.run(async () => {
        const begin = clock.now()
        const dialling = new Promise<T>(resolve => { resolve(dial()) })
        resolve(dialling)
        await this.#keepPlace(dialling.then(() => { if (!isUrgent) this.#restAfter(clock.now() - begin) }).then(() => true, () => true))
      }, isUrgent)
      const afterRest = async (): Promise<void> => {
        while (clock.now() < this.#restUntil) await pause(clock, this.#restUntil - clock.now())
        await inItsPlace()
      }
      void (isUrgent ? inItsPlace() : this.#queue.run(afterRest))
    })
  }

  /** @param took - milliseconds that a successful dial took. Failed dials do not count: a silent peer is not a busy one */
  #restAfter (took: number): void {
    if (took < SLOW.from || !this.#isLate || this.#queue.waiting < SLOW.waiting) return
    this.#restUntil = Math.max(this.#restUntil, this.#clock.now() + Math.min(took, SLOW.most))
  }

  async #keepPlace (over: Promise<boolean>): Promise<void> {
    const clock = this.#clock
    for (let i = 0; i < MAX_PAUSES; i++) {
      const begin = clock.now()
      const isOver = await Promise.race([over, pause(clock, PAUSE)]) === true
      if (clock.now() - begin > LATE.after) this.#lateUntil = clock.now() + LATE.for
      if (isOver || !this.#isLate) return
    }
  }
}

/** All members in this process use this one instance, since they share an event loop. */
export const dialTurns = new DialTurns(systemClock)
