// A clock for members that all run in this process. When the process stalls, as on a busy machine, no member misses
// what another does. But each would think that it had been away, ask the others what it missed, and restart its loads.
// So by this clock hardly any time passes during a stall.

import { systemClock, type Clock, type Timer } from '../../util/clock.js'

/** Milliseconds between two checks that the event loop turns. */
const INTERVAL = 20
/** The most milliseconds that count between two readings. After so long without a check, the event loop has stalled. */
const MAX_STEP = 100
/** The clock's speed during a stall. It must not stop, because long work reads it to know when to yield. */
const STALLED_SPEED = 0.1

/** Real time, minus most of the time in which the event loop stalled. */
export class SteadyClock implements Clock {
  readonly #real: Clock
  #time: number
  /** The last reading of the real clock. */
  #lastRead: number
  #stalledFrom = Infinity

  /** Starts a timer that checks the event loop for as long as the process runs. */
  constructor (real: Clock) {
    this.#real = real
    this.#time = this.#lastRead = real.now()
    this.#poll()
  }

  readonly now = (): number => {
    const time = this.#real.now()
    this.#time += Math.min(time - this.#lastRead, MAX_STEP) * (this.#time < this.#stalledFrom ? 1 : STALLED_SPEED)
    this.#lastRead = time
    return this.#time
  }

  readonly setTimeout = (task: () => void, ms: number): Timer => {
    const due = this.now() + ms
    const check = (): void => {
      const left = due - this.now()
      // a timer of Node may be early by a fraction of a millisecond
      if (left < 1) task()
      else timer.real = this.#real.setTimeout(check, left)
    }
    const timer = { real: this.#real.setTimeout(check, ms) }
    return timer
  }

  readonly clearTimeout = (timer: Timer | undefined): void => {
    // a timer that was set before this clock existed belongs to the real clock
    this.#real.clearTimeout(timer !== undefined && 'real' in timer ? timer.real as Timer : timer)
  }

  readonly #poll = (): void => {
    this.#stalledFrom = this.now() + MAX_STEP
    this.#real.setTimeout(this.#poll, INTERVAL)
  }
}

let steadyClock: SteadyClock | undefined

/** Makes all members of this process use a {@link SteadyClock} from now on. */
export function steadyTime (): void {
  steadyClock ??= Object.assign(systemClock, new SteadyClock({ ...systemClock }))
}
