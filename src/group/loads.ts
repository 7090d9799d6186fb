// The loads in this process. All who want a key share one load, which takes the value from a previous owner or a
// replica if there is one, else from the loader, and then stores it. The loads of one tick begin together.

import { OverloadedError, isLoadFailure } from '../base/errors.js'
import { FallbackLease, type Lease } from '../store/lease.js'
import { rightAfter, within } from '../util/clock.js'
import { UNSET_TTL } from '../util/constants.js'
import { outsideButTraced } from '../util/outside.js'
import { detached } from '../util/strings.js'
import { NOTHING, type Flight, type FlightResult, type OnResult } from './flights.js'
import { Loader } from './loader.js'
import { RemoteLoaders } from './remote-loaders.js'
import type { Abortable } from '../util/cancellation.js'
import type { LoadReason } from './back-off.js'
import type { GroupState } from './group-state.js'
import type { LoadTask } from './load-calls.js'
import type { FetchedValues } from './peers.js'

/**
 * Milliseconds that a value loaded in place of the owner waits for its lease. If the owner's process has just died,
 * finding that out takes only a moment, unless this member is busy. Without that answer the value is not kept, and the
 * next get loads again.
 */
const TOUCH_TIMEOUT = 1_000

/** The claimant of a key has not made its value, so somebody else may. */
export class NotMadeError extends Error {}

interface OwnLoad<V> extends LoadTask<V> {
  /** Of a load in place of the owner: the lease under which the value may be kept; see {@link Peer.touch}. */
  contact: Promise<Lease | 'dead' | 'lost'> | undefined
}

export type ClaimedLoad = Pick<OwnLoad<unknown>, 'flight' | 'contact'>

export class Loads<V> {
  readonly loader: Loader<V>
  readonly remote: RemoteLoaders<V>
  private readonly group: GroupState<V>
  /** The loads that begin at the end of this tick. */
  private readonly starting: Array<OwnLoad<V>> = []

  constructor (group: GroupState<V>) {
    this.group = group
    // only its callers have the arguments of a memoized function, so it is not retried in the background
    this.loader = new Loader(group, key => !group.isMemoized && this.renew(key))
    this.remote = new RemoteLoaders(group)
  }

  /** Whether this member has a loader, or may ask a member that has. */
  private get canLoad (): boolean {
    return this.group.hasLoader || this.group.ring.loaders().length > 0
  }

  /**
   * Joins the load of a key, or starts it. The value is stored as owned, or as a fallback if another member owns it.
   * @param caller - stops waiting when it is aborted
   */
  load (key: string, caller: Abortable, callback: OnResult, reason: LoadReason): void {
    const flight = this.group.loads.joinable(key) ?? this.start(key, reason)
    if (flight.claim === undefined || this.canLoad) flight.onAsked?.(reason.asker)
    if (reason.isCachedOnly !== true) flight.needsLoader = true
    if (flight.claim === undefined) flight.join(callback, caller)
    // there is no value yet, and without a loader only claimants wait for a claimed key
    else if (reason.isCachedOnly === true || !this.canLoad) callback(NOTHING)
    else {
      // a set that ends the claim stores its own value right afterwards, which the next load finds
      flight.join((result, err) => {
        if (err instanceof NotMadeError) rightAfter(() => { this.load(key, caller, callback, reason) })
        else callback(result, err)
      }, caller)
    }
  }

  /** Reloads a value in the background, while the stale value is served. */
  refresh (key: string): void {
    if (this.group.loads.joinable(key) !== undefined || !this.canLoad) return
    if (this.loader.backOff.refusal(key, NO_REASON) === undefined) this.renew(key)
  }

  /** @returns whether a load has begun */
  private renew (key: string): boolean {
    const group = this.group
    if (
      !this.canLoad ||
      !group.peers.members.isOpen ||
      !group.isOwner(key) ||
      group.loads.joinable(key) !== undefined ||
      group.memory.describe(key, group.clock.now(), 'owned') !== undefined
    ) { return false }
    const flight = this.start(key, { isAdmitted: true })
    flight.needsLoader = true
    flight.join((result, err) => {
      if (result === undefined) group.host.log('a value could not be reloaded - %e', err)
    })
    return true
  }

