// One member's values of one group: its own, and "guests", which other members own. Each guest is under a lease, and
// the member's own values have none: see lease.ts. All are stored, removed and reassigned in the same way. They lie in
// several stores, because some are evicted before others:
//
//   handed over   values that their new owner has received from here               evicted first
//   seconds       second copies of values that this member will own if their owner dies
//   heirlooms     values of a stopping member whose place this one will take
//   hot           copies of values that others own
//   stand-ins     loaded because the owner could not be asked, for a few seconds
//   main          this member's own, and those it owned until the ring changed     evicted last

import { MAX_STAND_INS, STAND_IN_TTL, UNSET_TTL } from '../util/constants.js'
import { Arena } from './arena.js'
import { EntryStore, ownBytes } from './entry-store.js'
import { Entry, decodedForOne, entryCost, shareable } from './entry.js'
import { StandInLease, MovedLease } from './lease.js'
import type { Clock } from '../util/clock.js'
import type { KeyList } from './ascii-keys.js'
import type { Estate } from './estate.js'
import type { Fates, ValueSink } from './entry-store.js'
import type { Codec, StaleFor } from '../api/types/group.js'
import type { Going, NodeMemory, Tenant } from './node-memory.js'
import type { Bond, Fate, Lease, NewRing } from './lease.js'

export interface GroupMemoryInit<V> extends StaleTimesInit<V> {
  clock: Clock
  /**
   * true = each reader gets its own decoded value; 'top' = its own top level of a shared value; 'light top' = as 'top',
   * but only if that copy is cheap.
   */
  clone?: Clone
  /** Applies to values that come with {@link UNSET_TTL}. @default Infinity */
  ttl?: number
  /** Main + hot. */
  maxBytes: number
  /** The limit for all groups together; absent = there is none. */
  node?: NodeMemory | undefined
  /** Values that other members own are served only from this time on, because removals do not wait before. */
  fence?: { readonly leasedFrom: number }
  /** false = no hot cache. */
  hot: false | { maxItems: number, ttl: number }
  /** 2 = this member has second copies, and has one made of each of its values. @default 1 */
  copies?: 1 | 2
  /** Called for each new value that this member keeps as its owner. */
  onOwned?: ((key: string) => void) | undefined
  /** Called for each value that is evicted from main. */
  onDropped?: ((key: string, freshUntil: number) => void) | undefined
}

export type Clone = boolean | 'top' | 'light top'

export interface Keep {
  /** false = the key was removed meanwhile: waiting callers get the entry, but it is not cached. */
  keep: boolean
}

export interface KeepUnder extends Keep {
  /** The lease under which the entry may be served. */
  lease: Lease | undefined
}

export interface KeepInPlace extends KeepUnder {
  /** The owner's peer id, used when `lease` is undefined. */
  owner?: string | undefined
}

/** Subtracted from the last use of spare values, such as second copies, so that they are evicted before all others. */
const FIRST_TO_GO = 2 ** 52
/** As in groupcache: above the limit the hot cache gives way once it is larger than this part of the main cache. */
const HOT_SHARE = 1 / 8
/**
 * A value is "dear" if its load took DEAR times the group's average over about LOADS_COMPARED loads, and more than
 * MIN_DEAR.
 */
const DEAR = 4
const LOADS_COMPARED = 1_000
/** Milliseconds. */
const MIN_DEAR = 20
/** A cache counts as full above this fraction of its limit. */
const NEARLY = 0.9

export class GroupMemory<V> implements Tenant {
  evictions = 0
  readonly #fence: { readonly leasedFrom: number }
  readonly #clock: Clock
  #maxBytes = 0
  #allBytes = 0
  #ttl = Infinity
  /** Main may have values with {@link UNSET_TTL}. */
  #hasUnset = false
  #hotTtl = 0
  #mostHot = 0
  #codec: Codec<V>
  #isCloned = false
  #ownTops: 'none' | 'light' | 'all' = 'none'
  #staleTimes: StaleTimes<V>
  /** Undefined once the group is closed. */
  #node: NodeMemory | undefined
  readonly #time: { uses: number }
  #arena: Arena
  #main!: EntryStore<V>
  /** This whole store becomes main when this member inherits: moving its values one by one would block the process. */
  #heirlooms!: EntryStore<V>
  #hot: EntryStore<V> | undefined
  /** Kept even without a hot cache: if each get of a dead owner's key loaded, its successor would be overrun. */
  #standIns!: EntryStore<V>
  #seconds!: EntryStore<V>
  #handedOver!: EntryStore<V>
  /** All the stores above, main last. */
  #stores: ReadonlyArray<EntryStore<V>> = []
  #keepsSeconds = false
  /** The fates decided at the last change of the ring, by former lease and by new owner. */
  #fates: ReadonlyMap<Lease | undefined, ReadonlyMap<string | undefined, Fate>> = new Map()
  /** Average duration of a load, in milliseconds. */
  #usual = 0
  #loads = 0
  readonly #onOwned: GroupMemoryInit<V>['onOwned']
  readonly #onDropped: GroupMemoryInit<V>['onDropped']

