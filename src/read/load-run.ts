// One run of a loader: the context that the loader gets, and the ttl and tags that it sets.

import { TimeoutError } from '@libp2p/interface'
import { outside } from '../util/outside.js'
import { lifetime, tagsOption } from '../api/validation.js'
import type { Clock } from '../util/clock.js'
import type { Abortable } from '../util/abort-signal.js'
import type { LoadContext, ManyContext } from '../api/types/group.js'

/** The ttl and tags that a loader last set for a value. Calls after the loader has settled come too late. */
export interface Said { ttl?: number | undefined, tags?: readonly string[] | undefined }

export class LoadRun {
  /** {@link Clock.now} when the run began. */
  begin = 0
  /** Made only when the loader asks for its signal: a controller costs more than all the rest of a load. */
  #controller: AbortController | undefined
  #abortedWith: Error | undefined

  get abortedWith (): Error | undefined {
    return this.#abortedWith
  }

  get signal (): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = new AbortController()
      if (this.#abortedWith !== undefined) this.#controller.abort(this.#abortedWith)
    }
    return this.#controller.signal
  }

  /**
   * Runs the loader until it settles, it times out, or all callers have left.
   *
   * @throws what the loader throws, which may be anything
   */
  settle<T> (work: () => T | Promise<T>, callers: Abortable, clock: Clock, timeout: number): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      const fail = (cause: unknown): void => {
        clock.clearTimeout(timer)
        // eslint-disable-next-line @typescript-eslint/prefer-promise-reject-errors -- loaders throw anything
        reject(cause)
      }
      const stop = (reason: Error): void => {
        this.#abort(reason)
        fail(reason)
      }
      const timer = clock.setTimeout(() => {
        stop(new TimeoutError(`the loader did not settle within ${timeout} ms`))
      }, timeout)
      // the result of a loader that settles after it was stopped is ignored
      const succeed = (value: T): void => {
        clock.clearTimeout(timer)
        resolve(value)
      }
      let hasLeft = false
      callers.whenAborted(reason => {
        hasLeft = true
        stop(reason)
      })
      if (hasLeft) return
      try {
        const loaded = work()
        if (loaded instanceof Promise) loaded.then(succeed, fail)
        // a foreign thenable may call back more than once, or resolve with another thenable
        else if (isThenable(loaded)) Promise.resolve(loaded).then(succeed, fail)
        else succeed(loaded)
      } catch (err) {
        fail(err)
      }
    })
  }

  #abort (reason: Error): void {
    this.#abortedWith = reason
    // the signal's listeners are the loader's code, so they run outside any caller's async context
    if (this.#controller !== undefined) outside(() => this.#controller?.abort(reason))
  }
}

function isThenable<V> (value: V | PromiseLike<V>): value is PromiseLike<V> {
  return typeof (value as Partial<PromiseLike<V>> | null | undefined)?.then === 'function'
}

/** Gives a context the `signal` of its run. */
class WithSignal {
  declare readonly signal: AbortSignal
  readonly #run: LoadRun

  constructor (run: LoadRun) {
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

// The contexts that loaders get. A loader may destructure its context, so no function in it needs `this`.

export class Context<V> extends WithSignal implements LoadContext<V> {
  declare readonly previous?: LoadContext<V>['previous']
  readonly setTtl: LoadContext['setTtl']
  readonly setTags: LoadContext['setTags']

  constructor (run: LoadRun, said: Said, previous?: LoadContext<V>['previous']) {
    super(run)
    if (previous !== undefined) this.previous = previous
    this.setTtl = ms => { said.ttl = lifetime('setTtl', ms) }
    this.setTags = tags => { said.tags = tagsOption('setTags', tags, Infinity) }
  }
}

export class ContextOfMany extends WithSignal implements ManyContext {
  readonly setTtl: ManyContext['setTtl']
  readonly setTags: ManyContext['setTags']

  /** @param saidOf - returns undefined for a key that was not asked for */
  constructor (run: LoadRun, saidOf: (key: unknown) => Said | undefined) {
    super(run)
    this.setTtl = (key, ms) => { (saidOf(key) ?? {}).ttl = lifetime('setTtl', ms) }
    this.setTags = (key, tags) => { (saidOf(key) ?? {}).tags = tagsOption('setTags', tags, Infinity) }
  }
}
