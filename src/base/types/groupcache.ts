// The public types of a cache. Numbers are milliseconds or bytes.

/* eslint-disable @typescript-eslint/ban-ts-comment -- only this form is copied into the declarations */
/** @ts-ignore -- an optional peer dependency, present wherever an application has a libp2p node of its own */
import type { GossipSub } from '@libp2p/gossipsub'
import type {
  ComponentLogger,
  Libp2p,
  Libp2pEvents,
  Logger,
  Metrics,
  PeerId,
  PeerStore,
  PrivateKey,
  TypedEventTarget,
  Upgrader
} from '@libp2p/interface'
/** @ts-ignore -- an optional peer dependency, present wherever an application has a libp2p node of its own */
import type { AddressManager, ConnectionManager, Registrar } from '@libp2p/interface-internal'
import type { Multiaddr } from '@multiformats/multiaddr'
import type {
  Duration, Group, GroupOptions, GroupStats, OptionsWithAbsent, SignalOptions, Size, Member
} from './group.ts'
import type { MemoizeOptions, Memoized, MemoizeScope } from './memoize.ts'

/** What the service needs of the libp2p node it runs in. */
export interface GroupcacheComponents {
  peerId: PeerId
  addressManager: AddressManager
  connectionManager: ConnectionManager
  registrar: Registrar
  upgrader: Upgrader
  peerStore: PeerStore
  events: TypedEventTarget<Libp2pEvents>
  logger: ComponentLogger
  /** Carries the membership's gossip; needed unless `membership` is 'manual'. */
  pubsub: GossipSub
  /** If present, the cache registers its metrics here; see docs/operating.md. */
  metrics?: Metrics | undefined
}

/** Limits for the requests between members. */
export interface RpcInit {
  /**
   * How long another member may send nothing at all before a request to it fails, at least 10 ms. A slow load does not
   * count, because a member that is loading still answers pings.
   *
   * @default '10s'
   * @example
   * await createGroupcache({ rpc: { timeout: '30s' } })
   */
  timeout?: Duration | undefined
}

/**
 * How often members probe each other, and how long they wait before they declare one dead. All in milliseconds except
 * `indirectProbes`.
 */
export interface Timing {
  /**
   * The time between two probes (pings) that a member sends.
   * @default 300, or that of the preset
   * @example
   * await createGroupcache({ membership: { probeInterval: 500 } })
   */
  probeInterval: number
  /**
   * A probed member is suspected if it has not answered within this time, neither directly nor through other members.
   * @default 500, or that of the preset
   * @example
   * await createGroupcache({ membership: { probeTimeout: '1s' } })
   */
  probeTimeout: number
  /**
   * How long a suspect may stay silent if three other members suspect it too. It is then probed one last time, and
   * declared dead if it does not answer.
   *
   * @default 3_300, or that of the preset
   * @example
   * await createGroupcache({ membership: { suspicionMin: '4s' } })
   */
  suspicionMin: number
  /**
   * How long a suspect may stay silent if no other member suspects it. It must be at least `suspicionMin`.
   * @default 5_200, or that of the preset
   * @example
   * await createGroupcache({ membership: { suspicionMax: '10s' } })
   */
  suspicionMax: number
  /**
   * How many other members are asked to probe a member that does not answer, from 0 to 16.
   * @default 3
   * @example
   * await createGroupcache({ membership: { indirectProbes: 5 } })
   */
  indirectProbes: number
  /**
   * The time between two attempts to reconnect to a dead member, which is what heals a partition.
   * @default 1_000, or that of the preset
   * @example
   * await createGroupcache({ membership: { redialInterval: '5s' } })
   */
  redialInterval: number
  /**
   * The time between two comparisons of the member list with that of a random member.
   * @default 30_000
   * @example
   * await createGroupcache({ membership: { exchangeInterval: '1m' } })
   */
  exchangeInterval: number
}

/** The name of a set of timings; see {@link MembershipInit}. */
export type TimingPreset = 'local' | 'lan' | 'wan'

