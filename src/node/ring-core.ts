// Connects the parts of a node that need only its members and a way to reach them: the ring, requests, removals and
// transfers. It is kept apart from the real network, so that it also runs in virtual time.

import { Coherence } from '../invalidation/coherence.js'
import { ConnectionLostError, GroupNotFoundError, PeerUnreachableError } from '../base/errors.js'
import { Answerers } from '../rpc/answerers.js'
import { Network, type NetworkInit } from '../rpc/network.js'
import { PING, PROBE, type Probed } from '../rpc/messages/cluster.js'
import { areClientOnly } from '../membership/member-record.js'
import { handleReads } from '../group/handlers.js'
import { NameCheck, type NameCheckInit } from '../cluster/name-check.js'
import { Roster, type RosterInit } from '../cluster/roster.js'
import { Succession, type SuccessionInit } from '../transfer/succession.js'
import { Transfers } from '../transfer/transfers.js'
import { LEASE } from '../util/constants.js'
import type { Member } from '../base/types/group.js'
import type { HandOverProgress } from '../base/types/groupcache.js'
import type { View } from '../cluster/view.js'
import type { Membership } from '../membership/membership.js'
import type { Peers } from '../group/peers.js'
import type { Clock } from '../util/clock.js'
import type { CacheGroup } from '../group/cache-group.js'

/**
 * The most milliseconds that a probe dials a former member. If its address has vanished, the asker must hear "gone"
 * before its patience ends (membership/reachability.ts), or it waits for a lease.
 */
const FORMER_MEMBER_TIMEOUT = 200

export interface RingCoreInit extends RosterInit {
  clock: Clock
  groups: ReadonlyMap<string, CacheGroup<unknown>>
  /** From 0 to 1, as Math.random. */
  random: () => number
  /** Milliseconds that a member has to answer when another one wants to know whether it does. */
  probeTimeout: number
  observer?: NetworkInit['observer']
  network: Pick<
    NetworkInit,
    'protocols' | 'relayProtocol' | 'timeout' | 'dialler' | 'registrar' | 'log' | 'onApart' | 'onSilent' | 'nameOf'
  >
  /** See {@link SuccessionInit.take}. @default this node has its own ring position from the start */
  takePosition?: SuccessionInit['take'] | undefined
  /** With manual membership there are no candidates, and no changes to announce. */
  membership: () => Pick<Membership, 'self' | 'all'> & Partial<Pick<Membership, 'get' | 'candidates' | 'take'>>
  onHandOver: (progress: HandOverProgress) => void
  onNameChecked: NameCheckInit['onAnswer']
}

/** A sample of this many members shows whether most members are slow. */
const MAX_WITNESSES = 9

export class RingCore {
  readonly roster: Roster
  readonly view: View
  readonly coherence: Coherence
  readonly network: Network
  /** Each part of a node registers the handlers of its own requests here. */
  readonly answerers: Answerers
  readonly transfers: Transfers
  readonly names: NameCheck
  readonly succession: Succession
  readonly #init: RingCoreInit
  /** The ring of all members when its last change was reported. */
  #ring: View['ring']

