// Tells members of a removal, and waits until none of them can answer with what was removed.

import { pause, within } from '../util/clock.js'
import { INVALIDATION_TIMEOUT, LEASE, MAX_STANDSTILL } from '../util/constants.js'
import { ConnectionLostError } from '../api/errors.js'
import { hash32 } from '../cluster/ring/hash-ring.js'
import { forgetting } from '../rpc/messages/invalidation.js'
import type { Clock } from '../util/clock.js'
import type { Removal, Ticket } from '../rpc/wire/removal.js'
import type { Others } from '../rpc/port.js'
import type { Ring } from './ports.js'
import type { Logger } from '@libp2p/interface'

/** Milliseconds to wait before telling a member again after a failed attempt. */
const RETRY_PAUSE = 200

export interface AnnouncerInit {
  ring: Ring
  network: Others
  /** Whether a peer has announced that it keeps no values. */
  lacksLease?: (id: string) => boolean
  clock: Clock
  log: Logger
}

export class Announcer {
  readonly #init: AnnouncerInit
  #ringChangedAt = -Infinity
  /** The lost member, if its loss was the only cause of the last ring change. */
  #lost: string | undefined
  /** When the ring last changed for another reason. */
  #otherChangeAt = -Infinity

  constructor (init: AnnouncerInit) {
    this.#init = init
  }

  /** @param lost - the member that left, if nothing else has changed */
  onRingChange (lost?: string): void {
    if (lost === undefined || lost !== this.#lost) this.#otherChangeAt = this.#ringChangedAt
    this.#ringChangedAt = this.#init.clock.now()
    this.#lost = lost
  }

  /** Returns the peers to tell: the other members, and any other peer that may hold a copy of this node's values. */
  audience (except?: string): Set<string> {
    const { ring, network } = this.#init
    const audience = new Set([...ring.others(), ...network.holders().keys()])
    audience.delete(ring.self)
    if (except !== undefined) audience.delete(except)
    return audience
  }

  /**
   * Tells the peers of a removal. Resolves when each peer has confirmed, or cannot have a running lease any more.
   * A peer without a lease is notified like the others, but nobody waits for it.
   *
   * @returns the peers that have confirmed, have no lease, or are gone for certain
   */
  async tell (ids: Iterable<string>, ticket: Ticket, removal: Removal): Promise<string[]> {
    const told = [...ids]
    const haveConfirmed = await Promise.all(told.map(async id => {
      const confirmed = this.#tellOne(id, ticket, removal)
      return this.#init.lacksLease?.(id) === true || confirmed
    }))
    return told.filter((_id, i) => haveConfirmed[i])
  }

  async #tellOne (id: string, ticket: Ticket, removal: Removal): Promise<boolean> {
    const { network, clock, log } = this.#init
    const toldAt = clock.now()
    if (await this.#confirmation(id, ticket, removal)) return true
    // 1. The peer's lease is running; 2. the peer asks for something and gets an answer; 3. that contact would renew
    // the lease. So this node answers nothing more on the old streams; a new stream begins with a catch-up.
    const end = this.#leaseEnd(id)
    log('%s did not confirm a removal; waiting for its lease to end', id)
    network.peer(id).avoid(new ConnectionLostError('a removal was not confirmed'), toldAt)
    if (end > clock.now()) await pause(clock, end - clock.now())
    return false
  }

  /**
   * Tells a peer, and retries, because a stream may just have broken. A dead peer counts as having confirmed, but is
   * tried first: it may have restarted since it was found dead.
   */
  async #confirmation (id: string, ticket: Ticket, removal: Removal): Promise<boolean> {
    const { network, clock, log } = this.#init
    const start = clock.now()
    for (;;) {
      const told = network.peer(id).call(forgetting(removal), { ticket, removal }).then(() => true, (err: unknown) => {
        log('%s could not be told of a removal - %e', id, err)
        return false
      })
      const outcome = await this.#whileInTouch(id, start, told)
      if (outcome !== false) return outcome === true
      if (network.peer(id).isGone) return true
      if (clock.now() + RETRY_PAUSE >= start + MAX_STANDSTILL) return false
      await pause(clock, RETRY_PAUSE)
    }
  }

  /**
   * Waits for `told` as long as the member is in touch, INVALIDATION_TIMEOUT at most.
   * @returns undefined when the wait ends first
   */
  async #whileInTouch (id: string, start: number, told: Promise<boolean>): Promise<boolean | undefined> {
    const { network, clock } = this.#init
    for (;;) {
      const now = clock.now()
      // the member gets MAX_STANDSTILL, as connecting may take time; a member that is frozen for longer asks what it
      // missed before it answers anything
      const patience =
        now < start + MAX_STANDSTILL
          ? start + MAX_STANDSTILL
          : Math.max(this.#leaseEnd(id), network.peer(id).lease?.until ?? -Infinity)
      const left = Math.min(start + INVALIDATION_TIMEOUT, patience) - now
      if (left <= 0) return undefined
      const outcome = await within(clock, left, told, () => undefined)
      if (outcome !== undefined) return outcome
    }
  }

  /**
   * Returns when the member's copies expire by themselves, including copies that this node does not know of: 1. the
   * owner grants a lease; 2. the owner dies, and this node owns the key; 3. the holder, in touch with the dead owner
   * until then, is cut off from this node. Its copy lives for one lease after step 2. The lost owner itself holds no
   * such copies.
   */
  #leaseEnd (id: string): number {
    const changedAt = this.#lost === id ? this.#otherChangeAt : this.#ringChangedAt
    return Math.max(this.#init.network.holders().get(id) ?? -Infinity, changedAt + LEASE)
  }
}

/** Equal sets of members have the same digest. Different sets collide with a chance of 2⁻³². */
export function digestOf (ids: Iterable<string>): number {
  let sum = 0
  for (const id of ids) sum = (sum + hash32(id)) >>> 0
  return sum
}
