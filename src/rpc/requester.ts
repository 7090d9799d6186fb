// The asking end of a stream: many requests in flight, told apart by id.

import { MAX_OUTBOX_BYTES, MAX_PENDING_REQUESTS, MAX_SERVED_REQUESTS } from '../util/constants.js'
import { LEASE } from '../util/time-windows.js'
import { ConnectionLostError, OverloadedError, PeerUnreachableError } from '../base/errors.js'
import { Call } from './call.js'
import { Contact } from './contact.js'
import { FrameReader } from './wire/frame-reader.js'
import { FrameType, readFailure, type Failure } from './wire/frames.js'
import { PendingGet } from './pending-get.js'
import { INDEX_BITS, notOpen, type PendingRequest } from './pending-request.js'
import { Outbox } from './outbox.js'
import { PING } from './messages/cluster.js'
import { writeFrame, type Message } from './messages/message.js'
import { Watchdog, type Watched } from './watchdog.js'
import { onEnd } from './streams.js'
import type { Clock } from '../util/clock.js'
import type { Observer } from '../base/tracing.js'
import type { Stream, PeerId } from '@libp2p/interface'
import type { ByteBudget } from './wire/byte-budget.js'
import type { BytesOrList } from '../transport/fast-path.js'

/** What the asking ends of all streams of a node have in common. */
export interface RequesterSettings {
  clock: Clock
  /** Milliseconds that a peer may stay silent with a request open, and for which it is then not asked. */
  timeout: number
  observer?: Observer | undefined
  /** How error messages name a peer. @default by its id */
  nameOf?: (id: string) => string
  /** For large values that wait to be sent, and that are being received. @default one for each stream */
  outgoing?: ByteBudget
  incoming?: ByteBudget
}

interface RequesterInit {
  stream: Stream
  peer: PeerId
  /** The stream is of no use any more; everything pending is rejected right after this. */
  onClose: (err: Error) => void
  /** Called when the peer has not answered for about a second. @default silence is not checked */
  onSilence?: (() => void) | undefined
}

/** Milliseconds without any request but pings, after which a stream is idle. */
const IDLE_AFTER = 10_000
/** How many requests the ids can tell apart. Only this limits those that do not count as 'requests'. */
const MAX_SLOTS = 2 ** (32 - INDEX_BITS)

export class Requester implements Watched {
  readonly contact: Contact
  /** How many answers are outstanding, including those whose caller has left: their ids are taken until they come. */
  pending = 0
  /** {@link Clock.now} when the last bytes arrived. */
  answeredAt = -Infinity
  private readonly init: RequesterInit
  private readonly settings: RequesterSettings
  private readonly outbox: Outbox
  private readonly reader: FrameReader
  private readonly watchdog: Watchdog
  /** The open requests, by the high bits of their ids. Not a Map, whose deleted entries would burden the collector. */
  private readonly slots: Array<PendingRequest | undefined> = []
  private readonly freeSlots: number[] = []
  /**
   * GETs that wait until the peer has answered enough keys. It refuses keys beyond its quota, and refusing them
   * here would fail a burst of lists that are all in memory.
   */
  private readonly queue: PendingGet[] = []
  /** The requests that the present chunk has answers for. */
  private readonly answered: PendingRequest[] = []
  private lastPing: PendingRequest | undefined = undefined
  /** When the stream opened, or the last request but a ping was sent. */
  private usedAt: number
  private closedWith: Error | undefined = undefined

  constructor (init: RequesterInit, settings: RequesterSettings) {
    const { stream, peer } = this.init = init
    const { clock, timeout, outgoing, incoming } = this.settings = settings
    this.usedAt = clock.now()
    this.contact = new Contact(peer.toString(), timeout)
    this.watchdog = new Watchdog(this, clock, timeout)
    this.outbox = new Outbox(stream, this, outgoing, clock)
    this.reader = new FrameReader(incoming, (id, failure) => { this.onAnswer(id, failure) })
    onEnd(stream, err => { this.close(err) })
  }

  /** The peer has not answered for a second or more. */
  get isSilent (): boolean {
    return this.watchdog.isSilent
  }

  get isPinged (): boolean {
    return this.lastPing?.left === 1
  }

  /** Sends a request, now or when its keys fit, or rejects it. */
  send (request: PendingRequest): void {
    const { kind, left } = request
    if (this.watchdog.isOverdue(request.waits)) {
      request.reject(this.silent())
      return
    }
    const now = this.settings.clock.now()
    if (this.pending > 0 && this.contact.isLost(now)) this.close(lostContact(this.pending))
    const requests = this.slots.length - this.freeSlots.length + this.queue.length
    const { waiting } = this.outbox
    const isUrgent = kind.isUrgent === true
    const max = kind.quota === 'requests' && !isUrgent ? MAX_PENDING_REQUESTS : MAX_SLOTS
    if (this.closedWith !== undefined) this.reject(request, this.closedWith)
    else if (requests >= max || left > max || (waiting > MAX_OUTBOX_BYTES && !isUrgent)) {
      this.reject(request, new OverloadedError(`${requests} requests and ${waiting} bytes wait for one peer`))
    } else if (request instanceof PendingGet && (this.queue.length > 0 || !this.fits(request))) {
      this.queue.push(request)
    } else this.write(request, now)
  }

