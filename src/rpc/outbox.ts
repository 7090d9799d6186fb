// The writing end of a stream: frames written in one tick leave in one send, and wait while the other side is slow.

import { afterPromises, nextRound, rightAfter } from '../util/clock.js'
import { hasCopiedAll } from '../transport/short-cut.js'
import { FrameWriter } from './wire/frame-writer.js'
import type { Room } from './wire/rooms.js'
import type { Stream } from '@libp2p/interface'

export interface OutboxInit {
  /** Room for large values, shared by all streams of the node. */
  room?: Room | undefined
  /** The stream cannot be written to any more. */
  onFailure: (err: Error) => void
  /** What was written has been handed to the transport. */
  onSent?: () => void
  /** Some of what had to wait was sent. */
  onDrained?: () => void
}

export class Outbox {
  readonly frames: FrameWriter
  readonly #stream: Stream
  readonly #onFailure: (err: Error) => void
  readonly #onSent: () => void
  readonly #onDrained: () => void
  /** Frames written since the last flush. */
  #written = 0
  #isScheduled = false
  #isBlocked = false
  #isContinued = false

  constructor (stream: Stream, { room, onFailure, onSent = () => {}, onDrained = () => {} }: OutboxInit) {
    this.frames = new FrameWriter(room)
    this.#stream = stream
    this.#onFailure = onFailure
    this.#onSent = onSent
    this.#onDrained = onDrained
    // the stream sends its own buffer in a microtask; our frames must come after that
    stream.addEventListener('drain', () => { rightAfter(() => { this.#onDrain() }) })
  }

  /**
   * Bytes that were written and not handed to the transport, not counting large values: those hold up no other frame.
   */
  get waiting (): number {
    return this.frames.byteLength + this.#stream.writeBufferLength
  }

  /** To be called after each frame written: sends when this tick's work is done, or when `most` frames wait. */
  flushSoon (most = Infinity): void {
    if (this.#isBlocked) return
    if (++this.#written >= most) this.flush()
    else this.#schedule(rightAfter)
  }

  /**
   * Like {@link flushSoon}, for a frame written when a promise has settled. One load of many keys settles many
   * promises, and their answers leave in one send.
   */
  flushSettled (): void {
    if (!this.#isBlocked) this.#schedule(afterPromises)
  }

  #schedule (later: (task: () => void) => void): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    later(this.#flushScheduled)
  }

  readonly #flushScheduled = (): void => {
    this.#isScheduled = false
    this.flush()
  }

  /** Sends what was written, unless the stream has to drain first. */
  flush (): void {
    this.#written = 0
    if (this.#isBlocked || this.frames.byteLength + this.frames.longBytes === 0) return
    try {
      // 'drain' comes in a later tick than the send that asked for it
      this.#isBlocked = !this.#stream.send(this.frames.take())
      if (hasCopiedAll(this.#stream)) this.frames.rewind()
      this.#onSent()
      if (this.frames.longBytes > 0) this.#flushLater()
    } catch (err) {
      this.#onFailure(err as Error)
    }
  }

  /** Nothing is sent any more. */
  close (): void {
    this.frames.close()
  }

  /** Sends the next part of a large value in the next round of the event loop, so that other work gets a turn. */
  #flushLater (): void {
    if (this.#isContinued || this.#isBlocked) return
    this.#isContinued = true
    nextRound(() => {
      this.#isContinued = false
      this.flush()
    })
  }

  #onDrain (): void {
    if (this.#isBlocked && this.#stream.writeBufferLength === 0) {
      this.#isBlocked = false
      this.flush()
    }
    this.#onDrained()
  }
}
