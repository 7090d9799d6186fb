// Discovery by multicast DNS. mdns() finds nodes on the local network; it is the default and needs no configuration.
// host() finds processes of this machine, and sends nothing beyond the loopback interface.

import { isLoopback } from '../../transport/ip-ranges.js'
import { multiaddr } from '@multiformats/multiaddr'
import { createSocket } from 'node:dgram'
import { createHash } from 'node:crypto'
import { networkInterfaces } from 'node:os'
import { systemClock } from '../../util/clock.js'
import { MAX_ADDRESSES, MAX_LISTED_ADDRESSES } from '../../util/constants.js'
import { durationOption, optionsObject } from '../../api/validation.js'
import { limitMulticast, socketsMadeBy } from '../../transport/multicast-packets.js'
import { Concurrency } from '../../util/limits.js'
import { peerIdIn, parsePeerId } from '../../rpc/addresses.js'
import { DialOrder } from '../../rpc/dialler.js'
import type { Duration } from '../../api/types/group.js'
import type { Discovery, DiscoverySource, DiscoveryContext } from '../../api/types/groupcache.js'
import type { Packet } from '../../transport/multicast-packets.js'
import type { libp2pMdns, multicastDns as createMulticastDns } from './multicast-dns.js'
import type { MulticastDNS } from 'multicast-dns'
import type { Clock, Timer } from '../../util/clock.js'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { PeerId } from '@libp2p/interface'

export interface MdnsInit {
  /** Time between two queries. @default 10_000 */
  interval?: Duration | undefined
}

/** Finds the nodes of the same cluster on the LAN. Clouds have no multicast: use bootstrap or pull there. */
export function mdns (init: MdnsInit = {}): Discovery {
  const known = optionsObject<MdnsInit>('mdns options', init, ['interval'])
  const interval = durationOption('mdns interval', known.interval, 10_000)
  return (context): DiscoverySource => {
    const { peerId, components } = context
    const introductions = new FoundPeers(context, systemClock)
    const tag = serviceTag(context.cluster)
    const name = peerId.toString()
    let module: MdnsModule | undefined
    let onIPv6: MulticastDNS[] = []
    let isStopped = false
    const answers = new Throttle(systemClock, ANSWER_INTERVAL, () => {
      try {
        const addresses = context
          .addresses()
          .filter(address => !isLoopback(address))
          .map(address => `dnsaddr=${address.toString()}`)
          .filter(text => text.length <= MAX_TXT_BYTES)
        if (addresses.length === 0) return
        for (const mdns of [module?.mdns, ...onIPv6]) {
          mdns?.respond([
            { name: tag, type: 'PTR', ttl: 120, data: `${name}.${tag}` },
            ...addresses
              .slice(0, MAX_ADDRESSES)
              .map(data => ({ name: `${name}.${tag}`, type: 'TXT' as const, ttl: 120, data }))
          ])
        }
      } catch (err) {
        context.log.error('a question on the network could not be answered - %e', err)
      }
    })
    return {
      start: async () => {
        introductions.start()
        const { libp2pMdns, multicastDns } = await import('./multicast-dns.js')
        if (isStopped) return
        onIPv6 = interfacesWithIPv6().map(zone =>
          speakIPv6(multicastDns, {
            zone,
            tag,
            interval,
            context,
            onQuestion: () => {
              answers.call()
            },
            onFound: addresses => {
              introductions.found(addresses)
            }
          })
        )
        // `broadcast` announces only private addresses, so nobody would be found on a network with public ones.
        // `answers` above responds instead
        const made = module = libp2pMdns({ serviceTag: tag, interval, peerName: name, broadcast: false })({
          peerId,
          logger: components.logger,
          addressManager: components.addressManager
        } as Parameters<ReturnType<typeof libp2pMdns>>[0]) as MdnsModule
        made.addEventListener('peer', ({ detail: { id, multiaddrs } }) => {
          introductions.found(multiaddrs.map(address => address.encapsulate(`/p2p/${id.toString()}`)))
        })
        let started: unknown
        const sockets = socketsMadeBy(() => { started = made.start() })
        for (const socket of sockets) if (made.mdns !== undefined) limitMulticast(made.mdns, socket)
        made.mdns?.on('query', ({ questions }: Packet) => {
          if (questions.some(question => question.name === tag)) answers.call()
        })
        await started
        made._queryInterval?.unref()
      },
      stop: () => {
        isStopped = true
        introductions.stop()
        answers.stop()
        for (const mdns of onIPv6.splice(0)) mdns.destroy()
        return module?.stop()
      }
    }
  }
}

