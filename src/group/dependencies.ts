// Records which cached values a load reads, so that its result can inherit their tags. An async context tells each read
// which load it belongs to.
//
// A shared queue, pool or DataLoader makes a read in the context of another caller. That shows in two ways:
// - A value is read in the context of a load that has ended. Then every running load may be its reader.
// - A load reads nothing of a group that other loads of its function have read.
// Such a load inherits the tags of all values of that group that this process has read while it ran.

import { show } from '../base/errors.js'
import { MAX_TAGS } from '../util/constants.js'
import { OnDemandContext } from '../util/on-demand-context.js'
import { ANY_TAG, BRIEF_TAG } from '../util/reserved-tags.js'
import { warnOnce } from '../util/warnings.js'
import type { Reads } from './reads.js'

const context = new OnDemandContext<Dependencies>()
/** Counts the loads that record their reads. */
let serial = 0
/** The groups that have a {@link Reads.strayAt}. */
const strayed = new Set<Reads>()

/** The dependencies of the load that makes the current call, if that load records them. */
export function currentDependencies (): Dependencies | undefined {
  return context.current
}

/** Runs `work` so that its reads are recorded in `dependencies`, and for no other load. */
export function recording<R> (dependencies: Dependencies | undefined, work: () => R): R {
  return context.run(dependencies, work)
}

/** Whether any load in this process records its reads. */
export function isRecording (): boolean {
  return context.isEnabled
}

/**
 * Call this for every value that passes between the application and a group, in either direction.
 * @param value - undefined if there is none, or none yet. Its `ttl` is what remains
 */
export function noteValue (
  source: Reads, reader: Dependencies | undefined, value: { tags: readonly string[], ttl?: number } | undefined
): void {
  if (value?.ttl === 0) {
    noteTags(source, reader, [BRIEF_TAG])
    // a result that is not to be cached need not name its tags
    if (value.tags.length === 0 && source.hasTags) noteTags(source, reader, [ANY_TAG])
  }
  noteTags(source, reader, value?.tags ?? [])
}

/** As {@link noteValue}, for a fresh value. */
export function noteTags (source: Reads, reader: Dependencies | undefined, tags: readonly string[]): void {
  reader?.addSource(source)
  if (tags.length === 0) return
  if (!source.hasTags && tags.at(-1) !== BRIEF_TAG) source.noteTags()
  if (!context.isEnabled) return
  if (source.isSource) source.log(tags, serial)
  reader?.add(tags, source)
}

export class Dependencies {
  /** A value that was read was stale, or built from a stale one. */
  isBrief = false
  /** The tags of the values that were read. It stops growing when there are too many for one value. */
  readonly tags = new Set<string>()
  /** That of the group whose value is loaded. */
  readonly #own: Reads
  readonly #serial = ++serial
  readonly #sources = new Set<Reads>()
  #state: 'running' | 'returned' | 'failed' = 'running'

  /** The caller must call {@link end} once. */
  constructor (own: Reads) {
    this.#own = own
    context.retain()
  }

  addSource (source: Reads): void {
    this.#sources.add(source)
    this.#own.addSource(source)
  }

  add (tags: readonly string[], source: Reads): void {
    if (this.#state !== 'running') {
      this.#onStrayRead(source)
      return
    }
    this.isBrief ||= tags[0] === BRIEF_TAG
    if (this.tags.size <= MAX_TAGS) for (const tag of tags) this.tags.add(tag)
  }

  end (hasFailed: boolean): void {
    const own = this.#own
    const addAll = (source: Reads): void => { for (const tags of source.since(this.#serial)) this.add(tags, source) }
    for (const source of own.sources) if (!this.#sources.has(source) || source.strayAt >= this.#serial) addAll(source)
    // unless a group is known to read itself, its loads are what the stray reads wait for
    for (const source of strayed) if (source !== own && source.strayAt >= this.#serial) addAll(source)
    this.#state = hasFailed ? 'failed' : 'returned'
    context.release()
    // only loads that were running at a stray read depend on it
    if (!context.isEnabled && strayed.size > 0) strayed.clear()
  }

  #onStrayRead (source: Reads): void {
    source.strayAt = serial
    strayed.add(source)
    // the other reads of a failed Promise.all() arrive late too
    if (this.#state === 'failed') return
    const { group } = this.#own
    const message = `${show(source.group)} was read in the async context of a load of ${show(group)} that has ended, ` +
      'so tags may be inherited by the wrong values. If a shared queue, pool or DataLoader makes the read, wrap its ' +
      'tasks in AsyncResource.bind(), or create it inside the cached function'
    warnOnce('GROUPCACHE_FOREIGN_CONTEXT', message, group)
  }
}
