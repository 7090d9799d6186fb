// The figures that members report to a member whose page somebody looks at. Counts are sums since the start of the process, so that it does not matter how
// many ask, or how often; times are milliseconds. A later version may add numbers at the end of a list: older readers ignore them.

import { ProtocolViolationError } from '../errors.js'
import type { FieldReader, FieldWriter } from './frames.js'

/** Counts of the last half minute. Older members do not send them. */
const RECENT = ['recentMs', 'recentGets', 'recentLoads', 'recentFailed', 'recentEvictions', 'recentAgain'] as const
/**
 * Figures of the process: cached bytes, their limit, and resident bytes; members that it sees; the longest delay of its event loop in the last second;
 * processor time that it has used; gets of the last half minute that took longer than a second; a number that changes when its {@link News} change, 0 = it
 * sends no news.
 */
const OF_PROCESS = ['uptime', 'cached', 'maxBytes', 'rss', 'members', 'delay', 'cpu', 'recentSlow', 'news'] as const
/**
 * Figures of a group. `loadMs` is the total time of all finished loads, and `loadsEnded` their number; `maxBytes` is the group's limit, and `loadedAgain`
 * counts loads of values that it had evicted. `failedAgo` is the age of `failure`, and `failedGets` counts callers who got an error. `unreached`
 * counts requests to other members that were not answered, while `peerErrors` has those as well that were answered with an error. `failedKeys` to `missed`: see group/outage.ts. The others are those of GroupStats.
 */
const OF_GROUP = [
  'gets', 'mainHits', 'hotHits', 'peerHits', 'loads', 'loadErrors', 'peerErrors', 'serverGets', 'evictions', 'items', 'bytes', 'hotItems', 'hotBytes', 'secondItems', 'secondBytes', 'loadMs',
  'loadsEnded', 'maxBytes', 'loadedAgain', 'failedAgo', 'failedGets', 'unreached', 'failedKeys', 'running', 'unanswered', 'missed', ...RECENT
] as const
/** Totals of all groups, as they were `ago` milliseconds ago. */
const OF_PAST = ['ago', 'gets', 'hits', 'loads', 'loadErrors', 'peerErrors', 'cached', 'unreached'] as const

export type RecentCounts = Numbers<typeof RECENT>

interface NamedKey { readonly group: string, readonly key: string }
type Numbers<Names extends readonly string[]> = Readonly<Record<Names[number], number>>

/** Counts of waits, by histogram bucket; see group/usage.ts. */
export type WaitCounts = ReadonlyArray<readonly [bucket: number, count: number]>

export interface GroupFigures extends Numbers<typeof OF_GROUP> {
  readonly name: string
  /** The slowest loads of the last ten minutes, slowest first. */
  readonly slowest: ReadonlyArray<{ readonly key: string, readonly ms: number }>
  /** The error of the last failed load in the last ten minutes; '' = none failed. */
  readonly failure: string
}

export interface PastFigures extends Numbers<typeof OF_PAST> { readonly waits: WaitCounts }

/** What a member has of a key. */
export interface HeldKey {
  readonly where: typeof PLACES[number]
  /** Size of the encoded value. */
  readonly bytes: number
  /** Milliseconds since the value was loaded; 0 for a copy. */
  readonly age: number
  /** Milliseconds for which the value is still fresh; Infinity = no end. */
  readonly ttl: number
  readonly tags: readonly string[]
}

const PLACES = ['main', 'stale', 'hot'] as const

/** Something that a member saw happen to another one. */
export interface MemberEvent {
  /** 'dismiss': somebody said that a member which died is not expected back. */
  readonly kind: typeof EVENTS[number]
  readonly name: string
  /** Its peer id. */
  readonly id: string
  /** Milliseconds since the event. */
  readonly ago: number
}

const EVENTS = ['join', 'leave', 'fail', 'dismiss'] as const

/** What takes the memory of a group at a member, the heaviest first, and the slowest loads of the last ten minutes. */
export interface GroupHoldings {
  readonly name: string
  readonly largest: ReadonlyArray<{ readonly key: string, readonly bytes: number }>
  /** Totals by key prefix. */
  readonly beginnings: ReadonlyArray<{ readonly beginning: string, readonly bytes: number, readonly items: number }>
  readonly slow: ReadonlyArray<{ readonly key: string, readonly ms: number, readonly ago: number }>
}

