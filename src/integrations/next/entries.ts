// Stores the entries of Next.js in a group of the cluster. If several processes want to make the same entry at once,
// the first makes it, and the others wait.
//
//   get() finds nothing usable ──► it claims `made …` ─┬► Next.js makes the entry, set() stores it: the others have it
//                                                      └► nobody stores it: the others make it too, as soon as it takes
//                                                         longer than its category usually does

import { LRUCache } from 'lru-cache'
import { messageOf } from '../../base/errors.js'
import { systemClock, within, type Timer } from '../../util/clock.js'
import { warn } from '../../util/warnings.js'
import { waitForRun } from '../run-wait.js'
import type { Claim, Group, Size } from '../../base/types/group.js'
import type { Groupcache } from '../../base/types/groupcache.js'
import type { Revalidations } from './revalidations.js'

/** Milliseconds for which the cluster remembers that an entry was made. */
const MADE_TTL = 60_000
/** Milliseconds for which the cluster remembers that nobody stored an entry. */
const NOT_STORED_TTL = 3_600_000
/**
 * Milliseconds for which the cluster remembers that making an entry failed, so that all waiting callers learn of it.
 */
const FAILED_TTL = 1_000
/**
 * Milliseconds that one process has to renew a stale entry, which is served meanwhile. Then another may try: Next.js
 * renews nothing for a prefetch.
 */
const RENEWAL_TIME = 5_000
/**
 * The most pending entries that this process tracks, and the milliseconds for which it remembers when each began.
 */
const MAX_PENDING = 10_000
const PENDING_TTL = 600_000
/** The most categories of entries whose duration this process remembers. */
const MAX_CATEGORIES = 1_000
/** Milliseconds to wait while another process stores an entry under the same key. */
const LOCK_TIMEOUT = 15_000

export interface Stamped {
  /** When a process began to make the entry. A later revalidation is newer than the entry's data. */
  readonly madeAt: number
  /** Milliseconds that making the entry took. */
  readonly took?: number | undefined
}

export interface LookupOptions<E> {
  /** Entries of one category take about as long. */
  readonly category: string
  /**
   * Milliseconds to wait for an entry that another process is making. The wait is longer if the last entry of its
   * category was slow.
   */
  readonly timeout: number
  /**
   * Whether Next.js tells the handler when it fails to make this entry. Only then may other callers in the same process
   * wait for the entry, because a failure ends their wait.
   */
  readonly reportsFailure?: boolean | undefined
  /** Present while this process is storing the entry. */
  readonly storing?: Promise<void> | undefined
  /** Looks elsewhere for an entry that is not in the cluster. */
  readonly fallback?: (() => Promise<E | undefined>) | undefined
}

interface StoreOptions {
  /** Milliseconds. */
  readonly ttl?: number | undefined
  readonly tags?: readonly string[] | undefined
  /** When making the entry began, by `performance.now()`. Used if `get` was not called for the entry before. */
  readonly since?: number | undefined
  /** The original `madeAt` of an entry that Next.js sets once more. */
  readonly madeAt?: number | undefined
}

/**
 * `since`: the start, by `performance.now()`. `requestedAt`: the last `get` of the entry, by {@link Clock.now}.
 * `unfilledClaim`: the name of a claim that produced no entry.
 */
interface PendingEntry {
  readonly at: number
  readonly since: number
  readonly requestedAt: number
  readonly category?: string
  readonly claim?: Claim<unknown> | undefined
  readonly timer?: Timer
  readonly unfilledClaim?: string
}

export class Entries {
  readonly #group: Group<unknown>
  readonly #revalidations: Revalidations
  readonly #pending = new LRUCache<string, PendingEntry>({ max: MAX_PENDING, ttl: PENDING_TTL })
  /** Milliseconds that the last entry of each category took. */
  readonly #durations = new LRUCache<string, number>({ max: MAX_CATEGORIES })

  constructor (cache: Groupcache, revalidations: Revalidations, maxBytes?: Size) {
    this.#group = cache.group('next entries', { maxBytes })
    this.#revalidations = revalidations
  }

