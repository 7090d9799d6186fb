// What an answer of an origin is to the cache: whether it is kept, for how long it may be used, and for which requests. RFC 9111 for a shared cache,
// RFC 5861 for old answers, RFC 9213 for CDN-Cache-Control.

import { STATUS_CODES } from 'node:http'
import { parseDictionary } from 'structured-headers'
import { randomBytes } from 'node:crypto'
import { MAX_STATUS } from './envelope.js'
import { endToEnd, matches, mayBeTags, selectionOf, tagsOf, valueOf, viaThis } from './headers.js'
import type { Times, Envelope, Notes } from './envelope.js'
import type { Fields } from './headers.js'
import type { OriginAnswer } from './origin.js'

export type Directives = ReadonlyMap<string, string | true>

/** How long answers live that do not say so themselves, in milliseconds. */
export interface Lifetimes extends Omit<Times, 'fresh'> {
  /** 'heuristic': a tenth of the time since `Last-Modified` (RFC 9111 §4.2.2); {@link UNKNOWN} without one. */
  ttl: number | 'heuristic'
  /** Of 404 and 410. */
  negativeTtl: number | 'heuristic'
}

export interface ResponseHead {
  status: number
  headers: Pick<Headers, 'get' | 'has'>
}

export interface Exchange {
  /** Wall clock, when the origin was asked, and when its headers came. */
  askedAt: number
  receivedAt: number
  /** The request told who asks: a Cookie or an Authorization. */
  isPersonal: boolean
  isAuthorized: boolean
}

export interface Freshness extends Times {
  /** Milliseconds since it left the origin. */
  age: number
  /** Only a default says how long it is fresh. Whoever shows a cookie may get another answer. */
  isGuess: boolean
}