/**
 * How fast members notice that one of them has failed. `preset` selects a column of this table, and the other fields
 * override single values. Times are in milliseconds, and must be at least 20.
 *
 * | Field | `local` | `lan` | `wan` |
 * |---|--:|--:|--:|
 * | `probeInterval` | 150 | 300 | 1,000 |
 * | `probeTimeout` | 300 | 500 | 2,000 |
 * | `suspicionMin` | 1,900 | 3,300 | 6,000 |
 * | `suspicionMax` | 3,800 | 5,200 | 18,000 |
 * | `indirectProbes` | 3 | 3 | 3 |
 * | `redialInterval` | 500 | 1,000 | 3,000 |
 * | `exchangeInterval` | 30,000 | 30,000 | 30,000 |
 *
 * A killed process is declared dead almost at once, because its connections close. A frozen one is declared dead after
 * about `1.6 × probeInterval + 2 × probeTimeout` plus the suspicion time, which grows slowly above a hundred members.
 * That is about five seconds with `lan`. `2 × probeTimeout + suspicionMin` must be at least 2,500 ms.
 */
export interface MembershipInit extends Partial<Record<Exclude<keyof Timing, 'indirectProbes'>, Duration>> {
  indirectProbes?: number
  /**
   * The timings to start from. Use `'local'` if all members are on one machine, and `'wan'` for a slow or unreliable
   * network.
   *
   * @default 'lan'
   * @example
   * await createGroupcache({ membership: { preset: 'wan' } })
   */
  preset?: TimingPreset | undefined
}

/**
 * Limits for the hand-over, in which a stopping member passes its values to their new owners, the most recently used
 * first.
 */
export interface HandOverInit {
  /**
   * How long the hand-over may delay `stop()`.
   * @default '5s'
   * @example
   * await createGroupcache({ handOver: { timeout: '10s' } })
   */
  timeout?: Duration | undefined
  /**
   * The most bytes that are handed over: values, keys and bookkeeping, of all groups together.
   * @default 1 GiB
   * @example
   * await createGroupcache({ handOver: { maxBytes: '200MB' } })
   */
  maxBytes?: Size | undefined
}

/** The `detail` of the event `handover:progress`. */
export interface HandOverProgress {
  /** `'stop'`: this member is about to leave. `'ring change'`: members have joined, or their weights have changed. */
  readonly reason: 'stop' | 'ring change'
  /**
   * How many values this member has offered to their new owners so far. When a further change of the ring ends the
   * hand-over, the values that still waited count too.
   */
  readonly offered: number
  /** How many of the offered values their new owners have by now. */
  readonly taken: number
  /** Bytes that the taken values occupied in this process. */
  readonly bytes: number
  /** The hand-over has ended: everything is handed over, its time is up, or no member takes the rest. */
  readonly isDone: boolean
}

/**
 * The `detail` of the event `group:old`: a group serves stale values, by `staleWhileRevalidate` or `staleIfError`,
 * because loads fail in this process.
 */
export interface OldValues {
  /** The name of the group. */
  readonly group: string
  /** When loading began to fail. */
  readonly since: Date
  /** The failure. */
  readonly reason: Error
  /** True when loading works again. */
  readonly isOver: boolean
}

/**
 * The `detail` of the event `group:mismatch`: a cached value differs from the database, and no write has reached it.
 * See {@link GroupOptions.verify}.
 */
export interface Mismatch {
  /** The name of the group. */
  readonly group: string
  /** The tags of the cached value, including the inherited ones. */
  readonly tags: readonly string[]
  /** Milliseconds since the cached value was made. */
  readonly age: number
  /**
   * The first field that differs, such as `items[2].price`; empty if the value differs as a whole. A property name that
   * looks like data, such as an id, is shown as `*`.
   */
  readonly path: string
}

/** The options of {@link Groupcache.write}. */
export interface WriteOptions<T> {
  /**
   * The tags to remove from every group when the function ends. An array is also removed if the function throws. A
   * function gets the result, and is not called after an error.
   *
   * @default none
   * @example
   * await cache.write(() => db.updateUser(id, changes), { tags: [`user:${id}`] })
   * await cache.write(() => sql`delete from carts returning id`, { tags: rows => rows.map(row => `cart:${row.id}`) })
   */
  tags?: readonly string[] | ((result: T) => readonly string[]) | undefined
}

/**
 * The options of {@link groupcache}: those of `createGroupcache`, without `listen`, `announce`, `privateKey`,
 * `metrics`, `secret` and `allow`, which belong to the libp2p node.
 */
