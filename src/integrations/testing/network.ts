// The network of one test cluster, in this process: who listens where, and between whom the cable is cut.

import { serviceCapabilities, transportSymbol } from '@libp2p/interface'
import { AbstractMultiaddrConnection } from '@libp2p/utils'
import { CODE_MEMORY, multiaddr } from '@multiformats/multiaddr'
import { TypedEventEmitter } from 'main-event'
import { setMaxListeners } from 'node:events'
import { nextRound, rightAfter } from '../../util/clock.js'
import type {
  ComponentLogger,
  Connection,
  CreateListenerOptions,
  DialTransportOptions,
  Listener,
  ListenerEvents,
  Logger,
  MessageStreamDirection,
  MultiaddrConnection,
  Transport,
  Upgrader
} from '@libp2p/interface'
import type { SendResult } from '@libp2p/utils'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { Uint8ArrayList } from 'uint8arraylist'
import type { PartitionKind } from './partition-kind.js'

export class MemoryNetwork {
  readonly #hosts = new Map<string, MemoryHost>()
  readonly #wires = new Set<Wire>()
  #partition: PartitionKind | undefined
  #count = 0
  /** Dials that wait until a cable is mended. */
  readonly #waiting = new Set<() => void>()

  /** Adds a host with an address of its own. */
  place (side: number): MemoryHost {
    const host: MemoryHost = { address: `/memory/member-${this.#hosts.size}`, side, accept: undefined, since: 0 }
    this.#hosts.set(host.address, host)
    return host
  }

  listen (host: MemoryHost, accept: (end: MultiaddrConnection) => void): void {
    host.accept = accept
    host.since = ++this.#count
  }

