// A member that was out of contact with a peer asks that peer which removals it missed, before it answers any of the
// peer's gets: after a partition, after a freeze, and when the two first meet.
//
// The methods that end in `OrDrop` drop all values if the peer's log is too short. Those that begin with `try` do not.

import { ConnectionLostError, PeerUnreachableError } from '../../model/errors.ts'
import { PING } from '../../rpc/messages/cluster.ts'
import { CATCH_UP, CATCH_UP_EXCEPT, HEARD, type Report } from '../../rpc/messages/invalidation.ts'
import { within } from '../../runtime/time/clock.ts'
import { MAX_MEMBERS } from '../../model/limits.ts'
import { ANSWER_TIME, STALL_TIME } from '../../model/patience.ts'
import {
  CATCH_UP_TIMEOUT, CONFIRMED_FOR, JOIN_TIME, LEASE, MAX_STANDSTILL, MISSED_MARGIN, REMOVALS_KEPT_FOR
} from '../../model/time-windows.ts'
import { singleFlight } from '../../runtime/async/single-flight.ts'
import { waitUntil } from '../../runtime/time/wait.ts'
import { checksumsOf } from './ticket-runs.ts'
import type { Ticket } from '../../model/removal.ts'
import type { MissedRemovals } from './missed-removals.ts'
import type { Ports } from '../ports.ts'
import type { RemovalLog } from '../logs/removal-log.ts'

/** To get all removals that a peer remembers, a member asks for those of this many milliseconds. */
const ALL_REMEMBERED = REMOVALS_KEPT_FOR - MISSED_MARGIN
/**
 * The most members that a new node asks whether removals are from before its start.
 */
const MAX_ASKED_FOR_AGE = 3
/** The most removals that a question describes as known, in about 8 kB. */
const MAX_KNOWN = 65_000
/** So many known removals are worth a short wait for a peer's record. */
const MANY_KNOWN = 1_000

/** The outcome of a catch-up with one peer. */
export interface CaughtUp extends Pick<Report, 'isResyncing'> {
  /** This node has now heard of all removals that the peer had logged in that time. */
  readonly isComplete: boolean
  /** See {@link Report.witnessedFor}; by this node's clock, and never too early. */
  readonly witnessSince: number
}

export class CatchUp {
  /** When this node last dropped everything. It may have missed removals before. */
  emptiedAt = -Infinity
  /**
   * When this node last dropped everything because a peer's log was too short. No later catch-up reaches further back.
   */
  #droppedAt = -Infinity
  readonly #ports: Ports
  readonly #removals: RemovalLog
  readonly #missed: Pick<MissedRemovals, 'apply'>
  readonly #isUnnotified: () => boolean
  readonly #inProgress = new Map<string, Promise<CaughtUp>>()
  /** The members that have reported which removals this node missed. */
  readonly #caughtUp = new Set<string>()
  /** The first catch-up since the start, while it is in progress. */
  #first: Promise<unknown> | 'due' | 'done' = 'due'
  #startedAt = 0
  /** When this node met its first member. Until then, it had nobody to take values over from. */
  #firstMetAt: number | undefined
  /** The members that joined within JOIN_TIME of the first member. At most MAX_MEMBERS. */
  readonly #initialMembers = new Set<string>()
  /** The peers that this node knew of when it first took over a value; undefined = none was taken over. */
  #knownAtTakeOver: ReadonlySet<string> | undefined

  /** @param isUnnotified - see {@link ReadFence.isUnnotified} */
  constructor (
    ports: Ports, removals: RemovalLog, missed: Pick<MissedRemovals, 'apply'>, isUnnotified = (): boolean => false
  ) {
    this.#ports = ports
    this.#removals = removals
    this.#missed = missed
    this.#isUnnotified = isUnnotified
  }

