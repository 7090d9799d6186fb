// A member keeps a guest, a value that another member owns, under a lease. The lease says until when the value may be
// served, and what happens to it when its key gets another owner. A value without a lease is this member's own.
//
//   Lease         hot copies, and values loaded in the owner's place: need contact with the owner
//   HandedLease   such copies, after the key got another owner: need contact with both owners
//   StandInLease  loaded because the owner is dead
//   MovedLease    this member's own until the ring changed: waits for its new owner
//   Bond          second copies, for when their owner dies

import { LEASE, STAND_IN_TTL } from '../util/constants.js'

/**
 * What happens to a value when the ring changes: it is kept under the given lease, becomes this member's own, or is
 * dropped.
 */
export type Fate = Lease | 'own' | 'gone'

/**
 * A lease lasts while this member is in contact with one other member. That member does not finish a removal until
 * each holder has confirmed it or its lease has ended. So a copy under a running lease has not
 * been removed. Each copy points to its lease, and a get compares one number.
 */
export class Lease {
  /** The peer id of the member. */
  readonly peer: string
  /** {@link Clock.now} when this contact began. */
  readonly since: number
  /** {@link Clock.now} at which the lease ends. Only a running lease is extended: a lapsed one stays lapsed. */
  until: number
  /** Copies depend on this lease until then, so pings keep the contact alive. */
  neededUntil = 0
  /** The value of `until` before `end()` was called. */
  #promisedUntil = -Infinity

  constructor (peer: string, until: number) {
    this.peer = peer
    this.until = until
    this.since = until - LEASE
  }

  isRunning (now: number): boolean {
    return now < this.until
  }

  /** Whether values under this lease may be served. */
  allowsServing (now: number): boolean {
    return now < this.until
  }

  /** @param until - keep the contact alive until this time */
  need (until: number): void {
    if (until > this.neededUntil) this.neededUntil = until
  }

  /**
   * Until this {@link Clock.now}, the peer finishes no removal without this member's confirmation, even if the contact
   * ended earlier.
   */
  get toldUntil (): number {
    return Math.max(this.until, this.#promisedUntil)
  }

  /** This member has certainly heard of the peer's removals up to this {@link Clock.now}. */
  get knownUntil (): number {
    return this.toldUntil - LEASE
  }

  /** Ends it at once: copies under it are not served any more. */
  end (): void {
    this.#promisedUntil = this.toldUntil
    this.until = -Infinity
  }

  /** Decides the fate of this lease's values whose keys `owner` owns now. Call at every change of the ring. */
  fate (owner: string | undefined, ring: NewRing, now: number): Fate {
    return owner === this.peer ? this : HandedLease.to(owner, this, ring, now) ?? 'gone'
  }
}

/**
 * Lease of values that were loaded because their owner is dead. Nothing renews it. If this member inherits the key, it
 * keeps the value: nobody else can have removed it.
 */
export class StandInLease extends Lease {
  constructor (owner: string, now: number) {
    super(owner, now + STAND_IN_TTL)
  }

  override fate (owner: string | undefined, ring: NewRing, now: number): Fate {
    if (!this.isRunning(now)) return 'gone'
    return owner === this.peer ? this : owner === ring.self ? 'own' : 'gone'
  }
}

/**
 * An owner that cannot tell a member of a removal waits for one lease, counted from the last change of its ring. Half
 * of that is allowed for news of the change to travel. So a contact that begins within this time begins before the
 * owner can have finished a removal without telling this member.
 */
const UNHEARD = LEASE / 2

/**
 * Milliseconds after a change of the ring for which values are served while this member waits for their new owner's
 * first answer. A process that has just started takes a tenth of a second to answer, and every `getMany` would wait for
 * it. To the other members this is as if news of the change had come that much later; see {@link UNHEARD}.
 */
export const CONTACT_EXPECTED = 500

/** This member's contact with a key's new owner, after a change of the ring. */
class NewOwnerContact {
  readonly #owner: string
  readonly #changedAt: number
  readonly #ring: NewRing
  /** Set if the contact began within `UNHEARD` of the change. */
  lease: Lease | undefined

  constructor (owner: string, ring: NewRing, now: number) {
    this.#owner = owner
    this.#changedAt = now
    this.#ring = ring
  }

