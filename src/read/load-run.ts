// One run of a loader: its timeout, its signal, the context that it gets, and what is measured of it.

import { TimeoutError } from '@libp2p/interface'
import { LoadError, messageOf, show } from '../api/errors.js'
import { lifetime, tagsOption } from '../api/validation.js'
import { LOAD, traced } from '../observability/tracing.js'
import { MAX_TAGS, TTL_JITTER, UNSET_TTL } from '../util/constants.js'
import { outside } from '../util/outside.js'
import { warnOfLoader } from './loader-warnings.js'
import type { LoadContext, ManyContext } from '../api/types/group.js'
import type { Abortable } from '../util/abort-signal.js'
import type { LoadReason } from './back-off.js'
import type { Flight, FlightResult, OnResult } from './flights.js'
import type { GroupState } from './group-state.js'

/** The loader's work for one key. */
export interface LoadTask<V> {
  /** When this aborts, nobody wants the value any more, and `done` may never be called. */
  readonly flight: Flight
  readonly reason: LoadReason
  /** Runs the loader in the async context that it is meant to see. */
  readonly enter: (work: () => void) => void
  readonly done: OnResult
  /** Called when the loader's turn comes. @default this member's own stale value */
  readonly previous?: () => LoadContext<V>['previous']
}

/** The ttl and tags that a loader last set for a value. Calls after the loader has settled come too late. */
export interface ValueOptions { ttl?: number | undefined, tags?: readonly string[] | undefined }

const NO_TAGS: readonly string[] = []

/** Shortens a ttl a little, at random, so that keys that were loaded together are not reloaded together forever. */
export function jittered (ttl: number, random: () => number): number {
  return ttl >= UNSET_TTL ? ttl : ttl * (1 - TTL_JITTER * random())
}

/** Runs `work`, and publishes it as a load if loads are traced. */
export function tracedLoad<V, R> (
  group: GroupState<V>,
  key: string,
  keys: readonly string[] | undefined,
  work: () => Promise<R>
): Promise<R> {
  if (!LOAD.start.hasSubscribers) return work()
  return traced(LOAD, work, { group: group.name, key, ...keys && { keys }, isOwner: group.isOwner(key) })
}

export class LoadRun<V> {
  abortedWith: Error | undefined
  readonly #group: GroupState<V>
  readonly #keys: readonly string[]
  readonly #callers: Abortable
  readonly #begunAt: number
  /** Milliseconds that the loader took for each of its keys. */
  #took = 0
  /** This member has no earlier value of the first key, which stands for all keys. */
  readonly #isNew: boolean
  /** Made only when the loader asks for its signal: a controller costs more than all the rest of a load. */
  #controller: AbortController | undefined

