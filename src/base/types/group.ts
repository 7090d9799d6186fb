// The public types of a group, and of the members that hold it. Numbers are milliseconds or bytes.

import './web-types.js'
import type { PeerId } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'

/** Milliseconds, or a string with a unit of the `ms` package: `'30s'`, `'1.5 h'`, `'2 days'`. */
export type Duration = number | string

/** Bytes, or a string with a unit: `'200MB'`, `'10 MiB'`, `'512Mi'`. */
export type Size = number | string

export type MemberState = 'alive' | 'suspect' | 'dead' | 'left'

/** One node of the cluster, as this node sees it. */
export interface Member {
  readonly peerId: PeerId
  /** Its `name` option, or else its peer id. */
  readonly name: string
  /**
   * How logs and the live page show it: its `name` option, or else its host and pid, such as `web-1[4711]`. Set on
   * every member that the cache returns; optional only for objects that an application builds itself.
   */
  readonly displayName?: string
  /** This node itself. */
  readonly self: boolean
  readonly state: MemberState
  /**
   * Its share of the ring, relative to the others'. 0 = it owns no keys: it is client-only, waits for a ring position,
   * or is handing over its values before it leaves.
   */
  readonly weight: number
  /**
   * Version of the member's record. The member raises it, for example to refute a suspicion; a record with a higher
   * number replaces one with a lower number.
   */
  readonly incarnation: number
  readonly multiaddrs: readonly Multiaddr[]
}

/** Like libp2p's AbortOptions, but `signal` may be undefined, so that callers can pass on an optional one. */
export interface SignalOptions {
  /** When it aborts, the call rejects with its reason. */
  signal?: AbortSignal | undefined
}

export interface LoadContext<V = unknown> {
  /**
   * Aborts when `loadTimeout` has passed, when the last caller on any node aborts, and when the node stops. A caller's
   * timeout does not abort it. An aborted loader counts towards `maxConcurrentLoads` until it returns or times out. If
   * a loader never reads `signal`, its result is cached even after its callers have aborted.
   */
  readonly signal: AbortSignal
  /**
   * How long this value lives, instead of the group's `ttl`; 0 = it is returned, but not cached. Call this
   * before the loader settles.
   *
   * @throws InvalidParametersError unless it is a duration of 0 or more
   */
  setTtl (this: void, ttl: Duration): void
  /**
   * Tags this value, for `removeByTag`. Replaces the tags of an earlier call.
   * A value with more than 1,024 tags is removed with any tag. Call this before the loader settles.
   *
   * @throws InvalidParametersError
   */
  setTags (this: void, tags: readonly string[]): void
  /**
   * The value that is being reloaded, and the milliseconds since it was loaded. A loader can send its ETag to the
   * source, and return the value again if nothing has changed. Reading `value` passes its tags on. Absent if the key
   * was removed, has had no value in this process, or has one that was built from a stale value.
   */
  readonly previous?: { readonly value: V, readonly age: number } | undefined
}

/** A key that was given to `loadMany`, or the number that it stands for, such as the id of a row. */
export type ManyKey = string | number | bigint

/** The second argument of `loadMany`. */
export interface ManyContext {
  /** As {@link LoadContext.signal}. Callers abort it only if they have done so for all its keys. */
  readonly signal: AbortSignal
  /** As {@link LoadContext.setTtl}, for one of the keys. A key that was not asked for is ignored. */
  setTtl (this: void, key: ManyKey | number, ttl: Duration): void
  /** As {@link LoadContext.setTags}, for one of the keys. A key that was not asked for is ignored. */
  setTags (this: void, key: ManyKey | number, tags: readonly string[]): void
}

/**
 * The result of `loadMany`: a Map by key, in which a missing key has the value undefined, or an array in the order of
 * the keys. An Error fails only its own key.
 */
export type Many<V> = ReadonlyMap<ManyKey, V | Error> | ReadonlyArray<V | Error>

/** How values become bytes. Both directions must be pure; what they throw becomes a CodecError. */
export interface Codec<V> {
  encode (value: V): Uint8Array
  /** `bytes` may be a view of a larger buffer: copy what is kept beyond the call. */
  decode (bytes: Uint8Array): V
  /**
   * Names the encoding. The name travels with each value: if a deploy changes it, a member that receives a value in
   * another format loads the value itself. Change the name whenever old code could misread what new code writes.
   */
  readonly format?: string | undefined
}

