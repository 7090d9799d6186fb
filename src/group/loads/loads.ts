// The loads in this process. All who want a key share one load, which takes the value from a previous owner or a
// replica if there is one, else has it made, and then stores it. The loads of one tick begin together.
//
// The value is made by the loader, or by a request that offers to and gets the turn; see rpc/turns.ts. The rules for
// waiting, removals and stale values are the same for both.

import { OverloadedError, isLoadFailure } from '../../base/errors.js'
import { FallbackLease, Lease } from '../../store/lease.js'
import { inNextRound, rightAfter, within } from '../../util/clock.js'
import { UNSET_TTL } from '../../util/constants.js'
import { outsideButTraced } from '../../util/outside.js'
import { detached } from '../../util/strings.js'
import { NOTHING, type FlightResult, type OnResult } from '../flights.js'
import { LoadFlight } from './load-flight.js'
import { Loader } from './loader.js'
import { MOMENT } from '../../util/time-windows.js'
import type { GroupState } from '../group-state.js'
import { OverdueLoads } from './overdue-loads.js'
import { loadAt } from '../turns/remote-loaders.js'
import { TurnOrder } from '../turns/turn-order.js'
import type { Turn } from '../../rpc/turns.js'
import type { GetMode } from '../../rpc/wire/ask.js'
import type { Removal } from '../../base/removal.js'
import type { Cancellation } from '../../util/cancellation.js'
import type { LoadReason } from './back-off.js'
import type { LoadTask } from './load-calls.js'
import type { FetchedValues } from '../peers.js'

/**
 * Milliseconds that a value loaded in place of the owner waits for its lease. If the owner's process has just died,
 * finding that out takes only a moment, unless this member is busy. Without that answer the value is kept only for a
 * moment.
 */
const TOUCH_TIMEOUT = 1_000

/**
 * The ways in which a turn ends without an outcome for its waiters: nothing was tried, the attempt has failed, or the
 * holder stalls.
 */
const RELEASED = Symbol('released')
const FAILED = Symbol('failed')
const STALLED = Symbol('stalled')

interface LoadOrigin extends LoadReason {
  /** The member that wants the value; absent = this member. */
  readonly asker?: string
  /** The owner is another member and has stalled, so the load must not wait for it. */
  readonly isHedge?: boolean
  /** A member that has stalled while it was making the value. */
  stalled?: string | undefined
}

/** One caller's request for a value. It ends with one call of `done` or `onTurn`, unless the caller leaves. */
export interface LoadRequest extends LoadOrigin {
  readonly key: string
  readonly caller: Cancellation
  /** Gets NOTHING if nobody makes the value. If the request offers to make it, NOTHING means "ask again". */
  readonly done: OnResult
  mode: GetMode | undefined
  /** Present if the request offers to make the value. */
  readonly onTurn: ((turn: Turn) => void) | undefined
  /** {@link Clock.now} when it first had to wait for a load. */
  since?: number
}

interface OwnLoad extends LoadTask {
  readonly flight: LoadFlight
  readonly reason: LoadOrigin
  /** Of a load in place of the owner: the lease under which the value may be kept; see {@link Peer.touch}. */
  contact: Promise<Lease | 'dead' | 'lost'> | undefined
}

export class Loads<V> {
  readonly loader: Loader<V>
  private readonly group: GroupState<V>
  private readonly overdue: OverdueLoads<V>
  /** The loads that begin at the end of this tick. */
  private readonly starting: Array<OwnLoad> = []

  constructor (group: GroupState<V>) {
    this.group = group
    // only its callers have the arguments of a memoized function, so it is not retried in the background
    this.loader = new Loader(group, key => !group.isMemoized && this.renew(key))
    this.overdue = new OverdueLoads(group, this.loader.backOff)
  }

  /** Whether this member has a loader, or may ask a member that has. */
  private get canLoad (): boolean {
    return this.group.hasLoader || this.group.ring.loaders().length > 0
  }

