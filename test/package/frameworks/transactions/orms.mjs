// One table through each ORM. `transaction` on the client of a transaction nests with a savepoint.

export const orms = {
  async TypeORM (url) {
    const { DataSource, EntitySchema } = await import('typeorm')
    const columns = { id: { type: 'int', primary: true }, cents: { type: 'int' } }
    const Product = new EntitySchema({ name: 'products', columns })
    const source = await new DataSource({ type: 'postgres', url, entities: [Product] }).initialize()
    return {
      client: source.manager,
      find: (client, id) => client.findOneBy(Product, { id }),
      update: (client, id, cents) => client.update(Product, { id }, { cents }),
      transaction: (client, work) => client.transaction(work)
    }
  },

  async Prisma (url) {
    const { PrismaPg } = await import('@prisma/adapter-pg')
    const { PrismaClient } = await import('./generated/client.ts')
    return {
      client: new PrismaClient({ adapter: new PrismaPg({ connectionString: url }) }),
      find: (client, id) => client.product.findUnique({ where: { id } }),
      update: (client, id, cents) => client.product.update({ where: { id }, data: { cents } }),
      transaction: (client, work) => client.$transaction(work, { maxWait: 60_000, timeout: 60_000 })
    }
  },

  async Drizzle (url) {
    const { eq } = await import('drizzle-orm')
    const { drizzle } = await import('drizzle-orm/node-postgres')
    const { integer, pgTable } = await import('drizzle-orm/pg-core')
    const products = pgTable('products', { id: integer().primaryKey(), cents: integer() })
    return {
      client: drizzle(url),
      find: async (client, id) => (await client.select().from(products).where(eq(products.id, id)))[0],
      update: (client, id, cents) => client.update(products).set({ cents }).where(eq(products.id, id)),
      transaction: (client, work) => client.transaction(work)
    }
  }
}