/** The part of a member's report that travels as JSON. Later versions may add fields. */
export interface News {
  /** Where its side door listens, as `127.0.0.1:4580`; '' = it has none. */
  readonly door: string
  /** The latest first. */
  readonly events: readonly MemberEvent[]
  /** Members that died, and neither came back nor were replaced or dismissed. */
  readonly missing: ReadonlyArray<Omit<MemberEvent, 'kind'>>
  /** Holdings of the largest groups. */
  readonly holdings: readonly GroupHoldings[]
  /** The last day's figures in base64, if the question asked for them; see metrics/day.ts. */
  readonly day?: string
}

export interface Figures {
  /** The version of this package. */
  readonly version: string
  /** For example `Node.js 22.1.0`. */
  readonly runtime: string
  readonly process: Numbers<typeof OF_PROCESS>
  /** How long callers waited for what was not in the memory of the process. */
  readonly waits: WaitCounts
  readonly groups: readonly GroupFigures[]
  /** Keys that callers ask for most, with gets a second. */
  readonly hottest: ReadonlyArray<NamedKey & { readonly rate: number }>
  /** What the member holds for each key of the question, in the same order. */
  readonly held: ReadonlyArray<HeldKey | undefined>
  /** The oldest first. */
  readonly past: readonly PastFigures[]
  /** Present if the question asked for news. */
  readonly news?: News
}

export interface FiguresQuestion {
  /** Whether the last ten minutes are wanted as well. */
  readonly past: boolean
  /** Do not set for a member whose `process.news` is 0: it would misread the question. */
  readonly news?: boolean
  /** Whether the news are to have the last day. */
  readonly day?: boolean
  /** At most 255. */
  readonly keys: readonly NamedKey[]
}

export function writeQuestion (fields: FieldWriter, { past, news = false, day = false, keys }: FiguresQuestion): void {
  fields.u8(Number(past) + 2 * Number(news) + 4 * Number(day)).u8(keys.length)
  for (const { group, key } of keys) fields.shortText(group).text(key)
}

export function readQuestion (fields: FieldReader): FiguresQuestion {
  const wanted = fields.u8()
  return { past: (wanted & 1) === 1, ...((wanted & 2) === 2 ? { news: true } : {}), ...((wanted & 4) === 4 ? { day: true } : {}), keys: times(fields.u8(), () => ({ group: fields.shortText(), key: fields.text() })) }
}

export function writeFigures (fields: FieldWriter, { version, runtime, process, waits, groups, hottest, held, past, news }: Figures): Uint8Array | undefined {
  writeNumbers(fields.shortText(version).shortText(runtime), OF_PROCESS, process)
  writeWaits(fields, waits)
  fields.u16(groups.length)
  for (const group of groups) {
    writeNumbers(fields.shortText(group.name), OF_GROUP, group)
    fields.u8(group.slowest.length)
    for (const { key, ms } of group.slowest) fields.text(key).f64(ms)
    fields.text(group.failure)
  }
  fields.u8(hottest.length)
  for (const { group, key, rate } of hottest) fields.shortText(group).text(key).f64(rate)
  fields.u8(held.length)
  for (const each of held) writeHeld(fields, each)
  fields.u8(past.length)
  for (const each of past) {
    writeNumbers(fields, OF_PAST, each)
    writeWaits(fields, each.waits)
  }
  return news === undefined ? undefined : Buffer.from(JSON.stringify(news))
}

export function readFigures (fields: FieldReader): Figures {
  const figures: Figures = {
    version: fields.shortText(),
    runtime: fields.shortText(),
    process: readNumbers(fields, OF_PROCESS),
    waits: readWaits(fields),
    groups: times(fields.u16(), () => ({
      name: fields.shortText(),
      ...readNumbers(fields, OF_GROUP),
      slowest: times(fields.u8(), () => ({ key: fields.text(), ms: readNumber(fields) })),
      failure: fields.text()
    })),
    hottest: times(fields.u8(), () => ({ group: fields.shortText(), key: fields.text(), rate: readNumber(fields) })),
    held: times(fields.u8(), () => readHeld(fields)),
    past: times(fields.u8(), () => ({ ...readNumbers(fields, OF_PAST), waits: readWaits(fields) }))
  }
  const news = fields.restAsText()
  return news === '' ? figures : { ...figures, news: newsIn(news) }
}

