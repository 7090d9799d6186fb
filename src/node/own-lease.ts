// Decides whether this member holds a lease, and so whether removals wait for it. It holds none while it keeps no
// values: as a newcomer that is still connecting to the cluster, or as a client-only member without local copies.

import { pause } from '../util/clock.js'
import { SETTLE_PATIENCE } from '../util/constants.js'
import { HANDSHAKE_TIMEOUT } from '../util/patience.js'
import { LEASE } from '../util/time-windows.js'
import { waitUntil } from '../util/wait.js'
import type { CoreContext } from '../cluster/context.js'
import type { Coherence } from '../invalidation/coherence.js'

export class OwnLease {
  /** Defined while this member is a newcomer. It resolves when the member may keep values, or has stopped. */
  joining: Promise<void> | undefined
  readonly #context: CoreContext
  readonly #coherence: Coherence

  constructor (context: CoreContext, coherence: Coherence) {
    this.#context = context
    this.#coherence = coherence
  }

  /**
   * Makes this member a newcomer: it drops what it has loaded alone, and keeps nothing until it has met the cluster.
   * The caller announces that it has no lease.
   *
   * @param sponsor - the peer whose table is to name the members
   * @returns false if this member keeps its lease instead. That is so if it has values that cannot be loaded again, and
   * with the option `quorum`, because a voter does not wait for a member that it believes to have no lease
   */
  beginJoining (sponsor: string): boolean {
    const { groups, quorum } = this.#context
    const isReloadable = [...groups.values()].every(({ hasLoader, memory }) => hasLoader || memory.size === 0)
    if (!isReloadable || quorum !== undefined) return false
    const lift = this.#coherence.bars.raiseOverAll()
    this.#dropValues()
    this.joining = this.#join(sponsor).finally(() => {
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

  async #join (sponsor: string): Promise<void> {
    const { view, clock, awake, membership } = this.#context
    const hasTable = (): boolean => membership().records().length > 1 || membership().isMeeting?.(sponsor) === false
    await waitUntil(awake, HANDSHAKE_TIMEOUT, () => hasTable() || !view.isOpen)
    // if most members are slow to meet, the cluster lacks CPU time, and one more lease holder would add to its load
    const hasMetMost = (): boolean => 2 * this.#connected().length > this.#owners().length + this.#candidates.length
    const end = awake.now() + HANDSHAKE_TIMEOUT
    while (!await this.#untilConnected(LEASE) && !hasMetMost() && awake.now() < end);
    if (this.#keepsNothing) {
      this.#coherence.fence.leasedFrom = Infinity
      return
    }
    const isConfirmed = await membership().takeLease?.('held')
    // a member that has not heard of the lease may still complete a removal without this one
    if (isConfirmed !== true && view.isOpen) await pause(clock, LEASE)
  }

  /**
   * Resolves when this member has connected to the cluster, and may keep values. It should not take requests before,
   * and the member that it replaces should not be stopped yet.
   */
  async untilSettled (): Promise<void> {
    const { view, clock } = this.#context
    if (!await this.#untilConnected(SETTLE_PATIENCE)) return
    await waitUntil(clock, LEASE + SETTLE_PATIENCE, () => this.joining === undefined || !view.isOpen)
  }

  /**
   * Resolves when this member has caught up with all members that own keys.
   * @returns false = it has done so with no further one for `patience` milliseconds. The rest may be frozen
   */
  async #untilConnected (patience: number): Promise<boolean> {
    const { view, awake } = this.#context
    const connected = (): number => this.#connected().length
    const isDone = (): boolean =>
      !view.isOpen || (connected() === this.#owners().length && this.#candidates.length === 0)
    for (let most = connected(); !isDone(); most = Math.max(most, connected())) {
      if (!await waitUntil(awake, patience, () => isDone() || connected() > most)) return false
    }
    return true
  }

  #owners (): string[] {
    const { view } = this.#context
    return view.peers().filter(id => view.get(id)?.weight !== 0)
  }

  #connected (): string[] {
    return this.#owners().filter(id => this.#coherence.catchUp.hasSyncedWith(id))
  }

  /** The members that this one has only heard of. */
  get #candidates (): readonly string[] {
    return this.#context.membership().candidates ?? []
  }

  /**
   * Gives up the lease of a client-only member while each of its groups has `hot: false` and an owner elsewhere. A
   * lease that it takes again counts only after the removals that did not wait for it have ended.
   */
  async update (): Promise<void> {
    const { self, view, clock } = this.#context
    const { fence } = this.#coherence
    // the application may create more groups in this tick
    await Promise.resolve()
    const membership = this.#context.membership()
    if (self.weight > 0 || !view.isOpen || membership.takeLease === undefined || this.joining !== undefined) return
    const lease = this.#keepsNothing ? 'none' : 'held'
    if (membership.self.lease === lease) return
    fence.leasedFrom = Infinity
    if (lease === 'none') this.#dropValues()
    // a client whose last owner is leaving keeps its own values, but that owner's removals do not wait for it yet
    const lift = lease === 'held' ? this.#coherence.bars.raiseOverAll() : undefined
    await membership.takeLease(lease)
    lift?.()
    if (membership.self.lease === 'held') fence.leasedFrom = clock.now() + LEASE
  }

  get #keepsNothing (): boolean {
    const { self, view, groups } = this.#context
    return self.weight === 0 && groups.size > 0 &&
      [...groups].every(([name, { settings }]) => settings.hot === false && view.ringOf(name).owner('') !== self.id)
  }

  #dropValues (): void {
    for (const [name, group] of this.#context.groups) group.invalidate({ kind: 'all', group: name })
  }
}
