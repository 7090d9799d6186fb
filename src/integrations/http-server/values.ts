// The handlers of `/v1`: a request for the value of one key, with its conditions and ranges (RFC 9110 §13 and §14), and
// operations on several keys. `/v1/{group}:key?key=…` is for keys that no path can hold.

import { createHash } from 'node:crypto'
import { InvalidParametersError } from '@libp2p/interface'
import { isUtf8 } from 'node:buffer'
import { Refusal, managedOf, servedOf, jsonBody, insiderOf } from './context.js'
import { BODILESS, MAX_STATUS, encodeEnvelope, EnvelopeError } from './envelope.js'
import { MAX_SECONDS, directivesOf, duration, fits, parseDate } from './freshness.js'
import { endToEnd, tagsOf, throughProxy, valueOf } from './headers.js'
import { sendInterim } from './interim.js'
import { isOwnHost } from './options.js'
import { endBody } from './origin-group.js'
import { streamOf, readWhole } from './origin.js'
import { LoadError } from '../../api/errors.js'
import type { Door, DoorContext, Served } from './context.js'
import type { Envelope } from './envelope.js'
import type { Fields } from './headers.js'
import type { ClientAnswer, Wanted } from './origin-group.js'
import type { Located, Member } from '../../api/types/group.js'

/** The group and key that a request is about. */
export interface RequestedKey {
  served: Served
  key: string
}

/** Headers of a PUT that are kept with its body. */
const OF_A_BODY = /^content-(?!length|range|security)/
/** Methods that are about the cache. All others go on to the origin. */
const OWN = ['GET', 'HEAD', 'PUT', 'DELETE']
const AGES = ['max-age', 's-maxage', 'stale-while-revalidate', 'stale-if-error']

/**
 * The key that `/v1/{group}/{key}` names. Group and key are percent-encoded once; the key's slashes, and the query of
 * an origin's path, may stand as they are.
 */
export function placeInPath (
  door: Door, c: DoorContext, served: Served = servedOf(door, c.req.param('group') ?? '')
): RequestedKey {
  const [, query] = /\?(.*)$/.exec(c.req.url) ?? []
  if (query !== undefined && served.origin?.urls.hasPaths !== true) {
    throw new Refusal(400, 'BadPath', 'a query was given: a ? that belongs to the key is written %3F')
  }
  return { served, key: `${c.req.param('key') ?? ''}${query === undefined ? '' : `?${query}`}` }
}

export async function getValue (door: Door, c: DoorContext, { served, key }: RequestedKey): Promise<Response> {
  door.sampler.asked(served.group.name, key)
  const wanted = wantedBy(door, c)
  checkLoop(door, served, wanted)
  return respond(c, { served, key }, wanted, await served.get(key, wanted))
}

/**
 * Passes on a request that the cache has no part in: clients of an API send those to the same address as their GETs.
 */
export async function sendToOrigin (door: Door, c: DoorContext, { served, key }: RequestedKey): Promise<Response> {
  if (served.origin === undefined) {
    c.header('Allow', OWN.join(', '))
    throw new Refusal(
      405,
      'MethodNotAllowed',
      `expected GET, HEAD, PUT or DELETE, got ${c.req.method}: the group has no origin that others could go to`
    )
  }
  const wanted = wantedBy(door, c)
  checkLoop(door, served, wanted)
  return respond(
    c,
    { served, key },
    wanted,
    await served.origin.send(key, { ...wanted, body: new Uint8Array(await c.req.arrayBuffer()) })
  )
}

/** @throws Refusal */
function checkLoop ({ settings }: Door, { origin }: Served, { headers }: Wanted): void {
  const loop = valueOf(headers, 'cdn-loop')
  if (
    loop === undefined ||
    origin === undefined ||
    !settings.cache.members.some(({ peerId }) => loop.includes(origin.loopIdOf(peerId)))
  ) { return }
  throw new Refusal(
    508,
    'LoopDetected',
    'the origin of this group leads back to the group: the one in front needs another --cluster, or another name for its group'
  )
}

