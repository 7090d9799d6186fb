// What the handlers of the side door share: the groups that they serve, and how they refuse a request.

import { InvalidParametersError } from '@libp2p/interface'
import { decodeEnvelope, encodeEnvelope, EnvelopeError, envelopeTimes } from './envelope.js'
import { OriginGroup, howFound } from './origin-group.js'
import { bytes, internalsOf } from '../internals.js'
import { relayOf } from './relay.js'
import { MAX_VALUE_BYTES, SIDE_DOOR_GROUPS } from '../../util/constants.js'
import type { SideDoorGroupSettings, SideDoorSettings } from './options.js'
import type { HttpBindings } from '@hono/node-server'
import type { Context } from 'hono'
import type { ContentfulStatusCode } from 'hono/utils/http-status'
import type { Envelope } from './envelope.js'
import type { ClientAnswer, Wanted } from './origin-group.js'
import type { AskOrigin } from './origin.js'
import type { Group, LoadContext } from '../../api/types/group.js'

export interface DoorEnv { Bindings: HttpBindings }
export type DoorContext = Context<DoorEnv>

export interface Door {
  readonly settings: SideDoorSettings
  readonly groups: ReadonlyMap<string, Served>
  /** See {@link turnsOf}. */
  readonly turns: Group<unknown>
  readonly sampler: {
    /** A client asks for a key. */
    asked (group: string, key: string): void
  }
}

export function insiderOf ({ settings }: Pick<Door, 'settings'>): ReturnType<typeof internalsOf> {
  return internalsOf(settings.cache)
}

/** Whether the member has started, and is not stopping. */
export function isReady (door: Pick<Door, 'settings'>): boolean {
  return door.settings.cache.multiaddrs.length > 0 || insiderOf(door).isRunning
}

/** Thrown to refuse a request. Carries the status, the code and the message for the client. */
export class Refusal extends Error {
  override name = 'Refusal'
  readonly status: ContentfulStatusCode
  readonly code: string

  constructor (status: ContentfulStatusCode, code: string, message: string) {
    super(message)
    this.status = status
    this.code = code
  }
}

/** The HTTP status for each error of the cache. */
const STATUSES: Readonly<Record<string, ContentfulStatusCode>> = {
  InvalidParametersError: 400,
  ValueTooLargeError: 413,
  LoadError: 502,
  CodecError: 502,
  EnvelopeError: 502,
  OverloadedError: 503,
  NotStartedError: 503,
  OwnerUnreachableError: 503,
  InvalidationIncompleteError: 503,
  GroupNotFoundError: 503,
  ConnectionLostError: 503,
  TimeoutError: 504
}

/** The answer to a request that failed: JSON of `name` and `message`, never a stack. */
export function failure (c: DoorContext, err: unknown): Response {
  if (err instanceof Refusal) return refuse(c, err.status, err.code, err.message)
  const { name, message } = err instanceof Error ? err : new Error(String(err))
  const status = STATUSES[name]
  if (status === undefined) return refuse(c, 500, 'InternalError', 'something went wrong in the side door')
  if (status === 503) c.header('Retry-After', '1')
  return refuse(c, status, name, message)
}

export function refuse (c: DoorContext, status: ContentfulStatusCode, name: string, message: string): Response {
  c.header('Cache-Control', 'no-store')
  return c.json({ error: { name, message } }, status)
}

/** @throws Refusal when this member serves no such group */
export function servedOf (door: Door, name: string): Served {
  const served = door.groups.get(name)
  if (served === undefined) {
    throw new Refusal(
      404,
      'NoSuchGroup',
      `this side door serves ${[...door.groups.keys()].map(known => JSON.stringify(known)).join(', ')}; the request names another group`
    )
  }
  return served
}

/**
 * As {@link servedOf}, for requests that neither read nor write values. A store accepts any group of the cluster.
 *
 * @throws Refusal
 */
export async function managedOf (door: Door, name: string): Promise<Served> {
  const { cache } = door.settings
  const insider = insiderOf(door)
  if (door.groups.has(name) || !insider.isStore || SIDE_DOOR_GROUPS.includes(name)) return servedOf(door, name)
  // a store creates any group that it is asked for, so a mistyped name must not get that far
  if (!Object.hasOwn(cache.stats().groups, name)) {
    await Promise.any(cache.members.map(async ({ peerId }) => {
      const { groups } = await insider.figuresOf(String(peerId), { past: false, keys: [] })
      if (!groups.some(group => group.name === name)) throw new Error('not at this member')
    })).catch(() => { throw new Refusal(404, 'NoSuchGroup', 'no member of the cluster reports a group of this name') })
  }
  return ofService(cache.group(name))
}

/** The JSON of a request's body. @throws InvalidParametersError */
export async function jsonBody (c: DoorContext): Promise<Record<string, unknown>> {
  const body: unknown = await c.req.json().catch(() => undefined)
  if (body === null || typeof body !== 'object' || Array.isArray(body)) {
    throw new InvalidParametersError('body: expected a JSON object')
  }
  return body as Record<string, unknown>
}

