// The answer to a question for many keys: their values in the order of the keys, as far as they are simply there. One lies behind the other in the same
// memory, since an object for each would cost more than to read it.
//
//   found    kind u8 · 0 u8 · length u16 · [ttl u32 · the encoded value · zeros up to a multiple of 4 · [tags · zeros likewise]]
//
// Kind 0 = the value is not simply there. Then nowhere u8 · 0 u16 follow, and nothing else: nowhere = 1 says that the answerer knows of no earlier owner who may have it.

import { MAX_PACKED_BYTES, copyWords } from '../cache/arena.js'
import { SharedBytes } from '../codec/built-in.js'
import { MAX_BATCH_KEYS } from '../constants.js'
import { ProtocolViolationError } from '../errors.js'
import { FieldReader, Flag, readTags, ttlCode, ttlOf } from './frames.js'
import type { Memory } from '../cache/arena.js'
import type { Lease } from '../cache/lease.js'

/** Of a kind, beside the flags of a VALUE. */
const THERE = 128
const KINDS = THERE | Flag.mayKeep | Flag.popular | Flag.tags
const NONE_BYTES = 4
const HEAD_BYTES = 8
/** From here on no value is added: with what goes around it, the answer is no frame that leaves in parts. */
const MAX_FOUND_BYTES = 48 * 1024
const NO_TAGS: readonly string[] = []

/** Used again for each answer, which is written in one go. */
const memory = Buffer.allocUnsafeSlow(MAX_FOUND_BYTES + NONE_BYTES * MAX_BATCH_KEYS)
const words = new Uint32Array(memory.buffer)

/** Whole words: so a short value is copied without a view of it. */
function padded (bytes: number): number {
  return (bytes + 3) & ~3
}

/** Takes what is found for one key after the other, in this tick. */
export class FoundWriter {
  /** Whether this member tells the asker of removals of what is added next. */
  mayKeep = true
  #end = 0
  #count = 0

