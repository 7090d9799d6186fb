// Lets one process run the function of a missing or stale entry of Nitro. Nitro joins the calls within a process.
//
//   a get misses ──► it takes the turn ─┬► Nitro sets the entry: the turn ends, and the waiters read the entry
//                                       ├► the same, but its owner has stalled: the turn hands the entry to the waiters
//                                       ├► the request fails: the turn ends, and the waiters run the function
//                                       └► Nitro sets nothing for another reason: after the wait, the turn leaves a
//                                          marker, and nobody waits for this entry again until it is stored
//
// A turn is a closure of `getOrSet` that stays pending. Unlike a claim, it does not wait for a frozen member.

import { LRUCache } from 'lru-cache'
import { systemClock, type Timer } from '../../util/clock.js'
import { waitForRun } from '../run-wait.js'
import { HEDGE } from './groups.js'
import { onRequestFailure } from './requests.js'
import type { Group, LoadContext } from '../../base/types/group.js'

/** Milliseconds that others wait at least. */
const MIN_WAIT = 500
/** Milliseconds for which the cluster remembers that nobody stored an entry. */
const MARKER_TTL = 3_600_000
/** Milliseconds after which a run that has set nothing is forgotten. */
const RUN_TTL = 10_000
/** The most runs that this process tracks, and the most durations that it remembers. */
const MAX_TRACKED = 10_000

/** What the waiters of a turn get: the entry itself, or else whether the turn was overdue, which leaves the marker. */
type TurnOutcome = object | boolean
type EndTurn = (outcome: TurnOutcome) => void

interface HeldTurn {
  readonly end: EndTurn
  readonly timer: Timer
  /** A member had stalled when the turn was taken. An entry and its turn have the same owner. */
  readonly wasHedged: boolean
}

interface OpenRun {
  readonly since: number
  /** The entry may have a marker. */
  isOverdue: boolean
}

export class EntryRuns {
  readonly #turns: Group<unknown, undefined>
  /** The entries for which this process waits. Its callers share one wait. */
  readonly #waits = new Map<string, Promise<unknown>>()
  readonly #held = new Map<string, HeldTurn>()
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

  /**
   * Ends a run whose entry is being stored. The waiting processes go on when it is there. They could not read it from
   * a stalled owner, so then they get it from the turn. That happens only while the write is in progress, because
   * afterwards the entry may have been removed.
   */
  async store (id: string, entry: { readonly took?: number | undefined }, storing: Promise<void>): Promise<void> {
    const isOverdue = this.#runs.get(id)?.isOverdue === true
    const held = this.#take(id)
    const timer = held && systemClock.setTimeout(() => { held.end(entry) }, held.wasHedged ? 0 : HEDGE)
    this.noteDuration(id, entry.took)
    try {
      await Promise.all([storing, isOverdue && this.#turns.remove(id)])
    } finally {
      systemClock.clearTimeout(timer)
      held?.end(false)
    }
  }

  /** Ends a run that stores nothing. The waiting processes run the function themselves. */
  abandon (id: string): void {
    this.#take(id)?.end(false)
  }

  async #wait<E> (id: string, read: () => Promise<E | undefined>): Promise<E | undefined> {
    const timeout = this.#waitOf(id)
    const { hedgedGets } = this.#turns.stats()
    const turn = await this.#turn(id, timeout)
    if (typeof turn === 'object') return turn as E
    const wasHedged = this.#turns.stats().hedgedGets > hedgedGets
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
    if (end !== undefined) {
      this.#held.set(id, { end, wasHedged, timer: systemClock.setTimeout(giveUp, timeout) })
      onRequestFailure(() => { if (this.#held.get(id)?.end === end) this.abandon(id) })
    } else if (turn !== false) run.isOverdue = true
    return undefined
  }

  /** @returns this caller's turn; or else the outcome of another's, undefined if it is unknown */
  #turn (id: string, timeout: number): Promise<EndTurn | TurnOutcome | undefined> {
    return new Promise((resolve, reject) => {
      let isWaiting = true
      const take = (context: LoadContext<TurnOutcome>): Promise<TurnOutcome> => new Promise(_resolve => {
        const end: EndTurn = outcome => {
          context.setTtl(outcome === true ? MARKER_TTL : 0)
          _resolve(outcome)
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

  #take (id: string): HeldTurn | undefined {
    const held = this.#held.get(id)
    systemClock.clearTimeout(held?.timer)
    this.#held.delete(id)
    this.#runs.delete(id)
    return held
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
