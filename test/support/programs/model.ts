// What a cache may do, in the terms of the manual. The model knows nothing of owners, copies or messages.
//
// Each run of a function, each set and each miss makes a value. A value has names (its key, group and tags), and parts:
// the values that it has read. A write has one name. Fields that end in "At" are moments, of which no two are equal.
//
//   Results: a read returns a value of its own call and release, which is not outdated, expired or uncommitted.
//   Queries: a function runs, or a read misses, only if each earlier value of the call has a reason to be gone.
//
// A value is stale after its lifetime, and after an expiry. For as long as an option allows, a read may return it, and
// has to return it instead of waiting or failing.

import { BRIEF_TTL, SLACK, type Lifetime } from './lifetime.ts'

export interface Value {
  /** The call that it answers, in its exact spelling. */
  readonly call: string
  readonly names: readonly string[]
  readonly parts: Value[]
  readonly lifetime: Lifetime
  /** Milliseconds for which it may be served while it is stale, under each of the two options. */
  readonly staleWhileRevalidate?: number | undefined
  readonly staleIfError?: number | undefined
  /** False if it is no part of the values that are built from it. */
  readonly passOn?: boolean | undefined
  /** The code that has made it. A value that was set has none. */
  readonly release?: string | undefined
  /** The process that has set it. */
  readonly setBy?: object
  /** The transaction that its function could see. */
  readonly transaction?: Transaction | undefined
  /** Its function runs outside its caller's transaction in any case, as a loader does. */
  readonly isDetached?: boolean
  /** When the read began that has caused its run. */
  readonly soughtAt: number
  readonly begunAt: number
  /** When its set resolved; for a run, when that began. Until then, a write of another process may come first. */
  inPlaceAt: number
  /** When its run ended, or its set resolved. */
  endedAt: number
  /** The time from which its owner has it. */
  storedBy: number
  /** Whether the cache has to store it. */
  isKept: boolean
  hasFailed: boolean
  /** The time until which its process may repeat its failure, without hearing of the writes of others. */
  backsOffUntil?: number
}

export interface Write {
  readonly name: string
  readonly process?: object
  readonly calledAt: number
  /** When it was complete. That is when its call resolved, unless it was overdue. */
  resolvedAt: number
  /** When its call resolved after `maxWriteWait`. From then on, it holds for its own process. */
  overdueAt?: number | undefined
  /** The times of `calledAt` and `resolvedAt`. */
  readonly calledTime: number
  resolvedTime: number
  /** When every member knows that it has resolved. Until then, a member may decline to store what it loads. */
  liftedAt: number
  /** The call whose value it sets. */
  sets?: string | undefined
  /** The values with its name that it leaves in place. */
  readonly spares?: (value: Value) => boolean
  /** It makes the values with its name stale, instead of removing them. */
  readonly isExpiry?: boolean
  /** An expiry may remove those values instead, if it overlaps more joins and stops than it can tolerate. */
  mayRemove?: boolean
  readonly harmlessRingChanges?: number
  /** It may drop values, but promises nothing: a crash, for example. */
  readonly isOptional?: boolean
  /** `maxWriteWait` applies to each of them. */
  readonly hasTwoSteps?: boolean
  /** It has lost the async context of its transaction. */
  readonly isLate?: boolean
}

/** The writes that a `cache.write` has made so far, with those of the ones around it. */
export interface Transaction {
  readonly writes: Write[]
}

export interface Read {
  readonly call: string
  /** Undefined for a reader without code. */
  readonly release: string | undefined
  /** The reader's process has no loader or closure so far, so `has` and `touch` may count a result of any release. */
  readonly lacksCode: boolean
  readonly transaction: Transaction | undefined
  /** The reader's process. Undefined while keys change owners, when it may not see its own incomplete writes. */
  readonly process: object | undefined
  /** The reader's process, if it is in its first search. It may serve the overdue sets of such processes then. */
  readonly searcher: object | undefined
  readonly begunAt: number
  readonly time: number
}

/** A read has found no value. Unless it `waits`, it cannot see a run in progress. */
export interface Absence {
  readonly read: Read
  readonly waits: boolean
  /** The writes of the reader's transaction so far. */
  readonly ownWrites: readonly Write[]
  readonly foundAt: number
  readonly time: number
  /** Milliseconds for which a stale value would have done too. */
  readonly staleFor: number
}

/** A name that every value has. */
export const EVERYTHING = '*'

/**
 * Says why a read must not return a value, if it must not.
 * @param staleFor - milliseconds for which the read may return a stale value
 */
