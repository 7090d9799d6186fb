// Lets one process run the function of a missing or stale entry of Nitro. Nitro joins the calls within a process.
//
//   a get misses ──► it takes the turn ─┬► Nitro sets the entry: the turn ends, and the waiters read the entry
//                                       └► Nitro sets nothing, as for an error page: after the wait, the turn leaves a
//                                          marker, and nobody waits for this entry again until it is stored
//
// A turn is a closure of `getOrSet` that stays pending. Unlike a claim, it does not wait for a frozen member.

import { LRUCache } from 'lru-cache'
import { systemClock, type Timer } from '../../util/clock.js'
import { waitForRun } from '../run-wait.js'
import type { Group, LoadContext } from '../../base/types/group.js'

/** Milliseconds that others wait at least. */
const MIN_WAIT = 500
/** Milliseconds for which the cluster remembers that nobody stored an entry. */
const MARKER_TTL = 3_600_000
/** Milliseconds after which a run that has set nothing is forgotten. */
const RUN_TTL = 10_000
/** The most runs that this process tracks, and the most durations that it remembers. */
const MAX_TRACKED = 10_000

/** @param isOverdue - leaves the marker */
type EndTurn = (isOverdue: boolean) => void

interface OpenRun {
  readonly since: number
  /** The entry may have a marker. */
  isOverdue: boolean
}

export class EntryRuns {
  readonly #turns: Group<unknown, undefined>
  /** The entries for which this process waits. Its callers share one wait. */
  readonly #waits = new Map<string, Promise<unknown>>()
  readonly #held = new Map<string, { end: EndTurn, timer: Timer }>()
  readonly #runs = new LRUCache<string, OpenRun>({ max: MAX_TRACKED, ttl: RUN_TTL })
  /** Milliseconds that the last run took, by entry and by function. */
  readonly #durations = new LRUCache<string, number>({ max: MAX_TRACKED })

  /** @param turns - a group for this purpose alone */
  constructor (turns: Group<unknown, undefined>) {
    this.#turns = turns
  }

  /** Waits for a missing entry. @returns undefined if the caller is to run its function */
  async waitFor<E> (id: string, read: () => Promise<E | undefined>): Promise<E | undefined> {
    if (this.#held.has(id)) return undefined
    let waiting = this.#waits.get(id) as Promise<E | undefined> | undefined
    if (waiting === undefined) {
      waiting = this.#wait(id, read).finally(() => this.#waits.delete(id))
      this.#waits.set(id, waiting)
    }
    return waiting
  }

  /** Whether this caller is the one in the cluster that renews a stale entry. After the wait, another may try. */
  async mayRenew (id: string, staleAt: number): Promise<boolean> {
    const ttl = this.#waitOf(id)
    let isFirst = false
    await this.#turns
      .getOrSet(`${staleAt} ${id}`, () => (isFirst = true), { ttl, timeout: ttl, context: 'none' })
      .catch(unlessBusy)
    if (isFirst) this.#begin(id)
    return isFirst
  }

  noteDuration (id: string, took: number | undefined): void {
    if (took !== undefined) this.#durations.set(id, took).set(functionOf(id), took)
  }

  /** Milliseconds since this process began to run the function of an entry. */
  timeSoFar (id: string): number | undefined {
    const run = this.#runs.get(id)
    return run && Math.ceil(systemClock.now() - run.since)
  }

  /** Ends a run whose entry is being stored. The waiting processes go on when it is there. */
  async store (id: string, took: number | undefined, storing: Promise<void>): Promise<void> {
    const isOverdue = this.#runs.get(id)?.isOverdue === true
    const end = this.#take(id)
    this.noteDuration(id, took)
    try {
      await Promise.all([storing, isOverdue && this.#turns.remove(id)])
    } finally {
      end?.(false)
    }
  }

  /** Ends a run that stores nothing. The waiting processes run the function themselves. */
  abandon (id: string): void {
    this.#take(id)?.(false)
  }

  async #wait<E> (id: string, read: () => Promise<E | undefined>): Promise<E | undefined> {
    const timeout = this.#waitOf(id)
    const turn = await this.#turn(id, timeout)
    const end = typeof turn === 'function' ? turn : undefined
    // even with the turn, because the previous one may have ended after the miss
    const entry = await read().catch((err: unknown) => {
      end?.(false)
      throw err
    })
    if (entry !== undefined) {
      end?.(false)
      return entry
    }
    const run = this.#begin(id)
    const giveUp = (): void => {
      this.#held.delete(id)
      run.isOverdue = true
      end?.(true)
    }
    if (end !== undefined) this.#held.set(id, { end, timer: systemClock.setTimeout(giveUp, timeout) })
    else if (turn !== false) run.isOverdue = true
    return undefined
  }

  /** @returns this caller's turn; or else whether the turn of another was overdue, undefined if it is unknown */
  #turn (id: string, timeout: number): Promise<EndTurn | boolean | undefined> {
    return new Promise((resolve, reject) => {
      let isWaiting = true
      const take = (context: LoadContext<boolean>): Promise<boolean> => new Promise(_resolve => {
        const end: EndTurn = isOverdue => {
          context.setTtl(isOverdue ? MARKER_TTL : 0)
          _resolve(isOverdue)
        }
        if (isWaiting) resolve(end)
        else end(false)
        isWaiting = false
      })
      this.#turns.getOrSet(id, take, { timeout, context: 'none' })
        .finally(() => { isWaiting = false })
        .catch(unlessBusy)
        .then(resolve, reject)
    })
  }

  /** Later callers join the run that Nitro has begun. */
  #begin (id: string): OpenRun {
    const run = this.#runs.get(id) ?? { since: systemClock.now(), isOverdue: false }
    this.#runs.set(id, run, { noUpdateTTL: true })
    return run
  }

  #take (id: string): EndTurn | undefined {
    const held = this.#held.get(id)
    systemClock.clearTimeout(held?.timer)
    this.#held.delete(id)
    this.#runs.delete(id)
    return held?.end
  }

  #waitOf (id: string): number {
    return waitForRun(MIN_WAIT, this.#durations.get(id) ?? this.#durations.get(functionOf(id)))
  }
}

/** The entries of one function or handler take about as long. */
function functionOf (id: string): string {
  return id.slice(0, id.lastIndexOf(':') + 1)
}

/** A caller whose wait is over, or cannot begin, goes on without the turn. */
function unlessBusy (err: Error): undefined {
  if (err.name !== 'TimeoutError' && err.name !== 'OverloadedError') throw err
}
