// One cached value as its readers see it: encoded for peers, decoded for callers of this process.

import { inspect } from 'node:util'
import { isPackable, slotBytes } from './arena.js'
import type { Lease } from './lease.js'
import type { Codec } from '../interface/group.js'

/** The store that an entry lives in. */
export interface Home {
  /** Another number than before means that the entry has left the slot. */
  serialOf (slot: number): number
  /** The encoded value as it lies in memory: not to be kept. */
  viewOf (slot: number): Uint8Array
  demandAt (slot: number): Demand
  asked (slot: number, now: number): boolean
}

export class Entry<V> {
  readonly tags: readonly string[]
  /** {@link Clock.now} from which on it is old; Infinity = never. */
  readonly freshUntil: number
  /** Of another member's value: under which it may be served. */
  lease: Lease | undefined
  /** The decoded value, where it is kept and is a string, a number or the like: all readers get it as it is. */
  plain: V | undefined
  /** Undefined only while they lie in the store, which tells this entry before they go. */
  #bytes: Uint8Array | undefined
  #demand: Demand | undefined
  #home: Home | undefined
  #slot = 0
  #serial = 0
  #decoded: V | undefined
  /** What the decoded value adds to the cost; undefined when none is kept. */
  #decodedBytes: number | undefined
  /** Of those that cannot be shared, one that was decoded for the reader who comes next. */
  #ahead: { value: V } | undefined
  /** In place of `#decoded`, where each reader has a top of its own and the top is all there is. */
  #row: Row<V> | undefined
  /** It holds what can neither be frozen nor take another form. */
  #isMutable = false
  /** Nobody else reads it, and what it is decoded to is not kept. */
  readonly #isForOne: boolean
  #top: Top | undefined
  /** Not empty. Where a value is bytes, its readers share their memory. */
  #shared: Uint8Array | undefined

  /** @param freshUntil - {@link Clock.now} */
  constructor (bytes: Uint8Array | undefined, tags: readonly string[] = [], freshUntil = Infinity, lease?: Lease, demand?: Demand, isForOne = false) {
    this.#isForOne = isForOne
    this.tags = tags
    this.freshUntil = freshUntil
    this.lease = lease
    // what came from another member is a Buffer, and a decoder would make Buffers of its parts: here, and not where the value was loaded
    this.#bytes = bytes instanceof Buffer ? new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength) : bytes
    this.#demand = demand
  }

  /** The encoded value: a copy, where the store may write others over its own. */
  get bytes (): Uint8Array {
    return this.#bytes ?? new Uint8Array(this.#view())
  }

  /** The encoded value as it lies in memory: to be used up in this tick. */
  get view (): Uint8Array {
    return this.#bytes ?? this.#view()
  }

  /** How often other members ask for it: the store's count as long as it is there. */
  get demand (): Demand | undefined {
    return this.#isStored ? this.#home?.demandAt(this.#slot) : this.#demand
  }

  /** It is not old, and the lease it is served under, if it needs one, is running. */
  isFresh (now: number): boolean {
    return now < this.freshUntil && (this.lease === undefined || this.lease.isRunning(now))
  }

  /** Milliseconds for which it is still fresh; 0 = it is old. */
  ttl (now: number): number {
    return Math.max(0, this.freshUntil - now)
  }

