// Takes in what other members bring (transfer/replicator.ts): values that this member owns now, and second copies of
// values for when their owner dies: see cluster/ring/placement.ts. Such copies are kept under this member's bond with
// their owner. Below, the member that keeps them is called the holder.
//
// Why a second copy never brings back a removed value:
//
// (a) A removal is under way when the owner dies. 1. The owner forgets the value; 2. it dies, and has not told the
// holder. The removal is not over: its caller finds the owner gone, and
//     asks the successor, which tells all others, the holder too.
// (b) A copy crosses a removal. 1. The owner sends a value; 2. it is removed, and the holder is told; 3. the value
// arrives. Or 1. the holder hears of a removal by
//     another member; 2. the owner, which has not heard of it, sends the value, and dies. In both, the holder has heard
//     of a removal that the owner had not heard of when it sent the value: it refuses the value. The owner names the
//     newest removals in each frame. The holder knows the others from earlier frames, or asks. What it learns counts
//     only for values sent later, which is why each frame has a number of its own.
// (c) The holder is cut off. 1. The owner removes the value, and cannot tell; 2. it waits until the holder's lease has
// ended; 3. the owner dies. So a copy counts
//     for no longer than that lease. If there is contact again before 3., the holder asks the owner what was removed
//     meanwhile, and else, after 3., all others: a member that made or confirmed a removal knows of it. Until they have
//     answered, the holder serves nothing from memory. A silent member may be dead as well; if it is not, the holder
//     asks it before answering any of its requests.
// (d) Owner and holder die at once. What both had of one key is lost; whoever owns it then has no copy, and loads.
// (e) The owner is frozen, and given up when the lease has ended, or nearly: as in (c). When it wakes, it asks what was
// removed before it sends anything. (f) A member joins and becomes the holder. The owner sends it the copies. The
// former holder keeps its own until the ring has been quiet for a minute: if the owner dies
//     before they have arrived, the new owner finds them there, as at a former owner. Until it knows of that death, it
//     loads what it is asked for.
// (g) A member joins, and owns the key now. If the former owner dies before its value has been taken over, the holder
// still has the copy, and the
//     new owner finds it there: see read/former-owners.ts.
// (h) A machine dies with many members, and is found out one member after the other. 1. The owner is off the ring, and
// the next in line, which is dead as well, owns the key; 2. that one is
//     off the ring, too. It might have been alive between the two, and have removed the value without a word: the
//     holder asks all others, as in (c).
// (i) The owner is silent, and not given up yet. The member that stands in for it wants the copy, whose lease may have
// ended: the holder asks all others, as in (c), and answers with what
//     nobody has removed. That is as good as a value that is loaded at this moment.

import { ReplicaLease } from '../store/lease.js'
import { within } from '../util/clock.js'
import { BUSY_FOR, CATCH_UP_TIMEOUT, COPY_CHECK, LEASE, MAX_STANDSTILL, MISSED_MARGIN } from '../util/constants.js'
import { ConnectionLostError, GroupNotFoundError } from '../api/errors.js'
import { Heard } from './take-over-check.js'
import { MAX_COPIES } from '../rpc/messages/transfer.js'
import { PING } from '../rpc/messages/cluster.js'
import type { SentValue } from '../store/group-memory.js'
import type { Lease } from '../store/lease.js'
import type { Clock } from '../util/clock.js'
import type { Coherence } from '../invalidation/coherence.js'
import type { Network } from '../rpc/network.js'
import type { Copied, Copies } from '../rpc/messages/transfer.js'
import type { Ticket } from '../rpc/wire/removal.js'
import type { View } from '../cluster/view.js'
import type { CacheGroup } from '../read/cache-group.js'
import type { Logger } from '@libp2p/interface'

export interface KeeperInit {
  self: string
  view: View
  groups: ReadonlyMap<string, CacheGroup<unknown>>
  network: Network
  /**
   * Whether this node is a member's heir. Then it keeps second copies of all that member's values, whatever `copies`
   * the groups have.
   */
  inheritsFrom: (id: string) => boolean
  coherence: Coherence
  clock: Clock
  /** From 0 to 1, as Math.random. */
  random: () => number
  log: Logger
}

/** Least milliseconds between two questions to an owner about what was removed. */
const HEAR_PAUSE = 1_000
/**
 * How long the result of `hearAll` is reused. A member that removes something later tells this member, or tries to for
 * MAX_STANDSTILL at least.
 */
