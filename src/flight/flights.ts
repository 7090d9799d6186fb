// Single-flight: the flights of one group, at most one per key that can be joined.

import { AbortError, TimeoutError } from '@libp2p/interface'
import { KeyColumn, KeyIndex } from '../tables/slots.js'
import { abortReason, onAbortOf, Cancellation } from './abort-signal.js'
import type { Clock } from '../clock.js'
import type { GetOptions } from '../interface/group.js'
import type { Abortable } from './abort-signal.js'

export class Flights<T> implements Waiters {
  /** Those who wait for any of them. */
  waiting = 0
  /** Counts what took flights off their keys, whether or not there were any: what was asked for before, without a flight, is not to be kept after it. */
  changes = 0
  /** Those who waited for one that failed. */
  disappointed = 0
  readonly #clock: Clock
  /** All that have not settled, the detached ones included. */
  readonly #flying = new Places<Flight<T>>()
  /** Their places, by key. */
  readonly #joinable = new KeyIndex(new KeyColumn())
  /** Taken off their keys because a tag was removed which their results may have. Kept if they have not, and nobody asked anew. */
  readonly #aside = new Map<string, Set<Flight<T>>>()
  readonly #waits: { add (ms: number): void } | undefined
  onGivenUp: Waiters['onGivenUp']

  /** @param waits - told how long those took that have a {@link Flight.timedFrom} */
  constructor (clock: Clock, waits?: { add (ms: number): void }) {
    this.#clock = clock
    this.#waits = waits
  }

  /** Flights that have not settled. */
  get size (): number {
    return this.#flying.size
  }

  /** The flight for `key` that may still be joined. */
  get (key: string): Flight<T> | undefined {
    const place = this.#joinable.find(key)
    return place === undefined ? undefined : this.#flying.at(place)
  }

