// The requests of the shop's visitors, of which 5 % write, and the check of every price and cart that they read.
// Prices and quantities only grow. So a response is stale if it has a smaller one than a write that had been
// acknowledged before the request began.

import { CATEGORIES, PRODUCTS } from '../service/database.ts'
import { Traffic, type Target } from '../service/traffic.ts'
import { generator, zipf } from '../zipf.ts'
import type { CartItem, Offer } from './shop.ts'

/** The products that visitors look at. */
const POPULAR = 2_000
const VISITORS = 200
/** Products that a visitor puts in the cart again and again. */
const FAVOURITES = 3

export class Visitors extends Traffic {
  /** While this is set, every request changes the price of a random product. */
  onlyWrites = false
  readonly #random: () => number
  readonly #product: () => number
  readonly #category: () => number
  /** The acknowledged writes, by their path. */
  readonly #writes = new Map<string, Array<{ value: number, at: number }>>()
  /** Cart lines that are being changed, or whose change failed. A second change could overtake the first. */
  readonly #changing = new Set<string>()
  /** A product of the latest response. Its price is the next to change, so that removals meet cached values. */
  #lastSeen = 0

  constructor (target: Target, seed: number) {
    super(target)
    this.#random = generator(seed)
    this.#product = zipf(POPULAR, 1, this.#random)
    this.#category = zipf(CATEGORIES, 1, this.#random)
  }

  protected async request (): Promise<void> {
    const what = this.#random()
    const visitor = Math.floor(this.#random() * VISITORS)
    const cart = `/carts/${this.name}-${visitor}`
    const lines = Array.from({ length: FAVOURITES }, (_, i) => `${cart}/${visitor + i}`)
    const line = lines[Math.floor(this.#random() * FAVOURITES)] as string
    if (this.onlyWrites) await this.#write(`/prices/${Math.floor(what * PRODUCTS)}`, { raise: 1 })
    else if (what < 0.65) await this.#read(`/products/${this.#product()}`)
    else if (what < 0.85) await this.#read(`/categories/${this.#category()}`)
    else if (what < 0.95) await this.#read(cart, lines)
    else if (what < 0.975 || this.#changing.has(line)) await this.#write(`/prices/${this.#lastSeen}`, { raise: 1 })
    else await this.#changeCart(line)
  }

  /** @param lines - the paths of the lines that the response may have, if it is a cart */
  async #read (path: string, lines: readonly string[] = []): Promise<void> {
    const began = performance.now()
    const items = [JSON.parse(await this.get(path)) as Offer | Offer[]].flat() as Array<Offer & Partial<CartItem>>
    const isStale = (written: string, seen = 0): boolean =>
      this.#writes.get(written)?.some(({ value, at }) => at < began && value > seen) ?? false
    const hasStalePrice = items.some(({ id, cents }) => isStale(`/prices/${id}`, cents))
    const hasStaleLine = lines.some(line => isStale(line, items.find(({ id }) => line === `${path}/${id}`)?.quantity))
    if (hasStalePrice || hasStaleLine) this.countStale()
    this.#lastSeen = items.at(-1)?.id ?? this.#lastSeen
  }

  async #changeCart (line: string): Promise<void> {
    this.#changing.add(line)
    await this.#write(line, { quantity: (this.#writes.get(line)?.length ?? 0) + 1 })
    this.#changing.delete(line)
  }

  async #write (path: string, body: object): Promise<void> {
    const value = Number(await this.put(path, body))
    this.#writes.set(path, [...this.#writes.get(path) ?? [], { value, at: performance.now() }])
  }
}
