// Records what a program does, and asks the model about each result and each query.

import { Lifetime, type PartLifetime } from './lifetime.ts'
import {
  EVERYTHING, faultOfResult, isOverlooked, mayBeStale, servesRelease, sourcesOf, type Absence, type Read, type Value
} from './model.ts'
import { BACKGROUND_TIME, Timeline } from './timeline.ts'
import { WriteHistory } from './write-history.ts'

/** What the functions of a program return, and its sets store: the number of a value of the model. */
export interface Result { readonly serial: number }

/** A call of the application, as the model sees it. */
export interface Call extends Pick<
  Value, 'call' | 'names' | 'release' | 'isDetached' | 'staleWhileRevalidate' | 'staleIfError' | 'passOn'
> {
  readonly ttl: number
}

/** What a program did instead of using a value, for the message of a fault. */
type Lapse = 'runs' | 'misses' | 'waits' | 'fails'

/** Milliseconds after a failure for which a process may back off, and so fail without a run. */
const BACK_OFF_TIME = 1_000

export class History extends Timeline {
  readonly writes: WriteHistory
  readonly #values: Value[] = []
  readonly #openReads = new Set<Read>()
  /** The reads that have overlapped another one of their call. */
  readonly #sharedReads = new Set<Read>()
  /** The runs that have found the database down. */
  readonly #outages: Value[] = []
  /** Whether a query was needless shows only when the earlier runs have ended, and their parts are known. */
  readonly #absences = new Map<Absence, { lapse: Lapse, values: readonly Value[] }>()

  constructor (maxWriteWait?: number) {
    super()
    this.writes = new WriteHistory(this, maxWriteWait)
  }

  // ---- values ----

  beginRun (call: Call, transaction: Value['transaction']): Value {
    const soughtAt = this.#oldestRead(call)?.begunAt
    const isKept = transaction === undefined && this.ringChanges === 0 && !this.#followsOutage(call)
    return this.#addValue(call, { transaction, isKept, ...soughtAt !== undefined && { soughtAt } })
  }

  beginSet (call: Call, process: object): Value {
    return this.#addValue(call, { setBy: process, release: undefined, inPlaceAt: Infinity })
  }

  /** Records that a run fails because the database is down. */
  failRun (value: Value): void {
    value.hasFailed = true
    this.#outages.push(value)
  }

  /** Records that a run has ended, or a set has resolved. */
  endValue (value: Value): void {
    value.endedAt = this.nextMoment()
    value.inPlaceAt = Math.min(value.inPlaceAt, value.endedAt)
    value.storedBy = this.time + this.travelTime
    value.lifetime.start(this.time, this.#lifetimesOfParts(value))
    if (value.setBy === undefined && this.ringChanges > 0) value.isKept = false
  }

  /** Records that a process backs off after a run, although it has not met the others. */
  backOffAlone (value: Value): void {
    value.backsOffUntil = this.time + BACK_OFF_TIME
  }

  /** Returns a value that stands for a miss, so that a later write outdates a result that is built from the miss. */
  valueOfMiss ({ call, names, passOn }: Call, { begunAt }: Read): Value {
    return this.#newValue({ call, names, passOn, ttl: Infinity, isDetached: true }, { begunAt, soughtAt: begunAt })
  }

  /** Records that a touch may have given the values of a call a new lifetime. */
  touch (read: Read, ttl: number, hasFound: boolean): void {
    const isAlone = this.writes.all.filter(write => write.resolvedAt > read.begunAt).length === 1
    // of several values that may be cached, the touch has found only one
    const values = this.#servable(read)
    for (const { lifetime, storedBy, setBy, inPlaceAt } of values) {
      const wasThere = setBy === undefined ? storedBy < read.time : inPlaceAt < read.begunAt
      lifetime.touch(read.time, this.time, ttl, hasFound && isAlone && wasThere && values.length === 1)
    }
  }

  resultOf (value: Value): Result {
    return { serial: this.#values.indexOf(value) }
  }

  #addValue (call: Call, fields: Partial<Value>): Value {
    const value = this.#newValue(call, fields)
    this.#values.push(value)
    return value
  }

  #newValue ({ ttl, ...call }: Call, fields: Partial<Value>): Value {
    const now = this.nextMoment()
    const lifetime = new Lifetime(this.time, ttl, fields.setBy !== undefined)
    const moments = { soughtAt: now, begunAt: now, inPlaceAt: now, endedAt: Infinity, storedBy: Infinity }
    return { ...call, ...moments, lifetime, parts: [], isKept: true, hasFailed: false, ...fields }
  }

