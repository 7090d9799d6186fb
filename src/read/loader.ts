// Runs the application's loader, which may do anything: throw, throw a non-Error, hang, resolve after abort.
// Whatever it does, the outcome is an encoded value or one typed error.

import { LoadError, isLoadFailure } from '../api/errors.js'
import { BackOff } from './back-off.js'
import { BatchLoader } from './batch-loader.js'
import { LoadQueue } from './load-queue.js'
import { LoadRun, SingleContext, tracedLoad } from './load-run.js'
import { warnOfForgottenReturn } from './loader-warnings.js'
import type { LoadContext } from '../api/types/group.js'
import type { FlightResult } from './flights.js'
import type { GroupState } from './group-state.js'
import type { QueuedLoad } from './load-queue.js'
import type { LoadTask, ValueOptions } from './load-run.js'
import type { GroupSettings } from './settings.js'

/** The application's function for the value of one key. */
export type Make<V> = (context: LoadContext<V>) => V | Promise<V>

export class Loader<V> {
  readonly backOff: BackOff<V>
  readonly #group: GroupState<V>
  /**
   * For `load`, and the closures of `getOrSet`. Calls of `loadMany` have their own, since a closure may wait for one.
   */
  readonly #queue: LoadQueue
  readonly #batches: BatchLoader<V>

  /** @param renew - loads a key for which nobody waits, and says whether a load has begun */
  constructor (group: GroupState<V>, renew: (key: string) => boolean) {
    this.#group = group
    this.backOff = new BackOff(group, renew)
    this.#queue = new LoadQueue(group.settings, group.clock)
    this.#batches = new BatchLoader(group, this.#settle)
  }

  /** Call this after the loader was replaced: the failures and the queued loads of the previous one no longer count. */
  reconfigure (): void {
    for (const flight of this.#group.loads.all()) flight.isQueued = false
    this.backOff.stop()
    this.#queue.runWaiting()
    this.#batches.queue.runWaiting()
  }

  /** Runs the group's loader for a task. It fails with LoadError, CodecError, ValueTooLargeError or OverloadedError. */
  load (task: LoadTask<V>): void {
    const { load, loadMany, source } = this.#group.settings
    if (load !== undefined) this.make(task, context => load(task.flight.key, context), {}, source)
    else if (loadMany !== undefined && this.#admit(task)) this.#batches.add(task, loadMany)
  }

  /**
   * As {@link load}, with a function for this one key.
   * @param options - the ttl and tags that apply unless `make` sets others
   * @param source - the function as the application wrote it, if `make` wraps it
   */
  make (task: LoadTask<V>, make: Make<V>, options: ValueOptions, source?: GroupSettings<V>['source']): void {
    if (!this.#admit(task)) return
    const { flight } = task
    const { clock } = this.#group
    const settle = (result: FlightResult | undefined, err?: unknown): void => { this.#settle(task, result, err) }
    const queued: QueuedLoad = {
      run: () => {
        const begunAt = clock.now()
        const done = (result: FlightResult | undefined, err?: unknown): void => {
          settle(result, err)
          this.#queue.done(clock.now() - begunAt)
        }
        flight.isQueued = false
        task.enter(() => {
          tracedLoad(this.#group, flight.key, undefined, () => this.#run(task, make, { ...options }, source))
            .then(done, (err: unknown) => { done(undefined, err) })
        })
      },
      refuse: err => { settle(undefined, err) }
    }
    flight.isQueued = true
    flight.whenAborted(() => { this.#queue.delete(queued) })
    this.#queue.add(queued)
  }

  async #run (
    { flight, previous }: LoadTask<V>,
    make: Make<V>,
    options: ValueOptions,
    source: GroupSettings<V>['source']
  ): Promise<FlightResult> {
    const group = this.#group
    const { key } = flight
    const run = new LoadRun(group, [key], flight)
    try {
      let value
      try {
        value = await run.call(() => make(new SingleContext(run, options, previous?.() ?? this.#previous(key))))
      } catch (cause) {
        throw new LoadError({ group: group.name, key, cause })
      }
      if (value === undefined && source !== undefined) warnOfForgottenReturn(group.name, source)
      for (let next; (next = group.round.giveWay(group.clock.now())) !== undefined;) await next
      const result = run.encode(key, value, options)
      run.end()
      return result
    } catch (err) {
      run.end(err)
      throw err
    }
  }

  /** Builds a loader's `previous`, the value that it renews. The value is decoded only when the loader reads it. */
  #previous (key: string): LoadContext<V>['previous'] {
    const group = this.#group
    const entry = group.memory.peek(key, group.clock.now(), 'expired')
    return entry && { get value () { return group.decode(key, entry) }, age: entry.age }
  }

  /** Fails a task whose key failed a moment ago, or whose source has failed so often that it must wait. */
  #admit ({ flight: { key }, reason, done }: LoadTask<V>): boolean {
    const failure = reason.isAdmitted === true ? undefined : this.backOff.refusal(key, reason)
    if (failure === undefined) return true
    const isOfOtherKey = failure instanceof LoadError && failure.key !== key
    done(undefined, isOfOtherKey ? new LoadError({ group: this.#group.name, key, cause: failure.cause }) : failure)
    return false
  }

  readonly #settle = ({ flight, reason, done }: LoadTask<V>, result: FlightResult | undefined, err?: unknown): void => {
    if (result !== undefined) this.backOff.succeeded(flight.key)
    else if (isLoadFailure(err) && flight.isUntouched) this.backOff.failed(flight.key, err, reason)
    done(result, err)
  }
}
