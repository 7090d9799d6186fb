// A group, and THE read path: where a get goes, from this process's memory to the loader.
//
//   get(key)
//     main or hot has it ───────────────────► answer, in the caller's tick
//     a flight for key exists ──────────────► join it
//     I own key ───► a former owner has it? ───► load() ───► main
//     else ask the owner ──► answer ──► hot
//           unreachable ──► ask the successor ──► unreachable, or is me ──► load() here, for a few seconds
//           its load failed ──► load() here, or its error (loadLocallyOnLoadError)

import { NotStartedError } from '@libp2p/interface'
import { Entry } from '../store/entry.js'
import { GroupMemory } from '../store/group-memory.js'
import { rightAfter } from '../util/clock.js'
import { MAX_ASKED, MAX_WAITING_GETS, STAND_IN_TTL, UNSET_TTL } from '../util/constants.js'
import {
  CodecError,
  GroupNotFoundError,
  LoadCircleError,
  LoadError,
  OverloadedError,
  OwnerUnreachableError,
  isLoadFailure,
  messageOf
} from '../api/errors.js'
import { reasonOf } from '../util/abort-signal.js'
import { Flights } from './flights.js'
import { stringsOf } from '../store/ascii-keys.js'
import { FoundWriter } from '../rpc/wire/found-values.js'
import { RPC } from '../observability/tracing.js'
import { WAITS } from '../rpc/messages/read.js'
import { Answers, locate } from './answers.js'
import { beginningsOf } from '../observability/usage/key-prefixes.js'
import { Encoder } from './encoder.js'
import { MAX_WAITS, running, asking, follow, waitFor, waitsOf } from './circles.js'
import { Claims, UNCLAIMED } from './claims.js'
import { FormerOwners } from './former-owners.js'
import { LocalLoader } from './local-loader.js'
import { joinable, NOTHING, OwnLoads } from './own-loads.js'
import { RemoteReads } from './remote-reads.js'
import { shownKey, Usage } from '../observability/usage/usage.js'
import type { Logger } from '@libp2p/interface'
import type { Clock } from '../util/clock.js'
import type { Abortable } from '../util/abort-signal.js'
import type { Flight } from './flights.js'
import type { GroupStats, LoadContext, Located, StaleFor } from '../api/types/group.js'
import type { KeyList } from '../store/ascii-keys.js'
import type { Observer } from '../observability/tracing.js'
import type { Ask, ServedValue } from '../rpc/wire/ask.js'
import type { GroupFigures, GroupHoldings, HeldKey, RecentCounts } from '../rpc/wire/figures.js'
import type { FoundValues } from '../rpc/wire/found-values.js'
import type { Removal, Replacement } from '../rpc/wire/removal.js'
import type { Found } from './remote-reads.js'
import type { NodeMemory } from '../store/node-memory.js'
import type { ReplicaLease } from '../store/lease.js'
import type { SentValue } from '../store/group-memory.js'
import type { Age, ClaimId, KeyOfGroup, Settlement } from '../rpc/messages/read.js'
import type { Load, Place, Wait } from './circles.js'
import type { Held } from './claims.js'
import type { Said } from './load-run.js'
import type { Make } from './local-loader.js'
import type { GroupTerms, Peers } from './peers.js'
import type { GroupSettings } from './settings.js'
import type { OldAnswers } from './source.js'
import type { InvalidatedGroup } from '../invalidation/ports.js'

export interface CacheGroupInit<V> {
  /** The cluster's name. */
  cluster?: string | undefined
  name: string
  settings: GroupSettings<V>
  peers: Peers
  clock: Clock
  /** From 0 to 1, as Math.random. */
  random: () => number
  log: Logger
  observer?: Observer | undefined
  /** The limit for all groups of the node. */
  memory?: NodeMemory | undefined
  /** Samples the gets of all groups of the node. */
  usage?: Usage | undefined
  /**
   * Called when the group begins to answer with old values because loading fails, and with undefined when that is over.
   */
  onOld?: ((old: OldAnswers | undefined) => void) | undefined
}

type Hits = Pick<GroupStats, 'mainHits' | 'staleHits' | 'hotHits' | 'joined'>

/** Milliseconds that a loader waits for a flight before this member looks for a circle through other processes. */
const FOLLOW_AFTER = 100
/**
 * The owner may report a value that this member's get does not find: during a deploy that changes the codec, this
 * member cannot read it. After more such misses than this, the caller makes its own value.
 */
const MOST_MISSES = 3

/**
 * Limits of {@link CacheGroup.holdings}: the largest values listed, the key beginnings listed, and the values sampled
 * to find the beginnings.
 */
const MAX_LARGEST = 3
const MAX_BEGINNINGS = 5
const SURVEYED = 1_000

/** Keys of a batch that one member is asked for together. */
export interface Part {
  readonly keys: readonly string[]
  /** @param found - undefined = the member gave no usable answer: each key becomes a single get */
  answered (found: Found<unknown> | undefined): void
  failed (reason: Error): void
}

