// Finds peers with `@libp2p/mdns`: on loopback, or on the local network by IPv4 and on each interface with
// IPv6, since a network or some of its hosts may lack either. The module queries and reads the answers. This file gives
// the answers, because the module announces only private addresses, and does not limit their rate.

import { hash } from 'node:crypto'
import { networkInterfaces } from 'node:os'
import { isLoopback } from '../transport/ip-ranges.js'
import { startOnLink, type MdnsModule, type MulticastLink, type Packet } from '../transport/patches/index.js'
import { MAX_ADDRESSES } from '../util/constants.js'
import { Timers } from '../util/timers.js'
import { FoundPeers } from './found-peers.js'
import type { DiscoveryContext, DiscoverySource } from '../base/types/groupcache.js'
import type { Clock } from '../util/clock.js'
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

/** @param init - `isLocal`: only on the loopback interface */
export function multicastSource (
  context: DiscoveryContext, { isLocal, interval, clock }: { isLocal: boolean, interval: number, clock: Clock }
): DiscoverySource {
  const { cluster, peerId, components, log } = context
  const tag = serviceTag(cluster)
  const timers = new Timers(clock)
  const peers = new FoundPeers(context, clock)
  const answer = timers.throttled(ANSWER_INTERVAL, respond)
  const modules: MdnsModule[] = []
  /** Another process has answered. */
  let isAnswered = false
  let isStopped = false

  function run (module: MdnsModule, link: MulticastLink): Promise<void> {
    const started = startOnLink(module, link)
    modules.push(module)
    module.addEventListener('peer', onPeer)
    module.mdns.on('error', err => { log.error('mDNS failed - %e', err) })
    // a node hears its own first query too, so the running nodes learn of it at once
    module.mdns.removeAllListeners('query').on('query', ({ questions }: Packet) => {
      if (!questions.some(({ name }) => name === tag)) return
      // one node asks for all, because all hear the answers, RFC 6762 §7.3
      module._queryInterval.refresh()
      answer()
    })
    if (isLocal) module.mdns.prependListener('response', addPrefix)
    return started
  }

  function onPeer ({ detail: { id, multiaddrs } }: CustomEvent<PeerInfo>): void {
    isAnswered = true
    // anybody on this machine can send anything to the multicast group
    peers.found(id, isLocal ? multiaddrs.filter(isLoopback) : multiaddrs)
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
      for (const { mdns } of modules) {
        mdns.respond([{ name: tag, type: 'PTR', ttl: 120, data: name }, ...records])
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
      for (const delay of isLocal ? REPEATS.loopback : REPEATS.network) timers.after(delay, repeatQuery)
      await Promise.all(links.map(link => run(mdns({ ...init, ip: link.group })(components) as MdnsModule, link)))
    },
    async stop () {
      isStopped = true
      peers.stop()
      timers.clear()
      await Promise.all(modules.splice(0).map(module => module.stop()))
    }
  }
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
