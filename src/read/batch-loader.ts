// Calls `loadMany`: gathers the keys of one round of the event loop into one call, and splits a call that throws, so
// that one bad key does not fail the others.

import { isMap, isNativeError } from 'node:util/types'
import { LoadError, show } from '../api/errors.js'
import { Cancellation } from '../util/abort-signal.js'
import { inNextRound } from '../util/clock.js'
import { LoadQueue } from './load-queue.js'
import { BatchContext, LoadRun, tracedLoad } from './load-run.js'
import { warnOfLoader } from './loader-warnings.js'
import type { Many } from '../api/types/group.js'
import type { FlightResult } from './flights.js'
import type { GroupState } from './group-state.js'
import type { QueuedLoad } from './load-queue.js'
import type { LoadTask, ValueOptions } from './load-run.js'
import type { GroupSettings } from './settings.js'

/**
 * Requests of other members are read a turn at a time. While some wait for their turn and each round brings new keys, a
 * call is put off, for at most this many rounds.
 */
const MAX_ROUNDS = 16
/** After `loadMany` throws, single keys probe whether the source is down. So many probes may fail in a row. */
const MAX_PROBES = 5
/** Once those are used up, a source that stays down gets one probe for this many keys. */
const KEYS_PER_PROBE = 50

type LoadMany<V> = NonNullable<GroupSettings<V>['loadMany']>
type SettleTask<V> = (task: LoadTask<V>, result: FlightResult | undefined, err?: unknown) => void

/** Keys that go into one call. */
interface Gathering<V> extends QueuedLoad {
  /** The tasks that are still wanted and have no outcome yet, by key. */
  readonly tasks: Map<string, LoadTask<V>>
  /** Aborts when the last of them is not wanted any more. */
  readonly callers: Cancellation
  /** The group's `loadMany` when the first key came. It is called if the group has none by then. */
  readonly loadMany: LoadMany<V>
}

/** What `loadMany` has said about one key. */
interface LoadedRow extends ValueOptions { value: unknown }

export class BatchLoader<V> {
  readonly queue: LoadQueue
  readonly #group: GroupState<V>
  readonly #settle: SettleTask<V>
  /** The gathering that still accepts keys, because its call has not begun. */
  #open: Gathering<V> | undefined
  #probesLeft = MAX_PROBES
  /** A key of the latest call that returned. Unlike the key of a probe, it is known not to be a bad key. */
  #goodKey: string | undefined

  constructor (group: GroupState<V>, settle: SettleTask<V>) {
    this.queue = new LoadQueue(group.settings, group.clock)
    this.#group = group
    this.#settle = settle
  }

  /** Adds a task to the next call. */
  add (task: LoadTask<V>, loadMany: LoadMany<V>): void {
    const { flight } = task
    const { key } = flight
    const open = this.#open
    const gathering = open !== undefined && open.tasks.size < this.#group.settings.maxBatch && !open.tasks.has(key)
      ? open
      : this.#gather(task, loadMany)
    gathering.tasks.set(key, task)
    flight.isQueued = true
    flight.whenAborted(reason => {
      if (!gathering.tasks.delete(key) || gathering.tasks.size > 0) return
      this.#close(gathering)
      this.queue.delete(gathering)
      gathering.callers.abort(reason)
    })
  }

