// A claim lets a caller make a value itself: once for the whole cluster, as if the owner of the key had loaded it.
//
//   claimant ── CLAIM ──► owner: 1. begins a flight of the key   2. whoever else claims it waits for that flight
//   claimant makes the value ── SETTLE ──► owner: 3. stores it, unless it was removed since 1.   4. the flight lands
//
// A claimant that fails, leaves the ring, or takes longer than loadTimeout ends the flight without a value; so does a
// removal. Then the next waiting claimant gets the claim, or the value that was set.

import { AbortError, NotStartedError, TimeoutError } from '@libp2p/interface'
import { Entry } from '../store/entry.js'
import { pause, untilNextRound } from '../util/clock.js'
import { CONNECT_PAUSE, MAX_ASKED } from '../util/constants.js'
import { ConnectionLostError, GroupNotFoundError, OverloadedError, isLoadFailure } from '../api/errors.js'
import { Flights } from './flights.js'
import { CLAIM, SETTLE } from '../rpc/messages/read.js'
import { oldAt } from './other-loaders.js'
import { NotMadeError, joinable } from './own-loads.js'
import type { GroupMemory } from '../store/group-memory.js'
import type { Clock, Timer } from '../util/clock.js'
import type { Abortable } from '../util/abort-signal.js'
import type { Flight } from './flights.js'
import type { ClaimId, Settlement } from '../rpc/messages/read.js'
import type { Removal } from '../rpc/wire/removal.js'
import type { Encoder } from './encoder.js'
import type { Said } from './load-run.js'
import type { Loaded, LocalLoader, Make } from './local-loader.js'
import type { Old } from './other-loaders.js'
import type { OwnLoads } from './own-loads.js'
import type { Peers } from './peers.js'
import type { GroupSettings } from './settings.js'
import type { Logger } from '@libp2p/interface'

export interface ClaimsInit<V> {
  name: string
  settings: GroupSettings<V>
  /** Whether an old value may be answered. */
  mayAnswerOld: () => boolean
  cache: GroupMemory<V>
  loads: OwnLoads<V>
  loader: LocalLoader<V>
  encoder: Encoder<V>
  peers: Peers
  clock: Clock
  /** From 0 to 1, as Math.random. */
  random: () => number
  log: Logger
}

/** A claim that this member has given, as the owner. @param number - see {@link CLAIM} */
interface Given<V> {
  readonly holder: string
  readonly number: number | undefined
  readonly flight: Flight<Entry<V>>
  readonly timer: Timer
}

/** A claim that this member holds. It has no id if the owner cannot be asked: then only the maker gets the value. */
export interface Held { readonly owner: string, readonly id: ClaimId | undefined }

/** Stands in for a claim when a caller makes a value without asking the owner. */
export const UNCLAIMED: Held = { owner: '', id: undefined }

/** How often a member asks again for a claim whose answer was lost, in order to give the claim back. */
const GIVE_BACK_TRIES = 5

/** Counts the claims that this process has asked for, to number them. */
let claimsAsked = 0

export class Claims<V> {
  readonly #init: ClaimsInit<V>
  readonly #given = new Map<ClaimId, Given<V>>()
  /** The latest claim of each key. */
  readonly #latest = new Map<string, ClaimId>()
  /** One flight per key that callers of this node make or wait to make. 'there' = somebody else has made the value. */
  readonly making: Flights<Entry<V> | 'there'>
  /**
   * Flights of {@link making} whose `make` was not called, because of a recent failure or a full queue. Any other
   * caller's `make` would have been refused too.
   */
  readonly #refused = new WeakSet<object>()
  #claiming = 0

  constructor (init: ClaimsInit<V>) {
    this.#init = init
    this.making = new Flights(init.clock)
  }

  /** Whether a caller of this node makes a value, or waits for another maker. */
  get isWaitedFor (): boolean {
    return this.making.size > 0 || this.#claiming > 0
  }

  // ---- as the owner ----

