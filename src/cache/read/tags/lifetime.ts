// How long a result may live, given the values that it was built from.
//
// - It expires with a value that was set, at any depth: a session must not be outlived.
// - An inner result limits it to that result's whole ttl. With the time that is left, a list of a hundred prices would
//   be built again whenever one of them expires.

import { deadlineDependency, deadlineOf, kindOf } from '../../model/dependencies.ts'
import { listOf, type Tags } from '../../model/packed-tags.ts'
import { UNSET_TTL } from '../../model/ttl.ts'
import { BRIEF_TAG } from '../../model/reserved-tags.ts'
import type { Reads } from './reads.ts'

/** A value lives up to this fraction shorter than its ttl. */
const TTL_JITTER = 0.1
/** Milliseconds for which a result is cached at least, if only inner results limit it. */
export const BRIEF_TTL = 1_000
/** A ttl that is cut to this fraction causes a warning. */
const NOTABLE_CUT = 0.1

/** Shortens a ttl, so that simultaneous loads do not recur together forever. @param random - from 0 to 1 */
export function jittered (ttl: number, random: number): number {
  return ttl >= UNSET_TTL ? ttl : ttl * (1 - TTL_JITTER * random)
}

/** A value as it was read. With a `ttl` of 0 it is stale if it has an age, and was not cached otherwise. */
export interface ReadValue {
  readonly tags: Tags
  readonly ttl?: number | undefined
  readonly age?: number | undefined
  /** See {@link Description.ownersTtl}. */
  readonly ownersTtl?: number | undefined
  /** The value is a result, although it has no version. */
  readonly isResult?: boolean
}

export class Lifetime {
  /** The shortest whole ttl of an inner result. */
  #limit = Infinity
  /** {@link Clock.now} at which the first value expires that was set. */
  #deadline = Infinity
  /** The shortest whole ttl of any value that was read, and its group. */
  #shortest = Infinity
  #shortestGroup = ''

  /** Call this for each value that is read. */
  add ({ group }: Reads, { tags, ttl = Infinity, age, ownersTtl: left = ttl, isResult }: ReadValue): void {
    // a stale value has ended already, and makes the result brief
    if (ttl === 0 && age !== undefined) return
    const now = group.clock.now()
    const whole = left >= UNSET_TTL ? Infinity : left + (age ?? 0)
    let isSet = isResult !== true && ttl > 0 && !group.hasUnversionedResults
    // a result that was shortened itself has had its own warning
    let isShortened = listOf(tags)[0] === BRIEF_TAG
    for (const tag of tags) {
      const kind = kindOf(tag)
      if (kind === 'version') isSet = false
      else if (kind === 'deadline') {
        this.#deadline = Math.min(this.#deadline, now + left + deadlineOf(tag))
        isShortened = true
      }
    }
    if (!isSet) this.#limit = Math.min(this.#limit, Math.max(whole, BRIEF_TTL))
    else if (whole < Infinity) this.#deadline = Math.min(this.#deadline, now + left)
    if (isShortened || whole >= this.#shortest) return
    this.#shortest = isSet ? whole : Math.max(whole, BRIEF_TTL)
    this.#shortestGroup = group.name
  }

  /** Call this for each failure that is caught, with what its run has read. */
  addFailure (tags: readonly string[], now: number): void {
    for (const tag of tags) {
      if (kindOf(tag) === 'deadline') this.#deadline = Math.min(this.#deadline, now + deadlineOf(tag))
    }
  }

  /**
   * The ttl of a result, with its jitter.
   * @param own - the result's own ttl @returns undefined if nothing shortens the ttl
   */
  shorten (own: number, random: number, now: number): number | undefined {
    // results with equal ttls differ by their jitter, which must not add up over the levels
    const ttl = jittered(this.#limit < own * (1 - TTL_JITTER) ? this.#limit : own, random)
    const shortened = Math.min(this.#limit < own ? Math.max(ttl, Math.min(own, BRIEF_TTL)) : ttl, this.#deadline - now)
    return this.#limit >= own && shortened === ttl ? undefined : Math.max(0, shortened)
  }

  /** The group whose values cut a result's own ttl by so much that it deserves a warning, if any. */
  cutBy (own: number): string | undefined {
    return this.#shortest < Infinity && this.#shortest <= own * NOTABLE_CUT ? this.#shortestGroup : undefined
  }

  /** The dependency that passes the deadline on from a result, which is fresh for `ttl` milliseconds from now. */
  deadlineAfter (ttl: number, now: number): string | undefined {
    return this.#deadline === Infinity ? undefined : deadlineDependency(this.#deadline - now - ttl)
  }

  /** The dependency that passes the lifetime on from a failure. A failure has no ttl, so its limit is a deadline. */
  ofFailure (now: number): string | undefined {
    const left = Math.min(this.#limit, this.#deadline - now)
    return left === Infinity ? undefined : deadlineDependency(left)
  }
}
