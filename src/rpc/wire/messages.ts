// Declares each kind of request between members: how it is written, read and answered.
// Only GET, with CANCEL and TRACE, is in frames.ts instead: it is most of the traffic, and its path creates no promise.
//
// To add a kind: 1. declare it here; 2. answer it: `answers.on(KIND, …)` in cluster/ring-core.ts;
// 3. ask: `peer.call(KIND, question)`. A member of the last release ends the stream when it gets an unknown kind.

import { MAX_PACKED_BYTES } from '../../store/arena.js'
import {
  MAX_BATCH_KEYS,
  MAX_LOGGED_REMOVALS,
  MAX_NAME_BYTES,
  MAX_REMOVAL_BYTES,
  MAX_SMALL_BYTES,
  MAX_VALUE_BYTES
} from '../../util/constants.js'
import { ProtocolViolationError } from '../../api/errors.js'
import { stringsOf } from '../../store/ascii-keys.js'
import { readFigures, readQuestion, writeFigures, writeQuestion } from './figures.js'
import { COPY_LIMIT } from './frame-writer.js'
import { FoundValues, nothingFound } from './found-values.js'
import {
  FieldReader, FieldWriter, HEAD_BYTES, MAX_UNCUT_BYTES, readBytes, readKeys, readTags, ttlCode, ttlOf, typeOf,
  writeTags
} from './frames.js'
import type { Lease } from '../../store/lease.js'
import type { SentValue } from '../../store/group-memory.js'
import type { KeyList } from '../../store/ascii-keys.js'
import type { Figures, FiguresQuestion, OldFigures } from './figures.js'
import type { FrameWriter } from './frame-writer.js'
import type { PackedValues } from './packed-values.js'
import type { Announced, Hop, Removal, Replacement, Ticket } from './removal.js'

/** What travels in a frame behind its type and id. */
export interface FrameBody<T> {
  readonly type: number
  /** A longer body is refused. @default as long as a frame may be */
  readonly maxBytes?: number
  /**
   * @returns bytes to send after the fields, or an array of parts that replaces the fields; neither is copied here
   * @throws RangeError when it does not fit; nothing is sent then
   */
  write (fields: FieldWriter, value: T): Uint8Array | readonly Uint8Array[] | undefined | void
  /** Must read the whole body: leftover bytes end the stream. @throws ProtocolViolationError */
  read (fields: FieldReader): T
  /** For answers: receives the lease under which the asker may keep copies. */
  onLease? (value: T, lease: Lease): void
}

/** A kind of request. */
export interface Message<Question, Answer> extends FrameBody<Question> {
  /** The name in metrics. */
  readonly name: string
  readonly answer: FrameBody<Answer>
  /**
   * Which of the peer's limits on open requests this counts against. 'removals' has its own: a peer that waits for as
   * many values as it may must still be able to remove some. @default none: it is answered at once
   */
  readonly lane?: 'requests' | 'removals'
  /** Sent at once, however many requests wait for the peer: its answer may show whether they wait in vain. */
  readonly isUrgent?: true
  /** Sent also to a peer that was given up, for it may be back. */
  readonly reachesGivenUp?: true
  /**
   * The answer to give while this node still asks the peer for missed removals. It has no values, since they may have
   * been removed.
   * @default the normal answer
   */
  early? (question: Question): Answer
  /**
   * Whether the request or its answer may need large packets; see rpc/passage.ts. A removal has to arrive in any case.
   * @default no
   */
  mayBeLarge? (question: Question): boolean
  /** See Receiver.waits in rpc/port.ts. */
  readonly waits?: 'briefly'
  /** What to send instead if the question has more than `maxTags` tags, which the peer cannot read. */
  withinTags? (question: Question, maxTags: number): Pick<FrameBody<Question>, 'type' | 'write'> | undefined
  /** The group and key to name in errors. */
  subject? (question: Question): { group: string, key?: string }
}

// ---- answers ----

