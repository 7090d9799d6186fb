// One shop: a primary that keeps its workers running, and replaces or kills them when the benchmark says so.

import cluster from 'node:cluster'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { setPriority } from 'node:os'
import type { Cache, CacheName, CacheSettings } from './caches.ts'
import type { Worker } from 'node:cluster'
import type { RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'

export interface ShopSettings extends CacheSettings {
  cache: CacheName
  databaseUrl: string
  workers: number
  /** As `os.setPriority` takes it, for the primary and its workers. */
  priority?: number
}

export type Order = { start: ShopSettings } | { replace: number, release?: string | undefined } | 'kill one' | 'report'
export interface Done {
  /** The port that the shop listens at. */
  port: number
  /** What the workers have sent to the primary so far. */
  notes: string[]
}

interface OpenShop { app: RequestListener, cache: Pick<Cache, 'handOver' | 'stop'> }

/** Runs this process as the primary or as a worker. @param open - is called in each worker */
export async function runShop<Settings extends ShopSettings> (
  open: (settings: Settings) => Promise<OpenShop>
): Promise<void> {
  if (cluster.isPrimary) {
    primary()
  } else {
    const settings = JSON.parse(process.env['SHOP'] as string) as Settings
    await worker(() => open(settings), settings)
  }
}

function primary (): void {
  const workers: Worker[] = []
  let settings: ShopSettings
  let port = 0
  const notes: string[] = []
  cluster.on('message', (_worker, note: string) => { notes.push(note) })

  /** Resolves when the worker listens. */
  const start = async (i: number): Promise<void> => {
    const worker = workers[i] = cluster.fork({ SHOP: JSON.stringify(settings) })
    const ended = once(worker, 'exit').then(([code, signal]) => `a worker ended with ${String(signal ?? code)}`)
    const [address] = await Promise.race([
      once(worker, 'listening'),
      ended.then(how => {
        throw new Error(`${how} before it listened`)
      })
    ]) as [AddressInfo]
    port = address.port
    // restart a worker that exits without having been replaced
    void ended.then(() => { if (workers[i] === worker) void start(i) })
  }

  const follow = async (order: Order): Promise<void> => {
    if (typeof order === 'object' && 'start' in order) {
      settings = order.start
      if (settings.priority !== undefined) setPriority(settings.priority)
      await Promise.all(Array.from({ length: settings.workers }, (_, i) => start(i)))
    } else if (typeof order === 'object') {
      if (order.release !== undefined) process.env['GROUPCACHE_RELEASE'] = order.release
      for (const [i, old] of workers.slice(0, order.replace).entries()) {
        await start(i)
        const ended = once(old, 'exit')
        old.process.kill('SIGTERM')
        await ended
      }
    } else if (order === 'kill one') {
      const [victim] = workers as [Worker]
      const again = new Promise<void>(resolve => { cluster.once('listening', () => { resolve() }) })
      victim.process.kill('SIGKILL')
      await again
    }
  }
  process.on('message', (order: Order) => {
    void follow(order).then(() => process.send?.({ port, notes } satisfies Done))
  })
  // workers end with their primary
  process.on('disconnect', () => { process.exit() })
}

async function worker (open: () => Promise<OpenShop>, settings: ShopSettings): Promise<void> {
  // the primary has ended
  cluster.worker?.on('error', () => { process.exit() })
  const { app, cache } = await open()
  const server = createServer(app)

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
