// All that members ask each other, each kind declared once: how it is written, read and answered, and what it costs the member that is asked.
// Only GET, with CANCEL and TRACE, is apart, in frames.ts: it is most of the traffic, and has no promise on its way.
//
// To add a kind: 1. declare it here, with `minor: 2`, since released members do not know it; 2. answer it: `answers.on(KIND, …)` in cluster/ring-core.ts;
// 3. ask: `call(peer, KIND, question)`, which rejects with UnsupportedProtocolError where the peer speaks 1.0.0 only, so do without it there.

import { MAX_PACKED_BYTES } from '../cache/arena.js'
import { MAX_BATCH_KEYS, MAX_LOGGED_REMOVALS, MAX_MEMBERS, MAX_NAME_BYTES, MAX_REMOVAL_BYTES, MAX_SMALL_BYTES, MAX_TAGS, MAX_VALUE_BYTES } from '../constants.js'
import { ProtocolViolationError } from '../errors.js'
import { readFigures, readQuestion, writeFigures, writeQuestion } from './figures.js'
import { FoundValues, nothingFound } from './found-values.js'
import { FieldReader, FieldWriter, HEAD_BYTES, MAX_UNCUT_BYTES, readBytes, readKeys, readTags, ttlCode, ttlOf, typeOf } from './frames.js'
import { BYTES_PER_COST, removalCost } from './removal.js'
import type { Lease } from '../cache/lease.js'
import type { SentValue } from '../cache/group-memory.js'
import type { Figures, FiguresQuestion } from './figures.js'
import type { FrameWriter } from './frame-writer.js'
import type { PackedValues } from './packed-values.js'
import type { Announced, Hop, Removal, Replacement, Ticket } from './removal.js'
import type { Minor } from './frames.js'

/** So many at once, and so many more in each second after that. No honest peer comes near. */
export interface Rate { readonly burst: number, readonly perSecond: number, readonly what: string }

/** What costs the member that is asked, or others, more than the peer that asks. */
export const RATES = {
  /** Of its own: what it may pass on for others is not counted. More than a process can make, so that a bulk update is none; one of many keys counts for more, and so does a long one: see removalCost. */
  removals: { burst: 1_000_000, perSecond: 100_000, what: 'removals' },
  /** One is opened when there is none. */
  streams: { burst: 128, perSecond: 10, what: 'streams for requests' },
  /** A firewall may part two halves of a large cluster, and leave one member that reaches both. */
  relayed: { burst: 1_000, perSecond: 50, what: 'streams through another member' },
  /** One per exchangeInterval, and some when members come and go. */
  tables: { burst: 64, perSecond: 8, what: 'tables' },
  /** Two whole tables at once, of the largest cluster there may be, and one of hundreds of members in each second. */
  records: { burst: 2 * MAX_MEMBERS, perSecond: 500, what: 'records in tables' },
  /** One each time that the ring has been quiet for HAND_OVER_DELAY, and when some were not taken. */
  offers: { burst: 64, perSecond: 4, what: 'streams for offers' },
  /** One for each stream, and after a standstill. */
  catchUps: { burst: 128, perSecond: 10, what: 'questions for missed removals' },
  /** A few per period while somebody is not heard; one for each member when many are lost at once. */
  probes: { burst: 1_000, perSecond: 50, what: 'probes' },
  pings: { burst: 1_000, perSecond: 200, what: 'pings' },
  /** About what this node has, and what is under way. Cheap, and at most one or two for each call of the other's callers. */
  questions: { burst: 1_000_000, perSecond: 200_000, what: 'questions' },
  /** One for each GET at the most. */
  cancels: { burst: 100_000, perSecond: 20_000, what: 'cancellations' },
  /** An honest peer stops there by itself; when its stream was lost, it may ask for all of them once more. */
  refusals: { burst: 20_000, perSecond: 100, what: 'requests beyond those that may be open' },
  /** Of the multiplexer, below our streams: one in half a minute. */
  muxerPings: { burst: 100, perSecond: 10, what: 'pings of the multiplexer' },
  /** All streams, of whatever protocol. */
  muxerStreams: { burst: 2_000, perSecond: 100, what: 'streams' },
  /** What a member may say against others in ten seconds is bounded by their number; see membership/verdicts.ts. */
  news: { burst: 2_000, perSecond: 100, what: 'news' }
} as const satisfies Record<string, Rate>

export type RateName = keyof typeof RATES