/**
 * A group as the handlers see it: answers of an HTTP origin, what clients put there, or values of the service itself.
 */
export interface Served {
  readonly group: Group<unknown>
  /** The same group, set only if the side door created it: clients may put values there. */
  readonly answers?: Group<Uint8Array>
  readonly origin?: OriginGroup
  get (key: string, wanted: Wanted): Promise<ClientAnswer>
  /** Turns a value of the group into the answer that a client gets. */
  answerOf (value: unknown): Envelope
}

/** Bytes that a value may have beyond its body, for status, times and headers. */
const HEAD_BYTES = 128 * 1024
const NOTHING: Envelope = {
  status: 404,
  storedAt: 0,
  fresh: 0,
  staleWhileRevalidate: 0,
  staleIfError: 0,
  headers: {},
  body: new Uint8Array(0)
}

/** @throws DuplicateGroupError */
export function serve (
  name: string, own: SideDoorGroupSettings | { group: Group<unknown> }, settings: SideDoorSettings, ask: AskOrigin
): Served {
  const { cache, maxBodyBytes } = settings
  if ('group' in own) return ofService(own.group)
  if (own.origin === undefined && insiderOf({ settings }).isStore) return ofStore(cache.group(name))
  const origin =
    own.origin === undefined
      ? undefined
      : new OriginGroup({
        name,
        settings: own,
        origin: own.origin,
        maxBodyBytes,
        ask,
        peerId: cache.peerId,
        relay: relayOf(cache)
      })
  const group = cache.group<Uint8Array>(name, {
    load: origin?.load ?? nothing,
    codec: bytes(),
    maxBytes: own.maxBytes,
    maxValueBytes: Math.min(maxBodyBytes + HEAD_BYTES, MAX_VALUE_BYTES),
    // a body may take its time: a load ends only when the origin is silent for too long
    loadTimeout: 2 ** 31 - 1,
    // the owner has asked the same origin already
    loadLocallyOnLoadError: false,
    staleWhileRevalidate: origin?.staleWhileRevalidate ?? (value => envelopeTimes(value).staleWhileRevalidate),
    staleIfError: origin?.staleIfError ?? (value => envelopeTimes(value).staleIfError)
  })
  origin?.use(group)
  const answerOf = (value: unknown): Envelope => decodeEnvelope(value as Uint8Array)
  return {
    group,
    answers: group,
    ...(origin === undefined ? {} : { origin }),
    answerOf,
    get: origin === undefined ? getPut(group, answerOf) : (key, wanted) => origin.get(key, wanted)
  }
}

/** Serves a group that the application created: bytes as they are, other values as JSON. */
function ofService (group: Group<unknown>): Served {
  const answerOf = (value: unknown): Envelope => {
    if (value === undefined) return { ...NOTHING, storedAt: Date.now() }
    const isBytes = value instanceof Uint8Array
    return {
      ...NOTHING,
      status: 200,
      storedAt: Date.now(),
      fresh: Infinity,
      headers: { 'content-type': isBytes ? 'application/octet-stream' : 'application/json' },
      body: isBytes ? value : Buffer.from(JSON.stringify(value, plain))
    }
  }
  return { group, answerOf, get: getFrom(group, answerOf) }
}

/** Serves a store's group that has no origin. It may be an application's, so it gets no codec and no loader here. */
function ofStore (group: Group<unknown>): Served {
  const answerOf = (value: unknown): Envelope => {
    try {
      if (value instanceof Uint8Array) return decodeEnvelope(value)
    } catch (err) {
      if (!(err instanceof EnvelopeError)) throw err
    }
    return ofService(group).answerOf(value)
  }
  return { group, answers: group as Group<Uint8Array>, answerOf, get: getPut(group, answerOf) }
}

/** Gets from a group without an origin. A value that was put counts as a hit, whichever member has it. */
function getPut (group: Group<unknown>, answerOf: Served['answerOf']): Served['get'] {
  const get = getFrom(group, answerOf)
  return async (key, wanted) => {
    const answer = await get(key, wanted)
    return { ...answer, found: answer.status === NOTHING.status ? 'miss' : 'hit' }
  }
}

function getFrom (group: Group<unknown>, answerOf: Served['answerOf']): Served['get'] {
  return async (key, { timeout, signal }) => {
    const before = group.stats()
    const value = group.get(key, { timeout, signal })
    // a value in memory is counted before the call returns
    const found = howFound(before, group.stats())
    return { ...answerOf(await value), found, isKept: true }
  }
}

function nothing (_key: string, context: LoadContext): Uint8Array {
  context.setTtl(0)
  return encodeEnvelope({ ...NOTHING, storedAt: Date.now() })
}

/** A JSON replacer for bigints, Maps and Sets. */
function plain (_name: string, value: unknown): unknown {
  if (typeof value === 'bigint') return value.toString()
  if (value instanceof Map) return Object.fromEntries(value)
  return value instanceof Set ? [...value] : value
}
