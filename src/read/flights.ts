// Single-flight: a "flight" is one load that all callers of a key share. A group has at most one joinable flight per
// key.

import { AbortError, TimeoutError } from '@libp2p/interface'
import { KeyColumn, KeyIndex } from '../store/slots.js'
import { abortReason, onAbortOf, Cancellation } from '../util/abort-signal.js'
import { addTo } from '../util/limits.js'
import type { Waits } from '../observability/usage/waits.js'
import type { Clock } from '../util/clock.js'
import type { SignalOptions } from '../api/types/group.js'
import type { Abortable } from '../util/abort-signal.js'

export class Flights<T> implements Waiters {
  /** Number of waiters, over all flights. */
  waiting = 0
  /**
   * Counts each detach, even if it found no flight. A value that was requested without a flight must not be kept if
   * this has changed since.
   */
  changes = 0
  /** Number of waiters whose flight failed. */
  disappointed = 0
  readonly #clock: Clock
  /** All flights that have not settled, including detached ones. */
  readonly #flying = new Places<Flight<T>>()
  /** Maps a key to the place of its joinable flight in `#flying`. */
  readonly #joinable = new KeyIndex(new KeyColumn())
  /**
   * Flights that cannot be joined because a tag was removed while they ran. A result is still kept if it lacks the tag
   * and no newer flight has started.
   */
  readonly #aside = new Map<string, Set<Flight<T>>>()
  readonly #waits: Pick<Waits, 'add'> | undefined
  onGivenUp: Waiters['onGivenUp']

