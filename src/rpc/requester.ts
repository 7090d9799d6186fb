// The asking end of a stream: many requests in flight, told apart by id.

import { listenShortly } from '../transport/short-cut.js'
import { LEASE, MAX_OUTBOX_BYTES, MAX_PENDING_REQUESTS } from '../util/constants.js'
import { ConnectionLostError, OverloadedError, PeerUnreachableError, ProtocolViolationError } from '../api/errors.js'
import { FrameReader } from './wire/frame-reader.js'
import { FrameType, failedFrame, idOf, maxTagsOn, readBare, readFailure, readValue, typeOf } from './wire/frames.js'
import { PING } from './messages/cluster.js'
import { readFrame, writeFrame } from './messages/message.js'
import { leftOut } from './wire/rooms.js'
import { Contact, Silence, SilenceWatch } from './contact.js'
import { Outbox } from './outbox.js'
import { RemoteFailure } from './wire/remote-failure.js'
import { RPC, begin, finish } from '../observability/tracing.js'
import { isMoved } from './wire/ask.js'
import type { Lease } from '../store/lease.js'
import type { Clock } from '../util/clock.js'
import type { Observer, RpcTrace } from '../observability/tracing.js'
import type { Message } from './messages/message.js'
import type { Rooms } from './wire/rooms.js'
import type { Ask, Value } from './wire/ask.js'
import type { FrameWriter } from './wire/frame-writer.js'
import type { Receiver } from './port.js'
import type { Stream, PeerId } from '@libp2p/interface'

export interface RequesterInit {
  stream: Stream
  /** The peer id of the other end. */
  peer: string
  clock: Clock
  /** How long the peer may stay silent with a request open. */
  timeout: number
  observer?: Observer | undefined
  /** The node's room for large values; absent = the stream has its own. */
  rooms?: Rooms | undefined
  /** The stream is of no use any more; everything pending was rejected. */
  onClose: (err: Error) => void
  /** Called when the peer has not answered for about a second. @default silence is not checked */
  onSilence?: (() => void) | undefined
}

/**
 * Once half the usual number of open requests is written, they are sent without waiting for the end of the tick. So the
 * peer works on one half while this process works on the other, instead of taking turns. 16 to 256 loops with one
 * request open each get twice the throughput this way. A half smaller than this is not worth a write of its own.
 */
const MIN_HALF = 8
/** Milliseconds without any request but pings, after which a stream is idle. */
const IDLE_AFTER = 10_000

export class Requester {
  readonly #stream: Stream
  readonly #clock: Clock
  readonly #onClose: (err: Error) => void
  readonly #observer: Observer | undefined
  readonly #outbox: Outbox
  readonly #reader: FrameReader
  readonly #contact: Contact
  /** Includes requests whose caller has left: their ids are taken until the answer comes. */
  readonly #open = new Numbered<OpenRequest>()
  /** The most requests that were open when data arrived, since the last check of SilenceWatch. */
  #usual = 0
  #lastPing: OpenRequest | undefined
  /** When the stream opened, or the last request but a ping was sent. */
  #usedAt: number
  #closedWith: Error | undefined
  readonly #watch: SilenceWatch
  readonly #silence: Silence | undefined

