// Loads in this process: once however many want the value, from who owned the key before where there is one.

import { Arrivals } from './arrivals.js'
import { Entry } from '../cache/entry.js'
import { within } from '../clock.js'
import { MAX_REMEMBERED_FAILURES, MAX_STANDSTILL, TAKE_OVER_TIMEOUT } from '../constants.js'
import { isLoadFailure, LoadError, OverloadedError } from '../errors.js'
import { Flights } from '../flight/flights.js'
import { FIRST_MOVED } from '../wire/ask.js'
import { putLast } from '../limits.js'
import { OtherLoaders, oldAt } from './other-loaders.js'
import { secondHere } from './second-copies.js'
import { Source } from './source.js'
import type { Logger } from '@libp2p/interface'
import type { Content, GroupMemory } from '../cache/group-memory.js'
import type { Lease } from '../cache/lease.js'
import type { SentValue } from '../cache/group-memory.js'
import type { Clock } from '../clock.js'
import type { Abortable } from '../flight/abort-signal.js'
import type { Flight } from '../flight/flights.js'
import type { KeyOfGroup } from '../wire/messages.js'
import type { Removal } from '../wire/removal.js'
import type { Encoder } from './encoder.js'
import type { FormerOwners } from './former-owners.js'
import type { LoadCounts, Loaded, LocalLoader } from './local-loader.js'
import type { Peers } from './peers.js'
import type { OldAnswers } from './source.js'

export interface OwnLoadsInit<V> {
  name: string
  cache: GroupMemory<V>
  encoder: Encoder<V>
  loader: LocalLoader<V>
  former: FormerOwners
  /** Milliseconds for which a failed load is remembered. */
  errorTtl: number
  /** See {@link SourceInit.onOld}. */
  onOld: (old: OldAnswers | undefined) => void
  peers: Peers
  clock: Clock
  log: Logger
}

/**
 * How long a value that was loaded in place of the owner waits to know what it may be kept under. Of a process that has just died that
 * takes a moment, but for a member that is busy; and without it the next get loads again.
 */
const TOUCH_TIMEOUT = 1_000
/** Former owners have answered by then. */
const ADOPTION_TIMEOUT = 1.5 * TAKE_OVER_TIMEOUT
/** What a get brings in a group without a loader where there is no value. */
// eslint-disable-next-line @typescript-eslint/no-explicit-any -- it has no value of any type
export const NOTHING = new Entry<any>(new Uint8Array())
/** Whoever had claimed a key has not made its value: somebody else may. */
export class NotMadeError extends Error {}
/** Why a key is loaded here. */
interface Try {
  /** Why the owner, which has tried, failed. */
  readonly earlier?: Error | undefined
  /** The member that wants the value; absent = this one. */
  readonly asker?: string | undefined
  /** It was found out already that it may be loaded. */
  readonly isGranted?: boolean
}

const NOT_LOADED = new Error('there is nothing to take over')

export class OwnLoads<V> {
  readonly flights: Flights<Entry<V>>
  readonly arrivals: Arrivals
  /** Keys that are being taken over. */
  readonly #adoptions = new Map<string, { readonly flight: Flight<Entry<V>>, readonly over: Promise<void> }>()
  /** Values that came from former owners in place of the loader. */
  takenOver = 0
  readonly #init: OwnLoadsInit<V>
  #failures: Failures
  readonly #source: Source
  /** Loads for owners of keys that have no loader. None of them is joined. */
  readonly forOthers: Flights<Loaded>
  readonly #others: OtherLoaders<V>

