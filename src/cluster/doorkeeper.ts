// Checks each connection as it opens: hangs up if the peer has too many connections, and else limits what the
// connection may hold.

import { MAX_PEER_CONNECTIONS } from '../util/constants.js'
import { ConnectionLostError, ProtocolViolationError } from '../api/errors.js'
import { hangUp, limitConnection } from '../transport/yamux.js'
import { consumeAtOnce } from '../transport/lists.js'
import { limitUpgrades } from '../transport/early-limits.js'
import type { Network } from '../rpc/network.js'
import type { Peer } from '../rpc/peer.js'
import type { Connection, Libp2pEvents, Upgrader } from '@libp2p/interface'
import type { ConnectionManager, Registrar } from '@libp2p/interface-internal'
import type { TypedEventTarget } from 'main-event'

export interface DoorkeeperInit {
  connectionManager: Pick<ConnectionManager, 'getConnections'>
  events: Pick<TypedEventTarget<Libp2pEvents>, 'addEventListener' | 'removeEventListener'>
  registrar: Pick<Registrar, 'getProtocols'>
  upgrader: Upgrader
  network: Pick<Network, 'peer'>
}

export class Doorkeeper {
  readonly #init: DoorkeeperInit
  /**
   * Connections that have their limits already. The limits outlast a stop of this service alone, and a restart must not
   * apply them twice.
   */
  readonly #limited = new WeakSet<Connection>()

  constructor (init: DoorkeeperInit) {
    this.#init = init
    // must happen before any connection opens
    limitUpgrades(init.upgrader)
    consumeAtOnce()
  }

  start (): void {
    const { events, connectionManager } = this.#init
    events.addEventListener('connection:open', this.#onOpen)
    for (const connection of connectionManager.getConnections()) this.#look(connection, false)
  }

  stop (): void {
    this.#init.events.removeEventListener('connection:open', this.#onOpen)
  }

  readonly #onOpen = ({ detail: connection }: CustomEvent<Connection>): void => {
    // 1. the choice of the multiplexer and what follows it come at once; 2. that cannot be decrypted; 3. the
    //    multiplexer never hears of it
    if (connection.status !== 'open') hangUp(connection, new ConnectionLostError('it closed as it opened'))
    else this.#look(connection, true)
  }

  #look (connection: Connection, isNew: boolean): void {
    const { connectionManager, registrar, network } = this.#init
    const { remotePeer } = connection
    // looked up each time: what is known of a peer may be forgotten while its connection lasts
    const peer = (): Peer => network.peer(remotePeer)
    const others = connectionManager
      .getConnections(remotePeer)
      .filter(other => other !== connection && other.status === 'open')
    if (others.length >= MAX_PEER_CONNECTIONS) {
      const err = new ProtocolViolationError(`more than ${MAX_PEER_CONNECTIONS} connections`)
      hangUp(connection, err)
      peer().logViolation(err)
      return
    }
    if (this.#limited.has(connection)) return
    this.#limited.add(connection)
    limitConnection(connection, {
      isNew,
      isHandled: protocol => registrar.getProtocols().includes(protocol),
      onExcess: err => { peer().logViolation(err) }
    })
  }
}
