// Caps the requests of one peer that this node works on, over all the peer's streams.

import { MAX_SERVED_BYTES, MAX_SERVED_REQUESTS } from '../util/constants.js'

/** Removals are counted separately: see {@link Message.lane}. */
export type Lanes = Readonly<Record<'requests' | 'removals', Lane>>

/** The requests of one peer that this node works on. Their number and their bytes are limited. */
export class Lane {
  /** How many requests are being worked on. At 0 there is always room. */
  open = 0
  #bytes = 0

  /**
   * This node refuses a request rather than leave it unread: behind it come the pings that tell a slow load from a dead
   * peer. The reason is a text and no error, so that a peer that floods this node costs it little.
   *
   * @returns why there is no room for one more; undefined = there is
   */
  refusal (bytes: number): string | undefined {
    if (this.open >= MAX_SERVED_REQUESTS) return `${this.open} requests of one peer are being worked on`
    if (this.open > 0 && this.#bytes + bytes > MAX_SERVED_BYTES) {
      return `requests of ${this.#bytes} bytes of one peer are being worked on`
    }
    return undefined
  }

  enter (bytes: number): void {
    this.open++
    this.#bytes += bytes
  }

  leave (bytes: number): void {
    this.open--
    this.#bytes -= bytes
  }
}
