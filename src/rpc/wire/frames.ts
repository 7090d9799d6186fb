// The frames of a stream for requests, to the byte; docs/protocol.md says the same in prose. Here: what all frames
// share, and GET with its answers. All other kinds are in messages.ts.
//
//   frame    length u32 · type u8 · id u32 · rest      length counts what follows it; big-endian
//   GET      ask u8 · group · count u16 · key*         the id is that of the first key, the next ones follow it
//   TRACE    traceparent · LF · tracestate, UTF-8     belongs to the GET with the same id, which follows it
//   CANCEL   –
//   VALUE    flags u8 · ttl u32 · [tags] · [format] · the encoded value     ttl in milliseconds, 2³²−1 = no end
//   MISS     –
//   FAILED   status u8 · message, UTF-8
//   PART     left u32 · piece          of a longer frame, without its length; `left` bytes of it follow
//
//   group, tag = length u8 · UTF-8      key = length u16 · UTF-8      tags = count u8 · [count u16, if that is 255] · tag*

import { isAscii, isUtf8 } from 'node:buffer'
import {
  DEFAULT_FORMAT, FEW_TAGS, MAX_BATCH_KEYS, MAX_KEY_BYTES, MAX_MESSAGE_BYTES, MAX_NAME_BYTES, MAX_TAGS, MAX_TAG_BYTES,
  MAX_TRACE_BYTES, MAX_VALUE_BYTES, UNSET_TTL
} from '../../util/constants.js'
import { ProtocolViolationError } from '../../api/errors.js'
import { AsciiKeys } from '../../store/ascii-keys.js'
import type { KeyList } from '../../store/ascii-keys.js'
import type { OverloadedError } from '../../api/errors.js'
import type { Carrier } from '../../observability/tracing.js'
import type { Ask, Value } from './ask.js'
import type { Stream } from '@libp2p/interface'

export const FrameType = { get: 1, cancel: 7, trace: 9, part: 64, value: 129, miss: 130, failed: 132 } as const

/** Why a request failed; remote-failure.ts turns each status into an error. */
export const Status = {
  loadFailed: 1,
  groupNotFound: 2,
  codecFailed: 3,
  valueTooLarge: 4,
  overloaded: 5,
  stopped: 6,
  internal: 7,
  cancelled: 8,
  invalidationIncomplete: 9
} as const

/** What a requester is told about an error. */
export interface Failure {
  readonly status: number
  readonly message: string
  /** The error's other properties, as a MessagePack object. */
  readonly details?: Uint8Array | undefined
}

/** Limit on {@link Failure.details}. */
export const MAX_DETAILS_BYTES = 4_096

/** The bits in the `flags` of a VALUE. */
export const Flag = { mayKeep: 1, popular: 2, tags: 4, defaultFormat: 8, format: 16 } as const
const ALL_FLAGS = 31
/** Added to the status of a FAILED that has more than a message. */
export const DETAILED = 128

/** Size of a frame's `length` field. */
export const LENGTH_BYTES = 4
/** Length of type and id, the least a frame has behind its length. */
export const HEAD_BYTES = 5
/** Stands for a ttl without end. */
const NO_END = 0xffffffff
/** Stands for {@link UNSET_TTL}. */
const UNSET = NO_END - 2
/**
 * The fields before the value in the longest frame, a SET: format, hop, ticket, ttl, group, key and tags, each with its
 * length.
 */
const MAX_SET_HEAD_BYTES =
  1 + MAX_NAME_BYTES + 1 + 8 + 4 + 1 + MAX_NAME_BYTES + 2 + MAX_KEY_BYTES + 3 + MAX_TAGS * (1 + MAX_TAG_BYTES)
/** Limit on a frame, after its parts are put together. */
export const MAX_FRAME_BYTES = HEAD_BYTES + MAX_SET_HEAD_BYTES + MAX_VALUE_BYTES

/** Longer frames travel in parts. A GET with the longest key still fits. */
export const MAX_UNCUT_BYTES = 68 * 1024
/** Bytes of a long frame in each PART but the last. With its headers, a PART fits into one Noise message. */
export const PIECE_BYTES = 60 * 1024

