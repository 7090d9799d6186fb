// Starts one shop for each cache, in front of one database. Everything runs on loopback, and ends with this process.

import { ServerProcess } from '../contestants/server-process.js'
import { compile } from '../../examples/demo/compile.js'
import { fillDatabase, QueryCount } from './database.js'
import { BENTOCACHE_URL, requireBentocache } from './find-bentocache.js'
import { RunningShop } from './running-shop.js'
import type { CacheName } from './caches.js'

export interface Shops {
  /** In the order of the names. */
  readonly shops: RunningShop[]
  readonly queries: QueryCount
  end (): Promise<void>
}

export const WORKERS = 4

/**
 * @param seed - of the traffic; all shops get the same requests
 * @throws MissingError without PostgreSQL, or without what one of the caches needs
 */
export async function openShops (names: readonly CacheName[], seed: number): Promise<Shops> {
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

    const program = await compile(new URL('./shop-server.ts', import.meta.url))
    const shops: RunningShop[] = []
    for (const [i, cache] of names.entries()) {
      // each shop has its own Redis, whose CPU time counts as the shop's
      const redis = cache === 'Redis' || cache === 'bentocache' ? await startServer('redis') : undefined
      const shop = await RunningShop.start(program, {
        cache,
        databaseUrl,
        workers: WORKERS,
        cluster: `shop-${process.pid}-${i}`,
        redisPort: Number(redis?.address ?? 0),
        bentocacheUrl: BENTOCACHE_URL
      }, seed, redis?.pid)
      ends.push(() => shop.end())
      shops.push(shop)
    }
    return { shops, queries, end }
  } catch (err) {
    await end()
    throw err
  }
}
