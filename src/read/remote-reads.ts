// Gets of keys that other members own: chooses the member to ask, and handles its answer. The usual path creates no
// promise.

import { MAX_ASKED } from '../util/constants.js'
import {
  GroupNotFoundError,
  OverloadedError,
  PeerUnreachableError,
  isAnswer,
  isCircular,
  isLoadFailure,
  messageOf
} from '../api/errors.js'
import { LOAD, inThisContext } from '../observability/tracing.js'
import { GET_MANY } from '../rpc/messages/read.js'
import type { Entry } from '../store/entry.js'
import type { Clock } from '../util/clock.js'
import type { GroupMemory } from '../store/group-memory.js'
import type { Flight } from './flights.js'
import type { GroupStats } from '../api/types/group.js'
import type { Value } from '../rpc/wire/ask.js'
import type { FoundValues } from '../rpc/wire/found-values.js'
import type { Encoder } from './encoder.js'
import type { Receiver } from '../rpc/port.js'
import type { Peers } from './peers.js'
import type { GroupSettings } from './settings.js'
import type { Logger } from '@libp2p/interface'

/**
 * Milliseconds until the others have also given up a member that this node has given up: each judges for itself, within
 * half a second of the others.
 */
const VERDICTS_WITHIN = 600

export interface RemoteReadsInit<V> {
  name: string
  settings: GroupSettings<V>
  encoder: Encoder<V>
  cache: GroupMemory<V>
  peers: Peers
  counts: Pick<GroupStats, 'peerGets' | 'peerErrors' | 'peerHits'>
  clock: Clock
  log: Logger
  /** @throws NotStartedError */
  checkOpen: () => void
  /** @param earlier - why the members asked before could not answer */
  loadHere: (key: string, flight: Flight<Entry<V>>, earlier: Error) => Promise<Entry<V>>
  /** Asks the members that load the group. A member without a loader calls this when the owner had no value. */
  fromLoaders: (flight: Flight<Entry<V>>) => Promise<Entry<V>>
  /** See {@link Flights.changes}. */
  changes: () => number
}

/** A member's answer for keys of a batch. Read it once, in the order of the keys. */
export interface Found<V> {
  /** Moves to the next key, and says whether the answer has its value. A key without a value becomes a single get. */
  next (): boolean
  /** Decodes the current value, and keeps a copy as a single get would. Throws what the codec throws. */
  take (key: string): V
}

export class RemoteReads<V> {
  /** Counts the requests that brought neither a value nor the failure of a load. */
  unanswered = 0
  readonly #init: RemoteReadsInit<V>

  constructor (init: RemoteReadsInit<V>) {
    this.#init = init
  }

  /**
   * Asks the owner of a key, then its successor, then whoever comes after those that are gone; when none can answer,
   * the value is loaded here.
   */
  begin (owner: string, flight: Flight<Entry<V>>): void {
    this.#ask(owner, 1, flight)
  }

