// Delivers one notification to some peers. It retries, because a stream may just have broken.
//
// Each peer gets MAX_STANDSTILL, as connecting may take time; one that is frozen for longer resyncs before it answers
// anything. After that this node waits as long as the peer is in contact, INVALIDATION_TIMEOUT at most. Then it cuts
// the peer off, and waits for its lease to end, unless the peer is back and acknowledges before that.

import { ConnectionLostError } from '../base/errors.js'
import { INVALIDATION_TIMEOUT, MAX_STANDSTILL } from '../util/time-windows.js'
import type { Timer } from '../util/clock.js'
import type { Ports } from './ports.js'

/** Least milliseconds between the beginnings of two attempts to notify a peer. */
const RESEND_INTERVAL = 200

/** Sends the notification to one peer, and resolves with its acknowledgement. */
export type Send = (id: string) => Promise<unknown>

export class Delivery {
  readonly #ports: Ports
  readonly #send: Send
  readonly #leaseEnd: (id: string) => number
  readonly #startedAt: number
  /** The peers that have not acknowledged yet. Those that are cut off have the end of their lease. */
  readonly #pending = new Map<string, number | 'in contact'>()
  /** Those of them that may keep values. Nobody waits for the others. */
  readonly #awaited = new Set<string>()
  readonly #acknowledged = new Set<string>()
  readonly #done = Promise.withResolvers<ReadonlySet<string>>()
  #timer: Timer | undefined = undefined

  constructor (ports: Ports, send: Send, leaseEnd: (id: string) => number) {
    this.#ports = ports
    this.#send = send
    this.#leaseEnd = leaseEnd
    this.#startedAt = ports.clock.now()
  }

  /** @returns the peers that have acknowledged, keep no values, or are gone for certain */
  start (ids: Iterable<string>, sendFirst: Send): Promise<ReadonlySet<string>> {
    for (const id of ids) {
      if (this.#pending.has(id)) continue
      this.#pending.set(id, 'in contact')
      if (this.#ports.lacksLease(id)) this.#acknowledged.add(id)
      else this.#awaited.add(id)
      this.#attempt(id, sendFirst, this.#startedAt)
    }
    if (this.#pending.size > 0) this.#checkAfter(MAX_STANDSTILL)
    if (this.#awaited.size === 0) this.#done.resolve(this.#acknowledged)
    return this.#done.promise
  }

  #attempt (id: string, send: Send, now: number): void {
    send(id).then(() => { this.#end(id, true) }, (err: unknown) => { this.#onFailure(id, now, err) })
  }

  /** A dead peer counts as having acknowledged, but is tried first: it may have restarted since it was found dead. */
  #onFailure (id: string, sentAt: number, err: unknown): void {
    const { network, clock, log } = this.#ports
    if (!this.#pending.has(id)) return
    log('%s could not be notified of a removal - %e', id, err)
    // once the others have declared the peer dead, a firewall looks like its death, while its lease may still run
    if (this.#pending.get(id) === 'in contact') {
      // for the same reason, a quorum confirms the removal only when that peer's votes have expired
      if (network.peer(id).isGone) return this.#end(id, this.#ports.quorum === undefined)
      if (clock.now() + RESEND_INTERVAL >= this.#startedAt + MAX_STANDSTILL) {
        this.#cutOff(id)
        this.#checkAfter(0)
      }
    }
    const resend = (): void => { if (this.#pending.has(id)) this.#attempt(id, this.#send, clock.now()) }
    clock.setTimeout(resend, Math.max(0, sentAt + RESEND_INTERVAL - clock.now()))
  }

  #checkAfter (ms: number): void {
    const { clock } = this.#ports
    clock.clearTimeout(this.#timer)
    this.#timer = clock.setTimeout(() => { this.#check() }, ms)
  }

  /** Moves each peer on whose time is up, and sets the timer for the next one. */
  #check (): void {
    const now = this.#ports.clock.now()
    let next = Infinity
    for (const [id, state] of this.#pending) {
      const until = state === 'in contact' ? this.#patienceEnd(id) : state
      if (now < until) next = Math.min(next, until)
      else if (state === 'in contact') next = Math.min(next, this.#cutOff(id))
      else this.#end(id, false)
    }
    if (this.#pending.size > 0) this.#checkAfter(Math.max(0, Math.ceil(next - now)))
  }

  #patienceEnd (id: string): number {
    const contactEnd = Math.max(this.#leaseEnd(id), this.#ports.network.peer(id).lease?.until ?? -Infinity)
    return Math.min(this.#startedAt + INVALIDATION_TIMEOUT, Math.max(this.#startedAt + MAX_STANDSTILL, contactEnd))
  }

  /**
   * An answer on an old stream would renew the peer's lease. A newer stream has begun with a catch-up.
   * @returns the end of that lease
   */
  #cutOff (id: string): number {
    const { network, log } = this.#ports
    const leaseEnd = this.#leaseEnd(id)
    log('%s did not acknowledge a removal; waiting for its lease to end', id)
    this.#pending.set(id, leaseEnd)
    network.peer(id).avoid(new ConnectionLostError('a removal was not acknowledged'), this.#startedAt)
    return leaseEnd
  }

  #end (id: string, hasAcknowledged: boolean): void {
    if (!this.#pending.delete(id)) return
    if (hasAcknowledged) this.#acknowledged.add(id)
    if (this.#pending.size === 0) this.#ports.clock.clearTimeout(this.#timer)
    if (this.#awaited.delete(id) && this.#awaited.size === 0) this.#done.resolve(this.#acknowledged)
  }
}
