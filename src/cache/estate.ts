// All that a member owns of a group, on its way to the one that is to have its place: written from where it lies, many values at a time. An object for each would cost more than to send it.

import type { Memory } from './arena.js'

/** Takes the values of one message. */
export interface ValuePacker {
  /**
   * Adds a value whose key and bytes lie in `keys` and `values`, each from a place on.
   *
   * @returns false = there is no room; undefined = it does not take such a key
   */
  add (keys: Memory, keyAt: number, keyLength: number, values: Memory, at: number, length: number, ttl: number, age: number, tags: readonly string[]): boolean | undefined
}

interface Store {
  pack (slot: number, serial: number, now: number, into: ValuePacker): boolean | undefined
  bequeathed (slot: number, serial: number): number
}

export class Estate {
  readonly #store: Store
  /** The value used last first. */
  readonly #slots: Int32Array
  readonly #serials: Uint32Array
  #next = 0
  /** Places in these of values that were sent in vain. */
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

  /** Writes the next values. @returns their places, in the order in which they were written */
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

  /** Values have arrived, but for those at some positions. @returns how many, and what they take here */
  given (places: readonly number[], refused: readonly number[]): { count: number, bytes: number } {
    const missing = new Set(refused)
    let [count, bytes] = [0, 0]
    for (const [i, place] of places.entries()) {
      if (missing.has(i)) continue
      count++
      bytes += this.#store.bequeathed(this.#slots[place] as number, this.#serials[place] as number)
    }
    return { count, bytes }
  }

  /** Values were sent in vain. */
  takeBack (places: readonly number[]): void {
    this.#again.push(...places)
  }
}