  constructor ({ stream, peer, clock, timeout, observer, rooms, onClose, onSilence }: RequesterInit) {
    this.#stream = stream
    this.#clock = clock
    this.#usedAt = clock.now()
    this.#onClose = onClose
    this.#observer = observer
    this.#contact = new Contact(peer, timeout)
    this.#outbox = new Outbox(stream, { room: rooms?.outgoing, onFailure: err => { this.close(err) } })
    const open = (): number => this.#open.size
    // a ping fails when the stream does, and the other requests get the same error
    const ping = (): void => { this.call(PING, undefined).catch(() => {}) }
    this.#watch = new SilenceWatch({
      clock,
      timeout,
      contact: this.#contact,
      open,
      isPinged: () => this.#lastPing !== undefined && this.#open.get(this.#lastPing.id) === this.#lastPing,
      ping,
      onSilence: err => { this.close(err) },
      onLook: () => { this.#usual = this.#open.size }
    })
    if (onSilence !== undefined) {
      const onSilent = (): void => {
        for (const request of this.#open.all()) {
          if (!this.#isInVain(request)) continue
          if (request instanceof ValueRequest) this.#cancel(request, silent(peer))
          else request.reject(silent(peer))
        }
        onSilence()
      }
      this.#silence = new Silence({ clock, watch: this.#watch, open, ping, onSilence: onSilent })
    }
    const onLeftOut = (id: number): void => {
      this.#onFrame(failedFrame(id, leftOut()))
    }
    const reader = (this.#reader = new FrameReader(
      frame => {
        this.#onFrame(frame)
      },
      { arrivals: rooms?.incoming, onLeftOut }
    ))
    listenShortly(stream, event => {
      try {
        this.#onMessage()
        reader.pushAll(event.data)
      } catch (err) {
        this.close(err as Error)
      }
    })
    const lost = (): void => { this.close(new ConnectionLostError('the peer closed the stream')) }
    for (const end of ['remoteCloseWrite', 'close'] as const) stream.addEventListener(end, lost)
  }

  get maxTags (): number {
    return maxTagsOn(this.#stream)
  }

  get pending (): number {
    return this.#open.size
  }

  /** The peer has not answered for a second or more. */
  get isSilent (): boolean {
    return this.#silence?.isOn === true
  }

  /** Contact with the peer; see contact.ts. */
  get lease (): Lease {
    return this.#contact.lease
  }

  /** See {@link Contact.provenLease}. */
  get provenLease (): Lease | undefined {
    return this.#contact.provenLease
  }

  /** {@link Clock.now} when the newest answered request was sent. */
  get contactAt (): number | undefined {
    return this.#contact.provenAt
  }

  /**
   * Asks for a value. When the receiver aborts, the request fails with that reason, and the peer is told that nobody
   * waits.
   */
  ask (request: ValueRequest): void {
    if (this.#isInVain(request)) {
      request.reject(silent(request.peer.toString()))
      return
    }
    let leftWith: Error | undefined
    let isSent = false
    request.receiver.whenAborted(reason => {
      if (isSent) this.#cancel(request, reason)
      else leftWith = reason
    })
    if (leftWith !== undefined) {
      // the receiver aborted before the request was sent
      request.leave(leftWith)
      request.reject(leftWith)
      return
    }
    isSent = true
    this.#send(request, MAX_PENDING_REQUESTS)
  }

  /** Whether the peer has been silent for longer than this request waits, so that its caller should go elsewhere. */
  #isInVain (request: Pick<OpenRequest, 'waits'>): boolean {
    const silence = this.#silence
    return silence?.isOn === true && (request.waits === 'briefly' || (request.waits === 'long' && silence.isLong))
  }

  /** Sends any request but a GET. */
  call<Q, A> (message: Message<Q, A>, question: Q): Promise<OrFailure<A>> {
    if (this.#isInVain(message)) return Promise.reject(silent(this.#contact.lease.peer))
    const instead = message.withinTags?.(question, this.maxTags)
    const call = new Call(instead === undefined ? message : { ...message, ...instead }, question)
    if (message.type === PING.type) this.#lastPing = call
    this.#send(
      call,
      message.isUrgent === true ? undefined : message.lane === 'requests' ? MAX_PENDING_REQUESTS : Infinity
    )
    return call.answer
  }

  /** Rejects everything pending and lets go of the stream. */
  close (err: Error): void {
    if (this.#closedWith !== undefined) return
    this.#closedWith = err
    this.#contact.end()
    this.#watch.stop()
    this.#silence?.stop()
    this.#reader.close()
    this.#outbox.close()
    this.#stream.abort(err)
    // before the rejections below: their callers ask again, and must not find this stream
    this.#onClose(err)
    const open = this.#open.all()
    this.#open.clear()
    for (const request of open) this.#reject(request, err)
  }

  /**
   * Sends a request. Rejects it where that fails.
   *
   * @param max - how many requests may be open; undefined = no limit applies, not even that on waiting bytes
   */
  #send (request: OpenRequest, max?: number): void {
    const now = this.#clock.now()
    const { size } = this.#open
    if (size > 0 && this.#contact.isLost(now)) this.close(lostTouch(size))
    this.#open.number(request)
    request.sentAt = now
    if (request !== this.#lastPing) this.#usedAt = now
    try {
      if (this.#closedWith !== undefined) throw this.#closedWith
      if (max !== undefined) this.#checkRoom(max)
      request.write(this.#outbox.frames)
    } catch (err) {
      this.#reject(request, err as Error)
      return
    }
    if (size === 0) {
      this.#watch.heard(now)
      this.#contact.begin(now)
    }
    this.#open.add(request)
    this.#outbox.flushSoon(this.#usual < 2 * MIN_HALF || request.isOneOfMany === true ? Infinity : this.#usual / 2)
    this.#watch.go()
    this.#silence?.go()
  }

  #reject (request: OpenRequest, err: Error): void {
    this.#observer?.unanswered(request.kind)
    request.reject(err)
  }

  #checkRoom (max: number): void {
    if (this.#open.size < max && this.#outbox.waiting <= MAX_OUTBOX_BYTES) return
    throw new OverloadedError(`${this.#open.size} requests and ${this.#outbox.waiting} bytes wait for one peer`)
  }

  #cancel (request: ValueRequest, reason: Error): void {
    if (this.#open.get(request.id) !== request) return
    request.leave(reason)
    this.#outbox.frames.bare(FrameType.cancel, request.id)
    this.#outbox.flushSoon()
  }

  #onMessage (): void {
    const now = this.#clock.now()
    this.#watch.heard(now)
    this.#usual = Math.max(this.#usual, this.#open.size)
    if (this.#open.size > 0 && this.#contact.isLost(now)) throw lostTouch(this.#open.size)
  }

  #onFrame (frame: Buffer): void {
    const id = idOf(frame)
    const request = this.#open.get(id)
    if (request === undefined) throw new ProtocolViolationError(`an answer to request ${id}, which is not open`)
    this.#contact.prove(request.sentAt)
    this.#observer?.answered(request.kind, typeOf(frame) === FrameType.failed, this.#clock.now() - request.sentAt)
    // settle before deleting: if the frame is not a valid answer, close() must still find the request and reject it
    request.settle(frame, this.#contact.lease)
    this.#open.delete(request)
    // an idle process should not wake for nothing. On a stream in use the timer stays, for the next request
    if (this.#open.size === 0 && request.sentAt - this.#usedAt >= IDLE_AFTER) this.#silence?.stop()
  }
}

function silent (peer: string): PeerUnreachableError {
  return new PeerUnreachableError(peer, 'it is silent')
}

function lostTouch (count: number): ConnectionLostError {
  return new ConnectionLostError(`lost touch with the peer for ${LEASE} ms with ${count} requests open`)
}

// A GET, from request to answer. It uses no promise, since every get of another member's key passes here.

const NOBODY: Receiver = { answered: () => {}, failed: () => {}, whenAborted: () => {} }

export interface ValueRequestInit {
  peer: PeerId
  group: string
  key: string
  ask: Ask
  receiver: Receiver
  /** Called the first time that the request loses its stream: it may be sent once more. */
  onLost: (request: ValueRequest, err: ConnectionLostError) => void
}

export class ValueRequest implements OpenRequest {
  id = 0
  sentAt = 0
  receiver: Receiver
  readonly peer: PeerId
  readonly #group: string
  readonly #key: string
  readonly #ask: Ask
  readonly #onLost: (request: ValueRequest, err: ConnectionLostError) => void
  /** Set only while requests are traced. */
  readonly #trace: RpcTrace | undefined
  #wasLost = false
  #isAnswered = false

  constructor ({ peer, group, key, ask, receiver, onLost }: ValueRequestInit) {
    this.receiver = receiver
    this.peer = peer
    this.#group = group
    this.#key = key
    this.#ask = ask
    this.#onLost = onLost
    if (!RPC.start.hasSubscribers) return
    this.#trace = { peer: peer.toString(), group, key, ask, carrier: {} }
    begin(RPC, this.#trace)
  }

  get kind (): string {
    if (isMoved(this.#ask)) return 'moved'
    return this.#ask === 'look' ? 'look' : 'get'
  }

  get isOneOfMany (): boolean {
    return this.receiver.isOneOfMany === true
  }

  /** See {@link Receiver.waits}. */
  get waits (): Receiver['waits'] {
    return this.receiver.waits
  }

  write (frames: FrameWriter): void {
    if (this.#trace === undefined) frames.get(this.id, this.#ask, this.#group, this.#key)
    else frames.traced(this.#trace.carrier, this.id, this.#ask, this.#group, this.#key)
  }

  settle (frame: Buffer, lease: Lease): void {
    const failure = failureIn(frame)
    const value = failure === undefined ? gotValue(frame, lease) : undefined
    this.#isAnswered = true
    if (failure !== undefined) {
      this.#fail(failure.toError(this.#group, this.#key, this.peer))
      return
    }
    if (this.#trace !== undefined) finish(RPC, this.#trace)
    this.receiver.answered(value)
  }

  /** The receiver stops waiting: it is told the reason, and not the answer that may still come. */
  leave (reason: Error): void {
    const { receiver } = this
    this.receiver = NOBODY
    receiver.failed(reason)
  }

  /**
   * A stream can be lost although its peer is well: when both sides dialled at once, libp2p closes one
   * of the two connections. So a request that was cut off is made once more.
   */
  reject (err: Error): void {
    if (this.#isAnswered) return
    if (this.#wasLost || this.receiver === NOBODY || !(err instanceof ConnectionLostError)) {
      this.#fail(err)
      return
    }
    this.#wasLost = true
    this.#onLost(this, err)
  }

  #fail (err: Error): void {
    if (this.#trace !== undefined) finish(RPC, this.#trace, err)
    this.receiver.failed(err)
  }
}

// A request that was sent and is not answered yet.
/** What was asked for, or why there is none. */
export type OrFailure<T> = T | RemoteFailure

export interface OpenRequest {
  readonly kind: string
  /** See {@link Receiver.isOneOfMany}. */
  readonly isOneOfMany?: boolean
  /** See {@link Receiver.waits}. */
  readonly waits?: Receiver['waits']
  /** Identifies the request on its stream. Assigned when the request is sent. */
  id: number
  /** {@link Clock.now} when it was written; it may have left later. */
  sentAt: number
  /** Writes the request, or throws, having written nothing. */
  write (frames: FrameWriter): void
  /**
   * @param lease - the lease under which the answer may be kept
   * @throws ProtocolViolationError when the frame is no answer to this request
   */
  settle (frame: Buffer, lease: Lease): void
  /** There will be no answer. Has no effect once there was one. */
  reject (err: Error): void
}

/** Any request but a GET: its answer is a promise. */
class Call<Q, A> implements OpenRequest {
  id = 0
  sentAt = 0
  readonly answer: Promise<OrFailure<A>>
  readonly reject: (err: Error) => void
  readonly #message: Message<Q, A>
  readonly #question: Q
  readonly #resolve: (answer: OrFailure<A>) => void

  constructor (message: Message<Q, A>, question: Q) {
    this.#message = message
    this.#question = question
    const { promise, resolve, reject } = Promise.withResolvers<OrFailure<A>>()
    this.answer = promise
    this.#resolve = resolve
    this.reject = reject
  }

  get kind (): string {
    return this.#message.name
  }

  get waits (): Receiver['waits'] {
    return this.#message.waits
  }

  write (frames: FrameWriter): void {
    writeFrame(frames, this.id, this.#message, this.#question)
  }

  settle (frame: Buffer, lease: Lease): void {
    const failure = failureIn(frame)
    if (failure !== undefined) {
      this.#resolve(failure)
      return
    }
    const answer = readFrame(this.#message.answer, frame)
    this.#message.answer.onLease?.(answer, lease)
    this.#resolve(answer)
  }
}

/** The failure that a frame reports, if any. */
function failureIn (frame: Buffer): RemoteFailure | undefined {
  if (typeOf(frame) !== FrameType.failed) return undefined
  const { status, message, details } = readFailure(frame)
  return new RemoteFailure(status, message, details)
}

/** The answer to a GET. Its bytes are a view of the frame. */
function gotValue (frame: Buffer, lease: Lease): Value | undefined {
  if (typeOf(frame) === FrameType.value) {
    const value = readValue(frame)
    value.lease = lease
    return value
  }
  expectType(frame, FrameType.miss)
  readBare(frame)
  return undefined
}

function expectType (frame: Buffer, expected: number): void {
  if (typeOf(frame) !== expected) {
    throw new ProtocolViolationError(`a frame of type ${typeOf(frame)} where an answer of type ${expected} belongs`)
  }
}

// Stores objects under increasing ids, in an array that is reused. Not a Map, for the reason given in
// store/slots.ts: with some hundred requests under way, a Map of them kept 800 bytes for each get until the next full
// collection, and a quarter of the time went into copying them.

const FIRST_SIZE = 64

export class Numbered<T extends { id: number }> {
  /** Indexed by the low bits of the id. The length is a power of two, and at most half of the places are taken. */
  #places = new Array<T | undefined>(FIRST_SIZE).fill(undefined)
  #size = 0
  #last = 0

  get size (): number {
    return this.#size
  }

  /** Gives a thing the next number whose place is free, from 1 to 2³²−1 and then from 0 on. */
  number (thing: T): void {
    const mask = this.#places.length - 1
    do {
      this.#last = (this.#last + 1) >>> 0
    } while (this.#places[this.#last & mask] !== undefined)
    thing.id = this.#last
  }

  /** Stores the thing that was numbered last. */
  add (thing: T): void {
    this.#places[thing.id & (this.#places.length - 1)] = thing
    if (++this.#size * 2 > this.#places.length) this.#grow()
  }

  get (id: number): T | undefined {
    const thing = this.#places[id & (this.#places.length - 1)]
    return thing?.id === id ? thing : undefined
  }

  delete (thing: T): void {
    if (this.get(thing.id) !== thing) return
    this.#places[thing.id & (this.#places.length - 1)] = undefined
    this.#size--
  }

  /** Returns a snapshot of all things. */
  all (): T[] {
    return this.#places.filter(thing => thing !== undefined)
  }

  clear (): void {
    this.#places.fill(undefined)
    this.#size = 0
  }

  #grow (): void {
    const before = this.#places
    this.#places = new Array<T | undefined>(before.length * 2).fill(undefined)
    for (const thing of before) if (thing !== undefined) this.#places[thing.id & (this.#places.length - 1)] = thing
  }
}
