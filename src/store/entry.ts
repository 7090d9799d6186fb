// One cached value as its readers see it: encoded for peers, decoded for callers of this process.

import { inspect } from 'node:util'
import { onlyReads } from './codec/built-in.js'
import { isPlainList } from './codec/plain-list.js'
import { isPackable, slotBytes } from './arena.js'
import type { Lease } from './lease.js'
import type { Codec } from '../api/types/group.js'

/** The store that an entry lives in. */
export interface Home {
  /** The serial changes when the entry leaves the slot. */
  serialOf (slot: number): number
  /** A view of the encoded value in the store's memory. Do not keep it. */
  viewOf (slot: number): Uint8Array
  demandAt (slot: number): Demand
  asked (slot: number, now: number): boolean
}

export class Entry<V> {
  readonly tags: readonly string[]
  /** {@link Clock.now} at which the value becomes stale; Infinity = never. */
  readonly freshUntil: number
  /** Set if another member owns the value: it may be served while this lease runs. */
  lease: Lease | undefined
  /** The kept decoded value, if it is a primitive: all readers get it as it is. */
  plain: V | undefined
  /** Undefined only while the bytes lie in the store, which calls hold() on a shared entry before it frees them. */
  #bytes: Uint8Array | undefined
  #demand: Demand | undefined
  #home: Home | undefined
  #slot = 0
  #serial = 0
  #decoded: V | undefined
  /** What the decoded value adds to the cost; undefined when none is kept. */
  #decodedBytes: number | undefined
  /** A value that cannot be shared, decoded in advance for the next reader. */
  #ahead: { value: V } | undefined
  /** Replaces `#decoded` if the value is a flat object and each reader gets its own top level. */
  #row: Row<V> | undefined
  /** The value contains something that can be neither frozen nor replaced by a getter. */
  #isMutable = false
  /** This entry has a single reader, so its decoded value is not kept. */
  readonly #isForOne: boolean
  #top: Top | undefined
  /** The decoded value, if it is a non-empty Uint8Array. Its readers share its memory; see isGivenAway. */
  #shared: Uint8Array | undefined

  /** @param freshUntil - {@link Clock.now} */
  constructor (
    bytes: Uint8Array | undefined,
    tags: readonly string[] = [],
    freshUntil = Infinity,
    lease?: Lease,
    demand?: Demand,
    isForOne = false
  ) {
    this.#isForOne = isForOne
    this.tags = tags
    this.freshUntil = freshUntil
    this.lease = lease
    // bytes from another member are a Buffer. A decoder would return parts of it as Buffers, unlike on the member that
    // loaded the value
    this.#bytes = bytes instanceof Buffer ? new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength) : bytes
    this.#demand = demand
  }

  /** The encoded value. It is copied if it lies in the store, which may overwrite its memory. */
  get bytes (): Uint8Array {
    return this.#bytes ?? new Uint8Array(this.#view())
  }

  /** The encoded value without a copy: valid in this tick only. */
  get view (): Uint8Array {
    return this.#bytes ?? this.#view()
  }

  /** How often other members ask for the value. The store keeps the count while the entry is stored. */
  get demand (): Demand | undefined {
    return this.#isStored ? this.#home?.demandAt(this.#slot) : this.#demand
  }

  /** Whether the ttl has not passed and the lease, if there is one, allows serving. */
  isFresh (now: number): boolean {
    return now < this.freshUntil && (this.lease === undefined || this.lease.allowsServing(now))
  }

  /** Milliseconds for which it is still fresh; 0 = it is old. */
  ttl (now: number): number {
    return Math.max(0, this.freshUntil - now)
  }

