// Starts one shop for each cache, in front of one database. Everything runs on loopback, and ends with this process.

import { ServerProcess } from '../contestants/server-process.ts'
import { compile } from '../../scripts/compile-program.ts'
import { fillDatabase, QueryCount } from './database.ts'
import { BENTOCACHE_URL, requireBentocache } from './find-bentocache.ts'
import { RunningShop } from './running-shop.ts'
import { Visitors } from './visitors.ts'
import type { CacheName } from './caches.ts'
import type { Target, Traffic } from './traffic.ts'
import type { ShopSettings } from './workers.ts'

export interface Shops {
  /** In the order of the names. */
  readonly shops: RunningShop[]
  readonly queries: QueryCount
  end (): Promise<void>
}

export const WORKERS = 4

interface ShopKind {
  /** A program that calls `runShop`. */
  source: URL
  /** Passed to each worker, with the addresses of the servers. */
  settings: Pick<ShopSettings, 'workers' | 'priority'>
  Visitors: new (target: Target, seed: number) => Traffic
}

export const WITH_LOADERS: ShopKind = {
  source: new URL('./shop-server.ts', import.meta.url),
  settings: { workers: WORKERS },
  Visitors
}

/**
 * @param seed - of the traffic; all shops get the same requests
 * @throws MissingError without PostgreSQL, or without what one of the caches needs
 */
export async function openShops (names: readonly CacheName[], seed: number, kind = WITH_LOADERS): Promise<Shops> {
  if (names.includes('bentocache')) requireBentocache()
  const ends: Array<() => Promise<void>> = []
  const end = async (): Promise<void> => { for (const each of ends.splice(0).reverse()) await each() }
  const startServer = async (name: 'postgres' | 'redis'): Promise<{ address: string, pid: number }> => {
    const server = new ServerProcess(name)
    ends.push(() => server.end())
    return { address: await server.ask({}), pid: server.pid }
  }
  try {
    const { address: databaseUrl } = await startServer('postgres')
    await fillDatabase(databaseUrl)
    const queries = new QueryCount(databaseUrl)
    await queries.open()
    ends.push(() => queries.close())

    const program = await compile(kind.source)
    const shops: RunningShop[] = []
    for (const [i, cache] of names.entries()) {
      // each shop has its own Redis, whose CPU time counts as the shop's
      const redis = cache === 'Redis' || cache === 'bentocache' ? await startServer('redis') : undefined
      const shop = await RunningShop.start(program, {
        cache,
        databaseUrl,
        ...kind.settings,
        cluster: `shop-${process.pid}-${i}`,
        redisPort: Number(redis?.address ?? 0),
        bentocacheUrl: BENTOCACHE_URL
      }, target => new kind.Visitors(target, seed), redis?.pid)
      ends.push(() => shop.end())
      shops.push(shop)
    }
    return { shops, queries, end }
  } catch (err) {
    await end()
    throw err
  }
}
