// Peers as the user names them: adding, replacing and removing them by hand.

import { InvalidParametersError, NotStartedError } from '@libp2p/interface'
import { Concurrency, putLast } from '../util/limits.js'
import { MAX_LIST_DIALS, MAX_MEMBERS } from '../util/constants.js'
import { HandshakeRefusedError, PeerUnreachableError, messageOf } from '../api/errors.js'
import { untilAborted } from '../util/abort-signal.js'
import { isName, isPeerId, parseAddress, parsePeerId, peerIdIn } from '../rpc/addresses.js'
import { describedBy } from './membership/member-record.js'
import { refuse } from '../api/validation.js'
import type { Clock, Timer } from '../util/clock.js'
import type { Member } from '../api/types/group.js'
import type { MemberRecord } from './membership/member-record.js'
import type { Dialler } from '../rpc/dialler.js'
import type { Network } from '../rpc/network.js'
import type { TableExchange } from '../rpc/member-news.js'
import type { View } from './view.js'
import type { Whose } from './discovery/address-list.js'
import type { Roster } from './roster.js'
import type { MemberChange } from './membership/verdicts.js'
import type { AbortOptions, Connection, PeerId } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'

export interface AdmissionInit {
  cluster: string
  self: PeerId
  view: View
  dialler: Dialler
  exchange: TableExchange
  network: Network
  ownAddresses: () => Multiaddr[]
  isOpen: () => boolean
  /** Why a peer cannot be a member, by its own record; undefined = it can. */
  refusal: (record: MemberRecord) => string | undefined
  /** A peer was reached and belongs to the cluster. */
  admit: (record: MemberRecord, byUser: boolean) => void
  /** Removes a member from this node's ring. */
  expel: (id: string) => void
  /**
   * A member, or this node, has answered at an address that it does not list as its own: others may answer there next
   * time.
   * @default nobody is told
   */
  onElsewhere?: ((address: Multiaddr, id: string) => void) | undefined
}

export class Admission {
  readonly #init: AdmissionInit
  /** Dials under way, by address, so that a peer that is found several times at once is dialled once. */
  readonly #underWay = new Map<string, Promise<PeerId>>()
  /**
   * The peer that answered at each address, as given. After a disconnect `isStill` is false: another peer may be there,
   * or the same one with another weight. At most MAX_MEMBERS.
   */
  readonly #answeredAt = new Map<string, { readonly id: string, isStill: boolean }>()
  readonly #dials = new Concurrency(MAX_LIST_DIALS)
  /** Lists are applied one after the other: each replaces the one before. */
  readonly #lists = new Concurrency(1)
  /**
   * Counts removals of peers. `#removedAt` holds the count at each peer's last removal, for at most MAX_MEMBERS peers.
   */
  #removals = 0
  readonly #removedAt = new Map<string, number>()

  constructor (init: AdmissionInit) {
    this.#init = init
  }

