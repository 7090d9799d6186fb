// The groupcache service: its start and stop, its groups, and the public API of the cluster.

import { NotStartedError, serviceCapabilities, serviceDependencies, UnsupportedProtocolError } from '@libp2p/interface'
import { TypedEventEmitter } from 'main-event'
import { createHash } from 'node:crypto'
import { uptime } from 'node:os'
import { resolve } from 'node:path'
import { inspect } from 'node:util'
import { NodeMemory } from '../store/node-memory.js'
import { pause, systemClock } from '../util/clock.js'
import { thisApplication } from '../cluster/applications.js'
import { Cluster } from '../cluster/cluster.js'
import { makeTag } from '../cluster/group-holders.js'
import { TermsWatch } from '../cluster/group-terms.js'
import { nextLabel, thisMachine } from '../cluster/machine.js'
import { Readiness, Search } from '../cluster/readiness.js'
import { Groups, storeSettings } from '../cluster/store-groups.js'
import { AnyCodec } from '../store/codec/any-codec.js'
import { Sources } from '../cluster/discovery/sources.js'
import { DuplicateGroupError, messageOf, show } from './errors.js'
import { abortReason, untilAborted } from '../util/abort-signal.js'
import { SETTLE_PATIENCE, SIDE_DOOR_GROUPS } from '../util/constants.js'
import { CacheGroup } from '../read/cache-group.js'
import { GroupHandle, checkOptions } from './group-handle.js'
import { groupSettings } from '../read/settings.js'
import { diskStorage } from '../transfer/folder/disk.js'
import { valuesOfMember } from '../transfer/folder/of-member.js'
import { memoize } from './memoize.js'
import { NodeFigures } from '../observability/figures.js'
import { NodeMetrics } from '../observability/metrics.js'
import { availableMemory } from '../util/available-memory.js'
import { OperatorLog } from '../observability/operator-log.js'
import { outside } from '../util/outside.js'
import { settingsOf } from './settings.js'
import { REMOVE, traced } from '../observability/tracing.js'
import {
  booleanOption,
  nameOption,
  numberOption,
  objectOption,
  optionsObject,
  signalOption,
  tagOption
} from './validation.js'
import {
  warnOfNobodyKeeping,
  warnOfOtherApplication,
  warnOfOtherLoader,
  warnOfRefusal,
  warnOfTakenName
} from '../observability/warnings.js'
import { folderKeysOf } from '../transport/cluster-security.js'
import { DAY, DISMISS, FIGURES } from '../rpc/messages/cluster.js'
import { EVERY_GROUP } from '../rpc/wire/removal.js'
import type { KeptValues } from '../transfer/folder/kept-values.js'
import type { FolderKey } from '../transfer/folder/sealed-file.js'
import type { GroupSettings } from '../read/settings.js'
import type { HandOverLimits } from '../transfer/replicator.js'
import type { Group, GroupOptions, SignalOptions, Member } from './types/group.js'
import type {
  Groupcache,
  GroupcacheComponents,
  GroupcacheEvents,
  GroupcacheInit,
  GroupcacheStats
} from './types/groupcache.js'
import type { MemoizeOptions, Memoized } from './types/memoize.js'
import type { OldAnswers } from '../read/source.js'
import type { WideRemoval } from '../invalidation/removal-memory.js'
import type { Figures, FiguresQuestion } from '../rpc/wire/figures.js'
import type { Logger, PeerId, Startable } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'

/** Milliseconds. */
const WARNED_EVERY = 60_000
const DAY_TIMEOUT = 1_000
/** Share of the available memory that a store uses for values. */
const STORE_SHARE = 1 / 2
/** Milliseconds within which a member of weight 0 usually finds a member that keeps values. */
const KEEPERS_WITHIN = 1_500
/** Milliseconds between two checks for such a member. */
const KEEPERS_LOOK = 2

