// When a dial may begin. A handshake costs each end some milliseconds, and is given up after CONNECT_TIMEOUT. Where many members start at once and lack processor time,
// all handshakes would share it, none would end in time, and all would begin anew, for ever. So a process whose event loop is late makes few at a time.
//
// Node.js accepts one connection in each round of its event loop. Where members fill the rounds of their seed by connecting to each other, newcomers wait at its door until
// they give up. So after a slow handshake a process that lacks time dials no member for a while.

import { pause, systemClock } from '../clock.js'
import { Concurrency } from '../limits.js'
import type { Clock } from '../clock.js'

const MAX_DIALS = 4
/** A process that has time gives the place of a dial to the next one after a pause of so many milliseconds: peers that do not answer must not hold up others. */
const PAUSE = 5
/** A process that lacks time does so after so many pauses, which is more rounds of the event loop than a handshake takes. */
const MAX_PAUSES = 20
/** A process lacks time `for` so many milliseconds `after` a pause has taken so many: busy rounds take turns with rounds in which it waits for busy peers. */
const LATE = { after: 40, for: 1_000 }
/** A handshake is slow `from` so many milliseconds on. Where so many dials are `waiting`, the process rests for as long as it took, and for `most` at the most. */
const SLOW = { from: 400, waiting: 16, most: 2_000 }

export class DialTurns {
  readonly #clock: Clock
  readonly #places = new Concurrency(MAX_DIALS)
  /** Dials that are not urgent wait here first: one that rests is to take no place. */
  readonly #queue = new Concurrency(MAX_DIALS)
  #lateUntil = -Infinity
  #restUntil = -Infinity

  constructor (clock: Clock) {
    this.#clock = clock
  }

  /** Dials wait because this process lacks time: that an answer takes long says nothing of the peer. */
  get isCrowded (): boolean {
    // nothing measures the rounds during a rest
    const isShortOfTime = this.#isLate || this.#clock.now() < this.#restUntil + LATE.for
    return isShortOfTime && this.#places.waiting + this.#queue.waiting > 0
  }

  get #isLate (): boolean {
    return this.#clock.now() < this.#lateUntil
  }

  /** Runs `dial` in its turn. @param isUrgent - it comes before those that are not, and waits for no rest */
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

  /** @param took - milliseconds, of a dial that has succeeded: a peer that is silent is not busy */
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

/** For all members of this process: they share its event loop. */
export const dialTurns = new DialTurns(systemClock)
