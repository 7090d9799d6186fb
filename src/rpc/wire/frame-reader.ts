// Finds the frames in a stream of bytes that is cut anywhere.

import { MAX_ALL_INCOMING_BYTES } from '../../util/constants.js'
import { ProtocolViolationError } from '../../api/errors.js'
import {
  FieldReader,
  FrameType,
  HEAD_BYTES,
  LENGTH_BYTES,
  MAX_FRAME_BYTES,
  MAX_UNCUT_BYTES,
  PIECE_BYTES,
  idOf,
  typeOf
} from './frames.js'
import { Room } from './rooms.js'

const NOTHING = Buffer.alloc(0)
/**
 * The assumed length of a frame whose length is not read yet. The buffer doubles only as bytes arrive, so a false
 * length costs no memory.
 */
const FIRST_BYTES = 64 * 1024

export interface FrameReaderOptions {
  /** Limits the memory for large values that are arriving. */
  arrivals?: Room | undefined
  /** Gets the id of each frame for which there is no room. */
  onLeftOut?: (id: number) => void
  /** Asked after each frame: true = stop, and keep the remaining bytes for `readOn`. @default never */
  isEnough?: () => boolean
}

export class FrameReader {
  readonly #onWhole: (frame: Buffer) => void
  readonly #onLeftOut: (id: number) => void
  readonly #isEnough: () => boolean
  readonly #assembly: Assembly
  /** The beginning of an unfinished frame, length included: the first `#held` bytes. */
  #partial: Buffer = NOTHING
  #held = 0
  /** Chunks that are received but not read yet, from index `#next` on. */
  #kept: Uint8Array[] = []
  #next = 0
  /** `isEnough` has returned true. */
  #isStopped = false
  #isClosed = false

  /** @param onFrame - gets each frame without its length, as a view that is valid during the call */
  constructor (
    onFrame: (frame: Buffer) => void,
    {
      arrivals = new Room(MAX_ALL_INCOMING_BYTES),
      onLeftOut = () => {},
      isEnough = () => false
    }: FrameReaderOptions = {}
  ) {
    this.#onWhole = onFrame
    this.#onLeftOut = onLeftOut
    this.#isEnough = isEnough
    this.#assembly = new Assembly(arrivals)
  }

  /** As {@link push}, for all chunks of a stream's message event. */
  pushAll (data: Uint8Array | Iterable<Uint8Array>): void {
    this.#isStopped = this.hasMore
    if (data instanceof Uint8Array) this.push(data)
    else for (const part of data) this.push(part)
  }

  /**
   * Reads frames until `isEnough` says stop, and keeps the rest.
   * @throws ProtocolViolationError when a length is impossible; the stream is of no use after it
   */
  push (chunk: Uint8Array): void {
    const rest = this.#isStopped ? chunk : this.#read(chunk)
    if (rest !== undefined) this.#kept.push(rest)
  }

  /** Queues data for `readOn` without reading it. */
  keep (data: Uint8Array | Iterable<Uint8Array>): void {
    if (data instanceof Uint8Array) this.#kept.push(data)
    else for (const part of data) this.#kept.push(part)
  }

  /** Whether kept data waits to be read. */
  get hasMore (): boolean {
    return this.#next < this.#kept.length
  }