/** @internal */
export class GroupcacheService extends TypedEventEmitter<GroupcacheEvents> implements Groupcache, Startable {
  readonly [Symbol.toStringTag] = 'groupcache'
  readonly [serviceCapabilities] = ['groupcache']
  readonly [serviceDependencies]: string[]
  readonly peerId: PeerId
  readonly name: string
  readonly displayName: string
  readonly cluster: string
  readonly #components: GroupcacheComponents
  readonly #log: Logger
  readonly #cluster: Cluster
  readonly #sources: Sources
  readonly #handOver: HandOverLimits
  readonly #hasSources: boolean
  /** Values that outlive this process, if the option `folder` is set. */
  readonly #kept: KeptValues | undefined
  #stopBy = -Infinity
  readonly #memory: NodeMemory
  readonly #onlyAsks: boolean
  #keepersTimer: NodeJS.Timeout | undefined
  /** How many callers wait in {@link ready} or {@link removeByTag}. */
  #waiting = 0
  #isLeaving = false
  readonly #groups = new Groups<CacheGroup<unknown>>()
  /** Groups that were created by name alone, and have not been given options yet. */
  readonly #onlyNamed = new Set<string>()
  readonly #metrics: NodeMetrics | undefined
  readonly #figures: NodeFigures
  readonly #operatorLog: OperatorLog
  readonly #terms = new TermsWatch({
    groups: this.#groups,
    // a store copies the settings of its groups from the others, so there is nothing to compare
    others: () =>
      this.#groups.isOfStore
        ? []
        : this.members
          .filter(({ self }) => !self)
          .map(({ peerId, displayName }) => ({ id: peerId.toString(), name: displayName })),
    termsOf: (member, group) => this.#cluster.view.terms(member, group),
    tagOf: makeTag
  })

  readonly #search: Search = new Search(
    systemClock,
    () => {
      this.#readiness.recheck()
    },
    warnOfRefusal
  )

  readonly #readiness = new Readiness(
    () => this.#cluster.core.names,
    () => this.members.length,
    this.#search
  )

  readonly #life = new Lifecycle({
    listen: () => this.#listen(),
    join: () => this.#join(),
    leave: () => this.#leave(),
    end: () => this.#end()
  })

  /** Does no I/O. @param mayJoin - see RosterInit @throws InvalidParametersError when an option is wrong */
  constructor (components: GroupcacheComponents, init: GroupcacheInit = {}, mayJoin?: (id: string) => boolean) {
    super()
    const settings = settingsOf(init)
    this.#components = components
    this.#log = components.logger.forComponent('groupcache')
    this.peerId = components.peerId
    this.name = settings.name ?? components.peerId.toString()
    this.displayName = settings.name ?? nextLabel()
    this.cluster = settings.cluster
    this.#handOver = settings.handOver
    this.#hasSources = settings.discovery.length > 0
    this.#onlyAsks = settings.weight === 0
    // a store does nothing but keep values, so it gets a larger share
    this.#memory = new NodeMemory(
      settings.maxBytes ?? (settings.store ? Math.floor(availableMemory() * STORE_SHARE) : undefined),
      availableMemory()
    )
    if (settings.store) {
      this.#groups.makeOnDemand(name => {
        this.#beginTheirs(name)
      })
    }
    const log = (this.#operatorLog = new OperatorLog({
      cluster: settings.cluster,
      log: settings.log,
      clock: systemClock
    }))
    this.#figures = new NodeFigures({
      groups: this.#groups,
      memory: this.#memory,
      members: () => this.members.length,
      clock: systemClock,
      onGroups: groups => { log.groups(groups) }
    })
    const { metrics } = components
    if (metrics !== undefined) {
      const share = (): number => this.#cluster.view.shares().get(this.peerId.toString()) ?? 0
      this.#metrics = new NodeMetrics({
        metrics,
        cluster: settings.cluster,
        stats: () => this.stats(),
        figures: () => this.#figures.groups(),
        maxBytes: () => this.#memory.maxBytes,
        members: () => this.members,
        missing: () => this.#figures.events.missing,
        share,
        weight: settings.weight
      })
      this.#figures.usage.waits.onWait = (ms, times) => {
        this.#metrics?.waited(ms, times)
      }
    }
    this[serviceDependencies] =
      settings.membership === 'manual' ? ['@libp2p/identify'] : ['@libp2p/identify', '@libp2p/pubsub']
    const application = settings.isNamed ? undefined : thisApplication()
    this.#cluster = new Cluster({
      components,
      cluster: settings.cluster,
      application,
      onOtherApplication: other => { warnOfOtherApplication(application, other) },
      onOtherLoader: warnOfOtherLoader,
      name: this.name,
      label: settings.name === undefined ? this.displayName : undefined,
      weight: settings.weight,
      zone: settings.zone,
      isStore: settings.store,
      onGroups: () => { this.#followOthers() },
      since: Date.now(),
      membership: settings.membership,
      rpcTimeout: settings.rpcTimeout,
      clock: systemClock,
      random: Math.random,
      log: this.#log,
      groups: this.#groups,
      observer: this.#metrics,
      emitWarning: log.warn,
      figures: question => this.#figures.tell(question),
      onDay: day => { this.#figures.day.take(day) },
      onDismiss: member => { this.#figures.events.note('dismiss', member) },
      mayJoin,
      onMember: (kind, member) => {
        this.#metrics?.event(kind)
        const id = member.peerId.toString()
        // in version 0.1 a removal resolves without any store, so weight 0 does not make such a member harmless
        this.#kept?.onMember(id, kind, this.#cluster.isOld(id) ? undefined : member.weight)
        const before = this.#figures.events.note(kind, { ...member, id })
        // a member that is stopping does not log the others, which often stop with it
        if (!this.#isLeaving) {
          log.member(kind, member, before, this.members.length, this.members.filter(({ weight }) => weight > 0).length)
        }
        this.safeDispatchEvent(`member:${kind}`, { detail: member })
        this.#readiness.recheck()
      },
      onNameChecked: taken => {
        if (taken !== undefined) warnOfTakenName(taken)
        this.#readiness.recheck()
      },
      onHandOver: progress => {
        this.#metrics?.handOver(progress)
        this.safeDispatchEvent('handover:progress', { detail: progress })
      },
      onRing: () => {
        this.#metrics?.event('ring_change')
        this.#kept?.onRing(this.members)
        for (const member of this.members) {
          const id = member.peerId.toString()
          const before = this.#figures.events.onRing(id, this.#cluster.view.placeOf(id), member.self)
          if (before !== undefined && !this.#isLeaving) log.member('join', member, before, this.members.length)
        }
        this.#terms.look()
        this.#lookForKeepers()
        this.safeDispatchEvent('ring:change', { detail: { members: this.members } })
      }
    })
    if (settings.folder !== undefined) {
      this.#kept = this.#keep(settings.folder, application, folderKeysOf(components.upgrader), log)
    }
    const { admission } = this.#cluster
    this.#sources = new Sources({
      discovery: settings.discovery,
      context: {
        cluster: this.cluster,
        peerId: this.peerId,
        log: components.logger.forComponent('groupcache:discovery'),
        components,
        addresses: () => this.multiaddrs,
        follow: asking => this.#search.follow(asking)
      },
      finds: {
        isManual: settings.membership === 'manual',
        connect: (peer, options) => this.#search.follow(admission.add(peer, { ...options, byUser: false })),
        isSettled: peer => this.#cluster.known.isSettled(peer),
        whose: address => this.#cluster.known.whose(address),
        replace: (peers, keep) => this.#search.follow(admission.replace(peers, keep))
      },
      clock: systemClock,
      random: Math.random
    })
  }

  #keep (
    folder: string,
    application: string | undefined,
    keys: readonly FolderKey[],
    { warn }: OperatorLog
  ): KeptValues {
    // caches that stay apart in the network get separate subfolders
    const own = createHash('sha256').update(JSON.stringify([this.cluster, application])).digest('hex').slice(0, 16)
    return valuesOfMember({
      self: this.peerId.toString(),
      core: this.#cluster.core,
      groups: this.#groups,
      storage: diskStorage(resolve(folder, own)),
      keys,
      hasSearched: () => this.#search.isOver,
      awaitsCodec: group => this.#onlyNamed.has(group),
      moment: () => ({ time: Date.now(), uptime: 1_000 * uptime(), boot: thisMachine() }),
      clock: systemClock,
      warn: message => { warn(`folder ${show(folder)}: ${message}`, { code: 'GROUPCACHE_FOLDER' }) }
    })
  }

  get multiaddrs (): Multiaddr[] {
    return this.#life.isStopped ? [] : this.#components.addressManager.getAddresses()
  }

  get members (): readonly Member[] {
    return this.#cluster.view.members
  }

  group<V> (name: string, options?: GroupOptions<V>): Group<V> {
    return this.#group(name, options)
  }

  memoize<Args extends unknown[], V> (
    name: string, fn: (...args: never[]) => unknown, options?: MemoizeOptions<Args, V>
  ): Memoized<Args, V> {
    return memoize(groupOptions => this.#group(name, groupOptions, fn), fn as (...args: unknown[]) => V, options)
  }

  /** @param source - the application's function, if the loader only wraps it */
  #group<V> (name: string, options?: GroupOptions<V>, source?: GroupSettings<V>['source']): Group<V> {
    nameOption('group name', name)
    const settings = groupSettings(options ?? {}, SIDE_DOOR_GROUPS.includes(name) ? false : 'light top')
    if (source !== undefined) settings.source = source
    const isNamedAlone = options === undefined || Object.values(options).every(value => value === undefined)
    const before = this.#groups.get(name) as CacheGroup<V> | undefined
    if (before !== undefined) {
      if (!isNamedAlone) this.#reconfigure(before, options, settings)
      return this.#handleOf(before)
    }
    if (isNamedAlone) this.#onlyNamed.add(name)
    else this.#memory.reserve(name, options.maxBytes === undefined ? undefined : settings.maxBytes)
    return this.#handleOf(this.#begin(name, settings))
  }

  #begin<V> (name: string, settings: GroupSettings<V>): CacheGroup<V> {
    const peers = this.#cluster.core.peersOf(name)
    const group = new CacheGroup<V>({
      cluster: this.cluster,
      name,
      settings,
      peers,
      clock: systemClock,
      random: Math.random,
      log: this.#log,
      observer: this.#metrics,
      memory: this.#memory,
      onOld: this.#tellOf(name),
      ...(SIDE_DOOR_GROUPS.includes(name) ? {} : { usage: this.#figures.usage })
    })
    group.isOnlyNamed = this.#onlyNamed.has(name)
    this.#groups.set(name, group as CacheGroup<unknown>)
    this.#cluster.begin(name, settings.source)
    this.#terms.look()
    this.#kept?.restore(name)
    return group
  }

  /** In a store: creates a group that other members have. */
  #beginTheirs (name: string): void {
    this.#onlyNamed.add(name)
    this.#begin(name, storeSettings(this.#cluster.view.termsElsewhere(name)))
  }

  /** The groups that other members announce have changed. A store adopts their settings. */
  #followOthers (): void {
    this.#terms.look()
    if (!this.#groups.isOfStore) return
    for (const name of this.#onlyNamed) {
      const group = this.#groups.get(name)
      const terms = this.#cluster.view.termsElsewhere(name)
      // a store outlives its applications: while none has the group, the last settings stay
      const settings = group === undefined || terms === undefined ? undefined : storeSettings(terms, group.settings)
      const isNew =
        settings !== undefined &&
        (['ttl', 'staleWhileRevalidate', 'staleIfError', 'copies', 'loadTimeout', 'codec'] as const).some(
          option => settings[option] !== group?.settings[option]
        )
      if (isNew) group?.configure(settings)
    }
  }

  /** @throws DuplicateGroupError */
  #reconfigure<V> (group: CacheGroup<V>, options: GroupOptions<V>, settings: GroupSettings<V>): void {
    const { name } = group
    const isFirst = this.#onlyNamed.delete(name)
    if (!isFirst && !settings.replace) throw new DuplicateGroupError(name)
    group.isOnlyNamed = false
    const { format } = group
    // options without a loader do not remove an existing loader, and settings that they omit stay
    const isWhole = settings.source !== undefined || !group.terms.hasLoader
    if (options.maxBytes !== undefined) this.#memory.reserve(name, settings.maxBytes)
    else if (isWhole) this.#memory.reserve(name)
    group.reconfigure(
      isWhole
        ? settings
        : {
            ...group.settings,
            ...Object.fromEntries(
              Object.entries(settings).filter(([option]) => options[option as keyof GroupOptions<V>] !== undefined)
            )
          }
    )
    this.#cluster.reconfigured(name, isFirst ? settings.source : undefined)
    if (isFirst && group.format !== format) this.#kept?.restore(name)
    this.#terms.look()
  }

  /**
   * Makes the callback that tells the log and the application when a group answers with old values. A source that fails
   * on and off causes one warning a minute.
   */
  #tellOf (group: string): (old: OldAnswers | undefined) => void {
    let now: OldAnswers | undefined
    let warnedAt = -Infinity
    return old => {
      const { since, reason } = (old ?? now) as OldAnswers
      now = old
      this.safeDispatchEvent('group:old', {
        detail: { group, since: new Date(since), reason, isOver: old === undefined }
      })
      const isNews = Date.now() - warnedAt >= WARNED_EVERY
      if (old !== undefined && isNews) {
        warnedAt = Date.now()
        this.#operatorLog.tell(
          'warn',
          'GROUPCACHE_OLD_VALUES',
          `group ${show(group)} answers with old values, because loading fails since ${new Date(since).toISOString()}: ${messageOf(reason)}`,
          { group }
        )
      } else if (old === undefined && warnedAt >= since) {
        this.#operatorLog.tell(
          'info',
          'GROUPCACHE_NEW_VALUES',
          `group ${show(group)} loads new values again, after ${Math.ceil((Date.now() - since) / 1_000)} s`,
          { group }
        )
      }
    }
  }

  #handleOf<V> (group: CacheGroup<V>): Group<V> {
    const onClose = (): void => {
      if (this.#groups.get(group.name) !== group as unknown) return
      this.#groups.delete(group.name)
      this.#onlyNamed.delete(group.name)
      this.#memory.reserve(group.name)
      this.#cluster.tellGroups()
    }
    const onMake = (): void => {
      if (!group.isOnlyNamed || group.makesValues) return
      group.makesValues = true
      this.#cluster.tellGroups()
    }
    return new GroupHandle<V>({
      group,
      peers: this.#cluster.core.peersOf(group.name),
      clock: systemClock,
      random: Math.random,
      onClose,
      onMake
    })
  }

  async removeByTag (tag: string, options: SignalOptions = {}): Promise<void> {
    const removal = { kind: 'tag', group: EVERY_GROUP, tag: tagOption('tag', tag) } as const
    checkOptions(options, ['signal'])
    const { view, coherence } = this.#cluster.core
    if (!view.isOpen) throw new NotStartedError('the node is not started, or was stopped')
    this.#waiting++
    await traced(REMOVE, () => coherence.remove(removal, options.signal), { ...removal }).finally(() => {
      this.#waiting--
    })
  }

  // ---- members ----

  async addPeer (peer: string | Multiaddr, options?: SignalOptions): Promise<void> {
    const signal = signalOption('signal', optionsObject<SignalOptions>('options', options, ['signal']).signal)
    await this.#cluster.admission.add(peer, signal === undefined ? {} : { signal })
  }

  async removePeer (peer: string | PeerId | Multiaddr): Promise<void> {
    this.#cluster.admission.remove(peer)
  }

  async setPeers (peers: Iterable<string | Multiaddr>): Promise<void> {
    await this.#cluster.admission.replace(peers)
  }

  async ready (options: { members: number; ifThere?: boolean | undefined } & SignalOptions): Promise<void> {
    const known = optionsObject<typeof options>('options', objectOption('options', options), [
      'members',
      'ifThere',
      'signal'
    ])
    const wanted = numberOption('members', known.members, { fallback: 1, min: 1, integer: true })
    const signal = signalOption('signal', known.signal)
    const ifThere = booleanOption('ifThere', known.ifThere, false)
    if (!this.isReadyWith(wanted)) {
      if (signal?.aborted === true) throw abortReason(signal)
      if (this.#life.isStopped) throw new NotStartedError('the node is not started, or was stopped')
      this.#waiting++
      try {
        const waiting = this.#readiness.wait(wanted, signal, ifThere)
        // the search may be over already
        this.#readiness.recheck()
        await waiting
      } finally {
        this.#waiting--
      }
    }
    // a process that takes requests while it still receives its values keeps its callers waiting. When the time is up,
    // it counts as ready anyway
    await untilAborted(
      signal,
      Promise.all([this.#cluster.core.settled(), this.#kept?.restored(SETTLE_PATIENCE)])
    ).catch(() => {})
  }

  async handOver (): Promise<void> {
    await this.#cluster.handOver(this.#handOver)
  }

  /** Whether a hand-over of values to their new owners is pending or under way. */
  get isHandingOver (): boolean {
    return this.#cluster.core.replicator.isPending
  }

  /** Whether this node is started. Its addresses do not tell: it may have none. */
  get isRunning (): boolean {
    return !this.#life.isStopped
  }

  get isStore (): boolean {
    return this.#groups.isOfStore
  }

  /**
   * Whether a store keeps a group's values in another format than raw bytes. A group without a format gets that one.
   */
  refusesBytes (group: string): boolean {
    const codec = this.#groups.get(group)?.settings.codec
    return codec instanceof AnyCodec && !codec.takes('bytes')
  }

  /** Whether this node sees as many members as `ready` waits for. @throws NameTakenError */
  isReadyWith (members: number): boolean {
    return !this.#life.isStopped && this.#readiness.isReady(members)
  }

  /** Whether a caller waits in `ready` or in a call of a group. */
  get isCalled (): boolean {
    return this.#waiting > 0 || [...this.#groups.values()].some(({ isCalled }) => isCalled)
  }

  /** For tests: makes the cached values and failures older by `ms`. */
  age (ms: number): void {
    for (const group of this.#groups.values()) group.age(ms)
  }

  /** The member that is responsible for a key, in whichever group. */
  ownerOf (key: string): Member | undefined {
    const { view } = this.#cluster
    return view.get(view.owner(key) ?? '')
  }

  stats (): GroupcacheStats {
    const groups = Object.fromEntries([...this.#groups].map(([name, group]) => [name, group.stats()]))
    const connections = this.members.filter(member => this.#cluster.isConnected(member.peerId)).length
    return { members: this.members.length, connections, groups }
  }

  /** Asks a member for its figures. Rejects with UnsupportedProtocolError if the member runs version 0.1. */
  async figuresOf (id: string, question: FiguresQuestion): Promise<Figures> {
    if (id === this.peerId.toString()) return this.#figures.tell(question)
    const figures = await this.#cluster.core.network.peer(id).call(FIGURES, question)
    if ('isOld' in figures) throw new UnsupportedProtocolError('the member runs version 0.1')
    return figures
  }

  /** Records where this member's side door listens, so that the pages of other members can show it. */
  openDoor (address: string): void {
    this.#figures.door = address
    this.#figures.events.count++
  }

  /**
   * Records that a dead member is not expected back, and tells all other members, because each counts it as missing in
   * its metrics.
   */
  dismiss (member: { name: string, id: string }): void {
    this.#figures.events.note('dismiss', member)
    for (const { self, peerId } of this.members) {
      if (!self) {
        this.#cluster.core.network
          .peer(peerId.toString())
          .call(DISMISS, member)
          .catch((err: unknown) => {
            this.#log('%p was not told that a member is not coming back - %e', peerId, err)
          })
      }
    }
  }

  /** The last `most` removals of a tag or of a whole group that this node was told of, the latest first. */
  wideRemovals (most: number): WideRemoval[] {
    return this.#cluster.core.coherence.removals.wide(most)
  }

  /** Runs listeners outside of any caller's async context. */
  override dispatchEvent (event: Event): boolean {
    return outside(() => super.dispatchEvent(event))
  }

  // ---- life: the node calls these, see Lifecycle below ----

  beforeStart (): void {
    this.#life.beforeStart()
  }

  start (): Promise<void> {
    return this.#life.start()
  }

  afterStart (): Promise<void> {
    return this.#life.afterStart()
  }

  beforeStop (): Promise<void> {
    return this.#life.beforeStop()
  }

  stop (): Promise<void> {
    return this.#life.stop()
  }

  async #listen (): Promise<void> {
    await this.#kept?.begin()
    await this.#cluster.start()
  }

  async #join (): Promise<void> {
    this.#isLeaving = false
    this.#figures.start()
    // 1. join() waits until the node listens; 2. the node cannot listen, and is stopped; 3. discovery must not start
    //    any more
    if (!await this.#cluster.join()) return
    await this.#sources.start()
    this.#search.begin(this.#hasSources)
    this.#lookForKeepers()
  }

  /**
   * In a member of weight 0: resolves when it sees a member that keeps values, or its search is over. An earlier get
   * would load a value that the cluster already has.
   */
  async metKeepers (): Promise<void> {
    while (this.#onlyAsks && !this.#life.isStopped && !this.#search.isOver && !this.#cluster.view.hasKeepers) {
      await pause(systemClock, KEEPERS_LOOK)
    }
  }

  /**
   * Warns if all members have weight 0, because they share no values then. Waits first: that is normal for a moment at
   * a start or a deploy.
   */
  #lookForKeepers (): void {
    clearTimeout(this.#keepersTimer)
    if (!this.#onlyAsks || this.#cluster.view.hasKeepers || this.#isLeaving) return
    this.#keepersTimer = setTimeout(() => {
      if (this.#search.isOver) warnOfNobodyKeeping(this.cluster)
      else this.#lookForKeepers()
    }, KEEPERS_WITHIN).unref()
  }

  async #leave (): Promise<void> {
    this.#stopBy = systemClock.now() + this.#handOver.timeout
    // values not yet restored from the folder would be lost, and under `node --watch` a process may live for a moment
    // only. A node that could not listen restores nothing
    if (this.#kept !== undefined && this.#cluster.view.isOpen) {
      await this.#kept.restored(Math.min(SETTLE_PATIENCE, this.#handOver.timeout / 2))
    }
    this.#search.stop()
    this.#isLeaving = true
    clearTimeout(this.#keepersTimer)
    await this.#sources.stop()
    await Promise.all([
      this.#giveDay(),
      this.#cluster.leave(
        this.#kept === undefined
          ? this.#handOver
          : { ...this.#handOver, timeout: Math.max(0, this.#stopBy - systemClock.now()) }
      )
    ])
  }

  /**
   * Passes this member's figures of the last day to another member: otherwise a deploy, which replaces all members,
   * would lose them.
   */
  async #giveDay (): Promise<void> {
    const { bytes } = this.#figures.day
    const others = this.members
      .filter(({ self, weight, state }) => !self && weight > 0 && state === 'alive')
      .map(({ peerId }) => this.#cluster.core.network.peer(peerId.toString()))
    const heir = others.find(other => other.isAsked)
    if (bytes.length === 0 || heir === undefined) return
    await heir.call(DAY, bytes, { timeout: DAY_TIMEOUT }).catch((err: unknown) => {
      this.#log('nobody took over what the charts show of this member - %e', err)
    })
  }

  async #end (): Promise<void> {
    this.#readiness.fail(new NotStartedError('the node was stopped'))
    this.#figures.stop()
    const { core: { coherence }, view } = this.#cluster
    // a process that was frozen may have missed removals, so it must not write its values to the folder
    const isKept = this.#isLeaving && coherence.fence.isOpen(systemClock.now())
    const others = view.others()
    const suspects = others.filter(id => view.get(id)?.state === 'suspect')
    await this.#cluster.stop()
    if (isKept) await this.#kept?.finish(others, { end: this.#stopBy, maxBytes: this.#handOver.maxBytes }, suspects)
    this.#memory.clear()
    for (const group of this.#groups.values()) group.close()
  }

  /** Goes without a goodbye, and hands over nothing. To be followed by {@link stop}. */
  protected async abandon (): Promise<void> {
    if (!this.#life.abandon()) return
    this.#isLeaving = false
    this.#cluster.abandon()
    for (const group of this.#groups.values()) group.close()
    await this.#sources.stop()
  }

  /** How `console.log` shows it. */
  [inspect.custom] (): string {
    return `Groupcache { cluster: ${show(this.cluster)}, name: ${show(this.name)}, members: ${this.members.length}, groups: ${[...this.#groups.keys()].map(show).join(', ')} }`
  }

  /** How a JSON logger shows it. */
  toJSON (): object {
    return { cluster: this.cluster, name: this.name, members: this.members.length, groups: [...this.#groups.keys()] }
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.stop()
  }
}

/**
 * Groupcache as a service of a libp2p node that the application already runs. The node needs the
 * identify service and, unless `membership` is 'manual', gossipsub as `pubsub`, with `gossipsubSettings`.
 *
 * @throws InvalidParametersError when an option is wrong
 */
export function groupcache (init: GroupcacheInit = {}): (components: GroupcacheComponents) => Groupcache {
  // checked now, where the mistake was made, and not when the node is built
  settingsOf(init)
  return components => new GroupcacheService(components, init)
}

export interface LifeInit {
  /** Begins to answer peers. */
  listen: () => Promise<void>
  /** Takes part in the cluster. */
  join: () => Promise<void>
  /** Says goodbye, and goes on answering peers that have not heard of it. */
  leave: () => Promise<void>
  /** Ends everything. */
  end: () => Promise<void>
}

/**
 * Orders the starts and stops of a service: its node calls them, and so may the application, at any time and
 * repeatedly.
 */
export class Lifecycle {
  readonly #init: LifeInit
  #isNodeStarting = false
  #phase: 'stopped' | 'listening' | 'joined' | 'leaving' = 'stopped'
  /** The current or latest run of each step: a second call waits for it. */
  #starting: Promise<void> | undefined
  #listening: Promise<void> | undefined
  #leaving: Promise<void> | undefined
  #ending: Promise<void> | undefined

  constructor (init: LifeInit) {
    this.#init = init
  }

  get isStopped (): boolean {
    return this.#phase === 'stopped'
  }

  /** The node is about to start, and with it all its services. */
  beforeStart (): void {
    this.#isNodeStarting = true
  }

  async start (): Promise<void> {
    if (this.#phase === 'stopped') {
      this.#phase = 'listening'
      this.#starting = this.#listen()
    }
    await this.#starting
  }

  async #listen (): Promise<void> {
    await this.#ending
    // 1. the service is being stopped; 2. it is started meanwhile; 3. it is stopped again
    if (this.#phase !== 'listening') return
    this.#listening = this.#init.listen()
    await this.#listening
    // the node runs already: the application stopped this service alone, and starts it again
    if (!this.#isNodeStarting) await this.afterStart()
  }

  /** All services of the node have started. */
  async afterStart (): Promise<void> {
    this.#isNodeStarting = false
    if (this.#phase !== 'listening') return
    this.#phase = 'joined'
    await this.#init.join()
  }

  /** The node is about to stop. */
  async beforeStop (): Promise<void> {
    if (this.#phase === 'joined') {
      this.#phase = 'leaving'
      this.#leaving = this.#init.leave()
    }
    await this.#leaving
  }

  /** Leaves without a goodbye. To be followed by {@link stop}. @returns whether it had joined */
  abandon (): boolean {
    if (this.#phase !== 'joined') return false
    this.#phase = 'leaving'
    this.#leaving = undefined
    return true
  }

  async stop (): Promise<void> {
    await this.beforeStop()
    if (this.#phase !== 'stopped') {
      this.#phase = 'stopped'
      this.#isNodeStarting = false
      this.#ending = this.#end(this.#listening, this.#ending)
    }
    await this.#ending
  }

  /** Waits for earlier steps first: one that finished after the end would leave something behind. */
  async #end (listening = Promise.resolve(), ending = Promise.resolve()): Promise<void> {
    await Promise.allSettled([listening, ending])
    await this.#init.end()
  }
}
