// When a dial may begin. A handshake costs each end some milliseconds, and is given up after CONNECT_TIMEOUT. Where many members start at once and lack processor time,
// all handshakes would share it, none would end in time, and all would begin anew, for ever. So a process whose event loop is late makes few at a time.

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

export class DialTurns {
  readonly #clock: Clock
  readonly #places = new Concurrency(MAX_DIALS)
  #lateUntil = -Infinity

  constructor (clock: Clock) {
    this.#clock = clock
  }

  /** Dials wait because this process lacks time: that an answer takes long says nothing of the peer. */
  get isCrowded (): boolean {
    return this.#isLate && this.#places.isCrowded
  }

  get #isLate (): boolean {
    return this.#clock.now() < this.#lateUntil
  }

  /** Runs `dial` in its turn. @param isUrgent - it comes before those that are not */
  run<T> (dial: () => Promise<T>, isUrgent = false): Promise<T> {
    return new Promise<T>(resolve => {
      void this.#places.run(async () => {
        const dialling = new Promise<T>(resolve => { resolve(dial()) })
        resolve(dialling)
        await this.#keepPlace(dialling.then(() => true, () => true))
      }, isUrgent)
    })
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
