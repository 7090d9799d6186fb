// The shop's API: its most frequent requests, each cached for as long as its data allows.

import express from 'express'
import type { Cache } from './caches.ts'
import type { CartLine, Database, Product } from './database.ts'

const MINUTE = 60_000
const NUMBER = /^\d{1,9}$/

interface Offer extends Product { cents: number | undefined }

export function createShop (cache: Cache, database: Database): express.Express {
  const products = cache.lists('products', ids => database.products(ids), 60 * MINUTE)
  const prices = cache.lists('prices', ids => database.prices(ids), MINUTE)
  const pages = cache.values('pages', page => database.page(page), 5 * MINUTE)
  const searches = cache.values('searches', words => database.search(words), MINUTE)
  // must never be stale, so every change removes the cart
  const carts = cache.values('carts', visitor => database.cart(visitor), 10 * MINUTE)

  const offers = async (ids: readonly number[]): Promise<Offer[]> => {
    const keys = ids.map(String)
    const [found, cents] = await Promise.all([products.getMany(keys), prices.getMany(keys)])
    return found.flatMap((product, i) => product === undefined ? [] : [{ ...product, cents: cents[i] }])
  }
  const cart = async (visitor: string): Promise<Array<{ quantity: number, offer: Offer | undefined }>> => {
    const lines: CartLine[] = await carts.get(visitor) ?? []
    const inCart = new Map((await offers(lines.map(({ product }) => product))).map(offer => [offer.id, offer]))
    return lines.map(({ product, quantity }) => ({ quantity, offer: inCart.get(product) }))
  }

  const app = express()
  app.disable('x-powered-by')
  app.use(express.json({ limit: '10kb' }))
  for (const name of ['product', 'category', 'page']) {
    app.param(name, (_request, response, next, value: string) => {
      if (NUMBER.test(value)) next()
      else response.status(400).json({ error: `${name}: expected a number, got ${JSON.stringify(value)}` })
    })
  }

  app.get('/products/:product', async ({ params }, response) => {
    const [offer] = await offers([Number(params.product)])
    if (offer === undefined) response.status(404).json({ error: `there is no product ${params.product}` })
    else response.json(offer)
  })
  app.get('/categories/:category/:page', async ({ params }, response) => {
    response.json(await offers(await pages.get(`${params.category}/${params.page}`) ?? []))
  })
  app.get('/search/:words', async ({ params }, response) => {
    response.json(await offers(await searches.get(params.words.trim().toLowerCase()) ?? []))
  })
  app.get('/carts/:visitor', async ({ params }, response) => { response.json(await cart(params.visitor)) })
  app.put(
    '/carts/:visitor/:product',
    async (
      {
        params,
        body
      }: express.Request<{ visitor: string, product: string }, unknown, { quantity?: unknown } | undefined>,
      response
    ) => {
      const quantity = body?.quantity
      if (!Number.isSafeInteger(quantity)) {
        response.status(400).json({ error: `quantity: expected a whole number, got ${JSON.stringify(quantity)}` })
        return
      }
      await database.putInCart(params.visitor, Number(params.product), quantity as number)
      await carts.remove(params.visitor)
      response.json(await cart(params.visitor))
    }
  )
  app.use((err: Error, _request: express.Request, response: express.Response, _next: express.NextFunction) => {
    console.error(String(err))
    response.status(500).json({ error: 'try again later' })
  })
  return app
}
