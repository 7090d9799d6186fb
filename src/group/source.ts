// Decides when a failing source is tried again: less often than callers ask, and soon after it recovers.
//
// - A key that fails again and again is tried after pauses that grow.
// - When one key after the other fails, and none is loaded, the source is down. Then keys that have failed, or have an old value, are not tried individually:
//   now and then one such key is tried for all. Any other key always gets its first try, because perhaps only the failed keys are bad.
// - After the first load that brings a value, all keys may be tried again. Keys that were answered with an old value meanwhile are renewed at once.

import { MAX_REMEMBERED_FAILURES } from '../constants.js'
import { isAnswer } from '../errors.js'
import { putLast } from '../limits.js'
import type { Clock, Timer } from '../clock.js'

/** A key may fail this many times in a row without a pause, so that a passing fault makes nobody wait. */
const FREE_TRIES = 3
/** The pause after the n-th further failure is min(LONGEST_PAUSE, FIRST_PAUSE · 2ⁿ⁻¹) ms. Values should be fresh within a second after the source recovers. */
const FIRST_PAUSE = 100
const LONGEST_PAUSE = 800
/** The source is down when so many keys have failed in a row, over so many milliseconds. */
const KEYS_IN_A_ROW = 5
const TIME_IN_A_ROW = 250
/** Milliseconds between two tries while the source is down. */
const PROBE_PAUSE = 700
/** For this many milliseconds without a success, this member retries every key whose owner's load failed. After that it retries one key per PROBE_PAUSE, because queries may never be answered. */
const IN_VAIN = 1_000
/** Milliseconds after which a failure, and a key that was asked for in vain, are forgotten. Until then the key is retried without another get, though never more often than it was asked for. */
const REMEMBERED_FOR = 60_000
const LOOK_EVERY = 100
/** After the source recovers, at most this many keys are renewed at a time. Each waits for its turn like any other load. */
const MAX_RENEWED = 1_000

/** A group answers with old values, because loading fails. */
export interface OldAnswers {
  /** Milliseconds of the wall clock since 1970. */
  readonly since: number
  readonly reason: Error
}

export interface SourceInit {
  clock: Clock
  /** Loads a key for which nobody waits. */
  load: (key: string) => void
  /** Called when the group begins to answer with old values because loading fails, and with undefined when that is over. */
  onOld: (old: OldAnswers | undefined) => void
}

/** The record of a key that failed. */
interface Trouble { since: number, failures: number, error: Error, at: number, nextAt: number, isOld: boolean }

export interface Wish {
  /** There is an old value to answer with. */
  readonly hasOld: boolean
  /** The error with which the owner's own load failed. */
  readonly earlier?: Error | undefined
}

export class Source {
  readonly #init: SourceInit
  readonly #troubles = new Map<string, Trouble>()
  /** The keys to retry: their old value could not be renewed, or their load was refused. `times` counts the refused gets. */
  readonly #wanted = new Map<string, { askedAt: number, times: number }>()
  /** The failures since the last successful load. */
  #row: { readonly since: number, readonly keys: Set<string>, last: Error } | undefined
  #probeAt = -Infinity
  /** Retries of loads that failed at their owners: since when no retry has brought a value, and when the next is allowed. */
  readonly #second = { since: -Infinity, nextAt: -Infinity }
  #old: OldAnswers | undefined
  #timer: Timer | undefined

  constructor (init: SourceInit) {
    this.#init = init
  }

