// Takes the removals and sets of this node's callers, merges the removals of one tick, and tells gets of the writes
// that are in progress. write-order.ts carries the writes out.

import { COST } from '../../base/call-budget.js'
import { idOf, namesOf, removalOf, type KeyRemoval, type NewValue, type Removal } from '../../base/removal.js'
import { rightAfter, within } from '../../util/clock.js'
import { MAX_BATCH_KEYS } from '../../util/constants.js'
import { getOrInsert } from '../../util/limits.js'
import { BulkSets, type Bulk } from './bulk-sets.js'
import { QueuedSets } from './queued-sets.js'
import type { Applier } from '../applier.js'
import type { Ports } from '../ports.js'
import type { EarlierRemovals, OwnRemovals } from './own-removals.js'
import type { Caller, WriteCalls } from './write-calls.js'
import type { WriteOrder } from './write-order.js'

/**
 * While this many writes are in progress, removals are merged over this many milliseconds instead of one tick. They are
 * never refused, so they have to stay cheap.
 */
const BUSY = { writes: 2_048, ms: 10 }

/** Removals of one tick that travel as one. */
interface MergedRemovals {
  readonly removals: Removal[]
  readonly callers: Caller[]
  readonly done: PromiseWithResolvers<void>
  /** The callers that have no signal count as one, and share this result. */
  sharedCall?: Promise<void>
}

interface ClusterWriterParts {
  readonly applier: Applier
  readonly calls: WriteCalls
  readonly order: WriteOrder
  readonly own: OwnRemovals
}

export class ClusterWriter {
  readonly #ports: Ports
  readonly #parts: ClusterWriterParts
  readonly #order: WriteOrder
  readonly #bulks = new BulkSets()
  readonly #queued: QueuedSets
  /** The removals that start at the end of this tick. Undefined until the first removal of a tick. */
  #merged: Map<string, MergedRemovals> | undefined

  constructor (ports: Ports, parts: ClusterWriterParts) {
    this.#ports = ports
    this.#parts = parts
    this.#order = parts.order
    this.#queued = new QueuedSets(parts.calls)
  }

