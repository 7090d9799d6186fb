// Divides this node's time among the streams of requests, so that a busy peer does not hold up the others.
//
// What arrives is answered at once, up to FRAMES_PER_TURN. A stream that has brought more waits with the rest. One
// waiting stream has a turn in each round of the event loop, so many busy peers hold up the others no longer than one.

import { nextRound, rightAfter } from '../util/clock.js'
import { listenShortly } from '../transport/short-cut.js'
import { FrameReader } from './wire/frame-reader.js'
import type { Room } from './wire/rooms.js'
import type { Stream } from '@libp2p/interface'

/** Each key of a GET that begins a load counts as a frame. More of these would make rounds long. */
export const FRAMES_PER_TURN = 256

/**
 * The part of a frame that an answer from memory counts as: a sixteenth, and more for its bytes. If each counted whole,
 * a process whose own work makes rounds long would answer so few that its peers would give up on it.
 */
export function framesForHit (bytes: number): number {
  return Math.min(1, 1 / 16 + bytes / 4_096)
}

/** Works on a stream's waiting requests, in its turn. @returns whether something is left */
export type Backlog = () => boolean

export class FairTurns {
  /** In the order of their turns. */
  readonly #backlogs: Backlog[] = []
  #framesLeft = 0
  #isScheduled = false

  /** How many streams have something waiting: one of them has a turn in each round of the event loop. */
  get waiting (): number {
    return this.#backlogs.length
  }

  /** Begins a turn. */
  begin (): void {
    this.#framesLeft = FRAMES_PER_TURN
  }

  /** Counts the frames that were worked on. @returns whether the turn is over */
  spend (frames = 1): boolean {
    return (this.#framesLeft -= frames) <= 0
  }

  /** Queues a backlog for a later turn. */
  wait (backlog: Backlog): void {
    this.#backlogs.push(backlog)
    this.#schedule()
  }

  #schedule (): void {
    if (this.#isScheduled || this.waiting === 0) return
    this.#isScheduled = true
    nextRound(() => {
      this.#isScheduled = false
      const backlog = this.#backlogs.shift() as Backlog
      this.begin()
      if (backlog()) this.#backlogs.push(backlog)
      this.#schedule()
    })
  }
}

// The reading end of a stream of requests: frames are worked on in their order, as far as the stream's turn goes. The
// rest waits, and meanwhile the stream is not read.

/** Continues a frame that asks for much, until the turn is over. @returns whether work on the frame is left */
export type Rest = () => boolean

export interface InletInit {
  stream: Stream
  turns: FairTurns
  /** Room for large values that arrive. */
  arrivals?: Room | undefined
  /** Called when bytes arrive. */
  onMessage: () => void
  /**
   * Gets each frame without its length, as a view that is valid during the call.
   * @returns the remaining work on the frame, if any
   * @throws ProtocolViolationError
   */
  onFrame: (frame: Buffer) => Rest | undefined
  /** Gets the id of each frame for which there is no room. */
  onLeftOut: (id: number) => void
  /** Called after the frames of each turn. */
  onTurn: () => void
  /** Whether so much waits to be sent that no more requests should be read. */
  isBehind: () => boolean
  onFailure: (err: Error) => void
}

export class Inlet {
  readonly #init: InletInit
  readonly #reader: FrameReader
  readonly #pressure: BackPressure
  /** The remaining work on the last frame. */
  #rest: Rest | undefined
  /** Something is left for another turn. */
  #isWaiting = false
  /** The stream gets no turn until the peer has read its answers. */
  #isStalled = false

  constructor (init: InletInit) {
    this.#init = init
    const { stream, turns, arrivals, onMessage, onFrame, onLeftOut, isBehind, onFailure } = init
    this.#reader = new FrameReader(
      frame => {
        this.#rest = onFrame(frame)
      },
      { arrivals, onLeftOut, isEnough: () => this.#rest !== undefined || turns.spend() }
    )
    this.#pressure = new BackPressure(stream, () => this.#isWaiting || isBehind(), onFailure)
    listenShortly(stream, event => {
      onMessage()
      guarded(this.#init.onFailure, () => {
        if (this.#isWaiting) this.#reader.keep(event.data)
        else this.#takeTurn(event.data)
        this.#pressure.pauseIfBehind()
      })
    })
  }

  /** To be called when less waits to be sent: resumes reading, if possible. */
  readOn (): void {
    const { turns, isBehind } = this.#init
    if (this.#isStalled && !isBehind()) {
      this.#isStalled = false
      turns.wait(this.#backlog)
    }
    this.#pressure.readOn()
  }

  /** Drops all requests that still wait. */
  close (): void {
    this.#rest = undefined
    this.#reader.close()
  }

  get #hasMore (): boolean {
    return this.#rest !== undefined || this.#reader.hasMore
  }

  #takeTurn (data: Uint8Array | Iterable<Uint8Array>): void {
    const { turns, onTurn } = this.#init
    turns.begin()
    this.#reader.pushAll(data)
    onTurn()
    if (!this.#hasMore) return
    this.#isWaiting = true
    turns.wait(this.#backlog)
  }

  readonly #backlog = (): boolean => {
    if (this.#init.isBehind()) {
      this.#isStalled = true
      return false
    }
    guarded(this.#init.onFailure, () => {
      if (this.#rest?.() === false) this.#rest = undefined
      if (this.#rest === undefined) this.#reader.readOn()
      this.#init.onTurn()
    })
    if (this.#hasMore) return true
    this.#isWaiting = false
    // deferred: what the resumed stream delivers needs a turn of its own
    rightAfter(() => { this.#pressure.readOn() })
    return false
  }
}

/** Stops reading a stream while too much of it waits, and goes on when there is less. */
export class BackPressure {
  readonly #stream: Pick<Stream, 'pause' | 'resume'>
  readonly #isBehind: () => boolean
  readonly #onFailure: (err: Error) => void
  #isPaused = false
  #isResuming = false

  /**
   * @param isBehind - whether so much waits to be read, or worked on, that nothing is to be added
   * @param onFailure - called if the stream has ended meanwhile
   */
  constructor (stream: Pick<Stream, 'pause' | 'resume'>, isBehind: () => boolean, onFailure: (err: Error) => void) {
    this.#stream = stream
    this.#isBehind = isBehind
    this.#onFailure = onFailure
  }

  /** To be called when more data waits. */
  pauseIfBehind (): void {
    if (this.#isPaused || this.#isResuming || !this.#isBehind()) return
    this.#isPaused = true
    guarded(this.#onFailure, () => { this.#stream.pause() })
  }

  /** To be called when less data waits. */
  readOn (): void {
    if (!this.#isPaused || this.#isBehind()) return
    this.#isPaused = false
    // libp2p delivers the buffered data, and then lets the peer send more, even if the stream was paused again in
    // between
    this.#isResuming = true
    guarded(this.#onFailure, () => { this.#stream.resume() })
    this.#isResuming = false
    this.pauseIfBehind()
  }
}

function guarded (onFailure: (err: Error) => void, work: () => void): void {
  try {
    work()
  } catch (err) {
    onFailure(err as Error)
  }
}