export interface HotOptions {
  /** @default as many as fit into `maxBytes` */
  maxItems?: number | undefined
  /** No copy is served for longer, whatever its value's own ttl. @default 600_000 */
  ttl?: Duration | undefined
  /**
   * Which values are copied. 'always': every value that is asked for. 'popular': only values for which other members
   * ask the owner again within about a minute, so that keys that are asked for once do not push out the others.
   *
   * @default 'always'
   */
  promote?: 'always' | 'popular' | undefined
}

/**
 * Returns the time after its ttl for which a value may still be served. Must be pure and fast, because gets
 * wait for it. If it throws, the result counts as 0.
 */
export type StaleFor<V, Time extends Duration = number> = (value: V) => Time

export interface GroupOptions<V> {
  /**
   * Produces the value of a key. Runs at the key's owner, once for the whole cluster, however many
   * callers ask for it. null and undefined are values and are cached like any other.
   *
   * A group with neither `load` nor `loadMany` holds only the values that were set; a get of any other key returns
   * undefined.
   */
  // any: with LoadContext<V>, TypeScript would not infer V from the function's return type
  // eslint-disable-next-line @typescript-eslint/no-explicit-any -- see above
  load? (key: string, context: LoadContext<any>): V | Promise<V>
  /**
   * Alternative to `load`: one call loads all keys that any members want at about the same time. If it throws, the
   * keys are tried again in smaller calls, so that a bad key fails alone.
   */
  loadMany? (keys: readonly string[], context: ManyContext): Many<V> | Promise<Many<V>>
  /**
   * Where `load` and `loadMany` run: at the key's owner, or in the first process that asks for it. Either way a key is
   * loaded once for the cluster. With 'caller', a list takes one call of `loadMany` instead of one for each owner, and
   * a miss takes a second round trip. @default 'owner'
   */
  loadAt?: 'owner' | 'caller' | undefined
  /** The most keys of one call of `loadMany`. @default 1_000 */
  maxBatch?: number | undefined
  /**
   * Gives an existing group of this name this loader and these settings, for hot reload. Its values stay, and existing
   * references to the group keep working. If these options have no loader and the group has one, that loader stays, and
   * so do settings that are not given. If the codec has another format, values are loaded again.
   *
   * @default false: a second group of one name is refused, unless it is asked for by its name alone
   */
  replace?: boolean | undefined
  /**
   * The limit of the main and the hot cache together, including keys, decoded values and bookkeeping.
   * @default 64 MiB
   */
  maxBytes?: Size | undefined
  /**
   * A value whose encoded form is larger fails with a ValueTooLargeError at the member that loads it.
   * @default 64 MiB, which is also the maximum
   */
  maxValueBytes?: Size | undefined
  /**
   * How long a value lives, unless its loader calls `setTtl`. Each value expires up to 10 % earlier, which spreads
   * the reloads. Values of one `loadMany` call with the same ttl expire together.
   *
   * @default Infinity
   */
  ttl?: Duration | undefined
  /**
   * For this long after its ttl, gets return the stale value while it is reloaded, once for the whole cluster. A
   * loader runs in the background. A closure or memoized function that may use its caller's request runs while one
   * caller in each process waits, for up to `loadTimeout`; see {@link GetOrSetOptions.context}. A function returns the
   * time for each value, and runs at the value's owner.
   *
   * @default 0
   */
  staleWhileRevalidate?: Duration | StaleFor<V, Duration> | undefined
  /**
   * For this long after its ttl, gets return the stale value if reloading it fails. A function returns the time for
   * each value.
   * @default 0
   */
  staleIfError?: Duration | StaleFor<V, Duration> | undefined
  /**
   * For this long the group remembers a failed load, also one of `getOrSet`: calls that would try again fail at once
   * with the same error. Removing the key ends that, and so does removing any tag, unless the source seems to be down.
   * @default 0
   */
  errorTtl?: Duration | undefined
  /** Copies of values that other members own; false for none. */
  hot?: false | HotOptions | undefined
  /** @default messagePack() */
  codec?: Codec<V> | undefined
  /**
   * Classes whose instances come back as instances, wherever they are in a value: `[User, Decimal, ObjectId]`. Those of
   * other classes, subclasses included, become plain data. Each caller gets its own copy, unless `clone` is false.
   * It needs the default codec. Members share values only if they list classes of the same names.
   */
  classes?: ReadonlyArray<abstract new (...args: never[]) => object> | undefined
  /**
   * What a caller may change in a returned value. 'top': each caller gets its own copy of the outer object or array;
   * nested values are shared within the process, and frozen. true: everything; each get decodes the value again, which
   * takes as long as `JSON.parse`. false: nothing.
   *
   * @default 'top' for lists of up to 10,000 values and objects of up to 100 properties, false for larger ones
   */
  clone?: boolean | 'top' | undefined
  /**
   * Loads of this group that run at a time on this node, counting a call of `loadMany` as one. Up to 16,384 more wait
   * in a queue, for at most 30 s, or for half a second while loads arrive faster than they finish. Gets beyond that
   * fail with an OverloadedError. A load also counts while it waits for another key. At the limit, the loads of this
   * group that it waits for run in its slot, one at a time.
   *
   * @default 1_000
   */
  maxConcurrentLoads?: number | undefined
  /** A load that takes longer fails with a LoadError whose cause is a TimeoutError. @default 30_000 */
  loadTimeout?: Duration | undefined
  /**
   * How long a get waits for an owner that shows no sign of life, before it also asks for the replica or has the value
   * loaded elsewhere. The first value wins. An owner that is merely loading answers pings, so it is waited for. false:
   * gets wait until the owner is declared dead. If no member has a loader, a get without a replica waits for the owner
   * by default, and ends with a miss if you set this option.
   *
   * @default 500 ms, or ten times the group's typical load time if that is more
   */
  hedge?: Duration | false | undefined
  /**
   * If the owner's load fails, the process that asked runs its own loader, as Go's groupcache does; not after a cycle
   * of loaders, or a 4xx error other than 408, 425 and 429. false: the get fails with the owner's error.
   *
   * @default true
   */
  loadLocallyOnLoadError?: boolean | undefined
  /**
   * 2: the member that would take over a key from its owner keeps a replica of the value. When a process is killed,
   * none of its values is loaded again, and nothing that was `set` is lost. Takes twice the memory; when `maxBytes` is
   * reached, replicas are evicted first.
   *
   * @default 1
   */
  copies?: 1 | 2 | undefined
  /**
   * A value gets the tags of every cached value that its loader reads, so that their removal reaches it too. A value
   * that is built from a stale one, or from a failed read, is cached for only a second. On Node.js 20 and 22, every
   * await in the process is slower while such a loader runs.
   *
   * @default true for a memoized function, false for other groups
   */
  inheritTags?: boolean | undefined
  /**
   * The share of hits, from 0 to 1, for which the value is made again and compared. If it differs,
   * and no removal reaches it within two seconds, the cache warns and emits `group:mismatch`. No answer changes.
   *
   * @default 0
   */
  verify?: number | undefined
  /**
   * Keeps the keys out of errors and the log, for example if they are session tokens. The live page and the command
   * line of every member then list them only with `showValues`. Tags are not private.
   *
   * @default false; the keys of a memoized function are always private
   */
  privateKeys?: boolean | undefined
}

