// A group in front of an HTTP origin: the cache that its clients see.
//
//   a request ──► the group has an answer that fits? ─────────────────────────────────► answer
//                 it varies, and this client wants another one? ──► the same, under the key of that variant
//                 it may not be kept, or the request is for the origin alone? ──► ask the origin, for this client only
//
// The loader runs at the owner of the key. It asks the origin with the headers of a client that waits there, and this
// client gets the answer as it comes. Other members ask the owner on behalf of their clients, see relay.ts. Where no
// client waits, the loader asks without such headers.

import { TimeoutError } from '@libp2p/interface'
import { LRUCache } from 'lru-cache'
import { createHash } from 'node:crypto'
import { EnvelopeError, decodeEnvelope, encodeEnvelope, envelopeTimes } from './envelope.js'
import { isEndToEnd, selectionOf, textOf, valueOf } from './headers.js'
import { PERSONAL, examine, fits, isPersonal, mayStandIn, validators } from './freshness.js'
import { OriginUrls, Spool, readWhole } from './origin.js'
import { MAX_KEY_BYTES, MAX_TAGS } from '../../util/constants.js'
import { InvalidationIncompleteError, LoadError, messageOf } from '../../api/errors.js'
import { firstOf } from '../../util/abort-signal.js'
import type { PeerId } from '@libp2p/interface'
import type { Envelope } from './envelope.js'
import type { Fields } from './headers.js'
import type { SideDoorGroupSettings } from './options.js'
import type { Head } from './freshness.js'
import type { AskOrigin, OriginAnswer, BodyStream } from './origin.js'
import type { RelayedRequest, OwnerRelay } from './relay.js'
import type { Group, GroupStats, LoadContext } from '../../api/types/group.js'

export interface Wanted {
  method: string
  headers: Fields
  signal: AbortSignal
  /** Milliseconds. */
  timeout: number
  /** Called for each 1xx answer of the origin. */
  onInterim?: ((status: number, headers: Fields) => void) | undefined
}

export interface ClientAnswer extends Head {
  body: Uint8Array | BodyStream
  /** 'hit', or else why the origin was asked, in the terms of RFC 9211. */
  found: 'hit' | 'miss' | 'stale' | 'collapsed' | 'bypass' | 'method'
  /** The origin's status for this request: 304 if it confirmed the stored answer. */
  originStatus?: number
  /** Whether the group has the answer, or will have it in a moment. */
  isKept: boolean
  /** `Age` as the origin sent it. For a stored answer, the door calculates the age instead. */
  sentAge?: string | undefined
}

/** A client of this process that waits for a key. */
interface WaitingClient {
  wanted: Wanted
  live: PromiseWithResolvers<ClientAnswer>
  /** Set once the origin has answered this client's request. */
  asked?: Pick<ClientAnswer, 'found' | 'originStatus'>
}

export interface OriginGroupInit {
  name: string
  settings: SideDoorGroupSettings
  origin: string
  /** A larger body is passed on, and not kept. */
  maxBodyBytes: number
  ask: AskOrigin
  /** This member. */
  peerId: PeerId
  relay: OwnerRelay
}

/** Milliseconds for which an old answer is kept, so that the origin may say that nothing has changed. */
const KEPT_TO_VALIDATE = 24 * 60 * 60 * 1_000
/**
 * The ttl in milliseconds of an answer that is stale on arrival. With 0 the group would not keep it, and with 1 the
 * next client might get it as fresh.
 */
const OLD_FROM_THE_START = 0.001
/** Keys whose answers may not be kept: their clients need not wait for each other to find that out again. */
const PASSING = { max: 10_000, ttl: 10_000 }
/**
 * Conditions that are not passed on: an answer that is fetched for the cache, too, has to have a body. A range is
 * passed on, because the whole may be many times as long.
 */
