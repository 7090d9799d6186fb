// The codecs `bytes` and `json`, and how the codecs that come with groupcache are told from others.

import { markAsUntransferable } from 'node:worker_threads'
import { DEFAULT_FORMAT } from '../../util/constants.js'
import { show } from '../../api/errors.js'
import { ofProcess } from '../../util/of-process.js'
import type { Codec } from '../../api/types/group.js'
import type { Tell } from './kinds.js'

interface Traits {
  /** Names how values are written. */
  readonly format: string
  /** Like `encode`, but also reports how instances of classes were converted. */
  readonly telling: ((value: never, tell: Tell) => Uint8Array) | undefined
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
export function builtIn<V> (format: string, codec: Codec<V>, telling?: (value: V, tell: Tell) => Uint8Array): Codec<V> {
  known.set(encodeOf(codec), { format, telling })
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

export function encodeWith<V> (codec: Codec<V>, value: V, tell: Tell): Uint8Array {
  const telling = traitsOf(codec)?.telling as ((value: V, tell: Tell) => Uint8Array) | undefined
  return telling === undefined ? codec.encode(value) : telling(value, tell)
}

/** Whether the encoded bytes fill their buffer, and nobody else holds it. */
export function isFresh<V> (codec: Codec<V>, encoded: Uint8Array): boolean {
  const format = traitsOf(codec)?.format
  // messagePack() never returns a view. V8 keeps short bytes on its heap until somebody asks for their buffer, which
  // takes longer than to encode them
  return format === DEFAULT_FORMAT || (format !== undefined && encoded.byteLength === encoded.buffer.byteLength)
}

/**
 * A buffer that short values share when they are handed out, as Node's own short Buffers do. A buffer for each costs
 * five times as much, mostly in garbage collection. Its bytes are never overwritten.
 */
export class SharedBytes extends ArrayBuffer {
  /** The largest size of a new buffer. An adopted one may be twice as large. */
  static readonly SIZE = 8 * 1024

  constructor (size = SharedBytes.SIZE) {
    super(size)
    // transferring one value to another thread would empty all the others
    markAsUntransferable(this)
  }

  /**
   * Lets values share the buffer of `bytes`, if that is small and holds little else. Nobody may write to it afterwards.
   * @returns whether they may
   */
  static adopt ({ buffer, length }: Uint8Array): boolean {
    if (buffer.byteLength > 2 * SharedBytes.SIZE || length < buffer.byteLength * WHOLE_FROM) return false
    markAsUntransferable(Object.setPrototypeOf(buffer, SharedBytes.prototype) as SharedBytes)
    return true
  }
}

/** Longer values have memory of their own. */
const MAX_SHARING_BYTES = SharedBytes.SIZE / 8

/** A value that fills at least this fraction of its buffer is not copied out of it. */
const WHOLE_FROM = 0.9

/** Bytes as they are. The value is copied in and shared out: readers must not write to it. */
export function bytes (): Codec<Uint8Array> {
  const pool = new Pool()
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
      return (length <= MAX_SHARING_BYTES && buffer instanceof SharedBytes) || length >= buffer.byteLength * WHOLE_FROM
        ? encoded
        : pool.copy(encoded)
    }
  })
}

class Pool {
  #buffer = new SharedBytes(0)
  #used = 0

  copy (bytes: Uint8Array): Uint8Array {
    const { byteLength } = bytes
    if (byteLength > MAX_SHARING_BYTES) return new Uint8Array(bytes)
    if (this.#used + byteLength > this.#buffer.byteLength) {
      this.#buffer = new SharedBytes()
      this.#used = 0
    }
    const copy = new Uint8Array(this.#buffer, this.#used, byteLength)
    copy.set(bytes)
    this.#used += byteLength
    return copy
  }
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
