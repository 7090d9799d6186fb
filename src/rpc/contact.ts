// Tracks the proven contact with the peer at the other end of a stream. Removals rely on it.
//
// The peer does not let a removal count as done before this node has confirmed it, or has not been
// heard for LEASE. An answer proves that the peer heard us after the request was sent, so until LEASE
// after that the peer tells us, and waits. The rules:
//
// 1. A request with no other one open begins contact anew when the lease has lapsed: with a new lease,
//    since a lapsed lease is never revived. The new lease is provisional: nothing is kept under it until an
//    answer comes and proves it.
// 2. When the lease has lapsed while requests are open, contact was lost, and their answers are worthless:
//      1. we ask for a key; 2. the peer sends the value, which is held up; 3. the key is removed, and the
//      peer, which has not heard us for LEASE, does not wait for us; 4. the value arrives.
//    So all open requests are sent again on a new stream. (An answer that comes after LEASE of silence, but
//    within the timeout, is such a case.)
// 3. While copies are held under the lease, or requests are open, a ping renews it in time.
// 4. The end of the stream is the end of the lease.

import { TimeoutError } from '@libp2p/interface'
import { Lease } from '../store/lease.js'
import { LEASE } from '../util/constants.js'
import type { Clock, Timer } from '../util/clock.js'

export class Contact {
  readonly #peer: string
  readonly #pingAfter: number
  #lease: Lease
  #provenAt: number | undefined
  /** Whether an answer has proven the current lease. */
  #isProven = false

  /** @param timeout - milliseconds that the peer may be silent with a request open */
  constructor (peer: string, timeout: number) {
    this.#peer = peer
    this.#pingAfter = Math.min(timeout, LEASE) / 2
    this.#lease = new Lease(peer, -Infinity)
  }

  /** The lease under which answers that arrive now may be kept. */
  get lease (): Lease {
    return this.#lease
  }

  /** The current lease, once an answer has proven contact. */
  get provenLease (): Lease | undefined {
    return this.#isProven ? this.#lease : undefined
  }

  /** When the newest answered request was sent. */
  get provenAt (): number | undefined {
    return this.#provenAt
  }

  /** A request is about to be sent with no other one open: rule 1. */
  begin (now: number): void {
    // an ageing lease that no copy needs is replaced: it could lapse before a slow answer comes
    const isOfUse = now < this.#lease.until && (now < this.#lease.neededUntil || this.#age(now) < this.#pingAfter)
    if (isOfUse) return
    this.#lease = new Lease(this.#peer, now + LEASE)
    this.#isProven = false
  }

  /** Whether the lease has lapsed. With requests open, rule 2 applies. */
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

  /** Rule 3. A ping is due at half time: it has to be answered before the lease ends. */
  isPingDue (now: number): boolean {
    return this.#age(now) >= this.#pingAfter
  }

  /** Rule 4. */
  end (): void {
    this.#lease.end()
  }

  /** Milliseconds since contact was last proven, or begun. */
  #age (now: number): number {
    return now - (this.#lease.until - LEASE)
  }
}

// Tells a slow load from a peer that is gone, and keeps up contact for as long as anybody holds copies of its values.
// One timer for all requests of a stream.
export interface WatchInit {
  clock: Clock
  /** Milliseconds that the peer may stay silent with a request open. */
  timeout: number
  contact: Contact
  /** How many requests are open. */
  open: () => number
  /** Whether a ping is among them. */
  isPinged: () => boolean
  ping: () => void
  onSilence: (err: TimeoutError) => void
  /** Called at each check. */
  onLook: () => void
}

export class SilenceWatch {
  readonly #init: WatchInit
  /** Milliseconds between two checks. */
  readonly #interval: number
  #quietSince = 0
  #timer: Timer | undefined
  /** When the timer is due. */
  #dueAt = 0

  constructor (init: WatchInit) {
    this.#init = init
    this.#interval = Math.min(init.timeout, LEASE) / 4
  }

  /** When the peer was last heard, or was sent a request while no other was open. */
  get quietSince (): number {
    return this.#quietSince
  }

  /** Restarts the silence: the peer was heard, or had nothing to answer until now. */
  heard (now: number): void {
    this.#quietSince = now
  }

  /** To be called after each request. The timer stops by itself when no request is open and no copy needs the lease. */
  go (): void {
    this.#timer ??= this.#next()
  }

  stop (): void {
    this.#init.clock.clearTimeout(this.#timer)
  }

  /**
   * The next check sees every new copy: a copy is stored in the tick of its answer, and the timer was already running
   * then.
   */
  readonly #look = (): void => {
    const { clock, contact, timeout, open, isPinged, ping, onSilence, onLook } = this.#init
    this.#timer = undefined
    onLook()
    const now = clock.now()
    const count = open()
    if (count === 0 && !contact.isNeeded(now)) return
    // this process stood still: the peer's answers may be in the buffers, to be read after this timer
    if (now - this.#dueAt > this.#interval) this.#quietSince = now
    const quiet = now - this.#quietSince
    if (count > 0 && quiet >= timeout) {
      onSilence(new TimeoutError(`the peer was silent for ${Math.round(quiet)} ms with ${count} requests open`))
      return
    }
    this.#timer = this.#next()
    // with the lease lapsed and a ping open, its answer, or the timeout, decides between a slow peer and one
    // that is gone. With no ping open, this process stood still: sending a ping detects that contact is lost.
    const isOfUse = !contact.isLost(now) || !isPinged()
    if (isOfUse && contact.isPingDue(now)) ping()
  }

  #next (): Timer {
    const { clock } = this.#init
    this.#dueAt = clock.now() + this.#interval
    return clock.setTimeout(this.#look, this.#interval)
  }
}

/**
 * Milliseconds between two checks of a peer with open requests. The first check that finds it quiet pings it; it counts
 * as silent if the next one finds no answer.
 */
const SILENCE_LOOK = 500
/**
 * The longest silence that a get waits out, in milliseconds, plus one check. The membership has usually decided by
 * then; it takes longer when several members vanish at once, because fewer can confirm.
 */
const LONG_SILENCE = 4_000

export interface SilenceInit extends Pick<WatchInit, 'clock' | 'open' | 'ping'> {
  watch: SilenceWatch
  /** Called when the peer falls silent, and again after LONG_SILENCE. */
  onSilence: () => void
}

/**
 * Detects within 1.5 s that a peer does not answer: long before it counts as gone, since it may only be busy. A get
 * that has waited for another silent peer does not wait for this one as well. The connection may also be at fault; see
 * passage.ts.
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

  /** The peer has been silent for LONG_SILENCE: gets with `waits: 'long'` go elsewhere too. */
  get isLong (): boolean {
    return this.isOn && this.#isLong
  }

  /** To be called after each request. The timer stops by itself when no request is open. */
  go (): void {
    this.#timer ??= this.#next()
  }

  stop (): void {
    this.#init.clock.clearTimeout(this.#timer)
    this.#timer = undefined
  }

  readonly #look = (): void => {
    const { clock, open, ping, watch, onSilence } = this.#init
    this.#timer = undefined
    if (open() === 0) return
    const now = clock.now()
    // if this process stood still, the answer may be waiting to be read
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
