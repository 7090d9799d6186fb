// Writes many values in the layout of COPY (messages.ts), straight from the arena: an object per value would cost more
// than sending it.

import { FEW_TAGS, MAX_COPIES_BYTES } from '../../util/constants.js'
import { ASCII_END } from './field-writer.js'
import { ttlCode } from './frames.js'
import type { Memory } from '../../store/arena.js'
import type { ValuePacker } from '../../store/estate.js'

/** Bytes per value, in addition to its key, tags and content. */
const HEAD_BYTES = 19

export class PackedValues implements ValuePacker {
  count = 0
  readonly #buffer = Buffer.allocUnsafeSlow(MAX_COPIES_BYTES)
  readonly #view = new DataView(this.#buffer.buffer)
  #end = 0

  /** A view of what was written. */
  get bytes (): Uint8Array {
    return this.#buffer.subarray(0, this.#end)
  }

  add (
    keys: Memory,
    keyAt: number,
    keyLength: number,
    values: Memory,
    at: number,
    length: number,
    ttl: number,
    age: number,
    tags: readonly string[]
  ): boolean | undefined {
    if (tags.length > FEW_TAGS) return undefined
    const buffer = this.#buffer
    const view = this.#view
    const tagBytes = tags.length === 0 ? 0 : tags.reduce((sum, tag) => sum + 1 + Buffer.byteLength(tag), 0)
    let end = this.#end
    if (end + HEAD_BYTES + keyLength + tagBytes + length > buffer.length) return false
    view.setUint16(end, keyLength)
    end += 2
    const from = keys.bytes
    for (let i = 0; i < keyLength; i++) {
      const letter = from[keyAt + i] as number
      if (letter >= ASCII_END) return undefined
      buffer[end + i] = letter
    }
    end += keyLength
    view.setUint32(end, ttlCode(ttl))
    view.setFloat64(end + 4, age)
    buffer[end + 12] = tags.length
    end += 13
    for (const tag of tags) {
      const bytes = buffer.write(tag, end + 1)
      buffer[end] = bytes
      end += 1 + bytes
    }
    view.setUint32(end, length)
    end += 4
    buffer.set(values.bytes.subarray(at, at + length), end)
    this.#end = end + length
    this.count++
    return true
  }
}
