// Says which groups of a member have values with a tag, so that a removal costs nothing in all others. Each group's
// TagIndex lists the hashes of its tags here, once each, and finds the entries itself. The directory may name a group
// too many, but it never misses one.
//
// It is a hash table with linear probing, in a typed array: a Map would take four times the memory. A cell names its
// group by a number. A group that is cleared takes a new number, and its old cells stay until the next rebuild. To
// delete a million one by one would stop the process for half a second.

import { bucketOf, hashOfTag } from '../model/packed-tags.ts'

// the fields of a cell
const HASH = 0
const NUMBER = 1
const WIDTH = 2

/** The number in an empty cell. */
const EMPTY = 0
const MAX_NUMBER = 2 ** 31 - 1
const MIN_CELLS = 64
/** The table is rebuilt when more than the first share of its cells is taken, or less than the second is valid. */
const MAX_LOAD = 3 / 4
const MIN_LOAD = 1 / 8
/**
 * So many groups at most stop listing when they reach so many hashes, and are named for every tag until they are
 * cleared. A visit costs a removal little, and listing adds up to a tenth to a miss with hundreds of tags.
 */
export const UNLISTED = { groups: 4, from: 4_096 }

/** One group's part of the directory. */
export interface TagListing {
  /** Whether {@link add} and {@link delete} do anything; see {@link UNLISTED}. */
  isActive (): boolean
  /** A hash that is added twice must be deleted twice. */
  add (hash: number): void
  delete (hash: number): void
  /** Deletes all hashes. */
  clear (): void
  /** Until it closes, the group is found for every tag. */
  matchAll (): void
  close (): void
}

export class TagDirectory<Group> {
  /** The number of listed hashes, over all groups. */
  size = 0
  /** The cells that are not empty, including those of cleared groups. */
  #taken = 0
  #capacity = MIN_CELLS
  #cells = new Int32Array(MIN_CELLS * WIDTH)
  /** The groups that have listed a hash since they were last cleared. */
  readonly #byNumber = new Map<number, Group>()
  readonly #matchingAll = new Set<Group>()
  readonly #unlisted = new Set<Group>()
  /** The groups of both sets, which are found for every tag. */
  #everywhere: readonly Group[] = []
  #lastNumber = EMPTY

  open (group: Group): TagListing {
    let number = EMPTY
    let size = 0
    let isUnlisted = false
    const clear = (): void => {
      this.#byNumber.delete(number)
      this.size -= size
      number = EMPTY
      size = 0
      isUnlisted = false
      this.#setIn(this.#unlisted, group, false)
      this.#shrink()
    }
    return {
      isActive: () => !isUnlisted,
      add: hash => {
        if (isUnlisted) return
        if (number === EMPTY) number = this.#register(group)
        this.#add(hash, number)
        if (++size < UNLISTED.from || this.#unlisted.size === UNLISTED.groups) return
        clear()
        isUnlisted = true
        this.#setIn(this.#unlisted, group, true)
      },
      delete: hash => { if (!isUnlisted && this.#delete(hash, number)) size-- },
      clear,
      matchAll: () => { this.#setIn(this.#matchingAll, group, true) },
      close: () => {
        clear()
        this.#setIn(this.#matchingAll, group, false)
      }
    }
  }

  /** The groups that may have one of some tags. Their order does not depend on the secret of {@link bucketOf}. */
  groupsWith (tags: readonly string[]): readonly Group[] {
    const cells = this.#cells
    const numbers: number[] = []
    for (const tag of tags) {
      const hash = hashOfTag(tag)
      for (let at = this.#firstCell(hash); cells[at + NUMBER] !== EMPTY; at = this.#nextCell(at)) {
        if (cells[at + HASH] === hash) numbers.push(cells[at + NUMBER] as number)
      }
    }
    if (numbers.length === 0) return this.#everywhere
    const groups = this.#everywhere.slice()
    if (numbers.length > 1) numbers.sort((a, b) => a - b)
    let previous = EMPTY
    for (const number of numbers) {
      const group = number === previous ? undefined : this.#byNumber.get(number)
      if (group !== undefined && !this.#matchingAll.has(group)) groups.push(group)
      previous = number
    }
    return groups
  }

  #setIn (groups: Set<Group>, group: Group, isIn: boolean): void {
    if (groups.has(group) === isIn) return
    if (isIn) groups.add(group)
    else groups.delete(group)
    this.#everywhere = [...this.#matchingAll.union(this.#unlisted)]
  }

  #register (group: Group): number {
    do this.#lastNumber = this.#lastNumber % MAX_NUMBER + 1
    while (this.#byNumber.has(this.#lastNumber))
    this.#byNumber.set(this.#lastNumber, group)
    return this.#lastNumber
  }

  #add (hash: number, number: number): void {
    if (this.#taken >= MAX_LOAD * this.#capacity) this.#rebuild()
    this.#insert(hash, number)
    this.size++
  }

  #insert (hash: number, number: number): void {
    const cells = this.#cells
    let at = this.#firstCell(hash)
    while (cells[at + NUMBER] !== EMPTY) at = this.#nextCell(at)
    cells[at + HASH] = hash
    cells[at + NUMBER] = number
    this.#taken++
  }

  /** @returns whether the hash was listed */
  #delete (hash: number, number: number): boolean {
    const cells = this.#cells
    for (let at = this.#firstCell(hash); cells[at + NUMBER] !== EMPTY; at = this.#nextCell(at)) {
      if (cells[at + HASH] !== hash || cells[at + NUMBER] !== number) continue
      this.#empty(at)
      this.size--
      this.#shrink()
      return true
    }
    return false
  }

  /** Empties a cell, and moves up the cells that a search would no longer reach (Knuth, volume 3, algorithm 6.4 R). */
  #empty (gap: number): void {
    const cells = this.#cells
    const mask = cells.length - 1
    for (let at = this.#nextCell(gap); cells[at + NUMBER] !== EMPTY; at = this.#nextCell(at)) {
      const hash = cells[at + HASH] as number
      if (((at - this.#firstCell(hash)) & mask) < ((at - gap) & mask)) continue
      cells[gap + HASH] = hash
      cells[gap + NUMBER] = cells[at + NUMBER] as number
      gap = at
    }
    cells[gap + NUMBER] = EMPTY
    this.#taken--
  }

  #shrink (): void {
    if (this.size < MIN_LOAD * this.#capacity && this.#capacity > MIN_CELLS) this.#rebuild()
  }

  /** Moves the valid cells to a table that they fill by at most half. */
  #rebuild (): void {
    const cells = this.#cells
    let capacity = MIN_CELLS
    while (capacity < 2 * this.size) capacity *= 2
    this.#cells = new Int32Array(capacity * WIDTH)
    this.#capacity = capacity
    const areAllValid = this.#taken === this.size
    this.#taken = 0
    for (let at = 0; this.#taken < this.size; at += WIDTH) {
      const number = cells[at + NUMBER] as number
      if (areAllValid ? number !== EMPTY : this.#byNumber.has(number)) this.#insert(cells[at + HASH] as number, number)
    }
  }

  #firstCell (hash: number): number {
    return bucketOf(hash, this.#capacity) * WIDTH
  }

  #nextCell (at: number): number {
    return (at + WIDTH) & (this.#cells.length - 1)
  }
}
