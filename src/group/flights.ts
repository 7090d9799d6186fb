// Single-flight: a "flight" is the work on one key that all its callers share. A group has two tables of flights, one
// for waiting callers and one for loads; see group-state.ts. A removal detaches the flights of its keys: their waiters
// still get the result, but nobody joins them, and the result is not kept.

import { AbortError } from '@libp2p/interface'
import { Cancellation, type Abortable } from '../util/cancellation.js'
import type { Grant } from '../rpc/messages/read.js'
import type { Removal } from '../rpc/wire/removal.js'
import type { Content } from '../store/types.js'

/** The encoded value that a flight completes with. */
export interface FlightResult extends Content {
  /** The loader set a ttl of 0 ms: the value must not be kept, not even as a fallback for a failed load. */
  isUncacheable?: boolean
  /** The store's id of the entry, if the value was stored. */
  id?: number
  /** The value, if it had to be decoded to check it. The first caller takes it. */
  decoded?: unknown
}

/** The result of a flight that finds no value, in a group without a loader. */
export const NOTHING: FlightResult = { bytes: new Uint8Array(), ttl: Infinity, tags: [] }

/** Receives a result, or else undefined and an error. It must not throw. */
export type OnResult = (result: FlightResult | undefined, err?: unknown) => void

/** As {@link OnResult}, with the index that the waiter has joined with. So a batch needs no closure for each key. */
export type Waiter = (result: FlightResult | undefined, err: unknown, index: number) => void

/** Turns work that ends with a callback into a promise. */
export function resultOf (work: (done: OnResult) => void): Promise<FlightResult> {
  return new Promise((resolve, reject) => {
    // eslint-disable-next-line @typescript-eslint/prefer-promise-reject-errors -- passed on as it was thrown
    work((result, err) => { if (result === undefined) reject(err); else resolve(result) })
  })
}

/** A waiter that aborts only leaves. When the last waiter has left, the flight itself is aborted. */
export class Flight extends Cancellation {
  readonly key: string
  /** The flight's name in its table: the key, or {@link separately} of it. */
  readonly name: string
  /** The result is not kept, because the key was removed meanwhile, or removals no longer reach this flight. */
  isDetached = false
  isOver = false
  /** Of a get: its outcome counts in the group's statistics. False for a call that was counted before. */
  isCounted = true
  /** Tags that were removed meanwhile: a result that has one is not kept. */
  removedTags: Set<string> | undefined = undefined
  /** {@link Clock.now} at which the flight turned to a source other than the key's owner. */
  strayedAt: number | undefined = undefined
  /** Of a load: the owner that could not be asked, if this member loads the value in its place. */
  inPlaceOf: string | undefined = undefined
  /** Of a load: it waits for its turn, so the loader has read nothing yet. */
  isQueued = false
  /** Of a load: the claim, if a caller makes the value instead of the loader; see claims.ts. */
  claim: Grant | undefined = undefined
  /** Some waiter wants more than a value that is cached somewhere. */
  needsLoader = false
  /** Of a load that another member runs: see {@link GroupState.watchMaker}. */
  onAsked: ((asker: string | undefined) => void) | undefined = undefined
  stopWatching: (() => void) | undefined = undefined
  /** Of a get: the latest request to another member that has its key. */
  request: { cancel (flight: Flight, reason: Error): void } | undefined = undefined
  /** Of a get whose member has stalled: the flight that seeks the value elsewhere meanwhile. */
  hedge: Flight | undefined = undefined
  private readonly table: Flights
  /** Most flights have one waiter, which needs no list. */
  private first: Waiter | undefined = undefined
  private firstIndex = 0
  private others: Array<[Waiter, index: number]> | undefined = undefined
  private waiters = 0

  constructor (table: Flights, key: string, name: string) {
    super()
    this.table = table
    this.key = key
    this.name = name
  }

  /** Whether no removal can have affected this flight. A failure has no tags to check, so any removed tag counts. */
  get isUntouched (): boolean {
    return !this.isDetached && this.removedTags === undefined
  }

  /** Whether a result with these tags may be kept. */
  mayKeep (tags: readonly string[]): boolean {
    return !this.isDetached && (this.removedTags === undefined || !tags.some(tag => this.removedTags?.has(tag)))
  }

  /**
   * Adds a waiter to a flight that is not over. `callback` is called even if the waiter has left.
   * @param caller - the waiter leaves when this aborts
   */
  join (callback: Waiter, caller?: Abortable, index = 0): void {
    if (this.first === undefined) {
      this.first = callback
      this.firstIndex = index
    } else (this.others ??= []).push([callback, index])
    this.waiters++
    this.table.waiting++
    caller?.whenAborted(() => { this.leave() })
  }

  /** As {@link join}, with a promise. */
  wait (caller?: Abortable): Promise<FlightResult> {
    return resultOf(done => { this.join(done, caller) })
  }

  leave (): void {
    if (this.isOver) return
    this.table.waiting--
    if (--this.waiters === 0) this.abort(new AbortError('nobody waits for the value any more'))
  }

