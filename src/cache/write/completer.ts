// Completes the removals of this member's callers: it waits, and repeats their broadcast, until the guarantee holds. A
// broadcast does not wait for a silent member beyond its lease, but a member serves its own values without one. So if a
// silent member may own the removed values, the removal waits until that member is declared dead, or is back and has
// acknowledged.

import { InvalidationIncompleteError, notStarted } from '../model/errors.ts'
import { hash32 } from '../ring/hash-ring.ts'
import { PING } from '../rpc/messages/cluster.ts'
import { inFrames, weightOf } from '../rpc/wire/removal-frames.ts'
import { isExpiry, isKeyRemoval, newTicket, type Announced, type Removal, type Ticket } from '../model/removal.ts'
import { pause, within } from '../runtime/time/clock.ts'
import { VERDICTS_WITHIN, RETRY } from '../model/patience.ts'
import { retry } from '../runtime/time/retry.ts'
import { repetitionOf } from './broadcast/machine.ts'
import { EarlyWrites } from './early-writes.ts'
import { isAwaited, type Caller } from './write-calls.ts'
import type { Broadcaster } from './broadcast/broadcaster.ts'
import type { ReadFence } from './catch-up/read-fence.ts'
import type { Ports } from './ports.ts'

/** A silent member that removals wait for. They share one series of pings. */
interface Awaited extends PromiseWithResolvers<void> {
  deadline: number
  /** Why the last ping has failed. */
  cause?: unknown
}

export class Completer {
  readonly early: EarlyWrites
  readonly #ports: Ports
  readonly #broadcaster: Broadcaster
  readonly #fence: ReadFence
  readonly #awaited = new Map<string, Awaited>()
  /** Those of the broadcasts in progress, and of their repetitions. */
  readonly #tickets = new Set<Ticket>()

  constructor (ports: Ports, broadcaster: Broadcaster, fence: ReadFence) {
    this.#ports = ports
    this.#broadcaster = broadcaster
    this.#fence = fence
    this.early = new EarlyWrites(ports, (frames, deadline) => this.afterResync(async () => {
      const caller = { isWaiting: () => true, deadline, mayLeave: false, onStored: () => {} }
      await Promise.all(frames.map(frame => this.complete(frame, [caller], true)))
    }))
  }

  /** Whether a removal is one of this member's callers, and in progress. */
  isOwn (ticket: Ticket): boolean {
    return this.#tickets.has(ticket)
  }

  /** The silent owners that removals wait for after their broadcast. */
  get awaitedOwners (): Iterable<string> {
    return this.#awaited.keys()
  }

  onLost (id: string): void {
    this.#awaited.get(id)?.resolve()
    this.#awaited.delete(id)
  }

  /**
   * Starts a write once the read fence is open. Otherwise a read is outdated:
   * 1. This process is frozen, and the others declare it dead.
   * 2. This process wakes, and writes as if its members and its ring had not changed.
   */
  afterResync (start: () => Promise<void>): Promise<void> {
    const { view, clock } = this.#ports
    if (!view.isOpen) return Promise.reject(notStarted())
    return this.#fence.holdsUp(clock.now()) ? this.#fence.resync().then(start) : start()
  }

  /** As {@link afterResync}, for a write that goes to the key's owner. */
  afterSearch (start: () => Promise<void>): Promise<void> {
    return this.early.untilOwnersKnown()?.then(() => this.afterResync(start)) ?? this.afterResync(start)
  }

  /**
   * As {@link complete}, for a write that has not started. An expiry waits for the first search. Otherwise the members
   * that are found would read it in this member's log, which reports it as a removal, and drop their stale values.
   */
  remove (frames: ReadonlyArray<readonly Announced[]>, callers: readonly Caller[]): Promise<void> {
    const start = (): Promise<void> => frames.length === 1
      ? this.complete(frames[0] as Announced[], callers)
      : Promise.all(frames.map(frame => this.complete(frame, callers))).then(() => {})
    const areExpiries = frames.every(frame => frame.every(({ removal }) => isExpiry(removal)))
    return areExpiries ? this.afterSearch(start) : this.afterResync(start)
  }

