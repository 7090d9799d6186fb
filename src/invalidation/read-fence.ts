// Whether this process may answer from memory. A frozen process may not: meanwhile the others may
// have given it up, put another owner in its place, and removed what it still has.

import { LEASE, MAX_STANDSTILL } from '../util/constants.js'
import type { Clock, Timer } from '../util/clock.js'

export interface ReadFenceInit {
  clock: Clock
  /**
   * Asks the others what this process missed in the last `elapsed` milliseconds. Never rejects: it has to deal with
   * unreachable members itself.
   */
  catchUp: (elapsed: number) => Promise<void>
  /**
   * Called when this process must stop answering from memory. No caller may join the gets and loads in progress then.
   */
  onLapse: () => void
}

export class ReadFence {
  /**
   * From this {@link Clock.now} on, removals wait for this process. Before that, it must neither serve values that
   * other members own, nor let a get join an earlier request for one.
   */
  leasedFrom = -Infinity
  /** How often this process had to ask what it missed. */
  lapses = 0
  readonly #init: ReadFenceInit
  /** The fence is open until this {@link Clock.now}. A timer keeps moving it, unless the process is frozen. */
  #until = -Infinity
  #timer: Timer | undefined
  #resyncing: Promise<void> | undefined
  /** How many catch-ups must finish before this process may answer from memory again. */
  #pending = 0
  #isRunning = false

  constructor (init: ReadFenceInit) {
    this.#init = init
  }

  start (): void {
    this.#isRunning = true
    this.leasedFrom = -Infinity
    this.#until = this.#init.clock.now() + MAX_STANDSTILL
    this.#tick()
  }

  stop (): void {
    this.#isRunning = false
    this.#until = -Infinity
    if (this.#timer !== undefined) this.#init.clock.clearTimeout(this.#timer)
  }

  /** Whether this process may answer from memory at `now`, a {@link Clock.now}. If not, call {@link resync}. */
  isOpen (now: number): boolean {
    return now < this.#until
  }

  /** Catches up on missed removals, unless that is in progress already. Resolves when the fence is open again. */
  resync (): Promise<void> {
    if (this.#resyncing !== undefined) return this.#resyncing
    const elapsed = this.#init.clock.now() - (this.#until - MAX_STANDSTILL)
    return this.#suspendFor(() => this.#init.catchUp(elapsed))
  }

  /** Stops answering from memory until `work` is done. `work` must not reject. */
  suspendFor (work: () => Promise<void>): Promise<void> {
    // this process was frozen, and nothing has noticed that yet
    if (this.#resyncing === undefined && !this.isOpen(this.#init.clock.now())) void this.resync()
    return this.#suspendFor(work)
  }

  #suspendFor (work: () => Promise<void>): Promise<void> {
    this.#until = -Infinity
    this.lapses++
    this.#init.onLapse()
    this.#pending++
    const resyncing = Promise.all([this.#resyncing, this.#finish(work)]).then(() => {})
    this.#resyncing = resyncing
    return resyncing
  }

  async #finish (work: () => Promise<void>): Promise<void> {
    const { clock } = this.#init
    let since = clock.now()
    await work()
    // this process may have been frozen again meanwhile, so the answers that it got may be out of date
    while (clock.now() - since > LEASE) {
      const elapsed = clock.now() - since
      since = clock.now()
      await this.#init.catchUp(elapsed)
    }
    if (--this.#pending > 0) return
    this.#resyncing = undefined
    if (this.#isRunning) this.#until = clock.now() + MAX_STANDSTILL
  }

  readonly #tick = (): void => {
    const { clock } = this.#init
    const now = clock.now()
    if (this.isOpen(now)) this.#until = now + MAX_STANDSTILL
    else void this.resync()
    this.#timer = clock.setTimeout(this.#tick, MAX_STANDSTILL / 4)
  }
}