  /** A failure has no lifetime of its own, but passes on those of the values that it has read. */
  #lifetimesOfParts ({ parts }: Value): PartLifetime[] {
    return parts.flatMap(part => part.hasFailed
      ? this.#lifetimesOfParts(part)
      : [{ lifetime: part.lifetime, mayBeStale: mayBeStale(part, this.writes.all, this.time) }])
  }

  /** After a failure, each process that has waited tries for itself, and may keep its result to itself. */
  #followsOutage (call: Call): boolean {
    const since = this.#oldestRead(call)?.begunAt ?? Infinity
    return this.#outages.some(run => run.call === call.call && run.endedAt > since)
  }

  /**
   * Records a run in a process that has not met the others. Of two results under one key, a hand-over keeps one.
   * @param within - milliseconds after which the hand-over has ended
   */
  expectCollision ({ call, names: [name = EVERYTHING], release }: Call, within: number): void {
    if (this.#values.every(value => servesRelease(value, { release }))) return
    const loss = this.writes.begin({
      name,
      isOptional: true,
      spares: value => value.call !== call || sourcesOf(value).every(source => servesRelease(source, { release }))
    })
    setTimeout(() => { this.writes.end(loss) }, within)
  }

  // ---- reads ----

  beginRead ({ call, release }: Call, reader: Pick<Read, 'transaction' | 'lacksCode' | 'process' | 'searcher'>): Read {
    const process = this.ringChanges === 0 ? reader.process : undefined
    const read = { call, release, ...reader, process, begunAt: this.nextMoment(), time: this.time }
    for (const other of this.#openReads) if (other.call === call) this.#sharedReads.add(other).add(read)
    this.#openReads.add(read)
    return read
  }

  endRead (read: Read): void {
    this.#openReads.delete(read)
  }

  /** @param isDetached - the reader has no function that could see its transaction, so any cached result will do */
  checkResult (read: Read, result: Result, isDetached = false): Value {
    const made = this.#values[result.serial]
    if (made === undefined) throw new Error(`${read.call} returns ${JSON.stringify(result)}, which nobody has made`)
    const isForWriter = read.transaction !== undefined && made.setBy === undefined
    const value = isDetached && isForWriter ? { ...made, isDetached } : made
    this.note(`  ${read.call} ${value.hasFailed ? 'throws' : 'returns'} #${result.serial}`)
    const fault = faultOfResult(read, value, this.writes.all, this.#staleTimeOf(read, value))
    if (fault !== undefined) this.fail(`${read.call} ${value.hasFailed ? 'throws' : 'returns'} ${fault}`)
    return value
  }

  /**
   * Checks that a read has not waited, failed or missed in spite of a stale value.
   * @param value - what it has got; undefined for a miss
   * @param mayWait - its function may use its request, and so cannot run in the background
   */
  expectStale (read: Read, call: Call, value: Value | undefined, mayWait: boolean): void {
    const { staleWhileRevalidate = 0, staleIfError = 0 } = call
    if (value === undefined) this.#addAbsence(read, 'misses', staleWhileRevalidate)
    else if (value.hasFailed) this.#addAbsence(read, 'fails', Math.max(staleWhileRevalidate, staleIfError))
    else if (!mayWait && value.setBy === undefined && value.begunAt > read.begunAt && !this.#sharedReads.has(read)) {
      this.#addAbsence(read, 'waits', staleWhileRevalidate)
    }
  }

  /**
   * Checks that a read which has returned a stale value makes a function run. That may happen after the read, which
   * counts as open until then.
   *
   * @param maySplit - the run may be part of a batch that gets split, whose parts run one after the other
   */
  expectReload (read: Read, value: Value, maySplit: boolean): void {
    if (value.hasFailed || !mayBeStale(value, this.writes.all, this.time)) return
    this.#openReads.add(read)
    const isStale = faultOfResult(read, value, this.writes.all) !== undefined
    const wasCalm = this.ringChanges + this.crashes === 0
    setTimeout(() => {
      this.#openReads.delete(read)
      const isCalm = wasCalm && this.ringChanges + this.crashes === 0 &&
        this.writes.all.every(write => write.liftedAt < read.begunAt)
      const hasRun = this.#values.some(other => other.call === read.call && other !== value &&
        other.storedBy >= read.time - (other.hasFailed ? BACK_OFF_TIME : 0))
      if (isStale && isCalm && !hasRun) this.fail(`${read.call} returns a stale value, which is not reloaded`)
    }, this.blocks > 0 || maySplit ? BACKGROUND_TIME : 4 * this.travelTime + 1)
  }

  /** `staleIfError` applies if a run has failed during the read, or so shortly before it that the process backs off. */
  #staleTimeOf (read: Read, { hasFailed, staleWhileRevalidate = 0, staleIfError = 0 }: Value): number {
    if (hasFailed) return 0
    const hasReloadFailed = this.#values.some(other =>
      other.call === read.call && other.hasFailed && other.storedBy >= read.time - BACK_OFF_TIME)
    return Math.max(staleWhileRevalidate, hasReloadFailed ? staleIfError : 0)
  }

  /** Checks an answer which says that a call has a value, without showing the value. */
  checkPresent (read: Read): void {
    if (this.#servable(read).length === 0) this.fail(`${read.call} is said to have a value, but can have none`)
  }

  /** Call it before a function runs. A function that sees a transaction does not wait for another's run. */
  expectRun (call: Call, transaction: Read['transaction']): void {
    const { release } = call
    const read = this.#oldestRead(call)
    if (read === undefined || this.blocks > 0 || this.#followsOutage(call)) return
    this.#addAbsence({ ...read, release, transaction }, 'runs')
  }

  expectMiss (read: Read): void {
    this.#addAbsence(read, 'misses')
  }

  /** Call it when the program has ended. */
  checkQueries (): void {
    for (const [absence, { lapse, values }] of this.#absences) {
      const value = values.find(value => isOverlooked(absence, value, this.writes.all))
      if (value === undefined) continue
      this.note(`at ${absence.time} ms, #${this.resultOf(value).serial} had to be in the cache`)
      this.fail(`${value.call} ${lapse} although its value was ${value.setBy === undefined ? 'loaded' : 'set'}`)
    }
  }

  /** @param staleFor - if given, only a stale value is looked for: the last one, because it has replaced the others */
  #addAbsence (read: Read, lapse: Lapse, staleFor?: number): void {
    if (staleFor === 0) return
    const waits = lapse === 'runs' && read.transaction === undefined
    const ownWrites = [...read.transaction?.writes ?? []]
    const isEarlier = (value: Value): boolean =>
      value.call === read.call && !value.hasFailed && value.begunAt < read.begunAt
    const values = staleFor === undefined ? this.#values : this.#values.filter(isEarlier).slice(-1)
    const absence = { read, waits, ownWrites, foundAt: this.nextMoment(), time: this.time, staleFor: staleFor ?? 0 }
    this.#absences.set(absence, { lapse, values })
  }

  /** The cache may have looked for a value as early as this read. */
  #oldestRead ({ call, release }: Call): Read | undefined {
    return this.#openReads.values().find(open => open.call === call && (open.release ?? release) === release)
  }

  #servable (read: Read): Value[] {
    return this.#values.filter(value => {
      // a touch chooses its key first, under which any release may store a result meanwhile
      const reader = read.lacksCode || value.endedAt > read.begunAt ? { ...read, release: undefined } : read
      return !value.hasFailed && faultOfResult(reader, value, this.writes.all) === undefined
    })
  }
}
