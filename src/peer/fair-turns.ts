// Divides this node's time among its peers, so that a peer that asks for much does not hold up the others.
//
// A pass is one round of the event loop. In each pass, a peer that asks for little is answered at once. A peer that has sent more than fits into one turn
// waits with the rest. One of the waiting peers has a turn in each pass: thus many busy peers hold up the others no longer than one does.

import { nextRound as inNextRound, rightAfter } from '../clock.js'
import { listenShortly } from '../libp2p/short-cut.js'
import { FrameReader } from '../wire/frame-reader.js'
import type { Clock } from '../clock.js'
import type { Room } from '../wire/rooms.js'
import type { Stream } from '@libp2p/interface'

/** Minimum length of a turn in milliseconds. TURN_ALONE applies while no other peer asks: then a turn only has to leave time for the rest of the process. */
export const TURN = 0.3
export const TURN_ALONE = 2
/**
 * After a slow round, whatever the cause, a turn lasts TURN_PART of that round, up to LONGEST_TURN milliseconds. Otherwise a process that is busy
 * with its own work would answer next to nobody. With a longest turn of 5 ms an overload of loads lasts for seconds, with 20 ms for a second. What a turn
 * asks for may cost more than TURN_PART later, when loaders run in this process; then rounds grow until turns reach LONGEST_TURN.
 */
export const TURN_PART = 0.15
export const LONGEST_TURN = 20
/** Milliseconds without a request of another peer after which a peer counts as the only one that asks. */
export const ALONE_AFTER = 10
/**
 * A peer saves up SAVED_PART of the time that passes, up to MOST_SAVED milliseconds, and may spend that beyond its turns. So the keys of an ordinary list are read at once. In turns alone they would
 * take a round of the event loop for every few keys, with the peer's removals behind them.
 */
export const SAVED_PART = 0.1
export const MOST_SAVED = 5
/** Milliseconds charged for a value that is not in memory, for the work that follows the request. The loader's own work is not counted. */
export const LOAD_CHARGE = 0.05
/** A pass goes on into later rounds until some peer has used this part of its turn: to end a pass costs a further round. */
const UNCOUNTED_PART = 0.25
/** Frames between two readings of the clock. A reading costs a tenth of the cheapest frame. */
const FRAMES_PER_LOOK = 4

/** Works on a stream's waiting requests, in its peer's turn. @returns whether something is left */
export type Backlog = () => boolean

/** How much of the current pass one peer has used on all its streams, and which of its streams wait. */
export class Share {
  pass = -1
  /** Milliseconds. */
  used = 0
  /** Milliseconds that the peer has saved up, and when its last turn began. */
  saved = 0
  turnAt = Infinity
  /** One backlog for each of the peer's streams that has something waiting. */
  readonly backlogs: Backlog[] = []
}

export class FairTurns {
  readonly #clock: Clock
  /** Runs a task in the next round of the event loop. */
  readonly #nextRound: (task: () => void) => void
  /** The peers that wait, in the order of their turns. */
  readonly #waiting = new Set<Share>()
  #pass = 0
  /** Length of a turn in this pass, in milliseconds. */
  #length = TURN
  #isPassing = false
  /** The peer that asked last, when it did, and when a different peer last asked. */
  #last: Share | undefined
  #lastAt = -Infinity
  #othersAt = -Infinity
  /** When the current turn began, and when it ends. */
  #begin = 0
  #end = 0
  #isAlone = false
  #looks = 0

  constructor (clock: Clock, nextRound: (task: () => void) => void = inNextRound) {
    this.#clock = clock
    this.#nextRound = nextRound
  }

