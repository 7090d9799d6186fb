// Whether the value that a former owner has may be taken over. Where this member knows of removals since the key changed hands, the
// former owner has to have heard of each of them before it answers: then what it has came after them.
//
//   1. a key is set, and so its old value removed; 2. a member joins, and learns of that; 3. it owns the key, and comes for the new value

import { pause, within } from '../clock.js'
import { MISSED_MARGIN, REMOVALS_KEPT_FOR, TAKE_OVER_WINDOW } from '../constants.js'
import { CATCH_UP } from '../wire/messages.js'
import type { Clock } from '../clock.js'
import type { Ticket } from '../wire/removal.js'
import type { Others } from '../peer/port.js'
import type { RecentRemovals } from './removal-memory.js'
import type { Logger } from '@libp2p/interface'

/** Whether the value with these tags may be taken over that came in answer to a question asked after this was given out. */
export type MayTake = (tags: readonly string[]) => boolean

export interface TakeOverCheckInit {
  network: Pick<Others, 'peer'>
  recent: RecentRemovals
  clock: Clock
  log: Logger
}

/** Members of whom it is remembered what they had heard of, 128 KiB each at the most. The others are asked again. */
const MAX_REMEMBERED = 64

/** Removals of a value, by each of its names, that travel with its second copy. */
const TOLD_WITH_COPY = 32

/** Removals that travel with many values, so that their frame is not cut: others would overtake it. */
const TOLD_WITH_ALL = 1_000

/** Milliseconds between two times that one of them is asked: it may tell of thousands of removals. */
const ASKING_PAUSE = 200

/** What a member had heard of when it was asked. */
export class Heard {
  readonly askedAt: number
  readonly #tickets: Float64Array

  constructor (askedAt: number, tickets: readonly Ticket[]) {
    this.askedAt = askedAt
    this.#tickets = Float64Array.from(tickets).sort()
  }

  hasAll (tickets: readonly Ticket[] | undefined): boolean {
    return tickets?.every(ticket => this.has(ticket)) === true
  }

  has (ticket: Ticket): boolean {
    let [low, high] = [0, this.#tickets.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#tickets[middle] as number < ticket) low = middle + 1
      else high = middle
    }
    return this.#tickets[low] === ticket
  }
}

const NOTHING = new Heard(-Infinity, [])

export class TakeOverCheck {
  readonly #init: TakeOverCheckInit
  /** By member, the one asked last at the end. */
  readonly #heard = new Map<string, Heard>()
  readonly #asking = new Map<string, Promise<Heard | undefined>>()

  constructor (init: TakeOverCheckInit) {
    this.#init = init
  }

  /** @param movedAt - when the key went from that member to another one @param timeout - for it to say what it has heard of @param known - tags of the value, where it was seen before @returns nothing where it may have what was removed */
  of (id: string, group: string, key: string, movedAt: number, timeout: number, known: readonly string[] = []): MayTake | undefined | Promise<MayTake | undefined> {
    const { recent } = this.#init
    // 1. this member confirms a removal; 2. the key is its own from now on; 3. the former owner, which has not heard yet, is asked for the value
    const since = movedAt - MISSED_MARGIN
    const mayTake = (heard: Heard): MayTake => tags => heard.hasAll(recent.tickets(group, key, tags, since))
    const removed = recent.tickets(group, key, known, since)
    if (removed === undefined) return undefined
    const heard = this.#heard.get(id) ?? NOTHING
    if (heard.hasAll(removed)) return mayTake(heard)
    // it had not heard of them then, and is not asked again for each key
    if (recent.lastOf(group, key, known) < heard.askedAt) return undefined
    return this.#whenAsked(id, since, timeout, heard => heard.hasAll(recent.tickets(group, key, known, since))).then(heard => heard && mayTake(heard))
  }

  /** What a member has heard of by now; nothing where it does not say. */
  heardBy (id: string): Promise<Heard | undefined> {
    return this.#ask(id, this.#init.clock.now())
  }

  // ---- second copies, for which nobody is asked: their owner says with them what it has heard of ----

  /** The removals that a value of this node's own has outlived. */
  outlived (group: string, key: string, tags: readonly string[]): readonly Ticket[] {
    return this.#init.recent.newest(group, key, tags, -Infinity, TOLD_WITH_COPY)
  }