/** libp2p types the module as a discovery only, and starts and stops it itself. */
type MdnsModule = ReturnType<ReturnType<typeof libp2pMdns>> &
  DiscoverySource & { mdns?: MulticastDNS; _queryInterval?: NodeJS.Timeout | null }

// libp2p's module speaks only IPv4, which a network, or some of its hosts, may lack. The code below adds IPv6.

/** The IPv6 group of multicast DNS, RFC 6762 §3. */
const IPV6_GROUP = 'ff02::fb'

interface IPv6Init {
  /** The name of an interface. */
  zone: string
  tag: string
  interval: number
  context: Pick<DiscoveryContext, 'log'>
  onQuestion: () => void
  onFound: (addresses: readonly Multiaddr[]) => void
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
 * Queries and listens on one interface. Sends the first query twice, because a node that starts at the same moment may
 * not listen yet.
 */
function speakIPv6 (
  multicastDns: typeof createMulticastDns,
  { zone, tag, interval, context: { log }, onQuestion, onFound }: IPv6Init
): MulticastDNS {
  const udp = createSocket({ type: 'udp6', reuseAddr: true, ipv6Only: true })
  const mdns = multicastDns({ type: 'udp6', ip: IPV6_GROUP, interface: `::%${zone}`, bind: false, socket: udp })
  limitMulticast(mdns, udp)
  mdns.on('query', ({ questions }: Packet) => { if (questions.some(question => question.name === tag)) onQuestion() })
  mdns.on('response', (packet: Packet) => { onFound(addressesIn(packet, tag, parseOnNetwork)) })
  mdns.on('warning', err => { log('mDNS by IPv6 on %s - %e', zone, err) })
  mdns.on('error', err => { log.error('mDNS by IPv6 on %s failed - %e', zone, err) })
  const ask = (): void => { mdns.query([{ name: tag, type: 'PTR' }]) }
  udp.once('listening', () => {
    ask()
    const timers = [setTimeout(ask, FIRST_QUERIES.at(-1)).unref(), setInterval(ask, interval).unref()]
    udp.once('close', () => { for (const timer of timers) clearTimeout(timer) })
  })
  udp.bind({ port: PORT, address: '::', exclusive: true })
  return mdns
}

/** Parses a TXT string in libp2p's format, `dnsaddr=<multiaddr>`. */
function parseOnNetwork (text: string): Multiaddr[] {
  try {
    return [multiaddr(text.replace(/^dnsaddr=/, ''))]
  } catch {
    return []
  }
}

export interface HostInit {
  /** Time between two queries, once the first second is over. @default 5_000 */
  interval?: Duration | undefined
  /** For tests. @default the process's own */
  clock?: Clock | undefined
}

const LOOPBACK = '127.0.0.1'
/** The port of multicast DNS, RFC 6762 §5. */
const PORT = 5353
/** A TXT string holds 255 bytes. */
const MAX_TXT_BYTES = 255
/**
 * Milliseconds after its start at which a node queries. Processes that start together hear each other by the second
 * query.
 */
const FIRST_QUERIES = [0, 100, 300, 600, 1_000] as const
/** Least milliseconds between two answers of one node, RFC 6762 §6: every node hears each answer. */
const ANSWER_INTERVAL = 1_000

/**
 * Finds the nodes of the same cluster in other processes of this machine: PM2, node:cluster, tests,
 * demos. Nothing leaves the loopback interface, and only addresses reachable on this machine are told.
 */
export function host (init: HostInit = {}): Discovery {
  const known = optionsObject<HostInit>('host options', init, ['interval', 'clock'])
  const interval = durationOption('host interval', known.interval, 5_000)
  return context => new HostSource(context, interval, known.clock ?? systemClock)
}

class HostSource implements DiscoverySource {
  readonly #context: DiscoveryContext
  readonly #interval: number
  readonly #clock: Clock
  readonly #tag: string
  readonly #introductions: FoundPeers
  readonly #answers: Throttle
  /**
   * A query was heard since this node's last turn, possibly its own. This node need not ask then: all processes hear
   * the answers.
   */
  #isAsked = false
  /** Whether another process has answered. */
  #isAnswered = false
  #isStopped = false
  #socket: MulticastDNS | undefined
  #timer: Timer | undefined

