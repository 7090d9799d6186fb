// The entries of Nitro's cached functions and handlers: what tells them from other items, and when they are stale.

const SECOND = 1_000

/** The fields that the driver reads. Times are milliseconds since 1970. */
export interface NitroEntry {
  /** When its function ended. Nitro compares its age with `maxAge`. */
  readonly mtime: number
  /** When its function began, plus the `maxAge` of the options. */
  readonly expires?: unknown
  /** Seconds, from `getMaxAge` in Nitro 3. */
  readonly maxAge?: unknown
  readonly staleMaxAge?: unknown
  /** Set by `expire()` in Nitro 3. */
  readonly stale?: unknown
}

/** An entry as the group has it. */
export interface StoredEntry {
  readonly text: string
  /** Milliseconds that its function took. */
  readonly took?: number | undefined
  /** When Nitro read the key before it ran the function, in milliseconds since 1970. */
  readonly readAt?: number | undefined
  /** When Nitro begins to renew it, in milliseconds since 1970. */
  readonly staleAt?: number | undefined
  /** Nitro does not serve it while it renews it: it has no `swr`, or a `staleMaxAge` of 0. */
  readonly isNeverStale?: boolean | undefined
}

/** @returns undefined for an item of the application's own */
export function entryIn (value: unknown): NitroEntry | undefined {
  if (typeof value !== 'string' || !value.startsWith('{') || !value.includes('"integrity":')) return undefined
  try {
    const entry = JSON.parse(value) as Partial<NitroEntry>
    return typeof entry.mtime === 'number' && 'integrity' in entry ? entry as NitroEntry : undefined
  } catch {
    return undefined
  }
}

/**
 * Works out what Nitro will think of an entry. Its options are not in the entry, but show in `expires` and in the ttl.
 *
 * @param ttl - milliseconds, as Nitro has passed them
 * @param took - milliseconds from the read of the previous entry to `mtime`
 * @returns with the ttl after which Nitro would not even serve it as a stale entry
 */
export function storedOf (
  text: string, { mtime, expires, maxAge, staleMaxAge, stale }: NitroEntry, ttl: number, took: number | undefined
): { entry: StoredEntry, ttl: number } {
  const now = Date.now()
  const staleAt = typeof maxAge === 'number'
    ? mtime + maxAge * SECOND
    : typeof expires === 'number' ? expires + (took ?? 0) : undefined
  if (staleAt !== undefined && typeof staleMaxAge === 'number') {
    ttl = Math.min(ttl, staleAt + staleMaxAge * SECOND - now)
  }
  if (stale === true) return { entry: { text, took, staleAt: mtime - 1 }, ttl }
  // without `swr`, Nitro may leave `expires` out, and the ttl is `maxAge`
  const isNeverStale = ttl < Infinity && (staleAt === undefined || mtime + ttl < staleAt + SECOND / 2)
  return { entry: { text, took, staleAt, isNeverStale }, ttl }
}

/** Makes a stale entry look fresh to Nitro, while another caller renews it. */
export function asFresh (text: string): string {
  const entry = entryIn(text)
  return entry === undefined ? text : JSON.stringify({ ...entry, mtime: Date.now(), stale: undefined })
}
