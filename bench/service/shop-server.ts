// One shop: a primary that keeps its workers running, and replaces or kills them when the benchmark says so.

import cluster from 'node:cluster'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { openCache } from './caches.js'
import { Database } from './database.js'
import { createShop } from './shop.js'
import type { CacheName, CacheSettings } from './caches.js'
import type { Worker } from 'node:cluster'
import type { AddressInfo } from 'node:net'

export interface ShopSettings extends CacheSettings {
  cache: CacheName
  databaseUrl: string
  workers: number
}

export type Order = { start: ShopSettings } | 'replace all' | 'kill one'
/** The port that the shop listens at. */
export interface Done { port: number }

if (cluster.isPrimary) primary()
else await worker(JSON.parse(process.env['SHOP'] as string) as ShopSettings)

function primary (): void {
  const workers: Worker[] = []
  let settings: ShopSettings
  let port = 0

  /** Resolves when the worker listens. */
  const start = async (i: number): Promise<void> => {
    const worker = workers[i] = cluster.fork({ SHOP: JSON.stringify(settings) })
    const ended = once(worker, 'exit').then(([code, signal]) => `a worker ended with ${String(signal ?? code)}`)
    const [address] = await Promise.race([once(worker, 'listening'), ended.then(how => { throw new Error(`${how} before it listened`) })]) as [AddressInfo]
    port = address.port
    // restart a worker that exits without having been replaced
    void ended.then(() => { if (workers[i] === worker) void start(i) })
  }

  const follow = async (order: Order): Promise<void> => {
    if (typeof order === 'object') {
      settings = order.start
      await Promise.all(Array.from({ length: settings.workers }, (_, i) => start(i)))
    } else if (order === 'replace all') {
      for (const [i, old] of [...workers].entries()) {
        await start(i)
        const ended = once(old, 'exit')
        old.process.kill('SIGTERM')
        await ended
      }
    } else {
      const [victim] = workers as [Worker]
      const again = new Promise<void>(resolve => { cluster.once('listening', () => { resolve() }) })
      victim.process.kill('SIGKILL')
      await again
    }
  }
  process.on('message', (order: Order) => { void follow(order).then(() => process.send?.({ port } satisfies Done)) })
  // workers end with their primary
  process.on('disconnect', () => { process.exit() })
}

async function worker (settings: ShopSettings): Promise<void> {
  // the primary has ended
  cluster.worker?.on('error', () => { process.exit() })
  const cache = await openCache(settings.cache, settings)
  const server = createServer(createShop(cache, new Database(settings.databaseUrl)))

  // each shop shuts down as users of its cache would write it
  if (settings.cache === 'groupcache') (await import('groupcache')).stopOnSignals(cache, { server })
  else {
    process.once('SIGTERM', () => {
      server.prependListener('request', (_request, response) => { response.setHeader('connection', 'close') })
      const sweep = setInterval(() => { server.closeIdleConnections() }, 200)
      server.close(() => {
        clearInterval(sweep)
        void cache.stop().finally(() => { process.exit() })
      })
    })
  }
  // all workers of node:cluster get the same free port
  server.listen(0, '127.0.0.1')
}