/** What travels in a frame behind its type and id. */
export interface FrameBody<T> {
  readonly type: number
  /** Longer ones are not read. @default as long as a frame may be */
  readonly maxBytes?: number
  /** @returns bytes that follow the fields, or several in place of the fields, sent from where they lie @throws RangeError when it does not fit; nothing is sent then */
  write (fields: FieldWriter, value: T): Uint8Array | readonly Uint8Array[] | undefined | void
  /** Of what it leaves unread the stream ends. @throws ProtocolViolationError */
  read (fields: FieldReader): T
  /** Of an answer: told under what it may be kept. */
  onLease? (value: T, lease: Lease): void
}

/** A kind of request. */
export interface Message<Question, Answer> extends FrameBody<Question> {
  /** As metrics call it. */
  readonly name: string
  /** The protocol 1.`minor` has it. */
  readonly minor: Minor
  readonly answer: FrameBody<Answer>
  /** What a peer is asked in its place that speaks 1.0.0. @default nothing: the call is rejected */
  readonly instead?: Message<Question, unknown>
  /**
   * With which requests of the peer it counts while it is worked on. 'removals' are apart: a peer that waits for as many values as it may has to be heard
   * when it removes some. @default none: it is answered at once
   */
  readonly lane?: 'requests' | 'removals'
  /** What it takes of a rate. @default nothing */
  readonly rate?: RateName
  /** Of `rate`. @param bytes - of its frame @default 1 */
  cost? (question: Question, bytes: number): number
  /** Sent however much waits for the peer already: it has to tell whether that waits in vain. */
  readonly isUrgent?: true
  /** Sent also to a peer that was given up, for it may be back. */
  readonly reachesGivenUp?: true
  /** What a peer is answered while this node still asks it for removals that it missed: no values, for they may be removed. @default as later */
  early? (question: Question): Answer
  /** Whether it, or the answer, may take long in small packets; see peer/passage.ts. A removal has to arrive in any case. @default no */
  mayBeLarge? (question: Question): boolean
  /** See Receiver.waits in peer/port.ts. */
  readonly waits?: 'briefly'
  /** What it is about, for errors that name it. */
  subject? (question: Question): { group: string, key?: string }
}

// ---- answers ----

/** That it was done. @param what - one number, and what it means */
function done<T> (toNumber: (value: T) => number, of: (code: number) => T): FrameBody<T> {
  return {
    type: 131,
    write: (fields, value) => { fields.u32(toNumber(value) >>> 0) },
    read: fields => of(fields.u32())
  }
}

const DONE = done<void>(() => 0, () => {})
/** Stands for the members that have confirmed; see digestOf. */
export const DIGEST = done<number>(digest => digest, digest => digest)
const WHETHER = done<boolean>(Number, code => code === 1)

/** Reading a list that is longer would take longer than loading anew what it names. */
const MAX_MISSED_BYTES = 16 * 1024 * 1024

/** What does not fit into a frame, or is more than a log of removals holds, is everything. */
export const MISSED: FrameBody<Announced[] | 'all'> = {
  type: 133,
  maxBytes: MAX_MISSED_BYTES,
  write: (fields, missed) => {
    if (missed !== 'all' && writeMissed(fields, missed)) return
    fields.clear().u8(1).u32(0)
  },
  read: fields => {
    const all = fields.u8()
    const count = fields.u32()
    if (all > 1 || (all === 1 && count > 0)) throw new ProtocolViolationError(`missed removals that begin with ${all} and ${count}`)
    const missed: Announced[] = []
    let weight = 0
    for (let i = 0; i < count; i++) {
      const announced = readAnnounced(fields)
      weight += weightOf(announced.removal)
      if (weight > MAX_LOGGED_REMOVALS) throw new ProtocolViolationError(`more than ${MAX_LOGGED_REMOVALS} missed removals`)
      missed.push(announced)
    }
    return all === 1 ? 'all' : missed
  }
}

/** The answer to a kind that protocol 1.0.0 does not have. */
export function answer<T> (write: FrameBody<T>['write'], read: FrameBody<T>['read'], maxBytes?: number): FrameBody<T> {
  return { type: 134, write, read, ...(maxBytes === undefined ? {} : { maxBytes }) }
}

// ---- requests ----

