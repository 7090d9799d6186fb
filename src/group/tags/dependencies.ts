// Records which cached values a load reads, so that its result can inherit their tags. An async context tells each read
// which load it belongs to, and a result inherits only what is read in its own context.
//
// A shared queue may run a read in the async context of another caller. The only evidence of that is a late read: one
// that ends after the load of its context has succeeded. The read may really belong to any running load, so all of them
// inherit its tags. A load that has caught a failed read gives no such evidence, because `Promise.all` leaves the other
// reads running.

import { isAnswer, show } from '../../base/errors.js'
import { MAX_TAGS } from '../../util/constants.js'
import { OnDemandContext } from '../../util/on-demand-context.js'
import { ANY_TAG, BRIEF_TAG } from '../../util/reserved-tags.js'
import { warnOnce } from '../../util/warnings.js'
import type { Reads } from './reads.js'

/**
 * The late reads of a group pass on their newest tags, up to this many. ANY_TAG stands for the older ones, so that the
 * memory for a long queue grows only linearly.
 */
const MAX_LATE_TAGS = 32

const context = new OnDemandContext<Dependencies>()
/** Counts the loads that record their reads, and those of them that are running. */
let serial = 0
let running = 0
/** For each group, the tags of its late reads, oldest first, each with the serial of the newest load at that time. */
const lateTags = new Map<Reads, Map<string, number>>()

/** The dependencies of the load that makes the current call, if that load records them. */
export function currentDependencies (): Dependencies | undefined {
  return context.current
}

/** Runs `work` so that its reads are recorded in `dependencies`, and for no other load. */
export function recording<R> (dependencies: Dependencies | undefined, work: () => R): R {
  return context.run(dependencies, work)
}

/**
 * Call this for every value that the application reads from a group.
 * @param value - undefined if there is none, or none yet. Its `ttl` is what remains
 */
export function noteRead (
  source: Reads, reader: Dependencies | undefined, value: { tags: readonly string[], ttl?: number } | undefined
): void {
  const tags = value?.tags ?? []
  if (!source.hasTags && tags.length > 0 && tags.at(-1) !== BRIEF_TAG) source.noteTags()
  if (value?.ttl !== 0) reader?.read(source, tags)
  // a result that is not to be cached need not name its tags
  else reader?.read(source, [BRIEF_TAG, ...tags.length === 0 && source.hasTags ? [ANY_TAG] : tags])
}

/** Call this for every value that the application gives to a group. */
export function noteWritten (target: Reads, tags: readonly string[]): void {
  if (tags.length === 0) return
  target.noteTags()
  context.current?.inherit(tags)
}

export class Dependencies {
  /** A value that was read was stale, or built from a stale one. */
  isBrief = false
  /** The first group of which a read has failed, other than with an answer such as "not found". */
  failedGroup: string | undefined = undefined
  /** The tags of the values that were read. It stops growing when there are too many for one value. */
  readonly tags = new Set<string>()
  /** The record of reads of the group whose value is loaded. */
  readonly #own: Reads
  readonly #serial = ++serial
  #isRunning = true
  /** The load or one of its reads has failed, which often leaves other reads running. */
  #hasFailure = false

  /** The caller must call {@link end} once. */
  constructor (own: Reads) {
    this.#own = own
    running++
    context.retain()
  }

  /** Records a read in this load's context. */
  read (source: Reads, tags: readonly string[] = []): void {
    if (this.#isRunning) {
      this.#own.addSource(source)
      this.inherit(tags)
    } else if (!this.#hasFailure && tags.length > 0) noteLateRead(source, tags, this.#own.group)
  }

  /**
   * Records a read that has failed. The load may catch the error and cache a result, but an error has no tags to
   * inherit. After an answer such as a 404, the result gets every tag, since any write may insert the row. Other
   * failures are temporary, so the result is cached only briefly. They never shorten the life of another load's result.
   */
  readFailed (source: Reads, err: unknown): void {
    if (isAnswer(err)) this.read(source, [ANY_TAG])
    else if (this.#isRunning) {
      this.read(source, [BRIEF_TAG])
      this.failedGroup ??= source.group
    }
    this.#hasFailure ||= this.#isRunning
  }

  inherit (tags: readonly string[]): void {
    if (!this.#isRunning) return
    this.isBrief ||= tags[0] === BRIEF_TAG
    if (this.tags.size <= MAX_TAGS) for (const tag of tags) this.tags.add(tag)
  }

  end (hasFailed: boolean): void {
    const own = this.#own
    for (const [source, tags] of lateTags) {
      // a late read of this load's own group waits for such a load, and is not made by it, unless the group is known to
      // read itself
      if (source === own && !own.sources.has(own)) continue
      for (const [tag, readAt] of tags) if (readAt >= this.#serial) this.inherit([tag])
    }
    this.#isRunning = false
    this.#hasFailure ||= hasFailed
    context.release()
    if (--running === 0 && lateTags.size > 0) lateTags.clear()
  }
}

/** @param reader - the group of the load whose context the read has */
function noteLateRead (source: Reads, tags: readonly string[], reader: string): void {
  const message = `a read of ${show(source.group)} has outlived its async context, a load of ${show(reader)}, so all ` +
    'running loads inherit its tags. If a shared queue or pool makes the read, wrap its tasks in ' +
    'AsyncResource.bind(). If Promise.race() has left it running, give the read a timeout or signal instead'
  warnOnce('GROUPCACHE_FOREIGN_CONTEXT', message, reader)
  if (running === 0) return
  const log = lateTags.get(source) ?? new Map<string, number>()
  lateTags.set(source, log)
  for (const tag of tags) {
    log.delete(tag)
    log.set(tag, serial)
  }
  for (const [tag, readAt] of log) {
    if (log.size <= MAX_LATE_TAGS) break
    if (tag === ANY_TAG || tag === BRIEF_TAG) continue
    log.delete(tag)
    log.set(ANY_TAG, Math.max(readAt, log.get(ANY_TAG) ?? 0))
  }
}
