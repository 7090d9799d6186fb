// Decides which requests the side door accepts. Each rule is a middleware; they run before the handlers, in the order
// of this file.

import { LRUCache } from 'lru-cache'
import { createHash, timingSafeEqual } from 'node:crypto'
import { isIP, isIPv6 } from 'node:net'
import { performance } from 'node:perf_hooks'
import { Refusal } from './context.js'
import { isOwnHost } from './options.js'
import { PAGE_PATHS } from './page.js'
import { LeakyCount } from '../../util/limits.js'
import type { MiddlewareHandler } from 'hono'
import type { DoorContext, DoorEnv } from './context.js'
import type { SideDoorSettings } from './options.js'

type Guard = MiddlewareHandler<DoorEnv>

/** How many wrong tokens one address may send per second. */
const WRONG_TOKENS = 10
/** Paths that show no data: health for probes, and the page, which asks for the token itself. */
const OPEN_PATHS = ['/healthz', '/readyz', ...PAGE_PATHS]
/** Paths that alerts and dashboards link to, so other sites may open them. */
const LINKED_PATHS = ['/', '/manual']
/** Requests that are POST only because of their length, and change nothing. */
const READS = /^\/v1\/[^/]+:getMany$/

export function guards (settings: SideDoorSettings): Guard[] {
  return [
    wellFormed,
    ...(settings.isLoopback || settings.allowedHosts.size > 0 ? [knownHost(settings)] : []),
    sameSite(settings),
    rate(settings),
    authorized(settings)
  ]
}

/** Refuses paths that programs on the way may read differently: those that cannot be decoded, or lead elsewhere. */
const wellFormed: Guard = async (c, next) => {
  const { url = '' } = c.env.incoming
  const path = url.split('?', 1)[0] ?? ''
  if (path.split('/').some(segment => /^(\.|%2e){1,2}$/i.test(segment))) {
    throw new Refusal(
      400,
      'BadPath',
      'the path has a segment . or .., which programs on the way take out; for a key of that name: /v1/{group}:key?key=..'
    )
  }
  if (!isDecodable(path)) throw new Refusal(400, 'BadPath', 'the path is not percent-encoded UTF-8')
  await next()
}

/**
 * Guards against DNS rebinding: another site may have its own name lead to this address. A request for an address, as
 * probes make it, names no site.
 */
function knownHost (settings: SideDoorSettings): Guard {
  const { isLoopback } = settings
  return async (c, next) => {
    const host = (c.env.incoming.headers.host ?? '').toLowerCase().replace(/:\d+$/, '')
    const isKnown = isOwnHost(settings, host) || (!isLoopback && isAddress(host))
    if (!isKnown) {
      throw new Refusal(
        403,
        'UnknownHost',
        'the Host header names another host than this one; allow it with allowedHosts, or --allowed-host, if it should'
      )
    }
    await next()
  }
}

/**
 * Refuses requests that a browser marks as coming from another site. Such pages may change nothing, and may fetch only
 * answers of an origin, whose own headers say who may read them.
 */
