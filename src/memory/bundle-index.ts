// The bundles of tags that a group's entries share; see base/tag-bundles.ts. Each is kept and indexed once, and counts
// towards the group's limit for as long as an entry has it.

import { heapColumn, setIn } from './heap-column.ts'
import { HEAP_FACTOR } from './heap-size.ts'
import type { Bundle } from '../base/tag-bundles.ts'

/** What an entry takes for each of its bundles: its place in a Set, and an element of its own list. */
export const MEMBER_BYTES = HEAP_FACTOR * 64
/** The header of a string, and its element in the bundle. */
const STRING_BYTES = HEAP_FACTOR * 32

/** An index of lists of tags by number, in which each bundle is one list. */
interface ListIndex {
  add (id: number, tags: readonly string[]): void
  delete (id: number): void
  has (id: number, tag: string): boolean
  slotsOf (tag: string): number[]
}

interface SharedBundle {
  readonly bundle: Bundle
  readonly id: number
  readonly cost: number
  readonly slots: Set<number>
}

export class BundleIndex {
  /** The cost of all bundles. */
  bytes = 0
  readonly #index: ListIndex
  readonly #costOf: (tags: readonly string[]) => number
  readonly #byBundle = new Map<Bundle, SharedBundle>()
  /** Ids begin at 1, as slots do. */
  readonly #byId: Array<SharedBundle | undefined> = [undefined]
  readonly #freeIds: number[] = []
  readonly #bySlot = heapColumn<readonly SharedBundle[]>()

  /** @param costOf - the bytes that a list takes in the index */
  constructor (index: ListIndex, costOf: (tags: readonly string[]) => number) {
    this.#index = index
    this.#costOf = costOf
  }

  /** The bytes that a bundle would add. */
  costOfNew (bundle: Bundle): number {
    if (this.#byBundle.has(bundle)) return 0
    return bundle.reduce((cost, tag) => cost + STRING_BYTES + HEAP_FACTOR * tag.length, this.#costOf(bundle))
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

  add (slot: number, bundles: readonly Bundle[]): void {
    const all = bundles.map(bundle => this.#byBundle.getOrInsertComputed(bundle, () => this.#addBundle(bundle)))
    for (const { slots } of all) slots.add(slot)
    setIn(this.#bySlot, slot, all)
  }

  delete (slot: number): void {
    const all = this.#bySlot[slot]
    if (all === undefined) return
    this.#bySlot[slot] = undefined
    for (const { bundle, id, cost, slots } of all) {
      if (slots.delete(slot) && slots.size > 0) continue
      this.#byBundle.delete(bundle)
      this.#byId[id] = undefined
      this.#freeIds.push(id)
      this.#index.delete(id)
      this.bytes -= cost
    }
  }

  #addBundle (bundle: Bundle): SharedBundle {
    const id = this.#freeIds.pop() ?? this.#byId.length
    const shared = this.#byId[id] = { bundle, id, cost: this.costOfNew(bundle), slots: new Set() }
    this.#index.add(id, bundle)
    this.bytes += shared.cost
    return shared
  }
}