/** Has a member see to a removal. Answered when all others have confirmed it. */
export const REMOVE: Message<Announced & { readonly hop: Hop }, number> = {
  name: 'remove',
  type: 2,
  minor: 0,
  maxBytes: MAX_REMOVAL_BYTES - HEAD_BYTES,
  write: (fields, { hop, ticket, removal }) => { writeRemoval(fields.u8(HOPS.indexOf(hop)).f64(ticket), removal) },
  read: fields => ({ hop: readHop(fields), ...readAnnounced(fields) }),
  answer: DIGEST,
  lane: 'requests',
  rate: 'removals',
  // an owner may only pass on what another member removes, which is not its fault: its turn bounds what that costs
  cost: ({ hop, removal }, bytes) => hop === 'owner' || removal.kind !== 'keys' ? removalCost(removal, bytes) : 0,
  subject: ({ removal: { group } }) => ({ group })
}

export interface Setting { readonly hop: Hop, readonly ticket: Ticket, readonly replacement: Replacement }

/** Has a member store a value in place of what it has, and see to the removal of that. */
export const SET: Message<Setting, number> = {
  name: 'set',
  type: 5,
  minor: 0,
  write: (fields, { hop, ticket, replacement: { group, key, bytes, ttl, tags } }) => {
    if (bytes.byteLength > MAX_VALUE_BYTES) throw new RangeError(`expected a value of at most ${MAX_VALUE_BYTES} bytes, got ${bytes.byteLength}`)
    if (tags.length > MAX_TAGS) throw new RangeError(`expected at most ${MAX_TAGS} tags, got ${tags.length}`)
    fields.u8(HOPS.indexOf(hop)).f64(ticket).u32(ttlCode(ttl)).shortText(group).text(key).u8(tags.length)
    for (const tag of tags) fields.shortText(tag)
    return bytes
  },
  // its bytes are a view of the frame, to be copied by whoever keeps them
  read: fields => {
    const hop = readHop(fields)
    const ticket = readTicket(fields)
    const ttl = ttlOf(fields.u32())
    const group = fields.shortText()
    const key = fields.text()
    const tags = readTags(fields)
    return { hop, ticket, replacement: { group, key, bytes: readBytes(fields), ttl, tags } }
  },
  answer: DIGEST,
  lane: 'requests',
  rate: 'removals',
  cost: ({ hop }) => hop === 'owner' ? 1 : 0,
  mayBeLarge: ({ replacement }) => replacement.bytes.byteLength > MAX_SMALL_BYTES,
  subject: ({ replacement }) => replacement
}

/** A {@link SET} that says how its value is written. */
export const SET_IN_FORMAT: typeof SET = {
  ...SET,
  type: 10,
  minor: 1,
  instead: SET,
  write: (fields, set) => SET.write(fields.shortText(set.replacement.format ?? ''), set),
  read: fields => {
    const format = fields.shortText()
    const { replacement, ...set } = SET.read(fields)
    return { ...set, replacement: { ...replacement, format } }
  }
}

/** As {@link SET_IN_FORMAT}, but answered as soon as the value is stored. A member of protocol 1.0 answers when it has told all others. */
export const STORE: Message<Setting, void> = { ...SET_IN_FORMAT, name: 'store', type: 12, answer: DONE }

/** Has a member forget what was removed, and confirm that. */
export const FORGET: Message<Announced, void> = {
  name: 'forget',
  type: 4,
  minor: 0,
  maxBytes: MAX_REMOVAL_BYTES - HEAD_BYTES,
  write: (fields, { ticket, removal }) => { writeRemoval(fields.f64(ticket), removal) },
  read: fields => readAnnounced(fields),
  answer: DONE,
  lane: 'removals',
  reachesGivenUp: true,
  subject: ({ removal: { group } }) => ({ group })
}

const asExpiry = <T extends Announced>(announced: T): T => ({ ...announced, removal: { ...announced.removal, isExpiry: true } })

/** A {@link REMOVE} by which values are old, and not gone. A member of protocol 1.0 removes them. */
export const EXPIRE: typeof REMOVE = { ...REMOVE, type: 13, minor: 1, instead: REMOVE, read: fields => asExpiry(REMOVE.read(fields)) }

/** A {@link FORGET} of what has expired: who told may be no owner of the keys in the view of the member that is told. */
export const FORGET_EXPIRED: typeof FORGET = { ...FORGET, type: 14, minor: 1, instead: FORGET, read: fields => asExpiry(FORGET.read(fields)) }

/** The kind by which a member is asked to see to a removal. */
export function removing (removal: Removal): typeof REMOVE {
  return isExpiry(removal) ? EXPIRE : REMOVE
}

/** The kind by which a member is told of a removal. */
export function forgetting (removal: Removal): typeof FORGET {
  return isExpiry(removal) ? FORGET_EXPIRED : FORGET
}