const CONDITIONS = ['if-match', 'if-none-match', 'if-modified-since', 'if-unmodified-since']
/** The range that media players ask for first. It covers the whole body, so the answer can be kept. */
const ALL_BYTES = /^\s*bytes=0-\s*$/i
/** Conditions that a cache cannot decide (RFC 9111 §4.3.2). */
const FOR_ORIGIN = ['if-match', 'if-unmodified-since']
const OF_THIS_MEMBER = ['host', 'content-length', 'expect', 'cdn-loop']
/**
 * Keys whose answers other members have kept lately: this member gets them from the group, without a question to their
 * owner first.
 */
const KNOWN = { max: 10_000, ttl: 60_000 }
/**
 * An answer for another member's client is handed on if it is whole within these limits. Otherwise that member asks the
 * origin itself.
 */
const MAX_RELAYED = { bytes: 1024 * 1024, ms: 1_000 }
/** Milliseconds that an answer has to stay fresh for the asking member to fetch it from the group. */
const WORTH_FETCHING = 1_000
/** Begins the tag that all variants of a key have, but not its first answer. */
export const VARIANTS_TAG = 'groupcache: variants of '
/** RFC 5861 §4. */
const FAILURES = [500, 502, 503, 504]
/** The headers of a request to the origin where no client waits here. */
const NOBODY: Fields = { accept: '*/*', 'accept-encoding': 'identity' }
/**
 * The key of a variant: the key itself, the id of its first answer, and the selection that the variant was made for.
 */
const VARIANT = /^([\s\S]*)\0[\w-]{16}\0(\{.*\})$/
const NOT_KEPT: Envelope = {
  status: 204,
  storedAt: 0,
  fresh: 0,
  staleWhileRevalidate: 0,
  staleIfError: 0,
  headers: {},
  notes: { isPassing: true, failure: 'its answer may not be kept' },
  body: new Uint8Array(0)
}

export class OriginGroup {
  readonly urls: OriginUrls
  readonly #init: OriginGroupInit
  readonly #waiting = new Map<string, Set<WaitingClient>>()
  readonly #passing = new LRUCache<string, true>(PASSING)
  readonly #known = new LRUCache<string, true>(KNOWN)
  #group: Group<Uint8Array> | undefined
  #looksBack = false

  constructor (init: OriginGroupInit) {
    this.#init = init
    this.urls = new OriginUrls(init.origin, init.name)
  }

  /**
   * What a member sends to the origin of this group as `CDN-Loop` (RFC 8586). An origin that leads back to the group at
   * any of its members would have it wait for itself. It may well lead to another group, or to another cluster.
   */
  loopIdOf (member: PeerId): string {
    return `gc-${member.toString()}-${Buffer.from(this.#init.name).toString('base64url')}`
  }

  /** To be called before the first get. */
  use (group: Group<Uint8Array>): void {
    this.#group = group
    this.#init.relay.serve({ group, answer: (question, signal) => this.#answerFor(question, signal) })
  }

  /**
   * Passed to the group as an option. Returns a longer time during {@link #previous}, which has to find values that are
   * too old for clients.
   */
  readonly staleWhileRevalidate = (value: Uint8Array): number =>
    this.#looksBack ? KEPT_TO_VALIDATE : envelopeTimes(value).staleWhileRevalidate

  /**
   * Passed to the group as an option. {@link load} enforces the real limit: it fails only if an old answer may replace
   * the failure.
   */
  readonly staleIfError = (): number => KEPT_TO_VALIDATE

  /** @throws LoadError when the origin does not answer */
  async get (key: string, wanted: Wanted): Promise<ClientAnswer> {
    if (this.#passing.has(key) || FOR_ORIGIN.some(name => wanted.headers[name] !== undefined)) {
      return this.#pass(key, wanted)
    }
    const first = await this.#find(key, wanted)
    if (first === undefined || fits(first, wanted.headers)) return first ?? this.#pass(key, wanted)
    const variant = variantOf(key, first, wanted.headers)
    const other = variant === undefined ? undefined : await this.#find(variant, wanted)
    return other !== undefined && fits(other, wanted.headers) ? other : this.#pass(key, wanted)
  }

