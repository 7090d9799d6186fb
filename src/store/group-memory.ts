// The methods of a group's memory that callers use until they have moved to GroupStore, which does all the work.

import { hash32 } from '../cluster/ring/hash-ring.js'
import { MAX_PACKED_BYTES, UNSET_TTL } from '../util/constants.js'
import { memoryOf } from './arena.js'
import { Entry } from './entry.js'
import { keyFormOf } from './entry-table.js'
import { Estate } from './estate.js'
import { GroupStore, MISS } from './group-store.js'
import { FallbackLease, MovingLease } from './lease.js'
import { RecordReader } from './records.js'
import type { Clock } from '../util/clock.js'
import type { Memory } from './arena.js'
import type { KeyList } from './ascii-keys.js'
import type { GroupStoreInit } from './group-store.js'
import type { Lease, ReplicaLease } from './lease.js'
import type { PackedBatch, Snapshot } from './snapshot.js'
import type { Content, Want } from './types.js'

export type { Content } from './types.js'

/** A value as one member sends it to another. */
export interface SentValue extends Readonly<Content> {
  readonly key: string
  readonly age: number
}

interface ValueSink {
  mayKeep: boolean
  add (from: Memory, at: number, length: number, ttl: number, tags: readonly string[], isPopular: boolean): boolean
}

interface Keep { keep: boolean, lease?: Lease | undefined, owner?: string | undefined }

export class GroupMemory<V> extends GroupStore<V> {
  readonly store: GroupStore<V> = this
  readonly #clock: Clock
  readonly #sizes = new WeakMap<ValueSink, number>()
  /** The entry that was read last, and when. */
  #read: { entry: Entry<V>, now: number } | undefined

  constructor (init: GroupStoreInit<V>) {
    super(init)
    this.#clock = init.clock
  }

  get items (): number { return this.stats().items }
  get bytes (): number { return this.stats().bytes }
  get secondItems (): number { return this.count('replica') }
  get moved (): number { return this.count('moving') }