  /** @param waits - receives the duration of each flight that has a {@link Flight.timedFrom} */
  constructor (clock: Clock, waits?: Pick<Waits, 'add'>) {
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
    // detach older flights: their results must not overwrite the newer one, and no removal would reach them any more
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

  /**
   * As {@link detach} for each flight whose result turns out to have the tag. The tags are not known yet, so no running
   * flight can be joined.
   */
  detachTagged (tag: string): void {
    this.changes++
    for (const key of this.#joinable.keys()) {
      const flight = this.get(key)
      if (flight === undefined) continue
      addTo(this.#aside, key, flight)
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
    if (flight.timedFrom !== undefined) this.#waits?.add(this.#clock.now() - flight.timedFrom, 1)
    if (this.#aside.size > 0) this.#leaveAside(key, flight)
  }

  /** Makes the key's flight unjoinable, without marking it as detached. */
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

export interface WaitOptions extends SignalOptions {
  /** Milliseconds. */
  timeout?: number | undefined
  /**
   * The caller on whose behalf this waits. When it aborts, the waiter leaves the flight. Nobody listens to the promise
   * then, so it is not rejected at once.
   */
  caller?: Abortable | undefined
}

/** Receives the outcomes of several flights, each in the tick in which it settles. `tag` says which flight. */
export interface Listener<T> {
  landed (tag: number, value: T): void
  failed (tag: number, err: unknown): void
}

/** How many wait for the flights of a group, all of them together. */
export interface Waiters {
  waiting: number
  /** Called when a waiter leaves because of its timeout or its signal. */
  onGivenUp?: ((reason: Error) => void) | undefined
}

/**
 * Does a flight's work. It returns a promise, or returns nothing and calls {@link Flight.land} or {@link Flight.fail}
 * itself.
 */
export type Run<T> = (flight: Flight<T>) => Promise<T> | undefined

/**
 * One load in progress, shared by all who wait for it. A waiter's abort or timeout is its own: it leaves, the flight
 * goes on for the others. When the last waiter has left, the flight is aborted.
 */
export class Flight<T> implements Abortable {
  /** The key was removed meanwhile, or nobody waits any more: the result is not kept. */
  detached = false
  readonly key: string
  /** This flight's index in the `Places` of its group. */
  place = -1
  /** {@link Clock.now} at which the flight turned to a source other than the key's owner; see read/own-loads.ts. */
  strayedAt: number | undefined
  /** The caller that claimed the key makes the value, not the loader; see read/claims.ts. */
  isClaimed = false
  /**
   * Whether the outcome counts in the statistics. False if the get that started the flight was counted before; see
   * read/cache-group.ts.
   */
  isCounted = true
  /** {@link Clock.now} at which the flight began, if it is timed. */
  timedFrom: number | undefined
  /** The owner that could not be asked, if this member loads the value in its place. */
  inPlaceOf: string | undefined
  readonly #clock: Clock
  readonly #onEnd: (flight: Flight<T>) => void
  readonly #all: Waiters
  /** Tags that were removed meanwhile: a result that has one is not kept. */
  #removedTags: Set<string> | undefined
  /** The first abort callback; further ones are in `#cancellation`. */
  #whenAborted: ((reason: Error) => void) | undefined
  #cancellation: Cancellation | undefined
  #abortedWith: Error | undefined
  #waiters = 0
  #outcome: { value: T } | { failure: unknown } | undefined
  /** Created when the first waiter needs a promise. */
  #shared: PromiseWithResolvers<T> | undefined
  #listener: Listener<T> | undefined
  #tag = 0
  /** The listeners after the first one. */
  #listeners: Array<{ listener: Listener<T>, tag: number }> | undefined

  /** @param onEnd - called once, when the flight settles or is aborted */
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

  /** @throws the reason if the flight was aborted; call this after each slow wait */
  throwIfAborted (): void {
    if (this.#abortedWith !== undefined) throw this.#abortedWith
  }

  removeTag (tag: string): void {
    this.#removedTags ??= new Set()
    this.#removedTags.add(tag)
  }

  /** Whether no removal can have affected this flight. A failure has no tags to check, so any removed tag counts. */
  get isUntouched (): boolean {
    return !this.detached && this.#removedTags === undefined
  }

  /** Whether a result with these tags may be kept. */
  mayKeep (tags: readonly string[]): boolean {
    return !this.detached && (this.#removedTags === undefined || !tags.some(tag => this.#removedTags?.has(tag)))
  }

  /** Whether the flight has landed or failed. */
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

  // ---- the outcome ----

  /** Starts the work. Separate from the constructor, so that the flight is registered before `run` looks for it. */
  launch (run: Run<T>): void {
    let work: Promise<T> | undefined
    try {
      work = run(this)
    } catch (err) {
      this.fail(err)
    }
    if (work !== undefined) this.follow(work)
  }

  /** Settles the flight with the outcome of `work`. */
  follow (work: Promise<T>): void {
    work.then(value => { this.land(value) }, (err: unknown) => { this.fail(err) })
  }

  /** Resolves the flight, unless it has ended. */
  land (value: T): void {
    if (this.#outcome !== undefined) return
    this.#outcome = { value }
    this.#end()
    this.#shared?.resolve(value)
    this.#listener?.landed(this.#tag, value)
    for (const { listener, tag } of this.#listeners ?? []) listener.landed(tag, value)
  }

  /** Rejects the flight, unless it has ended. */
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

  /** Ends the flight for all waiters. A late result is not kept, because removals no longer reach it. */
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
    // without a signal or a timeout, the waiter needs no rejection of its own, so no race
    if (options?.signal !== undefined || options?.timeout !== undefined) return this.#waitOrLeave(options)
    options?.caller?.whenAborted(() => { this.leave() })
    return this.#result
  }

  /** Waits without a promise: calls `listener` when the flight ends, or at once if it has ended. */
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

  /** Keeps the flight running without a caller. Only `onFailure` hears if it fails. */
  goOn (onFailure: (err: unknown) => void): void {
    this.#arrive()
    this.#result.catch(onFailure)
  }

  #arrive (): void {
    this.#waiters++
    if (this.#outcome === undefined) this.#all.waiting++
  }

  /** Removes one waiter. The last one to leave aborts the flight. */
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
      // `left` comes first: the last waiter to leave aborts the flight, but must be rejected with its own reason
      return await Promise.race([left.promise, this.#result])
    } finally {
      isOver = true
      listenNoMore()
      this.#clock.clearTimeout(timer)
    }
  }
}

/** Rejects without an unhandled rejection: each waiter handles its own, and there may be none left. */
function rejectQuietly<T> ({ promise, reject }: PromiseWithResolvers<T>, failure: unknown): void {
  promise.catch(() => {})
  reject(failure)
}

/**
 * Holds short-lived objects under small, reused indexes. Not a Map or a Set, for the reason given in
 * store/slots.ts: those keep some 7 kB per load until the next full collection.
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

  /** A snapshot of all objects. */
  all (): T[] {
    return this.#things.filter(thing => thing !== undefined)
  }
}
