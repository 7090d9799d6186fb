// What one member asks another one for.

import type { Lease } from '../../store/lease.js'

/**
 * - 'get': the value, as the owner. A member that does not own it in its own view may ask the owner once.
 * - 'forwarded': the value, wherever it comes from, but without asking anybody else.
 * - 'hedged': as 'forwarded', and without waiting for the owner, which has stalled.
 * - 'cached …': as these three, but no loader runs, not even to renew a stale value. For memoized
 *   functions, which their callers run.
 * - 'moved': the value if it is in memory because the member owned the key before. Never loads.
 * - 'look': where the value is in memory; see group/locate.ts. Never loads, and is counted nowhere.
 * - 'outdated': the stale value, however old, for the member that renews it; its `ttl` is its age, and `mayKeep` says
 *   that it may be served in place of an error.
 * - 'load': the result of that member's loader, usually for an owner that has no loader; see group/remote-loaders.ts.
 *   'reload': the same, if the owner has a stale value.
 * - 'second': the value if it is in memory and may be served, even from a replica. Never loads.
 */
export type Ask = GetRoute | `cached ${GetRoute}` | 'moved' | 'look' | 'outdated' | 'load' | 'reload' | 'second'

export type GetRoute = 'get' | 'forwarded' | 'hedged'

export function askFor (route: GetRoute, isCachedOnly: boolean): Ask {
  return isCachedOnly ? `cached ${route}` : route
}

export function isCachedOnly (ask: Ask): boolean {
  return ask.startsWith('cached')
}

/** An encoded value, and what travels with it. */
export interface Value {
  bytes: Uint8Array
  /** Milliseconds for which it is fresh; Infinity = as long as one likes; 0 = not any more. */
  ttl: number
  tags: readonly string[]
  /** The codec's format; '' = the codec has no name. */
  format: string
  /** The answerer is the owner in its own view, so it notifies the asker of removals: a copy may be kept. */
  mayKeep: boolean
  /** The key is asked for so often that a copy is worth its memory. */
  isPopular: boolean
  /** Milliseconds of a typical load at the answerer, if this value had to be loaded. */
  loadTime?: number | undefined
  /** Milliseconds since it was stored, for a new owner or an asker that may apply its own ttl. */
  age?: number | undefined
  /** The lease under which a copy may be served; set by the asking end. */
  lease?: Lease | undefined
}
