// The shop's traffic, sent as a load balancer would: over persistent connections that are spread over all workers.

import { Client } from 'undici'
import { generator, zipf } from '../zipf.js'
import { CATEGORIES, PRODUCTS, WORDS } from './database.js'

/** Milliseconds. */
const TIMEOUT = 20_000
/** Persistent connections. More are opened while requests wait, and closed afterwards. */
const KEPT = 40
/** The most requests in flight at a steady rate, so that a shop that falls behind is not overwhelmed. */
const MOST_OPEN = 1_000
/** Error codes of a connection that its worker has closed. */
const CLOSED = ['ECONNRESET', 'EPIPE', 'UND_ERR_SOCKET']
const VISITORS = 2_000
/** Products that a visitor puts in the cart again and again. */
const FAVOURITES = 3

/** The result of a period of traffic. */
export interface Visits {
  seconds: number
  /** Milliseconds that each request took. */
  took: number[]
  failed: number
  /** Requests that were sent again because their connection was closed, as a load balancer does. */
  retried: number
  /** Carts that lacked a change which had been acknowledged before they were requested. */
  stale: number
}

export class Visitors {
  readonly #origin: string
  readonly #name: string
  readonly #random: () => number
  readonly #product: () => number
  readonly #category: () => number
  readonly #words: () => number
  /** Idle connections, the longest idle first. */
  readonly #free: Client[] = []
  readonly #busy = new Set<Client>()
  /** The latest quantity of each cart line, by its path. Quantities only grow, so a smaller one is stale. */
  readonly #quantities = new Map<string, number>()
  /** Lines that are being changed, or whose change failed: in the end they may have either quantity. */
  readonly #unknown = new Set<string>()
  #visits = { took: [] as number[], failed: 0, retried: 0, stale: 0 }

  /** @param name - the prefix of the visitors' names, which keeps the carts of different shops apart */
  constructor (port: number, name: string, seed: number) {
    this.#origin = `http://127.0.0.1:${port}`
    this.#name = name
    this.#random = generator(seed)
    this.#product = zipf(PRODUCTS, 1, this.#random)
    this.#category = zipf(CATEGORIES, 1, this.#random)
    this.#words = zipf(WORDS[0].length * WORDS[1].length * WORDS[2].length, 1, this.#random)
  }

  /** Sends `count` requests as fast as they are answered, `inFlight` at a time. */
  async atFullSpeed (count: number, inFlight: number): Promise<Visits> {
    const began = performance.now()
    let sent = 0
    await Promise.all(Array.from({ length: inFlight }, async () => { while (sent++ < count) await this.#visit() }))
    return this.#end(began)
  }

  /** Sends `rate` requests per second, however long the answers take, until `isOver`. Waits for the last answers. */
  async atRate (rate: number, isOver: () => boolean): Promise<Visits> {
    const began = performance.now()
    const open = new Set<Promise<void>>()
    for (let sent = 0; !isOver();) {
      for (const due = (performance.now() - began) * rate / 1_000; sent < due && open.size < MOST_OPEN; sent++) {
        const visit = this.#visit().finally(() => { open.delete(visit) })
        open.add(visit)
      }
      await new Promise(resolve => { setTimeout(resolve, 1) })
    }
    await Promise.all(open)
    return this.#end(began)
  }

  async close (): Promise<void> {
    await Promise.all([...this.#free, ...this.#busy].map(client => client.destroy()))
  }

  #end (began: number): Visits {
    const visits = { ...this.#visits, seconds: (performance.now() - began) / 1_000 }
    this.#visits = { took: [], failed: 0, retried: 0, stale: 0 }
    return visits
  }

  async #visit (): Promise<void> {
    const began = performance.now()
    const what = this.#random()
    const someone = `/carts/${this.#name}${this.#below(VISITORS)}`
    const line = `${someone}/${this.#below(FAVOURITES)}`
    try {
      if (what < 0.75) await this.#get(`/products/${this.#product() * 7_907 % PRODUCTS}`)
      else if (what < 0.9) await this.#get(`/categories/${this.#category()}/${Math.floor(this.#random() ** 3 * 5)}`)
      else if (what < 0.95) await this.#get(`/search/${this.#threeWords()}`)
      else if (what < 0.99 || this.#unknown.has(line)) await this.#readCart(someone)
      else await this.#changeCart(line)
    } catch (err) {
      if (this.#visits.failed++ === 0) console.error(`a request to ${this.#name} failed: ${String(err)}`)
    }
    this.#visits.took.push(performance.now() - began)
  }

  async #readCart (path: string): Promise<void> {
    const expected = Array.from({ length: FAVOURITES }, (_, i) => this.#quantities.get(`${path}/${i}`) ?? 0)
    const lines = JSON.parse(await this.#get(path)) as Array<{ quantity: number, offer: { id: number } }>
    const isStale = expected.some((quantity, i) => quantity > (lines.find(({ offer }) => offer.id === i)?.quantity ?? 0))
    if (isStale) this.#visits.stale++
  }

  async #changeCart (line: string): Promise<void> {
    this.#unknown.add(line)
    const quantity = (this.#quantities.get(line) ?? 0) + 1
    await this.#ask('PUT', line, JSON.stringify({ quantity }))
    this.#quantities.set(line, quantity)
    this.#unknown.delete(line)
  }

  #get (path: string): Promise<string> {
    return this.#ask('GET', path, null)
  }

  async #ask (method: 'GET' | 'PUT', path: string, body: string | null): Promise<string> {
    try {
      return await this.#send(method, path, body)
    } catch (err) {
      if (!CLOSED.includes((err as { code?: string }).code ?? '')) throw err
      this.#visits.retried++
      return this.#send(method, path, body)
    }
  }

  async #send (method: 'GET' | 'PUT', path: string, body: string | null): Promise<string> {
    const client = this.#connection()
    try {
      const response = await client.request({ method, path, body, headers: body === null ? {} : { 'content-type': 'application/json' } })
      const text = await response.body.text()
      if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}`)
      return text
    } finally {
      this.#busy.delete(client)
      if (this.#free.length < KEPT) this.#free.push(client)
      else void client.close()
    }
  }

  /** The one that has waited longest, so that requests are spread over all workers. */
  #connection (): Client {
    const isFull = this.#free.length + this.#busy.size >= KEPT
    const client = (isFull ? this.#free.shift() : undefined) ?? new Client(this.#origin, { headersTimeout: TIMEOUT, bodyTimeout: TIMEOUT })
    this.#busy.add(client)
    return client
  }

  #threeWords (): string {
    const n = this.#words()
    return WORDS.map((words, i) => words[Math.floor(n / [1, 8, 80][i]!) % words.length]).join('%20')
  }

  #below (end: number): number {
    return Math.floor(this.#random() * end)
  }
}