  constructor (init: GroupMemoryInit<V>) {
    const { clock, maxBytes, codec, node, onOwned, onDropped, fence = { leasedFrom: -Infinity } } = init
    this.#fence = fence
    this.#onOwned = onOwned
    this.#onDropped = onDropped
    this.#clock = clock
    this.#node = node
    this.#codec = codec
    this.#staleTimes = new StaleTimes(init)
    this.#arena = node?.arena ?? new Arena(maxBytes)
    this.#time = node ?? { uses: 0 }
    this.#makeStores()
    this.configure(init)
    node?.add(this)
  }

  /** See {@link Tenant.beginAnew}. */
  beginAnew (arena: Arena): void {
    this.#arena = arena
    this.#onBytes(-this.#allBytes)
    this.#fates = new Map()
    this.#makeStores()
    if (this.#hot !== undefined) this.#hot = this.#makeHot()
    this.#listStores()
  }

  #makeStores (): void {
    const shared = { arena: this.#arena, time: this.#time, onBytes: this.#onBytes }
    const own = (): EntryStore<V> => new EntryStore({
      ...shared,
      hasNews: true,
      usableFor: () => this.#staleTimes.most,
      onEvict: (key, freshUntil) => {
        this.evictions++
        this.#onDropped?.(key, freshUntil)
      }
    })
    this.#main = own()
    this.#heirlooms = own()
    this.#standIns = new EntryStore({ ...shared, maxItems: MAX_STAND_INS, onEvict: () => { this.evictions++ } })
    this.#seconds = new EntryStore({ ...shared, onEvict: () => {} })
    this.#handedOver = new EntryStore({ ...shared, onEvict: () => {} })
  }

  #makeHot (): EntryStore<V> {
    return new EntryStore({
      arena: this.#arena,
      time: this.#time,
      onBytes: this.#onBytes,
      maxItems: this.#mostHot,
      onEvict: () => {
        this.evictions++
      }
    })
  }

  /** Applies new settings. This member's own values stay; hot copies are dropped. */
  configure (init: Omit<GroupMemoryInit<V>, 'clock' | 'node' | 'onOwned' | 'onDropped'>): void {
    const { maxBytes, hot, codec, clone = false, copies = 1, ttl = Infinity } = init
    this.#ttl = ttl
    if (this.#keepsSeconds && copies === 1) this.#seconds.clear()
    this.#keepsSeconds = copies === 2
    this.#maxBytes = maxBytes
    this.#codec = codec
    this.#isCloned = clone === true
    this.#ownTops = clone === 'top' ? 'all' : clone === 'light top' ? 'light' : 'none'
    this.#staleTimes = new StaleTimes(init)
    this.#hotTtl = hot === false ? 0 : hot.ttl
    this.#hot?.clear()
    this.#mostHot = hot === false ? 0 : hot.maxItems
    this.#hot = hot === false ? undefined : this.#makeHot()
    this.#listStores()
    this.#makeRoom(0)
  }

  #listStores (): void {
    this.#stores = [
      this.#handedOver,
      this.#seconds,
      this.#heirlooms,
      ...(this.#hot === undefined ? [] : [this.#hot]),
      this.#standIns,
      this.#main
    ]
  }