export interface GroupcacheInit {
  /**
   * The name of the cluster. Processes with the same name share one cache, whatever code they run, and never join
   * another cluster.
   *
   * Without this option, the name is `'default'`, but only processes of the same application join. An application is
   * identified by the `name` in the nearest `package.json` above the main script, or else by that script's file name.
   * If such a file may not be read, the start is refused.
   *
   * @default one cluster for each application
   * @example
   * await createGroupcache({ cluster: 'shop' })
   */
  cluster?: string | undefined
  /**
   * A name that is unique to this process, and determines which keys it owns. A process that restarts under the same
   * name gets the same keys. If two live processes share a name, the older one keeps it; the other owns nothing, and
   * its `ready` rejects with a NameTakenError.
   *
   * @default the peer id; logs and the live page then show the host and pid
   * @example
   * await createGroupcache({ name: process.env.POD_NAME })
   */
  name?: string | undefined
  /**
   * With false, this process caches nothing. Every call runs its function or loader, and a get without one misses. The
   * member owns no keys, but its removals still reach the others, and its `set` removes the key. So a rolling deploy
   * can turn caching off, and on again.
   *
   * @default true
   * @see docs/operating.md#turning-caching-off
   * @example
   * await createGroupcache({ enabled: process.env.NODE_ENV !== 'development' })
   */
  enabled?: boolean | undefined
  /**
   * This member's share of the keys, relative to the others': from 0.1 to 10, or 0. With 0 it is a client-only member,
   * which owns no keys and keeps only local copies. Its loaders run for keys whose owners have no loader.
   *
   * @default 1
   * @see docs/stores.md
   * @example
   * await createGroupcache({ weight: 0 })
   */
  weight?: number | undefined
  /**
   * The failure zone of this member: a data centre, a rack, or a cloud's availability zone. In groups with `copies: 2`,
   * the replica of a value goes to another zone if there is one, or else to another machine if there is one.
   *
   * @default the environment variable `GROUPCACHE_ZONE`. Without either, only machines count; members detect by
   * themselves which of them share a machine
   * @see docs/memory.md#machines-and-zones
   * @example
   * await createGroupcache({ zone: 'eu-1a' })
   */
  zone?: string | undefined
  /**
   * Names the deployed code, such as its commit. It is the {@link GroupOptions.version} of every group that has none,
   * so a result is used only by the release that made it. Each deploy then loads all results again. Values that were
   * stored with `set` stay. With `false`, only a change of a memoized function's own source gives it a new version.
   *
   * @default the environment variable `GROUPCACHE_RELEASE`, else a digest of the application's scripts, `package.json`
   * and lock file
   * @see docs/deploying.md#when-the-code-changes
   * @example
   * await createGroupcache({ release: process.env.GIT_COMMIT })
   */
  release?: string | number | false | undefined
  /**
   * Says that no memoized function depends on the async context, which may hold a request id, for example. Calls inside
   * a context are then cached, and their function runs outside it. Unlike {@link MemoizeOptions.context}, this says
   * nothing about `this` or arguments.
   *
   * @default a call inside an async context of the application runs uncached, unless there is a {@link scope}
   * @see docs/tenants-and-transactions.md
   * @example
   * await createGroupcache({ context: 'none' })
   */
  context?: 'none' | undefined
  /**
   * Keeps the results of memoized functions apart by a value in the async context, such as the tenant. It is the
   * {@link MemoizeOptions.scope} of each function that has none.
   *
   * @default none
   * @see docs/tenants-and-transactions.md
   * @example
   * import { AsyncLocalStorage } from 'node:async_hooks'
   *
   * const tenant = new AsyncLocalStorage<string>()
   * await createGroupcache({ scope: tenant })
   */
  scope?: MemoizeScope | false | undefined
  /**
   * The number of members that this one must reach to use the cache, which keeps writes reliable in a network
   * partition. Members of weight above 0 count, including this one. While it reaches fewer, it serves and stores
   * nothing: its gets run the loader, and its writes reject with an InvalidationIncompleteError.
   *
   * Give all members the same number: more than half of the most that ever run at once.
   *
   * @default no quorum: each side of a partition goes on by itself
   * @see docs/coherence.md#partitions-and-the-quorum
   * @example
   * await createGroupcache({ quorum: 2 })
   */
  quorum?: number | undefined
  /**
   * The longest time that a write keeps its caller waiting, for example for a frozen member. The call then resolves,
   * and the write goes on in the background. Until it is complete, reads may return the old value. A set whose owner
   * has not stored the value by then ends as a removal. You cannot combine this option with `quorum`.
   *
   * @default no limit: a call resolves when its write is complete
   * @see docs/coherence.md#writing-without-waiting
   * @example
   * await createGroupcache({ maxWriteWait: '50ms' })
   */
  maxWriteWait?: Duration | undefined
  /**
   * Classes whose instances are cached, in all groups that have the default codec or wrap it. A group's own `classes`
   * are added.
   *
   * @default none
   * @see docs/values.md#listing-classes
   * @example
   * class Money { cents = 0 }
   *
   * await createGroupcache({ cluster: 'shop', classes: [Money] })
   */
  classes?: GroupOptions<unknown>['classes']
  /**
   * Makes this member a store, which keeps values of every group that any member has, and needs no code for them. If a
   * value is missing, a member that asks for it and has the loader loads it, once for the cluster. A store's `weight`
   * cannot be 0.
   *
   * @default false
   * @see docs/stores.md
   * @example
   * await createGroupcache({ cluster: 'shop', store: true })
   */
  store?: boolean | undefined
  /**
   * How this member finds the others: any of {@link mdns}, {@link host}, {@link dns}, {@link bootstrap} and
   * {@link pull}. All run at the same time. With `[]`, it looks for nobody. It is required with
   * `NODE_ENV=production` in Kubernetes, unless `membership` is `'manual'`.
   *
   * @default multicast DNS. Without `secret` or `allow`, it dials only processes of the same deployment
   * @see docs/discovery.md
   * @example
   * import { dns } from 'groupcache'
   *
   * await createGroupcache({ listen: ['0.0.0.0:4001'], discovery: [dns({ hostname: 'shop-cache', port: 4001 })] })
   */
  discovery?: Discovery[] | undefined
  /**
   * How members learn who is alive.
   *
   * - `'gossip'`: members probe each other, and exchange who is in the cluster.
   * - An object: the same, with other timings.
   * - `'manual'`: nobody detects failures. The members are this one and those that `addPeer`, `setPeers` and
   *   `discovery` name.
   *
   * @default 'gossip'
   * @see docs/discovery.md#manual-membership
   * @example
   * await createGroupcache({ membership: { preset: 'local' } })
   */
  membership?: 'gossip' | 'manual' | MembershipInit | undefined
  /**
   * Limits the requests to other members.
   * @default `{ timeout: '10s' }`
   * @example
   * await createGroupcache({ rpc: { timeout: '30s' } })
   */
  rpc?: RpcInit | undefined
  /**
   * The memory limit of all groups of this process together, at least 1,024 bytes. Each group's own `maxBytes` applies
   * as well. Beyond this limit, values are evicted across all groups, by the same rules as within one group.
   *
   * @default a quarter of the memory that the process may take, or half of V8's heap limit if that is less; never less
   * than the sum of the groups' explicit `maxBytes`. With `store`: half of that memory, or V8's heap limit if that is
   * less
   * @see docs/memory.md
   * @example
   * await createGroupcache({ maxBytes: '512Mi' })
   */
  maxBytes?: Size | undefined
  /**
   * Limits the hand-over of values when this member stops. It gives up its keys, keeps answering, and passes its values
   * to their new owners, the most recently used first. Manual membership has no hand-over, because the other members
   * are not notified of the change.
   *
   * @default `{ timeout: '5s', maxBytes: '1 GiB' }`
   * @see docs/deploying.md#hand-over
   * @example
   * await createGroupcache({ handOver: { timeout: '10s', maxBytes: '2 GiB' } })
   */
  handOver?: HandOverInit | undefined
  /**
   * A directory in which values survive a restart of the whole cluster. `stop()` writes the values there that it cannot
   * hand to another member, and the next processes restore the values of their own keys. All members of the cluster
   * must share it. `handOver` limits how long that takes, and how much is kept.
   *
   * @default none: when the last member stops, its values are gone
   * @see docs/deploying.md#a-restart-of-everything
   * @example
   * await createGroupcache({ folder: '/var/cache/shop' })
   */
  folder?: string | undefined
  /**
   * Where log messages go: `console`, or a logger of pino or winston. The cache logs one line when a member has died,
   * is back or has left, when a loader fails or has recovered, when a group has too little memory, and when a member
   * cannot be reached. With `false` there is no log, but a group that serves stale values still causes Node.js
   * warnings.
   *
   * @default Node.js warnings, except for members that leave; docs/troubleshooting.md has their codes
   * @see docs/operating.md#logs
   * @example
   * await createGroupcache({ log: console })
   */
  log?: GroupcacheLog | false | undefined
}

