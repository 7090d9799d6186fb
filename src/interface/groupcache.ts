// The public types of a node. Durations are milliseconds and sizes are bytes, everywhere.

import type { GossipSub } from '@libp2p/gossipsub'
import type { ComponentLogger, Libp2p, Libp2pEvents, Logger, Metrics, PeerId, PeerStore, PrivateKey, TypedEventTarget, Upgrader } from '@libp2p/interface'
import type { AddressManager, ConnectionManager, Registrar } from '@libp2p/interface-internal'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { Libp2pOptions } from 'libp2p'
import type { Group, GroupOptions, GroupStats, OptionsWithAbsent, SignalOptions, Member } from './group.js'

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
  /** Carries membership news; needed unless `membership` is 'manual'. */
  pubsub: GossipSub
  /** Where it is there, this node's metrics are registered with it; see docs/operating.md. */
  metrics?: Metrics | undefined
}

export interface RpcInit {
  /**
   * How long a peer may stay silent, with a request open, before it counts as unreachable. A slow
   * load is not silence: a peer that works on one still answers pings.
   *
   * @default 10_000
   */
  timeout?: number | undefined
}

/** How often members look after each other, and how long they wait before they give one up. All in milliseconds but `indirectProbes`. */
export interface Timing {
  /** Between two probes of one node: SWIM's protocol period. */
  probeInterval: number
  /** A probed member that has not answered by then, neither to us nor to those we asked, is suspected. */
  probeTimeout: number
  /** A suspected member is probed one last time after so long, and dead if it is silent, when enough others suspect it as well. */
  suspicionMin: number
  /** And after so long when nobody else does. */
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
 * How members look after each other: a preset, and what is to be different from it.
 *
 * `lan`, the default, gives up a killed process at once and a frozen one within 5 s; `local`, for processes of one machine, is quicker;
 * `wan`, for members far apart, is more patient. docs/membership.md has the formulas.
 */
export interface MembershipInit extends Partial<Timing> {
  /** @default 'lan' */
  preset?: TimingPreset | undefined
}

/** How a node that stops passes what it has on to the members that own it then, the values used last first. */
export interface HandOverInit {
  /** Milliseconds for which it may hold up `stop()`. @default 5_000 */
  timeout?: number | undefined
  /** Bytes of values, keys and bookkeeping, all groups together. @default 1 GiB */
  maxBytes?: number | undefined
}

export interface HandOverProgress {
  /** 'stop': this node is about to go. 'ring change': others have come, or have other weights. */
  readonly reason: 'stop' | 'ring change'
  /** Keys whose values were here and that other members own now. */
  readonly offered: number
  /** Those of them that their new owners have by now. */
  readonly taken: number
  /** What the values of these took here. */
  readonly bytes: number
  /** There will be no more of it: all is handed over, its time is up, or nobody takes the rest. */
  readonly isDone: boolean
}

/** A group answers with old values, by `staleWhileRevalidate` or `staleIfError`, because loading fails at this process. */
export interface OldValues {
  readonly group: string
  /** When loading began to fail. */
  readonly since: Date
  /** The failure. */
  readonly reason: Error
  /** Values are loaded again. */
  readonly isOver: boolean
}

export interface GroupcacheInit {
  /**
   * Nodes of other clusters are never joined. Those with the same name are one cluster, whatever they run. Without one, only copies of the same
   * application join: it is known by the name in the nearest `package.json` above the main script, else by the script's own name.
   *
   * @default 'default'
   */
  cluster?: string | undefined
  /**
   * This node's position on the ring; give it a stable one and a restart gets the same keys back. One for each process: of two that are
   * alive the older one has it, and the other owns nothing, and says so: `ready` rejects with NameTakenError.
   *
   * @default the peer id
   */
  name?: string | undefined
  /**
   * This node's share of the ring, relative to the others'. From 0.1 to 10; or 0: it only asks. It owns no key, and keeps only copies for a moment, as every
   * member does. Its loaders run for keys whose owners have none.
   *
   * @default 1
   */
  weight?: number | undefined
  /**
   * What this node shares with others that may fail together, beside their machine: a data centre, a rack, a cloud's availability zone such as 'eu-1a'. Of groups with
   * `copies: 2` the second copy of a value goes to another zone, if there is one, else to another machine, if there is one.
   *
   * @default the environment's GROUPCACHE_ZONE. Without either, machines alone count, and nodes know by themselves which of them share one
   */
  zone?: string | undefined
  /**
   * This node keeps values of every group that any member has, and needs no code for them. Who asks for a value that is not there and has the loader makes it, once
   * for the cluster.
   *
   * @default false
   */
  store?: boolean | undefined
  /** Where other members are looked for, all at once. [] = nowhere. @default [mdns()] */
  discovery?: Discovery[] | undefined
  /**
   * 'gossip': members tell each other who is there. 'manual': the ring is this node plus what
   * `addPeer` and `setPeers` were given, and stays so until told otherwise. @default 'gossip'
   */
  membership?: 'gossip' | 'manual' | MembershipInit | undefined
  rpc?: RpcInit | undefined
  /**
   * What all groups of this process may take together; each group's own `maxBytes` holds below it. Beyond it goes what was not used for the longest
   * time, in whichever group.
   *
   * @default a quarter of the memory that the process may take, or half of V8's heap where that is less; never less than groups were given by their own `maxBytes`
   */
  maxBytes?: number | undefined
  /**
   * What `stop()` does before it says goodbye: this node owns nothing any more, goes on answering, and passes its values on to those who own
   * them now, the ones used last first. Not in manual membership, where the others are told by nobody.
   */
  handOver?: HandOverInit | undefined
  /**
   * A folder in which values outlive a restart of everything. What `stop()` can hand to no other member is written there, and the next processes take up
   * what is theirs. Processes of one machine share it. `handOver` limits how long that takes, and how much is kept.
   *
   * @default none: when the last member stops, its values are gone
   */
  folder?: string | undefined
  /**
   * Where this node says, in a line each, that a member died, is back or has left, that a loader fails or is well again, and that something has too little
   * memory or cannot be reached: `console`, or what pino or winston make. false: nowhere.
   *
   * @default warnings of Node, which it prints; docs/troubleshooting.md has their codes
   */
  log?: GroupcacheLog | false | undefined
}

/** What `console` has, and the loggers of pino and winston. */
export interface GroupcacheLog {
  info (message: string): void
  warn (message: string): void
}

export interface GroupcacheOptions extends GroupcacheInit {
  /** Multiaddrs to listen on. @default ['/ip4/0.0.0.0/tcp/0'], or ['/ip6/::/tcp/0'] on a host that has IPv6 alone */
  listen?: string[] | undefined
  /** Multiaddrs to tell the others instead of those that are listened on. */
  announce?: string[] | undefined
  /** @default a fresh Ed25519 key */
  privateKey?: PrivateKey | undefined
  /** Metrics of libp2p and of this cache: `prometheusMetrics()`, which clears those of the application unless it is told not to, or `openTelemetryMetrics()`. @default none */
  metrics?: NonNullable<Libp2pOptions['metrics']> | undefined
  /**
   * Only nodes with the same secret can connect. At least 8 bytes; a string counts as its UTF-8. Best
   * are 32 random bytes: whoever can reach the port can test guesses at leisure. Of a list, the first
   * is offered and all are accepted, so that a secret can be replaced without an outage.
   *
   * @default none: whoever can reach the port, and knows the cluster's name, can join
   */
  secret?: Secret | readonly Secret[]
  /**
   * Ids of the peers that may connect and be members; [] = none. Give the nodes private keys that
   * stay, and all the same list. Combines with `secret`.
   *
   * @default all
   */
  allow?: ReadonlyArray<string | PeerId>
}

export type Secret = string | Uint8Array

export interface GroupcacheEvents {
  /** A member was added. */
  'member:join': CustomEvent<Member>
  /** A member said goodbye, or was removed by `removePeer` or `setPeers`. */
  'member:leave': CustomEvent<Member>
  /** A member is gone without a goodbye. */
  'member:fail': CustomEvent<Member>
  /** The ring has changed: some keys have another owner. */
  'ring:change': CustomEvent<{ members: readonly Member[] }>
  /** A group begins to live on old values, because new ones cannot be loaded; and once more when that is over. */
  'group:old': CustomEvent<OldValues>
  /** Values are handed over to those who own them now: after each part of them, and when there will be no more of it. */
  'handover:progress': CustomEvent<HandOverProgress>
}

export interface GroupcacheStats {
  /** Members alive or suspect, this one included. */
  members: number
  /** Open connections to other members. */
  connections: number
  groups: Record<string, GroupStats>
}

export interface Groupcache extends TypedEventTarget<GroupcacheEvents> {
  readonly peerId: PeerId
  readonly name: string
  readonly cluster: string
  /** Where other nodes reach this one, peer id included; empty until started. */
  readonly multiaddrs: Multiaddr[]
  /** Alive and suspect members, this node included. */
  readonly members: readonly Member[]
  /**
   * Creates a group: a cache of its own with its own loader. Every member creates the same groups. By its name alone, without options, it is
   * the one that is there; where there is none yet, whoever comes with options says what it is.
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
   * Connects to a peer and puts it on the ring. In gossip mode that joins the two clusters; in
   * manual mode it changes this node's view alone.
   *
   * @throws PeerUnreachableError when it cannot be connected to or is no member of this cluster; the ring is unchanged
   * @throws HandshakeRefusedError when it has another secret, or `allow` does not list it; the ring is unchanged
   * @throws InvalidParametersError when `peer` is no multiaddr, or is this node's own
   * @throws NotStartedError before `start` and after `stop`
   */
  addPeer (peer: string | Multiaddr, options?: SignalOptions): Promise<void>
  /** Takes a peer off this node's ring until `addPeer` or `setPeers` names it again, whatever discovery finds. One that is no member is kept off it in the same way; an address that is nobody's is ignored. */
  removePeer (peer: string | PeerId | Multiaddr): Promise<void>
  /**
   * Makes the ring this node and `peers`: connects to the new ones, removes those not listed.
   *
   * @throws AggregateError of those that could not be added; the rest is applied
   */
  setPeers (peers: Iterable<string | Multiaddr>): Promise<void>
  /**
   * Resolves when this node sees at least that many members, itself included. With `ifThere` it waits only for members that there are: whoever is alone
   * knows it after a second or so, when all sources of `discovery` were asked.
   *
   * ```ts
   * await cache.ready({ members: 2, ifThere: true })   // before the web server listens
   * ```
   *
   * @throws the signal's reason when it aborts first: AbortError, TimeoutError, or what it was given
   * @throws NotStartedError when the node is stopped meanwhile
   * @throws NameTakenError while another live process, that is older, has this node's `name`
   */
  ready (options: { members: number, ifThere?: boolean | undefined } & SignalOptions): Promise<void>
  stats (): GroupcacheStats
  start (): Promise<void>
  /** Hands over what this node has, unless that was done; says goodbye to the others, rejects what is pending and closes everything. */
  stop (): Promise<void>
  [Symbol.asyncDispose] (): Promise<void>
}

/** What `createGroupcache` returns: the service together with the libp2p node made for it. */
export interface StandaloneGroupcache extends Groupcache {
  readonly libp2p: Libp2p
  /**
   * Gives the others what this node has, as `stop()` does first, within the limits of the option `handOver`. Gets are answered until `stop()`, so this can run while a web server
   * still answers its last requests; `stopOnSignals` does both.
   */
  handOver (): Promise<void>
  /** The process may end although this node runs, as with Node's servers and timers. Calls that wait for the node are waited for. */
  unref (): this
  /** Takes {@link unref} back. */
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
   * To be called with a promise that settles when the source knows whom it lists: `ready({ ifThere: true })` waits for that, and for what `connect` and
   * `replace` begin.
   *
   * @returns the promise
   */
  follow?<T> (asking: Promise<T>): Promise<T>
  /** Whether nothing is to be done about a peer: it is a member (in manual mode, a connected one), or the user removed it. */
  connected (peer: PeerId): boolean
  /**
   * The complete list as the source knows it, this node itself among it if that is easier. In manual mode the lists
   * of all sources together become the peers, whoever a source connected to besides; otherwise those listed who are
   * no members yet are dialled, in the background and at every call, those that do not answer less and less often.
   *
   * What is wrong with a list is logged, and nobody is dropped because of it: it is empty, something in it is no
   * address, or it has more than 1,000. So are addresses that do not answer.
   *
   * @throws TypeError when it is no iterable
   */
  replace (peers: Iterable<string | Multiaddr>): Promise<void>
}

/**
 * One that throws, or rejects, when it is made, started or stopped is logged, and its node goes on without it. A node
 * waits for a second at most.
 */
export interface DiscoverySource {
  start (): void | Promise<void>
  stop (): void | Promise<void>
}

/** Makes a source for one node. Sources are combinable; the same one may be given to several nodes. */
export type Discovery = (context: DiscoveryContext) => DiscoverySource
