// The public types of a group, and of the members that hold it. Numbers are milliseconds or bytes.

import './web-types.ts'
import type { PeerId } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'

/**
 * A number of milliseconds, a string with a unit of the `ms` package (`'30s'`, `'1.5h'`, `'2 days'`), or a
 * `Temporal.Duration` without months or years, whose week has 7 days. A string without a unit is refused. The durations
 * that the cache returns are always numbers of milliseconds.
 */
// Temporal.Duration is described by its shape, because a program's types may lack Temporal
export type Duration = number | string | {
  readonly years: number
  readonly months: number
  readonly weeks: number
  total (unit: 'milliseconds'): number
}

/**
 * A number of bytes, or a string with a unit: `'200MB'`, `'10 MiB'`, `'512Mi'`. `kB`, `MB`, `GB` and `TB` are powers of
 * 1,000; all other units are powers of 1,024. The sizes that the cache returns are always numbers of bytes.
 */
export type Size = number | string

/**
 * `'suspect'`: it has missed a probe, and still owns its keys. `'dead'`: it was declared dead. `'left'`: it has left
 * the cluster gracefully.
 */
export type MemberState = 'alive' | 'suspect' | 'dead' | 'left'

/** One process of the cluster, as this process sees it. */
export interface Member {
  /** Its cryptographic identity; see {@link GroupcacheOptions.privateKey}. */
  readonly peerId: PeerId
  /** Its `name` option, or else its peer id. */
  readonly name: string
  /**
   * How logs and the live page show it: its `name` option, or else its host and pid, such as `web-1[4711]`. Set on
   * every member that the cache returns; optional only for objects that an application builds itself.
   */
  readonly displayName?: string
  /** Whether it is this process. */
  readonly self: boolean
  /** Whether it is alive. */
  readonly state: MemberState
  /**
   * False if it has caching turned off, with the option `enabled`. Its `weight` is then 0. Set on every member that the
   * cache returns.
   */
  readonly enabled?: boolean
  /**
   * Its share of the keys, relative to the others'. With 0 it owns no keys: it is client-only, waits for a ring
   * position, or is handing over its values before it leaves.
   */
  readonly weight: number
  /**
   * Version of the member's record. The member raises it, for example to refute a suspicion; a record with a higher
   * number replaces one with a lower number.
   */
  readonly incarnation: number
  /** The addresses at which it can be reached. */
  readonly multiaddrs: readonly Multiaddr[]
}

/** The options of a call that can be aborted. Every removal takes them. */
export interface SignalOptions {
  /**
   * When it aborts, the call rejects with its reason. For a read, that affects no other caller. An aborted write is no
   * longer retried, so members that it has not reached may keep the outdated value.
   *
   * @default none
   * @example
   * await users.get('42', { signal: AbortSignal.timeout(200) })
   */
  signal?: AbortSignal | undefined
}

/** The second argument of `load`, and the argument of the function of `getOrSet`. */
export interface LoadContext<V = unknown> {
  /**
   * Aborts when the load is no longer wanted. That is when `loadTimeout` has passed, when the last caller in the
   * cluster aborts, and when this member stops. A caller's timeout does not abort it.
   *
   * An aborted loader counts towards `maxConcurrentLoads` until it returns or times out. If a loader never reads
   * `signal`, its result is cached even after its callers have aborted.
   *
   * @example
   * cache.group('users', { load: (id, { signal }) => db.findUser(id, { signal }) })
   */
  readonly signal: AbortSignal
  /**
   * Sets how long this value stays fresh, instead of the group's `ttl`. Call it before the loader settles. With 0, the
   * value is returned but not cached, not even for `staleWhileRevalidate`. With `Infinity`, it never expires.
   *
   * @throws InvalidParametersError unless `ttl` is a duration of 0 or more, so also for `null` and `undefined`
   * @example
   * cache.group('prices', {
   *   ttl: '1h',
   *   load: async (sku, { setTtl }) => {
   *     const price = await db.findPrice(sku)
   *     if (price === null) setTtl('5s') // the row may appear soon
   *     return price
   *   }
   * })
   */
  setTtl (this: void, ttl: Duration): void
  /**
   * Tags this value, for `removeByTag`. Call it before the loader settles. It replaces the tags of an earlier call. A
   * value with more than 1,024 tags is removed by the removal of any tag.
   *
   * @throws InvalidParametersError unless `tags` is an array of well-formed, non-empty strings
   * @example
   * cache.group('users', {
   *   load: (id, { setTags }) => {
   *     setTags([`user:${id}`])
   *     return db.findUser(id)
   *   }
   * })
   */
  setTags (this: void, tags: readonly string[]): void
  /**
   * The value that is being reloaded, and the milliseconds since it was loaded. A loader can ask the database whether
   * the value has changed, for example with an ETag, and return it again if it has not. Reading `value` passes its tags
   * on.
   *
   * It is absent if the key was removed, has had no value in this process, or has one that was built from a stale
   * value.
   *
   * @example
   * cache.group<string>('pages', {
   *   ttl: '1m',
   *   load: async (path, { previous }) => previous !== undefined && path.startsWith('/archive/')
   *     ? previous.value
   *     : render(path)
   * })
   */
  readonly previous?: { readonly value: V, readonly age: number } | undefined
}