/**
 * The logger methods that the cache calls. `console` and the loggers of pino and winston have them. A logger that also
 * has `child(fields)`, as pino and winston do, gets the fields of each line that way.
 */
export interface GroupcacheLog {
  info (message: string): void
  warn (message: string): void
}

/** The argument of {@link createGroupcache}. */
export interface GroupcacheOptions extends GroupcacheInit {
  /**
   * The addresses on which this member accepts other members. With `[]`, it only makes outgoing connections.
   *
   * An address is `'10.0.0.7:4001'`, `'[::1]:4001'`, or a libp2p multiaddr such as `'/ip4/10.0.0.7/tcp/4001'`. Port 0
   * is any free port. With a range such as `'0.0.0.0:4001-4016'`, the member takes one free port of the range.
   *
   * @default `['0.0.0.0:0']`, or `['[::]:0']` on a host that has only IPv6
   * @see docs/platforms.md#several-workers-on-several-machines
   * @example
   * await createGroupcache({ listen: ['0.0.0.0:4001'] })
   */
  listen?: string[] | undefined
  /**
   * The addresses that other members should dial, for example behind NAT.
   * @default the addresses of `listen`
   * @example
   * await createGroupcache({ listen: ['0.0.0.0:4001'], announce: ['cache-0.internal:14001'] })
   */
  announce?: string[] | undefined
  /**
   * Determines the peer id, the cryptographic identity of this process. Give each process its own key, and store it if
   * the peer id must survive a restart, as it must for `allow`.
   *
   * @default a new Ed25519 key at each start
   * @example
   * ```ts
   * import { generateKeyPair } from '@libp2p/crypto/keys'
   *
   * await createGroupcache({ privateKey: await generateKeyPair('Ed25519') })
   * ```
   */
  privateKey?: PrivateKey | undefined
  /**
   * Records the metrics of libp2p and of this cache. Pass `prometheusMetrics()`, `openTelemetryMetrics()`, or another
   * implementation of libp2p's metrics. Without `preserveExistingMetrics`, `prometheusMetrics()` clears the
   * application's own metrics.
   *
   * @default none
   * @see docs/operating.md#metrics
   * @example
   * ```ts
   * import { prometheusMetrics } from '@libp2p/prometheus-metrics'
   * import { register } from 'prom-client'
   *
   * await createGroupcache({ metrics: prometheusMetrics({ registry: register, preserveExistingMetrics: true }) })
   * ```
   */
  // eslint-disable-next-line @typescript-eslint/no-explicit-any -- each implementation names the components it needs
  metrics?: ((components: any) => Metrics) | undefined
  /**
   * A shared secret: only members that have it can connect. It needs at least 8 bytes; a string counts as its UTF-8.
   * Use 32 random bytes, because anybody who can reach the port can test guesses without limit.
   *
   * Of a list, the first secret is offered and all are accepted, so that you can rotate a secret without an outage.
   *
   * @default none: whoever reaches the port from a private network or this subnet, and knows the cluster's name, can
   *   join
   * @see docs/security.md#the-secret
   * @example
   * await createGroupcache({ secret })
   */
  secret?: Secret | readonly Secret[]
  /**
   * The peer ids that may connect and be members. With `[]`, none may. Give each member a permanent `privateKey`, and
   * all members the same list. You can combine it with `secret`.
   *
   * @default all peers
   * @see docs/security.md#the-allow-list
   * @example
   * await createGroupcache({ allow: process.env.ALLOWED_PEERS?.split(',') ?? [] })
   */
  allow?: ReadonlyArray<string | PeerId>
}