export interface GetOptions extends SignalOptions {
  /** How long this caller waits. A load that has begun goes on, and its value is cached. */
  timeout?: Duration | undefined
}

export interface SetOptions extends SignalOptions {
  /**
   * How long the value lives; 0 = it is stale at once, and served only within `staleWhileRevalidate` and
   * `staleIfError`.
   * @default the group's `ttl`
   */
  ttl?: Duration | undefined
  /** For `removeByTag`. */
  tags?: readonly string[] | undefined
  /**
   * How long `set` waits. 'all': until no member answers a later get with the old value. 'owner': until the owner has
   * the new value; the broadcast follows in the background. Another process may then answer with its old copy for a
   * moment, or for up to 5 s if it is cut off. This process never does. @default 'all'
   */
  wait?: 'all' | 'owner' | undefined
}

export interface GetOrSetOptions extends GetOptions {
  /** How long the new value lives, unless `load` calls `setTtl`. @default the group's `ttl` */
  ttl?: Duration | undefined
  /** Tags of the new value, unless `load` calls `setTags`. */
  tags?: readonly string[] | undefined
  /**
   * Whether `load` uses its caller's request: its async context, its connection or its signal.
   *
   * 'none': it does not, so it runs like a loader. It sees no async context, even in `cache.write`, renews a stale
   * value in the background, and its result is cached after the caller has stopped waiting.
   *
   * 'caller': it runs in the caller's context, and only while that caller waits. A later result is discarded.
   *
   * @default as 'caller', with a warning when that discards a result or makes a caller wait. A late result is kept if
   * the caller has no async context
   */
  context?: 'caller' | 'none' | undefined
}

