// A clock for members that all run in this process. When the process stalls, as on a busy machine, no member misses
// what another does. But each would think that it had been away, ask the others what it missed, and restart its loads.
// So by this clock hardly any time passes during a stall.

import { systemClock, type Clock, type Timer } from '../../util/clock.js'

/** Milliseconds between two readings of the real clock. */
const INTERVAL = 20
/** The most milliseconds that count between two readings. */
const MAX_STEP = 100

/** Real time, minus the time in which the process stalled. */
export class SteadyClock implements Clock {
  readonly #real: Clock
  #lastRead: number
  #lost = 0

  /** Starts a timer that reads the real clock for as long as the process runs. */
  constructor (real: Clock) {
    this.#real = real
    this.#lastRead = real.now()
    this.#poll()
  }

  readonly now = (): number => {
    const time = this.#real.now()
    const passed = time - this.#lastRead
    if (passed > MAX_STEP) this.#lost += passed - MAX_STEP
    this.#lastRead = time
    return time - this.#lost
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
    this.now()
    this.#real.setTimeout(this.#poll, INTERVAL)
  }
}

let steadyClock: SteadyClock | undefined

/** Makes all members of this process use a {@link SteadyClock} from now on. */
export function steadyTime (): void {
  if (steadyClock !== undefined) return
  steadyClock = new SteadyClock({ ...systemClock })
  Object.assign(systemClock, steadyClock)
}
