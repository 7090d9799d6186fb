// Asserts that a healthy cluster runs one load of a key at a time, and none whose callers have all aborted.

import { raise } from './bars.ts'
import type { Load, Origin } from './origin.ts'

/** Within which a load is told that nobody waits for it any more. */
const LONGEST_UNWANTED = 3_000
const LONGEST_SPIKE = 3_000
const LONGEST_CATCH_UP = 4_000
/** A flight asks the previous owner for so long before its load begins. */
const LONGEST_MOVE = 1_100
/** No load is overdue before this time. */
const OVERDUE = 1_500
/** Without spikes, a get has reached its key's load within this time. */
const LONGEST_TRANSIT = 100

export interface LoadCheckerInit {
  origin: Origin
  keys: readonly string[]
  now: () => number
  isCalmSince: (at: number) => boolean
  hasFailures: boolean
  /** Loads go on when nobody waits any more: an old value was answered, or others may want what a caller makes. */
  goOn: boolean
  /**
   * Loads wait for their turn, or for claims that are long on their way, so one may begin when its flight is long over.
   */
  queues: boolean
  /** Messages may take so long that a member is silent though nothing is wrong: then a get goes on elsewhere. */
  hasSpikes: boolean
  /** The group does not have `hedge: false`, so it may repeat an overdue load. */
  mayRepeat: boolean
  fail: (what: string) => void
}

export class LoadChecker {
  /** Loads that began while another one of their key ran. */
  overlaps = 0
  readonly #init: LoadCheckerInit
  readonly #waiting = new Map<string, number>()
  readonly #removing = new Map<string, number>()
  /** Until when a removal of a key may have been felt. */
  readonly #removedAt = new Map<string, number>()
  /** When a caller of each key last timed out, which lets a load go on. */
  readonly #timedOutAt = new Map<string, number>()
  /** When the last caller of each key's load last aborted. */
  readonly #abortedAt = new Map<string, number>()
  /** The back-off's retries in the background, for which nobody is meant to wait. */
  readonly #retries = new Set<Load>()

  constructor (init: LoadCheckerInit) {
    this.#init = init
  }

  getBegins (key: string): void {
    add(this.#waiting, key, 1)
  }

  getEnds (key: string): void {
    add(this.#waiting, key, -1)
    // nobody may join it any more, and it goes on for the other keys of its call
    if (this.#waiting.get(key) === 0) {
      for (const load of this.#init.origin.running) if (load.key === key && load.with.length > 1) load.isLeft = true
    }
  }

  /** @param othersSince - when the oldest other get of the key began; Infinity if there is none */
  getFails (key: string, err: Error, othersSince: number): void {
    const now = this.#init.now()
    const isLast = othersSince >= now - (this.#init.hasSpikes ? LONGEST_SPIKE : LONGEST_TRANSIT)
    if (err.name === 'TimeoutError') this.#timedOutAt.set(key, now)
    if (err.name === 'AbortError' && isLast) this.#abortedAt.set(key, now)
  }

  removalBegins (what: string, keys: readonly string[]): void {
    for (const key of this.#touched(what, keys)) add(this.#removing, key, 1)
  }

  /** @param echo - milliseconds for which it may still go on, having failed */
  removalEnds (what: string, keys: readonly string[], echo = 0): void {
    for (const key of this.#touched(what, keys)) {
      add(this.#removing, key, -1)
      raise(this.#removedAt, key, this.#init.now() + echo)
    }
  }

  /** To be called when a load begins. */
  begins (load: Load): void {
    const { origin, hasFailures, queues, hasSpikes, mayRepeat, isCalmSince, fail } = this.#init
    if (hasFailures && this.#isRetry(load)) this.#retries.add(load)
    for (const other of origin.running) {
      if (other === load || other.key !== load.key || other.isLeft) continue
      this.overlaps++
      if (hasFailures || queues || !isCalmSince(other.beganAt)) continue
      const isRemoved =
        (this.#removing.get(load.key) ?? 0) > 0 ||
        (this.#removedAt.get(load.key) ?? -Infinity) >= other.beganAt - LONGEST_MOVE
      // a peer that makes contact reports removals that are long over, and they are done once more
      const isNotified =
        load.node.contactedAt >= other.beganAt - LONGEST_CATCH_UP || other.node.invalidatedAt(load.key) >= other.beganAt
      const isTurnedAway = hasSpikes && load.node.turnedAwayAt >= other.beganAt
      // a hedge loads at another member, while the request that it has overtaken may still reach the owner
      const isHedged = hasSpikes && load.node !== other.node && [...load.node.network.processes.values()]
        .some(({ stallSeenAt }) => stallSeenAt >= other.beganAt - LONGEST_SPIKE)
      // later callers do not wait for an overdue load once all its callers have aborted
      const isOverdue = mayRepeat &&
        (this.#abortedAt.get(load.key) ?? -Infinity) >= other.beganAt && load.beganAt >= other.beganAt + OVERDUE
      if (!isRemoved && !isNotified && !isTurnedAway && !isHedged && !isOverdue) {
        fail(
          `second load: ${load.node.name} loads ${load.key}, ` +
            `which ${other.node.name} loads since ${other.beganAt.toFixed(2)}`
        )
      }
    }
  }

  /** To be called now and then. */
  tick (): void {
    const { origin, now, goOn, isCalmSince, fail } = this.#init
    if (goOn) return
    for (const load of origin.running) {
      const timedOutAt = Math.max(...load.with.map(key => this.#timedOutAt.get(key) ?? -Infinity))
      if (this.#retries.has(load) || timedOutAt >= load.beganAt - LONGEST_UNWANTED) continue
      if (load.with.some(key => (this.#waiting.get(key) ?? 0) > 0) || !isCalmSince(load.beganAt)) {
        load.unwantedSince = undefined
      } else load.unwantedSince ??= now()
      if (load.unwantedSince !== undefined && now() - load.unwantedSince > LONGEST_UNWANTED) {
        fail(
          `nobody waits for the load of ${load.key} at ${load.node.name} begun at ${load.beganAt.toFixed(2)}, ` +
            'and it goes on'
        )
      }
    }
  }

  /** Whether a load begins without a caller, after the key's last load at that process has failed or timed out. */
  #isRetry (load: Load): boolean {
    const { key, node } = load
    const last = this.#init.origin.loads.findLast(other => other !== load && other.key === key && other.node === node)
    const hasTimedOut = (last?.signal.reason as Error | undefined)?.name === 'TimeoutError'
    return (this.#waiting.get(key) ?? 0) === 0 && (last?.failed === true || hasTimedOut)
  }

  /** Which tags a value will have is not known before, so removals by tag touch all loads. */
  #touched (what: string, keys: readonly string[]): readonly string[] {
    return what.endsWith('ByTag') ? this.#init.keys : keys
  }
}

function add (map: Map<string, number>, key: string, count: number): void {
  map.set(key, (map.get(key) ?? 0) + count)
}