const HEARD_FOR = MAX_STANDSTILL / 2
/** A lease is renewed after this many milliseconds, so that there is much left of it when its owner dies. */
const RENEWED_AFTER = 1_000

export class Keeper {
  readonly #init: KeeperInit
  /** The bond with each owner, by the owner's id. */
  readonly #bonds = new Map<string, KnownBond>()
  /** How often the others were asked what was removed, because members had gone. */
  #inquiries = 0
  /** Members that did not say what was removed, and when they were asked. */
  readonly #silentSince = new Map<string, number>()
  /** The last time that all members were asked because an owner was silent, and the result. */
  #heard: { readonly at: number, readonly isTold: Promise<boolean> } | undefined

  constructor (init: KeeperInit) {
    this.#init = init
  }

  stop (): void {
    this.#bonds.clear()
    this.#silentSince.clear()
    this.#heard = undefined
  }

  /**
   * Takes in values that this member owns now, or else second copies. Their bytes are read only during this call.
   * @throws GroupNotFoundError
   */
  take (
    from: string,
    { bond: number, group, format, heard, values }: Copies,
    isOwner: boolean
  ): Copied | Promise<Copied> {
    const {
      groups,
      clock,
      inheritsFrom,
      coherence,
      coherence: { fence, takeOverCheck }
    } = this.#init
    const now = clock.now()
    const known = this.#bonds.get(from)
    if (known?.number !== number || !known.bond.under.isRunning(now) || !this.#isWhole(known) || !fence.isOpen(now)) {
      return this.#renew(from)
    }
    known.isAnswered = true
    this.#keepUp(known.bond.under)
    if (
      now >= known.hearAgainAt &&
      heard.some(ticket => !coherence.log.has(ticket) && !known.heard.has(ticket))
    ) { return this.#hear(from, known, heard) }
    if (values.length === 0) return { bond: number, isKept: true, hasOthers: true, refused: [] }
    const server = groups.get(group)
    if (server === undefined) throw new GroupNotFoundError(group)
    coherence.catchUp.onTakeOver()
    const told = new Set(heard)
    const isHeard = (ticket: Ticket): boolean =>
      told.has(ticket) || known.heard.has(ticket) || known.asked?.has(ticket) === true
    const isCurrent = ({ key, tags }: SentValue): boolean =>
      isOwner
        ? coherence.catchUp.isComplete && takeOverCheck.hasOutlived(isHeard, group, key, tags)
        : takeOverCheck.isUpToDate(isHeard, group, key, tags)
    const current =
      !isOwner && takeOverCheck.areAllUpToDate()
        ? new Array<boolean>(values.length).fill(true)
        : values.map(isCurrent)
    const mayAsk = !isOwner && current.includes(false) && now >= (known.asked?.askedAt ?? -Infinity) + MISSED_MARGIN
    if (mayAsk && values.some(({ key, tags }, i) => current[i] === false && takeOverCheck.mayBeCut(group, key, tags))) {
      return this.#ask(from, known, heard)
    }
    const isHeir = !isOwner && inheritsFrom(from)
    const isTaken = (value: SentValue): boolean => {
      if (isOwner) return server.takeOver(value, format)
      server.keepSecond(value, format, known.bond, isHeir)
      known.hasCopies = true
      return true
    }
    const refused: number[] = []
    for (let i = 0; i < values.length; i++) if (current[i] !== true || !isTaken(values[i] as SentValue)) refused.push(i)
    const answer = { bond: nextNumber(known, heard), isKept: true, hasOthers: true, refused }
    return isOwner && refused.length > 0
      ? this.#adopt(
        from,
        server,
        refused.map(i => (values[i] as SentValue).key),
        answer
      )
      : answer
  }