  /** The caller must {@link call} the loader, and then {@link end} the run. */
  constructor (group: GroupState<V>, keys: readonly string[], callers: Abortable) {
    this.#group = group
    this.#keys = keys
    this.#callers = callers
    this.#begunAt = group.clock.now()
    this.#isNew = group.memory.roleOf(keys[0] as string) === undefined
    group.counts.loads++
    group.times.begun(keys, this.#begunAt)
  }

  get signal (): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController()
      if (this.abortedWith !== undefined) this.#controller.abort(this.abortedWith)
    }
    return this.#controller.signal
  }

  /**
   * Runs the loader until it settles, it times out, or all callers have left. A later result is ignored.
   * @throws what the loader throws, which may be anything
   */
  call<T> (loader: () => T | Promise<T>): Promise<T> {
    const { clock, cycles, settings: { loadTimeout } } = this.#group
    const watched = cycles.begin(this.#keys)
    let isOver = false
    return new Promise<T>((resolve, reject) => {
      const ending = <A>(settle: (outcome: A) => void) => (outcome: A): void => {
        if (isOver) return
        isOver = true
        clock.clearTimeout(timer)
        cycles.end(watched, this.abortedWith instanceof TimeoutError)
        this.#took = (clock.now() - this.#begunAt) / this.#keys.length
        settle(outcome)
      }
      const fail = ending(reject)
      const stop = (reason: Error): void => {
        this.abortedWith = reason
        // the signal's listeners are the loader's code, so they run outside any caller's async context
        if (this.#controller !== undefined) outside(() => this.#controller?.abort(reason))
        fail(reason)
      }
      const timer = clock.setTimeout(() => {
        stop(new TimeoutError(`the loader did not settle within ${loadTimeout} ms`))
      }, loadTimeout)
      this.#callers.whenAborted(stop)
      try {
        // Promise.resolve() guards against a foreign thenable, which may call back more than once
        if (!isOver) Promise.resolve(cycles.runIn(watched, loader)).then(ending(resolve), fail)
      } catch (err) {
        fail(err)
      }
    })
  }

  /** @throws CodecError | ValueTooLargeError; LoadError if nobody wants the value any more */
  encode (key: string, value: V, { ttl, tags = NO_TAGS }: ValueOptions): FlightResult {
    const { name, encoder, settings, host } = this.#group
    if (this.abortedWith !== undefined) throw new LoadError({ group: name, key, cause: this.abortedWith })
    const bytes = encoder.encode(key, value)
    if (tags.length > MAX_TAGS) {
      const problem = `gave ${show(key)} ${tags.length} tags, so it is not cached: the limit is ${MAX_TAGS}`
      warnOfLoader('GROUPCACHE_TOO_MANY_TAGS', name, problem)
      ttl = 0
      tags = NO_TAGS
    }
    const isUncacheable = ttl === 0
    return { bytes, ttl: jittered(ttl ?? settings.ttl, host.random), tags, took: this.#took, isUncacheable, id: 0 }
  }

  /** @param hasValues - the run has brought some values in spite of its failure */
  end (failure?: unknown, hasValues = false): void {
    const group = this.#group
    const { times, memory } = group
    const key = this.#keys[0] as string
    const now = group.clock.now()
    const { abortedWith } = this
    const failed = abortedWith === undefined ? 'error' : abortedWith instanceof TimeoutError ? 'timeout' : 'left'
    const outcome = failure === undefined ? 'ok' : failed
    let isNew = this.#isNew
    if (outcome !== 'ok') {
      group.counts.loadErrors++
      if (outcome !== 'left') times.failed(messageOf((failure as Error).cause ?? failure), now)
      if (!hasValues) isNew = this.#keys.every(key => memory.roleOf(key) === undefined)
    }
    times.add(key, now - this.#begunAt, now, hasValues ? 'ok' : outcome, isNew)
    group.host.observer?.loadEnded(group.isOwner(key), outcome, now - this.#begunAt)
  }
}

// The contexts that loaders get. A loader may destructure its context, so no function in it needs `this`.

class WithSignal {
  declare readonly signal: AbortSignal
  readonly #run: Pick<LoadRun<unknown>, 'signal'>

  constructor (run: Pick<LoadRun<unknown>, 'signal'>) {
    this.#run = run
    Object.defineProperty(this, 'signal', WithSignal.#SIGNAL)
  }

  /**
   * `signal` is an own property of each context, so that copies of the context have it too. All contexts share one
   * getter: with a getter per context V8 makes a hidden class for each, which is 250 bytes of old garbage for each
   * load.
   */
  static readonly #SIGNAL: PropertyDescriptor = {
    enumerable: true,
    configurable: true,
    get (this: WithSignal) { return this.#run.signal }
  }
}

export class SingleContext<V> extends WithSignal implements LoadContext<V> {
  declare readonly previous?: LoadContext<V>['previous']
  readonly setTtl: LoadContext['setTtl']
  readonly setTags: LoadContext['setTags']

  constructor (run: LoadRun<V>, options: ValueOptions, previous?: LoadContext<V>['previous']) {
    super(run)
    if (previous !== undefined) this.previous = previous
    this.setTtl = ms => { options.ttl = lifetime('setTtl', ms) }
    this.setTags = tags => { options.tags = tagsOption('setTags', tags, Infinity) }
  }
}

export class BatchContext<V> extends WithSignal implements ManyContext {
  readonly setTtl: ManyContext['setTtl']
  readonly setTags: ManyContext['setTags']

  /** @param optionsOf - returns undefined for a key that was not asked for */
  constructor (run: LoadRun<V>, optionsOf: (key: unknown) => ValueOptions | undefined) {
    super(run)
    this.setTtl = (key, ms) => { (optionsOf(key) ?? {}).ttl = lifetime('setTtl', ms) }
    this.setTags = (key, tags) => { (optionsOf(key) ?? {}).tags = tagsOption('setTags', tags, Infinity) }
  }
}
