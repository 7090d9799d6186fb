// What the shop offers its HTTP routes, and the parts that do not depend on the ORM.

import type { Groupcache } from 'groupcache'

export interface Product { id: number, category: string, cents: number }
/** A page holds the products of a category whose id is greater than `after`. */
export interface Filter { category: string, after: number }

export interface Shop {
  product (id: number): Promise<Product | null>
  page (filter: Filter): Promise<Product[]>
  setPrice (id: number, cents: number): Promise<void>
  add (product: Product): Promise<void>
  close (): Promise<void>
}

export const PAGE_SIZE = 10
const RATES = new Map([['EUR', 1], ['USD', 1.25]])

/** A function of three arguments whose result is built from another cached result, and inherits its tags. */
export function cachedQuote (cache: Groupcache, { product }: Shop) {
  return cache.memoize('quote', async (id: number, count: number, currency: string) => {
    const [row, rate] = [await product(id), RATES.get(currency)]
    return row === null || rate === undefined ? null : { total: row.cents * count * rate, currency }
  }, { ttl: '5m' })
}
