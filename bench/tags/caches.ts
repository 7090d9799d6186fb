// Memoized queries with tags, in each cache as its users would write them.

import { startBentocache, startGroupcache } from '../service/caches.ts'
import type { Cache, CacheSettings } from '../service/caches.ts'

/** Longer than a run, so that only removals keep the values fresh. */
const TTL = 3_600_000

interface Tags<Id, T> {
  /** The tags of the rows that the function reads itself. */
  own?: (id: Id) => string[]
  /** The tags of the cached values that it reads. Only a cache that does not inherit them needs this. */
  inner?: (value: T) => string[]
}

export interface TaggedCache extends Pick<Cache, 'handOver' | 'stop'> {
  memoize<Id extends string | number, T> (
    name: string,
    query: (id: Id) => Promise<T>,
    tags: Tags<Id, T>
  ): (id: Id) => Promise<T>
  write<T> (change: () => Promise<T>, tags: string[]): Promise<T>
}

/** Milliseconds within which all processes have to find each other. */
const FLEET_TIMEOUT = 120_000

export async function withGroupcache (settings: CacheSettings, verify: number, members: number): Promise<TaggedCache> {
  const cache = await startGroupcache(settings)
  // a fleet that starts all at once would otherwise spend the warm-up on its handshakes, and be measured cold
  await cache.ready({ members, signal: AbortSignal.timeout(FLEET_TIMEOUT) })
  cache.addEventListener('group:mismatch', ({ detail }) => { process.send?.(detail.group) })
  return {
    memoize: (name, query, { own }) =>
      cache.memoize(name, query, { ttl: TTL, verify, tags: (_value, id) => own?.(id) ?? [] }),
    write: (change, tags) => cache.write(change, { tags }),
    handOver: () => cache.handOver(),
    stop: () => cache.stop()
  }
}

export async function withBentocache (settings: CacheSettings): Promise<TaggedCache> {
  const bento = await startBentocache(settings)
  return {
    memoize: (name, query, { own, inner }) => id => bento.getOrSet({
      key: `${name}:${id}`,
      ttl: TTL,
      factory: async context => {
        const value = await query(id)
        context.setTags([...own?.(id) ?? [], ...inner?.(value) ?? []])
        return value
      }
    }),
    write: async (change, tags) => {
      const result = await change()
      await bento.deleteByTag({ tags })
      return result
    },
    stop: () => bento.disconnectAll()
  }
}
