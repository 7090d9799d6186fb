// Finds out whether the results of a memoized function have tags, which decides how it is called in a write scope.
// Inherited tags appear in no option: they show in a result, or when the function calls another that has tags.

import { Dependencies, currentDependencies, recording } from '../base/dependencies.js'

export class TagDetector {
  /** Once true, it stays true. */
  hasTags: boolean
  /** The detectors of the functions that call this one, and the calls in write scopes that wait for a result. */
  readonly #listeners = new Set<() => void>()

  constructor (hasOwnTags: boolean) {
    this.hasTags = hasOwnTags
  }

  /** Call this when the function begins to run. An uncached run may be part of another function's load. */
  onLoad (): void {
    const dependencies = currentDependencies()
    if (dependencies !== undefined) dependencies.onTagged ??= this.#onTagged
  }

  /** Call this on a miss. If another function has made the call, it inherits whatever tags this one has. */
  onMiss (): void {
    const notifyCaller = currentDependencies()?.onTagged
    if (this.hasTags) notifyCaller?.()
    else if (notifyCaller !== undefined) this.#listeners.add(notifyCaller)
  }

  /**
   * Makes a cached call for a writer. It stops waiting at the first sign of tags, because the load may be waiting for
   * the writer's connection or locks.
   *
   * @returns undefined if the function has tags; or if the call fails, perhaps for lack of an uncommitted row
   */
  async unlessTagged<V> (call: () => Promise<V>): Promise<{ value: V } | undefined> {
    const dependencies = new Dependencies()
    dependencies.onTagged = this.#onTagged
    let giveUp!: () => void
    try {
      return await new Promise(resolve => {
        giveUp = () => { resolve(undefined) }
        this.#listeners.add(giveUp)
        recording(dependencies, call).then(value => { resolve({ value }) }, giveUp)
      })
    } finally {
      this.#listeners.delete(giveUp)
      dependencies.end()
      if (dependencies.isStale) currentDependencies()?.add({ tags: [], ttl: 0 })
    }
  }

  readonly #onTagged = (): void => {
    if (this.hasTags) return
    this.hasTags = true
    for (const listener of this.#listeners) listener()
    this.#listeners.clear()
  }
}
