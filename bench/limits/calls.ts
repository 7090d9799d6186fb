// The calls that the benchmark of the limits makes, each at a given size.

import { setTimeout as sleep } from 'node:timers/promises'
import type { Groupcache } from 'groupcache'

/** Milliseconds after which the callers of a hanging source give up. */
const PATIENCE = 1_000

export interface Call {
  /** The usual size. */
  readonly size: number
  /** What hangs: the database, or else the other member. */
  readonly source: 'database' | 'member'
  /** Stores the values that the call needs. This is not measured, and nothing hangs yet. */
  readonly prepare?: (size: number) => Promise<void>
  /** Makes the call, or as many as `size` at once. */
  readonly run: (size: number) => Array<Promise<unknown>>
}

const times = <T>(count: number, make: (key: string) => T): T[] => Array.from({ length: count }, (_, i) => make(`${i}`))
const keys = (count: number): string[] => times(count, key => key)

async function expectKeys (listing: AsyncIterable<string>, size: number): Promise<void> {
  const missing = new Set(keys(size))
  for await (const key of listing) missing.delete(key)
  if (missing.size > 0) throw new RangeError(`${missing.size} keys were not listed`)
}

/** Both members call this, so that they have the same groups. */
export function callsOf (cache: Groupcache, hangs: boolean): Record<string, Call> {
  const query = async (id: string): Promise<object> => {
    await (hangs ? new Promise(() => {}) : sleep(1))
    return { id }
  }
  const wait = hangs ? { timeout: PATIENCE } : {}
  const options = hangs ? { loadTimeout: PATIENCE } : {}
  const loaded = cache.group('loaded', { ...options, load: query })
  const batched = cache.group('batched', { ...options, loadMany: ids => Promise.all(ids.map(query)) })
  const plain = cache.group<unknown>('plain')
  const stored = cache.group<unknown>('stored')
  const memoized = cache.memoize('memoized', query, options)
  const tagged = cache.memoize('tagged', query, { ...options, tags: (_row, id) => [`row:${id}`] })
  const balance = cache.memoize('balance', async (day: number): Promise<unknown> =>
    day === 0 ? query('0') : balance(day - 1), options)
  const database = (size: number, run: Call['run']): Call => ({ size, source: 'database', run })
  const member = (size: number, run: Call['run']): Call => ({ size, source: 'member', run })
  const fill = (size: number): Promise<void> => stored.setMany(times(size, key => [key, { key }]), { ttl: '1h' })
  const filled = (size: number, run: Call['run']): Call => ({ ...member(size, run), prepare: fill })
  const large = new Uint8Array(1_000_000)
  return {
    get: database(5_000, size => times(size, key => loaded.get(key, wait))),
    'get of one key': database(5_000, size => times(size, () => loaded.get('0', wait))),
    getEntry: database(5_000, size => times(size, key => loaded.getEntry(key, wait))),
    getMany: database(5_000, size => [batched.getMany(keys(size), wait)]),
    getManySettled: database(5_000, size => [loaded.getManySettled(keys(size), wait)]),
    getOrSet: database(5_000, size => times(size, key => plain.getOrSet(key, () => query(key), wait))),
    memoize: database(5_000, size => times(size, key => memoized(key))),
    'memoize, nested': database(500, size => [balance(size)]),
    'memoize, amid removals': database(1_000, size => times(size, key =>
      Promise.all([tagged(key), sleep(Number(key) / 100).then(() => cache.removeByTag(`other:${key}`))]))),
    write: database(5_000, size => times(size, key =>
      cache.write<unknown>(() => hangs ? sleep(PATIENCE) : query(key), { tags: [`row:${key}`] }))),
    claim: member(5_000, size => times(size, async key => {
      const claim = await plain.claim(key)
      if ('set' in claim) await claim.set(key)
    })),
    has: member(5_000, size => times(size, key => stored.has(key))),
    peek: filled(5_000, size => times(size, async key => stored.peek(key))),
    keys: filled(5_000, size => [expectKeys(stored.keys(), size)]),
    touch: filled(5_000, size => times(size, key => stored.touch(key, { ttl: '2h' }))),
    'touch, shorter': filled(5_000, size => times(size, key => stored.touch(key, { ttl: '30m' }))),
    locate: member(5_000, size => times(size, key => stored.locate(key))),
    set: member(5_000, size => times(size, key => stored.set(key, { key }))),
    setMany: member(5_000, size => [stored.setMany(times(size, key => [key, { key }]))]),
    'setMany of 1 MB each': member(100, size => [stored.setMany(times(size, key => [key, large]))]),
    remove: member(5_000, size => times(size, key => stored.remove(key))),
    removeMany: member(5_000, size => [stored.removeMany(keys(size))]),
    removeByTag: member(5_000, size => times(size, key => cache.removeByTag(`row:${key}`))),
    expire: member(5_000, size => times(size, key => stored.expire(key))),
    expireByTag: member(5_000, size => times(size, key => stored.expireByTag(`row:${key}`))),
    clear: member(5_000, size => times(size, () => stored.clear()))
  }
}
