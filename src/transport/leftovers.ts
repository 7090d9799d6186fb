// Cleans up after libp2p: timers that outlive a stopped node, records of peers that have gone, and handles that keep a
// process running.

import { lapsed } from './lapsed.js'
import { systemClock } from '../util/clock.js'
import type { Clock, Timer } from '../util/clock.js'
import type { GroupcacheComponents } from '../api/types/groupcache.js'
import type { ComponentLogger, PeerId, PeerStore, Connection } from '@libp2p/interface'

// ---- timers ----
//
// Two timers outlive a stop: gossipsub's heartbeat, and the address manager's delayed update of addresses. Each fires
// uselessly within a second, and until then the process cannot end by itself. libp2p has no option for that, so this
// code clears them through private fields. If those fields have changed, it touches nothing, and the process ends a
// second later.

/** What is relied on of `@libp2p/gossipsub` 17 and of libp2p 3, beside the public interface. */
interface Gossipsub { status?: { heartbeatTimeout?: NodeJS.Timeout } }
interface Addresses { _updatePeerStoreAddresses: { stop: () => void } }

/** Call this before a node stops. @returns a function that clears the timers; call it after the stop */
export function leftoverTimers ({
  pubsub,
  addressManager
}: Pick<GroupcacheComponents, 'pubsub' | 'addressManager'>): () => void {
  // gossipsub replaces `status` when it stops; until then this object holds the timer of the latest heartbeat
  const { status } = pubsub as unknown as Gossipsub
  const addresses = (addressManager as unknown as Partial<Addresses>)._updatePeerStoreAddresses
  return () => {
    // clearTimeout ignores anything that is not a timer
    clearTimeout(status?.heartbeatTimeout)
    if (typeof addresses?.stop === 'function') addresses.stop()
    else lapsed('libp2p', 'a process ends up to a second after its node has stopped')
  }
}

// ---- peers that have gone ----
//
// libp2p expires a peer's record only when that peer is looked up again. So processes that come and go with new ids
// would fill its peer store for as long as the node runs, with 8 KiB each: the few bytes of a record keep alive the
// slab of memory that they were cut from.

/** Milliseconds between two sweeps of the peer store. */
export const SWEEP_INTERVAL = 60_000

export interface GonePeersInit {
  peerStore: Pick<PeerStore, 'all' | 'delete'>
  /** Whether a peer is this node, a member, or connected. */
  isPresent: (peer: PeerId) => boolean
  clock: Clock
  logger: ComponentLogger
}

export class GonePeers {
  readonly #init: GonePeersInit
  #timer: Timer | undefined

  constructor (init: GonePeersInit) {
    this.#init = init
  }

  start (): void {
    this.stop()
    this.#timer = this.#init.clock.setTimeout(() => { void this.#sweep() }, SWEEP_INTERVAL)
  }

  stop (): void {
    this.#init.clock.clearTimeout(this.#timer)
    this.#timer = undefined
  }

  async #sweep (): Promise<void> {
    const { peerStore, isPresent, logger } = this.#init
    const timer = this.#timer
    try {
      for (const { id } of await peerStore.all()) if (!isPresent(id)) await peerStore.delete(id)
    } catch (err) {
      // the next sweep tries again; leftover records only cost memory
      logger.forComponent('groupcache').error('what is known of peers that have gone could not be forgotten - %e', err)
    }
    // schedules the next sweep, unless stop() was called meanwhile
    if (this.#timer === timer) this.start()
  }
}

// ---- what keeps a process running ----
//
// libp2p has no `unref()`, so this code unrefs each handle itself: sockets, three timers of gossipsub's, and one of
// yamux's. If a later version keeps them elsewhere, the process runs on until the node is stopped.

/** What Node's servers, sockets and timers have in common. */
interface Handle { ref?: () => void, unref?: () => void }

