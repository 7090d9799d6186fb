// Stores entries, counts their memory, and decides which to evict first. The main cache and the hot cache are one store
// each.
//
// Most loaded values are never asked for again, and in an LRU each of them evicts one that is. So the main cache has
// two lists, each in the order of use. An entry starts as "new", and new entries get a share of the room. The least
// recently used of them is evicted, unless it was used again: then it is "proven" and moves to the other list. Proven
// entries are evicted as in an LRU, but after each use an entry is spared once for each use beyond its second, up to 14
// times. A key that left recently returns as proven, with most of its use count. This is S3-FIFO (Yang and others, SOSP
// 2023), but with lists in the order of use, with counts that outlast their entries, and with a share that adapts to
// the keys that return: see departed.ts.

import { markAsUntransferable } from 'node:worker_threads'
import { AsciiKeys } from './ascii-keys.js'
import { Widener, wider } from './columns.js'
import { KeyIndex, UseOrder } from './slots.js'
import { NOWHERE, PackedKeys } from './arena.js'
import { hash32 } from '../cluster/ring/hash-ring.js'
import { MAX_BATCH_KEYS, MAX_BATCH_UNITS, UNSET_TTL } from '../util/constants.js'
import { Departed, MOST_USES } from './departed.js'
import { Demand, Entry, POPULAR_FROM, demandAfter } from './entry.js'
import { Estate } from './estate.js'
import { addTo } from '../util/limits.js'
import type { KeyList } from './ascii-keys.js'
import type { Access } from './columns.js'
import type { Arena, Memory } from './arena.js'
import type { ValuePacker } from './estate.js'
import type { Home } from './entry.js'
import type { Fate, Lease } from './lease.js'

export interface EntryStoreInit {
  arena: Arena
  /** The clock that dates each use; see {@link NodeMemory.uses}. */
  time?: { readonly uses: number } | undefined
  maxItems?: number
  /**
   * Keep a list of new entries, so that entries used only once are evicted early. Otherwise the store is a plain LRU.
   */
  hasNews?: boolean
  /** Milliseconds after its ttl for which a value may still be served. @default without end */
  usableFor?: () => number
  /** Called with each change of {@link EntryStore.bytes}. */
  onBytes?: (added: number) => void
  /** Called for each entry that was dropped to make room. */
  onEvict: (key: string, freshUntil: number) => void
}

/** Copies values straight out of the arena, into an answer. */
export interface ValueSink {
  /** Whether the asker may keep a copy of the next value added: this member will tell it of removals. */
  mayKeep: boolean
  /** @param from - holds the value, starting at `at` @returns false = the sink refuses this value */
  add (from: Memory, at: number, length: number, ttl: number, tags: readonly string[], isPopular: boolean): boolean
}

/** Decides what happens to values after a change of the ring. */
export interface Fates {
  /** The fate that all values under a lease share; undefined = it depends on each key's place on the ring. */
  ofAll (lease: Lease | undefined): Fate | undefined
  /** Who owns the keys at a place of the ring now. */
  readonly ownerAt: (place: number) => string | undefined
  /** The fate of the values under `lease` whose keys `owner` owns now. */
  of (owner: string | undefined, lease: Lease | undefined): Fate
}

/** Passed as `heir` when only this member's own values are listed: for those the heir's id does not matter. */
const ANY_HEIR = ''
const NO_TAGS: readonly string[] = []
/** Slots that one call of `keysFrom` scans at most. */
const MOST_LOOKED_AT = 65_536
/** Entries that `dropDecoded` checks at most. */
const MOST_LOOKED_FOR = 256
/** From this read on, the store keeps the Entry object and shares it among readers. */
const KEPT_FROM_READ = 4
/** Caps the cost of an entry: the column has 32 bits. */
const MAX_COST = 2 ** 31 - 1
/** Slots that each eviction first checks for a value that is too old to serve. */
const LOOKED_AT_FOR_OLD = 4
/**
 * One eviction spares at most this many proven entries in a row. Otherwise, if all are popular, storing one value would
 * walk through the cache many times.
 */
const MOST_SPARED = 256
/** A value that was slow to load starts with this use count. */
const DEAR_USES = 7

export class EntryStore<V> implements Home {
  readonly #arena: Arena
  readonly #maxItems: number
  readonly #onEvict: (key: string, freshUntil: number) => void
  readonly #onBytes: (added: number) => void
  readonly #keys: PackedKeys
  readonly #index: KeyIndex
  readonly #tags = new TagIndex()
  readonly #readers = new Readers<Entry<V>>()
  readonly #slots: Slots<Entry<V>>
  readonly #departed: Departed | undefined
  #bytes = 0
  #newBytes = 0
  /** Number of values that another member owns. */
  #guests = 0
  readonly #usableFor: () => number
  /** The latest load time of any value stored here. */
  #latest = 0
  /** The slot that `#evictTooOld` checked last. */
  #lookedAt = 0
  /** By slot: the serial, plus one, of the entry that this member's heir has received; see {@link bequeathed}. */
  #bequeathed = new Uint32Array(0)

  constructor ({
    arena,
    time,
    maxItems = Infinity,
    hasNews = false,
    usableFor = () => Infinity,
    onBytes = () => {},
    onEvict
  }: EntryStoreInit) {
    this.#usableFor = usableFor
    this.#departed = hasNews ? new Departed() : undefined
    this.#slots = new Slots(time, this.#departed)
    this.#arena = arena
    this.#keys = new PackedKeys(arena)
    this.#index = new KeyIndex(this.#keys)
    this.#maxItems = maxItems
    this.#onEvict = onEvict
    this.#onBytes = onBytes
  }

  get items (): number {
    return this.#index.size
  }

  /** The sum of the entries' costs. */
  get bytes (): number {
    return this.#bytes
  }