const ASKS: readonly Ask[] = [
  'get',
  'forwarded',
  'moved',
  'moved 1',
  'moved 2',
  'moved 3',
  'look',
  'outdated',
  'load',
  'reload',
  'second'
]

/** Keys of one group that are asked for together; each is answered on its own. */
export interface GetRequest {
  readonly id: number
  readonly ask: Ask
  readonly group: string
  readonly keys: readonly string[]
}

export function askCode (ask: Ask): number {
  return ASKS.indexOf(ask)
}

/** Builds a FAILED frame, without its length, for a request that failed locally. */
export function failedFrame (id: number, { message }: OverloadedError): Buffer {
  const frame = Buffer.alloc(HEAD_BYTES + 1 + Buffer.byteLength(message))
  frame.writeUInt8(FrameType.failed, 0)
  frame.writeUInt32BE(id, 1)
  frame.writeUInt8(Status.overloaded, HEAD_BYTES)
  frame.write(message, HEAD_BYTES + 1)
  return frame
}

export function typeOf (frame: Buffer): number {
  return frame.readUInt8(0)
}

export function idOf (frame: Buffer): number {
  return frame.readUInt32BE(1)
}

/** The id of the key that comes `index` places after the first one in a GET. */
export function idAfter (first: number, index: number): number {
  return (first + index) >>> 0
}

/** Encodes a ttl: whole milliseconds, at least 0. A finite ttl is capped at 49.7 days. */
export function ttlCode (ttl: number): number {
  if (ttl >= UNSET) return ttl === Infinity ? NO_END : ttl === UNSET_TTL ? UNSET : NO_END - 1
  return Math.max(0, Math.floor(ttl))
}

export function ttlOf (code: number): number {
  return code === NO_END ? Infinity : code === UNSET ? UNSET_TTL : code
}

/** @throws ProtocolViolationError when there is anything behind the id */
export function readBare (frame: Buffer): void {
  if (frame.length !== HEAD_BYTES) {
    throw new ProtocolViolationError(
      `a frame of type ${typeOf(frame)} and ${frame.length} bytes, expected ${HEAD_BYTES}`
    )
  }
}

/** @throws ProtocolViolationError when it is longer than a trace context may be */
export function readTrace (frame: Buffer): { id: number, carrier: Carrier } {
  const length = frame.length - HEAD_BYTES
  if (length > MAX_TRACE_BYTES) {
    throw new ProtocolViolationError(`a trace context of ${length} bytes, expected at most ${MAX_TRACE_BYTES}`)
  }
  const [traceparent = '', tracestate = ''] = new FieldReader(frame, HEAD_BYTES).restAsText().split('\n')
  return { id: idOf(frame), carrier: tracestate === '' ? { traceparent } : { traceparent, tracestate } }
}

/** @throws ProtocolViolationError when the lengths in the frame do not add up, or it is longer than it may be */
export function readGet (frame: Buffer): GetRequest {
  // a frame that came in parts may be longer, but no member sends a GET that way
  if (frame.length > MAX_UNCUT_BYTES) {
    throw new ProtocolViolationError(`a GET of ${frame.length} bytes, expected at most ${MAX_UNCUT_BYTES}`)
  }
  const fields = new FieldReader(frame, HEAD_BYTES)
  const code = fields.u8()
  const ask = ASKS[code]
  if (ask === undefined) throw new ProtocolViolationError(`a request with the unknown mode ${code}`)
  const group = fields.shortText()
  const keys = readKeys(fields)
  fields.end()
  return { id: idOf(frame), ask, group, keys }
}

/** Reads a count and that many keys. */
export function readKeys (fields: FieldReader): string[] {
  const count = fields.u16()
  if (count === 0 || count > MAX_BATCH_KEYS) {
    throw new ProtocolViolationError(`${count} keys in a frame, expected 1 to ${MAX_BATCH_KEYS}`)
  }
  const keys: string[] = []
  for (let i = 0; i < count; i++) keys.push(fields.text())
  return keys
}

/** In place of an 8-bit count of tags: the count follows in 16 bits. */
const LONG_COUNT = 255

