// Replaces a connection on which nothing arrives, although the member is healthy: a firewall has forgotten it, or the
// network loses packets above some size, which holds up all data behind them. Either looks like a frozen process. So:
//
// 1. Reconnect. A member has been silent for a second: this node opens a new connection. If the member answers on
//    that but not on the old connections, those end. If it cannot be opened but others hear the member, they end too,
//    and requests are relayed.
// 2. Fall back. For a moment the two ask each other for no values that others can supply.
// 3. Warn. If a large message gets no echo on a further connection, the two fall back for a minute.

import { uint32Bytes } from '../util/bytes.js'
import { pause, type Clock } from '../util/clock.js'
import { BRIEF_FALLBACK, MAX_JOINING } from '../util/constants.js'
import { ConnectionLostError } from '../base/errors.js'
import { hangUp } from '../transport/yamux.js'
import { abortOnFailure, messagesOf, sendMessages } from './streams.js'
import { ProtocolHandler, type ProtocolInit } from './protocol-handler.js'
import type { Dialler } from './dialler.js'
import type { Network } from './network.js'
import type { Peer } from './peer.js'
import type { Connection, StreamHandler } from '@libp2p/interface'

interface PathProbeInit extends ProtocolInit {
  /** A member echoes each message of this protocol. One of four bytes holds the milliseconds of a fallback. */
  protocol: string
  dialler: Pick<Dialler, 'connectAnew' | 'connectionsTo' | 'isCrowded'>
  network: Pick<Network, 'peer' | 'reach'>
  /** Whether a member's record is like that of a newcomer: it has an address, and no lease. */
  mayBeJoining: (id: string) => boolean
  onLargeLost: (id: string) => void
  clock: Clock
}

/** Milliseconds in which a member that was only busy answers on its old connection as well. */
const GRACE = 250
/** Milliseconds for a new connection, and for an answer on it. */
const PROBE_TIMEOUT = 1_000
/** Milliseconds of a fallback when large packets are lost. If they still are then, the connection goes silent again. */
const LONG_FALLBACK = 60_000
/** How many silent members are dialled at a time. If all are silent, the fault is with this node or its network. */
const MAX_CHECKS = 2
/** Fills even the largest packets, which have 9,000 bytes. */
const LARGE = new Uint8Array(16 * 1024)
const LIMITS = { maxDataLength: LARGE.byteLength, maxWaiting: 2 * LARGE.byteLength }

export class PathProbe extends ProtocolHandler<PathProbeInit> {
  private readonly checking = new Set<string>()

  /** Called when a member does not answer on a direct connection. Never rejects. */
  async check (peer: Peer): Promise<void> {
    const { dialler, log, onLargeLost } = this.init
    // a further handshake would only delay those that this process is behind with
    if (dialler.isCrowded || this.checking.has(peer.id) || this.checking.size >= MAX_CHECKS) return
    if (this.isNewcomer(peer)) return
    this.checking.add(peer.id)
    try {
      const fresh = await this.reconnect(peer)
      if (fresh === undefined) return
      const trial = await dialler.connectAnew(peer.peerId, PROBE_TIMEOUT)
      const isEchoed = await this.echo(trial, LARGE).then(() => true, () => false)
      hangUpAll([trial])
      if (isEchoed) return
      onLargeLost(peer.id)
      // if both ends have reconnected, the other one may have ended `fresh`
      await this.fallBack(peer, dialler.connectionsTo(peer.peerId)[0] ?? fresh, LONG_FALLBACK)
    } catch (err) {
      log('the connection to %s could not be replaced - %e', peer.id, err)
    } finally {
      this.checking.delete(peer.id)
    }
  }

  /**
   * A newcomer is silent because it is busy with its handshakes, and a second one with each member would keep it so.
   * A client-only member may have the same record for good, so the connection has to be new as well.
   */
  private isNewcomer ({ id, peerId }: Peer): boolean {
    const { dialler, mayBeJoining } = this.init
    const isNew = ({ timeline }: Connection): boolean => Date.now() < timeline.open + MAX_JOINING
    return mayBeJoining(id) && dialler.connectionsTo(peerId).every(isNew)
  }

  /** @returns the connection that has replaced the silent ones; undefined = none has */
  private async reconnect (peer: Peer): Promise<Connection | undefined> {
    const { dialler, network, clock } = this.init
    const old = dialler.connectionsTo(peer.peerId)
    const fresh = await dialler.connectAnew(peer.peerId, PROBE_TIMEOUT).catch(async (err: unknown) => {
      if (await network.reach.unreached(peer.id, false) === 'heard' && peer.isSilent) hangUpAll(old)
      throw err
    })
    // a handshake takes a single turn of the member's event loop, so it does not show that the member has caught up
    const isEchoed = await this.echo(fresh, new Uint8Array(1)).then(() => true, () => false)
    await pause(clock, GRACE)
    if (!isEchoed || !peer.isSilent) {
      if (dialler.connectionsTo(peer.peerId).length > 1) hangUpAll([fresh])
      return undefined
    }
    await this.fallBack(peer, fresh, BRIEF_FALLBACK)
    hangUpAll(old)
    return fresh
  }

  /** Makes both ends fall back. Otherwise the peer's requests would hold up the new connection as well. */
  private async fallBack (peer: Peer, connection: Connection, ms: number): Promise<void> {
    peer.avoidLarge(ms)
    await this.echo(connection, uint32Bytes(ms))
  }

  /** Rejects unless the peer echoes the message in time. */
  private async echo (connection: Connection, message: Uint8Array): Promise<void> {
    const signal = AbortSignal.timeout(PROBE_TIMEOUT)
    const stream = await connection.newStream(this.init.protocol, { signal })
    await abortOnFailure(stream, signal, async () => {
      const answers = messagesOf(stream, LIMITS)
      await sendMessages(stream, [message])
      await answers.next()
      await stream.close()
    })
  }

  protected readonly onStream: StreamHandler = async (stream, { remotePeer }) => {
    const { network, log } = this.init
    try {
      await abortOnFailure(stream, AbortSignal.timeout(PROBE_TIMEOUT), async () => {
        for await (const message of messagesOf(stream, LIMITS)) {
          // no member asks for longer
          if (message.byteLength === 4) {
            network.peer(remotePeer).avoidLarge(Math.min(message.getUint32(0), LONG_FALLBACK))
          }
          await sendMessages(stream, [message.subarray()])
        }
        await stream.close()
      })
    } catch (err) {
      log('a message of %p about its connection was not answered - %e', remotePeer, err)
    }
  }
}

function hangUpAll (connections: readonly Connection[]): void {
  for (const connection of connections) hangUp(connection, new ConnectionLostError('it is silent, or not needed'))
}