  /** Bytes that new entries take beyond their share; below 0 = they have room left. */
  get newExcess (): number {
    return this.#newBytes - (this.#departed?.newShare ?? 0) * this.#bytes
  }

  /** Number of entries under a lease, which another member owns. */
  get guests (): number {
    return this.#guests
  }

  get (key: string): Entry<V> | undefined {
    const entry = this.#readers.get(key)
    if (entry !== undefined && !entry.isGivenAway) {
      this.#slots.use(entry.slot)
      return entry
    }
    return this.#getByIndex(key)
  }

  /** Finds a key that has no shared entry. This method keeps {@link get} short enough for V8 to inline. */
  #getByIndex (key: string): Entry<V> | undefined {
    const slot = this.#index.find(key)
    if (slot === undefined) return undefined
    if (this.#isGivenAway(slot)) {
      this.delete(key)
      return undefined
    }
    this.#slots.use(slot)
    return this.#read(key, slot)
  }

  /**
   * Reads a key without counting a use. The bytes are a view of the store's memory, valid in this tick only; see
   * {@link ownBytes}.
   */
  look (key: string): { bytes: Uint8Array, tags: readonly string[], freshUntil: number, since: number } | undefined {
    const slot = this.#index.find(key)
    if (slot === undefined || this.#isGivenAway(slot)) return undefined
    const { tags, freshUntil, since } = this.#slots
    return {
      bytes: this.viewOf(slot),
      tags: tags[slot] ?? NO_TAGS,
      freshUntil: freshUntil[slot] as number,
      since: since[slot] as number
    }
  }

  has (key: string): boolean {
    return this.#index.find(key) !== undefined
  }

  /**
   * Adds a fresh value to an answer for another member and counts the request, without creating an {@link Entry}.
   *
   * @param isOwner - the asker owns the key, so leases are ignored
   * @returns whether there is such a value and `found` accepted it
   */
  answer (keys: KeyList, index: number, now: number, found: ValueSink, isOwner: boolean): boolean {
    const slot =
      keys instanceof AsciiKeys ? this.#index.findBytes(keys, index) : this.#index.find(keys[index] as string)
    if (slot === undefined) return false
    const { freshUntil, address, length, tags, demandCount, demandWhen } = this.#slots
    const until = freshUntil[slot] as number
    const from = address[slot] as number
    const lease = isOwner ? undefined : this.#slots.lease[slot]
    if (now >= until || from === NOWHERE || lease?.allowsServing(now) === false) return false
    found.mayKeep = lease === undefined
    const count = demandCount[slot] as number
    const when = demandWhen[slot] as number
    const isPopular = this.asked(slot, now)
    if (
      !found.add(
        this.#arena.memoryAt(from),
        this.#arena.offsetOf(from),
        length[slot] as number,
        until - now,
        tags[slot] ?? NO_TAGS,
        isPopular
      )
    ) {
      // the asker will ask for this key again by itself, and that request is counted
      demandCount[slot] = count
      demandWhen[slot] = when
      return false
    }
    this.#slots.use(slot)
    return true
  }

  /** The lease an entry is served under, without counting as a use. */
  leaseOf (key: string): Lease | undefined {
    const slot = this.#index.find(key)
    return slot === undefined ? undefined : this.#slots.lease[slot]
  }

  /**
   * Applies a change of the ring. It handles all values in one go, so it must be quick for those that do not change.
   *
   * @returns the slots of guests that this member now owns, in batches, for {@link inherit}
   */
  reassign (fates: Fates): Int32Array[] {
    const inherited: Int32Array[] = []
    for (const { lease, fate, slots } of this.#changes(fates)) {
      if (typeof fate === 'object') {
        this.#putUnder(fate, slots)
        if (lease === undefined) this.#guests += slots.length
      } else if (fate === 'gone') for (const slot of slots) this.delete(this.#index.key(slot))
      else inherited.push(slots)
    }
    return inherited
  }

  /**
   * Makes fresh guests this member's own, and drops stale ones. It copies no values: a store may inherit gigabytes, and
   * gets wait meanwhile.
   *
   * @param from - this store, or one with the same arena
   */
  inherit (from: EntryStore<V>, slots: Int32Array, now: number, onOwned: ((key: string) => void) | undefined): void {
    if (from === this) {
      this.#putUnder(undefined, slots)
      this.#guests -= slots.length
    }
    for (const slot of slots) {
      const key = from.#index.key(slot)
      const isFresh = now < (from.#slots.freshUntil[slot] as number)
      if (isFresh && from !== this) this.#moveIn(key, from, slot)
      if (!isFresh || from !== this) from.#delete(key, slot, false)
      if (isFresh) onOwned?.(key)
    }
  }

  /** Takes over the value in a slot of another store. The caller must then delete that slot. */
  #moveIn (key: string, from: EntryStore<V>, at: number): void {
    from.#cool(at)
    this.delete(key)
    const theirs = from.#slots
    const slot = this.#takeSlot(
      key,
      theirs.since[at] as number,
      theirs.cost[at] as number,
      theirs.tags[at] ?? NO_TAGS,
      false
    )
    const slots = this.#slots
    slots.address[slot] = theirs.address[at] as number
    theirs.address[at] = NOWHERE
    slots.length[slot] = theirs.length[at] as number
    put(slots.buffer, slot, theirs.buffer[at])
    slots.freshUntil[slot] = theirs.freshUntil[at] as number
    slots.demandCount[slot] = theirs.demandCount[at] as number
    slots.demandWhen[slot] = theirs.demandWhen[at] as number
  }

  /** The entries whose lease or owner changes, in batches with the same fate. */
  #changes (fates: Fates): Array<{ lease: Lease | undefined, fate: Fate, slots: Int32Array }> {
    const leases = new Set(this.#guests === 0 ? [] : this.#slots.lease)
    if (this.items > this.#guests) leases.add(undefined)
    else leases.delete(undefined)
    const room = new Int32Array(this.items)
    return [...leases].flatMap(lease => {
      const stays = lease ?? 'own'
      const ofAll = fates.ofAll(lease)
      if (ofAll === stays) return []
      const slots = this.#slotsUnder(lease, room)
      if (ofAll !== undefined) return { lease, fate: ofAll, slots: slots.slice() }
      return Array.from(slotsByOwner(slots, this.#slots.place, fates.ownerAt), ([owner, slots]) => ({
        lease,
        fate: fates.of(owner, lease),
        slots
      })).filter(({ fate }) => fate !== stays)
    })
  }

  /** @param room - scratch array, long enough for all slots in use @returns the part of it that was filled */
  #slotsUnder (lease: Lease | undefined, room: Int32Array): Int32Array {
    const { lease: leases, count } = this.#slots
    let found = 0
    // indexOf is quick also where V8 has not optimised this, which runs seldom
    if (lease !== undefined) {
      for (let slot = leases.indexOf(lease); slot !== -1; slot = leases.indexOf(lease, slot + 1)) room[found++] = slot
    } else {
      for (let slot = 0; slot < count; slot++) {
        if ((slot >= leases.length || leases[slot] === undefined) && this.#index.has(slot)) room[found++] = slot
      }
    }
    return room.subarray(0, found)
  }

  #putUnder (after: Lease | undefined, slots: Int32Array): void {
    const { lease, reader } = this.#slots
    for (const slot of slots) {
      put(lease, slot, after)
      const shared = slot < reader.length ? reader[slot] : undefined
      if (shared !== undefined) shared.lease = after
    }
  }

  /** Drops all values that other members own. */
  dropGuests (): void {
    const { lease } = this.#slots
    for (let slot = 0; this.#guests > 0 && slot < lease.length; slot++) {
      if (lease[slot] !== undefined) this.delete(this.#index.key(slot))
    }
  }

  /** Makes all entries this member's own. */
  own (): void {
    const { lease, reader } = this.#slots
    lease.length = 0
    for (const shared of reader) if (shared !== undefined) shared.lease = undefined
    this.#guests = 0
  }

  /** Whether every entry is a guest that this member owns after the change of the ring. */
  areAllInherited (fates: Fates): boolean {
    return (
      this.#changes(fates).reduce((sum, { fate, slots }) => (fate === 'own' ? sum + slots.length : sum), 0) ===
      this.items
    )
  }

  /** Whether any guest is still fresh at `now`. */
  hasFreshGuest (now: number): boolean {
    const { lease, freshUntil } = this.#slots
    return this.#guests > 0 && lease.some((lease, slot) => lease !== undefined && now < (freshUntil[slot] as number))
  }

  /** Adds the number of fresh guests of each owner to `counts`. */
  countGuests (now: number, counts: Map<string, number>): void {
    if (this.#guests === 0) return
    const { lease, freshUntil } = this.#slots
    for (let slot = 0; slot < lease.length; slot++) {
      const owner = lease[slot]?.peer
      if (owner !== undefined && now < (freshUntil[slot] as number)) counts.set(owner, (counts.get(owner) ?? 0) + 1)
    }
  }

  /** Bytes that the entry of a key takes. */
  costOf (key: string): number {
    const slot = this.#index.find(key)
    return slot === undefined ? 0 : this.#slots.cost[slot] as number
  }

  /** Appends to `places` the ring position of each fresh guest that `peer` owns. */
  addPlacesOf (peer: string, now: number, places: number[]): void {
    if (this.#guests === 0) return
    const { lease, freshUntil, place } = this.#slots
    for (let slot = 0; slot < lease.length; slot++) {
      if (lease[slot]?.peer === peer && now < (freshUntil[slot] as number)) places.push(place[slot] as number)
    }
  }

  demandOf (key: string): Demand | undefined {
    const slot = this.#index.find(key)
    return slot === undefined ? undefined : this.demandAt(slot)
  }

  /** When the value of an entry was loaded, by {@link Clock.now}. */
  sinceOf (key: string): number | undefined {
    const slot = this.#index.find(key)
    return slot === undefined ? undefined : this.#slots.since[slot]
  }

  /**
   * Adds an entry whose value was loaded at `since`. Its bytes are copied, or kept if they are the whole of their
   * buffer and too long for the arena.
   *
   * @param key - must not be in the store
   * @param isDear - the value was slow to load, so it is kept as if it had been used often
   */
  add (key: string, entry: Entry<V>, since: number, isDear = false, cost = entry.cost(key)): void {
    const { demand } = entry
    const slot = this.addBytes(key, entry.bytes, entry.tags, entry.freshUntil, entry.lease, since, cost, isDear)
    if (demand !== undefined) {
      this.#slots.demandCount[slot] = demand.count
      this.#slots.demandWhen[slot] = demand.when
    }
    entry.livesIn(this, slot, this.serialOf(slot))
  }

  /** As {@link add}, for a value that no reader waits for. @returns its slot */
  addBytes (
    key: string,
    bytes: Uint8Array,
    tags: readonly string[],
    freshUntil: number,
    lease: Lease | undefined,
    since: number,
    cost: number,
    isDear = false
  ): number {
    const address = this.#arena.store(bytes)
    const slot = this.#takeSlot(key, since, Math.min(MAX_COST, cost), tags, isDear)
    const slots = this.#slots
    if (lease !== undefined) this.#guests++
    slots.address[slot] = address ?? NOWHERE
    slots.length[slot] = bytes.byteLength
    put(slots.buffer, slot, address === undefined ? ownBytes(bytes) : undefined)
    put(slots.lease, slot, lease)
    slots.freshUntil[slot] = freshUntil
    slots.demandCount[slot] = slots.demandWhen[slot] = 0
    while (this.#index.size > this.#maxItems) this.evictOldest()
    return slot
  }

  /** Allocates a slot for a key that is not in the store, and counts its cost. The caller fills in the value. */
  #takeSlot (key: string, since: number, cost: number, tags: readonly string[], isDear: boolean): number {
    const crowded = this.#index.crowded(key)
    if (crowded !== undefined) this.#evict(crowded, false)
    const slots = this.#slots
    const place = hash32(key)
    const uses = this.#departed?.comesBack(place) ?? 0
    const slot = slots.take(isDear ? Math.max(DEAR_USES, uses) : uses)
    put(slots.tags, slot, tags.length === 0 ? undefined : tags)
    slots.since[slot] = since
    if (since > this.#latest) this.#latest = since
    slots.reads[slot] = 0
    slots.cost[slot] = cost
    this.#count(slot, cost)
    slots.place[slot] = place
    this.#index.add(key, slot)
    if (tags.length > 0) this.#tags.add(key, tags)
    return slot
  }

  /** Recomputes an entry's cost. @returns whether it is this store's shared entry for the key */
  recount (key: string, entry: Entry<V>): boolean {
    const slot = this.#index.find(key)
    if (slot === undefined || this.#slots.reader[slot] !== entry) return false
    const before = this.#slots.cost[slot] ?? 0
    const cost = this.#slots.cost[slot] = Math.min(MAX_COST, entry.cost(key))
    this.#count(slot, cost - before)
    return true
  }

  #count (slot: number, bytes: number): void {
    this.#bytes += bytes
    this.#onBytes(bytes)
    if (this.#slots.isNew(slot)) this.#newBytes += bytes
  }

  delete (key: string): boolean {
    const slot = this.#index.find(key)
    if (slot === undefined) return false
    this.#delete(key, slot, false)
    return true
  }

  #delete (key: string, slot: number, isDropped: boolean): void {
    const { tags, lease, cost, reader } = this.#slots
    if (lease[slot] !== undefined) this.#guests--
    if (reader[slot] !== undefined) this.#readers.delete(key)
    this.#count(slot, -(cost[slot] ?? 0))
    this.#tags.delete(key, tags[slot] ?? NO_TAGS)
    this.#empty(slot, this.items, isDropped)
  }

  /** @param items - number of entries before the deletion */
  #empty (slot: number, items: number, isDropped: boolean): void {
    const { address, reader } = this.#slots
    reader[slot]?.hold()
    if (address[slot] !== NOWHERE) this.#arena.free(address[slot] ?? NOWHERE)
    this.#departed?.add(this.#slots.place[slot] as number, this.#slots.usesOf(slot), isDropped, items)
    this.#index.delete(slot)
    this.#slots.free(slot, isDropped)
  }

  /** Marks this member's own value as stale from now on; deletes a guest. */
  expire (key: string, now: number): void {
    const slot = this.#index.find(key)
    if (slot === undefined) return
    if (this.#slots.lease[slot] !== undefined) {
      this.delete(key)
      return
    }
    const { freshUntil } = this.#slots
    freshUntil[slot] = Math.min(freshUntil[slot] as number, now)
    // the shared Entry still has the old freshUntil
    this.#cool(slot)
  }

  /** For tests: makes all values `ms` older. */
  age (ms: number): void {
    for (const slot of this.#slots.byUse()) {
      const { freshUntil, since } = this.#slots
      freshUntil[slot] = freshUntil[slot] as number - ms
      since[slot] = since[slot] as number - ms
      // the shared Entry still has the old freshUntil
      this.#cool(slot)
    }
  }

  /** Makes the entries with {@link UNSET_TTL} expire `ttl` milliseconds after they were made. */
  applyTtl (ttl: number): void {
    const { freshUntil, since } = this.#slots
    for (const slot of this.#slots.byUse()) {
      if (freshUntil[slot] !== UNSET_TTL) continue
      freshUntil[slot] = since[slot] as number + ttl
      this.#cool(slot)
    }
  }

  /** As {@link delete}, but returns the entry, which stays usable. */
  take (key: string): Entry<V> | undefined {
    const entry = this.get(key)?.hold()
    this.delete(key)
    return entry
  }

  /** The last use of the next entry to evict, among the new or the proven ones; Infinity = there is none. */
  nextUse (isNew: boolean): number {
    const slot = this.#next(isNew)
    return slot === undefined ? Infinity : this.#slots.usedAt[slot] as number
  }

  /** Evicts an entry that is too old to serve if it finds one, otherwise the next new or proven entry. */
  evictNext (isNew: boolean): void {
    if (this.#evictTooOld()) return
    const slot = this.#next(isNew)
    if (slot !== undefined) this.#evict(slot)
  }

  /** {@link nextUse} of a store without new entries. */
  get oldestUse (): number {
    return this.nextUse(false)
  }

  /** Evicts one entry: a new one if those exceed their share, otherwise a proven one. */
  evictOldest (): void {
    if (this.#evictTooOld()) return
    const isNew = this.newExcess > 0
    const slot = this.#next(isNew) ?? this.#next(!isNew)
    if (slot !== undefined) this.#evict(slot)
  }

  /**
   * Checks a few slots, further ones on each call, and evicts a value that is too old to serve. If the ttl is about as
   * long as entries stay, many would otherwise hold room until their turn.
   */
  #evictTooOld (): boolean {
    const before = this.#latest - this.#usableFor()
    const { freshUntil, count } = this.#slots
    for (let i = 0; i < LOOKED_AT_FOR_OLD; i++) {
      const slot = this.#lookedAt = this.#lookedAt + 1 < count ? this.#lookedAt + 1 : 0
      if ((freshUntil[slot] as number) >= before || !this.#index.has(slot)) continue
      this.#evict(slot, false)
      return true
    }
    return false
  }

  #next (isNew: boolean): number | undefined {
    const slots = this.#slots
    for (let spared = 0; ; spared++) {
      const slot = slots.oldest(isNew)
      if (slot === undefined) return undefined
      if (!isNew && spared === MOST_SPARED) slots.spareNoMore(slot)
      if (!slots.spare(slot)) return slot
      if (isNew) this.#newBytes -= slots.cost[slot] as number
      this.#cool(slot)
    }
  }

  /**
   * Drops a slot's shared Entry and its decoded value. For a rarely read value they are not worth the room: the values
   * evicted for them would have to be loaded again.
   */
  #cool (slot: number): void {
    const { reader, reads } = this.#slots
    const shared = reader[slot]
    reads[slot] = 0
    if (shared === undefined) return
    const key = this.#index.key(slot)
    shared.hold().dropDecoded()
    this.recount(key, shared)
    reader[slot] = undefined
    this.#readers.delete(key)
  }

  /**
   * Drops one long unused decoded value, other than that of `kept`: decoding it again needs no load.
   * @returns false = none of the next entries to evict has one
   */
  dropDecoded (kept: Entry<V>): boolean {
    // search in eviction order: a short list that is within its share may hold only entries that are read all the time
    const areNewNext = this.newExcess > 0
    let lookedAt = 0
    for (const isNew of [areNewNext, !areNewNext]) {
      let slot = this.#slots.oldest(isNew)
      for (; lookedAt < MOST_LOOKED_FOR && slot !== undefined; lookedAt++) {
        const entry = this.#slots.reader[slot]
        if (entry?.isDecoded === true && entry !== kept) {
          entry.dropDecoded()
          this.recount(this.#index.key(slot), entry)
          return true
        }
        slot = this.#slots.after(slot)
      }
    }
    return false
  }

  /** @param isDropped - more room would have kept the entry */
  #evict (slot: number, isDropped = true): void {
    const key = this.#index.key(slot)
    const freshUntil = this.#slots.freshUntil[slot] as number
    this.#delete(key, slot, isDropped)
    this.#onEvict(key, freshUntil)
  }

  /** A snapshot of the keys. */
  keys (): string[] {
    return this.#index.keys()
  }

  /**
   * One page of the keys that begin with `prefix` and are fresh after `time`, starting at slot `from`. Keys that are
   * stored between pages may be missed, or listed twice.
   *
   * @returns also the slot to go on from; 0 = there are no more
   */
  keysFrom (from: number, prefix: string, time: number): { keys: string[], next: number } {
    const keys: string[] = []
    let units = 0
    let slot = from
    for (
      const end = Math.min(this.#index.slots, from + MOST_LOOKED_AT);
      slot < end && keys.length < MAX_BATCH_KEYS && units < MAX_BATCH_UNITS;
      slot++
    ) {
      if (!this.#index.has(slot) || (this.#slots.freshUntil[slot] as number) <= time) continue
      const key = this.#index.key(slot)
      if (!key.startsWith(prefix)) continue
      keys.push(key)
      units += key.length
    }
    return { keys, next: slot < this.#index.slots ? slot : 0 }
  }

  /** The largest entries, and a sample of about `sample` entries. */
  survey (
    largest: number,
    sample: number
  ): { largest: Array<{ key: string; cost: number }>; sample: Array<{ key: string; cost: number }> } {
    const { cost } = this.#slots
    const slots = this.#index.slots
    const weighed = (slot: number): { key: string; cost: number } => ({
      key: this.#index.key(slot),
      cost: cost[slot] ?? 0
    })
    const top: number[] = []
    for (let slot = 0; slot < slots; slot++) {
      const least = top[largest - 1]
      if ((least !== undefined && (cost[slot] as number) <= (cost[least] as number)) || !this.#index.has(slot)) continue
      top.push(slot)
      top.sort((a, b) => (cost[b] as number) - (cost[a] as number))
      if (top.length > largest) top.pop()
    }
    const step = Math.max(1, Math.floor(this.#index.size / sample))
    const some: number[] = []
    for (let slot = 0; slot < slots; slot += step) if (this.#index.has(slot)) some.push(slot)
    return { largest: top.map(weighed), sample: some.map(weighed) }
  }

  /**
   * Yields the entries that are fresh now, most recently used first, and skips those deleted meanwhile.
   * @param areGuests - false = only this member's own, true = only others'
   * @param heir - skips entries that this member has received, unless a third member owns them
   */
  * byUse (now: number, areGuests?: boolean, heir?: string): Generator<{ key: string, bytes: number }> {
    if (areGuests === true && this.#guests === 0) return
    const { slots, serials } = this.#freshByUse(now, areGuests, heir)
    for (let i = 0; i < slots.length; i++) {
      const slot = slots[i] as number
      if (this.serialOf(slot) === serials[i]) {
        yield { key: this.#index.key(slot), bytes: this.#slots.cost[slot] as number }
      }
    }
  }

  /**
   * The slots and serials for {@link byUse}. A stopping member calls this several times, usually when its heir has
   * everything, so it sorts only if it finds any.
   */
  #freshByUse (now: number, areGuests?: boolean, heir?: string): { slots: Int32Array, serials: Uint32Array } {
    const { freshUntil, lease, serial, count } = this.#slots
    const bequeathed = heir === undefined ? new Uint32Array(0) : this.#bequeathed
    const isWanted = new Uint8Array(count)
    let wanted = 0
    for (let slot = 0; slot < count; slot++) {
      const guest = slot < lease.length ? lease[slot] : undefined
      const isAtHeir =
        slot < bequeathed.length &&
        bequeathed[slot] === (serial[slot] as number) + 1 &&
        (guest === undefined || guest.peer === heir)
      if (
        isAtHeir ||
        (freshUntil[slot] as number) <= now ||
        areGuests === (guest === undefined) ||
        !this.#index.has(slot)
      ) { continue }
      isWanted[slot] = 1
      wanted++
    }
    const [slots, serials] = [new Int32Array(wanted), new Uint32Array(wanted)]
    const all = wanted === 0 ? slots : this.#slots.byUse()
    for (let from = 0, to = 0; to < wanted; from++) {
      const slot = all[from] as number
      if (isWanted[slot] === 0) continue
      slots[to] = slot
      serials[to++] = serial[slot] as number
    }
    return { slots, serials }
  }

  keysTagged (tag: string): string[] {
    return this.#tags.keysOf(tag)
  }

  // ---- for the heir: the member that will take this one's place on the ring ----

  /** This member's own fresh values that the heir lacks, to be sent in batches. */
  estate (now: number): Estate {
    const { slots, serials } = this.#freshByUse(now, false, ANY_HEIR)
    return new Estate(this, slots, serials)
  }

  /** Records that the heir has an entry. @returns the entry's cost; 0 = the heir had it already, or it is gone */
  bequeathed (slot: number, serial = this.serialOf(slot)): number {
    if (this.serialOf(slot) !== serial || this.#isBequeathed(slot)) return 0
    if (slot >= this.#bequeathed.length) this.#bequeathed = wider(this.#bequeathed, new Uint32Array(this.#index.slots))
    this.#bequeathed[slot] = serial + 1
    return this.#slots.cost[slot] as number
  }

  /** Forgets which entries the heir has. */
  disinherit (): void {
    this.#bequeathed = new Uint32Array(0)
  }

  /** As {@link bequeathed}. */
  bequeathedKey (key: string): number {
    const slot = this.#index.find(key)
    return slot === undefined ? 0 : this.bequeathed(slot)
  }

  #isBequeathed (slot: number): boolean {
    return this.#bequeathed[slot] === this.serialOf(slot) + 1
  }

  /**
   * Adds the value in a slot to a batch for sending.
   * @returns false = the batch is full; undefined = the value must be sent separately, or is gone
   */
  pack (slot: number, serial: number, now: number, into: ValuePacker): boolean | undefined {
    const { address, length, freshUntil, since, tags } = this.#slots
    const at = address[slot] as number
    const keyAt = this.#keys.addressOf(slot)
    const ttl = (freshUntil[slot] as number) - now
    if (this.serialOf(slot) !== serial || at === NOWHERE || keyAt === NOWHERE || ttl <= 0) return undefined
    const arena = this.#arena
    return into.add(
      arena.memoryAt(keyAt),
      arena.offsetOf(keyAt),
      this.#keys.lengthOf(slot),
      arena.memoryAt(at),
      arena.offsetOf(at),
      length[slot] as number,
      ttl,
      Math.max(0, now - (since[slot] as number)),
      tags[slot] ?? NO_TAGS
    )
  }

  /** Clears in bulk: deleting a million keys one by one would stop the process for a second. */
  clear (): void {
    const { items } = this
    for (let slot = 0; slot < this.#index.slots; slot++) if (this.#index.has(slot)) this.#empty(slot, items, false)
    this.#readers.clear()
    this.#tags.clear()
    this.#onBytes(-this.#bytes)
    this.#bytes = this.#newBytes = this.#guests = 0
  }

  // ---- Home: called by this store's entries ----

  serialOf (slot: number): number {
    return this.#slots.serial[slot] ?? 0
  }

  viewOf (slot: number): Uint8Array {
    return (
      this.#slots.buffer[slot] ?? this.#arena.view(this.#slots.address[slot] ?? NOWHERE, this.#slots.length[slot] ?? 0)
    )
  }

  demandAt (slot: number): Demand {
    return new Demand(this.#slots.demandCount[slot], this.#slots.demandWhen[slot])
  }

  asked (slot: number, now: number): boolean {
    const { demandCount, demandWhen } = this.#slots
    const count = demandCount[slot] = demandAfter(demandCount[slot] as number, now - (demandWhen[slot] as number))
    demandWhen[slot] = now
    return count >= POPULAR_FROM
  }

  /** See {@link Entry.isGivenAway}. */
  #isGivenAway (slot: number): boolean {
    const { reader, buffer, address, length } = this.#slots
    return (
      reader[slot]?.isGivenAway === true || (address[slot] === NOWHERE && buffer[slot]?.byteLength !== length[slot])
    )
  }

  /**
   * Returns an Entry for a reader. From the fourth read on the store keeps it, with its decoded value, unless room is
   * short and the reads are far apart. Keeping it for the many rarely read values would leave garbage of several times
   * their size.
   */
  #read (key: string, slot: number): Entry<V> {
    const { reader, buffer, reads, tags, freshUntil, lease } = this.#slots
    const kept = reader[slot]
    if (kept !== undefined) {
      this.#readers.add(key, kept)
      return kept
    }
    const read = (reads[slot] ?? 0) + 1
    reads[slot] = read
    // the store does not warn an Entry that it has not kept before freeing its value: use it in this tick, or hold() it
    const entry = new Entry<V>(
      buffer[slot],
      tags[slot],
      freshUntil[slot],
      lease[slot],
      undefined,
      read < KEPT_FROM_READ
    )
    entry.livesIn(this, slot, this.serialOf(slot))
    if (read >= KEPT_FROM_READ) {
      put(reader, slot, entry)
      this.#readers.add(key, entry)
    }
    return entry
  }
}

/** Groups slots by the owner of their keys. It counts them first: growing arrays would take as long as all the rest. */
function slotsByOwner (
  slots: Int32Array,
  places: Uint32Array,
  ownerAt: Fates['ownerAt']
): Map<string | undefined, Int32Array> {
  const numbers = new Map<string | undefined, number>()
  const counts: number[] = []
  // no `for` loops: V8 would optimise this function in the first one, and discard that code at the second
  const numberAt = slots.map(slot => {
    const owner = ownerAt(places[slot] as number)
    let number = numbers.get(owner)
    if (number === undefined) numbers.set(owner, number = counts.push(0) - 1)
    counts[number] = counts[number] as number + 1
    return number
  })
  const lots = counts.map(count => new Int32Array(count))
  numberAt.forEach((number, i) => {
    const lot = lots[number] as Int32Array
    const left = counts[number] as number
    lot[lot.length - left] = slots[i] as number
    counts[number] = left - 1
  })
  return new Map(Array.from(numbers, ([owner, number]) => [owner, lots[number] as Int32Array]))
}

/**
 * Returns bytes that fill their buffer, copying if needed: encoders and the network hand out views, which keep larger
 * buffers alive.
 */
export function ownBytes (bytes: Uint8Array): Uint8Array {
  const own = bytes.byteLength === bytes.buffer.byteLength ? bytes : new Uint8Array(bytes)
  // before Node 24, a byte stream can detach the buffer despite this
  markAsUntransferable(own.buffer)
  return own
}

// A store keeps its entries' fields in columns of numbers outside the garbage collector's heap, so a million
// entries are not a million objects. An object on the heap costs the process several times its size,
// because the heap is collected only once it has grown to three or four times what is alive.

const FIRST_SLOTS = 64
/** Lists of {@link UseOrder}. */
const PROVEN = 0
const NEW = 1
/**
 * Two uses count as one unless more values than this fraction of the store were stored between them: rendering one page
 * asks for its values several times.
 */
const SAME_USE = 0.1

/** The fields of all entries, by slot; `T` is the object that readers get. */
export class Slots<T> {
  // columns on the heap, each only as long as needed for the slots that were given a value; see put()
  readonly tags: Array<readonly string[] | undefined> = heapColumn()
  readonly lease: Array<Lease | undefined> = heapColumn()
  /** The entry that readers share. */
  readonly reader: Array<T | undefined> = heapColumn()
  /** The bytes of values that are not in the arena. */
  readonly buffer: Array<Uint8Array | undefined> = heapColumn()
  /** Where the value lies in the arena, or {@link NOWHERE}. */
  address = new Uint32Array(FIRST_SLOTS)
  length = new Int32Array(FIRST_SLOTS)
  freshUntil = new Float64Array(FIRST_SLOTS)
  /** When the value was loaded. */
  since = new Float64Array(FIRST_SLOTS)
  /** Where the key is on the ring: its {@link hash32}. */
  place = new Uint32Array(FIRST_SLOTS)
  /** See {@link Demand}. */
  demandCount = new Float32Array(FIRST_SLOTS)
  demandWhen = new Float32Array(FIRST_SLOTS)
  cost = new Int32Array(FIRST_SLOTS)
  /** How often an entry that readers do not share yet was read; see {@link use}. */
  reads = new Uint8Array(FIRST_SLOTS)
  /** Increases each time the slot is freed, so a remembered serial shows whether its entry is gone. */
  serial = new Uint32Array(FIRST_SLOTS)
  usedAt = new Float64Array(FIRST_SLOTS)
  /**
   * Which list a slot is in, how often its key was used after the first time, and how often a proven one is still to be
   * spared.
   */
  #list = new Uint8Array(FIRST_SLOTS)
  #uses = new Uint8Array(FIRST_SLOTS)
  #chances = new Uint8Array(FIRST_SLOTS)
  static readonly #columns: ReadonlyArray<Access<Slots<unknown>>> = [
    [slots => slots.address, (slots, column) => { slots.address = column }],
    [slots => slots.length, (slots, column) => { slots.length = column }],
    [slots => slots.freshUntil, (slots, column) => { slots.freshUntil = column }],
    [slots => slots.since, (slots, column) => { slots.since = column }],
    [slots => slots.usedAt, (slots, column) => { slots.usedAt = column }],
    [slots => slots.place, (slots, column) => { slots.place = column }],
    [slots => slots.demandCount, (slots, column) => { slots.demandCount = column }],
    [slots => slots.demandWhen, (slots, column) => { slots.demandWhen = column }],
    [slots => slots.cost, (slots, column) => { slots.cost = column }],
    [slots => slots.serial, (slots, column) => { slots.serial = column }],
    [slots => slots.reads, (slots, column) => { slots.reads = column }],
    [slots => slots.#list, (slots, column) => { slots.#list = column }],
    [slots => slots.#uses, (slots, column) => { slots.#uses = column }],
    [slots => slots.#chances, (slots, column) => { slots.#chances = column }]
  ]

  readonly #widener = new Widener<Slots<unknown>>(this, Slots.#columns, FIRST_SLOTS)
  readonly #order = new UseOrder()
  readonly #time: { readonly uses: number }
  readonly #departed: Pick<Departed, 'used'> | undefined
  /** When the store last dropped an entry for room. */
  #droppedAt = 0

  /** @param departed - is told of each use; undefined for a store without a list of new entries */
  constructor (time = { uses: 0 }, departed?: Pick<Departed, 'used'>) {
    this.#time = time
    this.#departed = departed
  }

  /** Number of slots ever used: every slot is below it. */
  get count (): number {
    return this.#order.slots
  }

  /** The least recently used slot, of the new or of the proven ones. */
  oldest (isNew: boolean): number | undefined {
    return this.#order.oldestOf(isNew ? NEW : PROVEN)
  }

  /** The next more recently used slot in the same list. */
  after (slot: number): number | undefined {
    return this.#order.after(slot)
  }

  /**
   * The slots in use, the one used last first. A slot that was spared counts as used when the proven slot before it
   * was.
   */
  byUse (): Int32Array {
    const slots = new Int32Array(this.#order.size)
    let [a, b] = [this.oldest(true), this.oldest(false)]
    // this merges from the oldest on: from the other end, a spared slot with its old time would hold back all proven
    // slots behind it
    for (let i = slots.length - 1; i >= 0; i--) {
      if (b === undefined || (a !== undefined && (this.usedAt[a] as number) <= (this.usedAt[b] as number))) {
        slots[i] = a as number
        a = this.after(a as number)
      } else {
        slots[i] = b
        b = this.after(b)
      }
    }
    return slots
  }

  isNew (slot: number): boolean {
    return this.#list[slot] === NEW
  }

  /** How often the key in a slot was used after the first time, up to {@link MOST_USES}. */
  usesOf (slot: number): number {
    return this.#uses[slot] as number
  }

  /**
   * Allocates a slot, as the most recently used.
   * @param uses - see {@link usesOf}; ignored in a store without new entries
   */
  take (uses = 0): number {
    const list = this.#departed !== undefined && uses === 0 ? NEW : PROVEN
    const slot = this.#order.take(list)
    if (slot >= this.#widener.dueAt) this.#widener.reach(slot)
    this.usedAt[slot] = this.#time.uses
    this.#list[slot] = list
    this.#setUses(slot, this.#departed === undefined ? 0 : uses)
    return slot
  }

  /** Call before evicting a slot. @returns whether its uses save it: it then moves to the end of the proven list */
  spare (slot: number): boolean {
    if (this.isNew(slot)) {
      if (this.#uses[slot] === 0) return false
      this.#list[slot] = PROVEN
    } else {
      const chances = this.#chances[slot] as number
      if (chances === 0) return false
      this.#chances[slot] = chances - 1
    }
    this.#order.use(slot, PROVEN)
    return true
  }

  /** Takes away a proven entry's remaining chances. Another use restores them. */
  spareNoMore (slot: number): void {
    this.#chances[slot] = 0
  }

  #setUses (slot: number, uses: number): void {
    this.#uses[slot] = uses
    this.#chances[slot] = Math.max(0, uses - 1)
  }

  /** Empties a slot for another entry. @param isDropped - its entry goes for lack of room */
  free (slot: number, isDropped = false): void {
    if (isDropped) this.#droppedAt = this.#time.uses
    this.serial[slot] = (this.serial[slot] ?? 0) + 1
    put(this.tags, slot, undefined)
    put(this.lease, slot, undefined)
    put(this.reader, slot, undefined)
    put(this.buffer, slot, undefined)
    this.#order.leave(slot)
  }

  /** Makes a slot the one used last. */
  use (slot: number): void {
    if (this.#time.uses > (this.usedAt[slot] as number)) this.#countUse(slot)
    this.#order.use(slot, this.#list[slot])
  }

  /** Dates a use, and counts it unless it follows the last one closely. */
  #countUse (slot: number): void {
    const before = this.usedAt[slot] as number
    const now = this.usedAt[slot] = this.#time.uses
    if (this.#departed === undefined || now - before <= this.#order.size * SAME_USE) return
    this.#departed.used(this.usesOf(slot))
    this.#setUses(slot, Math.min(MOST_USES, this.usesOf(slot) + 1))
    // the store has evicted since the last use, so restart the read count: keeping this value decoded would evict
    // others and rarely save a decoding
    if (this.#droppedAt > before) this.reads[slot] = 0
  }
}

/**
 * An empty array for objects. V8 takes `[]` for an array of integers, and discards the optimised code of its readers
 * when the first object comes, as at a change of the ring.
 */
function heapColumn<A> (): Array<A | undefined> {
  const column = [undefined]
  column.pop()
  return column
}

/** Writes to a column that is empty in most stores: main normally has no leases, and many groups have no tags. */
function put<A> (column: Array<A | undefined>, slot: number, value: A | undefined): void {
  if (value === undefined && slot >= column.length) return
  while (column.length < slot) column.push(undefined)
  column[slot] = value
}

// A cache of the most read entries, in front of the key index. V8 remembers the hash of a string that it has seen
// before, so a Map finds a key of 20 letters in a fifth of the time that the index needs to hash and compare it.
//
// There are two Maps. When the newer one is full, the older one is dropped, and entries that are still read are added
// again. So nothing has to track the order of use.

/** Limit of each of the two Maps. */
const MAX_ENTRIES = 16_384

export class Readers<E extends object> {
  #newer = new Map<string, E>()
  #older = new Map<string, E>()

  get (key: string): E | undefined {
    return this.#newer.get(key) ?? (this.#older.size === 0 ? undefined : this.#older.get(key))
  }

  add (key: string, entry: E): void {
    if (this.#newer.size >= MAX_ENTRIES) {
      this.#older = this.#newer
      this.#newer = new Map()
    }
    this.#newer.set(key, entry)
  }

  /** Call when the entry leaves the store: otherwise it would hold memory that nobody counts. */
  delete (key: string): void {
    this.#newer.delete(key)
    this.#older.delete(key)
  }

  clear (): void {
    this.#newer = new Map()
    this.#older = new Map()
  }
}

// Which keys of a store have a tag. Entries without tags are not in it and cost nothing here.

export class TagIndex {
  readonly #keys = new Map<string, Set<string>>()

  /** Tags that some key has. */
  get size (): number {
    return this.#keys.size
  }

  add (key: string, tags: readonly string[]): void {
    for (const tag of tags) addTo(this.#keys, tag, key)
  }

  delete (key: string, tags: readonly string[]): void {
    for (const tag of tags) {
      const keys = this.#keys.get(tag)
      // a tag may stand twice in the list
      if (keys?.delete(key) === true && keys.size === 0) this.#keys.delete(tag)
    }
  }

  /** A snapshot, so the caller may remove the keys while it iterates. */
  keysOf (tag: string): string[] {
    return [...this.#keys.get(tag) ?? []]
  }

  clear (): void {
    this.#keys.clear()
  }
}