  /**
   * Passes a request such as POST to the origin. Before this resolves, the keys that the request changed are removed
   * from the cache (RFC 9111 §4.4).
   */
  async send (key: string, wanted: Wanted & { body: Uint8Array }): Promise<ClientAnswer> {
    const answer: ClientAnswer = { ...await this.#pass(key, wanted), found: 'method' }
    if (wanted.method === 'OPTIONS' || answer.status >= 400) return answer
    await this.#group?.removeMany([key, ...this.#keysNamedBy(answer, key)]).catch((err: unknown) => {
      // while no store is in reach, an error would make every client repeat a request that has succeeded
      if (!(err instanceof InvalidationIncompleteError) || err.members.length > 0) throw err
    })
    return answer
  }

  /**
   * Makes the variants of a key old. Removing the key is enough to drop them, since its next answer has another id;
   * renewing it keeps the id.
   */
  async expireVariants (key: string): Promise<void> {
    await this.#group?.expireByTag(variantsTagOf(key))
  }

  /**
   * Returns the keys that an answer's `Location` and `Content-Location` name: they have changed as well (RFC 9111
   * §4.4).
   */
  #keysNamedBy ({ headers }: ClientAnswer, key: string): string[] {
    return ['location', 'content-location'].flatMap(name => {
      const place = valueOf(headers, name)
      const own = place === undefined ? undefined : this.urls.keyOf(place, key)
      return own === undefined ? [] : [own]
    })
  }

  /** The loader of the group. */
  readonly load = async (key: string, context: LoadContext): Promise<Uint8Array> => {
    const waiting = this.#takeWaiting(key)
    const previous = this.#previous(key)
    const stop = new AbortController()
    const onAbort = (): void => { stop.abort(context.signal.reason) }
    context.signal.addEventListener('abort', onAbort)
    try {
      const value = await this.#fetch(key, waiting, previous, context, stop.signal)
      if (value !== undefined) return value
      context.setTtl(0)
      return encodeEnvelope(NOT_KEPT)
    } catch (err) {
      // if this load fails, the group answers with the old value; if that value is too old, the failure becomes the
      // value
      if (previous === undefined || mayStandIn(previous)) throw err
      context.setTtl(0)
      return encodeEnvelope({ ...NOT_KEPT, notes: { failure: messageOf(err) } })
    } finally {
      context.signal.removeEventListener('abort', onAbort)
    }
  }

  /** @returns undefined when the answer was for the client that waits, and nobody else */
  async #fetch (
    key: string,
    waiting: WaitingClient | undefined,
    previous: Envelope | undefined,
    context: LoadContext,
    signal: AbortSignal
  ): Promise<Uint8Array | undefined> {
    const { settings, maxBodyBytes, ask } = this.#init
    const [, base = key, selection] = VARIANT.exec(key) ?? []
    const request = waiting?.wanted.headers ?? { ...NOBODY, ...selectionIn(previous?.notes?.selection ?? selection) }
    const askedAt = Date.now()
    const headers = { ...this.#sent(request, CONDITIONS), ...validators(previous, request) }
    const answer = await ask(this.urls.of(base), {
      method: 'GET',
      headers,
      timeout: settings.timeout,
      signal,
      onInterim: waiting?.wanted.onInterim
    })
    const asked = { found: previous === undefined ? 'miss' : 'stale', originStatus: answer.status } as const
    if (waiting !== undefined) waiting.asked = asked
    if (FAILURES.includes(answer.status) && previous !== undefined && mayStandIn(previous)) {
      answer.body.destroy()
      throw new Error(`the origin answered ${answer.status}`)
    }
    const { head, tags: sentTags, mayKeep } = examine(answer, request, askedAt, settings, previous)
    const tags = selection === undefined ? sentTags : [...sentTags, variantsTagOf(base)]
    leadHome(head, request)
    const confirmed = answer.status === 304 ? previous?.body : undefined
    if (confirmed !== undefined) answer.body.destroy()
    const isTooLarge = Number(valueOf(head.headers, 'content-length')) > maxBodyBytes
    if (!mayKeep || isTooLarge || tags.length > MAX_TAGS) {
      if (waiting === undefined) answer.body.destroy()
      else {
        waiting.live.resolve({
          ...head,
          ...asked,
          isKept: false,
          sentAge: ageIn(answer),
          body: confirmed ?? bodyOf(answer)
        })
      }
      return undefined
    }
    const spool = confirmed === undefined ? new Spool(bodyOf(answer), maxBodyBytes) : undefined
    if (waiting === undefined) spool?.return()
    else if (spool !== undefined) {
      waiting.live.resolve({ ...head, ...asked, isKept: true, sentAge: ageIn(answer), body: spool })
    }
    const body = confirmed ?? await spool?.whole
    if (body === undefined) return undefined
    context.setTtl(Math.max(OLD_FROM_THE_START, head.storedAt + head.fresh - Date.now()))
    context.setTags(tags)
    return encodeEnvelope({ ...head, body })
  }

  /**
   * Returns the answer that the group has or loads for a key; undefined if this client has to ask the origin itself.
   */
  async #find (key: string, wanted: Wanted): Promise<ClientAnswer | undefined> {
    const group = this.#group as Group<Uint8Array>
    const { relay } = this.#init
    const begunAt = Date.now()
    if (group.owner(key).self || this.#known.has(key) || group.peek(key) !== undefined) {
      return this.#findHere(key, wanted)
    }
    const reply = await relay.ask(group, { key, ...wanted }, wanted.signal)
    if (reply === undefined) return undefined
    const answer = decodeEnvelope(reply)
    if (answer.notes?.isKept !== true) return this.#forClient({ ...answer, found: 'miss', isKept: false }, key, wanted)
    this.#known.set(key, true)
    return this.#findHere(key, wanted, begunAt)
  }

  /**
   * Like {@link #find}, but without the relay. If this member owns the key, it asks the origin.
   * @param relayedAt - when the owner was asked for this client, if it was
   */
  async #findHere (key: string, wanted: Wanted, relayedAt?: number): Promise<ClientAnswer | undefined> {
    const begunAt = relayedAt ?? Date.now()
    const group = this.#group as Group<Uint8Array>
    const waiting: WaitingClient = { wanted, live: Promise.withResolvers() }
    const all = this.#waiting.get(key) ?? new Set()
    this.#waiting.set(key, all.add(waiting))
    let answer: ClientAnswer | undefined
    // not the timeout of the get: once a client has the head of its answer, it waits for as long as the body takes
    const late = new AbortController()
    const timer = setTimeout(() => {
      late.abort(new TimeoutError(`no answer within ${wanted.timeout} ms`))
    }, wanted.timeout)
    try {
      const before = group.stats()
      const kept = group.get(key, { signal: firstOf(wanted.signal, late.signal) })
      // a value in memory is counted as a hit before the call returns
      const how = howFound(before, group.stats())
      // the relayed request may have brought it there: a store has the asking member answer its own question
      const found = how === 'hit' && relayedAt !== undefined ? 'miss' : how
      // a client that has the head of its answer sees a later failure in the body
      answer = await Promise.race([
        waiting.live.promise,
        kept.then((bytes): ClientAnswer => {
          const envelope = decodeEnvelope(bytes)
          if (found === 'hit') return { ...envelope, found, isKept: true }
          const wasThere = (envelope.notes?.receivedAt ?? Infinity) < begunAt
          // if this client's request did not go to the origin, another member had the answer
          return {
            ...envelope,
            found: wasThere ? 'hit' : found,
            ...waiting.asked,
            isKept: true,
            ...(wasThere ? { notes: { ...envelope.notes, isAged: true } } : {})
          }
        })
      ])
      return this.#forClient(answer, key, wanted)
    } finally {
      clearTimeout(timer)
      // the origin may answer after the client has left, or has got the old answer that is being renewed
      void waiting.live.promise.then(live => { if (live !== answer) endBody(live) })
      all.delete(waiting)
      if (all.size === 0 && this.#waiting.get(key) === all) this.#waiting.delete(key)
    }
  }

  /** @throws LoadError when the origin failed @returns undefined when the answer is for others */
  #forClient (answer: ClientAnswer, key: string, wanted: Wanted): ClientAnswer | undefined {
    const { isPassing = false, isGuess = false, failure } = answer.notes ?? {}
    if (isPassing) this.#passing.set(key, true)
    else if (failure !== undefined) throw new LoadError({ group: this.#init.name, key, cause: new Error(failure) })
    return isPassing || (isGuess && isPersonal(wanted.headers)) ? undefined : answer
  }

  /**
   * Answers another member that asks for its client. A failure is passed on as the origin's, without this member's part
   * in it.
   */
  async #answerFor ({ key, ...question }: RelayedRequest, signal: AbortSignal): Promise<Uint8Array> {
    const wanted = { ...question, signal }
    try {
      const {
        body,
        found: _found,
        sentAge: _sentAge,
        isKept,
        ...head
      } = (await this.#findHere(key, wanted)) ?? (await this.#pass(VARIANT.exec(key)?.[1] ?? key, wanted))
      if (isKept && head.storedAt + head.fresh - Date.now() > WORTH_FETCHING) {
        endBody({ body })
        return encodeEnvelope({ ...NOT_KEPT, notes: { isKept } })
      }
      const whole =
        body instanceof Uint8Array
          ? body
          : await readWhole(body, MAX_RELAYED).catch((cause: unknown) => {
            throw new LoadError({ group: this.#init.name, key, cause })
          })
      return encodeEnvelope(whole === undefined ? NOT_KEPT : { ...head, body: whole })
    } catch (err) {
      if (signal.aborted || !(err instanceof LoadError)) throw err
      // a body may have broken off after its head: the asking member's client has seen nothing of it
      const previous = this.#previous(key)
      return encodeEnvelope(
        previous !== undefined && mayStandIn(previous)
          ? previous
          : { ...NOT_KEPT, notes: { failure: messageOf(err.cause ?? err) } }
      )
    }
  }

  async #pass (key: string, wanted: Wanted): Promise<ClientAnswer> {
    const { ask, name, settings } = this.#init
    const askedAt = Date.now()
    try {
      const answer = await ask(this.urls.of(key), {
        ...wanted,
        headers: this.#sent(wanted.headers),
        timeout: settings.timeout
      })
      const { head, mayKeep } = examine(answer, wanted.headers, askedAt, settings)
      leadHome(head, wanted.headers)
      if (mayKeep) this.#passing.delete(key)
      return { ...head, found: 'bypass', isKept: false, sentAge: ageIn(answer), body: bodyOf(answer) }
    } catch (cause) {
      throw new LoadError({ group: name, key, cause })
    }
  }

  #sent (headers: Fields, without: readonly string[] = []): Fields {
    const left = [
      ...OF_THIS_MEMBER,
      ...without,
      ...(ALL_BYTES.test(valueOf(headers, 'range') ?? '') ? ['range', 'if-range'] : [])
    ]
    const sent = Object.fromEntries(
      Object.entries(headers).filter(([name]) => isEndToEnd(name) && !left.includes(name))
    )
    return {
      ...this.#forwarded(headers),
      ...sent,
      'cdn-loop': [valueOf(headers, 'cdn-loop'), this.loopIdOf(this.#init.peerId)]
        .filter(id => id !== undefined)
        .join(', ')
    }
  }

  /**
   * Returns the protocol and host that the client used, for when no proxy in front has set them. Omits `http` for a TLS
   * origin, which would answer with a redirect.
   */
  #forwarded ({ via, host }: Fields): Fields {
    return {
      ...(via === undefined || this.urls.isSecure ? {} : { 'x-forwarded-proto': 'http' }),
      ...(host === undefined ? {} : { 'x-forwarded-host': host })
    }
  }

  /** Takes a waiting client, whose headers go to the origin. Each client is taken only once. */
  #takeWaiting (key: string): WaitingClient | undefined {
    const all = this.#waiting.get(key)
    const [first] = all ?? []
    if (first !== undefined) all?.delete(first)
    return first
  }

  /** The value of a key that this member has, however old. */
  #previous (key: string): Envelope | undefined {
    this.#looksBack = true
    try {
      const bytes = this.#group?.peek(key)
      return bytes === undefined ? undefined : decodeEnvelope(bytes)
    } catch (err) {
      // any member may have stored a value that is not an envelope; this load replaces it
      if (err instanceof EnvelopeError) return undefined
      throw err
    } finally {
      this.#looksBack = false
    }
  }
}

