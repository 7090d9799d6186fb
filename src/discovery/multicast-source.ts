// Finds peers with `@libp2p/mdns`: on loopback, or on the local network by IPv4 and on each interface with
// IPv6, since a network or some of its hosts may lack either. The module queries and reads the answers. This file gives
// the answers, because the module announces only private addresses, and does not limit their rate.

import { isLoopback } from '@libp2p/utils'
import { hash } from 'node:crypto'
import { networkInterfaces } from 'node:os'
import { hostAndPort, interfaceAddresses } from '../transport/addresses.ts'
import { startOnLink, type MdnsModule, type MulticastLink, type Packet } from '../transport/patches/index.ts'
import { AwakeClock } from '../util/awake-clock.ts'
import { MAX_ADDRESSES, MAX_MEMBERS } from '../util/constants.ts'
import { putLast } from '../util/limits.ts'
import { Timers } from '../util/timers.ts'
import { Deployments } from './deployment.ts'
import { FoundPeers } from './found-peers.ts'
import { hasUnreadPackets } from './unread-packets.ts'
import type { DiscoverySource } from '../base/types/groupcache.ts'
import type { Clock } from '../util/clock.ts'
import type { SourceContext } from './context.ts'
import type { PeerInfo } from '@libp2p/interface'

/** The groups of multicast DNS, RFC 6762 §3. */
const IPV4: MulticastLink = { type: 'udp4', group: '224.0.0.251' }
const IPV6: MulticastLink = { type: 'udp6', group: 'ff02::fb' }
/** Precedes an address in a TXT string. Answers on loopback lack it, so that nodes which use `mdns()` ignore them. */
const PREFIX = 'dnsaddr='
/** A TXT string holds 255 bytes. */
const MAX_TXT_BYTES = 255
/** Least milliseconds between two answers of one node, RFC 6762 §6: one answer serves fifty nodes that ask at once. */
const ANSWER_INTERVAL = 1_000
/** Milliseconds after which the first query is repeated while nobody answers: others may not have listened yet. */
const REPEATS = { loopback: [100, 300, 600, 1_000], network: [1_000] }
/** Milliseconds for which a process without NODE_ENV waits for an answer from its own machine. */
const LOCAL_ANSWER_TIME = 300
/** The same while a process there has not read the question. Some programs never read theirs. */
const MAX_LOCAL_ANSWER_TIME = 5_000
/** Milliseconds after an answer within which its sender has become a member, and has announced any change. */
const CHECK_DELAY = 2 * ANSWER_INTERVAL

interface Origin { address?: string }
/** Who has sent the packet that is being read. */
interface Answerer { source: string | undefined, announcement: string | undefined }