  constructor (context: DiscoveryContext, interval: number, clock: Clock) {
    this.#context = context
    this.#interval = interval
    this.#clock = clock
    this.#tag = serviceTag(context.cluster)
    this.#introductions = new FoundPeers(context, clock)
    this.#answers = new Throttle(clock, ANSWER_INTERVAL, () => { this.#respond() })
  }

  async start (): Promise<void> {
    const { log } = this.#context
    this.#introductions.start()
    const { multicastDns } = await import('./multicast-dns.js')
    if (this.#isStopped) return
    const udp = createSocket({ type: 'udp4', reuseAddr: true })
    const socket = multicastDns({ interface: LOOPBACK, bind: false, socket: udp })
    this.#socket = socket
    limitMulticast(socket, udp)
    socket.on('query', ({ questions }: Packet) => {
      if (!questions.some(({ name }) => name === this.#tag)) return
      this.#isAsked = true
      this.#answers.call()
    })
    socket.on('response', (packet: Packet) => { this.#onResponse(packet) })
    socket.on('warning', err => { log('mDNS on loopback - %e', err) })
    socket.on('error', err => { log.error('mDNS on loopback failed - %e', err) })
    // workers of node:cluster would share one socket, and each packet would reach one of them
    udp.bind({ port: PORT, address: '0.0.0.0', exclusive: true })
    // processes that run already learn of this node at once, not at their next query
    this.#answers.call()
    this.#query(0)
  }

  async stop (): Promise<void> {
    this.#isStopped = true
    this.#introductions.stop()
    this.#answers.stop()
    this.#clock.clearTimeout(this.#timer)
    const socket = this.#socket
    this.#socket = undefined
    if (socket !== undefined) await new Promise<void>(resolve => { socket.destroy(resolve) })
  }

  #query (count: number): void {
    // a node hears its own query, too. Needless first queries would use up the answers of the next second, and the next
    // process of a deploy would wait for them
    if (count < FIRST_QUERIES.length ? !this.#isAnswered : !this.#isAsked) {
      this.#socket?.query({ questions: [{ name: this.#tag, type: 'PTR' }] })
    }
    this.#isAsked = false
    if (count + 1 >= FIRST_QUERIES.length && !this.#isAnswered) {
      this.#context.log('no other process of this machine has answered yet for cluster "%s"', this.#context.cluster)
    }
    const pause =
      count + 1 < FIRST_QUERIES.length
        ? (FIRST_QUERIES[count + 1] as number) - (FIRST_QUERIES[count] as number)
        : this.#interval
    this.#timer = this.#clock.setTimeout(() => {
      this.#query(count + 1)
    }, pause)
  }

  #respond (): void {
    const name = `${this.#context.peerId.toString()}.${this.#tag}`
    const addresses = this.#context
      .addresses()
      .filter(isLoopback)
      .map(String)
      .filter(text => text.length <= MAX_TXT_BYTES)
    if (addresses.length === 0) return
    this.#socket?.respond([
      { name: this.#tag, type: 'PTR', ttl: 120, data: name },
      { name, type: 'TXT', ttl: 120, data: addresses }
    ])
  }

