// What a member remembers of removals: which there were, for members that missed them; when a key was last removed, for values that
// are taken over; and which it has worked on, so that it works on each once however it hears of it.

import { MAX_LOGGED_BYTES, MAX_LOGGED_REMOVALS, MAX_RECENT_REMOVALS, MAX_TICKETS, MISSED_MARGIN, REMOVALS_KEPT_FOR } from '../constants.js'
import { hash32 } from '../ring/hash-ring.js'
import { bytesOf, namesOf } from '../wire/removal.js'
import { wider } from '../tables/columns.js'
import { RecentNumbers } from '../tables/slots.js'
import type { Clock } from '../clock.js'
import type { Announced, Removal, Ticket } from '../wire/removal.js'

const FIRST_SIZE = 64
/** In place of the number of a note. */
const NONE = -1
const NO_TICKETS: readonly Ticket[] = []
/**
 * The part of a full log that stays where the process has stood still lately; else it is half. 1. A serverless function wakes, and learns of more removals than half a log holds;
 * 2. its log is full, and some of those go with the older half; 3. a store asks what it has missed, is told "all", and drops everything.
 */
const KEPT_AFTER_STANDSTILL = 63 / 64

export interface WideRemoval { readonly ago: number, readonly removal: Exclude<Removal, { kind: 'keys' }> }

interface Logged { readonly at: number, readonly announced: Announced }

/** What was removed lately, for those who were not there. Bounded: who missed more than it holds drops everything. */
export class RemovalLog {
  readonly #clock: Clock
  readonly #entries: Logged[] = []
  /** Keys and tags in it, and the bytes of their text. */
  #names = 0
  #bytes = 0
  /** When the newest removal was logged that is missing; undefined = none is. */
  #droppedUntil: number | undefined
  readonly #mayAge: () => boolean

  /** @param mayAge - false = this process has stood still lately, and the others are about to ask for what it logged before that */
  constructor (clock: Clock, mayAge = () => true) {
    this.#clock = clock
    this.#mayAge = mayAge
  }

