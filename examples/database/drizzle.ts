// The shop's queries with Drizzle.

import { and, eq, gt } from 'drizzle-orm'
import { drizzle } from 'drizzle-orm/node-postgres'
import { integer, pgTable, text } from 'drizzle-orm/pg-core'
import { PAGE_SIZE } from './shop.ts'
import type { Filter, Product, Shop } from './shop.ts'
import type { Groupcache } from 'groupcache'

const products = pgTable('products', {
  id: integer().primaryKey(),
  category: text().notNull(),
  cents: integer().notNull()
})

export function openShop (cache: Groupcache, url: string): Shop {
  const db = drizzle(url)

  const product = cache.memoize('product', async (id: number) => {
    const rows = await db.select().from(products).where(eq(products.id, id))
    return rows.at(0) ?? null
  }, { ttl: '5m', tags: row => [row === null ? 'products' : `product:${row.id}`] })

  const page = cache.memoize('page', ({ category, after }: Filter) => db.select().from(products)
    .where(and(eq(products.category, category), gt(products.id, after)))
    .orderBy(products.id)
    .limit(PAGE_SIZE),
  { ttl: '5m', tags: rows => ['products', ...rows.map(row => `product:${row.id}`)] })

  async function setPrice (id: number, cents: number): Promise<void> {
    await cache.write(
      () => db.transaction(tx => tx.update(products).set({ cents }).where(eq(products.id, id)).returning()),
      { tags: rows => rows.map(row => `product:${row.id}`) }
    )
  }

  async function add (row: Product): Promise<void> {
    await cache.write(() => db.insert(products).values(row), { tags: ['products'] })
  }

  return { product, page, setPrice, add, close: () => db.$client.end() }
}
