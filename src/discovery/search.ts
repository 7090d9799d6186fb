// Tracks whether this node has asked all discovery sources, and tried every address that they named. After that, it
// need not wait for members that are not there.

import { HandshakeRefusedError } from '../base/errors.js'
import { readableAddress } from '../transport/addresses.js'
import { nextRound, type Clock, type Timer } from '../util/clock.js'
import { warnOnce } from '../util/warnings.js'

/** Milliseconds within which members on this machine or network answer a discovery query. */
const ANSWER_TIME = 1_200

export class Search {
  /** The latest handshake that a discovered peer refused. */
  refusal: Error | undefined
  readonly #clock: Clock
  readonly #onOver: () => void
  #pending = 0
  /** Running members have had the time to answer. */
  #hasWaited = false
  #timer: Timer | undefined

  constructor (clock: Clock, onOver: () => void) {
    this.#clock = clock
    this.#onOver = onOver
  }

  get isOver (): boolean {
    return this.#pending === 0 && this.#hasWaited
  }

  /** Call when the sources have started. @param hasSources - false = there is nothing to wait for */
  begin (hasSources: boolean): void {
    this.stop()
    this.#hasWaited = !hasSources
    // the timer sets the flag without reading the clock: a timer may fire a moment early, and a source may not be
    // asked again for a long time
    this.#timer = this.#clock.setTimeout(() => {
      this.#hasWaited = true
      this.#onOver()
    }, hasSources ? ANSWER_TIME : 0)
  }

  stop (): void {
    this.#clock.clearTimeout(this.#timer)
    this.refusal = undefined
    this.#hasWaited = false
  }

  /** Keeps the search open while a source is asked, or an address from it is dialled. @returns `work` */
  readonly follow = <T>(work: Promise<T>): Promise<T> => {
    this.#pending++
    const end = (): void => {
      // a source that has its list dials it in the same round of the event loop
      nextRound(() => {
        this.#pending--
        if (this.isOver) this.#onOver()
      })
    }
    work.then(end, (err: unknown) => {
      const errors: unknown[] = err instanceof AggregateError ? err.errors : [err]
      const refusal = errors.find(each => each instanceof HandshakeRefusedError)
      if (refusal !== undefined) {
        this.refusal = refusal
        // a node with a wrong secret would otherwise stay alone silently
        warnOnce('GROUPCACHE_HANDSHAKE_REFUSED', refusal.message.replace(refusal.peer, readableAddress))
      }
      end()
    })
    return work
  }
}