/** Milliseconds that an answer lives which gives no hint at all: long enough that many who want it at once do not all reach the origin. */
const UNKNOWN = 2_000
/** RFC 9111 §1.2.2: larger numbers count as this one. */
export const MAX_SECONDS = 2 ** 31
const DAY = 24 * 60 * 60 * 1_000
/** name, name=token or name="text"; commas inside the quotes do not divide. */
const DIRECTIVE = /([!#$%&'*+.^_`|~\w-]+)(?:=(?:"((?:[^"\\]|\\.)*)"|([^\s,;"]*)))?/g
/** RFC 9110 §15.1: cacheable without a word about it. */
const CACHEABLE = [200, 203, 204, 300, 301, 308, 404, 405, 410, 414, 501]
const ABSENT = [404, 410]
/** Milliseconds that an origin's `Date` may lie before the request that it answers. */
const CLOCKS_DIFFER = 10_000
/** Answers to requests that this cache does not make for itself: a part of a body, or that nothing has changed. */
const PARTIAL = [206, 304]
/** With one of these an origin says that others may have an answer, and the cookie that is in it. */
const SHARED = ['public', 's-maxage', 'max-age']
const MONTHS = ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec']
/** RFC 9110 §5.6.7: `Sun, 06 Nov 1994 08:49:37 GMT`, `Sunday, 06-Nov-94 08:49:37 GMT`, `Sun Nov  6 08:49:37 1994`. Case does not count (RFC 9111 §4.2). */
const DATES = [
  /^(?:mon|tue|wed|thu|fri|sat|sun), (?<day>\d\d) (?<month>[a-z]{3}) (?<year>\d{4}) (?<time>\d\d:\d\d:\d\d) gmt$/i,
  /^(?:mon|tues|wednes|thurs|fri|satur|sun)day, (?<day>\d\d)-(?<month>[a-z]{3})-(?<year>\d\d) (?<time>\d\d:\d\d:\d\d) gmt$/i,
  /^(?:mon|tue|wed|thu|fri|sat|sun) (?<month>[a-z]{3}) (?<day>[ \d]\d) (?<time>\d\d:\d\d:\d\d) (?<year>\d{4})$/i
]

/** Names are folded to lower case; of several with one name the first counts, except that of ages it is the least. */
export function parseCacheControl (header: string | null | undefined): Directives {
  const directives = new Map<string, string | true>()
  for (const [, name = '', quoted, token] of (header ?? '').matchAll(DIRECTIVE)) {
    const key = name.toLowerCase()
    const value = quoted ?? token ?? true
    const known = directives.get(key)
    if (known === undefined || seconds(value) < seconds(known)) directives.set(key, value)
  }
  return directives
}

/** What the answer says to this cache: `CDN-Cache-Control` in place of `Cache-Control` and `Expires`, where it is one that can be read. */
export function directivesOf (headers: ResponseHead['headers']): { directives: Directives, expires: string | null } {
  const directives = targeted(headers.get('cdn-cache-control'))
  return directives.size > 0 ? { directives, expires: null } : { directives: parseCacheControl(headers.get('cache-control')), expires: headers.get('expires') }
}

/** Whether and for how long an answer may be kept. @returns undefined when it may not be */
export function judge (response: ResponseHead, defaults: Lifetimes, exchange: Exchange): Freshness | undefined {
  const { status, headers } = response
  const { directives, expires } = directivesOf(headers)
  if (!mayStore(response, directives, exchange)) return undefined
  const isExplicit = directives.has('s-maxage') || directives.has('max-age') || expires !== null
  if (!isExplicit && !CACHEABLE.includes(status) && !directives.has('public')) return undefined
  const fallback = ABSENT.includes(status) ? defaults.negativeTtl : defaults.ttl
  const heuristic = fallback === 'heuristic' ? heuristicLifetime(headers, exchange.receivedAt) : undefined
  const isGuess = !isExplicit && heuristic === undefined
  // nothing says that the answer is the same for all clients
  if (isGuess && (exchange.isPersonal || status >= 500)) return undefined
  const lifetime = isExplicit ? explicitLifetime(directives, expires, headers, exchange.receivedAt) : heuristic ?? (fallback === 'heuristic' ? UNKNOWN : fallback)
  if (isForOneClient(headers) || (headers.has('set-cookie') && lifetime === 0)) return undefined
  const age = ageOf(headers, exchange)
  // §4.2.4: these forbid what is stale, whatever else is said; s-maxage forbids it unless it is allowed in so many words
  const isStrict = ['no-cache', 'must-revalidate', 'proxy-revalidate'].some(name => directives.has(name))
  const isSilent = isStrict || directives.has('s-maxage') || status >= 400
  return {
    age,
    isGuess,
    fresh: directives.has('no-cache') ? 0 : Math.max(0, lifetime - age),
    staleWhileRevalidate: isStrict ? 0 : duration(directives.get('stale-while-revalidate')) ?? (isSilent ? 0 : defaults.staleWhileRevalidate),
    staleIfError: isStrict ? 0 : duration(directives.get('stale-if-error')) ?? (isSilent ? 0 : defaults.staleIfError)
  }
}

/**
 * Whether an answer sets a cookie that only the client who asked may have. `Expires` does not share it: many frameworks send that with each page, a
 * login included.
 */
function isForOneClient (headers: ResponseHead['headers']): boolean {
  const { directives } = directivesOf(headers)
  return headers.has('set-cookie') && (directives.has('no-cache') || !SHARED.some(name => directives.has(name)))
}

/** Milliseconds since the answer left the origin (§4.2.3). `Date` has whole seconds, and so has the difference from it. */
function ageOf (headers: ResponseHead['headers'], { askedAt, receivedAt }: Exchange): number {
  const first = (headers.get('age') ?? '').split(',', 1)[0]?.trim() ?? ''
  const date = parseDate(headers.get('date'))
  const apparent = date === undefined ? 0 : Math.floor(receivedAt / 1_000) * 1_000 - date
  return Math.min(Math.max(0, apparent, seconds(first) * 1_000 + Math.max(0, receivedAt - askedAt)), MAX_SECONDS * 1_000)
}

/** Milliseconds of a directive such as max-age; what is no number is 0 (§4.2.1: take it as stale). */
export function duration (value: string | true | undefined): number | undefined {
  return value === undefined ? undefined : seconds(value) * 1_000
}

/** Milliseconds since 1970; undefined for what is no HTTP date, another time zone than GMT included. */
export function parseDate (text: string | null | undefined): number | undefined {
  const { day = '', month = '', year = '', time = '' } = DATES.map(form => form.exec(text?.trim() ?? '')).find(match => match !== null)?.groups ?? {}
  const at = MONTHS.indexOf(month.toLowerCase())
  if (at === -1) return undefined
  const two = (part: number): string => String(part).padStart(2, '0')
  const within = (century: number): number => Date.parse(`${century + Number(year)}-${two(at + 1)}-${two(Number(day))}T${time}Z`)
  // of two digits: no year that is more than fifty years ahead
  const ms = year.length === 4 ? within(0) : within(2000) > Date.now() + 50 * 365.25 * DAY ? within(1900) : within(2000)
  return Number.isNaN(ms) ? undefined : ms
}

/** §3, and §3.5 for requests with `Authorization`. */
function mayStore ({ status, headers }: ResponseHead, directives: Directives, { isAuthorized }: Exchange): boolean {
  if (PARTIAL.includes(status) || status > MAX_STATUS || headers.get('vary')?.includes('*') === true) return false
  // §5.2.2.3: it forbids to store only what the cache does not understand
  const isUnderstood = STATUS_CODES[status] !== undefined
  if (directives.has('must-understand') ? !isUnderstood : directives.has('no-store')) return false
  if (directives.has('private')) return false
  return !isAuthorized || ['public', 's-maxage', 'must-revalidate'].some(name => directives.has(name))
}

function explicitLifetime (directives: Directives, expires: string | null, headers: ResponseHead['headers'], now: number): number {
  const said = duration(directives.get('s-maxage')) ?? duration(directives.get('max-age'))
  if (said !== undefined) return said
  // §5.3: what is no date, such as 0, has expired
  const end = parseDate(expires)
  return end === undefined ? 0 : Math.min(Math.max(0, end - (parseDate(headers.get('date')) ?? now)), MAX_SECONDS * 1_000)
}

function heuristicLifetime (headers: ResponseHead['headers'], now: number): number | undefined {
  const modified = parseDate(headers.get('last-modified'))
  return modified === undefined ? undefined : Math.min(Math.max(0, ((parseDate(headers.get('date')) ?? now) - modified) / 10), DAY)
}

/** RFC 9213: a structured field. What is none, or a directive whose value is of another type, counts as not there. */
function targeted (header: string | null): Directives {
  if (header === null) return new Map()
  try {
    return new Map([...parseDictionary(header)].flatMap(([name, [value]]): Array<[string, string | true]> => value === true ? [[name, true]] : Number.isInteger(value) ? [[name, String(value as number)]] : []))
  } catch {
    return new Map()
  }
}

function seconds (value: string | true): number {
  return value !== true && /^\d+$/.test(value) ? Math.min(Number(value), MAX_SECONDS) : 0
}

export type Head = Omit<Envelope, 'body'>

/** An answer of the origin, as the cache sees it. */
export interface Examined {
  head: Head
  tags: string[]
  mayKeep: boolean
}

/** Headers that tell one person from another. An answer that varies by them is of use to nobody else, and is not kept. */
export const PERSONAL: readonly string[] = ['cookie', 'authorization']

/** @param previous - what the origin was asked to confirm, if it was */
export function examine (answer: OriginAnswer, request: Fields, askedAt: number, defaults: Lifetimes, previous?: Envelope): Examined {
  const receivedAt = Date.now()
  const isConfirmed = answer.status === 304 && previous !== undefined
  const status = isConfirmed ? previous.status : answer.status
  // RFC 9111 §3.2: whatever comes with a confirmation takes the place of what there was, but for the length of the body
  const sent = endToEnd(answer.headers, ['age'])
  const { 'content-length': _length, ...news } = sent
  const headers: Fields = { ...(isConfirmed ? { ...previous.headers, ...news } : sent), via: viaThis(sent, answer.httpVersion) }
  // many an origin that compresses does not say that it would not for all clients
  if (headers['content-encoding'] !== undefined && !/accept-encoding|\*/i.test(valueOf(headers, 'vary') ?? '')) headers.vary = [valueOf(headers, 'vary') ?? [], 'Accept-Encoding'].flat().join(', ')
  const get = (name: string): string | null => (name === 'age' ? answer.headers.get(name) : valueOf(headers, name)) ?? null
  const said = { get, has: (name: string) => get(name) !== null }
  const verdict = judge({ status, headers: said }, defaults, { askedAt, receivedAt, isPersonal: isPersonal(request), isAuthorized: request.authorization !== undefined })
  const tags = tagsOf(said)
  const vary = get('vary')
  const selection = vary === null ? undefined : selectionOf(vary, request)
  const { age, isGuess, ...times } = verdict ?? { age: 0, isGuess: false, fresh: 0, staleWhileRevalidate: 0, staleIfError: 0 }
  // there always: that tells the answer from those of members of protocol 1.0, which have no notes
  const notes: Notes = {
    receivedAt,
    ...(answer.headers.has('age') || (parseDate(answer.headers.get('date')) ?? Infinity) < askedAt - CLOCKS_DIFFER ? { isAged: true } : {}),
    ...(selection === undefined ? {} : { selection, id: previous?.notes?.id ?? randomBytes(12).toString('base64url') }),
    ...(isGuess ? { isGuess } : {})
  }
  return {
    // both count from when the answer left the origin, as its age does
    head: { status, storedAt: receivedAt - age, ...times, fresh: times.fresh + age, headers, notes },
    tags,
    // a confirmation may bring a cookie of its own
    mayKeep: verdict !== undefined && !isForOneClient(answer.headers) && (Math.max(times.fresh, times.staleWhileRevalidate, times.staleIfError) > 0 || said.has('etag') || said.has('last-modified')) &&
      // with tags that a group cannot keep, a removal by one of them would not reach the answer
      mayBeTags(tags) && !PERSONAL.some(name => (selection?.[name] ?? '') !== '')
  }
}

export function isPersonal (request: Fields): boolean {
  return PERSONAL.some(name => request[name] !== undefined)
}

/** An answer that a member of protocol 1.0 fetched, without what the client sent, although the origin keeps it from being shared. */
export function isMistaken ({ notes, headers }: Head): boolean {
  const directives = parseCacheControl(valueOf(headers, 'cache-control'))
  return notes === undefined && ['no-store', 'private'].some(name => directives.has(name))
}

/** Whether an answer was made for what a request says. */
export function fits ({ notes, headers }: Pick<Envelope, 'notes' | 'headers'>, request: Fields): boolean {
  return notes?.selection === undefined || matches(notes.selection, headers, request)
}

/** With these the origin says whether an answer that it gave before is still right. */
export function validators (previous: Envelope | undefined, request: Fields): Fields {
  if (previous === undefined || !fits(previous, request)) return {}
  const { etag, 'last-modified': modified } = previous.headers
  return { ...(etag === undefined ? {} : { 'if-none-match': etag }), ...(modified === undefined ? {} : { 'if-modified-since': modified }) }
}

/** RFC 5861 §4. */
export function mayStandIn ({ storedAt, fresh, staleIfError }: Envelope): boolean {
  return staleIfError > 0 && Date.now() - storedAt < fresh + staleIfError
}
