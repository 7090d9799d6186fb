// The answer to GET_MANY or TAKE_MANY: the values that the answerer has ready, in the order of the keys. They lie one
// after another in the same memory, since an object for each would cost more than reading it.
//
//   found    kind u8 · 0 u8 · length u16 · [ttl u32 · the encoded value · zeros up to a multiple of 4 · [tags · zeros likewise]]
//
// Kind 0 = no value is ready. Then only nowhere u8 · 0 u16 follow: nowhere = 1 says that the answerer knows of no
// earlier owner who may have it.

import { copyWords } from '../../store/arena.js'
import { SharedBytes } from '../../store/codec/built-in.js'
import { FEW_TAGS, MAX_BATCH_KEYS, MAX_NAME_BYTES, MAX_PACKED_BYTES } from '../../util/constants.js'
import { ProtocolViolationError } from '../../api/errors.js'
import { FieldReader } from './field-reader.js'
import { Flag, readTags, ttlCode, ttlOf } from './frames.js'
import type { Memory } from '../../store/arena.js'
import type { Lease } from '../../store/lease.js'

/** The bit of `kind` that says a value follows. The other bits are the flags of a VALUE. */
const THERE = 128
const KINDS = THERE | Flag.mayKeep | Flag.popular | Flag.tags
const NONE_BYTES = 4
const HEAD_BYTES = 8
/** No value is added beyond this size, so that the whole answer fits into a frame that is not sent in parts. */
const MAX_FOUND_BYTES = 48 * 1024
/** With the format and the count, this is as much as FrameWriter copies. */
const MAX_LENT_BYTES = MAX_PACKED_BYTES - (1 + MAX_NAME_BYTES + 2)
const NO_TAGS: readonly string[] = []

/** Used again for each answer, which is written in one go. */
const BYTES = Buffer.allocUnsafeSlow(MAX_FOUND_BYTES + NONE_BYTES * MAX_BATCH_KEYS)
const WORDS = new Uint32Array(BYTES.buffer)

/** Pads to whole words, so that a short value can be copied without creating a view. */
function padded (bytes: number): number {
  return (bytes + 3) & ~3
}

/** Writes the result for each key in turn. All writers share one buffer, so finish within this tick. */
export class FoundWriter {
  /** Whether the asker may keep a copy of the next value added: this member will tell it of removals. */
  mayKeep = true
  #end = 0
  #count = 0

