// The figures that members report to a member whose page somebody looks at. Counts are sums since the start of the
// process, so that it does not matter how many ask, or how often; times are milliseconds. They travel as MessagePack;
// readers ignore unknown fields.

import { messagePack } from '../../store/codec/message-pack.js'
import { ProtocolViolationError } from '../../api/errors.js'
import { FieldReader } from './field-reader.js'
import type { FieldWriter } from './field-writer.js'

/** Counts of the last half minute. */
const RECENT = ['recentMs', 'recentGets', 'recentLoads', 'recentFailed', 'recentEvictions', 'recentAgain'] as const
/**
 * Figures of the process: cached bytes, their limit, and resident bytes; members that it sees; the longest delay of its
 * event loop in the last second; CPU time that it has used; gets of the last half minute that took longer than a
 * second; a number that changes when its {@link News} change, 0 = it sends no news.
 */
const OF_PROCESS = ['uptime', 'cached', 'maxBytes', 'rss', 'members', 'delay', 'cpu', 'recentSlow', 'news'] as const
/**
 * Figures of a group. `loadMs` is the total time of all finished loads, and `loadsEnded` their number; `maxBytes` is
 * the group's limit, and `loadedAgain` counts loads of values that it had evicted. `failedAgo` is the age of `failure`,
 * and `failedGets` counts callers who got an error. `unreached` counts requests to other members that were not
 * answered, while `peerErrors` has those as well that were answered with an error. `failedKeys` to `missed`: see
 * observability/usage/outage.ts. The others are those of GroupStats.
 */
const OF_GROUP = [
  'gets',
  'mainHits',
  'hotHits',
  'peerHits',
  'loads',
  'loadErrors',
  'peerErrors',
  'serverGets',
  'evictions',
  'items',
  'bytes',
  'hotItems',
  'hotBytes',
  'secondItems',
  'secondBytes',
  'loadMs',
  'loadsEnded',
  'maxBytes',
  'loadedAgain',
  'failedAgo',
  'failedGets',
  'unreached',
  'failedKeys',
  'running',
  'unanswered',
  'missed',
  ...RECENT
] as const
/** Totals of all groups, as they were `ago` milliseconds ago. `peerErrors` is the sum of their `unreached`. */
const OF_PAST = ['ago', 'gets', 'hits', 'loads', 'loadErrors', 'peerErrors', 'cached'] as const

export type RecentCounts = Numbers<typeof RECENT>

interface NamedKey { readonly group: string, readonly key: string }
type Numbers<Names extends readonly string[]> = Readonly<Record<Names[number], number>>

/** Counts of waits, by histogram bucket; see observability/usage/usage.ts. */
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
  readonly where: 'main' | 'stale' | 'hot'
  /** Size of the encoded value. */
  readonly bytes: number
  /** Milliseconds since the value was loaded; 0 for a copy. */
  readonly age: number
  /** Milliseconds for which the value is still fresh; Infinity = no end. */
  readonly ttl: number
  readonly tags: readonly string[]
}

/** Something that a member saw happen to another one. */
export interface MemberEvent {
  /** 'dismiss': somebody said that a member which died is not expected back. */
  readonly kind: 'join' | 'leave' | 'fail' | 'dismiss'
  readonly name: string
  /** Its peer id. */
  readonly id: string
  /** Milliseconds since the event. */
  readonly ago: number
}

/** What takes the memory of a group at a member, the heaviest first, and the slowest loads of the last ten minutes. */
export interface GroupHoldings {
  readonly name: string
  readonly largest: ReadonlyArray<{ readonly key: string, readonly bytes: number }>
  /** Totals by key prefix. */
  readonly beginnings: ReadonlyArray<{ readonly beginning: string, readonly bytes: number, readonly items: number }>
  readonly slow: ReadonlyArray<{ readonly key: string, readonly ms: number, readonly ago: number }>
}

