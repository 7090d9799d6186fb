// One process: a real member but for libp2p, in whose place is the simulated network.

import { tellGroups } from '../../../src/cluster/group-holders.js'
import { RingCore, handOver, sayGoodbye } from '../../../src/cluster/ring-core.js'
import { DEFAULT_FORMAT } from '../../../src/constants.js'
import { valuesOfMember } from '../../../src/folder/of-member.js'
import { CacheGroup } from '../../../src/group/cache-group.js'
import { GroupHandle } from '../../../src/group/group-handle.js'
import { groupSettings } from '../../../src/group/settings.js'
import { isPresent } from '../../../src/membership/member-record.js'
import { Membership } from '../../../src/membership/membership.js'
import { SimClock } from './sim-clock.js'
import { SimTransport, peerIdOf } from './sim-transport.js'
import type { KeptValues } from '../../../src/folder/kept-values.js'
import type { GroupServer } from '../../../src/group/peers.js'
import type { GroupOptions } from '../../../src/interface/group.js'
import type { Timing } from '../../../src/interface/groupcache.js'
import type { MemberRecord } from '../../../src/membership/member-record.js'
import type { Cause, Host } from './sim-clock.js'
import type { ConnectionEnd } from './sim-connection.js'
import type { SimMachine } from './sim-machine.js'
import type { SimNetwork } from './sim-network.js'
import type { Origin, Versioned } from './origin.js'
import type { Makers } from './plan.js'
import type { Trace } from './trace.js'
import type { Logger } from '@libp2p/interface'

const HAND_OVER_TIMEOUT = 5_000

const SEED_INTERVAL_ALONE = 1_500
const SEED_INTERVAL = 10_000
/** A process has looked for others by then. */
const LOOKED_AFTER = 1_200

/** Where a process says that it runs; as a member of an earlier version it says nothing. */
export type Place = Pick<MemberRecord, 'zone' | 'machine'>

export interface SimNodeInit {
  network: SimNetwork
  id: string
  name: string
  origin: Origin
  options: Partial<GroupOptions<Versioned>>
  /** @default 'load' */
  makers?: Makers
  /** It may take the place of one that stops. @default false */
  isUnnamed?: boolean
  rpcTimeout: number
  timing: Timing
  place: Place
  /** Has a folder for its values. @default it keeps none */
  machine?: SimMachine | undefined
  random: () => number
  /** Milliseconds by which timers are late. */
  skew: () => number
  trace: Trace
}

/** What wakes a process first that was frozen. */
export type WakeOrder = 'as it came' | 'timers first' | 'io first'

export class SimNode implements Host {
  readonly id: string
  readonly name: string
  readonly clock: SimClock
  readonly network: SimNetwork
  readonly transport: SimTransport
  readonly membership: Membership
  readonly core: RingCore
  readonly cacheGroup: CacheGroup<Versioned>
  readonly group: GroupHandle<Versioned>
  readonly random: () => number
  isFrozen = false
  /** Its process does not exist any more. */
  isGone = false
  /** When it last took a member off its ring, by id. */
  readonly lostAt = new Map<string, number>()
  /** It does not take part any more. */
  isStopped = false
  /** It stopped before it knew what it had missed, and left nothing in its folder: to the others there it is as one that was killed. */
  hasLeftNothing = false
  startedAt = 0
  frozenAt = -Infinity
  wokenAt = -Infinity
  /** When a peer last opened a stream to it. */
  contactedAt = -Infinity
  /** When a get of this node last went on elsewhere, since a member did not answer. */
  turnedAwayAt = -Infinity
  /** The most values that a hand-over had offered and that were not taken yet. */
  mostQueued = 0
  /** What the last hand-over reported at its end. */
  lastHandOver: { offered: number, taken: number } | undefined
  readonly #groups = new Map<string, GroupServer>()
  /** By key, or '' for all of them. */
  readonly #forgotAt = new Map<string, number>()
  readonly #trace: Trace
  readonly #kept: KeptValues | undefined
  readonly #crashed = Promise.withResolvers<void>()
  #hasLooked = false
  #held: Array<{ task: () => void, cause: Cause }> = []

