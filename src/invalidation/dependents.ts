// Carries a removal to the values that were built from what it names, in all groups of this member. Stored values are
// dropped. What a flight depends on is known only with its result, so the result looks its sources up here.
// See docs/internals/dependencies.md.

import { groupId, kindAndSourceOf } from '../base/dependencies.js'
import { isExpiry, removedSources, type Announced, type Removal } from '../base/removal.js'
import { addTo, deleteFrom } from '../util/limits.js'

/** The log has two generations of this many sources. Of older removals it knows only the groups. */
const GENERATION = 4_096

/** What a removal does to a value: an expiry makes it stale. */
export type Effect = 'stale' | 'removed'

export interface DependentGroup {
  invalidateDependents (removal: Removal): void
}

/** The positions of the first and the last removal of a source. */
interface Span { readonly from: number, until: number }

/** When sources were removed, or when they expired. */
class SourceLog {
  /** How many bars are raised over each source. */
  readonly barred = new Map<string, number>()
  #young = new Map<string, Span>()
  #old = new Map<string, Span>()
  /** By kind and group: the position of the last removal that the log has dropped. */
  readonly #droppedAt = new Map<string, number>()
  /** The same for all groups, once they are too many. */
  #allDroppedAt = 0

  add (sources: readonly string[], position: number): void {
    for (const source of sources) {
      const span = this.#young.get(source)
      if (span !== undefined) span.until = position
      else this.#young.set(source, { from: this.#old.get(source)?.from ?? position, until: position })
      if (this.#young.size >= GENERATION) this.#dropOld(position)
    }
  }

  /** Whether a source was removed or barred after the position `since`, and may have been by the position `by`. */
  has (source: string, since: number, by: number): boolean {
    if (Math.max(this.#allDroppedAt, this.#droppedAt.get(kindAndSourceOf(source)) ?? 0) > since) return true
    const span = this.#young.get(source) ?? this.#old.get(source)
    return (span?.from ?? 0) <= by && ((span?.until ?? 0) > since || this.barred.has(source))
  }

  #dropOld (position: number): void {
    for (const [source, { until }] of this.#old) {
      const id = kindAndSourceOf(source)
      this.#droppedAt.set(id, Math.max(until, this.#droppedAt.get(id) ?? 0))
    }
    this.#old = this.#young
    this.#young = new Map()
    if (this.#droppedAt.size <= GENERATION) return
    this.#droppedAt.clear()
    this.#allDroppedAt = position
  }
}

export class Dependents {
  /** Grows with each removal, and when its bar is raised or lifted. */
  position = 0
  readonly #logs = { removed: new SourceLog(), stale: new SourceLog() }
  /** By the id of a group: the groups that have stored values which depend on it. */
  readonly #groups = new Map<string, Set<DependentGroup>>()

  add (id: string, group: DependentGroup): void {
    addTo(this.#groups, id, group)
  }

  delete (group: DependentGroup): void {
    for (const id of this.#groups.keys()) deleteFrom(this.#groups, id, group)
  }

  /**
   * Call this each time that a removal is heard, and not only the first time. Otherwise a read is outdated:
   * 1. This member applies a removal before its bar comes, as the setter and the holder of the replica do.
   * 2. It builds a page from the outdated total of a member that the removal has not reached yet.
   */
  invalidate (removal: Removal): void {
    this.#logOf(removal).add(removedSources(removal), ++this.position)
    for (const group of this.#groups.get(groupId(removal.group)) ?? []) group.invalidateDependents(removal)
  }

  /** @returns a function that lifts the bar */
  raise (removals: readonly Announced[]): () => void {
    const bars = removals.map(({ removal }) => ({ log: this.#logOf(removal), sources: removedSources(removal) }))
    for (const { log: { barred }, sources } of bars) {
      for (const source of sources) barred.set(source, (barred.get(source) ?? 0) + 1)
    }
    return () => {
      for (const { log, sources } of bars.splice(0)) {
        log.add(sources, ++this.position)
        for (const source of sources) {
          const count = log.barred.get(source) ?? 0
          if (count > 1) log.barred.set(source, count - 1)
          else log.barred.delete(source)
        }
      }
    }
  }

  /** Lifts all bars. */
  clear (): void {
    for (const log of Object.values(this.#logs)) log.barred.clear()
    this.position++
  }

  /** Whether {@link effectOn} would find nothing for any source. */
  isQuietSince (position: number): boolean {
    return position === this.position && this.#logs.removed.barred.size + this.#logs.stale.barred.size === 0
  }

  /**
   * What has happened, since a {@link position}, to a value with these sources.
   * @param by - leaves out the sources whose removals have all come after this position
   */
  effectOn (sources: readonly string[], since: number, by = Infinity): Effect | undefined {
    const { removed, stale } = this.#logs
    if (sources.some(source => removed.has(source, since, by))) return 'removed'
    return sources.some(source => stale.has(source, since, by)) ? 'stale' : undefined
  }

  #logOf (removal: Removal): SourceLog {
    return this.#logs[isExpiry(removal) ? 'stale' : 'removed']
  }
}