/** The part of a member's report that changes seldom, and is sent only on request. */
export interface News {
  /** Where its HTTP server listens, as `127.0.0.1:4580`; '' = it has none. */
  readonly door: string
  /** The latest first. */
  readonly events: readonly MemberEvent[]
  /** Members that died, and neither came back nor were replaced or dismissed. */
  readonly missing: ReadonlyArray<Omit<MemberEvent, 'kind'>>
  /** Holdings of the largest groups. */
  readonly holdings: readonly GroupHoldings[]
  /** The last day's figures in base64, if the question asked for them; see observability/day.ts. */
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

/** What is read of the figures of version 0.1, which have another form. */
export interface LegacyFigures { readonly isOld: true, readonly groups: ReadonlyArray<{ readonly name: string }> }

export interface FiguresQuestion {
  /** Whether the last ten minutes are wanted as well. */
  readonly past: boolean
  readonly news?: boolean
  /** Whether the news are to have the last day. */
  readonly day?: boolean
  /** At most 255. */
  readonly keys: readonly NamedKey[]
  /** The asker runs version 0.1, which cannot read the answer. */
  readonly isOld?: boolean
}

/** The bits of a question's first byte. Version 0.1 neither sets nor reads the last one. */
const Wanted = { past: 1, news: 2, day: 4, messagePack: 8 } as const

export function writeQuestion (fields: FieldWriter, { past, news = false, day = false, keys }: FiguresQuestion): void {
  fields.u8(Wanted.messagePack | (past ? Wanted.past : 0) | (news ? Wanted.news : 0) | (day ? Wanted.day : 0))
  fields.u8(keys.length)
  for (const { group, key } of keys) fields.shortText(group).text(key)
}

export function readQuestion (fields: FieldReader): FiguresQuestion {
  const wanted = fields.u8()
  const has = (bit: number): boolean => (wanted & bit) !== 0
  const keys = Array.from({ length: fields.u8() }, () => ({ group: fields.shortText(), key: fields.text() }))
  return { past: has(Wanted.past), news: has(Wanted.news), day: has(Wanted.day), keys, isOld: !has(Wanted.messagePack) }
}

const codec = messagePack<unknown>()
/** The first byte of a MessagePack map is at least this. The figures of version 0.1 begin with a smaller one. */
const FIRST_MAP_BYTE = 0x80

export function writeFigures (_fields: FieldWriter, figures: Figures | LegacyFigures): Uint8Array {
  return codec.encode(figures)
}

/** @throws ProtocolViolationError */
export function readFigures (fields: FieldReader): Figures | LegacyFigures {
  const bytes = fields.rest()
  if ((bytes[0] ?? 0) < FIRST_MAP_BYTE) return readLegacy(new FieldReader(bytes, 0))
  try {
    const figures = codec.decode(bytes)
    if (isFigures(figures)) return figures as Figures
  } catch {
    // reported below
  }
  throw new ProtocolViolationError('figures that cannot be read')
}

/**
 * Version 0.1 writes its version, runtime, numbers and waits; then for each group its name, numbers, slowest loads and
 * last failure.
 */
function readLegacy (fields: FieldReader): LegacyFigures {
  const skipList = (skipKey?: () => unknown): void => {
    for (let left = fields.u8(); left > 0; left--) {
      skipKey?.()
      fields.f64()
    }
  }
  fields.shortText()
  fields.shortText()
  skipList()
  skipList(() => fields.u8())
  const groups = Array.from({ length: fields.u16() }, () => {
    const name = fields.shortText()
    skipList()
    skipList(() => fields.text())
    fields.text()
    return { name }
  })
  return { isOld: true, groups }
}

type Validator = (value: unknown) => boolean

const number: Validator = value => typeof value === 'number' && value >= 0
const text: Validator = value => typeof value === 'string'
const optional = (check: Validator): Validator => value => value === undefined || check(value)
const list = (check: Validator): Validator => value => Array.isArray(value) && value.every(check)

/** Checks an object. It throws for null and undefined. @param numbers - the fields that are numbers */
function object (numbers: readonly string[], others: Record<string, Validator> = {}): Validator {
  return value => {
    const fields = value as Record<string, unknown>
    return numbers.every(name => number(fields[name])) &&
      Object.entries(others).every(([name, check]) => check(fields[name]))
  }
}

const waits = list(list(number))
const isFigures = object([], {
  version: text,
  runtime: text,
  process: object(OF_PROCESS),
  waits,
  groups: list(object(OF_GROUP, { name: text, slowest: list(object(['ms'], { key: text })), failure: text })),
  hottest: list(object(['rate'], { group: text, key: text })),
  held: list(optional(object(['bytes', 'age', 'ttl'], { where: text, tags: list(text) }))),
  past: list(object(OF_PAST, { waits })),
  news: optional(object([], {
    door: text,
    events: list(object(['ago'], { kind: text, name: text, id: text })),
    missing: list(object(['ago'], { name: text, id: text })),
    holdings: list(object([], {
      name: text,
      largest: list(object(['bytes'], { key: text })),
      beginnings: list(object(['bytes', 'items'], { beginning: text })),
      slow: list(object(['ms', 'ago'], { key: text }))
    })),
    day: optional(text)
  }))
})