  constructor (init: OwnLoadsInit<V>) {
    this.#init = init
    this.#source = new Source({ clock: init.clock, load: key => { this.#renew(key) }, onOld: init.onOld })
    this.flights = new Flights(init.clock)
    this.forOthers = new Flights(init.clock)
    this.#others = new OtherLoaders(init)
    this.#failures = new Failures(init.clock, init.errorTtl)
    this.arrivals = new Arrivals({
      former: init.former,
      isWanted: key => init.peers.isOwner(key) && !this.#isHere(key),
      store: (key, content) => { this.#takeOver(key, content) }
    })
  }

  get hasLoader (): boolean {
    return this.#init.loader.isThere
  }

  /** This member has a loader, or may ask one that has. */
  get canLoad (): boolean {
    return this.#init.loader.isThere || this.#others.areThere
  }

  get counts (): LoadCounts {
    return this.#init.loader.counts
  }

  /** The loader is another one now: what the one before it brings, and where it failed, counts no more. */
  reconfigure (errorTtl: number): void {
    this.flights.detachAll()
    this.#failures = new Failures(this.#init.clock, errorTtl)
    this.#source.stop()
  }

  /** The group ends. */
  close (reason: Error): void {
    this.flights.abort(reason)
    this.forOthers.abort(reason)
    this.#source.stop()
  }

  /** Failed loads were so much earlier. */
  age (ms: number): void {
    this.#failures.age(ms)
  }

  /** As the owner into the main cache, else as a stand-in. @param caller - who leaves when it is aborted @param why - as far as the caller knows it */
  async load (key: string, caller?: Abortable, why: Try = {}): Promise<Entry<V>> {
    for (;;) {
      const flight = this.#flightFor(key, why)
      // there is nothing yet, and nobody but the claimants waits for what is being made
      if (flight.isClaimed && !this.canLoad) return NOTHING
      try {
        return await flight.wait({ caller })
      } catch (err) {
        if (!(err instanceof NotMadeError)) throw err
        // it was set in place of what was being made
        const set = this.#init.cache.owned(key, this.#init.clock.now())
        if (set !== undefined) return set.apart()
      }
    }
  }

  /**
   * For the owner of a key, which has no loader.
   *
   * @param isOld - it has an old value @returns nothing where this member has no loader either
   */
  loadFor (owner: string, key: string, caller: Abortable, isOld: boolean): Promise<Loaded> | undefined {
    const { loader } = this.#init
    if (!loader.isThere) return undefined
    return this.forOthers.start(key, flight => this.unlessFailed(key, flight, async () => {
      const old = isOld ? await oldAt(owner, key, flight, this.#init) : undefined
      // the key, or a tag of the value, may be removed while this waits for its turn
      return loader.load(key, flight, () => old !== undefined && flight.mayKeep(old.tags) ? old.previous : undefined) as Promise<Loaded>
    })).wait({ caller })
  }

  /** For which keys a load waits that another member does for this one. */
  waitsOf (key: string): Promise<KeyOfGroup[]> | undefined {
    return this.#others.waitsOf(key)
  }

  /** Loads a value anew that is served until then. Nobody waits for it. */
  refresh (key: string): void {
    const { clock } = this.#init
    if (!this.canLoad || this.flights.get(key) !== undefined || this.#failures.get(key, clock.now()) !== undefined) return
    if (this.#source.refusal(key, { hasOld: true }) === undefined) this.#renew(key)
  }

  #renew (key: string): void {
    const { cache, clock, log, peers } = this.#init
    if (!this.canLoad || !peers.isOpen || !peers.isOwner(key) || this.flights.get(key) !== undefined || cache.owned(key, clock.now()) !== undefined) return
    this.#flightFor(key, { isGranted: true }).goOn(err => { log('a value could not be loaded anew - %e', err) })
  }

  /**
   * A load goes on that began when this member owned the key, but its result is not kept: 1. the load
   * begins; 2. the key goes to another member, is loaded and removed there; 3. it comes back. What is loaded in place of an owner
   * that still is the owner is kept: of two that died together, one is found out first.
   */
  onRingChange (): void {
    const { peers } = this.#init
    this.flights.changes++
    this.arrivals.onRingChange(key => peers.isOwner(key))
    for (const key of this.flights.keys()) {
      const owner = peers.owner(key)
      if (owner !== peers.self && (owner === undefined || this.flights.get(key)?.inPlaceOf !== owner)) this.flights.detach(key)
    }
  }

  /** A failure that is remembered says nothing about what comes after a removal. */
  forgetFailures (removal: Removal): void {
    // which tags a value would have had is not known when there is none
    for (const failures of [this.#failures, this.#source]) {
      if (removal.kind !== 'keys') failures.clear()
      else for (const key of removal.keys) failures.forget(key)
    }
  }

  #isHere (key: string): boolean {
    const now = this.#init.clock.now()
    return now < this.#init.peers.standing.until && this.#init.cache.owned(key, now) !== undefined
  }

  #takeOver (key: string, content: Content): void {
    this.#storeOwned(key, content, true)
    this.takenOver++
  }

  /** Takes a value over that a former owner brings. @returns whether this node has one then */
  takeOver ({ key, bytes, ttl, tags, age }: SentValue): boolean {
    if (!this.#init.peers.isOwner(key)) return false
    if (!this.#isHere(key)) this.#takeOver(key, { bytes, ttl, tags, age })
    return true
  }

  /** Takes keys of this node's over that a former owner offers. @returns whether this node has each of them then */
  async adoptMany (keys: readonly string[], from: string): Promise<boolean[]> {
    await this.arrivals.expect(keys, from)
    return Promise.all(keys.map(async key => this.#isHere(key) || await this.adopt(key, from)))
  }

  /** Takes a key of this node's over, if a former owner still has it. @returns whether this node has it then */
  async adopt (key: string, from: string): Promise<boolean> {
    if (!this.#init.peers.isOwner(key)) return false
    if (this.#isHere(key)) return true
    // several may offer it at once: only who wants its value is one more to wait for it
    const adoption = this.#adoptions.get(key)?.over ?? this.#adopt(key, from)
    await adoption
    return this.#isHere(key)
  }

  #adopt (key: string, from: string): Promise<void> {
    const flight = this.flights.get(key) ?? this.flights.start(key, flight => this.#run(key, flight, from))
    // what there is not to take over, whoever wants it loads: that may take its time, and the other keys of the offer are not to wait for it
    const over = flight.wait({ timeout: ADOPTION_TIMEOUT }).then(() => {}, () => {}).finally(() => { this.#adoptions.delete(key) })
    this.#adoptions.set(key, { flight, over })
    return over
  }

  #flightFor (key: string, why: Try): Flight<Entry<V>> {
    const { peers, clock } = this.#init
    return joinable(this.flights, key, peers, clock) ?? this.flights.start(key, flight => this.#run(key, flight, undefined, why))
  }

  /** @param offeredBy - the member that has it, where nobody waits for the value yet: if it has not, the value is loaded only if somebody does by then */
  async #run (key: string, flight: Flight<Entry<V>>, offeredBy?: string, why: Try = {}): Promise<Entry<V>> {
    const { cache, loader, peers, clock } = this.#init
    // the others may just be asked whether second copies of a member that has gone are safe
    if (cache.secondItems > 0 && clock.now() >= peers.standing.until) await peers.regain()
    const owner = peers.owner(key)
    const isStandIn = owner !== undefined && owner !== peers.self
    if (isStandIn) {
      flight.strayedAt = clock.now()
      flight.inPlaceOf = owner
    }
    // a get that had asked the owner in vain goes on here in the very tick in which this member inherits the value, before or after it does
    const owned = (): Entry<V> | undefined => isStandIn ? undefined : cache.owned(key, clock.now())?.apart()
    const here = owned() ?? secondHere(this.#init, key, isStandIn ? owner : undefined)
    const second = here instanceof Promise ? await here ?? owned() : here
    flight.throwIfAborted()
    if (second !== undefined) {
      this.takenOver++
      return second
    }
    // 1. the others are asked whether a second copy counts; 2. its owner is given up, one of many on a machine; 3. the copy is this member's own now, or waits for the next owner
    if (here instanceof Promise && peers.owner(key) !== owner) return this.#run(key, flight, offeredBy, why)
    // asked for while the load runs
    const footing = isStandIn ? this.#footing(owner) : undefined
    try {
      // the new owner may not have the group yet, and we still have the value: contact with it is all that is missing
      if (footing !== undefined && cache.isMoved(key) && typeof await footing === 'object') {
        const copy = cache.copy(key, clock.now())
        if (copy !== undefined) return copy.apart()
      }
      const arriving = isStandIn || offeredBy !== undefined ? undefined : this.arrivals.expect([key])
      const questions = arriving === undefined ? [] : await loader.expect(arriving)
      flight.throwIfAborted()
      const arrived = questions.length === 0 ? undefined : cache.owned(key, clock.now())
      if (arrived !== undefined) return arrived.apart()
      const moved = questions[0]?.nowhere.has(key) === true ? undefined : await this.#fetchMoved(key, flight, offeredBy)
      // the adoption is one of those that wait, unless its time was up; after a removal there may be another flight, with an adoption of its own
      if (moved === undefined && offeredBy !== undefined && flight.waiters === Number(this.#adoptions.get(key)?.flight === flight)) {
        // in this tick: nobody may join it any more
        flight.abort(NOT_LOADED)
        throw NOT_LOADED
      }
      const content = moved ?? (loader.isThere ? await this.unlessFailed(key, flight, () => loader.load(key, flight), why) : await this.#loadElsewhere(key, flight, why.asker))
      if (content === undefined) return NOTHING
      if (peers.isOwner(key)) return this.#storeOwned(key, content, flight.mayKeep(content.tags))
      const under = await footing
      const keep = under !== undefined && under !== 'lost' && flight.mayKeep(content.tags)
      return cache.storeStandIn(key, content, { keep, lease: typeof under === 'object' ? under : undefined, owner })
    } catch (err) {
      const old = (isLoadFailure(err) || err instanceof OverloadedError) && !flight.detached ? cache.fallback(key, clock.now()) : undefined
      if (old !== undefined) return old.apart()
      throw err
    }
  }

  #loadElsewhere (key: string, flight: Flight<Entry<V>>, asker: string | undefined): Promise<Loaded | undefined> {
    const { loader, clock } = this.#init
    // only this member knows that it had dropped the value for room
    if (this.#others.areThere) loader.times.dropped.loaded(key, clock.now())
    return this.#others.load(key, flight, asker)
  }

  #storeOwned (key: string, content: Loaded, mayKeep: boolean): Entry<V> {
    const { cache } = this.#init
    const isForNow = content.isForNow === true
    // the one before it is old by now, and this is what came of loading it anew
    if (mayKeep && isForNow) cache.remove(key)
    return cache.storeOwned(key, content, { keep: mayKeep && !isForNow })
  }

  /** Does what brings a value, unless that has failed a moment ago, or its source has failed so often that others are to try first; see source.ts. */
  async unlessFailed<T> (key: string, flight: { readonly isUntouched: boolean }, work: () => T | Promise<T>, { earlier, isGranted = false }: Try = {}): Promise<T> {
    const failure = this.#failures.get(key, this.#init.clock.now()) ?? (isGranted ? undefined : this.#source.refusal(key, { hasOld: this.#hasOld(key), earlier }))
    // of a second try, the owner's own failure tells more than that of another key
    if (failure !== undefined) throw earlier !== undefined || !(failure instanceof LoadError) || failure.key === key ? failure : new LoadError({ group: this.#init.name, key, cause: failure.cause })
    try {
      const loaded = await work()
      this.#source.loaded(key)
      return loaded
    } catch (err) {
      if (isLoadFailure(err) && flight.isUntouched) {
        this.#failures.remember(key, err)
        if (err instanceof LoadError) this.#source.failed(key, err, { hasOld: this.#hasOld(key) })
      }
      throw err
    }
  }

  /** Whether there is an old value to answer with. */
  #hasOld (key: string): boolean {
    const { cache, clock } = this.#init
    if (!cache.has(key)) return false
    const now = clock.now()
    return (cache.fallback(key, now) ?? cache.stale(key, now)) !== undefined
  }

  /** What a former owner of a key of ours still has, or else the second copy of another member's value. */
  async #fetchMoved (key: string, flight: Flight<Entry<V>>, offeredBy?: string): Promise<Loaded | undefined> {
    const { former, peers } = this.#init
    const fetching = peers.isOwner(key) ? former.fetch(key, FIRST_MOVED, flight, offeredBy) : former.fetchSecond(key, flight)
    if (fetching === undefined) return undefined
    const moved = await this.#init.loader.expect(fetching)
    flight.throwIfAborted()
    if (moved !== undefined) this.takenOver++
    return moved
  }

  /** Under what a stand-in for `owner` may be kept; undefined when that is not known in time. */
  #footing (owner: string): Promise<Lease | 'dead' | 'lost' | undefined> {
    const { peers, clock } = this.#init
    return within(clock, TOUCH_TIMEOUT, peers.network.peer(owner).touch(), () => undefined)
  }
}

// Which flights a get may join that begins now.

/**
 * Milliseconds. A member that does not confirm a removal is waited for during MAX_STANDSTILL at the least, and a value may come through two
 * flights, of who asks and of who loads.
 */
const MOMENT = MAX_STANDSTILL / 4

/**
 * The flight for a key, if it may be joined. While an owner answers, its answer is worth something only as long as there is contact. But 1. the
 * owner cannot be reached from here, and the value is loaded in its place; 2. the key is removed, and this member, which does not confirm, is waited
 * out; 3. a get begins here: it must not be answered with what that load brings. So such a flight is joined in its first moment, and later only if
 * this member would have been told.
 */
export function joinable<T> (flights: Flights<T>, key: string, peers: Pick<Peers, 'isTold'>, clock: Clock): Flight<T> | undefined {
  const flight = flights.get(key)
  if (flight?.strayedAt === undefined) return flight
  const momentLater = flight.strayedAt + MOMENT
  if (clock.now() <= momentLater || peers.isTold(key, momentLater)) return flight
  flights.detach(key)
  return undefined
}

// Failed loads that are remembered for a moment, so that an origin that is down is not asked for every get. Each holds on to
// some 8 KiB: the stack of an error keeps what the frames were about until somebody reads it. So one whose time is over goes
// at the group's next load, whatever key that is of.

interface RememberedFailure {
  error: Error
  until: number
}

export class Failures {
  readonly #clock: Clock
  /** Milliseconds. */
  readonly #ttl: number
  /** The oldest one first, whose time is over first. */
  readonly #failures = new Map<string, RememberedFailure>()

  /** @param ttl - milliseconds for which one is remembered; 0 = none is */
  constructor (clock: Clock, ttl: number) {
    this.#clock = clock
    this.#ttl = ttl
  }

  /** Failures that are held; some may be over since the last load. */
  get size (): number {
    return this.#failures.size
  }

  remember (key: string, error: Error): void {
    if (this.#ttl === 0) return
    const now = this.#clock.now()
    this.#dropOver(now)
    putLast(this.#failures, key, { error, until: now + this.#ttl }, MAX_REMEMBERED_FAILURES)
  }

  get (key: string, now: number): Error | undefined {
    if (this.#failures.size === 0) return undefined
    this.#dropOver(now)
    return this.#failures.get(key)?.error
  }

  age (ms: number): void {
    for (const failure of this.#failures.values()) failure.until -= ms
  }

  forget (key: string): void {
    this.#failures.delete(key)
  }

  clear (): void {
    this.#failures.clear()
  }

  #dropOver (now: number): void {
    for (const [key, { until }] of this.#failures) {
      if (now < until) return
      this.#failures.delete(key)
    }
  }
}