/** The kind by which a value is set. One that came from a member of protocol 1.0 goes on without a format: nobody has said how it is written. */
export function setting ({ format }: Replacement): typeof SET {
  return format === undefined ? SET : SET_IN_FORMAT
}

function isExpiry (removal: Removal): boolean {
  return removal.kind !== 'all' && removal.isExpiry === true
}

/** Whoever makes a value that the owner of its key does not load. 0 = look again: there is a value by now, or another member owns the key. Odd = the owner has an old value, which whoever renews it may ask for. */
export type ClaimId = number

/** Asks the owner of a key for the right to make its value. Answered when nobody else has it. Only {@link NUMBERED_CLAIM} carries the number. */
export const CLAIM: Message<{ readonly group: string, readonly key: string, readonly number?: number }, ClaimId> = {
  name: 'claim',
  type: 15,
  minor: 1,
  write: (fields, { group, key }) => { fields.shortText(group).text(key) },
  read: fields => ({ group: fields.shortText(), key: fields.text() }),
  answer: answer((fields, id) => { fields.f64(id) }, readTicket),
  lane: 'requests',
  rate: 'questions',
  subject: question => question
}

/**
 * A {@link CLAIM} that may be sent again. 1. The owner gives the claim; 2. its answer is lost with the stream; 3. the claimant asks again, under the same number, and gets
 * that claim. A member of protocol 1.1 has it wait for its own claim, until `loadTimeout`.
 */
export const NUMBERED_CLAIM: typeof CLAIM = {
  ...CLAIM,
  type: 31,
  minor: 2,
  instead: CLAIM,
  write: (fields, question) => CLAIM.write(fields.f64(question.number ?? 0), question),
  read: fields => ({ number: readTicket(fields), ...CLAIM.read(fields) })
}

/** What came of a claim: a value, or nothing. Answered with whether it is kept. */
export interface Settlement {
  readonly group: string
  readonly id: ClaimId
  readonly made?: Pick<Replacement, 'bytes' | 'ttl' | 'tags' | 'format'> | undefined
}

export const SETTLE: Message<Settlement, boolean> = {
  name: 'settle',
  type: 16,
  minor: 1,
  write: (fields, { group, id, made }) => {
    fields.shortText(group).f64(id).u8(made === undefined ? 0 : 1)
    if (made === undefined) return undefined
    fields.u32(ttlCode(made.ttl)).shortText(made.format ?? '').u8(made.tags.length)
    for (const tag of made.tags) fields.shortText(tag)
    return made.bytes
  },
  // its bytes are a view of the frame, as those of a SET
  read: fields => {
    const [group, id, isMade] = [fields.shortText(), readTicket(fields), readWhether(fields)]
    if (!isMade) return { group, id }
    const [ttl, format, tags] = [ttlOf(fields.u32()), fields.shortText(), readTags(fields)]
    return { group, id, made: { ttl, format, tags, bytes: readBytes(fields) } }
  },
  answer: WHETHER,
  lane: 'requests',
  rate: 'removals',
  mayBeLarge: ({ made }) => made !== undefined && made.bytes.byteLength > MAX_SMALL_BYTES,
  subject: ({ group }) => ({ group })
}

/** How old a value is, and for how many milliseconds it is fresh; undefined = it is not there. */
export interface Age { readonly age: number, readonly ttl: number }

export const HOW_OLD: Message<{ readonly group: string, readonly key: string }, Age | undefined> = {
  name: 'how_old',
  type: 17,
  minor: 1,
  write: (fields, { group, key }) => { fields.shortText(group).text(key) },
  read: fields => ({ group: fields.shortText(), key: fields.text() }),
  answer: answer((fields, found) => { fields.f64(found?.age ?? -1).u32(ttlCode(found?.ttl ?? 0)) }, fields => {
    const [age, ttl] = [fields.f64(), ttlOf(fields.u32())]
    if (age === -1 && ttl === 0) return undefined
    if (!(age >= 0 && age < Infinity) || Object.is(age, -0)) throw new ProtocolViolationError(`a value of ${age} ms, expected 0 or more`)
    return { age, ttl }
  }),
  rate: 'questions',
  subject: question => question
}

/**
 * Asks the owner of many keys for their values, as far as it has them: what has to be loaded, or is too long, is asked for by GET then. The keys
 * together are no longer than a GET may be.
 */