/** A key that was given to `loadMany`, or the number that it stands for, such as the id of a row. */
export type ManyKey = string | number | bigint

/** The second argument of `loadMany`. */
export interface ManyContext {
  /**
   * As {@link LoadContext.signal}. Callers abort it only if they have done so for all its keys.
   * @example
   * cache.group('users', { loadMany: (ids, { signal }) => Promise.all(ids.map(id => db.findUser(id, { signal }))) })
   */
  readonly signal: AbortSignal
  /**
   * As {@link LoadContext.setTtl}, for one of the keys. A key that was not asked for is ignored.
   * @throws as {@link LoadContext.setTtl}
   * @example
   * cache.group('users', {
   *   loadMany: (ids, { setTtl }) => {
   *     for (const id of ids) setTtl(id, id.startsWith('guest-') ? '1m' : '1h')
   *     return Promise.all(ids.map(id => db.findUser(id)))
   *   }
   * })
   */
  setTtl (this: void, key: ManyKey | number, ttl: Duration): void
  /**
   * As {@link LoadContext.setTags}, for one of the keys. A key that was not asked for is ignored.
   * @throws as {@link LoadContext.setTags}
   * @example
   * cache.group('users', {
   *   loadMany: (ids, { setTags }) => {
   *     for (const id of ids) setTags(id, [`user:${id}`])
   *     return Promise.all(ids.map(id => db.findUser(id)))
   *   }
   * })
   */
  setTags (this: void, key: ManyKey | number, tags: readonly string[]): void
}

/**
 * The result of `loadMany`: a Map by key, in which a missing key has the value undefined, or an array in the order of
 * the keys. An Error fails only its own key.
 */
export type Many<V> = ReadonlyMap<ManyKey, V | Error> | ReadonlyArray<V | Error>

/** How values become bytes. Both directions must be pure; what they throw becomes a CodecError. */
export interface Codec<V> {
  /** Returns the bytes of a value. */
  encode (value: V): Uint8Array
  /** Returns the value of some bytes. They may be a view of a larger buffer: copy what is kept beyond the call. */
  decode (bytes: Uint8Array): V
  /**
   * Names the encoding. The name travels with each value: if a deploy changes it, a member that receives a value in
   * another format loads the value itself. Change the name whenever old code could misread what new code writes.
   */
  readonly format?: string | undefined
}

/** Limits the local copies that a process keeps of the values that other members own. */
export interface HotOptions {
  /**
   * The most local copies that the group keeps in this process, from 1 to 16,777,216.
   * @default as many as fit into `maxBytes`
   * @example
   * cache.group('pages', { load: render, hot: { maxItems: 100 } })
   */
  maxItems?: number | undefined
  /**
   * The longest time for which a local copy is served, whatever its value's own ttl. The next get then asks the owner
   * again. It must be at least 1 ms, and cannot be `Infinity`.
   *
   * @default '10m'
   * @example
   * cache.group('users', { load, hot: { ttl: '1m' } })
   */
  ttl?: Duration | undefined
  /**
   * Which values are copied.
   *
   * - `'always'`: every value that is asked for.
   * - `'popular'`: only values for which other members ask the owner again within about a minute, so that keys that are
   *   asked for once do not push out the others.
   *
   * @default 'always'
   * @example
   * cache.group('users', { load, hot: { promote: 'popular' } })
   */
  promote?: 'always' | 'popular' | undefined
}

/**
 * Returns the time after its ttl for which a value may still be served. Must be pure and fast, because gets
 * wait for it. If it throws, the result counts as 0.
 */
export type StaleFor<V, Time extends Duration = number> = (value: V) => Time

