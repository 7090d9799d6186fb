// Connects to the peers that multicast DNS has found.

import { parsePeerId, peerIdIn } from '../transport/addresses.js'
import { DialOrder } from '../rpc/dial-order.js'
import { MAX_ADDRESSES, MAX_LISTED_ADDRESSES } from '../util/constants.js'
import { Concurrency } from '../util/concurrency.js'
import { Timers } from '../util/timers.js'
import type { DiscoveryContext } from '../base/types/groupcache.js'
import type { Clock } from '../util/clock.js'
import type { PeerId } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'

/** Two members find each other at once: the lower id dials, and the other waits this many milliseconds for that. */
const DIAL_DELAY = 300
/** Peers that are dialled at a time. The first peers name the others, which need not be dialled here then. */
const MAX_CONNECTING = 2

export class FoundPeers {
  readonly #context: DiscoveryContext
  readonly #timers: Timers
  /** The ids of the peers that are being dialled, or are about to be. At most MAX_LISTED_ADDRESSES. */
  readonly #pending = new Set<string>()
  readonly #dials = new Concurrency(MAX_CONNECTING)
  readonly #order = new DialOrder()
  readonly #stopping = new AbortController()

  constructor (context: DiscoveryContext, clock: Clock) {
    this.#context = context
    this.#timers = new Timers(clock)
  }

  /** Stops for good. */
  stop (): void {
    this.#stopping.abort()
    this.#timers.clear()
  }

  /**
   * Connects to the peers at `addresses`, but not to this node, nor to peers that are connected, or about to be.
   * Addresses without a peer id are ignored. A failure is only logged: the source will find the peer again.
   */
  found (addresses: readonly Multiaddr[]): void {
    const context = this.#context
    const self = context.peerId.toString()
    if (this.#stopping.signal.aborted) return
    const ids = addresses.map(peerIdIn)
    for (const id of new Set(ids)) {
      if (id === undefined || id === self || this.#pending.has(id) || this.#pending.size >= MAX_LISTED_ADDRESSES) {
        continue
      }
      const peerId = parsePeerId(id)
      if (peerId === undefined || context.connected(peerId)) continue
      const own = addresses.filter((_, i) => ids[i] === id).slice(0, MAX_ADDRESSES)
      const connect = (): void => {
        void this.#dials.run(() => this.#connect(peerId, own)).then(() => this.#pending.delete(id))
      }
      this.#pending.add(id)
      if (self < id) connect()
      else this.#timers.after(DIAL_DELAY, connect)
    }
  }

  /** Dials one address after the other, until one answers. */
  async #connect (peerId: PeerId, addresses: readonly Multiaddr[]): Promise<void> {
    const context = this.#context
    const { signal } = this.#stopping
    const failures: unknown[] = []
    if (signal.aborted || context.connected(peerId)) return
    for (const address of this.#order.sort(addresses)) {
      try {
        await context.connect(address, { signal })
        return
      } catch (err) {
        if (this.#stopping.signal.aborted) return
        failures.push(err)
      }
    }
    const err = new AggregateError(failures, `none of ${addresses.length} addresses answered`)
    context.log('found %p, but cannot connect - %e', peerId, err)
  }
}
