// The caller's side of claims: `getOrSet` and `claim`. See claims.ts for the owner's side.

import { AsyncResource } from 'node:async_hooks'
import { ConnectionLostError, GroupNotFoundError, OwnerUnreachableError, isLoadFailure } from '../base/errors.js'
import { CLAIM, SETTLE, type ClaimId } from '../rpc/messages/read.js'
import { pause, untilNextRound } from '../util/clock.js'
import { CONNECT_PAUSE, MAX_ASKED } from '../util/constants.js'
import { getOne, type GetReport } from './batch.js'
import { currentLoad } from './cycle-detector.js'
import { NOTHING, resultOf, separately, type Flight, type FlightResult } from './flights.js'
import { fetchStale } from './remote-loaders.js'
import type { Content } from '../store/types.js'
import type { Cancellation } from '../util/cancellation.js'
import type { Claims } from './claims.js'
import type { GroupState } from './group-state.js'
import type { ValueOptions } from './load-run.js'
import type { Loader, Make } from './loader.js'
import type { GroupReader } from './group-reader.js'

/** A claim that this member holds. It has no id if the owner cannot be asked: then only the maker gets the value. */
export interface ObtainedClaim { readonly owner: string, readonly id: ClaimId | undefined }

/** Takes the place of a claim when a caller makes a value without asking the owner. */
const UNCLAIMED: ObtainedClaim = { owner: '', id: undefined }
/**
 * The owner may report a value that this member's get does not find: during a deploy that changes the codec, this
 * member cannot read it. After more such misses than this, the caller makes its own value.
 */
const MAX_MISSES = 3
/** How often a member asks again for a claim whose answer was lost, in order to give the claim back. */
const GIVE_BACK_TRIES = 5

/** Counts the claims that this process has asked for, to number them. */
let claimsAsked = 0

export class Claimant<V> {
  /** How many claims this member is asking for. */
  claiming = 0
  readonly #group: GroupState<V>
  readonly #reader: GroupReader<V>
  readonly #loader: Loader<V>
  readonly #claims: Claims<V>
  /**
   * Flights whose `make` was not called, because of a recent failure or a full queue. Any other caller's `make` would
   * have been refused too.
   */
  readonly #refused = new WeakSet<Flight>()

  constructor (reader: GroupReader<V>, loader: Loader<V>, claims: Claims<V>) {
    this.#group = reader.group
    this.#reader = reader
    this.#loader = loader
    this.#claims = claims
  }

