// Finds out whether traffic between this node and a member arrives. A connection may be dead although the member is well: a firewall has forgotten it, or the
// network loses packets above some size, retransmissions included, which holds up all data behind them. That looks the same as a frozen process. So:
//
// 1. A member has been silent for a second: this node sends it a small message on a new connection. If that cannot be opened, but others hear the member, a firewall has
//    come between the two: this node ends the connections, and their requests go through another member. Otherwise the membership decides.
// 2. The member answers, but is still silent on the old connections: this node ends those, and the new one takes their place.
// 3. This node sends a large message on a further connection, which it then ends. If no answer comes, the two stop asking each other for values
//    that others can supply, for a while. What has to arrive, such as removals, goes in small packets. Then step 3 is repeated, each time after twice as long.

import { LARGE_TEST_TIME } from '../constants.js'
import { ConnectionLostError } from '../errors.js'
import { pause } from '../clock.js'
import { sendSmall, waitingOn } from '../libp2p/small-packets.js'
import { hangUp } from '../libp2p/yamux.js'
import { cutOffAt, messagesOf, sendMessage } from './streams.js'
import type { Clock } from '../clock.js'
import type { Dialler } from './dialler.js'
import type { Network, Peer } from './network.js'
import type { Connection, Libp2pEvents, Logger, StreamHandler } from '@libp2p/interface'
import type { Registrar } from '@libp2p/interface-internal'
import type { TypedEventTarget } from 'main-event'

export interface PassageInit {
  /** The name of the test protocol. A member echoes each message. A message of four bytes holds the milliseconds for which it must ask the sender for nothing large. */
  protocol: string
  dialler: Pick<Dialler, 'connectAnew' | 'connectionsTo'>
  registrar: Pick<Registrar, 'handle' | 'unhandle'>
  events: Pick<TypedEventTarget<Libp2pEvents>, 'addEventListener' | 'removeEventListener'>
  network: Pick<Network, 'peer' | 'reach'>
  /** Called after each test that finds that large messages between this node and a member are lost. */
  onLargeLost: (id: string) => void
  clock: Clock
  log: Logger
}

/** Milliseconds in which a member that was only busy answers on its old connection as well. */
const GRACE = 250
/** Milliseconds for a new connection, and for an answer on it. */
const PATIENCE = (LARGE_TEST_TIME - GRACE) / 2
const SMALL = new Uint8Array(1)
/** Fills even the largest packets, which have 9,000 bytes. */
const LARGE = new Uint8Array(16 * 1024)
/** Milliseconds until large messages are tried again: at first, and at the most. */
const FIRST_PAUSE = 30_000
const MAX_PAUSE = 10 * 60_000
/** How many silent members are tested at a time. If all are silent, the fault is with this node or its network. */
const MAX_LOOKING = 2
const LIMITS = { maxDataLength: LARGE.byteLength, maxWaiting: 2 * LARGE.byteLength }
const STREAMS = { maxInboundStreams: 8, maxOutboundStreams: 8 }

export class Passage {
  readonly #init: PassageInit
  readonly #looking = new Set<string>()
  /** Members that large messages do not reach, and the pause until the next test. */
  readonly #pauses = new Map<string, number>()
  /** Connections on which large packets are tried. */
  readonly #tests = new WeakSet<Connection>()
  #isStarted = false

  constructor (init: PassageInit) {
    this.#init = init
  }

  async start (): Promise<void> {
    this.#isStarted = true
    this.#init.events.addEventListener('connection:open', this.#onOpen)
    await this.#init.registrar.handle(this.#init.protocol, this.#onStream, STREAMS)
  }

  async stop (): Promise<void> {
    this.#isStarted = false
    this.#pauses.clear()
    this.#init.events.removeEventListener('connection:open', this.#onOpen)
    await this.#init.registrar.unhandle(this.#init.protocol)
  }

