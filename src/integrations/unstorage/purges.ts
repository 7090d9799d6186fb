// Remembers the latest purges of a group, so that an entry whose function began before one is not stored after it:
// 1. Nitro misses a page, and reads a row.
// 2. An editor saves the row, and the purge resolves.
// 3. Nitro sets the page, which would be outdated for its whole `maxAge`.

import { LRUCache } from 'lru-cache'
import { inNextRound, systemClock } from '../../util/clock.js'
import { dropOldest } from '../../util/limits.js'
import { ofProcess } from '../../util/of-process.js'
import { LEASE } from '../../util/time-windows.js'
import type { Invalidation } from '../../base/removal.js'
import type { InternalGroup } from '../internals.js'

const MAX_TAGS = 10_000
/** The most entries that are watched for a purge that reaches this process late. */
const MAX_WATCHED = 1_000

const byGroup = ofProcess('unstorage purges', () => new WeakMap<object, Purges>())

interface WatchedEntry {
  readonly isPurged: () => boolean
  readonly onPurge: () => void
  /** {@link Clock.now} */
  readonly until: number
}

export class Purges {
  /** How many purges this process has heard of. */
  count = 0
  /** The count at the last purge of everything, or at the last one that is forgotten. */
  #ofAll = 0
  readonly #ofTag = new LRUCache<string, number>({
    max: MAX_TAGS,
    noDisposeOnSet: true,
    dispose: count => { this.#ofAll = Math.max(this.#ofAll, count) }
  })

  readonly #watched = new Set<WatchedEntry>()
  #isDue = false

  static of (group: InternalGroup<unknown>): Purges {
    let purges = byGroup.get(group)
    if (purges === undefined) {
      byGroup.set(group, purges = new Purges())
      group.steps?.onRemoval?.(purges.#note.bind(purges))
    }
    return purges
  }

  /** Whether a value with these tags was purged since {@link count} had this value. */
  concern (tags: readonly string[], since: number): boolean {
    return this.#ofAll > since || tags.some(tag => (this.#ofTag.peek(tag) ?? 0) > since)
  }

  /**
   * Calls `onPurge` if `isPurged` is true now, or soon becomes so. Otherwise an entry outlives its purge:
   * 1. The purge reaches the entry's owner.
   * 2. The owner stores the entry.
   * 3. The purge reaches this process.
   */
  watch (isPurged: () => boolean, onPurge: () => void): void {
    if (isPurged()) onPurge()
    else dropOldest(this.#watched.add({ isPurged, onPurge, until: systemClock.now() + LEASE }), MAX_WATCHED)
  }

  readonly #check = (): void => {
    const now = systemClock.now()
    this.#isDue = false
    for (const watched of this.#watched) {
      if (now <= watched.until && !watched.isPurged()) continue
      this.#watched.delete(watched)
      if (now <= watched.until) watched.onPurge()
    }
  }

  /** The driver removes an entry by a tag. The removal of a key belongs to a set. */
  #note (removal: Invalidation): void {
    if (removal.kind === 'all') this.#ofAll = ++this.count
    else if (removal.kind === 'tag') this.#ofTag.set(removal.tag, ++this.count)
    if (removal.kind === 'keys' || this.#isDue || this.#watched.size === 0) return
    this.#isDue = true
    inNextRound(systemClock, this.#check)
  }
}