/** @throws RangeError when there are too many tags, or one is too long */
export function writeTags (fields: FieldWriter, tags: readonly string[]): FieldWriter {
  if (tags.length > MAX_TAGS) throw new RangeError(`expected at most ${MAX_TAGS} tags, got ${tags.length}`)
  if (tags.length < LONG_COUNT) fields.u8(tags.length)
  else fields.u8(LONG_COUNT).u16(tags.length)
  for (const tag of tags) fields.shortText(tag)
  return fields
}

export function readTags (fields: FieldReader): string[] {
  const short = fields.u8()
  const count = short === LONG_COUNT ? fields.u16() : short
  if (short > count) throw new ProtocolViolationError(`a count of ${count} tags in 16 bits, expected it in 8`)
  if (count > MAX_TAGS) throw new ProtocolViolationError(`${count} tags of a value, expected at most ${MAX_TAGS}`)
  const tags: string[] = []
  for (let i = 0; i < count; i++) tags.push(fields.shortText())
  return tags
}

/** Shared by all values without tags. */
const NO_TAGS: readonly string[] = []

/** @returns a value whose bytes are a view of the frame, to be copied by whoever keeps them */
export function readValue (frame: Buffer): Value {
  const fields = new FieldReader(frame, HEAD_BYTES)
  const flags = fields.u8()
  if ((flags & ~ALL_FLAGS) !== 0) throw new ProtocolViolationError(`a value with the unknown flags ${flags}`)
  const ttl = ttlOf(fields.u32())
  const tags = (flags & Flag.tags) === 0 ? NO_TAGS : readTags(fields)
  if (tags.length === 0 && (flags & Flag.tags) !== 0) {
    throw new ProtocolViolationError('a value that announces tags and has none')
  }
  const format =
    (flags & Flag.format) !== 0 ? fields.shortText() : (flags & Flag.defaultFormat) !== 0 ? DEFAULT_FORMAT : ''
  if ((flags & Flag.format) !== 0 && (format === DEFAULT_FORMAT || (flags & Flag.defaultFormat) !== 0)) {
    throw new ProtocolViolationError('a value that names its format twice, or the default one by its name')
  }
  const mayKeep = (flags & Flag.mayKeep) !== 0
  return { bytes: readBytes(fields), ttl, tags, format, mayKeep, isPopular: (flags & Flag.popular) !== 0 }
}

/** Reads an encoded value, which is the rest of its frame. Returns a view. */
export function readBytes (fields: FieldReader): Buffer {
  const bytes = fields.rest()
  if (bytes.length > MAX_VALUE_BYTES) {
    throw new ProtocolViolationError(`a value of ${bytes.length} bytes, expected at most ${MAX_VALUE_BYTES}`)
  }
  return bytes
}

export function readFailure (frame: Buffer): Failure {
  const fields = new FieldReader(frame, HEAD_BYTES)
  const code = fields.u8()
  const isDetailed = code >= DETAILED
  const bytes = frame.length - HEAD_BYTES - 1
  const most = isDetailed ? MAX_MESSAGE_BYTES + 2 + MAX_DETAILS_BYTES : MAX_MESSAGE_BYTES
  if (bytes > most) {
    throw new ProtocolViolationError(`a failure with a message of ${bytes} bytes, expected at most ${most}`)
  }
  return isDetailed
    ? { status: code - DETAILED, message: fields.text(), details: fields.rest() }
    : { status: code, message: fields.restAsText() }
}

// Reads the fields of a frame one after the other, and never past its end.

/**
 * The short text that was read last. Mostly the next frame names the same group or format, and comparing is quicker
 * than making a string.
 */
let lastName = ''

function isAsciiOf (text: string, frame: Uint8Array, at: number, bytes: number): boolean {
  if (text.length !== bytes) return false
  for (let i = 0; i < bytes; i++) {
    const letter = text.charCodeAt(i)
    if (letter >= ASCII_END || letter !== frame[at + i]) return false
  }
  return true
}

/** Every method throws ProtocolViolationError when the frame ends before the field does. */
export class FieldReader {
  readonly #frame: Buffer
  #at: number

