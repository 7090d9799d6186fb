// How members that know little of each other get to know the rest, and what a member tells all others: that it is
// there, that it is alive, that another is dead.

import type { Timers } from './surroundings.js'
import type { MemberRecord } from './member-record.js'

/**
 * Mean pause in milliseconds. A node that learns of new members keeps asking one random member at a time, until it
 * learns nothing new: that spreads a mass join in a few rounds, even while everybody is connected to one seed only.
 */
const ASK_ON_AFTER = 200
/**
 * Milliseconds after which the node tells the others of itself: new members may not know it. Gossip links take a moment
 * to form.
 */
const ANNOUNCE_AFTER = 1_000
/**
 * Where many members start at once, each learns of new ones all the time, and each announcement costs each other member
 * a signature to check. So a node rests before it repeats its announcement: this many milliseconds for each member
 * beyond a few.
 */
const REST_PER_MEMBER = 400
const FEW_MEMBERS = 8
/** The longest rest, in milliseconds. Tables are swapped by then anyway. */
const MAX_REST = 30_000
/**
 * Newcomers may come to a busy seed with long gaps, and their announcements get lost while gossip links form. So among
 * more than `many` members a node asks its sponsor again after the last new member, `times` times and `every` ms apart:
 * a table costs two members time, an announcement all of them.
 */
const ASK_AGAIN = { many: 16, times: 3, every: 3_000 }

export interface AcquaintanceInit {
  timers: Timers
  random: () => number
  /** How many members there are. */
  size: () => number
  /** Asks a random member whom it knows. */
  ask: () => void
  /** Asks the member whose tables this node takes on trust, if there is one. */
  askSponsor: () => void
  /** Tells everybody of this node. */
  tell: () => void
}

export class Acquaintance {
  readonly #init: AcquaintanceInit
  #isAskingOn = false
  #isAnnouncing = false
  /** How often the sponsor is still to be asked again; 0 = no timer runs for that. */
  #asksLeft = 0
  /** Set during the rest after an announcement; `isDue` = another announcement follows the rest. */
  #rest: { isDue: boolean } | undefined

  constructor (init: AcquaintanceInit) {
    this.#init = init
  }

  /** Called when this node hears of a member that it did not know. */
  spread (): void {
    this.askOn()
    if (this.#init.size() > ASK_AGAIN.many) {
      if (this.#asksLeft === 0) this.#askAgain()
      this.#asksLeft = ASK_AGAIN.times
    }
    if (this.#rest === undefined) this.announce()
    else this.#rest.isDue = true
  }

  announce (): void {
    const { timers, tell, ask } = this.#init
    if (this.#isAnnouncing) return
    this.#isAnnouncing = true
    timers.after(ANNOUNCE_AFTER, () => {
      this.#isAnnouncing = false
      tell()
      ask()
      this.#takeRest()
    })
  }

  #askAgain (): void {
    this.#init.timers.after(ASK_AGAIN.every, () => {
      this.#init.askSponsor()
      if (--this.#asksLeft > 0) this.#askAgain()
    })
  }

  #takeRest (): void {
    const ms = Math.min(MAX_REST, REST_PER_MEMBER * Math.max(0, this.#init.size() - FEW_MEMBERS))
    const rest = this.#rest = ms === 0 ? undefined : { isDue: false }
    if (rest === undefined) return
    this.#init.timers.after(ms, () => {
      if (this.#rest !== rest) return
      this.#rest = undefined
      if (rest.isDue) this.announce()
    })
  }

  /** Resets the state after the timers were cleared. */
  stop (): void {
    this.#isAskingOn = this.#isAnnouncing = false
    this.#asksLeft = 0
    this.#rest = undefined
  }

  /** Asks a random member soon. Further calls until then add nothing. */
  askOn (): void {
    const { timers, random, ask } = this.#init
    if (this.#isAskingOn) return
    this.#isAskingOn = true
    timers.after(ASK_ON_AFTER * (0.5 + random()), () => {
      this.#isAskingOn = false
      ask()
    })
  }
}

/**
 * Milliseconds between two refutations; the next one answers all that was said meanwhile. Far less than any suspicion
 * lasts.
 */
const REFUTATION_PAUSE = 250

export interface RefutationsInit {
  timers: Timers
  /** Says that this node is alive, at an incarnation above the given one. */
  contradict: (incarnation: number) => void
}

/** Contradicts what is said of this node: at once, but no more often than the others can use it. */
export class Refutations {
  readonly #init: RefutationsInit
  /**
   * The highest incarnation at which others said something false of this node; undefined = nothing is to be
   * contradicted.
   */
  #claimed: number | undefined
  #isPausing = false

  constructor (init: RefutationsInit) {
    this.#init = init
  }

  /** @param incarnation - at which another member says something false of this node */
  refute (incarnation: number): void {
    this.#claimed = Math.max(incarnation, this.#claimed ?? 0)
    if (!this.#isPausing) this.#speak()
  }

  /** Resets the state after the timers were cleared. */
  stop (): void {
    this.#claimed = undefined
    this.#isPausing = false
  }

  #speak (): void {
    const { timers, contradict } = this.#init
    if (this.#claimed === undefined) return
    this.#isPausing = true
    timers.after(REFUTATION_PAUSE, () => {
      this.#isPausing = false
      this.#speak()
    })
    const claimed = this.#claimed
    this.#claimed = undefined
    contradict(claimed)
  }
}

/** The survivors spread their notices over this many milliseconds per member, up to MAX_SPREAD. */
const SPREAD_PER_MEMBER = 5
const MAX_SPREAD = 500

export interface DeathNoticesInit {
  timers: Timers
  random: () => number
  publish: (news: MemberRecord) => void
}

/**
 * When a process is killed, all members that were connected to it notice at the same moment. It is enough that a single
 * one of them tells the members that could not see it.
 */
export class DeathNotices {
  readonly #init: DeathNoticesInit
  readonly #waiting = new Map<string, MemberRecord>()

  constructor (init: DeathNoticesInit) {
    this.#init = init
  }

  /** Tells of a death soon, unless another member does first. @param size - number of members */
  post (news: MemberRecord, size: number): void {
    const { timers, random, publish } = this.#init
    this.#waiting.set(news.id, news)
    timers.after(random() * Math.min(MAX_SPREAD, SPREAD_PER_MEMBER * size), () => {
      if (this.#waiting.get(news.id) !== news) return
      this.#waiting.delete(news.id)
      publish(news)
    })
  }

  /** Drops all waiting notices, after the timers were cleared. */
  clear (): void {
    this.#waiting.clear()
  }

  /** Drops a notice: another member has told of the death, or the member lives. */
  withdraw (id: string): void {
    this.#waiting.delete(id)
  }
}