  constructor ({ network, id, name, origin, options, makers = 'load', isUnnamed = false, rpcTimeout, timing, place, machine, random, skew, trace }: SimNodeInit) {
    this.network = network
    this.id = id
    this.name = name
    this.random = random
    this.#trace = trace
    this.clock = new SimClock(network.scheduler, this, Math.floor(random() * 1e6), skew)
    this.transport = new SimTransport(this)
    const onlyAsks = makers === 'others' && Number(name.slice(1)) % 2 === 1
    const self: MemberRecord = { id, name: isUnnamed ? id : name, weight: onlyAsks ? 0 : 0.1, state: 'alive', incarnation: 0, since: 0, addresses: [], ...place, ...(makers === 'others' ? { groups: tellGroups(['g'], () => ({ hasLoader: onlyAsks, ttl: Number(options.ttl ?? Infinity), staleWhileRevalidate: 0, staleIfError: 0, format: DEFAULT_FORMAT, copies: options.copies ?? 1 })) as string } : {}) }
    const log = this.#logger()
    this.core = new RingCore({
      figures: () => { throw new Error('nobody looks at a simulation') },
      self,
      clock: this.clock,
      random,
      probeTimeout: timing.probeTimeout / 2,
      groups: this.#groups,
      onMember: (kind, member) => {
        const other = member.peerId.toString()
        if (kind !== 'join') this.lostAt.set(other, network.scheduler.now)
        this.#kept?.onMember(other, kind)
        trace.add(this.name, `sees ${kind} of`, trace.nameOf(other))
      },
      onRing: () => { network.disturbed() },
      takePlace: isUnnamed && !onlyAsks ? place => this.membership.take(place) : undefined,
      makeOffers: (other, offers, onTaken, signal) => this.transport.offer(other, offers, onTaken, signal),
      strangers: () => this.membership.strangers,
      onNameChecked: () => {},
      onReadmitted: other => {
        const member = this.membership.get(other)
        if (member !== undefined && isPresent(member)) this.core.roster.apply({ kind: 'join', member })
      },
      onHandOver: ({ reason, offered, taken, isDone }) => {
        this.mostQueued = Math.max(this.mostQueued, offered - taken)
        if (!isDone) return
        this.lastHandOver = { offered, taken }
        trace.add(this.name, `has handed over ${taken} of ${offered} at a ${reason}`)
      },
      network: { protocols: ['/rpc/1.2.0'], relayProtocol: '/relay/1.2.0', timeout: rpcTimeout, dialler: this.transport, registrar: this.transport, log }
    })
    this.membership = new Membership({
      self,
      clock: this.clock,
      random,
      transport: this.transport.forMembership(),
      timing,
      onGivenUp: () => { this.core.givenUp() },
      onChange: change => {
        this.core.roster.apply(change)
        if (change.kind === 'fail') this.transport.abort(peerIdOf(change.member.id), new Error('it does not answer any more'))
      }
    })
    const loaders: Record<Makers, GroupOptions<Versioned>> = {
      load: { load: (key, context) => origin.load(this, key, context) },
      loadMany: { loadMany: (keys, context) => origin.loadMany(this, keys, context) },
      callers: {},
      others: onlyAsks ? { load: (key, context) => origin.load(this, key, context) } : {}
    }
    const settings = groupSettings<Versioned>({ ...options, ...loaders[makers] })
    const peers = this.core.peers.of('g')
    this.cacheGroup = new CacheGroup<Versioned>({ name: 'g', settings, peers, clock: this.clock, random, log })
    this.cacheGroup.forget = removal => {
      for (const key of removal.kind === 'keys' ? removal.keys : ['']) this.#forgotAt.set(key, network.scheduler.now)
      // as it is now: a mutation may have taken its place
      CacheGroup.prototype.forget.call(this.cacheGroup, removal)
    }
    this.#groups.set('g', this.cacheGroup)
    this.group = new GroupHandle<Versioned>({ group: this.cacheGroup, peers, clock: this.clock, random })
    if (machine !== undefined) {
      this.#kept = valuesOfMember({
        self: id,
        core: this.core,
        groups: this.#groups,
        storage: machine.storageOf(this.clock, random, () => this.isGone),
        keys: [],
        hasSearched: () => this.#hasLooked,
        awaitsCodec: () => false,
        moment: () => machine.moment(),
        clock: this.clock,
        warn: message => { trace.add(this.name, 'warns:', message) }
      })
    }
  }

  /** Adds a group beside the one that the simulation checks. Call it before the node starts. */
  addGroup<V> (name: string, options: GroupOptions<V>): GroupHandle<V> {
    const shared = { peers: this.core.peers.of(name), clock: this.clock, random: this.random }
    const group = new CacheGroup<V>({ ...shared, name, settings: groupSettings(options), log: this.#logger() })
    this.#groups.set(name, group)
    return new GroupHandle({ ...shared, group })
  }

  /** It runs, and takes part. */
  get isUp (): boolean {
    return !this.isGone && !this.isStopped
  }

  /** When it was last made to forget a key. */
  forgotAt (key: string): number {
    return Math.max(this.#forgotAt.get(key) ?? -Infinity, this.#forgotAt.get('') ?? -Infinity)
  }

  sees (): string {
    return [...this.core.view.ids].sort().join()
  }

  // ---- life ----

  start (seeds: readonly string[]): void {
    if (this.#kept === undefined) this.#join(seeds)
    else void this.#kept.begin().then(() => { if (this.isUp) this.#join(seeds) })
  }

  #join (seeds: readonly string[]): void {
    this.startedAt = this.network.scheduler.now
    this.network.processes.set(this.id, this)
    this.network.upset()
    void this.core.network.start()
    this.core.open()
    this.membership.start([])
    this.core.view.put(this.membership.self)
    this.#findSeeds(seeds)
    if (this.#kept !== undefined) this.clock.setTimeout(() => { this.#hasLooked = true }, LOOKED_AFTER)
  }

  /** As a list of seeds is dialled: for ever, those who are no members; more often while this node is alone. */
  #findSeeds (seeds: readonly string[]): void {
    if (!this.isUp) return
    const { view } = this.core
    for (const id of seeds) {
      if (view.get(id) === undefined) void this.transport.tryConnect(id)
    }
    this.clock.setTimeout(() => { this.#findSeeds(seeds) }, view.size === 1 ? SEED_INTERVAL_ALONE : SEED_INTERVAL)
  }

  /** Resolves when it is killed. */
  get crashed (): Promise<void> {
    return this.#crashed.promise
  }

  async leave (): Promise<void> {
    const end = this.clock.now() + HAND_OVER_TIMEOUT
    await handOver({ membership: this.membership, core: this.core, clock: this.clock }, { timeout: HAND_OVER_TIMEOUT, maxBytes: Infinity })
    await sayGoodbye(this)
    if (this.#kept === undefined || !this.isUp) return this.stop()
    const isCurrent = this.clock.now() < this.core.coherence.standing.until
    const others = this.core.view.others()
    this.#end()
    if (isCurrent) await this.#kept.finish(others, { end, maxBytes: Infinity })
    else this.hasLeftNothing = true
    this.cacheGroup.close()
  }

  /** As the service does it. */
  stop (): void {
    if (!this.isUp) return
    this.#end()
    this.cacheGroup.close()
  }

  #end (): void {
    this.membership.stop()
    this.isStopped = true
    this.core.close()
    void this.core.network.stop()
    this.core.view.clear()
    this.transport.close()
    this.network.vanish(this)
  }

  crash (): void {
    this.isGone = true
    this.#crashed.resolve()
    this.#held = []
    this.network.vanish(this)
  }

  // ---- frozen ----

  /** Does something in this process, as soon as it runs. */
  run (task: () => void): void {
    if (this.isGone) return
    if (this.isFrozen) this.hold(task, 'io')
    else task()
  }

  hold (task: () => void, cause: Cause): void {
    this.#held.push({ task, cause })
  }

  freeze (): void {
    this.isFrozen = true
    this.frozenAt = this.network.scheduler.now
    this.network.disturbed()
  }

  thaw (order: WakeOrder): void {
    if (!this.isFrozen) return
    this.isFrozen = false
    this.wokenAt = this.network.scheduler.now
    this.network.disturbed()
    const held = this.#held
    this.#held = []
    const first: Cause = order === 'timers first' ? 'timer' : 'io'
    const ordered = order === 'as it came' ? held : [...held.filter(({ cause }) => cause === first), ...held.filter(({ cause }) => cause !== first)]
    for (const { task, cause } of ordered) this.network.scheduler.after(0, task, this, cause)
  }

  // ---- what the network tells ----

  onConnection (end: ConnectionEnd): void {
    this.transport.onConnection(end)
  }

  onDisconnection (end: ConnectionEnd): void {
    this.network.disturbed()
    this.network.forget(end)
    this.transport.onDisconnection(end)
  }

  #logger (): Logger {
    const log = (format: unknown, ...args: unknown[]): void => {
      if (typeof format === 'string' && format.endsWith('goes on elsewhere - %e')) this.turnedAwayAt = this.clock.now()
      if (this.#trace.isOn) this.#trace.add(this.name, 'logs', this.#trace.format(format, args))
    }
    return Object.assign(log, { enabled: false, error: log, trace: log, newScope: () => this.#logger() })
  }
}
