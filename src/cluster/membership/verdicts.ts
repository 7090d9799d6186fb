// What this node believes about each other member, and what changes its mind: the member's own word, the word of
// others, any of which may be mistaken, and the member's silence.

import { areClientOnly, describedBy, isPresent, supersedes } from './member-record.js'
import type { Clock } from '../../util/clock.js'
import type { DeathNotices } from './announcements.js'
import type { Detector } from './detector.js'
import type { MemberRecord, MemberTable } from './member-record.js'
import type { Strangers } from './strangers.js'
import type { Timing } from '../../api/types/groupcache.js'

export interface MemberChange {
  kind: 'join' | 'leave' | 'fail' | 'update'
  member: MemberRecord
  /**
   * Set only with 'fail': the member's host refuses connections, and no other member hears it. Otherwise it may only be
   * silent.
   */
  hasEnded?: true
}

export interface VerdictsInit {
  self: string
  clock: Clock
  table: MemberTable
  detector: Pick<Detector, 'probe' | 'order' | 'awake'>
  notices: DeathNotices
  strangers: Pick<Strangers, 'introduce' | 'settle' | 'clear'>
  timing: Timing
  publish: (news: MemberRecord) => void
  onChange: (change: MemberChange) => void
}

/**
 * A node that is alone can ask only the first member that it meets, its sponsor, who else there is. It takes the
 * sponsor's tables on trust for this many milliseconds. Otherwise a newcomer would own far too many keys until it had
 * met all the others; and nodes that start together have to meet only their seed.
 */
export const SPONSORED_FOR = 30_000
/** The most members that get their last probe in one period. */
const MAX_TRIALS = 16

export class Verdicts {
  readonly #init: VerdictsInit
  readonly #suspicions: Suspicions
  /** By peer id: reports of the death of a member that seems well here. This node probes each such member. */
  readonly #reported = new Map<string, MemberRecord>()
  /** Suspected members whose time is up, and that are probed one last time. */
  readonly #onTrial = new Set<string>()
  #sponsor: { readonly id: string, readonly until: number } | undefined

  constructor (init: VerdictsInit) {
    this.#init = init
    this.#suspicions = new Suspicions(init.timing)
  }

  clear (): void {
    this.#suspicions.clear()
    this.#reported.clear()
    this.#onTrial.clear()
    this.#init.notices.clear()
    this.#init.detector.order.clear()
    this.#init.strangers.clear()
    this.#sponsor = undefined
  }

  /** The member whose tables this node takes on trust; undefined = none. */
  get sponsor (): string | undefined {
    return this.#sponsor !== undefined && this.#init.clock.now() < this.#sponsor.until ? this.#sponsor.id : undefined
  }

  /** Takes a member's word for what it says of itself. @returns whether that member was not known */
  takeOwnWord (record: MemberRecord): boolean {
    return this.#take(record, { isOwnWord: true })
  }

  #take (record: MemberRecord, { isOwnWord = false, hasEnded = false } = {}): boolean {
    const { table, clock, detector, notices, strangers, onChange } = this.#init
    // this node knows nobody yet, or any more. 1. A store gives up two serverless functions, which are frozen; 2. one
    // wakes an hour later; 3. its table names the other one as alive
    if (
      isOwnWord &&
      isPresent(record) &&
      table.presentCount <= 1 &&
      (record.weight > 0 || this.#sponsor === undefined)
    ) { this.#sponsor = { id: record.id, until: clock.now() + SPONSORED_FOR } }
    // the last table of a store that leaves still names its clients
    if (areClientOnly(record) && isPresent(record) && areClientOnly(...table.present())) return false
    const known = table.get(record.id)
    const merged = table.merge(record, clock.now())
    if (merged === 'old') {
      if (isOwnWord && known !== undefined) this.#complete(known, record)
      return false
    }
    const was = merged.before !== undefined && isPresent(merged.before)
    const is = isPresent(record)
    if (record.state !== 'suspect') this.#settle(record.id)
    strangers.settle(record.id)
    if (is && !was) {
      detector.order.add(record.id)
      notices.withdraw(record.id)
      onChange({ kind: 'join', member: record })
    } else if (was && !is) {
      detector.order.delete(record.id)
      onChange({ kind: record.state === 'left' ? 'leave' : 'fail', member: record, ...hasEnded ? { hasEnded } : {} })
      if (!areClientOnly(record) && areClientOnly(...table.present())) this.#forgetClients()
    } else if (is) {
      onChange({ kind: 'update', member: record })
    }
    return is && merged.before === undefined
  }

  /**
   * The last member that linked the client-only members has gone, so their silence says nothing. This node forgets
   * them without a verdict, and learns of them from the next store as a new process does.
   */
  #forgetClients (): void {
    const { self, table } = this.#init
    for (const record of table.all()) {
      if (record.id === self || !areClientOnly(record)) continue
      this.#take({ ...record, state: 'left' })
      table.delete(record.id)
    }
  }

