// Tells an outage of what a loader asks, such as a database, from single records that are bad. In an outage values stop coming that came at some rate
// before: so this counts the values that would have come by now. Records that are bad leave the rate of the others as it is; and where all others are in
// memory, so that nothing else is loaded, they are few of the gets.

/** Milliseconds over which the rate is taken, at least. */
const SPAN = 10_000
const LEAST_SPAN = 5_000
/** A load may take so many times as long as most before it is missed. */
const PATIENCE = 3
/** Milliseconds for which no load is overdue, however quick most are. */
const LEAST_PATIENCE = 100
/** How much a load counts in what is said of how long most take. */
const NEWS = 0.1
/** Different keys that failed, beyond which nobody counts. */
const MAX_KEYS = 5
/** Failed loads, of the gets meanwhile: fewer are bad records. */
const FEW = 0.005
/** Beyond so many it is no chance that they are more. */
const CLEAR = 12

export class Outage {
  readonly #gets: () => number
  /** Loads under way. */
  running = 0
  readonly #failed = new Set<string>()
  #failures = 0
  /** A load has failed with an error of its own since one last brought a value. */
  #hasReason = false
  /** So many failed that it is no matter of single records. */
  #isWide = false
  #count = 0
  #since: number | undefined
  #before = { count: 0, ms: 0 }
  /** Milliseconds that a load takes. */
  #typical = 0
  /** Since then loads run, or have failed, and none has brought a value. */
  #waitingSince: number | undefined
  /** Values a millisecond, and all gets, up to then. */
  #rate = 0
  #getsBefore = 0

  /** @param gets - how often this member was asked for values */
  constructor (gets: () => number) {
    this.#gets = gets
  }

  /** Different keys that failed since a load brought a value, up to {@link MAX_KEYS}; 0 where few of the gets meanwhile led to that. */
  get keys (): number {
    return this.#isWide || this.#areMany() ? this.#failed.size : 0
  }

  /** Milliseconds for which loads have brought no value. */
  waitingFor (now: number): number {
    return this.#waitingSince === undefined ? 0 : now - this.#waitingSince
  }

  /** Whether loads run, and for longer than most take none has brought a value or failed. */
  isStuck (now: number): boolean {
    return this.running > 0 && !this.#hasReason && this.waitingFor(now) > Math.max(LEAST_PATIENCE, PATIENCE * this.#typical)
  }

  /** Values that would have come meanwhile. */
  missed (now: number): number {
    return this.#rate * Math.max(0, this.waitingFor(now) - PATIENCE * this.#typical)
  }

  /** This process stood still: nothing could come meanwhile. */
  resumed (now: number): void {
    if (this.#waitingSince !== undefined) this.#waitingSince = now
  }

  begun (now: number): void {
    this.running++
    if (this.#waitingSince === undefined) this.#wait(now)
  }

  succeeded (ms: number, now: number): void {
    this.running--
    this.#typical += (ms - this.#typical) * (this.#count + this.#before.count === 0 ? 1 : NEWS)
    this.#since ??= now
    this.#count++
    if (now - this.#since >= SPAN) {
      this.#before = { count: this.#count, ms: now - this.#since }
      this.#since = now
      this.#count = 0
    }
    if (this.#failed.size > 0) this.#failed.clear()
    this.#failures = 0
    this.#isWide = this.#hasReason = false
    this.#waitingSince = undefined
    if (this.running > 0) this.#wait(now)
  }

  /** @param hasReason - false = its callers have given up on it */
  failed (key: string, hasReason = true): void {
    this.#hasReason ||= hasReason
    this.running--
    this.#failures++
    if (this.#failed.size < MAX_KEYS) this.#failed.add(key)
    // later the source is tried now and then only
    this.#isWide ||= this.#failures >= CLEAR && this.#areMany()
  }

  /** Nobody wanted its value any more. */
  left (now: number): void {
    this.running--
    if (this.running === 0 && this.#failed.size === 0) this.#waitingSince = undefined
    else this.#waitingSince ??= now
  }

  #areMany (): boolean {
    return this.#failures >= FEW * (this.#gets() - this.#getsBefore)
  }

  #wait (now: number): void {
    this.#waitingSince = now
    this.#getsBefore = this.#gets()
    this.#rate = (this.#before.count + this.#count) / Math.max(LEAST_SPAN, this.#before.ms + now - (this.#since ?? now))
  }
}
