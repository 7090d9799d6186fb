// Limits how many loads run at a time. The others wait, first come, first served, in a queue that limits both its
// length and the wait.
//
// A burst, such as a batch, may wait for as long as MAX_LOAD_WAIT, because a burst ends. When loads keep coming faster
// than the loader can run them, a long queue is of no use: all callers would wait long, even well after the overload
// has ended. Then the queue is kept as short as OVERLOADED_WAIT: an admitted caller has its answer soon, and the others
// are refused at once.

import { MAX_LOAD_WAIT, MAX_QUEUED_LOADS, OVERLOAD_PATIENCE, OVERLOADED_WAIT } from '../util/constants.js'
import { OverloadedError } from '../api/errors.js'
import { Cancellation } from '../util/abort-signal.js'
import type { Clock, Timer } from '../util/clock.js'
import type { Abortable } from '../util/abort-signal.js'

/** @param callers - aborts when no caller wants the result any more */
export type Work<T> = (callers: Abortable) => Promise<T>

export class LoadQueue<T> {
  /** Loads that run at a time. */
  #limit: number
  readonly #clock: Clock
  readonly #pace: LoadPace
  #running = 0
  /** The waiting loads by key, in order of arrival. A load is taken out when all its callers have left. */
  readonly #waiting = new Map<string, Queued<T>>()
  #callers = 0
  /** Set while any load waits. It fires when the oldest load may have waited too long. */
  #timer: Timer | undefined
  readonly #watch = new OverloadWatch()
  /** The queue is kept short, because it is overloaded. */
  #isShort = false

  constructor (limit: number, clock: Clock) {
    this.#limit = limit
    this.#clock = clock
    this.#pace = new LoadPace(limit)
  }

  /** Changes how many loads may run at a time. */
  setLimit (limit: number): void {
    this.#limit = this.#pace.limit = limit
    this.#next()
  }

  /**
   * Runs `work` when it is its turn, or never if its callers abort first. Waiting loads of one key merge into
   * one load: that load has not begun, so it is new enough for any caller. Otherwise each removal of a popular
   * key would add a load to the queue.
   *
   * @throws OverloadedError when too many callers wait already, or when the load's turn would come too late, or has not
   * come in time
   */
  run (key: string, caller: Abortable, work: Work<T>): Promise<T> {
    if (this.#running >= this.#limit) return this.#wait(key, caller, work)
    this.#running++
    return this.#work(work, caller)
  }

  async #work (work: Work<T>, callers: Abortable): Promise<T> {
    const began = this.#clock.now()
    try {
      return await work(callers)
    } finally {
      this.#pace.ended(this.#clock.now() - began)
      this.#running--
      this.#next()
    }
  }

  #wait (key: string, caller: Abortable, work: Work<T>): Promise<T> {
    const now = this.#clock.now()
    if (this.#waiting.size === 0) this.#startAnew(now)
    let waiting = this.#waiting.get(key)
    if (!this.#hasRoom(waiting === undefined)) {
      this.#watch.refused(now)
      const err = this.#error()
      this.#keepShort()
      return Promise.reject(err)
    }
    if (waiting === undefined) this.#waiting.set(key, waiting = new Queued(work, now))
    this.#callers++
    this.#timer ??= this.#clock.setTimeout(this.#look, MAX_LOAD_WAIT)
    const joined = waiting
    const result = joined.join(caller, () => {
      if (this.#waiting.get(key) !== joined) return
      this.#callers--
      if (joined.callers === 0) this.#takeOut(key)
    })
    this.#watch.came(now, this.#waiting.size, this.#pace.wait(this.#waiting.size) > 2 * OVERLOADED_WAIT)
    this.#keepShort()
    return result
  }

  #startAnew (now: number): void {
    this.#watch.foundEmpty(now)
    this.#isShort = this.#watch.isOverloaded
  }

  /** @param isNew - the caller does not join a load that already waits */
  #hasRoom (isNew: boolean): boolean {
    if (this.#callers >= MAX_QUEUED_LOADS) return false
    return (
      !isNew ||
      this.#waiting.size === 0 ||
      this.#pace.wait(this.#waiting.size + 1) <= (this.#isShort ? OVERLOADED_WAIT : MAX_LOAD_WAIT)
    )
  }

  /**
   * Refuses the loads at the end of the queue when it becomes overloaded. The loads before them have waited longer, and
   * have their turn soon.
   */
  #keepShort (): void {
    if (this.#isShort || !this.#watch.isOverloaded) return
    this.#isShort = true
    const err = this.#error()
    const stay = Math.max(1, this.#pace.within(OVERLOADED_WAIT))
    for (const key of [...this.#waiting.keys()].slice(stay)) this.#takeOut(key)?.fail(err)
  }

  #error (): OverloadedError {
    return new OverloadedError(`${this.#running} loads are running and ${this.#callers} wait`)
  }

  /** Refuses the loads whose turn has not come in time. */
  readonly #look = (): void => {
    this.#timer = undefined
    const now = this.#clock.now()
    for (const [key, { since }] of this.#waiting) {
      const left = since + MAX_LOAD_WAIT - now
      if (left > 0) {
        this.#timer = this.#clock.setTimeout(this.#look, left)
        return
      }
      this.#takeOut(key)?.fail(
        new OverloadedError(`a load did not have its turn within ${MAX_LOAD_WAIT} ms: ${this.#running} are running`)
      )
    }
  }

