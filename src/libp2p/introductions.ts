// Replaces libp2p's identify between members. Identify asks each new peer for its protocols and addresses: it opens a stream from each end, verifies a signed record, and stores
// the result in four steps. Members instead send these facts in the handshake, which authenticates them anyway. A peer that sends none is asked by identify.
//
// The facts travel in a Noise extension field that only WebTransport reads. This file uses public interfaces, except for one property of a connection.

import { multiaddr } from '@multiformats/multiaddr'
import { MAX_ADDRESSES, MAX_HANDSHAKE_BYTES } from '../constants.js'
import { lapsed } from './lapsed.js'
import { chooseQuickly } from './quick-choice.js'
import type { GroupcacheComponents } from '../interface/groupcache.js'
import type { Identify } from '@libp2p/identify'
import type { Connection, Logger, Peer, PeerData, SecuredConnection } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { NoiseExtensions } from '@libp2p/noise'

/** Prefix of an introduction; the number is the version of its format. */
const GREETING = 'groupcache 1 '

/** The facts that a node sends about itself, for which identify would otherwise ask. */
export interface Introduction {
  readonly protocols: readonly string[]
  readonly addresses: readonly string[]
}

/** Far below the limit of a handshake. A node with a longer introduction sends none, and is asked by identify. */
const MAX_BYTES = MAX_HANDSHAKE_BYTES / 4

export function encodeIntroduction ({ protocols, addresses }: Introduction): Uint8Array | undefined {
  const bytes = Buffer.from(GREETING + JSON.stringify([protocols, addresses]))
  return bytes.length > MAX_BYTES ? undefined : bytes
}

/** @returns undefined if the peer sent no valid introduction */
export function decodeIntroduction (said: readonly Uint8Array[]): Introduction | undefined {
  const texts = said.map(bytes => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString())
  const text = texts.find(text => text.startsWith(GREETING))
  if (text === undefined) return undefined
  try {
    const [protocols, addresses] = JSON.parse(text.slice(GREETING.length)) as unknown[]
    return isTexts(protocols) && isTexts(addresses) && addresses.length <= MAX_ADDRESSES ? { protocols, addresses } : undefined
  } catch {
    return undefined
  }
}

function isTexts (value: unknown): value is string[] {
  return Array.isArray(value) && value.every(each => typeof each === 'string')
}

/** Ignores the time of the last dial, which libp2p writes and never reads. */
function addsNothing ({ protocols = [], multiaddrs = [], metadata = {}, ...rest }: PeerData, stored: Peer): boolean {
  const isKnown = (address: Multiaddr): boolean => stored.addresses.some(({ multiaddr }) => `${multiaddr.toString()}/p2p/${stored.id.toString()}` === address.toString())
  const isAllSaid = Object.keys(rest).length === 0 && !(metadata instanceof Map) && Object.keys(metadata).every(name => name === 'last-dial-success')
  // an empty write renews the record
  return isAllSaid && protocols.length + multiaddrs.length > 0 && protocols.every(protocol => stored.protocols.includes(protocol)) && multiaddrs.every(isKnown)
}

type Components = Pick<GroupcacheComponents, 'addressManager' | 'events' | 'logger' | 'peerStore' | 'registrar'>

/** Events after which this node's introduction may have changed. */
const EVENTS = ['transport:listening', 'transport:close', 'self:peer:update'] as const

/** Sends and receives the introductions of one node. */
export class Introductions {
  /** Passed to Noise, which sends the current contents of the list in each handshake. */
  readonly extensions: NoiseExtensions = { webtransportCerthashes: [] }
  /** Received introductions, by the raw connection below the encryption. */
  readonly #heard = new WeakMap<object, Introduction>()
  /** By id, what the peer store holds, or is about to hold, of connected peers that have introduced themselves. */
  readonly #stored = new Map<string, Peer | Promise<Peer | undefined>>()
  #components: Components | undefined
  #log: Logger | undefined
  #isOpen = false
  #isUpToDate = false