  isRunning (now: number): boolean {
    if (this.lease === undefined && now - this.#changedAt <= UNHEARD) this.lease = this.#ring.lease(this.#owner)
    return this.lease?.isRunning(now) === true
  }

  isRunningOrExpected (now: number): boolean {
    return (
      this.isRunning(now) ||
      (this.lease === undefined && now - this.#changedAt < CONTACT_EXPECTED && this.#ring.isSought(this.#owner))
    )
  }
}

/**
 * Lease of values that this member owned until the ring changed. They wait for their new owner. Meanwhile they may be
 * served like copies, if contact with the new owner has lasted since the change, so that this member cannot have missed
 * a removal.
 */
export class MovedLease extends Lease {
  readonly #changedAt: number
  readonly #contact: NewOwnerContact
  readonly #wereOwn: boolean

  /**
   * @param owner - undefined = nobody owns them
   * @param wereOwn - this member owned the values until now. Others are not served before contact: 1. this member is
   * cut off from their last owner; 2. the key moves on; 3. that owner has waited out its lease, and finishes a removal
   */
  constructor (owner: string | undefined, ring: NewRing, now: number, wereOwn = false) {
    super(owner ?? NOBODY, -Infinity)
    this.#wereOwn = wereOwn
    this.#changedAt = now
    this.#contact = new NewOwnerContact(this.peer, ring, now)
  }

  override get knownUntil (): number {
    return this.#changedAt
  }

  override isRunning (now: number): boolean {
    return this.peer !== NOBODY && this.#contact.isRunning(now)
  }

  /** Whether contact with the new owner has ended, or did not begin in time. No later contact counts. */
  isBroken (now: number): boolean {
    return !this.isRunning(now) && (this.#contact.lease !== undefined || now - this.#changedAt > UNHEARD)
  }

  override allowsServing (now: number): boolean {
    return this.#wereOwn && this.peer !== NOBODY ? this.#contact.isRunningOrExpected(now) : this.isRunning(now)
  }

  /**
   * If a key returns to this member, it keeps the value only if it was told of all removals meanwhile: another member
   * may have loaded and removed it. The value is also dropped if the last owner may have removed it unnoticed: 1. B
   * owns the key; 2. it is removed, and B cannot tell this member; 3. C owns it, and would take the old value over from
   * here. If B has died, as one of many on a machine, the other members know what it removed, and the value stays
   * unless they report its removal.
   */
  override fate (owner: string | undefined, ring: NewRing, now: number): Fate {
    if ((owner ?? NOBODY) === this.peer) return this
    const isHeard = this.isRunning(now)
    const isCurrent = isHeard || (owner !== ring.self && (this.peer === NOBODY || now - this.#changedAt <= UNHEARD))
    const isTold = isCurrent || (this.peer !== NOBODY && ring.hasLeft(this.peer) && ring.isTold(this.#changedAt))
    if (isTold === undefined) return this
    if (!isTold) return 'gone'
    return owner === ring.self ? 'own' : new MovedLease(owner, ring, now)
  }
}

const NOBODY = ''

/**
 * Lease of the second copies of one owner's values. It spans successive contacts with the owner. Before a new contact
 * counts, this member asks the owner what was removed since the previous one. A bond never allows serving: a get takes
 * a second copy only when it cannot ask the owner, and goes by `toldUntil` (read/second-copies.ts).
 */
export class Bond extends Lease {
  under: Lease
  /**
   * Set once the owner is gone: true = the other members have reported all its removals; false = the copies cannot be
   * trusted; undefined = not known yet.
   */
  isSafe: boolean | undefined

  constructor (under: Lease) {
    super(under.peer, -Infinity)
    this.under = under
  }

  override get toldUntil (): number {
    return this.isSafe === true ? Infinity : this.under.toldUntil
  }

  /**
   * When the owner loses a key, the second copy becomes this member's own, whoever owns the key now, as if this member
   * had owned it for a moment. If another member owns it, the value then waits under a MovedLease. The new owner
   * normally gets the value from the former owner, unless that one dies first.
   */
  override fate (owner: string | undefined, ring: NewRing, now: number): Fate {
    if (owner === this.peer) return this
    if (now < this.toldUntil) return 'own'
    // keep the copies while the other members are asked for the owner's removals
    return this.isSafe === undefined && !ring.members.includes(this.peer) ? this : 'gone'
  }
}

/** The ring after a change, and this member's contacts with the others. */
export interface NewRing {
  readonly self: string
  /** Peer ids. */
  readonly members: readonly string[]
  /** @param place - a position on the ring: the hash32 of a key */
  readonly ownerAt: (place: number) => string | undefined
  /**
   * Maps a member to the one member that now owns all keys it has owned since the last reassignment. Missing = its keys
   * may have gone to several.
   */
  readonly heirs: ReadonlyMap<string, string>
  /** This member's present lease from another member, if any. */
  lease (id: string): Lease | undefined
  /** Whether this member is trying to get in contact with another one, and has neither an answer nor a failure yet. */
  isSought (id: string): boolean
  /** Whether a process has left the cluster or died. False for one that the user removed, which may still run. */
  hasLeft (id: string): boolean
  /** Whether the other members have reported all removals since a time; undefined = they are yet to be asked. */
  isTold (since: number): boolean | undefined
}

/** Limit on a key's former owners that may still remove it. Beyond it, the key's copies are dropped. */
const MAX_EARLIER = 4

/**
 * Lease of copies whose keys got another owner. Two members can remove them now: the new owner, and the former one,
 * which may not have heard of the change. So this member needs contact with both, or with the new owner alone once the
 * former one has left.
 *
 * This also holds for an owner that was killed, although contact with it ends before the ring changes: 1. the owner
 * dies; 2. it is off the ring while it would still have had to wait for this member, so it has finished no removal
 * unnoticed; 3. the new owner, which this member is in contact with by then, tells it of later removals. Otherwise all
 * members would fetch all their hot keys of that owner again at once.
 */
class HandedLease extends Lease {
  readonly #ring: NewRing
  readonly #present: NewOwnerContact
  #earlier: readonly Lease[]

  /**
   * @param earlier - the copies' lease until now
   * @returns undefined if this member could miss a removal of the copies
   */
  static to (owner: string | undefined, earlier: Lease, ring: NewRing, now: number): Lease | undefined {
    if (owner === undefined) return undefined
    const before = earlier instanceof HandedLease ? earlier.#all : [earlier]
    const isOrphan = !earlier.isRunning(now)
    // a copy says neither how old its value is nor how long the owner would have kept it, so the new owner loads its
    // own
    if (
      isOrphan &&
      (owner === ring.self ||
        ring.lease(owner)?.isRunning(now) !== true ||
        !HandedLease.#outlives(earlier, before, ring, now))
    ) { return undefined }
    const lease = new HandedLease(owner, isOrphan ? before.filter(lease => lease.isRunning(now)) : before, ring, now)
    if (lease.#earlier.length > MAX_EARLIER) return undefined
    lease.need(earlier.neededUntil)
    return lease
  }

  /**
   * Whether the only broken contact is with the owner, which left before it could finish a removal unnoticed.
   * @param all - contacts with the members that may have removed the copies
   */
  static #outlives (earlier: Lease, all: readonly Lease[], ring: NewRing, now: number): boolean {
    const isInTime = (lease: Lease): boolean => lease.peer === earlier.peer && now < lease.toldUntil
    return (
      ring.hasLeft(earlier.peer) && all.some(isInTime) && all.every(lease => isInTime(lease) || lease.isRunning(now))
    )
  }

  private constructor (owner: string, earlier: readonly Lease[], ring: NewRing, now: number) {
    super(owner, -Infinity)
    this.#present = new NewOwnerContact(owner, ring, now)
    this.#earlier = earlier
    this.#ring = ring
    if (owner !== ring.self) this.#present.isRunning(now)
  }

  /** The contacts with all members that may remove the values. */
  get #all (): readonly Lease[] {
    return this.#present.lease === undefined ? this.#earlier : [this.#present.lease, ...this.#earlier]
  }

  override isRunning (now: number): boolean {
    return (this.peer === this.#ring.self || this.#present.isRunning(now)) && this.#hearsEarlier(now)
  }

  override allowsServing (now: number): boolean {
    return (this.peer === this.#ring.self || this.#present.isRunningOrExpected(now)) && this.#hearsEarlier(now)
  }

  /** Whether no former owner can have removed the values unnoticed. */
  #hearsEarlier (now: number): boolean {
    if (this.#earlier.every(lease => lease.isRunning(now))) return true
    // a member that has left removes nothing more. It told this member of its earlier removals, or it would still have
    // had to wait
    const hasLeft = (lease: Lease): boolean =>
      !lease.isRunning(now) && now < lease.toldUntil && this.#ring.hasLeft(lease.peer)
    this.#earlier = this.#earlier.filter(lease => !hasLeft(lease))
    return this.#earlier.every(lease => lease.isRunning(now))
  }

  override need (until: number): void {
    super.need(until)
    for (const lease of this.#all) lease.need(until)
  }
}
