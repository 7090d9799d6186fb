// Tables for short-lived items: which slot a key is in, and in which order the slots were last used. Both are columns
// of numbers.
//
// A Map with many deletions abandons its whole hash table each time the deletions reach its capacity, and the abandoned
// table points to the next one. Once one of these tables is in V8's old generation, all later ones follow it there,
// with all they hold, until the next full collection. A column is overwritten in place.

import { Widener, wider } from './columns.js'
import type { AsciiKeys } from './ascii-keys.js'
import type { Access } from './columns.js'

/** Stores the keys themselves, by slot. */
export interface Keys {
  set (slot: number, key: string): void
  get (slot: number): string
  is (slot: number, key: string): boolean
  /** As {@link is}, for a key of a request. */
  isBytes (slot: number, keys: AsciiKeys, index: number): boolean
  delete (slot: number): void
}

const FIRST_SIZE = 64
const NONE = -1
const UNUSED = -2
/**
 * Random keys never make a chain this long. The limit keeps keys that were chosen to collide from slowing down other
 * lookups.
 */
const MAX_CHAIN = 64
/** The seed is secret, so nobody can choose keys that fall into one bucket. */
const SEED = Math.random() * 2 ** 32 | 0
/** Caches the last key hashed with SEED: one get looks its key up in several indexes. */
let lastKey = ''
let lastHash: number | undefined

