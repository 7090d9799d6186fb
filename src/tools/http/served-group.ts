// A group as the handlers see it. Its values are responses of an HTTP origin, bodies that clients have put, or values
// of the application itself.

import { DEFAULT_MAX_BYTES } from '../../adapters/internals.ts'
import { MAX_VALUE_BYTES } from '../../cache/model/limits.ts'
import { bytes } from '../../index.ts'
import { EMPTY, EnvelopeError, decodeEnvelope, encodeEnvelope, envelopeTimes, type Envelope } from './envelope.ts'
import { OriginGroup, observedGet, type ProxyResponse } from './proxy/origin-group.ts'
import { MAX_TIMEOUT } from '../../cache/runtime/time/clock.ts'
import type { Group } from '../../cache/model/types/group.ts'
import type { ServedGroupSettings, ServerSettings } from './options.ts'
import type { AskOrigin, OriginRequest } from './proxy/request.ts'

export interface ServedGroup {
  group: Group<unknown>
  /** Whether clients may put values. The group's values are envelopes then. */
  isWritable: boolean
  /** Only other members have the group, so its values are not shown. */
  isBorrowed?: boolean
  origin?: OriginGroup
  /** Turns a value of the group into a response. */
  responseOf (value: unknown): Envelope
}

/** Bytes that a value may have beyond its body, for status, times and headers. */
const HEAD_BYTES = 128 * 1024

/** Creates a group of the server's own on the member. @throws DuplicateGroupError */
export function createGroup (
  name: string,
  own: ServedGroupSettings,
  server: ServerSettings,
  ask: AskOrigin
): ServedGroup {
  const options = {
    codec: bytes(),
    maxBytes: own.maxBytes ?? DEFAULT_MAX_BYTES,
    maxValueBytes: Math.min(server.maxBodyBytes + HEAD_BYTES, MAX_VALUE_BYTES),
    // a body may be slow: a load ends only when the origin is silent for too long
    loadTimeout: MAX_TIMEOUT,
    // the owner has asked the same origin already
    loadLocallyOnLoadError: false,
    scope: false as const
  }
  if (own.origin !== undefined) {
    const origin = new OriginGroup(name, own, server, options, ask)
    return { group: origin.group, isWritable: true, origin, responseOf: decodeEnvelope }
  }
  const staleTimes = {
    staleWhileRevalidate: (value: unknown) => envelopeTimes(value as Uint8Array).staleWhileRevalidate,
    staleIfError: (value: unknown) => envelopeTimes(value as Uint8Array).staleIfError
  }
  const { store } = server.cache
  if (store !== undefined) {
    store.adjust(name, { ...staleTimes, maxBytes: own.maxBytes ?? Infinity })
    return storeGroup(server.cache.group(name))
  }
  const group = server.cache.group<Uint8Array>(name, {
    ...options,
    load (_key, context) {
      context.setTtl(0)
      return encodeEnvelope(responseOfValue(undefined))
    },
    ...staleTimes
  })
  return { group, isWritable: true, responseOf: decodeEnvelope }
}

/** Serves a group that the application created. */
export function applicationGroup (group: Group<unknown>): ServedGroup {
  return { group, isWritable: false, responseOf: responseOfValue }
}

/** Serves a store's group that has no origin. It may be an application's, so it gets no codec and no loader here. */
function storeGroup (group: Group<unknown>): ServedGroup {
  const responseOf = (value: unknown): Envelope => {
    try {
      if (value instanceof Uint8Array) return decodeEnvelope(value)
    } catch (err) {
      if (!(err instanceof EnvelopeError)) throw err
    }
    return responseOfValue(value)
  }
  return { group, isWritable: true, responseOf }
}

export async function getResponse (served: ServedGroup, key: string, request: OriginRequest): Promise<ProxyResponse> {
  if (served.origin !== undefined) return served.origin.get(key, request)
  const { value, found } = observedGet(served.group, key, { timeout: request.timeout, signal: request.signal })
  const response = served.responseOf(await value)
  // a value that was put counts as a hit, whichever member has it
  const ofPut = response.status === 404 ? 'miss' : 'hit'
  return { ...response, found: served.isWritable ? ofPut : found, isStored: true }
}

/** Bytes are sent as they are, other values as JSON. */
function responseOfValue (value: unknown): Envelope {
  const empty = { ...EMPTY, storedAt: Date.now() }
  if (value === undefined) return { ...empty, status: 404 }
  const isBytes = value instanceof Uint8Array
  return {
    ...empty,
    status: 200,
    fresh: Infinity,
    headers: { 'content-type': isBytes ? 'application/octet-stream' : 'application/json' },
    body: isBytes ? value : Buffer.from(JSON.stringify(value, jsonReplacer))
  }
}

/** Adds bigints, Maps and Sets to JSON. */
function jsonReplacer (_name: string, value: unknown): unknown {
  if (typeof value === 'bigint') return value.toString()
  if (value instanceof Map) return Object.fromEntries(value)
  return value instanceof Set ? [...value] : value
}
