// Runs the application's loader, which may do anything: throw, throw a non-Error, hang, resolve after abort.
// Whatever it does, the outcome is an encoded value or one typed error.

import { TimeoutError } from '@libp2p/interface'
import { AsyncResource } from 'node:async_hooks'
import { isMap, isNativeError } from 'node:util/types'
import { nextRound as inNextRound, untilNextRound, within } from '../util/clock.js'
import { FEW_KEYS, MAX_BATCH_KEYS, MAX_TAGS, TAKE_OVER_TIMEOUT, TTL_JITTER, UNSET_TTL } from '../util/constants.js'
import { LoadError, messageOf, show } from '../api/errors.js'
import { Cancellation } from '../util/abort-signal.js'
import { outsideButTraced } from '../util/outside.js'
import { LOAD, traced } from '../observability/tracing.js'
import { CircleWatch, beginLoad, endLoad, runIn } from './circles.js'
import { warnOfForgottenReturn } from './forgotten-return.js'
import { LoadQueue, Waiting } from './load-queue.js'
import { Context, ContextOfMany, LoadRun } from './load-run.js'
import { LoadTimes } from '../observability/usage/load-times.js'
import { warnOnce } from './warn-once.js'
import type { Content } from '../store/group-memory.js'
import type { Clock } from '../util/clock.js'
import type { Abortable } from '../util/abort-signal.js'
import type { LoadContext, Many } from '../api/types/group.js'
import type { LoadOutcome, Observer, LoadTrace } from '../observability/tracing.js'
import type { Encoder } from './encoder.js'
import type { Work } from './load-queue.js'
import type { Said } from './load-run.js'
import type { GroupSettings } from './settings.js'

/** The encoded result of a load. */
export interface Loaded extends Content {
  /** The loader set a ttl of 0 ms: the value must not be kept, not even as a fallback for a failed load. */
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
  /**
   * How many rounds of the event loop it takes until each member with waiting requests has had a turn; undefined =
   * there are no other members.
   */
  waiting: () => number | undefined
  /** Whether this member has a value for the key, however old. */
  isKnown: (key: string) => boolean
  /** Returns the old value of a key, if there is one. */
  previous: (key: string) => LoadContext<V>['previous']
  /** How often this member was asked for values. */
  gets: () => number
  observer?: Observer | undefined
}

/**
 * The call of `loadMany` begins after this many rounds of the event loop without a new key. In an idle process they
 * take microseconds.
 */
const QUIET_ROUNDS = 2
/**
 * Gathering ends after MOST_GATHERING ms: in a busy process a round takes as long, and nearly each one brings some key.
 * Only while the rest of a list may be unread does it go on, for MOST_ROUNDS rounds or LONGEST_GATHERING ms.
 */
const MOST_GATHERING = 5
const MOST_ROUNDS = 50
const LONGEST_GATHERING = 150
/**
 * Milliseconds that gathered keys wait for keys of the same moment that are first sought at a former owner. A healthy
 * member answers in a few ms, on a busy machine in some hundred.
 */
const MOST_EXPECTING = TAKE_OVER_TIMEOUT

/** Keys that are wanted at about the same time, and go into one call of the loader. */
interface Gathering<V> {
  readonly wanted: Map<string, Waiting<Loaded>>
  /** Aborts when none of the keys is wanted any more. */
  readonly callers: Cancellation
  /** The group's `loadMany` when the first key came. It is called if the group has none by then. */
  readonly loadMany: LoadMany<V>
}

type LoadMany<V> = NonNullable<GroupSettings<V>['loadMany']>
/** The application's function for the value of one key. */
export type Make<V> = (context: LoadContext<V>) => V | Promise<V>
type Previous<V> = () => LoadContext<V>['previous']
type LoaderSource = GroupSettings<unknown>['source']

/** After `loadMany` throws, single keys probe whether the source is down. So many probes may fail in a row. */
const MAX_PROBES = 5
/** Once those are used up, a source that stays down gets one probe for this many keys. */
const KEYS_PER_PROBE = 50