  /**
   * Asks the owner of many keys for the values that it has without a load. Gives undefined if the answer has another
   * count or format.
   */
  async askMany (owner: string, keys: readonly string[]): Promise<Found<V> | undefined> {
    const { name, peers, encoder, changes, settings: { hot } } = this.#init
    const before = changes()
    const values = await peers.network.peer(owner).call(GET_MANY, { group: name, keys })
    if (values.count !== keys.length || values.format !== encoder.format) return undefined
    // 1. the ring changes; 2. the former owner is asked, and has not heard of that; 3. the new owner removes the value,
    //    and waits for no lease of the former owner
    const isOwners = (key: string): boolean => !peers.hasChanged || peers.owner(key) === owner
    return {
      next: () => values.next(),
      take: key =>
        this.#found(
          key,
          values,
          hot !== false &&
            before === changes() &&
            values.mayKeep &&
            (hot.promote === 'always' || values.isPopular) &&
            isOwners(key)
        )
    }
  }

  #found (key: string, values: FoundValues, isWorthACopy: boolean): V {
    const { cache, counts } = this.#init
    counts.peerGets++
    const bytes = values.value
    const value = cache.decode(key, bytes)
    counts.peerHits++
    // keep an existing copy: a get that asked since then got it from the same member, later
    if (isWorthACopy && cache.roleOf(key) !== 'copy') {
      cache.storeCopy(key, { bytes, ttl: values.ttl, tags: values.tags }, { keep: true, lease: values.lease })
    }
    return value
  }

  /** @param turn - 1 for the first member that is asked, 2 for the next, and so on */
  #ask (member: string, turn: number, flight: Flight<Entry<V>>, ask: 'get' | 'forwarded' = 'get'): void {
    const { name, peers, counts } = this.#init
    counts.peerGets++
    peers.network.peer(member).ask(name, flight.key, ask, traced(new Asked(this, member, turn, flight)))
  }

  /** Lands the flight with a member's answer, and keeps a copy if that is allowed and worthwhile. */
  answered (member: string, turn: number, flight: Flight<Entry<V>>, value: Value | undefined): void {
    if (value === undefined && !this.hasLoader) {
      flight.follow(this.#init.fromLoaders(flight))
      return
    }
    if (value === undefined) {
      // the member has no loader, and its announcement of that has not arrived
      if (this.#init.peers.lacksLoader(member)) {
        this.failed(member, turn, flight, new GroupNotFoundError(this.#init.name))
      } else this.failed(member, MAX_ASKED, flight, new Error(`${member} has no value, and found nobody who loads it`))
      return
    }
    const { cache, peers, counts, encoder } = this.#init
    if (value.format !== encoder.format && !encoder.acceptFormat(value.format)) {
      this.failed(member, MAX_ASKED, flight, new Error(`${member} writes values of this group in another format`))
      return
    }
    const keep = this.#isWorthACopy(value) && flight.mayKeep(value.tags) && peers.owner(flight.key) === member
    let copy
    try {
      copy = cache.storeCopy(flight.key, value, { keep, lease: value.lease })
    } catch (err) {
      // there was no memory for the copy; nothing else would tell the waiters
      flight.fail(err)
      return
    }
    try {
      copy.ahead = { value: cache.decodeEntry(flight.key, copy) }
    } catch (cause) {
      // newer code wrote the value, or another codec without a name did
      cache.remove(flight.key)
      this.failed(
        member,
        MAX_ASKED,
        flight,
        new Error(`what ${member} answered cannot be decoded: ${messageOf(cause)}`, { cause })
      )
      return
    }
    if (flight.isCounted) counts.peerHits++
    flight.land(copy)
  }

  failed (member: string, turn: number, flight: Flight<Entry<V>>, err: unknown): void {
    const { peers, counts, clock } = this.#init
    counts.peerErrors++
    if (!isLoadFailure(err)) this.unanswered++
    if (isWithoutGroup(err)) peers.lacksGroup(member)
    // wait, or else: 1. this node gives the owner up; 2. the successor, which has not yet, loads as a stand-in; 3. the
    // successor gives the owner up too, and loads again as the owner
    if (turn === 1 && isGivenUp(err) && !peers.members.includes(member)) {
      const timer = clock.setTimeout(() => { this.#goOn(member, turn, flight, err) }, VERDICTS_WITHIN)
      flight.whenAborted(() => { clock.clearTimeout(timer) })
    } else this.#goOn(member, turn, flight, err)
  }

  #goOn (member: string, turn: number, flight: Flight<Entry<V>>, err: unknown): void {
    const { peers, loadHere, clock } = this.#init
    try {
      const failure = this.mayGoOn(err)
      flight.throwIfAborted()
      const next = this.#next(member, turn, flight.key, failure)
      flight.strayedAt =
        next !== undefined && next === peers.owner(flight.key) ? undefined : (flight.strayedAt ?? clock.now())
      const held = this.#held(flight.key)
      if (held !== undefined) flight.land(held.apart())
      else if (next !== undefined && next !== peers.self) {
        this.#ask(
          next,
          turn + 1,
          flight,
          isWithoutGroup(failure) && next === peers.owner(flight.key) ? 'get' : 'forwarded'
        )
      } else flight.follow(loadHere(flight.key, flight, failure))
    } catch (reason) {
      flight.fail(reason)
    }
  }

  /** Finds a value that was loaded here for others while this get waited for a member that could not answer. */
  #held (key: string): Entry<V> | undefined {
    const { cache, clock, peers } = this.#init
    const now = clock.now()
    return peers.fence.isOpen(now) ? cache.owned(key, now) ?? cache.copy(key, now) : undefined
  }

  /**
   * Chooses the member to ask after `member` has failed. A successor that is merely silent ends the search: waiting in
   * vain for a third member would take longer than a load. If `member` is off the ring by now, the key's new owner is
   * asked, because that owner's successor must not load.
   */
  #next (member: string, turn: number, key: string, failure: Error): string | undefined {
    const { peers } = this.#init
    if (isLoadFailure(failure) || turn === MAX_ASKED) return undefined
    if (turn > 1 && peers.members.includes(member)) {
      return isGone(failure) || isWithoutGroup(failure) ? peers.after(key, member) : undefined
    }
    return inPlaceOf(member, key, peers)
  }

  /**
   * Decides whether a get goes on elsewhere after a member's failure: returns the failure if so, else throws the error
   * that ends the get.
   */
  mayGoOn (err: unknown): Error {
    const { name, settings, log, checkOpen } = this.#init
    const failure = err instanceof Error ? err : new Error(String(err))
    checkOpen()
    // sending a busy member's requests elsewhere does not help: they would take the next member down as well
    if (failure instanceof OverloadedError) throw failure
    if (isLoadFailure(failure) && (!settings.loadLocallyOnLoadError || isCircular(failure) || isAnswer(failure))) {
      throw failure
    }
    log('a get in group %s goes on elsewhere - %e', name, failure)
    return failure
  }

  /** The owner's loader is called for many keys at a time. */
  get isForMany (): boolean {
    return this.#init.settings.loadMany !== undefined
  }

  get hasLoader (): boolean {
    const { load, loadMany } = this.#init.settings
    return load !== undefined || loadMany !== undefined
  }

  #isWorthACopy (value: Value): boolean {
    const { hot } = this.#init.settings
    return value.mayKeep && hot !== false && (hot.promote === 'always' || value.isPopular)
  }
}

