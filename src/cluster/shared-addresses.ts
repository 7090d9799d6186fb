// Addresses that lead to any of several members: a Kubernetes service that is not headless, a load balancer. Two members whose first connections led back to
// themselves would stay alone for ever, and four that met in pairs would stay two clusters. So such an address is dialled again now and then.

import { putLast } from '../limits.js'
import type { Clock, Timer } from '../clock.js'
import type { PeerId } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'

/** Milliseconds until an address is dialled again: at first, and at the most. Each time after twice as long. */
const FIRST_PAUSE = 500
const MAX_PAUSE = 60_000
/** More is no such address, but a list of them. */
const MAX_ADDRESSES = 64
/** Failures in a row after which it is left to the sources of discovery. */
const MAX_FAILURES = 5

interface SharedAddress {
  /** Who has answered there. At most two of them: then it is known to be shared. */
  readonly answered: Set<string>
  pause: number
  failures: number
  timer: Timer | undefined
}

export interface SharedAddressesInit {
  dial: (address: Multiaddr) => Promise<PeerId>
  isOpen: () => boolean
  /** Whether a process takes part: one that has started again has another id, and is no further member. */
  isMember: (id: string) => boolean
  /** Told once for each address. */
  onShared: (address: Multiaddr, members: readonly string[]) => void
  clock: Clock
  random: () => number
}

export class SharedAddresses {
  readonly #init: SharedAddressesInit
  readonly #entries = new Map<string, SharedAddress>()

  constructor (init: SharedAddressesInit) {
    this.#init = init
  }

  /** A member, or this node, has answered at an address that is none of its own. */
  note (address: Multiaddr, id: string): void {
    const { isMember, onShared } = this.#init
    const text = address.toString()
    let entry = this.#entries.get(text)
    if (entry === undefined) {
      if (this.#entries.size >= MAX_ADDRESSES) return
      putLast(this.#entries, text, entry = { answered: new Set(), pause: FIRST_PAUSE, failures: 0, timer: undefined }, MAX_ADDRESSES)
    }
    entry.failures = 0
    if (entry.answered.size < 2) {
      for (const other of entry.answered) if (!isMember(other)) entry.answered.delete(other)
      entry.answered.add(id)
      if (entry.answered.size === 2) onShared(address, [...entry.answered])
    }
    this.#later(address, entry)
  }

  stop (): void {
    for (const { timer } of this.#entries.values()) if (timer !== undefined) this.#init.clock.clearTimeout(timer)
    this.#entries.clear()
  }

  #later (address: Multiaddr, entry: SharedAddress): void {
    const { clock, random, dial, isOpen } = this.#init
    if (entry.timer !== undefined) return
    const pause = entry.pause * (0.75 + random() / 2)
    entry.pause = Math.min(MAX_PAUSE, 2 * entry.pause)
    entry.timer = clock.setTimeout(() => {
      entry.timer = undefined
      // where it leads to a member, or here, note() goes on from there
      dial(address).catch(() => {
        if (this.#entries.get(address.toString()) !== entry) return
        if (isOpen() && ++entry.failures < MAX_FAILURES) this.#later(address, entry)
        else this.#entries.delete(address.toString())
      })
    }, pause)
  }
}