/** A secret of at least 8 bytes; see {@link GroupcacheOptions.secret}. */
export type Secret = string | Uint8Array

/**
 * The events of a cache. Listeners run outside of any caller's async context.
 * @example
 * cache.addEventListener('member:fail', ({ detail }) => console.log(`${detail.displayName} was declared dead`))
 */
export interface GroupcacheEvents {
  /** A member has joined. */
  'member:join': CustomEvent<Member>
  /** A member left gracefully, or was removed by `removePeer` or `setPeers`. */
  'member:leave': CustomEvent<Member>
  /** A member was declared dead. */
  'member:fail': CustomEvent<Member>
  /** Some keys have a new owner. */
  'ring:change': CustomEvent<{ members: readonly Member[] }>
  /**
   * A group begins to serve stale values because its loads fail. Fires again, with `isOver`, when loading works
   * again.
   */
  'group:old': CustomEvent<OldValues>
  /** The option `verify` has found a cached value that differs from the database. */
  'group:mismatch': CustomEvent<Mismatch>
  /** Progress of a hand-over of values to their new owners. Fires after each batch, and at the end. */
  'handover:progress': CustomEvent<HandOverProgress>
}

/** The result of {@link Groupcache.stats}. */
export interface GroupcacheStats {
  /** Members alive or suspect, this one included. */
  members: number
  /** How many other members this member has an open connection to. */
  connections: number
  /** The counters of each group of this process, by its name. */
  groups: Record<string, GroupStats>
}