/** The second argument of {@link Groupcache.group}. */
export interface GroupOptions<V> {
  /**
   * The loader, which produces the value of a key. It runs at the key's owner, once for the whole cluster, however many
   * callers ask for the key. `null` and `undefined` are cached like any other value, but the codec `json()` accepts
   * only `null`.
   *
   * A group with neither `load` nor `loadMany` holds only the values that were set; a get of any other key returns
   * `undefined`.
   *
   * @default none
   * @see docs/loaders.md
   * @example
   * const users = cache.group('users', { load: (id, { signal }) => db.findUser(id, { signal }) })
   */
  // any: with LoadContext<V>, TypeScript would not infer V from the function's return type
  // eslint-disable-next-line @typescript-eslint/no-explicit-any -- see above
  load? (key: string, context: LoadContext<any>): V | Promise<V>
  /**
   * A loader for many keys, instead of `load`. One call loads all keys that any members want from this owner at about
   * the same time. If it throws, the keys are tried again in smaller calls, so that a bad key fails alone.
   *
   * @default none
   * @see docs/loaders.md#loadmany
   * @example
   * const products = cache.group('products', {
   *   loadMany: async ids => {
   *     const rows = await sql`select * from products where id = any(${ids})`
   *     return new Map(rows.map(row => [row.id, row]))
   *   }
   * })
   */
  loadMany? (keys: readonly string[], context: ManyContext): Many<V> | Promise<Many<V>>
  /**
   * Where `load` and `loadMany` run: at the key's owner, or in the first process that asks for the key. Either way, a
   * key is loaded once for the cluster. With `'caller'`, a list takes one call of `loadMany` instead of one for each
   * owner, and a miss takes a second round trip.
   *
   * @default 'owner'
   * @see docs/loaders.md#loadmany
   * @example
   * cache.group('users', { loadMany: ids => Promise.all(ids.map(load)), loadAt: 'caller' })
   */
  loadAt?: 'owner' | 'caller' | undefined
  /**
   * The most keys in one call of `loadMany`.
   * @default 1_000
   * @example
   * cache.group('users', { loadMany: ids => Promise.all(ids.map(load)), maxBatch: 100 })
   */
  maxBatch?: number | undefined
  /**
   * Redefines an existing group of this name, for hot reload. The group gets this loader and these settings. Its values
   * stay, and existing references to it keep working. If these options have no loader and the group has one, that
   * loader stays, and so do the settings that are not given. If the codec has another format, values are loaded again.
   *
   * @default false: a second definition throws a DuplicateGroupError
   * @see docs/loaders.md#hot-reload
   * @example
   * cache.group('users', { load, replace: process.env.NODE_ENV === 'development' })
   */
  replace?: boolean | undefined
  /**
   * The memory limit of this group in each process, at least 1,024 bytes. It covers the process's own values, local
   * copies and replicas, with their keys, decoded forms and bookkeeping. {@link GroupcacheOptions.maxBytes} limits all
   * groups together.
   *
   * @default 64 MiB
   * @see docs/memory.md
   * @example
   * cache.group('users', { load, maxBytes: '200MB' })
   */
  maxBytes?: Size | undefined
  /**
   * The largest size of an encoded value. A larger one fails with a ValueTooLargeError. An object that occurs twice in
   * a value counts twice. A value that only exceeds `maxBytes` is returned, but not cached.
   *
   * @default 64 MiB, which is also the maximum
   * @example
   * cache.group('pages', { load: render, maxValueBytes: '1MB' })
   */
  maxValueBytes?: Size | undefined
  /**
   * How long a value stays fresh. A loader can override it for one value with `setTtl`. Each value expires up to 10 %
   * earlier, which spreads the reloads; only a ttl that is passed to `set` or `touch` is exact. Values of one
   * `loadMany` call with the same ttl expire together.
   *
   * - `Infinity`: values never expire. They stay until a write or an eviction.
   * - `0`: values expire at once; it never means "no expiry". Each get loads again, but concurrent gets still share one
   *   load. `staleWhileRevalidate` and `staleIfError` can still serve such values, except those of `getOrSet`, which
   *   are not stored.
   * - `null` or a negative number: `cache.group` throws an InvalidParametersError.
   *
   * @default an hour in a group with a loader, and for the values of `getOrSet`. Other values never expire
   * @see docs/freshness.md
   * @example
   * cache.group('users', { load, ttl: '5m' })
   */
  ttl?: Duration | undefined
  /**
   * For this long after its ttl, gets return the stale value while it is reloaded. The reload runs once for the whole
   * cluster. Who waits for it depends on what makes the value:
   *
   * - A loader runs in the background, and nobody waits.
   * - The function of `getOrSet`, and a memoized function that may use its caller's connection or async context, run
   *   while one caller in each process waits, for up to `loadTimeout`. The other callers get the stale value. With
   *   {@link GetOrSetOptions.context} set to `'none'`, these run in the background too.
   *
   * The option may be a function that returns the time for each value. It runs at the value's owner.
   *
   * @default 0
   * @see docs/freshness.md
   * @example
   * cache.group('users', { load, ttl: '1m', staleWhileRevalidate: '10m' })
   */
  staleWhileRevalidate?: Duration | StaleFor<V, Duration> | undefined
  /**
   * For this long after its ttl, gets return the stale value if reloading it fails. The option may be a function that
   * returns the time for each value.
   *
   * @default 0
   * @example
   * cache.group('users', { load, ttl: '1m', staleIfError: '1h' })
   */
  staleIfError?: Duration | StaleFor<V, Duration> | undefined
  /**
   * How long the error of a failed load is cached. Calls that would load the key again fail at once with the same
   * error, also those of `getOrSet`. Removing the key ends that, and so does removing any tag, unless the database
   * seems to be down. A client-only member whose groups all have `hot: false` caches no errors.
   *
   * @default 0
   * @example
   * cache.group('users', { load, errorTtl: '1s' })
   */
  errorTtl?: Duration | undefined
  /**
   * Controls the local copies of values that other members own. `false` turns them off.
   * @default `{ ttl: '10m', promote: 'always' }`
   * @see docs/memory.md#local-copies
   * @example
   * cache.group('exports', { hot: false })
   */
  hot?: false | HotOptions | undefined
  /**
   * How values are serialized: {@link messagePack}, {@link json}, {@link bytes}, or a codec of your own. A function
   * wraps the default codec: it receives that codec with the listed `classes`, and returns one that has a `format`.
   *
   * @default messagePack()
   * @see docs/values.md#compressing-values
   * @example
   * import { json } from 'groupcache'
   *
   * cache.group('users', { load, codec: json<User>() })
   */
  codec?: Codec<V> | ((inner: Codec<V>) => Codec<V>) | undefined
  /**
   * Classes whose instances are cached, wherever they are in a value, in addition to the `classes` of the cache. List
   * subclasses too. A result with any other instance goes only to its own caller, and `set` refuses such a value.
   *
   * The option needs the default codec, or a function that wraps it. Members share each value whose classes both list.
   *
   * @default none
   * @see docs/values.md#listing-classes
   * @example
   * class Money { cents = 0; toJSON () { return this.cents / 100 } }
   *
   * cache.group('balances', { load: () => new Money(), classes: [Money] })
   */
  classes?: ReadonlyArray<abstract new (...args: never[]) => object> | undefined
  /**
   * What a caller may change in a returned value.
   *
   * - `true`: everything, because each caller gets its own copy.
   * - `'top'`: the outer object or array. Nested values are shared within the process, and frozen. With `classes`, this
   *   is the same as `true`.
   * - `false`: nothing. All callers share one frozen value, so a get takes the same time at any size.
   *
   * @default `true`, or `false` with the codec `bytes()`
   * @see docs/values.md#sharing-a-large-value
   * @example
   * cache.group('exchange rates', { load, clone: false })
   */
  clone?: boolean | 'top' | undefined
  /**
   * The most loads of this group that run at a time in each process. A call of `loadMany` counts as one. Up to 16,384
   * more wait in a queue, for at most 30 seconds, or for half a second while loads arrive faster than they finish. Gets
   * beyond that fail with an OverloadedError.
   *
   * - A load also counts while it waits for another key. At the limit, the loads of this group that it waits for run in
   *   its slot, one at a time.
   * - In a group with `loadMany`, `getOrSet` may run as many functions again.
   * - Calls that bypass the cache, such as those inside `cache.write`, are not limited.
   *
   * @default 1_000
   * @see docs/operating.md#overload
   * @example
   * cache.group('users', { load, maxConcurrentLoads: 20 })
   */
  maxConcurrentLoads?: number | undefined
  /**
   * The longest time that a load may take. It then fails with a LoadError whose cause is a TimeoutError. A caller may
   * wait for more than one attempt; {@link GetOptions.timeout} limits that.
   *
   * @default '30s'
   * @see docs/troubleshooting.md#a-request-takes-30-or-60-seconds
   * @example
   * cache.group('users', { load, loadTimeout: '5s' })
   */
  loadTimeout?: Duration | undefined
  /**
   * How long a get waits for an owner that shows no sign of life. It then also asks for the replica, or has the value
   * loaded elsewhere, and the first value wins. An owner that is merely loading answers pings, so it is waited for.
   * With `false`, gets wait until the owner is declared dead.
   *
   * If no member has a loader, a get without a replica waits for the owner by default, and ends with a miss if you set
   * this option.
   *
   * @default 500 ms, or 100 ms for a blocked event loop; or ten times the group's typical load time if that is more
   * @see docs/how-it-works.md#one-slow-process
   * @example
   * cache.group('users', { load, hedge: '200ms' })
   */
  hedge?: Duration | false | undefined
  /**
   * Whether the process that asked runs its own loader if the owner's load fails. It does not after a cycle of loaders,
   * or after "not found": a 4xx error other than 408, 425 and 429, or such an error of an ORM. With `false`, the get
   * fails with the owner's error. If no owner can be reached, the process runs its loader in either case.
   *
   * @default true
   * @example
   * cache.group('users', { load, loadLocallyOnLoadError: false })
   */
  loadLocallyOnLoadError?: boolean | undefined
  /**
   * How many members keep each value. With 2, the member that would take over a key from its owner keeps a replica.
   * When one process is killed, its values are not loaded again, and what was `set` is not lost. That takes twice the
   * memory; when `maxBytes` is reached, replicas are evicted first.
   *
   * @default 1
   * @see docs/memory.md#two-copies
   * @example
   * cache.group('reports', { copies: 2 })
   */
  copies?: 1 | 2 | undefined
  /**
   * Makes a value depend on the cached values that its loader, function or closure reads. A write of one of them then
   * reaches both, the value inherits their tags, and their lifetimes limit its own.
   *
   * With an explicit `true`, a value that is built from a failed read is cached for only a second, as that of a
   * memoized function is. `false` turns all of this off.
   *
   * @default on
   * @see docs/tags.md#inherited-tags
   * @example
   * cache.group('greetings', { load: async id => `Hello, ${(await users.get(id)).name}`, inheritTags: false })
   */
  inheritTags?: boolean | undefined
  /**
   * With `false`, a result that reads this group gets nothing from it: it does not end with the keys, tags or lifetimes
   * of its values. That suits tokens, quotas and flags, which a function needs for its work, but does not show.
   *
   * @default true, unless another member has set `false`
   * @see docs/tags.md#values-that-pass-nothing-on
   * @example
   * cache.group('tokens', { ttl: '5m', passOn: false })
   */
  passOn?: boolean | undefined
  /**
   * Names the code that makes the group's values. A result is used only by processes with the same version, and
   * versions are cached side by side. A removal reaches all of them. What `set` or a claim stores has no version.
   *
   * @default the cache's `release`; else, for a memoized function, a digest of its source; else none
   * @see docs/deploying.md#when-the-code-changes
   * @example
   * cache.group('users', { load: id => db.findUser(id), version: 2 })
   */
  version?: string | number | undefined
  /**
   * The share of hits, from 0 to 1, that are compared with the database, to find forgotten removals. For such a hit,
   * the value is loaded again. If it differs, and no write reaches it within two seconds, the cache warns and emits
   * `group:mismatch`. Callers still get the cached value.
   *
   * @default 0
   * @see docs/with-your-database.md#finding-a-forgotten-removal
   * @example
   * cache.group('users', { load, verify: 0.01 })
   */
  verify?: number | undefined
  /**
   * Keeps the keys off the live page and the command line, for example if they are email addresses. The HTTP server of
   * every member then lists them only with `showValues`. Tags are not private, and errors never show a key.
   *
   * @default false; the keys of a memoized function are always private
   * @example
   * cache.group('users-by-email', { privateKeys: true })
   */
  privateKeys?: boolean | undefined
}

