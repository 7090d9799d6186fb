/**
 * @packageDocumentation
 *
 * One cache for all instances of a Next.js site: pages, route handlers, `fetch`, `"use cache"`, and their revalidation.
 * docs/with-your-framework.md has the files that a site needs.
 */

import '../../util/polyfills.js'
import { cacheHandlerOf } from './cache-handler.js'
import { currentSite } from './member.js'
import { useCacheHandlerOf } from './use-cache-handler.js'

export { startMember } from './member.js'
export type { UseCacheHandler } from './types.js'

/** For `cacheHandler` in `next.config`. */
export const CacheHandler = cacheHandlerOf(currentSite)

/** For `cacheHandlers` in `next.config`. */
export const useCacheHandler = useCacheHandlerOf(currentSite)