  add (announced: Announced): void {
    const now = this.#clock.now()
    this.#entries.push({ at: now, announced })
    this.#count(announced.removal, 1)
    // many at once: taking the first off an array moves all the others
    const oldest = now - REMOVALS_KEPT_FOR
    if (!this.#fits(1)) {
      const kept = this.#mayAge() ? 0.5 : KEPT_AFTER_STANDSTILL
      this.#dropWhile(() => !this.#fits(kept))
    } else if ((this.#entries[0] as Logged).at < oldest - REMOVALS_KEPT_FOR / 10 && this.#mayAge()) this.#dropWhile(({ at }) => at < oldest)
  }

  /** The oldest, and the next one, and so on. */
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

  /** The last `most` removals of a tag or of a whole group, the latest first, and how many milliseconds ago each was heard of here. */
  wide (most: number): WideRemoval[] {
    const now = this.#clock.now()
    const found: WideRemoval[] = []
    for (let i = this.#entries.length - 1; i >= 0 && found.length < most; i--) {
      const { at, announced: { removal } } = this.#entries[i] as Logged
      if (removal.kind !== 'keys') found.push({ ago: now - at, removal })
    }
    return found
  }

  /** All that is remembered, the latest last; how many milliseconds ago each was heard of; and for how many that is all there was. */
  all (): { removals: readonly Announced[], removedAgo: readonly number[], completeFor: number } {
    const now = this.#clock.now()
    return { removals: this.#entries.map(({ announced }) => announced), removedAgo: this.#entries.map(({ at }) => Math.floor(now - at)), completeFor: now - (this.#droppedUntil ?? -Infinity) }
  }

  /** Where each removal is in the order in which they were logged here. */
  order (): ReadonlyMap<Ticket, number> {
    return new Map(this.#entries.map(({ announced: { ticket } }, i) => [ticket, i]))
  }

  /** Whether a removal was logged after that one, for all that is known. */
  hasSince (ticket: Ticket, isSuch: (removal: Removal) => boolean): boolean {
    const at = this.#entries.findLastIndex(({ announced }) => announced.ticket === ticket)
    return at === -1 || this.#entries.slice(at + 1).some(({ announced }) => isSuch(announced.removal))
  }

  /**
   * What a member may have missed that was last in touch `elapsed` milliseconds ago. A duration, because
   * clocks need not agree. Two leases more: 1. a removal is logged, and the member told; 2. it does not
   * hear it, but is in touch otherwise; 3. after a lease at the most it is cut off, and measures from
   * there. The other lease is for the time that all this takes to travel.
   */
  missedIn (elapsed: number): Announced[] | 'all' {
    const since = this.#clock.now() - elapsed - MISSED_MARGIN
    // removals of one moment may have been dropped in part
    if (this.#droppedUntil !== undefined && since <= this.#droppedUntil) return 'all'
    const first = this.#entries.findIndex(({ at }) => at >= since)
    return first === -1 ? [] : this.#entries.slice(first).map(({ announced }) => announced)
  }
}

/** What was removed when, as far as this node was told: what was somewhere else before then is not taken from there. */
export class RecentRemovals {
  /** When a removal of something was last under way here, by what it hashes to. Where two are taken for one, a value is loaded that could have been taken over. */
  #at = this.#none()
  /** What was removed up to then is not known. */
  #unknownUntil = -Infinity
  /** By slot of `#at`: the last of its notes, which are numbered. */
  #last = new Float64Array(FIRST_SIZE)
  // by the number of a note, modulo their length: its ticket, its time, and the note before it of the same thing
  #tickets = new Float64Array(FIRST_SIZE)
  #times = new Float64Array(FIRST_SIZE)
  #before = new Float64Array(FIRST_SIZE)
  #notes = 0
  /** The latest time of a note that another one was written over. */
  #overwrittenUntil = -Infinity

  /** To be called when a removal begins here, and when this node has done its part. */
  note (removal: Removal, ticket: Ticket, now: number): void {
    switch (removal.kind) {
      case 'all': this.#note(all(removal.group), ticket, now); break
      case 'tag': this.#note(one('tag', removal.group, removal.tag), ticket, now); break
      case 'keys': for (const key of removal.keys) this.#note(one('key', removal.group, key), ticket, now)
    }
    this.#at.dropBefore(now - REMOVALS_KEPT_FOR)
  }

  /** Removals were missed, and nobody can say which. */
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

  /** Whether it is known which removals there were since then. */
  knowsSince (since: number): boolean {
    return this.#unknownUntil < since
  }

  /** The removals since then that may have concerned the value which a key had, as far as they are known: the newest `most` by its name, by each tag, and of all of the group. */
  newest (group: string, key: string, tags: readonly string[], since: number, most: number): readonly Ticket[] {
    if (this.#at.size === 0) return NO_TICKETS
    const found: Ticket[] = []
    for (const number of numbersOf(group, key, tags)) this.#collect(number, since, found, found.length + most)
    return found
  }

  /** The newest removals since a time, `most` at the most, but for the first `told` notes; and how many notes there have been. */
  noted (told: number, since: number, most: number): { tickets: readonly Ticket[], count: number } {
    const tickets: Ticket[] = []
    const size = this.#times.length
    for (let note = this.#notes - 1; note >= Math.max(told, this.#notes - size) && (this.#times[note % size] as number) >= since && tickets.length < most; note--) tickets.push(this.#tickets[note % size] as number)
    return { tickets, count: this.#notes }
  }

  /** Of the removals since then that may have concerned the value which a key had; undefined = there may be others. */
  tickets (group: string, key: string, tags: readonly string[], since: number): readonly Ticket[] | undefined {
    if (this.#unknownUntil >= since) return undefined
    if (this.#at.size === 0) return NO_TICKETS
    const found: Ticket[] = []
    return numbersOf(group, key, tags).every(number => this.#collect(number, since, found)) ? found : undefined
  }

  /** @param most - that are to be in `found` @returns whether these are all */
  #collect (number: number, since: number, found: Ticket[], most = Infinity): boolean {
    const slot = this.#at.find(number)
    if (slot === undefined || this.#at.at(slot) < since) return true
    for (let note = this.#last[slot] as number; note !== NONE; note = this.#before[note % this.#times.length] as number) {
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
    if (before !== NONE && before >= this.#notes - size && this.#tickets[before % size] === ticket) this.#times[before % size] = now
    else this.#last[slot] = this.#write(ticket, now, before)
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
    if (this.#notes >= this.#times.length) this.#overwrittenUntil = Math.max(this.#overwrittenUntil, this.#times[place] as number)
    this.#tickets[place] = ticket
    this.#times[place] = now
    this.#before[place] = before
    return this.#notes++
  }

  #none (): RecentNumbers {
    const numbers: RecentNumbers = new RecentNumbers(MAX_RECENT_REMOVALS, slot => { this.#unknownUntil = numbers.at(slot) })
    return numbers
  }
}

/** What stands for each removal that may concern a value. */
function numbersOf (group: string, key: string, tags: readonly string[]): number[] {
  return [all(group), one('key', group, key), ...tags.map(tag => one('tag', group, tag))]
}

function all (group: string): number {
  return numberOf(group, 0, 1)
}

/** A key and a tag of one name, and either in two groups, are not the same. */
function one (kind: 'key' | 'tag', group: string, name: string): number {
  const seed = kind === 'key' ? 2 : 4
  return numberOf(name, hash32(group, seed), hash32(group, seed + 1))
}

/** 53 bits. */
function numberOf (text: string, seed: number, another: number): number {
  return hash32(text, seed) * 2 ** 21 + (hash32(text, another) >>> 11)
}

/** So long somebody may tell of a removal who has it in its log: it would be heard of anew, and logged anew, again and again. */
const KEPT_FOR = REMOVALS_KEPT_FOR + MISSED_MARGIN

/**
 * What this member's part in it was: it forgot; or it stored the new value, which it is not to forget on account of the
 * removal of the old one; or it heard of it from others, who had seen to it without this member.
 */
export type RemovalPart = typeof PARTS[number]
const PARTS = ['removal', 'replacement', 'missed'] as const

/** Removals that this member has worked on lately. */
export class Tickets {
  readonly #clock: Clock
  /** At most MAX_TICKETS: one that comes back after so many others is worked on once more, which does no harm. */
  readonly #seen = new RecentNumbers(MAX_TICKETS, slot => { this.#underWay[slot] = undefined })
  // by slot
  #part = new Uint8Array(FIRST_SIZE)
  /** 1 = this member has forgotten the value that was set under the ticket. */
  #undone = new Uint8Array(FIRST_SIZE)
  /** What came of the work; NaN = it is under way, or this member only had to forget. */
  #outcome = new Float64Array(FIRST_SIZE)
  readonly #underWay: Array<Promise<number> | undefined> = []

  constructor (clock: Clock) {
    this.#clock = clock
  }

  has (ticket: Ticket): boolean {
    return this.#seen.find(ticket) !== undefined
  }

  /** What there is to wait for; undefined when this member only had to forget. */
  workOn (ticket: Ticket): Promise<number> | undefined {
    const slot = this.#seen.find(ticket)
    if (slot === undefined) return undefined
    const outcome = this.#outcome[slot] as number
    return Number.isNaN(outcome) ? this.#underWay[slot] : Promise.resolve(outcome)
  }

  /** Undefined = this member has not heard of it. */
  part (ticket: Ticket): RemovalPart | undefined {
    const slot = this.#seen.find(ticket)
    return slot === undefined ? undefined : PARTS[this.#part[slot] as number]
  }

  /** Notes that this member forgets the value that was set under a ticket, for a later removal. @returns false = it has done that before */
  undo (ticket: Ticket): boolean {
    const slot = this.#seen.find(ticket)
    if (slot === undefined) return true
    const isNews = this.#undone[slot] === 0
    this.#undone[slot] = 1
    return isNews
  }

  /** @param work - if it fails, this member knows nothing of the removal any more: it may be tried again */
  add (ticket: Ticket, work?: Promise<number>, part: RemovalPart = 'removal'): void {
    const now = this.#clock.now()
    this.#seen.dropBefore(now - KEPT_FOR)
    const slot = this.#seen.put(ticket, now)
    if (slot >= this.#part.length) this.#grow()
    this.#part[slot] = PARTS.indexOf(part)
    this.#undone[slot] = 0
    this.#outcome[slot] = NaN
    this.#underWay[slot] = work
    // by then another ticket may be in that slot, or other work on this one under way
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
