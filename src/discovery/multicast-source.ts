// Queries and answers by multicast DNS, on the loopback interface or on the local network. On the network, libp2p's
// mDNS discovery does the search over IPv4. This file adds the same on each interface with IPv6: a network, or some of
// its hosts, may lack either.

import { multiaddr, type Multiaddr } from '@multiformats/multiaddr'
import { createHash } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { networkInterfaces } from 'node:os'
import { isLoopback } from '../transport/ip-ranges.js'
import { limitMulticast, socketsMadeBy, type Packet } from '../transport/multicast-packets.js'
import { MAX_ADDRESSES } from '../util/constants.js'
import { Timers } from '../util/timers.js'
import { FoundPeers } from './found-peers.js'
import type { DiscoveryContext, DiscoverySource } from '../base/types/groupcache.js'
import type { Clock } from '../util/clock.js'
import type { libp2pMdns } from './multicast-dns.js'
import type { Startable } from '@libp2p/interface'
import type createMdns from 'multicast-dns'

/** The port and the IPv6 group of multicast DNS, RFC 6762 §3. */
const PORT = 5353
const IPV6_GROUP = 'ff02::fb'
/** A TXT string holds 255 bytes. */
const MAX_TXT_BYTES = 255
/** Least milliseconds between two answers of one node, RFC 6762 §6: one answer serves fifty nodes that ask at once. */
const ANSWER_INTERVAL = 1_000
/** Milliseconds between the first queries on loopback. Processes that start together meet by the second query. */
const FIRST_DELAYS = [100, 200, 300, 400]
/** Milliseconds after which the first IPv6 query is repeated: a node that starts at once may not have listened yet. */
const IPV6_REPEAT = 1_000

interface MulticastSocket {
  send: (packet: createMdns.QueryOutgoingPacket | createMdns.ResponseOutgoingPacket) => void
  close: () => Promise<void>
}

/** libp2p types its module only as a discovery, because it starts and stops the module itself. */
type MdnsModule = ReturnType<ReturnType<typeof libp2pMdns>> & Startable & {
  mdns?: createMdns.MulticastDNS
  _queryInterval?: NodeJS.Timeout
}

export class MulticastSource implements DiscoverySource {
  readonly #context: DiscoveryContext
  /** Only on the loopback interface. */
  readonly #isLocal: boolean
  readonly #interval: number
  readonly #tag: string
  readonly #timers: Timers
  readonly #peers: FoundPeers
  readonly #answer: () => void
  #sockets: MulticastSocket[] = []
  /** A query was heard since this node's last turn, possibly its own. */
  #isAsked = false
  /** Another process has answered. */
  #isAnswered = false
  #isStopped = false

  constructor (context: DiscoveryContext, init: { isLocal: boolean, interval: number, clock: Clock }) {
    this.#context = context
    this.#isLocal = init.isLocal
    this.#interval = init.interval
    this.#tag = serviceTag(context.cluster)
    this.#timers = new Timers(init.clock)
    this.#peers = new FoundPeers(context, init.clock)
    this.#answer = this.#timers.throttled(ANSWER_INTERVAL, () => { this.#respond() })
  }

