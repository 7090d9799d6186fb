// Connects the parts of a node that need only its members and a way to reach them: the ring, requests, removals and
// transfers. The core is kept apart from the real network, so that it also runs in virtual time.

import { Coherence } from '../write/coherence.ts'
import { ConnectionLostError, GroupNotFoundError, PeerUnreachableError } from '../model/errors.ts'
import { Answerers } from '../rpc/answering/answerers.ts'
import { hash32 } from '../ring/hash-ring.ts'
import { Mailbox } from '../rpc/mail/mailbox.ts'
import { Network, type NetworkInit } from '../rpc/network.ts'
import { NEWS, POLL, PROBE, RECORD, type Probed } from '../rpc/messages/cluster.ts'
import { isClient } from '../membership/record.ts'
import { handleReads } from '../read/handlers.ts'
import { NameCheck } from '../peers/name-check.ts'
import { Roster } from '../peers/roster.ts'
import { Succession } from '../transfer/succession.ts'
import { Transfers } from '../transfer/transfers.ts'
import { ANSWER_TIME, TICK } from '../model/patience.ts'
import { waitUntil } from '../runtime/time/wait.ts'
import { OwnLease } from './own-lease.ts'
import type { NodeEvents } from '../peers/node-context.ts'
import type { LineTransport } from '../rpc/mail/line-transport.ts'
import type { MailboxStatus } from '../rpc/messages/mail.ts'
import type { View } from '../peers/view.ts'
import type { Peers } from '../read/peers.ts'
import type { CacheGroup } from '../read/cache-group.ts'
import type { CoreContext } from '../peers/context.ts'

/**
 * The most milliseconds that a probe dials a former member. If its address has vanished, the asker must hear "gone"
 * before its patience ends (membership/reachability.ts), or it waits for a lease.
 */
const FORMER_MEMBER_TIMEOUT = 2 * TICK

/** How a node reaches the others: by libp2p, or in the simulation. */
interface CoreTransport extends Pick<
  NetworkInit,
  'protocol' | 'relayProtocol' | 'timeout' | 'dialler' | 'registrar' | 'observer' | 'onApart' | 'onSilent'
> {
  /** Milliseconds that a member has to answer when another one wants to know whether it does. */
  probeTimeout: number
  /** @default the node has no mailbox, and sends no letters */
  lines?: LineTransport | undefined
}

/** A sample of this many members shows whether most members are slow. */
const MAX_SAMPLED_PEERS = 9
/** The most clients that an owner asks about another owner. */
const MAX_RELAYING_CLIENTS = 3

export class RingCore {
  readonly context: CoreContext
  readonly roster: Roster
  readonly view: View
  readonly coherence: Coherence
  readonly network: Network
  readonly mailbox: Mailbox
  /** Each part of a node registers the handlers of its own requests here. */
  readonly answerers: Answerers = new Answerers(request => {
    const { server } = this.#group(request.group)
    this.view.askedBy(request.peer, request.group)
    return this.#meet(request.peer)?.then(() => server.serve(request)) ?? server.serve(request)
  })

  readonly lease: OwnLease
  readonly transfers: Transfers
  readonly names: NameCheck
  readonly succession: Succession
  readonly unsentGets: Peers['unsentGets'] = new Set()
  readonly #groupsById: Peers['groupsById'] = new Map()
  /** The ring of all members when its last change was reported. */
  #ring: View['ring']

