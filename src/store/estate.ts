// A member's own values of one group, while it sends them to the heir that will take its place. Batches are written
// straight from the arena: an object per value would cost more than sending it.

import type { Memory } from './arena.js'

/** Collects the values for one message. */
export interface ValuePacker {
  /**
   * Adds a value. Its key is in `keys` at `keyAt`, and its bytes are in `values` at `at`.
   *
   * @returns false = the message is full; undefined = the packer cannot write this key, or so many tags
   */
  add(
    keys: Memory,
    keyAt: number,
    keyLength: number,
    values: Memory,
    at: number,
    length: number,
    ttl: number,
    age: number,
    tags: readonly string[]
  ): boolean | undefined
}

interface Store {
  pack (slot: number, serial: number, now: number, into: ValuePacker): boolean | undefined
  bequeathed (slot: number, serial: number): number
}

export class Estate {
  readonly #store: Store
  /** Most recently used first. */
  readonly #slots: Int32Array
  readonly #serials: Uint32Array
  #next = 0
  /** Indexes into `#slots` of values that must be sent again. */
  #again: number[] = []

  constructor (store: Store, slots: Int32Array, serials: Uint32Array) {
    this.#store = store
    this.#slots = slots
    this.#serials = serials
  }

  /** How many values there were at first. */
  get size (): number {
    return this.#slots.length
  }

  /** Packs the next values. @returns their indexes in the estate, in the order written */
  fill (now: number, into: ValuePacker): number[] {
    const places: number[] = []
    const again = this.#again
    this.#again = []
    for (const [i, place] of again.entries()) {
      const isAdded = this.#pack(place, now, into)
      if (isAdded === true) places.push(place)
      else if (isAdded === false) {
        this.#again = again.slice(i)
        return places
      }
    }
    for (; this.#next < this.#slots.length; this.#next++) {
      const isAdded = this.#pack(this.#next, now, into)
      if (isAdded === true) places.push(this.#next)
      else if (isAdded === false) break
    }
    return places
  }

  #pack (place: number, now: number, into: ValuePacker): boolean | undefined {
    return this.#store.pack(this.#slots[place] as number, this.#serials[place] as number, now, into)
  }

  /**
   * Records that the heir has received a batch, except the positions in `refused`.
   * @returns how many values it took, and their cost here
   */
  given (places: readonly number[], refused: readonly number[]): { count: number, bytes: number } {
    const missing = new Set(refused)
    let [count, bytes] = [0, 0]
    for (let i = 0; i < places.length; i++) {
      if (missing.has(i)) continue
      const place = places[i] as number
      count++
      bytes += this.#store.bequeathed(this.#slots[place] as number, this.#serials[place] as number)
    }
    return { count, bytes }
  }

  /** Queues a batch to be sent again. */
  takeBack (places: readonly number[]): void {
    this.#again.push(...places)
  }
}
