// Routes `/v1/{group}/{key}` and `/v1/{group}:{operation}`, and answers the operations that inspect or invalidate keys.

import { InvalidParametersError } from '@libp2p/interface'
import { isUtf8 } from 'node:buffer'
import { numberOption, tagOption } from '../../cache/model/validation.ts'
import { mayShowKeys } from './dashboard/private-keys.ts'
import { bufferOf } from '../../cache/runtime/data/bytes.ts'
import { findGroup, servesKeys, servesValues } from './find-group.ts'
import { getMany } from './get-many.ts'
import { valueOf } from './headers.ts'
import { HttpError } from './http-error.ts'
import { bodyField } from './json-body.ts'
import { hasDependents, inspectTypedKey, locateKey, type LocatedKey } from './locate-key.ts'
import { deleteValue, forwardToOrigin, getValue, putValue } from './values.ts'
import { MAX_LISTED_KEYS, type KeyInspection } from './inspection.ts'
import type { Member } from '../../cache/model/types/group.ts'
import type { GroupRequest, KeyRequest, RequestContext, ServerState } from './context.ts'
import type { ServedGroup } from './served-group.ts'

/** Keys that one request may name. */
const MAX_KEYS = 4_096
/** How many keys a search returns, unless the request has a `limit`. */
const DEFAULT_LIMIT = 100
/** How many characters of a value are shown, and how many milliseconds its owner has to send it. */
const MAX_PREVIEW = 2_000
const PREVIEW_TIMEOUT = 2_000

/** No response means 204. */
type OperationHandler = (request: GroupRequest) => Promise<Response | void>

const OPERATIONS: Readonly<Record<string, OperationHandler>> = {
  // for keys that no path can hold
  'GET key': keyInQuery(getValue),
  'PUT key': keyInQuery(putValue),
  'DELETE key': keyInQuery(deleteValue),
  'GET owner': keyInQuery(findOwner),
  'GET look': keyInQuery(inspectKey),
  'GET keys': findKeys,
  'GET tagged': ({ server, c, served }) => findTagged(server, c, served.group.name),
  'POST getMany': async request => getMany(request, await keysInBody(request.c)),
  'POST expire': async ({ c, served }) => {
    const key = await bodyField(c, 'key')
    await served.group.expire(key)
    await served.origin?.expireVariants(key)
  },
  'POST expireByTag': async ({ c, served }) => served.group.expireByTag(await bodyField(c, 'tag')),
  'POST removeMany': async ({ c, served }) => served.group.removeMany(await keysInBody(c)),
  'POST removeByTag': async ({ c, served }) => served.group.removeByTag(await bodyField(c, 'tag')),
  'POST clear': ({ served }) => served.group.clear()
}

/** @param target - `{group}:{operation}`; the group's own name may contain colons @throws HttpError */
export async function handleOperation (server: ServerState, c: RequestContext, target: string): Promise<Response> {
  const colon = target.lastIndexOf(':')
  const name = target.slice(colon + 1)
  const method = methodOf(c)
  const handler = OPERATIONS[`${method} ${name}`]
  if (handler === undefined || colon === -1) {
    const known = Object.keys(OPERATIONS).map(operation => operation.replace(' ', ' /v1/{group}:'))
    throw new HttpError(404, 'NoSuchOperation', `expected one of ${known.join(', ')}`)
  }
  const usesValues = method !== 'DELETE' && ['key', 'getMany'].includes(name)
  const served = await findGroup(server, target.slice(0, colon), usesValues)
  return await handler({ server, c, served }) ?? c.body(null, 204)
}

/**
 * Group and key are percent-encoded once. The key's slashes, and the query of an origin's path, need no encoding.
 * @throws HttpError
 */
export async function handleKey (server: ServerState, c: RequestContext): Promise<Response> {
  const { group = '', key = '' } = c.req.param()
  const method = methodOf(c)
  const served = await findGroup(server, group, method !== 'DELETE')
  const [query = ''] = /\?.*$/.exec(c.req.url) ?? []
  if (query !== '' && served.origin?.urls.hasPaths !== true) {
    throw new HttpError(400, 'BadPath', 'expected no query: encode a ? that belongs to the key as %3F')
  }
  const handler = KEY_HANDLERS[method] ?? forwardToOrigin
  return await handler({ server, c, served, key: key + query }) ?? c.body(null, 204)
}

type KeyHandler = (request: KeyRequest) => ReturnType<OperationHandler>

const KEY_HANDLERS: Readonly<Record<string, KeyHandler>> = { GET: getValue, PUT: putValue, DELETE: deleteValue }

function methodOf ({ req }: RequestContext): string {
  return req.method === 'HEAD' ? 'GET' : req.method
}

