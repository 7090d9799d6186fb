// The side door of a member: HTTP for programs in any language, for the command line, and for the live page.

import { serve as listen } from '@hono/node-server'
import { InvalidParametersError } from '@libp2p/interface'
import { once } from 'node:events'
import { Server as NetServer } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { Hono } from 'hono'
import { bodyLimit } from 'hono/body-limit'
import { secureHeaders } from 'hono/secure-headers'
import { sideDoorSettings } from './options.js'
import { Board, EventStreams } from './board.js'
import { failure, refuse, serve, insiderOf, isReady, managedOf } from './context.js'
import { guards } from './guard.js'
import { servePage } from './page.js'
import { Watch } from './watch.js'
import { operate, deleteValue, getValue, placeInPath, putValue, sendToOrigin } from './values.js'
import { askOrigin } from './origin.js'
import { turnsOf } from './relay.js'
import { MAX_NAME_BYTES } from '../../util/constants.js'
import { DuplicateGroupError } from '../../api/errors.js'
import type { MiddlewareHandler } from 'hono'
import type { SideDoorOptions, SideDoorSettings } from './options.js'
import type { Group } from '../../api/types/group.js'
import type { Server, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Door, DoorContext, DoorEnv } from './context.js'
import type { AskOrigin } from './origin.js'

export interface SideDoor {
  /** For example `http://127.0.0.1:4580`. */
  readonly url: string
  readonly port: number
  /** The groups that this door created. Their values are encoded answers; use the side door to read them. */
  readonly groups: ReadonlyMap<string, Group<Uint8Array>>
  /** Stops listening, and waits up to five seconds for the requests under way. The member keeps running. */
  close (): Promise<void>
}

/** Milliseconds that `close` waits for requests under way, and between two looks at whether any are left. */
const MAX_CLOSING = 5_000
const CLOSING_LOOK = 20
/**
 * Keys and tokens that go into a URL are up to three times as long there; Node's own limit for all headers is 16 KiB.
 */
const MAX_HEADER_BYTES = 256 * 1024

/**
 * Opens the side door of a member. Its groups are created on the member, so the member must not have groups of these
 * names yet.
 *
 * @throws InvalidParametersError when an option is wrong, or `host` is not loopback and there is no token
 * @throws DuplicateGroupError when the member has a group of one of the names
 * @throws whatever Node says when it cannot listen
 */
export async function createSideDoor (options: SideDoorOptions): Promise<SideDoor> {
  const settings = sideDoorSettings(options)
  let app: DoorApp | undefined
  const server = listen({
    fetch: (request, env) => (app as DoorApp).fetch(request, env),
    hostname: settings.host,
    port: settings.port,
    // by default Hono's server replaces the Request and Response of the whole process
    overrideGlobalObjects: false,
    serverOptions: {
      keepAliveTimeout: settings.keepAliveTimeout,
      requestTimeout: settings.timeout,
      headersTimeout: Math.min(settings.timeout, 10_000),
      maxHeaderSize: MAX_HEADER_BYTES
    }
  }) as Server
  // listens before creating the groups: a member cannot drop a group, and the caller may want to try another port
  await once(server, 'listening')
  try {
    app = createDoorApp(settings)
  } catch (err) {
    server.close()
    throw err
  }
  const answers = new Set<ServerResponse>()
  let isClosing = false
  // before Hono's own listener, which may answer at once
  server.prependListener('request', (_request, answer: ServerResponse) => {
    if (isClosing) answer.setHeader('Connection', 'close')
    answers.add(answer)
    answer.on('close', () => { answers.delete(answer) })
  })
  const { port } = server.address() as AddressInfo
  const insider = insiderOf({ settings })
  insider.openDoor(`${settings.host}:${port}`)
  return {
    url: `http://${settings.host.includes(':') ? `[${settings.host}]` : settings.host}:${port}`,
    port,
    groups: app.groups,
    async close () {
      isClosing = true
      insider.openDoor('')
      app.close()
      const closed = once(server, 'close')
      // not the HTTP server's own close(), which would cut off answers whose last bytes are on their way
      NetServer.prototype.close.call(server)
      for (const answer of answers) if (!answer.headersSent) answer.setHeader('Connection', 'close')
      for (const end = performance.now() + MAX_CLOSING; answers.size > 0 && performance.now() < end;) {
        await delay(CLOSING_LOOK)
      }
      // ends the server's timer, and the connections on which nothing is under way
      server.close(() => { /* its error: it has stopped listening already */ })
      server.closeAllConnections()
      await closed
    }
  }
}

function limitedBody ({ maxBodyBytes }: SideDoorSettings): MiddlewareHandler<DoorEnv> {
  const limit = bodyLimit({
    maxSize: maxBodyBytes,
    onError: c => refuse(c as DoorContext, 413, 'BodyTooLarge', `a body may have ${maxBodyBytes} bytes`)
  })
  return async (c, next) => {
    const isChunked = c.req.header('transfer-encoding') !== undefined
    // RFC 9112 §6.3: a request with neither header has no body
    if (!isChunked && c.req.header('content-length') === undefined) return next()
    const { url, method, headers, signal, body } = c.req.raw
    // to count the bytes, Hono copies the request, and can copy none but a native one
    if (isChunked && body !== null) c.req.raw = new Request(url, { method, headers, signal, body, duplex: 'half' })
    return limit(c, next)
  }
}