  /** Gives the free places to the loads that have waited longest. */
  #next (): void {
    while (this.#waiting.size > 0 && this.#running < this.#limit) {
      const [key, waiting] = this.#waiting.entries().next().value as [string, Queued<T>]
      this.#takeOut(key)
      this.#running++
      waiting.begin(this.#work(waiting.work, waiting.cancellation))
    }
  }

  #takeOut (key: string): Queued<T> | undefined {
    const waiting = this.#waiting.get(key)
    if (waiting === undefined) return undefined
    this.#waiting.delete(key)
    this.#callers -= waiting.callers
    if (this.#waiting.size === 0 && this.#timer !== undefined) {
      this.#clock.clearTimeout(this.#timer)
      this.#timer = undefined
    }
    return waiting
  }
}

/** The callers that wait for one load that has not begun. */
export class Waiting<T> {
  /** Aborts when none of them waits any more. */
  readonly cancellation = new Cancellation()
  callers = 0
  readonly #result = Promise.withResolvers<T>()

  /** @param onLeave - the caller was aborted before the load ended */
  join (caller: Abortable, onLeave: (reason: Error) => void): Promise<T> {
    return new Promise((resolve, reject) => {
      this.callers++
      this.#result.promise.then(resolve, reject)
      caller.whenAborted(reason => {
        this.callers--
        onLeave(reason)
        reject(reason)
        if (this.callers === 0) this.cancellation.abort(reason)
      })
    })
  }

  begin (result: T | Promise<T>): void {
    this.#result.resolve(result)
  }

  /** @param err - why there is no result, or why its turn never comes */
  fail (err: unknown): void {
    this.#result.reject(err)
  }
}

/** A load that waits for its turn. */
class Queued<T> extends Waiting<T> {
  readonly work: Work<T>
  /** {@link Clock.now} when the first caller came. */
  readonly since: number

  constructor (work: Work<T>, since: number) {
    super()
    this.work = work
    this.since = since
  }
}

// Estimates how long a new load would wait for its turn, from how long the last loads took.

/** The weight of the latest load in the average: some twenty loads later an old pace is forgotten. */
const WEIGHT = 1 / 8

export class LoadPace {
  /** Loads that run at a time. */
  limit: number
  /** Milliseconds that a load takes; undefined = none has ended yet. */
  #average: number | undefined

  constructor (limit: number) {
    this.limit = limit
  }

  /** Records that a load ran for `ms`, whatever its outcome. */
  ended (ms: number): void {
    this.#average = this.#average === undefined ? ms : this.#average + (ms - this.#average) * WEIGHT
  }

  /** Milliseconds until the load at this place in the queue, counted from 1, has its turn: place × average ⁄ limit. */
  wait (place: number): number {
    return place * (this.#average ?? 0) / this.limit
  }

  /** How many waiting loads will have had their turn within `ms`. */
  within (ms: number): number {
    return this.#average === undefined || this.#average === 0 ? Infinity : Math.floor(ms * this.limit / this.#average)
  }
}

// Tells an overloaded queue from a queue that is long because of a burst, or because a steady number of callers wait.
// An overloaded queue gets more loads than can be run, so it keeps growing or keeps refusing.

/**
 * A queue counts as growing if it gains this share of its length in a span of OVERLOAD_PATIENCE. Mere fluctuation is
 * less.
 */
const GROWTH = 0.1
/** The queue is overloaded after it has grown in this many spans in a row. A burst accounts for only one span. */
const SPANS = 2

export class OverloadWatch {
  #isOverloaded = false
  /** When the present span began, and how many loads waited then. */
  #spanAt: number | undefined
  #sizeThen = 0
  #grown = 0
  /** The times of the first and the latest refusal since the queue was last healthy. */
  #refusesSince: number | undefined
  #refusedAt = -Infinity

  get isOverloaded (): boolean {
    return this.#isOverloaded
  }

  /**
   * Records a caller that has to wait.
   *
   * @param size - how many loads wait
   * @param isLong - the expected wait is undesirably long
   */
  came (now: number, size: number, isLong: boolean): void {
    this.#spanAt ??= now
    if (now - this.#spanAt < OVERLOAD_PATIENCE) return
    this.#grown = isLong && size >= this.#sizeThen * (1 + GROWTH) ? this.#grown + 1 : 0
    this.#spanAt = now
    this.#sizeThen = size
    if (this.#grown >= SPANS) this.#isOverloaded = true
  }

  /** Records that a caller was refused. */
  refused (now: number): void {
    this.#refusesSince ??= now
    this.#refusedAt = now
    if (now - this.#refusesSince >= OVERLOAD_PATIENCE) this.#isOverloaded = true
  }

  /**
   * A caller has found the queue empty. That ends an overload only if nobody was refused for a while: a short queue
   * also empties between any two lots of loads.
   */
  foundEmpty (now: number): void {
    if (now - this.#refusedAt < OVERLOAD_PATIENCE) return
    this.#isOverloaded = false
    this.#spanAt = undefined
    this.#sizeThen = 0
    this.#grown = 0
    this.#refusesSince = undefined
  }
}
