// Loads in this process. All who want a key share one load, which first asks the key's former owner, if there is one.

import { Arrivals } from './arrivals.js'
import { Entry } from '../store/entry.js'
import { within } from '../util/clock.js'
import { MAX_STANDSTILL } from '../util/constants.js'
import { isLoadFailure, LoadError, OverloadedError } from '../api/errors.js'
import { Flights } from './flights.js'
import { FIRST_MOVED } from '../rpc/wire/ask.js'
import { OtherLoaders, oldAt } from './other-loaders.js'
import { secondHere } from './second-copies.js'
import { Source } from './source.js'
import type { Logger } from '@libp2p/interface'
import type { Content, GroupMemory, SentValue } from '../store/group-memory.js'
import type { Lease } from '../store/lease.js'
import type { Clock } from '../util/clock.js'
import type { Abortable } from '../util/abort-signal.js'
import type { Flight } from './flights.js'
import type { KeyOfGroup } from '../rpc/messages/read.js'
import type { Removal } from '../rpc/wire/removal.js'
import type { Encoder } from './encoder.js'
import type { FormerOwners } from './former-owners.js'
import type { Loaded, LocalLoader } from './local-loader.js'
import type { Peers } from './peers.js'
import type { Attempt, OldAnswers } from './source.js'

export interface OwnLoadsInit<V> {
  name: string
  cache: GroupMemory<V>
  encoder: Encoder<V>
  loader: LocalLoader<V>
  former: FormerOwners
  settings: { readonly errorTtl: number }
  /** See {@link SourceInit.onOld}. */
  onOld: (old: OldAnswers | undefined) => void
  peers: Peers
  clock: Clock
  log: Logger
}

/**
 * Milliseconds that a value loaded in place of the owner waits for its lease. If the owner's process has just died,
 * finding that out takes only a moment, unless this member is busy. Without that answer the value is not kept, and the
 * next get loads again.
 */
const TOUCH_TIMEOUT = 1_000
/** The result of a get that finds no value in a group without a loader. */
// eslint-disable-next-line @typescript-eslint/no-explicit-any -- it has no value of any type
export const NOTHING = new Entry<any>(new Uint8Array())
/** The claimant of a key has not made its value, so somebody else may. */
export class NotMadeError extends Error {}
/** Why a key is loaded here. */
interface Try {
  /** The error with which the owner's own load failed. */
  readonly earlier?: Error | undefined
  /** The member that wants the value; absent = this member. */
  readonly asker?: string | undefined
  /** The caller has already checked that the source may be tried. */
  readonly isGranted?: boolean
  /** The owner is another member, and has an expired value. */
  readonly isKnown?: boolean
}

export class OwnLoads<V> {
  readonly flights: Flights<Entry<V>>
  readonly arrivals: Arrivals
  /** Counts the values that came from former owners or second copies instead of the loader. */
  takenOver = 0
  readonly #init: OwnLoadsInit<V>
  readonly #source: Source
  /** Loads that this member runs for owners that have no loader. No request joins them. */
  readonly forOthers: Flights<Loaded>
  readonly #others: OtherLoaders<V>

