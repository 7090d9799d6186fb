// Whether the removal of a tag concerns a flight is known only when the flight has its result. So each table of flights
// logs the tags that are removed while it has flights, and a result looks its own tags up. The table's serials order
// these removals and the starts of its flights.

import type { Effect } from '../../invalidation/dependents.ts'

interface LoggedTag {
  /** The serials of its removals and expiries, ascending. Of those between two starts, only the first is listed. */
  readonly serials: number[]
  /** The serial of its last removal that was no expiry, or 0. */
  removedAt: number
}

export class TagLog {
  /** The serial at which the newest flight has started. */
  startedAt = 0
  /** The number of listed serials, over all tags. */
  size = 0
  readonly #tags = new Map<string, LoggedTag>()
  /** As {@link LoggedTag.serials}, for any tag. */
  #serials: number[] = []

  add (tag: string, effect: Effect, serial: number): void {
    const removedAt = effect === 'removed' ? serial : 0
    const logged = this.#tags.get(tag)
    this.#list(this.#serials, serial)
    if (logged === undefined) {
      this.#tags.set(tag, { serials: [serial], removedAt })
      this.size++
    } else {
      this.#list(logged.serials, serial)
      logged.removedAt = Math.max(logged.removedAt, removedAt)
    }
  }

  /** Whether any tag was logged after the start of a flight. */
  hasAfter (start: number): boolean {
    return this.size > 0 && (this.#serials.at(-1) as number) > start
  }

  /** What the removals after the start of a flight do to a value with these tags. */
  effectOn (start: number, tags: readonly string[]): Effect | undefined {
    let effect: Effect | undefined
    for (const tag of tags) {
      const logged = this.#tags.get(tag)
      if (logged === undefined) continue
      if (logged.removedAt > start) return 'removed'
      if ((logged.serials.at(-1) as number) > start) effect = 'stale'
    }
    return effect
  }

  /**
   * Whether one of some tags was logged after the start of a flight, and no later than `end`.
   * @param tags - undefined = any tag
   */
  hasBetween (start: number, end: number, tags: readonly string[] | undefined): boolean {
    if (firstAfter(this.#serials, start) > end) return false
    return tags?.some(tag => firstAfter(this.#tags.get(tag)?.serials ?? [], start) <= end) ?? true
  }

  /** Returns a copy without the removals before `start`. */
  since (start: number): TagLog {
    const log = new TagLog()
    const isNeeded = (serial: number): boolean => serial > start
    log.startedAt = this.startedAt
    log.#serials = this.#serials.filter(isNeeded)
    log.size = log.#serials.length
    for (const [tag, { serials: all, removedAt }] of this.#tags) {
      const serials = all.filter(isNeeded)
      if (serials.length > 0) log.#tags.set(tag, { serials, removedAt })
      log.size += serials.length
    }
    return log
  }

  #list (serials: number[], serial: number): void {
    if ((serials.at(-1) ?? 0) > this.startedAt) return
    serials.push(serial)
    this.size++
  }
}

/** Binary search. @returns Infinity if there is no later serial */
function firstAfter (serials: readonly number[], serial: number): number {
  let [low, high] = [0, serials.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((serials[middle] as number) > serial) high = middle
    else low = middle + 1
  }
  return serials[low] ?? Infinity
}