/** Declares a DONE answer, which carries one number; the two functions convert to and from it. */
function done<T> (toNumber: (value: T) => number, of: (code: number) => T): FrameBody<T> {
  return {
    type: 131,
    write: (fields, value) => { fields.u32(toNumber(value) >>> 0) },
    read: fields => of(fields.u32())
  }
}

const DONE = done<void>(() => 0, () => {})
/** A DONE whose number is a digest of the members that have confirmed; see digestOf. */
export const DIGEST = done<number>(digest => digest, digest => digest)
const WHETHER = done<boolean>(Number, code => code === 1)

/** Reading a longer list would take more time than reloading the values that it names. */
const MAX_MISSED_BYTES = 16 * 1024 * 1024

/** A list that does not fit into a frame, or is longer than a log of removals, is sent as 'all': drop everything. */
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
    if (all > 1 || (all === 1 && count > 0)) {
      throw new ProtocolViolationError(`missed removals that begin with ${all} and ${count}`)
    }
    const missed: Announced[] = []
    let weight = 0
    for (let i = 0; i < count; i++) {
      const announced = readAnnounced(fields)
      weight += weightOf(announced.removal)
      if (weight > MAX_LOGGED_REMOVALS) {
        throw new ProtocolViolationError(`more than ${MAX_LOGGED_REMOVALS} missed removals`)
      }
      missed.push(announced)
    }
    return all === 1 ? 'all' : missed
  }
}

/** Declares an ANSWER, whose fields depend on the request. */
export function answer<T> (write: FrameBody<T>['write'], read: FrameBody<T>['read'], maxBytes?: number): FrameBody<T> {
  return { type: 134, write, read, ...(maxBytes === undefined ? {} : { maxBytes }) }
}

// ---- requests ----

/** Asks a member to carry out a removal. It answers when all others have confirmed. */
export const REMOVE: Message<Announced & { readonly hop: Hop }, number> = {
  name: 'remove',
  type: 2,
  maxBytes: MAX_REMOVAL_BYTES - HEAD_BYTES,
  write: (fields, { hop, ticket, removal }) => { writeRemoval(fields.u8(HOPS.indexOf(hop)).f64(ticket), removal) },
  read: fields => ({ hop: readHop(fields), ...readAnnounced(fields) }),
  answer: DIGEST,
  lane: 'requests',
  subject: ({ removal: { group } }) => ({ group })
}

export interface Setting { readonly hop: Hop, readonly ticket: Ticket, readonly replacement: Replacement }

/** Asks a member to store a new value, and to carry out the removal of the old one. */
export const SET: Message<Setting, number> = {
  name: 'set',
  type: 10,
  write: (fields, { hop, ticket, replacement: { group, key, bytes, ttl, tags, format } }) => {
    if (bytes.byteLength > MAX_VALUE_BYTES) {
      throw new RangeError(`expected a value of at most ${MAX_VALUE_BYTES} bytes, got ${bytes.byteLength}`)
    }
    fields.shortText(format).u8(HOPS.indexOf(hop)).f64(ticket).u32(ttlCode(ttl)).shortText(group).text(key)
    writeTags(fields, tags)
    return bytes
  },
  // the value's bytes are a view of the frame: copy them to keep them
  read: fields => {
    const format = fields.shortText()
    const hop = readHop(fields)
    const ticket = readTicket(fields)
    const ttl = ttlOf(fields.u32())
    const group = fields.shortText()
    const key = fields.text()
    const tags = readTags(fields)
    return { hop, ticket, replacement: { group, key, bytes: readBytes(fields), ttl, tags, format } }
  },
  answer: DIGEST,
  lane: 'requests',
  mayBeLarge: ({ replacement }) => replacement.bytes.byteLength > MAX_SMALL_BYTES,
  withinTags: ({ replacement }, maxTags) => replacement.tags.length > maxTags ? SET_AS_REMOVE : undefined,
  subject: ({ replacement }) => replacement
}

