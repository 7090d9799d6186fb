// The bundles of tags that a group's entries share; see model/tag-bundles.ts. Each is kept and indexed once, and counts
// towards the group's limit for as long as an entry has it.

import { heapColumn, setIn } from './heap-column.ts'
import { HEAP_FACTOR } from './heap-size.ts'
import type { Bundle } from '../model/tag-bundles.ts'

/** What an entry takes for each of its bundles: its place in a Set, and an element of its own list. */
export const MEMBER_BYTES = HEAP_FACTOR * 64
/** The header of a string, and its element in the bundle. */
const STRING_BYTES = HEAP_FACTOR * 32

/** An index of lists of tags by number, in which each bundle is one list. */
interface ListIndex {
  prepare (tags: Bundle): { readonly cost: number }
  add (id: number, tags: ReturnType<ListIndex['prepare']>): void
  delete (id: number): void
  has (id: number, tag: string): boolean
  slotsOf (tag: string): readonly number[]
}

interface SharedBundle {
  readonly bundle: Bundle
  readonly id: number
  readonly cost: number
  readonly slots: Set<number>
}

export class BundleIndex {
  readonly #index: ListIndex
  readonly #byBundle = new Map<Bundle, SharedBundle>()
  /** Ids begin at 1, as slots do. */
  readonly #byId: Array<SharedBundle | undefined> = [undefined]
  readonly #freeIds: number[] = []
  readonly #bySlot = heapColumn<readonly SharedBundle[]>()

  constructor (index: ListIndex) {
    this.#index = index
  }

  get isEmpty (): boolean {
    return this.#byBundle.size === 0
  }

  /** The bytes that some bundles would add. */
  costOfNew (bundles: readonly Bundle[]): number {
    return bundles.filter(bundle => !this.#byBundle.has(bundle))
      .reduce((cost, bundle) => cost + stringsCost(bundle) + this.#index.prepare(bundle).cost, 0)
  }

  bundlesOf (slot: number): Bundle[] | undefined {
    return this.#bySlot[slot]?.map(({ bundle }) => bundle)
  }

  has (slot: number, tag: string): boolean {
    return this.#bySlot[slot]?.some(({ id }) => this.#index.has(id, tag)) === true
  }

  /** An entry occurs once for each of its bundles that has the tag. */
  slotsOf (tag: string): number[] {
    return this.#index.slotsOf(tag).flatMap(id => [...(this.#byId[id] as SharedBundle).slots])
  }

  /** @returns the bytes that this adds */
  add (slot: number, bundles: readonly Bundle[]): number {
    const all = bundles.map(bundle => this.#byBundle.getOrInsertComputed(bundle, () => this.#addBundle(bundle)))
    let added = 0
    for (const { slots, cost } of all) if (slots.add(slot).size === 1) added += cost
    setIn(this.#bySlot, slot, all)
    return added
  }

  /** @returns the bytes that this frees */
  delete (slot: number): number {
    const all = this.#bySlot[slot]
    if (all === undefined) return 0
    this.#bySlot[slot] = undefined
    let freed = 0
    for (const { bundle, id, cost, slots } of all) {
      if (slots.delete(slot) && slots.size > 0) continue
      this.#byBundle.delete(bundle)
      this.#byId[id] = undefined
      this.#freeIds.push(id)
      this.#index.delete(id)
      freed += cost
    }
    return freed
  }

  #addBundle (bundle: Bundle): SharedBundle {
    const id = this.#freeIds.pop() ?? this.#byId.length
    const tags = this.#index.prepare(bundle)
    const shared = this.#byId[id] = { bundle, id, cost: stringsCost(bundle) + tags.cost, slots: new Set() }
    this.#index.add(id, tags)
    return shared
  }
}

function stringsCost (bundle: Bundle): number {
  return bundle.reduce((cost, tag) => cost + STRING_BYTES + HEAP_FACTOR * tag.length, 0)
}