  #entry (key: string, now: number, want: Want): Entry<V> | undefined {
    const found = this.peek(key, now, want)
    if (found === undefined) return undefined
    const entry = new Entry<V>(found.bytes, found.tags, now + found.ttl, found.lease)
    entry.asked = now => this.asked(key, now)
    return entry
  }

  #served (key: string, now: number, isOwned: boolean): Entry<V> | undefined {
    const entry = this.#entry(key, now, 'servable')
    if (entry === undefined || (entry.lease === undefined) !== isOwned) return undefined
    const read = this.#read = { entry, now }
    queueMicrotask(() => { if (this.#read === read) this.#read = undefined })
    return entry
  }

  owned (key: string, now: number): Entry<V> | undefined { return this.#entry(key, now, 'owned') }
  ownedOrStale (key: string, now: number): Entry<V> | undefined { return this.#served(key, now, true) }
  copy (key: string, now: number): Entry<V> | undefined { return this.#served(key, now, false) }
  fallback (key: string, now: number): Entry<V> | undefined { return this.#entry(key, now, 'ifError') }

  stale (key: string, now: number): Entry<V> | undefined {
    const entry = this.ownedOrStale(key, now)
    return entry?.isFresh(now) === false ? entry : undefined
  }

  forOwner (key: string, now: number): Entry<V> | undefined {
    return this.#entry(key, now, 'forOwner')
  }

  outdated (key: string, now: number): { entry: Entry<V>, since: number } | undefined {
    const entry = this.#entry(key, now, 'expired')
    return entry === undefined ? undefined : { entry, since: now - (this.describe(key, now, 'expired')?.age ?? 0) }
  }

  answer (keys: KeyList, index: number, now: number, found: ValueSink, isOwner: boolean): boolean {
    const key = keys.at(index) as string
    const want = isOwner ? 'forOwner' : 'fresh'
    const known = this.describe(key, now, want)
    if (known === undefined || known.length > MAX_PACKED_BYTES) return false
    if (known.role === 'copy' || known.role === 'fallback') return false
    const size = (this.#sizes.get(found) ?? 0) + known.length
    if (size > 46_000) return false
    this.#sizes.set(found, size)
    let isAdded = false
    this.serve(key, now, {
      answer: (_index, { bytes, ttl, tags, mayKeep, isPopular }) => {
        found.mayKeep = mayKeep || isOwner
        isAdded = found.add(memoryOf(bytes), 0, bytes.length, ttl, tags, isPopular)
      }
    }, index, '', want)
    return isAdded
  }

  second (
    key: string,
    now: number,
    { owner, isTold = false }: { owner?: string | undefined, isTold?: boolean } = {}
  ): Entry<V> | undefined {
    const found = this.#entry(key, now, 'replica')
    if (found?.lease === undefined || (owner ?? found.lease.peer) !== found.lease.peer) return undefined
    return isTold || now < found.lease.notifiedUntil ? new Entry(found.bytes, found.tags, found.freshUntil) : undefined
  }

  knownUntil (key: string, owner: string | undefined): number {
    const lease = this.describe(key, this.#clock.now(), 'replica')?.lease
    return lease !== undefined && (owner ?? lease.peer) === lease.peer ? lease.knownUntil : -Infinity
  }

  isMoved (key: string): boolean {
    const isMoving = this.roleOf(key) === 'moving'
    return isMoving && (this.hasReplica(key) || this.describe(key, this.#clock.now(), 'replica') !== undefined)
  }

  isAtRisk (key: string): boolean {
    const lease = this.describe(key, this.#clock.now(), 'replica')?.lease
    return lease instanceof MovingLease && lease.isBroken(this.#clock.now())
  }

  has (key: string): boolean {
    const role = this.roleOf(key)
    return role === 'owned' || role === 'moving' || this.hasReplica(key)
  }

  decodeEntry (key: string, entry: Entry<V>): V {
    const { ahead } = entry
    entry.ahead = undefined
    const read = this.#read
    this.#read = undefined
    const value = ahead !== undefined ? ahead.value : read?.entry === entry ? this.get(key, read.now) : MISS
    return value === MISS ? this.decode(key, entry.bytes, entry.id) : value
  }

  ageOfOwned (key: string, now: number): { age: number, ttl: number } | undefined {
    const found = this.describe(key, now, 'owned') ?? this.describe(key, now, 'expired')
    return found === undefined ? undefined : { age: found.age, ttl: found.ttl === UNSET_TTL ? Infinity : found.ttl }
  }

  find (key: string, now: number): { where: 'main' | 'stale' | 'hot', entry: Entry<V> } | undefined {
    const entry = this.#entry(key, now, 'servable')
    if (entry === undefined) return undefined
    return { where: entry.lease !== undefined ? 'hot' : entry.isFresh(now) ? 'main' : 'stale', entry }
  }

  storeOwned (key: string, content: Content, { keep }: Keep): Entry<V> {
    const entry = this.#put(key, content, keep, 'owned')
    entry.asked = now => this.asked(key, now)
    return entry
  }

  storeCopy (key: string, content: Content, { keep, lease }: Keep): Entry<V> {
    return this.#put(key, content, keep, 'copy', lease)
  }

  storeStandIn (key: string, content: Content, { keep, lease, owner = '' }: Keep): Entry<V> {
    lease ??= keep ? new FallbackLease(owner, this.#clock.now()) : undefined
    return this.#put(key, content, keep, 'fallback', lease)
  }

  #put (key: string, content: Content, keep: boolean, role: 'owned' | 'copy' | 'fallback', lease?: Lease): Entry<V> {
    const now = this.#clock.now()
    const id = keep ? this.put(key, content, now, role, lease) : 0
    const ttl = (id === 0 ? undefined : this.describe(key, now, 'fresh')?.ttl) ?? content.ttl
    const entry = new Entry<V>(content.bytes, content.tags, now + ttl, lease)
    entry.id = id
    return entry
  }

  toSend (key: string): SentValue | undefined {
    const batch = this.snapshotOf([key]).next(this.#clock.now(), 0)
    if (batch === undefined) return undefined
    const record = new RecordReader(batch.bytes)
    record.next()
    return { key, bytes: record.value, tags: record.tags, ttl: record.ttl, age: record.age }
  }

  * keys (isMoved: boolean, heir?: string): Generator<{ key: string, bytes: number }> {
    const keys = this.snapshot(this.#clock.now(), (role, _hash, owner, isSent) =>
      role === (isMoved ? 'moving' : 'owned') && !(heir !== undefined && isSent && (owner ?? heir) === heir)).keys()
    for (const key of keys) {
      const { size, bytes } = this.snapshotOf([key])
      if (size > 0 && this.isMoved(key) === isMoved) yield { key, bytes }
    }
  }

  estate (): Estate {
    const keys = Array.from(this.keys(false, ''), ({ key }) => key)
    const ids = keys.map(key => this.snapshotOf([key]))
    const batches = new Map<number, PackedBatch>()
    return new Estate({
      pack: (i, _serial, now, into) => {
        const snapshot = ids[i] as Snapshot
        const batch = snapshot.next(now, 0)
        if (batch === undefined) return undefined
        snapshot.retry(batch)
        batches.set(i, batch)
        const record = new RecordReader(batch.bytes)
        record.next()
        const { keyAt, keyForm, length, ttl, age, tags } = record
        if (keyForm % 2 === 1 || length > MAX_PACKED_BYTES || keyForm > MAX_PACKED_BYTES) return undefined
        const memory = memoryOf(batch.bytes)
        return into.add(memory, keyAt, keyForm / 2, memory, keyAt + keyForm / 2, length, ttl, age, tags)
      },
      bequeathed: i => (ids[i] as Snapshot).markSent(batches.get(i) as PackedBatch).bytes
    }, Int32Array.from(keys.keys()), new Uint32Array(keys.length))
  }

  bequeathed (key: string): number {
    const snapshot = this.snapshotOf([key])
    const batch = snapshot.next(this.#clock.now(), 0)
    return batch === undefined ? 0 : snapshot.markSent(batch).bytes
  }

  handedOver (key: string, isForLong: boolean): number {
    return !isForLong ? this.snapshotOf([key]).bytes : this.isMoved(key) ? this.bequeathed(key) : 0
  }

  left (): Array<{ key: string }> {
    return this.snapshot(this.#clock.now(), role => role === 'owned' || role === 'moving').keys().map(key => ({ key }))
  }

  countMoved (counts: Map<string, number>): void {
    for (const { key } of this.keys(true)) {
      for (const owner of this.snapshotOf([key]).split((_hash, owner) => owner).keys()) {
        counts.set(owner, (counts.get(owner) ?? 0) + 1)
      }
    }
  }

  movedTo (to: string): number[] {
    const hashes: number[] = []
    this.snapshot(this.#clock.now(), (role, hash, owner) => role === 'moving' && owner === to && hashes.push(hash) < 0)
    return hashes
  }

  get hasMoved (): boolean {
    return this.moved > 0 && this.keys(true).next().done !== true
  }

  storeSecond ({ key, bytes, tags, ttl, age }: SentValue, lease: ReplicaLease): void {
    const keyForm = keyFormOf(key)
    const head = Buffer.alloc(32)
    const tagBytes = Buffer.from(tags.length === 0 ? '' : JSON.stringify(tags))
    for (const [i, number] of [hash32(key), keyForm, bytes.length, tagBytes.length].entries()) {
      head.writeUint32LE(number, 4 * i)
    }
    head.writeDoubleLE(ttl, 16)
    head.writeDoubleLE(age, 24)
    const keyBytes = Buffer.from(key, keyForm % 2 === 0 ? 'latin1' : 'utf16le')
    this.append(Buffer.concat([head, keyBytes, bytes, tagBytes]), this.#clock.now(), lease)
  }
}
