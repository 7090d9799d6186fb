// Decides whether this member holds a lease, and so whether removals wait for it. The member holds none while it keeps
// no values: as a newcomer that is still connecting to the cluster, as a client-only member without local copies, or
// with caching turned off.

import { pause } from '../runtime/time/clock.ts'
import { SETTLE_PATIENCE } from '../transfer/transfers.ts'
import { ANSWER_TIME, HANDSHAKE_TIMEOUT } from '../model/patience.ts'
import { LEASE } from '../model/time-windows.ts'
import { waitUntil } from '../runtime/time/wait.ts'
import type { CoreContext } from '../peers/context.ts'
import type { Coherence } from '../write/coherence.ts'

export class OwnLease {
  /** Defined while this member is a newcomer. The promise resolves when the member may keep values, or has stopped. */
  joining: Promise<void> | undefined
  readonly #context: CoreContext
  readonly #coherence: Coherence
  /** This client waits until the owners have confirmed its lease. */
  #isTaking = false
  #hasOwner = false
  #hasMetOwner = false
  /** This client has had a group while it had no lease. */
  #hasRunUnleased = false
  /** The number of handshakes that keep this member from caching. */
  #handshakes = 0

  constructor (context: CoreContext, coherence: Coherence) {
    this.#context = context
    this.#coherence = coherence
  }

  /**
   * During the first search, this member keeps nothing that it loads while a handshake is in progress. The other
   * process may be a running member, whose removals do not wait for this one yet. Otherwise a read is outdated:
   * 1. That member is busy, and its host accepts the connection.
   * 2. This member loads a row, and stores it.
   * 3. That member removes the row before it answers.
   *
   * @param peer - the id of the process at that address, if it is known. It may have dialled this member meanwhile
   */
  readonly onHandshake = (ended: Promise<void>, peer: string | undefined): void => {
    const { search, groups } = this.#context
    const { bars, catchUp } = this.#coherence
    const searching = search?.ending
    if (searching === undefined || (peer !== undefined && catchUp.hasSyncedWith(peer))) return
    const lift = bars.raiseOverAll()
    this.#handshakes++
    void Promise.race([ended, searching]).then(() => {
      lift()
      this.#handshakes--
    })
    for (const group of groups.values()) group.detachAll()
  }

