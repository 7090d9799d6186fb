// The contact with the peer at the other end of a stream, as far as it can be proven: what removals rely on.
//
// The peer does not let a removal count as done before this node has confirmed it, or has not been
// heard for LEASE. An answer proves that the peer heard us after the request was sent, so until LEASE
// after that the peer tells us, and waits. The rules:
//
// 1. A request with no other one open begins contact anew when the lease has lapsed: with a new lease,
//    since what has lapsed is never revived. It is provisional, nothing being kept under it before an
//    answer comes, and that proves it.
// 2. When the lease has lapsed while requests are open, touch was lost, and they are worthless:
//      1. we ask for a key; 2. the peer sends the value, which is held up; 3. the key is removed, and the
//      peer, which has not heard us for LEASE, does not wait for us; 4. the value arrives.
//    So all that is open is asked anew on a new stream. (An answer that comes after LEASE of silence, but
//    within the timeout, is such a case.)
// 3. While copies are held under the lease, or requests are open, a ping renews it in time.
// 4. The end of the stream is the end of the lease.

import { TimeoutError } from '@libp2p/interface'
import { Lease } from '../cache/lease.js'
import { LEASE } from '../constants.js'
import type { Clock, Timer } from '../clock.js'

export class Contact {
  readonly #peer: string
  readonly #pingAfter: number
  #lease: Lease
  #provenAt: number | undefined
  /** Of the present lease. */
  #isProven = false

  /** @param timeout - milliseconds that the peer may be silent with a request open */
  constructor (peer: string, timeout: number) {
    this.#peer = peer
    this.#pingAfter = Math.min(timeout, LEASE) / 2
    this.#lease = new Lease(peer, -Infinity)
  }

  /** The one under which what is answered now may be kept. */
  get lease (): Lease {
    return this.#lease
  }

  /** The same, once an answer has shown that there is contact. */
  get provenLease (): Lease | undefined {
    return this.#isProven ? this.#lease : undefined
  }

  /** When the newest request was sent that has been answered. */
  get provenAt (): number | undefined {
    return this.#provenAt
  }

  /** A request is about to be sent with no other one open: rule 1. */
  begin (now: number): void {
    // nothing is held under one that nobody needs; near its end it would lapse before a slow answer comes
    const isOfUse = now < this.#lease.until && (now < this.#lease.neededUntil || this.#age(now) < this.#pingAfter)
    if (isOfUse) return
    this.#lease = new Lease(this.#peer, now + LEASE)
    this.#isProven = false
  }

  /** With requests open: rule 2. */
  isLost (now: number): boolean {
    return now >= this.#lease.until
  }

  /** A request that was sent at `sentAt` has been answered. Only to be called while contact is not lost. */
  prove (sentAt: number): void {
    this.#isProven = true
    if (this.#provenAt === undefined || sentAt > this.#provenAt) this.#provenAt = sentAt
    this.#lease.until = Math.max(this.#lease.until, sentAt + LEASE)
  }

  /** Whether somebody holds copies that die without contact: rule 3. */
  isNeeded (now: number): boolean {
    return now < this.#lease.until && now < this.#lease.neededUntil
  }

  /** Rule 3. Twice as early as it must: the ping has to be answered before the lease ends. */
  isPingDue (now: number): boolean {
    return this.#age(now) >= this.#pingAfter
  }

  /** Rule 4. */
  end (): void {
    this.#lease.end()
  }

  /** Since contact was proven, or begun. */
  #age (now: number): number {
    return now - (this.#lease.until - LEASE)
  }
}

// Tells a slow load from a peer that is gone, and keeps up contact for as long as anybody holds copies of its values. One
// timer for all requests of a stream.
export interface WatchInit {
  clock: Clock
  /** Milliseconds that the peer may stay silent with a request open. */
  timeout: number
  contact: Contact
  /** Requests that are open. */
  open: () => number
  /** Whether a ping is among them. */
  isPinged: () => boolean
  ping: () => void
  onSilence: (err: TimeoutError) => void
  /** Now and then, while it watches. */
  onLook: () => void
}

export class SilenceWatch {
  readonly #init: WatchInit
  /** Between two looks. */
  readonly #interval: number
  #quietSince = 0
  #timer: Timer | undefined
  /** When it is due. */
  #dueAt = 0

  constructor (init: WatchInit) {
    this.#init = init
    this.#interval = Math.min(init.timeout, LEASE) / 4
  }