/** A side door without its server. @internal */
export interface DoorApp {
  groups: ReadonlyMap<string, Group<Uint8Array>>
  fetch: Hono<DoorEnv>['fetch']
  /** Ends timers and event streams. */
  close: () => void
}

/**
 * Creates the groups on the member, and the handlers of all requests.
 *
 * @param ask - how origins are asked
 * @throws DuplicateGroupError when the member has a group of one of the names
 * @internal
 */
export function createDoorApp (settings: SideDoorSettings, ask: AskOrigin = askOrigin): DoorApp {
  // checks all names before creating any group, because a group cannot be dropped again
  const taken = [...settings.groups].find(
    ([name, own]) => !('group' in own) && Object.hasOwn(settings.cache.stats().groups, name)
  )
  // a store may already have created them for other members
  if (taken !== undefined && !insiderOf({ settings }).isStore) throw new DuplicateGroupError(taken[0])
  const groups = new Map(Array.from(settings.groups, ([name, own]) => [name, serve(name, own, settings, ask)]))
  const board = new Board({ settings, groups })
  const door: Door = { settings, groups, turns: turnsOf(settings.cache), sampler: board.sampler }
  const watch = new Watch({ settings, groups }, board)
  const streams = new EventStreams()
  return {
    groups: new Map(
      [...groups].flatMap(([name, { answers }]): Array<[string, Group<Uint8Array>]> =>
        answers === undefined ? [] : [[name, answers]]
      )
    ),
    fetch: appOf(door, { board, watch, streams }).fetch,
    close () {
      streams.close()
      watch.close()
      board.close()
    }
  }
}

function appOf (
  door: Door,
  { board, watch, streams }: { board: Board; watch: Watch; streams: EventStreams }
): Hono<DoorEnv> {
  const { settings } = door
  const app = new Hono<DoorEnv>()
  app.onError((err, c) => failure(c, err))
  app.notFound(c =>
    refuse(c, 404, 'NotFound', 'nothing is here; the page at / and docs/side-door.md say what there is')
  )
  app.use(
    secureHeaders({ strictTransportSecurity: false, xFrameOptions: 'DENY', removePoweredBy: false, overwrite: false })
  )
  app.use(...guards(settings))
  app.use(limitedBody(settings))

  servePage(app)
  app.get('/healthz', c => c.json({ status: 'ok' }))
  app.get('/readyz', c =>
    isReady(door) ? c.json({ status: 'ready' }) : refuse(c, 503, 'NotReady', 'the member is not started, or stops')
  )
  app.get('/metrics', async c => {
    if (settings.metrics === undefined) return refuse(c, 404, 'NoMetrics', 'this side door was given no metrics')
    return c.body(await settings.metrics(), 200, { 'Content-Type': 'text/plain; version=0.0.4; charset=utf-8' })
  })
  app.use('/v1/*', async (c, next) => {
    await next()
    // everything but cached values changes from moment to moment
    if (!c.res.headers.has('cache-control') && !c.res.headers.has('cache-status')) {
      c.res.headers.set('Cache-Control', 'no-store')
    }
  })
  app.get('/v1/status', c => c.json(board.status()))
  app.get('/v1/members', c => c.json({ members: board.members() }))
  app.delete('/v1/members', c => {
    const [name = '', id = ''] = ['name', 'id'].map(field => c.req.query(field))
    if (name === '' || [name, id].some(text => Buffer.byteLength(text) > MAX_NAME_BYTES)) {
      throw new InvalidParametersError(
        `query: expected name=… and id=… of a member that died, each of at most ${MAX_NAME_BYTES} bytes`
      )
    }
    insiderOf(door).dismiss({ name, id })
    return c.body(null, 204)
  })
  app.get('/v1/events', c => streams.open(c, board.tell))
  app.get('/v1/cluster', c => streams.open(c, send => watch.open({
    history: columns => { send('history', columns) },
    curves: curves => { send('curves', curves) },
    look: look => { send('look', look) },
    failed: ({ message }) => { send('failed', message) }
  })))
  app.get('/v1/day', async c => c.json(await watch.day()))
  app.all('/v1/:target{[^/]+:[^/:]+}', c => operate(door, c))
  app.get('/v1/:group/:key{[\\s\\S]*}', c => getValue(door, c, placeInPath(door, c)))
  app.put('/v1/:group/:key{[\\s\\S]*}', c => putValue(door, c, placeInPath(door, c)))
  app.delete('/v1/:group/:key{[\\s\\S]*}', async c => {
    return deleteValue(door, c, placeInPath(door, c, await managedOf(door, c.req.param('group'))))
  })
  app.all('/v1/:group/:key{[\\s\\S]*}', c => sendToOrigin(door, c, placeInPath(door, c)))
  return app
}
