// Holds a set back at its owner while that member is catching up on removals, and then decides whether the value may
// still be stored.

import { removalOf, type Coordinator } from './coordinator.js'
import { Part, type RemovalLog } from './removal-log.js'
import type { Setting } from '../rpc/messages/invalidation.js'
import type { Ticket } from '../rpc/wire/removal.js'
import type { Clock } from '../util/clock.js'
import type { CatchUp } from './catch-up.js'
import type { ReadFence } from './read-fence.js'

/** The parts of the removal protocol that a set passes through. */
export interface SetParts {
  readonly log: RemovalLog
  readonly coordinator: Coordinator
  readonly catchUp: CatchUp
  readonly fence: ReadFence
}

export class SetGate {
  readonly #clock: Clock
  readonly #parts: SetParts

  constructor (clock: Clock, parts: SetParts) {
    this.#clock = clock
    this.#parts = parts
  }

  /** See {@link Coordinator.set}. */
  set (setting: Setting): Promise<number> {
    return this.#admit(setting, () => this.#parts.coordinator.set(setting))
  }

  /** See {@link Coordinator.store}. */
  async store (setting: Setting): Promise<void> {
    await this.#admit(setting, () => this.#parts.coordinator.store(setting))
  }

  /**
   * Runs `store`, or only removes the key if the value may be old by now.
   *
   * A member that was frozen resyncs first. The set may have been waiting for long, so any removal of the value that it
   * hears of meanwhile may be later than the set.
   *
   * A member that has just joined catches up first. Otherwise: 1. a key is removed; 2. this member joins, and stores a
   * new value; 3. it hears of step 1, and drops that value. Here only a removal that first reaches this member, and
   * directly, while the set waits counts as later.
   */
  #admit<T> ({ ticket, newValue, hop }: Setting, store: () => Promise<T>): Promise<T | number> {
    const { log, coordinator, catchUp, fence } = this.#parts
    const since = this.#clock.now()
    const isOpen = fence.isOpen(since)
    const waiting = isOpen ? catchUp.joining() : fence.resync()
    if (waiting === undefined) return store()
    const isNew = log.fromNow()
    const { drops } = catchUp
    return waiting.then<T | number>(() => {
      const isEarlier = (other: Ticket): boolean =>
        isOpen && !(isNew(other) && log.partOf(other) === Part.invalidated)
      const { group, key, tags } = newValue
      return drops === catchUp.drops && log.isCurrent(group, key, tags, since, { has: isEarlier })
        ? store()
        : coordinator.remove(ticket, removalOf(newValue), hop)
    })
  }
}
