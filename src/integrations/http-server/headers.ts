// Decides which headers a proxy passes on, and compares requests by the headers that `Vary` names.

import { parseAccept } from 'hono/utils/accept'
import { isUtf8 } from 'node:buffer'
import { MAX_TAGS, MAX_TAG_BYTES } from '../../util/constants.js'

/** Headers by lower-case name. Only `set-cookie` has several values. */
export type Fields = Record<string, string | string[]>

/** Headers about a single connection: RFC 9110 §7.6.1, and what older programs send. */
const HOP_BY_HOP = new Set([
  'connection',
  'keep-alive',
  'proxy-authenticate',
  'proxy-authentication-info',
  'proxy-authorization',
  'proxy-connection',
  'te',
  'trailer',
  'transfer-encoding',
  'upgrade'
])
const IS_NAME = /^[!#$%&'*+.^_`|~0-9a-z-]+$/
/** RFC 9110 §5.5: the characters that a header value may have. */
const IS_VALUE = /^[\t\x20-\x7e\x80-\xff]*$/
/** Headers with preferences: their order does not count, nor their case. */
const PREFERENCES = ['accept', 'accept-charset', 'accept-encoding', 'accept-language']
/** Preferences that say no more than leaving them out. */
const NO_PREFERENCE = ['identity', '*/*']

export function isEndToEnd (name: string): boolean {
  return !HOP_BY_HOP.has(name) && IS_NAME.test(name) && name !== '__proto__'
}

export function isFieldValue (value: unknown): value is string {
  return typeof value === 'string' && IS_VALUE.test(value)
}

/** Headers as they may be kept or passed on: without those of the connection, and without `others`. */
export function endToEnd (headers: Headers, others: readonly string[] = []): Fields {
  const ofConnection = (headers.get('connection') ?? '').toLowerCase().split(',').map(name => name.trim())
  const fields: Fields = {}
  for (const [name, value] of headers) {
    if (isEndToEnd(name) && !others.includes(name) && !ofConnection.includes(name)) {
      fields[name] = name === 'set-cookie' ? headers.getSetCookie() : value
    }
  }
  return fields
}

export function valueOf (fields: Fields, name: string): string | undefined {
  const value = fields[name]
  return Array.isArray(value) ? value.join(', ') : value
}

/** The headers of a request with what a proxy adds to them: `Via` (RFC 9110 §7.6.3), and the address of its client. */
export function throughProxy (
  headers: Fields,
  { httpVersion, remoteAddress }: { httpVersion: string | undefined; remoteAddress: string | undefined }
): Fields {
  const address = remoteAddress?.replace(/^::ffff:(?=\d+\.)/, '')
  return {
    ...headers,
    via: viaThis(headers, httpVersion),
    ...(address === undefined ? {} : { 'x-forwarded-for': added(headers, 'x-forwarded-for', address) })
  }
}

/** Returns `Via` with this proxy added. @param httpVersion - the version of the message that this proxy received */
export function viaThis (headers: Fields, httpVersion = '1.1'): string {
  return added(headers, 'via', `${httpVersion} groupcache`)
}

function added (headers: Fields, name: string, value: string): string {
  return [valueOf(headers, name), value].filter(each => each !== undefined && each !== '').join(', ')
}

/**
 * Returns a request's values of the headers that `Vary` names, normalized so that equivalent requests compare equal.
 */
export function selectionOf (vary: string, request: Fields): Record<string, string> {
  const names = vary
    .toLowerCase()
    .split(',')
    .map(name => name.trim())
    .filter(name => name !== '')
  return Object.fromEntries(
    [...new Set(names)].sort().map(name => [name, normalized(name, valueOf(request, name) ?? '')])
  )
}

/** RFC 9111 §4.1: whether an answer that was made for one selection may be used for another request. */
export function matches (selection: Record<string, string>, answer: Fields, request: Fields): boolean {
  return Object.entries(selection).every(([name, value]) => {
    const wanted = valueOf(request, name) ?? ''
    return (
      normalized(name, wanted) === value ||
      (name === 'accept-language' && isFirstChoice(valueOf(answer, 'content-language'), wanted)) ||
      (name === 'accept-encoding' && isAccepted(valueOf(answer, 'content-encoding'), wanted))
    )
  })
}

function normalized (name: string, value: string): string {
  if (!PREFERENCES.includes(name)) return value.split(',').map(part => part.trim()).join(',')
  const wanted = parseAccept(value.toLowerCase()).filter(({ type, q }) => q === 0 || !NO_PREFERENCE.includes(type))
  return wanted
    .map(({ type, params, q }) =>
      [
        type,
        ...Object.entries(params)
          .filter(([param]) => param !== 'q')
          .map(pair => pair.join('=')),
        ...(q === 1 ? [] : [`q=${q}`])
      ].join(';')
    )
    .sort()
    .join(',')
}

/** Whether a client prefers this language to all others: then it gets it, once the origin is known to have it. */
function isFirstChoice (language: string | undefined, wanted: string): boolean {
  const [first, second] = parseAccept(wanted.toLowerCase())
  return language !== undefined && first?.type === language.toLowerCase() && first.q > (second?.q ?? 0)
}

/** Whether a client can read an encoding: it may have asked for others as well. */
function isAccepted (encoding: string | undefined, wanted: string): boolean {
  return (
    encoding !== undefined &&
    parseAccept(wanted.toLowerCase()).some(({ type, q }) => type === encoding.toLowerCase() && q > 0)
  )
}

/** The tags by which a group may remove an answer. `Cache-Tag` is divided by commas, `Surrogate-Key` by spaces. */
export function tagsOf (headers: Pick<Headers, 'get'>): string[] {
  const tags = [
    ...textOf(headers.get('cache-tag')).split(','),
    ...textOf(headers.get('surrogate-key')).split(' ')
  ].map(tag => tag.trim())
  return [...new Set(tags)].filter(tag => tag !== '')
}

export function mayBeTags (tags: readonly string[]): boolean {
  return tags.length <= MAX_TAGS && tags.every(tag => Buffer.byteLength(tag) <= MAX_TAG_BYTES)
}

/** The text of a header, whose value came as one character for each byte. */
export function textOf (header: string | null): string {
  const bytes = Buffer.from(header ?? '', 'latin1')
  return isUtf8(bytes) ? bytes.toString() : bytes.toString('latin1')
}
