// Entries, with what they cost in memory, and which of them go first. The main cache and the hot cache are one each.
//
// Most values that are loaded are never asked for again, and an LRU lets each of them drive out one that is. So the main cache has two lists, each in the order of use.
// What comes in is new, and new entries have a share of the room. Of these, the one goes that was not used for the longest time; but one that was used again is proven, and
// moves to the others. These go as in an LRU, but after each use an entry is spared once for each use beyond its second, up to 14 times. A key that was here lately comes back as
// a proven one, with most of the uses that it had. This is S3-FIFO (Yang and others, SOSP 2023), but with lists in the order of use, with counts that outlast their entries, and with a share
// that follows what comes back: see departed.ts.

import { markAsUntransferable } from 'node:worker_threads'
import { Widener, wider } from '../tables/columns.js'
import { KeyIndex, UseOrder } from '../tables/slots.js'
import { NOWHERE, PackedKeys } from './arena.js'
import { hash32 } from '../ring/hash-ring.js'
import { MAX_BATCH_KEYS, MAX_BATCH_UNITS } from '../constants.js'
import { Departed, MOST_USES } from './departed.js'
import { Demand, Entry } from './entry.js'
import { Estate } from './estate.js'
import type { Access } from '../tables/columns.js'
import type { Arena, Memory } from './arena.js'
import type { ValuePacker } from './estate.js'
import type { Home } from './entry.js'
import type { Fate, Lease } from './lease.js'

export interface EntryStoreInit {
  arena: Arena
  /** Says when something is used; see {@link NodeMemory.uses}. */
  time?: { readonly uses: number } | undefined
  maxItems?: number
  /** What is used only once goes early. Else what was not used for the longest time goes first. */
  hasNews?: boolean
  /** Milliseconds for which old values may still be of use. @default without end */
  usableFor?: () => number
  /** Called for each entry that was dropped to make room. */
  onEvict: (key: string, freshUntil: number) => void
}

/** Takes values out of their memory. */
export interface ValueSink {
  /** Whether this member tells the asker of removals of what is added next. */
  mayKeep: boolean
  /** @param from - where the value lies, from `at` on @returns false = it does not take this */
  add (from: Memory, at: number, length: number, ttl: number, tags: readonly string[], isPopular: boolean): boolean
}

/** What becomes of values when the ring has changed. */
export interface Fates {
  /** Of all under a lease; undefined = that depends on their places. */
  ofAll (lease: Lease | undefined): Fate | undefined
  /** Who owns the keys at a place of the ring now. */
  ownerAt (place: number): string | undefined
  /** The fate of the values under `lease` whose keys `owner` owns now. */
  of (owner: string | undefined, lease: Lease | undefined): Fate
}

/** Values of this member's own are at its heir or not, whoever that is. */
const ANY_HEIR = ''
const NO_TAGS: readonly string[] = []
/** Slots that are looked at in one go. */
const MOST_LOOKED_AT = 65_536
/** Entries among which a decoded value is looked for. */
const MOST_LOOKED_FOR = 256
/** The read from which on the entry that is handed out is kept for the next ones. */
const KEPT_FROM_READ = 4
/** An entry counts as no more: the column has 32 bits. */
const MAX_COST = 2 ** 31 - 1
/** Slots in which something too old is looked for before anything else goes. */
const LOOKED_AT_FOR_OLD = 4
/** Proven entries that are spared in a row before one goes all the same: where all are popular, one store would else walk through the cache many times. */
const MOST_SPARED = 256
/** A value that took long to load is kept as if it had been used so often. */
const DEAR_USES = 7

export class EntryStore<V> implements Home {
  readonly #arena: Arena
  readonly #maxItems: number
  readonly #onEvict: (key: string, freshUntil: number) => void
  readonly #keys: PackedKeys
  readonly #index: KeyIndex
  readonly #tags = new TagIndex()
  readonly #readers = new Readers<Entry<V>>()
  readonly #slots: Slots<Entry<V>>
  readonly #departed: Departed | undefined
  #bytes = 0
  #newBytes = 0
  /** Values that another member owns. */
  #guests = 0
  readonly #usableFor: () => number
  /** When the last one was loaded. */
  #latest = 0
  /** The slot where something too old was looked for last. */
  #lookedAt = 0
  /** By slot, the number of the entry that the heir of this member has; see {@link bequeathed}. */
  #bequeathed = new Uint32Array(0)

