// The public types of a node. Numbers are milliseconds or bytes.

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
} from './group.js'
import type { MemoizeOptions, Memoized } from './memoize.js'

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
  /** If present, this node registers its metrics here; see docs/operating.md. */
  metrics?: Metrics | undefined
}

export interface RpcInit {
  /**
   * How long a peer may stay silent, with a request open, before it counts as unreachable. A slow
   * load is not silence: a peer that works on one still answers pings.
   *
   * @default 10_000
   */
  timeout?: Duration | undefined
}

/**
 * How often members probe each other, and how long they wait before they declare one dead. All in milliseconds except
 * `indirectProbes`.
 */
export interface Timing {
  /** Time between two probes that a node sends: SWIM's protocol period. */
  probeInterval: number
  /**
   * A probed member is suspected if it has not answered within this time, neither directly nor through other members.
   */
  probeTimeout: number
  /**
   * If enough others suspect a member too, it is probed one last time after this long, and declared dead if it stays
   * silent.
   */
  suspicionMin: number
  /** Replaces `suspicionMin` when no other member shares the suspicion. */
  suspicionMax: number
  /** How many others are asked to probe a member that does not answer. */
  indirectProbes: number
  /** One dead member is redialled this often: that is what heals a partition. */
  redialInterval: number
  /** A random member's table is compared with ours this often. */
  exchangeInterval: number
}

export type TimingPreset = 'local' | 'lan' | 'wan'

/**
 * How members probe each other: a preset, and the timings that override it.
 *
 * `lan`, the default, declares a killed process dead at once, and a frozen one within 5 s. `local`, for processes of
 * one machine, is faster; `wan`, for members far apart, waits longer. docs/options.md has the details.
 */
export interface MembershipInit extends Partial<Record<Exclude<keyof Timing, 'indirectProbes'>, Duration>> {
  indirectProbes?: number
  /** @default 'lan' */
  preset?: TimingPreset | undefined
}

/**
 * Limits for the hand-over, in which a stopping node passes its values to their new owners, the most recently used
 * first.
 */
export interface HandOverInit {
  /** How long the hand-over may delay `stop()`. @default 5_000 */
  timeout?: Duration | undefined
  /** Bytes of values, keys and bookkeeping, all groups together. @default 1 GiB */
  maxBytes?: Size | undefined
}

export interface HandOverProgress {
  /** 'stop': this node is about to leave. 'ring change': members have joined, or their weights have changed. */
  readonly reason: 'stop' | 'ring change'
  /**
   * How many values this node has offered to their new owners so far. When a further change of the ring ends the
   * hand-over, the values that still waited count too.
   */
  readonly offered: number
  /** How many of the offered values their new owners have by now. */
  readonly taken: number
  /** Bytes that the taken values occupied on this node. */
  readonly bytes: number
  /** The hand-over has ended: everything is handed over, its time is up, or no member takes the rest. */
  readonly isDone: boolean
}

/**
 * A group serves stale values, by `staleWhileRevalidate` or `staleIfError`, because loads fail in this process.
 */
export interface OldValues {
  readonly group: string
  /** When loading began to fail. */
  readonly since: Date
  /** The failure. */
  readonly reason: Error
  /** True when loading works again. */
  readonly isOver: boolean
}