/** Only removes the previous value. */
const SET_AS_REMOVE: Pick<typeof SET, 'type' | 'write'> = {
  type: REMOVE.type,
  write: (fields, { hop, ticket, replacement: { group, key } }) =>
    REMOVE.write(fields, { hop, ticket, removal: { kind: 'keys', group, keys: [key] } })
}

/** As {@link SET}, but answered as soon as the value is stored. */
export const STORE: Message<Setting, void> = { ...SET, name: 'store', type: 12, answer: DONE }

/** Tells a member of a removal. It forgets the values and confirms. */
export const FORGET: Message<Announced, void> = {
  name: 'forget',
  type: 4,
  maxBytes: MAX_REMOVAL_BYTES - HEAD_BYTES,
  write: (fields, { ticket, removal }) => { writeRemoval(fields.f64(ticket), removal) },
  read: readAnnounced,
  answer: DONE,
  lane: 'removals',
  reachesGivenUp: true,
  subject: ({ removal: { group } }) => ({ group })
}

const asExpiry = <T extends Announced>(announced: T): T => ({
  ...announced,
  removal: { ...announced.removal, isExpiry: true }
})

/** A {@link REMOVE} that makes values stale instead of deleting them. */
export const EXPIRE: typeof REMOVE = { ...REMOVE, type: 13, read: fields => asExpiry(REMOVE.read(fields)) }

/**
 * A {@link FORGET} for an expiry. The receiver needs to know that it is one: in its view, the sender may not own the
 * keys.
 */
export const FORGET_EXPIRED: typeof FORGET = { ...FORGET, type: 14, read: fields => asExpiry(FORGET.read(fields)) }

/** Picks the request that asks a member to carry out a removal. */
export function removing (removal: Removal): typeof REMOVE {
  return isExpiry(removal) ? EXPIRE : REMOVE
}

/** Picks the request that tells a member of a removal. */
export function forgetting (removal: Removal): typeof FORGET {
  return isExpiry(removal) ? FORGET_EXPIRED : FORGET
}

function isExpiry (removal: Removal): boolean {
  return removal.kind !== 'all' && removal.isExpiry === true
}

/**
 * Identifies a claim: the right to make a value that the key's owner does not load itself. 0 = look again: there is a
 * value by now, or another member owns the key. Odd = the owner has a stale value, which the claimant may ask for.
 */
export type ClaimId = number

/**
 * Asks the owner of a key for the right to make its value. The owner answers when nobody else has that right.
 * The number makes the request repeatable: 1. the owner gives the claim; 2. its answer is lost with the stream;
 * 3. the claimant asks again, under the same number, and gets that claim.
 */
export const CLAIM: Message<KeyOfGroup & { readonly number: number }, ClaimId> = {
  name: 'claim',
  type: 31,
  write: (fields, { number, group, key }) => { fields.f64(number).shortText(group).text(key) },
  read: fields => ({ number: readTicket(fields), group: fields.shortText(), key: fields.text() }),
  answer: answer((fields, id) => { fields.f64(id) }, readTicket),
  lane: 'requests',
  subject: question => question
}

/** The outcome of a claim: a value, or nothing. The owner answers whether it keeps the value. */
export interface Settlement {
  readonly group: string
  readonly id: ClaimId
  readonly made?: Pick<Replacement, 'bytes' | 'ttl' | 'tags' | 'format'> | undefined
}

export const SETTLE: Message<Settlement, boolean> = {
  name: 'settle',
  type: 16,
  write: (fields, { group, id, made }) => {
    fields.shortText(group).f64(id).u8(made === undefined ? 0 : 1)
    if (made === undefined) return undefined
    writeTags(fields.u32(ttlCode(made.ttl)).shortText(made.format), made.tags)
    return made.bytes
  },
  // the value's bytes are a view of the frame, as in a SET
  read: fields => {
    const [group, id, isMade] = [fields.shortText(), readTicket(fields), readWhether(fields)]
    if (!isMade) return { group, id }
    const [ttl, format, tags] = [ttlOf(fields.u32()), fields.shortText(), readTags(fields)]
    return { group, id, made: { ttl, format, tags, bytes: readBytes(fields) } }
  },
  answer: WHETHER,
  lane: 'requests',
  mayBeLarge: ({ made }) => made !== undefined && made.bytes.byteLength > MAX_SMALL_BYTES,
  withinTags: ({ group, id, made }, maxTags) => (made?.tags.length ?? 0) > maxTags
    ? { type: SETTLE.type, write: fields => SETTLE.write(fields, { group, id }) }
    : undefined,
  subject: ({ group }) => ({ group })
}

