// The codecs `bytes` and `json`, and how the codecs that come with groupcache are told from others.

import { markAsUntransferable } from 'node:worker_threads'
import { DEFAULT_FORMAT } from '../constants.js'
import { show } from '../errors.js'
import { ofProcess } from '../tables/of-process.js'
import type { Codec } from '../interface/group.js'
import type { Tell } from './kinds.js'

interface Traits {
  /** Names how values are written. */
  readonly format: string
  /** `encode`, which also says what became of instances of classes. */
  readonly telling: ((value: never, tell: Tell) => Uint8Array) | undefined
}

/** By their `encode`: whoever puts another one in its place has another codec. */
const known = ofProcess('codecs', () => new WeakMap<object, Traits>())

const encodeOf = (codec: object): object => Reflect.get(codec, 'encode') as object
const traitsOf = (codec: object): Traits | undefined => known.get(encodeOf(codec))

/** Marks a codec that writes into memory of its own for each value: to copy that once more takes as long as to encode it. @returns it */
export function builtIn<V> (format: string, codec: Codec<V>, telling?: (value: V, tell: Tell) => Uint8Array): Codec<V> {
  known.set(encodeOf(codec), { format, telling })
  return codec
}

/** Marks `copy` as `codec` is, whose methods it has. @returns it */
export function markAs<V> (codec: Codec<V>, copy: Codec<V>): Codec<V> {
  const traits = traitsOf(codec)
  if (traits !== undefined) known.set(encodeOf(copy), traits)
  return copy
}

/** How a codec writes values: by the name that its maker gave it, where it is none of ours; '' = it has none. */
export function formatOf<V> (codec: Codec<V>): string {
  return traitsOf(codec)?.format ?? codec.format ?? ''
}

export function encodeWith<V> (codec: Codec<V>, value: V, tell: Tell): Uint8Array {
  const telling = traitsOf(codec)?.telling as ((value: V, tell: Tell) => Uint8Array) | undefined
  return telling === undefined ? codec.encode(value) : telling(value, tell)
}

/** Whether what a codec encoded is all of its memory, and nobody else's. */
export function isFresh<V> (codec: Codec<V>, encoded: Uint8Array): boolean {
  const format = traitsOf(codec)?.format
  // messagePack() never returns a view. V8 keeps short bytes on its heap until somebody asks for their buffer, which takes longer than to encode them
  return format === DEFAULT_FORMAT || (format !== undefined && encoded.byteLength === encoded.buffer.byteLength)
}

/**
 * Memory that short values share when they are handed out, as Node's own short Buffers do: one of its own for each costs five times as much, most of it in
 * garbage collection. Nothing is written over in it.
 */
export class SharedBytes extends ArrayBuffer {
  /** The most that one has. */
  static readonly SIZE = 8 * 1024

  constructor (size = SharedBytes.SIZE) {
    super(size)
    // whoever gave one value away to another thread would take the others along
    markAsUntransferable(this)
  }
}

/** Longer values have memory of their own. */
const MAX_SHARING_BYTES = SharedBytes.SIZE / 8

/** The part of its buffer from which on a value is left in it. */
const WHOLE_FROM = 0.9

/** Bytes as they are. The value is copied in and shared out: readers must not write to it. */
export function bytes (): Codec<Uint8Array> {
  const pool = new Pool()
  return builtIn('bytes', {
    encode (value) {
      if (!(value instanceof Uint8Array)) throw new TypeError(`expected a Uint8Array, got ${show(value)}`)
      // not slice(): that of a Buffer shares its memory
      return new Uint8Array(value)
    },
    decode (encoded) {
      const { buffer, length } = encoded
      // a view would keep all of its buffer alive; what is the whole of one is a cached value, or, but for a head, came in alone
      return (length <= MAX_SHARING_BYTES && buffer instanceof SharedBytes) || length >= buffer.byteLength * WHOLE_FROM ? encoded : pool.copy(encoded)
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

/** JSON as UTF-8. What JSON cannot say at all (undefined, functions, BigInt, cycles) is refused. */
export function json<V> (): Codec<V> {
  return builtIn('json', {
    encode (value) {
      const text = JSON.stringify(value) as string | undefined
      if (text === undefined) throw new TypeError(`JSON has no form for ${typeof value}`)
      // MessagePack writes the numbers 48 to 57 as the byte of a digit: a member that reads it would take 5 for 53
      return Buffer.from(text.length === 1 ? `${text} ` : text)
    },
    decode: bytes => JSON.parse(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString()) as V
  })
}
