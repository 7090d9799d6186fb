// A member as a libp2p service: assembles a node from its parts, starts and stops them, and implements the public API
// of the cluster.

import {
  NotStartedError, serviceCapabilities, serviceDependencies, type PeerId, type Startable
} from '@libp2p/interface'
import { TypedEventEmitter } from 'main-event'
import { EventEmitter } from 'node:events'
import { inspect } from 'node:util'
import { thisApplication } from '../peers/applications.ts'
import { Cluster } from '../member/cluster.ts'
import { finishSearch, finishWrites } from '../member/leave.ts'
import { Deployments } from '../discovery/multicast/deployment.ts'
import { Isolation } from '../discovery/isolation.ts'
import { Search } from '../discovery/search.ts'
import { Sources } from '../discovery/sources.ts'
import { nextLabel, thisMachine } from '../peers/machine.ts'
import { Readiness } from '../peers/readiness.ts'
import { Groups } from '../peers/store-groups.ts'
import { Monitor } from '../monitoring/index.ts'
import { tracedRemoval } from '../model/tracing.ts'
import { openChannel, type Channel, type ChannelOptions } from '../rpc/channel.ts'
import { EVERY_GROUP, type Removal } from '../model/removal.ts'
import { NodeMemory } from '../memory/node-memory.ts'
import { diskStorage, findSubfolder, type SavedValues } from '../transfer/folder/index.ts'
import { valuesOfMember } from '../member/folder.ts'
import { isFailedLookUp } from '../transport/error-texts.ts'
import { folderKeysOf, isProtected } from '../transport/secret.ts'
import { abortReason, untilAborted } from '../runtime/async/abort-signal.ts'
import { defaultMaxBytes } from '../runtime/process/available-memory.ts'
import { setRealTimeout, systemClock, type Timer } from '../runtime/time/clock.ts'
import { HTTP_SERVER_GROUPS } from '../model/http-server-groups.ts'
import { SETTLE_PATIENCE } from '../transfer/transfers.ts'
import { outside } from '../runtime/async/outside.ts'
import { onProcessEnd } from '../runtime/process/process-end.ts'
import { machineUptime } from '../runtime/process/system-facts.ts'
import { deduplicated, forwardWarnings, stopForwarding, warnOnce } from '../runtime/process/warnings.ts'
import { notStarted, show } from '../model/errors.ts'
import { checkOptions } from './groups/call-options.ts'
import { Feeds } from './feeds.ts'
import { GroupHandle } from './groups/handle.ts'
import { GroupRegistry, type NodeParts } from './groups/registry.ts'
import { removalsByTag } from './groups/tag-removals.ts'
import { Lifecycle } from './lifecycle.ts'
import { IS_COMMAND, settingsOf, type Settings } from './settings.ts'
import { booleanOption, numberOption, objectOption, optionsObject, signalOption } from '../model/validation.ts'
import type { CacheGroup } from '../read/cache-group.ts'
import type { Group, GroupOptions, SignalOptions, Member } from '../model/types/group.ts'
import type {
  Groupcache,
  GroupcacheComponents,
  GroupcacheEvents,
  GroupcacheInit,
  GroupcacheStats
} from '../model/types/groupcache.ts'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { NodeEvents } from '../peers/node-context.ts'

/**
 * Share of the available memory that a store uses for values. A store does nothing else, so it gets more than other
 * members.
 */
const STORE_SHARE = 1 / 2
/** The same for any other member. The rest is for the application, and for garbage that is not collected yet. */
const SHARE = 1 / 4
/** Milliseconds within which a client-only member usually finds a member that keeps values. */
const OWNERS_FOUND_WITHIN = 1_500
/** The most members or addresses that one kind of network warning names. Further ones usually have the same cause. */
const MAX_NETWORK_WARNINGS = 16
/**
 * Milliseconds for which a stopping node keeps the process running. To close a connection that the peer has just reset,
 * libp2p waits for a timeout of 500 ms, whose timer does not keep the process running: the process would end before
 * `stop()` resolves.
 */
const STOP_HOLD = 1_000

/** The calls of the application that make their removals when they end, so that a stop has to wait for them. */
export interface OpenCalls {
  /** False = no further call may begin: the node has not started, or could not wait for its removals. */
  isAccepting: boolean
  /** Resolve when their calls have ended, and so have the calls of their removals. */
  readonly pending: Set<Promise<void>>
}