function respond (c: DoorContext, { served, key }: RequestedKey, wanted: Wanted, answer: ClientAnswer): Response {
  const { status } = answer
  const headers = headersOf(answer)
  const location = valueOf(answer.headers, 'location')
  if (location !== undefined && served.origin !== undefined) {
    headers.set('location', served.origin.urls.redirected(location, key))
  }
  const send = (body: ReadableStream | Uint8Array | null, status: number): Response => {
    if (body === null) endBody(answer)
    // some sites answer with 999, which `Response` refuses; to clients it is a failure as all of 5xx are (RFC 9110 §15)
    return new Response(body as ReadableStream | Uint8Array<ArrayBuffer> | null, {
      status: Math.min(status, MAX_STATUS),
      headers
    })
  }
  if (
    status === 200 &&
    ['GET', 'HEAD'].includes(wanted.method) &&
    isKnown(wanted.headers, answer.headers, answer.storedAt)
  ) {
    // RFC 9110 §15.4.5: a 304 has no body, and so no headers about one
    for (const name of [...headers.keys()]) {
      if (name.startsWith('content-') && name !== 'content-location' && name !== 'content-security-policy') {
        headers.delete(name)
      }
    }
    return send(null, 304)
  }
  // a client would wait for the body that Content-Length announces
  if (BODILESS.includes(status)) headers.delete('content-length')
  if (c.req.raw.method === 'HEAD' || BODILESS.includes(status)) return send(null, status)
  if (!(answer.body instanceof Uint8Array)) {
    const length = Number(valueOf(answer.headers, 'content-length'))
    const part = status === 200 && length > 0 ? partOf(wanted.headers, answer.headers, length) : undefined
    const isWhole = part !== undefined && part !== 'none' && part.end - part.start === length
    // media players ask for further ranges only after a 206
    if (isWhole) headers.set('content-range', `bytes 0-${length - 1}/${length}`)
    return send(streamOf(answer.body, () => { c.env.outgoing.destroy() }), isWhole ? 206 : status)
  }
  const part = status === 200 ? partOf(wanted.headers, answer.headers, answer.body.byteLength) : undefined
  if (part === undefined) return send(answer.body, status)
  headers.delete('content-length')
  headers.set(
    'content-range',
    `bytes ${part === 'none' ? '*' : `${part.start}-${part.end - 1}`}/${answer.body.byteLength}`
  )
  return part === 'none' ? send(null, 416) : send(answer.body.subarray(part.start, part.end), 206)
}

export async function putValue (door: Door, c: DoorContext, { served, key }: RequestedKey): Promise<Response> {
  const group = served.answers
  if (group === undefined || insiderOf(door).refusesBytes(group.name)) {
    throw new Refusal(405, 'MethodNotAllowed', 'the service itself sets the values of this group')
  }
  const request = endToEnd(c.req.raw.headers)
  const { directives, expires } = directivesOf(c.req.raw.headers)
  // fetch() sends no-cache by itself with a condition, and Pragma with it
  if (
    ['no-store', 'private', ...(request.pragma === undefined ? ['no-cache'] : [])].some(name => directives.has(name))
  ) {
    throw new Refusal(
      400,
      'NotKept',
      'Cache-Control: expected max-age, stale-while-revalidate and stale-if-error at most, because what is put is kept'
    )
  }
  for (const name of AGES) {
    if (directives.has(name) && !/^\d+$/.test(String(directives.get(name)))) {
      throw new Refusal(
        400,
        'NotKept',
        `Cache-Control: expected a number of seconds, such as ${name}=30, got ${name}=${String(directives.get(name))}`
      )
    }
  }
  if (expires !== null && parseDate(expires) === undefined) {
    throw new Refusal(400, 'NotKept', `Expires: expected a date such as ${new Date(0).toUTCString()}, got ${expires}`)
  }
  if (request['content-range'] !== undefined) {
    throw new Refusal(
      400,
      'NotWhole',
      'Content-Range: expected the whole body, because it takes the place of what there is'
    )
  }
  const now = Date.now()
  const fresh =
    duration(directives.get('s-maxage')) ??
    duration(directives.get('max-age')) ??
    (expires === null ? Infinity : Math.max(0, (parseDate(expires) ?? 0) - now))
  const windows = {
    staleWhileRevalidate: duration(directives.get('stale-while-revalidate')) ?? 0,
    staleIfError: duration(directives.get('stale-if-error')) ?? 0
  }
  const body = new Uint8Array(await c.req.arrayBuffer())
  const headers: Fields = {
    'content-type': 'application/octet-stream',
    ...Object.fromEntries(Object.entries(request).filter(([name]) => OF_A_BODY.test(name))),
    etag: `"${createHash('sha256').update(body).digest('base64url').slice(0, 22)}"`
  }
  const tags = tagsOf(c.req.raw.headers)
  await change(door, { served, key }, request, () =>
    group.set(key, encodeEnvelope({ status: 200, storedAt: now, fresh, ...windows, headers, body }), {
      ttl: fresh,
      tags
    })
  )
  return c.body(null, 204)
}