  /** How many streams have something waiting: one of them has a turn in each round of the event loop. */
  get waiting (): number {
    let streams = 0
    for (const { backlogs } of this.#waiting) streams += backlogs.length
    return streams
  }

  /** Runs `work` in a peer's turn. `work` must check {@link isOver} after each frame. @param hasWaited - the peer has stood in the queue for this turn */
  take (share: Share, work: () => void, hasWaited = false): void {
    this.#beginTurn(share, hasWaited)
    try {
      work()
    } finally {
      share.used += this.#clock.now() - this.#begin
      const spent = Math.min(share.saved, Math.max(0, share.used - this.#allowed))
      share.saved -= spent
      share.used -= spent
      if (share.used >= UNCOUNTED_PART * this.#allowed) this.#passLater(this.#lastAt)
    }
  }

  /** Whether the turn that is under way is over. */
  get isOver (): boolean {
    if (++this.#looks < FRAMES_PER_LOOK) return false
    this.#looks = 0
    return this.#clock.now() >= this.#end
  }

  /** A frame took longer than most do: the next {@link isOver} looks at the clock. */
  lookNext (): void {
    this.#looks = FRAMES_PER_LOOK
  }

  /** Charges the current turn `ms` milliseconds that the peer's request will cost later. Does nothing while no other peer asks. */
  charge (ms: number): void {
    if (this.#isAlone) return
    this.#end -= ms
    this.#begin -= ms
    this.#looks = FRAMES_PER_LOOK
  }

  /** Queues a backlog for the peer's next turn. */
  wait (share: Share, backlog: Backlog): void {
    share.backlogs.push(backlog)
    this.#waiting.add(share)
    this.#passLater()
  }

  #beginTurn (share: Share, hasWaited: boolean): void {
    const now = this.#clock.now()
    if (this.#last !== share) {
      this.#othersAt = this.#lastAt
      this.#last = share
    }
    this.#lastAt = now
    if (share.pass !== this.#pass) {
      share.pass = this.#pass
      share.used = 0
    }
    this.#isAlone = now - this.#othersAt >= ALONE_AFTER
    this.#begin = now
    // time in the queue is not saved up
    if (!hasWaited && now > share.turnAt) share.saved = Math.min(MOST_SAVED, share.saved + (now - share.turnAt) * SAVED_PART)
    share.turnAt = now
    this.#end = now + this.#allowed + share.saved - share.used
    this.#looks = 0
  }

  /** Milliseconds that the current peer may use in this pass. */
  get #allowed (): number {
    return this.#isAlone ? Math.max(TURN_ALONE, this.#length) : this.#length
  }

  #passLater (begin = this.#clock.now()): void {
    if (this.#isPassing) return
    this.#isPassing = true
    this.#nextRound(() => {
      this.#isPassing = false
      this.#pass++
      this.#length = Math.min(LONGEST_TURN, Math.max(TURN, (this.#clock.now() - begin) * TURN_PART))
      const [next] = this.#waiting
      if (next === undefined) return
      this.#waiting.delete(next)
      this.#workOff(next)
      // however many streams the peer has, it stands in the queue once
      if (next.backlogs.length > 0) this.#waiting.add(next)
      if (this.#waiting.size > 0) this.#passLater()
    })
  }

  /** Gives the peer's turn to one of its streams. The streams take turns. */
  #workOff (share: Share): void {
    const backlog = share.backlogs.shift()
    if (backlog === undefined) return
    let isLeft = false
    this.take(share, () => { isLeft = backlog() }, true)
    if (isLeft) share.backlogs.push(backlog)
  }
}

// The reading end of a stream of requests: frames are worked on in their order, as far as the peer's turn goes. The rest waits, and
// meanwhile the stream is not read.

/** Continues a frame that asks for much, until the turn is over. @returns whether work on the frame is left */
export type Rest = () => boolean

export interface InletInit {
  stream: Stream
  turns: FairTurns
  /** What the peer has used of the pass, on all its streams. */
  share: Share
  /** Room for large values that arrive. */
  arrivals?: Room | undefined
  /** Called when bytes arrive. */
  onMessage: () => void
  /** Gets each frame without its length, as a view that is valid during the call. @returns the remaining work on the frame, if any @throws ProtocolViolationError */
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
    this.#reader = new FrameReader(frame => { this.#rest = onFrame(frame) }, { arrivals, onLeftOut, isEnough: () => this.#rest !== undefined || turns.isOver })
    this.#pressure = new BackPressure(stream, () => this.#isWaiting || isBehind(), onFailure)
    listenShortly(stream, event => {
      onMessage()
      this.#try(() => {
        if (this.#isWaiting) this.#reader.keep(event.data)
        else this.#takeTurn(() => { this.#reader.pushAll(event.data) })
        this.#pressure.pauseIfBehind()
      })
    })
  }

  /** To be called when less waits to be sent: resumes reading, if possible. */
  readOn (): void {
    const { turns, share, isBehind } = this.#init
    if (this.#isStalled && !isBehind()) {
      this.#isStalled = false
      turns.wait(share, this.#backlog)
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

  #takeTurn (work: () => void): void {
    const { turns, share, onTurn } = this.#init
    turns.take(share, work)
    onTurn()
    if (!this.#hasMore) return
    this.#isWaiting = true
    turns.wait(share, this.#backlog)
  }

  readonly #backlog = (): boolean => {
    if (this.#init.isBehind()) {
      this.#isStalled = true
      return false
    }
    this.#try(() => {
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

  #try (work: () => void): void {
    try {
      work()
    } catch (err) {
      this.#init.onFailure(err as Error)
    }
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
    this.#try(() => { this.#stream.pause() })
  }

  /** To be called when less data waits. */
  readOn (): void {
    if (!this.#isPaused || this.#isBehind()) return
    this.#isPaused = false
    // libp2p delivers the buffered data, and then lets the peer send more, even if the stream was paused again in between
    this.#isResuming = true
    this.#try(() => { this.#stream.resume() })
    this.#isResuming = false
    this.pauseIfBehind()
  }

  #try (work: () => void): void {
    try {
      work()
    } catch (err) {
      this.#onFailure(err as Error)
    }
  }
}