  /**
   * A load goes on if its key went to another member, but its result is not kept. Otherwise:
   * 1. The load begins.
   * 2. The key goes to another member, and is loaded and removed there.
   * 3. The key comes back, and the load stores the removed value.
   * A value loaded in place of an owner that still is the owner is kept: when two members die together, the ring
   * changes for one of them first.
   */
  onRingChange (): void {
    const { loads, ring, peers } = this.group
    for (const flight of loads.all()) {
      const owner = ring.owner(flight.key)
      const isOwnLoad = flight.name === flight.key
      if (isOwnLoad && owner !== peers.self && (owner === undefined || owner !== flight.inPlaceOf)) {
        flight.isDetached = true
      }
    }
  }

  private start (key: string, reason: LoadReason): Flight {
    const group = this.group
    const queued = group.loads.newest(key)
    if (queued?.isQueued === true && queued.strayedAt === undefined && group.isOwner(key) && group.bars.length === 0) {
      // a load that has not begun is new enough for any caller. Else each removal of a popular key would queue a load
      queued.isDetached = false
      queued.removedTags = undefined
      return queued
    }
    // failed and slow loads are remembered by their keys
    const flight = group.loads.start(detached(key))
    this.noteOwner(flight)
    const load: OwnLoad<V> = {
      flight,
      reason,
      enter: outsideButTraced(),
      done: (result, err) => { this.finish(load, result, err) },
      contact: undefined
    }
    if (this.starting.push(load) === 1) rightAfter(this.beginAll)
    return flight
  }

  /**
   * Starts the flight of a claim. If another member owns the key, the value is kept as a fallback, but only in a group
   * with a loader: elsewhere it could hide a value that was set.
   */
  startClaim (key: string, isHedge: boolean): ClaimedLoad {
    const flight = this.group.loads.start(key)
    if (this.canLoad) this.noteOwner(flight)
    return { flight, contact: flight.inPlaceOf === undefined ? undefined : this.touch(flight.inPlaceOf, isHedge) }
  }

  /** A stalled owner would not answer, so only a lease that is running already counts. */
  private touch (owner: string, hasStalled: boolean): OwnLoad<V>['contact'] {
    const { peers, clock } = this.group
    const peer = peers.network.peer(owner)
    if (hasStalled) return Promise.resolve(peer.lease ?? 'lost')
    return within(clock, TOUCH_TIMEOUT, peer.touch(), () => 'lost' as const)
  }

  private noteOwner (flight: Flight): void {
    flight.inPlaceOf = this.group.remoteOwner(flight.key)
    if (flight.inPlaceOf !== undefined) flight.strayedAt ??= this.group.clock.now()
  }

  private readonly beginAll = (): void => { this.begin(this.starting.splice(0)) }

  private begin (all: ReadonlyArray<OwnLoad<V>>): void {
    const group = this.group
    const now = group.clock.now()
    // a get that asked the owner in vain may continue here in the very tick in which this member gets the value
    const loads = all.filter(({ flight }) => group.isMissing(flight, now))
    if (loads.length === 0) return
    // The closed read fence hides a value that this member owns. Unless the load waits:
    // 1. The owner dies. This member inherits the replica, and closes the fence to ask the others about removals.
    // 2. A get that has asked the owner in vain continues here, and misses the value.
    const isResyncing = group.peers.members.isOpen && !group.peers.fence.isOpen(now)
    if (isResyncing && loads.some(({ flight }) => group.memory.roleOf(flight.key) === 'owned')) {
      void group.peers.fence.resync().then(() => { this.begin(loads) })
      return
    }
    // ask for the leases now, so that the answers come while the loads run
    const contacts = new Map<string, OwnLoad<V>['contact']>()
    const stalled = new Set<string>()
    const keys: string[] = []
    for (const load of loads) {
      keys.push(load.flight.key)
      const owner = load.flight.inPlaceOf
      if (owner !== undefined) {
        if (load.reason.isHedge === true) stalled.add(owner)
        if (!contacts.has(owner)) contacts.set(owner, this.touch(owner, stalled.has(owner)))
      }
      load.contact = owner === undefined ? undefined : contacts.get(owner)
    }
    const isSettled = contacts.size === 0 && group.transfer.isSettled()
    const fetching = isSettled ? undefined : group.transfer.fetch(keys, now, stalled)
    if (fetching === undefined) for (const load of loads) this.run(load)
    else void fetching.then(values => { this.fetched(loads, values) })
  }

