// The side door keeps an envelope for each key: an HTTP answer with its times, as bytes. The times lie at fixed
// offsets, so that they can be read without taking the rest apart.
//
//   u8 form · u16 status · f64 storedAt · f64 fresh · f64 staleWhileRevalidate · f64 staleIfError · u32 length · JSON ·
//   body
//
// The JSON has the headers by name, and notes under ''. Forms 1 and 2 are read alike: version 0.1 writes both.

import { isEndToEnd, isFieldValue } from './headers.js'
import type { Fields } from './headers.js'

export interface Times {
  /**
   * Milliseconds for which the answer is fresh; Infinity = until it is removed. In an envelope they count from
   * `storedAt`, and include the time in other caches.
   */
  fresh: number
  /** Milliseconds after `fresh` in which the stale answer may be served while it is fetched anew. */
  staleWhileRevalidate: number
  /** Milliseconds after `fresh` in which the stale answer may be served if the origin fails. */
  staleIfError: number
}

/** The side door's own notes on a value, kept beside the origin's answer. */
export interface Notes {
  /** If the answer has `Vary`: the request's values of the headers that `Vary` names. */
  selection?: Record<string, string>
  /**
   * If the answer has `Vary`: a random id. The keys of the other variants contain it, so nobody finds them once this
   * value is gone.
   */
  id?: string
  /** Only a default says that the answer may be kept. */
  isGuess?: boolean
  /**
   * When the origin answered, by the wall clock of the member that asked it. For a client that asked later, the answer
   * is a cache hit.
   */
  receivedAt?: number
  /** The answer was made for an earlier request: the origin, or a cache on the way, had stored it. */
  isAged?: boolean
  /**
   * The answer may not be kept. The origin was asked without a client's headers, so a client's own request may have
   * another answer.
   */
  isPassing?: boolean
  /** The value carries no answer: the asking member should get the answer from the group. */
  isKept?: boolean
  /** The value carries no answer: the origin failed, for this reason. */
  failure?: string
}

export interface Envelope extends Times {
  status: number
  /**
   * When the answer left the origin, by the wall clock of the member that fetched it. The answer's age counts from
   * here.
   */
  storedAt: number
  headers: Fields
  notes?: Notes
  body: Uint8Array
}

const PLAIN = 1
const FULL = 2
const STATUS = 1
const STORED_AT = 3
const FRESH = 11
const WHILE_REVALIDATE = 19
const IF_ERROR = 27
const LENGTH = 35
const HEAD = 39
/** Statuses whose answers have no body. */
export const BODILESS: readonly number[] = [204, 205, 304]
/** RFC 9110 §15: HTTP has no larger status. */
export const MAX_STATUS = 599

export function encodeEnvelope (envelope: Envelope): Uint8Array {
  const { status, storedAt, fresh, staleWhileRevalidate, staleIfError, headers, notes, body } = envelope
  const text = Buffer.from(JSON.stringify(notes === undefined ? headers : { ...headers, '': notes }))
  const bytes = Buffer.allocUnsafe(HEAD + text.length + body.byteLength)
  bytes.writeUInt8(FULL, 0)
  bytes.writeUInt16BE(status, STATUS)
  bytes.writeDoubleBE(storedAt, STORED_AT)
  bytes.writeDoubleBE(fresh, FRESH)
  bytes.writeDoubleBE(staleWhileRevalidate, WHILE_REVALIDATE)
  bytes.writeDoubleBE(staleIfError, IF_ERROR)
  bytes.writeUInt32BE(text.length, LENGTH)
  text.copy(bytes, HEAD)
  bytes.set(body, HEAD + text.length)
  return bytes
}

/** A value is no answer of a side door: another program uses the group, or a member sends nonsense. */
export class EnvelopeError extends Error {
  override name = 'EnvelopeError'
}

/** The body is a view of `bytes`. @throws EnvelopeError when they are no envelope */
export function decodeEnvelope (bytes: Uint8Array): Envelope {
  const view = viewOf(bytes)
  const bodyAt = HEAD + view.readUInt32BE(LENGTH)
  if (bodyAt > view.length) throw new EnvelopeError('a value that is no answer of a side door: it ends too soon')
  const status = view.readUInt16BE(STATUS)
  // no response can be made with any other status
  if (status < 200 || status > MAX_STATUS) {
    throw new EnvelopeError(
      `a value that is no answer of a side door: expected a status from 200 to 599, got ${status}`
    )
  }
  const body = view.subarray(bodyAt)
  if (BODILESS.includes(status) && body.length > 0) {
    throw new EnvelopeError(
      `a value that is no answer of a side door: the status ${status} with a body of ${body.length} bytes`
    )
  }
  return { status, storedAt: storedAtIn(view), ...timesIn(view), ...headIn(view.toString('utf8', HEAD, bodyAt)), body }
}

/** Reads only the times. @throws EnvelopeError as {@link decodeEnvelope} */
export function envelopeTimes (bytes: Uint8Array): Times {
  return timesIn(viewOf(bytes))
}

function viewOf (bytes: Uint8Array): Buffer {
  const view = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  if (view.length < HEAD || (view[0] !== PLAIN && view[0] !== FULL)) {
    throw new EnvelopeError('a value that is no answer of a side door: does another program fill the group?')
  }
  return view
}

function timesIn (view: Buffer): Times {
  return {
    fresh: timeAt(view, FRESH),
    staleWhileRevalidate: timeAt(view, WHILE_REVALIDATE),
    staleIfError: timeAt(view, IF_ERROR)
  }
}

function timeAt (view: Buffer, at: number): number {
  const ms = view.readDoubleBE(at)
  if (!(ms >= 0)) throw new EnvelopeError(`a value that is no answer of a side door: it is kept for ${ms} ms`)
  return ms
}

function storedAtIn (view: Buffer): number {
  const ms = view.readDoubleBE(STORED_AT)
  if (!Number.isFinite(ms)) {
    throw new EnvelopeError(`a value that is no answer of a side door: it was stored at ${ms} ms`)
  }
  return ms
}

/** Takes only headers that may stand in a response, because peers can send anything. */
function headIn (json: string): Pick<Envelope, 'headers' | 'notes'> {
  let parsed: Record<string, unknown> | null
  try {
    parsed = JSON.parse(json) as Record<string, unknown> | null
  } catch (cause) {
    throw new EnvelopeError('a value that is no answer of a side door: its headers are no JSON', { cause })
  }
  const headers: Fields = {}
  let notes: Notes | undefined
  for (const [name, value] of Object.entries(parsed ?? {})) {
    if (name === '') notes = notesIn(value)
    else if (isEndToEnd(name) && (isFieldValue(value) || (Array.isArray(value) && value.every(isFieldValue)))) {
      headers[name] = value
    }
  }
  return notes === undefined ? { headers } : { headers, notes }
}

function notesIn (value: unknown): Notes {
  const { selection, id, isGuess, receivedAt, isAged, isPassing, isKept, failure } = (value ?? {}) as Record<
    string,
    unknown
  >
  return {
    ...(selection !== null && typeof selection === 'object' && Object.values(selection).every(isFieldValue)
      ? { selection: selection as Record<string, string> }
      : {}),
    ...(typeof id === 'string' ? { id } : {}),
    ...(isGuess === true ? { isGuess } : {}),
    ...(typeof receivedAt === 'number' ? { receivedAt } : {}),
    ...(isAged === true ? { isAged } : {}),
    ...(isPassing === true ? { isPassing } : {}),
    ...(isKept === true ? { isKept } : {}),
    ...(typeof failure === 'string' ? { failure } : {})
  }
}