  constructor ({ arena, time, maxItems = Infinity, hasNews = false, usableFor = () => Infinity, onEvict }: EntryStoreInit) {
    this.#usableFor = usableFor
    this.#departed = hasNews ? new Departed() : undefined
    this.#slots = new Slots(time, this.#departed)
    this.#arena = arena
    this.#keys = new PackedKeys(arena)
    this.#index = new KeyIndex(this.#keys)
    this.#maxItems = maxItems
    this.#onEvict = onEvict
  }

  get items (): number {
    return this.#index.size
  }

  /** The sum of the costs of what is in it. */
  get bytes (): number {
    return this.#bytes
  }

  /** Bytes that new entries take beyond their share; below 0 = they have room left. */
  get newExcess (): number {
    return this.#newBytes - (this.#departed?.newShare ?? 0) * this.#bytes
  }

  /** How many of them are under a lease: another member owns them. */
  get guests (): number {
    return this.#guests
  }

  get (key: string): Entry<V> | undefined {
    const entry = this.#readers.get(key)
    if (entry !== undefined && !entry.isGivenAway) {
      this.#slots.use(entry.slot)
      return entry
    }
    const slot = this.#index.find(key)
    if (slot === undefined) return undefined
    if (this.#isGivenAway(slot)) {
      this.delete(key)
      return undefined
    }
    this.#slots.use(slot)
    return this.#read(key, slot)
  }

