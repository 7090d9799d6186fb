// The dependencies that a load has inherited, and how they collapse if there are too many for one value.

import {
  anyKeyDependency, familyDependency, isDependency, kindAndSourceOf, kindOf, sourceOf
} from '../../base/dependencies.ts'
import { MAX_TAGS } from '../../util/constants.ts'
import { ANY_TAG } from '../../util/reserved-tags.ts'
import type { Reads } from './reads.ts'

export class Inherited {
  /** Groups, versions, families and ANY_TAG, which cannot collapse. */
  readonly #fixed = new Set<string>()
  /** Undefined once they have collapsed. */
  #tags: Set<string> | undefined = new Set()
  /** The keys by the id of their group; undefined once they have collapsed. */
  readonly #keys = new Map<string, Set<string> | undefined>()
  /** The group of the last key. A value lists the keys of a group together, so most keys need no look-up. */
  #last: { readonly prefix: string, readonly id: string, readonly keys: Set<string> | undefined } | undefined
  readonly #reads: Reads

  /** @param reads - is told of each group whose keys are inherited */
  constructor (reads: Reads) {
    this.#reads = reads
  }

  add (tag: string): void {
    const kind = kindOf(tag)
    if (kind === 'any key') this.#collapseKeys(sourceOf(tag) as string)
    else if (kind === 'key') this.#addKey(tag)
    else if (isDependency(tag) || tag === ANY_TAG) this.#fixed.add(tag)
    else if (this.#tags === undefined) this.#fixed.add(familyDependency(tag))
    else if (this.#tags.add(tag).size > MAX_TAGS) this.#collapseTags()
  }

  /** Whether the value depends on a key, given the dependency on that key. */
  hasKey (dependency: string): boolean {
    const id = sourceOf(dependency) as string
    return this.#keys.get(id)?.has(dependency) ?? this.#keys.has(id)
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
    const all = [...this.#tags ?? [], ...this.#fixed]
    for (const keys of this.#keys.values()) for (const key of keys ?? []) all.push(key)
    return all
  }

  #addKey (tag: string): void {
    if (this.#last === undefined || !tag.startsWith(this.#last.prefix)) {
      const id = sourceOf(tag) as string
      if (!this.#keys.has(id)) this.#keys.set(id, new Set())
      this.#reads.addKeySource(id)
      this.#last = { prefix: kindAndSourceOf(tag), id, keys: this.#keys.get(id) }
    }
    const { id, keys } = this.#last
    if (keys !== undefined && keys.add(tag).size > MAX_TAGS) this.#collapseKeys(id)
  }

  #collapseKeys (id: string): void {
    this.#reads.addKeySource(id)
    this.#last = undefined
    this.#keys.set(id, undefined)
    this.#fixed.add(anyKeyDependency(id))
  }

  #collapseTags (): void {
    for (const tag of this.#tags ?? []) this.#fixed.add(familyDependency(tag))
    this.#tags = undefined
  }
}