  /**
   * Gives removals their tickets, and splits them into frames.
   * @param removals - either all of them are of keys, or none is
   */
  announce (removals: readonly Removal[]): Announced[][] {
    const announced: Announced[] = []
    for (const whole of removals) {
      for (const removal of partsOf(whole)) announced.push({ ticket: newTicket(this.#ports.random), removal })
    }
    return inFrames(announced, ({ removal }) => weightOf(removal))
  }

  /**
   * Resolves when no member holds what was removed, nor can answer with it.
   *
   * @param removals - one frame
   * @param isRepeated - these tickets have been broadcast before
   * @throws InvalidationIncompleteError naming the members that were not reached
   */
  complete (removals: readonly Announced[], callers: readonly Caller[], isRepeated = false): Promise<void> {
    const done = this.#broadcast(removals, callers, isRepeated)
    this.early.onBroadcast(removals, done)
    return done
  }

  async #broadcast (removals: readonly Announced[], callers: readonly Caller[], isRepeated: boolean): Promise<void> {
    const { view, clock, network, quorum = 0 } = this.#ports
    const { group } = (removals[0] as Announced).removal
    const tickets: Ticket[] = []
    try {
      for (let attempts = 0; view.isOpen; attempts++) {
        for (const announced of removals) {
          tickets.push(announced.ticket)
          // if this broadcast is cancelled, another member may repeat it before this one does
          if (!isKeyRemoval(announced.removal)) tickets.push(repetitionOf(announced).ticket)
        }
        for (const ticket of tickets) this.#tickets.add(ticket)
        if (attempts === 0) this.checkQuorum(removals)
        const owners = view.otherOwners()
        // another leader may keep failing to reach a member that answers this one
        const submission = { removals, isRecovery: isRepeated || attempts > 0 }
        const outcome = await this.#broadcaster.submit(submission, attempts < 2)
        const silent = owners.filter(id => !outcome.acknowledged.includes(hash32(id)) && this.#mayOwn(id, removals))
        const isAnyBack = silent.length > 0 && await this.#awaitSilent(group, silent, callers)
        if (outcome.isCancelled) {
          // let the others declare the silent member dead too. Otherwise they would wait for it, with the bars raised
          if (owners.some(id => !view.has(id) && !network.peer(id).isGone)) await pause(clock, VERDICTS_WITHIN)
          removals = removals.map(repetitionOf)
        } else if (!isAnyBack) {
          if (outcome.quorum < quorum) throw this.#withoutQuorum(group)
          return
        }
        if (this.#fence.holdsUp(clock.now())) await this.#fence.resync()
      }
      throw notStarted()
    } finally {
      for (const ticket of tickets) this.#tickets.delete(ticket)
    }
  }

  /**
   * Waits for owners that have not acknowledged a broadcast.
   * @returns whether any of them may still serve, so that the broadcast has to be repeated
   * @throws InvalidationIncompleteError if so, and no caller waits any more
   */
  async #awaitSilent (group: string, silent: readonly string[], callers: readonly Caller[]): Promise<boolean> {
    const { clock, network } = this.#ports
    await Promise.all(silent.map(id => this.#untilBack(id, callers)))
    const rest = silent.filter(id => this.#mayServe(id))
    if (rest.length === 0 || isAwaited(callers, clock.now())) return rest.length > 0
    const cause = this.#awaited.get(rest[0] as string)?.cause
    throw new InvalidationIncompleteError({ group, members: rest.map(id => network.peer(id).peerId), cause })
  }

  /**
   * Refuses a write while this member lacks its quorum. It is still applied and logged as a removal, which the others
   * hear of after the partition.
   *
   * @throws InvalidationIncompleteError
   */
  checkQuorum (removals: readonly Announced[]): void {
    if (!this.#fence.lacksQuorum) return
    void this.#broadcaster.passOn(removals)
    throw this.#withoutQuorum((removals[0] as Announced).removal.group)
  }

  #withoutQuorum (group: string): Error {
    const cause = new Error(`this member is in contact with fewer than ${this.#ports.quorum} members`)
    return new InvalidationIncompleteError({ group, members: [], target: 'a quorum', cause })
  }

  /** Whether a member may own values that removals cover. */
  #mayOwn (id: string, removals: readonly Announced[]): boolean {
    return this.#mayServe(id) && removals.some(({ removal }) => {
      if (!isKeyRemoval(removal)) return true
      const ring = this.#ports.view.ringOf(removal.group)
      return ring.isSource === true || removal.keys.some(key => ring.owner(key) === id)
    })
  }

  #mayServe (id: string): boolean {
    const { view, network, lacksLease } = this.#ports
    return view.has(id) && !lacksLease(id) && !network.peer(id).isGone
  }

  /** Resolves when a member answers, when it can serve nothing any more, or at the callers' deadline. */
  async #untilBack (id: string, callers: readonly Caller[]): Promise<void> {
    const { clock, network } = this.#ports
    if (!isAwaited(callers, clock.now())) return
    const deadline = callers.reduce((latest, caller) => Math.max(latest, caller.deadline), 0)
    const awaited = this.#awaited.getOrInsertComputed(id, () => {
      const awaited: Awaited = { ...Promise.withResolvers(), deadline }
      const end = (): void => { if (this.#awaited.get(id) === awaited) this.onLost(id) }
      retry(this.#ports, RETRY, () => network.peer(id).call(PING, undefined, { evenIfGivenUp: true }), err => {
        awaited.cause = err
        return this.#awaited.get(id) === awaited && this.#mayServe(id) && clock.now() < awaited.deadline
      }).then(end, end)
      return awaited
    })
    awaited.deadline = Math.max(awaited.deadline, deadline)
    await within(clock, deadline - clock.now(), awaited.promise)
  }
}

/** Splits a removal of more keys than fit into a frame. */
function partsOf (removal: Removal): Removal[] {
  if (!isKeyRemoval(removal) || removal.keys.length === 1) return [removal]
  return inFrames(removal.keys, key => weightOf({ ...removal, keys: [key] })).map(keys => ({ ...removal, keys }))
}
