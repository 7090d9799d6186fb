// A member that was out of contact with a peer asks that peer which removals it missed, before it answers any of the
// peer's gets: after a partition, after a freeze, and when the two first meet.

import { ConnectionLostError, PeerUnreachableError } from '../base/errors.js'
import { CATCH_UP } from '../rpc/messages/invalidation.js'
import { within } from '../util/clock.js'
import { CATCH_UP_TIMEOUT, LEASE, MAX_MEMBERS, MAX_STANDSTILL, TAKE_OVER_TIMEOUT } from '../util/constants.js'
import { shared } from '../util/limits.js'
import { ALL_REMEMBERED, type MissedRemovals } from './missed-removals.js'
import type { Ports } from './ports.js'
import type { RemovalLog } from './removal-log.js'

/** Milliseconds that a node needs, after meeting its first member, to meet the rest of that cluster. */
const JOIN_TIME = 2 * LEASE

export class CatchUp {
  /** When this node last dropped everything because a peer's log was too short. It may have missed removals before. */
  droppedAt = -Infinity
  /** How often this node has dropped everything. After a change, it does not know what was removed meanwhile. */
  drops = 0
  readonly #ports: Ports
  readonly #removals: RemovalLog
  readonly #missed: Pick<MissedRemovals, 'apply'>
  readonly #inProgress = new Map<string, Promise<void>>()
  /** The members that have reported which removals this node missed. */
  readonly #caughtUp = new Set<string>()
  #joining: Promise<void> | undefined
  #startedAt = 0
  /** When this node met its first member. Before that, it had nobody to take values over from. */
  #firstMetAt: number | undefined
  /** The members that joined within JOIN_TIME of the first member. At most MAX_MEMBERS. */
  readonly #initialMembers = new Set<string>()
  /** The peers that this node knew of when it first took over a value; undefined = it has taken over none. */
  #knownAtTakeOver: ReadonlySet<string> | undefined

  constructor (ports: Ports, removals: RemovalLog, missed: Pick<MissedRemovals, 'apply'>) {
    this.#ports = ports
    this.#removals = removals
    this.#missed = missed
  }

  /** From now on this node may hold values. */
  start (): void {
    this.#startedAt = this.#ports.clock.now()
    this.droppedAt = -Infinity
    this.#firstMetAt = undefined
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
    this.#knownAtTakeOver ??= new Set([...this.#ports.view.others(), ...this.#ports.candidates()])
  }

