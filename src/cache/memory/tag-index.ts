// The tags of a group's entries, and an index that finds the entries of a tag. As lists of strings and a Map of sets,
// they would take ten times the memory, and most of the time of storing a list of rows.
//
// The tags of an entry are one JSON text. The index is a hash table in a typed array, with a posting for each tag of
// each entry. Versions are never looked up, and are read at each hit, so they are in lists that entries share.
// So are long lists of inherited tags; see bundle-index.ts.

import { hasDependency, kindAndSourceOf, kindOf, sourceOf } from '../model/dependencies.ts'
import { MIN_PACKED, PackedTags, bucketOf, hasTag, hashOfTag, type Tags } from '../model/packed-tags.ts'
import { joinTags, splitTags, type Bundle } from '../model/tag-bundles.ts'
import { dropOldest } from '../runtime/data/collections.ts'
import { BundleIndex, MEMBER_BYTES } from './bundle-index.ts'
import { heapColumn, setIn } from './heap-column.ts'
import { HEAP_FACTOR, WIDE_LETTER } from './heap-size.ts'
import { grown } from './grown.ts'
import type { TagListing } from './tag-directory.ts'

export const NO_TAGS: readonly string[] = []
const NO_SLOTS: readonly number[] = []

// the fields of a posting
const HASH = 0
const SLOT = 1
/** A posting's neighbours in the bucket. NEXT also links the free postings. */
const NEXT = 2
const PREVIOUS = 3
/** The next posting of the same entry. */
const SIBLING = 4
const WIDTH = 5

const FIRST_POSTINGS = 16
/**
 * A posting and its bucket take 24 bytes, and the first posting of a tag takes 8 more in the directory. The rest is the
 * spare capacity of tables that grow by doubling.
 */
const POSTING_BYTES = 48
/** The header of an entry's text, and its elements in the columns. */
const TEXT_BYTES = HEAP_FACTOR * 24 + 8
const VERSION_BYTES = HEAP_FACTOR * 8
/** A larger table is freed when its last posting goes. */
const MAX_IDLE_POSTINGS = 4_096
const MAX_VERSION_LISTS = 1_024

/** The tags of a new entry, in the parts that the index keeps. */
export interface EntryTags extends Pick<PackedTags, 'text' | 'hashes'> {
  /** Undefined = there are none. */
  readonly versions: readonly string[] | undefined
  readonly bundles: readonly Bundle[]
  /** The tags that may be dependencies on other values. */
  readonly sources: readonly string[]
  /** Bytes of process memory, without the bundles themselves. */
  readonly cost: number
}

const UNTAGGED: EntryTags = { text: '', hashes: [], versions: undefined, bundles: [], sources: NO_TAGS, cost: 0 }

export class TagIndex {
  /** The number of postings, without those of bundles. */
  size = 0
  /** By slot: the entry's versions. Equal lists are usually the same object. */
  readonly versions = heapColumn<readonly string[]>()
  /** Called with a dependency of a new entry, at least once for each kind and group. */
  onSource: ((dependency: string) => void) | undefined = undefined
  /** Has the hash of each tag that some entry has. Set this before the first entry is added. */
  listing: TagListing | undefined = undefined
  readonly #texts = heapColumn<string>()
  readonly #versionLists = new Map<string, readonly string[]>()
  /** The last entry that had only one tag, a version. Most results are like that. */
  #lastResult = UNTAGGED
  #lastJson = { versions: NO_TAGS, json: '[]' }
  /** By slot: the entry's first posting. Postings are numbered from 1, and 0 = none. */
  #firsts = new Int32Array(0)
  #buckets = new Int32Array(FIRST_POSTINGS)
  #cells = new Int32Array(FIRST_POSTINGS * WIDTH)
  /** Every posting is below this. */
  #end = 1
  #free = 0
  /** Made for the first bundle. */
  #bundles: BundleIndex | undefined = undefined

  get isEmpty (): boolean {
    return this.size === 0 && this.#bundles?.isEmpty !== false
  }

