// The answering end of a stream. What is in memory is answered in the tick the request came in.

import { AbortError } from '@libp2p/interface'
import { MAX_OUTBOX_BYTES, REJOIN_TIME } from '../util/constants.js'
import { GroupNotFoundError, ProtocolViolationError, messageOf } from '../api/errors.js'
import { FrameType, Status, idAfter, idOf, maxTagsOn, readBare, readGet, readTrace, typeOf } from './wire/frames.js'
import { CATCH_UP } from './messages/invalidation.js'
import { readFrame, writeFrame } from './messages/message.js'
import { PING } from './messages/cluster.js'
import { leftOut } from './wire/rooms.js'
import { FairTurns, Inlet, framesForHit } from './fair-turns.js'
import { Outbox } from './outbox.js'
import { Cancellation } from '../util/abort-signal.js'
import { toFailure } from './wire/remote-failure.js'
import { toKeep } from './wire/ask.js'
import { SERVE, traced } from '../observability/tracing.js'
import type { Clock } from '../util/clock.js'
import type { Rooms } from './wire/rooms.js'
import type { Lane, Lanes } from './lane.js'
import type { Rest } from './fair-turns.js'
import type { Abortable } from '../util/abort-signal.js'
import type { Carrier } from '../observability/tracing.js'
import type { Ask, Value, ServedValue } from './wire/ask.js'
import type { Message } from './messages/message.js'
import type { Stream } from '@libp2p/interface'

export interface ResponderInit {
  stream: Stream
  /** The peer id of the other end. */
  peer: string
  /** What the peer has under way on all its streams. */
  lanes: Lanes
  answers: Answerers
  clock: Clock
  /**
   * GETs wait until this resolves; other requests do not, but see {@link Message.early}. When it rejects the stream is
   * aborted. Absent = ready at once.
   */
  ready?: Promise<void>
  /** {@link Clock.now} when this node was last in touch with the peer, before the stream; absent = it never was. */
  contactBefore?: number | undefined
  /** The node's room for large values; absent = the stream has its own. */
  rooms?: Rooms | undefined
  turns?: FairTurns | undefined
  /** @param reason - why the stream has ended; a ProtocolViolationError when the peer is at fault */
  onClose: (reason: Error) => void
}

export class Responder {
  /** The peer id of the other end. */
  readonly peer: string
  /** {@link Clock.now}. */
  readonly openedAt: number
  readonly #stream: Stream
  readonly #answers: Answerers
  readonly #clock: Clock
  readonly #lanes: Lanes
  readonly #outbox: Outbox
  readonly #inlet: Inlet
  readonly #onClose: (reason: Error) => void
  readonly #replies: Replies
  readonly #gets: ServedGets
  #ready: Promise<void> | undefined
  /** The trace context for the next GET. */
  #trace: ReturnType<typeof readTrace> | undefined
  readonly #contactBefore: number | undefined
  #activeAt = -Infinity
  #caughtUpAt = -Infinity
  #isClosed = false

