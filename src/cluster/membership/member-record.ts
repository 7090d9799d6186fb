// The record that describes a member, the rule for which of two records is newer, and the table of each member's newest
// record.

import { MAX_ADDRESSES, MAX_NAME_BYTES, MAX_RECORD_BYTES, MAX_MEMBERS, TOMBSTONE_TTL } from '../../util/constants.js'
import type { MemberState } from '../../api/types/group.js'

export interface MemberRecord {
  /** The peer id. */
  readonly id: string
  readonly name: string
  /** 0 = the member owns nothing: it is about to leave. */
  readonly weight: number
  readonly state: MemberState
  /** Only the member itself raises this, to contradict what is said of it. */
  readonly incarnation: number
  /**
   * When its process took the name, in milliseconds of the wall clock since 1970: of two live processes the older one
   * has the name. It is compared with the `since` of the other process, and nothing else.
   */
  readonly since: number
  /** Multiaddrs, peer id included. */
  readonly addresses: readonly string[]
  /**
   * The member's application; absent if the user named the cluster. For this and the following fields only the member's
   * own word counts: others may have left them out.
   */
  readonly app?: string
  /**
   * The member's groups, as the cluster layer writes them; absent = it does not say, and is taken to have every group.
   */
  readonly groups?: string
  /** The part of the network that the member runs in, as the user named it. */
  readonly zone?: string
  /** The same for all processes of one machine. */
  readonly machine?: string
  /** Host and pid of a member without a name, for display. */
  readonly label?: string
  /**
   * 'none' = the member keeps no values, so removals do not wait for it; otherwise 'held'. Absent in members of
   * version 0.1. It also counts when another member passes it on.
   */
  readonly lease?: string | undefined
}

/** The optional fields of a record, each with its limit in bytes. */
const OWN_WORD = {
  app: MAX_NAME_BYTES,
  groups: MAX_RECORD_BYTES,
  zone: MAX_NAME_BYTES,
  machine: MAX_NAME_BYTES,
  label: MAX_NAME_BYTES,
  lease: MAX_NAME_BYTES
} as const
type OwnWord = Pick<MemberRecord, keyof typeof OWN_WORD>
const OWN_WORDS = Object.keys(OWN_WORD) as Array<keyof OwnWord>

/**
 * At the same incarnation the worse news wins: only the member itself can take it back, with a higher one (SWIM §4.2).
 */
const SEVERITY: Readonly<Record<MemberState, number>> = { alive: 0, suspect: 1, dead: 2, left: 3 }

export const MAX_INCARNATION = Number.MAX_SAFE_INTEGER - 1
const MAX_ADDRESS_LENGTH = 512

/** Whether `news` replaces what is `known` of the same member. */
export function supersedes (news: MemberRecord, known: MemberRecord): boolean {
  if (news.incarnation !== known.incarnation) return news.incarnation > known.incarnation
  return SEVERITY[news.state] > SEVERITY[known.state]
}

/** Whether a member takes part: gets are routed to it. */
export function isPresent ({ state }: Pick<MemberRecord, 'state'>): boolean {
  return state === 'alive' || state === 'suspect'
}

/** Whether all these members have weight 0 and no open port. They reach each other only through a third member. */
export function areClientOnly (...records: ReadonlyArray<MemberRecord | undefined>): boolean {
  return records.every(record => record?.weight === 0 && record.addresses.length === 0)
}

/** @returns the record in a value that came over the network, or undefined when it is none */
export function parseRecord (value: unknown): MemberRecord | undefined {
  if (value === null || typeof value !== 'object') return undefined
  const { id, name, weight, state, incarnation, since, addresses, ...rest } = value as Record<string, unknown>
  if (typeof id !== 'string' || id.length === 0 || id.length > 128) return undefined
  if (typeof name !== 'string' || name.length === 0 || Buffer.byteLength(name) > MAX_NAME_BYTES) return undefined
  if (!isWeight(weight)) return undefined
  if (typeof state !== 'string' || !Object.hasOwn(SEVERITY, state)) return undefined
  if (!Number.isSafeInteger(incarnation) || (incarnation as number) < 0 || (incarnation as number) > MAX_INCARNATION) {
    return undefined
  }
  if (!Number.isSafeInteger(since) || (since as number) < 0) return undefined
  if (!Array.isArray(addresses) || addresses.length > MAX_ADDRESSES || !addresses.every(isAddress)) return undefined
  return {
    id,
    name,
    weight,
    state: state as MemberState,
    incarnation: incarnation as number,
    since: since as number,
    addresses: addresses as string[],
    ...ownWordIn(rest)
  }
}

function ownWordIn (record: Readonly<Record<string, unknown>>): OwnWord {
  return Object.fromEntries(
    OWN_WORDS.filter(field => isText(record[field], OWN_WORD[field])).map(field => [field, record[field]])
  )
}

function isText (value: unknown, maxBytes: number): value is string {
  return typeof value === 'string' && Buffer.byteLength(value) <= maxBytes
}

