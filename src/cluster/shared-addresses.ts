// Addresses that lead to any of several members: a Kubernetes service that is not headless, a load balancer. Two
// members whose first connections led back to themselves would stay alone for ever, and four that met in pairs would
// stay two clusters. So such an address is dialled again now and then.

import { putLast } from '../util/limits.js'
import type { Clock, Timer } from '../util/clock.js'
import type { PeerId } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'

/** The first and the longest pause before an address is dialled again, in milliseconds. The pause doubles each time. */
const FIRST_PAUSE = 500
const MAX_PAUSE = 60_000
/** The most addresses that are tracked. More than this is a list of members, not a shared address. */
const MAX_ADDRESSES = 64
/** After this many failures in a row, an address is left to the sources of discovery. */
const MAX_FAILURES = 5

interface SharedAddress {
  /** The ids of the members that have answered there. At most two, which prove that the address is shared. */
  readonly answered: Set<string>
  pause: number
  failures: number
  timer: Timer | undefined
}

export interface SharedAddressesInit {
  dial: (address: Multiaddr) => Promise<PeerId>
  isOpen: () => boolean
  /** Whether a process is still a member. A restarted process has a new id, and must not count as a second member. */
  isMember: (id: string) => boolean
  /** Called once for each address that proves to be shared. */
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

  /** A member, or this node, has answered at an address that it does not list as its own. */
  note (address: Multiaddr, id: string): void {
    const { isMember, onShared } = this.#init
    const text = address.toString()
    let entry = this.#entries.get(text)
    if (entry === undefined) {
      if (this.#entries.size >= MAX_ADDRESSES) return
      putLast(
        this.#entries,
        text,
        (entry = { answered: new Set(), pause: FIRST_PAUSE, failures: 0, timer: undefined }),
        MAX_ADDRESSES
      )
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
    for (const { timer } of this.#entries.values()) this.#init.clock.clearTimeout(timer)
    this.#entries.clear()
  }

  #later (address: Multiaddr, entry: SharedAddress): void {
    const { clock, random, dial, isOpen } = this.#init
    if (entry.timer !== undefined) return
    const pause = entry.pause * (0.75 + random() / 2)
    entry.pause = Math.min(MAX_PAUSE, 2 * entry.pause)
    entry.timer = clock.setTimeout(() => {
      entry.timer = undefined
      // if the dial reaches a member or this node, note() schedules the next one
      dial(address).catch(() => {
        if (this.#entries.get(address.toString()) !== entry) return
        if (isOpen() && ++entry.failures < MAX_FAILURES) this.#later(address, entry)
        else this.#entries.delete(address.toString())
      })
    }, pause)
  }
}
