// What this process knows about the reads of one group: whether its values have tags, and which groups its loads read.
// A writer needs that to decide whether it may use a cached value; see api/memoize-in-write.ts.

import { anyKeyDependency, groupDependency } from '../../base/dependencies.ts'

interface ReadGroup {
  readonly name: string
  readonly versions: { readonly own: string | undefined, inherits (dependency: string): boolean }
  passesOnKey (key: string, tags: readonly string[]): boolean
  noteDependent (): void
}

export class Reads {
  readonly group: ReadGroup
  /** Stands for all keys of the groups whose keys its loads have depended on, at any depth. */
  readonly knownSources: string[] = []
  readonly #knownIds = new Set<string>()
  /** Whether values of the group may have tags, their own or inherited ones. Once true, it stays true. */
  hasTags = false
  /** The groups that loads of this one have read. */
  readonly sources = new Set<Reads>()
  /** Called when {@link hasTags} becomes true. */
  readonly onTags = new Set<() => void>()

  constructor (group: ReadGroup) {
    this.group = group
  }

  readonly noteTags = (): void => {
    if (this.hasTags) return
    this.hasTags = true
    for (const listener of this.onTags) listener()
  }

  /** Call this when a load of this group depends on a key of the group with this id. */
  addKeySource (id: string): void {
    if (this.#knownIds.has(id)) return
    this.#knownIds.add(id)
    this.knownSources.push(anyKeyDependency(id), groupDependency(id))
  }

  /** Call this when a load of this group reads another group, whose tags it may then inherit. */
  addSource (source: Reads): void {
    if (this.sources.has(source)) return
    this.sources.add(source)
    source.onTags.add(this.noteTags)
    if (source.hasTags) this.noteTags()
  }
}
