// The requests that move values and ring positions between members.

import { MAX_NAME_BYTES, MAX_PACKED_BYTES } from '../../util/constants.js'
import { ProtocolViolationError } from '../../api/errors.js'
import { FieldWriter } from '../wire/field-writer.js'
import { readTags, ttlCode, ttlOf, writeTags } from '../wire/frames.js'
import { WHETHER, answer, done, readTicket, readWhether } from './message.js'
import type { SentValue } from '../../store/group-memory.js'
import type { PackedValues } from '../wire/packed-values.js'
import type { Ticket } from '../wire/removal.js'
import type { Message } from './message.js'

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
  quota: 'requests',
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
  quota: 'requests',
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