  constructor ({
    stream,
    peer,
    lanes,
    answers,
    clock,
    ready,
    contactBefore,
    rooms,
    turns = new FairTurns(),
    onClose
  }: ResponderInit) {
    this.#stream = stream
    this.peer = peer
    this.#answers = answers
    this.#clock = clock
    this.openedAt = clock.now()
    this.#contactBefore = contactBefore
    this.#lanes = lanes
    this.#onClose = onClose
    this.#outbox = new Outbox(stream, {
      room: rooms?.outgoing,
      onFailure: err => { this.close(err) },
      onSent: () => { this.#touch() },
      onDrained: () => { if (!this.#isClosed) this.#inlet.readOn() }
    })
    this.#replies = new Replies(this.#outbox)
    this.#gets = new ServedGets({
      peer,
      maxTags: maxTagsOn(stream),
      lane: lanes.requests,
      answers,
      clock,
      turns,
      outbox: this.#outbox,
      replies: this.#replies,
      ready
    })
    this.#ready = ready
    ready?.then(() => {
      this.#ready = undefined
      this.#touch()
    }, (err: unknown) => { this.close(err instanceof Error ? err : new Error(messageOf(err))) })
    this.#inlet = new Inlet({
      stream,
      turns,
      arrivals: rooms?.incoming,
      onMessage: () => { this.#touch() },
      onFrame: frame => this.#onFrame(frame),
      onLeftOut: id => { this.#replies.fail(id, leftOut()) },
      onTurn: () => { this.#outbox.flush() },
      isBehind: () => this.#outbox.waiting > MAX_OUTBOX_BYTES,
      onFailure: err => { this.close(err) }
    })
    const end = (): void => { this.close(new Error('the peer closed the stream')) }
    for (const event of ['remoteCloseWrite', 'close'] as const) stream.addEventListener(event, end)
  }

  /**
   * {@link Clock.now} when the peer was last heard or answered. A lease of ours that the peer holds ends no
   * later than LEASE after it. −Infinity before the first time, and until this end is ready: before that
   * nothing is answered that could be kept, and what the peer and we have missed of each other is not known.
   */
  get activeAt (): number {
    return this.#activeAt
  }

  /**
   * {@link Clock.now} when the peer last asked what it has missed, ready or not; −Infinity = never. The peer counts on
   * being told of all later removals: 1. it was frozen, and given up here; 2. it asks what it missed, and answers from
   * memory again;
   * 3. something is removed before it is a member again.
   */
  get caughtUpAt (): number {
    return this.#caughtUpAt
  }

  /** The stream is closed: no answer reaches the peer any more. */
  get isClosed (): boolean {
    return this.#isClosed
  }

  /** Answers that are not ready yet are never sent. */
  close (reason: Error): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#gets.close(reason)
    this.#inlet.close()
    this.#replies.close()
    this.#outbox.close()
    this.#stream.abort(reason)
    this.#onClose(reason)
  }

  #touch (): void {
    if (this.#ready === undefined && !this.#isClosed) this.#activeAt = this.#clock.now()
  }

  /**
   * Milliseconds without contact: the peer's figure or, on a newly opened stream, this node's own if that is larger. 1.
   * A machine is suspended, its clocks with it; 2. others give it up, and remove what it has; 3. it wakes, and takes an
   * hour for a moment.
   */
  #apartFor (elapsed: number): number {
    const now = this.#clock.now()
    if (this.#contactBefore === undefined || now > this.openedAt + REJOIN_TIME) return elapsed
    return Math.max(elapsed, now - this.#contactBefore)
  }

  #onFrame (frame: Buffer): Rest | undefined {
    const id = idOf(frame)
    switch (typeOf(frame)) {
      case FrameType.get: {
        const { ask, group, keys } = readGet(frame)
        const trace = this.#trace?.id === id ? this.#trace.carrier : undefined
        this.#trace = undefined
        return this.#gets.answer(id, keys, { ask, group, trace })
      }
      case FrameType.trace:
        this.#trace = readTrace(frame)
        break
      case FrameType.cancel:
        readBare(frame)
        this.#gets.cancel(id)
        break
      default:
        this.#answer(frame, id)
    }
    return undefined
  }

  #answer (frame: Buffer, id: number): void {
    const answerer = this.#answers.to(typeOf(frame))
    if (answerer === undefined) {
      throw new ProtocolViolationError(`a frame of type ${typeOf(frame)} where a request belongs`)
    }
    const { message, handle } = answerer
    const { lane } = message
    const asked = readFrame(message, frame)
    const question = message.type === CATCH_UP.type ? this.#apartFor(asked as number) : asked
    if (message.type === CATCH_UP.type) this.#caughtUpAt = this.#clock.now()
    const write = (answer: unknown): void => {
      writeFrame(this.#outbox.frames, id, message.answer, answer)
    }
    const work = (): unknown =>
      this.#ready !== undefined && message.early !== undefined
        ? message.early(question)
        : handle(this.peer, question, this)
    this.#replies.answer(lane === undefined ? undefined : this.#lanes[lane], id, frame.length, work, write)
  }
}