/** How old a value is, and for how many milliseconds it is fresh; undefined = it is not there. */
export interface Age { readonly age: number, readonly ttl: number }

/** The common part of the requests whose question is one key. */
const ABOUT_KEY: Pick<Message<KeyOfGroup, unknown>, 'write' | 'read' | 'subject'> = {
  write: (fields, { group, key }) => { fields.shortText(group).text(key) },
  read: fields => ({ group: fields.shortText(), key: fields.text() }),
  subject: question => question
}

export const HOW_OLD: Message<KeyOfGroup, Age | undefined> = {
  ...ABOUT_KEY,
  name: 'how_old',
  type: 17,
  answer: answer(
    (fields, found) => {
      fields.f64(found?.age ?? -1).u32(ttlCode(found?.ttl ?? 0))
    },
    fields => {
      const [age, ttl] = [fields.f64(), ttlOf(fields.u32())]
      if (age === -1 && ttl === 0) return undefined
      if (!(age >= 0 && age < Infinity) || Object.is(age, -0)) {
        throw new ProtocolViolationError(`a value of ${age} ms, expected 0 or more`)
      }
      return { age, ttl }
    }
  )
}

/**
 * Asks the owner of many keys for the values that it has in memory. The asker then uses GET for values that must be
 * loaded or are too long. The keys together are no longer than a GET may be.
 */
export const GET_MANY: Message<{ readonly group: string, readonly keys: KeyList }, FoundValues> = {
  name: 'get_many',
  type: 22,
  maxBytes: MAX_UNCUT_BYTES,
  write: (fields, { group, keys }) => { fields.shortText(group).texts(stringsOf(keys)) },
  read: fields => ({ group: fields.shortText(), keys: fields.texts(MAX_BATCH_KEYS) }),
  answer: {
    ...answer<FoundValues>((fields, { format, count, blocks }) => {
      fields.shortText(format).u16(count)
      return blocks.length === 1 ? blocks[0] : Buffer.concat(blocks)
    }, fields => FoundValues.read(fields.shortText(), fields.u16(), fields.rest()), MAX_UNCUT_BYTES),
    onLease: (found, lease) => { found.lease = lease }
  },
  lane: 'requests',
  // the asker then sends a GET for each key, which waits like any other
  early: ({ keys }) => nothingFound(keys.length),
  waits: 'briefly',
  mayBeLarge: () => true,
  subject: ({ group }) => ({ group })
}

/** As {@link GET_MANY}, but a new owner asks a former one for the values that it still has. */
export const TAKE_MANY: typeof GET_MANY = { ...GET_MANY, name: 'take_many', type: 23 }

export interface KeyOfGroup { readonly group: string, readonly key: string }

/** Asks a member which keys its load of a key is waiting for, because the loader gets them. */
export const WAITS: Message<KeyOfGroup, KeyOfGroup[]> = {
  ...ABOUT_KEY,
  name: 'waits',
  type: 19,
  answer: answer((fields, places) => {
    fields.u16(places.length)
    for (const { group, key } of places) fields.shortText(group).text(key)
  }, fields => Array.from({ length: fields.u16() }, () => ({ group: fields.shortText(), key: fields.text() })))
}

/** Some of the keys that a member has in memory. @param next - where to go on; 0 = there are no more */
export interface KeysPage { readonly keys: readonly string[], readonly next: number }

