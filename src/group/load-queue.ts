// How many loads run at a time. The others wait, first come, first served, and neither without end nor for ever.
//
// A burst, of a batch for example, may wait for as long as MAX_LOAD_WAIT: it comes to its end. When more come than the
// loader can do, a long queue is of no use: all would wait for long, and go on to for long after it is
// over. Then it is kept as short as OVERLOADED_WAIT: who is let in has an answer soon, and who is not learns it at once.

import { MAX_LOAD_WAIT, MAX_QUEUED_LOADS, OVERLOAD_PATIENCE, OVERLOADED_WAIT } from '../constants.js'
import { OverloadedError } from '../errors.js'
import { Cancellation } from '../flight/abort-signal.js'
import type { Clock, Timer } from '../clock.js'
import type { Abortable } from '../flight/abort-signal.js'

/** @param callers - aborts when none of those wants the result any more that the work is done for */
export type Work<T> = (callers: Abortable) => Promise<T>

export class LoadQueue<T> {
  /** Loads that run at a time. */
  #limit: number
  readonly #clock: Clock
  readonly #pace: LoadPace
  #running = 0
  /** By key, in the order they came. Those that were given up are taken out. */
  readonly #waiting = new Map<string, Queued<T>>()
  #callers = 0
  /** Set while anybody waits: looks after the first one. */
  #timer: Timer | undefined
  readonly #watch = new OverloadWatch()
  /** It is kept short. */
  #isShort = false

  constructor (limit: number, clock: Clock) {
    this.#limit = limit
    this.#clock = clock
    this.#pace = new LoadPace(limit)
  }

  /** From now on another number run at a time. */
  setLimit (limit: number): void {
    this.#limit = this.#pace.limit = limit
  }

  /**
   * Runs `work` when it is its turn. Who is aborted before that never runs. Loads of one key that wait are
   * one load: it has not begun, so it is new enough for whoever comes. Otherwise each removal of a key that
   * many want would put one more in the queue.
   *
   * @throws OverloadedError when too many wait already, or when its turn would come too late, or has not come in time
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

  /** @param isNew - it does not join one that waits already */
  #hasRoom (isNew: boolean): boolean {
    if (this.#callers >= MAX_QUEUED_LOADS) return false
    return !isNew || this.#waiting.size === 0 || this.#pace.wait(this.#waiting.size + 1) <= (this.#isShort ? OVERLOADED_WAIT : MAX_LOAD_WAIT)
  }

  /** When it is overloaded: those at the end are turned away. Those before them have waited for longer, and have their turn soon. */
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

  /** Those whose turn has not come in time are turned away. */
  readonly #look = (): void => {
    this.#timer = undefined
    const now = this.#clock.now()
    for (const [key, { since }] of this.#waiting) {
      const left = since + MAX_LOAD_WAIT - now
      if (left > 0) {
        this.#timer = this.#clock.setTimeout(this.#look, left)
        return
      }
      this.#takeOut(key)?.fail(new OverloadedError(`a load did not have its turn within ${MAX_LOAD_WAIT} ms: ${this.#running} are running`))
    }
  }

  /** Gives the place of a load that has ended to the next one. */
  #next (): void {
    if (this.#waiting.size === 0) return
    const [key, waiting] = this.#waiting.entries().next().value as [string, Queued<T>]
    this.#takeOut(key)
    this.#running++
    waiting.begin(this.#work(waiting.work, waiting.cancellation))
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

/** Those who wait for one load that has not begun. */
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

// How long who comes now would wait for a turn, by how long the last loads took.

/** Of the average, what one more load changes: some twenty loads later an old pace is forgotten. */
const WEIGHT = 1 / 8

export class LoadPace {
  /** Loads that run at a time. */
  limit: number
  /** Milliseconds that a load takes; undefined = none has ended yet. */
  #average: number | undefined

  constructor (limit: number) {
    this.limit = limit
  }

  /** A load has ended, however it did: it has had its turn for so many milliseconds. */
  ended (ms: number): void {
    this.#average = this.#average === undefined ? ms : this.#average + (ms - this.#average) * WEIGHT
  }

  /** Milliseconds until the one at this place in the queue has its turn, the first one being 1: place × average ⁄ limit. */
  wait (place: number): number {
    return place * (this.#average ?? 0) / this.limit
  }

  /** How many of those that wait will have had their turn within so many milliseconds. */
  within (ms: number): number {
    return this.#average === undefined || this.#average === 0 ? Infinity : Math.floor(ms * this.limit / this.#average)
  }
}

// Tells a queue that is long because a burst came, or because as many wait all the time, from one that more comes to than
// can be done: that one grows on and on, or refuses on and on.

/** Of its length, what a queue has to grow by in a span of OVERLOAD_PATIENCE: what only comes and goes is less. */
const GROWTH = 0.1
/** Spans in a row; a burst makes for one. */
const SPANS = 2

export class OverloadWatch {
  #isOverloaded = false
  /** The present span: when it began, and how many waited then. */
  #spanAt: number | undefined
  #sizeThen = 0
  #grown = 0
  /** When the first and the last one were refused, since it was well. */
  #refusesSince: number | undefined
  #refusedAt = -Infinity

  get isOverloaded (): boolean {
    return this.#isOverloaded
  }

  /**
   * Somebody came who has to wait.
   *
   * @param size - how many wait
   * @param isLong - they wait for longer than one would like
   */
  came (now: number, size: number, isLong: boolean): void {
    this.#spanAt ??= now
    if (now - this.#spanAt < OVERLOAD_PATIENCE) return
    this.#grown = isLong && size >= this.#sizeThen * (1 + GROWTH) ? this.#grown + 1 : 0
    this.#spanAt = now
    this.#sizeThen = size
    if (this.#grown >= SPANS) this.#isOverloaded = true
  }

  /** Somebody was turned away. */
  refused (now: number): void {
    this.#refusesSince ??= now
    this.#refusedAt = now
    if (now - this.#refusesSince >= OVERLOAD_PATIENCE) this.#isOverloaded = true
  }

  /** Somebody comes while nobody waits. It is over when nobody was turned away for a while: a short queue is empty between any two lots. */
  foundEmpty (now: number): void {
    if (now - this.#refusedAt < OVERLOAD_PATIENCE) return
    this.#isOverloaded = false
    this.#spanAt = undefined
    this.#sizeThen = 0
    this.#grown = 0
    this.#refusesSince = undefined
  }
}