  constructor (init: OwnLoadsInit<V>) {
    this.#init = init
    this.#source = new Source({ ...init, load: key => this.#renew(key) })
    this.flights = new Flights(init.clock)
    this.forOthers = new Flights(init.clock)
    this.#others = new OtherLoaders(init)
    this.arrivals = new Arrivals({
      former: init.former,
      isWanted: key => init.peers.isOwner(key) && !this.#isHere(key),
      store: (key, content) => { this.#takeOver(key, content) }
    })
  }

  get hasLoader (): boolean {
    return this.#init.loader.isThere
  }

  /** Whether this member has a loader, or may ask a member that has. */
  get canLoad (): boolean {
    return this.#init.loader.isThere || this.#others.areThere
  }

  /** Call this when the loader was replaced: the previous loader's pending results and failures no longer count. */
  reconfigure (): void {
    this.flights.detachAll()
    this.#source.stop()
  }

  /** The group ends. */
  close (reason: Error): void {
    this.flights.abort(reason)
    this.forOthers.abort(reason)
    this.#source.stop()
  }

  /** For tests: makes the remembered failures `ms` older. */
  age (ms: number): void {
    this.#source.age(ms)
  }

  /**
   * Loads a key: into the main cache if this member owns it, else as a stand-in.
   * @param caller - stops waiting when it is aborted
   * @param why - the reason for the load, as far as the caller knows it
   */
  async load (key: string, caller?: Abortable, why: Try = {}): Promise<Entry<V>> {
    for (;;) {
      const flight = this.#flightFor(key, why)
      // there is no value yet, and without a loader only claimants wait for a claimed key
      if (flight.isClaimed && !this.canLoad) return NOTHING
      try {
        return await flight.wait({ caller })
      } catch (err) {
        if (!(err instanceof NotMadeError)) throw err
        // a set may have ended the claim and stored its own value
        const set = this.#init.cache.owned(key, this.#init.clock.now())
        if (set !== undefined) return set.apart()
      }
    }
  }

  /**
   * Runs the loader for the owner of a key, which has no loader.
   *
   * @param isOld - the owner has an old value @returns undefined if this member has no loader either
   */
  loadFor (owner: string, key: string, caller: Abortable, isOld: boolean): Promise<Loaded> | undefined {
    const { loader } = this.#init
    if (!loader.isThere) return undefined
    return this.forOthers
      .start(key, flight =>
        this.unlessFailed(
          key,
          flight,
          async () => {
            const old = isOld ? await oldAt(owner, key, flight, this.#init) : undefined
            // the key, or a tag of the value, may be removed while this waits for its turn
            return loader.load(key, flight, () =>
              old !== undefined && flight.mayKeep(old.tags) ? old.previous : undefined
            ) as Promise<Loaded>
          },
          { isKnown: isOld }
        )
      )
      .wait({ caller })
  }

  /** Asks the member that loads `key` for this member which keys its load waits for. */
  waitsOf (key: string): Promise<KeyOfGroup[]> | undefined {
    return this.#others.waitsOf(key)
  }

  /** Reloads a value in the background, while the old value is served. */
  refresh (key: string): void {
    if (!this.canLoad || this.flights.get(key) !== undefined) return
    if (this.#source.refusal(key, { isKnown: true, hasOld: true }) === undefined) this.#renew(key)
  }

  /** @returns whether a load has begun */
  #renew (key: string): boolean {
    const { cache, clock, log, peers } = this.#init
    if (
      !this.canLoad ||
      !peers.isOpen ||
      !peers.isOwner(key) ||
      this.flights.get(key) !== undefined ||
      cache.owned(key, clock.now()) !== undefined
    ) { return false }
    this.#flightFor(key, { isGranted: true }).goOn(err => {
      log('a value could not be loaded anew - %e', err)
    })
    return true
  }

  /**
   * A load goes on if its key went to another member, but its result is not kept: 1. the load
   * begins; 2. the key goes to another member, is loaded and removed there; 3. the key comes back. A value loaded in
   * place of an owner that still is the owner is kept: when two members die together, the ring changes for one of them
   * first.
   */
  onRingChange (): void {
    const { peers } = this.#init
    this.flights.changes++
    this.arrivals.onRingChange(key => peers.isOwner(key))
    for (const key of this.flights.keys()) {
      const owner = peers.owner(key)
      if (owner !== peers.self && (owner === undefined || this.flights.get(key)?.inPlaceOf !== owner)) {
        this.flights.detach(key)
      }
    }
  }

  /** Forgets the failures of removed keys: a failure says nothing about a load after the removal. */
  forgetFailures (removal: Removal): void {
    // a failed load has no tags, so the removal of a tag clears all failures
    if (removal.kind !== 'keys') this.#source.clear()
    else for (const key of removal.keys) this.#source.forget(key)
  }

