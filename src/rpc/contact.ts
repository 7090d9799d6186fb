// Tracks the proven contact with the peer at the other end of a stream. Removals rely on it.
//
// The peer does not let a removal count as done before this node has acknowledged it, or has not been
// heard for LEASE. An answer proves that the peer heard us after the request was sent, so until LEASE
// after that the peer notifies us, and waits. The rules:
//
// 1. A request with no other one open begins contact again when the lease has lapsed: with a new lease,
//    since a lapsed lease is never revived. The new lease is provisional: nothing is kept under it until an
//    answer comes and proves it.
// 2. When the lease has lapsed while requests are open, contact was lost, and their answers are worthless:
//      1. This node asks for a key.
//      2. The peer sends the value, which is held up.
//      3. The key is removed. The peer has not heard this node for LEASE, and does not wait for it.
//      4. The removed value arrives.
//    So all open requests are sent again on a new stream. (An answer that comes after LEASE of silence, but
//    within the timeout, is such a case.)
// 3. While copies are held under the lease, or requests are open, a ping renews it in time.
// 4. The end of the stream is the end of the lease.

import { Lease } from '../store/lease.js'
import { LEASE } from '../util/time-windows.js'

export class Contact {
  /** The lease under which answers that arrive now may be kept. */
  lease: Lease
  /** {@link Clock.now} when the newest answered request was sent. */
  provenAt: number | undefined = undefined
  private readonly peer: string
  private readonly pingAfter: number
  /** Whether an answer has proven the current lease. */
  private isProven = false

  /** @param timeout - milliseconds that the peer may be silent with a request open */
  constructor (peer: string, timeout: number) {
    this.peer = peer
    this.pingAfter = Math.min(timeout, LEASE) / 2
    this.lease = new Lease(peer, -Infinity)
  }

  /** The current lease, once an answer has proven contact. */
  get provenLease (): Lease | undefined {
    return this.isProven ? this.lease : undefined
  }

  /** A request is about to be sent with no other one open: rule 1. */
  begin (now: number): void {
    // an ageing lease that no copy needs is replaced: it could lapse before a slow answer comes
    const isOfUse = now < this.lease.until && (now < this.lease.neededUntil || this.age(now) < this.pingAfter)
    if (isOfUse) return
    this.lease = new Lease(this.peer, now + LEASE)
    this.isProven = false
  }

  /** Whether the lease has lapsed. With requests open, rule 2 applies. */
  isLost (now: number): boolean {
    return now >= this.lease.until
  }

  /** A request that was sent at `sentAt` has been answered. Only to be called while contact is not lost. */
  prove (sentAt: number): void {
    this.isProven = true
    if (this.provenAt === undefined || sentAt > this.provenAt) this.provenAt = sentAt
    this.lease.until = Math.max(this.lease.until, sentAt + LEASE)
  }

  /** Whether somebody holds copies that die without contact: rule 3. */
  isNeeded (now: number): boolean {
    return now < this.lease.until && now < this.lease.neededUntil
  }

  /** Rule 3. A ping is due at half time: it has to be answered before the lease ends. */
  isPingDue (now: number): boolean {
    return this.age(now) >= this.pingAfter
  }

  /** Rule 4. */
  end (): void {
    this.lease.end()
  }

  /** Milliseconds since contact was last proven, or begun. */
  private age (now: number): number {
    return now - (this.lease.until - LEASE)
  }
}