export async function deleteValue (door: Door, c: DoorContext, { served, key }: RequestedKey): Promise<Response> {
  await change(door, { served, key }, endToEnd(c.req.raw.headers), () => served.group.remove(key))
  return c.body(null, 204)
}

/** Answers with a key's owner, its successor, and the members that have the key in memory. */
async function ownerOf (c: DoorContext, { served: { group }, key }: RequestedKey): Promise<Response> {
  return c.json(located({ group: group.name, key }, await group.locate(key)))
}

function located (
  place: { group: string; key: string },
  { owner, successor, cachedAt, secondAt, unknown }: Located
): Record<string, unknown> {
  return {
    ...place,
    owner: named(owner),
    successor: successor === undefined ? null : named(successor),
    cachedAt: [...cachedAt, ...secondAt.map(member => ({ member, where: 'second' }))].map(({ member, where }) => ({
      ...named(member),
      where
    })),
    unknown: unknown.map(named)
  }
}

/** A search returns at most this many keys. */
const MAX_FOUND = 100

/** Answers with the keys in memory that begin with a prefix. */
async function keysWith (c: DoorContext, { group }: Served): Promise<Response> {
  const keys: string[] = []
  for await (const key of group.keys({ prefix: c.req.query('prefix') ?? '' })) {
    if (keys.length === MAX_FOUND) return c.json({ keys: keys.sort(), hasMore: true })
    keys.push(key)
  }
  return c.json({ keys: keys.sort(), hasMore: false })
}

/** How many characters of a value are shown, and how many milliseconds its owner has to send it. */
const MAX_TEXT = 2_000
const VALUE_TIMEOUT = 2_000

/** Answers with all that is known of a key, without loading it. */
async function look (door: Door, c: DoorContext, { served, key }: RequestedKey): Promise<Response> {
  const { group } = served
  const found = await group.locate(key)
  const holder =
    found.cachedAt.toSorted((a, b) => Number(a.where === 'hot') - Number(b.where === 'hot'))[0]?.member ??
    found.secondAt[0]
  // a member of version 0.1 gives no figures, nor does a member that has just left
  const told =
    holder === undefined
      ? undefined
      : await insiderOf(door)
        .figuresOf(holder.peerId.toString(), { past: false, keys: [{ group: group.name, key }] })
        .catch(() => undefined)
  const held = told?.held[0]
  return c.json({
    ...located({ group: group.name, key }, found),
    held: held === undefined ? null : { ...held, ttl: held.ttl === Infinity ? null : held.ttl },
    // shows only a fresh value: a get of a stale value would load it anew
    ...(door.settings.showValues && held?.where === 'main' ? { value: await beginningOf(served, key) } : {})
  })
}

async function beginningOf (
  served: Served,
  key: string
): Promise<{ contentType: string | null; text: string | null; isWhole: boolean } | null> {
  try {
    const { headers, body } = served.answerOf(await served.group.get(key, { timeout: VALUE_TIMEOUT }))
    const text = isUtf8(body) ? Buffer.from(body.buffer, body.byteOffset, body.byteLength).toString() : null
    return {
      contentType: valueOf(headers, 'content-type') ?? null,
      text: text?.slice(0, MAX_TEXT).toWellFormed() ?? null,
      isWhole: text === null || text.length <= MAX_TEXT
    }
  } catch {
    // the value has gone meanwhile, or was not stored by a side door
    return null
  }
}

/**
 * Milliseconds since the origin sent an answer. That time comes from the origin or another member, so the result is
 * clamped to what an `Age` header may say.
 */