  /**
   * Fills in a member's optional fields. 1. A peer tells of the member, and leaves them out; 2. the member sends them
   * itself, at the same incarnation.
   */
  #complete (known: MemberRecord, record: MemberRecord): void {
    const { table, onChange } = this.#init
    const complete = describedBy(record, known)
    if (complete === known || record.incarnation !== known.incarnation || !isPresent(known)) return
    table.complete(complete)
    onChange({ kind: 'update', member: complete })
  }

  /** Takes in a record of another member, from the table of `from`. @returns whether that member was not known */
  takeSecondHand (from: string, told: MemberRecord): boolean {
    const { table, detector, strangers } = this.#init
    const known = table.get(told.id)
    const record = fromTable(told, known)
    if (known !== undefined && !supersedes(record, known)) {
      // 1. two members give each other up before they have met; 2. both are well. Neither redials the other, nor hears
      //    that it is held dead
      if (known.state === 'dead' && isPresent(record) && !table.hasMet(record.id)) strangers.introduce(record)
      return false
    }
    if (known !== undefined && record.state === 'suspect' && !this.#isMember(from)) return false
    // two client-only members cannot look each other up
    if (!this.#isTrusted(from, known) && !areClientOnly(record, table.get(this.#init.self))) {
      // the death of a member that is not known here changes nothing
      if (isPresent(record)) strangers.introduce(record)
      return false
    }
    const isNew = this.#take(record)
    // a peer that passes a suspicion on is no further accuser
    if (record.state === 'suspect' && table.get(record.id) === record) {
      this.#suspicions.begin(record.id, detector.awake.now())
    }
    return isNew
  }

  /**
   * Takes in news that accuses another member. An accusation of an unknown member, or by a peer that is no member, is
   * ignored.
   */
  hearAccusation (accuser: string, told: MemberRecord): void {
    const { table, detector, notices, strangers } = this.#init
    const known = table.get(told.id)
    const news = describedBy(known, told)
    if (known === undefined || !this.#isMember(accuser)) return
    if (news.state === 'dead' && known.state === 'dead' && news.incarnation >= known.incarnation) {
      notices.withdraw(news.id)
    }
    if (news.state === 'dead' && isPresent(known)) {
      // the accuser may be wrong, even about a suspected member, and a probe costs little
      if (!supersedes(news, known)) return
      this.#reported.set(news.id, news)
      void detector.probe(news.id)
      return
    }
    if (isPresent(news) && !this.#isTrusted(accuser, known)) {
      // the accuser believes that the member is back
      if (supersedes(news, known)) strangers.introduce(news)
      return
    }
    this.#take(news)
    if (news.state === 'suspect' && table.get(news.id)?.state === 'suspect') {
      this.#suspicions.accuse(news.id, accuser, detector.awake.now())
    }
  }

  /** A member has answered. @returns whether others doubt it all the same, so that it had better contradict them */
  answered (id: string): boolean {
    this.#init.table.meet(id)
    this.#onTrial.delete(id)
    const isSuspected = this.#suspicions.heard(id, this.#init.detector.awake.now())
    return this.#reported.delete(id) || isSuspected
  }

  /** Neither this node nor those that it asked hear a member. */
  silent (id: string): void {
    const { self, table, detector, publish } = this.#init
    const record = table.get(id)
    if (record === undefined || !isPresent(record)) return
    const reported = this.#reported.get(id)
    this.#reported.delete(id)
    // later news of the member may have come since that report
    if (reported !== undefined && supersedes(reported, record)) {
      this.#take(reported)
      return
    }
    if (this.#onTrial.has(id)) {
      this.dead(id)
      return
    }
    const news: MemberRecord = { ...record, state: 'suspect' }
    this.#take(news)
    if (this.#suspicions.accuse(id, self, detector.awake.now())) publish(news)
  }

  /** This node gives a member up, and tells the others. @param hasEnded - see {@link MemberChange.hasEnded} */
  dead (id: string, hasEnded = false): void {
    const { table, notices } = this.#init
    const record = table.get(id)
    if (record === undefined || !isPresent(record)) return
    const news: MemberRecord = { ...record, state: 'dead' }
    this.#take(news, { hasEnded })
    notices.post(news, table.presentCount)
  }

  /**
   * Once a period: probes suspected members whose time to contradict is up one last time. Those that do not answer are
   * given up.
   */
  tryTheSilent (): void {
    const { table, detector } = this.#init
    for (const id of this.#suspicions.due(detector.awake.now(), table.presentCount).slice(0, MAX_TRIALS)) {
      this.#onTrial.add(id)
      void detector.probe(id)
    }
  }

  /**
   * Whether a peer's word about another is enough: the sponsor's always is, and anybody's about a present member.
   * Otherwise a member has to speak for itself.
   */
  #isTrusted (by: string, known: MemberRecord | undefined): boolean {
    return by === this.sponsor || (known !== undefined && isPresent(known))
  }

  #isMember (id: string): boolean {
    const record = this.#init.table.get(id)
    return record !== undefined && isPresent(record)
  }

  #settle (id: string): void {
    this.#suspicions.end(id)
    this.#reported.delete(id)
    this.#onTrial.delete(id)
  }
}

