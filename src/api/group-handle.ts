// A group as its users see it: checks their arguments, and passes the work to the read path or the cluster.

import { AsyncResource } from 'node:async_hooks'
import { inspect } from 'node:util'
import { GET, GET_MANY, traced, tracedRemoval, type GetTrace } from '../base/tracing.js'
import { Batch, getOne, reportHit, type Counted, type GetReport, type WaitOptions } from '../group/gets/batch.js'
import { currentDependencies, noteRead, noteWritten } from '../group/tags/dependencies.js'
import { jittered } from '../group/loads/load-run.js'
import { limitedTags } from '../group/tags/limit.js'
import { KeyListing } from '../group/gets/list-keys.js'
import { ageOf, locate } from '../group/gets/locate.js'
import { unstoredValue, untilOwnerIsCurrent } from '../group/gets/own-writes.js'
import { MISS } from '../store/group-store.js'
import { abortReason, untilAborted } from '../util/abort-signal.js'
import { MakerCaller } from '../util/caller.js'
import { within } from '../util/clock.js'
import { detached } from '../util/strings.js'
import { contextOption, inferenceOfClosure, warnOfInference } from '../base/context-option.js'
import { show } from '../base/errors.js'
import { removalOf, type Removal } from '../base/removal.js'
import {
  checkKey, durationOption, lifetime, lifetimeOption, oneOf, optionsObject, refuseKey, signalOption,
  tagOption, tagsOption
} from '../base/validation.js'
import { finishCall } from './call.js'
import { checkCallKey, isCallKey, spellingsOf } from './memoize-key.js'
import { getUnshared } from './uncached.js'
import type { CacheGroup } from '../group/cache-group.js'
import type { Maker } from '../group/turns/offer.js'
import type { MemoizedFunction } from '../group/settings.js'
import type { Bulk } from '../invalidation/writes/bulk-sets.js'
import type { Turn } from '../rpc/turns.js'
import type {
  Claim, GetOptions, GetOrSetOptions, Group, GroupStats, LoadContext, Located, Member, SetOptions, SignalOptions
} from '../base/types/group.js'
import type { Verifier } from './verifier.js'
import type { WriteScopes } from './write-scope.js'

/** Milliseconds that `getEntry` waits for the owner to say how old a value is. */
const AGE_PATIENCE = 1_000
const SET_OPTIONS = ['ttl', 'tags', 'wait', 'signal'] as const

type MakerOf<V> = () => Maker<V> | Promise<Maker<V>>

/** What a handle needs of its node. */
interface HandleHost {
  writes: WriteScopes
  verifier: Verifier
  /** Called when the user closes the group. */
  onClose: () => void
  /** Called before the user makes a value without a loader. */
  onMake: () => void
}

export class GroupHandle<V> implements Group<V> {
  readonly #group: CacheGroup<V>
  readonly #host: HandleHost

  constructor (group: CacheGroup<V>, host: HandleHost) {
    this.#group = group
    this.#host = host
  }

  get name (): string {
    return this.#group.name
  }

  /** See integrations/internals.ts. */
  get isInWrite (): boolean {
    return this.#host.writes.position !== undefined
  }

  /** See integrations/internals.ts. */
  get isAfterWrite (): boolean {
    return this.#host.writes.position === 'after'
  }