function ageOf ({ storedAt }: Pick<Envelope, 'storedAt'>): number {
  return Math.min(Math.max(0, Date.now() - storedAt), MAX_SECONDS * 1000)
}

/** Turns a client's request into the form that a group takes. */
function wantedBy ({ settings }: Door, c: DoorContext): Wanted {
  const { httpVersion, headers: { host = '' }, socket: { remoteAddress } } = c.env.incoming
  // where the door has a token, `Authorization` is for the door and not for the origin
  const others = [
    ...(settings.token === undefined ? [] : ['authorization']),
    ...(isOwnHost(settings, host) ? [] : ['host'])
  ]
  return {
    method: c.req.raw.method,
    headers: throughProxy(endToEnd(c.req.raw.headers, others), { httpVersion, remoteAddress }),
    timeout: settings.timeout,
    signal: c.req.raw.signal,
    onInterim (status, headers) { sendInterim(c.env, status, headers) }
  }
}

function headersOf (answer: ClientAnswer): Headers {
  const headers = new Headers()
  for (const [name, value] of Object.entries(answer.headers)) {
    for (const each of [value].flat()) headers.append(name, each)
  }
  const age = ageOf(answer)
  const left = Math.ceil((answer.fresh - age) / 1000)
  // RFC 9111 §5.1: `Age` says that the origin did not make or confirm the answer for this request
  if (['hit', 'collapsed'].includes(answer.found) || answer.notes?.isAged === true) {
    headers.set('age', answer.sentAge ?? String(Math.floor(age / 1000)))
  }
  headers.append(
    'cache-status',
    [
      'groupcache',
      ...howFound(answer),
      ...(Number.isFinite(answer.fresh) ? [`ttl=${Math.min(left, MAX_SECONDS)}`] : [])
    ].join('; ')
  )
  // a browser must not run a value as a page of this host, unless the origin has its own policy
  if (!headers.has('content-security-policy')) headers.set('content-security-policy', "sandbox; default-src 'none'")
  if (!headers.has('content-type') && !(answer.body instanceof Uint8Array && answer.body.byteLength === 0)) {
    headers.set('content-type', 'application/octet-stream')
  }
  return headers
}

/** Returns the parameters of `Cache-Status` (RFC 9211 §2). */
function howFound ({ found, status, originStatus = status, isKept }: ClientAnswer): string[] {
  if (found === 'hit') return ['hit']
  return [
    `fwd=${found === 'collapsed' ? 'miss' : found}`,
    ...(originStatus === status ? [] : [`fwd-status=${originStatus}`]),
    ...(isKept && [status, 304].includes(originStatus) ? ['stored'] : []),
    ...(found === 'collapsed' ? ['collapsed'] : [])
  ]
}

/** @throws Refusal when the request has a condition that does not hold */
async function change (
  { turns, settings: { timeout } }: Door,
  { served, key }: RequestedKey,
  request: Fields,
  run: () => Promise<void>
): Promise<void> {
  if (request['if-match'] === undefined && request['if-none-match'] === undefined) return run()
  // claims a hash, because group name and key together may exceed the longest key
  const turn = await turns.claim(createHash('sha256').update(`${served.group.name}\0${key}`).digest('base64url'), {
    timeout
  })
  try {
    const { status, headers } = served.answerOf(await served.group.get(key))
    if (!mayChange(request, status < 400 ? headers : undefined)) {
      throw new Refusal(412, 'ConditionFailed', 'there is another value than If-Match or If-None-Match expects')
    }
    await run()
  } finally {
    if ('release' in turn) turn.release()
  }
}

function named ({ name, displayName, peerId, self, state }: Member): object {
  return { name, displayName, peerId: peerId.toString(), self, state }
}

/** Answers `/v1/{group}:{operation}`. No response means 204. */
type OperationHandler = (door: Door, c: DoorContext, served: Served) => Promise<Response | void>

/** Keys that one request may name. */
const MAX_KEYS = 4_096
/** Bytes that the values of one answer may have together. */
const MAX_ANSWER_BYTES = 64 * 1024 * 1024