/**
 * The exclusive right to produce the value of a key. It lasts until it is used, its process has gone, or `loadTimeout`
 * has passed.
 */
export interface Claim<V> {
  /**
   * Stores the value, and gives it to all callers that wait for it.
   *
   * @returns false if the value is not kept: the key was removed meanwhile, the claim has ended, or it was made or
   * used inside `cache.write`
   * @throws CodecError | ValueTooLargeError
   */
  set (value: V, options?: SetOptions): Promise<boolean>
  /** Gives up the claim without a value. The next caller that waits gets the claim. */
  release (): void
}

/**
 * Options of a group that has no loader, or whose `loadMany` returns a Map. In such a group, a get of a key without a
 * value returns undefined.
 */
export type OptionsWithAbsent<V> = GroupOptions<V> & { load?: undefined } & (
    | { loadMany?: undefined }
    | {
      loadMany: (
        keys: readonly string[],
        context: ManyContext
      ) => ReadonlyMap<ManyKey, V | Error> | Promise<ReadonlyMap<ManyKey, V | Error>>
    }
  )

/**
 * One cache of the cluster, with its own loader. `Absent` is the result for a key without a value: `undefined`, or
 * `never` if every key has one.
 */
export interface Group<V, Absent = never> {
  readonly name: string
  /**
   * The value of a key: from this process's memory, else from its owner's, else loaded once for the
   * whole cluster. A value's contents are frozen, because all callers share them; see `clone`.
   *
   * ```ts
   * const users = cache.group('users', { load: async id => db.findUser(id), ttl: 60_000 })
   * const user = await users.get('42', { timeout: 200 })
   * ```
   *
   * @throws LoadError when the loader failed
   * @throws CodecError | ValueTooLargeError when the value cannot be kept
   * @throws TimeoutError | AbortError for this caller's own timeout or signal
   * @throws OverloadedError when too many calls are waiting already
   * @throws NotStartedError before `start` and after `stop`
   * @throws InvalidParametersError for a key that is not a well-formed string of up to 65,535 bytes
   */
  get (key: string, options?: GetOptions): Promise<V | Absent>
  /**
   * The values of many keys, in their order: one request to each owner. Rejects as soon as one fails,
   * as Promise.all does; the others go on. `timeout` and `signal` are for all together.
   *
   * ```ts
   * const [first, second] = await users.getMany(['1', '2'])
   * ```
   *
   * @throws what `get` throws
   */
  getMany (keys: readonly string[], options?: GetOptions): Promise<Array<V | Absent>>
  /**
   * As {@link getMany}, with an outcome for each key. A key that fails, even an invalid one, does not affect the
   * others.
   */
  getManySettled (keys: readonly string[], options?: GetOptions): Promise<Array<PromiseSettledResult<V | Absent>>>
  /** In a group without a value type, the result has the type that `load` returns. */
  // such a group takes anything. `set` is a property here, and no method, so that TypeScript compares that strictly
  getOrSet<T>(
    this: { set: (key: string, value: unknown) => unknown },
    key: string,
    load: (context: LoadContext<T>) => T | Promise<T>,
    options?: GetOrSetOptions
  ): Promise<T>
  /**
   * Returns the value of a key. If there is none, one caller in the whole cluster runs its `load`, in its own process.
   * The other callers wait for that value; if the load fails, the next caller's `load` runs. A hit costs what `get`
   * costs. Meant for groups without a loader. `load` runs in its caller's async context, so wrap transactions in
   * `cache.write`. To renew a stale value, it runs while its caller waits. `context: 'none'` changes both.
   *
   * ```ts
   * const rates = cache.group('rates', { ttl: 60_000 })
   * const rate = await rates.getOrSet('EUR', () => bank.rate('EUR'))
   * ```
   *
   * @throws LoadError when this caller's `load` failed; else what `get` throws
   */
  getOrSet (key: string, load: (context: LoadContext<V>) => V | Promise<V>, options?: GetOrSetOptions): Promise<V>
  /**
   * As {@link getOrSet}, for a value that other code produces. If the key has no value, the first caller gets a
   * {@link Claim}, and the others wait for the value that it sets.
   */
  claim (key: string, options?: GetOptions): Promise<{ readonly value: V } | Claim<V>>
  /**
   * As {@link get}, with the numbers for a `Cache-Control` header. `age`: milliseconds since the value was loaded.
   * `ttl`: milliseconds for which it stays fresh; undefined = forever.
   */
  getEntry(
    key: string,
    options?: GetOptions
  ): Promise<{ readonly value: V | Absent; readonly age: number; readonly ttl: number | undefined }>
  /**
   * Whether the cluster has a fresh value for a key. Never runs a loader, and usually does not transfer the value.
   * @throws what `get` throws
   */
  has (key: string): Promise<boolean>
  /**
   * The keys of all fresh values that their owners have in memory. A key that is stored, or gets another owner, during
   * the iteration may be missing, or appear twice.
   */
  keys (options?: { prefix?: string | undefined }): AsyncIterable<string>
  /**
   * The value if this process has it in memory, else undefined. Contacts no other member.
   * @throws CodecError when it cannot be decoded
   */
  peek (key: string): V | undefined
  /**
   * Replaces the value of a key: the owner stores the new value, and all other members drop their copies. When it
   * resolves, no member answers with an older value.
   *
   * ```ts
   * await users.set('42', user, { ttl: 60_000, tags: ['team:7'] })
   * ```
   *
   * @throws CodecError | ValueTooLargeError when the value cannot be kept
   * @throws OwnerUnreachableError when neither the owner nor its replacement could be reached in 30 s
   * @throws NotStartedError when the node stops meanwhile
   */
  set (key: string, value: V, options?: SetOptions): Promise<void>
  /** As {@link set}, for many entries. If any fails, rejects with the first failure after all have ended. */
  setMany (entries: Iterable<readonly [string, V]>, options?: SetOptions): Promise<void>
  /**
   * Removes a key everywhere: when it resolves, no member answers a later get with a value whose load
   * began before. If a member does not acknowledge, the call waits until that member's lease has ended, 5 s after its
   * last contact. If the owner does not acknowledge, the call waits until it answers or the ring has another owner.
   *
   * ```ts
   * await db.updateUser('42', changes)   // the database first
   * await users.remove('42')
   * ```
   *
   * @throws InvalidationIncompleteError when neither the owner nor its replacement could be reached in
   * 30 s. The copy here is gone in any case.
   * @throws NotStartedError when the node stops meanwhile
   */
  remove (key: string, options?: SignalOptions): Promise<void>
  /**
   * Marks a value as stale: when it resolves, no member treats the value as fresh. Within `staleWhileRevalidate`, gets
   * return it while it is reloaded, once for the whole cluster. Without that option, gets return it only if loading
   * fails within `staleIfError`. The loader receives it as `previous`.
   *
   * @throws as {@link remove}
   */
  expire (key: string, options?: SignalOptions): Promise<void>
  /** As {@link expire}, for all values with a tag. */
  expireByTag (tag: string, options?: SignalOptions): Promise<void>
  /**
   * As {@link remove}, in one broadcast for all keys. A key that is not the arguments of this memoized function is
   * refused after the other keys have been removed.
   */
  removeMany (keys: readonly string[], options?: SignalOptions): Promise<void>
  /**
   * As {@link remove}, for all values with a tag. Any member may own some, so all members take part.
   *
   * ```ts
   * const users = cache.group('users', { load: (id, { setTags }) => { setTags(['team:7']); return db.findUser(id) } })
   * await users.removeByTag('team:7')
   * ```
   *
   * @param tag - one tag or several, which are sent together. More than 100,000 clear the group instead
   */
  removeByTag (tag: string | readonly string[], options?: SignalOptions): Promise<void>
  /** As {@link remove}, for the whole group. Any member may own some of its keys, so all members take part. */
  clear (options?: SignalOptions): Promise<void>
  /**
   * Closes the group in this process, which then owns none of its keys. Pending calls, and later ones,
   * reject with NotStartedError. Another group of this name may be created then.
   */
  close (): Promise<void>
  /** The member that owns a key on this node's ring. */
  owner (key: string): Member
  /**
   * The member that would own a key if its owner left; a get asks it when the owner cannot be reached. undefined if
   * there is no such member.
   */
  successor (key: string): Member | undefined
  /**
   * Finds the owner of a key, and the members that have its value in memory. Asks all members, and runs no loader.
   * `timeout` is how long each member may take.
   *
   * @default a timeout of 1_000
   */
  locate (key: string, options?: GetOptions): Promise<Located>
  stats (): GroupStats
}

