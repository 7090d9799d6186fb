// Remembers the latest purges of a group, so that an entry whose function began before one is not stored after it:
// 1. Nitro misses a page, and reads a row.
// 2. An editor saves the row, and the purge resolves.
// 3. Nitro sets the page, which would be outdated for its whole `maxAge`.

import { LRUCache } from 'lru-cache'
import { ofProcess } from '../../util/of-process.js'
import type { Invalidation } from '../../base/removal.js'
import type { InternalGroup } from '../internals.js'

const MAX_TAGS = 10_000

const byGroup = ofProcess('unstorage purges', () => new WeakMap<object, Purges>())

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

  /** The driver removes an entry by a tag. The removal of a key belongs to a set. */
  #note (removal: Invalidation): void {
    if (removal.kind === 'all') this.#ofAll = ++this.count
    else if (removal.kind === 'tag') this.#ofTag.set(removal.tag, ++this.count)
  }
}