const OPERATIONS: Readonly<Record<string, OperationHandler>> = {
  'GET key': (door, c, served) => getValue(door, c, placeInQuery(c, served)),
  'PUT key': (door, c, served) => putValue(door, c, placeInQuery(c, served)),
  'DELETE key': (door, c, served) => deleteValue(door, c, placeInQuery(c, served)),
  'GET owner': (_door, c, served) => ownerOf(c, placeInQuery(c, served)),
  'GET look': (door, c, served) => look(door, c, placeInQuery(c, served)),
  'GET keys': (_door, c, served) => keysWith(c, served),
  'POST getMany': getMany,
  'POST expire': async (_door, c, { group, origin }) => {
    const key = (await jsonBody(c)).key as string
    await group.expire(key)
    await origin?.expireVariants(key)
  },
  'POST expireByTag': async (_door, c, { group }) => group.expireByTag((await jsonBody(c)).tag as string),
  'POST removeMany': async (_door, c, { group }) => group.removeMany(keysIn(await jsonBody(c))),
  'POST removeByTag': async (_door, c, { group }) => group.removeByTag((await jsonBody(c)).tag as string),
  'POST clear': (_door, _c, { group }) => group.clear()
}

/** `/v1/{group}:{operation}`; the group's own name may hold colons. @throws Refusal */
export async function operate (door: Door, c: DoorContext): Promise<Response> {
  const target = c.req.param('target') ?? ''
  const colon = target.lastIndexOf(':')
  const name = target.slice(colon + 1)
  const method = c.req.method === 'HEAD' ? 'GET' : c.req.method
  const handler = OPERATIONS[`${method} ${name}`]
  if (handler === undefined || colon === -1) {
    throw new Refusal(
      404,
      'NoSuchOperation',
      `expected one of ${Object.keys(OPERATIONS)
        .map(known => known.replace(' ', ' /v1/{group}:'))
        .join(', ')}`
    )
  }
  const isForValues = method !== 'DELETE' && ['key', 'getMany'].includes(name)
  const served = await (isForValues ? servedOf : managedOf)(door, target.slice(0, colon))
  return await handler(door, c, served) ?? c.body(null, 204)
}

async function getMany (door: Door, c: DoorContext, served: Served): Promise<Response> {
  const { group } = served
  const keys = keysIn(await jsonBody(c))
  for (const key of keys) door.sampler.asked(group.name, String(key))
  const outcomes = await group.getManySettled(keys, { timeout: door.settings.timeout, signal: c.req.raw.signal })
  const found = await Promise.all(
    outcomes.map(async (outcome, i) =>
      outcome.status === 'rejected'
        ? (outcome.reason as Error)
        : await envelopeOf(served, keys[i] ?? '', outcome.value, wantedBy(door, c))
    )
  )
  let bytes = 0
  const values = found.map((envelope, i) => {
    if (envelope instanceof Error) return { key: keys[i], error: { name: envelope.name, message: envelope.message } }
    bytes += envelope.body.byteLength
    if (bytes > MAX_ANSWER_BYTES) {
      throw new Refusal(
        413,
        'AnswerTooLarge',
        `the values have more than ${MAX_ANSWER_BYTES} bytes together: ask for fewer`
      )
    }
    return { key: keys[i], value: toJson(envelope) }
  })
  return c.json({ values })
}

/**
 * Returns the answer for one key of a batch. Returns its error instead of throwing it, so that the client still gets
 * the other values.
 */
async function envelopeOf (served: Served, key: string, value: unknown, wanted: Wanted): Promise<Envelope | Error> {
  try {
    let envelope = served.answerOf(value)
    // a batch has no headers that select a variant, but it takes any encoding, and names it
    if (
      envelope.notes?.isPassing === true ||
      !fits(envelope, { 'accept-encoding': envelope.notes?.selection?.['accept-encoding'] ?? '' })
    ) {
      const { body, ...head } = await served.get(key, { ...wanted, method: 'GET', headers: {} })
      const whole =
        body instanceof Uint8Array ? body : await readWhole(body, { bytes: MAX_ANSWER_BYTES, ms: wanted.timeout })
      if (whole === undefined) return new Error('the answer is too large')
      envelope = { ...head, body: whole }
    }
    const failure =
      envelope.notes?.failure ?? (envelope.status >= 500 ? `the origin answered ${envelope.status}` : undefined)
    return failure === undefined
      ? envelope
      : new LoadError({ group: served.group.name, key, cause: new Error(failure) })
  } catch (err) {
    if (err instanceof EnvelopeError || err instanceof LoadError) return err
    throw err
  }
}