  /** Catches up with a peer on the whole time without contact. Rejects when the peer does not answer. */
  with (id: string): Promise<void> {
    return shared(this.#inProgress, id, () => this.#with(id))
  }

  /**
   * Whether this node has caught up with each member. Until then it takes nothing over: 1. a key is set; 2. this node
   * joins, and gets the new value from the owner; 3. another member reports that set as a missed removal, and this node
   * drops the value.
   */
  get isComplete (): boolean {
    return this.#ports.view.others().every(id => this.#caughtUp.has(id))
  }

  /** Resolves when this node has caught up with these members, they fail to answer, or TAKE_OVER_TIMEOUT has passed. */
  async complete (ids = this.#ports.view.others()): Promise<void> {
    const asked = ids.filter(id => !this.#caughtUp.has(id)).map(id => this.with(id))
    if (asked.length > 0) await within(this.#ports.clock, TAKE_OVER_TIMEOUT, Promise.allSettled(asked), () => {})
  }

  /**
   * Like {@link complete}, for the members that own keys, if this node has just joined them. All callers share one
   * promise, so that they go on in their order.
   *
   * @returns undefined = there is nothing to wait for
   */
  joining (): Promise<void> | undefined {
    const { view, clock, isClientOnly } = this.#ports
    if (this.#joining === undefined && clock.now() < (this.#firstMetAt ?? -Infinity) + JOIN_TIME) {
      const behind = view.others().filter(id => !isClientOnly(id) && !this.#caughtUp.has(id))
      if (behind.length > 0) this.#joining = this.complete(behind).then(() => { this.#joining = undefined })
    }
    return this.#joining
  }

  /**
   * Whether this node has caught up with a peer, and was in contact lately. Such a peer waits MAX_STANDSTILL for this
   * node before it completes a removal without it.
   */
  isUpToDateWith (id: string): boolean {
    return this.#caughtUp.has(id) && this.#ports.clock.now() < this.#contactAt(id) + MAX_STANDSTILL / 2
  }

  /**
   * Catches up with a peer on the last `elapsed` milliseconds, and drops everything if the peer does not remember them
   * all. Rejects when the peer does not answer.
   */
  async after (id: string, elapsed: number, timeout = CATCH_UP_TIMEOUT): Promise<void> {
    const { clock } = this.#ports
    if (await this.#ask(id, elapsed, timeout)) return
    // a peer keeps answering 'all' for some seconds after this node dropped everything, although this node was notified
    // of every removal since
    if (Math.max(elapsed, clock.now() - this.droppedAt) < MAX_STANDSTILL) return
    this.dropAll()
    // later catch-ups start here; otherwise each would get 'all' again
    this.droppedAt = clock.now()
  }

  /**
   * Like {@link after}, but drops nothing and never rejects.
   * @returns false = the member does not remember all removals; undefined = it does not answer
   */
  pull (id: string, elapsed: number, timeout = TAKE_OVER_TIMEOUT): Promise<boolean | undefined> {
    const { network, log } = this.#ports
    return this.#ask(id, elapsed, timeout).catch((err: unknown) => {
      log('%s did not say what was removed - %e', id, err)
      // if the member is gone, the removals that only it knew of are lost with it
      return network.peer(id).isGone || undefined
    })
  }

  /** Drops all values, and takes over none for a while, because nobody can say what this node missed. */
  dropAll (): void {
    this.#removals.markIncomplete()
    this.#dropValues()
  }

  async #with (id: string): Promise<void> {
    this.#caughtUp.delete(id)
    if (!this.#isUnannounced(id)) {
      await this.after(id, this.#ports.clock.now() - this.#knownUntil(id))
    } else if (!await this.#ask(id, ALL_REMEMBERED, CATCH_UP_TIMEOUT)) {
      // The peer remembers too little, so this node drops its values and goes on as if it had just met the cluster:
      // 1. two new processes find each other first, and pass a value; 2. they meet members whose logs are full;
      // 3. after dropAll() they would refuse the values that those members hand over.
      this.#dropValues()
      this.#knownAtTakeOver = undefined
      await this.after(id, this.#ports.clock.now() - this.#startedAt)
    }
    this.#caughtUp.add(id)
  }

  /**
   * Asks a peer for the removals of the last `elapsed` milliseconds, and applies them. Rejects when the peer does not
   * answer in time.
   *
   * @returns false = it does not remember them all
   */
  async #ask (id: string, elapsed: number, timeout: number): Promise<boolean> {
    const { clock, network } = this.#ports
    const missed = await within(clock, timeout, network.peer(id).call(CATCH_UP, elapsed), () => {
      throw new PeerUnreachableError(id, 'it did not say in time what was missed')
    })
    if (missed === 'all') return false
    this.#missed.apply(missed, id)
    return true
  }

  #contactAt (id: string): number {
    return this.#ports.network.peer(id).lastContact ?? -Infinity
  }

  /** Returns the time until which this node has missed no removal that the peer knows of. */
  #knownUntil (id: string): number {
    const contactAt = this.#contactAt(id)
    const firstMeeting = this.#isInitial(id) ? this.#startedAt : this.#ports.clock.now() - ALL_REMEMBERED
    return Math.max(contactAt >= this.#startedAt ? contactAt : firstMeeting, this.droppedAt)
  }

  /**
   * Whether a peer belongs to the cluster that this node joined, and so has notified the members whose values this node
   * takes over. Any other peer is asked for all that it remembers: 1. A and B are apart; 2. B removes a key; 3. this
   * node starts next to A, and takes over what A still has; 4. it meets B.
   */
  #isInitial (id: string): boolean {
    return this.#ports.clock.now() < (this.#firstMetAt ?? Infinity) + JOIN_TIME || this.#initialMembers.has(id)
  }

  /**
   * Whether this node meets an initial member for the first time, and had taken over values before anybody named it.
   * That peer may be B, a second after a partition, so it is asked for all that it remembers.
   */
  #isUnannounced (id: string): boolean {
    return this.#knownAtTakeOver?.has(id) === false && this.droppedAt <= this.#startedAt &&
      this.#contactAt(id) < this.#startedAt && this.#isInitial(id)
  }

  #dropValues (): void {
    const { groups, network, log } = this.#ports
    log('dropping everything: too much was missed')
    this.drops++
    for (const [name, group] of groups) group.invalidate({ kind: 'all', group: name })
    // this node does not know either which of its peers' copies were removed
    network.endLeases(new ConnectionLostError('this node does not know what was removed'))
  }
}
