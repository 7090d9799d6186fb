// A node's memory budgets for large values in transit.

import { ARRIVAL_PATIENCE, MAX_ALL_INCOMING_BYTES, MAX_ALL_LONG_BYTES, SLOWEST_ARRIVAL } from '../constants.js'
import { OverloadedError } from '../errors.js'
import type { Clock } from '../clock.js'

export class Rooms {
  /** The budget for values that wait to be sent. */
  readonly outgoing = new Room(MAX_ALL_LONG_BYTES)
  /** The budget for values that are being received. */
  readonly incoming: IncomingValues

  constructor (clock: Clock) {
    this.incoming = new IncomingValues(clock)
  }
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

// The large values that a node is receiving, on all its streams. If there is no room for another one, values that arrive
// too slowly are dropped: otherwise a peer that announces values and never sends them would keep out everybody else's.
/** A value that was admitted. */
export class IncomingValue {
  readonly #clock: Clock
  /** The value counts as late after this time, unless more bytes arrive. */
  #lateAt: number
  /** Gives its room back. */
  readonly end: () => void
  /** Drops the value, so that another one gets its room. */
  readonly makeWay: () => void

  constructor (clock: Clock, end: () => void, makeWay: () => void) {
    this.#clock = clock
    this.end = end
    this.makeWay = makeWay
    this.#lateAt = clock.now() + ARRIVAL_PATIENCE
  }

  get isLate (): boolean {
    return this.#clock.now() > this.#lateAt
  }

  /** Extends the deadline, but to at most ARRIVAL_PATIENCE from now: a fast value that stalls just before its end is late, too. */
  came (bytes: number): void {
    this.#lateAt = Math.min(this.#lateAt + bytes / SLOWEST_ARRIVAL * 1_000, this.#clock.now() + ARRIVAL_PATIENCE)
  }
}

export class IncomingValues {
  readonly #clock: Clock
  readonly #room: Room
  /** The oldest first. */
  readonly #underWay = new Set<IncomingValue>()

  /** @param most - bytes */
  constructor (clock: Clock, most = MAX_ALL_INCOMING_BYTES) {
    this.#clock = clock
    this.#room = new Room(most)
  }

  /** Bytes. */
  get taken (): number {
    return this.#room.taken
  }

  /**
   * @param bytes - the announced size
   * @param onMakeWay - called if the value loses its room to another one
   * @returns undefined = there is no room
   */
  admit (bytes: number, onMakeWay: () => void): IncomingValue | undefined {
    for (const arrival of this.#underWay) {
      if (this.#room.has(bytes)) break
      if (arrival.isLate) arrival.makeWay()
    }
    if (!this.#room.has(bytes)) return undefined
    this.#room.take(bytes)
    const end = (): void => { if (this.#underWay.delete(arrival)) this.#room.give(bytes) }
    const arrival: IncomingValue = new IncomingValue(this.#clock, end, () => {
      end()
      onMakeWay()
    })
    this.#underWay.add(arrival)
    return arrival
  }
}
