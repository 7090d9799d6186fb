// Under what a member keeps a value that another one owns. A lease says until when the value may be served, and what becomes of it when its key goes to another
// owner. What has no lease is this member's own.
//
//   Lease        copies, from the owner or loaded in its place: contact with the owner
//   HandedLease  the same, once the key has gone to another owner: contact with both
//   HeirLease    loaded because the owner is dead
//   MovedLease   this member's own until the ring changed: waits for its new owner
//   Bond         second copies, for when their owner dies

import { LEASE, STAND_IN_TTL } from '../constants.js'

/** What becomes of a value when the ring changes: it stays under this lease, is this member's own from now on, or goes. */
export type Fate = Lease | 'own' | 'gone'

/**
 * A lease lives on the contact with one member. That member does not let a removal count as done while
 * a lease of its own is running whose holder has not confirmed; so a copy under a running lease is not
 * one that was removed. Copies hold on to their lease, and the read path compares one number.
 */
export class Lease {
  /** The peer id of the member. */
  readonly peer: string
  /** {@link Clock.now} when this contact began. */
  readonly since: number
  /** {@link Clock.now} at which it ends. Only ever moved on while it is running: what has lapsed stays so. */
  until: number
  /** Until then somebody holds copies under it, so contact is worth a ping. */
  neededUntil = 0
  /** `until` when it was ended. */
  #promisedUntil = -Infinity

  constructor (peer: string, until: number) {
    this.peer = peer
    this.until = until
    this.since = until - LEASE
  }

  isRunning (now: number): boolean {
    return now < this.until
  }

  /** @param until - while `now` is before it, contact is kept up */
  need (until: number): void {
    if (until > this.neededUntil) this.neededUntil = until
  }

  /** {@link Clock.now} up to when the member lets no removal count as done that this node has not confirmed: also where contact has ended before. */
  get toldUntil (): number {
    return Math.max(this.until, this.#promisedUntil)
  }

  /** {@link Clock.now} up to when nothing under it was removed for certain, as far as this member has not heard of it. */
  get knownUntil (): number {
    return this.toldUntil - LEASE
  }

  /** Ends it at once: copies under it are not served any more. */
  end (): void {
    this.#promisedUntil = this.toldUntil
    this.until = -Infinity
  }

  /** What becomes of the values under it whose key `owner` owns now. To be called at every change of the ring. */
  fate (owner: string | undefined, ring: NewRing, now: number): Fate {
    return owner === this.peer ? this : HandedLease.to(owner, this, ring, now) ?? 'gone'
  }
}

/** Lease of values that were loaded because their owner is dead. It ends by itself. Who inherits a key from the dead one keeps its value: nobody else can have removed it. */
export class HeirLease extends Lease {
  constructor (owner: string, now: number) {
    super(owner, now + STAND_IN_TTL)
  }

  override fate (owner: string | undefined, ring: NewRing, now: number): Fate {
    if (!this.isRunning(now)) return 'gone'
    return owner === this.peer ? this : owner === ring.self ? 'own' : 'gone'
  }
}

/**
 * An owner that cannot tell others of a removal waits for a lease from the last change of its ring on. Half of it is for the news to travel:
 * contact that has begun by then has begun before anything can have been removed without a word.
 */
const UNHEARD = LEASE / 2

/** What there is with the member that owns a key since the ring changed. */
class NewOwnerContact {
  readonly #owner: string
  readonly #changedAt: number
  readonly #ring: NewRing
  /** Once contact has begun in time. */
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
}

/**
 * Lease of values that were this member's own until the ring changed. They wait for their new owner. Meanwhile they are as good as copies of its values, where contact with it has
 * lasted from the beginning, so that no removal can have passed this member by.
 */
export class MovedLease extends Lease {
  readonly #changedAt: number
  readonly #contact: NewOwnerContact

  /** @param owner - undefined = nobody owns them */
  constructor (owner: string | undefined, ring: NewRing, now: number) {
    super(owner ?? NOBODY, -Infinity)
    this.#changedAt = now
    this.#contact = new NewOwnerContact(this.peer, ring, now)
  }

  override get knownUntil (): number {
    return this.#changedAt
  }

  override isRunning (now: number): boolean {
    return this.peer !== NOBODY && this.#contact.isRunning(now)
  }

  /**
   * A value whose key comes back is this member's own again, where it was told of all removals meanwhile. Else it goes: somebody else may have loaded and removed it. A value goes as well where the last owner may have removed it without a
   * word: 1. B owns the key; 2. it is removed, and B cannot tell this member; 3. C owns it, and would take the old value over from here. If B has died, as one of many on a machine, the
   * others know what it has removed, and the value stays unless they tell of that.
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
 * What second copies of one owner's values are kept under: one contact with the owner after the other. Before the next one counts, the owner was asked what was
 * removed since the one before it.
 */
export class Bond extends Lease {
  under: Lease
  /** The owner is gone, and whether it had removed anything without a word: undefined = that has not been found out. */
  isSafe: boolean | undefined