export const KEYS: Message<{ readonly group: string, readonly prefix: string, readonly from: number }, KeysPage> = {
  name: 'keys',
  type: 18,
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
  mayBeLarge: () => true,
  subject: ({ group }) => ({ group })
}

/** Values of one group to send to another member, all read at the same moment. */
export interface Copies {
  /**
   * The number of the bond that the peer keeps them under, from its last answer; 0 = it has named none. See
   * transfer/keeper.ts.
   */
  readonly bond: number
  readonly group: string
  /** As {@link Replacement.format}. */
  readonly format: string
  /** Removals of these values that the sender had heard of when it read them: the newest of each. */
  readonly heard: readonly Ticket[]
  readonly values: readonly SentValue[]
}

/** The peer's answer to {@link Copies}. */
export interface Copied {
  /** The bond to name in the next batch; 0 = the peer cannot keep anything now. */
  readonly bond: number
  /** false = contact had been lost, and this batch has to be sent again. */
  readonly isKept: boolean
  /** Whether the peer still has the earlier batches. */
  readonly hasOthers: boolean
  /** Positions of values that the peer did not keep, because they may have been removed. */
  readonly refused: readonly number[]
}

/** Limit on the values, and on the removals, in one message: their counts have 16 bits. */
export const MAX_COPIES = 0xffff

/** Asks a member to keep second copies. */
export const COPY: Message<Copies, Copied> = {
  name: 'copy',
  type: 20,
  write: (fields, copies) => {
    const { values } = copies
    writeHead(fields, copies, values.length)
    for (const [i, { key, bytes, ttl, age, tags }] of values.entries()) {
      writeTags(fields.text(key).u32(ttlCode(ttl)).f64(age), tags)
      if (i < values.length - 1 || bytes.byteLength <= MAX_PACKED_BYTES) fields.longBytes(bytes)
      else {
        // a large last value has its own buffer, so it is sent without copying
        fields.u32(bytes.byteLength)
        return bytes
      }
    }
    return undefined
  },
  // the bytes of the values are views of the frame, as those of a SET
  read: fields => {
    const copies = {
      bond: fields.f64(),
      group: fields.shortText(),
      format: fields.shortText(),
      heard: Array.from({ length: fields.u16() }, () => readTicket(fields))
    }
    const values: SentValue[] = []
    // the properties must stay in the order in which the fields were written
    for (let left = fields.u16(); left > 0; left--) {
      values.push({
        key: fields.text(),
        ttl: ttlOf(fields.u32()),
        age: fields.f64(),
        tags: readTags(fields),
        bytes: fields.longBytes()
      })
    }
    return { ...copies, values }
  },
  answer: answer(
    (fields, { bond, isKept, hasOthers, refused }) => {
      fields.f64(bond).u8(Number(isKept)).u8(Number(hasOthers)).u16(refused.length)
      for (const position of refused) fields.u16(position)
    },
    fields => ({
      bond: fields.f64(),
      isKept: readWhether(fields),
      hasOthers: readWhether(fields),
      refused: Array.from({ length: fields.u16() }, () => fields.u16())
    })
  ),
  lane: 'requests',
  mayBeLarge: () => true,
  subject: ({ group }) => ({ group })
}

function writeHead (fields: FieldWriter, { bond, group, format, heard }: Omit<Copies, 'values'>, count: number): void {
  if (Math.max(count, heard.length) > MAX_COPIES) {
    throw new RangeError(`expected at most ${MAX_COPIES} values and removals, got ${count} and ${heard.length}`)
  }
  fields.f64(bond).shortText(group).shortText(format).u16(heard.length)
  for (const ticket of heard) fields.f64(ticket)
  fields.u16(count)
}

/** As {@link COPY}, for values that are already serialised. */
export function copyOfPacked (copies: Omit<Copies, 'values'>, { count, bytes }: PackedValues): typeof COPY {
  const fields = new FieldWriter()
  writeHead(fields, copies, count)
  const parts = [fields.bytes, bytes]
  return { ...COPY, write: () => parts }
}