export const GET_MANY: Message<{ readonly group: string, readonly keys: readonly string[] }, FoundValues> = {
  name: 'get_many',
  type: 22,
  minor: 1,
  maxBytes: MAX_UNCUT_BYTES,
  write: (fields, { group, keys }) => { fields.shortText(group).texts(keys) },
  read: fields => ({ group: fields.shortText(), keys: fields.texts(MAX_BATCH_KEYS) }),
  answer: {
    ...answer<FoundValues>((fields, { format, count, blocks }) => {
      fields.shortText(format).u16(count)
      return blocks.length === 1 ? blocks[0] : Buffer.concat(blocks)
    }, fields => FoundValues.read(fields.shortText(), fields.u16(), fields.rest()), MAX_UNCUT_BYTES),
    onLease: (found, lease) => { found.lease = lease }
  },
  lane: 'requests',
  // each key is asked for alone then, and waits as any GET
  early: ({ keys }) => nothingFound(keys.length),
  waits: 'briefly',
  mayBeLarge: () => true,
  subject: ({ group }) => ({ group })
}

/** As {@link GET_MANY}, for values that the member had as the owner before its asker, or still has. */
export const TAKE_MANY: typeof GET_MANY = { ...GET_MANY, name: 'take_many', type: 23 }

export interface KeyOfGroup { readonly group: string, readonly key: string }

/** For which keys the load of a key waits at a member: its loader gets them. */
export const WAITS: Message<KeyOfGroup, KeyOfGroup[]> = {
  name: 'waits',
  type: 19,
  minor: 1,
  write: (fields, { group, key }) => { fields.shortText(group).text(key) },
  read: fields => ({ group: fields.shortText(), key: fields.text() }),
  answer: answer((fields, places) => {
    fields.u16(places.length)
    for (const { group, key } of places) fields.shortText(group).text(key)
  }, fields => Array.from({ length: fields.u16() }, () => ({ group: fields.shortText(), key: fields.text() }))),
  rate: 'questions',
  subject: question => question
}

/** Some of the keys that a member has in memory. @param next - where to go on; 0 = there are no more */
export interface KeysPage { readonly keys: readonly string[], readonly next: number }

export const KEYS: Message<{ readonly group: string, readonly prefix: string, readonly from: number }, KeysPage> = {
  name: 'keys',
  type: 18,
  minor: 1,
  write: (fields, { group, prefix, from }) => { fields.shortText(group).text(prefix).u32(from) },
  read: fields => ({ group: fields.shortText(), prefix: fields.text(), from: fields.u32() }),
  answer: answer((fields, { keys, next }) => {
    fields.u32(next).u16(keys.length)
    for (const key of keys) fields.text(key)
  }, fields => {
    const next = fields.u32()
    return { next, keys: Array.from({ length: fields.u16() }, () => fields.text()) }
  }),
  lane: 'requests',
  rate: 'questions',
  // it looks at thousands of them
  cost: () => 100,
  mayBeLarge: () => true,
  subject: ({ group }) => ({ group })
}

/** Values of one group that another member is to have, all read in one moment. */
export interface Copies {
  /** Under which the peer keeps them, as it said last; 0 = it has said none. See cluster/keeper.ts. */
  readonly bond: number
  readonly group: string
  /** As {@link Replacement.format}. */
  readonly format: string
  /** Removals of these values that their sender had heard of by then: the newest of each. */
  readonly heard: readonly Ticket[]
  readonly values: readonly SentValue[]
}

/** What became of them. */
export interface Copied {
  /** Under which the peer keeps what comes next; 0 = it cannot keep anything now. */
  readonly bond: number
  /** false = contact had been lost, and these have to be sent again. */
  readonly isKept: boolean
  /** Whether it has what it was sent before. */
  readonly hasOthers: boolean
  /** Positions of values that may be old, for all that the peer knows. */
  readonly refused: readonly number[]
}

/** So many fields of 16 bits count: values, and removals. */
export const MAX_COPIES = 0xffff

