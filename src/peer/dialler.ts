// Connections to peers: the one place that dials.

import { CONNECT_TIMEOUT, MAX_PEER_CONNECTIONS, MAX_MEMBERS } from '../constants.js'
import { ConnectionLostError, HandshakeRefusedError, PeerUnreachableError } from '../errors.js'
import { dialTurns } from './dial-turns.js'
import { firstOf, untilAborted } from '../flight/abort-signal.js'
import { hostAndPort, hostIn, isPeerId } from './addresses.js'
import { hangUp } from '../libp2p/yamux.js'
import { isHangUp, isRefusal, refusalReason, withoutOwnAnswers } from '../libp2p/error-texts.js'
import { isIn, isLoopback, isPrivate } from '../libp2p/ip-ranges.js'
import { BlockList } from 'node:net'
import { networkInterfaces } from 'node:os'
import { putLast } from '../limits.js'
import type { DialTurns } from './dial-turns.js'
import type { AbortOptions, Connection, Libp2pEvents, Logger, PeerId, Stream } from '@libp2p/interface'
import type { ConnectionManager } from '@libp2p/interface-internal'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { TypedEventTarget } from 'main-event'

export interface DiallerInit {
  /** This node's id. */
  self: string
  connectionManager: Pick<ConnectionManager, 'getConnections' | 'openConnection'>
  events: Pick<TypedEventTarget<Libp2pEvents>, 'addEventListener' | 'removeEventListener'>
  /** Where a member was last known to listen, peer id included. libp2p forgets addresses after an hour, we do not. */
  addressesOf: (peer: PeerId) => readonly Multiaddr[]
  /** Addresses, and peers that are no members and were never met, are dialled first: meanwhile two members own their keys. @default each is a member */
  isMember?: (id: string) => boolean
  /** Whether this node has nothing to do with a peer, for what it did. */
  isRefused?: (id: string) => boolean
  /** @default those of the process */
  turns?: DialTurns
  log: Logger
}

/** How a dial ended: the peer is there; its host says that nothing listens; or anything else. */
export type DialOutcome = 'connected' | 'refused' | 'failed'

/** What an attempt to reach a peer failed on: the network; the other end, which took the connection and closed it; or this node, which refused the peer for what it sent. */
export type Obstacle = 'network' | 'hang-up' | 'own refusal'

export interface OpenStreamOptions extends AbortOptions {
  /** Milliseconds. */
  timeout?: number
  /** Called when there is a connection, which may be long after. If it throws, no stream is opened. */
  onConnected?: () => void
}

export class Dialler {
  readonly #init: DiallerInit
  readonly #order = new DialOrder()
  readonly #turns: DialTurns

  /** By peer id, where its last connection led to, whichever side made it. At most MAX_MEMBERS. */
  readonly #hosts = new Map<string, string>()
  /** By peer id, why the last attempt that failed did so. At most MAX_MEMBERS. */
  readonly #obstacles = new Map<string, Obstacle>()
  /** By peer id, the connection that is being made: once for all who want it. */
  readonly #underWay = new Map<string, Promise<Connection>>()

