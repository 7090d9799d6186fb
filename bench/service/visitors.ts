// The requests of the shop's visitors, and the check that their carts are never stale.

import { generator, zipf } from '../zipf.ts'
import { CATEGORIES, PRODUCTS, WORDS } from './database.ts'
import { Traffic, type Target } from './traffic.ts'

const VISITORS = 2_000
/** Products that a visitor puts in the cart again and again. */
const FAVOURITES = 3

export class Visitors extends Traffic {
  readonly #random: () => number
  readonly #product: () => number
  readonly #category: () => number
  readonly #words: () => number
  /** The latest quantity of each cart line, by its path. Quantities only grow, so a smaller one is stale. */
  readonly #quantities = new Map<string, number>()
  /** Lines that are being changed, or whose change failed: in the end they may have either quantity. */
  readonly #unknown = new Set<string>()

  constructor (target: Target, seed: number) {
    super(target)
    this.#random = generator(seed)
    this.#product = zipf(PRODUCTS, 1, this.#random)
    this.#category = zipf(CATEGORIES, 1, this.#random)
    this.#words = zipf(WORDS[0].length * WORDS[1].length * WORDS[2].length, 1, this.#random)
  }

  protected async request (): Promise<void> {
    const what = this.#random()
    const someone = `/carts/${this.name}${this.#below(VISITORS)}`
    const line = `${someone}/${this.#below(FAVOURITES)}`
    if (what < 0.75) await this.get(`/products/${this.#product() * 7_907 % PRODUCTS}`)
    else if (what < 0.9) await this.get(`/categories/${this.#category()}/${Math.floor(this.#random() ** 3 * 5)}`)
    else if (what < 0.95) await this.get(`/search/${this.#threeWords()}`)
    else if (what < 0.99 || this.#unknown.has(line)) await this.#readCart(someone)
    else await this.#changeCart(line)
  }

  async #readCart (path: string): Promise<void> {
    const expected = Array.from({ length: FAVOURITES }, (_, i) => this.#quantities.get(`${path}/${i}`) ?? 0)
    const lines = JSON.parse(await this.get(path)) as Array<{ quantity: number, offer: { id: number } }>
    const isStale = expected.some(
      (quantity, i) => quantity > (lines.find(({ offer }) => offer.id === i)?.quantity ?? 0)
    )
    if (isStale) this.countStale()
  }

  async #changeCart (line: string): Promise<void> {
    this.#unknown.add(line)
    const quantity = (this.#quantities.get(line) ?? 0) + 1
    await this.put(line, { quantity })
    this.#quantities.set(line, quantity)
    this.#unknown.delete(line)
  }

  #threeWords (): string {
    const n = this.#words()
    return WORDS.map((words, i) => words[Math.floor(n / [1, 8, 80][i]!) % words.length]).join('%20')
  }

  #below (end: number): number {
    return Math.floor(this.#random() * end)
  }
}