  /** The hosts that began to listen before `host`, and still listen. */
  earlier (host: MemoryHost): MemoryHost[] {
    return [...this.#hosts.values()].filter(other => other.accept !== undefined && other.since < host.since)
  }

  isOpen (one: MemoryHost, other: MemoryHost): boolean {
    return this.#partition === undefined || one.side === other.side
  }

  /**
   * Opens a connection, and returns its dialling end.
   *
   * @throws as a socket does: ECONNREFUSED where nothing listens; the signal's reason when it aborts first
   */
  async dial (from: MemoryHost, address: string, signal: AbortSignal, log: Logger): Promise<WireEnd> {
    const to = this.#hosts.get(address)
    if (to === undefined) throw refusal(address)
    while (this.#partition === 'silent' && !this.isOpen(from, to)) await this.#change(signal)
    signal.throwIfAborted()
    const { accept } = to
    if (accept === undefined || !this.isOpen(from, to)) throw refusal(address)
    const wire = new Wire({
      from,
      to,
      isOpen: () => this.isOpen(from, to),
      log,
      onEnd: ended => {
        this.#wires.delete(ended)
      }
    })
    this.#wires.add(wire)
    const [outbound, inbound] = wire.ends
    accept(inbound)
    return outbound
  }

  /**
   * Removes the process at a host: nothing listens there, and its peers see their connections end. Returns the host's
   * own ends, which notice nothing yet.
   */
  remove (host: MemoryHost): WireEnd[] {
    host.accept = undefined
    const orphaned = [...this.#wires].filter(({ ends }) => ends.some(end => end.host === host))
    for (const wire of orphaned) wire.orphan(host)
    return orphaned.flatMap(({ ends }) => ends).filter(end => end.host === host)
  }

  /** Hosts of different sides do not reach each other from now on. */
  partition (kind: PartitionKind): void {
    this.#partition = kind
    if (kind === 'refused') {
      for (const wire of this.#wires) if (!this.isOpen(wire.ends[0].host, wire.ends[1].host)) wire.reset()
    }
    this.#mended()
  }

  heal (): void {
    this.#partition = undefined
    this.#mended()
  }

  /** Resumes the deliveries and dials that waited for a cable to be mended. */
  #mended (): void {
    for (const wire of this.#wires) wire.resume()
    for (const wake of [...this.#waiting]) wake()
  }

  async #change (signal: AbortSignal): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const wake = (): void => { resolve() }
    this.#waiting.add(wake)
    signal.addEventListener('abort', wake)
    await promise
    this.#waiting.delete(wake)
    signal.removeEventListener('abort', wake)
    signal.throwIfAborted()
  }
}

/** The error that Node gives for a port that nobody listens on: the membership takes it for the end of a process. */
function refusal (address: string): Error {
  return Object.assign(new Error(`connect ECONNREFUSED ${address}`), { code: 'ECONNREFUSED' })
}

/** Bytes that may be on their way to one end. Beyond them the other end has to wait. */
const MAX_ON_THE_WAY = 1024 * 1024

type Delivery = Uint8Array | 'close'

export interface WireInit {
  from: MemoryHost
  to: MemoryHost
  /** Whether bytes get through at the moment. */
  isOpen: () => boolean
  log: Logger
  onEnd: (wire: Wire) => void
}

/**
 * A connection between two members of one process: two ends, and what is on its way between them. As with TCP, bytes
 * arrive in order and in a later turn of the event loop, and an end that does not read holds up the other. Where the
 * cable is cut nothing is lost: it waits until the cable is mended, or until one end has given up.
 */
export class Wire {
  /** The dialler's end, and the end of the host that was dialled. */
  readonly ends: readonly [WireEnd, WireEnd]

  constructor ({ from, to, isOpen, log, onEnd }: WireInit) {
    const dialler = new WireEnd({ host: from, remote: to.address, direction: 'outbound', isOpen, log })
    // nobody listens at this remote address: it only identifies the dialler
    const dialled = new WireEnd({ host: to, remote: `${from.address}-dialling`, direction: 'inbound', isOpen, log })
    dialler.peer = dialled
    dialled.peer = dialler
    this.ends = [dialler, dialled]
    for (const end of this.ends) {
      end.addEventListener('close', () => {
        if (this.ends.every(({ status }) => status !== 'open')) onEnd(this)
      })
    }
  }

  /** Lets waiting bytes go on their way. */
  resume (): void {
    for (const end of this.ends) end.schedule()
  }

  /** Both ends are told that the connection was reset. */
  reset (): void {
    for (const end of this.ends) end.isCut = true
    for (const end of this.ends) nextRound(() => { if (end.status === 'open') end.onRemoteReset() })
  }

  /**
   * The process of `host` is gone: the other end sees a close, as a kernel would send it. The host's own end notices
   * nothing.
   */
  orphan (host: MemoryHost): void {
    for (const end of this.ends) {
      if (end.host !== host) continue
      end.peer.arrive('close')
      end.isCut = true
    }
  }
}

interface WireEndInit {
  host: MemoryHost
  remote: string
  direction: MessageStreamDirection
  isOpen: () => boolean
  log: Logger
}

export class WireEnd extends AbstractMultiaddrConnection {
  readonly host: MemoryHost
  /** This end sends nothing any more. */
  isCut = false
  // set right after both ends were made
  peer!: WireEnd
  readonly #isOpen: () => boolean
  /** Deliveries on their way to this end. */
  #arrivals: Delivery[] = []
  #bytes = 0
  #isReset = false
  #isScheduled = false

  constructor ({ host, remote, direction, isOpen, log }: WireEndInit) {
    super({ remoteAddr: multiaddr(remote), direction, log })
    this.host = host
    this.#isOpen = isOpen
  }

  // ---- called by libp2p ----

  override sendData (data: Uint8ArrayList): SendResult {
    const sentBytes = data.byteLength
    // a copy: the two members do not share memory
    if (!this.isCut) this.peer.arrive(data.slice())
    return { sentBytes, canSendMore: this.isCut || this.peer.#bytes < MAX_ON_THE_WAY }
  }

  override async sendClose (): Promise<void> {
    if (!this.isCut) this.peer.arrive('close')
  }

  override sendReset (): void {
    if (this.isCut) return
    this.peer.#arrivals = []
    this.peer.#bytes = 0
    // the reset goes through the queue, so that it waits while the cable is cut
    this.peer.#isReset = true
    this.peer.schedule()
  }

  override sendPause (): void {}

  override sendResume (): void { this.schedule() }

  // ---- called by the wire ----

  arrive (what: Delivery): void {
    this.#arrivals.push(what)
    if (what !== 'close') this.#bytes += what.byteLength
    this.schedule()
  }

  schedule (): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    nextRound(() => {
      this.#isScheduled = false
      this.#deliver()
    })
  }

  #deliver (): void {
    if (!this.#isOpen()) return
    if (this.#isReset) {
      if (this.status === 'open') this.onRemoteReset()
      return
    }
    while (this.#arrivals.length > 0 && this.readStatus !== 'paused') {
      const next = this.#arrivals.shift()
      if (next === 'close') this.onTransportClosed()
      else if (next !== undefined) {
        this.#bytes -= next.byteLength
        this.onData(next)
      }
    }
    if (this.peer.writableNeedsDrain && this.#bytes < MAX_ON_THE_WAY) this.peer.safeDispatchEvent('drain')
  }
}

/** The place of one member in the network. */
export interface MemoryHost {
  readonly address: string
  /** The host's side of the partition, while there is one. */
  side: number
  /** Takes connections; undefined = nothing listens. */
  accept: ((end: MultiaddrConnection) => void) | undefined
  /** The host's rank in the order in which hosts began to listen; the later of two dials the earlier. */
  since: number
}

/** The transport of libp2p over the network of a test cluster. */
export function networkTransport (
  network: MemoryNetwork,
  host: MemoryHost
): (components: { logger: ComponentLogger }) => Transport {
  return ({ logger }) => new NetworkTransport(network, host, logger.forComponent('groupcache:testing'))
}

class NetworkTransport implements Transport {
  readonly [transportSymbol] = true
  readonly [Symbol.toStringTag] = 'groupcache/testing'
  readonly [serviceCapabilities] = ['@libp2p/transport']
  readonly #network: MemoryNetwork
  readonly #host: MemoryHost
  readonly #log: Logger

  constructor (network: MemoryNetwork, host: MemoryHost, log: Logger) {
    this.#network = network
    this.#host = host
    this.#log = log
  }

  async dial (address: Multiaddr, options: DialTransportOptions): Promise<Connection> {
    options.signal.throwIfAborted()
    const [memory] = address.getComponents()
    const end = await this.#network.dial(this.#host, `/memory/${memory?.value ?? ''}`, options.signal, this.#log)
    try {
      return await options.upgrader.upgradeOutbound(end, options)
    } catch (err) {
      end.abort(err as Error)
      throw err
    }
  }

  createListener ({ upgrader }: CreateListenerOptions): Listener {
    return new NetworkListener(this.#network, this.#host, upgrader)
  }

  listenFilter (addresses: Multiaddr[]): Multiaddr[] {
    return addresses.filter(address => address.getComponents()[0]?.code === CODE_MEMORY)
  }

  dialFilter (addresses: Multiaddr[]): Multiaddr[] {
    return this.listenFilter(addresses)
  }
}

class NetworkListener extends TypedEventEmitter<ListenerEvents> implements Listener {
  readonly #network: MemoryNetwork
  readonly #host: MemoryHost
  readonly #upgrader: Upgrader
  readonly #closing = new AbortController()

  constructor (network: MemoryNetwork, host: MemoryHost, upgrader: Upgrader) {
    super()
    this.#network = network
    this.#host = host
    this.#upgrader = upgrader
    // one for each connection whose handshake is under way
    setMaxListeners(0, this.#closing.signal)
  }

  async listen (): Promise<void> {
    this.#network.listen(this.#host, end => {
      this.#upgrader.upgradeInbound(end, { signal: this.#closing.signal }).catch((err: unknown) => {
        end.abort(err as Error)
      })
    })
    rightAfter(() => { this.safeDispatchEvent('listening') })
  }

  getAddrs (): Multiaddr[] {
    return this.#host.accept === undefined ? [] : [multiaddr(this.#host.address)]
  }

  updateAnnounceAddrs (): void {}

  async close (): Promise<void> {
    this.#host.accept = undefined
    this.#closing.abort()
    rightAfter(() => { this.safeDispatchEvent('close') })
  }
}