/** A loader waits for a flight. */
class WaitForFlight implements Wait {
  flight: { readonly isOver: boolean } | undefined
  #isOver = false

  get isOver (): boolean {
    return this.#isOver || this.flight?.isOver === true
  }

  set isOver (isOver: boolean) {
    this.#isOver = isOver
  }
}

export class CacheGroup<V> implements InvalidatedGroup {
  readonly name: string
  readonly encoder: Encoder<V>
  readonly settings: GroupSettings<V>
  readonly #peers: Peers
  readonly #clock: Clock
  readonly #cache: GroupMemory<V>
  /** Gets of this node's callers. They may wait for other members. */
  readonly #gets: Flights<Entry<V>>
  /**
   * Runs of the loader. They wait for no member's load, so a request that was forwarded here can
   * join them safely. If it joined #gets instead: 1. A asks B for k, B being the owner in A's view.
   * 2. B asks A, the owner in its own. 3. A joins its get of step 1, and both hang.
   */
  readonly #loads: OwnLoads<V>
  readonly #former: FormerOwners
  readonly claims: Claims<V>
  readonly #loader: LocalLoader<V>
  readonly #log: Logger
  readonly #cluster: string
  readonly #usage: Usage
  /** The mark of the ring by which the values in memory were last sorted. */
  #sortedBy: number
  /** There was no other member then. */
  #isAlone: boolean
  #isEnded = false
  /**
   * Some values wait here for an owner. From this {@link Clock.now} on, members that have gone may have removed them
   * unannounced. Infinity = no value waits.
   */
  doubtSince = Infinity
  /** See {@link GroupTerms.isOnlyNamed}. */
  isOnlyNamed = false
  /** See {@link GroupTerms.makesValues}. */
  makesValues = false
  /** Counts the removals and sets that this node's callers have under way. */
  changing = 0
  readonly #answers: Answers<V>
  readonly #reads: RemoteReads<V>
  /** The parts of batches that wait for an answer. */
  readonly #parts = new Set<Part>()
  readonly #counts = {
    gets: 0,
    mainHits: 0,
    staleHits: 0,
    hotHits: 0,
    joined: 0,
    peerHits: 0,
    loaded: 0,
    misses: 0,
    peerGets: 0,
    peerErrors: 0,
    serverGets: 0
  }

  constructor ({
    cluster = '',
    name,
    settings,
    peers,
    clock,
    random,
    log,
    observer,
    memory,
    usage = new Usage(),
    onOld = () => {}
  }: CacheGroupInit<V>) {
    this.name = name
    this.#cluster = cluster
    this.#peers = peers
    this.#sortedBy = peers.mark
    this.#isAlone = peers.members.length <= 1
    this.#clock = clock
    this.settings = settings
    this.#log = log
    this.encoder = new Encoder(name, settings)
    this.#cache = new GroupMemory({
      clock,
      node: memory,
      fence: peers.fence,
      ...settings,
      onOwned: key => {
        peers.stored(key)
      },
      onDropped: (key, freshUntil) => {
        this.#loader.times.evicted.add(key, freshUntil, this.#cache.size)
      }
    })
    this.#usage = usage
    this.#gets = new Flights(clock, usage.waits)
    this.#gets.onGivenUp = reason => {
      this.givenUp(reason)
    }
    const loader = (this.#loader = new LocalLoader({
      cluster,
      group: name,
      settings,
      encoder: this.encoder,
      clock,
      random,
      isOwner: key => peers.isOwner(key),
      isKnown: key => this.#cache.has(key),
      waiting: () => (peers.members.length > 1 ? peers.network.waiting : undefined),
      previous: key => this.#previous(key),
      gets: () => this.#counts.gets + this.#counts.serverGets,
      observer
    }))
    this.#former = new FormerOwners({ name, peers, clock, log, encoder: this.encoder, settings: this.settings })
    const shared = { name, cache: this.#cache, peers, clock, log, encoder: this.encoder, former: this.#former }
    this.#loads = new OwnLoads({ ...shared, loader, settings, onOld })
    this.claims = new Claims({
      ...shared,
      random,
      settings,
      mayAnswerOld: () => this.mayAnswerOld,
      loads: this.#loads,
      loader
    })
    this.#answers = new Answers({
      ...shared,
      counts: this.#counts,
      loads: this.#loads,
      mayGoOn: err => {
        this.#reads.mayGoOn(err)
      }
    })
    this.#reads = new RemoteReads({
      ...shared,
      settings,
      counts: this.#counts,
      checkOpen: () => {
        this.checkOpen()
      },
      loadHere: (key, flight, earlier) => this.#loadHere(key, flight, earlier),
      fromLoaders: flight => this.#fromLoaders(flight),
      changes: () => this.#gets.changes
    })
  }

  /** Replaces the loader and the settings, for all who hold the group. Running loads are detached. */
  reconfigure (settings: GroupSettings<V>): void {
    this.#gets.detachAll()
    this.#loads.reconfigure()
    this.configure(settings)
    this.#loader.reconfigure()
  }

  /** Replaces the settings. Running loads stay valid. */
  configure (settings: GroupSettings<V>): void {
    Object.assign(this.settings, settings)
    if (!this.encoder.reconfigure()) this.#cache.clear()
    this.#cache.configure(settings)
    this.#cache.applyTtl(this.defaultTtl(''))
    if (this.hasCopies) for (const { key } of this.#cache.keys(false)) this.#peers.stored(key)
  }

  get terms (): GroupTerms {
    const { ttl, staleWhileRevalidate, staleIfError, copies, loadTimeout } = this.settings
    const of = (time: number | StaleFor<V>): number | 'by value' => typeof time === 'number' ? time : 'by value'
    return {
      hasLoader: this.#loader.isThere,
      ttl,
      staleWhileRevalidate: of(staleWhileRevalidate),
      staleIfError: of(staleIfError),
      format: this.format,
      copies,
      loadTimeout,
      isOnlyNamed: this.isOnlyNamed,
      makesValues: this.makesValues
    }
  }

  /** The ttl for a value that is given none: that of the members that load the group, else this member's own. */
  defaultTtl (key: string): number {
    const { ttl } = this.settings
    return this.#peers.loadedUnder(key)?.ttl ?? (ttl === Infinity && !this.#loader.isThere ? UNSET_TTL : ttl)
  }

  /** Whether a value may be answered after its ttl. */
  get mayAnswerOld (): boolean {
    const { staleWhileRevalidate, staleIfError } = this.settings
    return staleWhileRevalidate !== 0 || staleIfError !== 0
  }

  /** For tests: makes the cached values and the remembered failures `ms` older. */
  age (ms: number): void {
    this.#cache.age(ms)
    this.#loads.age(ms)
  }

  /** Whether a caller of this node waits for a get, a claim, a removal or a set. */
  get isCalled (): boolean {
    return this.#gets.waiting > 0 || this.changing > 0 || this.claims.isWaitedFor
  }

  // ---- the read path ----

  /**
   * Begins a get for a caller of this node.
   * @returns {@link Clock.now}, for use in the same tick
   * @throws NotStartedError
   */
  begin (): number {
    this.checkOpen()
    this.#counts.gets++
    return this.#clock.now()
  }

  /** As {@link begin}, for a further key in the same tick. */
  beginAnother (now: number): number {
    this.#counts.gets++
    return now
  }

  /** Continues a get in a later tick. @returns {@link Clock.now} @throws NotStartedError */
  goOn (): number {
    this.checkOpen()
    return this.#clock.now()
  }

  /** Looks a valid key up in this process's memory. */
  inMemory (key: string, now: number, counts: Hits = this.#counts): Entry<V> | undefined {
    const usage = this.#usage
    if (--usage.left < 0) usage.look(this.name, key)
    // this process was frozen until a moment ago: flightFor() first asks the others which removals it missed
    if (!this.#peers.fence.isOpen(now)) return undefined
    const owned = this.#cache.ownedOrStale(key, now)
    if (owned !== undefined) {
      counts.mainHits++
      if (now >= owned.freshUntil) this.#renewOld(key, counts)
      return owned
    }
    const copy = this.#cache.copy(key, now)
    if (copy !== undefined) counts.hotHits++
    return copy
  }

  /**
   * Returns the running flight for a key that is not in memory, or starts a flight.
   * @throws OverloadedError when too many gets wait
   */
  flightFor (key: string, now: number, counts: Hits = this.#counts): Flight<Entry<V>> {
    if (this.#gets.waiting >= MAX_WAITING_GETS) {
      throw new OverloadedError(`group ${this.name}: ${this.#gets.waiting} gets wait`)
    }
    const isFrozen = !this.#peers.fence.isOpen(now)
    // resync() detaches all flights synchronously, because no get may join them now
    if (isFrozen) void this.#peers.fence.resync()
    // if no member loads the group, a get waits for no load and cannot close a circle
    const by =
      running.size === 0 || (!this.#loader.isThere && this.#peers.loadedUnder(key) === undefined)
        ? undefined
        : asking()
    // check for a circle before starting a flight that would never end
    const wait = by === undefined ? undefined : this.#waitOf(by, key)
    let flight = this.#gets.get(key)
    if (flight?.strayedAt !== undefined) flight = joinable(this.#gets, key, this.#peers, this.#clock)
    if (flight === undefined) {
      flight = this.#gets.start(key, isFrozen ? this.#fillAfterResync : this.#fill)
      flight.isCounted = counts === this.#counts
      // without a lease, a removal may resolve before this member hears of it, so later gets must ask again
      if (now < this.#peers.fence.leasedFrom) rightAfter(() => { this.#gets.detach(key) })
      flight.timedFrom = now
    } else counts.joined++
    if (wait !== undefined && by !== undefined) {
      wait.flight = flight
      this.#followLater(by, flight, FOLLOW_AFTER)
    }
    return flight
  }

  /**
   * Whether a batch may ask for keys together now. A loader may not, for example: its gets must be checked for circles.
   */
  mayAskMany (now: number): boolean {
    return this.#peers.fence.isOpen(now) && asking() === undefined && !RPC.start.hasSubscribers
  }

  /**
   * The member that a batch may ask for this missing key together with other keys. Undefined = the key needs a single
   * get, for example because no other member owns it, or a flight for it is running.
   */
  ownerToAsk (key: string): string | undefined {
    if (this.#gets.waiting >= MAX_WAITING_GETS) return undefined
    if (this.#gets.size > 0 && this.#gets.get(key) !== undefined) return undefined
    const owner = this.#peers.owner(key)
    return owner === this.#peers.self ? undefined : owner
  }

  /**
   * Asks a member for keys of a batch, and tells `part` in the tick in which the answer comes. If the group closes
   * first, `part` fails.
   */
  askMany (owner: string, part: Part): void {
    const count = part.keys.length
    this.#parts.add(part)
    this.#gets.waiting += count
    const end = (): boolean => {
      if (!this.#parts.delete(part)) return false
      this.#gets.waiting -= count
      return true
    }
    this.#reads.askMany(owner, part.keys).then(
      found => {
        if (end()) part.answered(found)
      },
      () => {
        if (end()) part.answered(undefined)
      }
    )
  }

  /**
   * A caller has stopped waiting for `keys` keys. A timeout counts as a failure: if callers are less patient than
   * `loadTimeout`, nothing else reveals a source that hangs.
   */
  givenUp (reason: Error, keys = 1): void {
    if (reason.name !== 'TimeoutError') return
    this.#gets.disappointed += keys
    const [{ times }, now] = [this.#loader, this.#clock.now()]
    // if no load is stuck, the caller has waited for a member, or the loader has reported its own error
    if (times.outage.isStuck(now)) times.failed(messageOf(reason), now)
  }

  /** The batch has stopped waiting for `part`. */
  leaveMany (part: Part): void {
    if (this.#parts.delete(part)) this.#gets.waiting -= part.keys.length
  }

  /**
   * Looks for a circle through other processes after a loader has waited for `ms`, and again at doubling intervals. A
   * circle counts only if two searches in a row find one.
   */
  #followLater (by: Load, flight: Flight<Entry<V>>, ms: number): void {
    const timer = this.#clock.setTimeout(() => {
      const place = { cluster: this.#cluster, group: this.name, key: flight.key }
      const ask = (next: Place): Promise<Place[]> => this.#waitsElsewhere(next)
      follow(by, place, ask).then(async way => way === undefined ? undefined : follow(by, place, ask)).then(way => {
        if (flight.isOver) return
        if (way === undefined) this.#followLater(by, flight, 2 * ms)
        else flight.fail(new LoadError({ group: this.name, key: flight.key, cause: new LoadCircleError(way) }))
      }).catch((err: unknown) => { this.#log('what a load waits for could not be followed - %e', err) })
    }, ms)
    flight.whenAborted(() => { this.#clock.clearTimeout(timer) })
  }

  /** Asks a key's owner which keys its load waits for. An owner that has left names none. */
  async #waitsElsewhere ({ group, key }: Place): Promise<Place[]> {
    const owner = this.#peers.owner(key)
    if (owner === undefined || owner === this.#peers.self) return []
    const places = await this.#peers.network.peer(owner).call(WAITS, { group, key }).catch(() => [])
    return places.map(place => ({ cluster: this.#cluster, ...place }))
  }

  /** Lists the keys that this member's loads of `key` wait for. */
  waitsOf (key: string): KeyOfGroup[] | Promise<KeyOfGroup[]> {
    return (
      this.#loads.waitsOf(key) ??
      waitsOf({ cluster: this.#cluster, group: this.name, key })
        .slice(0, MAX_WAITS)
        .map(({ group, key }) => ({ group, key }))
    )
  }

  /**
   * Records that a loader waits for a key.
   * @throws LoadError when that closes a circle of loaders that wait for each other
   */
  #waitOf (by: Load, key: string): WaitForFlight {
    const wait = new WaitForFlight()
    try {
      waitFor(by, { cluster: this.#cluster, group: this.name, key }, wait)
    } catch (cause) {
      throw new LoadError({ group: this.name, key, cause })
    }
    return wait
  }

  /**
   * Gets the value, or else has `make` make it, once for the whole cluster.
   * @param caller - stops waiting when it is aborted
   * @throws LoadError when `make` failed
   */
  getOrMake (key: string, make: Make<V>, said: Said, caller: Abortable): Promise<Entry<V>> {
    return this.#askedFor(key, () => this.#getOrMake(key, make, said, caller))
  }

  async #getOrMake (key: string, make: Make<V>, said: Said, caller: Abortable): Promise<Entry<V>> {
    for (let looks = 0, misses = 0; ;) {
      // without a loader, a get only asks the owner and loads nothing here
      const found = this.#loader.isThere ? undefined : await this.#look(key, looks++).catch(ofFailedLoad)
      if (found !== undefined) {
        if (!found.isFresh(this.#clock.now())) this.renew(key, make, said)
        return found
      }
      const left = reasonOf(caller)
      if (left !== undefined) throw left
      const isJoining = this.claims.making.get(key) !== undefined
      const made = await this.claims.make(key, make, said, caller, misses > MOST_MISSES).catch((err: unknown) => {
        if (reasonOf(caller) === undefined) this.#gets.disappointed++
        throw err
      })
      this.checkOpen()
      if (made instanceof Entry) {
        if (looks === 0) this.#counts[isJoining ? 'joined' : 'loaded']++
        return made
      }
      if (made !== 'there') continue
      if (this.#loader.isThere) return await this.#look(key, looks) as Entry<V>
      misses++
    }
  }

  /** Makes a value anew after an old one was answered. The first caller to claim the key makes it. */
  renew (key: string, make: Make<V>, said: Said): void {
    if (!this.#loader.isThere) this.claims.renew(key, make, said)
  }

  /**
   * Obtains the right to make the value of a key, or the value itself, which another caller may have made meanwhile.
   */
  claim (key: string): Promise<Entry<V> | Held> {
    return this.#askedFor(key, () => this.#claim(key))
  }

  async #claim (key: string): Promise<Entry<V> | Held> {
    for (let looks = 0; ;) {
      const found = this.#loader.isThere ? undefined : await this.#look(key, looks++)
      if (found?.isFresh(this.#clock.now()) === true) return found
      const held = looks > MOST_MISSES + 1 ? UNCLAIMED : await this.claims.claim(key)
      if (held !== undefined && this.#isEnded) void this.claims.end(held)
      this.checkOpen()
      if (held !== undefined) return held
      if (this.#loader.isThere) return await this.#look(key, looks) as Entry<V>
    }
  }

  /**
   * Runs `work`, which waits for the maker of a key's value, and records that wait if the caller is a loader.
   * @throws LoadError when the wait closes a circle
   */
  async #askedFor<T> (key: string, work: () => Promise<T>): Promise<T> {
    const by = asking()
    const wait = by === undefined ? undefined : this.#waitOf(by, key)
    try {
      return await work()
    } finally {
      if (wait !== undefined) wait.isOver = true
    }
  }

  /** @param looks - how often the same get has looked before: only the first look counts in the statistics */
  async #look (key: string, looks: number): Promise<Entry<V> | undefined> {
    const now = this.#clock.now()
    const counts = looks === 0 ? this.#counts : { ...this.#counts }
    const entry = this.inMemory(key, now, counts) ?? await this.flightFor(key, now, counts).wait()
    return entry === NOTHING ? undefined : entry.apart()
  }

  peek (key: string): V | undefined {
    const now = this.#clock.now()
    if (!this.#peers.fence.isOpen(now)) return undefined
    const entry =
      this.#cache.find(key, now)?.entry ??
      this.#cache.second(key, now, { owner: this.#peers.owner(key) })
    return entry === undefined ? undefined : this.decode(key, entry)
  }

  /** See {@link Group.locate}. */
  locate (key: string, timeout?: number): Promise<Located> {
    this.checkOpen()
    const now = this.#clock.now()
    return locate(
      this.#peers,
      this.name,
      key,
      !this.#peers.fence.isOpen(now) ? undefined : this.#answers.place(key, now),
      timeout
    )
  }

  #renewOld (key: string, counts: Hits): void {
    counts.staleHits++
    this.#loads.refresh(key)
  }

  readonly #fillAfterResync = (flight: Flight<Entry<V>>): undefined => {
    this.#peers.fence.resync().then(() => {
      const now = this.#clock.now()
      const entry = this.#cache.owned(flight.key, now) ?? this.#cache.copy(flight.key, now)
      if (entry === undefined) flight.launch(this.#fill)
      else flight.land(entry.apart())
    }).catch((err: unknown) => { flight.fail(err) })
  }

  /** @returns undefined if another member is asked: RemoteReads then settles the flight */
  readonly #fill = (flight: Flight<Entry<V>>): Promise<Entry<V>> | undefined => {
    const owner = this.#peers.owner(flight.key)
    if (owner === undefined || owner === this.#peers.self) return this.#loadHere(flight.key, flight)
    this.#reads.begin(owner, flight)
    return undefined
  }

  async #loadHere (key: string, caller: Flight<Entry<V>>, earlier?: Error): Promise<Entry<V>> {
    try {
      const own = await this.#loads.load(key, caller, { earlier: isLoadFailure(earlier) ? earlier : undefined })
      if (own === NOTHING) return await this.#fromLoaders(caller, earlier)
      if (caller.isCounted) this.#counts.loaded++
      return own
    } catch (err) {
      if (err instanceof LoadError && err !== earlier) err.earlier ??= earlier
      throw err
    }
  }

  /**
   * Asks the members that may load the group, when this node has no loader and the owner that it knows had nothing.
   * They may have opened the group in the same moment, as processes of one deploy do. They know, or find out, which of
   * them owns the key.
   *
   * @param earlier - why the members asked before could not answer
   */
  async #fromLoaders (flight: Flight<Entry<V>>, earlier?: Error): Promise<Entry<V>> {
    const { key } = flight
    for (const member of this.#peers.mayLoad.slice(0, MAX_ASKED)) {
      try {
        const value = await this.#peers.network.peer(member).fetch(this.name, key, 'get', { caller: flight })
        if (value === undefined || !this.encoder.isReadable(value.format, value.bytes)) continue
        if (flight.isCounted) this.#counts.peerHits++
        return new Entry<V>(new Uint8Array(value.bytes), value.tags)
      } catch (err) {
        if (isLoadFailure(err)) throw err
        if (err instanceof GroupNotFoundError) this.#peers.lacksGroup(member)
        flight.throwIfAborted()
      }
    }
    // the members that load the group failed or could not be asked: that is an error, not a miss
    if (earlier !== undefined && this.#peers.loadedUnder(key) !== undefined) {
      throw isLoadFailure(earlier) ? earlier : this.#unreachable(key, earlier)
    }
    if (flight.isCounted) this.#counts.misses++
    return NOTHING
  }

  #unreachable (key: string, cause: Error): OwnerUnreachableError {
    return new OwnerUnreachableError({
      group: this.name,
      key,
      peerId: this.#peers.member(this.#peers.owner(key) ?? this.#peers.self).peerId,
      cause
    })
  }

  /** Builds a loader's `previous`, the value that it renews. The value is decoded only when the loader reads it. */
  #previous (key: string): LoadContext<V>['previous'] {
    const now = this.#clock.now()
    // if this process was frozen until a moment ago, the value may have been removed
    const found = this.#peers.fence.isOpen(now) ? this.#cache.outdated(key, now) : undefined
    if (found === undefined) return undefined
    const entry = found.entry.apart()
    const decode = (): V => this.decode(key, entry)
    return { get value () { return decode() }, age: now - found.since }
  }

  /** The value of an entry, for a caller of this node. @throws CodecError */
  decode (key: string, entry: Entry<V>): V {
    if (entry === NOTHING) return undefined as V
    try {
      return this.#cache.decodeEntry(key, entry)
    } catch (cause) {
      this.#cache.remove(key)
      throw new CodecError({ action: 'decode', group: this.name, key, cause })
    }
  }

  /** @throws NotStartedError */
  checkOpen (): void {
    if (this.#isEnded || !this.#peers.isOpen) throw this.#notOpen()
  }

  #notOpen (): NotStartedError {
    return new NotStartedError(
      `group ${this.name}: ${this.#isEnded ? 'it was closed' : 'the node is not started, or was stopped'}`
    )
  }

  stats (): GroupStats {
    const { items, bytes, hotItems, hotBytes, secondItems, secondBytes, evictions } = this.#cache.stats()
    return {
      ...this.#counts,
      ...this.#loader.counts,
      takenOver: this.#loads.takenOver,
      evictions,
      items,
      bytes,
      hotItems,
      hotBytes,
      secondItems,
      secondBytes
    }
  }

  /** The figures that the live page shows for this group. */
  figures (): Omit<GroupFigures, keyof RecentCounts> {
    const now = this.#clock.now()
    const { times, times: { outage } } = this.#loader
    return {
      name: this.name,
      ...this.stats(),
      loadMs: times.total,
      loadsEnded: times.ended,
      maxBytes: this.#cache.capacity,
      loadedAgain: times.evicted.loadedAgain,
      failedAgo: times.failedAgo(now),
      failedGets: this.#gets.disappointed,
      unreached: this.#reads.unanswered,
      failedKeys: outage.keys,
      running: outage.running,
      unanswered: outage.waitingFor(now),
      missed: outage.missed(now),
      slowest: times.slowest(now),
      failure: times.lastFailure(now)
    }
  }

  /** This process stood still until now. */
  resumed (): void {
    this.#loader.times.outage.resumed(this.#clock.now())
  }

  /** Reports which values take the memory, and which loads took long. */
  holdings (): GroupHoldings {
    const { largest, sample } = this.#cache.survey(MAX_LARGEST, SURVEYED)
    return {
      name: this.name,
      largest: largest.map(({ key, cost }) => ({ key: shownKey(key), bytes: cost })),
      beginnings: beginningsOf(sample, this.#cache.stats(), MAX_BEGINNINGS),
      slow: this.#loader.times
        .slowest(this.#clock.now())
        .map(({ key, ms, at }) => ({ key: shownKey(key), ms, ago: Math.round(this.#clock.now() - at) }))
    }
  }

  /** Describes this member's entry for a key. */
  held (key: string): HeldKey | undefined {
    const now = this.#clock.now()
    const found = this.#peers.fence.isOpen(now) ? this.#cache.find(key, now) : undefined
    if (found === undefined) return undefined
    const { where, entry } = found
    const { age = 0, ttl = entry.ttl(now) } = this.#cache.ageOfOwned(key, now) ?? {}
    return { where, bytes: entry.view.byteLength, age, ttl, tags: entry.tags }
  }

  // ---- for other members ----

  /**
   * Answers with the values that this member owns and has in memory, or gets from their former owners. The
   * asker requests the rest through {@link serve}. An answer that is no promise is valid only until the next answer is
   * written.
   */
  serveMany (keys: KeyList): FoundValues | Promise<FoundValues> {
    const missing: number[] = []
    const found = this.#findOwned(keys, missing)
    if (missing.length === 0 || !this.#former.mayHold) return found.lend(this.format)
    const ready = found.finish(this.format)
    const kept = stringsOf(keys)
    return (
      this.#loads.arrivals
        .expect(missing.map(i => kept[i] as string))
        ?.then(() => this.#findOwned(kept, []).finish(this.format)) ?? ready
    )
  }

  /** @param missing - gets the index of each key that memory has no answer for */
  #findOwned (keys: KeyList, missing: number[]): FoundWriter {
    const found = new FoundWriter()
    const now = this.#clock.now()
    const maySay = this.#peers.fence.isOpen(now)
    for (let i = 0; i < keys.length; i++) {
      if (maySay && this.#cache.answer(keys, i, now, found, false)) this.#counts.serverGets++
      else {
        found.none()
        if (maySay) missing.push(i)
      }
    }
    return found
  }

  /** Answers a member that owns the keys now with the values that this member still has. */
  handMany (keys: readonly string[]): FoundValues {
    const found = new FoundWriter()
    const now = this.#clock.now()
    const maySay = this.#peers.fence.isOpen(now)
    for (const [i, key] of keys.entries()) {
      if (!maySay || !this.#cache.answer(keys, i, now, found, true)) {
        found.none(maySay && !this.#cache.has(key) && this.#former.of(key).length === 0)
      }
    }
    return found.finish(this.format)
  }

  /** See {@link HELD}. */
  heldFor (owner: string, ring: number, most: number): readonly number[] | undefined {
    // while memory is suspended, the list may grow: second copies may pass to this member or another once the others
    // have reported their removals
    if (ring !== this.#sortedBy || ring !== this.#peers.mark || !this.#peers.fence.isOpen(this.#clock.now())) {
      return undefined
    }
    const places = this.#cache.movedTo(owner)
    return places.length > most ? undefined : places
  }

  /** @param asker - the member that asks */
  serve (key: string, ask: Ask, caller: Abortable, asker?: string): ServedValue {
    if (ask === 'get' || ask === 'forwarded') this.#counts.serverGets++
    return this.#answers.answer(key, ask, caller, asker)
  }

  howOld (key: string): Age | undefined {
    const now = this.#clock.now()
    return this.#peers.fence.isOpen(now) ? this.#cache.ageOfOwned(key, now) : undefined
  }

  /**
   * Gives a member the right to make the value of a key, once nobody else has that right.
   *
   * @param stream - the stream on which the member asked
   */
  grant (key: string, holder: string, stream: { readonly isClosed: boolean }, number?: number): Promise<ClaimId> {
    void this.#doubtOwner(key)
    return this.claims.grant(key, holder, stream, number)
  }

  /** @returns whether the value is kept */
  settle (id: ClaimId, holder: string, made: Settlement['made']): boolean {
    return this.claims.settle(id, holder, made)
  }

  invalidate (removal: Removal): void {
    this.#loads.forgetFailures(removal)
    this.claims.forget(removal)
    this.#cache.invalidate(removal)
    detach(removal, [
      this.#gets,
      this.#loads.flights,
      this.#loads.forOthers,
      this.#loads.arrivals,
      this.claims.making
    ])
  }

  /** How many keys other members have asked this member for. */
  get served (): number {
    return this.#counts.serverGets
  }

  get hasAnswered (): boolean {
    return this.#counts.serverGets > 0 || this.hasCopies
  }

  invalidateCopies (removal: Removal): void {
    this.#cache.invalidate(removal, true)
    detach(removal, [this.#gets])
  }

  /**
   * Stores the value of a set. If this member cannot read the value, the next get loads the key instead: the previous
   * value is gone by now.
   */
  store ({ key, bytes, ttl, tags, format }: Replacement): void {
    if (!this.encoder.isReadable(format, bytes)) return
    const content = { bytes: new Uint8Array(bytes), ttl, tags }
    if (this.#peers.isOwner(key)) this.#cache.storeOwned(key, content, { keep: true })
    else {
      this.#cache.storeStandIn(key, content, { keep: true, lease: undefined, owner: this.#peers.owner(key) })
      void this.#doubtOwner(key)
    }
  }

  /**
   * Another member takes this member for the owner of a key, so this member checks whether the owner on its own ring
   * has the group. If not, values stored in that owner's place stay here.
   */
  async #doubtOwner (key: string): Promise<void> {
    const owner = this.#peers.owner(key)
    if (owner === undefined || owner === this.#peers.self) return
    try {
      await this.#peers.network.peer(owner).fetch(this.name, key, 'look', { timeout: STAND_IN_TTL })
    } catch (err) {
      if (err instanceof GroupNotFoundError) this.#peers.lacksGroup(owner)
      else this.#log('%s did not say whether it has group %s - %e', owner, this.name, err)
    }
  }

  // ---- second copies ----

  /** Whether there is a second copy of each value. */
  get hasCopies (): boolean {
    return this.settings.copies === 2
  }

  /** Names the format in which the group writes values; see {@link Value.format}. */
  get format (): string {
    return this.encoder.format
  }

  replicated (key: string): Promise<void> | undefined {
    return this.hasCopies ? this.#peers.copied(key) : undefined
  }

  /**
   * Takes over a value that a former owner sends; its bytes may be a view of a larger buffer.
   *
   * @returns whether this node has the value now
   */
  takeOver (value: SentValue, format: string): boolean {
    return this.encoder.isReadable(format, value.bytes) && this.#loads.takeOver(value)
  }

  /**
   * Called after members have gone and the others were asked what was removed.
   *
   * @param isTold - whether the others have reported all removals
   */
  inherit (isTold: boolean): void {
    if (this.#cache.secondItems > 0 || this.doubtSince !== Infinity) this.#reassign(isTold)
  }

  /**
   * Keeps the second copy of another member's value; its bytes may be a view of a larger buffer.
   *
   * @param isHeir - this node is to have that member's place
   */
  keepSecond (value: SentValue, format: string, bond: ReplicaLease, isHeir: boolean): void {
    if (!this.hasCopies && !isHeir) return
    if (this.encoder.isReadable(format, value.bytes)) this.#cache.storeSecond(value, bond)
  }

  detachAll (): void {
    this.#gets.detachAll()
    this.#loads.flights.detachAll()
    this.#loads.forOthers.detachAll()
    this.#loads.arrivals.detachAll()
    this.claims.making.detachAll()
  }

  // ---- changes of the ring, and closing ----

  /** Whether this member knows which other members still hold values that it owns now. */
  get isSettled (): boolean {
    return this.#former.isSettled
  }

  /**
   * Called when the ring has changed.
   *
   * @param keepsKeys - other members were replaced, and this member owns what it did
   */
  onRingChange (keepsKeys = false): void {
    this.#gets.changes++
    this.#former.onRingChange(keepsKeys)
    this.#loads.onRingChange()
    this.claims.endOfAbsent()
    this.#reassign()
  }

  /**
   * @param isTold - whether the others have reported all removals from before the ring changed.
   * @default they have not been asked
   */
  #reassign (isTold?: boolean): void {
    const peers = this.#peers
    this.#sortedBy = peers.mark
    this.doubtSince = Infinity
    // nobody tells a member that is alone of removals, so it must hear from a new owner before it serves that owner's
    // values
    const wasAlone = this.#isAlone
    this.#isAlone = peers.members.length <= 1
    this.#cache.applyTtl(this.defaultTtl(''))
    const hasMoving = this.#cache.count('moving') > 0
    this.#cache.reassign({
      self: peers.self,
      get members () { return peers.members },
      ownerAt: peers.ownersNow(),
      lease: id => peers.network.peer(id).lease,
      isSought: id => !wasAlone && peers.network.peer(id).isSought === true,
      hasLeft: id => peers.hasLeft(id),
      isNotified: since => {
        if (isTold === undefined) this.doubtSince = Math.min(this.doubtSince, since)
        return isTold
      }
    })
    if (hasMoving) this.#cache.sweep()
  }

  /** Called when no member will fetch moved values any more. */
  onTakeOverEnd (): void {
    this.#cache.endTakeOver(key => this.#peers.second(key) === this.#peers.self)
  }

  /** The values that the group holds. */
  get memory (): GroupMemory<V> {
    return this.#cache
  }

  /** Takes over keys whose values a former owner offers. @returns for each key, whether this node has its value now */
  adopt (keys: readonly string[], from: string): Promise<boolean[]> {
    return this.#loads.adoptMany(keys, from)
  }

  /** Closes the group on this node for good. */
  end (): void {
    this.#isEnded = true
    this.close('it was closed')
    this.#cache.close()
  }

  /** Called when the node stops. The group drops everything. */
  close (why = 'the node was stopped'): void {
    const reason = new NotStartedError(`group ${this.name}: ${why}`)
    this.claims.close(reason)
    // close the loads first: else they would abort because nobody waits any more, which is the wrong reason
    this.#loads.close(reason)
    this.#gets.abort(reason)
    for (const part of [...this.#parts]) {
      this.leaveMany(part)
      part.failed(reason)
    }
    this.#cache.clear()
  }
}

/** Treats a failed load or an unreachable owner as a miss, so that the caller may make the value itself. */
function ofFailedLoad (err: unknown): undefined {
  if (!isLoadFailure(err) && !(err instanceof OwnerUnreachableError)) throw err
}

// Applying a removal to a group of this process.

/** Detaches the flights of removed values, so that no get joins them and their results are not stored. */
function detach (
  removal: Removal,
  flights: ReadonlyArray<Pick<Flights<unknown>, 'detach' | 'detachTagged' | 'detachAll'>>
): void {
  for (const each of flights) {
    if (removal.kind === 'keys') for (const key of removal.keys) each.detach(key)
    else if (removal.kind === 'tag') each.detachTagged(removal.tag)
    else each.detachAll()
  }
}