/** Runs the failure handler in the get's trace context, not in the context of the code that opened the stream. */
function traced (receiver: Receiver): Receiver {
  if (!LOAD.start.hasSubscribers) return receiver
  return {
    isOneOfMany: receiver.isOneOfMany === true,
    isOnlyThere: receiver.isOnlyThere === true,
    waits: receiver.waits,
    whenAborted: callback => { receiver.whenAborted(callback) },
    answered: value => { receiver.answered(value) },
    failed: inThisContext(err => { receiver.failed(err) })
  }
}

/**
 * The member that answers for a key when `member` cannot: its successor, or the new owner if the ring has changed
 * meanwhile.
 */
export function inPlaceOf (member: string, key: string, peers: Peers): string | undefined {
  const owner = peers.owner(key)
  return owner === member ? peers.after(key, member) : owner
}

/** Whether the process that was asked has ended for certain. */
export function isGone (failure: unknown): boolean {
  return failure instanceof PeerUnreachableError && failure.refused
}

/** Whether the member answered that it lacks the group. */
function isWithoutGroup (err: unknown): boolean {
  return err instanceof GroupNotFoundError
}

/** Whether the member does not answer, because it is frozen or cut off. */
function isGivenUp (err: unknown): boolean {
  return err instanceof PeerUnreachableError && !err.refused
}

/** One question to one member. */
class Asked<V> implements Receiver {
  readonly #reads: RemoteReads<V>
  readonly #member: string
  readonly #turn: number
  readonly #flight: Flight<Entry<V>>

  constructor (reads: RemoteReads<V>, member: string, turn: number, flight: Flight<Entry<V>>) {
    this.#reads = reads
    this.#member = member
    this.#turn = turn
    this.#flight = flight
  }

  whenAborted (callback: (reason: Error) => void): void {
    this.#flight.whenAborted(callback)
  }

  get isOneOfMany (): boolean {
    return this.#reads.isForMany
  }

  get isOnlyThere (): boolean {
    return !this.#reads.hasLoader
  }

  get waits (): 'briefly' | 'long' {
    return this.#turn > 1 ? 'briefly' : 'long'
  }

  answered (value: Value | undefined): void {
    this.#reads.answered(this.#member, this.#turn, this.#flight, value)
  }

  failed (err: unknown): void {
    this.#reads.failed(this.#member, this.#turn, this.#flight, err)
  }
}
