// Adds, replaces and removes peers that the user or a discovery source names by address.

import { InvalidParametersError, type Connection, type PeerId } from '@libp2p/interface'
import { HandshakeRefusedError, PeerUnreachableError, messageOf, notStarted } from '../model/errors.ts'
import { refuse } from '../model/validation.ts'
import { isName, isPeerId, parseAddress, parsePeerId, peerIdIn } from '../transport/addresses.ts'
import { isUnserved } from '../transport/error-texts.ts'
import { untilAborted } from '../runtime/async/abort-signal.ts'
import { MAX_LIST_DIALS } from '../discovery/address-list.ts'
import { MAX_MEMBERS } from '../model/limits.ts'
import { Concurrency } from '../runtime/async/concurrency.ts'
import { putLast } from '../runtime/data/collections.ts'
import { singleFlight } from '../runtime/async/single-flight.ts'
import { isPresent } from '../model/presence.ts'
import type { MemberRecord } from '../membership/record.ts'
import { ManualMembership } from './manual-membership.ts'
import type { Refusal } from './refusal.ts'
import { SharedAddresses } from './shared-addresses.ts'
import { isObject } from '../runtime/data/objects.ts'
import type { Member, SignalOptions } from '../model/types/group.ts'
import type { TableExchange } from '../rpc/table-exchange.ts'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { ClusterContext } from './context.ts'

interface AdmissionContext extends Pick<
  ClusterContext,
  'components' | 'settings' | 'roster' | 'view' | 'network' | 'dialler' | 'membership' | 'clock' | 'random' | 'warn'
> {
  readonly refusal: Refusal
  /** Called when a host has accepted a connection. The promise resolves when its peer is admitted, or will not be. */
  readonly onHandshake: (ended: Promise<void>, peer: string | undefined) => void
}

interface AdmissionOptions extends SignalOptions {
  /** False for a peer that discovery has found. @default true */
  byUser?: boolean
  /** Receives the step that puts the peer on the ring, for the caller to run later. */
  deferred?: Array<() => void>
}

export class Admission {
  readonly sharedAddresses: SharedAddresses
  /** The connections on which this class exchanges the first tables. */
  readonly connections = new WeakSet<Connection>()
  /** An address that was dialled has led to this node itself. */
  hasDialledSelf = false
  readonly #node: AdmissionContext
  readonly #exchange: TableExchange
  /** Dials in flight, by address, so that a peer that is found several times at once is dialled once. */
  readonly #inFlight = new Map<string, Promise<PeerId>>()
  /**
   * The peer that answered at each address, as given. After a disconnect `isCurrent` is false: another peer may be
   * there, or the same one with another weight. At most MAX_MEMBERS.
   */
  readonly #answeredAt = new Map<string, { readonly id: string, isCurrent: boolean }>()
  readonly #dials = new Concurrency(MAX_LIST_DIALS)
  /** Lists are applied one after the other: each replaces the one before. */
  readonly #lists = new Concurrency(1)
  /** Counts removals of peers. */
  #removals = 0
  /** The value of `#removals` at each peer's last removal, for at most MAX_MEMBERS peers. */
  readonly #removedAt = new Map<string, number>()

  constructor (node: AdmissionContext, exchange: TableExchange) {
    this.#node = node
    this.#exchange = exchange
    this.sharedAddresses = new SharedAddresses({
      view: node.view,
      clock: node.clock,
      random: node.random,
      warn: node.warn,
      // another peer than before may answer, or this node
      dial: async address => {
        this.#checkOpen()
        return this.#dialOnce(address, { byUser: false })
      }
    })
  }

  /** See Groupcache.addPeer. */
  async add (peer: string | Multiaddr, options: AdmissionOptions = {}): Promise<PeerId> {
    const { self } = this.#node.view
    const address = parseAddress(peer)
    this.#checkOpen()
    const peerId = this.idOf(address) === self ? undefined : await this.#dialOnce(address, options)
    if (peerId !== undefined && peerId.toString() !== self) return peerId
    throw new InvalidParametersError(`peer: expected another node, got this node's own address ${address.toString()}`)
  }