  constructor (init: DiallerInit) {
    this.#init = init
    this.#turns = init.turns ?? dialTurns
    init.events.addEventListener('connection:open', ({ detail: { remotePeer, remoteAddr } }) => { putLast(this.#hosts, remotePeer.toString(), hostIn(remoteAddr), MAX_MEMBERS) })
  }

  /** See {@link DialTurns.isCrowded}. */
  get isCrowded (): boolean {
    return this.#turns.isCrowded
  }

  /**
   * An open connection to a peer or an address: the one there is, or a new one, whichever side makes it.
   *
   * @throws HandshakeRefusedError when somebody is there, who is not to be connected to
   */
  async connect (target: PeerId | Multiaddr, signal?: AbortSignal): Promise<Connection> {
    if (!isPeerId(target)) {
      const dialAddress = (): Promise<Connection> => this.#dial(target, dial => dial(target, either(AbortSignal.timeout(CONNECT_TIMEOUT), signal)))
      return untilAborted(signal, this.#turns.run(dialAddress, true))
    }
    const id = target.toString()
    const connection = this.#openTo(target)
    if (connection !== undefined) return connection
    let underWay = this.#underWay.get(id)
    if (underWay === undefined) this.#underWay.set(id, underWay = this.#firstConnectionTo(target).finally(() => { this.#underWay.delete(id) }))
    return untilAborted(signal, underWay)
  }

  /**
   * A new stream to a peer, for the first of the protocols that it knows. Goes on to the next connection when the one that it was to use turns out to be closing: 1. both sides had dialled, and have
   * two; 2. the peer cuts them; 3. it is asked here before either is known to be lost. Whatever else fails is tried once more. A connection on which
   * nobody answers for `timeout` is cut: the process behind it is frozen, or gone.
   */
  async openStream (peer: PeerId, protocol: string | string[], { timeout = CONNECT_TIMEOUT, signal, onConnected }: OpenStreamOptions = {}): Promise<Stream> {
    let hasFailed = false
    for (let left = MAX_PEER_CONNECTIONS; ; left--) {
      const connection = await this.connect(peer, signal)
      onConnected?.()
      try {
        return await openOn(connection, protocol, timeout, signal)
      } catch (err) {
        const { name } = err as Error
        // the network has let the connection through
        this.#noteFailure(peer, FINAL.has(name) ? 'network' : 'hang-up')
        const isClosing = name === CLOSING
        if (FINAL.has(name) || left === 0 || (hasFailed && !isClosing)) throw err
        hasFailed ||= !isClosing
      }
    }
  }

  /** Tries to connect and says how that went. */
  async tryConnect (peer: PeerId, signal?: AbortSignal): Promise<DialOutcome> {
    try {
      await this.connect(peer, signal)
      return 'connected'
    } catch (err) {
      this.#init.log('cannot connect to %p - %e', peer, err)
      return isRefusal(err) ? 'refused' : 'failed'
    }
  }

  /** Where a peer is tried first, as an operator writes it; undefined = nobody has told where it is. */
  triedAt (peer: PeerId): string | undefined {
    const [first] = this.#order.sort(this.#init.addressesOf(peer))
    return first === undefined ? undefined : hostAndPort(first)
  }

  /** Why the last attempt to reach a peer failed. It is asked later: a refusal may be over by then. */
  obstacleTo (peer: PeerId): Obstacle {
    return this.#obstacles.get(peer.toString()) ?? 'network'
  }

  #noteFailure (peer: PeerId, obstacle: Obstacle): void {
    const id = peer.toString()
    putLast(this.#obstacles, id, this.#init.isRefused?.(id) === true ? 'own refusal' : obstacle, MAX_MEMBERS)
  }

  isConnected (peer: PeerId): boolean {
    return this.#connectionTo(peer) !== undefined
  }

  /** Those that are open, the oldest first. */
  connectionsTo (peer: PeerId): Connection[] {
    return this.#init.connectionManager.getConnections(peer).filter(({ status }) => status === 'open')
  }

  /** One more connection to a peer, to where its last one led. */
  async connectAnew (peer: PeerId, timeout: number): Promise<Connection> {
    const addresses = this.#order.sort(this.#init.addressesOf(peer))
    const host = this.#hosts.get(peer.toString())
    const address = addresses.find(address => hostIn(address) === host) ?? addresses[0] ?? peer
    return this.#init.connectionManager.openConnection(address, { signal: AbortSignal.timeout(timeout), force: true })
  }

  /** Cuts the connection that a stream to a peer is on, where it is still open: there may be a newer one. */
  abortConnectionOf (stream: Stream, peer: PeerId, reason: Error): void {
    for (const connection of this.#init.connectionManager.getConnections(peer)) {
      if (connection.streams.includes(stream)) hangUp(connection, reason)
    }
  }

  /** Cuts all connections to a peer at once. */
  abort (peer: PeerId, reason: Error): void {
    for (const connection of this.#init.connectionManager.getConnections(peer)) hangUp(connection, reason)
  }

  /**
   * The connection that comes first: the peer may dial us while our own dial waits in vain. Begun while a cable was
   * cut, that one waits on after it was mended, and whoever shared it would take the peer for unreachable. It is not
   * called off: if both sides did that, having dialled at once, none of the two connections would be left.
   */
  async #firstConnectionTo (peer: PeerId): Promise<Connection> {
    const { events, isMember } = this.#init
    const first = Promise.withResolvers<Connection>()
    let isQueued = true
    const onOpen = ({ detail: connection }: CustomEvent<Connection>): void => {
      // this node may have dialled the peer's address meanwhile
      if ((isQueued || connection.direction === 'inbound') && connection.remotePeer.equals(peer)) first.resolve(connection)
    }
    events.addEventListener('connection:open', onOpen)
    const isStranger = isMember?.(peer.toString()) === false && !this.#hosts.has(peer.toString())
    this.#turns.run(async () => {
      isQueued = false
      return this.#openTo(peer) ?? this.#dialPeer(peer)
    }, isStranger).then(first.resolve, first.reject)
    try {
      return await first.promise
    } finally {
      events.removeEventListener('connection:open', onOpen)
    }
  }

  async #dialPeer (peer: PeerId): Promise<Connection> {
    const { addressesOf, self } = this.#init
    const signal = AbortSignal.timeout(CONNECT_TIMEOUT)
    const { addresses, turn } = this.#order.of(peer, addressesOf(peer))
    const host = this.#hosts.get(peer.toString())
    // it was there a moment ago, and nothing listens there any more: its other addresses may be of networks that this host is not on, and silent
    const isGone = (address: Multiaddr, err: unknown): boolean => hostIn(address) === host && isRefusal(withoutOwnAnswers(err, self))
    try {
      return await this.#dial(peer, dial => addresses.length < 2 ? dial(addresses[0] ?? peer, signal) : oneAfterTheOther(addresses, dial, signal, isGone))
    } catch (err) {
      if (signal.aborted) this.#order.ranOutOfTime(peer, turn)
      this.#noteFailure(peer, isHangUp(err) ? 'hang-up' : 'network')
      throw err
    }
  }

  async #dial (who: PeerId | Multiaddr, work: (dial: Dial) => Promise<Connection>): Promise<Connection> {
    try {
      return await work((where, signal) => this.#init.connectionManager.openConnection(where, { signal }))
    } catch (err) {
      const reason = refusalReason(err)
      throw reason === undefined ? withoutOwnAnswers(err, this.#init.self) : new HandshakeRefusedError(who.toString(), reason, err)
    }
  }

  /** The connection that there is to a peer. @throws PeerUnreachableError when this node refuses the peer */
  #openTo (peer: PeerId): Connection | undefined {
    const id = peer.toString()
    if (this.#init.isRefused?.(id) !== true) return this.#connectionTo(peer)
    this.#noteFailure(peer, 'own refusal')
    throw new PeerUnreachableError(id, 'it is refused for a while, for what it sent')
  }

  #connectionTo (peer: PeerId): Connection | undefined {
    return this.#init.connectionManager.getConnections(peer).find(({ status }) => status === 'open')
  }
}

type Dial = (where: PeerId | Multiaddr, signal: AbortSignal) => Promise<Connection>

/** Milliseconds that an address has at first, where there are others; twice as many in each further round. */
const ADDRESS_PATIENCE = 1_000

/**
 * Dials the addresses of a peer until one of them answers, or `signal` aborts. libp2p would wait longer for the first one than there is time for all,
 * so that one dead address makes two members give each other up. A live one may need longer, too: it has its turn again.
 *
 * @param isGone - whether a failure at an address says that the peer is nowhere else either
 * @throws AggregateError when none is left that may answer
 */
async function oneAfterTheOther (addresses: readonly Multiaddr[], dial: Dial, signal: AbortSignal, isGone: (address: Multiaddr, err: unknown) => boolean): Promise<Connection> {
  const failures: unknown[] = []
  let left = addresses
  for (let patience = ADDRESS_PATIENCE; left.length > 0; patience *= 2) {
    const late: Multiaddr[] = []
    for (const address of left) {
      // the last one has all the time that there is
      const silence = left.length + late.length === 1 ? undefined : AbortSignal.timeout(patience)
      try {
        return await dial(address, either(signal, silence))
      } catch (err) {
        if (signal.aborted || isGone(address, err)) throw err
        if (silence?.aborted === true) late.push(address)
        else failures.push(err)
      }
    }
    left = late
  }
  throw new AggregateError(failures, 'no address of the peer answers')
}

/** Name of the error of a connection that counts as open, and whose muxer has given up. */
const CLOSING = 'ConnectionClosedError'
/** Names of errors that a stream would fail with on another connection as well. */
const FINAL = new Set(['AbortError', 'TimeoutError', 'UnsupportedProtocolError'])

async function openOn (connection: Connection, protocol: string | string[], timeout: number, signal: AbortSignal | undefined): Promise<Stream> {
  const silence = AbortSignal.timeout(timeout)
  try {
    return await connection.newStream(protocol, { signal: either(silence, signal) })
  } catch (err) {
    // libp2p may throw the event that the stream was closed with
    const reason = err instanceof Error ? err : new ConnectionLostError('the stream was closed while it was being opened')
    if (silence.aborted || reason.name === CLOSING) hangUp(connection, reason)
    throw reason
  }
}

function either (one: AbortSignal, other: AbortSignal | undefined): AbortSignal {
  return other === undefined ? one : firstOf(one, other)
}

/** In which order the addresses of a peer are tried. libp2p dials one after the other, and one that does not answer may take all the time that a dial has. */
export class DialOrder {
  /** How many dials to a peer have run out of time, by its id: each next one begins further down. At most MAX_MEMBERS. */
  readonly #late = new Map<string, number>()
  readonly #interfaces: typeof networkInterfaces

