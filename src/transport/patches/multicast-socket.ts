// Runs `@libp2p/mdns` on a socket of ours. The module has no option for its socket, which would be IPv4 on the default
// route, be shared by the workers of node:cluster, keep the process running, and trust the lengths in a packet.

import dgram, { type Socket } from 'node:dgram'
import { every, systemClock } from '../../util/clock.ts'
import { readPacket } from './multicast-packets.ts'
import type { PeerDiscovery } from '@libp2p/interface'
import type { MulticastDNS } from 'multicast-dns'

/** What is relied on of `@libp2p/mdns` 12, which is always bundled. libp2p types it only as a discovery. */
export interface MdnsModule extends PeerDiscovery {
  start: () => Promise<void>
  stop: () => Promise<void>
  /** These exist while the module runs. `update` joins the multicast group on all IPv4 interfaces. */
  mdns: MulticastDNS & { update: () => void }
  _queryInterval: NodeJS.Timeout
}

/** Where packets go. */
export interface MulticastLink {
  type: 'udp4' | 'udp6'
  group: string
  /** The one interface to use. By default, packets are received on all, and sent by the default route. */
  via?: string
}

/** RFC 6762 §11. */
const MAX_HOPS = 255
/** Milliseconds between two attempts to join the group: interfaces come and go. */
const JOIN_INTERVAL = 5_000

/** Starts a module on a link. An error in a packet or in a listener becomes a `warning` event of `module.mdns`. */
export function startOnLink (module: MdnsModule, { type, group, via }: MulticastLink): Promise<void> {
  const { createSocket } = dgram
  const socket = createSocket({ type, reuseAddr: true, ipv6Only: type === 'udp6' }).unref()
  const bind = socket.bind.bind(socket)
  socket.bind = ((port: number, _address: unknown, onBound: () => void) =>
    bind({ port, exclusive: true }, onBound)) as Socket['bind']
  // the module creates its socket synchronously and does not throw, so no other code sees the replacement
  dgram.createSocket = () => socket
  const started = module.start()
  dgram.createSocket = createSocket
  module._queryInterval.unref()

  const { mdns } = module
  const guarded = <A extends unknown[]>(work: (...args: A) => void) => (...args: A): void => {
    try {
      work(...args)
    } catch (err) {
      mdns.emit('warning', err as Error)
    }
  }
  socket.removeAllListeners('message').on('message', guarded((bytes: Buffer, origin: object = {}) => {
    const packet = readPacket(bytes)
    mdns.emit(packet.type, packet, origin)
  }))

  let isJoined = false
  // listing the interfaces throws when no file descriptor is left
  const join = guarded(() => {
    if (via === undefined) {
      mdns.update()
    } else if (!isJoined) {
      socket.setMulticastInterface(via)
      socket.addMembership(group, via)
      isJoined = true
    }
  })
  // replaces the module's own listener, and must run before the one that sends the first packets
  socket.off('listening', socket.listeners('listening')[0] as () => void).prependListener('listening', () => {
    socket.setMulticastTTL(MAX_HOPS)
    join()
    socket.once('close', every(systemClock, JOIN_INTERVAL, join))
  })
  return started
}
