// A decoded value, from which each caller gets what the option `clone` promises.
//
// Callers mostly change only the top level of a value: they sort a list, or a framework adds a property. Copying only
// that level takes a fraction of a microsecond. Everything below it is frozen and shared.

import { MAX_PACKED_BYTES } from '../util/constants.js'
import { isPlainList } from './codec/index.js'
import { DATE_BYTES, HEAP_FACTOR, OBJECT_BYTES, SLOT_BYTES, freeze, shareDates } from './freeze.js'

/**
 * true = each caller gets its own decoded value; 'top' = its own top level of a shared value; 'light top' = as 'top',
 * but only if that copy is cheap; false = all callers share one frozen value.
 */
export type Clone = boolean | 'top' | 'light top'

/**
 * Up to these sizes a copy takes a few microseconds at most. An object with more properties is a lookup table rather
 * than a row.
 */
const LIGHT_LIST = 10_000
const LIGHT_OBJECT = 100
/** What keeping a value takes on the heap besides the value: this object, its key's header, and the index. */
const KEPT_BYTES = 100
const NO_NAMES: readonly string[] = []

export class DecodedValue<V> {
  /**
   * Bytes that keeping it adds to an entry. Infinity = it contains something mutable, so only one caller may get it.
   */
  readonly cost: number
  /** {@link NodeMemory.time} of the last read but the first. */
  readAt = -Infinity
  /** Where the table keeps it. */
  key = ''
  slot = 0
  index = 0
  private readonly value: V
  /** How a caller's copy is made; 'none' = all get the value itself. */
  private copy: 'none' | 'object' | 'list' | 'list with names or holes' = 'none'
  /** The names of the Dates of a row. */
  private dates = NO_NAMES

  /** @param encoded - what the value was decoded from */
  constructor (value: V, clone: Exclude<Clone, true>, encoded: Uint8Array, keyBytes = 0) {
    let size = clone === false ? undefined : this.measureRow(value)
    if (size === undefined) {
      size = freeze(value) ?? freeze(value = shareDates(value) as V) ?? Infinity
      if (clone !== false) this.chooseCopy(value, clone === 'top')
    }
    this.value = value
    // the bytes() codec returns a long value without copying it, and those bytes are counted already
    if (value === encoded && encoded.length > MAX_PACKED_BYTES) size = 0
    this.cost = HEAP_FACTOR * (KEPT_BYTES + keyBytes + size)
  }

  /** Whether a caller has transferred the value's buffer to a byte stream or another thread, which empties it. */
  get isDetached (): boolean {
    // every hit asks this, and the first test spares rows and lists the slower second one
    return this.copy === 'none' && this.value instanceof Uint8Array && this.value.length === 0
  }

  /** The value for one caller. Dates at the top level of its copy are its own as well. */
  read (): V {
    const value = this.value
    switch (this.copy) {
      case 'none': return value
      // on a frozen array, slice() takes ten times as long
      case 'list': return [...value as unknown[]] as V
      case 'list with names or holes': return Object.assign([], value, { length: (value as unknown[]).length })
      case 'object': {
        const copy = { ...value } as Record<string, Date>
        const dates = this.dates
        for (let i = 0; i < dates.length; i++) {
          copy[dates[i] as string] = new Date((copy[dates[i] as string] as Date).getTime())
        }
        return copy as V
      }
    }
  }

  /**
   * A row is a small plain object that holds only primitives and Dates. Callers get copies and never see the row
   * itself, so it needs neither freezing nor getters for its Dates, which take ten times as long as decoding it.
   *
   * @returns its size as {@link freeze} measures it; undefined = the value is not a row
   */
  private measureRow (value: V): number | undefined {
    if (typeof value !== 'object' || value === null || Object.getPrototypeOf(value) !== Object.prototype) {
      return undefined
    }
    let size = OBJECT_BYTES
    let parts = 0
    let dates = NO_NAMES
    for (const name in value) {
      const part = value[name]
      const isDate = part instanceof Date
      if (++parts > LIGHT_OBJECT || (typeof part === 'object' && part !== null && !isDate)) return undefined
      if (isDate) dates = [...dates, name]
      size += SLOT_BYTES + name.length + (isDate ? DATE_BYTES : freeze(part) as number)
    }
    this.copy = 'object'
    this.dates = dates
    return size
  }

  /** @param isAnySize - false = a top level that is slow to copy is shared too */
  private chooseCopy (value: V, isAnySize: boolean): void {
    if (typeof value !== 'object' || value === null) return
    const prototype: unknown = Object.getPrototypeOf(value)
    // an instance of a class cannot be copied part by part
    if (prototype !== Array.prototype && prototype !== Object.prototype) return
    const names = Object.keys(value)
    const isList = Array.isArray(value)
    if (!isAnySize && names.length > (isList ? LIGHT_LIST : LIGHT_OBJECT)) return
    this.copy = !isList ? 'object' : isPlainList(value, names) ? 'list' : 'list with names or holes'
  }
}