/**
 * Interprets a record from a peer's table. If it calls a member dead that is present here, that counts as a suspicion:
 * the peer may just have lost sight of the member, and a live member will say so. A member's groups are taken from its
 * own word alone.
 */
function fromTable (told: MemberRecord, known: MemberRecord | undefined): MemberRecord {
  const record = describedBy({ ...known, lease: told.lease }, told)
  return isPresent(record) || known === undefined || !isPresent(known) ? record : { ...record, state: 'suspect' }
}

/** This many further accusers cut the time to contradict to its minimum. */
const CONFIRMATIONS = 3

interface Suspicion {
  /**
   * When the suspicion began, or the member last answered. Awake time: a node that was asleep has heard no word of
   * defence.
   */
  since: number
  accusers: Set<string>
}

/**
 * Members that are suspected, and when each is given up unless it says that it is alive. The more members suspect it
 * independently, the sooner: Lifeguard's LHA-Suspicion (Dadgar, Phillips, Currey 2017, §III.B).
 */
export class Suspicions {
  readonly #timing: Pick<Timing, 'suspicionMin' | 'suspicionMax'>
  readonly #running = new Map<string, Suspicion>()

  constructor (timing: Pick<Timing, 'suspicionMin' | 'suspicionMax'>) {
    this.#timing = timing
  }

  /** A peer's table says that the member is suspected. */
  begin (id: string, now: number): void {
    if (!this.#running.has(id)) this.#running.set(id, { since: now, accusers: new Set() })
  }

  /** @returns whether the word of this accuser counts: not twice, and not when enough others have spoken */
  accuse (id: string, accuser: string, now: number): boolean {
    const suspicion = this.#running.get(id)
    if (suspicion === undefined) {
      this.#running.set(id, { since: now, accusers: new Set([accuser]) })
      return true
    }
    if (suspicion.accusers.has(accuser) || suspicion.accusers.size > CONFIRMATIONS) return false
    suspicion.accusers.add(accuser)
    return true
  }

  /**
   * The member has answered this node, and gets all its time to contradict once more.
   * @returns whether it is suspected
   */
  heard (id: string, now: number): boolean {
    const suspicion = this.#running.get(id)
    if (suspicion === undefined) return false
    suspicion.since = now
    suspicion.accusers.clear()
    return true
  }

  /** The member has said that it is alive, or is known to be dead. */
  end (id: string): void {
    this.#running.delete(id)
  }

  clear (): void {
    this.#running.clear()
  }

  /** Suspected members whose time is up. @param size - number of members, this one included */
  due (now: number, size: number): string[] {
    if (this.#running.size === 0) return []
    return [...this.#running]
      .filter(([, { since, accusers }]) => now - since >= this.#patience(Math.max(0, accusers.size - 1), size))
      .map(([id]) => id)
  }

  #patience (confirmations: number, size: number): number {
    // members that are suspected themselves, as after a machine has gone with several, confirm nothing
    const expected = Math.min(CONFIRMATIONS, Math.max(0, size - 1 - this.#running.size))
    const { suspicionMin, suspicionMax } = this.#timing
    return scale(size) * suspicionTime(confirmations, expected, suspicionMin, suspicionMax)
  }
}

/**
 * Milliseconds until a suspected member is given up, with `confirmations` of the `expected` ones:
 *
 *     max(min, max − (max − min) · ln(confirmations + 1) ⁄ ln(expected + 1)),     min when none are to be expected
 */
export function suspicionTime (confirmations: number, expected: number, min: number, max: number): number {
  if (expected <= 0) return min
  return Math.max(min, max - (max - min) * (Math.log(confirmations + 1) / Math.log(expected + 1)))
}

/**
 * In a large cluster news takes longer to reach all members, and so does the answer of the accused: log₁₀(n ⁄ 10), at
 * least 1.
 */
function scale (size: number): number {
  return Math.max(1, Math.log10(size / 10))
}
