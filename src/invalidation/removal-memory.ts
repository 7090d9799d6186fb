// What a member remembers of removals. RemovalLog lists them for members that missed them. RecentRemovals knows when a
// key was last removed, to check values that are taken over. Tickets makes the member work on each removal once,
// however often it hears of it.

import {
  MAX_LOGGED_BYTES,
  MAX_LOGGED_REMOVALS,
  MAX_RECENT_REMOVALS,
  MAX_TICKETS,
  MISSED_MARGIN,
  REMOVALS_KEPT_FOR
} from '../util/constants.js'
import { hash32 } from '../cluster/ring/hash-ring.js'
import { EVERY_GROUP, bytesOf, namesOf } from '../rpc/wire/removal.js'
import { wider } from '../store/columns.js'
import { RecentNumbers } from '../store/slots.js'
import type { Clock } from '../util/clock.js'
import type { Announced, Removal, Ticket } from '../rpc/wire/removal.js'

const FIRST_SIZE = 64
/** Enough that the groups of one application seldom share a cell. */
const GROUP_CELLS = 256
/** The note number that means "no note". */
const NONE = -1
const NO_TICKETS: readonly Ticket[] = []
/**
 * The part of a full log that is kept if the process stood still lately; otherwise half is kept. 1. A serverless
 * function wakes, and learns of more removals than half a log holds;
 * 2. its log is full, and some of these removals go with the older half; 3. a store asks what it has missed, is told
 *    "all", and drops everything.
 */
const KEPT_AFTER_STANDSTILL = 63 / 64

export interface WideRemoval { readonly ago: number, readonly removal: Exclude<Removal, { kind: 'keys' }> }

interface Logged { readonly at: number, readonly announced: Announced }

/**
 * The recent removals, for members that missed them. The log is bounded: a member that missed more than it holds drops
 * everything.
 */
export class RemovalLog {
  readonly #clock: Clock
  readonly #entries: Logged[] = []
  /** How many keys and tags the log holds, and the bytes of their text. */
  #names = 0
  #bytes = 0
  /** When the newest of the dropped removals was logged; undefined = none was dropped. */
  #droppedUntil: number | undefined
  readonly #mayAge: () => boolean

  /**
   * @param mayAge - false = this process has stood still lately, and the others are about to ask for what it logged
   * before that
   */
  constructor (clock: Clock, mayAge = () => true) {
    this.#clock = clock
    this.#mayAge = mayAge
  }