export class KeyIndex {
  readonly #seed: number
  #size = 0
  /** By bucket: the slot its chain begins with. */
  #first = new Int32Array(FIRST_SIZE).fill(NONE)
  /**
   * Buckets in use, at least one per key. They are split one at a time (Litwin: Linear Hashing, 1980), so no call
   * rehashes a million keys.
   */
  #buckets = FIRST_SIZE
  /** By slot: the next one in its chain. */
  #next = new Int32Array(FIRST_SIZE).fill(UNUSED)
  #hashes = new Int32Array(FIRST_SIZE)
  static readonly #columns: ReadonlyArray<Access<KeyIndex>> = [
    [index => index.#next, (index, column) => { index.#next = column }, UNUSED],
    [index => index.#hashes, (index, column) => { index.#hashes = column }]
  ]

  readonly #widener = new Widener(this, KeyIndex.#columns, FIRST_SIZE)
  readonly #keys: Keys

  /** @param keys - must be empty @param seed - any number that is secret from those who choose the keys */
  constructor (keys: Keys, seed = SEED) {
    this.#keys = keys
    this.#seed = seed | 0
  }

  get size (): number {
    return this.#size
  }

  /** The keys as they are now, in no order. */
  keys (): string[] {
    const found: string[] = []
    for (let slot = 0; slot < this.#next.length; slot++) if (this.has(slot)) found.push(this.#keys.get(slot))
    return found
  }

  /** The capacity: every slot is below it. */
  get slots (): number {
    return this.#next.length
  }

  /** Whether a key is in a slot. */
  has (slot: number): boolean {
    return slot < this.#next.length && this.#next[slot] !== UNUSED
  }

  /** The key of a slot that is in use. */
  key (slot: number): string {
    return this.#keys.get(slot)
  }

  find (key: string): number | undefined {
    if (this.#size === 0) return undefined
    const hash = this.hash(key)
    for (let slot = this.#first[this.#bucket(hash)] as number; slot !== NONE; slot = this.#next[slot] as number) {
      if (this.#hashes[slot] === hash && this.#keys.is(slot, key)) return slot
    }
    return undefined
  }

  /** As {@link find}, for a key of a request. */
  findBytes (keys: AsciiKeys, index: number): number | undefined {
    if (this.#size === 0) return undefined
    const hash = hashOfBytes(keys.letters, keys.starts[index] as number, keys.starts[index + 1] as number, this.#seed)
    for (let slot = this.#first[this.#bucket(hash)] as number; slot !== NONE; slot = this.#next[slot] as number) {
      if (this.#hashes[slot] === hash && this.#keys.isBytes(slot, keys, index)) return slot
    }
    return undefined
  }

  /** If the chain for `key` is full, returns a slot that the caller must delete before it adds `key`. */
  crowded (key: string): number | undefined {
    let length = 0
    let last: number | undefined
    for (
      let slot = this.#first[this.#bucket(this.hash(key))] as number;
      slot !== NONE;
      slot = this.#next[slot] as number
    ) {
      length++
      last = slot
    }
    return length < MAX_CHAIN ? undefined : last
  }

  /** @param key - must not be in the index @param slot - must be free */
  add (key: string, slot: number): void {
    if (slot >= this.#widener.dueAt) this.#widener.reach(slot)
    if (this.#size === this.#buckets) this.#split()
    this.#keys.set(slot, key)
    this.#hashes[slot] = this.hash(key)
    this.#link(slot)
    this.#size++
  }

  delete (slot: number): void {
    unlink(this.#first, this.#next, this.#bucket(this.#hashes[slot] as number), slot)
    this.#keys.delete(slot)
    this.#next[slot] = UNUSED
    this.#size--
  }

  #link (slot: number): void {
    const bucket = this.#bucket(this.#hashes[slot] as number)
    this.#next[slot] = this.#first[bucket] as number
    this.#first[bucket] = slot
  }

  /**
   * The table's length is a power of two. A hash whose bucket is not in use yet maps to the bucket that it will be
   * split from.
   */
  #bucket (hash: number): number {
    const room = this.#first.length
    const bucket = hash & (room - 1)
    return bucket < this.#buckets ? bucket : bucket - (room >>> 1)
  }

  #split (): void {
    const added = this.#buckets
    if (added === this.#first.length) this.#first = wider(this.#first, new Int32Array(2 * added))
    const from = added - (this.#first.length >>> 1)
    let slot = this.#first[from] as number
    this.#first[from] = this.#first[added] = NONE
    this.#buckets++
    while (slot !== NONE) {
      const next = this.#next[slot] as number
      this.#link(slot)
      slot = next
    }
  }

  hash (key: string): number {
    if (this.#seed !== SEED) return hashOf(key, this.#seed)
    if (lastHash === undefined || key !== lastKey) {
      lastHash = hashOf(key, SEED)
      lastKey = key
    }
    return lastHash
  }
}

/** Takes a slot out of its bucket's chain. */
function unlink (first: Int32Array, next: Int32Array, bucket: number, slot: number): void {
  const after = next[slot] as number
  let before = first[bucket] as number
  if (before === slot) first[bucket] = after
  else {
    while (next[before] !== slot) before = next[before] as number
    next[before] = after
  }
}

/** FNV-1a from a seed, then MurmurHash3's finaliser. */
function hashOf (key: string, seed: number): number {
  let hash = seed | 0
  for (let i = 0; i < key.length; i++) hash = mixed(hash, key.charCodeAt(i))
  return finalised(hash)
}

function hashOfBytes (letters: DataView, from: number, to: number, seed: number): number {
  let hash = seed | 0
  let i = from
  for (; i + 4 <= to; i += 4) {
    const four = letters.getInt32(i, true)
    hash = mixed(mixed(mixed(mixed(hash, four & 255), four >>> 8 & 255), four >>> 16 & 255), four >>> 24)
  }
  for (; i < to; i++) hash = mixed(hash, letters.getUint8(i))
  return finalised(hash)
}

function mixed (hash: number, letter: number): number {
  return Math.imul(hash ^ letter, 0x01000193)
}

function finalised (hash: number): number {
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  return hash ^ (hash >>> 13)
}

/** Stores short-lived keys as plain strings. */
export class KeyColumn implements Keys {
  readonly #keys: string[] = []

  set (slot: number, key: string): void {
    this.#keys[slot] = key
  }

  get (slot: number): string {
    return this.#keys[slot] as string
  }

  is (slot: number, key: string): boolean {
    return this.#keys[slot] === key
  }

  isBytes (slot: number, keys: AsciiKeys, index: number): boolean {
    return this.is(slot, keys.at(index))
  }

  delete (slot: number): void {
    this.#keys[slot] = ''
  }
}

// ---- the order of use: linked lists ----

/** Number of lists. Each has a sentinel that is linked like a slot, and stored before the slots. */
const LISTS = 2
const FIRST_SLOTS = 64

export class UseOrder {
  #older = new Int32Array(LISTS + FIRST_SLOTS)
  #newer = new Int32Array(LISTS + FIRST_SLOTS)
  static readonly #columns: ReadonlyArray<Access<UseOrder>> = [
    [order => order.#older, (order, column) => { order.#older = column }],
    [order => order.#newer, (order, column) => { order.#newer = column }]
  ]

  readonly #widener = new Widener(this, UseOrder.#columns, LISTS + FIRST_SLOTS)
  #count = 0
  readonly #unused: number[] = []

  constructor () {
    for (let end = 0; end < LISTS; end++) this.#older[end] = this.#newer[end] = end
  }

  /** Slots in use. */
  get size (): number {
    return this.#count - this.#unused.length
  }

  /** How many slots have ever been in use: each is below this. */
  get slots (): number {
    return this.#count
  }

  /** The least recently used slot of list 0. */
  get oldest (): number | undefined {
    return this.oldestOf(0)
  }

  /** The least recently used slot of a list. */
  oldestOf (list: number): number | undefined {
    return slotAt(this.#newer[list] as number)
  }

  /** The next more recently used slot in the same list. */
  after (slot: number): number | undefined {
    return slotAt(this.#newer[LISTS + slot] as number)
  }

  /** @returns a free slot, now the most recently used of `list`: a new number if all earlier slots are in use */
  take (list = 0): number {
    const slot = this.#unused.pop() ?? this.#count++
    if (LISTS + slot >= this.#widener.dueAt) this.#widener.reach(LISTS + slot)
    this.#link(LISTS + slot, list)
    return slot
  }

  leave (slot: number): void {
    this.#unlink(LISTS + slot)
    this.#unused.push(slot)
  }

  /** Makes a slot the most recently used of `list`, moving it from another list if needed. */
  use (slot: number, list = 0): void {
    const at = LISTS + slot
    if (at === this.#older[list]) return
    this.#unlink(at)
    this.#link(at, list)
  }

  #link (at: number, list: number): void {
    const newest = this.#older[list] as number
    this.#older[at] = newest
    this.#newer[at] = list
    this.#newer[newest] = this.#older[list] = at
  }

  #unlink (at: number): void {
    const older = this.#older[at] as number
    const newer = this.#newer[at] as number
    this.#newer[older] = newer
    this.#older[newer] = older
  }
}

function slotAt (at: number): number | undefined {
  return at < LISTS ? undefined : at - LISTS
}

// A set of numbers with the time each was last put in, oldest first. Not a Map, for the reason at the top of this file:
// a hundred thousand may come and go in a second, and here each takes 32 bytes.

export class RecentNumbers {
  readonly #limit: number
  readonly #onDrop: (slot: number) => void
  readonly #order = new UseOrder()
  /** By bucket: the first slot of its chain. The number of buckets is a power of two, at least one per slot. */
  #first = new Int32Array(FIRST_SIZE).fill(NONE)
  /** By slot: the next one in its chain. */
  #next = new Int32Array(FIRST_SIZE)
  #numbers = new Float64Array(FIRST_SIZE)
  #at = new Float64Array(FIRST_SIZE)

  /**
   * @param limit - beyond this size the oldest number is dropped
   * @param onDrop - called before a number is dropped, for the limit or by `dropBefore`
   */
  constructor (limit: number, onDrop: (slot: number) => void) {
    this.#limit = limit
    this.#onDrop = onDrop
  }

  get size (): number {
    return this.#order.size
  }

  /** The slot that a number is in. */
  find (number: number): number | undefined {
    let slot = this.#first[this.#bucket(number)] as number
    while (slot !== NONE && this.#numbers[slot] !== number) slot = this.#next[slot] as number
    return slot === NONE ? undefined : slot
  }

  /** When the number in a slot was last put in. */
  at (slot: number): number {
    return this.#at[slot] as number
  }

  /** @param number - an integer below 2⁵³ @returns its slot, which is the newest now */
  put (number: number, now: number): number {
    const slot = this.find(number) ?? this.#add(number)
    this.#order.use(slot)
    this.#at[slot] = now
    return slot
  }

  delete (slot: number): void {
    unlink(this.#first, this.#next, this.#bucket(this.#numbers[slot] as number), slot)
    this.#order.leave(slot)
  }

  /** Drops all that were last put in before a time. */
  dropBefore (time: number): void {
    for (let slot = this.#order.oldest; slot !== undefined && this.at(slot) < time; slot = this.#order.oldest) {
      this.#drop(slot)
    }
  }

  #drop (slot: number): void {
    this.#onDrop(slot)
    this.delete(slot)
  }

  #add (number: number): number {
    if (this.size === this.#limit) this.#drop(this.#order.oldest as number)
    const slot = this.#order.take()
    if (slot === this.#next.length) this.#grow()
    this.#numbers[slot] = number
    this.#link(slot)
    return slot
  }

  #link (slot: number): void {
    const bucket = this.#bucket(this.#numbers[slot] as number)
    this.#next[slot] = this.#first[bucket] as number
    this.#first[bucket] = slot
  }

  /** Mixes both halves of the number with MurmurHash3's finaliser. */
  #bucket (number: number): number {
    let hash = SEED ^ (number / 2 ** 32)
    hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
    hash ^= number
    hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
    hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
    return (hash ^ (hash >>> 16)) & (this.#first.length - 1)
  }

  #grow (): void {
    const before = this.#next.length
    const size = 2 * before
    this.#next = new Int32Array(size)
    this.#numbers = wider(this.#numbers, new Float64Array(size))
    this.#at = wider(this.#at, new Float64Array(size))
    this.#first = new Int32Array(size).fill(NONE)
    for (let slot = 0; slot < before; slot++) this.#link(slot)
  }
}