  /**
   * @param stream - the stream on which the holder asked
   * @param number - see {@link CLAIM}
   * @returns 0 when the holder has to look again
   */
  async grant (
    key: string,
    holder: string,
    stream?: { readonly isClosed: boolean },
    number?: number
  ): Promise<ClaimId> {
    const {
      cache,
      loads: { flights },
      peers,
      clock
    } = this.#init
    const wasOwner = peers.isOwner(key)
    for (;;) {
      if (!peers.fence.isOpen(clock.now())) await peers.fence.resync()
      if (cache.owned(key, clock.now()) !== undefined) return 0
      const flight = joinable(flights, key, peers, clock)
      if (flight === undefined) break
      const latest = this.#latest.get(key) ?? 0
      const given = this.#given.get(latest)
      if (number !== undefined && given?.number === number && given.holder === holder && given.flight === flight) {
        return latest
      }
      // if the load fails, or the claim ends without a value, the next claimant has its turn
      await flight.wait().catch(() => {})
    }
    if (!peers.isOpen) throw new NotStartedError('the node was stopped')
    // 1. a member waits for the key; 2. its stream breaks, or its process starts again; 3. it asks anew. Its first
    //    request would get a claim that nobody knows of
    if (stream?.isClosed === true || (holder !== peers.self && !peers.members.includes(holder))) {
      throw new AbortError('whoever claimed the key has left')
    }
    // the key went to another member meanwhile, which now grants its claims
    if (wasOwner && !peers.isOwner(key)) return 0
    const flight = flights.start(key, () => undefined)
    flight.isClaimed = true
    this.#init.loader.times.evicted.loaded(key, clock.now())
    flight.goOn(() => {})
    // ids are random, not counted: a process that restarted under the same peer id would take the result of an earlier
    // claim for that of a later claim
    const half = 1 + Math.floor(this.#init.random() * (Number.MAX_SAFE_INTEGER / 2 - 1))
    const id = 2 * half + Number(cache.outdated(key, clock.now()) !== undefined)
    const { loadTimeout } = this.#init.settings
    const timer = clock.setTimeout(() => {
      this.#end(id, new TimeoutError(`no value was made within ${loadTimeout} ms`))
    }, loadTimeout)
    this.#given.set(id, { holder, number, flight, timer })
    this.#latest.set(key, id)
    return id
  }

  /** @returns whether the value is kept */
  settle (id: ClaimId, holder: string, made: Settlement['made']): boolean {
    const { cache, encoder, peers } = this.#init
    const given = this.#given.get(id)
    if (given === undefined || given.holder !== holder) return false
    if (made === undefined || !encoder.isReadable(made.format, made.bytes)) {
      this.#end(id)
      return false
    }
    const { flight } = given
    const keep = flight.mayKeep(made.tags) && peers.isOwner(flight.key)
    const entry = cache.storeOwned(flight.key, { ...made, bytes: new Uint8Array(made.bytes) }, { keep })
    this.#take(id)
    flight.land(entry.apart())
    return keep
  }

  /** Ends the claims of members that have gone. */
  endOfAbsent (): void {
    const { peers } = this.#init
    for (const [id, { holder }] of this.#given) {
      if (holder !== peers.self && !peers.members.includes(holder)) this.#end(id)
    }
  }

  /**
   * Ends the claims on removed keys: their values would not be kept, so nobody should wait for them. Call this before
   * storing a new value for those keys.
   */
  forget (removal: Removal): void {
    // the tags of a value are not known until it is made
    if (removal.kind === 'tag' || this.#given.size === 0) return
    const ids = removal.kind === 'all' ? [...this.#given.keys()] : removal.keys.map(key => this.#latest.get(key))
    for (const id of ids) if (id !== undefined) this.#end(id)
  }

  close (reason: Error): void {
    for (const id of this.#given.keys()) this.#take(id)
    this.making.abort(reason)
  }

  #end (id: ClaimId, cause?: Error): void {
    this.#take(id)?.flight.fail(new NotMadeError('the value was claimed, and not made', { cause }))
  }

  #take (id: ClaimId): Given<V> | undefined {
    const given = this.#given.get(id)
    if (given === undefined) return undefined
    this.#given.delete(id)
    if (this.#latest.get(given.flight.key) === id) this.#latest.delete(given.flight.key)
    this.#init.clock.clearTimeout(given.timer)
    return given
  }

  // ---- for callers of this node ----

  /**
   * Claims a key, and waits while somebody else holds the claim.
   * @returns undefined when the caller has to look again, usually because there is a value by now
   */
  async claim (key: string): Promise<Held | undefined> {
    const { name, peers, log } = this.#init
    let owner = peers.owner(key) ?? peers.self
    this.#claiming++
    try {
      for (let asked = 1; ; asked++) {
        const number = ++claimsAsked
        try {
          const id =
            owner === peers.self
              ? await this.grant(key, peers.self)
              : await peers.network.peer(owner).call(CLAIM, { group: name, key, number })
          return id === 0 ? undefined : { owner, id }
        } catch (err) {
          if (!peers.isOpen) throw new NotStartedError(`group ${name}: the node was stopped`)
          log('a key could not be claimed - %e', err)
          const next = asked < MAX_ASKED ? this.#inPlaceOf(owner, key, err) : undefined
          if (next === undefined) {
            if (err instanceof ConnectionLostError) void this.#giveBack(owner, key, number)
            return { owner, id: undefined }
          }
          owner = next
        }
      }
    } finally {
      this.#claiming--
    }
  }

  /**
   * 1. The owner gives a claim; 2. its answer is lost with the stream, and so is the next answer; 3. the caller goes on
   *    without a claim; 4. all others would wait for that
   * claim until `loadTimeout`. So this member asks for the claim again, and ends it. No caller waits for that. Never
   * rejects.
   */
  async #giveBack (owner: string, key: string, number: number): Promise<void> {
    const { name, peers, clock, log } = this.#init
    // the owner ends the claims of a member that it has lost
    for (let tries = 1; tries <= GIVE_BACK_TRIES && peers.isOpen && peers.members.includes(owner); tries++) {
      try {
        const peer = peers.network.peer(owner)
        const id = await peer.call(CLAIM, { group: name, key, number })
        if (id !== 0) await peer.call(SETTLE, { group: name, id, made: undefined })
        return
      } catch (err) {
        log('a claim whose answer was lost could not be given back - %e', err)
      }
      await pause(clock, tries * CONNECT_PAUSE)
    }
  }

  /** The member that grants the claims of a key when its owner lacks the group or has gone. */
  #inPlaceOf (owner: string, key: string, err: unknown): string | undefined {
    const { peers } = this.#init
    if (err instanceof GroupNotFoundError) peers.lacksGroup(owner)
    else if (!peers.network.peer(owner).isGone) return undefined
    const next = peers.owner(key)
    return (next === owner ? peers.after(key, owner) : next) ?? peers.self
  }

  /** @param made - undefined = the claimant made no value @returns whether the owner keeps the value */
  async end ({ owner, id }: Held, made?: Omit<Loaded, 'isForNow'>): Promise<boolean> {
    const { name, encoder, peers, log } = this.#init
    if (id === undefined) return false
    const what = made === undefined ? undefined : { ...made, format: encoder.format }
    try {
      return owner === peers.self
        ? this.settle(id, owner, what)
        : await peers.network.peer(owner).call(SETTLE, { group: name, id, made: what })
    } catch (err) {
      // the owner passes the claim on when this member is gone, or the claim times out
      log('what came of a claim could not be told - %e', err)
      return false
    }
  }

  /**
   * Makes the value of a key, unless somebody else does meanwhile. Callers of this node that arrive in the meantime
   * share the result.
   *
   * @param said - the ttl and tags that apply unless `make` sets others
   * @param caller - stops waiting when it is aborted. A `make` that has begun goes on, because callers on any member
   * may wait for it
   * @param isAlone - the value is for callers of this node only, and not kept
   * @returns 'there' when there is a value by now; 'again' when another caller of this node has tried in vain
   * @throws LoadError when `make` failed, or may not be tried now
   */
  async make (
    key: string,
    make: Make<V>,
    said: Said,
    caller: Abortable,
    isAlone = false
  ): Promise<Entry<V> | 'there' | 'again'> {
    const { peers, clock } = this.#init
    // if this process was frozen, resync() detaches all flights synchronously, because no caller may join them now
    if (!peers.fence.isOpen(clock.now())) void peers.fence.resync()
    const underWay = joinable(this.making, key, peers, clock)
    if (underWay === undefined) return this.#start(key, make, said, isAlone).wait({ caller })
    return underWay.wait({ caller }).catch(async (err: unknown) => {
      // share the refusal: else each caller of a crowd would be refused in turn, and wake all the others
      if (this.#refused.has(underWay)) throw err
      // yield to the event loop: `make` may have failed at once, and so may the next caller's
      await untilNextRound(clock)
      return 'again' as const
    })
  }

  /** Makes an old value anew, unless a caller of this node is already making it. */
  renew (key: string, make: Make<V>, said: Said): void {
    if (this.making.get(key) === undefined) {
      this.#start(key, make, said).goOn(err => {
        this.#init.log('a value could not be made anew - %e', err)
      })
    }
  }

