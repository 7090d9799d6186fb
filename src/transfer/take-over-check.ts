// Decides whether this member may take over a former owner's value. If this member knows of removals since the key
// changed hands, the former owner has to have heard of each of them before it answers: then its value is newer than
// those removals.
//
//   1. a key is set, and so its old value removed; 2. a member joins, and learns of that; 3. it owns the key, and comes
//      for the new value

import { pause, within } from '../util/clock.js'
import { MISSED_MARGIN, REMOVALS_KEPT_FOR, TAKE_OVER_WINDOW } from '../util/constants.js'
import { putLast } from '../util/limits.js'
import { CATCH_UP } from '../rpc/messages/invalidation.js'
import type { Clock } from '../util/clock.js'
import type { Ticket } from '../rpc/wire/removal.js'
import type { Others } from '../rpc/port.js'
import type { RemovalLog } from '../invalidation/removal-log.js'
import type { Logger } from '@libp2p/interface'

/**
 * Whether this node may take over a value with these tags. Valid only for a value that was requested after this
 * function was returned.
 */
export type MayTake = (tags: readonly string[]) => boolean

export interface TakeOverCheckInit {
  network: Pick<Others, 'peer'>
  recent: RemovalLog
  clock: Clock
  log: Logger
}

/**
 * For how many members this node remembers which removals they had heard of, at most 128 KiB each. Other members are
 * asked again.
 */
const MAX_REMEMBERED = 64

/** How many removals travel with a value's second copy: this many each for its key, each tag and its group. */
const TOLD_WITH_COPY = 32

/**
 * How many removals travel with a batch of values at most. More would split the frame, and other frames would overtake
 * it.
 */
const TOLD_WITH_ALL = 1_000

/** Milliseconds between two questions to the same member, because an answer may list thousands of removals. */
const ASKING_PAUSE = 200

/** The removals that a member had heard of when it was asked. */
export class Heard {
  readonly askedAt: number
  readonly #tickets: Float64Array

  constructor (askedAt: number, tickets: readonly Ticket[]) {
    this.askedAt = askedAt
    this.#tickets = Float64Array.from(tickets).sort()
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
  /** What each member had heard of. The member that answered last is at the end. */
  readonly #heard = new Map<string, Heard>()
  readonly #asking = new Map<string, Promise<Heard | undefined>>()

  constructor (init: TakeOverCheckInit) {
    this.#init = init
  }

  /**
   * @param movedAt - when member `id` lost the key
   * @param timeout - for its list of removals
   * @param known - the value's tags, if seen before
   * @returns undefined if its value may be a removed one
   */
  of (
    id: string,
    group: string,
    key: string,
    movedAt: number,
    timeout: number,
    known: readonly string[] = []
  ): MayTake | undefined | Promise<MayTake | undefined> {
    const { recent } = this.#init
    // 1. this member confirms a removal; 2. the key is its own from now on; 3. the former owner, which has not heard
    //    yet, is asked for the value
    const since = movedAt - MISSED_MARGIN
    const mayTake = (heard: Heard): MayTake => tags => recent.isCurrent(group, key, tags, since, heard)
    if (!recent.isCompleteSince(since)) return undefined
    const heard = this.#heard.get(id) ?? NOTHING
    if (mayTake(heard)(known)) return mayTake(heard)
    // the member had not heard of these removals when last asked; do not ask it again for each key
    if (recent.concerning(group, key, known, heard.askedAt, 1).length === 0) return undefined
    return this.#whenAsked(id, since, timeout, heard => mayTake(heard)(known)).then(
      heard => heard && mayTake(heard)
    )
  }

  /** Asks a member which removals it has heard of by now; undefined if it does not answer. */
  heardBy (id: string): Promise<Heard | undefined> {
    return this.#ask(id, this.#init.clock.now())
  }

  // ---- second copies: nobody is asked, the owner sends along the removals that it has heard of ----

  /** Returns the newest removals that one of this node's own values has outlived. */
  outlived (group: string, key: string, tags: readonly string[]): readonly Ticket[] {
    return this.#init.recent.concerning(group, key, tags, this.#lately - REMOVALS_KEPT_FOR, TOLD_WITH_COPY)
  }

