// Records which cached values a load reads, so that its result can inherit their tags. An async context tells each get
// which load it belongs to.

import { MAX_TAGS } from '../util/constants.js'
import { OnDemandContext } from '../util/on-demand-context.js'
import { warnOnce } from '../util/warnings.js'
import { show } from './errors.js'

const context = new OnDemandContext<Dependencies>()

/** The dependencies of the load that makes the current call, if that load records them. */
export function currentDependencies (): Dependencies | undefined {
  return context.current
}

/** Runs `work` so that its gets are recorded in `dependencies`, and for no other load. */
export function recording<R> (dependencies: Dependencies | undefined, work: () => R): R {
  return context.run(dependencies, work)
}

export class Dependencies {
  /** Some value was read after its ttl, so what is built from it is not fresh either. */
  isStale = false
  /** Called whenever a value with tags is read. */
  onTagged: (() => void) | undefined = undefined
  #tags: Set<string> | undefined = undefined

  /** The caller must call {@link end} once. */
  constructor () {
    context.retain()
  }

  /** @param value - undefined if the get has found none. Its `ttl` is what remains */
  add (value: { tags: readonly string[], ttl?: number } | undefined): void {
    if (value === undefined) return
    const { tags, ttl = Infinity } = value
    this.isStale ||= ttl <= 0
    if (tags.length === 0) return
    this.onTagged?.()
    const all = this.#tags ??= new Set()
    if (all.size <= MAX_TAGS) for (const tag of tags) all.add(tag)
  }

  /** A value's own tags, followed by the inherited ones unless that would be too many. */
  tagsWith (own: readonly string[], group: string): readonly string[] {
    if (this.#tags === undefined) return own
    const all = new Set([...own, ...this.#tags])
    if (all.size <= MAX_TAGS) return [...all]
    const message = `a value of group ${show(group)} would inherit more than ${MAX_TAGS} tags, so it keeps only its ` +
      'own, and stays cached when the values that it was built from are removed. Give it a tag that covers them all'
    warnOnce('GROUPCACHE_TOO_MANY_TAGS', message, `inherited by ${group}`)
    return own
  }

  end (): void {
    context.release()
  }
}
