// Spares libp2p's peer store writes, each of which decodes and encodes a whole record. libp2p writes each protocol that the node handles, the protocol of
// each stream, and the address of each dial. This skips what the store has already, and holds back the writes of a start.

import { CODE_P2P } from '@multiformats/multiaddr'
import type { GroupcacheComponents } from '../interface/groupcache.js'
import type { Connection, Peer, PeerData, PeerId, PeerStore } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'

type Stores = Pick<GroupcacheComponents, 'events' | 'peerId' | 'peerStore' | 'registrar'>

export class PeerWrites {
  readonly #components: Stores
  readonly #merge: PeerStore['merge']
  /** By id, what the store holds, or is about to hold, of connected peers that have introduced themselves. */
  readonly #stored = new Map<string, Peer>()
  /** The writes that wait for {@link release}, in their order. */
  #held: Array<() => Promise<Peer>> | undefined = []

  constructor (components: Stores) {
    const { peerStore, events } = this.#components = components
    this.#merge = peerStore.merge.bind(peerStore)
    peerStore.merge = async (id, data, options) => {
      const spared = this.#spare(id, data)
      if (spared !== undefined) return spared
      await this.release()
      return this.#merge(id, data, options)
    }
    events.addEventListener('peer:update', ({ detail: { peer } }) => { if (this.#stored.has(peer.id.toString())) this.#stored.set(peer.id.toString(), peer) })
    events.addEventListener('peer:disconnect', ({ detail }) => { this.#stored.delete(detail.toString()) })
  }

  /** Stores what a peer has said of itself. */
  async introduce ({ remotePeer: id, status }: Connection, protocols: string[], multiaddrs: Multiaddr[]): Promise<void> {
    const data = { protocols, addresses: multiaddrs.map(address => ({ multiaddr: address.decapsulateCode(CODE_P2P), isCertified: false })) }
    if (status === 'open') this.#stored.set(id.toString(), { ...emptyRecord(id), ...data })
    const write = (): Promise<Peer> => this.#components.peerStore.patch(id, data)
    if (this.#held === undefined) await write()
    else this.#held.push(write)
  }

  /** Ends the start: makes the writes that were held back, and holds back no more. */
  async release (): Promise<void> {
    const { peerId, registrar } = this.#components
    const held = this.#held
    this.#held = undefined
    if (held !== undefined) await Promise.all([this.#merge(peerId, { protocols: registrar.getProtocols() }), ...held.map(write => write())])
  }

  /** @returns the record for the writer, or undefined if the store must be written now */
  #spare (id: PeerId, data: PeerData): Peer | undefined {
    if (this.#held !== undefined && id === this.#components.peerId) {
      // release() writes all protocols together
      if (Object.keys(data).some(name => name !== 'protocols')) this.#held.push(() => this.#merge(id, data))
      return emptyRecord(id)
    }
    const stored = this.#stored.get(id.toString())
    return stored !== undefined && addsNothing(data, stored) ? stored : undefined
  }
}

function emptyRecord (id: PeerId): Peer {
  return { id, protocols: [], addresses: [], metadata: new Map(), tags: new Map() }
}

/** Ignores the time of the last dial, which libp2p writes and never reads. */
function addsNothing ({ protocols = [], multiaddrs = [], metadata = {}, ...rest }: PeerData, stored: Peer): boolean {
  const isKnown = (address: Multiaddr): boolean => stored.addresses.some(({ multiaddr }) => `${multiaddr.toString()}/p2p/${stored.id.toString()}` === address.toString())
  const isAllSaid = Object.keys(rest).length === 0 && !(metadata instanceof Map) && Object.keys(metadata).every(name => name === 'last-dial-success')
  // an empty write renews the record
  return isAllSaid && protocols.length + multiaddrs.length > 0 && protocols.every(protocol => stored.protocols.includes(protocol)) && multiaddrs.every(isKnown)
}
