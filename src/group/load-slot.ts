// A running load's slot in its queue. A load gives the slot up while it waits for other keys. Otherwise:
// 1. Loads take all slots.
// 2. Each of them gets another key.
// 3. The loads of those keys wait for a slot, and all time out.

import { rightAfter, type Clock } from '../util/clock.js'
import type { LoadQueue } from './load-queue.js'

export class LoadSlot {
  readonly queue: LoadQueue
  private readonly clock: Clock
  private state: 'held' | 'released' | 'ended' = 'held'
  private heldSince: number
  /** The load's gets that have no outcome yet. */
  private waits = 0

  constructor (queue: LoadQueue, clock: Clock) {
    this.queue = queue
    this.clock = clock
    this.heldSince = clock.now()
  }

  /** Settles as `get` does. The last of the load's gets also waits until the load has a slot again. */
  async releaseDuring<T> (get: Promise<T>): Promise<T> {
    this.waits++
    this.leave('released')
    try {
      return await get
    } finally {
      if (--this.waits === 0) await this.queue.resume(() => this.take())
    }
  }

  leave (next: 'released' | 'ended'): void {
    const ms = this.clock.now() - this.heldSince
    // deferred, because the next load would otherwise run on the stack of this one
    if (this.state === 'held') rightAfter(() => { this.queue.done(ms) })
    if (this.state !== 'ended') this.state = next
  }

  /** @returns false if the load needs no slot any more, because it has ended or waits again */
  private take (): boolean {
    if (this.state !== 'released' || this.waits > 0) return false
    this.state = 'held'
    this.heldSince = this.clock.now()
    return true
  }
}
