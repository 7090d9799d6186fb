// HTTP servers of real members, and an HTTP origin that answers as a test says; closed after each test.

import { once } from 'node:events'
import { createServer } from 'node:http'
import { createHttpServer } from '../../src/tools/http/index.ts'
import { readEvents } from '../../src/tools/cli/event-stream.ts'
import { testNodes } from './clusters.ts'
import type { ClusterSnapshot } from '../../src/tools/http/dashboard/snapshot.ts'
import type { HttpServer, HttpServerOptions } from '../../src/tools/http/index.ts'
import type { StandaloneGroupcache } from '../../src/index.ts'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'

const servers = new Set<HttpServer>()
const origins = new Set<HttpOrigin>()

export interface OpenServer extends HttpServer {
  cache: StandaloneGroupcache
}

export type ServerOptions = Omit<HttpServerOptions, 'cache'>

export async function openServer (options: ServerOptions = {}): Promise<OpenServer> {
  const [server] = await openServers(1, options)
  return server as OpenServer
}

/** Members n0, n1, …, each with an HTTP server. */
export async function openServers (count: number, options: ServerOptions = {}): Promise<OpenServer[]> {
  return Promise.all((await testNodes(count)).map(cache => openAt(cache, options)))
}

export async function openAt (cache: StandaloneGroupcache, options: ServerOptions): Promise<OpenServer> {
  const server = await createHttpServer({ port: 0, ...options, cache })
  servers.add(server)
  return { ...server, cache }
}

/** To be called before the clusters are stopped. */
export async function closeServers (): Promise<void> {
  await Promise.all([...servers].map(server => server.close()))
  await Promise.all([...origins].map(origin => origin.close()))
  servers.clear()
  origins.clear()
}

/** The first snapshot of the live page that meets a condition. */
export async function snapshotOf (
  url: string,
  condition: (snapshot: ClusterSnapshot) => unknown = () => true
): Promise<ClusterSnapshot> {
  for await (const [event, data] of readEvents(await fetch(`${url}/v1/cluster`))) {
    if (event === 'failed') throw new Error(String(data))
    if (event === 'look' && await condition(data as ClusterSnapshot)) return data as ClusterSnapshot
  }
  throw new Error(`the events of ${url} have ended`)
}

type Handler = (request: IncomingMessage, response: ServerResponse) => void

export class HttpOrigin {
  /** Paths that were asked for, in their order. */
  readonly asked: string[] = []
  /** What is answered from now on. */
  handler: Handler
  readonly #server: Server

  private constructor (handler: Handler) {
    this.handler = handler
    this.#server = createServer((request, response) => {
      this.asked.push(request.url ?? '')
      this.handler(request, response)
    })
  }

  static async start (handler: Handler): Promise<HttpOrigin> {
    const origin = new HttpOrigin(handler)
    origin.#server.listen(0, '127.0.0.1')
    await once(origin.#server, 'listening')
    origins.add(origin)
    return origin
  }

  get url (): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  async close (): Promise<void> {
    if (!this.#server.listening) return
    const closed = once(this.#server, 'close')
    this.#server.close()
    this.#server.closeAllConnections()
    await closed
  }
}
