// The cache's own async contexts. Each exists only while somebody uses it: on Node.js 20 and 22, an enabled
// AsyncLocalStorage makes every await in the process slower.

import { AsyncLocalStorage } from 'node:async_hooks'

/** Hides a value from `util.inspect` of any promise in a loader, which would show the keys of other callers. */
class OwnStore<T> {
  readonly #value: T

  constructor (value: T) {
    this.#value = value
  }

  get value (): T {
    return this.#value
  }
}

export class OnDemandContext<T> {
  readonly #storage = new AsyncLocalStorage<OwnStore<T | undefined>>()
  #users = 0

  /** The value of the innermost {@link run}. Work that outlives its user may still see that user's value. */
  get current (): T | undefined {
    return this.#users === 0 ? undefined : this.#storage.getStore()?.value
  }

  /** Keeps the context enabled until the matching call of {@link release}. */
  retain (): void {
    this.#users++
  }

  release (): void {
    if (--this.#users === 0) this.#storage.disable()
  }

  /** @param value - needs a {@link retain}, unless it is undefined, which hides the current value from `work` */
  run<R> (value: T | undefined, work: () => R): R {
    return value === this.current ? work() : this.#storage.run(new OwnStore(value), work)
  }
}