export function faultOfResult (read: Read, value: Value, writes: readonly Write[], staleFor = 0): string | undefined {
  if (value.call !== read.call) return `the value of ${value.call}`
  const ownWrites = read.transaction?.writes.filter(write => write.calledAt < read.begunAt) ?? []
  const isEarlySet = read.searcher !== undefined && sourcesOf(value).some(({ setBy, call }) =>
    writes.some(write => write.process === setBy && write.sets === call && write.overdueAt !== undefined))
  const resolved = writes.filter(write =>
    write.resolvedAt < read.begunAt && (!isEarlySet || write.process === read.searcher))
  const ownOverdue = writes.filter(write =>
    write.process === read.process && (write.overdueAt ?? Infinity) < read.begunAt)
  const removes = (write: Write): boolean => write.isExpiry !== true || staleFor === 0
  if (ownOverdue.some(write => removes(write) && outdates(write, value))) return 'a value from before its own write'
  if (resolved.some(write => removes(write) && effectOf(write, value) === 'ended')) return 'an outdated value'
  if (read.time > latestStaleTime(value, resolved) + staleFor) return 'an expired value'
  for (const source of sourcesOf(value)) {
    if (!servesRelease(source, read)) return 'a value of another release'
    if (source.transaction !== undefined && source.transaction !== read.transaction) return 'an uncommitted value'
    if (ownWrites.some(write => isBlindTo(write, source))) return 'a value from outside its transaction'
  }
  return undefined
}

/** Whether a value should have been found. */
export function isOverlooked (absence: Absence, value: Value, writes: readonly Write[]): boolean {
  const { read, waits, ownWrites, foundAt, time, staleFor } = absence
  const concerning = writes.filter(write =>
    write.calledAt < foundAt && sourcesOf(value).some(source => mayDrop(write, value, source)))
  const staleTime = Math.min(value.lifetime.earliestEnd, ...concerning.map(write => write.calledTime - SLACK))
  const isThere = value.setBy !== undefined
    ? value.inPlaceAt < read.begunAt
    : waits ? value.begunAt < foundAt : value.storedBy < read.time
  return value.call === read.call && value.isKept && isThere && time < staleTime + staleFor &&
    concerning.every(write => write.isExpiry === true && write.mayRemove !== true && staleFor > 0) &&
    sourcesOf(value).every(source => !source.hasFailed && servesRelease(source, read) &&
      !ownWrites.some(write => reaches(write, source)))
}

/** Whether a run that has read a value, and ends now, may have got it as a stale one. */
export function mayBeStale (value: Value, writes: readonly Write[], time: number): boolean {
  return hasStaleTime(value) && (time >= value.lifetime.earliestEnd ||
    writes.some(write => write.isExpiry === true && sourcesOf(value).some(source => mayDrop(write, value, source))))
}

export function hasStaleTime (value: Pick<Value, 'staleWhileRevalidate' | 'staleIfError'>): boolean {
  return value.staleWhileRevalidate !== undefined || value.staleIfError !== undefined
}

/** The time from which a value is stale for certain, after these writes, which have resolved and not removed it. */
function latestStaleTime (value: Value, resolved: readonly Write[]): number {
  return Math.min(value.lifetime.latestEnd, ...resolved.map(write => {
    const effect = effectOf(write, value)
    if (effect === 'none') return Infinity
    return SLACK + Math.max(write.resolvedTime, value.storedBy + (effect === 'brief' ? BRIEF_TTL : 0))
  }))
}

/** What a write that has resolved has done to a value. A value that was built after an expiry of its part is brief. */
function effectOf (write: Write, value: Value): 'ended' | 'brief' | 'none' {
  if (write.calledTime < (value.backsOffUntil ?? -Infinity)) return 'none'
  if (outdates(write, value)) return 'ended'
  const effects = value.parts.map(part => {
    const effect = effectOf(write, part)
    const mayHaveBeenStale = write.isExpiry === true && hasStaleTime(part) && write.calledAt < value.endedAt
    return effect === 'ended' && mayHaveBeenStale ? 'brief' : effect
  })
  return effects.includes('ended') ? 'ended' : effects.includes('brief') ? 'brief' : 'none'
}

/** The value, and all that it was built from. */
export function sourcesOf (value: Value): Value[] {
  return [value, ...value.parts.flatMap(sourcesOf)]
}

export function servesRelease ({ release }: Value, read: Pick<Read, 'release'>): boolean {
  return release === undefined || read.release === undefined || release === read.release
}

function reaches (write: Write, value: Value): boolean {
  return write.name === EVERYTHING || value.names.includes(write.name)
}

/** The guarantee: a write ends the values that began before its call. One process's writes keep their order. */
function outdates (write: Write, value: Value): boolean {
  if (write.isOptional === true || !reaches(write, value) || write.spares?.(value) === true) return false
  return (value.setBy === write.process ? value.begunAt : value.inPlaceAt) < write.calledAt
}

/** A writer reads its own change: a value that was set, or one whose function has seen the transaction since. */
function isBlindTo (write: Write, value: Value): boolean {
  if (!reaches(write, value) || write.isLate === true || value.isDetached === true) return false
  return value.setBy === undefined && (value.transaction === undefined || value.begunAt < write.calledAt)
}

/** A write may drop what it reaches, and what was built from that, unless it was over before they were sought. */
function mayDrop (write: Write, value: Value, source: Value): boolean {
  if (!reaches(write, source)) return false
  if (write.spares?.(source) === true) return source !== value && write.liftedAt > value.soughtAt
  return (value.setBy === undefined ? write.liftedAt : write.resolvedAt) > Math.min(value.soughtAt, source.soughtAt)
}