/** One member of a cluster. {@link StandaloneGroupcache} adds what needs a libp2p node of its own. */
export interface Groupcache extends TypedEventTarget<GroupcacheEvents> {
  /** The cryptographic identity of this member; see {@link GroupcacheOptions.privateKey}. */
  readonly peerId: PeerId
  /** The option `name`, or else the peer id. */
  readonly name: string
  /**
   * How logs and the live page show this member: the option `name`, or else its host and pid, such as `web-1[4711]`.
   */
  readonly displayName: string
  /** The option `cluster`, or else `'default'`. */
  readonly cluster: string
  /** The addresses at which other members reach this one, with its peer id. Empty unless the cache is running. */
  readonly multiaddrs: Multiaddr[]
  /**
   * The members that are alive or suspect, including this one.
   * @example
   * for (const { displayName, state, weight } of cache.members) console.log(displayName, state, weight)
   */
  readonly members: readonly Member[]
  /**
   * Creates a group: a named set of cached values with its own loader. Every member creates the same groups. Called
   * with a name alone, it returns the existing group, or creates one that the first later call with options configures.
   *
   * @throws DuplicateGroupError when this process has a group of that name, and there are options without `replace`
   * @throws InvalidParametersError when an option is wrong, or the name is not a string of 1 to 255 bytes
   * @example
   * const users = cache.group('users', { load: id => db.findUser(id), ttl: '5m' })
   *
   * // in another file
   * const same = cache.group<User>('users')
   */
  group<V, Absent = undefined> (name: string, options?: OptionsWithAbsent<V>): Group<V, Absent>
  group<V> (name: string, options?: GroupOptions<V>): Group<V>
  /**
   * Returns a function like `fn` whose results are cached once for the cluster. They are kept in the group `name`. On a
   * miss, one caller runs `fn` with its own arguments and `this`, and the others wait for the result. The arguments
   * make the key, so they must be data, unless the option `key` is given. An AbortSignal among them ends that caller's
   * wait.
   *
   * @throws as {@link group}
   * @see docs/loaders.md#memoize
   * @example
   * const findUser = cache.memoize('user', (id: string) => db.findUser(id), { ttl: '5m' })
   * await findUser('42')
   * await findUser.remove('42')
   */
  // never[], because a parameter with a default value then keeps the type of that value
  memoize<F extends (...args: never[]) => unknown> (
    name: string, fn: F, options?: MemoizeOptions<Parameters<F>, Awaited<ReturnType<F>>>
  ): Memoized<Parameters<F>, Awaited<ReturnType<F>>>
  /**
   * Removes the values with a tag from every group of the cluster. That includes groups that this process does not
   * have. When the call resolves, no member serves such a value, not even one that a loader was building from a value
   * of another group.
   *
   * @param tag - one tag or several, which are sent together. More than 100,000 remove all values instead
   * @throws InvalidationIncompleteError when a member could not be reached, or this one lacks its `quorum`. The error's
   * `group` may be the empty string
   * @throws InvalidParametersError unless each tag is a well-formed, non-empty string
   * @throws NotStartedError when the cache is not running
   * @see docs/coherence.md
   * @example
   * await db.updateUser('42', changes) // the database first
   * await cache.removeByTag(['user:42', 'users'])
   */
  removeByTag (tag: string | readonly string[], options?: SignalOptions): Promise<void>
  /**
   * Runs a function that changes the database, and then removes tags. It resolves to the function's result. Put the
   * whole transaction inside it.
   *
   * - Inside, on a miss, `getOrSet`, claims, and memoized functions that use `this` or have tags, `key` or
   *   `context: 'caller'` run for the caller alone, and store nothing. `context: 'none'` exempts `getOrSet`, and a
   *   memoized function without tags.
   * - Removals inside, including those of nested calls of `cache.write`, are repeated before the call resolves.
   * - If `fn` throws, the values that it has set are removed.
   * - A call is inside if it has the async context of `fn`, so wrap a task for a shared queue or pool in
   *   `AsyncResource.bind()`.
   *
   * @throws NotStartedError, without calling `fn`, if the cache has stopped or is about to
   * @throws OverloadedError, without calling `fn`, if too many calls are in progress
   * @throws what `fn` throws
   * @throws otherwise as {@link removeByTag}
   * @see docs/tenants-and-transactions.md
   * @example
   * await cache.write(() => db.updateUser(id, changes), { tags: [`user:${id}`] })
   */
  write<T> (fn: () => T | PromiseLike<T>, options?: WriteOptions<T>): Promise<T>
  /**
   * Removes all values from every group of the cluster, for example when a test has reset its database.
   * @throws as {@link removeByTag}
   * @example
   * beforeEach(() => cache.clear())
   */
  clear (options?: SignalOptions): Promise<void>
  /**
   * Connects to a member without discovery. With gossip, that merges the two clusters. With manual membership, it
   * changes only this member's list.
   *
   * @throws PeerUnreachableError when the peer cannot be reached, or is not a member of this cluster
   * @throws HandshakeRefusedError when it has another secret, or `allow` does not list it
   * @throws InvalidParametersError when `peer` is neither `host:port` nor a multiaddr, or is this member's own address
   * @throws NotStartedError when the cache is not running
   * @example
   * await cache.addPeer('10.0.0.7:4001')
   */
  addPeer (peer: string | Multiaddr, options?: SignalOptions): Promise<void>
  /**
   * Excludes a peer from this member's list until `addPeer` or `setPeers` names it again. That holds whatever discovery
   * finds, and also for a peer that is not a member yet. An address of no known peer is ignored.
   *
   * @throws InvalidParametersError when `peer` is neither an address nor a peer id
   * @example
   * await cache.removePeer('10.0.0.7:4001')
   */
  removePeer (peer: string | PeerId | Multiaddr): Promise<void>
  /**
   * Keeps only this member and the listed ones. It connects to the new ones, and removes those that are not listed.
   * With manual membership, keys move once, when every dial has succeeded or failed.
   *
   * @throws AggregateError for the peers that could not be added; the other changes still apply
   * @example
   * await cache.setPeers(['10.0.0.7:4001', '10.0.0.8:4001'])
   */
  setPeers (peers: Iterable<string | Multiaddr>): Promise<void>
  /**
   * Waits until this member has found the others. Call it before your server accepts requests: until a process has
   * joined, it loads values that the cluster has, and its writes wait. With `{ allowAlone: true }`:
   *
   * - If other members can be reached, it waits until this process has connected to each, and up to two seconds for the
   *   values of its keys. A frozen member delays it by two seconds. If all of them have just started too, it takes
   *   about a second.
   * - If none can be reached, it resolves after about a second. If packets are dropped, it takes five seconds for every
   *   16 addresses. The process then runs alone, so use the alert `GroupcacheMembersDisagree` of
   *   docs/operating.md#metrics.
   * - If the other members refuse this process, for example because of a wrong `secret`, it rejects. But two processes
   *   with the same wrong secret form their own cluster.
   *
   * Without `allowAlone`, a refusal is only a warning, and it waits until there are enough members or `signal` aborts.
   *
   * @throws HandshakeRefusedError with `allowAlone`, when this member is alone because the others refuse it
   * @throws NameTakenError while an older process that is still running has this member's `name`
   * @throws the signal's reason when it aborts first: AbortError, TimeoutError, or what it was given
   * @throws NotStartedError when the cache is not running, or stops meanwhile
   * @example
   * await cache.ready({ allowAlone: true })
   * server.listen(3000)
   */
  ready (options: {
    /**
     * How many members to wait for, including this one.
     * @default 2 with `allowAlone`; otherwise 1, which waits for no other member
     */
    members?: number | undefined
    /**
     * Also resolves with fewer members, once all of `discovery` has been asked and those found have been dialled.
     * @default false
     */
    allowAlone?: boolean | undefined
  } & SignalOptions): Promise<void>
  /**
   * Returns the numbers of members and connections, and the counters of each group in this process.
   * @example
   * const { members, connections, groups } = cache.stats()
   */
  stats (): GroupcacheStats
  /**
   * Starts the member again after `stop()`. `createGroupcache` returns a cache that is running, and then this call does
   * nothing.
   *
   * @throws ListenError when it cannot listen
   * @example
   * await cache.stop()
   * await cache.start()
   */
  start (): Promise<void>
  /**
   * Leaves the cluster gracefully. It hands over this member's values, unless that was done already, and waits for up
   * to 10 seconds for the writes in progress. Then it leaves, rejects pending calls and closes everything.
   * {@link stopOnSignals} calls it when the process is told to end.
   *
   * @see docs/deploying.md#graceful-shutdown
   * @example
   * await cache.stop()
   */
  stop (): Promise<void>
  /**
   * Calls {@link stop} at the end of a block with `await using`.
   * @example
   * await using cache = await createGroupcache()
   */
  [Symbol.asyncDispose] (): Promise<void>
}