  #isHere (key: string): boolean {
    const now = this.#init.clock.now()
    return this.#init.peers.fence.isOpen(now) && this.#init.cache.owned(key, now) !== undefined
  }

  #takeOver (key: string, content: Content): void {
    this.#storeOwned(key, content, true)
    this.takenOver++
  }

  /** Takes over a value that a former owner sends. @returns whether this node then has a value for the key */
  takeOver ({ key, bytes, ttl, tags, age }: SentValue): boolean {
    if (!this.#init.peers.isOwner(key)) return false
    if (!this.#isHere(key)) this.#takeOver(key, { bytes, ttl, tags, age })
    return true
  }

  /** Fetches values that a former owner has offered. @returns for each key, whether this node then has its value */
  async adoptMany (keys: readonly string[], from: string): Promise<boolean[]> {
    await this.arrivals.adopt(keys, from)
    return keys.map(key => this.#isHere(key))
  }

  #flightFor (key: string, why: Try): Flight<Entry<V>> {
    const { peers, clock } = this.#init
    return joinable(this.flights, key, peers, clock) ?? this.flights.start(key, flight => this.#run(key, flight, why))
  }

  async #run (key: string, flight: Flight<Entry<V>>, why: Try): Promise<Entry<V>> {
    const { cache, loader, former, peers, clock } = this.#init
    // this member may be asking the others right now whether the second copies of a member that has gone are safe
    if (cache.secondItems > 0 && !peers.fence.isOpen(clock.now())) await peers.fence.resync()
    const owner = peers.owner(key)
    const isStandIn = owner !== undefined && owner !== peers.self
    if (isStandIn) {
      flight.strayedAt = clock.now()
      flight.inPlaceOf = owner
    }
    // a get that asked the owner in vain may continue here in the very tick in which this member inherits the value,
    // before or after it inherits
    const owned = (): Entry<V> | undefined => isStandIn ? undefined : cache.owned(key, clock.now())?.apart()
    const here = owned() ?? secondHere(this.#init, key, isStandIn ? owner : undefined)
    const second = here instanceof Promise ? await here ?? owned() : here
    flight.throwIfAborted()
    if (second !== undefined) {
      this.takenOver++
      return second
    }
    // 1. the others are asked whether a second copy counts; 2. its owner is given up, one of many on a machine; 3. the
    //    copy is this member's own now, or waits for the next owner
    if (here instanceof Promise && peers.owner(key) !== owner) return this.#run(key, flight, why)
    // ask for the lease now, so that the answer comes while the load runs
    const footing = isStandIn ? this.#footing(owner) : undefined
    try {
      // the new owner may not have the group yet, and this member still has the value: it only needs contact with that
      // owner to serve it
      if (footing !== undefined && cache.isMoved(key) && typeof await footing === 'object') {
        const copy = cache.copy(key, clock.now())
        if (copy !== undefined) return copy.apart()
      }
      // also waits where nobody is asked: the loader must not run before the flight's first caller has joined it
      const moved = await (owner === peers.self && !former.mayHold ? undefined : this.#seek(key, flight, isStandIn))
      if (moved instanceof Entry) return moved
      const content =
        moved ??
        (loader.isThere
          ? await this.unlessFailed(key, flight, () => loader.load(key, flight), why)
          : await this.#loadElsewhere(key, flight, why.asker))
      if (content === undefined) return NOTHING
      if (peers.isOwner(key)) return this.#storeOwned(key, content, flight.mayKeep(content.tags))
      const under = await footing
      const keep = under !== undefined && under !== 'lost' && flight.mayKeep(content.tags)
      return cache.storeStandIn(key, content, { keep, lease: typeof under === 'object' ? under : undefined, owner })
    } catch (err) {
      const old =
        (isLoadFailure(err) || err instanceof OverloadedError) && !flight.detached
          ? cache.fallback(key, clock.now())
          : undefined
      if (old !== undefined) return old.apart()
      throw err
    }
  }

  #loadElsewhere (key: string, flight: Flight<Entry<V>>, asker: string | undefined): Promise<Loaded | undefined> {
    const { loader, clock } = this.#init
    // only this member knows that it had dropped the value for room
    if (this.#others.areThere) loader.times.evicted.loaded(key, clock.now())
    return this.#others.load(key, flight, asker)
  }

  #storeOwned (key: string, content: Loaded, mayKeep: boolean): Entry<V> {
    const { cache } = this.#init
    const isForNow = content.isForNow === true
    // the new value must not be kept, and it supersedes the old value, so remove that too
    if (mayKeep && isForNow) cache.remove(key)
    return cache.storeOwned(key, content, { keep: mayKeep && !isForNow })
  }

  /**
   * Runs `work`, unless the key failed a moment ago, or the source has failed so often that this key must wait for a
   * later try; see source.ts.
   */
  async unlessFailed<T>(
    key: string,
    flight: { readonly isUntouched: boolean },
    work: () => T | Promise<T>,
    why: Try = {}
  ): Promise<T> {
    const failure = why.isGranted === true ? undefined : this.#source.refusal(key, this.#attempt(key, why))
    if (failure !== undefined) {
      const isOfOtherKey = failure instanceof LoadError && failure.key !== key
      throw isOfOtherKey ? new LoadError({ group: this.#init.name, key, cause: failure.cause }) : failure
    }
    try {
      const loaded = await work()
      this.#source.succeeded(key)
      return loaded
    } catch (err) {
      if (isLoadFailure(err) && flight.isUntouched) this.#source.failed(key, err, this.#attempt(key, why))
      throw err
    }
  }

  #attempt (key: string, { earlier, isKnown = false }: Try): Attempt {
    const { cache, clock } = this.#init
    if (!cache.has(key)) return { isKnown, hasOld: false, earlier }
    const now = clock.now()
    return { isKnown: true, hasOld: (cache.fallback(key, now) ?? cache.stale(key, now)) !== undefined, earlier }
  }

  /**
   * Fetches the value from a former owner if this member owns the key, else from the holder of its second copy.
   * @returns an entry if the value came with others, and is stored already
   */
  async #seek (key: string, flight: Flight<Entry<V>>, isStandIn: boolean): Promise<Entry<V> | Loaded | undefined> {
    const { cache, clock, former, loader, peers } = this.#init
    const arriving = isStandIn ? undefined : this.arrivals.expect([key])
    const questions = arriving === undefined ? [] : await loader.expect(arriving)
    flight.throwIfAborted()
    const arrived = questions.length === 0 ? undefined : cache.owned(key, clock.now())
    if (arrived !== undefined || questions[0]?.nowhere.has(key) === true) return arrived?.apart()
    const fetching = peers.isOwner(key) ? former.fetch(key, FIRST_MOVED, flight) : former.fetchSecond(key, flight)
    if (fetching === undefined) return undefined
    const moved = await loader.expect(fetching)
    flight.throwIfAborted()
    if (moved !== undefined) this.takenOver++
    return moved
  }

  /** Finds the lease under which a stand-in for `owner` may be kept; undefined when that is not known in time. */
  #footing (owner: string): Promise<Lease | 'dead' | 'lost' | undefined> {
    const { peers, clock } = this.#init
    return within(clock, TOUCH_TIMEOUT, peers.network.peer(owner).touch(), () => undefined)
  }
}

// Decides which flights a new get may join.

/**
 * Milliseconds. A removal waits at least MAX_STANDSTILL for a member that does not confirm it, and a value may pass
 * through two flights: the asker's and the loader's.
 */
const MOMENT = MAX_STANDSTILL / 4

/**
 * Returns the flight for a key, if a get may join it. An answer of the owner counts only as long as there is contact
 * with the owner. But 1. the owner cannot be reached from here, and the value is loaded in its place; 2. the key is
 * removed, and this member, which does not confirm, is waited out; 3. a get begins here: it must not be answered with
 * the result of that load. So a get joins such a flight in its first moment, and later only if this member would have
 * been told of a removal. A member without a lease is not waited for, and never joins.
 */
export function joinable<T> (flights: Flights<T>, key: string, peers: Peers, clock: Clock): Flight<T> | undefined {
  const flight = flights.get(key)
  if (flight?.strayedAt === undefined) return flight
  const momentLater = flight.strayedAt + MOMENT
  const now = clock.now()
  if (now >= peers.fence.leasedFrom && (now <= momentLater || peers.isTold(key, momentLater))) return flight
  flights.detach(key)
  return undefined
}
