// Whether the removal of a tag concerns a flight is known only when the flight has its result. So each table of flights
// logs the tags that are removed while it has flights, and a result looks its own tags up.

import type { Effect } from '../../invalidation/broadcast/bars.js'

interface LoggedTag {
  /** The table's serial at the first removal or expiry of the tag. */
  readonly serial: number
  effect: Effect
}

/**
 * The tags that were removed between the starts of two flights. The table holds only the last segment, and each flight
 * the one that began with it, so the garbage collector drops those that no flight needs.
 */
export class TagLog {
  /** Undefined while the segment is empty. Only the last one can be. */
  #tags: Map<string, LoggedTag> | undefined = undefined
  #firstSerial = Infinity
  #next: TagLog | undefined = undefined

  get isEmpty (): boolean {
    return this.#tags === undefined
  }

  /** Call this on the last segment. @returns the new last segment, which is empty */
  seal (): TagLog {
    return this.#tags === undefined ? this : (this.#next = new TagLog())
  }

  /** Call this on the last segment. */
  add (tag: string, effect: Effect, serial: number): void {
    this.#firstSerial = Math.min(this.#firstSerial, serial)
    const logged = (this.#tags ??= new Map<string, LoggedTag>()).get(tag)
    if (logged === undefined) this.#tags.set(tag, { serial, effect })
    else if (effect === 'removed') logged.effect = effect
  }

  /** What this segment and the later ones do to a value with these tags. */
  effectOn (tags: readonly string[]): Effect | undefined {
    let effect: Effect | undefined
    for (const logged of TagLog.#find(this, tags)) {
      if (logged.effect === 'removed') return 'removed'
      effect = logged.effect
    }
    return effect
  }

  /**
   * Whether this segment or a later one has logged one of some tags by the time of `serial`.
   * @param tags - undefined = any tag
   */
  hasBy (serial: number, tags: readonly string[] | undefined): boolean {
    if (this.#firstSerial > serial) return false
    if (tags === undefined) return true
    for (const logged of TagLog.#find(this, tags)) if (logged.serial <= serial) return true
    return false
  }

  static * #find (first: TagLog, tags: readonly string[]): Generator<LoggedTag> {
    for (let segment: TagLog | undefined = first; segment !== undefined; segment = segment.#next) {
      for (const tag of tags) {
        const logged = segment.#tags?.get(tag)
        if (logged !== undefined) yield logged
      }
    }
  }
}