  constructor (under: Lease) {
    super(under.peer, -Infinity)
    this.under = under
  }

  override get toldUntil (): number {
    return this.isSafe === true ? Infinity : this.under.toldUntil
  }

  /**
   * Copies whose owner owns their key no more are this member's own, whoever owns the key now, as if this member had owned it for a moment: the new owner may come for them. It has
   * them from the owner before it, unless that one dies first.
   */
  override fate (owner: string | undefined, ring: NewRing, now: number): Fate {
    if (owner === this.peer) return this
    if (now < this.toldUntil) return 'own'
    // the others are being asked
    return this.isSafe === undefined && !ring.members.includes(this.peer) ? this : 'gone'
  }
}

/** Who owns what, and the contact there is with them. */
export interface NewRing {
  readonly self: string
  /** Ids. */
  readonly members: readonly string[]
  /** @param place - of keys on the ring: their hash32 */
  ownerAt (place: number): string | undefined
  /** By member, who owns all keys now that it owned since values were last reassigned. Missing = its keys may have gone different ways. */
  readonly heirs: ReadonlyMap<string, string>
  /** Contact of this member with another one, while it lasts. */
  lease (id: string): Lease | undefined
  /** Whether a process is no member any more, be it by its own word or because it is dead. One that the user has removed may live on. */
  hasLeft (id: string): boolean
  /** Whether the others have told this member of all that was removed since a time; undefined = they are going to be asked. */
  isTold (since: number): boolean | undefined
}

/** Earlier owners of a key that may still remove it. With more, its copies go. */
const MAX_EARLIER = 4

/**
 * What copies are kept under whose keys went to another owner. Two members can remove them now: the new owner, and the former one, which may not have heard of the change. So there has to
 * be contact with both, and with the new owner alone once the former one has left.
 *
 * That holds for an owner that was killed, too, though contact with it has ended before the ring changes: 1. the owner dies; 2. it is off the ring while it would still have had to wait
 * for this member, so it has finished no removal without a word; 3. the new owner, with which there is contact by then, tells this member of the next ones. Else each member would ask for all its hot keys of that owner at once.
 */
class HandedLease extends Lease {
  readonly #ring: NewRing
  readonly #present: NewOwnerContact
  #earlier: readonly Lease[]

  /** @param earlier - what the copies were kept under until now @returns nothing where they may be removed without a word to this member */
  static to (owner: string | undefined, earlier: Lease, ring: NewRing, now: number): Lease | undefined {
    if (owner === undefined) return undefined
    const before = earlier instanceof HandedLease ? earlier.#all : [earlier]
    const isOrphan = !earlier.isRunning(now)
    // a copy says neither how old its value is nor how long it may live, so the new owner loads its own
    if (isOrphan && (owner === ring.self || ring.lease(owner)?.isRunning(now) !== true || !HandedLease.#outlives(earlier, before, ring, now))) return undefined
    const lease = new HandedLease(owner, isOrphan ? before.filter(lease => lease.isRunning(now)) : before, ring, now)
    if (lease.#earlier.length > MAX_EARLIER) return undefined
    lease.need(earlier.neededUntil)
    return lease
  }

  /** Whether copies are cut off by nothing but the loss of their owner. @param all - contacts with the members that may have removed them */
  static #outlives (earlier: Lease, all: readonly Lease[], ring: NewRing, now: number): boolean {
    const isInTime = (lease: Lease): boolean => lease.peer === earlier.peer && now < lease.toldUntil
    return ring.hasLeft(earlier.peer) && all.some(isInTime) && all.every(lease => isInTime(lease) || lease.isRunning(now))
  }

  private constructor (owner: string, earlier: readonly Lease[], ring: NewRing, now: number) {
    super(owner, -Infinity)
    this.#present = new NewOwnerContact(owner, ring, now)
    this.#earlier = earlier
    this.#ring = ring
    if (owner !== ring.self) this.#present.isRunning(now)
  }

  /** With all who may remove the values. */
  get #all (): readonly Lease[] {
    return this.#present.lease === undefined ? this.#earlier : [this.#present.lease, ...this.#earlier]
  }

  override isRunning (now: number): boolean {
    if (this.peer !== this.#ring.self && !this.#present.isRunning(now)) return false
    if (this.#earlier.every(lease => lease.isRunning(now))) return true
    // who has left removes nothing any more; and what it removed before, it has told this member, or it would have had to wait
    const hasLeft = (lease: Lease): boolean => !lease.isRunning(now) && now < lease.toldUntil && this.#ring.hasLeft(lease.peer)
    this.#earlier = this.#earlier.filter(lease => !hasLeft(lease))
    return this.#earlier.every(lease => lease.isRunning(now))
  }

  override need (until: number): void {
    super.need(until)
    for (const lease of this.#all) lease.need(until)
  }
}
