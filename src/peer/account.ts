// Keeps account of each peer: what it has under way here over all its streams and connections, what it may still ask for, and which rules it broke.

import { MAX_LONG_BYTES, MAX_SERVED_BYTES, MAX_SERVED_REQUESTS, MAX_FORGIVEN_OFFENCES, MAX_OFFENDERS, MAX_REFUSAL, MIN_REFUSAL, OFFENCES_KEPT_FOR, OFFENCE_WINDOW } from '../constants.js'
import { OverloadedError, ProtocolViolationError } from '../errors.js'
import { LeakyCount, putLast } from '../limits.js'
import { RATES } from '../wire/messages.js'
import { Share } from './fair-turns.js'
import type { Clock, Timer } from '../clock.js'
import type { RateName } from '../wire/messages.js'

export class Account {
  readonly requests = new Lane(true)
  /** Removals are counted separately: see {@link Message.lane}. */
  readonly removals = new Lane(false)
  readonly share = new Share()
  /** How many streams the peer has open for table swaps. */
  tables = 0
  /** One function per stream of the peer: returns the bytes of large values that wait to be sent on it. */
  readonly #queues = new Set<() => number>()
  /** By group, the size in bytes of the last large value that found no room. Deleted once there is room for it. */
  readonly leftOut = new Map<string, number>()
  readonly #allowance = new Allowance()
  readonly #clock: Clock

  constructor (clock: Clock) {
    this.#clock = clock
  }

  /** @throws ProtocolViolationError when the peer has asked for more than any honest peer asks for */
  spend (rate: RateName, cost?: number): void {
    this.#allowance.spend(rate, this.#clock.now(), cost)
  }

