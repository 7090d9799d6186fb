// A clock for members that all run in this process. When the process stalls, as on a busy machine, no member misses
// what another does. But each would think that it had been away, ask the others what it missed, and restart its loads.
// So by this clock hardly any time passes during a stall.

import { systemClock, type Clock, type Timer } from '../../util/clock.js'

/** Milliseconds between two checks that the event loop turns. */
const INTERVAL = 20
/** The most milliseconds that count between two checks, however often the clock is read meanwhile. */
const MAX_STEP = 100

/** Real time, minus the time in which the event loop stalled. */
export class SteadyClock implements Clock {
  readonly #real: Clock
  /** The time by this clock at which it stops, unless a check comes first. */
  #until = Infinity
  #lost = 0

  /** Starts a timer that checks the event loop for as long as the process runs. */
  constructor (real: Clock) {
    this.#real = real
    this.#poll()
  }

  readonly now = (): number => Math.min(this.#real.now() - this.#lost, this.#until)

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
    const time = this.#real.now()
    this.#lost = Math.max(this.#lost, time - this.#until)
    this.#until = time - this.#lost + MAX_STEP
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