  /** Counts a request of another member for it. @returns whether it is popular: worth a copy there */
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
    return this.#ahead === undefined ? this.#share(codec.decode(this.bytes)) : this.#takeAhead(this.#ahead)
  }

  #share (decoded: V): V {
    const { value, size } = shareable(decoded, this.#isMutable)
    this.#row = undefined
    this.#isMutable = size === undefined
    if (size !== undefined) {
      this.#decoded = value
      if (typeof value !== 'object') this.plain = value
      // bytes() hands out a long value as it lies here: that is counted
      this.#decodedBytes = value === this.#bytes ? 0 : decodedCost(size)
    }
    if (value instanceof Uint8Array && value.byteLength > 0) this.#shared = value
    return value
  }

  /** As {@link value}, where the top is the reader's own and its parts are shared. Throws what the codec throws. @param isAnySize - else a top that would take long to copy is shared as well */
  valueWithOwnTop (codec: Codec<V>, isAnySize: boolean): V {
    if (this.#isForOne) return decodedForOne(codec, this.bytes, isAnySize)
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
    return this.#ahead === undefined ? codec.decode(new Uint8Array(this.view)) : this.#takeAhead(this.#ahead)
  }

  /** Decodes the value for the reader who comes next. Throws what the codec throws. @param form - what that reader will ask for */
  readAhead (codec: Codec<V>, form: 'copy' | 'own top' | 'shared'): void {
    const decoded = form === 'copy' ? this.copy(codec) : codec.decode(this.bytes)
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

  /** Lets go of the decoded value: the next reader has it decoded anew. */
  dropDecoded (): void {
    this.plain = this.#decoded = this.#row = this.#decodedBytes = undefined
    if (this.#shared !== this.#bytes) this.#shared = undefined
  }

  /** A reader gave the memory of the value to a byte stream or another thread, and left it empty for all others. */
  get isGivenAway (): boolean {
    return this.#shared?.length === 0
  }

  /** Bytes of memory that this entry takes under `key`. */
  cost (key: string): number {
    const { byteLength } = this.#bytes ?? this.#view()
    return entryCost(key, byteLength, this.tags) + (this.#decodedBytes ?? 0)
  }

  /** Told by its store: requests for it are counted there from now on. */
  livesIn (home: Home, slot: number, serial: number): void {
    this.#home = home
    this.#slot = slot
    this.#serial = serial
  }

  /**
   * What is to be used in a later tick, when the store may have let go of it: while the bytes lie there, an entry of its own. The store
   * goes on sharing out this one, and would not count a copy that it kept.
   */
  apart (): Entry<V> {
    return this.#bytes === undefined ? new Entry<V>(this.bytes, this.tags, this.freshUntil, this.lease, this.demand) : this
  }

  /** Makes it independent of its store. Done by the store when it lets go of an entry that it shares out. */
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
    if (this.#home === undefined || !this.#isStored) throw new Error('an entry that was not held was used after it had gone')
    return this.#home.viewOf(this.#slot)
  }
}

/**
 * A decoded value, frozen as far as it can be, and its {@link freeze size}; undefined = it cannot be, and is for one reader.
 *
 * @param isMutable - as is known of it
 */
export function shareable<V> (value: V, isMutable = false): { value: V, size: number | undefined } {
  const size = freeze(value)
  if (size !== undefined || isMutable) return { value, size }
  const shared = shareDates(value) as V
  return { value: shared, size: freeze(shared) }
}

// Nearly all that people change of a value is at its top: a list is sorted, and a framework adds a property. To copy that alone takes a fraction of a microsecond.

/** 'whole' = it cannot be copied part by part. */
interface Top { readonly kind: 'list' | 'list with names or holes' | 'object' | 'whole', readonly isLight: boolean }

/** Parts up to which it takes a few microseconds at the most. An object with more is no row, but a table by some key. */
const LIGHT_LIST = 10_000
const LIGHT_OBJECT = 100

function topOf (value: object): Top {
  const prototype: unknown = Object.getPrototypeOf(value)
  if (prototype !== Array.prototype && prototype !== Object.prototype) return { kind: 'whole', isLight: true }
  const parts = Object.keys(value).length
  if (!Array.isArray(value)) return { kind: 'object', isLight: parts <= LIGHT_OBJECT }
  return { kind: parts === value.length ? 'list' : 'list with names or holes', isLight: parts <= LIGHT_LIST }
}

/** A value for one reader: its top is the reader's own, and other parts are frozen as they are for all. To make it one that can be shared costs more than to decode it, so a row is handed out as it comes. Throws what the codec throws. */
export function decodedForOne<V> (codec: Codec<V>, bytes: Uint8Array, isAnySize = true): V {
  const value = codec.decode(bytes)
  if (typeof value !== 'object' || ArrayBuffer.isView(value) || isRow(value)) return value
  const { value: shared } = shareable(value)
  if (typeof shared !== 'object' || shared === null) return shared
  const top = topOf(shared)
  return isAnySize || top.isLight ? copyOfTop(shared, top.kind) as V : shared
}

/** Whether it is an object with little in it, and nothing that others would have a part in. */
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

/** A decoded row that readers get copies of. No reader sees the row itself, so it needs neither freezing nor getters for its Dates, which take ten times as long as to decode it. */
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
    for (const name of this.#dates) copy[name] = new Date((copy[name] as Date).getTime())
    return copy as V
  }
}

/** The top of a decoded value, for one reader. Dates in it are the reader's own as well. */
function copyOfTop (value: object, kind: Top['kind'] = topOf(value).kind): object {
  switch (kind) {
    // of a frozen array, slice() takes ten times as long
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

// What an entry takes of the process. bench/memory.ts measures it; these are the formulas.

/**
 * The garbage collector lets its heap grow to several times what is alive in it before it collects. So
 * what lies on the heap is counted with this multiple; what lies outside of it, as it is.
 */
const HEAP_FACTOR = 3
/** The columns of a store, with what they are wider than needed, and the garbage of a load. */
const ENTRY_BYTES = 115
/** On the heap: a key that the arena does not take. */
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
function entryCost (key: string, length: number, tags: readonly string[]): number {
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

/** Requests count half after this long. This and the threshold were chosen by bench/popular.ts. */
export const DEMAND_HALF_LIFE = 60_000
/** A value is popular from this count on: with its second request within nine seconds, or at the third of some 48 s apart. */
export const POPULAR_FROM = 1.9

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
    this.count = this.count * Math.exp((this.when - now) / DEMAND_HALF_LIFE * Math.LN2) + 1
    this.when = now
    return this.count >= POPULAR_FROM
  }
}

// Decoded values are shared by all readers of a process, so none of them may change one. The walk that
// freezes a value measures it too: beside its encoded form, it is kept.

const TWO_BYTE_LETTER = /[\u0100-\uffff]/
const STRING_BYTES = 24
/** An object with its first four properties, an array's two headers. */
const OBJECT_BYTES = 56
const SLOT_BYTES = 8
/** A number that is no small integer has a place of its own. */
const NUMBER_BYTES = 16
const DATE_BYTES = 112
/** Of a typed array and its buffer. */
const VIEW_BYTES = 200
/** Names of properties that hold Dates. Beyond that, an object is no row but a table by some key. */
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
 * and ArrayBuffers cannot be frozen, a frozen RegExp with the flag g or y cannot be used, and who throws an Error may add to it. Typed arrays cannot
 * either, but are passed for frozen: to copy them for each reader would cost too much.
 */
export function freeze (value: unknown): number | undefined {
  return walk(value, undefined)
}

/** @param seen - what is around the value and beside it: a codec may bring cycles, and one part in many places */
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
    // made for the first object in another one: flat values need none
    if (seen === undefined && typeof part === 'object' && part !== null) seen = new Set([value])
    const partSize = walk(part, seen)
    size = size === undefined || partSize === undefined ? undefined : size + SLOT_BYTES + (name?.length ?? 0) + partSize
  }
  if (Array.isArray(value) && times === undefined) {
    // passes over the holes, of which there may be billions
    value.forEach(part => { count(undefined, part) })
  } else {
    for (const name of Object.keys(value)) count(name, times?.[name] ?? (value as Record<string, unknown>)[name])
  }
  return size
}

/** An object whose Dates are read from here. */
interface Dated { readonly [TIMES]: Readonly<Record<string, number>> }

/** By name, so that rows of one kind keep one shape, and are as quick to read as others. */
const getters = new Map<string, PropertyDescriptor>()

function getterOf (name: string): PropertyDescriptor | undefined {
  let getter = getters.get(name)
  if (getter === undefined && getters.size < MAX_NAMES) {
    getter = { enumerable: true, get (this: Dated) { return new Date(this[TIMES][name] as number) } }
    getters.set(name, getter)
  }
  return getter
}

/** Has `console.log` show Dates instead of getters. */
const SHOWN: PropertyDescriptor = { value (this: object) { return Array.isArray(this) ? [...this as unknown[]] : { ...this } } }

/**
 * Makes a value with Dates in its objects and arrays one that all readers may share: a Date cannot be frozen, so a getter takes its place that makes a new one
 * for whoever reads it. To copy a hundred rows for each reader would take a hundred times as long as a get.
 *
 * @returns what takes the place of the value: new objects and arrays, the rest as it is
 */
export function shareDates (value: unknown, seen = new Map<unknown, unknown>()): unknown {
  const isArray = Array.isArray(value)
  if (!isArray && (typeof value !== 'object' || value === null || Object.getPrototypeOf(value) !== Object.prototype)) return value
  const known = seen.get(value)
  if (known !== undefined) return known
  const parts = value as Record<string, unknown>
  const names = Object.keys(parts)
  const hasDates = names.some(name => parts[name] instanceof Date)
  // made anew, since to turn a property into a getter makes V8 keep the object as a slow table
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
      // to set it would set the prototype
      if (name === '__proto__') Object.defineProperty(shared, name, { value, enumerable: true, configurable: true, writable: true })
      else shared[name] = value
    }
  }
  return hasDates ? Object.defineProperties(shared, { [TIMES]: { value: times }, [inspect.custom]: SHOWN }) : shared
}