  /** What there is of a key, without counting as a use. The bytes are as they lie here, to be used up in this tick; see {@link ownBytes}. */
  look (key: string): { bytes: Uint8Array, tags: readonly string[], freshUntil: number, since: number } | undefined {
    const slot = this.#index.find(key)
    if (slot === undefined || this.#isGivenAway(slot)) return undefined
    const { tags, freshUntil, since } = this.#slots
    return { bytes: this.viewOf(slot), tags: tags[slot] ?? NO_TAGS, freshUntil: freshUntil[slot] as number, since: since[slot] as number }
  }

  has (key: string): boolean {
    return this.#index.find(key) !== undefined
  }

  /**
   * Answers another member with a fresh value, as a request for it, without an {@link Entry}.
   *
   * @param isOwner - that member owns the key: no lease counts
   * @returns whether there is one that `found` takes
   */
  answer (key: string, now: number, found: ValueSink, isOwner: boolean): boolean {
    const slot = this.#index.find(key)
    if (slot === undefined) return false
    const { freshUntil, address, length, tags, demandCount, demandWhen } = this.#slots
    const until = freshUntil[slot] as number
    const from = address[slot] as number
    const lease = isOwner ? undefined : this.#slots.lease[slot]
    if (now >= until || from === NOWHERE || lease?.isRunning(now) === false) return false
    found.mayKeep = lease === undefined
    const [count, when] = [demandCount[slot] as number, demandWhen[slot] as number]
    const isPopular = this.asked(slot, now)
    if (!found.add(this.#arena.memoryAt(from), this.#arena.offsetOf(from), length[slot] as number, until - now, tags[slot] ?? NO_TAGS, isPopular)) {
      // it is asked for once more, alone, and counts then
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
   * The ring has changed. All values are seen to in one go, so this is short for those that stay as they are.
   *
   * @returns the slots of guests that are this member's own now, in groups, for {@link inherit}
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
   * Makes guests this member's own, as far as they are fresh. Their bytes stay where they lie: a store may inherit gigabytes, and gets wait meanwhile.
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

  /** Takes the value out of a slot of another store, which is left to be deleted. */
  #moveIn (key: string, from: EntryStore<V>, at: number): void {
    from.#cool(at)
    this.delete(key)
    const theirs = from.#slots
    const slot = this.#takeSlot(key, theirs.since[at] as number, theirs.cost[at] as number, theirs.tags[at] ?? NO_TAGS, false)
    const slots = this.#slots
    slots.address[slot] = theirs.address[at] as number
    theirs.address[at] = NOWHERE
    slots.length[slot] = theirs.length[at] as number
    put(slots.buffer, slot, theirs.buffer[at])
    slots.freshUntil[slot] = theirs.freshUntil[at] as number
    slots.demandCount[slot] = theirs.demandCount[at] as number
    slots.demandWhen[slot] = theirs.demandWhen[at] as number
  }

  /** The entries that do not stay as they are, in lots that go one way. */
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
      return Array.from(slotsByOwner(slots, this.#slots.place, fates), ([owner, slots]) => ({ lease, fate: fates.of(owner, lease), slots })).filter(({ fate }) => fate !== stays)
    })
  }

  /** @param room - for all slots in use @returns the part of it that was filled */
  #slotsUnder (lease: Lease | undefined, room: Int32Array): Int32Array {
    const { lease: leases, count } = this.#slots
    let found = 0
    // indexOf is quick also where V8 has not optimised this, which runs seldom
    if (lease !== undefined) for (let slot = leases.indexOf(lease); slot !== -1; slot = leases.indexOf(lease, slot + 1)) room[found++] = slot
    else for (let slot = 0; slot < count; slot++) if ((slot >= leases.length || leases[slot] === undefined) && this.#index.has(slot)) room[found++] = slot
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

  /** Drops all that other members own. */
  dropGuests (): void {
    const { lease } = this.#slots
    for (let slot = 0; this.#guests > 0 && slot < lease.length; slot++) if (lease[slot] !== undefined) this.delete(this.#index.key(slot))
  }

  /** All that is here is this member's own now. */
  own (): void {
    const { lease, reader } = this.#slots
    lease.length = 0
    for (const shared of reader) if (shared !== undefined) shared.lease = undefined
    this.#guests = 0
  }

  /** Whether all that is here are guests that become this member's own, now that the ring has changed. */
  areAllInherited (fates: Fates): boolean {
    return this.#changes(fates).reduce((sum, { fate, slots }) => fate === 'own' ? sum + slots.length : sum, 0) === this.items
  }

  /** Whether a guest is here that is fresh after `now`. */
  hasFreshGuest (now: number): boolean {
    const { lease, freshUntil } = this.#slots
    return this.#guests > 0 && lease.some((lease, slot) => lease !== undefined && now < (freshUntil[slot] as number))
  }

  /** Bytes that the entry of a key takes. */
  costOf (key: string): number {
    const slot = this.#index.find(key)
    return slot === undefined ? 0 : this.#slots.cost[slot] as number
  }

  /** Adds where the keys of fresh guests are on the ring whose owner is `peer`. */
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
   * Takes an entry in, whose value was loaded at `since`. Its bytes are copied, or kept if they are the whole of their buffer and too long for the arena.
   *
   * @param key - one that is not there
   * @param isDear - it took long to load: it is kept as if it had been used often
   */
  add (key: string, entry: Entry<V>, since: number, isDear = false): void {
    const { bytes, tags, demand } = entry
    const address = this.#arena.store(bytes)
    const slot = this.#takeSlot(key, since, costOf(key, entry), tags, isDear)
    const slots = this.#slots
    if (entry.lease !== undefined) this.#guests++
    slots.address[slot] = address ?? NOWHERE
    slots.length[slot] = bytes.byteLength
    put(slots.buffer, slot, address === undefined ? ownBytes(bytes) : undefined)
    put(slots.lease, slot, entry.lease)
    slots.freshUntil[slot] = entry.freshUntil
    slots.demandCount[slot] = demand?.count ?? 0
    slots.demandWhen[slot] = demand?.when ?? 0
    entry.livesIn(this, slot, this.serialOf(slot))
    while (this.#index.size > this.#maxItems) this.evictOldest()
  }

  /** Gives a key that is not there a slot, and counts it. The caller fills in its value. */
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

  /** Counts an entry's cost anew. @returns whether it is here */
  recount (key: string, entry: Entry<V>): boolean {
    const slot = this.#index.find(key)
    if (slot === undefined || this.#slots.reader[slot] !== entry) return false
    const before = this.#slots.cost[slot] ?? 0
    const cost = this.#slots.cost[slot] = costOf(key, entry)
    this.#count(slot, cost - before)
    return true
  }

  #count (slot: number, bytes: number): void {
    this.#bytes += bytes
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

  /** @param items - that there were */
  #empty (slot: number, items: number, isDropped: boolean): void {
    const { address, reader } = this.#slots
    reader[slot]?.hold()
    if (address[slot] !== NOWHERE) this.#arena.free(address[slot] ?? NOWHERE)
    this.#departed?.add(this.#slots.place[slot] as number, this.#slots.usesOf(slot), isDropped, items)
    this.#index.delete(slot)
    this.#slots.free(slot, isDropped)
  }

  /** The value is old from now on; that of another member goes. */
  expire (key: string, now: number): void {
    const slot = this.#index.find(key)
    if (slot === undefined) return
    if (this.#slots.lease[slot] !== undefined) {
      this.delete(key)
      return
    }
    const { freshUntil } = this.#slots
    freshUntil[slot] = Math.min(freshUntil[slot] as number, now)
    // what readers share says until when it is fresh
    this.#cool(slot)
  }

  /** All values were loaded so much earlier. */
  age (ms: number): void {
    for (const slot of this.#slots.byUse()) {
      const { freshUntil, since } = this.#slots
      freshUntil[slot] = freshUntil[slot] as number - ms
      since[slot] = since[slot] as number - ms
      // what readers share says until when it is fresh
      this.#cool(slot)
    }
  }

  /** As {@link delete}; the entry stays with who asked for it. */
  take (key: string): Entry<V> | undefined {
    const entry = this.get(key)?.hold()
    this.delete(key)
    return entry
  }

  /** When the entry was last used that is to go next of the new ones, or of the others; Infinity = there is none. */
  nextUse (isNew: boolean): number {
    const slot = this.#next(isNew)
    return slot === undefined ? Infinity : this.#slots.usedAt[slot] as number
  }

  /** Drops that entry, or one that is too old for any use. */
  evictNext (isNew: boolean): void {
    if (this.#evictTooOld()) return
    const slot = this.#next(isNew)
    if (slot !== undefined) this.#evict(slot)
  }

  /** {@link nextUse} of a store without new entries. */
  get oldestUse (): number {
    return this.nextUse(false)
  }

  /** Drops the entry that is to go next. */
  evictOldest (): void {
    if (this.#evictTooOld()) return
    const isNew = this.newExcess > 0
    const slot = this.#next(isNew) ?? this.#next(!isNew)
    if (slot !== undefined) this.#evict(slot)
  }

  /** Looks at a few slots, and the next time at the next ones. Where a ttl is about as long as entries live, many would else be old when their turn comes. */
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

  /** Lets go of what readers share, where it is read now and then only: the values that would have to go for it take a load. */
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

  /** Lets go of a decoded value that was not used for long, but for that of `kept`: to make it again takes no load. @returns false = there is none among the entries that are the next to go */
  dropDecoded (kept: Entry<V>): boolean {
    // in the order in which entries go: a short list within its share may hold just those that are read all the time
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

  /** The keys as they are now. */
  keys (): string[] {
    return this.#index.keys()
  }

  /**
   * Keys that begin with `prefix`, of values that are fresh after `time`, from a slot on: as many as one looks at in a moment. What is stored meanwhile may be
   * missed, or come twice.
   *
   * @returns also the slot to go on from; 0 = there are no more
   */
  keysFrom (from: number, prefix: string, time: number): { keys: string[], next: number } {
    const keys: string[] = []
    let units = 0
    let slot = from
    for (const end = Math.min(this.#index.slots, from + MOST_LOOKED_AT); slot < end && keys.length < MAX_BATCH_KEYS && units < MAX_BATCH_UNITS; slot++) {
      if (!this.#index.has(slot) || (this.#slots.freshUntil[slot] as number) <= time) continue
      const key = this.#index.key(slot)
      if (!key.startsWith(prefix)) continue
      keys.push(key)
      units += key.length
    }
    return { keys, next: slot < this.#index.slots ? slot : 0 }
  }

  /** The largest entries, and about `sample` that stand for all. */
  survey (largest: number, sample: number): { largest: Array<{ key: string, cost: number }>, sample: Array<{ key: string, cost: number }> } {
    const { cost } = this.#slots
    const slots = this.#index.slots
    const weighed = (slot: number): { key: string, cost: number } => ({ key: this.#index.key(slot), cost: cost[slot] ?? 0 })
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

  /** What is in it now and fresh, the entry used last first; what goes meanwhile is left out. @param areGuests - false = only this member's own, true = only others' @param heir - what that member has is left out, unless another one owns it */
  * byUse (now: number, areGuests?: boolean, heir?: string): Generator<{ key: string, cost: number, freshUntil: number }> {
    const { slots, serials } = this.#freshByUse(now, areGuests, heir)
    for (let i = 0; i < slots.length; i++) {
      const slot = slots[i] as number
      if (this.serialOf(slot) === serials[i]) yield { key: this.#index.key(slot), cost: this.#slots.cost[slot] as number, freshUntil: this.#slots.freshUntil[slot] as number }
    }
  }

  /** The slots of {@link byUse}, and which entries they hold. A member that stops asks several times, and as a rule its heir has all by then: so they are put in order only if there are any. */
  #freshByUse (now: number, areGuests?: boolean, heir?: string): { slots: Int32Array, serials: Uint32Array } {
    const { freshUntil, lease, serial, count } = this.#slots
    const bequeathed = heir === undefined ? new Uint32Array(0) : this.#bequeathed
    const isWanted = new Uint8Array(count)
    let wanted = 0
    for (let slot = 0; slot < count; slot++) {
      const guest = slot < lease.length ? lease[slot] : undefined
      const isAtHeir = slot < bequeathed.length && bequeathed[slot] === (serial[slot] as number) + 1 && (guest === undefined || guest.peer === heir)
      if (isAtHeir || (freshUntil[slot] as number) <= now || areGuests === (guest === undefined) || !this.#index.has(slot)) continue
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

  // ---- for the member that is to have the place of this one ----

  /** All of this member's own that is fresh, and that it has not, to be sent many at a time. */
  estate (now: number): Estate {
    const { slots, serials } = this.#freshByUse(now, false, ANY_HEIR)
    return new Estate(this, slots, serials)
  }

  /** The heir has an entry. @returns what it takes here; 0 = the heir had it, or it is gone */
  bequeathed (slot: number, serial = this.serialOf(slot)): number {
    if (this.serialOf(slot) !== serial || this.#isBequeathed(slot)) return 0
    if (slot >= this.#bequeathed.length) this.#bequeathed = wider(this.#bequeathed, new Uint32Array(this.#index.slots))
    this.#bequeathed[slot] = serial + 1
    return this.#slots.cost[slot] as number
  }

  /** The heir has nothing any more. */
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

  /** Adds the value in a slot to others that are to be sent. @returns false = there is no room; undefined = it goes by itself, or is gone */
  pack (slot: number, serial: number, now: number, into: ValuePacker): boolean | undefined {
    const { address, length, freshUntil, since, tags } = this.#slots
    const at = address[slot] as number
    const keyAt = this.#keys.addressOf(slot)
    const ttl = (freshUntil[slot] as number) - now
    if (this.serialOf(slot) !== serial || at === NOWHERE || keyAt === NOWHERE || ttl <= 0) return undefined
    const arena = this.#arena
    return into.add(arena.memoryAt(keyAt), arena.offsetOf(keyAt), this.#keys.lengthOf(slot), arena.memoryAt(at), arena.offsetOf(at), length[slot] as number, ttl, Math.max(0, now - (since[slot] as number)), tags[slot] ?? NO_TAGS)
  }

  /** In one go: to delete a million keys one by one would stop the process for a second. */
  clear (): void {
    const { items } = this
    for (let slot = 0; slot < this.#index.slots; slot++) if (this.#index.has(slot)) this.#empty(slot, items, false)
    this.#readers.clear()
    this.#tags.clear()
    this.#bytes = this.#newBytes = this.#guests = 0
  }

  // ---- for the entries that live here ----

  serialOf (slot: number): number {
    return this.#slots.serial[slot] ?? 0
  }

  viewOf (slot: number): Uint8Array {
    return this.#slots.buffer[slot] ?? this.#arena.view(this.#slots.address[slot] ?? NOWHERE, this.#slots.length[slot] ?? 0)
  }

  demandAt (slot: number): Demand {
    return new Demand(this.#slots.demandCount[slot], this.#slots.demandWhen[slot])
  }

  asked (slot: number, now: number): boolean {
    const demand = this.demandAt(slot)
    const isPopular = demand.asked(now)
    this.#slots.demandCount[slot] = demand.count
    this.#slots.demandWhen[slot] = demand.when
    return isPopular
  }

  /** See {@link Entry.isGivenAway}. */
  #isGivenAway (slot: number): boolean {
    const { reader, buffer, address, length } = this.#slots
    return reader[slot]?.isGivenAway === true || (address[slot] === NOWHERE && buffer[slot]?.byteLength !== length[slot])
  }

  /**
   * The entry for one who reads. From the fourth read on the store keeps it, with the value that it decodes, unless room is short and the reads are far apart.
   * To keep the many values that are read now and then would leave garbage of several times their size.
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
    // one that is not kept is not told when its value goes: it is of use in this tick, unless it is held
    const entry = new Entry<V>(buffer[slot], tags[slot], freshUntil[slot], lease[slot], undefined, read < KEPT_FROM_READ)
    entry.livesIn(this, slot, this.serialOf(slot))
    if (read >= KEPT_FROM_READ) {
      put(reader, slot, entry)
      this.#readers.add(key, entry)
    }
    return entry
  }
}

/** Sorts slots by who owns their keys. They are counted first: arrays that grow would take as long as all the rest. */
function slotsByOwner (slots: Int32Array, places: Uint32Array, fates: Pick<Fates, 'ownerAt'>): Map<string | undefined, Int32Array> {
  const numbers = new Map<string | undefined, number>()
  const counts: number[] = []
  const numberAt = new Uint16Array(slots.length)
  for (let i = 0; i < slots.length; i++) {
    const owner = fates.ownerAt(places[slots[i] as number] as number)
    let number = numbers.get(owner)
    if (number === undefined) numbers.set(owner, number = counts.push(0) - 1)
    numberAt[i] = number
    counts[number] = counts[number] as number + 1
  }
  const lots = counts.map(count => new Int32Array(count))
  for (let i = slots.length - 1; i >= 0; i--) {
    const number = numberAt[i] as number
    const lot = lots[number] as Int32Array
    lot[counts[number] = counts[number] as number - 1] = slots[i] as number
  }
  return new Map(Array.from(numbers, ([owner, number]) => [owner, lots[number] as Int32Array]))
}

function costOf<V> (key: string, entry: Entry<V>): number {
  return Math.min(MAX_COST, entry.cost(key))
}

/** Bytes that keep nothing alive but themselves: encoders and the network hand out views of larger buffers. */
export function ownBytes (bytes: Uint8Array): Uint8Array {
  const own = bytes.byteLength === bytes.buffer.byteLength ? bytes : new Uint8Array(bytes)
  // before Node 24 a byte stream takes them all the same
  markAsUntransferable(own.buffer)
  return own
}

// What a store knows of its entries, in columns of numbers outside the garbage collector's heap: a million
// entries are no million objects. An object on the heap takes several times its size of the process,
// because the heap is collected only once it has grown to three or four times what is alive.

const FIRST_SLOTS = 64
/** Lists of {@link UseOrder}. */
const PROVEN = 0
const NEW = 1
/** Uses that follow each other before so many values were stored, as a part of all, are one: a page that is shown asks for its values several times. */
const SAME_USE = 0.1

/** What is kept of an entry in a slot; `T` is what readers are given. */
export class Slots<T> {
  // columns on the heap, as long as the last slot that has something there; see put()
  readonly tags: Array<readonly string[] | undefined> = []
  readonly lease: Array<Lease | undefined> = []
  /** What readers share. */
  readonly reader: Array<T | undefined> = []
  /** Of values that are not in the arena. */
  readonly buffer: Array<Uint8Array | undefined> = []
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
  /** Which entry of all that this slot has held: who remembers another number means one that is gone. */
  serial = new Uint32Array(FIRST_SLOTS)
  usedAt = new Float64Array(FIRST_SLOTS)
  /** Which list a slot is in, how often its key was used after the first time, and how often a proven one is still to be spared. */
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

  /** @param departed - is told of uses; a store without new entries has none */
  constructor (time = { uses: 0 }, departed?: Pick<Departed, 'used'>) {
    this.#time = time
    this.#departed = departed
  }

  /** How many slots there have been: each is below this. */
  get count (): number {
    return this.#order.slots
  }

  /** The slot that was not used for the longest time, of the new ones or of the others. */
  oldest (isNew: boolean): number | undefined {
    return this.#order.oldestOf(isNew ? NEW : PROVEN)
  }

  /** The slot of the same kind that was used next after another one. */
  after (slot: number): number | undefined {
    return this.#order.after(slot)
  }

  /** The slots in use, the one used last first. A slot that was spared counts as used when the proven slot before it was. */
  byUse (): Int32Array {
    const slots = new Int32Array(this.#order.size)
    let [a, b] = [this.oldest(true), this.oldest(false)]
    // this merges from the oldest on: from the other end, a spared slot with its old time would hold back all proven slots behind it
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

  /** A slot to be filled, as the one used last. @param uses - see {@link usesOf}; a store without new entries counts none */
  take (uses = 0): number {
    const list = this.#departed !== undefined && uses === 0 ? NEW : PROVEN
    const slot = this.#order.take(list)
    if (slot >= this.#widener.dueAt) this.#widener.reach(slot)
    this.usedAt[slot] = this.#time.uses
    this.#list[slot] = list
    this.#setUses(slot, this.#departed === undefined ? 0 : uses)
    return slot
  }

  /** To be called before a slot goes. @returns whether it was used again, and stays: as the last one of those that are proven */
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

  /** Lets a proven entry go when it is next, unless it is used before. */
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
    const { uses } = this.#time
    const before = this.usedAt[slot] as number
    const since = uses - before
    if (since > 0) {
      this.usedAt[slot] = uses
      if (this.#departed !== undefined && since > this.#order.size * SAME_USE) {
        this.#departed.used(this.usesOf(slot))
        this.#setUses(slot, Math.min(MOST_USES, this.usesOf(slot) + 1))
        // the store lacks room, and counts these reads anew: a decoded value would drive out others, and spare a decoding only now and then
        if (this.#droppedAt > before) this.reads[slot] = 0
      }
    }
    this.#order.use(slot, this.#list[slot])
  }
}

/** Puts something into a column that is empty for most stores: of main, nothing has a lease, and in many groups nothing has tags. */
function put<A> (column: Array<A | undefined>, slot: number, value: A | undefined): void {
  if (value === undefined && slot >= column.length) return
  while (column.length < slot) column.push(undefined)
  column[slot] = value
}

// The entries that are read most, by key, in front of the index of all: V8 knows the hash of a string that it has seen
// before, and a key of 20 letters takes it a fifth of the time that hashing and comparing them takes here.
//
// Two Maps, of which the older one is let go when the newer one is full; what is still read then comes in again. So nothing
// has to be known of the order of use.

/** Each of the two. */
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

  /** To be called when the entry goes: it may hold more than its share of memory. */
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
    for (const tag of tags) {
      const keys = this.#keys.get(tag)
      if (keys === undefined) this.#keys.set(tag, new Set([key]))
      else keys.add(key)
    }
  }

  delete (key: string, tags: readonly string[]): void {
    for (const tag of tags) {
      const keys = this.#keys.get(tag)
      // a tag may stand twice in the list
      if (keys?.delete(key) === true && keys.size === 0) this.#keys.delete(tag)
    }
  }

  /** The keys as they are now: the list stays as it is while they are removed. */
  keysOf (tag: string): string[] {
    return [...this.#keys.get(tag) ?? []]
  }

  clear (): void {
    this.#keys.clear()
  }
}