interface ServiceParts extends NodeParts {
  readonly registry: GroupRegistry
  readonly search: Search
  readonly writes: OpenCalls
}

/** What a service gets besides the application's options. */
export interface ServiceContext {
  /** See NodeContext. */
  readonly mayJoin?: ((id: string) => boolean) | undefined
  /** Names the code of this process to operators. */
  readonly release?: string | undefined
}

/** @internal */
export class CacheService extends TypedEventEmitter<GroupcacheEvents>
  implements Omit<Groupcache, 'group' | 'memoize' | 'memoizeMany' | 'write'>, Startable {
  readonly [serviceCapabilities] = ['groupcache']
  readonly [serviceDependencies]: string[]
  readonly peerId: PeerId
  readonly name: string
  readonly displayName: string
  readonly cluster: string
  /** For adapters; see adapters/internals.ts. */
  readonly feeds: Feeds
  readonly #components: GroupcacheComponents
  readonly #settings: Settings
  readonly #groups = new Groups<CacheGroup<unknown>>()
  readonly #memory: NodeMemory
  readonly #monitor: Monitor
  readonly #cluster: Cluster
  /** Values that outlive this process, if the option `folder` is set. */
  readonly #folder: SavedValues | undefined
  readonly #parts: ServiceParts
  readonly #writes: OpenCalls = { isAccepting: false, pending: new Set() }
  readonly #readiness: Readiness
  readonly #search = new Search(systemClock, () => { this.#readiness.recheck() })
  readonly #isolation = new Isolation({
    clock: systemClock,
    addresses: () => this.multiaddrs,
    includesSelf: listed =>
      this.#cluster.admission.hasDialledSelf || listed.some(address => this.#cluster.whose(address) === 'own'),
    refusal: () => this.#search.refusal
  })

  readonly #sources: Sources
  #stopBy = -Infinity
  #noOwnersTimer: Timer | undefined
  #holdTimer: Timer | undefined
  /** How many callers wait in {@link ready}, or for the writes of a stop. */
  #waiting = 0
  #isLeaving = false
  #removeExitListener: (() => void) | undefined

  readonly #lifecycle = new Lifecycle({
    listen: () => this.#listen(),
    join: () => this.#join(),
    leave: () => this.#leave(),
    end: () => this.#end()
  })

  /** Does no I/O. @throws InvalidParametersError when an option is wrong */
  constructor (components: GroupcacheComponents, init: GroupcacheInit, { mayJoin, release }: ServiceContext = {}) {
    super()
    const settings = this.#settings = settingsOf(init)
    forwardWarnings(this, settings.log)
    this.#components = components
    this.peerId = components.peerId
    this.name = settings.name ?? components.peerId.toString()
    this.displayName = settings.name ?? nextLabel()
    this.cluster = settings.cluster
    const fallback = defaultMaxBytes(settings.store ? STORE_SHARE : SHARE)
    const memory = this.#memory = new NodeMemory(settings.maxBytes ?? (settings.store ? fallback : undefined), fallback)
    this[serviceDependencies] =
      settings.membership === 'manual' ? ['@libp2p/identify'] : ['@libp2p/identify', '@libp2p/pubsub']
    const node = {
      components,
      settings,
      release,
      memory,
      mayJoin,
      search: this.#search,
      isolation: this.#isolation,
      maxWriteWait: settings.maxWriteWait,
      application: init.cluster === undefined ? thisApplication() : undefined,
      displayName: this.displayName,
      groups: this.#groups,
      borrowedGroups: new Map<string, CacheGroup<unknown>>(),
      events: new EventEmitter<NodeEvents>(),
      clock: systemClock,
      random: Math.random,
      log: components.logger.forComponent('groupcache')
    }
    const monitor = this.#monitor = new Monitor({
      ...node, cache: this, cluster: () => this.#cluster, feeds: () => this.feeds.stats(), metrics: components.metrics
    })
    const warnings = { warn: deduplicated(monitor.log.warn, MAX_NETWORK_WARNINGS), warnOfWrite: monitor.log.warn }
    const cluster = this.#cluster = new Cluster({ ...node, ...warnings, observer: monitor.metrics })
    monitor.handleRequests(cluster.core)
    monitor.observeWrites(cluster.core)
    if (settings.folder !== undefined) this.#folder = this.#openFolder(settings.folder, node.application)
    const parts = { ...node, cluster, monitor, folder: this.#folder, writes: this.#writes }
    this.#parts = { ...parts, registry: new GroupRegistry(parts) }
    this.feeds = new Feeds({
      settings,
      log: monitor.log,
      isRunning: () => this.isRunning,
      whenStalled: ({ peerId }, delay, onStall) => cluster.core.network.peer(peerId).stalls.watch(delay, onStall),
      broadcast: removals => this.broadcast(removals),
      openChannel: options => this.openChannel(options)
    })
    this.#readiness = new Readiness(cluster.core, this.#search)
    this.#sources = this.#createSources(init)
    this.#reportEvents(node.events, monitor)
  }

  /** A getter, because EventTarget's property of this name is read-only. */
  get [Symbol.toStringTag] (): 'groupcache' {
    return 'groupcache'
  }

  /** Reports the node's events to the monitor, to the application, and to the callers of `ready`. */
  #reportEvents (events: EventEmitter<NodeEvents>, monitor: Monitor): void {
    events
      .on('member', (kind, member, { isClient }) => {
        if (kind === 'join') {
          this.#search.onMember()
          this.#cluster.core.coherence.calls.unheard = 0
        }
        this.#isolation.update(this.#cluster.view.size === 1 && this.#writes.isAccepting)
        // serverless functions and scripts are frozen or ended without notice all the time
        monitor.onMember(isClient && kind === 'fail' ? 'leave' : kind, member)
        this.safeDispatchEvent(`member:${kind}`, { detail: member })
      })
      .on('ring', () => {
        monitor.onRing()
        this.#warnIfNoOwners()
        this.safeDispatchEvent('ring:change', { detail: { members: this.members } })
      })
      .on('quorum', isHeld => { monitor.onQuorum(isHeld) })
      .on('expiry', removal => { this.feeds.onExpiry(removal) })
      .on('handOver', progress => {
        monitor.metrics?.handOver(progress)
        this.safeDispatchEvent('handover:progress', { detail: progress })
      })
    for (const event of ['member', 'ring', 'nameChecked'] as const) events.on(event, this.#readiness.recheck)
  }

  #createSources (init: GroupcacheInit): Sources {
    const [components, settings, cluster] = [this.#components, this.#settings, this.#cluster]
    const { follow, retryLookUp, onAllAnswered } = this.#search
    const dial = <T>(attempt: () => Promise<T>): Promise<T> => follow(retryLookUp(attempt, isFailedLookUp))
    const deployments = new Deployments({
      cluster: this.cluster,
      isConfigured: init.discovery !== undefined || isProtected(components.upgrader),
      isStore: settings.store,
      isCommand: IS_COMMAND in init
    })
    return new Sources({
      discovery: settings.discovery,
      context: {
        cluster: this.cluster,
        peerId: this.peerId,
        log: components.logger.forComponent('groupcache:discovery'),
        components,
        addresses: () => this.multiaddrs,
        follow,
        retryLookUp,
        onAllAnswered,
        deployments
      },
      isolation: this.#isolation,
      finds: {
        isManual: settings.membership === 'manual',
        connect: (peer, options) => dial(() => cluster.admission.add(peer, { ...options, byUser: false })),
        isSettled: peer => cluster.isSettled(peer),
        whose: address => cluster.whose(address),
        replace: (peers, keep) => dial(() => cluster.admission.replace(peers, keep))
      },
      clock: systemClock,
      random: Math.random
    })
  }

  #openFolder (folder: string, application: string | undefined): SavedValues {
    const warn = (message: string): void => {
      this.#monitor.log.warn('GROUPCACHE_FOLDER', `folder ${show(folder)}: ${message}`)
    }
    return valuesOfMember(this.#cluster.core, {
      storage: diskStorage(findSubfolder(folder, { cluster: this.cluster, application }, warn)),
      keys: folderKeysOf(this.#components.upgrader),
      hasSearched: () => this.#search.isOver,
      // without the uptime, the wall clock is the only one
      moment: () => ({ time: Date.now(), uptime: machineUptime() ?? Date.now(), boot: thisMachine() }),
      warn
    })
  }

  get multiaddrs (): Multiaddr[] {
    return this.isRunning ? this.#components.addressManager.getAddresses() : []
  }

  get members (): readonly Member[] {
    return this.#cluster.view.members
  }

  /** For what is built on the cache. */
  protected get parts (): ServiceParts {
    return this.#parts
  }

  group<V> (name: string, options?: GroupOptions<V>): Omit<Group<V>, 'getOrSet' | 'claim'> {
    const { registry } = this.#parts
    const group = registry.open(name, options)
    return new GroupHandle(group, registry.hostOf(group))
  }

  async removeByTag (tag: string | readonly string[], options: SignalOptions = {}): Promise<void> {
    await this.#removeEverywhere(removalsByTag(EVERY_GROUP, tag, this.#monitor.log.warn), options)
  }

  async clear (options: SignalOptions = {}): Promise<void> {
    await this.#removeEverywhere([{ kind: 'all', group: EVERY_GROUP }], options)
  }

  #removeEverywhere (removals: readonly Removal[], options: SignalOptions): Promise<void> {
    checkOptions(options, ['signal'])
    return this.broadcast(removals, options.signal)
  }

  protected broadcast (removals: readonly Removal[], signal?: AbortSignal): Promise<void> {
    for (const reader of this.#cluster.core.unsentGets) reader.sendAll()
    return tracedRemoval(removals, () => this.#cluster.core.coherence.writer.remove(removals, signal))
  }

  /** Counts a call as pending until it settles; see {@link isCalled}. */
  #countCall (call: Promise<void>): Promise<void> {
    this.#waiting++
    return call.finally(() => this.#waiting--)
  }

  // ---- members ----

  async addPeer (peer: string | Multiaddr, options?: SignalOptions): Promise<void> {
    const signal = signalOption(optionsObject('options', options, ['signal']).signal)
    await this.#cluster.admission.add(peer, { signal })
  }

  async removePeer (peer: string | PeerId | Multiaddr): Promise<void> {
    this.#cluster.admission.remove(peer)
  }

  async setPeers (peers: Iterable<string | Multiaddr>): Promise<void> {
    await this.#cluster.admission.replace(peers)
  }

  async ready (options: Parameters<Groupcache['ready']>[0] = { allowAlone: true }): Promise<void> {
    const known = optionsObject('options', objectOption('options', options), ['members', 'allowAlone', 'signal'])
    const signal = signalOption(known.signal)
    const allowAlone = booleanOption('allowAlone', known.allowAlone, false)
    const wanted = numberOption('members', known.members, { fallback: allowAlone ? 2 : 1, min: 1, integer: true })
    if (!this.isReadyWith(wanted)) {
      if (signal?.aborted === true) throw abortReason(signal)
      if (!this.isRunning) throw notStarted()
      await this.#countCall(this.#readiness.wait(wanted, signal, allowAlone))
    }
    // a process that takes requests while it still receives its values keeps its callers waiting. When the time is up,
    // it counts as ready anyway
    const { lease, transfers, coherence: { quorum } } = this.#cluster.core
    const restored = this.#folder?.restored(SETTLE_PATIENCE)
    const wasNewcomer = this.isJoining
    const connected = lease.untilSettled().then(async () => { if (wasNewcomer) await transfers.settled() })
    const settled = Promise.all([connected, transfers.settled(), quorum?.settled(), restored])
    await this.#countCall(untilAborted(signal, settled).then(() => {}, () => {}))
    // a newcomer has taken its name only now
    if (wasNewcomer && this.isRunning && signal?.aborted !== true) await this.#countCall(this.#readiness.wait(1))
  }

  async handOver (): Promise<void> {
    await this.#cluster.handOver(this.#settings.handOver)
  }

  /** Whether a hand-over of values to their new owners is pending or in progress. */
  get isHandingOver (): boolean {
    return this.#cluster.core.transfers.handOver.isPending
  }

  /** Whether this node is a newcomer that is still meeting the cluster. */
  get isJoining (): boolean {
    return this.#cluster.core.lease.joining !== undefined
  }

  /** Whether this node has looked for its cluster, and has met it if there is one. From then on it can take values. */
  get hasJoined (): boolean {
    return (this.#search.isOver || this.#cluster.view.size > 1) && !this.isJoining
  }

  /** Whether this node is started. A started node may have no addresses. */
  get isRunning (): boolean {
    return !this.#lifecycle.isStopped
  }

  /** Whether this node sees as many members as `ready` waits for. @throws NameTakenError */
  isReadyWith (members: number): boolean {
    return this.isRunning && this.#readiness.isReady(members)
  }

  /** Whether a caller waits in `ready` or for a get, or a write is in progress. */
  get isCalled (): boolean {
    return this.#waiting > 0 || !this.#cluster.core.coherence.calls.isIdle ||
      this.#groups.values().some(({ isCalled }) => isCalled)
  }

  /** For tests: makes the cached values and failures older by `ms`. */
  age (ms: number): void {
    for (const group of this.#groups.values()) group.age(ms)
  }

  stats (): GroupcacheStats {
    const ofApplication = this.#groups.values().filter(({ name }) => !HTTP_SERVER_GROUPS.includes(name))
    const groups = Object.fromEntries(ofApplication.map(group => [group.name, group.stats()]))
    const { view, connections } = this.#cluster
    const feeds = this.feeds.stats()
    return { members: view.size, connections, groups, ...feeds.length > 0 && { feeds } }
  }

  // ---- for adapters; see adapters/internals.ts ----

  /** Begins to answer the requests of a channel, and returns the function that sends them. */
  openChannel<Request, Response> (options: ChannelOptions<Request, Response>): Channel<Request, Response> {
    return openChannel(this.#cluster.core, options)
  }

  /** Changes when this process may have missed a request, because it was frozen, declared dead, or cut off. */
  get lapses (): number {
    const { view, coherence: { fence } } = this.#cluster.core
    if (view.isOpen && !fence.isOpenNow) void fence.resync()
    return fence.lapses
  }

  get monitor (): Pick<
    Monitor,
    'figuresOf' | 'inspect' | 'searchTag' | 'hasPrivateKeys' | 'ownerOf' | 'shares' | 'wideRemovals' | 'dismiss' |
    'setHttpAddress' | 'hasCallKeys' | 'hasGroup' | 'pendingWeightOf' | 'releaseOf' | 'lacksMailbox'
  > {
    return this.#monitor
  }

  /** Undefined unless this member is a store. */
  get store (): Pick<GroupRegistry, 'adjust' | 'refusesBytes'> | undefined {
    return this.#settings.store ? this.#parts.registry : undefined
  }

  /** Runs listeners outside of any caller's async context. */
  override dispatchEvent (event: Event): boolean {
    return outside(() => super.dispatchEvent(event))
  }

  // ---- start and stop: the libp2p node calls these ----

  beforeStart (): void {
    this.#lifecycle.beforeStart()
  }

  start (): Promise<void> {
    return this.#lifecycle.start()
  }

  afterStart (): Promise<void> {
    return this.#lifecycle.afterStart()
  }

  beforeStop (): Promise<void> {
    return this.#lifecycle.beforeStop()
  }

  stop (): Promise<void> {
    systemClock.clearTimeout(this.#holdTimer)
    this.#holdTimer = setRealTimeout(() => {}, STOP_HOLD)
    return this.#lifecycle.stop()
  }

  afterStop (): void {
    systemClock.clearTimeout(this.#holdTimer)
  }

  async #listen (): Promise<void> {
    forwardWarnings(this, this.#settings.log)
    await this.#folder?.begin()
    this.#search.open(this.#settings.discovery.length > 0)
    await this.#cluster.start()
  }

  async #join (): Promise<void> {
    this.#isLeaving = false
    this.#monitor.start()
    // 1. join() waits until the node listens.
    // 2. The node cannot listen, and is stopped.
    // 3. join() returns. Discovery would start, and nothing would stop it.
    if (!await this.#cluster.join()) return
    this.#removeExitListener = onProcessEnd('exit', () => {
      this.#warnOfUnheardWrites()
      this.#cluster.leaveAtExit()
    })
    this.#writes.isAccepting = true
    await this.#sources.start()
    this.#search.begin(this.#settings.discovery.length > 0)
    this.#isolation.update(this.#cluster.view.size === 1)
    this.#warnIfNoOwners()
    this.feeds.restart()
  }

  /**
   * In a client-only member: resolves when it sees a member that keeps values, or its search is over. An earlier get
   * would load a value that the cluster already has.
   */
  async ownersFound (): Promise<void> {
    if (this.#settings.weight > 0) return
    await this.#readiness.until(() => this.#search.isOver || this.#cluster.view.ownerCount > 0)
  }

  /**
   * Warns if all members are client-only, because they share no values then. Waits first, because a lack of owners is
   * normal for a moment during a start or a deploy.
   */
  #warnIfNoOwners (): void {
    systemClock.clearTimeout(this.#noOwnersTimer)
    const { weight, enabled } = this.#settings
    if (weight > 0 || !enabled || this.#cluster.view.ownerCount > 0 || this.#isLeaving) return
    this.#noOwnersTimer = systemClock.setTimeout(() => {
      if (!this.#search.isOver) {
        this.#warnIfNoOwners()
        return
      }
      warnOnce(
        'GROUPCACHE_NOBODY_KEEPS',
        `no member of cluster ${show(this.cluster)} keeps values, because all reachable members have ` +
          '`weight: 0`. Each process loads and keeps its own values, and removals and sets are rejected: start a ' +
          'member with another `weight`, or a store, with `groupcache store` or `createGroupcache({ store: true })`'
      )
    }, OWNERS_FOUND_WITHIN)
  }

  #warnOfUnheardWrites (): void {
    const { calls } = this.#cluster.core.coherence
    this.#isolation.warnOfUnheard(calls.unheard)
    calls.unheard = 0
  }

  async #leave (): Promise<void> {
    const { handOver } = this.#settings
    const searching = finishSearch(this.#cluster.core, this.#writes)
    if (searching !== undefined) await this.#countCall(searching)
    this.#stopBy = systemClock.now() + handOver.timeout
    // values not yet restored from the folder would be lost, and under `node --watch` a process may live for a moment
    // only. A node that could not listen restores nothing
    if (this.#folder !== undefined && this.#cluster.view.isOpen) {
      await this.#folder.restored(Math.min(SETTLE_PATIENCE, handOver.timeout / 2))
    }
    this.#search.stop()
    this.#isLeaving = true
    systemClock.clearTimeout(this.#noOwnersTimer)
    await this.#sources.stop()
    const limits = this.#folder === undefined
      ? handOver
      : { ...handOver, timeout: Math.max(0, this.#stopBy - systemClock.now()) }
    await Promise.all([this.#monitor.leave(), this.#cluster.handOver(limits)])
    const handedOverAt = systemClock.now()
    await this.feeds.leave()
    this.#writes.isAccepting = false
    await this.#countCall(finishWrites(this.#cluster.core, this.#writes, () => this.#cluster.leave(limits)))
    // the folder still gets what the hand-over has left of its time
    this.#stopBy += systemClock.now() - handedOverAt
  }

  async #end (): Promise<void> {
    this.#removeExitListener?.()
    if (this.#isLeaving) this.#warnOfUnheardWrites()
    this.#writes.isAccepting = false
    this.#search.stop()
    this.#isolation.update(false)
    this.#readiness.fail(new NotStartedError('the node was stopped'))
    this.#monitor.figures.stop()
    const { core: { coherence }, view } = this.#cluster
    // a process that was frozen may have missed removals, so it must not write its values to the folder
    const isKept = this.#isLeaving && coherence.fence.isOpenNow
    const others = view.others()
    const suspects = others.filter(id => view.get(id)?.state === 'suspect')
    await Promise.all([this.feeds.stop(), this.#cluster.stop()])
    if (isKept) {
      await this.#folder?.finish(others, { end: this.#stopBy, maxBytes: this.#settings.handOver.maxBytes }, suspects)
    }
    this.#memory.clear()
    for (const group of this.#groups.values()) group.close()
    stopForwarding(this)
  }

  /** Leaves without notifying anyone, and hands over nothing. Call {@link stop} next. */
  protected async abandon (): Promise<void> {
    if (!this.#lifecycle.abandon()) return
    this.#isLeaving = this.#writes.isAccepting = false
    this.#cluster.abandon()
    for (const group of this.#groups.values()) group.close()
    await this.#sources.stop()
  }

  /** How `console.log` shows the cache. */
  [inspect.custom] (): string {
    return `Groupcache { cluster: ${show(this.cluster)}, name: ${show(this.name)}, members: ${this.members.length}, ` +
      `groups: ${[...this.#groups.keys()].map(show).join(', ')} }`
  }

  /** How a JSON logger shows it. */
  toJSON (): object {
    return { cluster: this.cluster, name: this.name, members: this.members.length, groups: [...this.#groups.keys()] }
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.stop()
  }
}