  /** The keys that have a flight whose result may be kept, as they are now. */
  keys (): string[] {
    return [...this.#joinable.keys(), ...this.#aside.keys()]
  }

  /** Starts a flight. It cannot be joined any more once it has settled, was detached, or all its waiters have left. */
  start (key: string, run: Run<T>): Flight<T> {
    const flight = new Flight<T>(key, this.#clock, this, this.#onEnd)
    const place = flight.place = this.#flying.take(flight)
    // a value that was asked for later is not to be replaced by one that was asked for before, which no removal would reach any more
    const before = this.get(key)
    if (before !== undefined) before.detached = true
    this.#detachAside(key)
    this.#ground(key)
    this.#joinable.add(key, place)
    flight.launch(run)
    return flight
  }

  /** Takes the flight off `key`: its waiters get their answer, nobody joins it, its result is not kept. */
  detach (key: string): void {
    this.changes++
    const flight = this.get(key)
    if (flight !== undefined) {
      flight.detached = true
      this.#ground(key)
    }
    this.#detachAside(key)
  }

  detachAll (): void {
    this.changes++
    for (const key of this.keys()) this.detach(key)
  }

  /** As {@link detach} for each flight whose result turns out to have the tag; nobody joins any, for nobody knows yet. */
  detachTagged (tag: string): void {
    this.changes++
    for (const key of this.#joinable.keys()) {
      const flight = this.get(key)
      if (flight === undefined) continue
      const aside = this.#aside.get(key) ?? new Set()
      this.#aside.set(key, aside.add(flight))
      this.#ground(key)
    }
    for (const flights of this.#aside.values()) {
      for (const flight of flights) flight.removeTag(tag)
    }
  }

  /** Ends all flights: their waiters are rejected with `reason`, the signals of their loads abort. */
  abort (reason: Error): void {
    for (const flight of this.#flying.all()) flight.abort(reason)
  }

  readonly #onEnd = (flight: Flight<T>): void => {
    const { place, key } = flight
    this.#flying.leave(place)
    if (this.#joinable.has(place)) this.#joinable.delete(place)
    if (flight.hasFailed) this.disappointed += flight.waiters
    if (flight.timedFrom !== undefined) this.#waits?.add(this.#clock.now() - flight.timedFrom)
    if (this.#aside.size > 0) this.#leaveAside(key, flight)
  }

  /** Takes the flight off its key. */
  #ground (key: string): void {
    const place = this.#joinable.find(key)
    if (place !== undefined) this.#joinable.delete(place)
  }

  #detachAside (key: string): void {
    if (this.#aside.size === 0) return
    for (const flight of this.#aside.get(key) ?? []) flight.detached = true
    this.#aside.delete(key)
  }

  #leaveAside (key: string, flight: Flight<T>): void {
    const aside = this.#aside.get(key)
    if (aside?.delete(flight) === true && aside.size === 0) this.#aside.delete(key)
  }
}

export interface WaitOptions extends GetOptions {
  /**
   * On whose behalf one waits: when it is aborted, one leaves. Nobody listens to the answer then, so
   * that it is not ended at once.
   */
  caller?: Abortable | undefined
}

/** Told what becomes of several flights, in the tick in which it does. `tag` says which one. */
export interface Listener<T> {
  landed (tag: number, value: T): void
  failed (tag: number, err: unknown): void
}

/** How many wait for the flights of a group, all of them together. */
export interface Waiters {
  waiting: number
  /** Told when one of them leaves for its timeout or its signal. */
  onGivenUp?: ((reason: Error) => void) | undefined
}

/** Runs until its promise settles, or, where it returns none, until it says {@link Flight.land} or {@link Flight.fail} itself. */
export type Run<T> = (flight: Flight<T>) => Promise<T> | undefined

/**
 * One load in progress, shared by all who wait for it. A waiter's abort or timeout is its own: it leaves, the flight goes on for the others. When the
 * last waiter has left, the flight is aborted.
 */
export class Flight<T> implements Abortable {
  /** The key was removed meanwhile, or nobody waits any more: the result is not kept. */
  detached = false
  readonly key: string
  /** Where it is among the others. */
  place = -1
  /** {@link Clock.now} from when on its value comes from elsewhere than from the owner of the key; see group/own-loads.ts. */
  strayedAt: number | undefined
  /** Its value is made by whoever has claimed the key, and not by the loader; see group/claims.ts. */
  isClaimed = false
  /** What it brings counts for the get that began it, which may have been counted before; see group/cache-group.ts. */
  isCounted = true
  /** {@link Clock.now} when it began, if it is one of those that are timed. */
  timedFrom: number | undefined
  /** The owner that could not be asked, where the value is loaded here in its place. */
  inPlaceOf: string | undefined
  readonly #clock: Clock
  readonly #onEnd: (flight: Flight<T>) => void
  readonly #all: Waiters
  /** Tags that were removed meanwhile: a result that has one is not kept. */
  #removedTags: Set<string> | undefined
  /** The first to ask for it; the others are in `#cancellation`. */
  #whenAborted: ((reason: Error) => void) | undefined
  #cancellation: Cancellation | undefined
  #abortedWith: Error | undefined
  #waiters = 0
  #outcome: { value: T } | { failure: unknown } | undefined
  /** Made when the first one waits by promise. */
  #shared: PromiseWithResolvers<T> | undefined
  #listener: Listener<T> | undefined
  #tag = 0
  /** Those after the first one. */
  #listeners: Array<{ listener: Listener<T>, tag: number }> | undefined

  /** @param onEnd - the flight has settled or was aborted; called once */
  constructor (key: string, clock: Clock, all: Waiters, onEnd: (flight: Flight<T>) => void) {
    this.key = key
    this.#clock = clock
    this.#all = all
    this.#onEnd = onEnd
  }

  whenAborted (callback: (reason: Error) => void): void {
    if (this.#abortedWith !== undefined) callback(this.#abortedWith)
    else if (this.#whenAborted === undefined) this.#whenAborted = callback
    else (this.#cancellation ??= new Cancellation()).whenAborted(callback)
  }

  /** @throws the reason when the flight was aborted; to be asked after each wait for something slow */
  throwIfAborted (): void {
    if (this.#abortedWith !== undefined) throw this.#abortedWith
  }

  removeTag (tag: string): void {
    this.#removedTags ??= new Set()
    this.#removedTags.add(tag)
  }

  /** Nothing was removed meanwhile that it might have been. Of a failure there are no tags to go by. */
  get isUntouched (): boolean {
    return !this.detached && this.#removedTags === undefined
  }

  /** Whether a result with these tags may be kept. */
  mayKeep (tags: readonly string[]): boolean {
    return !this.detached && (this.#removedTags === undefined || !tags.some(tag => this.#removedTags?.has(tag)))
  }

  /** It has landed, or failed. */
  get isOver (): boolean {
    return this.#outcome !== undefined
  }

  get hasFailed (): boolean {
    return this.#outcome !== undefined && 'failure' in this.#outcome
  }

  /** How many wait for it. */
  get waiters (): number {
    return this.#waiters
  }

  // ---- what becomes of it ----

  /** Takes off. Apart from the constructor, so that `run` may find the flight it is of. */
  launch (run: Run<T>): void {
    let work: Promise<T> | undefined
    try {
      work = run(this)
    } catch (err) {
      this.fail(err)
    }
    if (work !== undefined) this.follow(work)
  }

  /** Becomes what becomes of `work`. */
  follow (work: Promise<T>): void {
    work.then(value => { this.land(value) }, (err: unknown) => { this.fail(err) })
  }

  /** Has no effect on one that has ended. */
  land (value: T): void {
    if (this.#outcome !== undefined) return
    this.#outcome = { value }
    this.#end()
    this.#shared?.resolve(value)
    this.#listener?.landed(this.#tag, value)
    for (const { listener, tag } of this.#listeners ?? []) listener.landed(tag, value)
  }

  /** Has no effect on one that has ended. */
  fail (failure: unknown): void {
    if (this.#outcome !== undefined) return
    this.#outcome = { failure }
    this.#end()
    if (this.#shared !== undefined) rejectQuietly(this.#shared, failure)
    this.#listener?.failed(this.#tag, failure)
    for (const { listener, tag } of this.#listeners ?? []) listener.failed(tag, failure)
  }

  #end (): void {
    this.#all.waiting -= this.#waiters
    this.#onEnd(this)
  }

  /** Ends the flight for all who wait. What it still brings is not kept: no removal reaches it any more. */
  abort (reason: Error): void {
    this.detached = true
    if (this.#abortedWith === undefined) {
      this.#abortedWith = reason
      this.#whenAborted?.(reason)
      this.#cancellation?.abort(reason)
    }
    this.fail(reason)
  }

  // ---- waiting for it ----

  /** Waits for the result, for as long as `options` say. */
  wait (options?: WaitOptions): Promise<T> {
    this.#arrive()
    // who need not be told that it has left needs no race
    if (options?.signal !== undefined || options?.timeout !== undefined) return this.#waitOrLeave(options)
    options?.caller?.whenAborted(() => { this.leave() })
    return this.#result
  }

  /** Waits without a promise: `listener` is told, at once where it has ended already. */
  tell (listener: Listener<T>, tag: number): void {
    this.#arrive()
    if (this.#outcome !== undefined) {
      if ('value' in this.#outcome) listener.landed(tag, this.#outcome.value)
      else listener.failed(tag, this.#outcome.failure)
    } else if (this.#listener === undefined) {
      this.#listener = listener
      this.#tag = tag
    } else {
      (this.#listeners ??= []).push({ listener, tag })
    }
  }

  /** Goes on for nobody in particular; what becomes of it is told to `onFailure` alone. */
  goOn (onFailure: (err: unknown) => void): void {
    this.#arrive()
    this.#result.catch(onFailure)
  }

  #arrive (): void {
    this.#waiters++
    if (this.#outcome === undefined) this.#all.waiting++
  }

  /** One that waits does not any more. */
  leave (): void {
    this.#waiters--
    if (this.#outcome !== undefined) return
    this.#all.waiting--
    if (this.#waiters === 0) this.abort(new AbortError('nobody waits for the value any more'))
  }

  get #result (): Promise<T> {
    if (this.#shared === undefined) {
      const shared = this.#shared = {} as PromiseWithResolvers<T>
      shared.promise = new Promise<T>((resolve, reject) => {
        shared.resolve = resolve
        shared.reject = reject
      })
      if (this.#outcome !== undefined) {
        if ('value' in this.#outcome) shared.resolve(this.#outcome.value)
        else rejectQuietly(shared, this.#outcome.failure)
      }
    }
    return this.#shared.promise
  }

  async #waitOrLeave ({ signal, timeout }: WaitOptions): Promise<T> {
    const left = Promise.withResolvers<never>()
    let isOver = false
    const leave = (reason: Error): void => {
      // its time may run out and its signal abort in the same tick
      if (isOver) return
      isOver = true
      left.reject(reason)
      if (this.#outcome === undefined) this.#all.onGivenUp?.(reason)
      this.leave()
    }
    const onAbort = (): void => { leave(abortReason(signal)) }
    const onTimeout = (): void => { leave(new TimeoutError(`no value within ${timeout} ms`)) }
    const timer = timeout === undefined ? undefined : this.#clock.setTimeout(onTimeout, timeout)
    const listenNoMore = onAbortOf(signal, onAbort)
    if (signal?.aborted === true) onAbort()
    try {
      // the last to leave ends the flight, which is not why it left
      return await Promise.race([left.promise, this.#result])
    } finally {
      isOver = true
      listenNoMore()
      if (timer !== undefined) this.#clock.clearTimeout(timer)
    }
  }
}

/** Each waiter handles its own rejection; with none left there is nobody to tell. */
function rejectQuietly<T> ({ promise, reject }: PromiseWithResolvers<T>, failure: unknown): void {
  promise.catch(() => {})
  reject(failure)
}

/**
 * Things that come and go, under small numbers that are used again. Not a Map or a Set, for the reason that is in
 * tables/slots.ts: some 7 kB for each load were kept until the next full collection.
 */
export class Places<T extends object> {
  readonly #things: Array<T | undefined> = []
  readonly #unused: number[] = []

  get size (): number {
    return this.#things.length - this.#unused.length
  }

  /** @returns the place it has until it leaves */
  take (thing: T): number {
    const place = this.#unused.pop() ?? this.#things.length
    this.#things[place] = thing
    return place
  }

  at (place: number): T | undefined {
    return this.#things[place]
  }

  /** Empties a place. */
  leave (place: number): void {
    this.#things[place] = undefined
    this.#unused.push(place)
  }

  /** All of them, as they are now. */
  all (): T[] {
    return this.#things.filter(thing => thing !== undefined)
  }
}
