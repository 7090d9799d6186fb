// What the benchmark asks of a cache, and how groupcache and Redis do it.

import { Keyv } from 'keyv'
import { KeyvGroupcache } from 'groupcache/keyv'
import driver from 'groupcache/unstorage'
import { catalogue, type Product, type ShapeName } from './catalogue.ts'
import type { Groupcache } from 'groupcache'
import type { Redis } from 'ioredis'

export interface Side {
  /** Calls a memoized function whose result has tags. */
  call (shape: ShapeName, id: number): Promise<unknown>
  /** Gets rows, and loads the missing ones together. */
  getMany (keys: string[]): Promise<Product[]>
  removeTag (tag: string): Promise<unknown>
  readonly keyv: Keyv<Product>
  getItem (key: string): Promise<unknown>
  setItem (key: string, text: string): Promise<unknown>
  clear (): Promise<unknown>
}

const TTL_SECONDS = 3_600
const ttl = 1_000 * TTL_SECONDS

export async function groupcacheSide (cache: Groupcache, scale: number): Promise<Side> {
  const shapes = catalogue(scale)
  // the other members run a compiled program, so their source text would be another version
  const version = 'bench'
  const functions = new Map(Object.entries(shapes).map(([name, { make, tags }]) =>
    [name, cache.memoize(name, (id: number) => Promise.resolve(make(id)), { ttl, tags, version })]))
  const products = cache.group('products', {
    ttl, loadMany: keys => keys.map(key => shapes['One row'].make(Number(key)) as Product)
  })
  const keyv = new Keyv<Product>({ store: new KeyvGroupcache(cache), ttl })
  const storage = driver({ cache, ttl: TTL_SECONDS })
  // both open their groups at the first call
  await Promise.all([keyv.has('none'), storage.getItem('none')])
  return {
    call: (shape, id) => functions.get(shape)?.(id) as Promise<unknown>,
    getMany: keys => products.getMany(keys),
    removeTag: tag => cache.write(() => {}, { tags: [tag] }),
    keyv,
    getItem: key => storage.getItem(key),
    setItem: (key, text) => storage.setItem?.(key, text, {}),
    clear: () => cache.clear()
  }
}

/** Cache-aside with JSON. A tag is a set of the keys that have it. */
export function redisSide (redis: Redis, scale: number): Side {
  const shapes = catalogue(scale)
  const store = {
    get: async (key: string) => await redis.get(key) ?? undefined,
    set: (key: string, text: string) => redis.setex(key, TTL_SECONDS, text),
    delete: async (key: string) => await redis.del(key) === 1,
    clear: async () => { await redis.flushdb() }
  }
  return {
    async call (shape, id) {
      const key = `${shape}:${id}`
      const text = await redis.get(key)
      if (text !== null) return JSON.parse(text) as unknown
      const value = shapes[shape].make(id)
      const commands = redis.pipeline().setex(key, TTL_SECONDS, JSON.stringify(value))
      for (const tag of shapes[shape].tags(value)) commands.sadd(tag, key)
      await commands.exec()
      return value
    },
    async getMany (keys) {
      const loaded: string[] = []
      const products = (await redis.mget(keys)).map((text, i) => {
        if (text !== null) return JSON.parse(text) as Product
        const product = shapes['One row'].make(Number(keys[i])) as Product
        loaded.push(keys[i] as string, JSON.stringify(product))
        return product
      })
      if (loaded.length > 0) await redis.mset(loaded)
      return products
    },
    removeTag: async tag => redis.del(tag, ...await redis.smembers(tag)),
    keyv: new Keyv<Product>({ store, ttl }),
    getItem: key => redis.get(key),
    setItem: store.set,
    clear: store.clear
  }
}