/** Encodes one value for a batch's JSON: UTF-8 as text, all else as base64. */
function toJson (envelope: Envelope): Record<string, unknown> {
  const encoding = isUtf8(envelope.body) ? 'utf8' : 'base64'
  return {
    status: envelope.status,
    contentType: valueOf(envelope.headers, 'content-type') ?? null,
    ...(envelope.headers['content-encoding'] === undefined
      ? {}
      : { contentEncoding: valueOf(envelope.headers, 'content-encoding') }),
    age: Math.floor(ageOf(envelope) / 1000),
    encoding,
    body: Buffer.from(envelope.body.buffer, envelope.body.byteOffset, envelope.body.byteLength).toString(encoding)
  }
}

function keysIn ({ keys }: Record<string, unknown>): string[] {
  if (!Array.isArray(keys) || keys.length > MAX_KEYS) {
    throw new InvalidParametersError(`body: expected { "keys": […] } with at most ${MAX_KEYS} strings`)
  }
  return keys as string[]
}

function placeInQuery (c: DoorContext, served: Served): RequestedKey {
  const key = c.req.query('key')
  if (key === undefined) throw new InvalidParametersError('query: expected key=…')
  return { served, key }
}

/** Bytes of a body, from `start` to before `end`. */
interface ByteRange { start: number, end: number }

/** Matches the entity tags in a header. A quoted tag may contain a comma; some origins omit the quotes. */
const TAGS = /(?:W\/)?"[^"]*"|[^\s,"]+/g

/**
 * Whether the client has the body already: `If-None-Match`, else `If-Modified-Since`.
 * @param receivedAt - used if the answer has no dates
 */
function isKnown (request: Fields, answer: Fields, receivedAt: number): boolean {
  const tags = valueOf(request, 'if-none-match')
  if (tags !== undefined) return isAmong(tags, valueOf(answer, 'etag'))
  const since = parseDate(valueOf(request, 'if-modified-since'))
  const changed = parseDate(valueOf(answer, 'last-modified')) ?? parseDate(valueOf(answer, 'date')) ?? receivedAt
  return since !== undefined && changed <= since
}

/**
 * Whether the request's conditions allow a change.
 * @param current - the headers of the present value; undefined = there is none
 */
function mayChange (request: Fields, current: Fields | undefined): boolean {
  const tag = valueOf(current ?? {}, 'etag')
  const match = valueOf(request, 'if-match')
  if (
    match !== undefined &&
    (current === undefined ||
      !(match.trim() === '*' || (tag?.startsWith('W/') === false && tagsIn(match).includes(tag))))
  ) { return false }
  const none = valueOf(request, 'if-none-match')
  return none === undefined || current === undefined || (none.trim() !== '*' && !isAmong(none, tag))
}

/** @returns undefined for the whole body, 'none' for a range outside the body */
function partOf (request: Fields, answer: Fields, length: number): ByteRange | 'none' | undefined {
  const [, first = '', last = ''] = /^bytes=(\d*)-(\d*)$/i.exec(valueOf(request, 'range')?.trim() ?? '') ?? []
  if ((first === '' && last === '') || (first !== '' && last !== '' && Number(last) < Number(first))) return undefined
  const condition = valueOf(request, 'if-range')
  if (
    condition !== undefined &&
    (condition.startsWith('W/') || ![valueOf(answer, 'etag'), valueOf(answer, 'last-modified')].includes(condition))
  ) { return undefined }
  const start = first === '' ? Math.max(0, length - Number(last)) : Number(first)
  const end = first === '' || last === '' ? length : Math.min(length, Number(last) + 1)
  return start < end ? { start, end } : 'none'
}

/** Whether `tags` lists `tag`, by weak comparison (§13.1.2). */
function isAmong (tags: string, tag: string | undefined): boolean {
  const plain = (text: string): string => text.replace(/^W\//, '')
  return tag !== undefined && (tags.trim() === '*' || tagsIn(tags).some(each => plain(each) === plain(tag)))
}

function tagsIn (header: string): string[] {
  return header.match(TAGS) ?? []
}