  /**
   * Fetches the refused values, which may have been removed, from the former owner: it then says which removals it has
   * heard of.
   */
  async #adopt (from: string, server: CacheGroup<unknown>, keys: readonly string[], answer: Copied): Promise<Copied> {
    await this.#init.coherence.catchUp.complete()
    const has = await server.adopt(keys, from)
    return { ...answer, refused: answer.refused.filter((_position, i) => has[i] !== true) }
  }

  /**
   * Asks the owner for removals that this node has not heard of. If this node heard of them later, it would drop values
   * that the owner has loaded since.
   */
  async #hear (from: string, known: KnownBond, heard: readonly Ticket[]): Promise<Copied> {
    // each frame may name further removals, all from before this node's time
    known.hearAgainAt = this.#init.clock.now() + HEAR_PAUSE
    await this.#init.coherence.catchUp.pull(from, MISSED_MARGIN)
    // a removal that this node still does not know happened before it took part
    return { bond: nextNumber(known, heard), isKept: false, hasOthers: true, refused: [] }
  }

  /** Asks the owner which removals it has heard of: a frame may name only some of them. */
  async #ask (from: string, known: KnownBond, heard: readonly Ticket[]): Promise<Copied> {
    const { clock, coherence } = this.#init
    known.asked = await coherence.takeOverCheck.heardBy(from) ?? new Heard(clock.now(), [])
    return { bond: nextNumber(known, heard), isKept: false, hasOthers: true, refused: [] }
  }

  /**
   * Renews the bond with an owner, or begins a new one. A new contact continues the bond only once the owner has said
   * what was removed since the last contact: see (c).
   */
  async #renew (from: string): Promise<Copied> {
    const { clock, random, network, coherence } = this.#init
    const nothing: Copied = { bond: 0, isKept: false, hasOthers: true, refused: [] }
    if (!coherence.fence.isOpen(clock.now())) await coherence.fence.resync()
    const lease = await network.peer(from).touch()
    if (typeof lease !== 'object') return nothing
    this.#keepUp(lease)
    const before = this.#bonds.get(from)
    const isTold =
      before !== undefined &&
      (before.bond.under === lease || (await coherence.catchUp.pull(from, this.#silence(before.bond))) === true)
    if (!lease.isRunning(clock.now())) return nothing
    // another call may have begun a new bond meanwhile
    const present = this.#bonds.get(from)
    // a random number: frames sent under the last one may still arrive
    const number = 1 + Math.floor(random() * 2 ** 52)
    if (present !== undefined && present === before && isTold && this.#isWhole(present)) {
      present.bond.under = lease
      present.number = number
      return { bond: number, isKept: false, hasOthers: present.isAnswered, refused: [] }
    }
    // copies under the old bond count no more
    if (present !== undefined) present.bond.isSafe = false
    this.#bonds.set(from, {
      bond: new ReplicaLease(lease),
      number,
      drops: coherence.catchUp.drops,
      isAnswered: false,
      hasCopies: false,
      heard: new Set(),
      asked: undefined,
      hearAgainAt: -Infinity
    })
    return { bond: number, isKept: false, hasOthers: false, refused: [] }
  }

  /** Milliseconds since the last moment up to which the owner has certainly told this node of every removal. */
  #silence ({ under }: ReplicaLease): number {
    return this.#init.clock.now() - (under.notifiedUntil - LEASE)
  }

  /**
   * Ends the bonds with owners that have gone, and asks the other members what those owners may have removed without
   * telling this node: see (c).
   */
  ringChanged (): void {
    const { view, groups, clock, coherence } = this.#init
    const doubtful: ReplicaLease[] = []
    for (const [id, { bond, hasCopies }] of this.#bonds) {
      if (view.get(id) !== undefined) continue
      this.#bonds.delete(id)
      this.#silentSince.delete(id)
      if (hasCopies && clock.now() >= bond.notifiedUntil) doubtful.push(bond)
    }
    const hasSeconds = doubtful.length > 0 && [...groups.values()].some(({ memory }) => memory.secondItems > 0)
    const since = Math.min(
      ...[...groups.values()].map(({ doubtSince }) => doubtSince),
      ...(hasSeconds ? doubtful.map(bond => clock.now() - this.#silence(bond)) : [])
    )
    if (since === Infinity) return
    const number = ++this.#inquiries
    void coherence.fence.suspendFor(async () => {
      const isTold = await this.#hearAll(clock.now() - since)
      for (const bond of doubtful) bond.isSafe = isTold
      // the ring has changed meanwhile, and the others are asked once more
      if (number === this.#inquiries) for (const group of groups.values()) group.inherit(isTold)
    })
  }

  /**
   * Ends the bond with a member that had given up its keys before it went. Otherwise: 1. its bond stays; 2. an hour
   * later an owner falls silent; 3. the others are asked what was removed since the older of the two bonds ended, which
   * nobody remembers; 4. that owner's second copies are dropped.
   */
  memberGone (id: string): void {
    const known = this.#bonds.get(id)
    if (known !== undefined) known.bond.isSafe = false
    this.#bonds.delete(id)
    this.#silentSince.delete(id)
  }

  /**
   * Asks all others what was removed lately, once for all callers. Resolves with false if a member does not remember
   * all of it.
   */
  hearAll (): Promise<boolean> {
    const now = this.#init.clock.now()
    if (this.#heard === undefined || now >= this.#heard.at + HEARD_FOR) {
      this.#heard = { at: now, isTold: this.#hearAll(MISSED_MARGIN) }
    }
    return this.#heard.isTold
  }

  /**
   * Asks all other members what was removed in the last `elapsed` milliseconds.
   * @returns false = some do not remember all of it
   */
  async #hearAll (elapsed: number): Promise<boolean> {
    const { self, view, network, clock } = this.#init
    const askedAt = clock.now()
    const told = await Promise.all(view.ids.filter(id => id !== self).map(async id => {
      const peer = network.peer(id)
      const isLost = (peer.lastContact ?? askedAt) < (this.#silentSince.get(id) ?? -Infinity)
      const isTold = isLost ? undefined : await this.#hearWhileInTouch(id, elapsed)
      if (isTold !== undefined) return isTold
      // the member may be dead as well. If not, it must say what was removed before this node answers it again
      this.#silentSince.set(id, askedAt)
      peer.avoid(new ConnectionLostError('it did not say what was removed'), askedAt)
      return true
    }))
    return !told.includes(false)
  }

  /**
   * As {@link Coherence.catchUp.pull}. After the loss of a machine the remaining members are busy, so this waits for a
   * member as long as it shows signs of life.
   */
  async #hearWhileInTouch (id: string, elapsed: number): Promise<boolean | undefined> {
    const { network, coherence, clock } = this.#init
    const peer = network.peer(id)
    // a member that is not silent may have had nothing to say
    const atLeastUntil = peer.isSilent ? -Infinity : clock.now() + MAX_STANDSTILL
    let telling: Promise<{ isTold: boolean | undefined }> | undefined
    for (;;) {
      const left = Math.max(atLeastUntil, (peer.lastContact ?? -Infinity) + BUSY_FOR) - clock.now()
      if (left <= 0) return undefined
      telling ??= coherence.catchUp.pull(id, elapsed, CATCH_UP_TIMEOUT).then(isTold => ({ isTold }))
      const told = await within(clock, left, telling, () => undefined)
      if (told !== undefined) return told.isTold
    }
  }

  /** Whether the copies kept under a bond are still here, apart from evicted and removed ones. */
  #isWhole ({ drops }: { readonly drops: number }): boolean {
    return drops === this.#init.coherence.catchUp.drops
  }

  /** Keeps the lease running as long as the owner goes on checking its copies. */
  #keepUp (lease: Lease): void {
    const { clock, network, log } = this.#init
    const now = clock.now()
    lease.need(now + 2 * COPY_CHECK + LEASE)
    if (lease.until - now > LEASE - RENEWED_AFTER) return
    network
      .peer(lease.peer)
      .call(PING, undefined)
      .catch((err: unknown) => {
        log('no contact with %s, which has sent second copies - %e', lease.peer, err)
      })
  }
}

