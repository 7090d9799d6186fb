// The shop's queries with Prisma.

import { PrismaPg } from '@prisma/adapter-pg'
import { PrismaClient } from './generated/client.ts'
import { PAGE_SIZE } from './shop.ts'
import type { Filter, Product, Shop } from './shop.ts'
import type { Groupcache } from 'groupcache'

export function openShop (cache: Groupcache, url: string): Shop {
  const prisma = new PrismaClient({ adapter: new PrismaPg({ connectionString: url }) })

  const product = cache.memoize('product', (id: number) => prisma.product.findUnique({ where: { id } }), {
    ttl: '5m', tags: row => [row === null ? 'products' : `product:${row.id}`]
  })

  const page = cache.memoize('page', ({ category, after }: Filter) => prisma.product.findMany({
    where: { category, id: { gt: after } },
    orderBy: { id: 'asc' },
    take: PAGE_SIZE
  }), { ttl: '5m', tags: rows => ['products', ...rows.map(row => `product:${row.id}`)] })

  async function setPrice (id: number, cents: number): Promise<void> {
    await cache.write(
      () => prisma.$transaction(tx => tx.product.update({ where: { id }, data: { cents } })),
      { tags: row => [`product:${row.id}`] }
    )
  }

  async function add (row: Product): Promise<void> {
    await cache.write(() => prisma.product.create({ data: row }), { tags: ['products'] })
  }

  return { product, page, setPrice, add, close: () => prisma.$disconnect() }
}