  /** @param at - where the first field begins */
  constructor (frame: Buffer, at: number) {
    this.#frame = frame
    this.#at = at
  }

  u8 (): number {
    return this.#frame.readUInt8(this.#take(1))
  }

  u16 (): number {
    return this.#frame.readUInt16BE(this.#take(2))
  }

  u32 (): number {
    return this.#frame.readUInt32BE(this.#take(4))
  }

  f64 (): number {
    return this.#frame.readDoubleBE(this.#take(8))
  }

  /** A text behind its length in 8 bits. */
  shortText (): string {
    const bytes = this.u8()
    if (isAsciiOf(lastName, this.#frame, this.#at, bytes)) this.#take(bytes)
    else lastName = this.#text(bytes)
    return lastName
  }

  /** A text behind its length in 16 bits. */
  text (): string {
    return this.#text(this.u16())
  }

  restAsText (): string {
    return this.#text(this.#frame.length - this.#at)
  }

  /** Bytes behind their length in 32 bits: a view, to be copied if they are kept. */
  longBytes (): Uint8Array {
    const bytes = this.u32()
    return new Uint8Array(this.#frame.buffer, this.#frame.byteOffset + this.#take(bytes), bytes)
  }

  /**
   * Reads a 16-bit count, each text's length in code units (16 bits each), and then all texts joined into one.
   * @param most - a higher count is refused
   */
  texts (most: number): KeyList {
    const count = this.u16()
    if (count === 0 || count > most) {
      throw new ProtocolViolationError(`${count} texts in a frame, expected 1 to ${most}`)
    }
    const lengths = this.#take(2 * count)
    const frame = this.#frame
    const starts = new Array<number>(count + 1)
    let units = starts[0] = 0
    for (let i = 0; i < count; i++) {
      starts[i + 1] = units += ((frame[lengths + 2 * i] as number) << 8) | (frame[lengths + 2 * i + 1] as number)
    }
    const bytes = this.u32()
    const joined = frame.subarray(this.#at, this.#at + bytes)
    if (bytes === units && isAscii(joined)) {
      this.#take(bytes)
      return new AsciiKeys(joined, starts)
    }
    const all = this.#text(bytes)
    if (units !== all.length) {
      throw new ProtocolViolationError(`texts of ${units} code units in all, expected ${all.length}`)
    }
    return Array.from({ length: count }, (_, i) => all.slice(starts[i], starts[i + 1]))
  }

  /** All that is left: a view, to be copied if it is kept. */
  rest (): Buffer {
    return this.#frame.subarray(this.#take(this.#frame.length - this.#at))
  }

  /** Where the next field begins. */
  get at (): number {
    return this.#at
  }

  /** @throws ProtocolViolationError unless the frame ends here */
  end (): void {
    if (this.#at !== this.#frame.length) {
      throw new ProtocolViolationError(`a frame of ${this.#frame.length} bytes whose fields end at ${this.#at}`)
    }
  }

  #take (bytes: number): number {
    const at = this.#at
    if (at + bytes > this.#frame.length) {
      throw new ProtocolViolationError(
        `a frame of ${this.#frame.length} bytes with a field that ends at ${at + bytes}`
      )
    }
    this.#at = at + bytes
    return at
  }

  /** Refuses invalid UTF-8: decoding would put U+FFFD in its place, so different keys would become one. */
  #text (bytes: number): string {
    const start = this.#take(bytes)
    const text = this.#frame.toString('utf8', start, this.#at)
    if (text.includes('\ufffd') && !isUtf8(this.#frame.subarray(start, this.#at))) {
      throw new ProtocolViolationError('a text that is not UTF-8')
    }
    return text
  }
}

/** Up to this length, a loop writes a text more quickly than a call into Node does. */
const MAX_LOOPED = 32
export const ASCII_END = 128

/** Writes a text as UTF-8. The buffer must have room for it. @returns its length in bytes */
export function writeText (buffer: Buffer, text: string, at: number): number {
  const { length } = text
  if (length > MAX_LOOPED) return buffer.write(text, at)
  for (let i = 0; i < length; i++) {
    const letter = text.charCodeAt(i)
    if (letter >= ASCII_END) return buffer.write(text, at)
    buffer[at + i] = letter
  }
  return length
}

// Fields written one after the other into a buffer that grows.
const FIRST_BYTES = 128

export class FieldWriter {
  #buffer: Buffer
  #end = 0

  /** @param bytes - the expected size */
  constructor (bytes = FIRST_BYTES) {
    this.#buffer = Buffer.allocUnsafe(bytes)
  }

  /** What was written: a view. */
  get bytes (): Buffer {
    return this.#buffer.subarray(0, this.#end)
  }

  /** Forgets what was written. */
  clear (): this {
    this.#end = 0
    return this
  }

  u8 (value: number): this {
    this.#room(1)
    this.#end = this.#buffer.writeUInt8(value, this.#end)
    return this
  }

  u16 (value: number): this {
    this.#room(2)
    this.#end = this.#buffer.writeUInt16BE(value, this.#end)
    return this
  }

  u32 (value: number): this {
    this.#room(4)
    this.#end = this.#buffer.writeUInt32BE(value, this.#end)
    return this
  }

  f64 (value: number): this {
    this.#room(8)
    this.#end = this.#buffer.writeDoubleBE(value, this.#end)
    return this
  }

  /** A text behind its length in 8 bits. @throws RangeError when it is longer than that can say */
  shortText (text: string): this {
    this.#room(1 + text.length * 3)
    const bytes = writeText(this.#buffer, text, this.#end + 1)
    this.u8(bytes).#end += bytes
    return this
  }

  /** A text behind its length in 16 bits. @throws RangeError when it is longer than that can say */
  text (text: string): this {
    this.#room(2 + text.length * 3)
    const bytes = writeText(this.#buffer, text, this.#end + 2)
    this.u16(bytes).#end += bytes
    return this
  }

  /** Bytes behind their length in 32 bits. */
  longBytes (bytes: Uint8Array): this {
    this.u32(bytes.byteLength).#room(bytes.byteLength)
    this.#buffer.set(bytes, this.#end)
    this.#end += bytes.byteLength
    return this
  }

  /**
   * Writes many texts as one: see {@link FieldReader.texts}. Writing and reading each separately takes three times as
   * long.
   */
  texts (texts: readonly string[]): this {
    const all = texts.join('')
    this.#room(6 + 2 * texts.length + 3 * all.length)
    const buffer = this.#buffer
    let at = buffer.writeUInt16BE(texts.length, this.#end)
    for (const { length } of texts) {
      buffer[at] = length >>> 8
      buffer[at + 1] = length
      at += 2
    }
    const bytes = buffer.write(all, at + 4)
    buffer.writeUInt32BE(bytes, at)
    this.#end = at + 4 + bytes
    return this
  }

  #room (bytes: number): void {
    const needed = this.#end + bytes
    if (needed <= this.#buffer.length) return
    const grown = Buffer.allocUnsafe(Math.max(needed, 2 * this.#buffer.length))
    this.#buffer.copy(grown, 0, 0, this.#end)
    this.#buffer = grown
  }
}

/** The versions of the request protocol, the newest first. A stream's opener offers all, and the peer picks one. */
const VERSIONS = ['1.3.0', '1.2.0'] as const

/** The most tags of a value on a stream. A relayed stream has version 1.2, because its other end may be that old. */
export function maxTagsOn ({ protocol }: Pick<Stream, 'protocol'>): number {
  return protocol.endsWith('/1.2.0') ? FEW_TAGS : MAX_TAGS
}

/**
 * The protocol ids for a cluster's request streams.
 * @param prefix - the common beginning of all the cluster's protocol ids
 */
export function requestProtocols (prefix: string): string[] {
  return VERSIONS.map(version => `${prefix}/rpc/${version}`)
}

/** Whether a protocol id is that of a request stream, in any cluster. */
export function isForRequests (protocol: string): boolean {
  return protocol.startsWith('/groupcache/') && VERSIONS.some(version => protocol.endsWith(`/rpc/${version}`))
}
