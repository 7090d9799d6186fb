// Takes the removals and sets of this node's callers, and merges the removals of one tick. A write then waits for its
// turn in write-order.ts, and router.ts sends it.

import { NotStartedError } from '@libp2p/interface'
import { InvalidationIncompleteError, notStarted } from '../base/errors.js'
import { namesOf, removalOf, type KeyRemoval, type NewValue, type Removal } from '../rpc/wire/removal.js'
import { abortReason, onAbortOf } from '../util/abort-signal.js'
import { rightAfter } from '../util/clock.js'
import { INVALIDATION_TIMEOUT } from '../util/time-windows.js'
import { getOrInsert } from '../util/limits.js'
import { ownerOf, type Caller } from './retries.js'
import { WriteOrder, type SetScope } from './write-order.js'
import type { Applier } from './applier.js'
import type { Ports } from './ports.js'
import type { Router } from './router.js'

/** Removals of one tick that travel as one. */
interface RemovalBatch {
  /** All of the removals in one. If it is of keys, these are {@link names}. */
  readonly removal: Removal
  readonly names: string[]
  readonly callers: Caller[]
  readonly done: PromiseWithResolvers<void>
  /** The callers that have no signal count as one, and share this result. */
  sharedCall?: Promise<void>
}

interface RemoverParts {
  readonly applier: Applier
  readonly router: Router
}

export class Remover {
  /** How many calls have failed, other than by their signal or a stop. Merged removals of one tick count once. */
  rejected = 0
  readonly #order: WriteOrder
  readonly #ports: Ports
  readonly #parts: RemoverParts
  /** For each caller that waits, the function that rejects its call. */
  readonly #callers = new Set<(err: Error) => void>()
  /** The batches that start at the end of this tick. Undefined until the first removal of a tick. */
  #batches: Map<string, RemovalBatch> | undefined

  constructor (ports: Ports, parts: RemoverParts) {
    this.#ports = ports
    this.#parts = parts
    this.#order = new WriteOrder(parts.router)
  }

  /** Rejects the calls in progress, because a node without members would take them for complete. */
  stop (): void {
    for (const fail of this.#callers) fail(new NotStartedError('the node was stopped while a removal was in progress'))
  }

  /**
   * Resolves when no member holds what was removed, nor can answer with it. The first removal of a tick starts at once,
   * and the later ones are merged.
   *
   * @throws InvalidationIncompleteError naming the members that were not reached; NotStartedError if the node stops
   */
  remove (removal: Removal, signal?: AbortSignal): Promise<void> {
    if (!this.#ports.view.isOpen) return Promise.reject(notStarted())
    if (this.#batches === undefined) {
      this.#batches = new Map()
      rightAfter(this.#flush)
      return this.#call(removal, signal, caller => this.#order.remove(removal, [caller]))
    }
    // a get that this process makes next finds nothing old in memory
    this.#parts.applier.invalidate(removal)
    const batch = this.#addToBatch(this.#batches, removal)
    const join = (caller: Caller): Promise<void> => {
      batch.callers.push(caller)
      return batch.done.promise
    }
    if (signal !== undefined) return this.#call(removal, signal, join)
    return (batch.sharedCall ??= this.#call(batch.removal, undefined, join))
  }

  /** Calls `send`, which sets many keys, when the earlier writes of this process that concern them have ended. */
  inTurn (scope: SetScope, send: () => Promise<void>): Promise<void> {
    this.#flush()
    return this.#order.setMany(scope, send)
  }

  /**
   * Like {@link remove}, but stores a new value.
   * @param wait - 'owner' = wait only for the owner, not for the other members
   * @param hasTurn - the set is part of a write that {@link inTurn} has started already
   * @throws OwnerUnreachableError; if the cause is that large packets are lost, the old value is removed first
   */
  set (newValue: NewValue, wait: 'all' | 'owner', signal?: AbortSignal, hasTurn = false): Promise<void> {
    if (!hasTurn) this.#flush()
    return this.#call(removalOf(newValue), signal, caller =>
      hasTurn ? this.#parts.router.set(newValue, wait, [caller]) : this.#order.set(newValue, wait, caller))
  }

  /**
   * Runs `work` for a caller, which stops waiting when its signal aborts or the node stops. No closure in here refers
   * to `work`, because that would keep the value of a replaced set in memory.
   */
  #call (removal: Removal, signal: AbortSignal | undefined, work: (caller: Caller) => Promise<void>): Promise<void> {
    const { view, clock } = this.#ports
    if (!view.isOpen) return Promise.reject(notStarted())
    const wasInReach = this.#reachesOwner()
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const fail = (err: Error): void => {
      if (!this.#callers.delete(fail)) return
      stopListening()
      if (signal?.aborted !== true && view.isOpen) this.rejected++
      // even if the removal fails, this node drops its copies. A value that it owns may be that of a later set
      this.#parts.applier.invalidateCopies(removal)
      reject(err)
    }
    const succeed = (): void => {
      this.#callers.delete(fail)
      stopListening()
      if (wasInReach && this.#reachesOwner()) return resolve()
      this.rejected++
      const cause = new Error('this process has weight 0, and so have all members that it reaches')
      reject(new InvalidationIncompleteError({ group: removal.group, members: [], cause }))
    }
    const stopListening = onAbortOf(signal, () => { fail(abortReason(signal)) })
    this.#callers.add(fail)
    const deadline = clock.now() + INVALIDATION_TIMEOUT
    work({ isWaiting: () => this.#callers.has(fail), deadline }).then(succeed, fail)
    if (signal?.aborted === true) fail(abortReason(signal))
    return promise
  }

  /**
   * False in a client-only member that reaches no member that keeps values. Its removals are not complete, since a
   * store may be running behind a proxy or a firewall. They are still logged, and the store asks for them on contact.
   */
  #reachesOwner (): boolean {
    const { view, network, isClientOnly } = this.#ports
    return !isClientOnly(view.self) || view.others().some(id => !isClientOnly(id) && !network.peer(id).isGone)
  }

  /**
   * Adds a removal to a batch of this tick. Only keys of the same owners are merged, so an owner that does not answer
   * neither delays nor fails the removal of other keys. Likewise, keys that wait for a set are kept apart.
   */
  #addToBatch (batches: Map<string, RemovalBatch>, removal: Removal): RemovalBatch {
    const id = removal.kind === 'keys'
      ? [removal.isExpiry, this.#order.mayDelay(removal), this.#ownersOf(removal), removal.group].join(' ')
      : JSON.stringify(removal)
    const batch = getOrInsert(batches, id, (): RemovalBatch => {
      const names: string[] = []
      return { removal: withKeys(removal, names), names, callers: [], done: Promise.withResolvers() }
    })
    for (const name of namesOf(removal)) batch.names.push(name)
    return batch
  }

  readonly #flush = (): void => {
    const batches = this.#batches?.values() ?? []
    this.#batches = undefined
    for (const { removal, names, callers, done } of batches) {
      done.resolve(this.#order.remove(withKeys(removal, [...new Set(names)]), callers))
    }
  }

  /** Names the set of the keys' owners. */
  #ownersOf ({ keys, group }: KeyRemoval): string {
    const owners = keys.map(key => ownerOf(this.#ports.view, group, key))
    return (owners.length > 1 ? [...new Set(owners)].sort() : owners).join()
  }
}

function withKeys (removal: Removal, keys: readonly string[]): Removal {
  return removal.kind === 'keys' ? { ...removal, keys } : removal
}