  /**
   * Joins the load of a key, or starts it. The value is stored as owned, or as a fallback if another member owns it.
   *
   * @param arrival - {@link Flights.serial} when the request first came
   * @param isSought - previous owners and replicas have been asked for it already
   * @param overdue - a load that the request does not wait for any more
   */
  load (request: LoadRequest, arrival = this.group.loads.serial, isSought = false, overdue?: LoadFlight): void {
    const { key, mode, onTurn } = request
    const joinable = this.joinable(key)
    const running = joinable === overdue ? undefined : joinable
    const source = running?.source
    // without a loader, a plain get does not wait for a caller that makes the value: the get may come from that
    // caller's own function
    const isImpatient = mode === 'cached' || mode === 'try' ||
      (mode === undefined && source !== undefined && source !== 'loader' && !this.canLoad)
    if (source !== undefined && isImpatient) {
      request.done(NOTHING)
      return
    }
    if (onTurn !== undefined) {
      const isFree = source === undefined ? isSought || this.isOnlyHere(key) : mode === 'retry' && source !== 'lock'
      if (isFree) {
        this.grant(request, onTurn)
        return
      }
    }
    const flight = running ?? this.start(key, request)
    if (mode === undefined) flight.source ??= 'loader'
    if (onTurn !== undefined) request.since ??= this.group.clock.now()
    let hasMoved = false
    flight.join((result, err) => { if (!hasMoved) this.answer(request, arrival, flight, result, err) }, request.caller)
    this.watchHolder(flight, request.asker)
    if (running === undefined) return
    running.joiners ??= []
    running.joiners.push(() => {
      hasMoved = true
      if (request.caller.reason === undefined) this.load(request, arrival, true, running)
    })
  }

  private joinable (key: string): LoadFlight | undefined {
    const group = this.group
    const newest = group.loads.newest(key, 'load')
    // a load that has not begun is new enough for any caller. Otherwise each removal of a popular key would queue a
    // load
    if (newest?.queued !== undefined && group.isBypassed) return newest
    if (newest?.queued !== undefined && newest.divertedAt === undefined && group.isOwner(key)) newest.restart()
    return newest && group.loads.joinable(key, 'load')
  }

  /** Whether this member's memory alone decides that a key has no value. */
  private isOnlyHere (key: string): boolean {
    const { transfer, peers, clock } = this.group
    return this.group.isOwner(key) && transfer.isSettled() && peers.fence.isOpen(clock.now())
  }

  /**
   * Gives a request the outcome of the load that it has joined, or else one more load. The second load begins after the
   * request has arrived, so no removal can make the request wait for a third.
   */
  private answer (
    request: LoadRequest, arrival: number, flight: LoadFlight, result: FlightResult | undefined, err: unknown
  ): void {
    const group = this.group
    const { key, mode, caller, done } = request
    const canMake = request.onTurn !== undefined
    if (caller.reason !== undefined) return
    // the failure of the loader says nothing about a caller's function
    const isOwnTry = result === undefined &&
      (err === FAILED || (canMake && flight.source === 'loader' && err !== STALLED))
    // nor does the uncacheable result of a get by key, which may have lacked the function's `this`
    const isByKey = result?.isUncacheable === true && flight.source === 'loader' && group.ring.memoized !== undefined
    const isUnmade = result === undefined
      ? isOwnTry || typeof err === 'symbol'
      : canMake && (result === NOTHING || isByKey)
    const isTooOld = flight.isTooOldFor(arrival, result, err) && (result !== undefined || !this.failsOver(request, err))
    const isUsable = !isUnmade && !isTooOld && (mode !== 'lock' || (result?.ttl ?? 0) > 0)
    if (isUsable || flight.reason !== undefined) {
      done(result, err)
      return
    }
    if (isOwnTry && canMake && mode !== 'lock') request.mode = 'retry'
    if (err === STALLED) request.stalled = flight.holder
    const again = (): void => {
      if (caller.reason !== undefined) return
      const hasMoved = flight.inPlaceOf === undefined && group.remoteOwner(key) !== undefined
      const hasStalled = err === STALLED && request.asker === flight.holder
      if (group.isEnded || (canMake && (hasMoved || hasStalled))) done(NOTHING)
      else this.load(request, arrival, result === NOTHING || flight.source !== undefined)
    }
    if (err === STALLED && request.asker === undefined) {
      // After a holder has stalled, this member's own request asks for the turn last. The function may block the event
      // loop, and if it blocked the owner's, all other members would hedge once more.
      inNextRound(group.clock, again)
    } else if (err === RELEASED && flight.source === 'turn' && request.since !== undefined) {
      (flight.nextTurn ??= new TurnOrder(flight.holderSince)).add(request.since, again)
    } else {
      // a set that has ended a lock stores its value first
      rightAfter(again)
    }
  }

  /** Whether the asker runs its own loader after this failure. If so, it needs no second load here. */
  private failsOver ({ asker, mode }: LoadRequest, err: unknown): boolean {
    return mode === undefined && asker !== undefined && this.group.ring.termsOf(asker)?.hasLoader !== false &&
      isLoadFailure(err) && !this.group.isFinal(err)
  }

