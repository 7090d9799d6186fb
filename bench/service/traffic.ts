// A shop's traffic, sent as a load balancer would: over persistent connections that are spread over all workers.

import { Client } from 'undici'

/** Milliseconds. */
const TIMEOUT = 20_000
/** Persistent connections. More are opened while requests wait, and closed afterwards. */
const KEPT_PER_WORKER = 10
/** The most requests in flight at a steady rate, so that a shop that falls behind is not overwhelmed. */
const MOST_OPEN = 1_000
/** Error codes of a connection that its worker has closed. */
const CLOSED = ['ECONNRESET', 'EPIPE', 'UND_ERR_SOCKET']

/** The result of a period of traffic. */
export interface Visits {
  seconds: number
  /** Milliseconds that each request took. */
  took: number[]
  failed: number
  /** Requests that were sent again because their connection was closed, as a load balancer does. */
  retried: number
  /** Responses that lacked a change which had been acknowledged before they were requested. */
  stale: number
}

export interface Target {
  /** The prefix of the visitors' names, which keeps the carts of different shops apart. */
  name: string
  port: number
  workers: number
}

export abstract class Traffic {
  protected readonly name: string
  readonly #origin: string
  readonly #kept: number
  /** Idle connections, the longest idle first. */
  readonly #free: Client[] = []
  readonly #busy = new Set<Client>()
  #visits = { took: [] as number[], failed: 0, retried: 0, stale: 0 }

  constructor ({ name, port, workers }: Target) {
    this.name = name
    this.#origin = `http://127.0.0.1:${port}`
    this.#kept = KEPT_PER_WORKER * workers
  }

  /** Chooses the next request, sends it, and checks the response. */
  protected abstract request (): Promise<void>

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
    try {
      await this.request()
    } catch (err) {
      if (this.#visits.failed++ === 0) console.error(`a request to ${this.name} failed: ${String(err)}`)
    }
    this.#visits.took.push(performance.now() - began)
  }

  protected countStale (): void {
    this.#visits.stale++
  }

  protected put (path: string, body: object): Promise<string> {
    return this.#ask('PUT', path, JSON.stringify(body))
  }

  protected get (path: string): Promise<string> {
    return this.#ask('GET', path, null)
  }

  async #ask (method: 'GET' | 'PUT', path: string, body: string | null): Promise<string> {
    try {
      return await this.#send(this.#connection(), method, path, body)
    } catch (err) {
      if (!CLOSED.includes((err as { code?: string }).code ?? '')) throw err
      this.#visits.retried++
      // a kept connection may lead to the same worker
      return this.#send(this.#newConnection(), method, path, body)
    }
  }

  async #send (client: Client, method: 'GET' | 'PUT', path: string, body: string | null): Promise<string> {
    this.#busy.add(client)
    try {
      const response = await client.request({
        method,
        path,
        body,
        headers: body === null ? {} : { 'content-type': 'application/json' }
      })
      const text = await response.body.text()
      if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}`)
      return text
    } finally {
      this.#busy.delete(client)
      if (this.#free.length < this.#kept) this.#free.push(client)
      else void client.close()
    }
  }

  /** The one that has waited longest, so that requests are spread over all workers. */
  #connection (): Client {
    const isFull = this.#free.length + this.#busy.size >= this.#kept
    return (isFull ? this.#free.shift() : undefined) ?? this.#newConnection()
  }

  #newConnection (): Client {
    return new Client(this.#origin, { headersTimeout: TIMEOUT, bodyTimeout: TIMEOUT })
  }
}