// Writes the replies to one stream's requests: answers, at once or later, and refusals when there is no room.

export class Replies {
  readonly #outbox: Pick<Outbox, 'frames' | 'flushSettled'>
  #isClosed = false

  constructor (outbox: Pick<Outbox, 'frames' | 'flushSettled'>) {
    this.#outbox = outbox
  }

  /** Answers that are not ready yet are never written. */
  close (): void {
    this.#isClosed = true
  }

  /**
   * @param lane - undefined = the request is not counted
   * @param write - writes the result; may throw, having written nothing
   */
  answer<T>(
    lane: Lane | undefined,
    id: number,
    bytes: number,
    work: () => T | Promise<T>,
    write: (result: T) => void
  ): void {
    if (lane !== undefined && this.refuseIfFull(lane, id, bytes)) return
    try {
      const result = work()
      if (result instanceof Promise) this.answerLater(lane, id, bytes, result, write)
      else write(result)
    } catch (err) {
      this.fail(id, err)
    }
  }

  /** @param onAnswered - called after the answer was written, if the stream is still open */
  answerLater<T>(
    lane: Lane | undefined,
    id: number,
    bytes: number,
    result: Promise<T>,
    write: (result: T) => void,
    onAnswered?: () => void
  ): void {
    lane?.enter(bytes)
    void result
      .then(value => {
        if (!this.#isClosed) write(value)
      })
      .catch((err: unknown) => {
        this.fail(id, err)
      })
      .then(() => {
        lane?.leave(bytes)
        if (this.#isClosed) return
        onAnswered?.()
        this.#outbox.flushSettled()
      })
  }

  /** Refuses a request if the lane is full. @returns whether it did */
  refuseIfFull (lane: Lane, id: number, bytes: number): boolean {
    const refusal = lane.refusal(bytes)
    if (refusal === undefined) return false
    this.#outbox.frames.failed(id, Status.overloaded, refusal)
    return true
  }

  /** @throws OverloadedError when too much waits for the peer */
  value (id: number, value: Value | undefined): void {
    const { frames } = this.#outbox
    if (value === undefined) {
      frames.bare(FrameType.miss, id)
      return
    }
    frames.value(id, value)
  }

  fail (id: number, err: unknown): void {
    if (this.#isClosed) return
    const { status, message, details } = toFailure(err)
    this.#outbox.frames.failed(id, status, message, details)
  }
}

// ---- values ----

export interface ServedGetsInit {
  /** The peer id of the other end. */
  peer: string
  /** The most tags of a value that the other end can read. */
  maxTags: number
  lane: Lane
  answers: Answerers
  clock: Clock
  turns: FairTurns
  outbox: Pick<Outbox, 'frames'>
  replies: Replies
  /** As {@link ResponderInit.ready}. */
  ready: Promise<void> | undefined
}

/** The part of a GET that all its keys share. */
export interface SharedQuestion { readonly ask: Ask, readonly group: string, readonly trace: Carrier | undefined }

/**
 * The GETs of one stream: what is in memory is answered without a promise, the rest when it is there, unless nobody
 * wants it any more.
 */
export class ServedGets {
  readonly #init: ServedGetsInit
  /** The callers of GETs under way, by the id of the GET. */
  readonly #callers = new Map<number, Caller>()
  /** GETs that wait until this end is ready. */
  #early: Array<() => void> = []
  #isReady: boolean
  #isClosed = false

  constructor (init: ServedGetsInit) {
    this.#init = init
    this.#isReady = init.ready === undefined
    // the Responder handles a rejection, and closes the stream
    init.ready?.then(() => { this.#beReady() }, () => { this.#beReady() })
  }

  /**
   * Lets loads go on for ORPHANED_FOR: a peer whose stream was lost asks again on a new one, and joins them. Then the
   * old callers are aborted.
   */
  close (reason: Error): void {
    this.#isClosed = true
    const callers = [...this.#callers.values()]
    const abort = (): void => { for (const caller of callers) caller.abort(reason) }
    if (callers.length > 0) this.#init.clock.setTimeout(abort, ORPHANED_FOR)
    this.#callers.clear()
  }

  /**
   * Answers for one key after the other.
   * @param id - the request id of the first key
   * @returns the work that is left when the turn is over
   */
  answer (id: number, keys: readonly string[], question: SharedQuestion): Rest | undefined {
    const { turns } = this.#init
    let next = 0
    const goOn = (): boolean => {
      let frames: number
      do {
        frames = this.#get(idAfter(id, next), keys[next] as string, question)
        next++
      } while (next < keys.length && !turns.spend(frames))
      return next < keys.length
    }
    return goOn() ? goOn : undefined
  }

  /** Cancels a GET. If there is nothing left to cancel, the answer and the CANCEL frame crossed on the way. */
  cancel (id: number): void {
    const { outbox, replies } = this.#init
    // created only when needed: an error costs a hundred times as much as the frame, of which a peer may send thousands
    const reason = (): Error => new AbortError('nobody waits for the value any more')
    this.#callers.get(id)?.abort(reason())
    // a dropped answer needs a failure in its place: the peer keeps the id taken until it gets a reply
    if (outbox.frames.drop(id)) replies.fail(id, reason())
  }

  /** @returns how many frames of the turn this has used */
  #get (id: number, key: string, question: SharedQuestion): number {
    if (this.#callers.size > 0 && this.#callers.has(id)) {
      throw new ProtocolViolationError(`a second request ${id} while the first one is open`)
    }
    const { lane, replies } = this.#init
    const caller = new Caller()
    if (lane.open > 0 && replies.refuseIfFull(lane, id, key.length)) return 1
    try {
      const value = this.#isReady ? this.#ask(key, question, caller) : this.#askWhenReady(key, question, caller)
      if (!(value instanceof Promise)) {
        this.#reply(id, question, value)
        return framesForHit(value?.bytes.byteLength ?? 0)
      }
      this.#callers.set(id, caller)
      replies.answerLater(
        lane,
        id,
        key.length,
        value,
        value => {
          this.#reply(id, question, value)
        },
        () => {
          this.#callers.delete(id)
        }
      )
    } catch (err) {
      replies.fail(id, err)
    }
    return 1
  }

  /** A peer that cannot read the tags must not keep the value, for it would miss their removal. */
  #reply (id: number, { ask }: SharedQuestion, value: Value | undefined): void {
    const { replies, maxTags } = this.#init
    if (value === undefined || value.tags.length <= maxTags) replies.value(id, value)
    else if (ask === 'get' || ask === 'forwarded') replies.value(id, { ...value, tags: [], mayKeep: false })
    else if (ask === 'load' || ask === 'reload') replies.value(id, { ...value, tags: [], mayKeep: false, ttl: 0 })
    else replies.value(id, undefined)
  }

  #ask (key: string, { ask, group, trace }: SharedQuestion, caller: Caller): ReturnType<Answerers['get']> {
    return this.#init.answers.get(this.#init.peer, group, key, ask, caller, trace)
  }

  async #askWhenReady (key: string, question: SharedQuestion, caller: Caller): Promise<Value | undefined> {
    await new Promise<void>(resolve => { this.#early.push(resolve) })
    if (this.#isClosed || caller.reason !== undefined) throw caller.reason ?? new AbortError('the stream was closed')
    return toKeep(this.#ask(key, question, caller))
  }

  /** Releases the GETs that waited. There may be thousands, so they run in the peer's turns, as if they came now. */
  #beReady (): void {
    const { turns } = this.#init
    this.#isReady = true
    const early = this.#early
    this.#early = []
    if (early.length === 0) return
    let next = 0
    turns.wait(() => {
      do {
        early[next++]?.()
      } while (next < early.length && !turns.spend())
      return next < early.length
    })
  }
}

/**
 * A peer that asked for a key, and may say that it does not want it any more. Like {@link Cancellation}, but costs next
 * to nothing until somebody listens: what is in memory is answered at once.
 */
export class Caller implements Abortable {
  #cancellation: Cancellation | undefined
  #reason: Error | undefined

  /** Why the peer stopped waiting; undefined while it waits. */
  get reason (): Error | undefined {
    return this.#reason
  }

  whenAborted (callback: (reason: Error) => void): void {
    if (this.#cancellation === undefined) {
      this.#cancellation = new Cancellation()
      if (this.#reason !== undefined) this.#cancellation.abort(this.#reason)
    }
    this.#cancellation.whenAborted(callback)
  }

  abort (reason: Error): void {
    this.#reason ??= reason
    this.#cancellation?.abort(this.#reason)
  }
}

/** Milliseconds that work goes on for a peer whose stream was lost. */
const ORPHANED_FOR = 2_000

// ---- what this node answers other members, by the kind of their request ----

/**
 * Answers a GET, for one key. May throw or reject with anything.
 *
 * @param peer - the id of the member that asks
 * @param caller - aborts when the peer does not want the value any more
 * @param carrier - the trace that the peer's request belongs to, as it says
 */
export type GetHandler = (
  peer: string,
  group: string,
  key: string,
  ask: Ask,
  caller: Abortable,
  carrier?: Carrier
) => ServedValue

/**
 * Answers a request of any other kind. May throw or reject with anything. Bytes in the question are a view of the
 * frame: valid until this returns, which is before its promise settles.
 */
export type Handler<Question, Answer> = (
  peer: string,
  question: Question,
  stream: Pick<Responder, 'isClosed'>
) => Answer | Promise<Answer>

export interface Answerer<Question, Answer> {
  readonly message: Message<Question, Answer>
  readonly handle: Handler<Question, Answer>
}

/**
 * Returns the handler that serves other members' GETs from this node's groups.
 *
 * @param onAsked - called when a member asks for a value of a group
 * @throws GroupNotFoundError
 */
export function servedBy (
  groups: ReadonlyMap<string, { serve(key: string, ask: Ask, caller: Abortable, asker: string): ServedValue }>,
  onAsked: (member: string, group: string) => void
): GetHandler {
  return (peer, name, key, ask, caller, carrier = {}) => {
    const group = groups.get(name)
    if (group === undefined) throw new GroupNotFoundError(name)
    onAsked(peer, name)
    if (!SERVE.start.hasSubscribers) return group.serve(key, ask, caller, peer)
    return traced(SERVE, async () => toKeep(group.serve(key, ask, caller, peer)), {
      peer,
      group: name,
      key,
      ask,
      carrier
    })
  }
}

export class Answerers {
  readonly get: GetHandler
  readonly #byType = new Map<number, Answerer<unknown, unknown>>()

  constructor (get: GetHandler) {
    this.get = get
    this.on(PING, () => {})
  }

  /** @throws Error when another kind has the same type */
  on<Question, Answer> (message: Message<Question, Answer>, handle: Handler<Question, Answer>): this {
    const other = this.#byType.get(message.type)?.message
    if (other !== undefined) {
      throw new Error(`${message.name} and ${other.name} are requests of the same type, ${message.type}`)
    }
    this.#byType.set(message.type, { message, handle } as unknown as Answerer<unknown, unknown>)
    return this
  }

  /** The answerer for a frame type; undefined = there is no such request. */
  to (type: number): Answerer<unknown, unknown> | undefined {
    return this.#byType.get(type)
  }
}
