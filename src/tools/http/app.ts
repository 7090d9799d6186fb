// The HTTP server without its socket: creates its groups on the member, and routes requests to their handlers.

import { InvalidParametersError } from '@libp2p/interface'
import { Hono } from 'hono'
import { secureHeaders } from 'hono/secure-headers'
import { DuplicateGroupError } from '../../cache/model/errors.ts'
import { MAX_NAME_BYTES } from '../../cache/model/limits.ts'
import { numberOption } from '../../cache/model/validation.ts'
import { LOCKS_GROUP } from '../../cache/model/http-server-groups.ts'
import { serveAssets } from './assets.ts'
import { isReady, type ServerEnv, type ServerState } from './context.ts'
import { ClusterMonitor } from './dashboard/cluster-monitor.ts'
import { lastDay } from './dashboard/day.ts'
import { EventStreams } from './dashboard/event-streams.ts'
import { LocalStatus } from './dashboard/local-status.ts'
import { guard } from './guards.ts'
import { HttpError, errorResponse } from './http-error.ts'
import { bodyField } from './json-body.ts'
import { findTagged, handleKey, handleOperation } from './operations.ts'
import { askOrigin } from './proxy/request.ts'
import { applicationGroup, createGroup } from './served-group.ts'
import type { Group } from '../../cache/model/types/group.ts'
import type { ServerSettings } from './options.ts'

export interface HttpApp {
  groups: ReadonlyMap<string, Group<Uint8Array>>
  fetch: Hono<ServerEnv>['fetch']
  /** Ends timers and event streams. */
  close (): void
}

/**
 * @param ask - sends requests to origins
 * @throws DuplicateGroupError when the member has a group of one of the names
 */
export function createApp (settings: ServerSettings, ask = askOrigin): HttpApp {
  const { cache, metrics } = settings
  // checks all names before creating any group, because a group cannot be dropped again. A store may already have
  // created them for other members
  for (const [name, own] of settings.groups) {
    if (!('group' in own) && cache.store === undefined && Object.hasOwn(cache.stats().groups, name)) {
      throw new DuplicateGroupError(name)
    }
  }
  const served = new Map(Array.from(settings.groups, ([name, own]) =>
    [name, 'group' in own ? applicationGroup(own.group) : createGroup(name, own, settings, ask)]))
  const local = new LocalStatus(cache, settings.servesAll ? 'all' : [...served.keys()])
  const locks: ServerState['locks'] = cache.group(LOCKS_GROUP, { scope: false })
  const server: ServerState = { ...settings, served, borrowed: new Set(), local, locks }
  const streams = new EventStreams()
  let monitor: ClusterMonitor | undefined
  const runningMonitor = (): ClusterMonitor => {
    if (monitor === undefined || monitor.isStopped) monitor = new ClusterMonitor(server)
    return monitor
  }

  const app = new Hono<ServerEnv>()
  app.onError(errorResponse)
  app.notFound(c => errorResponse(new HttpError(404, 'NotFound', 'no such route; the manual lists all routes'), c))
  app.use(
    secureHeaders({ strictTransportSecurity: false, xFrameOptions: 'DENY', removePoweredBy: false, overwrite: false }),
    guard(settings)
  )
  serveAssets(app)
  app.get('/healthz', c => c.json({ status: 'ok' }))
  app.get('/readyz', c => {
    if (!isReady(server)) throw new HttpError(503, 'NotReady', 'the member has not started, or is stopping')
    if (server.cache.hasJoined === false) throw new HttpError(503, 'NotReady', 'the member is still joining')
    return c.json({ status: 'ready' })
  })
  app.get('/metrics', async c => {
    if (metrics === undefined) throw new HttpError(404, 'NoMetrics', 'this server was created without metrics')
    return c.body(await metrics(), 200, { 'Content-Type': 'text/plain; version=0.0.4; charset=utf-8' })
  })
  app.use('/v1/*', async (c, next) => {
    await next()
    const { headers } = c.res
    // everything but cached values changes from moment to moment
    if (!headers.has('cache-control') && !headers.has('cache-status')) headers.set('Cache-Control', 'no-store')
  })
  app.get('/v1/status', c => c.json(local.status()))
  app.get('/v1/members', c => c.json({ members: local.members() }))
  app.delete('/v1/members', c => {
    const { name = '', id = '' } = c.req.query()
    if (name === '' || [name, id].some(text => Buffer.byteLength(text) > MAX_NAME_BYTES)) {
      throw new InvalidParametersError(
        `query: expected name=… and id=… of a member that died, each of at most ${MAX_NAME_BYTES} bytes`
      )
    }
    cache.monitor?.dismiss({ name, id })
    return c.body(null, 204)
  })
  app.get('/v1/events', c => streams.open(c, send => local.subscribe(send)))
  app.get('/v1/cluster', c => streams.open(c, send => runningMonitor().subscribe(send)))
  app.get('/v1/snapshot', async c => {
    const after = numberOption('after', Number(c.req.query('after') ?? 0), { fallback: 0, min: 0 })
    return c.json(await runningMonitor().read(after))
  })
  app.get('/v1/day', async c => c.json(await lastDay(server)))
  app.get('/v1/tagged', c => findTagged(server, c))
  app.post('/v1/removeByTag', async c => {
    await cache.removeByTag(await bodyField(c, 'tag'))
    return c.body(null, 204)
  })
  app.post('/v1/clear', async c => {
    await cache.clear()
    return c.body(null, 204)
  })
  app.all('/v1/:target{[^/]+:[^/:]+}', c => handleOperation(server, c, c.req.param('target')))
  app.all('/v1/:group/:key{[\\s\\S]*}', c => handleKey(server, c))

  const writable = [...served].filter(([, { isWritable }]) => isWritable)
  return {
    groups: new Map(writable.map(([name, { group }]) => [name, group as Group<Uint8Array>])),
    fetch: app.fetch,
    close () {
      streams.close()
      monitor?.stop('the server is closing')
      local.close()
    }
  }
}
