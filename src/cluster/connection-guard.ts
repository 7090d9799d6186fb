// Checks each connection as it opens: closes it if the peer has too many, and otherwise limits what the
// connection may hold.

import { MAX_PEER_CONNECTIONS } from '../util/constants.js'
import { ConnectionLostError, ProtocolViolationError } from '../base/errors.js'
import { hangUp, limitConnection } from '../transport/yamux.js'
import { consumeAtOnce } from '../transport/lists.js'
import { limitUpgrades } from '../transport/early-limits.js'
import type { Connection } from '@libp2p/interface'
import type { ClusterContext } from './context.js'

type GuardContext = Pick<ClusterContext, 'components' | 'network'>

export class ConnectionGuard {
  readonly #node: GuardContext
  /**
   * Connections that have their limits already. The limits outlast a stop of this service alone, and a restart must not
   * apply them twice.
   */
  readonly #limited = new WeakSet<Connection>()

  constructor (node: GuardContext) {
    this.#node = node
    // must happen before any connection opens
    limitUpgrades(node.components.upgrader)
    consumeAtOnce()
  }

  start (): void {
    const { events, connectionManager } = this.#node.components
    events.addEventListener('connection:open', this.#onOpen)
    for (const connection of connectionManager.getConnections()) this.#check(connection, false)
  }

  stop (): void {
    this.#node.components.events.removeEventListener('connection:open', this.#onOpen)
  }

  readonly #onOpen = ({ detail: connection }: CustomEvent<Connection>): void => {
    // 1. The choice of the multiplexer arrives together with further bytes.
    // 2. Those cannot be decrypted, so the connection closes.
    // 3. The multiplexer never hears of that, and would keep running.
    if (connection.status !== 'open') hangUp(connection, new ConnectionLostError('it closed as it opened'))
    else this.#check(connection, true)
  }

  #check (connection: Connection, isNew: boolean): void {
    const { connectionManager, registrar } = this.#node.components
    const { remotePeer } = connection
    // the peer is looked up each time: the network may drop its state while the connection lasts
    const onExcess = (err: Error): void => { this.#node.network.peer(remotePeer).logViolation(err) }
    const others = connectionManager
      .getConnections(remotePeer)
      .filter(other => other !== connection && other.status === 'open')
    if (others.length >= MAX_PEER_CONNECTIONS) {
      const err = new ProtocolViolationError(`more than ${MAX_PEER_CONNECTIONS} connections`)
      hangUp(connection, err)
      onExcess(err)
      return
    }
    if (this.#limited.has(connection)) return
    this.#limited.add(connection)
    limitConnection(connection, {
      isNew,
      isHandled: protocol => registrar.getProtocols().includes(protocol),
      onExcess
    })
  }
}