/** As {@link COPY}, for keys that the receiver owns now. */
export const GIVE: typeof COPY = { ...COPY, name: 'give', type: 24 }

/**
 * Asks a member for its figures, once a second while somebody looks at the asker's page; see observability/figures.ts.
 */
export const FIGURES: Message<FiguresQuestion, Figures | OldFigures> = {
  name: 'figures',
  type: 21,
  write: writeQuestion,
  read: readQuestion,
  answer: answer(writeFigures, readFigures),
  lane: 'requests',
  isUrgent: true,
  mayBeLarge: () => true
}

/**
 * A leaving member asks another to keep its figures of the last day, for the cluster's page; see observability/day.ts.
 */
export const DAY: Message<Uint8Array, void> = {
  name: 'day',
  type: 25,
  write: (fields, day) => { fields.longBytes(day) },
  read: fields => new Uint8Array(fields.longBytes()),
  answer: DONE
}

/** Tells a member that one which died is not coming back; see observability/member-events.ts. */
export const DISMISS: Message<{ readonly name: string, readonly id: string }, void> = {
  name: 'dismiss',
  type: 30,
  write: (fields, { name, id }) => { fields.shortText(name).shortText(id) },
  read: fields => ({ name: fields.shortText(), id: fields.shortText() }),
  answer: DONE
}

/** A longer absence is sent as this value: the answer is "everything" anyway. */
const MAX_ELAPSED = 0xffffffff

/** Asks for the removals that this node may have missed while it was out of touch for the given milliseconds. */
export const CATCH_UP: Message<number, Announced[] | 'all'> = {
  name: 'catch_up',
  type: 6,
  // round up: hearing of a removal twice does no harm
  write: (fields, elapsed) => { fields.u32(elapsed < MAX_ELAPSED ? Math.max(0, Math.ceil(elapsed)) : MAX_ELAPSED) },
  read: fields => fields.u32(),
  answer: MISSED,
  lane: 'removals',
  isUrgent: true,
  reachesGivenUp: true
}

export const PING: Message<void, void> = {
  name: 'ping',
  type: 3,
  write: () => {},
  read: () => {},
  answer: DONE,
  isUrgent: true
}

/**
 * Asks for which of the asker's keys in a group a peer has values, on the ring with the mark `ring`. The answer is the
 * {@link hash32} of each key; undefined = the peer has another ring, or more than `most` values. See
 * read/former-owners.ts.
 */
export const HELD: Message<
  { readonly group: string; readonly ring: number; readonly most: number },
  readonly number[] | undefined
> = {
  name: 'held',
  type: 26,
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
    // grow with the data that is really there, not with the count that the frame announces
    while (hashes.length < count) hashes.push(fields.u32())
    return isSaid ? hashes : undefined
  }),
  lane: 'requests',
  subject: ({ group }) => ({ group })
}

// These requests decide who takes a stopping member's place on the ring: see transfer/succession.ts.

/** Whether a cluster has existed for a while; 'other' = it belongs to another application. */
export type ClusterAge = 'new' | 'old' | 'other'

const AGES = ['new', 'old', 'other'] as const satisfies readonly ClusterAge[]

/**
 * A joining process asks whether the cluster is old enough to wait for a stopping member's place. It names its
 * application; empty = its user named the cluster.
 */
export const ESTABLISHED: Message<string, ClusterAge> = {
  name: 'established',
  type: 27,
  maxBytes: MAX_NAME_BYTES,
  write: (_fields, application) => Buffer.from(application),
  read: fields => fields.restAsText(),
  answer: done<ClusterAge>(age => AGES.indexOf(age), code => AGES[code] ?? 'new')
}

/**
 * A member that is about to stop sends its weight, and asks whether the peer will take its place. If so, it sends its
 * values first.
 */
export const HEIR: Message<number, boolean> = {
  name: 'heir',
  type: 29,
  write: (fields, weight) => { fields.f64(weight) },
  read: fields => fields.f64(),
  answer: WHETHER
}