  constructor (init: RingCoreInit) {
    this.#init = init
    const { self: { id: self }, clock, random, groups, network: { log } } = init
    this.roster = new Roster({
      ...init,
      mayBeOffRing: init.self.weight === 0 || init.takePosition !== undefined,
      onMember: (kind, member, hasEnded) => { this.#onMember(kind, member, hasEnded) },
      onRing: () => { this.#onRing() },
      onGone: id => {
        // the member may hold claims even if it owned no keys
        for (const { claims } of groups.values()) claims.endOfAbsent()
        this.transfers.onGone(id)
      }
    })
    const view = this.view = this.roster.view
    this.#ring = view.ring
    const answerers = this.answerers = new Answerers(request => {
      const group = this.#group(request.group)
      view.askedBy(request.peer, request.group)
      return group.serve(request)
    })
    this.network = new Network({
      ...init.network,
      clock,
      random,
      // a member that this node cannot connect to can neither relay, nor say whether it hears another one
      others: () => view.others().filter(id => !areClientOnly(init.membership().self, init.membership().get?.(id))),
      witnesses: () => view.ring.owners(0, MAX_WITNESSES).flatMap(id => id === self ? [] : this.network.peer(id)),
      isWelcome: id => !this.roster.isExcluded(id),
      isLegacy: id => init.membership().all().find(record => record.id === id)?.protocol === undefined,
      observer: init.observer,
      answers: answerers,
      onPeer: id => this.coherence.catchUp.with(id)
    })
    const parts = { view, network: this.network, clock, random, log }
    this.coherence = new Coherence({
      ...parts,
      groups,
      onStandstill: () => { this.transfers.ringChanged(true) },
      isClientOnly: id => (id === self ? init.self : view.get(id))?.weight === 0,
      candidates: () => init.membership().candidates ?? [],
      lacksLease: id => init.membership().get?.(id)?.lease === 'none',
      ownedLately: (keys, group) => this.transfers.ownedLately(keys, group)
    })
    this.transfers = new Transfers({
      ...parts,
      coherence: this.coherence,
      isPredecessor: id => this.succession.isPredecessor(id),
      hasLeft: id => !view.has(id) && !this.roster.isExcluded(id)
    }, groups, init.onHandOver)
    this.succession = new Succession({
      ...parts,
      self: init.self,
      isFlexible: init.takePosition !== undefined,
      take: init.takePosition ?? (async () => {})
    })
    const ping = (id: string): Promise<void> => this.network.peer(id).call(PING, undefined)
    this.names = new NameCheck({ self, name: init.self.name, view, ping, onAnswer: init.onNameChecked, clock, log })

    answerers.on(PROBE, (_peer, member) => this.#probe(member))
    this.coherence.handleRequests(answerers)
    handleReads(answerers, name => this.#group(name))
    this.transfers.handleRequests(answerers)
    this.succession.handleRequests(answerers)
  }

  /**
   * This node begins a group, which is among `groups` already. It takes its keys over from members that have it, as one
   * that joins does.
   */
  begin (group: string): void {
    this.view.begin(group)
    this.transfers.group(group)?.begin()
    this.coherence.onRingChange()
  }

  /** The parts of this node that one of its groups works with. */
  peersOf (group: string): Peers {
    const { view, network, coherence } = this
    return {
      self: view.self,
      members: view,
      ring: view.ringOf(group),
      network,
      fence: coherence.fence,
      removals: coherence.remover,
      openTransfer: group => this.transfers.open(group)
    }
  }

  /** From now on gets are answered. */
  open (): void {
    // the groups that were created before the start get their rings
    this.transfers.ringChanged()
    this.view.isOpen = true
    this.coherence.start()
    this.succession.start()
  }

  /**
   * Gives up this member's lease while it keeps no values: it has weight 0, and each of its groups has `hot: false` and
   * an owner elsewhere. A lease that it takes again counts only after the removals that did not wait for it have ended.
   */
  async updateLease (): Promise<void> {
    const { self, groups, clock } = this.#init
    const { fence } = this.coherence
    // the application may create more groups in this tick
    await Promise.resolve()
    const membership = this.#init.membership()
    const keepsNothing =
      self.weight === 0 &&
      groups.size > 0 &&
      [...groups].every(
        ([name, { settings }]) => settings.hot === false && this.view.ringOf(name).owner('') !== self.id
      )
    const lease = keepsNothing ? 'none' : 'held'
    if (!this.view.isOpen || membership.take === undefined || membership.self.lease === lease) return
    fence.leasedFrom = Infinity
    if (keepsNothing) for (const [group, holder] of groups) holder.invalidate({ kind: 'all', group })
    await membership.take({ ...membership.self, lease })
    if (membership.self.lease === 'held') fence.leasedFrom = clock.now() + LEASE
  }

  close (): void {
    this.view.isOpen = false
    this.coherence.stop()
    this.transfers.stop()
    this.succession.stop()
    this.names.clear()
  }

  /**
   * Ends the streams of a lost member, which is notified of no removals from now on. If they stayed open: 1. it is cut
   * off, and declared dead; 2. a key is removed; 3. it is back before anybody has noticed that a stream was dead.
   *
   * A member that leaves may be asked once more, because it loads what it was asked for. A get that waits for a member
   * that was declared dead goes elsewhere.
   *
   * @param hasEnded - its process has ended, so gets need not wait until the others have declared it dead too
   */
  #onMember (kind: 'join' | 'leave' | 'fail', member: Member, hasEnded = false): void {
    const peer = this.network.peer(member.peerId)
    const { id } = peer
    this.names.check()
    // a member that the user removed has not said goodbye, and keeps running
    peer.setLeaving(kind === 'leave' && !this.roster.isExcluded(id))
    if (kind === 'join') {
      this.coherence.onJoin(id)
      this.transfers.onJoin(id)
    } else {
      const reason = kind === 'fail' && !hasEnded
        ? new PeerUnreachableError(id, 'it was declared dead')
        : new ConnectionLostError('it left the ring')
      if (hasEnded) peer.ended(reason)
      else peer.endStreams(reason)
      this.coherence.onLost(id)
    }
    this.succession.membersChanged(kind)
    this.#init.onMember(kind, member)
  }

  /** The others had declared this node dead. */
  onDeclaredDead (): void {
    this.coherence.resync.onDeclaredDead()
    this.transfers.ringChanged(true)
  }

  #onRing (): void {
    this.names.check()
    this.coherence.onRingChange(this.view.ring.lostSince(this.#ring))
    this.#ring = this.view.ring
    this.transfers.ringChanged()
    void this.updateLease()
    this.#init.onRing()
  }

  /**
   * Probes a member on behalf of another one that cannot hear it. A former member is tried as well: 1. it leaves, and
   * starts again with its id and address; 2. the asker has heard of neither, and a firewall refuses it; 3. the asker
   * would take it for dead, and finish a removal without it. This node misses a process that takes longer than
   * FORMER_MEMBER_TIMEOUT to connect.
   */
  async #probe (id: string): Promise<Probed> {
    const { network: { dialler }, probeTimeout } = this.#init
    if (this.view.has(id)) return this.network.hears(id, probeTimeout)
    if (!this.network.hasMet(id) || this.roster.isExcluded(id)) return 'gone'
    const heard = await this.network.hears(id, Math.min(probeTimeout, FORMER_MEMBER_TIMEOUT))
    // a container's address vanishes with it, and refuses nothing
    return dialler.isConnected(this.network.peer(id).peerId) ? heard : 'gone'
  }

  #group (name: string): CacheGroup<unknown> {
    const group = this.#init.groups.get(name)
    if (group === undefined) throw new GroupNotFoundError(name)
    return group
  }
}
