// How a member announces its groups in its record: a digest for each name, then their terms, which are whether the
// member loads the values, and the settings on which results depend.

import { uint32Bytes } from '../util/bytes.js'
import { DEFAULT_FORMAT, DEFAULT_LOAD_TIMEOUT, MAX_RECORD_BYTES, MAX_TIMEOUT } from '../util/constants.js'
import { getOrInsert } from '../util/limits.js'
import { hash32 } from '../ring/hash-ring.js'
import { packTable, unpackTable } from './packed-table.js'
import type { GroupTerms } from '../group/peers.js'

/**
 * Characters of a digest: 24 bits of the name's hash. A member that is taken to have a group by mistake says so when it
 * is asked.
 */
const DIGEST_LENGTH = 4
/** Up to this length, the terms are written out instead of compressed. */
const MAX_PLAIN_LENGTH = 4_000
/** Leaves room in the largest record for its other fields, including all its addresses. */
const MAX_LENGTH = MAX_RECORD_BYTES - 1_700

/** Separators that occur in no digest. */
const BEGIN = '!'
const BEGIN_PACKED = '~'
const BETWEEN = ','
const END = ';'

/** Stands for a time that a function computes for each value. */
const BY_VALUE = 'f'
const ONLY_NAMED = 'o'
const NAMED_AND_MAKING = 'm'
const PRIVATE_KEYS = 'p'
const READS_PREVIOUS = 'r'
const FORBIDS_FILLS = 'b'
/** The terms of most groups. They are not written out. */
const DEFAULT_TERMS = decodeTerms('')

/** Shortens the name of a group or a format to DIGEST_LENGTH characters. */
export function digestOf (name: string): string {
  return uint32Bytes(hash32(name)).subarray(1).toString('base64url')
}

/** A format's name as it is in the terms of other members. */
export function announcedFormat (format: string): string {
  return format === DEFAULT_FORMAT ? format : digestOf(format)
}

/**
 * Encodes groups for a member's record, whatever their order. If they are too many, it leaves out their terms.
 * @returns undefined if even their digests are too many. The member is then taken to have every group
 */
export function encodeGroups (groups: Iterable<readonly [string, { readonly terms: GroupTerms }]>): string | undefined {
  const byDigest = new Map(Array.from(groups, ([name, { terms }]) => [digestOf(name), encodeTerms(terms)]))
  const digests = [...byDigest.keys()].sort()
  const entries = digests.map(digest => byDigest.get(digest) === '' ? '' : `${digest}${byDigest.get(digest)}${END}`)
  const plain = [...digests, BEGIN, ...entries].join('')
  if (plain.length <= MAX_PLAIN_LENGTH) return plain
  return [encodePacked(byDigest), digests.join('')].find(text => text.length <= MAX_LENGTH)
}

/** Writes the digests in the order of their terms, and then the terms as a compressed table. */
function encodePacked (byDigest: ReadonlyMap<string, string>): string {
  const entries = Array.from(byDigest, ([digest, terms]) => `${terms}${END}${digest}`).sort()
    .map(entry => entry.split(END))
  const table = packTable(entries.map(([terms = '']) => terms.split(BETWEEN)))
  return [...entries.map(([, digest]) => digest), BEGIN_PACKED, table].join('')
}

/** Whether the result of {@link encodeGroups} includes the terms. */
export function hasTerms (text = ''): boolean {
  return text.includes(BEGIN) || text.includes(BEGIN_PACKED)
}

/** Returns the terms of each announced group, by its digest. They are undefined if the announcement has none. */
export function decodeGroups (text: string): Map<string, GroupTerms | undefined> {
  const [plain = '', packed] = text.split(BEGIN_PACKED)
  const [digests = '', entries] = plain.split(BEGIN)
  const groups = new Map<string, GroupTerms | undefined>()
  for (let end = DIGEST_LENGTH; end <= digests.length; end += DIGEST_LENGTH) {
    groups.set(digests.slice(end - DIGEST_LENGTH, end), entries === undefined ? undefined : DEFAULT_TERMS)
  }
  for (const entry of entries?.split(END) ?? []) {
    const digest = entry.slice(0, DIGEST_LENGTH)
    if (groups.has(digest)) groups.set(digest, decodeTerms(entry.slice(DIGEST_LENGTH)))
  }
  const rows = packed === undefined ? undefined : unpackTable(packed, groups.size)
  // most groups share their terms, and so can share one object
  const decoded = new Map<string, GroupTerms>()
  for (const [i, digest] of [...groups.keys()].entries()) {
    const fields = rows?.[i]?.join(BETWEEN)
    if (fields !== undefined) groups.set(digest, getOrInsert(decoded, fields, () => decodeTerms(fields)))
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
    terms.format === DEFAULT_FORMAT ? '' : digestOf(terms.format),
    terms.copies === 1 ? '' : terms.copies,
    terms.loadTimeout === DEFAULT_LOAD_TIMEOUT ? '' : terms.loadTimeout ?? '',
    terms.isOnlyNamed !== true ? '' : terms.makesValues === true ? NAMED_AND_MAKING : ONLY_NAMED,
    terms.hedge ?? '',
    terms.privateKeys === true && terms.memoized === undefined ? PRIVATE_KEYS : '',
    terms.readsPrevious === true ? READS_PREVIOUS : '',
    terms.forbidsFills === true ? FORBIDS_FILLS : ''
  ]
  const count = fields.findLastIndex(field => field !== '') + 1
  return fields.slice(0, count).join(BETWEEN)
}

function decodeTerms (fields: string): GroupTerms {
  const [
    loader, ttl, staleWhileRevalidate, staleIfError, format = '', copies, timeout, named, hedge, privacy, previous,
    fills
  ] = fields.split(BETWEEN)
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
    ...(privacy === PRIVATE_KEYS || memoized !== undefined) && { privateKeys: true },
    ...previous === READS_PREVIOUS && { readsPrevious: true },
    ...fills === FORBIDS_FILLS && { forbidsFills: true },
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