/** The options of a read. */
export interface GetOptions extends SignalOptions {
  /**
   * How long this caller waits before it rejects with a TimeoutError. Other callers are not affected. A loader that has
   * begun goes on, and its value is cached.
   *
   * @default no limit of its own
   * @example
   * await users.get('42', { timeout: 200 })
   */
  timeout?: Duration | undefined
}

/** The options of {@link Group.set}, {@link Group.setMany} and {@link Claim.set}. */
export interface SetOptions extends SignalOptions {
  /**
   * How long the value stays fresh, exactly. With 0 it replaces the old value and expires at once, so it is served only
   * within `staleWhileRevalidate` and `staleIfError`. A negative number removes the key. With `Infinity`, the value
   * never expires. `null` is refused with an InvalidParametersError.
   *
   * @default the group's `ttl`
   * @example
   * await users.set('42', changed, { ttl: '1m' })
   */
  ttl?: Duration | undefined
  /**
   * Tags for `removeByTag`. The tags of the old value are not kept. A value with more than 1,024 tags is removed by the
   * removal of any tag.
   *
   * @default none
   * @example
   * await users.set('42', changed, { tags: ['team:7'] })
   */
  tags?: readonly string[] | undefined
  /**
   * What `set` waits for.
   *
   * - `'all'`: until no member answers a later get with the old value.
   * - `'owner'`: until the owner, and any replica, has the new value. The other members are notified in the background,
   *   so one may answer with its old copy for a moment, or for up to 5 seconds if it is cut off. This process never
   *   does.
   *
   * @default 'all'
   * @example
   * await users.set('42', changed, { wait: 'owner' })
   */
  wait?: 'all' | 'owner' | undefined
}