  async start (): Promise<void> {
    const { libp2pMdns, multicastDns } = await import('./multicast-dns.js')
    if (this.#isStopped) return
    if (this.#isLocal) {
      this.#sockets = [this.#open(multicastDns, { interface: '127.0.0.1' })]
      // processes that run already learn of this node at once, not at their next query
      this.#answer()
      this.#queryLocally(0)
      return
    }
    const onIPv6 = interfacesWithIPv6()
      .map(zone => this.#open(multicastDns, { type: 'udp6', ip: IPV6_GROUP, interface: `::%${zone}` }))
    this.#sockets = [...onIPv6]
    const query = (): void => { this.#query(onIPv6) }
    query()
    this.#timers.after(IPV6_REPEAT, query)
    this.#timers.every(this.#interval, query)
    await this.#startModule(libp2pMdns)
  }

  async stop (): Promise<void> {
    this.#isStopped = true
    this.#peers.stop()
    this.#timers.clear()
    await Promise.all(this.#sockets.splice(0).map(({ close }) => close()))
  }

  /** Starts libp2p's discovery, which queries by itself. */
  async #startModule (create: typeof libp2pMdns): Promise<void> {
    const { peerId, components: { logger, addressManager } } = this.#context
    // `broadcast` announces only private addresses, so nobody would be found on a network with public ones
    const init = { serviceTag: this.#tag, interval: this.#interval, peerName: peerId.toString(), broadcast: false }
    const module = create(init)({ logger, addressManager }) as MdnsModule
    module.addEventListener('peer', ({ detail: { id, multiaddrs } }) => {
      this.#peers.found(multiaddrs.map(address => address.encapsulate(`/p2p/${id.toString()}`)))
    })
    let started: unknown
    const [socket] = socketsMadeBy(() => { started = module.start() })
    const mdns = module.mdns?.on('query', this.#onQuery)
    if (mdns !== undefined && socket !== undefined) limitMulticast(mdns, socket)
    module._queryInterval?.unref()
    this.#sockets.push({
      send: packet => { mdns?.respond(packet as createMdns.ResponseOutgoingPacket) },
      close: async () => { await module.stop() }
    })
    await started
  }

  readonly #onQuery = ({ questions }: Packet): void => {
    if (!questions.some(({ name }) => name === this.#tag)) return
    this.#isAsked = true
    this.#answer()
  }

  #open (multicastDns: typeof createMdns, options: createMdns.Options): MulticastSocket {
    const { log, peerId } = this.#context
    const { type = 'udp4', interface: where } = options
    const socket = createSocket({ type, reuseAddr: true, ipv6Only: type === 'udp6' })
    const mdns = multicastDns({ ...options, bind: false, socket })
    limitMulticast(mdns, socket)
    mdns.on('query', this.#onQuery)
    mdns.on('response', (packet: Packet) => {
      const found = addressesIn(packet, this.#tag, this.#isLocal)
      // a node hears its own answer, too
      this.#isAnswered ||= found.some(address => !address.toString().endsWith(`/p2p/${peerId.toString()}`))
      this.#peers.found(found)
    })
    mdns.on('warning', err => { log('mDNS on %s - %e', where, err) })
    mdns.on('error', err => { log.error('mDNS on %s failed - %e', where, err) })
    let bound: Promise<void> | undefined
    return {
      // the first packet binds the socket, and the next one tries again if another program had the port. Sending has to
      // wait for that, because an unbound socket would bind itself to a random port
      send: packet => {
        // exclusive, because workers of node:cluster would share one socket, and each packet would reach one of them
        bound ??= new Promise((resolve, reject) =>
          socket.once('error', reject).bind({ port: PORT, exclusive: true }, resolve)
        )
        bound.then(
          () => {
            if ('questions' in packet) mdns.query(packet as createMdns.QueryOutgoingPacket)
            else mdns.respond(packet)
          },
          () => {
            bound = undefined
          }
        )
      },
      close: () => new Promise(resolve => { mdns.destroy(resolve) })
    }
  }

  #query (sockets = this.#sockets): void {
    for (const { send } of sockets) send({ questions: [{ name: this.#tag, type: 'PTR' }] })
  }

  /** @param turn - counts from 0 */
  #queryLocally (turn: number): void {
    const { log, cluster } = this.#context
    // needless first queries would use up the answers of the next second, and the next process of a deploy would wait
    // for them. Later, one process asks for all, because all hear the answers
    if (turn <= FIRST_DELAYS.length ? !this.#isAnswered : !this.#isAsked) this.#query()
    this.#isAsked = false
    if (turn >= FIRST_DELAYS.length && !this.#isAnswered) {
      log('no other process of this machine has answered yet for cluster "%s"', cluster)
    }
    this.#timers.after(FIRST_DELAYS[turn] ?? this.#interval, () => { this.#queryLocally(turn + 1) })
  }

  /** Announces the loopback addresses on loopback, and all others on the network, public ones too. */
  #respond (): void {
    const context = this.#context
    const name = `${context.peerId.toString()}.${this.#tag}`
    try {
      const records = context.addresses()
        .filter(address => isLoopback(address) === this.#isLocal)
        .map(address => `${this.#isLocal ? '' : 'dnsaddr='}${address.toString()}`)
        .filter(text => text.length <= MAX_TXT_BYTES)
        .slice(0, MAX_ADDRESSES)
        .map(data => ({ name, type: 'TXT', ttl: 120, data }) as const)
      if (records.length === 0) return
      for (const { send } of this.#sockets) {
        send({ answers: [{ name: this.#tag, type: 'PTR', ttl: 120, data: name }, ...records] })
      }
    } catch (err) {
      context.log.error('could not answer an mDNS query - %e', err)
    }
  }
}

/**
 * The addresses in an answer for `tag`. Parses only the first MAX_ADDRESSES strings, because rejecting one takes time.
 * @param isLocal - only loopback addresses count: anybody on this machine can send anything to the multicast group
 */
export function addressesIn ({ answers }: Pick<Packet, 'answers'>, tag: string, isLocal = true): Multiaddr[] {
  if (!answers.some(answer => answer.type === 'PTR' && answer.name === tag)) return []
  const texts = answers.flatMap(answer => answer.type === 'TXT' && answer.name.endsWith(tag) ? answer.data : [])
  return texts.slice(0, MAX_ADDRESSES).flatMap(text => {
    try {
      const address = multiaddr(isLocal ? text.toString() : text.toString().replace(/^dnsaddr=/, ''))
      return isLocal && !isLoopback(address) ? [] : [address]
    } catch {
      return []
    }
  })
}

export function interfacesWithIPv6 (): string[] {
  try {
    return Object.entries(networkInterfaces()).flatMap(([name, addresses]) =>
      addresses?.some(({ family, internal }) => family === 'IPv6' && !internal) === true ? name : []
    )
  } catch {
    // listing the interfaces needs a free file descriptor
    return []
  }
}

/**
 * The DNS name under which members of a cluster find each other. libp2p's default is shared by all libp2p programs of a
 * LAN. A hash, because DNS labels are short.
 */
export function serviceTag (cluster: string): string {
  const hash = createHash('sha256').update(cluster).digest('hex').slice(0, 16)
  return `_groupcache-${hash}._udp.local`
}
