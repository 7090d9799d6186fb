// The requests about claims and keys, other than GET.

import { MAX_SMALL_BYTES } from '../../util/constants.js'
import { ProtocolViolationError } from '../../api/errors.js'
import { readBytes, readTags, ttlCode, ttlOf, writeTags } from '../wire/frames.js'
import { WHETHER, answer, readTicket } from './message.js'
import type { NewValue } from '../wire/removal.js'
import type { Message } from './message.js'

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
  quota: 'requests'
}

/** The outcome of a claim: a value, or nothing. The owner answers whether it keeps the value. */
export interface Settlement {
  readonly group: string
  readonly id: ClaimId
  readonly made?: Pick<NewValue, 'bytes' | 'ttl' | 'tags' | 'format'> | undefined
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
    const [group, id, isMade] = [fields.shortText(), readTicket(fields), fields.oneOf([false, true])]
    if (!isMade) return { group, id }
    const [ttl, format, tags] = [ttlOf(fields.u32()), fields.shortText(), readTags(fields)]
    return { group, id, made: { ttl, format, tags, bytes: readBytes(fields) } }
  },
  answer: WHETHER,
  quota: 'requests',
  mayBeLarge: ({ made }) => made !== undefined && made.bytes.byteLength > MAX_SMALL_BYTES,
  withinTags: ({ group, id, made }, maxTags) => (made?.tags.length ?? 0) > maxTags
    ? { type: SETTLE.type, write: fields => SETTLE.write(fields, { group, id }) }
    : undefined
}

/** How old a value is, and for how many milliseconds it is fresh; undefined = it is not there. */
export interface Age { readonly age: number, readonly ttl: number }

/** The common part of the requests whose question is one key. */
const ABOUT_KEY: Pick<Message<KeyOfGroup, unknown>, 'write' | 'read'> = {
  write: (fields, { group, key }) => { fields.shortText(group).text(key) },
  read: fields => ({ group: fields.shortText(), key: fields.text() })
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

export interface KeyOfGroup { readonly group: string, readonly key: string }

/** Asks a member which keys its load of a key is waiting for, because the loader gets them. */
export const WAITS: Message<KeyOfGroup, KeyOfGroup[]> = {
  ...ABOUT_KEY,
  name: 'waits',
  type: 19,
  answer: answer((fields, keys) => {
    fields.u16(keys.length)
    for (const { group, key } of keys) fields.shortText(group).text(key)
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
  quota: 'requests',
  mayBeLarge: () => true
}
