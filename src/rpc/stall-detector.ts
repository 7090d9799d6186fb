// Detects that a peer has stalled while somebody waits for it, so that the wait can be hedged. A peer that is merely
// loading answers pings, and a stalled one answers nothing. Unlike watchdog.ts, this fails no request, and it also
// covers the time in which a stream is being opened.

import { DEFAULT_HEDGE } from '../util/constants.js'
import { rightAfter, whenSettled, type Clock, type Timer } from '../util/clock.js'

/** Checks within the delay of a wait. The first that finds the peer quiet pings it, the second the sample. */
const CHECKS = 5
/** Milliseconds by which a timer may be late in a healthy process. */
const TIMER_SLACK = 10

interface WatchedPeer {
  /** {@link Clock.now} when the peer last sent any part of an answer. */
  answeredAt: () => number
  ping: () => Promise<unknown>
  /** The detectors of some other members that own keys. They show whether only this peer is slow. */
  sample: () => StallDetector[]
}

interface Wait {
  readonly since: number
  readonly delay: number
  readonly onStall: () => void
}

export class StallDetector {
  private readonly peer: WatchedPeer
  private readonly clock: Clock
  private readonly waits: Wait[] = []
  /** Milliseconds for which the peer had been silent at the last check, while the rest of the cluster was healthy. */
  private silence = 0
  /** Silence before this time does not count. */
  private countsFrom = 0
  /** When the open ping was sent, if there is one. */
  private pingedAt: number | undefined = undefined
  /** The next check. Checks go on while somebody waits or a ping is open, so later waits know of a stall at once. */
  private next: { readonly timer: Timer, readonly at: number, interval: number } | undefined = undefined

  constructor (peer: WatchedPeer, clock: Clock) {
    this.peer = peer
    this.clock = clock
  }

  /**
   * Calls `onStall` once, when the peer has been silent for `delay` milliseconds.
   * @returns a function that ends the wait. A call that is due in this tick still happens
   */
  watch (delay: number, onStall: () => void): () => void {
    const now = this.clock.now()
    const wait: Wait = { since: now, delay, onStall }
    const interval = Math.ceil(delay / CHECKS)
    if (this.next !== undefined && interval < this.next.interval) {
      // the slower checks of another group ping too late for this wait, and a peer that is loading is quiet until then
      this.next.interval = interval
      this.countsFrom = Math.max(this.countsFrom, (this.pingedAt ?? now) - interval)
    }
    if (this.silentFor(now) >= delay) rightAfter(onStall)
    else this.waits.push(wait)
    if (this.next === undefined || now + interval < this.next.at) this.schedule(now, interval)
    return () => {
      const index = this.waits.indexOf(wait)
      if (index >= 0) this.waits.splice(index, 1)
    }
  }

  /**
   * Milliseconds for which the peer is known to have been silent. The count restarts if this process's event loop is
   * late, because the peer's answers may then be waiting to be read.
   */
  silentFor (now: number): number {
    const next = this.next
    if (next === undefined || this.isIdle || now - next.at > Math.max(next.interval, TIMER_SLACK)) {
      this.countsFrom = now
    }
    this.silence = Math.min(this.silence, now - this.countsFrom, now - this.peer.answeredAt())
    return this.silence
  }

  private get isIdle (): boolean {
    return this.waits.length === 0 && this.pingedAt === undefined
  }

  private schedule (now: number, interval: number): void {
    this.clock.clearTimeout(this.next?.timer)
    const timer = this.clock.setTimeout(() => { this.check() }, interval)
    this.next = { timer, at: now + interval, interval }
  }

  private check (): void {
    if (this.isIdle) this.next = undefined
    if (this.next === undefined) return
    const { interval } = this.next
    const now = this.clock.now()
    const sample = now - this.peer.answeredAt() < interval ? [] : this.peer.sample()
    const silent = sample.filter(other => now - (other.pingedAt ?? now) >= 2 * interval)
    // If most members are slow, their machines are saturated, and hedging would pass the load on to the source. In this
    // majority, the silent peer and this process cancel each other out.
    if (silent.length > sample.length / 2) this.countsFrom = now
    this.silence += interval
    const quietChecks = Math.floor(this.silentFor(now) / interval)
    this.schedule(now, interval)
    if (quietChecks === 0) return
    this.ping(now)
    if (quietChecks === 2) for (const other of sample) other.ping(now)
    for (const wait of this.waits.splice(0)) {
      // a load that has been running for a while is not repeated because of a shorter pause, as for garbage collection
      const loadedFor = Math.min(this.peer.answeredAt() - wait.since, DEFAULT_HEDGE)
      if (this.silence >= Math.max(wait.delay, loadedFor)) rightAfter(wait.onStall)
      else this.waits.push(wait)
    }
  }

  private ping (now: number): void {
    if (this.pingedAt !== undefined) return
    this.pingedAt = now
    whenSettled(this.peer.ping(), () => { this.pingedAt = undefined })
  }
}
