// Peers that are known by hearsay alone, or were given up before they were met. A table may name a member that has died
// since, and on the ring it would own keys that nobody answers for. So a peer that is named is dialled first, and
// becomes a member here when it has spoken for itself.

import { supersedes } from './member-record.js'
import type { MemberRecord } from './member-record.js'
import type { MembershipTransport, Timers } from './surroundings.js'

/** Milliseconds that a connected stranger has to speak for itself. After that this node asks for its table. */
const WORD_PATIENCE = 500
/** How many strangers are looked up at a time. The next table names the others again. */
export const MAX_STRANGERS = 256

export interface StrangersInit {
  transport: Pick<MembershipTransport, 'connect' | 'exchange'>
  timers: Timers
}

export class Strangers {
  readonly #init: StrangersInit
  /** By peer id, the newest record of each stranger that is being looked up. */
  readonly #waiting = new Map<string, { record: MemberRecord }>()

  constructor (init: StrangersInit) {
    this.#init = init
  }

  get size (): number {
    return this.#waiting.size
  }

  get ids (): string[] {
    return [...this.#waiting.keys()]
  }

  addressesOf (id: string): readonly string[] {
    return this.#waiting.get(id)?.record.addresses ?? []
  }

  /** A peer names a member that is not known here, or that is held dead without ever having been met. */
  introduce (record: MemberRecord): void {
    const stranger = this.#waiting.get(record.id)
    if (stranger === undefined) {
      if (this.size < MAX_STRANGERS) void this.#lookUp(record)
    } else if (supersedes(record, stranger.record)) stranger.record = record
  }

  /** A peer is no stranger any more: it has spoken for itself, or is known to have gone. */
  settle (id: string): void {
    this.#waiting.delete(id)
  }

  clear (): void {
    this.#waiting.clear()
  }

  async #lookUp (record: MemberRecord): Promise<void> {
    const { transport, timers } = this.#init
    const { id } = record
    const stranger = { record }
    this.#waiting.set(id, stranger)
    const isWaiting = (): boolean => this.#waiting.get(id) === stranger
    const outcome = await transport.connect(id)
    // also after a failed dial: removals go on looking for a stranger meanwhile, which may be behind a firewall
    if (isWaiting()) await timers.pause(WORD_PATIENCE)
    // the transport logs why an exchange fails
    if (outcome === 'connected' && isWaiting()) await transport.exchange(id).catch(() => {})
    if (isWaiting()) this.settle(id)
  }
}