  /** Ends the flight with a result or an error, unless it is over. The waiters hear of it in this tick. */
  settle (result: FlightResult | undefined, err?: unknown): void {
    if (this.isOver) return
    this.isOver = this.isDetached = true
    this.table.waiting -= this.waiters
    this.table.delete(this, result)
    this.stopWatching?.()
    this.hedge?.leave()
    this.first?.(result, err, this.firstIndex)
    if (this.others !== undefined) for (const [callback, index] of this.others) callback(result, err, index)
  }

  /** Stops the flight's work, and fails its waiters. */
  override abort (reason: Error): void {
    this.isDetached = true
    this.request?.cancel(this, reason)
    super.abort(reason)
    this.settle(undefined, reason)
  }
}

/**
 * Names a flight that removals of `key` must reach, but that gets must not join. No key begins with a lone surrogate.
 */
export function separately (key: string): string {
  return `\udc00${key}`
}

/**
 * A Map with many deletions keeps replacing its hash table, and each abandoned table points to the next one. Once one
 * of them is in V8's old generation, all later ones follow it there, with all they hold: some 7 kB per load until the
 * next full collection. So the Map itself is replaced after this many deletions more than it has entries.
 */
const RENEW_AFTER = 64

export class Flights {
  /** The number of waiters, over all flights. */
  waiting = 0
  /** The newest flight of each name that is not over. */
  private byName = new Map<string, Flight>()
  /** Older flights that are not over. They are detached, except those in {@link earliest}. */
  private readonly superseded = new Set<Flight>()
  /**
   * One superseded flight of each name, which removals still reach, so that its result may be kept. Otherwise:
   * 1. A slow load begins.
   * 2. Some tag is removed, so the next get starts another load, which supersedes the first.
   * 3. Step 2 repeats before each load ends. The value is never cached.
   */
  private readonly earliest = new Map<string, Flight>()
  private deletions = 0
  private readonly bars: () => readonly Removal[]
  private readonly mayJoinStrayed: (key: string, strayedAt: number) => boolean

  /** @param mayJoinStrayed - decides for a flight that has a {@link Flight.strayedAt} */
  constructor (mayJoinStrayed: (key: string, strayedAt: number) => boolean, bars: () => readonly Removal[] = () => []) {
    this.bars = bars
    this.mayJoinStrayed = mayJoinStrayed
  }

  /** The flight that a new caller may join. The tags of a result are not known yet, so any removed tag forbids it. */
  joinable (name: string): Flight | undefined {
    const flight = this.byName.get(name)
    if (flight?.isUntouched !== true) return undefined
    if (flight.strayedAt === undefined || this.mayJoinStrayed(flight.key, flight.strayedAt)) return flight
    flight.isDetached = true
    return undefined
  }

  /** The newest flight of a name, even if it is detached. */
  newest (name: string): Flight | undefined {
    return this.byName.get(name)
  }

  /** The flights that removals reach. */
  all (): Flight[] {
    return [...this.earliest.values(), ...this.byName.values()]
  }

  /** Adds a flight. The caller joins it, and then starts its work. */
  start (key: string, name = key): Flight {
    const older = this.byName.get(name)
    if (older !== undefined) {
      if (this.earliest.get(name)?.isDetached === false) older.isDetached = true
      else this.earliest.set(name, older)
      this.superseded.add(older)
    }
    const flight = new Flight(this, key, name)
    this.byName.set(name, flight)
    for (const removal of this.bars()) {
      if (removal.kind === 'tag') (flight.removedTags ??= new Set()).add(removal.tag)
      else flight.isDetached = true
    }
    return flight
  }

  /** Called by a flight that is over. */
  delete (flight: Flight, result: FlightResult | undefined): void {
    if (this.superseded.size > 0) {
      const earliest = this.earliest.get(flight.name)
      if (earliest === flight) this.earliest.delete(flight.name)
      if (this.superseded.delete(flight)) return
      // an earlier result must not overwrite this one
      if (earliest !== undefined && result !== undefined) earliest.isDetached = true
    }
    this.byName.delete(flight.name)
    if (++this.deletions < RENEW_AFTER + this.byName.size) return
    this.deletions = 0
    this.byName = new Map(this.byName)
  }

  /** Detaches the flights that a removal concerns; without a removal, all flights. */
  detach (removal?: Removal): void {
    if (this.byName.size + this.earliest.size === 0) return
    const flights = removal?.kind === 'keys'
      ? removal.keys
        .flatMap(key => [key, separately(key)])
        .flatMap(name => [this.earliest.get(name), this.byName.get(name)])
      : this.all()
    for (const flight of flights) {
      if (flight === undefined) continue
      if (removal?.kind === 'tag') (flight.removedTags ??= new Set()).add(removal.tag)
      else flight.isDetached = true
    }
  }

  abort (reason: Error): void {
    for (const flight of [...this.superseded, ...this.byName.values()]) flight.abort(reason)
  }
}