  /** @returns a function to call when the stream has ended */
  addQueue (longBytes: () => number): () => void {
    this.#queues.add(longBytes)
    return () => { this.#queues.delete(longBytes) }
  }

  /** Checks that one more large value fits, over all the peer's streams; the writer checks each single stream. It always fits if none waits. @throws OverloadedError */
  checkLong (group: string, bytes: number): void {
    this.leftOut.set(group, bytes)
    const reason = this.whyNotToLoad(group)
    if (reason !== undefined) throw new OverloadedError(reason)
  }

  /**
   * Why this node loads nothing of a group for the peer. A peer that was refused a large value of the group has to read first, until there is room for as
   * much. Otherwise a peer that asks and never reads would have this node load without end.
   *
   * @returns undefined = there is room
   */
  whyNotToLoad (group: string): string | undefined {
    const leftOut = this.leftOut.get(group)
    if (leftOut === undefined) return undefined
    let sum = 0
    for (const longBytes of this.#queues) sum += longBytes()
    if (sum > 0 && sum + leftOut > MAX_LONG_BYTES) return `${sum} bytes of large values wait for one peer`
    this.leftOut.delete(group)
    return undefined
  }

  /** Whether the peer has nothing under way and its full allowance, so that this account equals a new one. */
  get isIdle (): boolean {
    return this.requests.open + this.removals.open + this.tables + this.#queues.size === 0 && this.#allowance.isWhole(this.#clock.now())
  }
}

/** Rate limits for one peer's requests that cost this node, or others, more than they cost the peer. See RATES: no honest peer comes near. */
export class Allowance {
  readonly #spent = new Map<RateName, LeakyCount>()

  /**
   * @param now - {@link Clock.now}
   * @throws ProtocolViolationError when the peer exceeds the rate
   */
  spend (rate: RateName, now: number, cost = 1): void {
    const { burst, perSecond, what } = RATES[rate]
    let spent = this.#spent.get(rate)
    if (spent === undefined) this.#spent.set(rate, spent = new LeakyCount(perSecond))
    // the count stops at `burst`, so the excess does not become a debt
    if (!spent.add(cost, now, burst)) throw new ProtocolViolationError(`more than ${burst} ${what} at once, or ${perSecond} in a second`)
  }

  /** Whether the full allowance is available again. */
  isWhole (now: number): boolean {
    return [...this.#spent.values()].every(spent => spent.left(now) === 0)
  }
}

/** The requests of one peer that this node works on. Their number and their bytes are limited. */
export class Lane {
  /** Whether a refused request counts as the peer's fault. False for removals: the peer may only pass on what other members ask of it. */
  readonly isOwn: boolean
  /** How many requests are being worked on. At 0 there is always room. */
  open = 0
  #bytes = 0

  constructor (isOwn: boolean) {
    this.isOwn = isOwn
  }

  /**
   * This node refuses a request rather than leave it unread: behind it come the pings that tell a slow load from a dead peer. The reason is a text and no error, so that
   * a peer that floods this node costs it little.
   *
   * @returns why there is no room for one more; undefined = there is
   */
  refusal (bytes: number): string | undefined {
    if (this.open >= MAX_SERVED_REQUESTS) return `${this.open} requests of one peer are being worked on`
    if (this.open > 0 && this.#bytes + bytes > MAX_SERVED_BYTES) return `requests of ${this.#bytes} bytes of one peer are being worked on`
    return undefined
  }

  enter (bytes: number): void {
    this.open++
    this.#bytes += bytes
  }

  leave (bytes: number): void {
    this.open--
    this.#bytes -= bytes
  }
}

// Remembers which peers broke the rules. One offence may be a mistake, and costs the peer its stream. A peer that goes on is refused, for longer each
// time. This class only decides; callbacks carry out the refusal.

export interface OffencesInit {
  clock: Clock
  /** Called like a libp2p logger. Logs an offender once per OFFENCE_WINDOW, and each time that it is refused. */
  log: (format: string, ...args: unknown[]) => void
  /** Called when this node begins to refuse a peer. */
  onRefused: (id: string) => void
  /** Called when the refusal ends. */
  onReadmitted: (id: string) => void
}

/** What is remembered of one peer. */
interface Offender {
  /** Times of the peer's recent offences, at most MAX_FORGIVEN_OFFENCES of them. */
  offences: number[]
  /** How often it was refused. */
  terms: number
  /** When it last offended, or was let in again. */
  since: number
  /** When the peer was last logged. */
  loggedAt: number
  /** Set while it is refused. */
  timer: Timer | undefined
}

const CUT_OFF = 'cutting off %s: %s'

export class Offences {
  readonly #init: OffencesInit
  /** Ordered by `since`, oldest first. At most MAX_OFFENDERS. */
  readonly #offenders = new Map<string, Offender>()
  /** By peer id, when {@link remark} last logged the peer. */
  readonly #remarkedAt = new Map<string, number>()

  constructor (init: OffencesInit) {
    this.#init = init
  }

  isRefused (id: string): boolean {
    return this.#offenders.get(id)?.timer !== undefined
  }

  /** Counts an offence. @param what - what the peer did, for the log */
  note (id: string, what: string): void {
    const now = this.#init.clock.now()
    const offender = this.#of(id, now)
    // what the peer sent before it was refused may still be on its way
    if (offender.timer !== undefined) return
    offender.offences = [...offender.offences.filter(at => now - at < OFFENCE_WINDOW), now]
    if (offender.offences.length > MAX_FORGIVEN_OFFENCES) this.#refuse(id, offender, what)
    else this.#sayNowAndThen(offender, id, what, now)
  }

  /** Logs that a peer is cut off for what may not be its fault. This is no offence, and does not prolong the memory of earlier ones. */
  remark (id: string, what: string): void {
    const now = this.#init.clock.now()
    if (this.isRefused(id) || now - (this.#remarkedAt.get(id) ?? -Infinity) < OFFENCE_WINDOW) return
    putLast(this.#remarkedAt, id, now, MAX_OFFENDERS)
    this.#init.log(CUT_OFF, id, what)
  }

  /** Forgets everybody. Nobody is readmitted: the node stops. */
  clear (): void {
    for (const { timer } of this.#offenders.values()) if (timer !== undefined) this.#init.clock.clearTimeout(timer)
    this.#offenders.clear()
    this.#remarkedAt.clear()
  }

  #refuse (id: string, offender: Offender, what: string): void {
    const { clock, onRefused } = this.#init
    const term = Math.min(MAX_REFUSAL, MIN_REFUSAL * 2 ** offender.terms)
    const count = offender.offences.length
    offender.terms++
    offender.offences = []
    offender.timer = clock.setTimeout(() => { this.#readmit(id, offender) }, term)
    this.#say(offender, 'refusing %s for %d ms, after %d offences: %s', id, term, count, what)
    onRefused(id)
  }

  #readmit (id: string, offender: Offender): void {
    offender.timer = undefined
    offender.since = this.#init.clock.now()
    this.#offenders.delete(id)
    this.#offenders.set(id, offender)
    this.#init.onReadmitted(id)
  }

  #sayNowAndThen (offender: Offender, id: string, what: string, now: number): void {
    if (now - offender.loggedAt >= OFFENCE_WINDOW) this.#say(offender, CUT_OFF, id, what)
  }

  #say (offender: Offender, format: string, ...args: unknown[]): void {
    offender.loggedAt = this.#init.clock.now()
    this.#init.log(format, ...args)
  }

  #of (id: string, now: number): Offender {
    const known = this.#offenders.get(id)
    this.#offenders.delete(id)
    const isClean = known !== undefined && known.timer === undefined && now - known.since >= OFFENCES_KEPT_FOR
    const offender = known === undefined || isClean ? { offences: [], terms: 0, since: now, loggedAt: -Infinity, timer: undefined } : known
    offender.since = now
    this.#offenders.set(id, offender)
    if (this.#offenders.size > MAX_OFFENDERS) this.#forgetOldest()
    return offender
  }

  /** More than MAX_OFFENDERS offenders means one attacker under many names. If the oldest is still refused, it is let in early. */
  #forgetOldest (): void {
    const [oldest] = this.#offenders
    if (oldest === undefined) return
    const [id, { timer }] = oldest
    this.#offenders.delete(id)
    if (timer === undefined) return
    this.#init.clock.clearTimeout(timer)
    this.#init.onReadmitted(id)
  }
}