/** The bond with one owner, and the state of its frames. */
interface KnownBond {
  readonly bond: ReplicaLease
  /**
   * The number that the owner's next frame must carry. It changes with each frame that has values, and with each new
   * contact.
   */
  number: number
  /** See {@link Coherence.drops}. */
  readonly drops: number
  /**
   * The owner has sent a frame with a number of this bond. Until then it may not know that this node has nothing of
   * what it sent before: the answer can be lost.
   */
  isAnswered: boolean
  /**
   * Second copies were kept under this bond. Otherwise nothing has renewed it, and it may be hours old: to ask what was
   * removed since then would cost the copies of others.
   */
  hasCopies: boolean
  /**
   * Removals that the owner had heard of before it got the present number, the most recently named last; this node may
   * never hear of some.
   */
  readonly heard: Set<Ticket>
  /** The removals that the owner named when it was last asked which it had heard of. */
  asked: Heard | undefined
  /** {@link Clock.now} from which the owner may be asked again what was removed. */
  hearAgainAt: number
}

/** @param heard - what the owner had heard of when it sent the last frame @returns the number for the next one */
function nextNumber (known: KnownBond, heard: readonly Ticket[]): number {
  for (const ticket of heard) {
    known.heard.delete(ticket)
    known.heard.add(ticket)
  }
  for (const oldest of known.heard) {
    if (known.heard.size <= 2 * MAX_COPIES) break
    known.heard.delete(oldest)
  }
  return ++known.number
}