  /** From now on this node may hold values. */
  start (): void {
    this.#startedAt = this.#ports.clock.now()
    this.emptiedAt = this.#droppedAt = -Infinity
    this.#firstMetAt = undefined
    this.#first = 'due'
    this.#initialMembers.clear()
    this.#knownAtTakeOver = undefined
    this.#caughtUp.clear()
  }

  /**
   * Notes that this node holds values that are `elapsed` milliseconds old. Members that it meets from now on are asked
   * for the removals since then.
   */
  holdSince (elapsed: number): void {
    this.#startedAt = Math.min(this.#startedAt, this.#ports.clock.now() - elapsed)
  }

  onJoin (id: string): void {
    this.#firstMetAt ??= this.#ports.clock.now()
    if (this.#isInitial(id) && this.#initialMembers.size < MAX_MEMBERS) this.#initialMembers.add(id)
  }

  /** A member has left: it may come back having removed something. */
  onLost (id: string): void {
    this.#caughtUp.delete(id)
  }

  /** This node is about to take over values from another member. */
  onTakeOver (): void {
    this.#knownAtTakeOver ??= new Set([...this.#ports.view.peers(), ...this.#ports.candidates()])
  }

  /**
   * Call this when the owners have confirmed the lease of a client that had none. It has kept no loaded value so far,
   * but may have stored a set of a group that no owner has. Never rejects.
   *
   * @param elapsed - milliseconds since it has asked for the lease
   */
  async onLease (elapsed: number): Promise<void> {
    const { view, log } = this.#ports
    await Promise.all(view.peers().map(id => this.syncLastOrDrop(id, elapsed).catch((err: unknown) => {
      log('%s did not say what was removed - %e', id, err)
    })))
  }

  /** Catches up with a peer on the whole time without contact. Rejects when the peer does not answer. */
  syncOrDrop (id: string): Promise<CaughtUp> {
    const syncing = singleFlight(this.#inProgress, id, () => this.#syncOrDrop(id))
    if (this.#first === 'due') {
      this.#first = within(this.#ports.awake, STALL_TIME, Promise.allSettled([syncing])).then(() => {
        this.#first = 'done'
      })
    }
    return syncing
  }

  /**
   * Whether this node has caught up with each owner. The node should take over no values until then. Otherwise a value
   * is lost:
   * 1. A key is set.
   * 2. This node joins, and gets the new value from the owner.
   * 3. Another member reports that set as a missed removal, and this node drops the value.
   */
  get isComplete (): boolean {
    return this.#ports.view.otherOwners().every(id => this.#caughtUp.has(id))
  }

  /** Whether a peer has reported which removals this node missed. */
  hasSyncedWith (id: string): boolean {
    return this.#caughtUp.has(id)
  }

  /** Whether this node may still be meeting the cluster that it has joined. */
  get isJoining (): boolean {
    return this.#ports.clock.now() < (this.#firstMetAt ?? Infinity) + JOIN_TIME
  }

  /** Whether the first catch-ups may still be on their way, so that values wait for them. */
  get hasJustJoined (): boolean {
    return this.#ports.clock.now() < (this.#firstMetAt ?? Infinity) + ANSWER_TIME
  }