/** The options of {@link Group.touch}. */
export interface TouchOptions extends SignalOptions {
  /**
   * How long the value stays fresh from now on. A negative number removes the key. A lifetime that would get shorter by
   * less than 1 % of this, and less than a second, stays as it is.
   *
   * @default the group's `ttl`
   * @example
   * await users.touch('42', { ttl: '30m' })
   */
  ttl?: Duration | undefined
}

/** The options of {@link Group.getOrSet}. */
export interface GetOrSetOptions extends GetOptions {
  /**
   * How long the new value stays fresh, unless `load` calls `setTtl`. With 0, it is returned but not cached. With
   * `Infinity`, it never expires. `null` makes a miss reject with an InvalidParametersError.
   *
   * @default the group's `ttl`
   * @example
   * await users.getOrSet('42', () => db.findUser('42'), { ttl: '1m' })
   */
  ttl?: Duration | undefined
  /**
   * Tags of the new value, unless `load` calls `setTags`.
   * @default none
   * @example
   * await users.getOrSet('42', () => db.findUser('42'), { tags: ['team:7'] })
   */
  tags?: readonly string[] | undefined
  /**
   * Whether `load` uses anything of its caller's request: its async context, its connection or its signal.
   *
   * - `'none'`: it does not, so it runs like a loader. It sees no async context, even in `cache.write`, reloads a stale
   *   value in the background, and its result is cached after the caller has stopped waiting.
   * - `'caller'`: it runs in the caller's context, and only while that caller waits. A later result is discarded.
   *
   * @default as `'caller'`, with a warning when that discards a result or makes a caller wait
   * @see docs/tenants-and-transactions.md
   * @example
   * await users.getOrSet('42', () => db.findUser('42'), { context: 'none' })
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
   * @returns `false` if the value is not kept: the key was removed meanwhile, the claim has ended, or it was made or
   * used inside `cache.write`
   * @throws CodecError or ValueTooLargeError when the value cannot be stored
   * @example
   * const claim = await pages.claim(path)
   * if (!('value' in claim)) await claim.set(await render(path), { ttl: '1m' })
   */
  set (value: V, options?: SetOptions): Promise<boolean>
  /**
   * Gives up the claim without a value. The next caller that waits gets the claim. After `set`, it does nothing.
   * @example
   * const claim = await pages.claim(path)
   * if (!('value' in claim)) {
   *   try {
   *     await claim.set(await render(path))
   *   } finally {
   *     claim.release()
   *   }
   * }
   */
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
 * A named set of cached values with its own loader, as {@link Groupcache.group} returns it. `V` is the type of its
 * values. `Absent` is the result for a key without a value: `undefined`, or `never` if every key has one.
 *
 * A key is any well-formed string of up to 65,535 bytes of UTF-8. A group without a loader takes up to 16 MiB, and
 * stores and lists a longer key as its first 1,024 characters and a digest. Every method refuses another key, or a
 * wrong option, with an InvalidParametersError.
 */
export interface Group<V, Absent = never> {
  /** The name that was given to `cache.group`. */
  readonly name: string
  /**
   * Returns the value of a key. It comes from this process's memory, or else from its owner's, or else is loaded once
   * for the whole cluster. Each caller gets a copy of its own, unless {@link GroupOptions.clone} says otherwise.
   *
   * @throws LoadError when the loader has failed
   * @throws CodecError or ValueTooLargeError when the value cannot be stored
   * @throws TimeoutError or AbortError for this caller's own `timeout` or `signal`
   * @throws OverloadedError when too many calls are waiting already
   * @throws NotStartedError when the cache is not running, or the group is closed
   * @example
   * const user = await users.get('42', { timeout: 200 })
   */
  get (key: string, options?: GetOptions): Promise<V | Absent>
  /**
   * Returns the values of many keys, in the order of the keys. It sends one request to each owner. It rejects as soon
   * as one key fails, as `Promise.all` does; the other loads go on. `timeout` and `signal` apply to the whole call.
   *
   * @throws as {@link get}
   * @example
   * const [first, second] = await users.getMany(['1', '2'])
   */
  getMany (keys: readonly string[], options?: GetOptions): Promise<Array<V | Absent>>
  /**
   * Returns an outcome for each of many keys, like `Promise.allSettled`. It works as {@link getMany} does, but a key
   * that fails, even an invalid one, does not affect the others.
   *
   * @throws InvalidParametersError when `keys` is not an array
   * @example
   * const outcomes = await users.getManySettled(['1', '2', '3'])
   * const found = outcomes.flatMap(outcome => outcome.status === 'fulfilled' ? [outcome.value] : [])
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
   * Returns the value of a key, or makes it with the caller's own function. On a miss, one caller in the whole cluster
   * runs its `load`, in its own process. The other callers wait for that value. If the load fails, each process tries
   * the `load` of one more caller. A hit costs what `get` costs. It is meant for groups without a loader.
   *
   * `load` runs in its caller's async context, so wrap transactions in `cache.write`. To reload a stale value, it runs
   * while its caller waits. `context: 'none'` changes both.
   *
   * @throws LoadError when this caller's `load` has failed
   * @throws otherwise as {@link get}
   * @see docs/loaders.md#getorset
   * @example
   * const rates = cache.group('rates', { ttl: '1m' })
   * const rate = await rates.getOrSet('EUR', () => bank.rate('EUR'))
   */
  getOrSet (key: string, load: (context: LoadContext<V>) => V | Promise<V>, options?: GetOrSetOptions): Promise<V>
  /**
   * Returns the value of a key, or else the right to produce it. This is {@link getOrSet} in two steps, for a value
   * that other code produces. If the key has no value, the first caller gets a {@link Claim}, and the others wait for
   * the value that it sets.
   *
   * @throws as {@link get}
   * @see docs/adapters.md#claim
   * @example
   * const found = await pages.claim(path)
   * if ('value' in found) response.end(found.value)
   * else {
   *   const html = await render(path)
   *   await found.set(html)
   *   response.end(html)
   * }
   */
  claim (key: string, options?: GetOptions): Promise<{ readonly value: V } | Claim<V>>
  /**
   * Returns a value with its age and remaining ttl, as a `Cache-Control` header needs them. It loads as {@link get}
   * does. `age` is the milliseconds since the value was loaded. `ttl` is the milliseconds for which it stays fresh:
   * `undefined` if it never expires, and 0 if it is stale or its owner does not say in time.
   *
   * @throws as {@link get}
   * @example
   * const { value, age, ttl } = await users.getEntry('42')
   */
  getEntry(
    key: string,
    options?: GetOptions
  ): Promise<{ readonly value: V | Absent; readonly age: number; readonly ttl: number | undefined }>
  /**
   * Tells whether the cluster has a fresh value for a key. It never runs a loader, and usually does not transfer the
   * value.
   *
   * @throws as {@link get}
   * @example
   * const isCached = await users.has('42')
   */
  has (key: string): Promise<boolean>
  /**
   * Lists the keys of all fresh values in the cluster, including those that are moving to a new owner. The list is
   * complete, or the iteration rejects. Only a key that is stored meanwhile may be missing. Beyond the first 100,000
   * keys, one may appear more than once if members join or leave.
   *
   * To purge values, remove a tag instead: that also covers stale values, local copies and loads in progress.
   *
   * @param options - `prefix` selects the keys that begin with it. By default, all keys are listed
   * @throws PeerUnreachableError when a member that may have values stays silent
   * @throws TimeoutError when values keep moving between members for 30 seconds
   * @throws NotStartedError when the cache is not running, or the group is closed
   * @see docs/tags.md#purging-many-values
   * @example
   * for await (const key of users.keys({ prefix: '4' })) console.log(key)
   */
  keys (options?: { prefix?: string | undefined }): AsyncIterable<string>
  /**
   * Returns the value if this process has it in memory, or else `undefined`. It is synchronous, runs no loader, and
   * contacts no other member. Within `staleWhileRevalidate`, the value may be stale.
   *
   * @throws CodecError when the value cannot be decoded
   * @example
   * const user = users.peek('42')
   */
  peek (key: string): V | undefined
  /**
   * Replaces the value of a key in every process. The owner stores the new value, and all other members drop their
   * copies. When the call resolves, no member answers with an older value.
   *
   * @throws CodecError or ValueTooLargeError when the value cannot be stored
   * @throws OwnerUnreachableError when neither the owner nor its replacement could be reached in 30 seconds
   * @throws InvalidationIncompleteError when this member lacks its `quorum`, or is client-only and reaches no member
   * that owns keys
   * @throws OverloadedError when too many calls are in progress. The old value is removed then
   * @throws NotStartedError when the cache is not running, or stops meanwhile
   * @see docs/coherence.md
   * @example
   * await users.set('42', changed, { ttl: '1m', tags: ['team:7'] })
   */
  set (key: string, value: V, options?: SetOptions): Promise<void>
  /**
   * Gives the value of a key a new lifetime, and resolves to whether there was a value. It never brings back one that
   * was removed, or is stale or expired, as a get and a set could.
   *
   * It involves only the owner and the replica, unless it shortens the lifetime: then it costs as much as a set. It
   * resolves to false if the owner has not answered within `maxWriteWait`.
   *
   * @throws OwnerUnreachableError, InvalidationIncompleteError or NotStartedError as {@link set} does
   * @see docs/adapters.md#sessions
   * @example
   * const isCached = await users.touch('42', { ttl: '30m' })
   */
  touch (key: string, options?: TouchOptions): Promise<boolean>
  /**
   * Replaces the values of many keys. Each works as {@link set} does. If a key occurs twice, its last value counts.
   * Many or large values are encoded a part at a time, so do not change them before the call has resolved.
   * @throws as {@link set}: the first failure, after all entries have ended
   * @example
   * await users.setMany([['42', changed]], { ttl: '1m' })
   */
  setMany (entries: Iterable<readonly [string, V]>, options?: SetOptions): Promise<void>
  /**
   * Removes a key from every process. When the call resolves, no member answers a later get with a value whose load
   * began before the call.
   *
   * If a member does not acknowledge the removal, the call waits until that member's lease has ended, 5 seconds after
   * its last contact. If the owner does not acknowledge it, the call waits until the owner answers or the key has
   * another one.
   *
   * @throws InvalidationIncompleteError when neither the owner nor its replacement could be reached in 30 seconds, when
   * this member lacks its `quorum`, or when it is client-only and reaches no member that owns keys. This process's own
   * copy is gone in any case
   * @throws NotStartedError when the cache is not running, or stops meanwhile
   * @see docs/coherence.md
   * @example
   * await db.updateUser('42', changes) // the database first
   * await users.remove('42')
   */
  remove (key: string, options?: SignalOptions): Promise<void>
  /**
   * Ends the ttl of a value in every process, instead of removing it. When the call resolves, no member treats the
   * value as fresh. Within `staleWhileRevalidate`, gets return the stale value while it is reloaded, once for the whole
   * cluster. Without that option, gets return it only if loading fails within `staleIfError`. The loader receives it as
   * `previous`.
   *
   * @throws as {@link remove}
   * @see docs/freshness.md#expire
   * @example
   * await pages.expire('/news')
   */
  expire (key: string, options?: SignalOptions): Promise<void>
  /**
   * Ends the ttl of all values with a tag. Otherwise it works as {@link expire} does.
   * @throws as {@link remove}
   * @example
   * await pages.expireByTag('posts')
   */
  expireByTag (tag: string, options?: SignalOptions): Promise<void>
  /**
   * Removes many keys from every process, in one broadcast. Otherwise it works as {@link remove} does.
   * @throws InvalidParametersError in the group of a memoized function, for a key that is not a list of encoded
   * arguments. The other keys are removed first
   * @throws otherwise as {@link remove}
   * @example
   * await users.removeMany(['1', '2'])
   */
  removeMany (keys: readonly string[], options?: SignalOptions): Promise<void>
  /**
   * Removes all values of this group that have a tag. It works as {@link remove} does, but any member may own some of
   * the values, so all members take part. {@link Groupcache.removeByTag} does the same in every group.
   *
   * @param tag - one tag or several, which are sent together. More than 100,000 clear the group instead
   * @throws as {@link remove}
   * @example
   * await users.removeByTag('team:7')
   * await users.removeByTag(['team:8', 'team:9'])
   */
  removeByTag (tag: string | readonly string[], options?: SignalOptions): Promise<void>
  /**
   * Removes all values of this group from every process. It works as {@link remove} does, but any member may own some
   * of the values, so all members take part.
   *
   * @throws as {@link remove}
   * @example
   * await users.clear()
   */
  clear (options?: SignalOptions): Promise<void>
  /**
   * Closes the group in this process, which then owns none of its keys. Pending calls, and later ones, reject with
   * NotStartedError. Another group of this name may be created then.
   *
   * @example
   * await users.close()
   */
  close (): Promise<void>
  /**
   * Returns the member that owns a key, as this process sees the cluster.
   * @example
   * const isMine = users.owner('42').self
   */
  owner (key: string): Member
  /**
   * Returns the member that would own a key if its owner left. A get asks it when the owner cannot be reached. The
   * result is `undefined` if there is no such member.
   *
   * @example
   * console.log(users.successor('42')?.displayName)
   */
  successor (key: string): Member | undefined
  /**
   * Finds the owner of a key, and the members that have its value in memory. It asks all members, and runs no loader.
   * @param options - here, `timeout` is how long each member may take, by default one second. A member that takes
   * longer is listed as `unknown`
   * @throws NotStartedError when the cache is not running, or the group is closed
   * @example
   * const { cachedAt } = await users.locate('42')
   * for (const { member, where } of cachedAt) console.log(member.displayName, where)
   */
  locate (key: string, options?: GetOptions): Promise<Located>
  /**
   * Returns the counters of this group in this process.
   * @example
   * const { gets, loads, evictions, bytes } = users.stats()
   */
  stats (): GroupStats
}

/** The result of {@link Group.locate}. */
export interface Located {
  /** The member that owns the key. */
  readonly owner: Member
  /** The member that a get asks when the owner cannot be reached. */
  readonly successor: Member | undefined
  /**
   * Members that have the value. `'main'`: as its owner; `'stale'`: as its owner, but stale, and served while it is
   * reloaded; `'hot'`: as a local copy.
   */
  readonly cachedAt: Array<{ readonly member: Member, readonly where: 'main' | 'stale' | 'hot' }>
  /** Members that have the replica, which outlives the owner: see `copies`. */
  readonly replicaAt: Member[]
  /** Members that did not answer, or do not have the group. */
  readonly unknown: Member[]
}

/**
 * The counters of one group in one process. The *main cache* holds the values that the process owns, and the *hot
 * cache* its local copies of other members' values.
 */
export interface GroupStats {
  /**
   * Gets of valid keys while the cache runs, those of `getMany` included: `mainHits + hotHits + joined`, plus the gets
   * that asked another member or loaded. A key that a batch repeats counts each time, but only once with
   * `clone: false`.
   */
  gets: number
  /** Gets answered by the main cache, including stale values within `staleWhileRevalidate`. */
  mainHits: number
  /** Those of `mainHits` that were answered with a stale value. */
  staleHits: number
  /** Gets answered by the hot cache. */
  hotHits: number
  /** Gets that joined a get of the same key that was already in flight in this process. */
  joined: number
  /** Gets answered by another member. Excludes `joined` gets. */
  peerHits: number
  /**
   * Gets answered by a load in this process, or instead by a previous owner's value or a stale value within
   * `staleIfError`. Excludes `joined` gets.
   */
  loaded: number
  /** Gets that found no value, in a group without a loader. Excludes `joined` gets. */
  misses: number
  /** Values requested from other members, previous owners excluded. */
  peerGets: number
  /** Those of `peerGets` that returned no value. */
  peerErrors: number
  /** Values that were also sought elsewhere, because a member had stalled; see {@link GroupOptions.hedge}. */
  hedgedGets: number
  /**
   * Runs of the loader in this process, for any member's gets and to reload stale values. A call of `loadMany` counts
   * as one.
   */
  loads: number
  /** Those of `loads` that returned no value or, for `loadMany`, not all values. */
  loadErrors: number
  /** Hits that were compared with the database; see {@link GroupOptions.verify}. They do not count as loads. */
  verified: number
  /** Verified hits that differed from the database, and that no write reached. */
  mismatches: number
  /**
   * Calls that got what their function gave, and stored nothing, by reason:
   *
   * - `context`: the call was in an async context that neither `scope` nor `context` explains.
   * - `scope`: the value of its scope was an object, or `run` did not restore the value.
   * - `key`: the option `key` gave another key where the function would have run.
   * - `this`: the function mentions `this`, and was called on an object or for a get by key.
   * - `argument`: the key cannot tell an argument from others.
   * - `result`: the result was neither built-in data nor made of listed classes.
   */
  uncached: Record<'context' | 'scope' | 'key' | 'this' | 'argument' | 'result', number>
  /** Values that came from their key's previous owner after a change of the ring, instead of from a load. */
  takenOver: number
  /** Values that other members requested from this member. */
  serverGets: number
  /** Entries evicted to stay within `maxBytes` or `hot.maxItems`. */
  evictions: number
  /** Values in the main cache. */
  items: number
  /** The size of the main cache. */
  bytes: number
  /** Values in the hot cache. */
  hotItems: number
  /** The size of the hot cache. */
  hotBytes: number
  /** Replicas of values that other members own, in a group with `copies: 2`. */
  replicaItems: number
  /** The size of the replicas. */
  replicaBytes: number
}
