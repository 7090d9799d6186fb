// Runs the team's loader. It may do anything: throw, throw a non-Error, hang, resolve after abort.
// Whatever it does, the outcome is an encoded value or one typed error.

import { TimeoutError } from '@libp2p/interface'
import { isMap, isNativeError } from 'node:util/types'
import { nextRound as inNextRound, untilNextRound, within } from '../clock.js'
import { TAKE_OVER_TIMEOUT, TTL_JITTER } from '../constants.js'
import { LoadError, messageOf, show } from '../errors.js'
import { Cancellation } from '../flight/abort-signal.js'
import { outsideButTraced } from '../outside.js'
import { LOAD, traced } from '../tracing.js'
import { CircleWatch, beginLoad, endLoad, runIn } from './circles.js'
import { warnOfForgottenReturn } from './forgotten-return.js'
import { LoadQueue, Waiting } from './load-queue.js'
import { Context, ContextOfMany, LoadRun } from './load-run.js'
import { LoadTimes } from './usage.js'
import type { Content } from '../cache/group-memory.js'
import type { Clock } from '../clock.js'
import type { Abortable } from '../flight/abort-signal.js'
import type { LoadContext, Many } from '../interface/group.js'
import type { LoadOutcome, Observer, LoadTrace } from '../tracing.js'
import type { Encoder } from './encoder.js'
import type { Said } from './load-run.js'
import type { GroupSettings } from './settings.js'

/** What a loader brought. */
export interface Loaded extends Content {
  /** It said that it lives for 0 ms: nothing is to be kept, not even for when it cannot be loaded anew. */
  isForNow?: boolean
}

export interface LoadCounts { loads: number, loadErrors: number }

export interface LocalLoaderInit<V> {
  cluster: string
  group: string
  settings: GroupSettings<V>
  encoder: Encoder<V>
  clock: Clock
  /** From 0 to 1, as Math.random. */
  random: () => number
  isOwner: (key: string) => boolean
  /** Rounds of the event loop until more is heard of each member whose requests wait; undefined = there are no others. */
  waiting: () => number | undefined
  /** The value of a key that is old, where there is one. */
  previous: (key: string) => LoadContext<V>['previous']
  /** How often this member was asked for values. */
  gets: () => number
  observer?: Observer | undefined
}

/** Rounds of the event loop without another key: then the call begins. In a process that is not busy they take microseconds. */
const QUIET_ROUNDS = 2
/** Milliseconds for which keys are gathered while others come; and rounds, where the process is so busy that these take longer. There some key comes in nearly each: those of one list have come after so many milliseconds. */
const MOST_GATHERING = 5
const MOST_ROUNDS = 50
export const LONGEST_GATHERING = 150
/** Milliseconds that the first keys wait for those of the same moment of which a former owner is asked first. One that is well answers in a few, and on a busy machine in some hundred. */
const MOST_EXPECTING = TAKE_OVER_TIMEOUT

/** Keys of which a former owner is asked, in one moment: most of them are wanted here as soon as it has answered. */
class Expected {
  /** Keys so far. */
  asked = 0
  #left = 0
  #onNone: (() => void) | undefined

  async add<T> (asking: Promise<T>): Promise<T> {
    this.asked++
    this.#left++
    try {
      return await asking
    } finally {
      if (--this.#left === 0) this.#onNone?.()
    }
  }

  /** Resolves when all have been answered, or so many milliseconds have passed. */
  answered (clock: Clock, ms: number): Promise<void> {
    return this.#left === 0 ? Promise.resolve() : within(clock, ms, new Promise<void>(resolve => { this.#onNone = resolve }), () => {})
  }
}

/** Keys that are wanted at about the same time, and go into one call of the loader. */
class Gathering {
  readonly wanted = new Map<string, Waiting<Loaded>>()
  /** Aborts when none of them is wanted any more. */
  readonly callers = new Cancellation()
}

export class LocalLoader<V> {
  readonly counts: LoadCounts = { loads: 0, loadErrors: 0 }
  readonly times: LoadTimes
  readonly #init: LocalLoaderInit<V>
  readonly #queue: LoadQueue<Loaded>
  /** Of a loader for many keys: calls of it. */
  readonly #calls: LoadQueue<void>
  readonly #breather: Breather
  readonly #watch = new CircleWatch()
  /** Takes in more keys: its call has not begun. */
  #gathering: Gathering | undefined
  #gatherings = 0
  /** Of this moment. */
  #expected = new Expected()