  /**
   * Gets a value that was not in memory, or else has `make` make it, once for the whole cluster. Callers of this node
   * that arrive in the meantime share the result.
   *
   * @param options - the ttl and tags that apply unless `make` sets others
   * @param caller - stops waiting when it is aborted. A `make` that has begun goes on, because callers on any member
   * may wait for it
   * @throws LoadError when `make` failed, or may not be tried now
   */
  getOrMake (key: string, make: Make<V>, options: ValueOptions, caller: Cancellation): Promise<V> {
    const group = this.#group
    return this.#waitingFor(key, async () => {
      for (let looks = 0, misses = 0; ;) {
        if (!group.hasLoader) {
          // a failed load or an unreachable owner counts as a miss, so that the caller may make the value itself
          const { value, found } = await this.#look(key, looks++).catch((err: unknown) => {
            if (!isLoadFailure(err) && !(err instanceof OwnerUnreachableError)) throw err
            return { value: undefined, found: 'nothing' }
          })
          if (found === 'stale') this.renew(key, make, options)
          if (found !== 'nothing') return value as V
        }
        if (caller.reason !== undefined) throw caller.reason
        void group.resync(group.clock.now())
        const joined = group.gets.joinable(separately(key))
        let made
        try {
          made = await (joined ?? this.#start(key, make, options, misses > MAX_MISSES)).wait(caller)
        } catch (err) {
          // share a refusal: else each caller of a crowd would be refused in turn, and wake all the others
          if (joined === undefined || this.#refused.has(joined)) {
            if (caller.reason === undefined) group.times.failedGets++
            throw err
          }
          // yield to the event loop: `make` may have failed at once, and so may the next caller's
          await untilNextRound(group.clock)
        }
        group.checkOpen()
        if (made === undefined) continue
        if (made !== NOTHING) {
          if (looks === 0) group.counts[joined === undefined ? 'loaded' : 'joined']++
          return group.decode(key, made)
        }
        if (group.hasLoader) return (await this.#look(key, looks)).value
        misses++
      }
    })
  }

  /** Makes a new value after a stale one was answered, unless the loader or another caller of this node does. */
  renew (key: string, make: Make<V>, options: ValueOptions): void {
    const { gets, hasLoader, host } = this.#group
    if (hasLoader || gets.joinable(separately(key)) !== undefined) return
    this.#start(key, make, options).join((result, err) => {
      if (result === undefined) host.log('a stale value could not be renewed - %e', err)
    })
  }

  /** Obtains the right to make the value of a key, or the value, which another caller may have made meanwhile. */
  claim (key: string): Promise<{ value: V } | ObtainedClaim> {
    const group = this.#group
    return this.#waitingFor(key, async () => {
      for (let looks = 0; ;) {
        const seen = group.hasLoader ? undefined : await this.#look(key, looks++)
        if (seen?.found === 'fresh') return { value: seen.value }
        const held = looks > MAX_MISSES + 1 ? UNCLAIMED : await this.#ask(key)
        if (held !== undefined && group.isEnded) void this.end(held)
        group.checkOpen()
        if (held !== undefined) return held
        if (group.hasLoader) return { value: (await this.#look(key, looks)).value }
      }
    })
  }

  /** @param made - undefined = the claimant made no value @returns whether the owner keeps the value */
  async end ({ owner, id }: ObtainedClaim, made?: Content): Promise<boolean> {
    const { name, encoder, peers, host } = this.#group
    if (id === undefined) return false
    const value = made && { ...made, format: encoder.format }
    try {
      return owner === peers.self
        ? this.#claims.settle(id, owner, value)
        : await peers.network.peer(owner).call(SETTLE, { group: name, id, made: value })
    } catch (err) {
      // the owner passes the claim on when this member is gone, or the claim times out
      host.log('the outcome of a claim could not be reported - %e', err)
      return false
    }
  }

  /**
   * Runs `work`, which waits for the maker of a key's value, and records that wait if the caller is a loader.
   * @throws LoadError when the wait closes a cycle
   */
  async #waitingFor<T> (key: string, work: () => Promise<T>): Promise<T> {
    const load = currentLoad()
    const wait = { isOver: false }
    if (load !== undefined) {
      this.#group.cycles.check(load, key)
      this.#group.cycles.record(load, key, wait)
    }
    try {
      return await work()
    } finally {
      wait.isOver = true
    }
  }

  /** @param looks - how often the same call has looked before: only the first look counts in the statistics */
  async #look (key: string, looks: number): Promise<{ value: V, found: GetReport['found'] }> {
    const { counts } = this.#group
    const report: GetReport = { counts: looks === 0 ? counts : { ...counts } }
    // the call itself was counted when it began
    if (looks === 0) counts.gets--
    return { value: await getOne(this.#reader, key, undefined, report), found: report.found }
  }

  /**
   * Starts the flight in which callers of this node make a value. It lands with NOTHING if somebody else has made it.
   * @param isAlone - the value is for callers of this node only, and not kept
   */
  #start (key: string, make: Make<V>, options: ValueOptions, isAlone = false): Flight {
    const flight = this.#group.gets.start(key, separately(key))
    // this member may lose contact with the owner while the value is made
    flight.strayedAt = this.#group.clock.now()
    this.#make(flight, make, options, isAlone)
      .then(result => { flight.settle(result) }, (err: unknown) => { flight.settle(undefined, err) })
    return flight
  }

  async #make (flight: Flight, make: Make<V>, options: ValueOptions, isAlone: boolean): Promise<FlightResult> {
    const group = this.#group
    const { name, memory, clock, peers } = group
    const { key } = flight
    const owner = group.remoteOwner(key)
    const held = await (isAlone ? UNCLAIMED : this.#ask(key))
    if (held === undefined) return NOTHING
    const stale = held.owner === owner && (held.id ?? 0) % 2 === 1 ? await fetchStale(group, owner, flight) : undefined
    let made: FlightResult | undefined
    let isTried = false
    try {
      made = await resultOf(done => {
        flight.whenAborted(reason => { done(undefined, reason) })
        if (flight.isOver) return
        this.#loader.make({
          flight,
          reason: { isKnown: stale !== undefined },
          enter: AsyncResource.bind(work => { work() }),
          previous: () => stale?.()?.previous,
          done
        }, context => {
          isTried = true
          flight.join(() => {})
          return make(context)
        }, options)
      })
      return made
    } catch (err) {
      const mayBeStale = isLoadFailure(err) && !flight.isDetached
      const answer = owner === undefined ? memory.peek(key, clock.now(), 'ifError') : stale?.()?.ifError
      if (mayBeStale && answer !== undefined) return answer
      if (flight.isUntouched && !isTried) this.#refused.add(flight)
      throw err
    } finally {
      const isUncacheable = made?.isUncacheable === true
      // a value that must not be kept still supersedes the stale one
      if (isUncacheable && !isAlone && !flight.isDetached && group.mayAnswerStale) {
        peers.removals.remove({ kind: 'keys', group: name, keys: [key] }).catch((err: unknown) => {
          group.host.log('a stale value could not be removed - %e', err)
        })
      }
      await this.end(held, isUncacheable ? undefined : made)
    }
  }

  /**
   * Asks for the claim of a key, and waits while somebody else holds it.
   * @returns undefined when the caller has to look again, usually because there is a value by now
   */
  async #ask (key: string): Promise<ObtainedClaim | undefined> {
    const group = this.#group
    const { name, peers } = group
    let owner = group.ring.owner(key) ?? peers.self
    this.claiming++
    try {
      for (let asked = 1; ; asked++) {
        const number = ++claimsAsked
        try {
          const id = owner === peers.self
            ? await this.#claims.grant(key, owner)
            : await peers.network.peer(owner).call(CLAIM, { group: name, key, number })
          return id === 0 ? undefined : { owner, id }
        } catch (err) {
          group.checkOpen()
          group.host.log('a key could not be claimed - %e', err)
          if (err instanceof GroupNotFoundError) group.ring.lacksGroup(owner)
          if (asked === MAX_ASKED || !(err instanceof GroupNotFoundError || peers.network.peer(owner).isGone)) {
            if (err instanceof ConnectionLostError) void this.#giveBack(owner, key, number)
            return { owner, id: undefined }
          }
          owner = group.inPlaceOf(key, owner) ?? peers.self
        }
      }
    } finally {
      this.claiming--
    }
  }

  /**
   * 1. The owner grants a claim; 2. its answer is lost with the stream, and so is the next answer; 3. the caller goes
   * on without a claim; 4. all others would wait for that claim until `loadTimeout`. So this member asks for the claim
   * again, and ends it. No caller waits for that. Never rejects.
   */
  async #giveBack (owner: string, key: string, number: number): Promise<void> {
    const { name, peers, clock, host } = this.#group
    // the owner ends the claims of a member that it has lost
    for (let tries = 1; tries <= GIVE_BACK_TRIES && peers.members.isOpen && peers.members.has(owner); tries++) {
      try {
        const peer = peers.network.peer(owner)
        const id = await peer.call(CLAIM, { group: name, key, number })
        if (id !== 0) await peer.call(SETTLE, { group: name, id, made: undefined })
        return
      } catch (err) {
        host.log('a claim whose answer was lost could not be given back - %e', err)
      }
      await pause(clock, tries * CONNECT_PAUSE)
    }
  }
}
