// One run of a loader: its timeout, its signal, its values, and what is measured of it.

import { TimeoutError } from '@libp2p/interface'
import { COST } from '../../model/call-budget.ts'
import { deadlineDependency, withoutDependencies } from '../../model/dependencies.ts'
import { LoadError, rootCauseOf, show } from '../../model/errors.ts'
import { plainKey } from '../../model/variants.ts'
import { packIfLong } from '../../model/packed-tags.ts'
import { prefixTagsLike } from '../../model/tag-prefixes.ts'
import { DEFAULT_TTL, UNSET_TTL } from '../../model/ttl.ts'
import { outside } from '../../runtime/async/outside.ts'
import { ANY_SOURCE, BRIEF_TAG } from '../../model/reserved-tags.ts'
import { Dependencies, recording } from '../tags/dependencies.ts'
import { BRIEF_TTL, jittered } from '../tags/lifetime.ts'
import { tagsOfLoaded } from '../tags/limit.ts'
import { warnOfCaughtError, warnOfLoader, warnOfShortenedTtl } from './loader-warnings.ts'
import type { LoadContext } from '../../model/types/group.ts'
import type { Abortable } from '../../runtime/async/cancellation.ts'
import type { WatchedLoad } from './cycle-detector.ts'
import type { Flight, FlightResult } from '../flights.ts'
import type { GroupState } from '../group-state.ts'

/** The ttl and tags that a loader last set for a value. Calls after the loader has settled come too late. */
export interface ValueOptions { ttl?: number | undefined, tags?: readonly string[] | undefined }

/** What the loader has said about one key. */
export interface LoadedRow extends ValueOptions { value?: unknown, isError?: boolean }

const NO_TAGS: readonly string[] = []

export class LoadRun<V> {
  abortedWith: Error | undefined = undefined
  /** See {@link BatchContext.onMismatch}. */
  hasMismatch = false
  readonly group: GroupState<V>
  /** As the loader knows them: the variants in one run all have the same suffix. */
  readonly keys: readonly string[]
  private readonly version: string | undefined
  private readonly rows = new Map<string, LoadedRow>()
  private readonly callers: Abortable
  private readonly onSignal: () => void
  private readonly begunAt: number
  /** The keys of a run share their jitter. Otherwise a list that took one query would be reloaded key by key. */
  private readonly jitter: number
  /** Milliseconds that the loader took for each of its keys. */
  private took = 0
  /** This member has no earlier value of the first key, which stands for all keys. */
  readonly isNew: boolean
  /** Finds what the loader gets as `previous`. */
  findExpired: (() => LoadContext<V>['previous']) | undefined = undefined
  /** Made only when the loader asks for its signal: a controller costs more than all the rest of a load. */
  private controller: AbortController | undefined = undefined
  /** What the loader has read from the cache, if the group inherits tags. All keys of the run inherit all of it. */
  private dependencies: Dependencies | undefined = undefined

  /**
   * The caller must {@link call} the loader, and then {@link end} the run.
   * @param onSignal - called when the loader first reads its signal
   */
  constructor (group: GroupState<V>, keys: readonly string[], callers: Abortable, onSignal: () => void) {
    this.group = group
    this.keys = keys.map(plainKey)
    this.version = group.policy?.versionOfResults
    this.callers = callers
    this.onSignal = onSignal
    for (const key of this.keys) {
      this.rows.set(key, { value: undefined, isError: false, ttl: undefined, tags: undefined })
    }
    this.begunAt = group.clock.now()
    this.jitter = group.host.random()
    this.isNew = group.memory.roleOf(keys[0] as string) === undefined
    group.counts.loads++
    group.budget.bytes += COST.run
    group.times.begun(keys, this.begunAt)
  }

  get signal (): AbortSignal {
    if (this.controller === undefined) {
      this.controller = new AbortController()
      if (this.abortedWith !== undefined) this.controller.abort(this.abortedWith)
      else this.onSignal()
    }
    return this.controller.signal
  }

  get previous (): LoadContext<V>['previous'] {
    this.group.notePreviousRead()
    return this.findExpired?.()
  }

  /**
   * Makes the loader's context. A loader may destructure the context, so none of its functions may need `this`.
   * @param hasPrevious - false for `loadMany`
   */
  context<T extends object> (functions: T, hasPrevious = false): T & { readonly signal: AbortSignal } {
    return Object.assign(new RunContext(this, hasPrevious), functions)
  }