  /** Finds out why a member does not answer on a direct connection. */
  async look (peer: Peer): Promise<void> {
    if (!this.#isStarted || this.#looking.has(peer.id) || this.#looking.size >= MAX_LOOKING) return
    this.#looking.add(peer.id)
    try {
      if (await this.#replaceConnections(peer)) await this.#tryLarge(peer)
    } catch (err) {
      this.#init.log('it could not be found out what is wrong with %s - %e', peer.id, err)
    } finally {
      this.#looking.delete(peer.id)
    }
  }

  /** @returns whether the member is well, and its connections were not */
  async #replaceConnections (peer: Peer): Promise<boolean> {
    const { dialler, network, clock, log } = this.#init
    const old = dialler.connectionsTo(peer.peerId)
    const endOld = (why: string): void => { for (const connection of old) hangUp(connection, new ConnectionLostError(`nothing arrives on it any more, though ${why}`)) }
    let fresh: Connection
    try {
      fresh = await dialler.connectAnew(peer.peerId, PATIENCE)
    } catch (err) {
      log('%s is silent, and not to be connected to anew - %e', peer.id, err)
      if (await network.reach.unreached(peer.id) === 'heard' && peer.isSilent) endOld('others hear the peer')
      return false
    }
    const isWell = await this.#ask(fresh, SMALL) !== 'silent'
    if (isWell) await pause(clock, GRACE)
    if (!isWell || !peer.isSilent) {
      if (dialler.connectionsTo(peer.peerId).length > 1) hangUp(fresh, new ConnectionLostError('it is not needed'))
      return false
    }
    // what waits on the old connections is not to hold up the new one as well
    await this.#avoidLarge(peer, fresh, LARGE_TEST_TIME)
    endOld('the peer answers on another one')
    return true
  }

  async #tryLarge (peer: Peer): Promise<void> {
    const { dialler, clock, log, onLargeLost } = this.#init
    const own = await dialler.connectAnew(peer.peerId, PATIENCE)
    this.#tests.add(own)
    const outcome = await this.#ask(own, LARGE)
    hangUp(own, new ConnectionLostError('it was for a test'))
    const before = this.#pauses.get(peer.id)
    // members of released versions cannot be tested: for them, a repeated failure counts as loss
    const isLost = outcome === 'silent' || (outcome === 'unknown' && before !== undefined)
    const next = Math.min(MAX_PAUSE, before === undefined ? FIRST_PAUSE : 2 * before)
    if (outcome === 'answers') this.#pauses.delete(peer.id)
    else this.#pauses.set(peer.id, next)
    const [connection] = dialler.connectionsTo(peer.peerId)
    if (connection !== undefined) await this.#avoidLarge(peer, connection, isLost ? next + LARGE_TEST_TIME : 0)
    if (!isLost || !this.#isStarted) return
    log('large messages to and from %s are lost; the next try is in %d ms', peer.id, next)
    onLargeLost(peer.id)
    if (outcome === 'silent') clock.setTimeout(() => { void this.#tryAgain(peer) }, next)
  }

  async #tryAgain (peer: Peer): Promise<void> {
    if (!this.#isStarted || !this.#pauses.has(peer.id)) return
    try {
      await this.#tryLarge(peer)
    } catch (err) {
      this.#init.log('%s cannot be asked for something large - %e', peer.id, err)
      this.#pauses.delete(peer.id)
    }
  }

  /** Makes both ends avoid large messages. Otherwise the peer would have to find out for itself, and its callers would wait for that. */
  async #avoidLarge (peer: Peer, connection: Connection, ms: number): Promise<void> {
    this.#avoid(peer, ms)
    const message = new Uint8Array(4)
    new DataView(message.buffer).setUint32(0, ms)
    await this.#ask(connection, message)
  }

  #avoid (peer: Peer, ms: number): void {
    const connections = (): Connection[] => this.#init.dialler.connectionsTo(peer.peerId)
    peer.avoidLarge(ms, () => Math.max(0, ...connections().map(waitingOn)))
    if (ms > 0) for (const connection of connections()) this.#sendSmall(connection)
  }

  #sendSmall (connection: Connection): void {
    const { network } = this.#init
    sendSmall(connection, () => !this.#tests.has(connection) && network.peer(connection.remotePeer).isNarrow)
  }

  readonly #onOpen = ({ detail: connection }: CustomEvent<Connection>): void => {
    if (this.#init.network.peer(connection.remotePeer).isNarrow) this.#sendSmall(connection)
  }

  /** 'unknown' = the member answers, and does not know of this protocol. */
  async #ask (connection: Connection, message: Uint8Array): Promise<'answers' | 'silent' | 'unknown'> {
    const { protocol, log } = this.#init
    const silence = AbortSignal.timeout(PATIENCE)
    try {
      const stream = await connection.newStream(protocol, { signal: silence })
      return await cutOffAt(stream, silence, async () => {
        const answers = messagesOf(stream, LIMITS)
        await sendMessage(stream, message)
        const answer = await answers.next()
        await stream.close()
        return answer.done === true ? 'silent' : 'answers'
      })
    } catch (err) {
      log('%d bytes to %p were not answered - %e', message.byteLength, connection.remotePeer, err)
      return (err as Error).name === 'UnsupportedProtocolError' ? 'unknown' : 'silent'
    }
  }

  readonly #onStream: StreamHandler = async (stream, connection) => {
    const { remotePeer } = connection
    const peer = this.#init.network.peer(remotePeer)
    try {
      await cutOffAt(stream, AbortSignal.timeout(PATIENCE), async () => {
        for await (const message of messagesOf(stream, LIMITS)) {
          if (message.byteLength === LARGE.byteLength) this.#tests.add(connection)
          if (message.byteLength === 4) this.#avoid(peer, Math.min(MAX_PAUSE + LARGE_TEST_TIME, message.getUint32(0)))
          await sendMessage(stream, message.subarray())
        }
        await stream.close()
      })
    } catch (err) {
      this.#init.log('a test by %p came to nothing - %e', remotePeer, err)
    }
  }
}