  /**
   * Removals that this node has heard of lately, but for the first `told` of all, and how many there have been: values of this node's own go with them, many at a time.
   *
   * @returns undefined = there are too many: each value has to go with its own
   */
  heardLately (told: number): { tickets: readonly Ticket[], count: number } | undefined {
    // the other member may have heard of them as much later as it looks back
    const { tickets, count } = this.#init.recent.noted(told, this.#lately - MISSED_MARGIN, TOLD_WITH_ALL + 1)
    return tickets.length > TOLD_WITH_ALL ? undefined : { tickets, count }
  }

  /**
   * Whether the owner of a value had heard of all removals of it that this node has just heard of: whoever is told of one tells the owner, too, in less time than that.
   * Of all, not of the newest: 1. this node removes the value; 2. it hears of many older removals, late; 3. the owner, which had heard of those alone, has sent the value.
   */
  isUpToDate (isHeard: (ticket: Ticket) => boolean, group: string, key: string, tags: readonly string[]): boolean {
    // 1. this node hears of a removal; 2. it drops everything, and what it knew with it; 3. the owner, which has not heard yet, sends the value
    return this.#init.recent.knowsSince(this.#lately) && this.#heardLately(group, key, tags).every(isHeard)
  }

  /** Whether the value that a former owner brings came after all removals of it that this node knows of. @param isHeard - by the former owner, before it sent the value */
  hasOutlived (isHeard: (ticket: Ticket) => boolean, group: string, key: string, tags: readonly string[]): boolean {
    const { recent, clock } = this.#init
    return recent.knowsSince(clock.now() - TAKE_OVER_WINDOW) && recent.newest(group, key, tags, -Infinity, Infinity).every(isHeard)
  }

  /**
   * Whether this node can name each removal of a value since a time. 1. It removes a value that lies in a folder; 2. other keys are set so often that it forgets
   * that removal; 3. the value is read at last.
   */
  remembersAll (group: string, key: string, tags: readonly string[], since: number): boolean {
    return this.#init.recent.tickets(group, key, tags, since) !== undefined
  }

  /** Whether there are so many of them that the owner may have heard of more than it tells with a copy. */
  mayBeCut (group: string, key: string, tags: readonly string[]): boolean {
    return this.#heardLately(group, key, tags).length >= TOLD_WITH_COPY
  }

  get #lately (): number {
    return this.#init.clock.now() - MISSED_MARGIN
  }

  #heardLately (group: string, key: string, tags: readonly string[]): readonly Ticket[] {
    return this.#init.recent.newest(group, key, tags, this.#lately, Infinity)
  }

  /** A question that is under way may be from before the removal. @returns nothing where what it has heard is not enough, or it takes long to say */
  async #whenAsked (id: string, since: number, timeout: number, isEnough: (heard: Heard) => boolean): Promise<Heard | undefined> {
    const { clock } = this.#init
    const begin = clock.now()
    for (;;) {
      // the question goes on, for the keys that come next
      const heard = await within(clock, timeout, this.#ask(id, since), () => undefined)
      if (heard === undefined || isEnough(heard)) return heard
      if (heard.askedAt >= begin) return undefined
    }
  }

  /** Whoever comes back under this id is another process. */
  forget (id: string): void {
    this.#heard.delete(id)
  }

  /** Nobody takes anything over any more. */
  clear (): void {
    this.#heard.clear()
  }

  #ask (id: string, since: number): Promise<Heard | undefined> {
    const underWay = this.#asking.get(id)
    if (underWay !== undefined) return underWay
    const asking = this.#hear(id, since).finally(() => { this.#asking.delete(id) })
    this.#asking.set(id, asking)
    return asking
  }

  async #hear (id: string, since: number): Promise<Heard | undefined> {
    const { network, clock, log } = this.#init
    const nextAt = (this.#heard.get(id)?.askedAt ?? -Infinity) + ASKING_PAUSE
    if (clock.now() < nextAt) await pause(clock, nextAt - clock.now())
    const askedAt = clock.now()
    let tickets: readonly Ticket[] = []
    try {
      // this member may have heard of a removal from others that heard of it long after that one did
      for (const elapsed of [REMOVALS_KEPT_FOR - MISSED_MARGIN, askedAt - since]) {
        const missed = await network.peer(id).call(CATCH_UP, elapsed)
        if (missed === 'all') continue
        tickets = missed.map(({ ticket }) => ticket)
        break
      }
    } catch (err) {
      log('%s did not say which removals it has heard of - %e', id, err)
      return undefined
    }
    const heard = new Heard(askedAt, tickets)
    this.#heard.delete(id)
    this.#heard.set(id, heard)
    for (const oldest of this.#heard.keys()) {
      if (this.#heard.size <= MAX_REMEMBERED) break
      this.#heard.delete(oldest)
    }
    return heard
  }
}