  /** See integrations/internals.ts. */
  readonly steps = {
    get: async (key: string, counted: Counted): Promise<V> => {
      if (counted === 'get') return this.#getReported(key, undefined, { counted })
      const { reader, clock } = this.#group
      return this.peek(key) ?? await new Batch(reader, [key], 'value', { counted }).run(undefined, clock.now()) as V
    },
    claim: (key: string, options?: GetOptions) => this.#claim(key, options, { counted: 'nothing' }),
    /** Asks in this tick, so it may not see the removals of this process that are in progress. */
    has: async (key: string): Promise<boolean> => ((await ageOf(this.#group, key))?.ttl ?? 0) > 0,
    setMany: (entries: ReadonlyMap<string, V>, options: SetOptions, ttlOf: (key: string) => number | undefined) =>
      this.#setMany(entries, options, ttlOf),
    countMiss: (): void => { this.#group.times.emptyGets++ }
  }

  // ---- for memoized functions ----

  static stateOf<V> (handle: GroupHandle<V>): CacheGroup<V> {
    return handle.#group
  }

  /** @param key - a valid key @param makerOf - called at once, unless there is a fresh value in memory */
  static getOrMake<V> (
    handle: GroupHandle<V>, key: string, signal: AbortSignal | undefined, makerOf: MakerOf<V>
  ): Promise<V> {
    const wait = signal && { signal }
    if (!GET.start.hasSubscribers) return Promise.resolve(handle.#getOrMake(key, makerOf, wait))
    const trace: GetTrace = { group: handle.name, key }
    return traced(GET, async () => handle.#getOrMake(key, makerOf, wait, { trace }), trace)
  }

  static removeExactly<V> (handle: GroupHandle<V>, key: string): Promise<void> {
    return handle.#remove([{ kind: 'keys', group: handle.name, keys: [detached(key)] }])
  }

  // ---- reading ----

  get (key: string, options?: GetOptions): Promise<V> {
    return GET.start.hasSubscribers ? this.#getReported(key, options, {}) : this.#get(key, options)
  }

  /** Not async: an async function would add half the cost of a hit. */
  #get (key: string, options: GetOptions | undefined, report?: GetReport): Promise<V> {
    try {
      checkKey(key, this.#group)
      const wait = waitOptions(options)
      if (this.#group.settings.verify > 0) this.#verifyLoaded(key)
      return this.#group.isMemoized ? this.#getByKey(key, wait, report) : getOne(this.#group.reader, key, wait, report)
    } catch (err) {
      // eslint-disable-next-line @typescript-eslint/prefer-promise-reject-errors -- as an async function does
      return Promise.reject(err)
    }
  }

  /** Gets a result of a memoized function by its key. On a miss, the function runs here. */
  async #getByKey (key: string, wait?: WaitOptions, report?: GetReport): Promise<V> {
    const make: Maker<V>['make'] = (context, unshare) =>
      (this.#group.settings.memoized as MemoizedFunction<V>).runByKey(key, context, unshare)
    return this.#getOrMake(key, () => ({ make, makeInBackground: make }), wait, report)
  }

  /** Gets a key, fills in `report`, and publishes a trace if gets are traced. */
  #getReported (key: string, options: GetOptions | undefined, report: GetReport): Promise<V> {
    report.trace = { group: this.name, key }
    return traced(GET, () => this.#get(key, options, report), report.trace)
  }

  getMany (keys: readonly string[], options?: GetOptions): Promise<V[]> {
    return this.#getMany(keys, options, 'values')
  }

  getManySettled (keys: readonly string[], options?: GetOptions): Promise<Array<PromiseSettledResult<V>>> {
    return this.#getMany(keys, options, 'outcomes')
  }

  #getMany<T> (keys: readonly string[], options: GetOptions | undefined, yields: 'values' | 'outcomes'): Promise<T[]> {
    const { reader, settings, clock } = this.#group
    return traced(GET_MANY, () => {
      try {
        checkKeys(keys, this.#group)
        const wait = waitOptions(options)
        const all = [...keys]
        if (this.#group.isMemoized) {
          const gets = all.map(key => this.#get(key, options))
          return (yields === 'values' ? Promise.all(gets) : Promise.allSettled(gets)) as Promise<T[]>
        }
        // with `clone`, readers may change values, so each occurrence of a key gets its own
        const distinct = settings.clone === false ? [...new Set(all)] : all
        if (settings.verify > 0) for (const key of distinct) if (typeof key === 'string') this.#verifyLoaded(key)
        const getting = new Batch(reader, distinct, yields).run(wait, clock.now(), all.length) as Promise<T[]>
        if (distinct.length === all.length) return getting
        return getting.then(results => {
          const byKey = new Map(distinct.map((key, i) => [key, results[i]]))
          return all.map(key => byKey.get(key) as T)
        })
      } catch (err) {
        // eslint-disable-next-line @typescript-eslint/prefer-promise-reject-errors -- as an async function does
        return Promise.reject(err)
      }
    }, { group: this.name, keys })
  }

  async getEntry (key: string, options?: GetOptions): Promise<{ value: V, age: number, ttl: number | undefined }> {
    checkKey(key, this.#group)
    const group = this.#group
    const { clock } = group
    const begunAt = clock.now()
    // Ask for the age first. Otherwise:
    // 1. The get returns a stale value.
    // 2. The owner reloads it.
    // 3. The owner reports the age of the new value, so the stale one seems young.
    const before = group.mayAnswerStale ? ageOf(group, key) : undefined
    const report: GetReport = {}
    const value = await this.#getReported(key, options, report)
    const foundAt = clock.now()
    const isFresh = report.found !== 'stale'
    // the value has arrived, so wait only briefly for an owner that hangs
    const left = begunAt + durationOption('timeout', options?.timeout, Infinity, 0) - foundAt
    const asking = isFresh ? ageOf(group, key) : Promise.resolve(before)
    const patience = Math.max(0, Math.min(AGE_PATIENCE, left))
    const known = await untilAborted(options?.signal, within(clock, patience, asking, () => undefined))
    // a value of unknown age counts as stale
    const ttl = isFresh ? known?.ttl ?? 0 : 0
    return { value, age: Math.max(known?.age ?? 0, clock.now() - foundAt), ttl: ttl === Infinity ? undefined : ttl }
  }

  async has (key: string): Promise<boolean> {
    checkKey(key, this.#group)
    const group = this.#group
    group.checkOpen()
    const current = unstoredValue(group, key) === undefined ? untilOwnerIsCurrent(group, key) : undefined
    if (current !== undefined && !await current) return false
    const known = await ageOf(group, key)
    if (known !== undefined) return known.ttl > 0
    // a get also finds a value whose owner cannot be asked. But it would run a loader, even one whose announcement has
    // not arrived yet
    if (group.hasLoader || group.ring.mayLoad().length > 0) return false
    const report: GetReport = {}
    await this.#getReported(key, undefined, report)
    return report.found === 'fresh'
  }

  async * keys (options?: { prefix?: string | undefined }): AsyncGenerator<string> {
    const { prefix = '' } = optionsObject('options', options, ['prefix'])
    if (typeof prefix !== 'string') refuseKey('prefix', 'a string', prefix, this.#group)
    this.#group.checkOpen()
    yield * new KeyListing(this.#group, prefix).keys()
  }

  /** Not async, which would add two promises to each miss. */
  getOrSet (key: string, load: (context: LoadContext<V>) => V | Promise<V>, options?: GetOrSetOptions): Promise<V> {
    try {
      return Promise.resolve(this.#getOrSet(key, load, options))
    } catch (err) {
      // eslint-disable-next-line @typescript-eslint/prefer-promise-reject-errors -- as an async function does
      return Promise.reject(err)
    }
  }

  #getOrSet (
    key: string, load: (context: LoadContext<V>) => V | Promise<V>, options?: GetOrSetOptions
  ): V | Promise<V> {
    checkKey(key, this.#group)
    if (typeof load !== 'function') refuseKey('load', 'a function', load, this.#group)
    const wait = waitOptions(options, ['ttl', 'tags', 'context'])
    const context = contextOption(options?.context)
    const makerOf = (): Maker<V> => {
      const make: Maker<V>['make'] = loadContext => load(loadContext)
      this.#host.onMake()
      this.#group.noteClosure(load)
      return {
        ttl: options?.ttl === undefined ? this.#group.defaultTtl(key) : lifetime('ttl', options.ttl),
        tags: tagsOption('tags', options?.tags),
        keepsContext: context !== 'none',
        // or a database that is slower than its callers' timeout would never fill the cache
        mayFinishAlone: context === undefined,
        inference: context === undefined ? () => inferenceOfClosure('getOrSet', this.name, load) : undefined,
        source: load,
        make,
        makeInBackground: context === 'none' ? make : undefined
      }
    }
    if (context === 'none' || !this.isInWrite) return this.#getOrMake(key, makerOf, wait)
    const maker = makerOf()
    const warn = this.isAfterWrite ? () => { warnOfInference(maker.inference?.(), 'after write') } : undefined
    return getUnshared(this.#group, key, maker, maker.tags?.length === 0 ? 'untagged' : 'none', wait, warn)
  }

  /** Whether the current call is checked. That of a writer is not, because its removals come when its scope ends. */
  #isVerified (): boolean {
    return !this.isInWrite && this.#host.verifier.isDue(this.#group)
  }

  #verifyLoaded (key: string): void {
    if (this.#group.isReadThrough && this.#isVerified()) void this.#host.verifier.check(this.#group, key)
  }

  /** A hit returns no promise, so that an async caller does not have to unwrap one. */
  #getOrMake (key: string, makerOf: MakerOf<V>, wait?: WaitOptions, report?: GetReport): V | Promise<V> {
    const group = this.#group
    const isVerified = group.settings.verify > 0 && this.#isVerified()
    const begunAt = group.clock.now()
    const cached = group.reader.lookUp(key, begunAt, currentDependencies())
    const isDone = cached !== MISS && !isVerified &&
      (group.memory.hit !== 'stale' || group.gets.joinable(key, 'renew') !== undefined)
    if (isDone && report === undefined) return cached
    report ??= {}
    if (cached !== MISS) reportHit(report, group)
    if (isDone) return cached
    const verifier = isVerified && this.#host.verifier
    return finishCall(group, { key, begunAt, maker: makerOf(), cached, report, wait, verifier })
  }

  claim (key: string, options?: GetOptions): Promise<{ value: V } | Claim<V>> {
    return this.#claim(key, options)
  }

  async #claim (key: string, options?: GetOptions, report?: GetReport): Promise<{ value: V } | Claim<V>> {
    checkKey(key, this.#group)
    const wait = waitOptions(options)
    const group = this.#group
    group.checkOpen()
    this.#host.onMake()
    const now = group.clock.now()
    const isCounted = report?.counted !== 'nothing'
    const held = unstoredValue(group, key) ?? group.memory.describe(key, now, 'fresh')
    if (typeof held === 'object' && held.ttl > 0) {
      return { value: (isCounted ? group.reader.lookUp(key, now, currentDependencies()) : this.peek(key)) as V }
    }
    if (isCounted) group.counts.gets++
    let claim: Claim<V> | undefined
    const { isInWrite } = this
    const caller = new MakerCaller()
    const hold = (turn: Turn): void => { claim = this.#claimOf(key, turn, isInWrite, caller) }
    const batch = new Batch(group.reader, [key], 'value', report, { purpose: 'lock', hold })
    const value = await batch.run(wait, now) as V
    return claim ?? { value }
  }

  #claimOf (key: string, turn: Turn, isOfWrite: boolean, caller: MakerCaller): Claim<V> {
    const { encoder, clock, settings, reads } = this.#group
    let isOver = false
    /** @returns whether the claim was still open */
    const end = (): boolean => {
      const wasOpen = !isOver
      isOver = true
      clock.clearTimeout(timer)
      return wasOpen
    }
    const release = (): void => { if (end()) turn.release() }
    // another member times its turns itself
    const timer = turn.grantor === undefined ? clock.setTimeout(release, settings.loadTimeout) : undefined
    return {
      set: async (value, options = {}) => {
        checkOptions(options, SET_OPTIONS)
        const made = { bytes: encoder.encode(key, value), ...this.#valueOptions(key, options), format: encoder.format }
        noteWritten(reads, made.tags)
        // the value may have been made from uncommitted rows, or through another request's connection
        if (isOfWrite || this.isInWrite || caller.isInLateCall || new MakerCaller().isInLateCall) release()
        return end() && await untilAborted(options.signal, Promise.resolve(turn.settle(made))) !== 'no'
      },
      release
    }
  }

  peek (key: string): V | undefined {
    checkKey(key, this.#group)
    const group = this.#group
    const { memory } = group
    const now = group.clock.now()
    const unstored = unstoredValue(group, key)
    const dependencies = currentDependencies()
    if (dependencies !== undefined) {
      const held = unstored ?? memory.describe(key, now, 'servable') ?? memory.describe(key, now, 'replica')
      noteRead(group.reads, dependencies, held === 'overtaken' ? undefined : held)
    }
    if (unstored === 'overtaken') return undefined
    if (unstored !== undefined) return group.decode(key, unstored)
    const value = memory.peekDecoded(key, now)
    if (value !== MISS) return value
    const entry = memory.peek(key, now, 'servable')
    if (entry !== undefined) return group.decode(key, entry)
    // a replica counts while the owner cannot have finished a removal without this member
    const replica = memory.peek(key, now, 'replica')
    const { lease } = replica ?? {}
    const isValid = lease !== undefined && now < lease.notifiedUntil && lease.peer === group.ring.owner(key)
    return replica !== undefined && isValid ? group.decode(key, replica) : undefined
  }

  // ---- changing ----

  set (key: string, value: V, options?: SetOptions): Promise<void> {
    return this.#set(key, value, options)
  }

  /** @param bulk - see {@link Writer.set} */
  async #set (key: string, value: V, options: SetOptions = {}, bulk?: Bulk): Promise<void> {
    checkKey(key, this.#group)
    checkOptions(options, SET_OPTIONS)
    const { name: group, encoder, peers } = this.#group
    const { ttl, tags } = this.#valueOptions(key, options)
    const wait = oneOf('wait', options.wait, ['all', 'owner'], 'all')
    this.#group.checkOpen()
    this.#host.onMake()
    const newValue = { group, key: detached(key), bytes: encoder.encode(key, value), ttl, tags, format: encoder.format }
    noteWritten(this.#group.reads, tags)
    if (!peers.isEnabled) return this.#remove([removalOf(newValue)], { signal: options.signal })
    this.#host.writes.recordSet(group, newValue.key, tags)
    this.#group.reader.sendAll()
    // not awaited: this call would keep the value in memory after a later set has replaced it
    return tracedRemoval([{ group, kind: 'set', keys: [key] }], () =>
      peers.removals.set(newValue, wait, options.signal, bulk))
  }

  setMany (entries: Iterable<readonly [string, V]>, options?: SetOptions): Promise<void> {
    return this.#setMany(entries, options)
  }

  /** @param ttlOf - gives each value a ttl of its own, when its set begins */
  async #setMany (
    entries: Iterable<readonly [string, V]>, options: SetOptions = {}, ttlOf?: (key: string) => number | undefined
  ): Promise<void> {
    if (
      typeof (entries as Partial<Iterable<unknown>> | null | undefined)?.[Symbol.iterator] !== 'function' ||
      typeof entries === 'string'
    ) {
      refuseKey('entries', 'pairs of key and value, such as a Map', entries, this.#group)
    }
    // if a key occurs twice, its last value counts
    const all = new Map<string, V>()
    for (const entry of entries) {
      const isPair = Array.isArray(entry) && entry.length === 2
      if (!isPair) refuseKey('entries', 'pairs of key and value', entry, this.#group)
      checkKey(entry[0], this.#group)
      all.set(entry[0], entry[1])
    }
    const failures = new Map<string, unknown>()
    const { name: group, peers, round, clock } = this.#group
    checkOptions(options, SET_OPTIONS)
    const shared = { ...options, tags: limitedTags(group, tagsOption('tags', options.tags)) }
    const optionsOf = (key: string): SetOptions => ttlOf === undefined ? shared : { ...shared, ttl: ttlOf(key) }
    const bulk: Bulk = {
      group,
      tags: shared.tags,
      keys: new Set(all.keys()),
      calledAt: clock.now(),
      set: key =>
        this.#set(key, all.get(key) as V, optionsOf(key), bulk).catch((err: unknown) => failures.set(key, err)),
      setEarly: AsyncResource.bind((key: string) => bulk.set(key)),
      giveWay: () => round.giveWay(clock.now())
    }
    await peers.removals.setMany(bulk)
    for (const key of all.keys()) if (failures.has(key)) throw failures.get(key)
  }

  /** Takes the ttl and tags of a value that is set from the options. */
  #valueOptions (key: string, { ttl, tags }: SetOptions): { ttl: number; tags: string[] } {
    return {
      ttl: jittered(lifetimeOption('ttl', ttl, this.#group.defaultTtl(key)), this.#group.host.random()),
      tags: limitedTags(this.name, tagsOption('tags', tags))
    }
  }

  async remove (key: string, options?: SignalOptions): Promise<void> {
    await this.#remove([this.#removalOf([key])], options)
  }

  async expire (key: string, options?: SignalOptions): Promise<void> {
    await this.#remove([{ ...this.#removalOf([key]), isExpiry: true }], options)
  }

  async expireByTag (tag: string, options?: SignalOptions): Promise<void> {
    await this.#remove([{ kind: 'tag', group: this.name, tag: tagOption('tag', tag), isExpiry: true }], options)
  }

  async removeMany (keys: readonly string[], options?: SignalOptions): Promise<void> {
    checkKeys(keys, this.#group)
    for (const key of keys) checkKey(key, this.#group)
    // one misspelt key must not leave the others outdated
    const misspelt = new Set(this.#group.ring.memoized === 'arguments' ? keys.filter(key => !isCallKey(key)) : [])
    const valid = keys.filter(key => !misspelt.has(key))
    if (valid.length > 0) await this.#remove([this.#removalOf(valid)], options)
    for (const key of misspelt) checkCallKey(this.name, key)
  }

  /**
   * Checks keys that are to be removed. Those of a memoized function are easily misspelt, and nothing would be removed.
   * Until the others have announced a group that this node only names, it may turn out to be such a function.
   */
  #removalOf (keys: readonly string[]): Removal & { kind: 'keys' } {
    const { name, ring, isOnlyNamed, makesValues } = this.#group
    const areCalls = ring.memoized === 'arguments'
    for (const key of keys) {
      checkKey(key, this.#group)
      if (areCalls) checkCallKey(name, key)
    }
    const mayBeCalls = isOnlyNamed && !makesValues && ring.termsElsewhere() === undefined && ring.mayLoad().length > 0
    // the log of removals keeps the keys
    const all = (areCalls || mayBeCalls ? keys.flatMap(spellingsOf) : keys).map(detached)
    return { kind: 'keys', group: name, keys: all.length > 1 ? [...new Set(all)] : all }
  }

  async removeByTag (tag: string | readonly string[], options?: SignalOptions): Promise<void> {
    await this.#remove(this.#host.writes.removalsOf(this.name, tag), options)
  }

  async clear (options?: SignalOptions): Promise<void> {
    await this.#remove([{ kind: 'all', group: this.name }], options)
  }

  #remove (removals: readonly Removal[], options?: SignalOptions): Promise<void> {
    if (options !== undefined) checkOptions(options, ['signal'])
    const { reader, peers } = this.#group
    this.#group.checkOpen()
    reader.sendAll()
    this.#host.writes.record(removals)
    return tracedRemoval(removals, () => peers.removals.remove(removals, options?.signal))
  }

  async close (): Promise<void> {
    this.#group.end()
    this.#host.onClose()
  }

  // ---- looking ----

  owner (key: string): Member {
    checkKey(key, this.#group)
    const { peers, ring } = this.#group
    return this.#group.member(ring.owner(key) ?? peers.self)
  }

  async locate (key: string, options?: GetOptions): Promise<Located> {
    checkKey(key, this.#group)
    const { signal, timeout } = waitOptions(options) ?? {}
    this.#group.checkOpen()
    return untilAborted(signal, locate(this.#group, key, timeout))
  }

  successor (key: string): Member | undefined {
    checkKey(key, this.#group)
    const [, successor] = this.#group.ring.owners(key, 2)
    return successor === undefined ? undefined : this.#group.member(successor)
  }

  stats (): GroupStats {
    return this.#group.stats()
  }

  /** How a JSON log shows the group. */
  toJSON (): object {
    return { name: this.name, items: this.stats().items }
  }

  /** How `console.log` shows the group. */
  [inspect.custom] (): string {
    return `Group { name: ${show(this.name)}, items: ${this.stats().items} }`
  }
}

/** @throws the reason of a signal that is aborted already */
export function checkOptions<T extends SignalOptions> (options: T, known: ReadonlyArray<keyof T & string>): void {
  const signal = signalOption(optionsObject('options', options, known).signal)
  if (signal?.aborted === true) throw abortReason(signal)
}

/** Checks the options of a get, and converts its timeout to milliseconds. @param more - other options of the call */
function waitOptions (options?: GetOptions, more?: ReadonlyArray<keyof GetOrSetOptions>): WaitOptions | undefined {
  if (options === undefined) return undefined
  checkOptions<GetOrSetOptions>(options, ['signal', 'timeout', ...more ?? []])
  const { signal, timeout } = options
  return { signal, timeout: timeout === undefined ? undefined : durationOption('timeout', timeout, 0, 0) }
}

function checkKeys<V> (keys: unknown, group: CacheGroup<V>): asserts keys is readonly unknown[] {
  if (!Array.isArray(keys)) refuseKey('keys', 'an array of strings', keys, group)
}