  constructor (init: LocalLoaderInit<V>) {
    this.#init = init
    this.times = new LoadTimes(init.gets)
    this.#queue = new LoadQueue(init.settings.maxConcurrentLoads, init.clock)
    this.#calls = new LoadQueue(init.settings.maxConcurrentLoads, init.clock)
    this.#breather = new Breather(init.clock)
  }

  /** The settings are others now. */
  reconfigure (): void {
    for (const queue of [this.#queue, this.#calls]) queue.setLimit(this.#init.settings.maxConcurrentLoads)
  }

  /** The group has a loader. */
  get isThere (): boolean {
    return this.#init.settings.load !== undefined || this.#init.settings.loadMany !== undefined
  }

  /** What becomes of `work`. Where it brings nothing, the same key is loaded next. */
  expect<T> (work: Promise<T>): Promise<T> {
    return this.#expected.add(work)
  }

  /** @param previous - see {@link run} @returns nothing, at once, in a group without a loader @throws LoadError | CodecError | ValueTooLargeError | OverloadedError */
  load (key: string, caller: Abortable, previous?: () => LoadContext<V>['previous']): Promise<Loaded> | undefined {
    const { load, loadMany, source } = this.#init.settings
    if (loadMany !== undefined) return this.#gather(key, caller)
    return load === undefined ? undefined : this.run(key, caller, context => load(key, context), {}, previous, source)
  }

  /** Runs a function of the application's that makes the value of a key, when it is its turn. @param said - what holds unless it says otherwise @param previous - asked when it is @param source - the function as the application wrote it, where `make` is another one @throws as {@link load} */
  run (key: string, caller: Abortable, make: (context: LoadContext<V>) => V | Promise<V>, said: Said = {}, previous?: () => LoadContext<V>['previous'], source?: (...args: never[]) => unknown): Promise<Loaded> {
    const work = (callers: Abortable): Promise<Loaded> => this.#run(key, callers, make, { ...said }, previous?.() ?? this.#init.previous(key), source)
    return this.#queue.run(key, caller, outsideButTraced(this.#traced(work, { group: this.#init.group, key })))
  }

  #traced<T> (work: (callers: Abortable) => Promise<T>, load: Omit<LoadTrace, 'isOwner'>): (callers: Abortable) => Promise<T> {
    return LOAD.start.hasSubscribers ? callers => traced(LOAD, () => work(callers), { ...load, isOwner: this.#init.isOwner(load.key) }) : work
  }

  async #run (key: string, callers: Abortable, make: (context: LoadContext<V>) => V | Promise<V>, said: Said, previous: LoadContext<V>['previous'], source?: (...args: never[]) => unknown): Promise<Loaded> {
    const run = new LoadRun()
    const ended = this.#begin([key], run)
    try {
      const context = new Context(run, said, previous)
      const value = await this.#settle([key], run, () => make(context), callers).catch(this.#asLoadError(key))
      if (value === undefined && source !== undefined) warnOfForgottenReturn(this.#init.group, source)
      if (this.#breather.isDue) await this.#breather.breath()
      const loaded = this.#encode(key, value, said, run)
      ended()
      return loaded
    } catch (err) {
      ended(err)
      throw err
    }
  }

  // ---- one call for many keys ----

  /** The key is one of those of the next call. None waits while no others come. */
  #gather (key: string, caller: Abortable): Promise<Loaded> {
    let gathering = this.#gathering
    if (gathering === undefined || (gathering.wanted.size >= this.#init.settings.maxBatch && !gathering.wanted.has(key))) gathering = this.#startGathering(key)
    const { wanted, callers } = gathering
    const waiting = wanted.get(key) ?? new Waiting<Loaded>()
    wanted.set(key, waiting)
    return waiting.join(caller, reason => {
      if (waiting.callers > 0 || wanted.get(key) !== waiting) return
      wanted.delete(key)
      if (wanted.size > 0) return
      this.#close(gathering)
      callers.abort(reason)
    })
  }

  #startGathering (key: string): Gathering {
    const gathering = this.#gathering = new Gathering()
    const call = outsideButTraced((callers: Abortable) => {
      this.#close(gathering)
      return this.#traced(callers => this.#callMany(gathering, callers), { group: this.#init.group, key, keys: [...gathering.wanted.keys()] })(callers)
    })
    this.#gathered(gathering).then(() => gathering.wanted.size === 0 ? undefined : this.#calls.run(`${++this.#gatherings}`, gathering.callers, call)).catch((err: unknown) => {
      this.#close(gathering)
      for (const waiting of gathering.wanted.values()) waiting.fail(err)
    })
    return gathering
  }

  /** Resolves when no more keys come. */
  async #gathered ({ wanted }: Gathering): Promise<void> {
    await untilNextRound(this.#init.clock)
    await this.#quiet(() => wanted.size + this.#expected.asked)
    const expected = this.#expected
    if (expected.asked === 0) return
    this.#expected = new Expected()
    await expected.answered(this.#init.clock, MOST_EXPECTING)
    await this.#quiet(() => wanted.size)
  }

  /** Resolves when a count has stopped growing. What other members want is taken in a turn at a time, and not in every round. */
  async #quiet (count: () => number): Promise<void> {
    const { clock } = this.#init
    const begin = clock.now()
    const isLate = (rounds: number): boolean => clock.now() >= begin + (rounds < MOST_ROUNDS ? LONGEST_GATHERING : MOST_GATHERING)
    for (let quiet = 0, rounds = 0; quiet < this.#patience && !isLate(rounds); rounds++) {
      const before = count()
      await untilNextRound(this.#init.clock)
      quiet = count() === before ? quiet + 1 : 0
    }
  }

  /** Rounds without another key after which no more come: none where this is the only member. */
  get #patience (): number {
    const waiting = this.#init.waiting()
    return waiting === undefined ? 0 : QUIET_ROUNDS + waiting
  }

  #close (gathering: Gathering): void {
    if (this.#gathering === gathering) this.#gathering = undefined
  }

  async #callMany ({ wanted }: Gathering, callers: Abortable): Promise<void> {
    const { loadMany } = this.#init.settings
    const keys = [...wanted.keys()]
    // it was given up in the meantime, or the group has another loader now
    if (keys.length === 0) return
    const run = new LoadRun()
    const said = new Map(keys.map(key => [key, {}]))
    const context = new ContextOfMany(run, said)
    const ended = this.#begin(keys, run)
    let failure: unknown
    let brought = 0
    try {
      const many = await this.#settle(keys, run, () => (loadMany as NonNullable<typeof loadMany>)([...keys], context), callers)
      const valueOf = readerOf(many, keys)
      for (const [i, key] of keys.entries()) {
        const waiting = wanted.get(key)
        if (waiting === undefined) continue
        try {
          const value = valueOf(key, i)
          if (isError(value)) throw new LoadError({ group: this.#init.group, key, cause: value })
          if (this.#breather.isDue) await this.#breather.breath()
          waiting.begin(this.#encode(key, value, said.get(key) ?? {}, run, keys.length))
          brought++
        } catch (err) {
          failure = err
          waiting.fail(err)
        }
      }
    } catch (cause) {
      failure = cause
      for (const [key, waiting] of wanted) waiting.fail(new LoadError({ group: this.#init.group, key, cause }))
    }
    ended(failure, brought)
  }

  // ---- both ----

  async #settle<T> (keys: readonly string[], run: LoadRun, work: () => T | Promise<T>, callers: Abortable): Promise<T> {
    const { cluster, group, clock, settings: { loadTimeout } } = this.#init
    const load = this.#watch.isOn ? beginLoad(keys.map(key => ({ cluster, group, key }))) : undefined
    try {
      return await run.settle(load === undefined ? work : () => runIn(load, work), callers, clock, loadTimeout)
    } finally {
      if (load !== undefined) endLoad(load)
      this.#watch.ended(load, run.abortedWith instanceof TimeoutError)
    }
  }

  /** Counts a run. @returns to be told of its end, and of its failure where it failed, with the number of values that it brought nevertheless */
  #begin (keys: readonly string[], run: LoadRun): (failure?: unknown, brought?: number) => void {
    const { clock, observer, isOwner } = this.#init
    const key = keys[0] as string
    this.counts.loads++
    const begin = run.begin = clock.now()
    this.times.begun(keys, begin)
    return (failure, brought = 0) => {
      const now = clock.now()
      const outcome = failure === undefined ? 'ok' : outcomeOf(run)
      if (failure !== undefined) this.counts.loadErrors++
      if (outcome === 'error' || outcome === 'timeout') this.times.failed(messageOf((failure as Error).cause ?? failure), now)
      this.times.add(key, now - begin, now, outcome === 'ok' || brought > 0 ? 'ok' : outcome === 'left' ? 'left' : 'failed')
      observer?.loadEnded(isOwner(key), outcome, now - begin)
    }
  }

  /** To be called when the {@link Breather} has room. @param keys - how many the run has loaded: they share its time */
  #encode (key: string, value: V, { ttl, tags = NO_TAGS }: Said, run: LoadRun, keys = 1): Loaded {
    const { group, encoder, settings, random, clock } = this.#init
    const bytes = this.#breather.work(() => {
      // nobody wants it any more
      if (run.abortedWith !== undefined) throw new LoadError({ group, key, cause: run.abortedWith })
      return encoder.encode(key, value)
    })
    return { bytes, ttl: jittered(ttl ?? settings.ttl, random), tags, isForNow: ttl === 0, took: (clock.now() - run.begin) / keys }
  }

  #asLoadError (key: string): (cause: unknown) => never {
    return cause => { throw new LoadError({ group: this.#init.group, key, cause }) }
  }
}

const NO_TAGS: readonly string[] = []

/** A little shorter than was said, so that keys that were loaded together are not loaded together for ever. */
export function jittered (ttl: number, random: () => number): number {
  return ttl === Infinity ? ttl : ttl * (1 - TTL_JITTER * random())
}

function outcomeOf ({ abortedWith }: LoadRun): LoadOutcome {
  if (abortedWith === undefined) return 'error'
  return abortedWith instanceof TimeoutError ? 'timeout' : 'left'
}

/** Also one of another realm, as tests have them. */
function isError (value: unknown): value is Error {
  return value instanceof Error || isNativeError(value)
}

/** How to find the value of each key in what `loadMany` returned. @throws TypeError when it is not what was asked for */
function readerOf<V> (many: Many<V>, keys: readonly string[]): (key: string, index: number) => V | Error {
  if (Array.isArray(many)) {
    const values = many as ReadonlyArray<V | Error>
    if (values.length !== keys.length) throw new TypeError(`loadMany: expected ${keys.length} values in the order of the keys, got ${values.length}`)
    return (_, index) => values[index] as V | Error
  }
  if (!isMap(many)) throw new TypeError(`loadMany: expected a Map by key, or an array in the order of the keys, got ${show(many)}`)
  const values = many
  const wanted = new Set<unknown>(keys)
  for (const key of values.keys()) {
    if (!wanted.has(key)) throw new TypeError(`loadMany: expected a Map with the keys that were asked for, which are strings, got the ${typeof key} ${show(key)}`)
  }
  return key => values.get(key) as V | Error
}

// Lets the event loop breathe between two large values: each is encoded in one go, and loads that end together would be one
// behind the other, before anybody else is heard.

/** Milliseconds of such work in one round of the event loop; a value that has begun is finished. */
export const BREATH = 10
/** Milliseconds. */
const WORTH_COUNTING = 1

export class Breather {
  readonly #clock: Clock
  readonly #nextRound: (task: () => void) => void
  readonly #waiting: Array<() => void> = []
  /** Milliseconds in this round. */
  #used = 0
  #isCounting = false

  constructor (clock: Clock, nextRound: (task: () => void) => void = inNextRound) {
    this.#clock = clock
    this.#nextRound = nextRound
  }

  /** Whether this round has had enough of it: then {@link breath} is to be waited for. */
  get isDue (): boolean {
    return this.#used >= BREATH || this.#waiting.length > 0
  }

  /** Resolves in a round that has room for it, first come, first served. {@link work} has to follow: it lets the next one in. */
  breath (): Promise<void> {
    return new Promise(resolve => {
      this.#waiting.push(resolve)
      this.#count()
    })
  }

  /** Does the work, and counts how long it takes. */
  work<T> (task: () => T): T {
    const begin = this.#clock.now()
    try {
      return task()
    } finally {
      this.#used += this.#clock.now() - begin
      // what is less costs nobody anything, and a task for each round would
      if (this.#used >= WORTH_COUNTING) this.#count()
      // one a round would be too few of small ones: they would wait for as long as others keep coming
      if (this.#used < BREATH) this.#waiting.shift()?.()
    }
  }

  #count (): void {
    if (this.#isCounting) return
    this.#isCounting = true
    this.#nextRound(() => {
      this.#isCounting = false
      this.#used = 0
      // one: what it takes is not known before it is done
      this.#waiting.shift()?.()
      if (this.#waiting.length > 0) this.#count()
    })
  }
}