/** Has a member keep second copies. */
export const COPY: Message<Copies, Copied> = {
  name: 'copy',
  type: 20,
  minor: 1,
  write: (fields, copies) => {
    const { values } = copies
    writeHead(fields, copies, values.length)
    for (const [i, { key, bytes, ttl, age, tags }] of values.entries()) {
      fields.text(key).u32(ttlCode(ttl)).f64(age).u8(tags.length)
      for (const tag of tags) fields.shortText(tag)
      if (i < values.length - 1 || bytes.byteLength <= MAX_PACKED_BYTES) fields.longBytes(bytes)
      else {
        // a large one, which comes last, has a buffer of its own, and is sent from there
        fields.u32(bytes.byteLength)
        return bytes
      }
    }
    return undefined
  },
  // the bytes of the values are views of the frame, as those of a SET
  read: fields => {
    const copies = { bond: fields.f64(), group: fields.shortText(), format: fields.shortText(), heard: Array.from({ length: fields.u16() }, () => readTicket(fields)) }
    const values: SentValue[] = []
    // each in the order in which it was written
    for (let left = fields.u16(); left > 0; left--) values.push({ key: fields.text(), ttl: ttlOf(fields.u32()), age: fields.f64(), tags: readTags(fields), bytes: fields.longBytes() })
    return { ...copies, values }
  },
  answer: answer((fields, { bond, isKept, hasOthers, refused }) => {
    fields.f64(bond).u8(Number(isKept)).u8(Number(hasOthers)).u16(refused.length)
    for (const position of refused) fields.u16(position)
  }, fields => ({ bond: fields.f64(), isKept: readWhether(fields), hasOthers: readWhether(fields), refused: Array.from({ length: fields.u16() }, () => fields.u16()) })),
  lane: 'requests',
  rate: 'removals',
  cost: (_question, bytes) => 1 + bytes / BYTES_PER_COST,
  mayBeLarge: () => true,
  subject: ({ group }) => ({ group })
}

function writeHead (fields: FieldWriter, { bond, group, format, heard }: Omit<Copies, 'values'>, count: number): void {
  if (Math.max(count, heard.length) > MAX_COPIES) throw new RangeError(`expected at most ${MAX_COPIES} values and removals, got ${count} and ${heard.length}`)
  fields.f64(bond).shortText(group).shortText(format).u16(heard.length)
  for (const ticket of heard) fields.f64(ticket)
  fields.u16(count)
}

/** As {@link COPY}, with values that are written already. */
export function copyOfPacked (copies: Omit<Copies, 'values'>, { count, bytes }: PackedValues): typeof COPY {
  const fields = new FieldWriter()
  writeHead(fields, copies, count)
  const parts = [fields.bytes, bytes]
  return { ...COPY, write: () => parts }
}

/** As {@link COPY}, of keys that the member owns now. */
export const GIVE: typeof COPY = { ...COPY, name: 'give', type: 24, minor: 2 }

/** What a member tells of itself to one whose page somebody looks at, once a second; see metrics/figures.ts. */
export const FIGURES: Message<FiguresQuestion, Figures> = {
  name: 'figures',
  type: 21,
  minor: 1,
  write: writeQuestion,
  read: readQuestion,
  answer: answer(writeFigures, readFigures),
  lane: 'requests',
  isUrgent: true,
  mayBeLarge: () => true
}

/** Has a member keep the last day of one that leaves, for who looks at the cluster; see metrics/day.ts. */
export const DAY: Message<Uint8Array, void> = {
  name: 'day',
  type: 25,
  minor: 2,
  write: (fields, day) => { fields.longBytes(day) },
  read: fields => new Uint8Array(fields.longBytes()),
  answer: DONE,
  rate: 'questions',
  cost: () => 100
}

/** Tells a member that one which died is not coming back; see metrics/member-events.ts. */
export const DISMISS: Message<{ readonly name: string, readonly id: string }, void> = {
  name: 'dismiss',
  type: 30,
  minor: 2,
  write: (fields, { name, id }) => { fields.shortText(name).shortText(id) },
  read: fields => ({ name: fields.shortText(), id: fields.shortText() }),
  answer: DONE,
  rate: 'questions'
}

/** A longer absence travels as this one: the answer is "everything" anyway. */
const MAX_ELAPSED = 0xffffffff

/** The removals that this node may have missed, having been out of touch for so many milliseconds. */
export const CATCH_UP: Message<number, Announced[] | 'all'> = {
  name: 'catch_up',
  type: 6,
  minor: 0,
  // up, never down: what is told too often does no harm
  write: (fields, elapsed) => { fields.u32(elapsed < MAX_ELAPSED ? Math.max(0, Math.ceil(elapsed)) : MAX_ELAPSED) },
  read: fields => fields.u32(),
  answer: MISSED,
  lane: 'removals',
  rate: 'catchUps',
  isUrgent: true,
  reachesGivenUp: true
}

export const PING: Message<void, void> = {
  name: 'ping',
  type: 3,
  minor: 0,
  write: () => {},
  read: () => {},
  answer: DONE,
  rate: 'pings',
  isUrgent: true
}