  private fits (request: PendingRequest | undefined): boolean {
    return request !== undefined && this.pending + request.left <= MAX_SERVED_REQUESTS
  }

  private write (request: PendingRequest, now: number): void {
    const { kind, left } = request
    // all its keys were cancelled while it waited
    if (left === 0) return
    const slot = this.freeSlots.at(-1) ?? this.slots.length
    request.id = slot * 2 ** INDEX_BITS
    request.sentAt = now
    try {
      request.write(this.outbox)
    } catch (err) {
      this.reject(request, err as Error)
      return
    }
    if (kind === PING) this.lastPing = request
    else this.usedAt = now
    if (this.pending === 0) {
      this.watchdog.quietSince = now
      this.contact.begin(now)
    }
    this.freeSlots.pop()
    this.slots[slot] = request
    this.pending += left
    this.watchdog.start(now, this.init.onSilence !== undefined)
    // writes and claims come from chains of promises of different lengths, and would each cost a system call
    if (!(request instanceof PendingGet)) this.outbox.flushSettled()
    // on a busy stream, other events of this round are likely to bring more gets
    else if (this.pending > left) this.outbox.flushAfterRound()
    else this.outbox.flushSoon()
  }

  /** Sends any request but a GET, on this stream only. */
  call<Question, Answer> (message: Message<Question, Answer>, question: Question): Promise<Answer> {
    const call = new Call(message, question)
    this.send(call)
    return call.answer
  }

  /** Sends a message that has no answer. */
  post<Question> (message: Message<Question, void>, question: Question): void {
    writeFrame(this.outbox.frames, 0, message, question)
    this.outbox.flushSettled()
  }

  ping (): void {
    // a ping fails when the stream does, and the other requests get the same error
    this.call(PING, undefined).catch(() => {})
  }

  /** Rejects everything pending and lets go of the stream. */
  close (err: Error): void {
    if (this.closedWith !== undefined) return
    this.closedWith = err
    this.contact.end()
    this.watchdog.stop()
    this.reader.close()
    this.outbox.frames.long.dropAll()
    this.init.stream.abort(err)
    // before the rejections below: their callers ask again, and must not find this stream
    this.init.onClose(err)
    this.pending = this.freeSlots.length = 0
    // writes that are sent again must keep their order
    const open = this.slots.splice(0).filter(request => request !== undefined).sort((a, b) => a.sentAt - b.sentAt)
    for (const request of [...open, ...this.queue.splice(0)]) {
      if (request.left > 0) this.reject(request, err)
    }
  }

  onSilence (): void {
    for (const request of [...this.slots, ...this.queue]) {
      if (request !== undefined && this.watchdog.isOverdue(request.waits)) request.fail(this.silent())
    }
    this.init.onSilence?.()
  }

  private silent (): PeerUnreachableError {
    return new PeerUnreachableError(this.init.peer.toString(), 'it is silent')
  }

  private reject (request: PendingRequest, err: Error): void {
    this.settings.observer?.unanswered(request.kind.name)
    request.reject(err)
  }

  readonly onData = (data: BytesOrList): void => {
    const now = this.watchdog.quietSince = this.settings.clock.now()
    const reader = this.reader
    this.answeredAt = now
    try {
      if (this.pending > 0 && this.contact.isLost(now)) throw lostContact(this.pending)
      reader.add(data)
      for (let frame = reader.next(); frame !== undefined; frame = reader.next()) {
        const answer = frame[0] === FrameType.failed
          ? { ...readFailure(frame), displayName: this.settings.nameOf?.(this.init.peer.toString()) }
          : frame
        this.onAnswer(frame.readUInt32BE(1), answer)
      }
    } catch (err) {
      this.close(err as Error)
    }
    for (const request of this.answered.splice(0)) request.flush()
    while (this.fits(this.queue[0])) this.write(this.queue.shift() as PendingGet, now)
  }

  private onAnswer (id: number, answer: Buffer | Failure): void {
    const slot = id >>> INDEX_BITS
    const request = this.slots[slot]
    if (request === undefined) throw notOpen(id)
    if (request !== this.answered.at(-1)) {
      this.answered.push(request)
      this.contact.prove(request.sentAt)
    }
    // settle before freeing the slot: if the frame is no valid answer, close() must still find the request
    request.settle(id - request.id, answer, this.contact.lease, this.init.peer)
    if (this.closedWith !== undefined) return
    this.pending--
    if (request.left > 0) return
    this.slots[slot] = undefined
    this.freeSlots.push(slot)
    this.settings.observer?.answered(request.kind.name, request.hasFailed, this.watchdog.quietSince - request.sentAt)
    // an idle process should not wake for nothing. On a stream in use the timer stays, for the next request
    if (this.pending === 0 && request.sentAt - this.usedAt >= IDLE_AFTER) this.watchdog.rest()
  }
}

function lostContact (count: number): ConnectionLostError {
  return new ConnectionLostError(`lost contact with the peer for ${LEASE} ms with ${count} requests open`)
}
