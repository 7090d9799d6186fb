// Records what a program does, and asks the model about each result and each query.

import { systemClock } from '../../../src/util/clock.ts'
import { EVERYTHING, Model, type Absence, type Read, type Transaction, type Value, type Write } from './model.ts'

/** What the functions of a program return, and its sets store: the number of a value of the model. */
export interface Result { readonly serial: number }

/** A call of the application, as the model sees it. */
export interface Call extends Pick<Value, 'call' | 'names' | 'isDetached'> {
  readonly ttl: number
}

/** A loaded value expires up to this share of its ttl earlier. */
const JITTER = 0.1
/** Milliseconds by which a lifetime may be off, because it begins when a message arrives. */
const SLACK = 500

export class History {
  readonly faults: string[] = []
  /** What has happened, for a person to read. */
  readonly trace: string[] = []
  /** Milliseconds by which the members' values were aged. */
  aged = 0
  /** The joins and stops in progress. A run that overlaps one may be repeated. */
  ringChanges = 0
  /** The most milliseconds that news takes to reach all members. */
  travelTime = 0
  readonly #model = new Model()
  readonly #start = systemClock.now()
  readonly #openReads = new Set<Read>()
  /** Whether a query was needless shows only when the earlier runs have ended, and their parts are known. */
  readonly #absences: Absence[] = []
  #moment = 0

  get time (): number {
    return systemClock.now() - this.#start + this.aged
  }

  note (text: string): void {
    this.trace.push(`${String(this.time).padStart(7)} ms  ${text}`)
  }

  fail (fault: string): void {
    this.note(`FAULT: ${fault}`)
    this.faults.push(fault)
  }

  // ---- values ----

  /** Records the start of a function's run. */
  beginRun (call: Call, transaction: Transaction | undefined): Value {
    const begunAt = ++this.#moment
    const earliestEnd = this.time + call.ttl * (1 - JITTER)
    const soughtAt = this.#oldestRead(call.call)?.begunAt ?? begunAt
    const isKept = transaction === undefined && this.ringChanges === 0
    return this.#add({ ...call, begunAt, soughtAt, inPlaceAt: begunAt, transaction, isKept, earliestEnd })
  }

  beginSet (call: Call, process: object): Value {
    const earliestEnd = this.time + call.ttl - SLACK
    const begunAt = ++this.#moment
    return this.#add({ ...call, begunAt, soughtAt: begunAt, inPlaceAt: Infinity, setBy: process, isKept: true, earliestEnd })
  }

  /** Records that a run has ended, or a set has resolved. */
  endValue (value: Value, ttl: number): void {
    value.inPlaceAt = Math.min(value.inPlaceAt, ++this.#moment)
    value.storedBy = this.time + this.travelTime
    value.latestEnd = this.time + ttl + SLACK
    if (value.setBy === undefined && this.ringChanges > 0) value.isKept = false
  }

  /** Records a miss. A result that is built from it is outdated by a later write, as by that of a value. */
  addMiss (call: Call, { begunAt }: Read): Value {
    return this.#add({ ...call, begunAt, soughtAt: begunAt, inPlaceAt: ++this.#moment, isKept: true, earliestEnd: -Infinity })
  }

  /** Records that a touch may have given the values of a call a new lifetime. If it has found one, it has. */
  touch (read: Read, ttl: number, hasFound: boolean): void {
    const [earliest, latest] = [read.time + ttl - SLACK, this.time + ttl + SLACK]
    for (const value of this.#servable(read)) {
      const isCertain = hasFound && value.inPlaceAt < read.begunAt && value.latestEnd < Infinity && this.#isQuiet(read)
      value.earliestEnd = isCertain ? earliest : Math.min(value.earliestEnd, earliest)
      value.latestEnd = isCertain ? latest : Math.max(value.latestEnd, latest)
    }
  }

  resultOf (value: Value): Result {
    return { serial: this.#model.values.indexOf(value) }
  }

  /** For the trace: names the value that a step has returned. */
  describe (returned: unknown): string {
    const serial = this.#model.values.indexOf(returned as Value)
    return serial < 0 ? '' : ` with #${serial}`
  }

  #add (fields: Omit<Value, 'parts' | 'storedBy' | 'latestEnd'>): Value {
    const value = { ...fields, parts: [], storedBy: Infinity, latestEnd: Infinity }
    this.#model.values.push(value)
    return value
  }

  // ---- writes ----

  beginWrite (fields: Omit<Write, 'calledAt' | 'resolvedAt' | 'liftedAt'>): Write {
    const write = { ...fields, calledAt: ++this.#moment, resolvedAt: Infinity, liftedAt: Infinity }
    this.#model.writes.push(write)
    return write
  }

  endWrite (write: Write): void {
    write.resolvedAt = ++this.#moment
    if (this.travelTime === 0) write.liftedAt = write.resolvedAt
    else setTimeout(() => { write.liftedAt = ++this.#moment }, this.travelTime)
  }

  /** Records that any value may be lost from now on, until the returned write is ended. */
  beginLoss (spares: Write['spares'] = () => false): Write {
    return this.beginWrite({ name: EVERYTHING, isOptional: true, spares })
  }

  // ---- reads ----

  beginRead (call: string, transaction: Transaction | undefined): Read {
    const read = { call, transaction, begunAt: ++this.#moment, time: this.time }
    this.#openReads.add(read)
    return read
  }

  endRead (read: Read): void {
    this.#openReads.delete(read)
  }

  /** Checks the result of a read. */
  checkResult (read: Read, result: Result): Value {
    const value = this.#model.values[result.serial]
    if (value === undefined) throw new Error(`${read.call} returns ${JSON.stringify(result)}, which nobody has made`)
    const fault = this.#model.faultOfResult(read, value)
    if (fault !== undefined) this.fail(`${read.call} returns ${fault}`)
    return value
  }

  /** Checks an answer which says that a call has a value, without showing it. */
  checkPresent (read: Read): void {
    if (this.#servable(read).length === 0) this.fail(`${read.call} is said to have a value, but can have none`)
  }

  /** Notes that a function is about to run, or that a read has found nothing. */
  checkAbsent (call: string, what: Absence['what']): void {
    const read = this.#oldestRead(call)
    if (read !== undefined) this.#absences.push({ what, read, moment: ++this.#moment, time: this.time })
  }

  /** Call it when the program has ended. */
  checkQueries (): void {
    for (const absence of this.#absences) {
      const { what, read, time } = absence
      const kept = this.#model.findKept(absence)
      if (kept === undefined) continue
      this.note(`at ${time} ms, #${this.resultOf(kept).serial} had to be in the cache`)
      this.fail(`${read.call} ${what} although its value was ${kept.setBy === undefined ? 'loaded' : 'set'}`)
    }
  }

  /** The cache may have looked for a value as early as this read. */
  #oldestRead (call: string): Read | undefined {
    return this.#openReads.values().find(open => open.call === call)
  }

  #servable (read: Read): Value[] {
    const outside = { ...read, transaction: undefined }
    return this.#model.values.filter(value =>
      value.earliestEnd > -Infinity && this.#model.faultOfResult(outside, value) === undefined)
  }

  /** Whether no other write has overlapped a touch. */
  #isQuiet (touch: Read): boolean {
    return this.#model.writes.filter(write => write.resolvedAt > touch.begunAt).length <= 1
  }
}
