// Peers that are known by hearsay alone, or were given up before they were met. A table may name anybody, thousands that do not exist among them, and on the
// ring each of these would own keys that nobody answers for. So a peer that is named is looked up first, and becomes a member here when it has spoken for itself.

import { MAX_MEMBERS } from '../constants.js'
import { supersedes } from './member-record.js'
import { dialDelay } from './surroundings.js'
import { LeakyCount } from '../limits.js'
import type { Clock } from '../clock.js'
import type { MemberRecord } from './member-record.js'
import type { MembershipTransport, Timers } from './surroundings.js'

/**
 * Look-ups are spread over this many milliseconds per waiting stranger: a single stranger is looked up at once. Members that start together tell
 * of themselves by news meanwhile, and need no look-up.
 */
const SPREAD_PER_STRANGER = 50
const MAX_SPREAD = 3_000
/** See {@link dialDelay}. */
const DIAL_PATIENCE = 300
/** How many strangers are looked up at a time. */
const MAX_LOOKING = 8
/** Milliseconds that a connected stranger has to speak for itself. After that this node asks for its table. */
const WORD_PATIENCE = 500
/** Below this number of informants, idle ones are not worth pruning. */
const FEW_INFORMANTS = 64

export interface StrangersInit {
  self: string
  transport: Pick<MembershipTransport, 'connect' | 'exchange' | 'pingBy'>
  clock: Clock
  timers: Timers
  random: () => number
  /** Called when a member has named far more peers that do not exist than an honest member would. */
  onLie: (informant: string, what: string) => void
}

interface Stranger {
  /** By peer id of the informant: what it says of the stranger. */
  readonly words: Map<string, MemberRecord>
  isDue: boolean
  /** The informants on whose word the stranger is being looked up; empty = it is not being looked up yet. */
  lookedUpFor: string[]
}

export class Strangers {
  readonly #init: StrangersInit
  readonly #waiting = new Map<string, Stranger>()
  readonly #informants = new Map<string, Informant>()
  #looking = 0

  constructor (init: StrangersInit) {
    this.#init = init
  }

  get size (): number {
    return this.#waiting.size
  }

