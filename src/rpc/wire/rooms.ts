// A node's memory budgets for large values in transit.

import { MAX_ALL_INCOMING_BYTES, MAX_ALL_LONG_BYTES } from '../../util/constants.js'
import { OverloadedError } from '../../api/errors.js'

export class Rooms {
  /** The budget for values that wait to be sent. */
  readonly outgoing = new Room(MAX_ALL_LONG_BYTES)
  /** The budget for values that are being received. */
  readonly incoming = new Room(MAX_ALL_INCOMING_BYTES)
}

/** The error for an incoming value that got no room. */
export function leftOut (): OverloadedError {
  return new OverloadedError('too many large values arrive at once')
}

// How many bytes of large values a node has under way at a time, on all its streams together.
export class Room {
  readonly #most: number
  #taken = 0

  constructor (most: number) {
    this.#most = most
  }

  get taken (): number {
    return this.#taken
  }

  /** Whether `bytes` more fit. An empty room takes a value of any size. */
  has (bytes: number): boolean {
    return this.#taken === 0 || this.#taken + bytes <= this.#most
  }

  take (bytes: number): void {
    this.#taken += bytes
  }

  give (bytes: number): void {
    this.#taken -= bytes
  }
}