  constructor (node: Omit<CoreContext, 'roster' | 'view' | 'network'>, transport: CoreTransport) {
    const { self, groups, membership, clock, awake, random, log } = node
    const roster = this.roster = new Roster(node)
    const view = this.view = roster.view
    const network: Network = this.network = new Network({
      ...transport,
      self: self.id,
      probe: id => this.#probe(id, transport),
      clock,
      awake,
      random,
      log,
      nameOf: view.nameOf,
      versionOf: view.versionOf,
      others: () => view.peers(),
      witnessesOf: () => view.otherOwners(),
      clientsFor: id => this.#clientsFor(id),
      mayDial: id => view.isPeer(id),
      // each member has a sample of its own, or a few members would get the pings of all
      sample: () =>
        view.ring.owners(hash32(self.id), MAX_SAMPLED_PEERS).flatMap(id => id === self.id ? [] : network.peer(id)),
      isWelcome: id => !roster.isExcluded(id),
      answers: this.answerers,
      beforeMessage: asker => { mailbox.beforeMessage(asker) },
      onStreamChange: () => { mailbox.update() },
      onPeer: id => this.#onStream(id, transport)
    })
    const context = this.context = { ...node, roster, view, network }
    const lacksLease = (id: string): boolean => membership().get?.(id)?.lease === 'none'
    const mailbox: Mailbox = this.mailbox = new Mailbox({
      ...context,
      lacksLease,
      startOf: id => membership().get?.(id)?.since,
      ringMarks: () => this.#ringMarks()
    }, transport.lines)
    this.coherence = new Coherence({
      ...context,
      mailbox,
      onStandstill: () => { this.transfers.ringChanged(true) },
      ownsNothing: id => (id === self.id ? self : view.get(id))?.weight === 0,
      meet: id => this.lease.joining ?? this.#meet(id),
      candidates: () => membership().candidates ?? [],
      lacksLease,
      saidGoodbye: id => membership().get?.(id)?.state === 'left',
      onQuorum: isHeld => { node.events.emit('quorum', isHeld) },
      onExpiry: removal => { node.events.emit('expiry', removal) },
      ownedLately: (key, group) => this.transfers.ownedLately(key, group)
    })
    this.lease = new OwnLease(context, this.coherence)
    this.transfers = new Transfers({
      ...context,
      coherence: this.coherence,
      isPredecessor: id => this.succession.isPredecessor(id),
      hasSyncedWith: id => this.coherence.catchUp.hasSyncedWith(id),
      hasLeft: id => !view.has(id) && !roster.isExcluded(id)
    }, groups)
    this.succession = new Succession(context, this.lease)
    this.names = new NameCheck(context)
    this.#ring = view.ring

    node.events.on('member', this.#onMember).on('ring', this.#onRing).on('gone', this.#onGone)
      .on('groups', () => { this.transfers.termsChanged() })
      .on('changing', id => { mailbox.beforeChange(id) }).on('ring', mailbox.update)
    this.answerers
      .on(PROBE, (_peer, member) => this.#probe(member, transport))
      .on(POLL, (_peer, member) => network.reach.poll(member))
      .on(RECORD, (peer, record) => membership().accept?.(peer, record) ?? false)
      .on(NEWS, (peer, news) => membership().hearNews?.(peer, news) ?? false)
    handleReads(this.answerers, this.#group, this.#meet)
    for (const part of [this.coherence, this.transfers, this.succession, mailbox]) part.handleRequests(this.answerers)
  }

  /** An owner stores no set before it has caught up with the others, since an earlier removal would drop the value. */
  #ringMarks (): MailboxStatus['groups'] | undefined {
    const { view, groups } = this.context
    if (view.isClient(view.self)) return []
    const { catchUp } = this.coherence
    if (this.lease.joining !== undefined || (catchUp.isJoining && !catchUp.isComplete)) return undefined
    return Array.from(groups.keys(), name => ({ name, mark: view.ringOf(name).current.mark }))
  }

  /**
   * This node begins a group, which is among `groups` already. The node takes its keys over from members that have the
   * group, as a member that joins does.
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
      isEnabled: view.isEnabled(view.self),
      members: view,
      ring: view.ringOf(group),
      network,
      fence: coherence.fence,
      mailbox: this.mailbox,
      bars: coherence.bars,
      removals: coherence.writer,
      openWrites: coherence.openWrites,
      touches: coherence.toucher,
      evicted: coherence.fills.evicted,
      hasQuorum: coherence.quorum !== undefined,
      groupsById: this.#groupsById,
      unsentGets: this.unsentGets,
      holders: () => view.ids.filter(id =>
        id === view.self || (!view.isClient(id) && view.isEnabled(id) && view.ringOf(group).isAt(id))),
      hasEnded: id => network.peer(id).isGone || this.context.membership().get?.(id)?.state === 'left',
      untilJoined: () => this.lease.joining,
      cyclesOf: name => this.context.groups.get(name)?.cycles,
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

  close (): void {
    this.mailbox.stop()
    this.view.isOpen = false
    this.coherence.stop()
    this.transfers.stop()
    this.succession.stop()
    this.names.clear()
    this.names.isLeaving = false
  }

  /**
   * Ends the streams of a lost member, which is notified of no removals from now on. If they stayed open:
   * 1. The member is cut off, and declared dead.
   * 2. A key is removed.
   * 3. The member is back before any stream has ended, so it does not catch up, and keeps the value.
   *
   * A member that says goodbye keeps its streams until it stops: it waits for the answer, and loads what it was asked
   * for. A get that waits for a member that was declared dead goes elsewhere: at once if its process has ended.
   */
  readonly #onMember = (...[kind, member, { isClient, hasEnded = false }]: NodeEvents['member']): void => {
    if (isClient && this.view.isClient(this.view.self)) return this.#onOtherClient(kind, member.peerId.toString())
    const peer = this.network.peer(member.peerId)
    const { id } = peer
    this.names.check()
    // a member that the user removed has not said goodbye, and keeps running
    const isLeaving = kind === 'leave' && !this.roster.isExcluded(id)
    peer.setLeaving(isLeaving)
    if (kind === 'join') {
      this.coherence.onJoin(id)
      this.transfers.onJoin(id, !peer.wasMet && this.context.membership().isExpected?.(id) === true)
    } else {
      const isSilent = kind === 'fail' && !hasEnded
      const reason = isSilent
        ? new PeerUnreachableError(id, 'it was declared dead')
        : new ConnectionLostError('it left the ring')
      if (hasEnded) peer.ended(reason)
      else if (!isLeaving) peer.endStreams(reason)
      this.coherence.onLost(id, isClient)
    }
    this.succession.membersChanged(kind)
  }

  /** Two clients have streams only for the live page and for adapters, and only those are affected. */
  #onOtherClient (kind: NodeEvents['member'][0], id: string): void {
    const peer = this.network.known(id)
    // a client that has said goodbye may open one more stream, whose lease ends with its connection
    peer?.setLeaving(kind === 'leave')
    if (kind === 'join') peer?.reached()
    else peer?.ended(new ConnectionLostError('it is no member any more'))
  }