  /** Continues reading the kept data. @throws as {@link push} */
  readOn (): void {
    this.#isStopped = false
    while (this.hasMore) {
      if (this.#isStopped) return
      const rest = this.#read(this.#kept[this.#next] as Uint8Array)
      // drop the chunk once it is read, so that unread ones do not keep it alive
      this.#kept[this.#next] = rest ?? NOTHING
      if (rest === undefined) this.#next++
    }
    this.#kept = []
    this.#next = 0
  }

  /** @returns the unread bytes if `isEnough` stopped the reading; undefined = none */
  #read (chunk: Uint8Array): Uint8Array | undefined {
    const bytes = Buffer.isBuffer(chunk) ? chunk : Buffer.from(chunk.buffer, chunk.byteOffset, chunk.byteLength)
    const isUnfinished = this.#held > 0
    let at = isUnfinished ? this.#complete(bytes) : 0
    this.#isStopped = isUnfinished && this.#held === 0 && this.#isEnough()
    while (!this.#isStopped && bytes.length - at >= LENGTH_BYTES) {
      const end = at + LENGTH_BYTES + frameLength(bytes, at)
      if (end > bytes.length) break
      this.#onFrame(bytes.subarray(at + LENGTH_BYTES, end))
      at = end
      this.#isStopped = this.#isEnough()
    }
    if (at === bytes.length) return undefined
    const rest = bytes.subarray(at)
    if (this.#isStopped) return rest
    this.#hold(rest)
    return undefined
  }

  #onFrame (frame: Buffer): void {
    if (this.#isClosed) return
    const whole = typeOf(frame) === FrameType.part ? this.#assembly.add(frame) : frame
    if (whole === NO_ROOM) this.#onLeftOut(idOf(frame))
    else if (whole !== undefined) this.#onWhole(whole)
  }

  /** Frees the buffers; later frames are ignored. */
  close (): void {
    this.#isClosed = true
    this.#assembly.close()
    this.#partial = NOTHING
    this.#held = 0
    this.#kept = []
    this.#next = 0
  }

  /** Finishes the held frame with the beginning of `bytes`. @returns how many of them it took */
  #complete (bytes: Buffer): number {
    let taken = 0
    if (this.#held < LENGTH_BYTES) {
      taken = Math.min(LENGTH_BYTES - this.#held, bytes.length)
      this.#hold(bytes.subarray(0, taken))
      if (this.#held < LENGTH_BYTES) return taken
    }
    const total = LENGTH_BYTES + frameLength(this.#partial, 0)
    const missing = Math.min(total - this.#held, bytes.length - taken)
    this.#hold(bytes.subarray(taken, taken + missing), total)
    if (this.#held === total) {
      const frame = this.#partial.subarray(LENGTH_BYTES, total)
      this.#partial = NOTHING
      this.#held = 0
      this.#onFrame(frame)
    }
    return taken + missing
  }

  /** Copies `bytes` behind what is held. `total` is what the frame will need, where known. */
  #hold (bytes: Buffer, total = FIRST_BYTES): void {
    const needed = this.#held + bytes.length
    if (needed > this.#partial.length) {
      const grown = Buffer.allocUnsafe(Math.max(needed, Math.min(total, Math.max(256, 2 * this.#partial.length))))
      this.#partial.copy(grown, 0, 0, this.#held)
      this.#partial = grown
    }
    bytes.copy(this.#partial, this.#held)
    this.#held = needed
  }
}

function frameLength (bytes: Buffer, at: number): number {
  const length = bytes.readUInt32BE(at)
  if (length < HEAD_BYTES || length > MAX_UNCUT_BYTES) {
    throw new ProtocolViolationError(`a frame of ${length} bytes, expected ${HEAD_BYTES} to ${MAX_UNCUT_BYTES}`)
  }
  return length
}

// ---- frames that come in pieces ----

/** Size limit of the first buffer: frames up to this length are never copied to a larger one. */
const FIRST_PIECES_BYTES = 2 * 1024 * 1024
/** Once this much of a frame has arrived, the rest is allocated at once: copying more would block other work. */
const CERTAIN_BYTES = 8 * 1024 * 1024

/** Returned once for a frame that gets no room. Its remaining parts are skipped. */
export const NO_ROOM = Symbol('no room')

export class Assembly {
  readonly #arrivals: Room
  /** Bytes of room that the current frame has taken; 0 = no frame is under way, or it is being skipped. */
  #taken = 0
  #frame: Buffer = NOTHING
  #held = 0
  /** Bytes that have to follow. */
  #left = 0

  /** @param arrivals - shared by all streams of the node */
  constructor (arrivals: Room) {
    this.#arrivals = arrivals
  }

  /**
   * @returns the whole frame, in a buffer of its own, once all of it has come
   * @throws ProtocolViolationError when the pieces do not fit together
   */
  add (part: Buffer): Buffer | typeof NO_ROOM | undefined {
    const fields = new FieldReader(part, HEAD_BYTES)
    const left = fields.u32()
    const piece = fields.rest()
    this.#check(piece.length, left)
    const isFirst = this.#left === 0
    this.#left = left
    if (isFirst) {
      if (!this.#arrivals.has(piece.length + left)) return NO_ROOM
      this.#taken = piece.length + left
      this.#arrivals.take(this.#taken)
    }
    if (this.#taken === 0) return undefined
    this.#hold(piece, left)
    if (left > 0) return undefined
    const frame = this.#frame.subarray(0, this.#held)
    this.close()
    if (typeOf(frame) === FrameType.part || idOf(frame) !== idOf(part)) {
      throw new ProtocolViolationError(
        `parts of frame ${idOf(part)} that make a frame of type ${typeOf(frame)} and id ${idOf(frame)}`
      )
    }
    return frame
  }

  /** Drops the partial frame and gives its room back. */
  close (): void {
    this.#frame = NOTHING
    this.#held = 0
    this.#arrivals.give(this.#taken)
    this.#taken = 0
  }

  #check (length: number, left: number): void {
    if (left > 0 ? length !== PIECE_BYTES : length === 0 || length > PIECE_BYTES) {
      throw new ProtocolViolationError(
        `a part of ${length} bytes with ${left} to follow, expected ${PIECE_BYTES}, or at the end 1 to ${PIECE_BYTES}`
      )
    }
    const total = length + left
    if (this.#left === 0 ? total <= MAX_UNCUT_BYTES || total > MAX_FRAME_BYTES : total !== this.#left) {
      throw new ProtocolViolationError(
        `a part that makes for ${total} bytes, expected ${this.#left === 0 ? `${MAX_UNCUT_BYTES + 1} to ${MAX_FRAME_BYTES}` : `${this.#left}`}`
      )
    }
  }

  /**
   * The buffer doubles as bytes really arrive, up to CERTAIN_BYTES, so a false `left` costs nothing: memory that
   * was not written to is only an address.
   */
  #hold (piece: Buffer, left: number): void {
    const needed = this.#held + piece.length
    if (needed > this.#frame.length) {
      const most = needed > CERTAIN_BYTES ? Infinity : Math.max(FIRST_PIECES_BYTES, 2 * needed)
      const grown = Buffer.allocUnsafeSlow(Math.min(needed + left, most))
      this.#frame.copy(grown, 0, 0, this.#held)
      this.#frame = grown
    }
    piece.copy(this.#frame, this.#held)
    this.#held = needed
  }
}