  /** A caller that gets nothing is expected to make the entry and `set` it. */
  async get<E extends Stamped>(
    key: string,
    isUsable: (entry: E) => boolean,
    lookup: LookupOptions<E>
  ): Promise<E | undefined> {
    const { category, fallback } = lookup
    try {
      let known = await this.#read<E>(key)
      if (known?.took !== undefined) this.#durations.set(category, known.took)
      if (known === undefined && fallback !== undefined) {
        const found = await fallback()
        // stores the entry that was found, unless another caller has set a newer one meanwhile
        known =
          found !== undefined && isUsable(found) ? await this.#group.getOrSet<E>(`entry ${key}`, () => found) : found
      }
      if (known !== undefined && isUsable(known)) return known
      if (lookup.storing !== undefined) {
        await within(systemClock, this.#timeoutOf(lookup), lookup.storing, () => {})
        known = await this.#read<E>(key)
        if (known !== undefined && isUsable(known)) return known
      }
      return await this.#begin(key, known?.madeAt ?? 0, isUsable, lookup)
    } catch (err) {
      // a page can be made without a cache
      warnOf(`${key} could not be read`, err)
      return undefined
    }
  }

  async set (key: string, entry: object, { ttl, tags = [], since, madeAt }: StoreOptions = {}): Promise<void> {
    const pending = this.#take(key)
    const took = pending === undefined ? undefined : Math.round(systemClock.now() - pending.requestedAt)
    if (pending?.category !== undefined && took !== undefined) this.#durations.set(pending.category, took)
    const at =
      madeAt ??
      this.#revalidations.madeAt(tags, pending?.since ?? since ?? Infinity) ??
      pending?.at ??
      this.#revalidations.now(since)
    try {
      await this.#store(key, { ...entry, madeAt: at, took }, ttl)
      // the entry was stored after all: shorten the ttl of the marker that keeps others from waiting for it
      if (pending?.unfilledClaim !== undefined) {
        await this.#group.set(pending.unfilledClaim, true, { ttl: MADE_TTL, wait: 'owner' })
      }
    } catch (err) {
      // while no store is reachable, this process keeps the entry for itself
      if (!['NotStartedError', 'InvalidationIncompleteError'].includes((err as Error).name)) throw err
    } finally {
      await pending?.claim?.set(true, { ttl: MADE_TTL })
    }
  }

  /** Reports that making an entry failed. Callers that wait for it try themselves at once. */
  async fail (key: string): Promise<void> {
    await this.#take(key)?.claim?.set(true, { ttl: FAILED_TTL })
  }

  /**
   * Whether this caller is the one in the cluster that renews a stale entry. Otherwise it serves the entry meanwhile,
   * which is recorded.
   */
  async mayRenew (key: string, { madeAt }: Stamped, tags: readonly string[]): Promise<boolean> {
    let isFirst = false
    try {
      await this.#group.getOrSet(`renewal ${madeAt} ${key}`, () => {
        isFirst = true
        return true
      }, { ttl: RENEWAL_TIME })
    } catch (err) {
      warnOf(`${key} is renewed without asking other members`, err)
      isFirst = true
    }
    if (isFirst) this.#track(key, madeAt, {})
    else this.#revalidations.noteServedStale(tags, madeAt)
    return isFirst
  }

  #timeoutOf ({ category, timeout }: LookupOptions<unknown>): number {
    return waitForRun(timeout, this.#durations.get(category))
  }

  async #read<E> (key: string): Promise<E | undefined> {
    return await this.#group.get(`entry ${key}`) as E | undefined
  }

  /**
   * An entry that was begun earlier never replaces one begun later: only one process at a time compares with the stored
   * entry and replaces it.
   */
  async #store (key: string, entry: Stamped, ttl?: number): Promise<void> {
    const lock = await this.#group.claim(`turn ${key}`, { timeout: LOCK_TIMEOUT })
    try {
      const stored = await this.#read<Stamped>(key)
      if (stored === undefined || stored.madeAt <= entry.madeAt) await this.#group.set(`entry ${key}`, entry, { ttl })
    } finally {
      if ('release' in lock) lock.release()
    }
  }

  /**
   * @param madeAt - of the outdated entry. It is part of the claim's name, so that the claim of an earlier version is
   * not mistaken for this one
   */
  async #begin<E>(
    key: string,
    madeAt: number,
    isUsable: (entry: E) => boolean,
    lookup: LookupOptions<E>
  ): Promise<E | undefined> {
    // this process is making the entry, maybe for this very caller
    if (lookup.reportsFailure !== true && this.#pending.get(key)?.claim !== undefined) return undefined
    const name = `made ${madeAt} ${key}`
    const { category } = lookup
    const timeout = this.#timeoutOf(lookup)
    const claim = await this.#group.claim(name, { timeout }).catch((err: Error) => {
      if (err.name !== 'TimeoutError') throw err
    })
    if (claim === undefined || 'value' in claim) {
      const made = await this.#read<E>(key)
      if (made !== undefined && isUsable(made)) return made
      this.#track(key, madeAt, { category, unfilledClaim: name })
      return undefined
    }
    const timer = systemClock.setTimeout(() => {
      const pending = this.#pending.get(key)
      // Next.js may still set the entry
      if (pending?.claim === claim) this.#pending.set(key, { ...pending, claim: undefined, unfilledClaim: name })
      // the next caller that looks for the entry does not wait
      claim.set(true, { ttl: NOT_STORED_TTL }).catch((err: unknown) => { warnOf(key, err) })
    }, timeout)
    this.#track(key, madeAt, { category, claim, timer })
    return undefined
  }

  /**
   * Records that this process begins an entry.
   * @param madeAt - of the entry that is replaced. Work begun before then has ended; work begun since may still be set,
   * so its start is kept
   */
  #track (key: string, madeAt: number, what: Omit<PendingEntry, 'at' | 'since' | 'requestedAt'>): void {
    const before = this.#pending.get(key)
    const { at, since } =
      before !== undefined && before.at > madeAt ? before : { at: this.#revalidations.now(), since: performance.now() }
    this.#pending.set(key, { at, since, requestedAt: systemClock.now(), ...what })
  }

  #take (key: string): PendingEntry | undefined {
    const pending = this.#pending.get(key)
    this.#pending.delete(key)
    systemClock.clearTimeout(pending?.timer)
    return pending
  }
}

/** Does not warn while the member is stopping. */
function warnOf (what: string, err: unknown): void {
  if ((err as Error).name !== 'NotStartedError') warn('GROUPCACHE_NEXT', `${what}: ${messageOf(err)}`)
}