  /**
   * Makes this member a newcomer: it drops what it has loaded alone, and keeps nothing until it has met the cluster.
   * The caller announces that it has no lease.
   *
   * @param sponsor - the peer whose table is to name the members
   * @returns false if this member keeps its lease instead: if it has values that cannot be loaded again, and
   * with the option `quorum`, because a voter does not wait for a member that it believes to have no lease
   */
  beginJoining (sponsor: string): boolean {
    const { groups, quorum } = this.#context
    const isReloadable = groups.values().every(({ hasLoader, memory }) => hasLoader || memory.size === 0)
    if (!isReloadable || quorum !== undefined) return false
    const lift = this.#coherence.bars.raiseOverAll()
    this.#dropValues()
    this.joining = this.#joinCluster(sponsor).finally(() => {
      lift()
      this.joining = undefined
      void this.update()
    })
    return true
  }

  /** Makes a client-only member a newcomer, before it sends or applies its first table. */
  readonly onFirstMeeting = (sponsor: string): void => {
    const membership = this.#context.membership()
    const mayJoin = this.joining === undefined && membership.self.lease === 'held'
    if (mayJoin && this.beginJoining(sponsor)) void membership.takeLease?.('none')
  }

  async #joinCluster (sponsor: string): Promise<void> {
    const { view, awake, membership } = this.#context
    const hasTable = (): boolean => membership().records().length > 1 || membership().isMeeting?.(sponsor) === false
    await waitUntil(awake, HANDSHAKE_TIMEOUT, () => hasTable() || !view.isOpen)
    // if most members are slow to meet, the cluster lacks CPU time, and one more lease holder would add to its load
    const hasMetMost = (): boolean => 2 * this.#listSyncedOwners().length > this.#listOwners().length + this.#unmet
    const end = awake.now() + HANDSHAKE_TIMEOUT
    while (!await this.#untilConnected(LEASE) && !hasMetMost() && awake.now() < end);
    if (!this.#keepsNothing && await membership().takeLease?.('held') === true) return
    // a member that has not heard of the lease may still complete a removal without this one. Such a member sends a
    // client no BAR at all, so `update` asks again
    if (view.isClient(view.self)) this.#goWithoutLease()
    else if (view.isOpen) await membership().repeatLease?.(LEASE)
  }

  /**
   * Resolves when this member has connected to the cluster, and may keep values. The process should not take requests
   * earlier, and the member that it replaces should not be stopped yet.
   */
  async untilSettled (): Promise<void> {
    const { view, clock } = this.#context
    if (!await this.#untilConnected(SETTLE_PATIENCE)) return
    await waitUntil(clock, LEASE + SETTLE_PATIENCE, () => this.joining === undefined || !view.isOpen)
    // members that start together dial each other, and this member's own handshake may be the slower one
    await waitUntil(clock, SETTLE_PATIENCE, () => this.#handshakes === 0)
  }

  /**
   * Resolves when this member has caught up with all members that own keys.
   * @returns false = it has caught up with no further one for `patience` milliseconds. The rest may be frozen
   */
  async #untilConnected (patience: number): Promise<boolean> {
    const { view, awake } = this.#context
    const connected = (): number => this.#listSyncedOwners().length
    const isDone = (): boolean =>
      !view.isOpen || (connected() === this.#listOwners().length && this.#unmet === 0)
    for (let most = connected(); !isDone(); most = Math.max(most, connected())) {
      if (!await waitUntil(awake, patience, () => isDone() || connected() > most)) return false
    }
    return true
  }

  #listOwners (): string[] {
    const { view } = this.#context
    return view.peers().filter(id => view.get(id)?.weight !== 0)
  }

  #listSyncedOwners (): string[] {
    return this.#listOwners().filter(id => this.#coherence.catchUp.hasSyncedWith(id))
  }

  /** The number of owners that this member has only heard of. */
  get #unmet (): number {
    return this.#context.membership().unmetOwners ?? 0
  }

  /** Gives up the lease of a client-only member while it keeps nothing, and takes one again when it needs it. */
  async update (): Promise<void> {
    const { self, view, groups } = this.#context
    if (self.weight > 0) return
    const hasLostOwners = this.#hasOwner && view.ownerCount === 0
    this.#hasOwner = view.ownerCount > 0
    this.#hasMetOwner ||= this.#hasOwner
    if (hasLostOwners) this.#dropValues([...groups.values()].filter(group => group.isOwnerless))
    // the application may create more groups in this tick
    await Promise.resolve()
    if (!this.#mayChange) return
    const membership = this.#context.membership()
    if (!this.#keepsNothing) {
      if (this.#coherence.fence.isUnnotified && !this.#isTaking) await this.#acquireLease()
      return
    }
    this.#hasRunUnleased ||= groups.size > 0
    if (membership.self.lease === 'none') return
    this.#goWithoutLease()
    await membership.takeLease?.('none')
  }

  get #mayChange (): boolean {
    const { view, membership } = this.#context
    const isAnnounced = membership().takeLease !== undefined && membership().get?.(view.self)?.state !== 'left'
    return view.isOpen && isAnnounced && this.joining === undefined
  }

  #goWithoutLease (): void {
    const { fence } = this.#coherence
    this.#hasRunUnleased ||= this.#context.groups.size > 0
    fence.isUnnotified = true
    fence.leasedFrom = Infinity
    this.#dropValues()
  }

  /**
   * Announces a lease until all owners have confirmed it, since the others would send this client no BAR. The client's
   * copies count only after the removals that did not wait for it have ended. A client that has had no group so far is
   * in the position of a newcomer, so its copies count once it has caught up.
   */
  async #acquireLease (): Promise<void> {
    const { groups, membership, clock } = this.#context
    const { fence, catchUp } = this.#coherence
    const isWanted = (): boolean => this.#mayChange && !this.#keepsNothing
    const since = clock.now()
    this.#isTaking = true
    while (isWanted()) {
      // the lease may have been given up again meanwhile
      if (await membership().takeLease?.('held') === true && membership().self.lease === 'held') break
      await pause(clock, ANSWER_TIME)
    }
    this.#isTaking = false
    if (!isWanted()) return
    for (const group of groups.values()) group.detachAll()
    fence.isUnnotified = false
    fence.leasedFrom = clock.now() + LEASE
    await catchUp.onLease(clock.now() - since)
    if (!this.#hasRunUnleased && !fence.isUnnotified) fence.leasedFrom = Math.min(fence.leasedFrom, clock.now())
  }

  /**
   * Whether each group, if any, has `hot: false`, and its values are either at another member or nowhere. A client that
   * has not met the cluster is about to define its groups, and takes its lease as a newcomer.
   */
  get #keepsNothing (): boolean {
    const { self, view, groups, quorum } = this.#context
    // the others ask a member of weight 0 for its vote only if it has a lease
    if (!view.isEnabled(self.id)) return quorum === undefined || view.isClient(self.id)
    return self.weight === 0 && (groups.size > 0 || this.#hasMetOwner) && groups.values().every(group =>
      group.settings.hot === false && (view.ownerCount === 0 || !group.isOwner('')))
  }

  #dropValues (groups = [...this.#context.groups.values()]): void {
    for (const group of groups) group.discardAll()
  }
}