export interface Located {
  readonly owner: Member
  /** The member that a get asks when the owner cannot be reached. */
  readonly successor: Member | undefined
  /**
   * Members that have the value. 'main': as its owner; 'stale': as its owner, but stale, and served while it is
   * reloaded; 'hot': as a copy.
   */
  readonly cachedAt: Array<{ readonly member: Member, readonly where: 'main' | 'stale' | 'hot' }>
  /** Members that have the replica, which outlives the owner: see `copies`. */
  readonly replicaAt: Member[]
  /** @deprecated Use {@link replicaAt}. */
  readonly secondAt: Member[]
  /** Members that did not answer, or do not have the group. */
  readonly unknown: Member[]
}

export interface GroupStats {
  /**
   * Gets of valid keys on a started node, those of `getMany` included:
   * mainHits + hotHits + joined + the gets that asked another member or loaded.
   * A key that a batch repeats counts each time, but only once with `clone: false`.
   */
  gets: number
  /** gets answered by the main cache; stale values within `staleWhileRevalidate` included. */
  mainHits: number
  /** mainHits that were answered with a stale value within `staleWhileRevalidate`. */
  staleHits: number
  /** gets answered by the hot cache. */
  hotHits: number
  /** gets that joined a get of the same key that was already in flight on this node. */
  joined: number
  /** gets answered by another member. Gets that `joined` such a get are not counted again. */
  peerHits: number
  /**
   * gets answered by a load on this node, or instead by a previous owner's value or a stale value within
   * `staleIfError`. Excludes `joined` gets.
   */
  loaded: number
  /** gets that found no value, in a group without a loader. Excludes `joined` gets. */
  misses: number
  /** Values requested from other members, previous owners excluded. */
  peerGets: number
  /** peerGets that returned no value. */
  peerErrors: number
  /** Values that were also sought elsewhere, because a member had stalled; see {@link GroupOptions.hedge}. */
  hedgedGets: number
  /**
   * Runs of the loader on this node, for any member's gets and to reload stale values. A call of `loadMany` counts as
   * one.
   */
  loads: number
  /** loads that returned no value or, for `loadMany`, not all values. */
  loadErrors: number
  /** Hits that were compared with their source; see {@link GroupOptions.verify}. They do not count as loads. */
  verified: number
  /** Verified hits that differed from their source, and that no removal reached. */
  mismatches: number
  /** Values that came from their key's previous owner after a change of the ring, instead of from a load. */
  takenOver: number
  /** Values that other members requested from this node. */
  serverGets: number
  /** Entries evicted to stay within maxBytes or hot.maxItems. */
  evictions: number
  /** Main cache. */
  items: number
  bytes: number
  hotItems: number
  hotBytes: number
  /** Replicas of values that other members own, in a group with `copies: 2`. */
  replicaItems: number
  replicaBytes: number
  /** @deprecated Use {@link replicaItems}. */
  secondItems: number
  /** @deprecated Use {@link replicaBytes}. */
  secondBytes: number
}