  /** Writes that a key has no value ready. @param isNowhere - this member knows of nobody who may have it */
  none (isNowhere = false): void {
    WORDS[this.#end / 4] = 0
    if (isNowhere) BYTES[this.#end + 1] = 1
    this.#end += NONE_BYTES
    this.#count++
  }

  /**
   * @param from - holds the value, starting at `at`
   * @returns false, having written nothing, if the value is too long, has many tags, or the answer is full
   */
  add (from: Memory, at: number, length: number, ttl: number, tags: readonly string[], isPopular: boolean): boolean {
    if (tags.length > FEW_TAGS) return false
    const tagBytes = tags.length === 0 ? 0 : tags.reduce((sum, tag) => sum + 1 + Buffer.byteLength(tag), 1)
    const start = this.#end
    const valueEnd = start + HEAD_BYTES + padded(length)
    if (length > MAX_PACKED_BYTES || valueEnd + padded(tagBytes) > MAX_FOUND_BYTES) return false
    this.#end = valueEnd + padded(tagBytes)
    this.#count++
    const code = ttlCode(ttl)
    BYTES[start] =
      THERE | (this.mayKeep ? Flag.mayKeep : 0) | (isPopular ? Flag.popular : 0) | (tagBytes > 0 ? Flag.tags : 0)
    BYTES[start + 1] = 0
    BYTES[start + 2] = length >>> 8
    BYTES[start + 3] = length
    BYTES[start + 4] = code >>> 24
    BYTES[start + 5] = code >>> 16
    BYTES[start + 6] = code >>> 8
    BYTES[start + 7] = code
    copyWords(from, at, WORDS, start + HEAD_BYTES, length)
    // copying whole words brought along bytes from behind the value: zero them
    for (let i = start + HEAD_BYTES + length; i < valueEnd; i++) BYTES[i] = 0
    if (tagBytes > 0) this.#addTags(valueEnd, tags)
    return true
  }

  #addTags (at: number, tags: readonly string[]): void {
    BYTES[at++] = tags.length
    for (const tag of tags) {
      const bytes = BYTES.write(tag, at + 1)
      BYTES[at] = bytes
      at += 1 + bytes
    }
    BYTES.fill(0, at, this.#end)
  }

  /** @param format - see {@link Value.format} */
  finish (format: string): FoundValues {
    return new FoundValues(format, this.#count, [Buffer.from(BYTES.subarray(0, this.#end))])
  }

  /**
   * As {@link finish}, for a caller that writes the frame at once. A frame copies a short answer, so that needs no
   * memory of its own.
   */
  lend (format: string): FoundValues {
    return this.#end > MAX_LENT_BYTES
      ? this.finish(format)
      : new FoundValues(format, this.#count, [BYTES.subarray(0, this.#end)])
  }
}

/** An answer without values, which makes the asker send a GET for each key. */
export function nothingFound (count: number): FoundValues {
  return new FoundValues('', count, [new Uint8Array(NONE_BYTES * count)])
}

/** A cursor over the answer: read it once, key by key. */
export class FoundValues {
  readonly format: string
  readonly count: number
  /** The answer's bytes, split only between keys. */
  readonly blocks: readonly Uint8Array[]
  /** The lease under which copies may be kept; set by the asking end. */
  lease: Lease | undefined
  /**
   * This field and those below describe the key that {@link next} has reached. true = it has no value, and the answerer
   * knows of nobody who may have it.
   */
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
  /** The block's buffer and offset, cached: asking a view for its buffer takes as long as reading a value. */
  #buffer: ArrayBufferLike | undefined
  #blockAt = 0

  constructor (format: string, count: number, blocks: readonly Uint8Array[]) {
    this.format = format
    this.count = count
    this.blocks = blocks
  }

  /**
   * @param frame - a view of the results, which is copied unless it has a small buffer to itself
   * @throws ProtocolViolationError
   */
  static read (format: string, count: number, frame: Uint8Array): FoundValues {
    const isKept = SharedBytes.adopt(frame)
    const blocks: Uint8Array[] = []
    let begin = 0
    let at = 0
    for (let left = count; left > 0; left--) {
      const next = at + lengthAt(frame, at)
      // short values are handed out as views that keep their whole block alive, so keep the blocks small
      if (!isKept && next - begin > SharedBytes.SIZE && at > begin) {
        blocks.push(blockOf(frame, begin, at))
        begin = at
      }
      at = next
    }
    if (at !== frame.length) throw new ProtocolViolationError(`values of ${frame.length} bytes that end at ${at}`)
    if (at > begin) blocks.push(isKept ? aligned(frame) : blockOf(frame, begin, at))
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
    this.ttl = ttlOf(
      (((bytes[at + 4] as number) << 24) |
        ((bytes[at + 5] as number) << 16) |
        ((bytes[at + 6] as number) << 8) |
        (bytes[at + 7] as number)) >>>
        0
    )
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

/**
 * Moves the results up to three bytes down, over the fields that were read before them. Users make a Float32Array of a
 * value, which must begin at a whole word.
 */
function aligned ({ buffer, byteOffset, length }: Uint8Array): Uint8Array {
  const over = byteOffset % 4
  return new Uint8Array(buffer, byteOffset - over, over + length).copyWithin(0, over).subarray(0, length)
}

function blockOf (frame: Uint8Array, begin: number, end: number): Uint8Array {
  const block = new Uint8Array(
    end - begin > SharedBytes.SIZE ? new ArrayBuffer(end - begin) : new SharedBytes(end - begin)
  )
  block.set(frame.subarray(begin, end))
  return block
}

/**
 * The length of one key's result.
 * @throws ProtocolViolationError when its kind is unknown, or it ends behind the frame
 */
function lengthAt (frame: Uint8Array, at: number): number {
  const kind = frame[at]
  if (kind === 0) return NONE_BYTES
  if (kind === undefined || (kind & THERE) === 0 || (kind & ~KINDS) !== 0) {
    throw new ProtocolViolationError(`a value of the unknown kind ${kind}`)
  }
  const length = HEAD_BYTES + padded((frame[at + 2] as number) << 8 | (frame[at + 3] as number))
  return (kind & Flag.tags) === 0 ? length : tagsAt(frame, at + length).end - at
}

function tagsAt (bytes: Uint8Array, at: number): { tags: string[], end: number } {
  const fields = new FieldReader(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength), at)
  const tags = readTags(fields)
  return { tags, end: padded(fields.at) }
}