  /** @param interfaces - of this host */
  constructor (interfaces: typeof networkInterfaces = networkInterfaces) {
    this.#interfaces = interfaces
  }

  /** Sorts addresses by how likely they lead anywhere, the best first. */
  sort (addresses: readonly Multiaddr[]): Multiaddr[] {
    if (addresses.length < 2) return [...addresses]
    const own = networksOf(this.#interfaces)
    return addresses.map(address => ({ address, rank: rank(address, own) })).sort((a, b) => a.rank - b.rank).map(({ address }) => address)
  }

  /** All of a peer's addresses. @returns with them what {@link ranOutOfTime} is to be told */
  of (peer: PeerId, addresses: readonly Multiaddr[]): { addresses: Multiaddr[], turn: number } {
    const turn = this.#late.get(peer.toString()) ?? 0
    if (addresses.length < 2) return { addresses: [...addresses], turn }
    const sorted = this.sort(addresses)
    const from = turn % sorted.length
    return { addresses: [...sorted.slice(from), ...sorted.slice(0, from)], turn }
  }

  /** A dial that several waited for counts once. */
  ranOutOfTime (peer: PeerId, turn: number): void {
    const id = peer.toString()
    if ((this.#late.get(id) ?? 0) === turn) putLast(this.#late, id, turn + 1, MAX_MEMBERS)
  }
}

/**
 * A firewall lets members reach each other by a network that they share, if by any: first by the subnet of an interface, public or not, then by
 * what is routed in the same private network. Other private addresses may be those of a bridge inside the peer's host, and loopback leads to this one.
 */
function rank (address: Multiaddr, { subnets, routed }: Networks): number {
  if (isLoopback(address)) return 4
  if (isIn(address, subnets)) return 0
  if (!isPrivate(address)) return 2
  return isIn(address, routed) ? 1 : 3
}

/** Of this host: the subnets of its interfaces, and the private networks that these are parts of. */
interface Networks { readonly subnets: BlockList, readonly routed: BlockList }

/** Of private networks that clouds and VPNs route within: an interface tells of a part of them, often of its own address alone. */
function routedBits (address: string): number {
  if (address.startsWith('10.')) return 8
  return address.startsWith('100.') ? 10 : Infinity
}

function networksOf (interfaces: typeof networkInterfaces): Networks {
  const networks = { subnets: new BlockList(), routed: new BlockList() }
  try {
    for (const { cidr } of Object.values(interfaces()).flatMap(addresses => addresses ?? [])) {
      const [address = '', bits] = cidr?.split('/') ?? []
      if (bits === undefined) continue
      const family = address.includes(':') ? 'ipv6' : 'ipv4'
      networks.subnets.addSubnet(address, Number(bits), family)
      networks.routed.addSubnet(address, Math.min(Number(bits), routedBits(address)), family)
    }
  } catch {
    // that takes a file descriptor: it is only about which one is tried first
  }
  return networks
}