  /**
   * See Groupcache.setPeers, which changes the ring once, when all dials have ended.
   *
   * @param keep - for a list from discovery: ids of members that stay, listed or not. Its peers join as they answer
   */
  async replace (peers: Iterable<string | Multiaddr>, keep?: ReadonlySet<string>): Promise<void> {
    const { view } = this.#node
    if (!isObject(peers) || !(Symbol.iterator in peers)) {
      refuse('peers', 'an iterable of multiaddrs', peers)
    }
    this.#checkOpen()
    // a copy: the caller may change the list while it waits for its turn
    const list = [...peers]
    await this.#lists.run(async () => {
      this.#checkOpen()
      const before = view.others()
      const deferred: Array<() => void> = []
      const errors: unknown[] = []
      const listed = new Set(await Promise.all(list.map(async (peer, i) => {
        let id: string | undefined
        let member: Member | undefined
        try {
          const address = parseAddress(peer)
          id = this.idOf(address)
          member = view.get(id ?? '')
          if (member !== undefined && this.#isKnownAt(address, member)) return id
          return String(await this.#dials.run(() => this.#dialOnce(address, keep === undefined ? { deferred } : {})))
        } catch (err) {
          // a member that is listed and cannot be reached just now stays
          if (member === undefined) errors[i] = err
          return id
        }
      })))
      if (view.isOpen) for (const admit of deferred) admit()
      for (const id of before) if (!listed.has(id) && keep?.has(id) !== true) this.#expel(id)
      const failures = Object.values(errors)
      if (failures.length === 0) return
      const reasons = failures.map(messageOf).join('; ')
      throw new AggregateError(failures, `${failures.length} of ${list.length} peers could not be added: ${reasons}`)
    })
  }

  /** See Groupcache.removePeer. */
  remove (peer: string | PeerId | Multiaddr): void {
    const { view } = this.#node
    const id = this.idOf(peer)
    if (id === view.self) throw new InvalidParametersError('peer: expected another node, got this one; use stop()')
    if (id === undefined) return
    putLast(this.#removedAt, id, ++this.#removals, MAX_MEMBERS)
    this.#expel(id)
  }

  /** Marks a peer's addresses as uncertain: it may come back elsewhere, and another peer may take its address. */
  disconnected (id: string): void {
    for (const answerer of this.#answeredAt.values()) if (answerer.id === id) answerer.isCurrent = false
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
      return String(
        parsePeerId(peer) ?? refuse('peer', 'a peer id or a multiaddr such as /ip4/10.0.0.7/tcp/4001', peer)
      )
    }
    const address = parseAddress(peer)
    return peerIdIn(address) ?? this.#answeredAt.get(address.toString())?.id ?? this.#findListener(address)
  }

  /** The id of the member that lists an address as its own. */
  #findListener (address: Multiaddr): string | undefined {
    const { view, components } = this.#node
    const isAt = (candidate: Multiaddr): boolean => candidate.toString().startsWith(`${address.toString()}/p2p/`)
    if (components.addressManager.getAddresses().some(isAt)) return view.self
    return view.members.find(each => each.multiaddrs.some(isAt))?.peerId.toString()
  }

  #dialOnce (address: Multiaddr, options: AdmissionOptions): Promise<PeerId> {
    // such a caller gets a dial of its own: it must neither fail nor delay other callers
    if (options.signal !== undefined || options.deferred !== undefined) return this.#dial(address, options)
    const key = `${options.byUser ?? true} ${address.toString()}`
    return singleFlight(this.#inFlight, key, () => this.#dial(address, options))
  }

