// The one check on a value that comes from another member's memory: the sender must have heard of each of its removals
// that this member knows of. A member applies a removal when it hears of it, so what it holds afterwards is newer.
// Removals that this member hears of later reach the value like any other.
//
// A removal may overtake a value:
// 1. A sends a value.
// 2. The key is removed, and B is notified.
// 3. The value arrives at B, which refuses it.
//
// Or it may reach the sender last:
// 1. B acknowledges a removal.
// 2. B becomes the key's owner.
// 3. A has not been notified yet, and sends the value. B refuses it.
//
// Each PULL names the removals that the sender has not confirmed yet, and the answer says which of them it lacks. Those
// are in doubt, and so are all that this member has heard of since it asked. Usually none is, and no value needs a
// look.

import { getOrInsert } from '../util/limits.js'
import { MISSED_MARGIN, TAKE_OVER_WINDOW } from '../util/time-windows.js'
import type { RemovalLog } from '../invalidation/removal-log.js'
import type { Ticket } from '../rpc/wire/removal.js'
import type { Clock } from '../util/clock.js'

/** @param movedAt - when the sender stopped owning the value, at the earliest */
export type IsCurrent = (value: { readonly key: string, readonly tags: readonly string[] }, movedAt: number) => boolean

/**
 * What was unconfirmed at the moment when values were requested. Requests share the map: under steady writes it has
 * thousands of tickets until the first answer, and every get after a change of the ring makes a request.
 */
export interface Request { readonly unconfirmed: ReadonlyMap<Ticket, number>, readonly position: number }

/** Checks the values of one sender. */
export class RemovalCheck {
  readonly #log: RemovalLog
  readonly #clock: Clock
  /** The sender has caught up with this member on the removals before it joined, and they are not compared. */
  readonly #joinedAt: number
  /** When each unconfirmed removal was copied from the log, the oldest first. */
  #unconfirmed = new Map<Ticket, number>()
  #position = 0

  constructor (log: RemovalLog, clock: Clock) {
    this.#log = log
    this.#clock = clock
    this.#joinedAt = clock.now()
  }

  /** Call this right before values are requested. */
  begin (): Request {
    const now = this.#clock.now()
    const since = this.#since()
    const unconfirmed = this.#unconfirmed
    for (const [ticket, at] of unconfirmed) {
      if (at >= since) break
      unconfirmed.delete(ticket)
    }
    for (const ticket of this.#log.ticketsSince(since, this.#position)) unconfirmed.set(ticket, now)
    this.#position = this.#log.position
    return { unconfirmed, position: this.#position }
  }

  /** Records the sender's answer, for later requests only. @returns the `tickets` that it has heard of */
  confirm (tickets: readonly Ticket[], unheard: readonly Ticket[]): Ticket[] {
    const heard = new Set(tickets)
    for (const ticket of unheard) heard.delete(ticket)
    this.#unconfirmed = new Map([...this.#unconfirmed].filter(([ticket]) => !heard.has(ticket)))
    return [...heard]
  }

  /**
   * Returns the check for the values of an answer. It is valid only in this tick.
   *
   * @param heard - further removals that the sender had heard of when it read the values
   * @returns undefined = all values are current
   */
  of ({ unconfirmed, position }: Request, group: string, heard?: readonly Ticket[]): IsCurrent | undefined {
    const later = new Set(this.#log.ticketsSince(this.#since(), position))
    const named = new Set(heard)
    const has = (ticket: Ticket): boolean => named.has(ticket) || !(later.has(ticket) || unconfirmed.has(ticket))
    if (unconfirmed.size <= named.size && [...later, ...unconfirmed.keys()].every(has) && this.isPossible()) {
      return undefined
    }
    // there may be thousands of forgotten removals, and few different times
    const isPossibleAt = new Map<number, boolean>()
    return ({ key, tags }, movedAt) => {
      const since = this.#since(movedAt)
      return getOrInsert(isPossibleAt, movedAt, () => this.#log.areForgottenOlder(since, has)) &&
        this.#log.isCurrent(group, key, tags, since, has)
    }
  }

  /** False if this member has missed removals that nobody could report, or its log has overflowed: no value passes. */
  isPossible (movedAt?: number): boolean {
    return this.#log.isCompleteSince(this.#since(movedAt))
  }

  /**
   * How far back removals are compared. Older ones need no check: a value waits no longer than TAKE_OVER_WINDOW for its
   * new owner, and a member that is notified of a removal notifies the key's owner within MISSED_MARGIN, or ends their
   * streams. The owner then catches up before it answers again.
   */
  #since (movedAt = -Infinity): number {
    return Math.max(movedAt, this.#joinedAt, this.#clock.now() - TAKE_OVER_WINDOW) - MISSED_MARGIN
  }
}