  /** Resolves when this node has caught up with these members, they fail to answer, or ANSWER_TIME has passed. */
  async syncAllOrDrop (ids = this.#ports.view.otherOwners()): Promise<void> {
    const asked = ids.filter(id => !this.#caughtUp.has(id)).map(id => this.syncOrDrop(id))
    if (asked.length > 0) await within(this.#ports.awake, ANSWER_TIME, Promise.allSettled(asked))
  }

  /**
   * Resolves when this node may store a value from a peer: it has caught up with that peer and, if it has just joined,
   * with the members that own keys. Otherwise a value is lost:
   * 1. A key is removed.
   * 2. This node joins, and stores a new value.
   * 3. This node hears of the removal, and drops that value.
   *
   * @returns undefined = there is nothing to wait for
   */
  beforeValuesOf (peer: string): Promise<unknown> | undefined {
    return this.#ports.meet(peer)?.then(() => this.#withKnownOwners(peer)) ?? this.#withKnownOwners(peer)
  }

  #withKnownOwners (peer: string): Promise<unknown> | undefined {
    const { view, ownsNothing } = this.#ports
    const behind = this.isJoining ? view.peers().filter(id => !ownsNothing(id) && !this.#caughtUp.has(id)) : []
    const asking = this.#inProgress.get(peer)
    if (behind.length === 0) return asking
    return Promise.all([asking, this.syncAllOrDrop(behind)])
  }

  /**
   * Resolves when this node has heard of these removals, whose notifications may be on their way, or after about
   * `timeout` milliseconds.
   */
  async untilHeard (tickets: readonly Ticket[], timeout = ANSWER_TIME): Promise<void> {
    await waitUntil(this.#ports.awake, timeout, () => tickets.every(ticket => this.#removals.has(ticket)))
  }

  /**
   * Whether this node has caught up with a peer, and was in contact lately. Such a peer waits MAX_STANDSTILL for this
   * node before it completes a removal without it.
   */
  isUpToDateWith (id: string): boolean {
    return this.#caughtUp.has(id) && this.#ports.clock.now() < this.#contactAt(id) + CONFIRMED_FOR
  }

  /**
   * Catches up with a peer on the last `elapsed` milliseconds, and drops everything if the peer does not remember them
   * all. Rejects when the peer does not answer.
   */
  async syncLastOrDrop (id: string, elapsed: number): Promise<CaughtUp> {
    const { clock } = this.#ports
    const { unheard, ...outcome } = await this.#ask(id, elapsed, CATCH_UP_TIMEOUT)
    if (outcome.isComplete) return outcome
    if (unheard !== 'unknown') {
      this.dropAll()
      for (const ticket of unheard) this.#removals.addForgotten(ticket)
    } else if (Math.max(elapsed, clock.now() - this.#droppedAt) >= MAX_STANDSTILL) {
      // a peer still reports a gap for some seconds after this node has dropped everything. The condition keeps this
      // node from dropping its new values for the same gap
      this.dropAll()
      this.#removals.markIncomplete()
      this.#droppedAt = clock.now()
    }
    return outcome
  }

  /** Like {@link syncLastOrDrop}, but drops nothing and never rejects. @returns undefined without an answer */
  async trySyncLast (id: string, elapsed: number, timeout = ANSWER_TIME): Promise<CaughtUp | undefined> {
    const { network, log } = this.#ports
    try {
      return await this.#ask(id, elapsed, timeout)
    } catch (err) {
      log('%s did not say what was removed - %e', id, err)
      // if the member is gone, the removals that only it knew of are lost with it
      return network.peer(id).isGone ? { isComplete: true, witnessSince: Infinity, isResyncing: false } : undefined
    }
  }

  /**
   * Like {@link trySyncLast}, before this node restores values that are older than itself, so it skips no removal.
   * @returns whether the member has reported all removals
   */
  async trySyncForSaved (id: string, elapsed: number): Promise<boolean> {
    const report = await this.#report(id, elapsed, ANSWER_TIME, []).catch(() => undefined)
    if (report === undefined || report.missed === 'all') return false
    this.#missed.apply(report.missed, id)
    return report.forgotten.every(ticket => this.#removals.isApplied(ticket))
  }

  /** Drops all values, because nobody can say what this node missed. */
  dropAll (): void {
    const { groups, network, clock, log } = this.#ports
    log('dropping everything: too much was missed')
    this.emptiedAt = clock.now()
    for (const group of groups.values()) group.discardAll()
    // this node does not know either which of its peers' copies were removed
    network.endLeases(new ConnectionLostError('this node does not know what was removed'))
  }

  async #syncOrDrop (id: string): Promise<CaughtUp> {
    const { view, clock, awake } = this.#ports
    this.#caughtUp.delete(id)
    const since = this.#knownUntil(id)
    const isUnannounced = this.#isUnannounced(id)
    // both waits share this limit, so that the values that wait ANSWER_TIME for the catch-up are not loaded again
    const askBy = awake.now() + STALL_TIME
    // a newcomer meets all members at once, and each of them would send it the same removals
    if (typeof this.#first !== 'string') await this.#first
    // A peer's stream may come before its own record, which says whether it can leave out what this node knows.
    const hasRecord = (): boolean => view.versionOf(id) !== undefined
    if (!hasRecord() && this.#removals.heardSince(since - MISSED_MARGIN, MANY_KNOWN).length === MANY_KNOWN) {
      await waitUntil(awake, askBy - awake.now(), hasRecord)
    }
    if (isUnannounced && !(await this.#ask(id, ALL_REMEMBERED, CATCH_UP_TIMEOUT)).isComplete) {
      // The peer remembers too little, so this node drops its values and goes on as if it had just met the cluster:
      // 1. Two new processes find each other first, and pass a value.
      // 2. They meet members whose logs are full.
      // 3. With a gap in their own logs, they would refuse the values that those members hand over.
      this.dropAll()
      this.#knownAtTakeOver = undefined
    }
    const outcome = await this.syncLastOrDrop(id, clock.now() - since)
    this.#caughtUp.add(id)
    return outcome
  }

  /**
   * Asks a peer for the removals of the last `elapsed` milliseconds, and applies them. Rejects when the peer does not
   * answer in time.
   *
   * @returns in `unheard`, the removals that this node has missed and whose text the peer has forgotten
   */
  async #ask (id: string, elapsed: number, timeout: number): Promise<CaughtUp & { unheard: Ticket[] | 'unknown' }> {
    const { view, network, clock, ownsNothing } = this.#ports
    if (this.#isUnnotified()) {
      // this node keeps nothing that the removals would end, and only has to find out whether the peer is there
      await network.peer(id).call(PING, undefined, { timeout, evenIfGivenUp: true })
      return { witnessSince: -Infinity, isResyncing: false, isComplete: true, unheard: [] }
    }
    const heard = this.#removals.heardSince(clock.now() - elapsed - MISSED_MARGIN, MAX_KNOWN)
    const { missed, forgotten, witnessedFor, isResyncing } = await this.#report(id, elapsed, timeout, heard)
    const now = clock.now()
    const peer = { witnessSince: now - witnessedFor, isResyncing }
    if (missed === 'all') return { ...peer, isComplete: false, unheard: 'unknown' }
    if (now - elapsed - MISSED_MARGIN < this.#startedAt) {
      await this.#skipOld(this.#unheard([...forgotten, ...missed.map(({ ticket }) => ticket)]))
    }
    this.#missed.apply(missed.filter(({ ticket }) => !this.#removals.has(ticket)), id)
    // a script submits its removals to another member. If there are many, that member may be slow to notify this node
    const mayBeScript = !view.has(id) || ownsNothing(id)
    // a node that has just joined has nothing to lose yet, but would have after the wait
    const isNew = this.#caughtUp.size === 0 || (!mayBeScript && this.hasJustJoined)
    if (!isNew) await this.untilHeard(forgotten, mayBeScript ? CATCH_UP_TIMEOUT : ANSWER_TIME)
    const unheard = this.#unheard(forgotten)
    return { ...peer, isComplete: unheard.length === 0, unheard }
  }

  /**
   * The peer counts `elapsed` back from when it reads the question, and allows one lease for the question to arrive. So
   * this node asks again if the answer has taken longer in real time. Otherwise a read is outdated:
   * 1. This node asks for the removals of the last minute.
   * 2. The machine pauses for a minute.
   * 3. The peer reads the question, and reports only the removals during the pause.
   *
   * @param heard - the removals that the report may leave out
   */
  async #report (id: string, elapsed: number, timeout: number, heard: readonly Ticket[]): Promise<Report> {
    const { network, clock, awake } = this.#ports
    const since = clock.now() - elapsed
    const deadline = awake.now() + timeout
    for (;;) {
      const askedAt = clock.now()
      const peer = network.peer(id)
      const asking = heard.length > 0 && peer.speaks(CATCH_UP_EXCEPT)
        ? peer.call(CATCH_UP_EXCEPT, { elapsed: askedAt - since, known: checksumsOf(heard) })
        : peer.call(CATCH_UP, askedAt - since)
      const report = await within(awake, deadline - awake.now(), asking, () => {
        throw new PeerUnreachableError(id, 'it did not say in time what was missed')
      })
      if (clock.now() <= askedAt + LEASE) return report
    }
  }

  /**
   * Skips the removals that this node's first members had applied well before it started. All its values are newer:
   * 1. A key is set, and then a member freezes.
   * 2. This node joins, and takes the value over.
   * 3. The frozen member wakes. Its log has the set, which would drop the value of that very set here.
   */
  async #skipOld (tickets: readonly Ticket[]): Promise<void> {
    const { view, network, clock, log } = this.#ports
    if (tickets.length === 0) return
    const askedAt = clock.now()
    const question = { tickets, ago: Math.ceil(askedAt - this.#startedAt + LEASE) }
    const skip = (old: readonly Ticket[]): void => {
      // a member that reads the question late counts `ago` back from then, and so reports removals that came after this
      // node's start as earlier ones
      if (clock.now() > askedAt + ANSWER_TIME) return
      for (const ticket of this.#unheard(old)) this.#removals.addTicket(ticket, 'skipped')
    }
    const members = [...this.#initialMembers].filter(id => !view.isClient(id) &&
      this.#caughtUp.has(id) && this.#knownAtTakeOver?.has(id) !== false && !network.peer(id).isSilent)
    await Promise.all(members.slice(0, MAX_ASKED_FOR_AGE).map(id =>
      network.peer(id).call(HEARD, question, { timeout: ANSWER_TIME }).then(
        skip,
        (err: unknown) => { log('%s did not say which removals are old - %e', id, err) })))
  }

  #unheard (tickets: readonly Ticket[]): Ticket[] {
    return tickets.filter(ticket => !this.#removals.has(ticket))
  }

  #contactAt (id: string): number {
    return this.#ports.network.peer(id).lastContact ?? -Infinity
  }

  /** Returns the time until which this node has missed no removal that the peer knows of. */
  #knownUntil (id: string): number {
    const contactAt = this.#contactAt(id)
    const firstMeeting = this.#isInitial(id) ? this.#startedAt : this.#ports.clock.now() - ALL_REMEMBERED
    return Math.max(contactAt >= this.#startedAt ? contactAt : firstMeeting, this.#droppedAt)
  }

  /**
   * Whether a peer belongs to the cluster that this node joined, and so has notified the members whose values this node
   * takes over. Any other peer is asked for all that it remembers. Otherwise a read is outdated:
   * 1. A and B are partitioned.
   * 2. B removes a key.
   * 3. This node starts next to A, and takes over what A still has.
   * 4. This node meets B, asks only for the removals since its own start, and keeps the removed value.
   */
  #isInitial (id: string): boolean {
    return this.isJoining || this.#initialMembers.has(id)
  }

  /**
   * Whether this node meets an initial member for the first time, and had taken over values before it knew of that
   * member. Such a peer may be B of the race at #isInitial, just after the partition has healed. So it is asked for all
   * that it remembers.
   */
  #isUnannounced (id: string): boolean {
    return this.#knownAtTakeOver?.has(id) === false && this.#droppedAt <= this.#startedAt &&
      this.#contactAt(id) < this.#startedAt && this.#isInitial(id)
  }
}