export class LocalLoader<V> {
  readonly counts: LoadCounts = { loads: 0, loadErrors: 0 }
  readonly times: LoadTimes
  readonly #init: LocalLoaderInit<V>
  readonly #queue: LoadQueue<Loaded>
  /** Queues the calls of `loadMany`. */
  readonly #calls: LoadQueue<boolean>
  readonly #breather: Breather
  readonly #watch = new CircleWatch()
  /** The gathering that still accepts keys, because its call has not begun. */
  #gathering: Gathering<V> | undefined
  #gatherings = 0
  #probesLeft = MAX_PROBES
  /** A key of the latest call that returned. Unlike the key of a probe, it is known not to be a bad key. */
  #goodKey: string | undefined
  /** The running requests to former owners. */
  readonly #expected = new Set<Promise<unknown>>()

  constructor (init: LocalLoaderInit<V>) {
    this.#init = init
    this.times = new LoadTimes(init.gets)
    this.#queue = new LoadQueue(init.settings.maxConcurrentLoads, init.clock)
    this.#calls = new LoadQueue(init.settings.maxConcurrentLoads, init.clock)
    this.#breather = new Breather(init.clock)
  }

  /** Call this after the settings have changed. */
  reconfigure (): void {
    for (const queue of [this.#queue, this.#calls]) queue.setLimit(this.#init.settings.maxConcurrentLoads)
  }

  /** The group has a loader. */
  get isThere (): boolean {
    return this.#init.settings.load !== undefined || this.#init.settings.loadMany !== undefined
  }

  /**
   * Passes on the result of `work`, a request to a former owner. Gatherings wait for it, because its key is loaded next
   * if it brings no value.
   */
  expect<T> (work: Promise<T>): Promise<T> {
    this.#expected.add(work)
    return work.finally(() => this.#expected.delete(work))
  }

  /**
   * @param previous - see {@link run}
   * @returns undefined, without a promise, in a group without a loader
   * @throws LoadError | CodecError | ValueTooLargeError | OverloadedError
   */
  load (key: string, caller: Abortable, previous?: Previous<V>): Promise<Loaded> | undefined {
    const { load, loadMany, source } = this.#init.settings
    if (loadMany !== undefined) return this.#gather(key, caller, loadMany)
    if (load === undefined) return undefined
    const work = this.#work(key, context => load(key, context), {}, previous, source)
    return this.#queue.run(key, caller, outsideButTraced(work))
  }

  /**
   * Queues a caller's closure for the value of a key, and runs it in the current async context.
   *
   * @param said - the ttl and tags that apply unless `make` sets others
   * @param previous - called when the turn of `make` comes
   * @throws as {@link load}
   */
  run (key: string, caller: Abortable, make: Make<V>, said: Said, previous: Previous<V>): Promise<Loaded> {
    return this.#queue.run(key, caller, AsyncResource.bind(this.#work(key, make, said, previous)))
  }

  /** @param source - the function as the application wrote it, if `make` wraps it */
  #work (key: string, make: Make<V>, said: Said, previous?: Previous<V>, source?: LoaderSource): Work<Loaded> {
    const { group, previous: own } = this.#init
    const work: Work<Loaded> = callers => this.#run(key, callers, make, { ...said }, previous?.() ?? own(key), source)
    return this.#traced(work, { group, key })
  }

  #traced<T> (work: Work<T>, load: Omit<LoadTrace, 'isOwner'>): Work<T> {
    return LOAD.start.hasSubscribers
      ? callers => traced(LOAD, () => work(callers), { ...load, isOwner: this.#init.isOwner(load.key) })
      : work
  }

  async #run (
    key: string,
    callers: Abortable,
    make: Make<V>,
    said: Said,
    previous: LoadContext<V>['previous'],
    source: LoaderSource
  ): Promise<Loaded> {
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

  /** Adds the key to the next call of `loadMany`. The call does not wait unless further keys keep coming. */
  #gather (key: string, caller: Abortable, loadMany: LoadMany<V>): Promise<Loaded> {
    let gathering = this.#gathering
    if (
      gathering === undefined ||
      (gathering.wanted.size >= this.#init.settings.maxBatch && !gathering.wanted.has(key))
    ) { gathering = this.#startGathering(key, loadMany) }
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

  #startGathering (key: string, loadMany: LoadMany<V>): Gathering<V> {
    const gathering: Gathering<V> = { wanted: new Map(), callers: new Cancellation(), loadMany }
    this.#gathering = gathering
    const call = outsideButTraced((callers: Abortable) => {
      const { group, clock, settings } = this.#init
      const keys = [...gathering.wanted.keys()]
      const deadline = clock.now() + settings.loadTimeout
      this.#close(gathering)
      this.#probesLeft = Math.min(MAX_PROBES, this.#probesLeft + keys.length / KEYS_PER_PROBE)
      return this.#traced(() => this.#loadOrSplit(gathering, keys, deadline), { group, key, keys })(callers)
    })
    this.#gathered(gathering)
      .then(() =>
        gathering.wanted.size === 0 ? undefined : this.#calls.run(`${++this.#gatherings}`, gathering.callers, call)
      )
      .catch((err: unknown) => {
        this.#close(gathering)
        for (const waiting of gathering.wanted.values()) waiting.fail(err)
      })
    return gathering
  }

  /** Resolves when no more keys come. */
  async #gathered ({ wanted }: Gathering<V>): Promise<void> {
    const [begin, gets] = [this.#init.clock.now(), this.#init.gets()]
    await untilNextRound(this.#init.clock)
    await this.#quiet(() => wanted.size + this.#expected.size, begin, gets)
    if (this.#expected.size === 0) return
    await within(this.#init.clock, MOST_EXPECTING, Promise.allSettled(this.#expected), () => {})
    await this.#quiet(() => wanted.size)
  }

  /**
   * Resolves when a count has stopped growing. Requests of other members are read a turn at a time, so not every round
   * brings keys.
   */
  async #quiet (count: () => number, begin = this.#init.clock.now(), getsBefore = this.#init.gets()): Promise<void> {
    const { clock, waiting, gets } = this.#init
    // a long batch begins MAX_BATCH_KEYS keys in each round, of which few may be missing
    const mayBeCut = (): boolean => waiting() !== 0 || count() >= FEW_KEYS || gets() - getsBefore >= MAX_BATCH_KEYS
    const isLate = (rounds: number): boolean =>
      clock.now() >= begin + (rounds < MOST_ROUNDS && mayBeCut() ? LONGEST_GATHERING : MOST_GATHERING)
    for (let quiet = 0, rounds = 0; quiet < this.#patience && !isLate(rounds); rounds++) {
      const before = count()
      await untilNextRound(this.#init.clock)
      quiet = count() === before ? quiet + 1 : 0
    }
  }

  /** After this many rounds without a new key, no more are expected. 0 if this is the only member. */
  get #patience (): number {
    const waiting = this.#init.waiting()
    return waiting === undefined ? 0 : QUIET_ROUNDS + waiting
  }

  #close (gathering: Gathering<V>): void {
    if (this.#gathering === gathering) this.#gathering = undefined
  }

  /**
   * Calls `loadMany`. If it throws, and a single key then loads, the source is up and some key is to blame. Then both
   * halves of the other keys are loaded in the same way, so that only the keys fail that also fail alone.
   *
   * @param deadline - no retry begins after this time
   * @returns whether the first call returned
   */
  async #loadOrSplit (gathering: Gathering<V>, keys: string[], deadline: number): Promise<boolean> {
    const { group, clock, random } = this.#init
    const rest = keys.filter(key => gathering.wanted.has(key))
    if (rest.length === 0) return false
    const failure = await this.#callMany(gathering, rest)
    if (failure === undefined) return true
    const mayRetry = (): boolean => keys.length > 1 && rest.length > 0 && failure.isThrown && clock.now() < deadline
    const retry = (from: number, count: number): Promise<boolean> =>
      this.#loadOrSplit(gathering, rest.splice(from, count), deadline)
    let isUp = false
    while (!isUp && mayRetry() && (this.#probesLeft > 0 || await this.#loadsGoodKey(gathering))) {
      isUp = await retry(Math.floor(random() * rest.length), 1)
      if (!isUp) this.#probesLeft--
    }
    for (const count of [Math.ceil(rest.length / 2), Infinity]) if (isUp && mayRetry()) await retry(0, count)
    for (const key of rest) gathering.wanted.get(key)?.fail(new LoadError({ group, key, cause: failure.cause }))
    return false
  }

  /** Tells a run of bad keys from a source that is down. A key that fails here is not used again. */
  async #loadsGoodKey (gathering: Gathering<V>): Promise<boolean> {
    const key = this.#goodKey
    if (key === undefined || gathering.wanted.size === 0) return false
    const failure = await this.#callMany(gathering, [key])
    if (failure?.isThrown === true && this.#goodKey === key) this.#goodKey = undefined
    return failure === undefined
  }

  /** Calls `loadMany` once, and settles the keys. @returns why the call failed as a whole, if it did */
  async #callMany (
    gathering: Gathering<V>,
    keys: string[]
  ): Promise<{ cause: unknown; isThrown: boolean } | undefined> {
    const {
      group,
      settings: { loadMany = gathering.loadMany }
    } = this.#init
    const run = new LoadRun()
    const said = new Map<string, Said>(keys.map(key => [key, {}]))
    const saidOf = (key: unknown): Said | undefined => {
      const found = said.get(keyOf(key))
      if (found === undefined) {
        warnOnce('GROUPCACHE_UNASKED_KEY', group, `returned the key ${show(key)}, which was not asked for`)
      }
      return found
    }
    const context = new ContextOfMany(run, saidOf)
    const ended = this.#begin(keys, run)
    let values: ReadonlyArray<V | Error>
    let hasReturned = false
    try {
      const many = await this.#settle(keys, run, () => loadMany([...keys], context), gathering.callers)
      hasReturned = true
      values = valuesOf(many, keys, saidOf)
    } catch (cause) {
      ended(cause ?? new Error(String(cause)))
      return { cause, isThrown: !hasReturned && run.abortedWith === undefined }
    }
    this.#probesLeft = MAX_PROBES
    this.#goodKey = keys[0]
    let failure: unknown
    let brought = 0
    for (const [i, key] of keys.entries()) {
      const waiting = gathering.wanted.get(key)
      if (waiting === undefined) continue
      try {
        const value = values[i] as V | Error
        if (isError(value)) throw new LoadError({ group, key, cause: value })
        if (this.#breather.isDue) await this.#breather.breath()
        waiting.begin(this.#encode(key, value, said.get(key) ?? {}, run, keys.length))
        brought++
      } catch (err) {
        failure = err
        waiting.fail(err)
      }
    }
    ended(failure, brought)
    return undefined
  }

  // ---- both ----

  async #settle<T> (keys: readonly string[], run: LoadRun, work: () => T | Promise<T>, callers: Abortable): Promise<T> {
    const { cluster, group, clock, settings: { loadTimeout } } = this.#init
    const load = this.#watch.isOn ? beginLoad(keys.map(key => ({ cluster, group, key }))) : undefined
    try {
      return await run.settle(() => runIn(load, work), callers, clock, loadTimeout)
    } finally {
      if (load !== undefined) endLoad(load)
      this.#watch.ended(load, run.abortedWith instanceof TimeoutError)
    }
  }

  /**
   * Counts a run.
   * @returns a function to call when the run ends, with its failure, if any, and the number of values that it brought
   * nevertheless
   */
  #begin (keys: readonly string[], run: LoadRun): (failure?: unknown, brought?: number) => void {
    const { clock, observer, isOwner, isKnown } = this.#init
    const key = keys[0] as string
    this.counts.loads++
    const begin = run.begin = clock.now()
    this.times.begun(keys, begin)
    return (failure, brought = 0) => {
      const now = clock.now()
      const outcome = failure === undefined ? 'ok' : outcomeOf(run)
      if (failure !== undefined) this.counts.loadErrors++
      if (outcome === 'error' || outcome === 'timeout') {
        this.times.failed(messageOf((failure as Error).cause ?? failure), now)
      }
      this.times.add(key, now - begin, now, brought > 0 ? 'ok' : outcome, !keys.some(isKnown))
      observer?.loadEnded(isOwner(key), outcome, now - begin)
    }
  }

  /**
   * Call this only when the {@link Breather} has room.
   * @param keys - how many keys the run has loaded: they share its time
   */
  #encode (key: string, value: V, { ttl, tags = NO_TAGS }: Said, run: LoadRun, keys = 1): Loaded {
    const { group, encoder, settings, random, clock } = this.#init
    const bytes = this.#breather.work(() => {
      // nobody wants the value any more
      if (run.abortedWith !== undefined) throw new LoadError({ group, key, cause: run.abortedWith })
      return encoder.encode(key, value)
    })
    if (tags.length > MAX_TAGS) {
      const problem = `gave ${show(key)} ${tags.length} tags, so it is not cached: the limit is ${MAX_TAGS}`
      warnOnce('GROUPCACHE_TOO_MANY_TAGS', group, problem)
      return { bytes, ttl: 0, tags: NO_TAGS, isForNow: true }
    }
    return {
      bytes,
      ttl: jittered(ttl ?? settings.ttl, random),
      tags,
      isForNow: ttl === 0,
      took: (clock.now() - run.begin) / keys
    }
  }

  #asLoadError (key: string): (cause: unknown) => never {
    return cause => { throw new LoadError({ group: this.#init.group, key, cause }) }
  }
}

const NO_TAGS: readonly string[] = []

/** Shortens a ttl a little, at random, so that keys that were loaded together are not reloaded together for ever. */
export function jittered (ttl: number, random: () => number): number {
  return ttl >= UNSET_TTL ? ttl : ttl * (1 - TTL_JITTER * random())
}

function outcomeOf ({ abortedWith }: LoadRun): LoadOutcome {
  if (abortedWith === undefined) return 'error'
  return abortedWith instanceof TimeoutError ? 'timeout' : 'left'
}

/** Also recognises an Error from another realm, as test runners have them. */
function isError (value: unknown): value is Error {
  return value instanceof Error || isNativeError(value)
}

/** Converts a key as `loadMany` names it. Numeric ids of rows stand for their decimal form. */
function keyOf (key: unknown): string {
  if (typeof key === 'string' || typeof key === 'number' || typeof key === 'bigint') return String(key)
  throw new TypeError(`loadMany: expected keys that are strings or numbers, got ${show(key)}`)
}

/** Lists the result of `loadMany` in the order of the keys. @throws TypeError when it has another form */
function valuesOf<V> (many: Many<V>, keys: string[], check: (key: unknown) => unknown): ReadonlyArray<V | Error> {
  if (Array.isArray(many)) {
    if (many.length === keys.length) return many as ReadonlyArray<V | Error>
    throw new TypeError(`loadMany: expected ${keys.length} values in the order of the keys, got ${many.length}`)
  }
  if (!isMap(many)) {
    throw new TypeError(`loadMany: expected a Map by key, or an array in the order of the keys, got ${show(many)}`)
  }
  const values = new Map<string, unknown>()
  for (const [key, value] of many) if (check(key) !== undefined) values.set(String(key), value)
  return keys.map(key => values.get(key) as V | Error)
}

// Lets the event loop run between two large values. Each value is encoded synchronously, so loads that end together
// would be encoded back to back, before any other event is handled.

/** Milliseconds of encoding allowed in one round of the event loop; a value that has begun is finished. */
export const BREATH = 10
/** Milliseconds of work from which a reset is scheduled for the next round. */
const WORTH_COUNTING = 1

export class Breather {
  readonly #clock: Clock
  readonly #nextRound: (task: () => void) => void
  readonly #waiting: Array<() => void> = []
  /** Milliseconds of work done in this round. */
  #used = 0
  #isCounting = false

  constructor (clock: Clock, nextRound: (task: () => void) => void = inNextRound) {
    this.#clock = clock
    this.#nextRound = nextRound
  }

  /** Whether this round has no room for more work. Then the caller must wait for {@link breath}. */
  get isDue (): boolean {
    return this.#used >= BREATH || this.#waiting.length > 0
  }

  /**
   * Resolves in a round that has room, first come, first served. The caller must then call {@link work}, which lets the
   * next waiter in.
   */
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
      // less work than this delays nobody, whereas a task in each round would
      if (this.#used >= WORTH_COUNTING) this.#count()
      // one small value per round would be too few: values would wait for as long as others keep coming
      if (this.#used < BREATH) this.#waiting.shift()?.()
    }
  }

  #count (): void {
    if (this.#isCounting) return
    this.#isCounting = true
    this.#nextRound(() => {
      this.#isCounting = false
      this.#used = 0
      // let only one waiter in: the time that its work takes is not known beforehand
      this.#waiting.shift()?.()
      if (this.#waiting.length > 0) this.#count()
    })
  }
}