/** Whether a peer has nothing in a group that other members own, on the ring that the mark stands for. What that means is in group/former-owners.ts. */
export const NOTHING_LEFT: Message<{ readonly group: string, readonly ring: number }, boolean> = {
  name: 'nothing_left',
  type: 11,
  minor: 1,
  write: (fields, { group, ring }) => { fields.f64(ring).shortText(group) },
  read: fields => ({ ring: fields.f64(), group: fields.shortText() }),
  answer: WHETHER,
  rate: 'questions',
  subject: ({ group }) => ({ group })
}

/** Which values that the asker owns a peer has in a group, on the ring that the mark stands for: {@link hash32} of each key. Undefined = its ring is another one, or it has more than `most`. See group/former-owners.ts. */
export const HELD: Message<{ readonly group: string, readonly ring: number, readonly most: number }, readonly number[] | undefined> = {
  name: 'held',
  type: 26,
  minor: 2,
  write: (fields, { group, ring, most }) => { fields.f64(ring).u32(most).shortText(group) },
  read: fields => ({ ring: fields.f64(), most: fields.u32(), group: fields.shortText() }),
  answer: answer((fields, hashes) => {
    fields.u8(Number(hashes !== undefined)).u32(hashes?.length ?? 0)
    for (const hash of hashes ?? []) fields.u32(hash)
  }, fields => {
    const isSaid = readWhether(fields)
    const count = fields.u32()
    if (!isSaid && count > 0) throw new ProtocolViolationError(`${count} hashes by a member that does not say what it has`)
    const hashes: number[] = []
    // room is made for what is there, and not for what a frame announces
    while (hashes.length < count) hashes.push(fields.u32())
    return isSaid ? hashes : undefined
  }),
  lane: 'requests',
  rate: 'questions',
  // it looks through all that it has
  cost: () => 100,
  subject: ({ group }) => ({ group })
}

// Who has the place on the ring of a member that stops: see cluster/succession.ts.

/** Whether a cluster has been there for a while; 'other' = it is that of another application. */
export type ClusterAge = 'new' | 'old' | 'other'

const AGES = ['new', 'old', 'other'] as const satisfies readonly ClusterAge[]

/** Whether a process that joins now may wait for such a place. Names the application that it runs; empty = its user named the cluster. */
export const ESTABLISHED: Message<string, ClusterAge> = {
  name: 'established',
  type: 27,
  minor: 2,
  maxBytes: MAX_NAME_BYTES,
  write: (_fields, application) => Buffer.from(application),
  read: fields => fields.restAsText(),
  answer: done<ClusterAge>(age => AGES.indexOf(age), code => AGES[code] ?? 'new'),
  rate: 'tables'
}

/** Whether a peer is to have the place of this member, which is about to stop and has so much weight. It is brought the values first. */
export const HEIR: Message<number, boolean> = {
  name: 'heir',
  type: 29,
  minor: 2,
  write: (fields, weight) => { fields.f64(weight) },
  read: fields => fields.f64(),
  answer: WHETHER,
  rate: 'tables'
}

/** Has a peer take the place of this member, which is about to stop, unless it has one. */
export const SUCCEED: Message<{ readonly name: string, readonly weight: number }, boolean> = {
  name: 'succeed',
  type: 28,
  minor: 2,
  write: (fields, { name, weight }) => { fields.f64(weight).shortText(name) },
  read: fields => ({ weight: fields.f64(), name: fields.shortText() }),
  answer: WHETHER,
  rate: 'tables'
}

/** Of a peer id as text. */
const MAX_PEER_ID_BYTES = 128

/** What a peer says of another member: it answers; it does not, for whatever reason; or its host refuses, as it does once the process has ended. */
export type Probed = 'answers' | 'silent' | 'gone'

const PROBED = ['gone', 'answers', 'silent'] as const satisfies readonly Probed[]

/** Has a peer ping another member, by its id. What the peer hears is not about itself, so it may have been given up. Members of 9a2b0c8 only tell whether it answers. */
export const PROBE: Message<string, Probed> = {
  name: 'probe',
  type: 8,
  minor: 0,
  maxBytes: MAX_PEER_ID_BYTES,
  write: (_fields, member) => Buffer.from(member),
  read: fields => {
    const member = fields.restAsText()
    if (member === '') throw new ProtocolViolationError('a probe that names nobody')
    return member
  },
  answer: done<Probed>(said => PROBED.indexOf(said), code => PROBED[code] ?? 'silent'),
  lane: 'removals',
  rate: 'probes',
  isUrgent: true,
  reachesGivenUp: true
}

// ---- to bytes and back ----