  private fetched (loads: ReadonlyArray<OwnLoad<V>>, values: FetchedValues): void {
    const { ring, clock } = this.group
    const now = clock.now()
    const moved: Array<OwnLoad<V>> = []
    for (const [i, load] of loads.entries()) {
      const { flight } = load
      const value = values[i]
      if (value?.isHeld === true) flight.settle(value)
      else if (!this.group.isMissing(flight, now)) continue
      else if (value !== undefined && !this.group.hasExpired(value)) this.finish(load, value)
      else if (flight.inPlaceOf === undefined || flight.inPlaceOf === ring.owner(flight.key)) this.run(load)
      else {
        // 1. The others are asked whether a replica counts.
        // 2. Its owner is declared dead, as one of many on a machine.
        // 3. The replica is this member's own now, or waits for the next owner. So look for it again.
        this.noteOwner(flight)
        moved.push(load)
      }
    }
    this.begin(moved)
  }

  private run (load: OwnLoad<V>, hasContact = false): void {
    const group = this.group
    const { flight, contact } = load
    if (contact !== undefined && !hasContact && group.memory.roleOf(flight.key) === 'moving') {
      // the new owner may not have the group yet, and this member still has the value: it only needs contact with that
      // owner to serve it
      void contact.then(() => { if (group.isMissing(flight, group.clock.now())) this.run(load, true) })
    } else if (!flight.needsLoader) flight.settle(NOTHING)
    else if (group.hasLoader) this.loader.load(load)
    else this.remote.load(load)
  }

  /** Ends a load with its result or its error. */
  finish ({ flight, contact }: ClaimedLoad, result: FlightResult | undefined, err?: unknown): void {
    const group = this.group
    if (result === undefined) {
      const mayBeStale = (isLoadFailure(err) || err instanceof OverloadedError) && !flight.isDetached
      flight.settle(mayBeStale ? group.memory.peek(flight.key, group.clock.now(), 'ifError') : undefined, err)
    } else if (result === NOTHING) flight.settle(result)
    else if (group.isOwner(flight.key)) this.land(flight, result, 'owned')
    else if (contact === undefined) flight.settle(result)
    else {
      void contact.then(lease => {
        if (lease === 'lost') flight.settle(result)
        else {
          const owner = flight.inPlaceOf as string
          this.land(flight, result, 'fallback', lease === 'dead' ? new FallbackLease(owner, group.clock.now()) : lease)
        }
      })
    }
  }

  /** Stores the result of a load, unless it was removed meanwhile, and answers all who wait. */
  land (flight: Flight, result: FlightResult, role: 'owned' | 'fallback', lease?: Lease): void {
    const { memory, clock } = this.group
    const { key } = flight
    const now = clock.now()
    try {
      if (flight.mayKeep(result.tags)) {
        // a value that must not be kept still supersedes the stale one
        if (result.isUncacheable === true) memory.remove(key)
        else result.id = memory.put(key, result, now, role, lease)
        // the maker of the value did not know the group's ttl, which the store has applied
        if (result.ttl === UNSET_TTL) result.ttl = memory.describe(key, now, 'owned')?.ttl ?? UNSET_TTL
      }
    } catch (err) {
      // there was no memory for the value
      flight.settle(undefined, err)
    }
    flight.settle(result)
  }
}

const NO_REASON: LoadReason = {}