function keyInQuery (handler: KeyHandler): OperationHandler {
  return request => {
    const key = request.c.req.query('key')
    if (key === undefined) throw new InvalidParametersError('query: expected key=…')
    return handler({ ...request, key })
  }
}

async function keysInBody (c: RequestContext): Promise<string[]> {
  const keys = await bodyField<string[]>(c, 'keys')
  if (!Array.isArray(keys) || keys.length > MAX_KEYS) {
    throw new InvalidParametersError(`body: expected { "keys": […] } with at most ${MAX_KEYS} strings`)
  }
  return keys
}

async function findOwner (request: KeyRequest): Promise<Response> {
  const { c } = request
  const location = locationOf(request, await locateKey(request))
  if (c.req.query('dependents') === undefined) return c.json(location)
  return c.json({ ...location, hasDependents: await hasDependents(request) })
}

/** The JSON of a key's owner, its successor, and the members that have the key in memory. */
function locationOf ({ served }: KeyRequest, located: LocatedKey): object {
  const { key, problem, owner, successor, cachedAt, replicaAt, unknown } = located
  return {
    group: served.group.name,
    key,
    problem,
    owner: memberJson(owner),
    successor: successor === undefined ? null : memberJson(successor),
    cachedAt: [...cachedAt, ...replicaAt.map(member => ({ member, where: 'second' }))]
      .map(({ member, where }) => ({ ...memberJson(member), where })),
    unknown: unknown.map(memberJson)
  }
}

function memberJson ({ name, displayName, peerId, self, state }: Member): object {
  return { name, displayName, peerId: peerId.toString(), self, state }
}

/** Responds with the keys in memory that begin with a prefix. */
async function findKeys ({ server, c, served }: GroupRequest): Promise<Response> {
  if (!mayShowKeys(server, served.group.name)) {
    throw new HttpError(403, 'PrivateKeys', 'this group has private keys, which are listed only with showValues')
  }
  const limit = limitOf(c)
  const keys: string[] = []
  for await (const key of served.group.keys({ prefix: c.req.query('prefix') ?? '' })) {
    if (keys.push(key) > limit) break
  }
  return c.json({ keys: keys.slice(0, limit).sort(), hasMore: keys.length > limit })
}

/** Responds with the values in memory that have a tag. A key that may not be shown is null. @param group - '' = all */
export async function findTagged (server: ServerState, c: RequestContext, group = ''): Promise<Response> {
  const { monitor } = server.cache
  const isShown = (name: string): boolean => servesKeys(server, name) && mayShowKeys(server, name)
  const { tag, prefix = '' } = c.req.query()
  // the counts for one prefix after another would reveal the keys
  if (prefix !== '' && (group === '' || !isShown(group))) {
    throw new HttpError(403, 'PrivateKeys', 'a prefix needs a group, and for private keys also showValues')
  }
  if (monitor === undefined) throw new HttpError(404, 'NoSuchOperation', 'this member cannot search for tags')
  const found = await monitor.searchTag({ group, prefix, tag: tagOption('tag', tag) }, limitOf(c))
  return c.json({ ...found, values: found.values.map(value => isShown(value.group) ? value : { ...value, key: null }) })
}

function limitOf (c: RequestContext): number {
  return numberOption('limit', Number(c.req.query('limit') ?? DEFAULT_LIMIT), {
    fallback: DEFAULT_LIMIT, min: 1, max: MAX_LISTED_KEYS, integer: true
  })
}

/** Responds with all that is known of a key, without loading it. */
async function inspectKey (request: KeyRequest): Promise<Response> {
  const { server, c, served } = request
  const { located, report: { held = null, missing = null, readValue } } = await inspectTypedKey(request)
  const showsValue = server.showValues && served.isBorrowed !== true && servesValues(server, served.group.name)
  return c.json({
    ...locationOf(request, located),
    // JSON turns a ttl of Infinity into null
    held,
    missing,
    // the value may have gone meanwhile, or may not be an envelope
    value: showsValue && held?.where === 'main'
      ? await readValue?.(PREVIEW_TIMEOUT).then(value => previewOf(served, value)).catch(() => null)
      : undefined
  })
}

function previewOf (served: ServedGroup, value: unknown): KeyInspection['value'] {
  if (value === undefined) return null
  const { headers, body } = served.responseOf(value)
  const text = isUtf8(body) ? bufferOf(body).toString() : null
  return {
    contentType: valueOf(headers, 'content-type') ?? null,
    text: text?.slice(0, MAX_PREVIEW).toWellFormed() ?? null,
    isWhole: text === null || text.length <= MAX_PREVIEW
  }
}
