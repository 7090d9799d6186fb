// One of Next.js's `cacheHandlers`: what functions with "use cache" return.

import type { CurrentSite, Stamped } from './entries.js'
import type { UseCacheEntry } from './cache-handler.js'

const SECOND = 1_000
/** Seconds. Beyond that an entry has no end, and goes when there is no room. */
const YEAR = 31_536_000
/** Milliseconds that others wait for an entry of which no earlier one is known. Next.js says when a function has failed. */
const PATIENCE = 5_000

/** `timestamp` is of the system's clock. */
interface FunctionEntry extends Omit<UseCacheEntry, 'value'>, Stamped { readonly bytes: Uint8Array }

export interface UseCacheHandler {
  get (key: string, softTags?: readonly string[]): Promise<UseCacheEntry | undefined>
  set (key: string, pending: Promise<UseCacheEntry>): Promise<void>
  refreshTags (): Promise<void>
  getExpiration (tags: readonly string[]): Promise<number>
  updateTags (tags: readonly string[], durations?: { expire?: number | undefined }): Promise<void>
}

export function useCacheHandlerOf (current: CurrentSite): UseCacheHandler {
  /** What this process is storing. */
  const storing = new Map<string, Promise<void>>()

  async function store (key: string, pending: Promise<UseCacheEntry>): Promise<void> {
    const entries = current()?.entries
    let made
    try {
      const { value, ...entry } = await pending
      made = { ...entry, bytes: Buffer.from(await new Response(value).arrayBuffer()) }
    } catch {
      // the function has thrown, of which Next.js tells whoever called it
      await entries?.fail(`use ${key}`)
      return
    }
    const ttl = made.expire < YEAR ? made.expire * SECOND : undefined
    await entries?.set(`use ${key}`, { ...made, timestamp: made.timestamp - clockOfNext() }, { ttl, tags: made.tags, since: made.timestamp - performance.timeOrigin })
  }

  return {
    async get (key, softTags = []) {
      const site = current()
      if (site === undefined) return undefined
      const { entries, revalidations } = site
      await revalidations.caughtUp()
      const isGood = ({ tags, madeAt, timestamp, expire }: FunctionEntry): boolean => !revalidations.isExpired([...tags, ...softTags], madeAt) && timestamp + expire * SECOND >= Date.now()
      const found = await entries.get<FunctionEntry>(`use ${key}`, isGood, { sort: `use ${key}`, patience: PATIENCE, isTold: true, storing: storing.get(key) })
      if (found === undefined) return undefined
      const { madeAt, bytes, took, timestamp, ...entry } = found
      const tags = [...entry.tags, ...softTags]
      const isRevalidated = revalidations.isStale(tags, madeAt)
      const lifetime = entry.revalidate * SECOND
      const answer = { ...entry, tags: [...entry.tags], timestamp: timestamp + clockOfNext(), value: new Blob([bytes]).stream() }
      if (!isRevalidated && timestamp + lifetime >= Date.now()) return answer
      // what lies in the past is served, and made anew
      if (lifetime <= 0 || await entries.mayRenew(`use ${key}`, found)) return isRevalidated ? { ...answer, revalidate: -1 } : answer
      revalidations.lend(tags, madeAt)
      // half of its time is over, so that another caller makes it anew. Not all is left: Next.js compares it with revalidations of this request
      return { ...answer, timestamp: Math.max(answer.timestamp, Date.now() + clockOfNext() - lifetime / 2) }
    },

    async set (key, pending) {
      const work = store(key, pending)
      storing.set(key, work)
      try {
        await work
      } finally {
        if (storing.get(key) === work) storing.delete(key)
      }
    },

    /** The times of all tags are here already. */
    async refreshTags () {},

    /** `get` looks at soft tags itself. */
    async getExpiration () {
      return Infinity
    },

    async updateTags (tags, durations) {
      await current()?.revalidations.revalidate(tags, durations)
    }
  }
}

/** Milliseconds by which the clock of Next.js, which goes on evenly, is ahead of the system's, which may be set. */
function clockOfNext (): number {
  return performance.timeOrigin + performance.now() - Date.now()
}