/** A cached value differs from its source, and no removal has reached it; see {@link GroupOptions.verify}. */
export interface Mismatch {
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

export interface WriteOptions<T> {
  /**
   * The tags to remove from every group when the function ends. An array is also removed if the function throws. A
   * function gets the result, and is not called after an error.
   */
  tags?: readonly string[] | ((result: T) => readonly string[]) | undefined
}

export interface GroupcacheInit {
  /**
   * Nodes of other clusters are never joined. Nodes with the same name are one cluster, whatever code they run. Without
   * a name, only copies of the same application join. An application is identified by the name in the nearest
   * `package.json` above the main script, else by the script's own name.
   *
   * @default 'default'
   */
  cluster?: string | undefined
  /**
   * This node's position on the ring; give it a stable one and a restart gets the same keys back. Each process needs
   * its own name. If two live processes share one, the older keeps it; the other owns nothing, and its `ready` rejects
   * with NameTakenError.
   *
   * @default the peer id; logs and the live page then show the host and pid
   */
  name?: string | undefined
  /**
   * This node's share of the ring, relative to the others'. From 0.1 to 10; or 0: a client-only member. It owns no
   * keys, and keeps only hot copies, as every member does. Its loaders run for keys whose owners have no loader.
   *
   * @default 1
   */
  weight?: number | undefined
  /**
   * The failure zone of this node: a data centre, a rack, or a cloud's availability zone such as 'eu-1a'. In groups
   * with `copies: 2` the replica of a value goes to another zone, if there is one, else to another machine, if
   * there is one.
   *
   * @default the environment's GROUPCACHE_ZONE. Without either, only machines count; nodes detect by themselves which
   * of them share a machine
   */
  zone?: string | undefined
  /**
   * Protects against split brain. While this node is in contact with fewer members of weight above 0, itself included,
   * it serves and stores nothing: its gets run the loader, and its removals and sets reject with
   * InvalidationIncompleteError. Give all members the same number: more than half of the most that ever run at once.
   *
   * @default no quorum: each side of a partition goes on by itself
   */
  quorum?: number | undefined
  /**
   * The longest time that a removal or a set keeps its caller waiting, for example for a frozen member. The call then
   * resolves, and the write goes on in the background: until it is complete, reads may be stale. A set whose owner has
   * not stored the value by then ends as a removal. Not with `quorum`.
   *
   * @default no limit: a call resolves when its write is complete
   */
  maxWriteWait?: Duration | undefined
  /**
   * This node keeps values of every group that any member has, and needs no code for them. If a value is missing, a
   * member that asks for it and has the loader loads it, once for the cluster.
   *
   * @default false
   */
  store?: boolean | undefined
  /** Sources that look for other members; all run at the same time. [] = none. @default [mdns()] */
  discovery?: Discovery[] | undefined
  /**
   * 'gossip': members exchange who is in the cluster. 'manual': the ring is this node plus what
   * `addPeer` and `setPeers` were given, and changes only through these calls. @default 'gossip'
   */
  membership?: 'gossip' | 'manual' | MembershipInit | undefined
  rpc?: RpcInit | undefined
  /**
   * Bytes that all groups of this process may take together; each group's own `maxBytes` applies as well. Beyond this
   * limit, values are evicted across all groups, by the same rules as within one group.
   *
   * @default a quarter of the memory that the process may take, or half of V8's heap if that is less; never less than
   * the sum of the groups' explicit `maxBytes`. With `store`: half of that memory, or all of the heap
   */
  maxBytes?: Size | undefined
  /**
   * Limits the hand-over that `stop()` does before it leaves the cluster: this node gives up its keys, keeps answering,
   * and passes its values to their new owners, the most recently used first. Manual membership has no hand-over,
   * because the other members are not notified of the change.
   */
  handOver?: HandOverInit | undefined
  /**
   * A folder in which values outlive a restart of the whole cluster. `stop()` writes the values there that it cannot
   * hand to another member, and the next processes restore the values of their own keys. All members of the cluster
   * must share it. `handOver` limits how long that takes, and how much is kept.
   *
   * @default none: when the last member stops, its values are gone
   */
  folder?: string | undefined
  /**
   * Where this node logs, one line each, that a member died, is back or has left, that a loader fails or has recovered,
   * that a group has too little memory, or that a member cannot be reached: `console`, or a logger of pino or winston.
   * false: no log, but a group that serves stale values still causes Node.js warnings.
   *
   * @default Node.js warnings, except for members that leave; docs/troubleshooting.md has their codes
   */
  log?: GroupcacheLog | false | undefined
}

/**
 * The logger methods that this node calls. `console` and the loggers of pino and winston have them. A logger that also
 * has `child(fields)`, as pino and winston do, gets the fields of each line that way.
 */
export interface GroupcacheLog {
  info (message: string): void
  warn (message: string): void
}

export interface GroupcacheOptions extends GroupcacheInit {
  /**
   * Addresses to listen on, as `host:port` or multiaddrs.
   *
   * @default ['0.0.0.0:0'], or ['[::]:0'] on a host that has IPv6 alone
   */
  listen?: string[] | undefined
  /** Addresses to announce to the others, instead of those that this node listens on. */
  announce?: string[] | undefined
  /** @default a fresh Ed25519 key */
  privateKey?: PrivateKey | undefined
  /**
   * Metrics of libp2p and of this cache: `prometheusMetrics()`, which by default clears the application's own
   * metrics, or `openTelemetryMetrics()`.
   * @default none
   */
  // eslint-disable-next-line @typescript-eslint/no-explicit-any -- each implementation names the components it needs
  metrics?: ((components: any) => Metrics) | undefined
  /**
   * Only nodes with the same secret can connect. At least 8 bytes; a string counts as its UTF-8. Use
   * 32 random bytes: anybody who can reach the port can test guesses without limit. Of a list, the first
   * is offered and all are accepted, so that a secret can be replaced without an outage.
   *
   * @default none: whoever can reach the port, and knows the cluster's name, can join
   */
  secret?: Secret | readonly Secret[]
  /**
   * Ids of the peers that may connect and be members; [] = none. Give each node a fixed private
   * key, and all nodes the same list. Combines with `secret`.
   *
   * @default all
   */
  allow?: ReadonlyArray<string | PeerId>
}

export type Secret = string | Uint8Array

export interface GroupcacheEvents {
  /** A member was added. */
  'member:join': CustomEvent<Member>
  /** A member left gracefully, or was removed by `removePeer` or `setPeers`. */
  'member:leave': CustomEvent<Member>
  /** A member was declared dead. */
  'member:fail': CustomEvent<Member>
  /** The ring has changed: some keys have another owner. */
  'ring:change': CustomEvent<{ members: readonly Member[] }>
  /**
   * A group begins to serve stale values because its loads fail. Fires again, with `isOver`, when loading works
   * again.
   */
  'group:old': CustomEvent<OldValues>
  /** The option `verify` has found a stale value. */
  'group:mismatch': CustomEvent<Mismatch>
  /** Progress of a hand-over of values to their new owners. Fires after each batch, and at the end. */
  'handover:progress': CustomEvent<HandOverProgress>
}

export interface GroupcacheStats {
  /** Members alive or suspect, this one included. */
  members: number
  /** How many other members this node has an open connection to. */
  connections: number
  groups: Record<string, GroupStats>
}

export interface Groupcache extends TypedEventTarget<GroupcacheEvents> {
  readonly peerId: PeerId
  readonly name: string
  /** See {@link Member.displayName}. */
  readonly displayName: string
  readonly cluster: string
  /** Where other nodes reach this one, peer id included; empty until started. */
  readonly multiaddrs: Multiaddr[]
  /** Alive and suspect members, this node included. */
  readonly members: readonly Member[]
  /**
   * Creates a group: a separate cache with its own loader. Every member creates the same groups. Called with a name
   * alone, it returns the existing group, or creates one that the first later call with options configures.
   *
   * ```ts
   * const users = cache.group('users', { load: async id => db.findUser(id), ttl: 60_000 })
   * ```
   *
   * @throws DuplicateGroupError when this node has a group of that name, and there are options without `replace`
   * @throws InvalidParametersError when an option is wrong
   */
  group<V, Absent = undefined> (name: string, options?: OptionsWithAbsent<V>): Group<V, Absent>
  group<V> (name: string, options?: GroupOptions<V>): Group<V>
  /**
   * Returns a function like `fn` whose results are cached once for the cluster, in the group `name`. On a miss, one
   * caller runs `fn` with its own arguments and `this`, and the others wait for the result. The arguments make the key,
   * so they must be data, unless the option `key` is given. An AbortSignal among them ends that caller's wait.
   *
   * ```ts
   * const quote = cache.memoize('quote', (id: number, currency: string) => db.quote(id, currency), { ttl: '5m' })
   * await quote(7, 'USD')
   * await quote.remove(7, 'USD')
   * ```
   *
   * @throws what {@link group} throws
   */
  // never[], because a parameter with a default value then keeps the type of that value
  memoize<F extends (...args: never[]) => unknown> (
    name: string, fn: F, options?: MemoizeOptions<Parameters<F>, Awaited<ReturnType<F>>>
  ): Memoized<Parameters<F>, Awaited<ReturnType<F>>>
  /**
   * Removes the values with a tag from every group of the cluster, whether or not this process has the group. When it
   * resolves, no member serves such a value, not even one that a loader was building from a value of another group.
   *
   * ```ts
   * await db.updateProduct(7, { price })
   * await cache.removeByTag(['product:7', 'products'])
   * ```
   *
   * @param tag - one tag or several, which are sent together. More than 100,000 remove all values instead
   * @throws InvalidationIncompleteError when a member could not be reached; its `group` may be the empty string
   */
  removeByTag (tag: string | readonly string[], options?: SignalOptions): Promise<void>
  /**
   * Runs a function that writes to the source, and then removes tags. Put the whole transaction inside it.
   *
   * ```ts
   * const order = await cache.write(() => db.transaction(checkout), { tags: ['orders'] })
   * ```
   *
   * Inside, closures, claims and memoized functions with tags, `key`, a `this` or `context: 'caller'` run for the
   * caller alone, and store nothing. Removals inside, including those of nested writes, are repeated before the write
   * resolves. If `fn` throws, the values that it has set are removed. A call is inside if it has the async context of
   * `fn`, so wrap a task for a shared queue or pool in `AsyncResource.bind()`.
   *
   * @throws NotStartedError, without calling `fn`, if the node has stopped or is about to; what `fn` throws; otherwise
   * as {@link removeByTag}
   */
  write<T> (fn: () => T | PromiseLike<T>, options?: WriteOptions<T>): Promise<T>
  /**
   * Removes all values from every group of the cluster, for example when a test has reset its database.
   * @throws as {@link removeByTag}
   */
  clear (options?: SignalOptions): Promise<void>
  /**
   * Connects to a peer and puts it on the ring. In gossip mode that joins the two clusters; in
   * manual mode it changes this node's view alone.
   *
   * @throws PeerUnreachableError when it cannot be connected to or is not a member of this cluster; the ring is
   * unchanged
   * @throws HandshakeRefusedError when it has another secret, or `allow` does not list it; the ring is unchanged
   * @throws InvalidParametersError when `peer` is neither `host:port` nor a multiaddr, or is this node's own
   * @throws NotStartedError before `start` and after `stop`
   */
  addPeer (peer: string | Multiaddr, options?: SignalOptions): Promise<void>
  /**
   * Takes a peer off this node's ring until `addPeer` or `setPeers` names it again, whatever discovery finds. A peer
   * that is not a member is kept off the ring in the same way. An address of no known peer is ignored.
   */
  removePeer (peer: string | PeerId | Multiaddr): Promise<void>
  /**
   * Makes the ring this node and `peers`: connects to the new ones, removes those not listed. With manual
   * membership the ring changes once, when every dial has succeeded or failed.
   *
   * @throws AggregateError for the peers that could not be added; the other changes still apply
   */
  setPeers (peers: Iterable<string | Multiaddr>): Promise<void>
  /**
   * Resolves when this node sees at least that many members, itself included. With `allowAlone` it waits only for
   * members that exist: a node that is alone resolves after about a second, when it has asked all sources of
   * `discovery`.
   *
   * ```ts
   * await cache.ready({ members: 2, allowAlone: true })   // before the web server listens
   * ```
   *
   * @throws the signal's reason when it aborts first: AbortError, TimeoutError, or what it was given
   * @throws NotStartedError when the node is stopped meanwhile
   * @throws NameTakenError while an older process that is still running has this node's `name`
   * @throws HandshakeRefusedError with `allowAlone`, when this node is alone because the others refuse it
   */
  ready (options: {
    members: number
    allowAlone?: boolean | undefined
    /** @deprecated Use `allowAlone`. */
    ifThere?: boolean | undefined
  } & SignalOptions): Promise<void>
  stats (): GroupcacheStats
  start (): Promise<void>
  /**
   * Hands over this node's values, unless that was done already, and waits for up to 10 seconds for the writes in
   * progress. Then it leaves the cluster, rejects pending calls and closes everything.
   */
  stop (): Promise<void>
  [Symbol.asyncDispose] (): Promise<void>
}

/** What `createGroupcache` returns: the service together with the libp2p node made for it. */
export interface StandaloneGroupcache extends Groupcache {
  readonly libp2p: Libp2p
  /**
   * Hands this node's values to the other members, as `stop()` does first, within the limits of the option `handOver`.
   * Gets are answered until `stop()`, so this can run while a web server still answers its last requests;
   * `stopOnSignals` does both.
   */
  handOver (): Promise<void>
  /**
   * Lets the process end while this node runs, like `unref()` of Node's servers and timers. Pending calls still keep
   * the process running.
   */
  unref (): this
  /** Undoes {@link unref}. */
  ref (): this
}

/** What a discovery source may use; handed to it when the node starts. */
export interface DiscoveryContext {
  readonly cluster: string
  readonly peerId: PeerId
  readonly log: Logger
  readonly components: GroupcacheComponents
  /** This node's own addresses, peer id included. */
  addresses (): Multiaddr[]
  /** Connects and makes the peer a member. Rejects as `addPeer` does; resolves at once for a member. */
  connect (peer: string | Multiaddr, options?: SignalOptions): Promise<PeerId>
  /**
   * A source passes a promise that settles when it has its list of peers. `ready({ allowAlone: true })` waits for that
   * promise, and for the dials that `connect` and `replace` begin.
   *
   * @returns the promise
   */
  follow?<T> (asking: Promise<T>): Promise<T>
  /**
   * Whether a source need not dial a peer: the peer is a member (in manual mode, a connected one), or the user removed
   * it.
   */
  connected (peer: PeerId): boolean
  /**
   * Reports the source's complete list of peers, which may include this node. In manual mode the peers become the lists
   * of all sources together, plus the peers that sources added by `connect`. Otherwise each call dials, in the
   * background, the listed peers that are not members yet; addresses that do not answer are dialled less and less
   * often.
   *
   * A faulty list is logged, and causes no peer to be dropped: one that is empty, has an item that is not an
   * address, or has more than 1,000 items. Addresses that do not answer are logged, too.
   *
   * @throws TypeError if it is not iterable
   */
  replace (peers: Iterable<string | Multiaddr>): Promise<void>
}

/**
 * If a source throws or rejects when it is created, started or stopped, the node logs that and continues without it.
 * The node waits at most a second for `start` or `stop`.
 */
export interface DiscoverySource {
  start (): void | Promise<void>
  stop (): void | Promise<void>
}

/** Creates a source for one node. Sources can be combined; the same one may be given to several nodes. */
export type Discovery = (context: DiscoveryContext) => DiscoverySource