  #start (key: string, make: Make<V>, said: Said, isAlone = false): Flight<Entry<V> | 'there'> {
    const flight = this.making.start(key, flight => this.#make(flight, make, said, isAlone))
    // see joinable(): this member may lose contact with the owner while the value is made
    flight.strayedAt = this.#init.clock.now()
    return flight
  }

  async #make (
    flight: Flight<Entry<V> | 'there'>,
    make: Make<V>,
    said: Said,
    isAlone: boolean
  ): Promise<Entry<V> | 'there'> {
    const { name, cache, clock, peers, loader, loads, mayAnswerOld, log } = this.#init
    const { key } = flight
    const owner = peers.owner(key) ?? peers.self
    const held = isAlone ? UNCLAIMED : await this.claim(key)
    if (held === undefined) return 'there'
    let made: Loaded | Entry<V> | undefined
    let isTried = false
    try {
      // an odd id says that the owner has an old value
      const old =
        held.owner === owner && owner !== peers.self && (held.id ?? 0) % 2 === 1
          ? await oldAt(owner, key, flight, this.#init)
          : undefined
      // the key, or a tag of the value, may be removed while this waits for its turn, and while the value is made
      const stillOld = (): Old<V> | undefined => old !== undefined && flight.mayKeep(old.tags) ? old : undefined
      flight.throwIfAborted()
      const run = (): Promise<Loaded> => {
        isTried = true
        return loader.run(key, flight, context => {
          flight.goOn(() => {})
          return make(context)
        }, said, () => stillOld()?.previous)
      }
      made = await loads.unlessFailed(key, flight, run, { isKnown: old !== undefined }).catch((err: unknown) => {
        const fallback =
          flight.detached || !isLoadFailure(err)
            ? undefined
            : owner === peers.self
              ? cache.fallback(key, clock.now())?.apart()
              : stillOld()?.fallback
        if (fallback !== undefined) return fallback
        if (flight.isUntouched && (!isTried || err instanceof OverloadedError)) this.#refused.add(flight)
        throw err
      })
      return made instanceof Entry ? made : new Entry<V>(made.bytes, made.tags)
    } finally {
      const isForNow = !(made instanceof Entry) && made?.isForNow === true
      // the new value must not be kept, and it supersedes the old value, so remove that too
      if (isForNow && !isAlone && !flight.detached && mayAnswerOld()) {
        peers.remove({ kind: 'keys', group: name, keys: [key] }).catch((err: unknown) => {
          log('an old value could not be removed - %e', err)
        })
      }
      await this.end(held, made instanceof Entry || isForNow ? undefined : made)
    }
  }
}
