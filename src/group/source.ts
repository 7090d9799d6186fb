// When a source that fails is asked again: less often than its callers ask, and soon after it is well.
//
// - A key that fails again and again is tried after pauses that grow.
// - Where one key after the other fails, and none is loaded, the source is down. Then a key that has failed, or has an old value, is not tried for itself:
//   one of them is, now and then, for all. A key that has neither has its first try in any case, for it may be that only the others are not there.
// - With the first load that brings a value all may be tried again, and those that were answered with an old value meanwhile are renewed at once.

import { MAX_REMEMBERED_FAILURES } from '../constants.js'
import { isAnswer } from '../errors.js'
import { putLast } from '../limits.js'
import type { Clock, Timer } from '../clock.js'

/** Failures in a row after which the next try is at once: a passing fault costs nobody a wait. */
const FREE_TRIES = 3
/** Milliseconds: after the n-th failure beyond these, min(LONGEST_PAUSE, FIRST_PAUSE · 2ⁿ⁻¹). Values are to be new within a second after the source is well. */
const FIRST_PAUSE = 100
const LONGEST_PAUSE = 800
/** The source is down when so many keys have failed in a row, over so many milliseconds. */
const KEYS_IN_A_ROW = 5
const TIME_IN_A_ROW = 250
/** Milliseconds between two tries then. */
const PROBE_PAUSE = 700
/** Milliseconds for which values are tried in place of their owners before one of them has come: queries may never be answered. From then on there is a try in each PROBE_PAUSE. */
const IN_VAIN = 1_000
/** Milliseconds after which a failure counts for nothing, and a key is wanted no more that was asked for in vain. Until then it is tried without another get, though never more often than it was asked for. */
const REMEMBERED_FOR = 60_000
const LOOK_EVERY = 100
/** Of those that are renewed when the source is well again, so many at a time; each has to wait for its turn as any other load. */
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
  /** Old values are answered because loading fails; undefined = that is over. */
  onOld: (old: OldAnswers | undefined) => void
}

/** What is known of a key that failed. */
interface Trouble { since: number, failures: number, error: Error, at: number, nextAt: number, isOld: boolean }

export interface Wish {
  /** There is an old value to answer with. */
  readonly hasOld: boolean
  /** Why the owner, which has tried, failed. */
  readonly earlier?: Error | undefined
}

export class Source {
  readonly #init: SourceInit
  readonly #troubles = new Map<string, Trouble>()
  /** Keys with an old value that could not be renewed, and others that were not tried when they were asked for: how often that was. */
  readonly #wanted = new Map<string, { askedAt: number, times: number }>()
  /** Since a value was loaded last. */
  #row: { readonly since: number, readonly keys: Set<string>, last: Error } | undefined
  #probeAt = -Infinity
  /** Tries in place of owners that failed: since when none has brought a value. */
  readonly #second = { since: -Infinity, nextAt: -Infinity }
  #old: OldAnswers | undefined
  #timer: Timer | undefined

  constructor (init: SourceInit) {
    this.#init = init
  }

  /** Whether it is down. */
  #isDown (now: number): boolean {
    return this.#row !== undefined && this.#row.keys.size >= KEYS_IN_A_ROW && now - this.#row.since >= TIME_IN_A_ROW
  }

  /** Why a key is not to be loaded now; undefined = it may be, and is then. */
  refusal (key: string, { hasOld, earlier }: Wish): Error | undefined {
    if (earlier === undefined && this.#row === undefined && this.#troubles.size === 0) return undefined
    const now = this.#init.clock.now()
    const isDown = this.#isDown(now)
    const trouble = this.#troubles.get(key)
    const isPast = trouble !== undefined && now - trouble.at >= REMEMBERED_FOR
    if (earlier !== undefined && (isDown || now < this.#second.nextAt)) {
      const error = trouble?.error ?? this.#row?.last ?? earlier
      // if its owner cannot be asked next time, this process does not try it for the first time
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
    // it is there, and says that it has nothing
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
    // tried by itself, it is not asked for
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

  /** It has brought a value, or said that there is none. */
  #noteWell (now: number): void {
    if (this.#isDown(now)) this.#troubles.clear()
    this.#row = undefined
    this.#second.since = this.#second.nextAt = -Infinity
    if (this.#old !== undefined && ![...this.#troubles.values()].some(({ isOld, at }) => isOld && now - at < REMEMBERED_FOR)) {
      this.#old = undefined
      this.#init.onOld(undefined)
    }
  }

  /** A key was removed: what comes next is another value. */
  forget (key: string): void {
    this.#troubles.delete(key)
    this.#wanted.delete(key)
  }

  /** All keys were, or may have been. */
  clear (): void {
    this.#troubles.clear()
    this.#wanted.clear()
  }

  /** The group is no more, or has another source. */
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

  /** Tries what was wanted, as far as it may be tried by now. */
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
