// The log of the removals and sets that this member has heard of. It answers three questions:
//
// - What has another member missed? For that it keeps the text of the newest removals.
// - Has this member worked on a removal before? An index by ticket says so.
// - May a value that comes from another member have been removed? An index by the hashes of keys, tags and groups.
//
// The indexes hold only numbers, so they reach much further back than the text.

import { hash32 } from '../ring/hash-ring.js'
import { EVERY_GROUP, bytesOf, namesOf, type Announced, type Removal, type Ticket } from '../rpc/wire/removal.js'
import {
  MAX_LOGGED_BYTES, MAX_LOGGED_REMOVALS, MAX_RECENT_REMOVALS, MAX_TICKETS, MISSED_MARGIN, REMOVALS_KEPT_FOR
} from '../util/constants.js'
import { RowIndex, TIME, VALUE } from './row-index.js'
import type { Clock } from '../util/clock.js'

/** What this member did about a removal. */
export const Part = {
  /** It invalidated the old value. */
  invalidated: 0,
  /** It stored the new value of a set, and must keep that when it is notified of the old value's removal. */
  stored: 1,
  /** It heard of the removal late, from members that had completed it without this one. */
  missed: 2
} as const

// the columns of the index by ticket
const PART = VALUE
const DIGEST = VALUE + 1

/** A key, a tag and a group of the same name hash differently. */
const SEEDS = { all: 0, keys: 1, tag: 2 }

/**
 * The part of a full log that is kept if the process was frozen lately; otherwise half is kept. With half:
 * 1. a serverless function wakes, and learns of more removals than half a log holds;
 * 2. its log is full, and some of these removals go with the older half;
 * 3. a store asks what it has missed, gets the answer "all", and drops everything.
 */
const KEPT_AFTER_STANDSTILL = 63 / 64

/** Ranks begin as whole numbers, so this leaves room between two of them for the removals of many reports. */
const RANK_STEP = 1 / 1_024

export interface WideRemoval { readonly ago: number, readonly removal: Exclude<Removal, { kind: 'keys' }> }

interface Logged {
  readonly at: number
  readonly announced: Announced
  /** Orders the entries as the removals happened, as far as this member knows; see {@link RemovalLog.sortIn}. */
  rank: number
}

export class RemovalLog {
  readonly #clock: Clock
  readonly #mayAge: () => boolean
  readonly #entries: Logged[] = []
  /** How many keys and tags the entries hold, and the bytes of their text. */
  #names = 0
  #bytes = 0
  /** When the newest of the dropped entries was logged; undefined = none was dropped. */
  #droppedUntil: number | undefined
  /**
   * A row for each removal, kept as long as a peer may report it from its own log. Otherwise members would take it for
   * new, and log it again and again. One that comes back after MAX_TICKETS others is worked on once more, harmlessly.
   */
  readonly #byTicket = new RowIndex(2, MAX_TICKETS, REMOVALS_KEPT_FOR + MISSED_MARGIN)
  /**
   * A row with the ticket for each name of a removal, each time that the removal is active here. After a hash collision
   * this member at worst loads a value that it could have taken over.
   */
  readonly #byName = new RowIndex(1, MAX_RECENT_REMOVALS, REMOVALS_KEPT_FOR)
  /** This member does not know what was removed up to this time. */
  #incompleteUntil = -Infinity

  /**
   * @param mayAge - false = this process was frozen lately, and the others are about to ask for what it logged before
   */
  constructor (clock: Clock, mayAge = () => true) {
    this.#clock = clock
    this.#mayAge = mayAge
  }

  // ---- writing ----