  /** Starts a load whose value the request makes. */
  private grant (request: LoadRequest, onTurn: (turn: Turn) => void): void {
    const group = this.group
    const { memory, encoder, clock, times } = group
    const { key, mode, asker, isHedge = false } = request
    const now = clock.now()
    const held = memory.peek(key, now, 'fresh')
    if (held !== undefined) {
      request.done(held)
      return
    }
    const flight = this.open(key, request)
    const contact = flight.inPlaceOf === undefined ? undefined : this.touch(flight.inPlaceOf, isHedge)
    flight.source = mode === 'lock' ? 'lock' : 'turn'
    flight.holder = asker
    flight.holderSince = request.since ?? now
    // the load goes on when all others have left
    flight.join(() => {})
    flight.callers++
    times.evicted.loaded(key, now)
    const release: Turn['release'] = failure => {
      if (failure === undefined || mode === 'lock') flight.settle(undefined, RELEASED)
      else this.finish({ flight, contact }, undefined, failure === 'private' ? FAILED : failure)
    }
    const settle: Turn['settle'] = made => {
      if (asker !== undefined && !encoder.isReadable(made.format, made.bytes)) release('private')
      const isKept = group.isOwner(key) && flight.mayKeep(made.tags)
      if (flight.isOver) return 'no'
      if (asker !== undefined) times.took(clock.now() - now)
      this.finish({ flight, contact }, made)
      return isKept ? 'here' : 'no'
    }
    const hasStale = memory.describe(key, now, 'expired') !== undefined
    onTurn({ hasStale, isRetry: mode === 'retry', settle, release, onAborted: () => { flight.onCallerLeft() } })
  }

  /** Passes a turn on if its holder stalls while another member waits for the value. */
  private watchHolder (flight: LoadFlight, asker: string | undefined): void {
    const { holder, source } = flight
    const { ring, counts } = this.group
    if (holder === undefined || holder === asker || source === 'lock' || flight.isHedge) return
    flight.stopWatching ??= this.group.hedging.whenStalled(holder, () => {
      flight.stopWatching = undefined
      if (flight.isOver) return
      if (flight.holder !== holder) this.watchHolder(flight, asker)
      else if (source !== 'loader' || ring.loaders(asker).some(id => id !== holder)) {
        counts.hedgedGets++
        flight.settle(undefined, STALLED)
      }
    })
  }

  /** Ends the locks of removed keys. Unlike a function, their holders may never bring a value. */
  endLocks (removal: Removal): void {
    if (removal.kind === 'tag') return
    for (const flight of this.group.loads.all(removal.kind === 'keys' ? removal.keys : undefined)) {
      if (flight.kind === 'load' && flight.source === 'lock') flight.settle(undefined, RELEASED)
    }
  }

  /** Reloads a value in the background, while the stale value is served. */
  refresh (key: string): void {
    if (this.joinable(key) !== undefined || !this.canLoad) return
    if (this.loader.backOff.refusal(key, NO_REASON) === undefined) this.renew(key)
  }

