// The codecs `bytes` and `json`, and how the codecs that come with groupcache are recognised.

import { markAsUntransferable } from 'node:worker_threads'
import { DEFAULT_FORMAT, MAX_PACKED_BYTES } from '../../util/constants.js'
import { show } from '../../base/errors.js'
import { ofProcess } from '../../util/of-process.js'
import type { Codec } from '../../base/types/group.js'
import type { Report } from './kinds.js'

interface Traits {
  /** Names how values are written. */
  readonly format: string
  /** Like `encode`, but also reports how instances of classes were converted. */
  readonly reporting: ((value: never, report: Report) => Uint8Array) | undefined
}

/** Keyed by the `encode` function, so a codec whose `encode` was replaced no longer counts as built in. */
const known = ofProcess('codecs', () => new WeakMap<object, Traits>())

/** The `decode` functions of codecs that {@link onlyReads} is true for. */
const readers = new WeakSet<object>()

const encodeOf = (codec: object): object => Reflect.get(codec, 'encode') as object
const decodeOf = (codec: object): object => (codec as { decode: object }).decode
const traitsOf = (codec: object): Traits | undefined => known.get(encodeOf(codec))

/**
 * Marks a codec as built in. It encodes each value into fresh memory, which saves a copy that takes as long as
 * encoding.
 * @returns the codec
 */
export function builtIn<V> (
  format: string,
  codec: Codec<V>,
  reporting?: (value: V, report: Report) => Uint8Array
): Codec<V> {
  known.set(encodeOf(codec), { format, reporting })
  return codec
}

/** Gives `copy`, which has the methods of `codec`, the same mark. @returns `copy` */
export function markAs<V> (codec: Codec<V>, copy: Codec<V>): Codec<V> {
  const traits = traitsOf(codec)
  if (traits !== undefined) known.set(encodeOf(copy), traits)
  if (onlyReads(codec)) readers.add(decodeOf(copy))
  return copy
}

/** Marks a codec whose decoded values share no memory with the encoded bytes. @returns the codec */
export function onlyReading<V> (codec: Codec<V>): Codec<V> {
  readers.add(decodeOf(codec))
  return codec
}

/**
 * Whether a codec may decode bytes that will be overwritten. Any other codec needs a copy, since its values may be
 * views of the bytes.
 */
export function onlyReads<V> (codec: Codec<V>): boolean {
  return readers.has(decodeOf(codec))
}

/** A codec's format: the built-in name, or else the name that its author gave it; '' = it has none. */
export function formatOf<V> (codec: Codec<V>): string {
  return traitsOf(codec)?.format ?? codec.format ?? ''
}

export function encodeWith<V> (codec: Codec<V>, value: V, report: Report): Uint8Array {
  const reporting = traitsOf(codec)?.reporting as ((value: V, report: Report) => Uint8Array) | undefined
  return reporting === undefined ? codec.encode(value) : reporting(value, report)
}

/** Whether the encoded bytes fill their buffer, and nobody else holds it. */
export function isFresh<V> (codec: Codec<V>, encoded: Uint8Array): boolean {
  const format = traitsOf(codec)?.format
  // messagePack() never returns a view. V8 keeps short bytes on its heap until somebody asks for their buffer, which
  // takes longer than to encode them
  return format === DEFAULT_FORMAT || (format !== undefined && encoded.byteLength === encoded.buffer.byteLength)
}

/**
 * Short values are handed out as parts of buffers of this size, as Node's own short Buffers are. A buffer for each
 * costs five times as much, mostly in garbage collection.
 */
const POOL_BYTES = 8 * 1024
const MAX_POOLED_BYTES = POOL_BYTES / 8
/** A long value that fills at least this fraction of its buffer is not copied out of it. */
const WHOLE_FROM = 0.9

/** Bytes as they are. The value is copied in and shared out: readers must not write to it. */
export function bytes (): Codec<Uint8Array> {
  let pool = new ArrayBuffer(0)
  let used = POOL_BYTES
  return builtIn('bytes', {
    encode (value) {
      if (!(value instanceof Uint8Array)) throw new TypeError(`expected a Uint8Array, got ${show(value)}`)
      // not slice(): on a Buffer it shares the memory
      return new Uint8Array(value)
    },
    decode (encoded) {
      const { buffer, length } = encoded
      // a view would keep its whole buffer alive. Bytes that (nearly) fill theirs are a cached value, or arrived alone
      // behind a frame's head
      if (length >= buffer.byteLength * (length > MAX_PACKED_BYTES ? WHOLE_FROM : 1)) return encoded
      if (length > MAX_POOLED_BYTES) return new Uint8Array(encoded)
      if (used + length >= POOL_BYTES) {
        // transferring one value to another thread would empty all the others
        markAsUntransferable(pool = new ArrayBuffer(POOL_BYTES))
        used = 0
      }
      const copy = new Uint8Array(pool, used, length)
      copy.set(encoded)
      // callers make a Float64Array of a value, which must begin at a multiple of 8
      used += length + 7 & ~7
      return copy
    }
  })
}

/** JSON as UTF-8. Values that JSON cannot express at all (undefined, functions, BigInt, cycles) are refused. */
export function json<V> (): Codec<V> {
  return onlyReading(builtIn('json', {
    encode (value) {
      const text = JSON.stringify(value) as string | undefined
      if (text === undefined) throw new TypeError(`JSON has no form for ${typeof value}`)
      // MessagePack writes the numbers 48 to 57 as the byte of a digit: a member that reads it would take 5 for 53
      return Buffer.from(text.length === 1 ? `${text} ` : text)
    },
    decode: bytes => JSON.parse(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString()) as V
  }))
}