/** @throws ProtocolViolationError */
function newsIn (json: string): News {
  let news
  try {
    news = JSON.parse(json) as News
    return {
      door: textOf(news.door),
      events: news.events.filter(({ kind }) => EVENTS.includes(kind)).map(event => ({ kind: event.kind, ...eventOf(event) })),
      missing: news.missing.map(eventOf),
      holdings: news.holdings.map(({ name, largest, beginnings, slow }) => ({
        name: textOf(name),
        largest: largest.map(({ key, bytes }) => ({ key: textOf(key), bytes: numberOf(bytes) })),
        beginnings: beginnings.map(({ beginning, bytes, items }) => ({ beginning: textOf(beginning), bytes: numberOf(bytes), items: numberOf(items) })),
        slow: slow.map(({ key, ms, ago }) => ({ key: textOf(key), ms: numberOf(ms), ago: numberOf(ago) }))
      })),
      ...(news.day === undefined ? {} : { day: textOf(news.day) })
    }
  } catch (err) {
    throw new ProtocolViolationError(`news that cannot be read: ${(err as Error).message}`)
  }
}

function eventOf ({ name, id, ago }: Omit<MemberEvent, 'kind'>): Omit<MemberEvent, 'kind'> {
  return { name: textOf(name), id: textOf(id), ago: numberOf(ago) }
}

function numberOf (value: unknown): number {
  if (typeof value !== 'number' || !(value >= 0)) throw new TypeError(`expected a number from 0 on, got ${String(value)}`)
  return value
}

function textOf (value: unknown): string {
  if (typeof value !== 'string') throw new TypeError(`expected a text, got ${typeof value}`)
  return value
}

/** The first byte is 0 if nothing is held, otherwise the index in PLACES plus one. A ttl below 0 has no end. */
function writeHeld (fields: FieldWriter, held: HeldKey | undefined): void {
  fields.u8(held === undefined ? 0 : 1 + PLACES.indexOf(held.where))
  if (held === undefined) return
  fields.f64(held.bytes).f64(held.age).f64(held.ttl === Infinity ? -1 : held.ttl).u8(held.tags.length)
  for (const tag of held.tags) fields.shortText(tag)
}

function readHeld (fields: FieldReader): HeldKey | undefined {
  const code = fields.u8()
  if (code === 0) return undefined
  const where = PLACES[code - 1]
  if (where === undefined) throw new ProtocolViolationError(`a value in the unknown place ${code}`)
  const [bytes, age, ttl] = [readNumber(fields), readNumber(fields), fields.f64()]
  return { where, bytes, age, ttl: ttl >= 0 ? ttl : Infinity, tags: times(fields.u8(), () => fields.shortText()) }
}

function writeWaits (fields: FieldWriter, waits: WaitCounts): void {
  fields.u8(waits.length)
  for (const [bucket, count] of waits) fields.u8(bucket).f64(count)
}

function readWaits (fields: FieldReader): WaitCounts {
  return times(fields.u8(), () => [fields.u8(), readNumber(fields)] as const)
}

function writeNumbers<Names extends readonly string[]> (fields: FieldWriter, names: Names, numbers: Numbers<Names>): void {
  fields.u8(names.length)
  for (const name of names as ReadonlyArray<Names[number]>) fields.f64(numbers[name])
}

function readNumbers<Names extends readonly string[]> (fields: FieldReader, names: Names): Numbers<Names> {
  const numbers = times(fields.u8(), () => readNumber(fields))
  return Object.fromEntries(names.map((name, i) => [name, numbers[i] ?? 0])) as unknown as Numbers<Names>
}

function readNumber (fields: FieldReader): number {
  const number = fields.f64()
  if (!Number.isFinite(number) || number < 0) throw new ProtocolViolationError(`the figure ${number}, expected a number from 0 on`)
  return number
}

function times<T> (count: number, read: () => T): T[] {
  return Array.from({ length: count }, read)
}
