// The dependencies that a load has inherited, and how they collapse if there are too many for one value.

import { anyKeyDependency, familyDependency, isDependency, kindOf, sourceOf } from '../../base/dependencies.js'
import { MAX_TAGS } from '../../util/constants.js'
import { getOrInsert } from '../../util/limits.js'
import { ANY_TAG } from '../../util/reserved-tags.js'

export class Inherited {
  /** Groups, versions, families and ANY_TAG, which cannot collapse. */
  readonly #fixed = new Set<string>()
  /** Undefined once they have collapsed. */
  #tags: Set<string> | undefined = new Set()
  /** The keys by the id of their group; undefined once they have collapsed. */
  readonly #keys = new Map<string, Set<string> | undefined>()

  add (tag: string): void {
    const kind = kindOf(tag)
    if (kind === 'any key') this.#collapseKeys(sourceOf(tag) as string)
    else if (kind === 'key') {
      const id = sourceOf(tag) as string
      const keys = this.#keys.has(id) ? this.#keys.get(id) : getOrInsert(this.#keys, id, () => new Set())
      if (keys !== undefined && keys.add(tag).size > MAX_TAGS) this.#collapseKeys(id)
    } else if (isDependency(tag) || tag === ANY_TAG) this.#fixed.add(tag)
    else if (this.#tags === undefined) this.#fixed.add(familyDependency(tag))
    else if (this.#tags.add(tag).size > MAX_TAGS) this.#collapseTags()
  }

  /** Collapses as little as brings the dependencies down to `room`. They stay more if that is impossible. */
  list (room: number): string[] {
    if (this.#fixed.size + this.#keys.size + (this.#tags?.size ?? 0) > room) this.#collapseTags()
    const bySize = Array.from(this.#keys, ([id, keys]) => ({ id, size: keys?.size ?? 0 }))
      .sort((a, b) => b.size - a.size)
    let count = bySize.reduce((sum, { size }) => sum + size, this.#fixed.size + (this.#tags?.size ?? 0))
    for (const { id, size } of bySize) {
      if (count <= room || size <= 1) break
      this.#collapseKeys(id)
      count -= size - 1
    }
    return [...this.#tags ?? [], ...this.#fixed, ...[...this.#keys.values()].flatMap(keys => [...keys ?? []])]
  }

  #collapseKeys (id: string): void {
    this.#keys.set(id, undefined)
    this.#fixed.add(anyKeyDependency(id))
  }

  #collapseTags (): void {
    for (const tag of this.#tags ?? []) this.#fixed.add(familyDependency(tag))
    this.#tags = undefined
  }
}