  /**
   * Returns the removals to send with a batch of this node's own values: those heard of lately, skipping the first
   * `told` notes; and how many notes were ever written.
   *
   * @returns undefined = there are too many, so each value has to carry its own removals
   */
  heardLately (told: number): { tickets: readonly Ticket[], count: number } | undefined {
    // looks back twice as far as the recipient, which may have heard of a removal MISSED_MARGIN later than this node
    const tickets = this.#init.recent.ticketsSince(this.#lately - MISSED_MARGIN, told)
    return tickets.length > TOLD_WITH_ALL ? undefined : { tickets, count: this.#init.recent.position }
  }

  /**
   * Whether the owner had heard of all removals of a value that this node heard of within MISSED_MARGIN. Older ones
   * need no check: a member that is told of a removal tells the owner sooner than that. The newest alone is not enough:
   * 1. this node removes the value; 2. it hears of many older removals, late; 3. the owner, which had heard only of
   * those, has sent the value.
   */
  isUpToDate (isHeard: (ticket: Ticket) => boolean, group: string, key: string, tags: readonly string[]): boolean {
    // 1. this node hears of a removal; 2. it drops everything, and what it knew with it; 3. the owner, which has not
    //    heard yet, sends the value
    return this.#init.recent.isCompleteSince(this.#lately) && this.#heardLately(group, key, tags).every(isHeard)
  }

  /**
   * Whether {@link isUpToDate} holds for every value of a group. That spares an heir six hashes for each value that it
   * takes in.
   */
  areAllUpToDate (): boolean {
    return this.#init.recent.isCompleteSince(this.#lately) && this.#init.recent.ticketsSince(this.#lately).length === 0
  }

  /**
   * Whether a former owner's value is newer than all its removals that this node knows of.
   * @param isHeard - whether the former owner had heard of a removal before it sent the value
   */
  hasOutlived (isHeard: (ticket: Ticket) => boolean, group: string, key: string, tags: readonly string[]): boolean {
    const { recent, clock } = this.#init
    return (
      recent.isCompleteSince(clock.now() - TAKE_OVER_WINDOW) &&
      recent.concerning(group, key, tags, clock.now() - REMOVALS_KEPT_FOR).every(isHeard)
    )
  }

  /**
   * Whether this node can name each removal of a value since a time. 1. It removes a value that lies in a folder; 2.
   * other keys are set so often that it forgets that removal; 3. the value is read at last.
   */
  remembersAll (since: number): boolean {
    return this.#init.recent.isCompleteSince(since)
  }

  /**
   * Whether a value was removed so often lately that the owner may have heard of more removals than it sends with a
   * copy.
   */
  mayBeCut (group: string, key: string, tags: readonly string[]): boolean {
    return this.#heardLately(group, key, tags).length >= TOLD_WITH_COPY
  }

  get #lately (): number {
    return this.#init.clock.now() - MISSED_MARGIN
  }

  #heardLately (group: string, key: string, tags: readonly string[]): readonly Ticket[] {
    return this.#init.recent.concerning(group, key, tags, this.#lately, Infinity)
  }

  /**
   * Asks a member, and asks again if the question was already under way: it may predate the removal.
   * @returns undefined if the member has not heard enough, or answers too late
   */
  async #whenAsked (
    id: string,
    since: number,
    timeout: number,
    isEnough: (heard: Heard) => boolean
  ): Promise<Heard | undefined> {
    const { clock } = this.#init
    const begin = clock.now()
    for (;;) {
      // after a timeout the question stays open, for the keys that come next
      const heard = await within(clock, timeout, this.#ask(id, since), () => undefined)
      if (heard === undefined || isEnough(heard)) return heard
      if (heard.askedAt >= begin) return undefined
    }
  }

  /** Forgets what a member had heard of: a member that comes back under this id may be another process. */
  forget (id: string): void {
    this.#heard.delete(id)
  }

  /** Forgets what all members had heard of, when this node stops. */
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
      // asks for the whole log first: this member may have heard of a removal long after member `id` did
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
    putLast(this.#heard, id, heard, MAX_REMEMBERED)
    return heard
  }
}
