// The ioredis contestants, with a Redis server on the same machine. Their values are bytes too.

import { Redis } from 'ioredis'
import { batchesOf, checkBatch, checkSize, valueOf } from './contestant.ts'
import { askOnce, inLoops } from './loops.ts'
import { withServer } from './server-process.ts'
import type { Contestant, Open, Work } from './contestant.ts'

export const openGet = openWith({}, getLoops)
export const openAutoPipelining = openWith({ enableAutoPipelining: true }, getLoops)

/** Splits each batch over several servers, and asks them all at once. */
export function openMgets (servers: number): Open {
  return async ({ keys, size }) => {
    const parts = Array.from({ length: servers }, (_, part) => keys.filter((_, i) => i % servers === part))
    const clients: Redis[] = []
    const ends: Array<() => Promise<void>> = []
    const close = async (): Promise<void> => { await Promise.all(ends.map(end => end())) }
    try {
      for (const part of parts) {
        const contestant = await openWith({}, redis => {
          clients.push(redis)
          return async () => 0
        })({ keys: part, size })
        ends.push(() => contestant.close())
      }
    } catch (err) {
      await close()
      throw err
    }
    const batches = batchesOf(keys).map(batch => parts.map((_, part) => batch.filter((_, i) => i % servers === part)))
    return {
      close,
      rate: inLoops(batches, async batch => {
        checkBatch(
          (await Promise.all(clients.map((redis, part) => redis.mgetBuffer(batch[part] as string[])))).flat(),
          size
        )
      })
    }
  }
}

function getLoops (redis: Redis, { keys, size }: Work): Contestant['rate'] {
  return inLoops(keys, async key => { checkSize(await redis.getBuffer(key), size) })
}

function openWith (
  options: { enableAutoPipelining?: boolean },
  rate: (redis: Redis, work: Work) => Contestant['rate']
): Open {
  return work => withServer('redis', {}, async (port, server) => {
    // losing the server fails the benchmark at once
    const redis = new Redis({ host: '127.0.0.1', port: Number(port), retryStrategy: () => null, ...options })
    redis.on('error', () => {})
    const value = Buffer.from(valueOf(work.size))
    try {
      await askOnce(work, async key => { await redis.set(key, value) })
    } catch (err) {
      redis.disconnect()
      throw err
    }
    return {
      rate: rate(redis, work),
      close: async () => {
        redis.disconnect()
        await server.end()
      }
    }
  })
}