  /**
   * Resolves when no member holds what was removed, nor can answer with it. The first removal of a tick starts at once,
   * and the later ones are merged.
   *
   * @param removals - one of keys, or any number of tags and groups
   * @throws InvalidationIncompleteError naming the members that were not reached; NotStartedError if the node stops
   */
  remove (removals: readonly Removal[], signal?: AbortSignal): Promise<void> {
    if (this.#bulks.isEmpty && this.#queued.isEmpty) return this.#remove(removals, signal)
    const ofSets = [this.#bulks, this.#queued].flatMap(sets => sets.overtake(removals, each => this.#remove([each])))
    return Promise.all([...ofSets, this.#remove(removals, signal)]).then(() => {})
  }

  #remove (removals: readonly Removal[], signal?: AbortSignal): Promise<void> {
    const { applier, calls } = this.#parts
    const first = removals[0]
    if (first === undefined) return Promise.resolve()
    // a get that this process makes next finds nothing outdated in memory. A longer list would block the event loop
    for (const removal of removals.slice(0, MAX_BATCH_KEYS)) applier.invalidate(removal)
    if (this.#merged === undefined) {
      this.#merged = new Map()
      if (calls.size < BUSY.writes) {
        rightAfter(this.flush)
        return calls.run(first.group, caller => this.#order.remove(removals, [caller]), { signal })
      }
      this.#ports.clock.setTimeout(this.flush, BUSY.ms)
    }
    // removals that may have to wait for a set, or for a silent owner, do not hold the others up
    const kind = first.kind === 'keys' ? [first.isExpiry, this.#ownersOf(first), first.group] : []
    const merged = getOrInsert(this.#merged, [this.#order.meetsSet(removals), ...kind].join(' '), (): MergedRemovals =>
      ({ removals: [], callers: [], done: Promise.withResolvers() }))
    for (const removal of removals) merged.removals.push(removal)
    const join = (caller: Caller): Promise<void> => {
      merged.callers.push(caller)
      return merged.done.promise
    }
    if (signal !== undefined) return calls.run(first.group, join, { signal, cost: COST.queued })
    return (merged.sharedCall ??= calls.run(first.group, join))
  }

  /**
   * Like {@link remove}, but stores a new value.
   *
   * @param wait - 'owner' = wait only for the owner, not for the other members
   * @param bulk - the `setMany` that the set is part of
   * @throws OverloadedError, after the old value has been removed
   * @throws OwnerUnreachableError; if the cause is that large packets are lost, the old value is removed first
   */
  set (newValue: NewValue, wait: 'all' | 'owner', signal?: AbortSignal, bulk?: Bulk): Promise<void> {
    const { applier, calls } = this.#parts
    const { group, key } = newValue
    // only the copies: a value that this member owns stays until it is replaced
    applier.invalidateCopies(removalOf(newValue))
    this.#bulks.hurry(group, key, bulk)
    const refusal = calls.budget.refusal(true)
    if (refusal !== undefined) return rejectAfter(this.remove([removalOf(newValue)], signal), refusal)
    if (!this.#queued.isEmpty) this.#queued.hurry(group, key)
    if (bulk !== undefined) bulk.encodedBytes += newValue.bytes.length
    const setAt = bulk?.calledAt ?? this.#ports.clock.now()
    const begin = (): Promise<void> => {
      this.flush()
      const cost = COST.request + newValue.bytes.length
      return calls.run(group, caller => this.#order.set(newValue, wait, caller), { signal, setAt, cost })
    }
    return signal?.aborted !== true && calls.budget.isBurst() ? this.#queued.add(newValue, signal, begin) : begin()
  }

  /** Resolves when the calls of all its sets are over. `maxWriteWait` applies to each of them. */
  setMany (bulk: Bulk): Promise<void> {
    const done = this.#bulks.run(bulk)
    // a stop waits for the sets that have not begun, too
    return bulk.keys.size > 0 ? this.#parts.calls.run(bulk.group, () => done, { maxWait: Infinity }) : done
  }

  get hasSets (): boolean {
    return this.#order.hasSets
  }

  /**
   * The value that a get has to return because this process has set it, although its owner may not have it yet.
   * 'overtaken' = there is one, but another member has written the value since.
   */
  unstoredValue (group: string, key: string): NewValue | 'overtaken' | undefined {
    if (!this.#order.hasSets && this.#bulks.isEmpty && this.#queued.isEmpty) return undefined
    this.flush()
    if (!this.#bulks.isEmpty) this.#bulks.hurry(group, key)
    this.#queued.hurry(group, key)
    const set = this.#order.unstoredSet(group, key)
    return set?.isOvertaken === true ? 'overtaken' : set?.newValue
  }

  /**
   * Waits until the overtaken set of a key is stored or discarded, for at most `ms` milliseconds.
   * @returns undefined if there is no such set; else whether that has happened in time
   */
  untilDecided (group: string, key: string, ms: number): Promise<boolean> | undefined {
    const set = this.#order.unstoredSet(group, key)
    if (set?.isOvertaken !== true) return undefined
    const decided = set.decided.then(() => true)
    return ms === Infinity ? decided : within(this.#ports.awake, ms, decided, () => false)
  }

  /** The removals that a get has to see although they are still in progress, if there are any. */
  earlierRemovals (): EarlierRemovals | undefined {
    this.flush()
    return this.#parts.own.snapshot()
  }

  /** Starts the merged removals of this tick now. */
  readonly flush = (): void => {
    if (this.#merged === undefined) return
    const all = this.#merged.values()
    this.#merged = undefined
    for (const { removals, callers, done } of all) done.resolve(this.#order.remove(distinct(removals), callers))
  }

  /** Returns a string that is the same for removals whose keys have the same owners. */
  #ownersOf ({ keys, group }: KeyRemoval): string {
    const ring = this.#ports.view.ringOf(group)
    const owners = keys.map(key => ring.owner(key))
    return (owners.length > 1 ? [...new Set(owners)].sort() : owners).join()
  }
}

async function rejectAfter (work: Promise<void>, err: Error): Promise<never> {
  await work
  throw err
}

/** Leaves out duplicates, and merges the removals of keys into one. */
function distinct (removals: readonly Removal[]): Removal[] {
  const first = removals[0] as Removal
  if (first.kind === 'keys') return [{ ...first, keys: [...new Set(removals.flatMap(namesOf))] }]
  return [...new Map(removals.map(removal => [idOf(removal), removal])).values()]
}
