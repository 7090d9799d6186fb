// Talks to an HTTP origin: builds the URL for a key, sends the request, and streams the body to a client and to the
// cache.

import { TimeoutError } from '@libp2p/interface'
import { once } from 'node:events'
import { Agent as HttpAgent, request as httpRequest } from 'node:http'
import { Agent as HttpsAgent, request as httpsRequest } from 'node:https'
import { Readable, pipeline } from 'node:stream'
import { createGunzip, createInflate } from 'node:zlib'
import { BODILESS } from './envelope.js'
import { textOf } from './headers.js'
import { refuse } from '../../api/validation.js'
import type { Fields } from './headers.js'
import type { ClientRequest, IncomingMessage } from 'node:http'
import type { Transform } from 'node:stream'

const PLACE = /\{(\+?key|group)\}/g
/** Matches an escape in a key, such as `%2B`, after encodeURI has encoded its percent sign. */
const ENCODED_TRIPLET = /%25([0-9a-f]{2})/gi
/** Percent-encoded characters that mean something else in a URL once they are decoded. */
const RESERVED_TRIPLET = /%(?=2[3-6BCF]|3[ABDF]|40)/gi
/** A path segment that leads to another path. */
const DOTS = /^(\.|%2e){1,2}$/i
const SLASH = /\/|%2f|%5c/i
const MAX_HEADER_BYTES = 64 * 1024
/** Methods that may be sent twice. */
const SAFE = ['GET', 'HEAD', 'OPTIONS']
/** Errors of a connection that the other end has closed. */
const CLOSED = ['ECONNRESET', 'EPIPE']
/** The transfer codings that compress (RFC 9112 §7.2). */
const DECODERS = new Map<string, () => Transform>([
  ['gzip', createGunzip],
  ['x-gzip', createGunzip],
  ['deflate', createInflate]
])

