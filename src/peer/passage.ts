// Replaces a connection on which nothing arrives, although the member is well: a firewall has forgotten it, or the network
// loses packets above some size, which holds up all data behind them. Either looks like a frozen process. So:
//
// 1. Reconnect. A member has been silent for a second: this node opens a new connection. If that succeeds and the member
//    is still silent, the old connections end. If it fails but others hear the member, they end too, and requests are relayed.
// 2. Fall back. For a moment the two ask each other for no values that others can supply.
// 3. Warn. If the new connection goes silent as well, large packets are lost, and the two fall back for a minute.

import { pause } from '../clock.js'
import { BRIEF_FALLBACK, MAX_MEMBERS } from '../constants.js'
import { ConnectionLostError } from '../errors.js'
import { hangUp } from '../libp2p/yamux.js'
import { putLast } from '../limits.js'
import { cutOffAt, messagesOf, sendMessages } from './streams.js'
import type { Clock } from '../clock.js'
import type { Dialler } from './dialler.js'
import type { Network, Peer } from './network.js'
import type { Connection, Logger, StreamHandler } from '@libp2p/interface'
import type { Registrar } from '@libp2p/interface-internal'

export interface PassageInit {
  /** On this protocol a member echoes each message. One of four bytes holds the milliseconds for which it must fall back. */
  protocol: string
  dialler: Pick<Dialler, 'connectAnew' | 'connectionsTo'>
  registrar: Pick<Registrar, 'handle' | 'unhandle'>
  network: Pick<Network, 'peer' | 'reach'>
  onLargeLost: (id: string) => void
  clock: Clock
  log: Logger
}

/** Milliseconds in which a member that was only busy answers on its old connection as well. */
const GRACE = 250
/** Milliseconds for a new connection, and for an answer on it. */
const PATIENCE = 1_000
/** Milliseconds of a fallback for lost packets. A connection that goes silent within as long after a fallback repeats it. */
const LONG_FALLBACK = 60_000
/** How many silent members are dialled at a time. If all are silent, the fault is with this node or its network. */
const MAX_LOOKING = 2
/** Members of version 0.1 test the path with a message of this size. */
const LIMITS = { maxDataLength: 16 * 1024, maxWaiting: 32 * 1024 }

export class Passage {
  readonly #init: PassageInit
  readonly #looking = new Set<string>()
  /** By peer id, when the last fallback ends. At most MAX_MEMBERS. */
  readonly #fallbacks = new Map<string, number>()

  constructor (init: PassageInit) {
    this.#init = init
  }

  async start (): Promise<void> {
    await this.#init.registrar.handle(this.#init.protocol, this.#onStream)
  }

  async stop (): Promise<void> {
    await this.#init.registrar.unhandle(this.#init.protocol)
  }

  /** Called when a member does not answer on a direct connection. Never rejects. */
  async look (peer: Peer): Promise<void> {
    const { dialler, network, clock, log } = this.#init
    if (this.#looking.has(peer.id) || this.#looking.size >= MAX_LOOKING) return
    this.#looking.add(peer.id)
    let useless = dialler.connectionsTo(peer.peerId)
    try {
      const fresh = await dialler.connectAnew(peer.peerId, PATIENCE)
      await pause(clock, GRACE)
      if (peer.isSilent) await this.#fallBackWith(peer, fresh)
      else useless = dialler.connectionsTo(peer.peerId).length > 1 ? [fresh] : []
    } catch (err) {
      log('%s is silent, also on a new connection - %e', peer.id, err)
      if (await network.reach.unreached(peer.id) !== 'heard' || !peer.isSilent) useless = []
    }
    for (const connection of useless) hangUp(connection, new ConnectionLostError('it is silent, or not needed'))
    this.#looking.delete(peer.id)
  }

  /** Makes both ends fall back. Otherwise the peer's requests would hold up the new connection as well. */
  async #fallBackWith (peer: Peer, connection: Connection): Promise<void> {
    const { protocol, clock, onLargeLost } = this.#init
    const endedAgo = clock.now() - (this.#fallbacks.get(peer.id) ?? -Infinity)
    // both ends may be at this at once, and a fallback that has not ended is the other end's answer to the same silence
    const isRepeat = endedAgo >= 0 && endedAgo < LONG_FALLBACK
    const ms = isRepeat ? LONG_FALLBACK : BRIEF_FALLBACK
    const message = Buffer.alloc(4)
    message.writeUInt32BE(ms)
    const signal = AbortSignal.timeout(PATIENCE)
    const stream = await connection.newStream(protocol, { signal })
    await cutOffAt(stream, signal, async () => {
      const answers = messagesOf(stream, LIMITS)
      await sendMessages(stream, [message])
      await answers.next()
      await stream.close()
    })
    this.#fallBack(peer, ms)
    if (isRepeat) onLargeLost(peer.id)
  }

  #fallBack (peer: Peer, ms: number): void {
    const until = Math.max(this.#init.clock.now() + ms, this.#fallbacks.get(peer.id) ?? 0)
    putLast(this.#fallbacks, peer.id, until, MAX_MEMBERS)
    peer.avoidLarge(until)
  }

  readonly #onStream: StreamHandler = async (stream, { remotePeer }) => {
    const { network, log } = this.#init
    try {
      await cutOffAt(stream, AbortSignal.timeout(PATIENCE), async () => {
        for await (const message of messagesOf(stream, LIMITS)) {
          if (message.byteLength === 4) this.#fallBack(network.peer(remotePeer), message.getUint32(0))
          await sendMessages(stream, [message.subarray()])
        }
        await stream.close()
      })
    } catch (err) {
      log('a message of %p about its connection was not answered - %e', remotePeer, err)
    }
  }
}