  /** For tests: makes all values `ms` older. */
  age (ms: number): void {
    for (const store of this.#stores) store.age(ms)
  }

  /** Frees all values and leaves the node's memory limit. */
  close (): void {
    this.clear()
    this.#node?.delete(this)
    this.#node = undefined
  }

  get capacity (): number {
    return Math.min(this.#maxBytes, this.#node?.maxBytes ?? Infinity)
  }

  /** This group's part of the node's limit, in proportion to what it holds now, and at most its own limit. */
  get share (): number {
    return this.#node === undefined
      ? this.#maxBytes
      : Math.min(this.#maxBytes, (this.#node.maxBytes * this.allBytes) / Math.max(1, this.#node.bytes))
  }

  get isFull (): boolean {
    return (
      this.allBytes > NEARLY * this.#maxBytes ||
      (this.#node !== undefined && this.#node.bytes > NEARLY * this.#node.maxBytes)
    )
  }

  get allBytes (): number {
    return this.#allBytes
  }

  /** Keeps the sums of this group and of the node, which each stored value is compared with. */
  readonly #onBytes = (bytes: number): void => {
    this.#allBytes += bytes
    if (this.#node !== undefined) this.#node.bytes += bytes
  }

  get newExcess (): number { return this.#main.newExcess }
  get hotExcess (): number { return this.hotBytes - this.bytes * HOT_SHARE }

  nextUse (going: Going): number {
    const spare = this.#spare
    if (spare.items > 0) return Math.min(spare.nextUse(true), spare.nextUse(false)) - FIRST_TO_GO
    if (going === 'new') return this.#main.nextUse(true)
    return Math.min(
      going === 'copies' ? Infinity : this.#main.nextUse(false),
      this.#hot?.oldestUse ?? Infinity,
      this.#standIns.oldestUse
    )
  }

  evictNext (going: Going): void {
    if (this.#dropSpare()) return
    const isNew = going === 'new'
    const nextUse = this.nextUse(going)
    const store = isNew ? undefined : [this.#hot, this.#standIns].find(store => store?.oldestUse === nextUse)
    if (store === undefined) this.#main.evictNext(isNew)
    else store.evictOldest()
  }

  /** The first store with spare values: another member has them too, and maybe nobody will ask for them here. */
  get #spare (): EntryStore<V> {
    return [this.#handedOver, this.#seconds].find(({ items }) => items > 0) ?? this.#heirlooms
  }

  /** @returns whether there was anything to drop */
  #dropSpare (): boolean {
    const spare = this.#spare
    if (spare.items === 0) return false
    spare.evictOldest()
    return true
  }

  get items (): number { return this.#main.items }
  get bytes (): number { return this.#main.bytes }
  /** Copies and stand-ins. */
  get hotItems (): number { return (this.#hot?.items ?? 0) + this.#standIns.items }
  get hotBytes (): number { return (this.#hot?.bytes ?? 0) + this.#standIns.bytes }
  get secondItems (): number { return this.#seconds.items }
  get secondBytes (): number { return this.#seconds.bytes }

  // ---- reading; `now` comes from the caller, so that a get reads the clock once ----

  /** A fresh value that this member owns and may answer with. */
  owned (key: string, now: number): Entry<V> | undefined {
    const entry = this.#ownedOfAnyAge(key)
    return entry !== undefined && now < entry.freshUntil ? entry : undefined
  }

  /** {@link owned} or else {@link stale}, with one look-up. */
  ownedOrStale (key: string, now: number): Entry<V> | undefined {
    const entry = this.#ownedOfAnyAge(key)
    return entry !== undefined &&
      (now < entry.freshUntil || now < entry.freshUntil + this.#staleTimes.whileRevalidate(entry))
      ? entry
      : undefined
  }

  /**
   * Adds a fresh value that this member owns, or owned until the ring changed, to an answer for another member, without
   * creating an entry.
   * @param isOwner - the asker owns the key now
   * @returns whether there is a value and `found` accepted it
   */
  answer (keys: KeyList, index: number, now: number, found: ValueSink, isOwner: boolean): boolean {
    if (now < this.#fence.leasedFrom && !isOwner) return false
    return (
      this.#main.answer(keys, index, now, found, isOwner) ||
      this.#handedOver.answer(keys, index, now, found, isOwner) ||
      (isOwner &&
        now < (this.#seconds.leaseOf(keys.at(index) as string)?.toldUntil ?? -Infinity) &&
        this.#seconds.answer(keys, index, now, found, isOwner))
    )
  }

  /** Decodes a value that is not stored. Throws what the codec throws. */
  decodeOnce (bytes: Uint8Array): V {
    if (this.#isCloned) return this.#codec.decode(new Uint8Array(bytes))
    return this.#ownTops === 'none' ? shareable(this.#codec.decode(bytes)).value : decodedForOne(this.#codec, bytes)
  }

  /** An old value of this member's own that may be served while it is loaded anew. */
  stale (key: string, now: number): Entry<V> | undefined {
    return this.#ownedOld(key, now, entry => this.#staleTimes.whileRevalidate(entry))
  }

  /** An old value of this member's own that may be served because it could not be loaded anew. */
  fallback (key: string, now: number): Entry<V> | undefined {
    return this.#ownedOld(key, now, entry => this.#staleTimes.ifError(entry))
  }

  /** This member's own value if it is stale, however old, and its load time: for the caller that renews it. */
  outdated (key: string, now: number): { entry: Entry<V>, since: number } | undefined {
    const entry = this.#main.get(key)
    return entry === undefined || entry.lease !== undefined || entry.isFresh(now)
      ? undefined
      : { entry, since: this.#main.sinceOf(key) as number }
  }

  /**
   * A fresh guest that may be served: a hot copy, a stand-in, or a value that this member owned until the ring changed.
   */
  copy (key: string, now: number): Entry<V> | undefined {
    if (now < this.#fence.leasedFrom) return undefined
    const copy = freshIn(this.#hot, key, now) ?? freshIn(this.#standIns, key, now)
    if (copy !== undefined || this.#main.guests + this.#handedOver.items === 0) return copy
    const moved = this.#main.get(key) ?? this.#handedOver.get(key)
    return moved?.lease !== undefined && moved.isFresh(now) ? moved : undefined
  }

  /**
   * A fresh value that this member owns, or owned until the ring changed, to give to its present owner. Leases are
   * ignored.
   */
  forOwner (key: string, now: number): Entry<V> | undefined {
    const entry = this.#main.get(key) ?? this.#handedOver.get(key)
    if (entry === undefined || now < entry.freshUntil) return entry
    // this member will not renew a stale guest
    if (entry.lease !== undefined) for (const store of [this.#main, this.#handedOver]) store.delete(key)
    return undefined
  }

  /**
   * A fresh second copy, or a value that waits for its new owner, unless the owner may have removed it without telling
   * this member.
   *
   * @param owner - undefined = any owner
   * @param isTold - the other members have just reported all removals since {@link knownUntil}
   */
  second (
    key: string,
    now: number,
    { owner, isTold = false }: { owner?: string | undefined; isTold?: boolean } = {}
  ): Entry<V> | undefined {
    const store = this.#storeOfGuest(key, owner)
    const found = isTold || now < (store?.leaseOf(key)?.toldUntil ?? -Infinity) ? store?.look(key) : undefined
    return found === undefined || now >= found.freshUntil
      ? undefined
      : new Entry<V>(ownBytes(found.bytes), found.tags, found.freshUntil)
  }

  /** {@link Lease.knownUntil} of the value that {@link second} would return. −Infinity = there is none. */
  knownUntil (key: string, owner: string | undefined): number {
    return this.#storeOfGuest(key, owner)?.leaseOf(key)?.knownUntil ?? -Infinity
  }

  #storeOfGuest (key: string, owner: string | undefined): EntryStore<V> | undefined {
    if (this.#clock.now() < this.#fence.leasedFrom || this.#seconds.items + this.#main.guests === 0) return undefined
    return [this.#seconds, this.#main].find(store => {
      const lease = store.leaseOf(key)
      return lease !== undefined && (owner === undefined || lease.peer === owner)
    })
  }

  /** Whether the value of a key waits here for its new owner. */
  isMoved (key: string): boolean {
    return this.#main.guests > 0 && this.#main.leaseOf(key) !== undefined
  }

  /** Whether a value waits for its new owner, and would be dropped if its key moved again. */
  isAtRisk (key: string): boolean {
    const lease = this.#main.leaseOf(key)
    return lease instanceof MovedLease && lease.isBroken(this.#clock.now())
  }

  /** Whether this member has a value that the key's new owner may ask for, fresh or not. */
  has (key: string): boolean {
    return this.#main.has(key) || this.#handedOver.has(key) || this.hasSecond(key)
  }

  hasSecond (key: string): boolean {
    return this.#seconds.has(key)
  }

  hasCopy (key: string): boolean {
    return this.#hot?.has(key) === true
  }

  /** Decodes a received value in advance for the reader that waits for it. Throws what the codec throws. */
  readAhead (entry: Entry<V>): void {
    entry.readAhead(this.#codec, this.#isCloned ? 'copy' : this.#ownTops === 'none' ? 'shared' : 'own top')
  }

  /** Decodes an entry, and counts the decoded value's memory while it is kept. Throws what the codec throws. */
  decode (key: string, entry: Entry<V>): V {
    if (this.#isCloned) return entry.copy(this.#codec)
    return entry.ready(this.#ownTops !== 'none') ?? this.#decodeAndCount(key, entry)
  }

  #decodeAndCount (key: string, entry: Entry<V>): V {
    if (entry.isDecoded) return this.#valueOf(entry)
    const value = this.#valueOf(entry)
    if (!entry.isDecoded) return value
    const store = this.#stores.find(store => store.recount(key, entry))
    if (store !== undefined) this.#keepDecoded(store, key, entry)
    return value
  }

  #valueOf (entry: Entry<V>): V {
    return this.#ownTops === 'none'
      ? entry.value(this.#codec)
      : entry.valueWithOwnTop(this.#codec, this.#ownTops === 'all')
  }

  /** How old the value of a key is, and for how long it is fresh, where this member owns it. */
  ageOfOwned (key: string, now: number): { age: number, ttl: number } | undefined {
    const entry = this.#main.get(key)
    if (entry === undefined || entry.lease !== undefined) return undefined
    const age = Math.max(0, now - (this.#main.sinceOf(key) as number))
    return { age, ttl: entry.freshUntil === UNSET_TTL ? Infinity : entry.ttl(now) }
  }

  /** What this member has of a key: a fresh value of its own, an old one that may still be served, or a copy. */
  find (key: string, now: number): { where: 'main' | 'stale' | 'hot', entry: Entry<V> } | undefined {
    let entry = this.ownedOrStale(key, now)
    if (entry !== undefined) return { where: now < entry.freshUntil ? 'main' : 'stale', entry }
    entry = this.copy(key, now)
    return entry === undefined ? undefined : { where: 'hot', entry }
  }

  /** Surveys the main store; see {@link EntryStore.survey}. */
  survey (largest: number, sample: number): ReturnType<EntryStore<V>['survey']> {
    return this.#main.survey(largest, sample)
  }

  /** Keys that this member has values of; see {@link EntryStore.keysFrom}. */
  keysFrom (from: number, prefix: string): { keys: string[], next: number } {
    const { keys, next } = this.#main.keysFrom(from, prefix, this.#clock.now())
    return { keys: keys.filter(key => !this.isMoved(key)), next }
  }

  // ---- storing ----

  storeOwned (key: string, content: Content, { keep }: Keep): Entry<V> {
    const now = this.#clock.now()
    const freshUntil = now + this.#ttlOf(content)
    this.#hasUnset ||= freshUntil === UNSET_TTL
    // demand belongs to the key, so the new value inherits it
    const entry = new Entry<V>(content.bytes, content.tags, freshUntil, undefined, this.#main.demandOf(key))
    if (!keep) return entry
    this.remove(key)
    if (content.ttl > 0 || this.#staleTimes.longest(entry) > 0) {
      this.#store(this.#main, key, entry, now - (content.age ?? 0), this.#noteIfDear(content.took))
    }
    this.#onOwned?.(key)
    return entry
  }

  /** A copy lives as long as the hot cache keeps one, no longer than its ttl, and while its lease runs. */
  storeCopy (key: string, content: Content, { keep, lease }: KeepUnder): Entry<V> {
    return this.#storeUnder(lease, keep && lease !== undefined ? this.#hot : undefined, key, content, this.#hotTtl)
  }

  /** Stores a value that was loaded in place of its owner. @param lease - none when the owner is known to be dead */
  storeStandIn (key: string, content: Content, { keep, lease, owner = '' }: KeepInPlace): Entry<V> {
    const store = keep ? this.#standIns : undefined
    if (lease !== undefined || store === undefined) return this.#storeUnder(lease, store, key, content, STAND_IN_TTL)
    return this.#storeUnder(new StandInLease(owner, this.#clock.now()), store, key, content, Infinity)
  }

  #storeUnder (
    lease: Lease | undefined,
    store: EntryStore<V> | undefined,
    key: string,
    content: Content,
    maxTtl: number
  ): Entry<V> {
    // a value that is not stored and never expires needs no clock read
    if (store === undefined && content.ttl === Infinity) {
      return new Entry<V>(content.bytes, content.tags, Infinity, lease)
    }
    const now = this.#clock.now()
    if (store === undefined || content.ttl <= 0 || lease?.isRunning(now) === false) {
      return new Entry<V>(content.bytes, content.tags, now + content.ttl, lease)
    }
    const freshUntil = now + Math.min(maxTtl, this.#ttlOf(content))
    const entry = new Entry<V>(content.bytes, content.tags, freshUntil, lease)
    lease?.need(freshUntil)
    this.#store(store, key, entry)
    return entry
  }

  #ttlOf ({ ttl, age = 0 }: Content): number {
    return ttl === UNSET_TTL && this.#ttl !== Infinity ? this.#ttl - age : ttl
  }

  /** Gives the group's ttl to the values that were stored before this member knew it. */
  applyTtl (ttl: number): void {
    if (!this.#hasUnset || ttl >= UNSET_TTL) return
    this.#hasUnset = false
    this.#main.applyTtl(ttl)
  }

  // ---- values for other members ----

  /** A fresh value that this member owns, or owned until the ring changed, in the form for sending. */
  toSend (key: string): SentValue | undefined {
    const now = this.#clock.now()
    const found = this.#main.look(key)
    return found === undefined || now >= found.freshUntil
      ? undefined
      : { key, bytes: found.bytes, tags: found.tags, ttl: found.freshUntil - now, age: Math.max(0, now - found.since) }
  }

  /**
   * Keys of fresh values, most recently used first; `bytes` is the entry's whole cost.
   * @param isMoved - list values that wait for new owners, otherwise this member's own
   * @param heir - see {@link estate}: skips values that the heir has received and now owns
   */
  keys (isMoved: boolean, heir?: string): Generator<{ key: string, bytes: number }> {
    return this.#main.byUse(this.#clock.now(), isMoved, heir)
  }

  /** This member's own fresh values, for the heir that will take its place on the ring. */
  estate (): Estate {
    return this.#main.estate(this.#clock.now())
  }

  /** Records that the heir has the value of a key. @returns the entry's cost; 0 = the heir had it already */
  bequeathed (key: string): number {
    return this.#main.bequeathedKey(key)
  }

  /** Forgets which values the heir has. */
  disinherit (): void {
    this.#main.disinherit()
  }

  /** Keys of all fresh values in main, most recently used first. */
  * left (): Generator<{ key: string }> {
    for (const { key } of this.#main.byUse(this.#clock.now())) {
      if (this.#clock.now() < (this.#main.look(key)?.freshUntil ?? -Infinity)) yield { key }
    }
  }

  /** Number of values that wait for their new owners; some may be stale by now. */
  get moved (): number {
    return this.#main.guests
  }

  /** Adds the number of fresh values that wait for each new owner to `counts`. */
  countMoved (counts: Map<string, number>): void {
    this.#main.countGuests(this.#clock.now(), counts)
  }

  /**
   * Ring positions of the fresh values that wait here for `owner`, or that it has already taken: a member that has just
   * joined may have to drop what it has.
   */
  movedTo (owner: string): number[] {
    const places: number[] = []
    for (const store of [this.#main, this.#handedOver]) store.addPlacesOf(owner, this.#clock.now(), places)
    return places
  }

  /** Whether fresh values wait for their new owners. */
  get hasMoved (): boolean {
    return this.#main.hasFreshGuest(this.#clock.now())
  }

  /**
   * Records that a key's new owner has its value. The value stays here for members that have not heard of the change,
   * or still ask the former owner.
   * @param isForLong - this member is not stopping
   * @returns the bytes that the value took in main
   */
  handedOver (key: string, isForLong: boolean): number {
    if (!isForLong) return this.#main.costOf(key)
    if (!this.isMoved(key)) return 0
    const { bytes } = this.#main
    const since = this.#main.sinceOf(key) as number
    const entry = this.#main.take(key)
    this.#handedOver.delete(key)
    if (entry !== undefined) this.#handedOver.add(key, entry, since)
    return bytes - this.#main.bytes
  }

  /** Drops the values that their new owners have received, once nobody asks for them here. */
  dropHandedOver (): void {
    this.#handedOver.clear()
  }

  /**
   * Stores a second copy of another member's value, if it fits without evicting values that this member serves.
   * @param isHeir - this member will take the sender's place
   */
  storeSecond ({ key, bytes, tags, ttl, age }: SentValue, bond: Bond, isHeir = false): void {
    const store = isHeir ? this.#heirlooms : this.#seconds
    store.delete(key)
    if ((!this.#keepsSeconds && !isHeir) || ttl <= 0) return
    const now = this.#clock.now()
    const cost = entryCost(key, bytes.byteLength, tags)
    while (this.allBytes + cost > this.#maxBytes) {
      if (this.#seconds.items === 0) return
      this.#seconds.evictOldest()
    }
    if (this.#node?.makeRoom(cost, 0) === false) return
    this.#time.uses++
    store.addBytes(key, bytes, tags, now + ttl, bond, now - age, cost)
  }

  // ---- forgetting ----

  /** Forgets a key everywhere. */
  remove (key: string): void {
    for (const store of this.#stores) store.delete(key)
  }

  /** Marks this member's own value of a key as stale, and forgets any guest with that key. */
  expire (key: string): void {
    for (const store of this.#stores) store.expire(key, this.#clock.now())
  }

  /** Forgets every entry that has a tag. */
  removeTagged (tag: string): void {
    for (const store of this.#stores) for (const key of store.keysTagged(tag)) store.delete(key)
  }

  /** As {@link expire}, for all values that have a tag. */
  expireTagged (tag: string): void {
    for (const store of this.#stores) for (const key of store.keysTagged(tag)) store.expire(key, this.#clock.now())
  }

  clear (): void {
    for (const store of this.#stores) store.clear()
  }

  /** Removals that affect only the hot cache. */
  readonly copies = {
    remove: (key: string): void => { this.#hot?.delete(key) },
    removeTagged: (tag: string): void => { for (const key of this.#hot?.keysTagged(tag) ?? []) this.#hot?.delete(key) },
    clear: (): void => { this.#hot?.clear() }
  }

  // ---- changes of the ring ----

  /**
   * Call at every change of the ring. Each guest's lease decides its fate. Values that this member no longer owns wait
   * for their new owner.
   */
  reassign (ring: NewRing): void {
    const now = this.#clock.now()
    let hasInherited = false
    // values with the same lease and the same new owner share one fate
    const fates = new Map<Lease | undefined, Map<string | undefined, Fate>>()
    const fateOf = (owner: string | undefined, lease: Lease | undefined): Fate => {
      let ofLease = fates.get(lease)
      if (ofLease === undefined) fates.set(lease, ofLease = new Map<string | undefined, Fate>())
      let fate = ofLease.get(owner)
      if (fate === undefined) {
        fate =
          lease !== undefined
            ? lease.fate(owner, ring, now)
            : owner === ring.self
              ? 'own'
              : new MovedLease(owner, ring, now, !hasInherited)
        ofLease.set(owner, fate)
      }
      return fate
    }
    this.#fates = fates
    const byPlace: Fates = { ofAll: () => undefined, ownerAt: ring.ownerAt, of: fateOf }
    // hot copies come only from a key's owner, and only the ring makes a value this member's own: so in hot and main
    // the lease tells the former owner
    const byOwner: Fates = {
      ...byPlace,
      ofAll: lease => {
        const heir = lease instanceof MovedLease ? undefined : ring.heirs.get(lease?.peer ?? ring.self)
        return heir === undefined ? undefined : fateOf(heir, lease)
      }
    }
    // an heirloom's fate is the same for every owner but its sender, which owns nothing once it has an heir
    hasInherited = this.#inherit({
      ...byOwner,
      ofAll: lease => (ring.heirs.get(lease?.peer ?? '') === ring.self ? byOwner.ofAll(lease) : undefined)
    })
    // main comes last: what this member inherits may have yet another owner
    for (const store of this.#stores) {
      const inherited = store.reassign(
        store === this.#hot || (store === this.#main && !hasInherited) ? byOwner : byPlace
      )
      for (const slots of inherited) this.#main.inherit(store, slots, now, this.#onOwned)
      hasInherited ||= inherited.length > 0
    }
  }

  /** Makes the heirlooms the main store, if main is empty and this member now owns them all. @returns whether it did */
  #inherit (fates: Fates): boolean {
    const main = this.#heirlooms
    if (main.items === 0 || this.#main.items > 0 || !main.areAllInherited(fates)) return false
    main.own()
    this.#heirlooms = this.#main
    this.#main = main
    this.#listStores()
    return true
  }

  /**
   * Call after making contact with a new owner. The leases of its values pick up that contact, so they may be served
   * while it lasts.
   */
  inTouch (): void {
    const now = this.#clock.now()
    for (const ofLease of this.#fates.values()) {
      for (const fate of ofLease.values()) if (typeof fate === 'object') fate.isRunning(now)
    }
  }

  /**
   * Drops moved values once the ring has been stable for so long that nobody will fetch them.
   * @param isSecond - whether this member should have the second copy of a key
   */
  endTakeOver (isSecond: (key: string) => boolean): void {
    this.#handedOver.clear()
    this.#fates = new Map()
    this.#main.dropGuests()
    for (const key of this.#seconds.keys()) if (!isSecond(key)) this.#seconds.delete(key)
  }

  /** A value that is too old to serve stays stored, for the caller that renews it. */
  #ownedOfAnyAge (key: string): Entry<V> | undefined {
    const entry = this.#main.get(key)
    return entry?.lease === undefined ? entry : undefined
  }

  #ownedOld (key: string, now: number, within: (entry: Entry<V>) => number): Entry<V> | undefined {
    if (this.#staleTimes.isNone) return undefined
    const entry = this.#ownedOfAnyAge(key)
    return entry !== undefined && now >= entry.freshUntil && now < entry.freshUntil + within(entry) ? entry : undefined
  }

  /** Stores an entry, unless it alone is larger than the cache. The key's previous entry is deleted either way. */
  #store (store: EntryStore<V>, key: string, entry: Entry<V>, since = this.#clock.now(), isDear = false): void {
    store.delete(key)
    const cost = entry.cost(key)
    if (cost > this.capacity) return
    this.#time.uses++
    this.#makeRoom(cost)
    store.add(key, entry, since, isDear, cost)
  }

  /** Whether a value took so much longer to load than others do that it is worth more room. */
  #noteIfDear (took: number | undefined): boolean {
    if (took === undefined) return false
    const isDear = took > MIN_DEAR && took > DEAR * this.#usual
    this.#loads = Math.min(this.#loads + 1, LOADS_COMPARED)
    this.#usual += (took - this.#usual) / this.#loads
    return isDear
  }

  /** Makes room for a decoded value, or drops it if it would evict all other values. */
  #keepDecoded (store: EntryStore<V>, key: string, entry: Entry<V>): void {
    const room =
      store === this.#main
        ? this.capacity * (1 - HOT_SHARE)
        : Math.max(this.#maxBytes - this.bytes, this.bytes * HOT_SHARE)
    if (entry.cost(key) > room) {
      entry.dropDecoded()
      store.recount(key, entry)
    }
    this.#makeRoom(0, entry)
  }

  /**
   * @param decoded - the entry whose decoded value needs the room. Other decoded values are then dropped before
   * entries, which would have to be loaded again
   */
  #makeRoom (bytes: number, decoded?: Entry<V>): void {
    while (this.allBytes + bytes > this.#maxBytes) {
      if (this.#dropSpare()) continue
      const hot = this.#hot !== undefined && this.#hot.items > 0 ? this.#hot : this.#standIns
      if (hot.items > 0 && this.hotExcess > 0) hot.evictOldest()
      else if (decoded === undefined || !this.#main.dropDecoded(decoded)) this.#main.evictOldest()
    }
    this.#node?.makeRoom(bytes)
  }
}

function freshIn<V> (store: EntryStore<V> | undefined, key: string, now: number): Entry<V> | undefined {
  if (store === undefined || store.items === 0) return undefined
  const entry = store.get(key)
  if (entry === undefined || entry.isFresh(now)) return entry
  store.delete(key)
  return undefined
}

// What is stored under a key.

/** An encoded value, and what is known of it. */
export interface Content {
  bytes: Uint8Array
  /** Milliseconds for which it is fresh, Infinity = no end. */
  ttl: number
  tags: readonly string[]
  /** Milliseconds that it took to load; absent = it was not loaded here. */
  took?: number
  /** Milliseconds since it was loaded. @default 0 */
  age?: number
}

/** A value as one member sends it to another. Its bytes are valid in this tick only. */
export interface SentValue extends Readonly<Content> {
  readonly key: string
  /** Milliseconds since it was loaded. */
  readonly age: number
}

// How long after its ttl a value may be served. The group's options give one time for all values, or a function of the
// value.

export interface StaleTimesInit<V> {
  codec: Codec<V>
  /** Milliseconds after its ttl for which an old value may be served while it is loaded anew. */
  staleWhileRevalidate: number | StaleFor<V>
  /** Milliseconds after its ttl for which an old value may be served when it could not be loaded anew. */
  staleIfError: number | StaleFor<V>
}

export class StaleTimes<V> {
  readonly #init: StaleTimesInit<V>
  /** Stale values are never served, so no value has to be decoded to check. */
  readonly isNone: boolean
  /** The longest time that any value can get; Infinity if a function decides. */
  readonly most: number

  constructor (init: StaleTimesInit<V>) {
    this.#init = init
    this.isNone = init.staleWhileRevalidate === 0 && init.staleIfError === 0
    this.most = Math.max(
      ...[init.staleWhileRevalidate, init.staleIfError].map(option => (typeof option === 'number' ? option : Infinity))
    )
  }

  whileRevalidate (entry: Entry<V>): number {
    return this.#of(this.#init.staleWhileRevalidate, entry)
  }

  ifError (entry: Entry<V>): number {
    return this.#of(this.#init.staleIfError, entry)
  }

  longest (entry: Entry<V>): number {
    return this.isNone ? 0 : Math.max(this.whileRevalidate(entry), this.ifError(entry))
  }

  /** If the user's function throws, the stale value is not served. */
  #of (option: number | StaleFor<V>, entry: Entry<V>): number {
    if (typeof option === 'number') return option
    try {
      const ms = option(this.#init.codec.decode(entry.view))
      return ms > 0 ? ms : 0
    } catch {
      return 0
    }
  }
}