  /**
   * Counts a request from another member.
   * @returns whether the value is popular enough for that member to keep a copy
   */
  asked (now: number): boolean {
    if (this.#home !== undefined && this.#isStored) return this.#home.asked(this.#slot, now)
    this.#demand ??= new Demand()
    return this.#demand.asked(now)
  }

  /** The decoded value is kept, and counted in the cost. */
  get isDecoded (): boolean {
    return this.#decodedBytes !== undefined
  }

  /**
   * The decoded value: frozen and shared by its readers, or, where it holds what cannot be frozen, a
   * new one for each. Throws what the codec throws.
   */
  value (codec: Codec<V>): V {
    if (this.#decodedBytes !== undefined && this.#row === undefined) return this.#decoded as V
    return this.#ahead === undefined ? this.#share(codec.decode(this.#bytesFor(codec))) : this.#takeAhead(this.#ahead)
  }

  /**
   * The kept value in the common cases, which need no codec; undefined in all others.
   * @param isOwnTop - as {@link valueWithOwnTop}, otherwise as {@link value}
   */
  ready (isOwnTop: boolean): V | undefined {
    if (this.#row !== undefined) return isOwnTop ? this.#row.copy() : undefined
    return isOwnTop && this.#shared === undefined ? this.plain : this.#decoded
  }

  #bytesFor (codec: Codec<V>): Uint8Array {
    return this.#bytes ?? (onlyReads(codec) ? this.#view() : this.bytes)
  }

  #share (decoded: V): V {
    const { value, size } = shareable(decoded, this.#isMutable)
    this.#row = undefined
    this.#isMutable = size === undefined
    if (size !== undefined) {
      this.#decoded = value
      if (typeof value !== 'object') this.plain = value
      // the bytes() codec returns a long value without copying it, and those bytes are counted already
      this.#decodedBytes = value === this.#bytes ? 0 : decodedCost(size)
    }
    if (value instanceof Uint8Array && value.byteLength > 0) this.#shared = value
    return value
  }

  /**
   * As {@link value}, but the reader gets its own copy of the top level; deeper parts are shared. Throws what the codec
   * throws.
   * @param isAnySize - false = a top level that is slow to copy is shared too
   */
  valueWithOwnTop (codec: Codec<V>, isAnySize: boolean): V {
    if (this.#isForOne) return decodedForOne(codec, this.#bytesFor(codec), isAnySize)
    if (!this.isDecoded && this.#ahead === undefined) this.readAhead(codec, 'own top')
    if (this.#row !== undefined) return this.#row.copy()
    const value = this.value(codec)
    if (typeof value !== 'object' || value === null) return value
    // a value that holds what cannot be frozen is this reader's alone, but its top is frozen all the same
    const top = this.#top ??= topOf(value)
    return isAnySize || top.isLight ? copyOfTop(value, top.kind) as V : value
  }

  /** A decoded value that its reader may change. Throws what the codec throws. */
  copy (codec: Codec<V>): V {
    return this.#ahead === undefined
      ? codec.decode(onlyReads(codec) ? this.view : new Uint8Array(this.view))
      : this.#takeAhead(this.#ahead)
  }

  /**
   * Decodes the value for the reader who comes next. Throws what the codec throws.
   * @param form - what that reader will ask for
   */
  readAhead (codec: Codec<V>, form: 'copy' | 'own top' | 'shared'): void {
    const decoded = form === 'copy' ? this.copy(codec) : codec.decode(this.#bytesFor(codec))
    if (form === 'own top' && isRow(decoded)) {
      this.#row = new Row(decoded)
      this.#decodedBytes = decodedCost(this.#row.size)
      return
    }
    const value = form === 'copy' ? decoded : this.#share(decoded)
    if (!this.isDecoded) this.#ahead = { value }
  }

  #takeAhead ({ value }: { value: V }): V {
    this.#ahead = undefined
    return value
  }

  /** Drops the decoded value: the next reader decodes it again. */
  dropDecoded (): void {
    this.plain = this.#decoded = this.#row = this.#decodedBytes = undefined
    if (this.#shared !== this.#bytes) this.#shared = undefined
  }

  /**
   * Whether a reader transferred the value's buffer to a byte stream or another thread, which empties it for all other
   * readers.
   */
  get isGivenAway (): boolean {
    return this.#shared?.length === 0
  }

  /** Bytes of memory that this entry takes under `key`. */
  cost (key: string): number {
    const { byteLength } = this.#bytes ?? this.#view()
    return entryCost(key, byteLength, this.tags) + (this.#decodedBytes ?? 0)
  }

  /** The store calls this to attach the entry to a slot. From then on the store counts its demand. */
  livesIn (home: Home, slot: number, serial: number): void {
    this.#home = home
    this.#slot = slot
    this.#serial = serial
  }

  /**
   * Returns an entry that stays usable in later ticks, when the store may have freed the value: a new one if the bytes
   * lie in the store. The store keeps sharing this entry, and would not count a copy of the bytes held in it.
   */
  apart (): Entry<V> {
    return this.#bytes === undefined
      ? new Entry<V>(this.bytes, this.tags, this.freshUntil, this.lease, this.demand)
      : this
  }

  /** Makes the entry independent of its store. The store calls this before it drops a shared entry. */
  hold (): this {
    this.#bytes = this.bytes
    this.#demand = this.demand
    return this
  }

  /** Where it is in its store, or was. */
  get slot (): number {
    return this.#slot
  }

  get #isStored (): boolean {
    return this.#home?.serialOf(this.#slot) === this.#serial
  }

  #view (): Uint8Array {
    if (this.#home === undefined || !this.#isStored) {
      throw new Error('an entry that was not held was used after it had gone')
    }
    return this.#home.viewOf(this.#slot)
  }
}

/**
 * Freezes a decoded value as far as possible, and returns it with its {@link freeze size}; size undefined = it stays
 * mutable, so only one reader may get it.
 *
 * @param isMutable - the value is already known to stay mutable
 */
export function shareable<V> (value: V, isMutable = false): { value: V, size: number | undefined } {
  const size = freeze(value)
  if (size !== undefined || isMutable) return { value, size }
  const shared = shareDates(value) as V
  return { value: shared, size: freeze(shared) }
}

// Callers mostly change only the top level of a value: they sort a list, or a framework adds a property. Copying only
// that level takes a fraction of a microsecond.

/** 'whole' = it cannot be copied part by part. */
interface Top { readonly kind: 'list' | 'list with names or holes' | 'object' | 'whole', readonly isLight: boolean }

/**
 * Up to these sizes a copy takes a few microseconds at most. An object with more properties is a lookup table rather
 * than a row.
 */
const LIGHT_LIST = 10_000
const LIGHT_OBJECT = 100

function topOf (value: object): Top {
  const prototype: unknown = Object.getPrototypeOf(value)
  if (prototype !== Array.prototype && prototype !== Object.prototype) return { kind: 'whole', isLight: true }
  const names = Object.keys(value)
  if (!Array.isArray(value)) return { kind: 'object', isLight: names.length <= LIGHT_OBJECT }
  return { kind: isPlainList(value, names) ? 'list' : 'list with names or holes', isLight: names.length <= LIGHT_LIST }
}

/**
 * Decodes a value for a single reader: the top level is its own, and deeper parts are frozen as for all readers. Making
 * a row shareable costs more than decoding it, so a row is returned as decoded. Throws what the codec throws.
 */
export function decodedForOne<V> (codec: Codec<V>, bytes: Uint8Array, isAnySize = true): V {
  const value = codec.decode(bytes)
  if (typeof value !== 'object' || ArrayBuffer.isView(value) || isRow(value)) return value
  const { value: shared } = shareable(value)
  if (typeof shared !== 'object' || shared === null) return shared
  const top = topOf(shared)
  return isAnySize || top.isLight ? copyOfTop(shared, top.kind) as V : shared
}

/** Whether a value is a "row": a small plain object that holds only primitives and Dates. */
function isRow (value: unknown): boolean {
  if (typeof value !== 'object' || value === null || Object.getPrototypeOf(value) !== Object.prototype) return false
  let parts = 0
  for (const name in value) {
    const part = (value as Record<string, unknown>)[name]
    if (++parts > LIGHT_OBJECT || (typeof part === 'object' && part !== null && !(part instanceof Date))) return false
  }
  return true
}

const NO_NAMES: readonly string[] = []

/**
 * A decoded row that readers get copies of. No reader sees the row itself, so it needs neither freezing nor getters for
 * its Dates, which take ten times as long as to decode it.
 */
class Row<V> {
  /** As {@link freeze} measures it. */
  readonly size: number
  readonly #parts: Record<string, unknown>
  /** The names of its Dates. */
  readonly #dates = NO_NAMES

  constructor (value: V) {
    const parts = this.#parts = value as Record<string, unknown>
    this.size = 2 * OBJECT_BYTES
    for (const name in parts) {
      const part = parts[name]
      if (part instanceof Date) this.#dates = [...this.#dates, name]
      this.size += SLOT_BYTES + name.length + (part instanceof Date ? DATE_BYTES : walk(part, undefined) ?? 0)
    }
  }

  copy (): V {
    const copy = { ...this.#parts }
    if (this.#dates !== NO_NAMES) this.#copyDates(copy)
    return copy as V
  }

  #copyDates (copy: Record<string, unknown>): void {
    for (const name of this.#dates) copy[name] = new Date((copy[name] as Date).getTime())
  }
}

/** Copies the top level of a decoded value for one reader. Dates at that level are the reader's own as well. */
function copyOfTop (value: object, kind: Top['kind'] = topOf(value).kind): object {
  switch (kind) {
    // on a frozen array, slice() takes ten times as long
    case 'list': return [...value as unknown[]]
    case 'object': return { ...value }
    case 'whole': return value
    case 'list with names or holes': {
      const copy = Object.assign([], value) as unknown[]
      copy.length = (value as unknown[]).length
      return copy
    }
  }
}

// How much process memory an entry takes. bench/memory.ts measures it; these are the formulas.

/**
 * The garbage collector lets its heap grow to several times what is alive in it before it collects. So
 * what lies on the heap is counted with this multiple; what lies outside of it, as it is.
 */
const HEAP_FACTOR = 3
/** An entry's part of the store's columns, including their spare capacity, and the garbage of a load. */
const ENTRY_BYTES = 115
/** Heap overhead of a key that is not in the arena. */
const UNPACKED_KEY_BYTES = 60
/** A tag's string, its place in the list and in the index, and at worst a set of its own there. */
const TAG_BYTES = 300

/**
 * Bytes of an entry without its decoded value:
 *
 *     slot of the value + slot of the key + ENTRY_BYTES + HEAP_FACTOR · Σ (TAG_BYTES + 2 · tag length)
 *
 * and where the key is not in the arena, HEAP_FACTOR · (UNPACKED_KEY_BYTES + 2 · key length) instead of its slot.
 */
export function entryCost (key: string, length: number, tags: readonly string[]): number {
  let heap = 0
  for (const tag of tags) heap += TAG_BYTES + tag.length * 2
  const keyBytes = isPackable(key) ? slotBytes(key.length) : HEAP_FACTOR * (UNPACKED_KEY_BYTES + key.length * 2)
  return slotBytes(length) + keyBytes + ENTRY_BYTES + HEAP_FACTOR * heap
}

/** Bytes that a decoded value adds. @param size - as `freeze` measured it */
function decodedCost (size: number): number {
  return HEAP_FACTOR * size
}

// How often a value is asked for by other members, so that its owner can tell them whether a copy is
// worth its place in their hot caches. Most keys of a long tail are asked for once and never again.

/** A request counts half after this many milliseconds. This and the threshold were chosen by bench/popular.ts. */
export const DEMAND_HALF_LIFE = 60_000
/**
 * A value is popular from this count on: two requests within nine seconds reach it, and so do three about 48 s apart.
 */
export const POPULAR_FROM = 1.9

/** The count after one more request, `ms` milliseconds after the previous request. */
export function demandAfter (count: number, ms: number): number {
  return count * Math.exp(-ms / DEMAND_HALF_LIFE * Math.LN2) + 1
}

/** An exponentially decayed count: count(now) = count(when) · 2^−((now − when) / DEMAND_HALF_LIFE). */
export class Demand {
  count: number
  /** {@link Clock.now} of the last request. */
  when: number

  constructor (count = 0, when = 0) {
    this.count = count
    this.when = when
  }

  /** Counts a request. @returns whether the value is popular now, this request counted */
  asked (now: number): boolean {
    this.count = demandAfter(this.count, now - this.when)
    this.when = now
    return this.count >= POPULAR_FROM
  }
}

// Decoded values are shared by all readers of a process, so none of them may change one. The walk that
// freezes a value also measures it, because it is kept in addition to its encoded form.

const TWO_BYTE_LETTER = /[\u0100-\uffff]/
const STRING_BYTES = 24
/** An object with its first four properties, an array's two headers. */
const OBJECT_BYTES = 56
const SLOT_BYTES = 8
/** V8 allocates a number that is not a small integer separately. */
const NUMBER_BYTES = 16
const DATE_BYTES = 112
/** Overhead of a typed array and its buffer. */
const VIEW_BYTES = 200
/** Limit on distinct property names that get a Date getter. More names suggest a lookup table rather than rows. */
const MAX_NAMES = 1_000
const TIMES = Symbol('times')
const MUTABLE = [Date, Set, Map, RegExp, ArrayBuffer, Error, URL, URLSearchParams]

/**
 * Freezes a value and all it holds.
 *
 * A string takes STRING_BYTES and one or two bytes a unit; an object OBJECT_BYTES, SLOT_BYTES and the
 * length of the name for each property, since names are mostly shared but need not be; an array the same
 * without names; a number nothing beyond its slot, or NUMBER_BYTES; a typed array VIEW_BYTES and its length.
 *
 * @returns about how many bytes it takes, or undefined if somebody could still change it. Dates, Sets, Maps, URLs
 * and ArrayBuffers cannot be frozen, a frozen RegExp with the flag g or y cannot be used, and code that throws an Error
 * may add to it. Typed arrays cannot be frozen either, but count as frozen: copying them for each reader would cost too
 * much.
 */
export function freeze (value: unknown): number | undefined {
  return walk(value, undefined)
}

/** @param seen - objects already visited: a codec may return cycles, or the same object in many places */
function walk (value: unknown, seen: Set<object> | undefined): number | undefined {
  if (typeof value === 'string') return STRING_BYTES + value.length * (TWO_BYTE_LETTER.test(value) ? 2 : 1)
  if (typeof value === 'number') return (value | 0) === value ? 0 : NUMBER_BYTES
  if (typeof value === 'bigint') return NUMBER_BYTES + value.toString(16).length
  if (value === null || typeof value !== 'object') return 0
  const prototype: unknown = Object.getPrototypeOf(value)
  if (prototype !== Object.prototype && prototype !== Array.prototype) {
    if (ArrayBuffer.isView(value)) return VIEW_BYTES + value.byteLength
    if (MUTABLE.some(Kind => value instanceof Kind)) return undefined
  }
  if (seen?.has(value) === true) return 0
  seen?.add(value)
  Object.freeze(value)
  const times = (value as Partial<Dated>)[TIMES]
  let size: number | undefined = OBJECT_BYTES
  const count = (name: string | undefined, part: unknown): void => {
    // created at the first nested object: flat values need no Set
    if (seen === undefined && typeof part === 'object' && part !== null) seen = new Set([value])
    const partSize = walk(part, seen)
    size = size === undefined || partSize === undefined ? undefined : size + SLOT_BYTES + (name?.length ?? 0) + partSize
  }
  if (Array.isArray(value) && times === undefined) {
    // forEach skips holes, of which there may be billions
    value.forEach(part => { count(undefined, part) })
  } else {
    for (const name of Object.keys(value)) count(name, times?.[name] ?? (value as Record<string, unknown>)[name])
  }
  return size
}

/** An object whose Date getters read their timestamps from `TIMES`. */
interface Dated { readonly [TIMES]: Readonly<Record<string, number>> }

/** One getter per property name, so that rows of one kind keep one V8 shape and stay quick to read. */
const getters = new Map<string, PropertyDescriptor>()

function getterOf (name: string): PropertyDescriptor | undefined {
  let getter = getters.get(name)
  if (getter === undefined && getters.size < MAX_NAMES) {
    getter = { enumerable: true, get (this: Dated) { return new Date(this[TIMES][name] as number) } }
    getters.set(name, getter)
  }
  return getter
}

/** Makes `console.log` show Dates instead of getters. */
const SHOWN: PropertyDescriptor = {
  value (this: object) {
    return Array.isArray(this) ? [...(this as unknown[])] : { ...this }
  }
}

/**
 * Makes a value that contains Dates shareable. A Date cannot be frozen, so each is replaced by a getter that returns a
 * new Date on every read. Copying a hundred rows for each reader would take a hundred times as long as a get.
 *
 * @returns the replacement for the value: objects and arrays are new, the rest is unchanged
 */
export function shareDates (value: unknown, seen = new Map<unknown, unknown>()): unknown {
  const isArray = Array.isArray(value)
  if (!isArray && (typeof value !== 'object' || value === null || Object.getPrototypeOf(value) !== Object.prototype)) {
    return value
  }
  const known = seen.get(value)
  if (known !== undefined) return known
  const parts = value as Record<string, unknown>
  const names = Object.keys(parts)
  const hasDates = names.some(name => parts[name] instanceof Date)
  // build a new object: turning a property into a getter makes V8 keep the object as a slow dictionary
  const shared = (isArray ? new Array(value.length) : {}) as Record<string, unknown>
  seen.set(value, shared)
  const times: Record<string, number> = Object.create(null) as Record<string, number>
  for (const name of names) {
    const part = parts[name]
    const getter = part instanceof Date ? getterOf(name) : undefined
    if (getter !== undefined) {
      times[name] = (part as Date).getTime()
      Object.defineProperty(shared, name, getter)
    } else {
      const value = shareDates(part, seen)
      // assigning to `__proto__` would set the prototype
      if (name === '__proto__') {
        Object.defineProperty(shared, name, { value, enumerable: true, configurable: true, writable: true })
      } else shared[name] = value
    }
  }
  return hasDates ? Object.defineProperties(shared, { [TIMES]: { value: times }, [inspect.custom]: SHOWN }) : shared
}