  get ids (): string[] {
    return [...this.#waiting.keys()]
  }

  /** The addresses at which a stranger may be. Those that most informants name come first, so that a lie does not hide a peer that exists. */
  addressesOf (id: string): readonly string[] {
    const said = new Map<string, number>()
    for (const { addresses } of this.#waiting.get(id)?.words.values() ?? []) {
      for (const address of new Set(addresses)) said.set(address, (said.get(address) ?? 0) + 1)
    }
    return [...said].sort(([, one], [, other]) => other - one).map(([address]) => address)
  }

  /** A peer's table names a member that is not known here, or that is held dead without ever having been met. */
  introduce (by: string, record: MemberRecord): void {
    const { id } = record
    const stranger = this.#waiting.get(id)
    const known = stranger?.words.get(by)
    if (stranger !== undefined && known !== undefined) {
      if (supersedes(record, known)) stranger.words.set(by, record)
      return
    }
    const informant = this.#informant(by)
    if (!informant.mayName(this.#init.clock.now())) return
    if (stranger === undefined && this.#waiting.size >= MAX_MEMBERS) return
    informant.waiting++
    if (stranger !== undefined) stranger.words.set(by, record)
    else this.#await(id, { words: new Map([[by, record]]), isDue: false, lookedUpFor: [] })
  }

  /** A peer is no stranger any more: it has spoken for itself, or is known to have gone. */
  settle (id: string): void {
    const stranger = this.#waiting.get(id)
    if (stranger === undefined) return
    this.#remove(id, stranger)
    this.#next()
  }

  /** Resets the state after the timers were cleared. */
  clear (): void {
    this.#waiting.clear()
    this.#informants.clear()
    this.#looking = 0
  }

  #await (id: string, stranger: Stranger): void {
    const { self, timers, random } = this.#init
    this.#waiting.set(id, stranger)
    const spread = Math.min(MAX_SPREAD, SPREAD_PER_STRANGER * this.#waiting.size)
    timers.after(dialDelay({ self, other: id, spread, patience: DIAL_PATIENCE, random }), () => {
      stranger.isDue = true
      this.#next()
    })
  }

  #next (): void {
    const now = this.#init.clock.now()
    for (const [id, stranger] of this.#waiting) {
      if (this.#looking >= MAX_LOOKING) return
      if (!stranger.isDue || stranger.lookedUpFor.length > 0) continue
      const informants = [...stranger.words.keys()]
      if (informants.some(by => this.#informant(by).mayLookUp(now))) void this.#lookUp(id, stranger, informants)
    }
  }

  async #lookUp (id: string, stranger: Stranger, informants: string[]): Promise<void> {
    const { transport, timers } = this.#init
    stranger.lookedUpFor = informants
    for (const by of informants) this.#informant(by).looking++
    this.#looking++
    const isWaiting = (): boolean => this.#waiting.get(id) === stranger
    const outcome = await transport.connect(id)
    if (outcome === 'connected' && isWaiting()) {
      await timers.pause(WORD_PATIENCE)
      if (isWaiting()) await transport.exchange(id).catch(() => {})
    }
    // a firewall may refuse for a member that is well: the informant then still hears it
    const [informant = ''] = informants
    const isRefused = outcome === 'refused' && isWaiting() && await transport.pingBy(informant, id, WORD_PATIENCE) !== 'answers'
    if (!isWaiting()) return
    this.#remove(id, stranger)
    for (const by of informants) this.#namedInVain(by, isRefused)
    this.#next()
  }

  #namedInVain (by: string, isRefused: boolean): void {
    const verdict = this.#informant(by).namedInVain(isRefused, this.#init.clock.now())
    if (verdict === 'heard') return
    for (const [id, stranger] of this.#waiting) if (stranger.words.has(by)) this.#forgetWord(id, stranger, by)
    if (verdict === 'lying') this.#init.onLie(by, 'its table names members that are not there')
  }

  /** Forgets what an informant says of a stranger, unless the stranger is being looked up on its word: a look-up goes on to its end. */
  #forgetWord (id: string, stranger: Stranger, by: string): void {
    if (stranger.lookedUpFor.includes(by)) return
    stranger.words.delete(by)
    this.#informant(by).waiting--
    if (stranger.words.size === 0) this.#waiting.delete(id)
  }

  #remove (id: string, stranger: Stranger): void {
    this.#waiting.delete(id)
    for (const by of stranger.words.keys()) this.#informant(by).waiting--
    for (const by of stranger.lookedUpFor) this.#informant(by).looking--
    if (stranger.lookedUpFor.length > 0) this.#looking--
  }

  #informant (id: string): Informant {
    let informant = this.#informants.get(id)
    if (informant === undefined) {
      if (this.#informants.size >= FEW_INFORMANTS) this.#prune()
      this.#informants.set(id, informant = new Informant())
    }
    return informant
  }

  #prune (): void {
    const now = this.#init.clock.now()
    for (const [id, informant] of this.#informants) if (informant.isIdle(now)) this.#informants.delete(id)
  }
}

/** How many strangers may wait to be looked up on one member's word. The member's next table names the others again. */
export const MAX_WAITING = 256
/** How many of these are looked up at a time: a silent address takes seconds, and the strangers that other members name must not wait for it. */
const MAX_LOOKING_FOR_ONE = 2
/** After a member has named this many strangers in vain, nobody that it names is looked up before half of these are forgotten. */
export const MAX_IN_VAIN = 32
const FORGOTTEN_PER_SECOND = 1

/**
 * How far this node listens to one member whose tables name strangers. Honest members name peers that exist, which costs them nothing. Only strangers that
 * were named in vain count against a member, and they are forgotten with time.
 */
export class Informant {
  /** Strangers that wait on this member's word. */
  waiting = 0
  /** How many of these are being looked up. */
  looking = 0
  readonly #inVain = new LeakyCount(FORGOTTEN_PER_SECOND)
  /** How many of the strangers named in vain were refused by their host, since `#inVain` was last 0. */
  #refused = 0
  #isIgnored = false

  /** Whether one more stranger may wait on this member's word. @param now - {@link Clock.now} */
  mayName (now: number): boolean {
    return this.waiting < MAX_WAITING && this.#isHeard(now)
  }

  mayLookUp (now: number): boolean {
    return this.looking < MAX_LOOKING_FOR_ONE && this.#isHeard(now)
  }

  /**
   * A stranger that this member named was not found.
   *
   * @param isRefused - the stranger's host says that nobody listens there; false = it cannot be reached from here
   * @returns 'ignored' = nobody that this member names is looked up for a while; 'lying' = moreover, it must have made up most of them
   */
  namedInVain (isRefused: boolean, now: number): 'heard' | 'ignored' | 'lying' {
    if (this.#inVain.left(now) === 0) this.#refused = 0
    this.#inVain.add(1, now)
    if (isRefused) this.#refused++
    if (this.#inVain.left(now) < MAX_IN_VAIN || this.#isIgnored) return 'heard'
    this.#isIgnored = true
    const isLying = this.#refused > MAX_IN_VAIN / 2
    this.#refused = 0
    return isLying ? 'lying' : 'ignored'
  }

  /** Whether this member may be forgotten: nothing is held against it, and nobody waits on its word. */
  isIdle (now: number): boolean {
    return this.waiting === 0 && this.#inVain.left(now) === 0
  }

  #isHeard (now: number): boolean {
    if (this.#inVain.left(now) <= MAX_IN_VAIN / 2) this.#isIgnored = false
    return !this.#isIgnored
  }
}
