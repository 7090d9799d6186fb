// An origin for tests in virtual time whose values tell which load made them: v1, v2, and so on. All have the tag 't'.

import { eventually, sleep } from './virtual-time.ts'
import type { Group, LoadContext, SignalOptions } from '../../src/index.ts'

export class CountingOrigin {
  /** Loads fail if they end while this is set. */
  isDown = false
  /** Loads that begin while this is set run until {@link finish} is called. */
  isSlow = false
  readonly loads: Array<{ key: string, context: LoadContext, end: () => void }> = []

  constructor ({ isDown = false, isSlow = false } = {}) {
    this.isDown = isDown
    this.isSlow = isSlow
  }

  readonly load = async (key: string, context: LoadContext): Promise<string> => {
    const { promise, resolve } = Promise.withResolvers<void>()
    const number = this.loads.push({ key, context, end: resolve })
    // only a loader that has taken its signal is aborted
    context.signal.throwIfAborted()
    context.setTags(['t'])
    if (this.isSlow) await promise
    if (this.isDown) throw new Error(`load ${number} failed`)
    return `v${number}`
  }

  get keys (): string[] {
    return this.loads.map(({ key }) => key)
  }

  /** For each load, whether its signal has aborted. */
  get aborted (): boolean[] {
    return this.loads.map(({ context }) => context.signal.aborted)
  }

  /** Ends the nth load, counted from 1, or all that have begun, and lets the members process that. */
  async finish (nth?: number): Promise<void> {
    await sleep()
    await eventually(() => this.loads.length >= (nth ?? 1))
    for (const { end } of nth === undefined ? this.loads : this.loads.slice(nth - 1, nth)) end()
    await sleep()
  }
}

type Invalidate = (group: Group<string>, key: string, options?: SignalOptions) => Promise<void>

/** Each way to invalidate a value of a {@link CountingOrigin}. After `set` the value is 'set'. */
export const INVALIDATIONS = Object.entries<Invalidate>({
  remove: (group, key, options) => group.remove(key, options),
  removeMany: (group, key, options) => group.removeMany([key, key], options),
  removeByTag: (group, _key, options) => group.removeByTag('t', options),
  clear: (group, _key, options) => group.clear(options),
  set: (group, key, options) => group.set(key, 'set', options)
})
