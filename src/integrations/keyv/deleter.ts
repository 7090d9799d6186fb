// Removes keys, and reports whether they had values, as Keyv expects. A removal does not tell that, so the owners are
// asked just before it. Those questions never delay the removal, or make it fail.

import { nextRound } from '../../util/clock.js'
import { MAX_BATCH_KEYS } from '../../util/constants.js'
import type { InternalGroup } from '../internals.js'

/** The most questions that are open at a time. Many more would leave no room for the gets to the same owners. */
const MAX_QUESTIONS = MAX_BATCH_KEYS

const yes = (): boolean => true

export class Deleter {
  readonly #group: InternalGroup<unknown>
  #questions = 0

  constructor (group: InternalGroup<unknown>) {
    this.#group = group
  }

  /** Not async: cache-manager's `mdel` calls this for all its keys at once, so a call must wait cheaply. */
  deleteOne (id: string): Promise<boolean> {
    if (this.#questions >= MAX_QUESTIONS) return this.#group.remove(id).then(yes)
    return this.delete([id]).then(([wasThere]) => wasThere === true)
  }

  /** @returns for each key, false if a get would have missed */
  async delete (ids: readonly string[]): Promise<boolean[]> {
    const group = this.#group
    const wereThere = ids.map(() => true)
    const asked = ids.slice(0, MAX_QUESTIONS - this.#questions)
    let unanswered = asked.length
    this.#questions += asked.length
    const ask = async (id: string, i: number): Promise<void> => {
      wereThere[i] = await (group.steps ?? group).has(id)
      unanswered--
    }
    const asking = Promise.allSettled(asked.map(ask)).then(() => { this.#questions -= asked.length })
    // the removal starts in this tick, because the caller may go on without awaiting it
    await group.removeMany(ids)
    // an owner answers before it acknowledges the removal, but its answer may be read later in this round
    if (unanswered > 0) await Promise.race([asking, new Promise<void>(nextRound)])
    return [...wereThere]
  }
}