  /**
   * Logs a removal that this member has not heard of before.
   * @param digest - see {@link setDigest}, if there is no work to wait for
   */
  add (announced: Announced, part: number = Part.invalidated, digest = NaN): void {
    const now = this.#clock.now()
    this.#byTicket.set(this.#byTicket.append(announced.ticket, now, part), DIGEST, digest)
    this.touch(announced, now)
    this.#entries.push({ at: now, announced, rank: this.position })
    this.#count(announced.removal, 1)
    // drops many entries at once, because taking the first off an array moves all the others
    const oldest = now - REMOVALS_KEPT_FOR
    if (!this.#fits(1)) {
      const kept = this.#mayAge() ? 0.5 : KEPT_AFTER_STANDSTILL
      this.#dropWhile(() => !this.#fits(kept))
    } else if ((this.#entries[0] as Logged).at < oldest - REMOVALS_KEPT_FOR / 10 && this.#mayAge()) {
      this.#dropWhile(({ at }) => at < oldest)
    }
  }

  /**
   * Ranks the removals that were new in another member's report before those that follow them there. Otherwise:
   * 1. a key is removed, and then set; 2. this member joins, and is notified of the set; 3. it hears of the removal;
   * 4. it reports both in that order to the owner, which concludes that it stored the value too late, and drops it.
   *
   * @param position - the log's {@link position} before the report was applied
   */
  sortIn (reported: readonly Announced[], position: number): void {
    if (position === this.position) return
    const entries = new Map(this.#entries.map(entry => [entry.announced.ticket, entry]))
    let next = Infinity
    for (const { ticket } of reported.toReversed()) {
      const entry = entries.get(ticket)
      if (entry === undefined) continue
      if (entry.rank > position) entry.rank = Math.min(entry.rank, next - RANK_STEP)
      else next = Math.min(next, entry.rank)
    }
  }

  /** Notes that a removal is active here now: another member may not have applied it until a moment ago. */
  touch ({ ticket, removal }: Announced, now = this.#clock.now()): void {
    for (const name of namesOf(removal)) this.#byName.append(hashOf(removal.kind, removal.group, name), now, ticket)
  }

  /** Notes that this member has missed removals, and nobody can say which. */
  markIncomplete (): void {
    this.#incompleteUntil = this.#clock.now()
  }

  setPart (ticket: Ticket, part: number): void {
    this.#write(ticket, PART, part)
  }

  /** Notes the result of this member's work on a removal, for a remover that asks again. */
  setDigest (ticket: Ticket, digest: number): void {
    this.#write(ticket, DIGEST, digest)
  }

  // ---- by ticket ----

  has (ticket: Ticket): boolean {
    return this.#byTicket.find(ticket) > 0
  }

  /** One of {@link Part}; undefined = this member has not heard of the removal. */
  partOf (ticket: Ticket): number | undefined {
    return this.#read(ticket, PART)
  }

  /** See {@link setDigest}; undefined = there is no result yet. */
  digestOf (ticket: Ticket): number | undefined {
    const digest = this.#read(ticket, DIGEST)
    return Number.isNaN(digest) ? undefined : digest
  }

  /** Returns a test for the removals that this member first hears of from now on. */
  fromNow (): (ticket: Ticket) => boolean {
    const { last } = this.#byTicket
    return ticket => this.#byTicket.find(ticket) > last
  }

  /** Whether a removal was logged before another one. One that is not in the log counts as the oldest. */
  isBefore (ticket: Ticket, other: Ticket): boolean {
    return this.#byTicket.find(ticket) < this.#byTicket.find(other)
  }

  /** Whether it is certain that no removal of a value was logged after the one with this ticket. */
  isLatest (ticket: Ticket, group: string, key: string, tags: readonly string[]): boolean {
    const since = this.#read(ticket, TIME) ?? -Infinity
    return this.isCurrent(group, key, tags, since, { has: other => !this.isBefore(ticket, other) })
  }

  // ---- by value ----

  /** Whether this member knows all removals that were active here at `since` or later. */
  isCompleteSince (since: number): boolean {
    return Math.max(this.#incompleteUntil, this.#byName.overwrittenAt) < since
  }

  /**
   * Whether a value from another member is newer than all its removals, by key, tag or group, that were active here at
   * `since` or later.
   *
   * @param heard - the removals that the other member had heard of before it read the value
   */
  isCurrent (
    group: string,
    key: string,
    tags: readonly string[],
    since: number,
    heard: Pick<Set<Ticket>, 'has'>
  ): boolean {
    const areHeard = (kind: Removal['kind'], group: string, name: string): boolean => {
      const rows = this.#byName
      const hash = hashOf(kind, group, name)
      for (let row = rows.find(hash); row > 0 && rows.get(row, TIME) >= since; row = rows.find(hash, row)) {
        if (!heard.has(rows.get(row, VALUE))) return false
      }
      return true
    }
    return this.isCompleteSince(since) && areHeard('keys', group, key) && areHeard('all', group, group) &&
      tags.every(tag => areHeard('tag', group, tag) && areHeard('tag', EVERY_GROUP, tag))
  }

  /** Grows with each removal that is active here; see {@link ticketsSince}. */
  get position (): number {
    return this.#byName.last
  }

  /** Returns the removals that were active here at `since` or later, and after `position`; the newest first. */
  ticketsSince (since: number, position = 0): Ticket[] {
    const rows = this.#byName
    const tickets = new Set<Ticket>()
    for (let row = rows.last; row > position && row >= rows.first && rows.get(row, TIME) >= since; row--) {
      tickets.add(rows.get(row, VALUE))
    }
    return [...tickets]
  }

  // ---- the text ----

  /**
   * Returns what a member may have missed if it was last in contact `elapsed` milliseconds ago: a duration, because
   * clocks need not agree. Looks back two leases further: 1. a removal is logged, and the member is notified; 2. the
   * member does not hear that, but stays in contact otherwise; 3. after a lease at most it is cut off, and measures
   * from there. The second lease covers the time that messages travel.
   */
  missedIn (elapsed: number): Announced[] | 'all' {
    const since = this.#clock.now() - elapsed - MISSED_MARGIN
    // removals of one moment may have been dropped in part
    if (this.#droppedUntil !== undefined && since <= this.#droppedUntil) return 'all'
    return this.#entries
      .filter(({ at }) => at >= since)
      .sort((a, b) => a.rank - b.rank)
      .map(({ announced }) => announced)
  }

  /**
   * Returns the last `most` removals of a tag or of a whole group, the latest first, and how many milliseconds ago this
   * member heard of each.
   */
  wide (most: number): WideRemoval[] {
    const now = this.#clock.now()
    return this.#entries
      .flatMap(({ at, announced: { removal } }) => removal.kind === 'keys' ? [] : { ago: now - at, removal })
      .reverse()
      .slice(0, most)
  }

  /**
   * Returns all entries, the latest last; how many milliseconds ago this member heard of each; and for how many
   * milliseconds back none was dropped.
   */
  all (): { removals: readonly Announced[], removedAgo: readonly number[], completeFor: number } {
    const now = this.#clock.now()
    return {
      removals: this.#entries.map(({ announced }) => announced),
      removedAgo: this.#entries.map(({ at }) => Math.floor(now - at)),
      completeFor: now - (this.#droppedUntil ?? -Infinity)
    }
  }

  #read (ticket: Ticket, column: number): number | undefined {
    const row = this.#byTicket.find(ticket)
    return row > 0 ? this.#byTicket.get(row, column) : undefined
  }

  #write (ticket: Ticket, column: number, value: number): void {
    const row = this.#byTicket.find(ticket)
    if (row > 0) this.#byTicket.set(row, column, value)
  }

  /** Drops entries, oldest first, as long as `isToGo` holds. */
  #dropWhile (isToGo: (oldest: Logged) => boolean): void {
    let count = 0
    for (let oldest = this.#entries[0]; oldest !== undefined && isToGo(oldest); oldest = this.#entries[++count]) {
      this.#count(oldest.announced.removal, -1)
      this.#droppedUntil = oldest.at
    }
    this.#entries.splice(0, count)
  }

  #fits (part: number): boolean {
    return this.#names <= MAX_LOGGED_REMOVALS * part && this.#bytes <= MAX_LOGGED_BYTES * part
  }

  #count (removal: Removal, sign: 1 | -1): void {
    for (const name of namesOf(removal)) {
      this.#names += sign
      this.#bytes += sign * bytesOf(name)
    }
  }
}

function hashOf (kind: Removal['kind'], group: string, name: string): number {
  return hash32(name, hash32(group, SEEDS[kind]))
}
