// Replaces libp2p's identify between members. Identify asks each new peer for its protocols and addresses: it opens a stream from each end, verifies a signed record, and stores
// the result in four steps. Members instead send these facts in the handshake, which authenticates them anyway. A peer that sends none is asked by identify.
//
// The facts travel in a Noise extension field that only WebTransport reads. This file uses public interfaces, except for one property of a connection.

import { multiaddr } from '@multiformats/multiaddr'
import { MAX_ADDRESSES, MAX_HANDSHAKE_BYTES } from '../constants.js'
import { lapsed } from './lapsed.js'
import type { GroupcacheComponents } from '../interface/groupcache.js'
import type { Identify } from '@libp2p/identify'
import type { Connection, Logger, SecuredConnection } from '@libp2p/interface'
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

type Components = Pick<GroupcacheComponents, 'addressManager' | 'events' | 'logger' | 'peerId' | 'peerStore' | 'registrar'>

/** Events after which this node's introduction may have changed. */
const EVENTS = ['transport:listening', 'transport:close', 'self:peer:update'] as const

/** Sends and receives the introductions of one node. */
export class Introductions {
  /** Passed to Noise, which sends the current contents of the list in each handshake. */
  readonly extensions: NoiseExtensions = { webtransportCerthashes: [] }
  /** Received introductions, by the raw connection below the encryption. */
  readonly #heard = new WeakMap<object, Introduction>()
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
    const { events, peerStore } = this.#components as Components
    const { remotePeer: peerId } = connection
    try {
      const introduction = this.#introductionOn(connection)
      if (introduction === undefined) {
        await identify.identify(connection)
        return
      }
      const protocols = [...introduction.protocols]
      const listenAddrs = introduction.addresses.map(address => multiaddr(address))
      await peerStore.patch(peerId, { protocols, multiaddrs: listenAddrs })
      events.safeDispatchEvent('peer:identify', { detail: { peerId, protocols, listenAddrs, connection } })
    } catch (err) {
      // usually the connection has closed meanwhile
      this.#log?.('%p was not identified - %e', peerId, err)
    }
  }

  #introductionOn (connection: Connection): Introduction | undefined {
    const { maConn } = connection as { maConn?: object }
    if (typeof maConn === 'object') return this.#heard.get(maConn)
    lapsed('libp2p', 'a new connection costs a third more')
    return undefined
  }
}