  /** Connects, exchanges tables, and admits the peer. @returns the peer's id, which may be this node's */
  async #dial (address: Multiaddr, options: AdmissionOptions, isRepeated = false): Promise<PeerId> {
    const { signal, byUser = true, deferred } = options
    const { view, dialler, network } = this.#node
    const removals = this.#removals
    const remember = (id: string): void => {
      putLast(this.#answeredAt, address.toString(), { id, isCurrent: true }, MAX_MEMBERS)
    }
    let connection: Connection | undefined
    let refusal: string | undefined
    const ended = Promise.withResolvers<void>()
    try {
      connection = await dialler.connect(address, signal, () => {
        // who has answered there before says nothing: a load balancer may lead to another process this time
        this.#node.onHandshake(ended.promise, peerIdIn(address) ?? this.#findListener(address))
      })
      // a service may stop while its node goes on: the exchange would wait for its next start
      this.#checkOpen()
      const { remotePeer } = connection
      if (remotePeer.toString() === view.self) {
        this.hasDialledSelf = true
        return remotePeer
      }
      this.connections.add(connection)
      const record = await this.#exchange.swap(remotePeer, signal)
      refusal = this.#node.refusal(record)
      if (refusal !== undefined) throw new Error(refusal)
      await untilAborted(signal, network.peer(remotePeer).connect())
      const isRemoved = (): boolean => (this.#removedAt.get(record.id) ?? 0) > removals
      if (isRemoved()) throw new Error('it was removed meanwhile')
      if (deferred === undefined) this.#admit(record, byUser)
      else deferred.push(() => { if (!isRemoved()) this.#admit(record, byUser) })
      this.#checkAddress(address, connection.remoteAddr, record.id, record.addresses)
      remember(record.id)
      return remotePeer
    } catch (err) {
      const isStopped = err instanceof Error && err.name === 'NotStartedError' && !view.isOpen
      if (signal?.aborted === true || err instanceof HandshakeRefusedError || isStopped) throw err
      // an address of ours that only dialling could reveal, such as a DNS name
      if (isSelfDial(err)) {
        this.hasDialledSelf = true
        // in manual mode lists are applied again and again; a DNS name may lead to another peer next time
        if (!isName(address)) remember(view.self)
        this.#checkAddress(address, address, view.self, this.#node.components.addressManager.getAddresses())
        return view.peerId(view.self)
      }
      const isHungUp = refusal === undefined && connection !== undefined && connection.status !== 'open'
      const reason = refusal ?? this.#explain(err, isHungUp)
      if (isHungUp && !byUser && !isUnserved(err) && !view.has(String(connection?.remotePeer))) {
        // a peer that is stopping closes a connection too, but accepts no second one
        if (isRepeated) throw new HandshakeRefusedError(address.toString(), reason, err)
        return this.#dial(address, options, true)
      }
      const failure = new PeerUnreachableError(address.toString(), reason, err)
      if (connection !== undefined) {
        const { remotePeer, remoteAddr } = connection
        // the peer may be a member by now, through what it has sent on that connection
        const member = view.get(remotePeer.toString())
        if (member !== undefined) this.#checkAddress(address, remoteAddr, remotePeer.toString(), member.multiaddrs)
        // both know of each other by now, and have nothing more to say
        if (refusal !== undefined) dialler.abort(remotePeer, failure)
      }
      throw failure
    } finally {
      ended.resolve()
    }
  }

  /** Puts a peer that this node has reached on the ring. */
  #admit (record: MemberRecord, byUser: boolean): void {
    const { roster } = this.#node
    const membership = this.#node.membership()
    if (byUser) roster.include(record.id)
    if (roster.isExcluded(record.id)) return
    if (membership instanceof ManualMembership) membership.add(record)
    const known = membership.get?.(record.id)
    if (isPresent(known)) roster.apply({ kind: 'join', member: known })
  }

  /** Removes a member from this node's ring. */
  #expel (id: string): void {
    const { network, roster } = this.#node
    const membership = this.#node.membership()
    network.peer(id).endStreams(new PeerUnreachableError(id, 'it was removed'))
    roster.exclude(id)
    if (membership instanceof ManualMembership) membership.remove(id)
    else roster.drop(id, 'leave')
  }

  /**
   * Reports an address without a peer id at which a peer has answered that does not list it.
   *
   * @param resolved - `address`, with a name in it resolved
   * @param listed - where that peer says that it listens
   */
  #checkAddress (address: Multiaddr, resolved: Multiaddr, id: string, listed: ReadonlyArray<string | Multiaddr>): void {
    const bare = resolved.toString().replace(/\/p2p\/[^/]+$/, '')
    const isListed = listed.map(String).some(own => own === bare || own.startsWith(`${bare}/p2p/`))
    // with manual membership, a list of addresses says who the members are
    if (this.#node.settings.membership === 'manual') return
    if (peerIdIn(address) === undefined && !isListed) this.sharedAddresses.note(address, id)
  }

  /** Whether a dial would reveal nothing new about a member that is named by this address. */
  #isKnownAt (address: Multiaddr, { self, peerId, multiaddrs }: Member): boolean {
    if (self) return true
    if (this.#node.dialler.isConnected(peerId)) return this.#answeredAt.get(address.toString())?.isCurrent !== false
    // the peer is known to listen there, and is dialled when it is needed
    return peerIdIn(address) !== undefined && multiaddrs.some(known => known.equals(address))
  }

  #checkOpen (): void {
    if (!this.#node.view.isOpen) throw notStarted()
  }

  #explain (err: unknown, isHungUp: boolean): string {
    const { settings, view } = this.#node
    const name = err instanceof Error ? err.name : ''
    if (name === 'UnsupportedProtocolError') {
      return `it is not a member of cluster "${settings.cluster}", or runs an incompatible version`
    }
    if (name === 'TimeoutError') return 'it did not answer in time'
    if (!isHungUp) return messageOf(err)
    // the other side's gate gives no reason
    return 'it closed the connection right after the handshake. If this node has a public address in another ' +
      'network, both need a `secret`; if it has an `allow` list, that must include ' +
      `this node, ${view.self}: ${messageOf(err)}`
  }
}

/**
 * Whether a dial failed because it led to this node. Also true if a DNS name led to this node and to others, none of
 * which answered.
 */
function isSelfDial (err: unknown): boolean {
  if (err instanceof AggregateError) return err.errors.some(isSelfDial)
  return err instanceof Error && err.name === 'InvalidPeerIdError' && err.message.includes('dial self')
}