  /** @param key - as the loader names it: numeric ids stand for their decimal form */
  rowOf (key: unknown): LoadedRow {
    if (typeof key !== 'string' && typeof key !== 'number' && typeof key !== 'bigint') {
      throw new TypeError(`loadMany: expected keys that are strings or numbers, got ${show(key)}`)
    }
    const row = this.rows.get(String(key))
    if (row !== undefined) return row
    warnOfLoader('GROUPCACHE_UNASKED_KEY', this.group.name, 'returned a key that was not asked for')
    return {}
  }

  /**
   * Runs the loader until it settles or times out. If all callers leave, its signal aborts and its result is ignored,
   * but it keeps its slot until then: few databases can cancel a query.
   * @param onOverdue - called instead of timing out, if anybody still wants the result
   * @throws what the loader throws, which may be anything
   */
  call (watched: WatchedLoad | undefined, loader: (run: this) => unknown, onOverdue?: () => void): Promise<unknown> {
    const { abortedRuns, clock, cycles, reads, settings: { loadTimeout, inheritTags } } = this.group
    const dependencies = this.dependencies =
      inheritTags === false ? undefined : new Dependencies(reads, inheritTags === true)
    const { promise, resolve, reject } = Promise.withResolvers()
    const state = { isOver: false, hasBegun: false }
    const end = (hasFailed: boolean, outcome: unknown): void => {
      if (state.isOver) return
      state.isOver = true
      clock.clearTimeout(timer)
      if (this.abortedWith !== undefined) abortedRuns.delete(fail)
      dependencies?.end(hasFailed)
      cycles.end(watched, this.abortedWith instanceof TimeoutError)
      const ms = clock.now() - this.begunAt
      this.took = ms / this.keys.length
      if (hasFailed) reject(outcome)
      else {
        this.group.times.took(ms)
        resolve(outcome)
      }
    }
    const fail = (err: unknown): void => { end(true, err) }
    const timer = clock.setTimeout(() => {
      if (onOverdue !== undefined && this.abortedWith === undefined) {
        cycles.end(undefined, true)
        onOverdue()
      } else {
        this.abort(this.abortedWith ?? new TimeoutError(`the loader did not settle within ${loadTimeout} ms`))
        fail(this.abortedWith)
      }
    }, loadTimeout)
    this.callers.whenAborted(reason => {
      this.abort(reason)
      if (!state.hasBegun) fail(reason)
      else if (!state.isOver) abortedRuns.add(fail)
    })
    if (state.isOver) return promise
    state.hasBegun = true
    try {
      // Promise.resolve() guards against a foreign thenable, which may call back more than once
      recording(dependencies, () => Promise.resolve(cycles.runIn(watched, loader, this)))
        .then(result => { end(this.abortedWith !== undefined, this.abortedWith ?? result) }, fail)
    } catch (err) {
      fail(err)
    }
    return promise
  }

  private abort (reason: Error): void {
    this.abortedWith = reason
    // the signal's listeners are the loader's code, so they run outside any caller's async context
    if (this.controller !== undefined) outside(() => this.controller?.abort(reason))
  }

  /**
   * @param hasCaller - see {@link LoadTask.hasCaller}
   * @throws CodecError | ValueTooLargeError; LoadError if the loader has returned an error for the key
   */
  encode (key: string, flight: Flight<string>, hasCaller: boolean): FlightResult {
    const { encoder, settings } = this.group
    const row = this.rows.get(plainKey(key)) as LoadedRow
    if (row.isError === true) throw new LoadError({ ...this.group.subject(key), cause: row.value })
    const { bytes, decoded, isShared } = encoder.encodeResult(key, row.value as V, hasCaller)
    const { ttl: limited, deadline, cutBy } = this.lifetimeOf(row.ttl ?? settings.ttl)
    const loaded = { key, tags: row.tags ?? NO_TAGS, version: this.version, deadline }
    const tags = tagsOfLoaded(this.group, loaded, this.dependencies, this.keys.length)
    // an inner value that expires during its load has a ttl of 0 for that reason alone, and this result is stale too
    if (cutBy !== undefined && flight.mayKeep(tags)) warnOfShortenedTtl(this.group.name, cutBy)
    const isUncacheable = row.ttl === 0 || tags[0] === ANY_SOURCE
    let ttl = isUncacheable ? 0 : limited
    if (tags[0] === BRIEF_TAG && ttl > BRIEF_TTL) {
      ttl = jittered(BRIEF_TTL, this.jitter)
      const failedGroup = this.dependencies?.failedGroup
      if (failedGroup !== undefined) warnOfCaughtError(this.group.name, failedGroup)
    }
    if (!isShared) return { bytes, ttl: 0, tags, isUncacheable: true, unshared: { value: row.value, ttl } }
    return { bytes, ttl, tags: packIfLong(tags), took: this.took, isUncacheable, id: 0, decoded }
  }

