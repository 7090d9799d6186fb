// Frames written one behind the other into shared buffers, to leave in one send.

import { Uint8ArrayList } from 'uint8arraylist'
import { MAX_PACKED_BYTES } from '../../store/arena.js'
import {
  DEFAULT_FORMAT,
  MAX_ALL_LONG_BYTES,
  MAX_BATCH_KEYS,
  MAX_KEY_BYTES,
  MAX_LONG_BYTES,
  MAX_NAME_BYTES,
  MAX_TRACE_BYTES,
  MAX_VALUE_BYTES
} from '../../util/constants.js'
import { OverloadedError } from '../../api/errors.js'
import { cutText } from './remote-failure.js'
import {
  DETAILED, FieldWriter, Flag, FrameType, HEAD_BYTES, LENGTH_BYTES, MAX_FRAME_BYTES, MAX_UNCUT_BYTES, PIECE_BYTES,
  askCode, idAfter, ttlCode, writeTags, writeText
} from './frames.js'
import { Room } from './rooms.js'
import type { Carrier } from '../../observability/tracing.js'
import type { Ask, Value } from './ask.js'

const BUFFER_BYTES = 64 * 1024
/**
 * Longer values are sent from their own buffers without a copy. Shorter ones are copied, because they may lie in the
 * arena, which is reused.
 */
export const COPY_LIMIT = MAX_PACKED_BYTES
const FLAGS_AND_TTL_BYTES = 5
const NO_FRAME = -1
/** Reused for the tags of each value. */
const tagFields = new FieldWriter()

export class FrameWriter {
  /** Bytes written and not yet taken, excluding frames that are sent in parts. */
  byteLength = 0
  readonly #long: LongFrames
  #full: Uint8Array[] = []
  #buffer = Buffer.allocUnsafeSlow(0)
  /** `#buffer` is written up to `#end` and was given away up to `#start`. */
  #start = 0
  #end = 0
  /** Offset of the GET at the end of the buffer, to which more keys can be added; or NO_FRAME. */
  #openAt = NO_FRAME
  #openAsk: Ask = 'get'
  #openGroup = ''
  #openFirstId = 0
  #openCount = 0
  #openCountAt = 0

  /** @param room - limits the frames that are sent in parts; shared by all streams of the node */
  constructor (room: Room = new Room(MAX_ALL_LONG_BYTES)) {
    this.#long = new LongFrames(room)
  }