/** @param init - `isLocal`: only on the loopback interface */
export function multicastSource (
  context: SourceContext, { isLocal, interval, clock }: { isLocal: boolean, interval: number, clock: Clock }
): DiscoverySource {
  const { cluster, peerId, components, log } = context
  const deployments = context.deployments ?? new Deployments({ cluster, isConfigured: true })
  const tag = serviceTag(cluster)
  /** The question of a process that looks for the members on its machine. */
  const localTag = `_local.${tag}`
  const timers = new Timers(clock)
  /** The waits for the first answers, which do not count the time in which the event loop is blocked. */
  const waits = new Timers(new AwakeClock(clock))
  const peers = new FoundPeers(context, clock)
  const answer = timers.throttled(ANSWER_INTERVAL, respond)
  const answerLocally = timers.throttled(LOCAL_ANSWER_TIME / 3, respond)
  const modules: MdnsModule[] = []
  /** The answers that wait until this process has an environment. At most MAX_MEMBERS. */
  const postponed = new Map<string, () => void>()
  /** Resolves when the wait for an answer from this machine is over. */
  const localSearch = Promise.withResolvers<void>()
  /** Another process has answered. */
  let isAnswered = false
  let isStopped = false

  function run (module: MdnsModule, link: MulticastLink): Promise<void> {
    const started = startOnLink(module, link)
    modules.push(module)
    let sender: Answerer
    // the module reports the peer of a response in the same tick, and without the packet
    module.mdns.prependListener('response', (packet: Packet, { address: source }: Origin) => {
      sender = { source, announcement: announcementIn(packet) }
    })
    module.addEventListener('peer', ({ detail }) => { onPeer(detail, sender) })
    module.mdns.on('error', err => { log.error('mDNS failed - %e', err) })
    // a node hears its own first query too, so the running nodes learn of it at once
    module.mdns.removeAllListeners('query').on('query', ({ questions }: Packet, { address: source }: Origin) => {
      // the asker cannot wait for ANSWER_INTERVAL
      if (questions.some(({ name }) => name === localTag) && deployments.isProduction && isOwnAddress(source)) {
        answerLocally()
      }
      if (!questions.some(({ name }) => name === tag)) return
      // one node asks for all, because all hear the answers, RFC 6762 §7.3
      module._queryInterval.refresh()
      answer()
    })
    if (isLocal) module.mdns.prependListener('response', addPrefix)
    return started
  }

  function onPeer (peer: PeerInfo, sender: Answerer): void {
    const { id } = peer
    // anybody on this machine can send anything to the multicast group
    const addresses = isLocal ? peer.multiaddrs.filter(isLoopback) : peer.multiaddrs
    if (addresses[0] === undefined) return
    const { source, announcement } = sender
    const announcer = { id, announcement, address: hostAndPort(addresses[0]), isLocal: isLocal || isOwnAddress(source) }
    updating(() => {
      const isSame = deployments.hear(announcer, context.connected(id))
      if (isSame === true) {
        isAnswered = true
        peers.found(id, addresses)
      } else if (isSame === undefined && deployments.isUndecided) {
        // the first search must not end while a peer may still have to be dialled
        if (postponed.size === 0) void context.follow?.(localSearch.promise)
        putLast(postponed, String(id), () => { onPeer(peer, sender) }, MAX_MEMBERS)
      }
    })
    if (timers.has('check')) return
    timers.after(CHECK_DELAY, () => { deployments.checkMembers(id => context.connected(id)) }, 'check')
  }

  /** Runs a step that may give this process an environment. If it does, announces that, and reconsiders the others. */
  function updating (step: () => void): void {
    const before = deployments.announcement
    step()
    if (deployments.announcement === before) return
    answerLocally()
    const retries = [...postponed.values()]
    postponed.clear()
    for (const retry of retries) retry()
  }

  /**
   * Waits longer for a process that is behind with its packets. Otherwise:
   * 1. The event loop of this machine's server is blocked, so this process finds no environment to take over.
   * 2. It dials a laptop of the same user.
   * 3. The server answers, and this process connects the two.
   */
  function awaitLocalAnswer (waited: number): void {
    if (deployments.isUndecided && (waited === 0 || (waited < MAX_LOCAL_ANSWER_TIME && hasUnreadPackets()))) {
      waits.after(LOCAL_ANSWER_TIME, () => { awaitLocalAnswer(waited + LOCAL_ANSWER_TIME) })
    } else {
      updating(() => { deployments.decide() })
      localSearch.resolve()
    }
  }

  function repeatQuery (): void {
    // a needless query would use up the answers of the next second, and the next process of a deploy would wait
    if (isAnswered) return
    log('no other process has answered yet for cluster "%s"', cluster)
    for (const { mdns } of modules) mdns.query(tag, 'PTR')
  }

  /** Announces the loopback addresses on loopback, and all others on the network, public ones too. */
  function respond (): void {
    const name = `${peerId.toString()}.${tag}`
    try {
      const records = context.addresses()
        .filter(address => isLoopback(address) === isLocal)
        .map(address => `${isLocal ? '' : PREFIX}${address.toString()}`)
        .filter(text => text.length <= MAX_TXT_BYTES)
        .slice(0, MAX_ADDRESSES)
        .map(data => ({ name, type: 'TXT', ttl: 120, data }) as const)
      if (records.length === 0) return
      const { announcement: data } = deployments
      const additionals = data === undefined ? [] : [{ name, type: 'TXT', ttl: 120, data } as const]
      for (const { mdns } of modules) {
        mdns.respond({ answers: [{ name: tag, type: 'PTR', ttl: 120, data: name }, ...records], additionals })
      }
    } catch (err) {
      log.error('could not answer an mDNS query - %e', err)
    }
  }

  return {
    async start () {
      const { mdns } = await import('@libp2p/mdns')
      if (isStopped) return
      const init = { serviceTag: tag, interval, peerName: peerId.toString() }
      const links = isLocal
        ? [{ ...IPV4, via: '127.0.0.1' }]
        : [IPV4, ...interfacesWithIPv6().map(zone => ({ ...IPV6, via: `::%${zone}` }))]
      for (const delay of isLocal ? REPEATS.loopback : REPEATS.network) waits.after(delay, repeatQuery)
      await Promise.all(links.map(link => run(mdns({ ...init, ip: link.group })(components) as MdnsModule, link)))
      if (isStopped) return
      if (deployments.isUndecided) for (const { mdns } of modules) mdns.query(localTag, 'PTR')
      awaitLocalAnswer(0)
    },
    async stop () {
      isStopped = true
      peers.stop()
      timers.clear()
      waits.clear()
      localSearch.resolve()
      await Promise.all(modules.splice(0).map(module => module.stop()))
    }
  }
}

function announcementIn ({ additionals }: Packet): string | undefined {
  return additionals.find(({ type }) => type === 'TXT')?.data[0]?.toString()
}

/** A packet to a multicast group comes back to its own machine with the address of one of the interfaces. */
function isOwnAddress (source: string | undefined): boolean {
  const host = source?.replace(/%.*/, '')
  return interfaceAddresses(networkInterfaces).some(({ address }) => address === host)
}

/** Makes an answer on loopback readable for the module. */
function addPrefix ({ answers }: Packet): void {
  for (const answer of answers) {
    if (answer.type === 'TXT') answer.data = answer.data.map(text => Buffer.from(PREFIX + text.toString()))
  }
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
  return `_groupcache-${hash('sha256', cluster).slice(0, 16)}._udp.local`
}