/** The libp2p components that hold such handles. */
interface Parts extends Omit<GroupcacheComponents, 'pubsub'> {
  transportManager?: { getListeners?: () => Array<{ server?: Handle }> }
  pubsub?: {
    directPeerInitial?: Handle | null
    score?: { _backgroundInterval?: Handle }
    status?: { heartbeatTimeout?: Handle }
  }
}

/** Milliseconds within which the first ping of a connection is usually answered. */
const FIRST_PING = 500
/** Milliseconds of each timer that keeps the process running while a call waits. */
const MOMENT = 20

export class EventLoopHold {
  readonly #parts: Parts
  readonly #isCalled: () => boolean
  #isHeld = true

  /** @param isCalled - whether a call waits for this node; the process keeps running while one does */
  constructor (parts: GroupcacheComponents, isCalled: () => boolean) {
    this.#parts = parts as unknown as Parts
    this.#isCalled = isCalled
  }

  /** The node does not keep the process running any more. */
  unref (): void {
    if (!this.#isHeld) return
    this.#isHeld = false
    this.#parts.events.addEventListener('connection:open', this.#onConnection)
    process.on('beforeExit', this.#onIdle)
    this.#each(handle => { handle.unref?.() })
    this.#followHeartbeat()
  }

  ref (): void {
    if (this.#isHeld) return
    this.#isHeld = true
    this.#each(handle => { handle.ref?.() })
    this.#parts.events.removeEventListener('connection:open', this.#onConnection)
    process.off('beforeExit', this.#onIdle)
  }

  readonly #onConnection = ({ detail }: CustomEvent<Connection>): void => {
    for (const handle of handlesOf(detail)) handle.unref?.()
  }

  /**
   * Runs when nothing else keeps the process alive. While a call waits, a timer keeps the event loop running, so that
   * sockets are still read.
   */
  readonly #onIdle = (): void => { if (this.#isCalled()) setTimeout(() => {}, MOMENT) }

  #each (act: (handle: Handle) => void): void {
    const { transportManager, connectionManager, pubsub } = this.#parts
    const handles = [
      ...(transportManager?.getListeners?.() ?? []).map(({ server }) => server),
      ...connectionManager.getConnections().flatMap(handlesOf),
      pubsub?.directPeerInitial ?? undefined,
      pubsub?.score?._backgroundInterval,
      pubsub?.status?.heartbeatTimeout
    ]
    for (const handle of handles) if (handle !== undefined) act(handle)
  }

  /** Each heartbeat sets a new timer for the next one, so a setter unrefs each new timer. */
  #followHeartbeat (): void {
    const status = this.#parts.pubsub?.status
    if (status === undefined || Object.getOwnPropertyDescriptor(status, 'heartbeatTimeout')?.set !== undefined) return
    let timer = status.heartbeatTimeout
    Object.defineProperty(status, 'heartbeatTimeout', {
      configurable: true,
      enumerable: true,
      get: () => timer,
      set: (next: Handle | undefined) => {
        timer = next
        if (!this.#isHeld) next?.unref?.()
      }
    })
  }
}

/**
 * The handles of a connection: its socket, and yamux's pings. Their timer is out of reach, so `unref` stops the pings;
 * members still probe each other.
 */
function handlesOf (connection: Connection): Handle[] {
  const { maConn, muxer } = connection as unknown as {
    maConn?: { socket?: Handle }
    muxer?: { activePing?: unknown; keepAlive?: { start: () => void; stop: () => void } }
  }
  const pings = muxer?.keepAlive
  // a pong to a ping that was stopped ends the connection
  const stop = (): void => {
    if (muxer?.activePing === undefined) pings?.stop()
    else systemClock.setTimeout(stop, FIRST_PING)
  }
  return [
    maConn?.socket ?? {},
    pings === undefined
      ? {}
      : {
          ref: () => {
            pings.start()
          },
          unref: () => {
            systemClock.setTimeout(stop, FIRST_PING)
          }
        }
  ]
}
