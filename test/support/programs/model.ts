// What a cache may do, in terms of the manual. It knows nothing of owners, copies or messages.
//
// Each run of a function, each set and each miss makes a value. A value has names (its key, group and tags), and parts:
// the values that it has read. A write has one name. Moments are counted, so that no two are equal; times are in ms.
//
//   Results: a read returns a value of its own call, which is neither outdated, expired nor private to another.
//   Queries: a function runs, or a read misses, only if each earlier value of the call has a reason to be gone.

export interface Value {
  /** The call that it answers, in its exact spelling. */
  readonly call: string
  readonly names: readonly string[]
  readonly parts: Value[]
  readonly begunAt: number
  /** When the read began that has caused its run. */
  readonly soughtAt: number
  /** For a set, the moment at which it resolved. Before that, a write of another process may come first or second. */
  inPlaceAt: number
  /** The process that has set it. */
  readonly setBy?: object
  /** The transaction that its function could see. */
  readonly transaction?: Transaction | undefined
  /** Whether its function runs outside its caller's transaction in any case, as a loader does. */
  readonly isDetached?: boolean
  /** Whether the cache has to keep it. */
  isKept: boolean
  /** From this time on, its owner has it. */
  storedBy: number
  /** It expires between these two times. */
  earliestEnd: number
  latestEnd: number
}

export interface Write {
  readonly name: string
  readonly process?: object
  readonly calledAt: number
  resolvedAt: number
  /** When every member knows that it has resolved. Until then, a member may decline to store what it loads. */
  liftedAt: number
  /** The call whose value it sets. */
  readonly sets?: string
  /** The values with that name that it leaves in place. */
  readonly spares?: (value: Value) => boolean
  /** It may drop values, but promises nothing: a crash, for example. */
  readonly isOptional?: boolean
}

/** The writes that a `cache.write` has made so far, with those of the ones around it. */
export interface Transaction {
  readonly writes: Write[]
}

export interface Read {
  readonly call: string
  readonly begunAt: number
  readonly time: number
  readonly transaction: Transaction | undefined
}

/** The moment and time at which a read has found no value. */
export interface Absence {
  readonly what: 'runs' | 'misses'
  readonly read: Read
  readonly moment: number
  readonly time: number
}

/** A name that every value has. */
export const EVERYTHING = '*'

export class Model {
  readonly values: Value[] = []
  readonly writes: Write[] = []

  /** Says why a read must not return a value, if it must not. */
  faultOfResult (read: Read, value: Value): string | undefined {
    if (value.call !== read.call) return `the value of ${value.call}`
    if (read.time > value.latestEnd) return 'an expired value'
    for (const source of sourcesOf(value)) {
      if (source.transaction !== undefined && source.transaction !== read.transaction) return 'an uncommitted value'
      if (this.writes.some(write => write.resolvedAt < read.begunAt && outdates(write, source))) return 'an outdated value'
      if (read.transaction?.writes.some(write => write.calledAt < read.begunAt && isBlindTo(write, source)) === true) {
        return 'a value from outside its transaction'
      }
    }
    return undefined
  }

  /** Finds a value that makes a run or a miss needless. */
  findKept (absence: Absence): Value | undefined {
    return this.values.find(value => value.call === absence.read.call && isAvailable(value, absence) &&
      sourcesOf(value).every(source => source.isKept &&
        !this.writes.some(write => write.calledAt < absence.moment && mayDrop(write, value, source))))
  }
}

/** A read that would run a function waits for a run in progress. Any other read sees only what has been stored. */
function isAvailable (value: Value, { what, read, moment, time }: Absence): boolean {
  if (time >= value.earliestEnd) return false
  if (value.setBy !== undefined) return value.inPlaceAt < read.begunAt
  return what === 'runs' ? value.begunAt < moment : value.storedBy < read.time
}

/** The value, and all that it was built from. */
function sourcesOf (value: Value): Value[] {
  return [value, ...value.parts.flatMap(sourcesOf)]
}

function reaches (write: Write, value: Value): boolean {
  return write.name === EVERYTHING || value.names.includes(write.name)
}

/** The guarantee: a write ends the values that began before its call. One process's writes keep their order. */
function outdates (write: Write, value: Value): boolean {
  if (write.isOptional === true || !reaches(write, value) || write.spares?.(value) === true) return false
  return (value.setBy === write.process ? value.begunAt : value.inPlaceAt) < write.calledAt
}

/** A writer reads its own change: the value that it has set, or one whose function has seen the transaction since. */
function isBlindTo (write: Write, value: Value): boolean {
  if (!reaches(write, value) || value.isDetached === true || value.setBy !== undefined) return false
  return value.transaction === undefined || value.begunAt < write.calledAt
}

/** A write may drop what it reaches, and what was built from that, unless it was over before they were sought. */
function mayDrop (write: Write, value: Value, source: Value): boolean {
  if (!reaches(write, source)) return false
  if (write.spares?.(source) === true) return source !== value && write.liftedAt > value.soughtAt
  return (value.setBy === undefined ? write.liftedAt : write.resolvedAt) > Math.min(value.soughtAt, source.soughtAt)
}