  /** See Groupcache.addPeer. @param options - `byUser`: false for what a discovery source has found */
  async add (peer: string | Multiaddr, options: AdmissionOptions = {}): Promise<PeerId> {
    const address = parseAddress(peer)
    this.#checkOpen()
    const id =
      this.idOf(address) === this.#init.self.toString() ? this.#init.self : await this.#admit(address, options)
    if (id.equals(this.#init.self)) {
      throw new InvalidParametersError(
        `peer: expected another node, got this node's own address ${address.toString()}`
      )
    }
    return id
  }

  /**
   * Dials an address to see which peer answers now, even if one has answered before.
   * @returns this node's id where it was this node
   */
  async lookAgain (address: Multiaddr): Promise<PeerId> {
    this.#checkOpen()
    return this.#admit(address, { byUser: false })
  }

  /**
   * See Groupcache.setPeers, which changes the ring once, when all dials have ended.
   *
   * @param keep - for a list from discovery: ids of members that stay, listed or not. Its peers join as they answer
   */
  async replace (peers: Iterable<string | Multiaddr>, keep?: ReadonlySet<string>): Promise<void> {
    if (peers === null || typeof peers !== 'object' || !(Symbol.iterator in peers)) {
      refuse('peers', 'an iterable of multiaddrs', peers)
    }
    this.#checkOpen()
    // a copy: the caller may change the list while it waits for its turn
    const list = [...peers]
    await this.#lists.run(() => this.#replace(list, keep))
  }

  async #replace (peers: ReadonlyArray<string | Multiaddr>, keep?: ReadonlySet<string>): Promise<void> {
    this.#checkOpen()
    const before = this.#init.view.members
    const deferred: Array<() => void> = []
    const outcomes = await this.#addEach(peers, keep === undefined ? { deferred } : {})
    if (this.#init.isOpen()) for (const admit of deferred) admit()
    // a member that is listed and cannot be reached just now stays
    const listed = new Set(outcomes.map(({ id }) => id))
    for (const { self, peerId } of before) {
      const id = peerId.toString()
      if (!self && !listed.has(id) && keep?.has(id) !== true) this.#init.expel(id)
    }
    throwFailures(outcomes)
  }

  /** See Groupcache.removePeer. */
  remove (peer: string | PeerId | Multiaddr): void {
    const id = this.idOf(peer)
    if (id === this.#init.self.toString()) {
      throw new InvalidParametersError('peer: expected another node, got this one; use stop()')
    }
    if (id === undefined) return
    putLast(this.#removedAt, id, ++this.#removals, MAX_MEMBERS)
    this.#init.expel(id)
  }

  /** Marks a peer's addresses as uncertain: it may come back elsewhere, and another peer may take its address. */
  disconnected (id: string): void {
    for (const answerer of this.#answeredAt.values()) if (answerer.id === id) answerer.isStill = false
  }

  /**
   * The id of a peer that is named by its id or by an address, which may lack the id.
   *
   * @returns undefined for an address that is neither ours nor a member's
   * @throws InvalidParametersError if `peer` is neither a peer id nor an address
   */
  idOf (peer: string | PeerId | Multiaddr): string | undefined {
    if (isPeerId(peer)) return peer.toString()
    if (typeof peer === 'string' && !/[/:]/.test(peer)) {
      const id = parsePeerId(peer)
      if (id === undefined) refuse('peer', 'a peer id or a multiaddr such as /ip4/10.0.0.7/tcp/4001', peer)
      return id.toString()
    }
    const address = parseAddress(peer)
    const named = peerIdIn(address) ?? this.#answeredAt.get(address.toString())?.id
    if (named !== undefined) return named
    const isAt = (candidate: Multiaddr): boolean => candidate.toString().startsWith(`${address.toString()}/p2p/`)
    if (this.#init.ownAddresses().some(isAt)) return this.#init.self.toString()
    return this.#init.view.members.find(({ multiaddrs }) => multiaddrs.some(isAt))?.peerId.toString()
  }

  #admit (address: Multiaddr, options: AdmissionOptions): Promise<PeerId> {
    // such a caller gets a dial of its own: it must neither fail nor delay other callers
    if (options.signal !== undefined || options.deferred !== undefined) return this.#reach(address, options)
    const text = `${options.byUser ?? true} ${address.toString()}`
    const underWay = this.#underWay.get(text)
    if (underWay !== undefined) return underWay
    const admitted = this.#reach(address, options).finally(() => { this.#underWay.delete(text) })
    this.#underWay.set(text, admitted)
    return admitted
  }

  async #reach (address: Multiaddr, { signal, byUser = true, deferred }: AdmissionOptions): Promise<PeerId> {
    const { dialler, exchange, network } = this.#init
    let connection: Connection | undefined
    const removals = this.#removals
    let refusal: string | undefined
    try {
      connection = await dialler.connect(address, signal)
      // a service may stop while its node goes on: the swap would wait for its next start
      this.#checkOpen()
      const { remotePeer } = connection
      if (remotePeer.equals(this.#init.self)) return remotePeer
      const record = await exchange.swap(remotePeer, signal)
      refusal = this.#init.refusal(record)
      if (refusal !== undefined) throw new Error(refusal)
      await untilAborted(signal, network.peer(remotePeer).connect())
      const isRemoved = (): boolean => (this.#removedAt.get(record.id) ?? 0) > removals
      if (isRemoved()) throw new Error('it was removed meanwhile')
      if (deferred === undefined) this.#init.admit(record, byUser)
      else deferred.push(() => { if (!isRemoved()) this.#init.admit(record, byUser) })
      this.#noteWhere(address, connection.remoteAddr, record.id, record.addresses)
      putLast(this.#answeredAt, address.toString(), { id: record.id, isStill: true }, MAX_MEMBERS)
      return remotePeer
    } catch (err) {
      if (
        signal?.aborted === true ||
        err instanceof HandshakeRefusedError ||
        (err instanceof NotStartedError && !this.#init.isOpen())
      ) { throw err }
      // an address of ours that only dialling could tell, a DNS name for example
      if (isOfSelf(err)) {
        // in manual mode lists are gone through again and again; a DNS name may lead to another peer next time
        if (!isName(address)) {
          putLast(this.#answeredAt, address.toString(), { id: this.#init.self.toString(), isStill: true }, MAX_MEMBERS)
        }
        this.#noteWhere(address, address, this.#init.self.toString(), this.#init.ownAddresses().map(String))
        return this.#init.self
      }
      // the peer may be a member by now, through what it has sent on that connection
      const member = connection === undefined ? undefined : this.#init.view.get(connection.remotePeer.toString())
      if (member !== undefined && connection !== undefined) {
        this.#noteWhere(address, connection.remoteAddr, member.peerId.toString(), member.multiaddrs.map(String))
      }
      const failure = new PeerUnreachableError(address.toString(), refusal ?? this.#explain(err, connection), err)
      // both know of each other by now, and have nothing to say
      if (refusal !== undefined && connection !== undefined) dialler.abort(connection.remotePeer, failure)
      throw failure
    }
  }

  /**
   * @param where - the address that was dialled, with a name in it resolved
   * @param addresses - where the peer that answered says that it listens
   */
  #noteWhere (address: Multiaddr, where: Multiaddr, id: string, addresses: readonly string[]): void {
    const isItsOwn = addresses.some(
      own => own === where.toString() || own.startsWith(`${withoutPeer(where)}/p2p/`) || own === withoutPeer(where)
    )
    if (peerIdIn(address) === undefined && !isItsOwn) this.#init.onElsewhere?.(address, id)
  }

  #addEach (peers: ReadonlyArray<string | Multiaddr>, options: AdmissionOptions): Promise<AdmissionOutcome[]> {
    return Promise.all(peers.map(async (peer): Promise<AdmissionOutcome> => {
      let id: string | undefined
      let isMember = false
      try {
        const address = parseAddress(peer)
        id = this.idOf(address)
        const member = id === undefined ? undefined : this.#init.view.get(id)
        isMember = member !== undefined
        if (member !== undefined && this.#isSettled(address, member)) return { id }
        return { id: (await this.#dials.run(() => this.#admit(address, options))).toString() }
      } catch (err) {
        return isMember ? { id } : { id, error: err as Error }
      }
    }))
  }

  /** Whether a dial would tell nothing new of a member that is named by this address. */
  #isSettled (address: Multiaddr, { self, peerId, multiaddrs }: Member): boolean {
    if (self) return true
    if (this.#init.dialler.isConnected(peerId)) return this.#answeredAt.get(address.toString())?.isStill !== false
    // it is known to listen there, and is dialled when it is asked
    return peerIdIn(address) !== undefined && multiaddrs.some(known => known.equals(address))
  }

  #checkOpen (): void {
    if (!this.#init.isOpen()) throw new NotStartedError('the node is not started, or was stopped')
  }

  #explain (err: unknown, connection: Connection | undefined): string {
    if (err instanceof Error && err.name === 'UnsupportedProtocolError') {
      return `it is no member of cluster "${this.#init.cluster}" of a version that this node speaks`
    }
    if (err instanceof Error && err.name === 'TimeoutError') return 'it did not answer in time'
    // the other side cuts off a peer that its `allow` does not list after the handshake, and gives no reason
    if (connection !== undefined && connection.status !== 'open') {
      return `it ended the connection right after the handshake; where it has an \`allow\` list, that has to name this node, ${this.#init.self.toString()}: ${messageOf(err)}`
    }
    return messageOf(err)
  }
}

function withoutPeer (address: Multiaddr): string {
  return address.toString().replace(/\/p2p\/[^/]+$/, '')
}

export interface AdmissionOptions extends AbortOptions {
  byUser?: boolean
  /** Receives the step that puts the peer on the ring, for the caller to run later. */
  deferred?: Array<() => void>
}

interface AdmissionOutcome {
  id: string | undefined
  error?: Error
}

/**
 * Whether a dial failed because it led to this node. Also true if a DNS name led to this node and to others, none of
 * which answered.
 */
function isOfSelf (err: unknown): boolean {
  if (err instanceof AggregateError) return err.errors.some(isOfSelf)
  return err instanceof Error && err.name === 'InvalidPeerIdError' && err.message.includes('dial self')
}

function throwFailures (outcomes: readonly AdmissionOutcome[]): void {
  const failures = outcomes.flatMap(({ error }) => error ?? [])
  if (failures.length === 0) return
  throw new AggregateError(
    failures,
    `${failures.length} of ${outcomes.length} peers could not be added: ${failures.map(messageOf).join('; ')}`
  )
}

export interface KnownPeersInit {
  view: View
  roster: Roster
  admission: Admission
  isManual: boolean
  isConnected: (peer: PeerId) => boolean
}

/** Tells discovery which peers it need not dial. */
export class KnownPeers {
  readonly #init: KnownPeersInit

  constructor (init: KnownPeersInit) {
    this.#init = init
  }

  /**
   * Discovery can ignore a peer that is a member, or that the user removed. With gossip the membership
   * connects to members, at leisure; fifty nodes that each dialled all others at once would drown in handshakes.
   */
  isSettled (peer: PeerId): boolean {
    const { view, roster, isManual, isConnected } = this.#init
    const id = peer.toString()
    if (roster.isExcluded(id)) return true
    return isManual ? isConnected(peer) : view.get(id) !== undefined
  }

  /**
   * 'own' = this node's address; 'known' = that of a member, connected or soon to be, or of a peer that the user
   * removed; undefined = unknown.
   */
  whose (address: Multiaddr): Whose | undefined {
    const { view, roster, admission } = this.#init
    const id = admission.idOf(address)
    const member = id === undefined ? undefined : view.get(id)
    if (member?.self === true) return 'own'
    return member !== undefined || (id !== undefined && roster.isExcluded(id)) ? 'known' : undefined
  }
}

// Membership by hand: the members are this node and those it was told of.

export class ManualMembers {
  readonly #onChange: (change: MemberChange) => void
  readonly #members = new Map<string, MemberRecord>()
  #self: MemberRecord

  constructor (self: MemberRecord, onChange: (change: MemberChange) => void) {
    this.#self = self
    this.#onChange = onChange
  }

  get self (): MemberRecord {
    return this.#self
  }

  start (addresses: readonly string[]): void {
    this.#self = { ...this.#self, addresses, state: 'alive' }
  }

  readdress (addresses: readonly string[]): void {
    if (addresses.join() === this.#self.addresses.join()) return
    this.#self = { ...this.#self, addresses }
    this.#onChange({ kind: 'update', member: this.#self })
  }

  records (): MemberRecord[] {
    return [this.#self]
  }

  all (): MemberRecord[] {
    return [...this.#members.values()]
  }

  /**
   * Adds or updates a member. This node never hears when the member begins a group, so it takes the member to have
   * every group.
   */
  add (told: MemberRecord): void {
    const { app: _app, groups: _groups, ...place } = told
    const record = describedBy(place, told)
    const kind = this.#members.has(record.id) ? 'update' : 'join'
    this.#members.set(record.id, record)
    this.#onChange({ kind, member: record })
  }

  remove (id: string): void {
    const record = this.#members.get(id)
    if (record === undefined) return
    this.#members.delete(id)
    this.#onChange({ kind: 'leave', member: { ...record, state: 'left' } })
  }
}

/** Milliseconds between two pings: firewalls forget connections that are idle for less than a minute. */
const KEPT_ALIVE_EVERY = 5_000
const PING_TIMEOUT = 4_000

export interface KeptAliveInit {
  /** The ids of all members but this node. */
  members: () => readonly string[]
  ping: (id: string, timeout: number) => Promise<boolean>
  clock: Clock
}

/**
 * With manual membership nothing probes members, so this pings them. That keeps connections alive, and finds a silently
 * lost one before a get has to wait for it.
 */
export class KeptAlive {
  readonly #init: KeptAliveInit
  #timer: Timer | undefined

  constructor (init: KeptAliveInit) {
    this.#init = init
  }

  start (): void {
    const { members, ping, clock } = this.#init
    this.#timer = clock.setTimeout(() => {
      for (const id of members()) void ping(id, PING_TIMEOUT)
      this.start()
    }, KEPT_ALIVE_EVERY)
  }

  stop (): void {
    this.#init.clock.clearTimeout(this.#timer)
  }
}
