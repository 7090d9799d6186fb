// Distinguishes an outage of a loader's source, such as a database, from single bad records. In an outage, values that
// came at some rate stop coming, so this counts the values that would have come by now. Bad records do not change the
// rate of the other keys. If all other keys are in memory, so that nothing else is loaded, bad records account for few
// of the gets.

/** The rate is measured over spans of SPAN milliseconds, and never over less than LEAST_SPAN. */
const SPAN = 10_000
const LEAST_SPAN = 5_000
/** New keys that have been loading for this many milliseconds are steady traffic, not a warm-up. */
const STEADY = 1_000
/** A load is overdue when it has taken this many times as long as a typical load. */
const PATIENCE = 3
/** Milliseconds for which no load is overdue, however fast most are. */
const LEAST_PATIENCE = 100
/** The weight of the latest load in the typical load time. */
const LATEST_WEIGHT = 0.1
/** Distinct failed keys are counted up to this number. */
const MAX_KEYS = 5
/** If a smaller share of the gets than this ends in a failed load, the cause is taken to be bad records. */
const FEW = 0.005
/** From this many failures on, a share above FEW is no coincidence. */
const CLEAR = 12

export class Outage {
  readonly #gets: () => number
  /** Loads in flight. */
  running = 0
  readonly #failed = new Set<string>()
  #failures = 0
  /** A load has failed with an error of its own since the last load that brought a value. */
  #hasReason = false
  /** So many loads have failed that single records cannot be the cause. */
  #isWide = false
  #count = 0
  #since: number | undefined
  #before = { count: 0, ms: 0 }
  /** The latest period in which new keys loaded, with no gap longer than SPAN. */
  readonly #newKeys = { from: -Infinity, to: -Infinity }
  /** Milliseconds that a load takes. */
  #typical = 0
  /** Since this time, loads have been running or failing, and none has brought a value. */
  #waitingSince: number | undefined
  /** The rate of values per millisecond, and the count of all gets, at the time `#waitingSince`. */
  #rate = 0
  #getsBefore = 0

  /** @param gets - how often this member was asked for values */
  constructor (gets: () => number) {
    this.#gets = gets
  }

  /**
   * How many distinct keys have failed since a load brought a value, up to {@link MAX_KEYS}; 0 if the failures were few
   * of the gets meanwhile.
   */
  get keys (): number {
    return this.#isWide || this.#areMany() ? this.#failed.size : 0
  }

  /** Milliseconds for which loads have brought no value. */
  waitingFor (now: number): number {
    return this.#waitingSince === undefined ? 0 : now - this.#waitingSince
  }

  /** Whether loads are running, and none has brought a value or failed for much longer than a typical load takes. */
  isStuck (now: number): boolean {
    return (
      this.running > 0 && !this.#hasReason && this.waitingFor(now) > Math.max(LEAST_PATIENCE, PATIENCE * this.#typical)
    )
  }

  /** How many values would have come meanwhile, at the earlier rate. */
  missed (now: number): number {
    return this.#rate * Math.max(0, this.waitingFor(now) - PATIENCE * this.#typical)
  }

  /** Restarts the wait after this process stood still, because no value could come meanwhile. */
  resumed (now: number): void {
    if (this.#waitingSince !== undefined) this.#waitingSince = now
  }

  begun (now: number): void {
    this.running++
    if (this.#waitingSince === undefined) this.#wait(now)
  }

  succeeded (ms: number, now: number, isNew: boolean): void {
    this.running--
    if (isNew && now - this.#newKeys.to > SPAN) this.#newKeys.from = now
    if (isNew) this.#newKeys.to = now
    this.#typical += (ms - this.#typical) * (this.#count + this.#before.count === 0 ? 1 : LATEST_WEIGHT)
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

  /** @param hasReason - false = the load did not fail itself: its callers gave up on it */
  failed (key: string, hasReason = true): void {
    this.#hasReason ||= hasReason
    this.running--
    this.#failures++
    if (this.#failed.size < MAX_KEYS) this.#failed.add(key)
    // remember this: later the source is tried only now and then, so failures become few of the gets
    this.#isWide ||= this.#failures >= CLEAR && this.#areMany()
  }

  /** A key that has never loaded may not exist. Its failure counts only if it interrupts a steady flow of new keys. */
  failedNew (key: string, now: number): void {
    const { from, to } = this.#newKeys
    if (to - from >= STEADY && (this.#waitingSince ?? now) - to <= SPAN) return this.failed(key)
    // the source has answered, so it does not hang
    if (this.#failed.size === 0) this.resumed(now)
    this.left(now)
  }

  /** A load has ended because nobody wanted its value any more. */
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