/**
 * What {@link createGroupcache} returns: a {@link Groupcache} with a libp2p node of its own. Only `libp2p`, `handOver`,
 * `unref` and `ref` are missing from a cache that runs in your own libp2p node.
 */
export interface StandaloneGroupcache extends Groupcache {
  /**
   * The libp2p node that was made for this cache. To publish your own pub/sub topics, you need your own node instead;
   * see {@link groupcache}.
   */
  readonly libp2p: Libp2p
  /**
   * Hands this member's values to the others, as `stop()` does first. The option `handOver` limits it. Gets are
   * answered until `stop()`, so this can run while a web server still answers its last requests; {@link stopOnSignals}
   * does both.
   *
   * @example
   * import { endServer } from 'groupcache'
   *
   * await Promise.all([cache.handOver(), endServer(server)])
   * await cache.stop()
   */
  handOver (): Promise<void>
  /**
   * Lets the process exit without `stop()`, like `unref()` of Node's servers and timers. Pending calls still keep the
   * process running. As at any exit, the member says goodbye to the others, but only `stop()` hands its values over.
   *
   * @example
   * const cache = (await createGroupcache({ weight: 0 })).unref()
   */
  unref (): this
  /**
   * Undoes {@link unref}.
   * @example
   * cache.ref()
   */
  ref (): this
}