/** Ends a body that nobody reads. */
export function endBody ({ body }: Pick<ClientAnswer, 'body'>): void {
  if (!(body instanceof Uint8Array)) void body.return?.()
}

/**
 * How a get found its value (RFC 9211): in this process's memory, by joining a fetch that was under way, or elsewhere.
 */
export function howFound (before: GroupStats, after: GroupStats): 'hit' | 'miss' | 'collapsed' {
  if (after.mainHits + after.hotHits > before.mainHits + before.hotHits) return 'hit'
  return after.joined > before.joined ? 'collapsed' : 'miss'
}

/**
 * Returns the key of the variant for a request that the first answer does not fit; undefined if the variant is
 * personal, or has no valid key.
 */
function variantOf (key: string, { headers, notes }: Head, request: Fields): string | undefined {
  const selection = selectionOf(valueOf(headers, 'vary') ?? '', request)
  const variant = `${key}\0${notes?.id ?? ''}\0${JSON.stringify(selection)}`
  return PERSONAL.some(name => (selection[name] ?? '') !== '') ||
    !VARIANT.test(variant) ||
    Buffer.byteLength(variant) > MAX_KEY_BYTES
    ? undefined
    : variant
}

/** A hash stands for the key, which may be longer than a tag. */
function variantsTagOf (key: string): string {
  return VARIANTS_TAG + createHash('sha256').update(key).digest('base64url').slice(0, 16)
}

