// Starts the shops, each with its cache, in front of one database; everything is on this machine and ends with this process.

import { ServerProcess } from '../contestants/server-process.js'
import { MissingError } from '../contestants/contestant.js'
import { compile } from '../../examples/demo/compile.js'
import { fillDatabase, QueryCount } from './database.js'
import { RunningShop } from './running-shop.js'
import type { CacheName } from './caches.js'

export interface Shops {
  readonly shops: Map<CacheName, RunningShop>
  readonly queries: QueryCount
  /** Why a shop is not there. */
  readonly missing: Map<CacheName, string>
  end (): Promise<void>
}

export const WORKERS = 4

/** @throws MissingError without PostgreSQL */
export async function openShops (names: readonly CacheName[], seed: number): Promise<Shops> {
  const ends: Array<() => Promise<void>> = []
  const end = async (): Promise<void> => { for (const each of ends.splice(0).reverse()) await each() }
  const server = async (name: 'postgres' | 'redis'): Promise<string> => {
    const process = new ServerProcess(name)
    ends.push(() => process.end())
    return process.ask({})
  }
  try {
    const databaseUrl = await server('postgres')
    await fillDatabase(databaseUrl)
    const queries = new QueryCount(databaseUrl)
    await queries.open()
    ends.push(() => queries.close())

    const missing: Shops['missing'] = new Map()
    const shops: Shops['shops'] = new Map()
    let redisPort = 0
    if (names.includes('ioredis + Redis')) {
      await server('redis').then(port => { redisPort = Number(port) }, (err: Error) => {
        if (!(err instanceof MissingError)) throw err
        missing.set('ioredis + Redis', err.message)
      })
    }
    const program = await compile(new URL('./shop-server.ts', import.meta.url))
    for (const [i, cache] of names.entries()) {
      if (missing.has(cache)) continue
      const shop = await RunningShop.start(program, { cache, databaseUrl, redisPort, workers: WORKERS, cluster: `shop-${process.pid}-${i}` }, seed + i)
      ends.push(() => shop.end())
      shops.set(cache, shop)
    }
    return { shops, queries, missing, end }
  } catch (err) {
    await end()
    throw err
  }
}
