// The default codec: MessagePack by msgpackr, with kinds of our own for what it has no form for.

import { Packr, RESET_BUFFER_MODE, Unpackr } from 'msgpackr/pack'
import { DEFAULT_FORMAT } from '../../util/constants.js'
import { builtIn, onlyReading } from './built-in.js'
import { MAX_DEPTH, VIEWS, fromPlain, isPlainText, toPlain, type Report } from './kinds.js'
import { isPlainList } from './plain-list.js'
import type { Codec } from '../../base/types/group.js'

const FIRST_BUFFER = 8 * 1024
const MAX_KEPT_BUFFER = 64 * 1024

/**
 * MessagePack. What `structuredClone` keeps comes back as it went in: plain data, BigInts, Dates, Maps, Sets, Errors,
 * regular expressions, typed arrays, circular references; Buffers and URLs as well. An instance of a class comes back
 * as the result of its `toJSON`, or else as a plain object with its data. Anything that holds no data, like a function
 * or a socket, is refused with a TypeError that says where it is.
 *
 * Records are off: they would make a value depend on the ones before it. So are msgpackr's references: a few hostile
 * bytes could make a value that takes ages to walk.
 */
export function messagePack<V> (): Codec<V> {
  // with copyBuffers, and no extension of ours, a value shares no memory with its bytes
  const options = { useRecords: false, moreTypes: true, structuredClone: false, copyBuffers: true, useToJSON: false }
  const unpackr = new Unpackr(options)
  // a process that only reads needs no encoder
  let packr: Packr | undefined
  const encode = (value: V, report: Report = () => {}): Uint8Array => {
    // MessagePack's one-byte form of 48 to 57 is a digit in JSON: a member that reads JSON would take 53 for 5
    if (isDigit(value)) return Uint8Array.of(0xcc, value)
    const plain = isPlain(value, 0) ? value : toPlain(value, report)
    packr ??= new Packr(options)
    // copy the result, since the next value overwrites packr's buffer. Without that mode packr would return views of
    // buffers that each hold a few values, and that live as long as the last of them
    let encoded: Uint8Array
    try {
      encoded = new Uint8Array(packr.pack(plain, RESET_BUFFER_MODE))
    } catch {
      // an object has more than 65,535 properties. This mode is not the default, because counting properties first
      // takes a third longer
      encoded = new Uint8Array(new Packr({ ...options, variableMapSize: true }).pack(plain))
    }
    // packr's buffer grew for this value, and would never shrink
    if (encoded.byteLength > MAX_KEPT_BUFFER) packr.useBuffer(Buffer.allocUnsafeSlow(FIRST_BUFFER))
    return encoded
  }
  return onlyReading(builtIn(DEFAULT_FORMAT, {
    encode: value => encode(value),
    decode (bytes) {
      const value = unpack(unpackr, bytes)
      return (isPlainlyRead(value) ? value : fromPlain(value)) as V
    }
  }, encode))
}

/**
 * Short values are copied here for decoding. For any other Buffer msgpackr makes a DataView, and V8 moves the shortest
 * off its heap. Both cost more than decoding a row.
 */
const scratch = Buffer.alloc(1_024)

/** Passes msgpackr a Buffer, so that Buffers in the value come back as Buffers. */
function unpack (unpackr: Unpackr, bytes: Uint8Array): unknown {
  const { length } = bytes
  if (length === 0 || length > scratch.length) {
    return unpackr.unpack(Buffer.from(bytes.buffer, bytes.byteOffset, length))
  }
  scratch.set(bytes)
  try {
    return unpackr.unpack(scratch, length)
  } finally {
    // a broken value may point beyond its end, and must not find another one there
    Uint8Array.prototype.fill.call(scratch, 0, 0, length)
  }
}

function isDigit (value: unknown): value is number {
  return typeof value === 'number' && value >= 48 && value <= 57 && Number.isInteger(value)
}

/** Prototypes of this realm whose instances msgpackr returns unchanged. */
const WHOLE = new Set([Date, RegExp, ArrayBuffer, Buffer, ...VIEWS].map(({ prototype }) => prototype as unknown))

/**
 * Whether msgpackr can write the whole value as it is. That is nearly always so, which is why this check tracks no path
 * and makes no copy.
 */
function isPlain (value: unknown, depth: number): boolean {
  switch (typeof value) {
    case 'number': return value !== 0 || !Object.is(value, -0)
    case 'string': return isPlainText(value)
    case 'function':
    case 'symbol': return false
    case 'object': return value === null || isPlainObject(value, depth)
    case 'bigint':
    case 'boolean':
    case 'undefined': return true
  }
}

function isPlainObject (value: object, depth: number): boolean {
  // kinds.ts reports the error
  if (depth > MAX_DEPTH) return false
  const prototype: unknown = Object.getPrototypeOf(value)
  if (prototype === Object.prototype || prototype === null) {
    for (const name of Object.keys(value)) {
      if (name === '__proto__' || !isPlainText(name) || !isPlain((value as Record<string, unknown>)[name], depth + 1)) {
        return false
      }
    }
    return true
  }
  if (prototype === Array.prototype) {
    const array = value as unknown[]
    return isPlainList(array) && array.every(part => isPlain(part, depth + 1))
  }
  if (prototype === Set.prototype) return [...value as Set<unknown>].every(part => isPlain(part, depth + 1))
  if (prototype === RegExp.prototype) return isPlainText((value as RegExp).source)
  return WHOLE.has(prototype)
}

/**
 * Whether msgpackr decoded plain data only. Otherwise the value has kinds of our own, or something that no honest
 * member sends.
 */
function isPlainlyRead (value: unknown): boolean {
  if (typeof value === 'function') return false
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return true
  const prototype: unknown = Object.getPrototypeOf(value)
  if (prototype === Object.prototype) {
    for (const name in value) if (!isPlainlyRead((value as Record<string, unknown>)[name])) return false
    return true
  }
  if (prototype === Array.prototype) return (value as unknown[]).every(isPlainlyRead)
  if (prototype === Set.prototype) return [...value as Set<unknown>].every(isPlainlyRead)
  return WHOLE.has(prototype)
}