  add (announced: Announced): void {
    const now = this.#clock.now()
    this.#entries.push({ at: now, announced })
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

  /**
   * The last `most` removals of a tag or of a whole group, the latest first, and how many milliseconds ago each was
   * heard of here.
   */
  wide (most: number): WideRemoval[] {
    const now = this.#clock.now()
    const found: WideRemoval[] = []
    for (let i = this.#entries.length - 1; i >= 0 && found.length < most; i--) {
      const { at, announced: { removal } } = this.#entries[i] as Logged
      if (removal.kind !== 'keys') found.push({ ago: now - at, removal })
    }
    return found
  }

  /**
   * Returns all logged removals, the latest last; how many milliseconds ago this node heard of each; and for how many
   * milliseconds back the log is complete.
   */
  all (): { removals: readonly Announced[], removedAgo: readonly number[], completeFor: number } {
    const now = this.#clock.now()
    return {
      removals: this.#entries.map(({ announced }) => announced),
      removedAgo: this.#entries.map(({ at }) => Math.floor(now - at)),
      completeFor: now - (this.#droppedUntil ?? -Infinity)
    }
  }

  /** Returns the position of each removal in this log, by ticket. */
  order (): ReadonlyMap<Ticket, number> {
    return new Map(this.#entries.map(({ announced: { ticket } }, i) => [ticket, i]))
  }

  /** Whether a removal that matches `isSuch` was logged after `ticket`. Also true if `ticket` is not in the log. */
  hasSince (ticket: Ticket, isSuch: (removal: Removal) => boolean): boolean {
    const at = this.#entries.findLastIndex(({ announced }) => announced.ticket === ticket)
    return at === -1 || this.#entries.slice(at + 1).some(({ announced }) => isSuch(announced.removal))
  }

  /**
   * Returns what a member may have missed if it was last in touch `elapsed` milliseconds ago: a duration, because
   * clocks need not agree. Looks back two leases further: 1. a removal is logged, and the member is told; 2. the member
   * does not hear that, but stays in touch otherwise; 3. after a lease at most it is cut off, and measures from there.
   * The second lease covers the time that messages travel.
   */
  missedIn (elapsed: number): Announced[] | 'all' {
    const since = this.#clock.now() - elapsed - MISSED_MARGIN
    // removals of one moment may have been dropped in part
    if (this.#droppedUntil !== undefined && since <= this.#droppedUntil) return 'all'
    const first = this.#entries.findIndex(({ at }) => at >= since)
    return first === -1 ? [] : this.#entries.slice(first).map(({ announced }) => announced)
  }
}

/**
 * When each key, tag and group was removed, as far as this node was told. This node does not take over a value that
 * another member has held since before its removal.
 */
export class RecentRemovals {
  /**
   * When a removal was last under way here, by the hash of its key, tag or group. After a hash collision, this node
   * loads a value that it could have taken over.
   */
  #at = this.#none()
  /** This node does not know what was removed up to this time. */
  #unknownUntil = -Infinity
  /** By slot of `#at`: the number of its latest note. A note records one removal of one key, tag or group. */
  #last = new Float64Array(FIRST_SIZE)
  // ring buffers, indexed by note number modulo their length: the note's ticket, its time, and the previous note for
  // the same key, tag or group
  #tickets = new Float64Array(FIRST_SIZE)
  #times = new Float64Array(FIRST_SIZE)
  #before = new Float64Array(FIRST_SIZE)
  #notes = 0
  /** The latest time of any note that was overwritten. */
  #overwrittenUntil = -Infinity
  /** When a removal in a group was last under way here, by the hash of its name. Groups may share a cell. */
  readonly #groupAt = new Float64Array(GROUP_CELLS).fill(-Infinity)

  /** To be called when a removal begins here, and when this node has done its part. */
  note (removal: Removal, ticket: Ticket, now: number): void {
    if (removal.group === EVERY_GROUP) this.#groupAt.fill(now)
    else this.#groupAt[hash32(removal.group) % GROUP_CELLS] = now
    for (const name of namesOf(removal)) this.#note(numberOf(removal.kind, removal.group, name), ticket, now)
    this.#at.dropBefore(now - REMOVALS_KEPT_FOR)
  }

  /** Notes that this node missed removals, and nobody can say which. */
  lose (now: number): void {
    this.#unknownUntil = now
    this.#at = this.#none()
  }

  /** Whether the value that a key had at `since` may have been removed by now. */
  mayHave (group: string, key: string, tags: readonly string[], since: number): boolean {
    return this.tickets(group, key, tags, since)?.length !== 0
  }

  /** When a removal of a key by its name, by one of these tags, or of all of its group, was last under way here. */
  lastOf (group: string, key: string, tags: readonly string[]): number {
    const slots = numbersOf(group, key, tags).map(number => this.#at.find(number))
    return Math.max(-Infinity, ...slots.map(slot => slot === undefined ? -Infinity : this.#at.at(slot)))
  }

  /** Whether this node is certain that nothing of a group was removed since that time. */
  isUntouched (group: string, since: number): boolean {
    return this.knowsSince(since) && (this.#groupAt[hash32(group) % GROUP_CELLS] as number) < since
  }

  /** Whether this node knows all removals since that time. */
  knowsSince (since: number): boolean {
    return this.#unknownUntil < since
  }

  /**
   * Returns the known removals since `since` that may concern a key's value: the newest `most` each of the key, of each
   * tag, and of the whole group.
   */
  newest (group: string, key: string, tags: readonly string[], since: number, most: number): readonly Ticket[] {
    if (this.#at.size === 0) return NO_TICKETS
    const found: Ticket[] = []
    for (const number of numbersOf(group, key, tags)) this.#collect(number, since, found, found.length + most)
    return found
  }

  /**
   * Returns up to `most` of the newest removals since `since`, skipping the first `told` notes; and how many notes were
   * ever written.
   */
  noted (told: number, since: number, most: number): { tickets: readonly Ticket[], count: number } {
    const tickets: Ticket[] = []
    const size = this.#times.length
    for (
      let note = this.#notes - 1;
      note >= Math.max(told, this.#notes - size) &&
      (this.#times[note % size] as number) >= since &&
      tickets.length < most;
      note--
    ) { tickets.push(this.#tickets[note % size] as number) }
    return { tickets, count: this.#notes }
  }

  /**
   * Returns the tickets of all removals since `since` that may concern a key's value; undefined = this node may not
   * know them all.
   */
  tickets (group: string, key: string, tags: readonly string[], since: number): readonly Ticket[] | undefined {
    if (this.#unknownUntil >= since) return undefined
    if (this.#at.size === 0) return NO_TICKETS
    const found: Ticket[] = []
    return numbersOf(group, key, tags).every(number => this.#collect(number, since, found)) ? found : undefined
  }

  /**
   * Adds the tickets noted for a hash to `found`.
   * @param most - the length at which `found` is full
   * @returns false = a note that counts may have been overwritten
   */
  #collect (number: number, since: number, found: Ticket[], most = Infinity): boolean {
    const slot = this.#at.find(number)
    if (slot === undefined || this.#at.at(slot) < since) return true
    for (
      let note = this.#last[slot] as number;
      note !== NONE;
      note = this.#before[note % this.#times.length] as number
    ) {
      if (note < this.#notes - this.#times.length) return this.#overwrittenUntil < since
      const place = note % this.#times.length
      if (this.#times[place] as number < since || found.length >= most) return true
      found.push(this.#tickets[place] as number)
    }
    return true
  }

  #note (number: number, ticket: Ticket, now: number): void {
    const known = this.#at.find(number)
    const slot = this.#at.put(number, now)
    if (slot >= this.#last.length) this.#last = wider(this.#last, new Float64Array(2 * this.#last.length))
    const before = known === undefined ? NONE : this.#last[slot] as number
    const size = this.#times.length
    if (before !== NONE && before >= this.#notes - size && this.#tickets[before % size] === ticket) {
      this.#times[before % size] = now
    } else this.#last[slot] = this.#write(ticket, now, before)
  }

  /** @returns the number of the note */
  #write (ticket: Ticket, now: number, before: number): number {
    if (this.#notes === this.#times.length && this.#notes < MAX_RECENT_REMOVALS) {
      const size = 2 * this.#notes
      this.#tickets = wider(this.#tickets, new Float64Array(size))
      this.#times = wider(this.#times, new Float64Array(size))
      this.#before = wider(this.#before, new Float64Array(size))
    }
    const place = this.#notes % this.#times.length
    if (this.#notes >= this.#times.length) {
      this.#overwrittenUntil = Math.max(this.#overwrittenUntil, this.#times[place] as number)
    }
    this.#tickets[place] = ticket
    this.#times[place] = now
    this.#before[place] = before
    return this.#notes++
  }

  #none (): RecentNumbers {
    const numbers: RecentNumbers = new RecentNumbers(MAX_RECENT_REMOVALS, slot => {
      this.#unknownUntil = numbers.at(slot)
    })
    return numbers
  }
}

/** Returns the hashes under which removals of a value are noted: those of its group, its key and each tag. */
function numbersOf (group: string, key: string, tags: readonly string[]): number[] {
  const ofTags = tags.flatMap(tag => [numberOf('tag', group, tag), numberOf('tag', EVERY_GROUP, tag)])
  return [numberOf('all', group, group), numberOf('keys', group, key), ...ofTags]
}

const SEEDS = { all: 0, keys: 2, tag: 4 }

/** Returns a hash of 53 bits. A key and a tag of the same name hash differently, and so does one name in two groups. */
function numberOf (kind: Removal['kind'], group: string, name: string): number {
  const seed = SEEDS[kind]
  return hash32(name, hash32(group, seed)) * 2 ** 21 + (hash32(name, hash32(group, seed + 1)) >>> 11)
}

/**
 * Milliseconds that a ticket is kept: as long as a peer may report the removal from its log. Otherwise members would
 * take it for new, and log it again and again.
 */
const KEPT_FOR = REMOVALS_KEPT_FOR + MISSED_MARGIN

/**
 * This member's part in a removal. 'removal': it forgot the value. 'replacement': it stored the new value, and must not
 * forget that when it is told of the old value's removal. 'missed': it heard of the removal late, from others that had
 * completed it without this member.
 */
export type RemovalPart = typeof PARTS[number]
const PARTS = ['removal', 'replacement', 'missed'] as const

/** Removals that this member has worked on lately. */
export class Tickets {
  readonly #clock: Clock
  /**
   * Holds at most MAX_TICKETS. A removal that comes back after so many others is worked on once more, which does no
   * harm.
   */
  readonly #seen = new RecentNumbers(MAX_TICKETS, slot => { this.#underWay[slot] = undefined })
  // by slot
  #part = new Uint8Array(FIRST_SIZE)
  /** 1 = this member has forgotten the value that was set under the ticket. */
  #undone = new Uint8Array(FIRST_SIZE)
  /** The digest that the work resolved with; NaN = the work is under way, or this member only had to forget. */
  #outcome = new Float64Array(FIRST_SIZE)
  readonly #underWay: Array<Promise<number> | undefined> = []

  constructor (clock: Clock) {
    this.#clock = clock
  }

  has (ticket: Ticket): boolean {
    return this.#seen.find(ticket) !== undefined
  }

  /** Returns this member's work on a removal; undefined if the ticket is unknown, or this member only had to forget. */
  workOn (ticket: Ticket): Promise<number> | undefined {
    const slot = this.#seen.find(ticket)
    if (slot === undefined) return undefined
    const outcome = this.#outcome[slot] as number
    return Number.isNaN(outcome) ? this.#underWay[slot] : Promise.resolve(outcome)
  }

  /** Returns this member's part in a removal; undefined = it has not heard of the removal. */
  part (ticket: Ticket): RemovalPart | undefined {
    const slot = this.#seen.find(ticket)
    return slot === undefined ? undefined : PARTS[this.#part[slot] as number]
  }

  /**
   * Notes that this member forgets the value that was set under a ticket, for a later removal.
   * @returns false = it has done that before
   */
  undo (ticket: Ticket): boolean {
    const slot = this.#seen.find(ticket)
    if (slot === undefined) return true
    const isNews = this.#undone[slot] === 0
    this.#undone[slot] = 1
    return isNews
  }

  /** @param work - if it fails, this member forgets the ticket, so that the removal can be tried again */
  add (ticket: Ticket, work?: Promise<number>, part: RemovalPart = 'removal'): void {
    const now = this.#clock.now()
    this.#seen.dropBefore(now - KEPT_FOR)
    const slot = this.#seen.put(ticket, now)
    if (slot >= this.#part.length) this.#grow()
    this.#part[slot] = PARTS.indexOf(part)
    this.#undone[slot] = 0
    this.#outcome[slot] = NaN
    this.#underWay[slot] = work
    // when the work ends, the slot may hold another ticket, or newer work on this ticket
    work?.then(outcome => {
      if (this.#underWay[slot] !== work) return
      this.#outcome[slot] = outcome
      this.#underWay[slot] = undefined
    }, () => {
      if (this.#underWay[slot] !== work) return
      this.#underWay[slot] = undefined
      this.#seen.delete(slot)
    })
  }

  #grow (): void {
    const size = 2 * this.#part.length
    this.#part = wider(this.#part, new Uint8Array(size))
    this.#undone = wider(this.#undone, new Uint8Array(size))
    this.#outcome = wider(this.#outcome, new Float64Array(size))
  }
}