  /**
   * Resolves when the gets of a peer's new stream may be answered. Two clients exchange no values, so they need no
   * catch-up. A stream through an owner may overtake the news of its client, and waits for the news.
   */
  async #onStream (id: string, { dialler }: CoreTransport): Promise<void> {
    const { view, network, awake, membership } = this.context
    const isKnown = (): boolean => membership().get?.(id) !== undefined || dialler.isConnected(network.peer(id).peerId)
    if (view.isClient(view.self) && !view.has(id) && !isKnown()) await waitUntil(awake, ANSWER_TIME, isKnown)
    if (view.isPeer(id)) await this.coherence.onPeer(id)
  }

  /**
   * Only owners reach a client. About an owner, a few clients are asked too, so that two stores stay one cluster if a
   * firewall parts them. Those that have answered last are the least likely to be frozen.
   */
  #clientsFor (id: string): string[] {
    const { view, network, membership } = this.context
    if (view.isClient(id) || isClient(membership().get?.(id))) return []
    return view.peers().flatMap(other => view.isClient(other) ? network.peer(other) : [])
      .filter(({ answeredDirectlyAt, isSilent }) => answeredDirectlyAt > -Infinity && !isSilent)
      .sort((a, b) => b.answeredDirectlyAt - a.answeredDirectlyAt)
      .slice(0, MAX_RELAYING_CLIENTS).map(peer => peer.id)
  }

  /** The others had declared this node dead. */
  onDeclaredDead (): void {
    this.coherence.resync.onDeclaredDead()
    this.transfers.ringChanged(true)
  }

  readonly #onRing = (): void => {
    this.names.check()
    this.coherence.onRingChange(this.view.ring.lostSince(this.#ring))
    this.#ring = this.view.ring
    this.transfers.ringChanged()
    void this.lease.update()
  }

  readonly #onGone = (id: string): void => {
    this.transfers.onGone(id)
  }

  /**
   * Probes a member on behalf of another one that cannot hear it. A former member is tried as well. Otherwise:
   * 1. The member leaves, and starts again with its id and address.
   * 2. The asker has heard of neither, and a firewall refuses it.
   * 3. The asker takes it for dead, and finishes a removal without it.
   * This node misses a process that takes longer than FORMER_MEMBER_TIMEOUT to connect.
   */
  async #probe (id: string, { dialler, probeTimeout }: CoreTransport): Promise<Probed> {
    // a client never dials another one
    if (!this.view.isPeer(id)) return 'gone'
    if (this.view.has(id)) return this.network.hears(id, probeTimeout)
    if (!this.network.hasMet(id) || this.roster.isExcluded(id)) return 'gone'
    const heard = await this.network.hears(id, Math.min(probeTimeout, FORMER_MEMBER_TIMEOUT))
    // a container's address vanishes with it, and refuses nothing
    return dialler.isConnected(this.network.peer(id).peerId) ? heard : 'gone'
  }

  readonly #meet = (id: string): Promise<unknown> | undefined => this.context.membership().meet?.(id)

  readonly #group = (name: string): CacheGroup<unknown> => {
    const group = this.context.groups.get(name)
    if (group === undefined) throw new GroupNotFoundError(name)
    return group
  }
}