  /** When the peer was last heard, or asked something after having nothing to answer. */
  get quietSince (): number {
    return this.#quietSince
  }

  /** The peer was heard, or there was nothing that it could have answered before. */
  heard (now: number): void {
    this.#quietSince = now
  }

  /** To be called after each request. It ends by itself when none is open and no copy needs it. */
  go (): void {
    this.#timer ??= this.#next()
  }

  stop (): void {
    if (this.#timer !== undefined) this.#init.clock.clearTimeout(this.#timer)
  }

  /** A copy is stored in the tick of its answer, before which the timer was running, so the next look knows of it. */
  readonly #look = (): void => {
    const { clock, contact, timeout, open, isPinged, ping, onSilence, onLook } = this.#init
    this.#timer = undefined
    onLook()
    const now = clock.now()
    const count = open()
    if (count === 0 && !contact.isNeeded(now)) return
    // it was this process that stood still: the peer's answers are in the buffers, behind this timer
    if (now - this.#dueAt > this.#interval) this.#quietSince = now
    const quiet = now - this.#quietSince
    if (count > 0 && quiet >= timeout) {
      onSilence(new TimeoutError(`the peer was silent for ${Math.round(quiet)} ms with ${count} requests open`))
      return
    }
    this.#timer = this.#next()
    // with the lease lapsed and a ping open, its answer, or the timeout, decides between a slow peer and one
    // that is gone. With none open it was this process that stood still: sending one sees that touch is lost.
    const isOfUse = !contact.isLost(now) || !isPinged()
    if (isOfUse && contact.isPingDue(now)) ping()
  }

  #next (): Timer {
    const { clock } = this.#init
    this.#dueAt = clock.now() + this.#interval
    return clock.setTimeout(this.#look, this.#interval)
  }
}

/** Milliseconds between two looks whether a peer with requests open is heard. After the first one it is pinged, and it counts as silent where the next one finds no answer. */
const SILENCE_LOOK = 500
/** Milliseconds of silence that a get waits for at the most, and one look more. As a rule the membership has decided by then; it takes longer where several members vanish at once, for those that could confirm it. */
const LONG_SILENCE = 4_000

export interface SilenceInit extends Pick<WatchInit, 'clock' | 'open' | 'ping'> {
  watch: Pick<SilenceWatch, 'quietSince'>
  /** Told when the peer is silent, and again when it has been for long. */
  onSilence: () => void
}

/**
 * Tells within 1.5 s that a peer does not answer: long before it counts as gone, since it may only be busy. Who has waited for another silent peer does not
 * wait for this one as well; and it may be the connection that is of no use any more, see passage.ts.
 */
export class Silence {
  readonly #init: SilenceInit
  #timer: Timer | undefined
  #dueAt = 0
  #pingedAt = -Infinity
  #silentSince = -Infinity
  #isLong = false

  constructor (init: SilenceInit) {
    this.#init = init
  }

  /** The peer has not answered a ping, nor anything else since. */
  get isOn (): boolean {
    return this.#silentSince > this.#init.watch.quietSince
  }

  /** Nobody waits any longer for a value of the peer's. */
  get isLong (): boolean {
    return this.isOn && this.#isLong
  }

  /** To be called after each request. It ends by itself when none is open. */
  go (): void {
    this.#timer ??= this.#next()
  }

  stop (): void {
    if (this.#timer !== undefined) this.#init.clock.clearTimeout(this.#timer)
  }

  readonly #look = (): void => {
    const { clock, open, ping, watch, onSilence } = this.#init
    this.#timer = undefined
    if (open() === 0) return
    const now = clock.now()
    // where this process stood still, the answer may be waiting to be read
    const wasAsleep = now - this.#dueAt >= SILENCE_LOOK
    this.#timer = this.#next()
    const quiet = now - watch.quietSince
    if (quiet < SILENCE_LOOK) return
    if (this.isOn) {
      if (this.#isLong || quiet < LONG_SILENCE) return
      this.#isLong = true
      onSilence()
      return
    }
    if (wasAsleep || this.#pingedAt <= watch.quietSince) {
      this.#pingedAt = now
      ping()
      return
    }
    this.#silentSince = now
    this.#isLong = false
    onSilence()
  }

  #next (): Timer {
    const { clock } = this.#init
    this.#dueAt = clock.now() + SILENCE_LOOK
    return clock.setTimeout(this.#look, SILENCE_LOOK)
  }
}
