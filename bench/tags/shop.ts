// The shop's API as the manual describes it: every query is memoized with tags, and every write removes a tag.
// Carts and lists of best sellers are built from offers, and an offer is built from a product and its price.

import express from 'express'
import type { Database, Product } from '../service/database.ts'
import type { TaggedCache } from './caches.ts'

const BEST_SELLERS = 8

export interface Offer { id: number, product: Product | undefined, cents: number | undefined }
export interface CartItem extends Offer { quantity: number }

const tagsOf = ({ id }: Offer): string[] => [`product:${id}`, `price:${id}`]

/** @param forgetsRemoval - whether a change of a cart removes nothing, which is the mistake that `verify` finds */
export function createShop (cache: TaggedCache, database: Database, forgetsRemoval: boolean): express.Express {
  const product = cache.memoize('product', async (id: string) => (await database.products([id])).get(id), {
    own: id => [`product:${id}`]
  })
  const price = cache.memoize('price', async (id: string) => (await database.prices([id])).get(id), {
    own: id => [`price:${id}`]
  })
  const offer = cache.memoize('offer', async (id: number): Promise<Offer> => {
    const [found, cents] = await Promise.all([product(String(id)), price(String(id))])
    return { id, product: found, cents }
  }, { inner: tagsOf })
  const bestSellers = cache.memoize('bestSellers', async (category: string) => {
    const ids = await database.page(`${category}/0`)
    return Promise.all(ids.slice(0, BEST_SELLERS).map(id => offer(id)))
  }, { own: category => [`category:${category}`], inner: offers => offers.flatMap(tagsOf) })
  const cart = cache.memoize('cart', async (visitor: string): Promise<CartItem[]> => {
    const lines = await database.cart(visitor)
    return Promise.all(lines.map(async line => ({ ...await offer(line.product), quantity: line.quantity })))
  }, { own: visitor => [`cart:${visitor}`], inner: items => items.flatMap(tagsOf) })

  const app = express()
  app.disable('x-powered-by')
  app.use(express.json({ limit: '10kb' }))
  app.get('/products/:id', async ({ params }, response) => { response.json(await offer(Number(params.id))) })
  app.get('/categories/:id', async ({ params }, response) => { response.json(await bestSellers(params.id)) })
  app.get('/carts/:visitor', async ({ params }, response) => { response.json(await cart(params.visitor)) })
  app.put('/prices/:id', async ({ params: { id }, body }, response) => {
    const { raise } = body as { raise: number }
    response.json(await cache.write(() => database.raisePrice(Number(id), raise), [`price:${id}`]))
  })
  app.put('/carts/:visitor/:id', async ({ params: { visitor, id }, body }, response) => {
    const { quantity } = body as { quantity: number }
    const tags = forgetsRemoval ? [] : [`cart:${visitor}`]
    await cache.write(() => database.putInCart(visitor, Number(id), quantity), tags)
    response.json(quantity)
  })
  return app
}
