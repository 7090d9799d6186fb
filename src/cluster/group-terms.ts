// How a member announces its groups in its record: a tag for each name, then their terms, which are whether the member
// loads the values, and the settings on which results depend.

import { uint32Bytes } from '../util/bytes.js'
import { DEFAULT_FORMAT, DEFAULT_LOAD_TIMEOUT } from '../util/constants.js'
import { hash32 } from '../ring/hash-ring.js'
import type { GroupTerms } from '../group/peers.js'

/**
 * Characters of a tag: 24 bits of the name's hash. A member that is taken to have a group by mistake says so when it is
 * asked.
 */
const TAG_LENGTH = 4
/**
 * Half of the largest record, or the tags of 1,000 groups. A longer announcement is sent without its terms. A member
 * with more groups announces none, and is taken to have every group.
 */
const MAX_LENGTH = 1_000 * TAG_LENGTH

/** Separators that occur in no tag. */
const BEGIN = '!'
const BETWEEN = ','
const END = ';'

/** Stands for a time that a function computes for each value. */
const BY_VALUE = 'f'
const ONLY_NAMED = 'o'
const NAMED_AND_MAKING = 'm'
/** The longest time that a timer takes. */
const MAX_TIMEOUT = 2 ** 31 - 1
/** The terms of most groups. They are not written out. */
const DEFAULT_TERMS = decodeTerms('')

/** Shortens the name of a group or a format to TAG_LENGTH characters. */
export function tagOf (name: string): string {
  return uint32Bytes(hash32(name)).subarray(1).toString('base64url')
}

/** A format's name as it is in the terms of other members. */
export function announcedFormat (format: string): string {
  return format === DEFAULT_FORMAT ? format : tagOf(format)
}

/** Encodes groups for a member's record, whatever their order; undefined = too many. */
export function encodeGroups (groups: Iterable<readonly [string, { readonly terms: GroupTerms }]>): string | undefined {
  const byTag = new Map(Array.from(groups, ([name, { terms }]) => [tagOf(name), encodeTerms(terms)]))
  const tags = [...byTag.keys()].sort()
  const entries = tags.map(tag => byTag.get(tag) === '' ? '' : `${tag}${byTag.get(tag)}${END}`)
  return [[...tags, BEGIN, ...entries].join(''), tags.join('')].find(text => text.length <= MAX_LENGTH)
}

/** Returns the terms of each announced group, by its tag. They are undefined if the announcement has none. */
export function decodeGroups (text: string): Map<string, GroupTerms | undefined> {
  const [tags = '', entries] = text.split(BEGIN)
  const groups = new Map<string, GroupTerms | undefined>()
  for (let end = TAG_LENGTH; end <= tags.length; end += TAG_LENGTH) {
    groups.set(tags.slice(end - TAG_LENGTH, end), entries === undefined ? undefined : DEFAULT_TERMS)
  }
  for (const entry of entries?.split(END) ?? []) {
    const tag = entry.slice(0, TAG_LENGTH)
    if (groups.has(tag)) groups.set(tag, decodeTerms(entry.slice(TAG_LENGTH)))
  }
  return groups
}

/** A default is an empty field. @returns '' if all fields are defaults */
function encodeTerms (terms: GroupTerms): string {
  const fields = [
    terms.hasLoader ? terms.memoized?.[0] ?? '' : 'n',
    terms.ttl === Infinity ? '' : terms.ttl,
    encodeTime(terms.staleWhileRevalidate),
    encodeTime(terms.staleIfError),
    terms.format === DEFAULT_FORMAT ? '' : tagOf(terms.format),
    terms.copies === 1 ? '' : terms.copies,
    terms.loadTimeout === DEFAULT_LOAD_TIMEOUT ? '' : terms.loadTimeout ?? '',
    terms.isOnlyNamed !== true ? '' : terms.makesValues === true ? NAMED_AND_MAKING : ONLY_NAMED,
    terms.hedge ?? ''
  ]
  const count = fields.findLastIndex(field => field !== '') + 1
  return fields.slice(0, count).join(BETWEEN)
}

function decodeTerms (fields: string): GroupTerms {
  const [loader, ttl, staleWhileRevalidate, staleIfError, format = '', copies, timeout, named, hedge] =
    fields.split(BETWEEN)
  const memoized = (['arguments', 'custom'] as const).find(keys => keys[0] === loader)
  return {
    hasLoader: loader !== 'n',
    ...memoized && { memoized },
    ttl: decodeNumber(ttl, Infinity),
    staleWhileRevalidate: decodeTime(staleWhileRevalidate),
    staleIfError: decodeTime(staleIfError),
    format: format === '' ? DEFAULT_FORMAT : format,
    copies: copies === '2' ? 2 : 1,
    ...isDelay(timeout) && { loadTimeout: Number(timeout) },
    ...isDelay(hedge) && { hedge: Number(hedge) },
    ...hedge === 'false' && { hedge: false },
    ...named === ONLY_NAMED && { isOnlyNamed: true },
    ...named === NAMED_AND_MAKING && { isOnlyNamed: true, makesValues: true }
  }
}

function isDelay (text: string | undefined): boolean {
  return Number(text) >= 1 && Number(text) <= MAX_TIMEOUT
}

function encodeTime (time: GroupTerms['staleIfError']): string | number {
  return time === 'by value' ? BY_VALUE : time === 0 ? '' : time
}

function decodeTime (text: string | undefined): GroupTerms['staleIfError'] {
  return text === BY_VALUE ? 'by value' : decodeNumber(text, 0)
}

/** Newer members may write more than is understood here. */
function decodeNumber (text: string | undefined, fallback: number): number {
  return text !== '' && Number(text) >= 0 ? Number(text) : fallback
}