  /**
   * Writes a GET. Consecutive keys with the same group and `ask` share a frame.
   *
   * @throws RangeError when a name is too long for its length field; nothing is written then
   */
  get (id: number, ask: Ask, group: string, key: string): void {
    // each character takes at least one byte, so this refuses overlong names without encoding them
    if (key.length > MAX_KEY_BYTES || group.length > MAX_NAME_BYTES) throw tooLong(group, key)
    if (!this.#isOpenFor(id, ask, group, key)) {
      this.#openGet(id, ask, group, key)
      return
    }
    const at = this.#end
    const keyBytes = writeText(this.#buffer, key, at + 2)
    if (keyBytes > MAX_KEY_BYTES) throw tooLong(group, key)
    this.#buffer.writeUInt16BE(keyBytes, at)
    this.#end = at + 2 + keyBytes
    this.byteLength += 2 + keyBytes
    this.#buffer.writeUInt16BE(++this.#openCount, this.#openCountAt)
    this.#buffer.writeUInt32BE(this.#end - this.#openAt - LENGTH_BYTES, this.#openAt)
  }

  /** As {@link get}, but in a frame of its own, after a TRACE frame. */
  traced ({ traceparent, tracestate = '' }: Carrier, id: number, ask: Ask, group: string, key: string): void {
    const text = Buffer.from(`${traceparent}\n${tracestate}`)
    if (traceparent !== undefined && text.length <= MAX_TRACE_BYTES) this.frame(FrameType.trace, id, text)
    this.get(id, ask, group, key)
    this.#openAt = NO_FRAME
  }

  /** A frame without anything behind its id. */
  bare (type: typeof FrameType.cancel | typeof FrameType.miss, id: number): void {
    this.#finish(this.#head(type, id, 0), this.#end)
  }

  /**
   * Cancels a long frame that nobody waits for.
   * @returns whether it was dropped: only possible before its first part is sent
   */
  drop (id: number): boolean {
    return this.#long.drop(id)
  }

  /** Drops the unsent long frames and gives their room back. */
  close (): void {
    this.#long.dropAll()
  }

  /**
   * @throws RangeError when the value or its tags are more than a frame takes, OverloadedError when too many large ones
   * wait; nothing is written then
   */
  value (id: number, { bytes, ttl, tags, format, mayKeep, isPopular }: Value): void {
    const tagField = tags.length === 0 ? undefined : writeTags(tagFields.clear(), tags).bytes
    const tagBytes = tagField?.length ?? 0
    const formatFlag = format === DEFAULT_FORMAT ? Flag.defaultFormat : Flag.format
    const formatBytes = formatFlag === Flag.format ? 1 + Buffer.byteLength(format) : 0
    if (bytes.byteLength > MAX_VALUE_BYTES) {
      throw new RangeError(`expected a value of at most ${MAX_VALUE_BYTES} bytes, got ${bytes.byteLength}`)
    }
    const isCopied = bytes.byteLength <= COPY_LIMIT
    const length = HEAD_BYTES + FLAGS_AND_TTL_BYTES + tagBytes + formatBytes + bytes.byteLength
    if (length > MAX_UNCUT_BYTES) this.#long.checkRoom(length)
    const lengthAt = this.#head(
      FrameType.value,
      id,
      FLAGS_AND_TTL_BYTES + tagBytes + formatBytes + (isCopied ? bytes.byteLength : 0)
    )
    this.#buffer[this.#end] =
      (mayKeep ? Flag.mayKeep : 0) | (isPopular ? Flag.popular : 0) | (tagBytes > 0 ? Flag.tags : 0) | formatFlag
    let at = this.#buffer.writeUInt32BE(ttlCode(ttl), this.#end + 1)
    at += tagField?.copy(this.#buffer, at) ?? 0
    if (formatBytes > 0) {
      this.#buffer[at] = formatBytes - 1
      at += 1 + writeText(this.#buffer, format, at + 1)
    }
    if (length > MAX_UNCUT_BYTES) {
      // many tags make the frame of a short value long
      const head = Buffer.from(this.#buffer.subarray(lengthAt + LENGTH_BYTES, at))
      this.#long.add(id, head, isCopied ? new Uint8Array(bytes) : bytes)
      this.#end = lengthAt
      return
    }
    if (isCopied) {
      this.#buffer.set(bytes, at)
      this.#finish(lengthAt, at + bytes.byteLength)
      return
    }
    this.#finish(lengthAt, at, bytes.byteLength)
    this.#cut()
    this.#full.push(bytes)
  }

  failed (id: number, status: number, message: string, details?: Uint8Array): void {
    const text = cutText(message)
    if (details !== undefined) {
      this.frame(FrameType.failed, id, new FieldWriter().u8(status + DETAILED).text(text.toString()).bytes, details)
      return
    }
    const lengthAt = this.#head(FrameType.failed, id, 1 + text.length)
    this.#buffer[this.#end] = status
    text.copy(this.#buffer, this.#end + 1)
    this.#finish(lengthAt, this.#end + 1 + text.length)
  }

  /**
   * A frame with `parts` behind its id.
   *
   * @throws RangeError when they are longer than a frame, OverloadedError when too many long ones wait; nothing is
   * written then
   */
  frame (type: number, id: number, ...parts: Uint8Array[]): void {
    const length = parts.reduce((sum, part) => sum + part.byteLength, 0)
    if (HEAD_BYTES + length > MAX_FRAME_BYTES) {
      throw new RangeError(`expected a frame of at most ${MAX_FRAME_BYTES} bytes, got ${HEAD_BYTES + length}`)
    }
    const isCopied = length <= COPY_LIMIT
    const isLong = HEAD_BYTES + length > MAX_UNCUT_BYTES
    if (isLong) this.#long.checkRoom(HEAD_BYTES + length)
    const lengthAt = this.#head(type, id, isCopied ? length : 0)
    if (isLong) {
      this.#long.add(id, Buffer.from(this.#buffer.subarray(lengthAt + LENGTH_BYTES, this.#end)), ...parts)
      this.#end = lengthAt
      return
    }
    if (!isCopied) {
      this.#finish(lengthAt, this.#end, length)
      this.#cut()
      for (const part of parts) if (part.byteLength > 0) this.#full.push(part)
      return
    }
    const end = parts.reduce((at, part) => {
      this.#buffer.set(part, at)
      return at + part.byteLength
    }, this.#end)
    this.#finish(lengthAt, end)
  }

  /** Bytes of frames that leave in parts. */
  get longBytes (): number {
    return this.#long.byteLength
  }

  /** Takes the bytes to send: all short frames, and the next part of a long one. */
  take (): Uint8Array | Uint8ArrayList {
    this.#part(this.#long.next())
    this.#cut()
    const parts = this.#full
    this.#full = []
    this.byteLength = 0
    return parts.length === 1 ? parts[0] as Uint8Array : new Uint8ArrayList(...parts)
  }

  /**
   * Reuses the buffer from its start, which saves allocating a new one. The caller must know that nobody reads the
   * taken bytes any more.
   */
  rewind (): void {
    if (this.byteLength === 0) this.#start = this.#end = 0
  }

  #part (piece: Piece | undefined): void {
    if (piece === undefined) return
    const lengthAt = this.#head(FrameType.part, piece.id, 4)
    const at = this.#buffer.writeUInt32BE(piece.left, this.#end)
    this.#finish(lengthAt, at, piece.parts.reduce((sum, part) => sum + part.byteLength, 0))
    this.#cut()
    this.#full.push(...piece.parts)
  }

  /** Whether a key can be added to the frame before, without making it longer than the other end takes. */
  #isOpenFor (id: number, ask: Ask, group: string, key: string): boolean {
    if (
      this.#openAt === NO_FRAME ||
      id !== idAfter(this.#openFirstId, this.#openCount) ||
      ask !== this.#openAsk ||
      group !== this.#openGroup
    ) { return false }
    const end = this.#end + 2 + key.length * 3
    return (
      this.#openCount < MAX_BATCH_KEYS &&
      end <= this.#buffer.length &&
      end - this.#openAt - LENGTH_BYTES <= MAX_UNCUT_BYTES
    )
  }

  #openGet (id: number, ask: Ask, group: string, key: string): void {
    const lengthAt = this.#head(FrameType.get, id, 6 + (group.length + key.length) * 3)
    const buffer = this.#buffer
    const groupAt = this.#end + 2
    const countAt = groupAt + writeText(buffer, group, groupAt)
    const keyBytes = writeText(buffer, key, countAt + 4)
    if (countAt - groupAt > MAX_NAME_BYTES || keyBytes > MAX_KEY_BYTES) {
      this.#end = lengthAt
      throw tooLong(group, key)
    }
    buffer[this.#end] = askCode(ask)
    buffer[this.#end + 1] = countAt - groupAt
    buffer.writeUInt16BE(1, countAt)
    buffer.writeUInt16BE(keyBytes, countAt + 2)
    this.#finish(lengthAt, countAt + 4 + keyBytes)
    this.#openAt = lengthAt
    this.#openAsk = ask
    this.#openGroup = group
    this.#openFirstId = id
    this.#openCount = 1
    this.#openCountAt = countAt
  }

  /** Writes type and id, and makes sure that `room` more bytes fit. @returns where the length goes */
  #head (type: number, id: number, room: number): number {
    this.#openAt = NO_FRAME
    const needed = LENGTH_BYTES + HEAD_BYTES + room
    if (this.#buffer.length - this.#end < needed) {
      this.#cut()
      this.#buffer = Buffer.allocUnsafeSlow(Math.max(BUFFER_BYTES, needed))
      this.#start = this.#end = 0
    }
    const lengthAt = this.#end
    this.#buffer[lengthAt + LENGTH_BYTES] = type
    this.#buffer.writeUInt32BE(id, lengthAt + LENGTH_BYTES + 1)
    this.#end = lengthAt + LENGTH_BYTES + HEAD_BYTES
    return lengthAt
  }

  /** @param elsewhere - bytes of the frame that are not in the buffer */
  #finish (lengthAt: number, end: number, elsewhere = 0): void {
    this.#buffer.writeUInt32BE(end - lengthAt - LENGTH_BYTES + elsewhere, lengthAt)
    this.#end = end
    this.byteLength += end - lengthAt + elsewhere
  }

  /** Moves the buffer's content to the parts to send. Later frames use the rest of the buffer. */
  #cut (): void {
    this.#openAt = NO_FRAME
    if (this.#end > this.#start) this.#full.push(this.#buffer.subarray(this.#start, this.#end))
    this.#start = this.#end
  }
}

// ---- what does not fit into a frame ----

function tooLong (group: string, key: string): RangeError {
  return new RangeError(
    `expected a group of at most ${MAX_NAME_BYTES} bytes and a key of at most ${MAX_KEY_BYTES}, got ${Buffer.byteLength(group)} and ${Buffer.byteLength(key)}`
  )
}

// ---- frames that are too long to be sent at once ----

interface LongFrame {
  readonly id: number
  /** The bytes that are not sent yet. */
  parts: Uint8Array[]
  left: number
}

/** The next bytes of a frame, and how many follow them. */
interface Piece { readonly id: number, readonly left: number, readonly parts: readonly Uint8Array[] }

/**
 * Sends long frames piece by piece, so that short ones do not wait for them. It sends one at a time, so that the
 * receiver has only one to put together, and picks the shortest waiting frame next.
 */
class LongFrames {
  /** Bytes that are left to send. */
  byteLength = 0
  readonly #room: Room
  #current: LongFrame | undefined
  /** The shortest last. */
  readonly #waiting: LongFrame[] = []

  /** @param room - shared by all streams of the node */
  constructor (room: Room) {
    this.#room = room
  }

  /** @throws OverloadedError when too many bytes are queued to add a frame of this length */
  checkRoom (length: number): void {
    const { byteLength } = this
    if (byteLength > 0 && byteLength + length > MAX_LONG_BYTES) {
      throw new OverloadedError(`${byteLength} bytes of large values wait for one peer`)
    }
    if (!this.#room.has(length)) {
      throw new OverloadedError(`${this.#room.taken} bytes of large values wait for all peers`)
    }
  }

  /** @param parts - type, id and rest of the frame, not copied */
  add (id: number, ...parts: Uint8Array[]): void {
    const left = parts.reduce((sum, part) => sum + part.byteLength, 0)
    const at = this.#waiting.findIndex(frame => frame.left <= left)
    this.#waiting.splice(at === -1 ? this.#waiting.length : at, 0, { id, parts, left })
    this.#add(left)
  }

  /** Drops a frame, unless its first part was sent already. @returns whether it did */
  drop (id: number): boolean {
    const at = this.#waiting.findIndex(frame => frame.id === id)
    const [frame] = at === -1 ? [] : this.#waiting.splice(at, 1)
    if (frame !== undefined) this.#add(-frame.left)
    return frame !== undefined
  }

  /** Drops all frames, including the one being sent. */
  dropAll (): void {
    this.#add(-this.byteLength)
    this.#current = undefined
    this.#waiting.length = 0
  }

  next (): Piece | undefined {
    const frame = this.#current ??= this.#waiting.pop()
    if (frame === undefined) return undefined
    const { id } = frame
    let room = PIECE_BYTES
    const parts: Uint8Array[] = []
    while (room > 0 && frame.parts[0] !== undefined) {
      const part = frame.parts[0]
      parts.push(part.subarray(0, room))
      if (part.byteLength > room) frame.parts[0] = part.subarray(room)
      else frame.parts.shift()
      room -= Math.min(room, part.byteLength)
    }
    frame.left -= PIECE_BYTES - room
    this.#add(room - PIECE_BYTES)
    if (frame.left === 0) this.#current = undefined
    return { id, left: frame.left, parts }
  }

  #add (bytes: number): void {
    this.byteLength += bytes
    this.#room.take(bytes)
  }
}