  #onResponse (packet: Packet): void {
    const found = addressesIn(packet, this.#tag)
    // a node hears its own answer, too
    this.#isAnswered ||= found.some(address => !address.toString().endsWith(`/p2p/${this.#context.peerId.toString()}`))
    this.#introductions.found(found)
  }
}

/**
 * The addresses in an answer for `tag`. Looks at the first MAX_ADDRESSES texts only, because finding that a text is no
 * address takes time.
 * @internal
 */
export function addressesIn ({ answers }: Pick<Packet, 'answers'>, tag: string, read = parse): Multiaddr[] {
  if (!answers.some(answer => answer.type === 'PTR' && answer.name === tag)) return []
  const texts = answers.flatMap(answer => answer.type === 'TXT' && answer.name.endsWith(tag) ? answer.data : [])
  return texts.slice(0, MAX_ADDRESSES).flatMap(text => read(text.toString()))
}

/** Anybody on this machine can send anything to the multicast group; only loopback addresses count. */
function parse (text: string): Multiaddr[] {
  try {
    const address = multiaddr(text)
    return isLoopback(address) ? [address] : []
  } catch {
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

/**
 * Lets a task run once in an interval at the most. All nodes hear a multicast, so a single answer serves fifty that ask
 * at once.
 */
export class Throttle {
  readonly #clock: Clock
  readonly #interval: number
  readonly #task: () => void
  #lastAt = -Infinity
  #timer: Timer | undefined

  /** @param interval - milliseconds between two runs of `task` at the least */
  constructor (clock: Clock, interval: number, task: () => void) {
    this.#clock = clock
    this.#interval = interval
    this.#task = task
  }

  /** Runs the task now if it may run, else as soon as it may: once, however often this is called meanwhile. */
  call (): void {
    if (this.#timer !== undefined) return
    const wait = this.#lastAt + this.#interval - this.#clock.now()
    if (wait <= 0) this.#run()
    else this.#timer = this.#clock.setTimeout(() => { this.#run() }, wait)
  }

  stop (): void {
    this.#clock.clearTimeout(this.#timer)
    this.#timer = undefined
  }

  #run (): void {
    this.#timer = undefined
    this.#lastAt = this.#clock.now()
    this.#task()
  }
}

/**
 * Two members find each other at the same time: the lower id dials, and the other waits so many milliseconds for that.
 */
const DIAL_PATIENCE = 300
/**
 * Peers that are connected to at a time. The first peers tell this node of the others, which need not be dialled here
 * then.
 */
const MAX_CONNECTING = 2

/** Connects to the peers that multicast DNS has found. */
export class FoundPeers {
  readonly #context: DiscoveryContext
  readonly #clock: Clock
  /**
   * By peer id: peers that are being connected to, or with the timer after which they will be. At most
   * MAX_LISTED_ADDRESSES.
   */
  readonly #underWay = new Map<string, Timer | undefined>()
  readonly #dials = new Concurrency(MAX_CONNECTING)
  readonly #order = new DialOrder()
  #stopping = new AbortController()

  constructor (context: DiscoveryContext, clock: Clock) {
    this.#context = context
    this.#clock = clock
  }

  start (): void {
    this.#stopping = new AbortController()
  }

  stop (): void {
    this.#stopping.abort()
    for (const timer of this.#underWay.values()) this.#clock.clearTimeout(timer)
    this.#underWay.clear()
  }

  /**
   * Connects to the peers at `addresses`, but not to this node, nor to peers that are connected, or about to be.
   * Addresses without a peer id are ignored. The first address of a peer that answers is enough. A failure is only
   * logged: the source will find the peer again.
   */
  found (addresses: readonly Multiaddr[]): void {
    if (this.#stopping.signal.aborted) return
    const context = this.#context
    for (const [id, ofPeer] of groupByPeer(addresses)) {
      const peerId = parsePeerId(id)
      if (peerId === undefined || peerId.equals(context.peerId) || context.connected(peerId)) continue
      if (this.#underWay.has(id) || this.#underWay.size >= MAX_LISTED_ADDRESSES) continue
      const connect = (): void => { void this.#connect(peerId, this.#order.sort(ofPeer.slice(0, MAX_ADDRESSES))) }
      if (context.peerId.toString() < id) connect()
      else this.#underWay.set(id, this.#clock.setTimeout(connect, DIAL_PATIENCE))
    }
  }

  async #connect (peerId: PeerId, addresses: readonly Multiaddr[]): Promise<void> {
    const { signal } = this.#stopping
    const id = peerId.toString()
    this.#underWay.set(id, undefined)
    try {
      await this.#dials.run(async () => {
        if (!signal.aborted && !this.#context.connected(peerId)) await this.#connectToFirst(addresses, signal)
      })
    } catch (err) {
      if (!signal.aborted) this.#context.log('found %p, but cannot connect - %e', peerId, err)
    }
    if (!signal.aborted) this.#underWay.delete(id)
  }

  async #connectToFirst (addresses: readonly Multiaddr[], signal: AbortSignal): Promise<void> {
    const failures: unknown[] = []
    for (const address of addresses) {
      try {
        await this.#context.connect(address, { signal })
        return
      } catch (err) {
        if (signal.aborted) throw err
        failures.push(err)
      }
    }
    throw new AggregateError(failures, `none of ${addresses.length} addresses answered`)
  }
}

function groupByPeer (addresses: readonly Multiaddr[]): Map<string, Multiaddr[]> {
  const byPeer = new Map<string, Multiaddr[]>()
  for (const address of addresses) {
    const id = peerIdIn(address)
    if (id === undefined) continue
    const ofPeer = byPeer.get(id)
    if (ofPeer === undefined) byPeer.set(id, [address])
    else ofPeer.push(address)
  }
  return byPeer
}