/** @throws RangeError when it does not fit into a frame, OverloadedError when too many large ones wait; nothing is written then */
export function writeFrame<T> (frames: FrameWriter, id: number, content: FrameBody<T>, value: T): void {
  frames.frame(content.type, id, ...partsOf(content, value))
}

/** A message whose question is written now: what it is about may be somewhere else when it leaves. @param bytes - that it takes, about */
export function writtenNow<Q, A> (message: Message<Q, A>, question: Q, bytes: number): Message<Q, A> {
  const parts = partsOf(message, question, bytes)
  return { ...message, write: () => parts }
}

function partsOf<T> (content: FrameBody<T>, value: T, bytes?: number): readonly Uint8Array[] {
  const fields = new FieldWriter(bytes)
  const rest = content.write(fields, value)
  if (rest === undefined) return [fields.bytes]
  return rest instanceof Uint8Array ? [fields.bytes, rest] : rest
}

/** @throws ProtocolViolationError when the frame is not exactly that */
export function readFrame<T> (content: FrameBody<T>, frame: Buffer): T {
  const { type, maxBytes = Infinity } = content
  if (typeOf(frame) !== type) throw new ProtocolViolationError(`a frame of type ${typeOf(frame)} where one of type ${type} belongs`)
  const bytes = frame.length - HEAD_BYTES
  if (bytes > maxBytes) throw new ProtocolViolationError(`a frame of type ${type} with ${bytes} bytes, expected at most ${maxBytes}`)
  const fields = new FieldReader(frame, HEAD_BYTES)
  const value = content.read(fields)
  fields.end()
  return value
}

// ---- removals ----

const HOPS: readonly Hop[] = ['owner', 'forwarded']
const Kind = { keys: 0, tag: 1, all: 2 } as const

function writeRemoval (fields: FieldWriter, removal: Removal): void {
  fields.u8(Kind[removal.kind]).shortText(removal.group)
  if (removal.kind === 'tag') fields.shortText(removal.tag)
  if (removal.kind !== 'keys') return
  if (!fitsOneFrame(removal)) throw new RangeError(`expected 1 to ${MAX_BATCH_KEYS} keys in a removal, got ${removal.keys.length}`)
  fields.u16(removal.keys.length)
  for (const key of removal.keys) fields.text(key)
}

/** @returns whether it was not too much */
function writeMissed (fields: FieldWriter, missed: readonly Announced[]): boolean {
  if (missed.length > MAX_LOGGED_REMOVALS) return false
  fields.u8(0).u32(missed.length)
  let weight = 0
  for (const { ticket, removal } of missed) {
    weight += weightOf(removal)
    if (weight > MAX_LOGGED_REMOVALS || !fitsOneFrame(removal)) return false
    writeRemoval(fields.f64(ticket), removal)
    if (fields.bytes.length > MAX_MISSED_BYTES) return false
  }
  return true
}

function fitsOneFrame (removal: Removal): boolean {
  return removal.kind !== 'keys' || (removal.keys.length > 0 && removal.keys.length <= MAX_BATCH_KEYS)
}

/** Keys and tags that it names, as the log counts them. */
function weightOf (removal: Removal): number {
  return removal.kind === 'keys' ? removal.keys.length : 1
}

function readAnnounced (fields: FieldReader): Announced {
  return { ticket: readTicket(fields), removal: readRemoval(fields) }
}

function readRemoval (fields: FieldReader): Removal {
  const kind = fields.u8()
  const group = fields.shortText()
  switch (kind) {
    case Kind.keys: return { kind: 'keys', group, keys: readKeys(fields) }
    case Kind.tag: return { kind: 'tag', group, tag: fields.shortText() }
    case Kind.all: return { kind: 'all', group }
    default: throw new ProtocolViolationError(`a removal of the unknown kind ${kind}`)
  }
}

function readHop (fields: FieldReader): Hop {
  const code = fields.u8()
  const hop = HOPS[code]
  if (hop === undefined) throw new ProtocolViolationError(`a removal with the unknown hop ${code}`)
  return hop
}

function readWhether (fields: FieldReader): boolean {
  const code = fields.u8()
  if (code > 1) throw new ProtocolViolationError(`a byte of ${code}, expected 0 or 1`)
  return code === 1
}

function readTicket (fields: FieldReader): Ticket {
  const ticket = fields.f64()
  // −0 is a second way to write 0
  if (!Number.isSafeInteger(ticket) || ticket < 0 || Object.is(ticket, -0)) throw new ProtocolViolationError(`the ticket ${ticket}, expected a whole number below 2⁵³`)
  return ticket
}
