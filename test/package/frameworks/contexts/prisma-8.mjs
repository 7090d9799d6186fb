// The recipe for Prisma 8 in docs/with-your-database.md. Its queries are thenables that begin when they are awaited.

import { defineContract, postgres15, postgresDriver } from '@prisma/orm-postgres/contract-builder'
import postgres from '@prisma/orm-postgres/runtime'
import { IDS, NEW, declined, members, pool, report, unlessDeclined } from './shop.mjs'

const requiredCapabilities = [...postgres15, ...postgresDriver]
const contract = defineContract({ requiredCapabilities }, ({ field, model, type }) => {
  const fields = { id: field.column(type.Int()).id(), cents: field.column(type.Int()) }
  return { models: { Product: model('Product', { fields }).sql({ table: 'products' }) } }
})
const db = postgres({ contract, pg: pool })

const shops = members.map(cache => {
  const product = cache.memoize('product', id => db.orm.public.Product.first({ id }), {
    ttl: '5m', tags: row => [row === null ? 'products' : `product:${row.id}`]
  })

  const setPrice = (id, cents) => cache.write(
    () => db.transaction(tx => tx.orm.public.Product.where({ id }).updateFirst({ cents })),
    { tags: row => row === null ? [] : [`product:${row.id}`] }
  )

  const list = cache.memoize('list', () => db.orm.public.Product.all(), {
    tags: rows => ['products', ...rows.map(row => `product:${row.id}`)]
  })
  return { cache, product, setPrice, list }
})
const [writer, other] = shops

const pricesOf = async id => (await Promise.all(shops.flatMap(({ product, list }) => [
  product(id), list().then(rows => rows.find(row => row.id === id))
]))).map(row => row?.cents ?? null)

const seen = { afterRollback: [], afterCommit: [] }
for (const id of IDS) {
  await writer.cache.write(() => db.transaction(async tx => {
    await tx.orm.public.Product.where({ id }).updateFirst({ cents: NEW })
    await pricesOf(id)
    throw declined
  })).catch(unlessDeclined)
  seen.afterRollback.push(...await pricesOf(id))
  await writer.setPrice(id, NEW)
  seen.afterCommit.push(...await pricesOf(id))
}
await other.setPrice(0, NEW)
seen.beforeInsert = await pricesOf(0)
await other.cache.write(() => db.orm.public.Product.create({ id: 0, cents: NEW }), { tags: ['products'] })
seen.afterInsert = await pricesOf(0)
await report(seen)
