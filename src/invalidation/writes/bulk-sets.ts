// Paces the sets of a long `setMany`, which would otherwise block the event loop and overload the owners. To later
// calls, all its sets still seem to have begun at once: a waiting set begins as soon as a later call concerns its key.

import { indexOf, wideSubjectsOf } from './subjects.js'
import type { KeyRemoval, Removal } from '../../base/removal.js'

/** One `setMany` begins no further set while this many are in progress, or their values have this many bytes. */
const MAX_SETS = 1_000
const MAX_BYTES = 16 * 1024 * 1024

export interface Bulk {
  readonly group: string
  /** The tags of all its values, or of each. */
  readonly tags: readonly string[] | ((key: string) => readonly string[])
  /** The keys whose sets have not begun. */
  readonly keys: Set<string>
  readonly calledAt: number
  /** The length of the values that it has encoded so far. The writer keeps it up to date. */
  encodedBytes: number
  /** Encodes and sets the value of a key. Never rejects. */
  readonly set: (key: string) => Promise<unknown>
  /**
   * As `set`, in the async context of the `setMany`. A set that a later call begins must not become part of that call's
   * write scope.
   */
  readonly setEarly: (key: string) => Promise<unknown>
  /** Returns a promise if the event loop should run before the next set. */
  readonly giveWay: () => Promise<void> | undefined
}

export class BulkSets {
  /** The calls of `setMany` in progress, oldest first, each with the writes that later calls have begun for it. */
  readonly #open = new Map<Bulk, Array<Promise<unknown>>>()

  get isEmpty (): boolean {
    return this.#open.size === 0
  }

  /** Begins as many sets in this tick as the limits allow, and resolves when all have ended. */
  async run (bulk: Bulk): Promise<void> {
    const { keys, set, giveWay } = bulk
    const hurried: Array<Promise<unknown>> = []
    const running = { sets: 0, bytes: 0, onEnd: () => {} }
    const untilOneEnds = (): Promise<void> => new Promise(resolve => { running.onEnd = resolve })
    this.#open.set(bulk, hurried)
    for (const key of keys) {
      keys.delete(key)
      const before = bulk.encodedBytes
      const setting = set(key)
      const bytes = bulk.encodedBytes - before
      running.sets++
      running.bytes += bytes
      void setting.then(() => {
        running.sets--
        running.bytes -= bytes
        running.onEnd()
      })
      while (keys.size > 0 && (running.sets >= MAX_SETS || running.bytes >= MAX_BYTES)) {
        await untilOneEnds()
        await giveWay()
      }
    }
    this.#open.delete(bulk)
    while (running.sets > 0) await untilOneEnds()
    await Promise.all(hurried)
  }

  /** Begins the sets of a key. @param before - only those of the calls before this one */
  hurry (group: string, key: string, before?: Bulk): void {
    for (const [bulk, hurried] of this.#open) {
      if (bulk === before) return
      if (bulk.group === group && bulk.keys.delete(key)) hurried.push(bulk.setEarly(key))
    }
  }

  /**
   * Call this before removals start. The sets that they would discard are replaced by one removal of their keys.
   * @param remove - carries that removal out
   * @returns a promise for the end of each such removal
   */
  overtake (removals: readonly Removal[], remove: (removal: KeyRemoval) => Promise<void>): Array<Promise<void>> {
    const subjects = indexOf(removals)
    return [...this.#open].flatMap(([{ group, tags, keys }, hurried]) => {
      const covers = (tags: readonly string[]): boolean => subjects.hasAny(wideSubjectsOf(group, tags))
      const named = removals.every(removal => removal.kind === 'keys')
        ? removals.flatMap(removal => removal.group === group ? removal.keys : [])
        : typeof tags === 'function' ? [...keys].filter(key => covers(tags(key))) : covers(tags) ? [...keys] : []
      const overtaken = named.filter(key => keys.delete(key))
      if (overtaken.length === 0) return []
      const done = remove({ kind: 'keys', group, keys: overtaken })
      // run() reports a failure, but only at its end
      done.catch(() => {})
      hurried.push(done)
      return done
    })
  }
}