/** Returns `record` with the optional fields of `source`; the same object if they are equal already. */
export function describedBy (source: OwnWord | undefined, record: MemberRecord): MemberRecord {
  // a label decides nothing, so one that another member relays is better than none
  const fields = { ...source, label: source?.label ?? record.label }
  if (OWN_WORDS.every(field => fields[field] === record[field])) return record
  const { app: _app, groups: _groups, zone: _zone, machine: _machine, label: _label, lease: _lease, ...rest } = record
  return { ...rest, ...ownWordIn(fields) }
}

/** Weights outside this range would leave a member with next to nothing, or crowd out the others. */
export const MIN_WEIGHT = 0.1
export const MAX_WEIGHT = 10

export function isWeight (value: unknown): value is number {
  return value === 0 || (typeof value === 'number' && value >= MIN_WEIGHT && value <= MAX_WEIGHT)
}

function isAddress (value: unknown): boolean {
  return typeof value === 'string' && value.startsWith('/') && value.length <= MAX_ADDRESS_LENGTH
}

/** Whether two records of a member differ in nothing but, perhaps, their incarnation. */
export function saysTheSame (a: MemberRecord, b: MemberRecord): boolean {
  return (
    a.state === b.state &&
    a.name === b.name &&
    a.weight === b.weight &&
    a.since === b.since &&
    sameList(a.addresses, b.addresses)
  )
}

export function sameList (a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((item, i) => item === b[i])
}

interface TableRow {
  record: MemberRecord
  /** Whether the member has sent this node its table, or answered its probe, directly or through another member. */
  isMet: boolean
  /** {@link Clock.now} of the last news; used only for forgetting the dead. Not the record's own `since`. */
  changedAt: number
}

/** All members a node knows of, by peer id. Merging is idempotent, and the order does not matter. */
export class MemberTable {
  readonly #rows = new Map<string, TableRow>()
  #presentCount = 0

  get (id: string): MemberRecord | undefined {
    return this.#rows.get(id)?.record
  }

  /** All records, the dead included. */
  all (): MemberRecord[] {
    return [...this.#rows.values()].map(row => row.record)
  }

  /** Notes that the member has sent this node its table, or answered its probe. */
  meet (id: string): void {
    const row = this.#rows.get(id)
    if (row !== undefined) row.isMet = true
  }

  hasMet (id: string): boolean {
    return this.#rows.get(id)?.isMet === true
  }

  /** Members that have spoken to this node, the dead included. Of the others it knows only what it was told. */
  met (): MemberRecord[] {
    return [...this.#rows.values()].flatMap(({ record, isMet }) => isMet ? record : [])
  }

  /** The number of members that are alive or suspect. */
  get presentCount (): number {
    return this.#presentCount
  }

  present (): MemberRecord[] {
    return this.all().filter(isPresent)
  }

  /**
   * Takes in a record if it is news.
   *
   * @returns what was known before (undefined = nothing), or 'old' when it is no news or there is no room
   */
  merge (record: MemberRecord, now: number): { before: MemberRecord | undefined } | 'old' {
    const row = this.#rows.get(record.id)
    if (row !== undefined && !supersedes(record, row.record)) return 'old'
    // the death of a stranger is kept as well: older news that it is alive may still come
    if (row === undefined && this.#rows.size >= MAX_MEMBERS && !(isPresent(record) && this.#forgetOne())) return 'old'
    this.#rows.set(record.id, { record, isMet: row?.isMet ?? false, changedAt: now })
    this.#presentCount += Number(isPresent(record)) - Number(row !== undefined && isPresent(row.record))
    return { before: row?.record }
  }

  /** Replaces a record by one that is no newer, but has the member's own optional fields. */
  complete (record: MemberRecord): void {
    const row = this.#rows.get(record.id)
    if (row !== undefined) row.record = record
  }

  /** Forgets members that have been dead or gone for so long that no late news of them can come any more. */
  forgetDead (now: number): void {
    for (const [id, { record, changedAt }] of this.#rows) {
      if (!isPresent(record) && now - changedAt >= TOMBSTONE_TTL) this.#rows.delete(id)
    }
  }

  delete (id: string): void {
    this.#rows.delete(id)
  }

  clear (): void {
    this.#rows.clear()
    this.#presentCount = 0
  }

  /** Makes room by forgetting the member that has been dead or gone for the longest time. */
  #forgetOne (): boolean {
    let oldest: [string, number] | undefined
    for (const [id, { record, changedAt }] of this.#rows) {
      if (!isPresent(record) && (oldest === undefined || changedAt < oldest[1])) oldest = [id, changedAt]
    }
    return oldest !== undefined && this.#rows.delete(oldest[0])
  }
}

/** Whether a member may run version 0.1, whose records have no `lease`. */
export function isLegacy (record: Pick<MemberRecord, 'lease'>): boolean {
  return record.lease === undefined
}
