// One process of the shop: Fastify in front of the cached queries. main.ts starts three.

import Fastify from 'fastify'
import { createGroupcache, host } from 'groupcache'
import { cachedQuote } from './shop.ts'
import type { Product } from './shop.ts'

const { ORM, DATABASE_URL = '', CLUSTER } = process.env
const { openShop } = ORM === 'Prisma' ? await import('./prisma.ts') : await import('./drizzle.ts')

const app = Fastify()
// host() finds the processes of this machine; docs/deploying.md has the settings for production
const cache = await createGroupcache({ cluster: CLUSTER, discovery: [host()], listen: ['127.0.0.1:0'], log: app.log })
const shop = openShop(cache, DATABASE_URL)
const quote = cachedQuote(cache, shop)

interface Request { Params: Record<string, string>, Querystring: Record<string, string>, Body: Product }

app.get<Request>('/products/:id', ({ params }) => shop.product(Number(params.id)))
app.get<Request>('/products', ({ query }) => shop.page({ category: query.category, after: Number(query.after) }))
app.get<Request>('/quotes/:id', ({ params, query }) => quote(Number(params.id), Number(query.count), query.currency))
app.put<Request>('/products/:id', ({ params, body }) => shop.setPrice(Number(params.id), body.cents).then(() => ({})))
app.post<Request>('/products', ({ body }) => shop.add(body).then(() => ({})))
app.get('/stats', () => cache.stats())

app.addHook('preClose', () => cache.handOver())
app.addHook('onClose', async () => {
  await cache.stop()
  await shop.close()
})

await cache.ready({ members: 3, signal: AbortSignal.timeout(60_000) })
process.send?.(await app.listen({ host: '127.0.0.1', port: 0 }))
process.once('disconnect', () => { void app.close() })