/** Turns a selection back into request headers. */
function selectionIn (selection: Record<string, string> | string | undefined): Fields {
  const said = typeof selection === 'string' ? JSON.parse(selection) as Record<string, unknown> : selection ?? {}
  return Object.fromEntries(
    Object.entries(said).filter((entry): entry is [string, string] => typeof entry[1] === 'string' && entry[1] !== '')
  )
}

/**
 * An origin that follows `X-Forwarded-Host` redirects to this door's host, but with its own paths. Makes such a
 * redirect relative, so that {@link OriginUrls.redirected} maps the path.
 */
function leadHome ({ headers }: Head, { host, 'x-forwarded-host': others }: Fields): void {
  const location = textOf(valueOf(headers, 'location') ?? null)
  const target = URL.canParse(location) ? new URL(location) : undefined
  // without the dot, a path that begins with two slashes would name another host
  if (others === undefined && target !== undefined && target.host === host) {
    headers.location = `${target.pathname.replace(/^\/\//, '/.//')}${target.search}${target.hash}`
  }
}

function ageIn ({ headers }: OriginAnswer): string | undefined {
  const age = headers.get('age') ?? ''
  return /^\d{1,10}$/.test(age) ? age : undefined
}

function bodyOf ({ body }: OriginAnswer): AsyncIterableIterator<Uint8Array> {
  const iterator = body[Symbol.asyncIterator]()
  return {
    next: () => iterator.next(),
    return: async () => {
      body.destroy()
      return { done: true, value: undefined }
    },
    [Symbol.asyncIterator] () {
      return this
    }
  }
}