  /** For a key whose value is not simply there. @param isNowhere - this member knows of nobody who may have it */
  none (isNowhere = false): void {
    words[this.#end / 4] = 0
    if (isNowhere) memory[this.#end + 1] = 1
    this.#end += NONE_BYTES
    this.#count++
  }

  /** @param from - the memory that the value lies in, from `at` on @returns false, having written nothing, when it is too long, or the answer is */
  add (from: Memory, at: number, length: number, ttl: number, tags: readonly string[], isPopular: boolean): boolean {
    const tagBytes = tags.length === 0 ? 0 : tags.reduce((sum, tag) => sum + 1 + Buffer.byteLength(tag), 1)
    const start = this.#end
    const valueEnd = start + HEAD_BYTES + padded(length)
    if (length > MAX_PACKED_BYTES || valueEnd + padded(tagBytes) > MAX_FOUND_BYTES) return false
    this.#end = valueEnd + padded(tagBytes)
    this.#count++
    const code = ttlCode(ttl)
    memory[start] = THERE | (this.mayKeep ? Flag.mayKeep : 0) | (isPopular ? Flag.popular : 0) | (tagBytes > 0 ? Flag.tags : 0)
    memory[start + 1] = 0
    memory[start + 2] = length >>> 8
    memory[start + 3] = length
    memory[start + 4] = code >>> 24
    memory[start + 5] = code >>> 16
    memory[start + 6] = code >>> 8
    memory[start + 7] = code
    copyWords(from, at, words, start + HEAD_BYTES, length)
    // with the last word came what lies behind the value
    for (let i = start + HEAD_BYTES + length; i < valueEnd; i++) memory[i] = 0
    if (tagBytes > 0) this.#addTags(valueEnd, tags)
    return true
  }

  #addTags (at: number, tags: readonly string[]): void {
    memory[at++] = tags.length
    for (const tag of tags) {
      const bytes = memory.write(tag, at + 1)
      memory[at] = bytes
      at += 1 + bytes
    }
    memory.fill(0, at, this.#end)
  }

  /** @param format - see {@link Value.format} */
  finish (format: string): FoundValues {
    return new FoundValues(format, this.#count, [Buffer.from(memory.subarray(0, this.#end))])
  }
}

/** Has each key be asked for alone. */
export function nothingFound (count: number): FoundValues {
  return new FoundValues('', count, [new Uint8Array(NONE_BYTES * count)])
}

/** To be read once, one key after the other. */
export class FoundValues {
  readonly format: string
  readonly count: number
  /** What was found, cut between two keys. */
  readonly blocks: readonly Uint8Array[]
  /** Under which copies may be kept; set by the asking end. */
  lease: Lease | undefined
  /** The rest is of the key that {@link next} has come to. It has no value, and its answerer knows of nobody who may have it. */
  isNowhere = false
  isPopular = false
  /** Whether the answerer tells of removals: a copy may be kept. */
  mayKeep = false
  ttl = 0
  tags = NO_TAGS
  #length = 0
  #valueAt = 0
  /** Where the next key begins, and in which block. */
  #at = 0
  #block = 0
  /** Where that block lies: to ask a view for its buffer takes as long as to read a value. */
  #buffer: ArrayBufferLike | undefined
  #blockAt = 0

  constructor (format: string, count: number, blocks: readonly Uint8Array[]) {
    this.format = format
    this.count = count
    this.blocks = blocks
  }

  /** @param frame - what was found, as a view: it is copied @throws ProtocolViolationError */
  static read (format: string, count: number, frame: Uint8Array): FoundValues {
    const blocks: Uint8Array[] = []
    let begin = 0
    let at = 0
    for (let left = count; left > 0; left--) {
      const next = at + lengthAt(frame, at)
      // short values are handed out as they lie in their block; each of them may keep all of it alive
      if (next - begin > SharedBytes.SIZE && at > begin) {
        blocks.push(blockOf(frame, begin, at))
        begin = at
      }
      at = next
    }
    if (at !== frame.length) throw new ProtocolViolationError(`values of ${frame.length} bytes that end at ${at}`)
    if (at > begin) blocks.push(blockOf(frame, begin, at))
    return new FoundValues(format, count, blocks)
  }

  /** Goes on to the next key. @returns whether there is a value */
  next (): boolean {
    while (this.#at === this.blocks[this.#block]?.length) {
      this.#block++
      this.#at = 0
    }
    const bytes = this.blocks[this.#block] as Uint8Array
    const at = this.#at
    if (at === 0) {
      this.#buffer = bytes.buffer
      this.#blockAt = bytes.byteOffset
    }
    const kind = bytes[at] as number
    if (kind === 0) {
      this.isNowhere = bytes[at + 1] === 1
      this.#at = at + NONE_BYTES
      return false
    }
    this.isPopular = (kind & Flag.popular) !== 0
    this.mayKeep = (kind & Flag.mayKeep) !== 0
    this.#length = (bytes[at + 2] as number) << 8 | (bytes[at + 3] as number)
    this.ttl = ttlOf(((bytes[at + 4] as number) << 24 | (bytes[at + 5] as number) << 16 | (bytes[at + 6] as number) << 8 | (bytes[at + 7] as number)) >>> 0)
    this.#valueAt = at + HEAD_BYTES
    this.#at = this.#valueAt + padded(this.#length)
    this.tags = NO_TAGS
    if ((kind & Flag.tags) !== 0) {
      const { tags, end } = tagsAt(bytes, this.#at)
      this.tags = tags
      this.#at = end
    }
    return true
  }

  /** The encoded value: a view of a block. */
  get value (): Uint8Array {
    return new Uint8Array(this.#buffer as ArrayBufferLike, this.#blockAt + this.#valueAt, this.#length)
  }
}

function blockOf (frame: Uint8Array, begin: number, end: number): Uint8Array {
  const block = new Uint8Array(end - begin > SharedBytes.SIZE ? new ArrayBuffer(end - begin) : new SharedBytes(end - begin))
  block.set(frame.subarray(begin, end))
  return block
}

/** Of what is found for one key. @throws ProtocolViolationError when it is none, or ends behind the frame */
function lengthAt (frame: Uint8Array, at: number): number {
  const kind = frame[at]
  if (kind === 0) return NONE_BYTES
  if (kind === undefined || (kind & THERE) === 0 || (kind & ~KINDS) !== 0) throw new ProtocolViolationError(`a value of the unknown kind ${kind}`)
  const length = HEAD_BYTES + padded((frame[at + 2] as number) << 8 | (frame[at + 3] as number))
  return (kind & Flag.tags) === 0 ? length : tagsAt(frame, at + length).end - at
}

function tagsAt (bytes: Uint8Array, at: number): { tags: string[], end: number } {
  const fields = new FieldReader(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength), at)
  const tags = readTags(fields)
  return { tags, end: padded(fields.at) }
}
