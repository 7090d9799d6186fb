// Converts lifetimes and clocks between Next.js and the cache.
//
// Next.js before 16.2 looks up how long a page lives among the pages that its own process has rendered. Without that it
// sends no `Cache-Control`, and a CDN keeps nothing. Later versions take it from the entry, and put it into the same
// table.

import { createRequire } from 'node:module'
import { join } from 'node:path'
import type { CacheControl } from './types.js'

export const SECOND = 1_000
/** Seconds. */
const YEAR = 31_536_000

/** The ttl of an entry that expires after so many seconds. From a year on it has none, and stays until evicted. */
export function ttlOf (expire = YEAR): number | undefined {
  return expire < YEAR ? expire * SECOND : undefined
}

/** Milliseconds by which the monotonic clock of Next.js is ahead of the system's clock, which may be set. */
export function clockOfNext (): number {
  return performance.timeOrigin + performance.now() - Date.now()
}

const TABLE = 'next/dist/server/lib/incremental-cache/shared-cache-controls.external.js'

type LifetimeTable = Pick<Map<string, CacheControl>, 'set'>

/** The table of Next.js for each build folder. */
const tables = new Map<string, LifetimeTable | undefined>()

/** Tells Next.js in this process the lifetime of a page that another process may have rendered. */
export function shareLifetime (serverDistDir: string, key: string, control: CacheControl): void {
  if (!tables.has(serverDistDir)) tables.set(serverDistDir, tableOf(serverDistDir))
  const table = tables.get(serverDistDir)
  table?.set(key, control)
  // some versions look the page up by its route
  table?.set(key.replace(/(?:\/index)?\/?$/, '') || '/', control)
}

/** @returns undefined in a version that has no such table */
function tableOf (serverDistDir: string): LifetimeTable | undefined {
  try {
    const { SharedCacheControls } = createRequire(join(serverDistDir, 'page.js'))(TABLE) as {
      SharedCacheControls?: { cacheControls?: LifetimeTable }
    }
    return SharedCacheControls?.cacheControls
  } catch (err) {
    if (['MODULE_NOT_FOUND', 'ERR_PACKAGE_PATH_NOT_EXPORTED'].includes((err as NodeJS.ErrnoException).code ?? '')) {
      return undefined
    }
    throw err
  }
}
