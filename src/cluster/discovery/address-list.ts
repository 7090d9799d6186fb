// Dials a list of addresses for discovery: each address until it answers, and again when its peer is lost.

import { isName } from '../../rpc/addresses.js'
import { Complaint, backoff } from './pull.js'
import type { Clock, Timer } from '../../util/clock.js'
import type { Concurrency } from '../../util/limits.js'
import type { Logger, PeerId } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'

/** Why an address need not be dialled: it is this node's own, or that of a peer that is a member or was removed. */
export type Whose = 'own' | 'known'

/** Milliseconds before an address that did not answer is tried again. The pause doubles each time, up to `max`. */
export interface RetryPauses {
  readonly first: number
  readonly max: number
  /**
   * Milliseconds between two checks that a peer that answered is still there. Absent = no timers: addresses are checked
   * only when `set` lists them again.
   */
  readonly every?: number
}

export interface AddressListInit {
  connect: (address: Multiaddr, options: { signal: AbortSignal }) => Promise<PeerId>
  /** Whether a peer need not be dialled. */
  isSettled: (peer: PeerId) => boolean
  /** Why an address need not be dialled; undefined = it is to be dialled. */
  whose: (address: Multiaddr) => Whose | undefined
  dials: Concurrency
  patience: RetryPauses
  clock: Clock
  random: () => number
  log: Logger
}

interface ListedAddress {
  readonly address: Multiaddr
  /** The peer that answered there last time. */
  peer: PeerId | undefined
  failures: number
  retryAt: number
  isUnderWay: boolean
  timer: Timer | undefined
  readonly complaint: Complaint
}

/** Each address is left alone while the peer there is a member, and rests for a while when it does not answer. */
export class AddressList {
  readonly #init: AddressListInit
  readonly #entries = new Map<string, ListedAddress>()
  readonly #stopping = new AbortController()

  constructor (init: AddressListInit) {
    this.#init = init
  }

  /** Takes in the list as it is now, and dials the addresses that are due, in the background. */
  set (addresses: readonly Multiaddr[]): void {
    if (this.#stopping.signal.aborted) return
    const listed = new Set(addresses.map(String))
    for (const text of this.#entries.keys()) if (!listed.has(text)) this.#forget(text)
    for (const address of addresses) {
      const text = address.toString()
      if (this.#entries.has(text)) continue
      if (this.#init.whose(address) === 'own') {
        this.#init.log("%a is this node's own: nobody else is found there", address)
      }
      this.#entries.set(text, {
        address,
        peer: undefined,
        failures: 0,
        retryAt: -Infinity,
        isUnderWay: false,
        timer: undefined,
        complaint: new Complaint()
      })
    }
    for (const entry of this.#due()) void this.#dial(entry)
  }

  /** Stops for good: the list cannot be restarted. */
  stop (): void {
    this.#stopping.abort()
    for (const text of this.#entries.keys()) this.#forget(text)
  }

  #forget (text: string): void {
    this.#init.clock.clearTimeout(this.#entries.get(text)?.timer)
    this.#entries.delete(text)
  }

  /**
   * New addresses before those that failed. Both are in random order, so that members with the same list do not all
   * dial the same address first.
   */
  #due (): ListedAddress[] {
    const now = this.#init.clock.now()
    return [...this.#entries.values()]
      .filter(entry => !entry.isUnderWay && entry.retryAt <= now && !this.#isSettled(entry))
      .map(entry => ({ entry, rank: Math.min(entry.failures, 1) + this.#init.random() }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ entry }) => entry)
  }

  #isSettled ({ address, peer }: ListedAddress): boolean {
    return (peer !== undefined && this.#init.isSettled(peer)) || this.#init.whose(address) !== undefined
  }

  async #dial (entry: ListedAddress): Promise<void> {
    entry.isUnderWay = true
    await this.#init.dials.run(async () => {
      // the source may have listed other addresses while this one waited for its turn
      if (this.#isListed(entry)) await this.#connect(entry)
    })
    entry.isUnderWay = false
    this.#lookLater(entry)
  }

  #isListed (entry: ListedAddress): boolean {
    return this.#entries.get(entry.address.toString()) === entry
  }

  #lookLater (entry: ListedAddress): void {
    const { clock, patience: { every } } = this.#init
    if (every === undefined || entry.retryAt === Infinity || !this.#isListed(entry)) return
    entry.timer = clock.setTimeout(() => {
      if (entry.failures === 0 && this.#isSettled(entry)) this.#lookLater(entry)
      else void this.#dial(entry)
    }, entry.failures === 0 ? every : entry.retryAt - clock.now())
  }

  async #connect (entry: ListedAddress): Promise<void> {
    const { connect, clock, random, patience, log } = this.#init
    try {
      if (this.#isSettled(entry)) {
        // the peer has come back by another way: the pause after the failure is over, and would be waited for again and
        // again
        entry.failures = 0
        return
      }
      entry.peer = await connect(entry.address, { signal: this.#stopping.signal })
      entry.failures = 0
      if (entry.complaint.noteSuccess()) log('%a answers again', entry.address)
    } catch (err) {
      if (this.#stopping.signal.aborted) return
      const pause = backoff(++entry.failures, random, patience)
      entry.retryAt = clock.now() + pause
      if (isOwn(err)) {
        // a name may lead to another member next time
        if (!isName(entry.address)) entry.retryAt = Infinity
        if (entry.complaint.noteFailure(err)) {
          log('%a leads to this node itself: nobody else is found there', entry.address)
        }
        return
      }
      if (entry.complaint.noteFailure(err)) log('%a does not answer, and is tried again - %e', entry.address, err)
    }
  }
}

/**
 * Whether a dial failed because the address is this node's own: that is the only thing that can be wrong with an
 * address that was parsed.
 */
export function isOwn (err: unknown): boolean {
  return err instanceof Error && err.name === 'InvalidParametersError'
}