/** @throws InvalidParametersError */
export function checkTemplate (template: unknown): asserts template is string {
  const example = typeof template === 'string' && /\{\+?key\}/.test(template) ? template.replaceAll(PLACE, 'x') : ''
  const url = URL.canParse(example) ? new URL(example) : undefined
  const isFixed = typeof template === 'string' && /^https?:\/\/[^/{}]+\//.test(template)
  if (url === undefined || !isFixed || /[{}#]/.test(example) || url.username !== '') {
    refuse(
      'origin',
      'a URL such as http://127.0.0.1:8000/items/{key}, with {key} or {+key}, and at will {group}, behind its host',
      template
    )
  }
}

/**
 * The URLs of a group's keys, as `http://127.0.0.1:8000/items/{key}`; `{group}` stands for the group's name. Both are
 * percent-encoded, slashes too. `{+key}` is the key as a path, and a query, of the origin (RFC 6570 §3.2.3): its
 * slashes, `?`, `&`, `=` and percent-encoded bytes stay. A # is encoded, because the text after it would not be sent.
 */
export class OriginUrls {
  /** Whether keys may have queries of the origin in them. */
  readonly hasPaths: boolean
  readonly isSecure: boolean
  readonly #template: string
  readonly #group: string

  constructor (template: string, group: string) {
    checkTemplate(template)
    this.#template = template
    this.#group = group
    this.hasPaths = template.includes('{+key}')
    this.isSecure = template.startsWith('https:')
  }

  /** @throws Error when the key would lead elsewhere */
  of (key: string): string {
    const url = this.#template.replaceAll(PLACE, (_, name: string) => {
      if (name === '+key') return encodeURI(key).replaceAll(ENCODED_TRIPLET, '%$1').replaceAll('#', '%23')
      return encodeURIComponent(name === 'key' ? key : this.#group)
    })
    // percent-encoding does not change a key `..`, and some origins take encoded slashes for slashes
    const path = url.split('?', 1)[0] ?? ''
    if (path.split(SLASH).some(segment => DOTS.test(segment))) {
      throw new Error('the key would lead to another path of the origin')
    }
    return url
  }

  /**
   * Rewrites an origin's redirect to the side door's path for the same place. A redirect to another place keeps its
   * target.
   */
  redirected (location: string, key: string): string {
    const base = this.of(key)
    const text = textOf(location)
    if (!URL.canParse(text, base)) return location
    const target = new URL(text, base)
    const [before = '', after = ''] = this.#template
      .replaceAll('{group}', encodeURIComponent(this.#group))
      .split(/\{\+?key\}/)
    const start = new URL(before).href
    const { hash } = target
    const [url = ''] = target.href.split('#', 1)
    if (!url.startsWith(start) || !url.endsWith(after)) return target.href
    const place = url.slice(start.length, url.length - after.length)
    if (!this.hasPaths && /[/?]/.test(place)) return target.href
    const [path = '', ...query] = place.split('?')
    // the door decodes a path once: `{key}` encodes all of the key again, but `{+key}` needs its escapes in the key
    // itself
    return `/v1/${encodeURIComponent(this.#group)}/${this.hasPaths ? path.replaceAll(RESERVED_TRIPLET, '%25') : path}${query.length === 0 ? '' : `%3F${query.join('?').replaceAll('%', '%25')}`}${hash}`
  }

  /**
   * The key that a URL of the origin stands for, if it is one of this group's.
   * @param key - the key whose answer names the URL
   */
  keyOf (location: string, key: string): string | undefined {
    const [path = ''] = this.redirected(location, key).split('#', 1)
    const start = `/v1/${encodeURIComponent(this.#group)}/`
    try {
      return path.startsWith(start) ? decodeURIComponent(path.slice(start.length)) : undefined
    } catch {
      // percent-encoded bytes that are no UTF-8: there is no such key
      return undefined
    }
  }
}

export interface OriginRequest {
  method: string
  headers: Fields
  body?: Uint8Array | undefined
  /** Milliseconds for which the origin may be silent before the request fails. */
  timeout: number
  signal: AbortSignal
  /** Called for each 1xx answer. */
  onInterim?: ((status: number, headers: Fields) => void) | undefined
}

export interface OriginAnswer {
  status: number
  /** The answer's HTTP version, such as 1.0. */
  httpVersion?: string | undefined
  headers: Headers
  /** The caller must read the body to its end, or destroy it. */
  body: AsyncIterable<Uint8Array> & { destroy (): unknown }
}

export type AskOrigin = (url: string, request: OriginRequest) => Promise<OriginAnswer>

const http = new HttpAgent({ keepAlive: true })
const https = new HttpsAgent({ keepAlive: true })

/** Asks an origin, and leaves the body in its `Content-Encoding`. Rejects when there is no answer. */
export async function askOrigin (url: string, request: OriginRequest): Promise<OriginAnswer> {
  try {
    return await askOnce(url, request)
  } catch (err) {
    // the origin closed the connection just as it was used again, and may have closed the others that are kept, too
    if (
      (err as { wasReused?: boolean }).wasReused !== true ||
      request.signal.aborted ||
      !SAFE.includes(request.method)
    ) { throw err }
    return askOnce(url, request, false)
  }
}

async function askOnce (
  url: string,
  { method, headers, body, timeout, signal, onInterim }: OriginRequest,
  mayReuse = true
): Promise<OriginAnswer> {
  const isSecure = url.startsWith('https:')
  const request = (isSecure ? httpsRequest : httpRequest)(url, {
    method,
    headers,
    signal,
    agent: mayReuse && (isSecure ? https : http),
    maxHeaderSize: MAX_HEADER_BYTES
  })
  let response: IncomingMessage | undefined
  // a client that reads slowly is no silence of the origin
  endAtSilence(
    request,
    timeout,
    () => response !== undefined && (response.complete || response.readableLength >= response.readableHighWaterMark)
  )
  request.once('upgrade', (_response, socket) => {
    socket.destroy()
    request.emit('error', new Error('expected an answer of HTTP, and the origin went over to another protocol'))
  })
  // an error before the response rejects below, and one after its end matters to nobody. In between it has to reach the
  // reader: Node would take a body without a length for complete, however its connection ends
  request.on('error', err => { if (response?.complete === false) response.destroy(err) })
  request.on('information', ({ statusCode, headers }) => { onInterim?.(statusCode, headers as Fields) })
  // Node states no length for methods that seldom have a body, such as OPTIONS: the origin would read the body as the
  // next request
  if (body !== undefined && body.byteLength > 0) request.setHeader('content-length', body.byteLength)
  request.end(body)
  try {
    [response] = await once(request, 'response') as [IncomingMessage]
  } catch (err) {
    throw Object.assign(err as Error, {
      wasReused: request.reusedSocket && CLOSED.includes((err as NodeJS.ErrnoException).code ?? '')
    })
  }
  const status = response.statusCode ?? 0
  const isEmpty = method === 'HEAD' || BODILESS.includes(status)
  // drains an empty response, so that its connection is kept for the next request; destroying it would close the
  // connection
  if (isEmpty) response.resume()
  return {
    status,
    httpVersion: response.httpVersion,
    headers: headersOf(response.rawHeaders),
    body: isEmpty ? Readable.from([]) : contentOf(response)
  }
}

/**
 * Undoes the transfer codings, of which Node undoes only `chunked`: `Transfer-Encoding` is not passed on, so no client
 * could. Stops at an unknown one.
 */
function contentOf (response: IncomingMessage): Readable {
  const codings = (response.headers['transfer-encoding'] ?? '')
    .toLowerCase()
    .split(',')
    .map(name => name.trim())
    .filter(name => name !== 'chunked')
  let body: Readable = response
  for (const coding of codings.reverse()) {
    const decoder = DECODERS.get(coding)?.()
    if (decoder === undefined) break
    body = pipeline(body, decoder, () => { /* the reader gets the error */ })
  }
  return body
}

/**
 * Fails a request whose origin is silent. Node's `request.setTimeout()` starts only once connected, and fires only
 * once.
 * @param isHeldUp - the origin cannot send, because nobody reads
 */
function endAtSilence (request: ClientRequest, timeout: number, isHeldUp: () => boolean): void {
  request.once('socket', socket => {
    let wasHeldUp = false
    const onSilence = (): void => {
      // the reader may have gone on a moment ago
      if (wasHeldUp || isHeldUp()) socket.setTimeout(timeout)
      else request.destroy(new TimeoutError(`the origin was silent for ${timeout} ms`))
      wasHeldUp = isHeldUp()
    }
    socket.setTimeout(timeout).on('timeout', onSilence)
    request.once('close', () => { socket.off('timeout', onSilence) })
  })
}

function headersOf (raw: readonly string[]): Headers {
  const headers = new Headers()
  for (let i = 0; i < raw.length; i += 2) headers.append(raw[i] ?? '', raw[i + 1] ?? '')
  return headers
}

/** A body that is still arriving. */
export interface BodyStream {
  next (): Promise<IteratorResult<Uint8Array, unknown>>
  /** Ends the source: nobody reads on. */
  return? (): unknown
}

/**
 * Wraps a source as the body of a response.
 * @param onBreak - called when the source breaks off, so that the client does not take a part for the whole
 */
export function streamOf (source: BodyStream, onBreak: () => void): ReadableStream<Uint8Array> {
  return new ReadableStream<Uint8Array>({
    // an empty first chunk makes Node write the headers as bytes; it would encode headers sent before any chunk as
    // UTF-8
    start (controller) { controller.enqueue(new Uint8Array(0)) },
    async pull (controller) {
      try {
        const { done, value } = await source.next()
        if (done === true) controller.close()
        else controller.enqueue(value)
      } catch {
        onBreak()
        controller.close()
      }
    },
    async cancel () { await source.return?.() }
  }, { highWaterMark: 0 })
}

/**
 * A body that is read twice: by the client, as it comes, and by the cache, once it is complete. A body that is too
 * large for the cache goes to the client alone, as fast as the client reads.
 */
export class Spool implements BodyStream {
  /** The whole body; undefined if it exceeds `maxBytes`. Rejects when the origin breaks off. */
  readonly whole: Promise<Uint8Array | undefined>
  readonly #parts: Uint8Array[] = []
  readonly #source: AsyncIterator<Uint8Array>
  #at = 0
  #isKept = true
  #isWanted = true
  #end: { err?: Error } | undefined
  #wake: (() => void) | undefined

  constructor (source: AsyncIterable<Uint8Array>, maxBytes: number) {
    this.#source = source[Symbol.asyncIterator]()
    this.whole = this.#fill(maxBytes)
    // the client gets the error when it reads on
    this.whole.catch(() => {})
  }

  async next (): Promise<IteratorResult<Uint8Array, unknown>> {
    while (this.#isKept && this.#at === this.#parts.length && this.#end === undefined) {
      await new Promise<void>(resolve => {
        this.#wake = resolve
      })
    }
    const value = this.#parts[this.#at]
    if (value === undefined) {
      if (this.#end === undefined) return this.#source.next()
      if (this.#end.err !== undefined) throw this.#end.err
      return { done: true, value }
    }
    if (this.#isKept) this.#at++
    else this.#parts.shift()
    return { done: false, value }
  }

  return (): void {
    this.#isWanted = false
    if (!this.#isKept) void this.#source.return?.()
  }

  async #fill (maxBytes: number): Promise<Uint8Array | undefined> {
    try {
      for (let length = 0; ;) {
        const { done, value } = await this.#source.next() as IteratorResult<Uint8Array, undefined>
        if (done === true) {
          this.#end = {}
          return Buffer.concat(this.#parts, length)
        }
        this.#parts.push(value)
        length += value.byteLength
        if (length > maxBytes) break
        this.#wake?.()
      }
      this.#isKept = false
      this.#parts.splice(0, this.#at)
      this.#at = 0
      if (!this.#isWanted) this.return()
      return undefined
    } catch (err) {
      this.#end = { err: err as Error }
      throw err
    } finally {
      this.#wake?.()
    }
  }
}

/** Reads a whole body. @returns undefined when it is longer than `most`, or takes longer: then its source is ended */
export async function readWhole (
  source: BodyStream,
  most: { bytes: number; ms: number }
): Promise<Uint8Array | undefined> {
  const parts: Uint8Array[] = []
  let length = 0
  const timeout = setTimeout(() => { length = Infinity; void source.return?.() }, most.ms)
  try {
    for (let next = await source.next(); next.done !== true; next = await source.next()) {
      parts.push(next.value)
      length += next.value.byteLength
      if (length > most.bytes) break
    }
  } catch (err) {
    // ended by the timeout
    if (length !== Infinity) throw err
  } finally {
    clearTimeout(timeout)
  }
  if (length <= most.bytes) return Buffer.concat(parts, length)
  void source.return?.()
  return undefined
}