function sameSite ({ groups }: SideDoorSettings): Guard {
  const isOfOrigin = (c: DoorContext): boolean => {
    const group = groups.get(decodeURIComponent(/^\/v1\/([^/:]+)\//.exec(c.req.path)?.[1] ?? ''))
    return group !== undefined && 'origin' in group && group.origin !== undefined && isRead(c)
  }
  return async (c, next) => {
    const origin = c.req.header('origin')
    const site = c.req.header('sec-fetch-site')
    // prefers Sec-Fetch-Site, because a proxy in front may change Host; over plain http a browser sends only Origin
    const isForeign =
      site === undefined
        ? origin !== undefined && hostIn(origin) !== c.env.incoming.headers.host?.toLowerCase()
        : site !== 'same-origin' && site !== 'none'
    if (isForeign && !LINKED_PATHS.includes(c.req.path) && !isOfOrigin(c)) {
      throw new Refusal(403, 'CrossSite', 'a page of another site asked')
    }
    await next()
  }
}

function rate ({ rateLimit }: SideDoorSettings): Guard {
  const limit = new RateLimit(rateLimit)
  return async (c, next) => {
    if (!limit.take(clientAt(c), performance.now())) throw tooMany(c)
    await next()
  }
}

function authorized ({ token, isLoopback }: SideDoorSettings): Guard {
  const expected = token === undefined ? undefined : digest(token)
  const wrong = new RateLimit(WRONG_TOKENS)
  return async (c, next) => {
    const shown = /^bearer +([^ ]+) *$/i.exec(c.req.header('authorization') ?? '')?.[1]
    const now = performance.now()
    if (expected === undefined || (OPEN_PATHS.includes(c.req.path) && isRead(c))) return next()
    // a token that is shown is checked even where none is needed, so that its client learns whether it is right
    if (shown === undefined && isLoopback && isRead(c)) return next()
    if (!wrong.allows(clientAt(c), now)) throw tooMany(c)
    // digests have the same length, and do not tell how much of a token was right
    if (shown !== undefined && timingSafeEqual(digest(shown), expected)) return next()
    if (shown !== undefined) wrong.take(clientAt(c), now)
    c.header('WWW-Authenticate', 'Bearer')
    throw new Refusal(
      401,
      'Unauthorized',
      shown === undefined ? 'a token is needed: Authorization: Bearer …' : 'the token is wrong'
    )
  }
}

function isAddress (host: string): boolean {
  return isIP(host.replace(/^\[(.*)\]$/, '$1')) !== 0
}

function isRead (c: DoorContext): boolean {
  return ['GET', 'HEAD', 'OPTIONS'].includes(c.req.method) || (c.req.method === 'POST' && READS.test(c.req.path))
}

function tooMany (c: DoorContext): Refusal {
  c.header('Retry-After', '1')
  return new Refusal(429, 'TooManyRequests', 'too many requests from this address')
}

function clientAt (c: DoorContext): string {
  return clientOf(c.env.incoming.socket.remoteAddress)
}

function digest (text: string): Buffer {
  return createHash('sha256').update(text).digest()
}

function hostIn (origin: string): string | undefined {
  return URL.canParse(origin) ? new URL(origin).host : undefined
}

function isDecodable (path: string): boolean {
  try {
    decodeURIComponent(path)
    return true
  } catch {
    return false
  }
}

/** How many clients a limit tracks at a time. A client that was forgotten starts from zero. */
const MAX_CLIENTS = 10_000

class RateLimit {
  readonly #perSecond: number
  readonly #made = new LRUCache<string, LeakyCount>({ max: MAX_CLIENTS })

  constructor (perSecond: number) {
    this.#perSecond = perSecond
  }

  /** Takes one request. @param now - milliseconds that never go backwards @returns whether it may be made */
  take (client: string, now: number): boolean {
    if (!this.allows(client, now)) return false
    let made = this.#made.get(client)
    if (made === undefined) this.#made.set(client, made = new LeakyCount(this.#perSecond))
    return made.add(1, now)
  }

  /** Whether {@link take} would say yes; takes nothing. */
  allows (client: string, now: number): boolean {
    return (this.#made.get(client)?.left(now) ?? 0) <= this.#perSecond - 1
  }
}

/**
 * Returns the name under which a limit counts a client: its address, or for IPv6 its /64, because a client can use any
 * address within that.
 */
function clientOf (address: string | undefined): string {
  const plain = (address ?? '').replace(/^::ffff:(?=\d+\.)/, '')
  if (!isIPv6(plain)) return plain
  const [head = '', tail] = plain.split('::')
  const front = head === '' ? [] : head.split(':')
  const back = tail === undefined || tail === '' ? [] : tail.split(':')
  const groups =
    tail === undefined
      ? front
      : [...front, ...Array<string>(Math.max(0, 8 - front.length - back.length)).fill('0'), ...back]
  return groups
    .slice(0, 4)
    .map(group => parseInt(group, 16).toString(16))
    .join(':')
}