  /** The tags that the loader has given to the value of a key, if any. */
  tagsOf (key: string): readonly string[] | undefined {
    const tags = this.rows.get(plainKey(key))?.tags
    return tags?.length === 0 ? undefined : tags
  }

  /**
   * The tags and dependencies that a key's value would have had, as far as they are known although it has failed.
   * @param usual - those of another value. A loader that throws before it sets any would have set similar ones
   */
  tagsOfFailed (key: string, usual: readonly string[]): readonly string[] {
    const deadline = this.dependencies?.lifetime?.ofFailure(this.group.clock.now())
    const tags = this.tagsOf(key) ?? (this.abortedWith === undefined ? prefixTagsLike(usual) : NO_TAGS)
    const loaded = { key, tags, version: this.version, deadline }
    return tagsOfLoaded(this.group, loaded, this.dependencies, this.keys.length)
  }

  /**
   * The ttl of a result with its jitter, within what the run has read, and the dependency on its deadline.
   * For `cutBy`, see {@link Lifetime.cutBy}.
   */
  private lifetimeOf (own: number): { ttl: number, deadline?: string | undefined, cutBy?: string | undefined } {
    const lifetime = this.dependencies?.lifetime
    if (lifetime === undefined) return { ttl: jittered(own, this.jitter) }
    const { clock, ring, policy } = this.group
    const now = clock.now()
    // the owner settles a ttl that is unset, unless it is shortened here
    let known = own === UNSET_TTL ? this.group.settledTtl : own
    if (known === UNSET_TTL) known = ring.termsElsewhere()?.ttl ?? DEFAULT_TTL
    const shortened = lifetime.shorten(known, this.jitter, now)
    const cutBy = lifetime.cutBy(known)
    const deadline = lifetime.deadlineAfter(shortened ?? jittered(known, this.jitter), now)
    if (shortened === undefined) return { ttl: jittered(own, this.jitter), deadline, cutBy }
    // a value that ends with its sources is marked, because a loader must not return it again as `previous`
    return {
      ttl: shortened,
      deadline: deadline ?? (policy?.isRunByCallers === true ? undefined : deadlineDependency(Infinity)),
      cutBy
    }
  }

  /** Call this when the loader reads the value that it renews, which it may return again. */
  reuse (row: LoadedRow, tags: readonly string[]): void {
    row.tags ??= withoutDependencies(tags)
    this.dependencies?.inherit(tags)
  }

  /** @param hasValues - the run has brought some values in spite of its failure */
  end (failure: { cause: unknown } | undefined, hasValues = false): void {
    const group = this.group
    const { times } = group
    const key = this.keys[0] as string
    const now = group.clock.now()
    const { abortedWith } = this
    group.budget.bytes -= COST.run
    const failed = abortedWith === undefined ? 'error' : abortedWith instanceof TimeoutError ? 'timeout' : 'left'
    const outcome = failure === undefined ? 'ok' : failed
    if (failure !== undefined) {
      group.counts.loadErrors++
      if (outcome !== 'left') times.failed(rootCauseOf(failure.cause), now)
    }
    times.add(key, now - this.begunAt, now, hasValues ? 'ok' : outcome, this.isNew)
    group.host.observer?.loadEnded(group.isOwner(key), outcome, now - this.begunAt)
  }
}

/**
 * `signal` and `previous` are own properties of each context, so that copies of the context have them too. All contexts
 * share the getters: with getters per context V8 makes a hidden class for each, which is 250 bytes of old garbage for
 * each load.
 */
class RunContext {
  declare readonly signal: AbortSignal
  readonly #run: Pick<LoadRun<unknown>, 'signal' | 'previous'>

  constructor (run: Pick<LoadRun<unknown>, 'signal' | 'previous'>, hasPrevious: boolean) {
    this.#run = run
    Object.defineProperty(this, 'signal', RunContext.#SIGNAL)
    if (hasPrevious) Object.defineProperty(this, 'previous', RunContext.#PREVIOUS)
  }

  static readonly #SIGNAL: PropertyDescriptor = {
    enumerable: true,
    configurable: true,
    get (this: RunContext) { return this.#run.signal }
  }

  static readonly #PREVIOUS: PropertyDescriptor = {
    enumerable: true,
    configurable: true,
    get (this: RunContext) { return this.#run.previous }
  }
}