  /** @returns whether a load has begun */
  private renew (key: string): boolean {
    const group = this.group
    if (
      !this.canLoad ||
      !group.peers.members.isOpen ||
      !group.isOwner(key) ||
      this.joinable(key) !== undefined ||
      group.memory.describe(key, group.clock.now(), 'owned') !== undefined
    ) { return false }
    const flight = this.start(key, { isAdmitted: true })
    flight.source = 'loader'
    flight.join((result, err) => {
      if (result === undefined && err !== STALLED) group.host.log('a value could not be reloaded - %e', err)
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
      if (flight.kind === 'load' && owner !== peers.self && (owner === undefined || owner !== flight.inPlaceOf)) {
        flight.isDetached = true
      }
    }
  }

  private open (key: string, { isHedge, stalled }: LoadOrigin): LoadFlight {
    // failed and slow loads are remembered by their keys
    const flight = new LoadFlight(this.group.loads, detached(key), 'load')
    flight.isHedge = isHedge === true || stalled !== undefined
    flight.since = this.group.clock.now()
    this.noteOwner(flight)
    this.overdue.watch()
    return flight
  }

  private start (key: string, reason: LoadOrigin): LoadFlight {
    const flight = this.open(key, reason)
    const load: OwnLoad = {
      flight,
      reason,
      enter: outsideButTraced(),
      done: (result, err) => { this.finish(load, result, err) },
      contact: undefined
    }
    if (this.starting.push(load) === 1) rightAfter(this.beginAll)
    return flight
  }

  /** A stalled owner would not answer, so only a lease that is running already counts. */
  private touch (owner: string, hasStalled: boolean): OwnLoad['contact'] {
    const { peers, clock } = this.group
    const peer = peers.network.peer(owner)
    if (hasStalled) return Promise.resolve(peer.lease ?? 'lost')
    return within(clock, TOUCH_TIMEOUT, peer.touch(), () => 'lost' as const)
  }

  private noteOwner (flight: LoadFlight): void {
    flight.inPlaceOf = this.group.remoteOwner(flight.key)
    if (flight.inPlaceOf === undefined) return
    flight.divertedAt ??= this.group.clock.now()
    flight.isDetached ||= this.group.mayBeFilledElsewhere(flight.key)
  }

  private readonly beginAll = (): void => {
    // the work begins only now, so it is new enough for all who have joined in this tick
    for (const { flight } of this.starting) if (!flight.isDetached && !flight.isExpired) flight.restart()
    this.begin(this.starting.splice(0))
  }

  private begin (all: ReadonlyArray<OwnLoad>): void {
    const group = this.group
    const now = group.clock.now()
    // a get that asked the owner in vain may continue here in the very tick in which this member gets the value
    const loads = all.filter(({ flight }) => group.isMissing(flight, now))
    if (loads.length === 0) return
    // The closed read fence hides a value that this member owns. Unless the load waits:
    // 1. The owner dies. This member inherits the replica, and closes the fence to ask the others about removals.
    // 2. A get that has asked the owner in vain continues here, and misses the value.
    const isResyncing = group.peers.members.isOpen && group.peers.fence.holdsUp(now)
    if (isResyncing && loads.some(({ flight }) => group.memory.roleOf(flight.key) === 'owned')) {
      void group.peers.fence.resync().then(() => { this.begin(loads) })
      return
    }
    // ask for the leases now, so that the answers come while the loads run
    const contacts = new Map<string, OwnLoad['contact']>()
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
    const isSettled = group.isBypassed || (contacts.size === 0 && group.transfer.isSettled())
    const fetching = isSettled ? undefined : group.transfer.fetch(keys, now, stalled)
    if (fetching === undefined) for (const load of loads) this.run(load)
    else void fetching.then(values => { this.fetched(loads, values) })
  }

  private fetched (loads: ReadonlyArray<OwnLoad>, values: FetchedValues): void {
    const { ring, clock } = this.group
    const now = clock.now()
    const moved: Array<OwnLoad> = []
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

  private run (load: OwnLoad, hasContact = false): void {
    const group = this.group
    const { flight, contact } = load
    if (contact !== undefined && !hasContact && group.memory.roleOf(flight.key) === 'moving') {
      // the new owner may not have the group yet, and this member still has the value: it only needs contact with that
      // owner to serve it
      void contact.then(() => { if (group.isMissing(flight, group.clock.now())) this.run(load, true) })
    } else if (flight.source === undefined) flight.settle(NOTHING)
    else if (group.hasLoader) this.loader.load(load)
    else this.runElsewhere(load)
  }

  /** Gives the turn to a member that has a loader, the asker if possible. */
  private runElsewhere ({ flight, reason: { asker, stalled }, done }: OwnLoad): void {
    const { ring, memory, times, clock } = this.group
    const members = ring.loaders(asker).toSorted((a, b) => Number(a === stalled) - Number(b === stalled))
    if (members.length === 0) {
      done(NOTHING)
      return
    }
    const now = clock.now()
    // only this member knows that it had evicted the value
    times.evicted.loaded(flight.key, now)
    loadAt(this.group, flight, members, memory.describe(flight.key, now, 'expired') !== undefined).then(result => {
      times.took(clock.now() - now)
      done(result)
    }, (err: unknown) => { done(undefined, err) })
    this.watchHolder(flight, asker)
  }

  /** Ends a load with its result or its error. */
  private finish (
    { flight, contact }: Pick<OwnLoad, 'flight' | 'contact'>, result: FlightResult | undefined, err?: unknown
  ): void {
    const group = this.group
    if (result === undefined) {
      const mayBeStale = (err === FAILED || isLoadFailure(err) || err instanceof OverloadedError) && !flight.isDetached
      flight.settle(mayBeStale ? group.memory.peek(flight.key, group.clock.now(), 'ifError') : undefined, err)
    } else if (result === NOTHING) flight.settle(result)
    else if (group.isOwner(flight.key)) this.land(flight, result, 'owned')
    else if (contact === undefined) flight.settle(result)
    else {
      void contact.then(lease => {
        const owner = flight.inPlaceOf as string
        // without contact, the value may be served for as long as its flight could be joined
        if (lease === 'lost') lease = new Lease(owner, (flight.divertedAt as number) + MOMENT)
        this.land(flight, result, 'fallback', lease === 'dead' ? new FallbackLease(owner, group.clock.now()) : lease)
      })
    }
  }

  /** Stores the result of a load, unless it was removed meanwhile, and answers all who wait. */
  land (flight: LoadFlight, result: FlightResult, role: 'owned' | 'fallback', lease?: Lease): void {
    const { memory, clock } = this.group
    const { key } = flight
    const now = clock.now()
    const fate = flight.fateOf(result.tags)
    if (fate === 'stale') result.ttl = 0
    try {
      if (fate === 'fresh' || (fate === 'stale' && this.group.mayAnswerStale)) {
        // an earlier result must not overwrite this one
        for (let { older } = flight; older !== undefined; older = older.older) older.isDetached = true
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