/** Asks a peer to take the place of this stopping member, unless the peer has a place already. */
export const SUCCEED: Message<{ readonly name: string, readonly weight: number }, boolean> = {
  name: 'succeed',
  type: 28,
  write: (fields, { name, weight }) => { fields.f64(weight).shortText(name) },
  read: fields => ({ weight: fields.f64(), name: fields.shortText() }),
  answer: WHETHER
}

/** Limit on a peer id as text. */
const MAX_PEER_ID_BYTES = 128

/**
 * The result of probing a member: it answers; it is silent, for whatever reason; or its host refuses connections, as it
 * does once the process has ended.
 */
export type Probed = 'answers' | 'silent' | 'gone'

const PROBED = ['gone', 'answers', 'silent'] as const satisfies readonly Probed[]

/**
 * Asks a peer to ping another member, by its id. The answer is not about the peer itself, so a peer that was given up
 * is asked too.
 */
export const PROBE: Message<string, Probed> = {
  name: 'probe',
  type: 8,
  maxBytes: MAX_PEER_ID_BYTES,
  write: (_fields, member) => Buffer.from(member),
  read: fields => {
    const member = fields.restAsText()
    if (member === '') throw new ProtocolViolationError('a probe that names nobody')
    return member
  },
  answer: done<Probed>(said => PROBED.indexOf(said), code => PROBED[code] ?? 'silent'),
  lane: 'removals',
  isUrgent: true,
  reachesGivenUp: true
}

// ---- to bytes and back ----

/** {@link writeFrame} reuses this writer, which saves a buffer for each frame. */
let spareFields = new FieldWriter()

/**
 * @throws RangeError when it does not fit into a frame, OverloadedError when too many large ones wait; nothing is
 * written then
 */
export function writeFrame<T> (frames: FrameWriter, id: number, content: FrameBody<T>, value: T): void {
  const parts = partsOf(content, value, spareFields.clear())
  // the frame keeps long parts instead of copying them
  if (parts.reduce((sum, { length }) => sum + length, 0) > COPY_LIMIT) spareFields = new FieldWriter()
  frames.frame(content.type, id, ...parts)
}

/**
 * Serialises the question now, because the memory that it points to may be reused before the message is sent.
 * @param bytes - its approximate size
 */
export function writtenNow<Q, A> (message: Message<Q, A>, question: Q, bytes: number): Message<Q, A> {
  const parts = partsOf(message, question, new FieldWriter(bytes))
  return { ...message, write: () => parts }
}

function partsOf<T> (content: FrameBody<T>, value: T, fields: FieldWriter): readonly Uint8Array[] {
  const rest = content.write(fields, value)
  if (rest === undefined) return [fields.bytes]
  return rest instanceof Uint8Array ? [fields.bytes, rest] : rest
}

/** @throws ProtocolViolationError unless the frame is exactly one body of this type */
export function readFrame<T> (content: FrameBody<T>, frame: Buffer): T {
  const { type, maxBytes = Infinity } = content
  if (typeOf(frame) !== type) {
    throw new ProtocolViolationError(`a frame of type ${typeOf(frame)} where one of type ${type} belongs`)
  }
  const bytes = frame.length - HEAD_BYTES
  if (bytes > maxBytes) {
    throw new ProtocolViolationError(`a frame of type ${type} with ${bytes} bytes, expected at most ${maxBytes}`)
  }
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
  if (!fitsOneFrame(removal)) {
    throw new RangeError(`expected 1 to ${MAX_BATCH_KEYS} keys in a removal, got ${removal.keys.length}`)
  }
  fields.u16(removal.keys.length)
  for (const key of removal.keys) fields.text(key)
}

/** @returns whether the list fits */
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

/** How many entries a removal counts as in the log: one per key, otherwise one. */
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
  if (!Number.isSafeInteger(ticket) || ticket < 0 || Object.is(ticket, -0)) {
    throw new ProtocolViolationError(`the ticket ${ticket}, expected a whole number below 2⁵³`)
  }
  return ticket
}