  /** Takes the tags of a new entry apart, for {@link add}. */
  prepare (all: Tags): EntryTags {
    if (all.length === 0) return UNTAGGED
    const isPacked = all instanceof PackedTags
    if (!isPacked && all.length === 1 && all[0] === this.#lastResult.versions?.[0]) return this.#lastResult
    const split = isPacked ? undefined : splitTags(all)
    const packed = split === undefined ? all as PackedTags : PackedTags.from(split.loose)
    const { text, hashes, versions } = packed
    const bundles = split?.bundles ?? UNTAGGED.bundles
    const tags = {
      text,
      hashes,
      versions: versions.length === 0 ? undefined : this.sharedList(versions),
      bundles,
      sources: hasDependency(text) ? packed.list : NO_TAGS,
      cost: textCost(text, hashes.length) + versions.length * VERSION_BYTES + bundles.length * MEMBER_BYTES
    }
    if (all.length === 1 && versions.length === 1) this.#lastResult = tags
    return tags
  }

  /** The cost of the bundles that no entry has yet. */
  sharedCostOf ({ bundles }: Pick<EntryTags, 'bundles'>): number {
    return bundles.length === 0 ? 0 : this.#bundleIndex().costOfNew(bundles)
  }

  tagsOf (slot: number): readonly string[] {
    const bundles = this.#bundles?.bundlesOf(slot)
    return bundles === undefined ? this.#looseTagsOf(slot) : joinTags(this.#looseTagsOf(slot), bundles)
  }

  /** As {@link tagsOf}, without parsing a long list. */
  packedTagsOf (slot: number): Tags {
    const text = this.#texts[slot]
    if (text === undefined || this.#bundles?.bundlesOf(slot) !== undefined) return this.tagsOf(slot)
    const cells = this.#cells
    const hashes: number[] = []
    for (let at = this.#firsts[slot] as number; at !== 0; at = cells[at * WIDTH + SIBLING] as number) {
      hashes.push(cells[at * WIDTH + HASH] as number)
    }
    if (hashes.length < MIN_PACKED) return this.#looseTagsOf(slot)
    return new PackedTags(text, hashes, this.versions[slot] ?? NO_TAGS)
  }

  #looseTagsOf (slot: number): readonly string[] {
    const text = this.#texts[slot]
    const versions = this.versions[slot]
    if (text === undefined) return versions ?? NO_TAGS
    const tags = JSON.parse(text) as string[]
    if (versions !== undefined) tags.push(...versions)
    return tags
  }

  /** The tags of an entry as a JSON array; '' if it has none. */
  jsonOf (slot: number): string {
    if (this.#bundles?.bundlesOf(slot) !== undefined) return JSON.stringify(this.tagsOf(slot))
    const text = this.#texts[slot] ?? ''
    const versions = this.versions[slot]
    if (versions === undefined) return text
    if (versions !== this.#lastJson.versions) this.#lastJson = { versions, json: JSON.stringify(versions) }
    return text === '' ? this.#lastJson.json : `${text.slice(0, -1)},${this.#lastJson.json.slice(1)}`
  }

  /** Whether an entry has a tag other than a version. */
  has (slot: number, tag: string): boolean {
    return this.#hasLoose(slot, tag) || this.#bundles?.has(slot, tag) === true
  }

  #hasLoose (slot: number, tag: string): boolean {
    return hasTag(this.#texts[slot] ?? '', tag)
  }

  /** The entries that have a tag other than a version. Those that have it in no bundle come first, oldest first. */
  slotsOf (tag: string): readonly number[] {
    const inBundles = this.#bundles?.slotsOf(tag)
    const loose = this.#looseSlotsOf(tag)
    return inBundles === undefined || inBundles.length === 0 ? loose : [...new Set(loose.concat(inBundles))]
  }

  #looseSlotsOf (tag: string): readonly number[] {
    const hash = hashOfTag(tag)
    const first = this.#firstWith(hash)
    if (first === 0) return NO_SLOTS
    const cells = this.#cells
    const slots: number[] = []
    let checked = 0
    for (let at = first; at !== 0; at = cells[at * WIDTH + NEXT] as number) {
      const slot = cells[at * WIDTH + SLOT] as number
      if (cells[at * WIDTH + HASH] === hash && slot !== checked && this.#hasLoose(checked = slot, tag)) slots.push(slot)
    }
    return slots.reverse()
  }

  /** @returns the cost of the bundles that no entry had before */
  add (slot: number, tags: EntryTags): number {
    if (tags.versions !== undefined) setIn(this.versions, slot, tags.versions)
    if (tags.hashes.length > 0) this.#addLoose(slot, tags)
    return tags.bundles.length === 0 ? 0 : this.#bundleIndex().add(slot, tags.bundles)
  }

  #addLoose (slot: number, { text, hashes, sources }: EntryTags): void {
    setIn(this.#texts, slot, text)
    if (slot >= this.#firsts.length) this.#firsts = grown(this.#firsts, 2 * slot)
    const listing = this.#activeListing
    let sibling = 0
    for (const hash of hashes) {
      if (listing !== undefined && this.#firstWith(hash) === 0) listing.add(hash)
      const at = this.#allocate()
      this.#cells[at * WIDTH + HASH] = hash
      this.#cells[at * WIDTH + SLOT] = slot
      this.#cells[at * WIDTH + SIBLING] = sibling
      this.#link(sibling = at)
    }
    this.#firsts[slot] = sibling
    this.size += hashes.length
    this.#reportSources(sources)
  }

  /** Without it, adding or deleting a posting saves the search for others with the same hash. */
  get #activeListing (): TagListing | undefined {
    return this.listing?.isActive() === true ? this.listing : undefined
  }

  /** The first posting of a hash in its bucket; 0 = there is none. */
  #firstWith (hash: number): number {
    const cells = this.#cells
    let at = this.#buckets[this.#bucketOf(hash)] as number
    while (at !== 0 && cells[at * WIDTH + HASH] !== hash) at = cells[at * WIDTH + NEXT] as number
    return at
  }

  #reportSources (tags: readonly string[]): void {
    let reported: string | undefined
    for (const tag of tags) {
      if (reported !== undefined && tag.startsWith(reported)) continue
      if (kindOf(tag) === 'version' || sourceOf(tag) === undefined) continue
      reported = kindAndSourceOf(tag)
      this.onSource?.(tag)
    }
  }

  /** @returns the cost of the bundles that no entry has any more */
  delete (slot: number): number {
    if (this.versions[slot] !== undefined) this.versions[slot] = undefined
    if (this.#texts[slot] !== undefined) this.#deleteLoose(slot)
    return this.#bundles?.delete(slot) ?? 0
  }

  #deleteLoose (slot: number): void {
    this.#texts[slot] = undefined
    const listing = this.#activeListing
    const cells = this.#cells
    for (let at = this.#firsts[slot] as number; at !== 0; at = cells[at * WIDTH + SIBLING] as number) {
      const hash = cells[at * WIDTH + HASH] as number
      const next = cells[at * WIDTH + NEXT] as number
      const previous = cells[at * WIDTH + PREVIOUS] as number
      if (previous === 0) this.#buckets[this.#bucketOf(hash)] = next
      else cells[previous * WIDTH + NEXT] = next
      cells[next * WIDTH + PREVIOUS] = previous
      cells[at * WIDTH + NEXT] = this.#free
      this.#free = at
      this.size--
      if (listing !== undefined && this.#firstWith(hash) === 0) listing.delete(hash)
    }
    if (this.size === 0 && this.#buckets.length > MAX_IDLE_POSTINGS) this.#resetPostings()
  }

  clear (): void {
    this.listing?.clear()
    this.#texts.length = this.versions.length = 0
    this.#firsts = new Int32Array(0)
    this.#bundles = undefined
    this.#resetPostings()
  }

  #bundleIndex (): BundleIndex {
    const { onSource, listing } = this
    return (this.#bundles ??= new BundleIndex(Object.assign(new TagIndex(), { onSource, listing })))
  }

  #resetPostings (): void {
    this.#buckets = new Int32Array(FIRST_POSTINGS)
    this.#cells = new Int32Array(FIRST_POSTINGS * WIDTH)
    this.size = this.#free = 0
    this.#end = 1
  }

  /** The list that entries with these versions have. */
  sharedList (versions: readonly string[]): readonly string[] {
    const name = versions.length === 1 ? versions[0] as string : JSON.stringify(versions)
    const known = this.#versionLists.get(name)
    if (known !== undefined) return known
    dropOldest(this.#versionLists.set(name, versions), MAX_VERSION_LISTS)
    return versions
  }

  #allocate (): number {
    const free = this.#free
    if (free !== 0) {
      this.#free = this.#cells[free * WIDTH + NEXT] as number
      return free
    }
    // no posting is free, so all below the end are in use
    if (this.#end === this.#buckets.length) {
      this.#buckets = new Int32Array(2 * this.#end)
      this.#cells = grown(this.#cells, 2 * this.#cells.length)
      for (let at = 1; at < this.#end; at++) this.#link(at)
    }
    return this.#end++
  }

  #link (at: number): void {
    const cells = this.#cells
    const bucket = this.#bucketOf(cells[at * WIDTH + HASH] as number)
    const next = cells[at * WIDTH + NEXT] = this.#buckets[bucket] as number
    cells[at * WIDTH + PREVIOUS] = 0
    cells[next * WIDTH + PREVIOUS] = this.#buckets[bucket] = at
  }

  #bucketOf (hash: number): number {
    return bucketOf(hash, this.#buckets.length)
  }
}

function textCost (text: string, tags: number): number {
  if (tags === 0) return 0
  return tags * POSTING_BYTES + TEXT_BYTES + HEAP_FACTOR * (WIDE_LETTER.test(text) ? 2 : 1) * (text.length - 1)
}