  /** Whether the source is down. */
  #isDown (now: number): boolean {
    return this.#row !== undefined && this.#row.keys.size >= KEYS_IN_A_ROW && now - this.#row.since >= TIME_IN_A_ROW
  }

  /** Returns the error with which to refuse a load now; undefined = the caller may load the key, and this counts as its try. */
  refusal (key: string, { hasOld, earlier }: Wish): Error | undefined {
    if (earlier === undefined && this.#row === undefined && this.#troubles.size === 0) return undefined
    const now = this.#init.clock.now()
    const isDown = this.#isDown(now)
    const trouble = this.#troubles.get(key)
    const isPast = trouble !== undefined && now - trouble.at >= REMEMBERED_FOR
    if (earlier !== undefined && (isDown || now < this.#second.nextAt)) {
      const error = trouble?.error ?? this.#row?.last ?? earlier
      // record a failure, so that the key gets no free first try here if its owner cannot be asked next time
      if (trouble === undefined) putLast(this.#troubles, key, { since: now, failures: 1, error, at: now, nextAt: now, isOld: hasOld }, MAX_REMEMBERED_FAILURES)
      return error
    }
    if (earlier !== undefined) {
      if (now - this.#second.since >= REMEMBERED_FOR) this.#second.since = now
      if (now - this.#second.since >= IN_VAIN) this.#second.nextAt = now + PROBE_PAUSE
    }
    if (isDown && (hasOld || (trouble !== undefined && !isPast))) {
      if (now >= this.#probeAt) {
        this.#probeAt = now + PROBE_PAUSE
        return undefined
      }
      this.#want(key, now)
      return trouble?.error ?? this.#row?.last
    }
    if (trouble === undefined || isPast || now >= trouble.nextAt) return undefined
    if (hasOld) this.#want(key, now)
    return trouble.error
  }

  failed (key: string, error: Error, { hasOld }: Pick<Wish, 'hasOld'>): void {
    const now = this.#init.clock.now()
    // the source is up, and says that it has no such value
    if (isAnswer(error)) {
      this.#noteWell(now)
      return
    }
    const { failures: before = 0, since = now } = this.#troubles.get(key) ?? {}
    const failures = before + 1
    putLast(this.#troubles, key, { since, failures, error, at: now, nextAt: now + pauseAfter(failures), isOld: hasOld }, MAX_REMEMBERED_FAILURES)
    this.#row ??= { since: now, keys: new Set(), last: error }
    this.#row.last = error
    if (this.#row.keys.size < KEYS_IN_A_ROW) this.#row.keys.add(key)
    if (this.#isDown(now)) this.#probeAt = Math.max(this.#probeAt, now + PROBE_PAUSE)
    // note the key for renewal, but with 0 times: a try is not a further get
    if (hasOld && !this.#wanted.has(key)) this.#want(key, now, 0)
    if (hasOld && this.#old === undefined && (failures > 1 || this.#isDown(now))) {
      this.#old = { since: Date.now() - (now - Math.min(since, this.#row.since)), reason: error }
      this.#init.onOld(this.#old)
    }
  }

  loaded (key: string): void {
    if (this.#row === undefined && this.#troubles.size === 0 && this.#second.since === -Infinity) return
    this.#troubles.delete(key)
    this.#wanted.delete(key)
    this.#noteWell(this.#init.clock.now())
  }

  /** The source has brought a value, or said that there is none. */
  #noteWell (now: number): void {
    if (this.#isDown(now)) this.#troubles.clear()
    this.#row = undefined
    this.#second.since = this.#second.nextAt = -Infinity
    if (this.#old !== undefined && ![...this.#troubles.values()].some(({ isOld, at }) => isOld && now - at < REMEMBERED_FOR)) {
      this.#old = undefined
      this.#init.onOld(undefined)
    }
  }

  /** Forgets a removed key: its next load is for another value. */
  forget (key: string): void {
    this.#troubles.delete(key)
    this.#wanted.delete(key)
  }

  /** Forgets all keys, because all were removed, or may have been. */
  clear (): void {
    this.#troubles.clear()
    this.#wanted.clear()
  }

  /** Call this when the group closes or gets another loader. */
  stop (): void {
    this.clear()
    this.#row = undefined
    if (this.#timer !== undefined) this.#init.clock.clearTimeout(this.#timer)
    this.#timer = undefined
    if (this.#old !== undefined) this.#init.onOld(undefined)
    this.#old = undefined
  }

  #want (key: string, now: number, times = 1): void {
    const before = this.#wanted.get(key)
    putLast(this.#wanted, key, { askedAt: now, times: (before?.times ?? 0) + times }, MAX_REMEMBERED_FAILURES)
    this.#timer ??= this.#init.clock.setTimeout(this.#look, LOOK_EVERY)
  }

  /** Loads the wanted keys that may be tried by now. */
  readonly #look = (): void => {
    this.#timer = undefined
    const { clock, load } = this.#init
    const now = clock.now()
    let tried = 0
    for (const [key, wanted] of this.#wanted) {
      const isDown = this.#isDown(now)
      const trouble = this.#troubles.get(key)
      const isWell = !isDown && trouble === undefined
      const isPast = now - wanted.askedAt >= REMEMBERED_FOR
      if (isWell || isPast) this.#wanted.delete(key)
      if (isPast) continue
      if (isDown && now < this.#probeAt) break
      if (!isWell && (wanted.times === 0 || now < (trouble?.nextAt ?? now))) continue
      wanted.times--
      if (isDown) this.#probeAt = now + PROBE_PAUSE
      load(key)
      if (++tried >= (isDown ? 1 : MAX_RENEWED)) break
    }
    if (this.#wanted.size > 0) this.#timer ??= clock.setTimeout(this.#look, LOOK_EVERY)
  }
}

function pauseAfter (failures: number): number {
  return failures <= FREE_TRIES ? 0 : Math.min(LONGEST_PAUSE, FIRST_PAUSE * 2 ** (failures - FREE_TRIES - 1))
}