  /** Call this while the node is built. @param identify - the identify service, set up not to run by itself */
  serve (components: Components, identify: Identify): Identify {
    this.#components = components
    this.#log = components.logger.forComponent('groupcache:introductions')
    components.events.addEventListener('connection:open', ({ detail }) => { void this.#meet(detail, identify) })
    for (const type of EVENTS) components.events.addEventListener(type, () => { this.#isUpToDate = false })
    this.#spareWrites(components)
    return identify
  }

  /** Call this when all services of the node have started, so that its list of protocols is complete. */
  open (): void {
    this.#isOpen = true
    this.#isUpToDate = false
  }

  close (): void {
    this.#isOpen = this.#isUpToDate = false
    this.extensions.webtransportCerthashes.length = 0
  }

  /** Brings the introduction up to date before a handshake. */
  prepare (): void {
    if (!this.#isOpen || this.#isUpToDate || this.#components === undefined) return
    const { registrar, addressManager } = this.#components
    const introduction = encodeIntroduction({ protocols: registrar.getProtocols(), addresses: addressManager.getAddresses().slice(0, MAX_ADDRESSES).map(String) })
    this.extensions.webtransportCerthashes.splice(0, Infinity, ...(introduction === undefined ? [] : [introduction]))
    this.#isUpToDate = true
  }

  /** Records the peer's introduction after a handshake. @param connection - the raw one, below the encryption */
  hear (connection: object, { remoteExtensions }: Pick<SecuredConnection, 'remoteExtensions'>): void {
    const { webtransportCerthashes: said = [] } = (remoteExtensions ?? {}) as Partial<NoiseExtensions>
    const introduction = decodeIntroduction(said)
    if (introduction !== undefined) this.#heard.set(connection, introduction)
  }

  /** Stores a peer's introduction and emits 'peer:identify', as identify would. Runs identify if the peer sent none. */
  async #meet (connection: Connection, identify: Identify): Promise<void> {
    const { peerStore, events, registrar } = this.#components as Components
    const { remotePeer: peerId } = connection
    try {
      const introduction = this.#introductionOn(connection)
      if (introduction === undefined) {
        await identify.identify(connection)
        return
      }
      chooseQuickly(connection, introduction.protocols, () => registrar.getProtocols())
      const protocols = [...introduction.protocols]
      const listenAddrs = introduction.addresses.map(address => multiaddr(address))
      const storing = peerStore.patch(peerId, { protocols, addresses: listenAddrs.map(multiaddr => ({ multiaddr, isCertified: false })) })
      if (connection.status === 'open') this.#stored.set(peerId.toString(), storing.catch(() => undefined))
      await storing
      events.safeDispatchEvent('peer:identify', { detail: { peerId, protocols, listenAddrs, connection } })
    } catch (err) {
      // usually the connection has closed meanwhile
      this.#log?.('%p was not identified - %e', peerId, err)
    }
  }

  /** libp2p writes the protocol of each stream to the peer store, and the address of each dial. This skips the write if the store has that already. */
  #spareWrites ({ peerStore, events }: Components): void {
    const merge = peerStore.merge.bind(peerStore)
    peerStore.merge = async (id, data, options) => {
      const stored = await this.#stored.get(id.toString())
      return stored !== undefined && addsNothing(data, stored) ? stored : merge(id, data, options)
    }
    events.addEventListener('peer:update', ({ detail: { peer } }) => { if (this.#stored.has(peer.id.toString())) this.#stored.set(peer.id.toString(), peer) })
    events.addEventListener('peer:disconnect', ({ detail }) => { this.#stored.delete(detail.toString()) })
  }

  #introductionOn (connection: Connection): Introduction | undefined {
    const { maConn } = connection as { maConn?: object }
    if (typeof maConn === 'object') return this.#heard.get(maConn)
    lapsed('libp2p', 'a new connection costs a third more')
    return undefined
  }
}