/** What a discovery method of your own may use. It gets this when the member starts. */
export interface DiscoveryContext {
  /** The name of the cluster. */
  readonly cluster: string
  /** This member's peer id. */
  readonly peerId: PeerId
  /** libp2p's debug logger. */
  readonly log: Logger
  /** The parts of the libp2p node. */
  readonly components: GroupcacheComponents
  /** This member's own addresses, peer id included. */
  addresses (): Multiaddr[]
  /** Connects and makes the peer a member. Rejects as `addPeer` does; resolves at once for a member. */
  connect (peer: string | Multiaddr, options?: SignalOptions): Promise<PeerId>
  /**
   * Takes a promise that settles when the method has its list of peers, and returns it. `ready({ allowAlone: true })`
   * waits for that promise, and for the dials that `connect` and `replace` begin.
   *
   * @returns the promise
   */
  follow?<T> (asking: Promise<T>): Promise<T>
  /**
   * Whether a peer need not be dialled: it is a member (with manual membership, a connected one), or the user removed
   * it.
   */
  connected (peer: PeerId): boolean
  /**
   * Reports the method's complete list of peers, which may include this member. With manual membership, the peers
   * become the lists of all methods together, plus the peers that they added by `connect`. Otherwise each call dials,
   * in the background, the listed peers that are not members yet; addresses that do not answer are dialled less and
   * less often.
   *
   * A faulty list is logged, and causes no peer to be dropped: one that is empty, has an item that is not an address,
   * or has more than 1,000 items. Addresses that do not answer are logged, too.
   *
   * @throws TypeError if it is not iterable
   */
  replace (peers: Iterable<string | Multiaddr>): Promise<void>
}

/**
 * A running discovery method. If it throws or rejects when it is created, started or stopped, the member logs that and
 * continues without it. The member waits at most a second for `start` or `stop`.
 */
export interface DiscoverySource {
  start (): void | Promise<void>
  stop (): void | Promise<void>
}

/**
 * A discovery method, as the option `discovery` takes it. The same one may be given to several members.
 * @see docs/discovery.md#a-method-of-your-own
 */
export type Discovery = (context: DiscoveryContext) => DiscoverySource