  /** @param first - the call runs in this task's trace context */
  #gather (first: LoadTask<V>, loadMany: LoadMany<V>): Gathering<V> {
    const { clock, peers } = this.#group
    const tasks = new Map<string, LoadTask<V>>()
    const gathering: Gathering<V> = {
      tasks,
      callers: new Cancellation(),
      loadMany,
      run: () => { first.enter(() => { this.#run(gathering) }) },
      refuse: err => {
        this.#close(gathering)
        for (const key of tasks.keys()) this.#deliver(gathering, key, undefined, err)
      }
    }
    let [rounds, size] = [0, 0]
    const enqueue = (): void => {
      if (peers.network.waiting > 0 && tasks.size > size && this.#open === gathering && ++rounds < MAX_ROUNDS) {
        size = tasks.size
        inNextRound(clock, enqueue)
      } else if (tasks.size > 0) this.queue.add(gathering)
    }
    inNextRound(clock, enqueue)
    this.#open = gathering
    return gathering
  }

  #close (gathering: Gathering<V>): void {
    if (this.#open === gathering) this.#open = undefined
  }

  #run (gathering: Gathering<V>): void {
    const group = this.#group
    const keys = [...gathering.tasks.keys()]
    const begunAt = group.clock.now()
    this.#close(gathering)
    for (const { flight } of gathering.tasks.values()) flight.isQueued = false
    this.#probesLeft = Math.min(MAX_PROBES, this.#probesLeft + keys.length / KEYS_PER_PROBE)
    const deadline = begunAt + group.settings.loadTimeout
    void tracedLoad(group, keys[0] as string, keys, () => this.#loadOrSplit(gathering, keys, deadline))
      .then(() => { this.queue.done(group.clock.now() - begunAt) })
  }

  /**
   * Calls `loadMany`. If it throws, and a single key then loads, the source is up and some key is to blame. Then both
   * halves of the other keys are loaded in the same way, so that only the keys fail that also fail alone.
   *
   * @param deadline - no retry begins after this time
   * @returns whether the first call returned. Never rejects
   */
  async #loadOrSplit (gathering: Gathering<V>, keys: string[], deadline: number): Promise<boolean> {
    const { name, clock, host } = this.#group
    const rest = keys.filter(key => gathering.tasks.has(key))
    if (rest.length === 0) return false
    const failure = await this.#call(gathering, rest)
    if (failure === undefined) return true
    const mayRetry = (): boolean => keys.length > 1 && rest.length > 0 && failure.isThrown && clock.now() < deadline
    const retry = (from: number, count: number): Promise<boolean> =>
      this.#loadOrSplit(gathering, rest.splice(from, count), deadline)
    let isUp = false
    while (!isUp && mayRetry() && (this.#probesLeft > 0 || await this.#loadsGoodKey(gathering))) {
      isUp = await retry(Math.floor(host.random() * rest.length), 1)
      if (!isUp) this.#probesLeft--
    }
    for (const count of [Math.ceil(rest.length / 2), Infinity]) if (isUp && mayRetry()) await retry(0, count)
    for (const key of rest) {
      this.#deliver(gathering, key, undefined, new LoadError({ group: name, key, cause: failure.cause }))
    }
    return false
  }

  /** Tells a run of bad keys from a source that is down. A key that fails here is not used again. */
  async #loadsGoodKey (gathering: Gathering<V>): Promise<boolean> {
    const key = this.#goodKey
    if (key === undefined || gathering.tasks.size === 0) return false
    const failure = await this.#call(gathering, [key])
    if (failure?.isThrown === true && this.#goodKey === key) this.#goodKey = undefined
    return failure === undefined
  }

  /** Calls `loadMany` once, and settles the keys. @returns why the call failed as a whole, if it did */
  async #call (gathering: Gathering<V>, keys: string[]): Promise<{ cause: unknown, isThrown: boolean } | undefined> {
    const { name, round, clock, settings: { loadMany = gathering.loadMany } } = this.#group
    const rows = new Map<string, LoadedRow>()
    for (const key of keys) rows.set(key, { value: undefined, ttl: undefined, tags: undefined })
    const rowOf = (key: unknown): LoadedRow | undefined => {
      const row = rows.get(typeof key === 'string' ? key : numericKey(key))
      if (row === undefined) {
        warnOfLoader('GROUPCACHE_UNASKED_KEY', name, `returned the key ${show(key)}, which was not asked for`)
      }
      return row
    }
    const run = new LoadRun(this.#group, keys, gathering.callers)
    let hasReturned = false
    try {
      const many = await run.call(() => loadMany([...keys], new BatchContext(run, rowOf)))
      hasReturned = true
      fill(many, keys, rowOf)
    } catch (cause) {
      run.end(cause ?? new Error(String(cause)))
      return { cause, isThrown: !hasReturned && run.abortedWith === undefined }
    }
    this.#probesLeft = MAX_PROBES
    this.#goodKey = keys[0]
    let failure: unknown
    let hasValues = false
    for (const [key, row] of rows) {
      for (let next; (next = round.giveWay(clock.now())) !== undefined;) await next
      if (!gathering.tasks.has(key)) continue
      let result
      try {
        const { value } = row
        // isNativeError() also recognises an Error from another realm, as test runners have them
        if (value instanceof Error || isNativeError(value)) throw new LoadError({ group: name, key, cause: value })
        result = run.encode(key, value as V, row)
        hasValues = true
      } catch (err) {
        failure = err
      }
      this.#deliver(gathering, key, result, failure)
    }
    run.end(failure, hasValues)
    return undefined
  }

  #deliver ({ tasks }: Gathering<V>, key: string, result: FlightResult | undefined, err: unknown): void {
    const task = tasks.get(key)
    tasks.delete(key)
    if (task !== undefined) this.#settle(task, result, err)
  }
}

/** Numeric ids of rows stand for their decimal form. */
function numericKey (key: unknown): string {
  if (typeof key === 'number' || typeof key === 'bigint') return String(key)
  throw new TypeError(`loadMany: expected keys that are strings or numbers, got ${show(key)}`)
}

/** Puts the values that `loadMany` returned into their rows. @throws TypeError when the result has another form */
function fill<V> (many: Many<V>, keys: string[], rowOf: (key: unknown) => LoadedRow | undefined): void {
  const isList = Array.isArray(many)
  if (isList && many.length !== keys.length) {
    throw new TypeError(`loadMany: expected ${keys.length} values in the order of the keys, got ${many.length}`)
  }
  if (!isList && !isMap(many)) {
    throw new TypeError(`loadMany: expected a Map by key, or an array in the order of the keys, got ${show(many)}`)
  }
  for (const [key, value] of (many as Map<unknown, unknown>).entries()) {
    const row = rowOf(isList ? keys[key as number] : key)
    if (row !== undefined) row.value = value
  }
}
