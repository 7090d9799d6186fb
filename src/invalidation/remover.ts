// Runs the removals and sets of this node's callers: finds the owners, asks them, and retries.

import { NotStartedError } from '@libp2p/interface'
import { getOrInsert } from '../util/limits.js'
import { GroupNotFoundError, InvalidationIncompleteError, OwnerUnreachableError, notStarted } from '../base/errors.js'
import { SET, STORE, removing, type Setting } from '../rpc/messages/invalidation.js'
import { LargePacketsLostError } from '../rpc/peer.js'
import { namesOf, type Announced, type Hop, type Removal, type NewValue, type Ticket } from '../rpc/wire/removal.js'
import { abortReason, onAbortOf } from '../util/abort-signal.js'
import { pause, rightAfter } from '../util/clock.js'
import { INVALIDATION_TIMEOUT, MAX_BATCH_KEYS, MAX_BATCH_UNITS } from '../util/constants.js'
import { PATIENTLY, removalOf } from './coordinator.js'
import { NO_DIGEST, digestOf, type Notifier } from './notifier.js'
import { WriteOrder, type Write } from './write-order.js'
import type { Message } from '../rpc/messages/message.js'
import type { Ports } from './ports.js'
import type { SetGate, SetParts } from './set-gate.js'

/** Milliseconds between attempts to reach an owner. By then the ring may name another owner. */
const RETRY_PAUSE = 250

/** A write is retried as long as one of its callers waits, and has not reached its deadline. */
interface Caller {
  readonly isWaiting: () => boolean
  readonly deadline: number
}

/** Something to ask of the owners of some keys, or of all members, until it is done or the time is up. */
interface Task {
  readonly group: string
  /** Asks one member, for all or a part of the keys. */
  readonly ask: (id: string, hop: Hop, keys: readonly string[]) => Promise<unknown>
  readonly callers: readonly Caller[]
  /** The last error of each member that was not reached in the end. */
  readonly unreached: Map<string, unknown>
}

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

/** Sets of one key that wait for their turns. Only the last is sent, so the sets of a hot key do not pile up. */
interface SetBatch {
  readonly callers: Caller[]
  readonly done: PromiseWithResolvers<void>
  wait: 'all' | 'owner'
}

interface RemoverParts extends SetParts {
  readonly notifier: Notifier
  readonly sets: SetGate
}

export class Remover {
  readonly #order = new WriteOrder()
  readonly #ports: Ports
  readonly #parts: RemoverParts
  /** For each caller that waits, the function that rejects its call. */
  readonly #callers = new Set<(err: Error) => void>()
  /** By group and key. */
  readonly #waitingSets = new Map<string, SetBatch>()
  /** The batches that start at the end of this tick. Undefined until the first removal of a tick. */
  #batches: Map<string, RemovalBatch> | undefined

  constructor (ports: Ports, parts: RemoverParts) {
    this.#ports = ports
    this.#parts = parts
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
      return this.#call(removal, signal, caller => this.#removeInTurn(removal, [caller]))
    }
    // a get that this process makes next finds nothing old in memory
    this.#parts.coordinator.invalidate(removal)
    const batch = this.#addToBatch(this.#batches, removal)
    const join = (caller: Caller): Promise<void> => {
      batch.callers.push(caller)
      return batch.done.promise
    }
    if (signal !== undefined) return this.#call(removal, signal, join)
    return (batch.sharedCall ??= this.#call(batch.removal, undefined, join))
  }

  /** Calls `send` when the earlier writes of this process that conflict with `write` have ended. */
  inTurn (write: Write, send: () => Promise<void>): Promise<void> {
    this.#flush()
    return this.#order.run(write, send)
  }

  /**
   * Like {@link remove}, but stores a new value.
   * @param wait - 'owner' = wait only for the owner, not for the other members
   * @param hasTurn - the set is part of a write that {@link inTurn} has started already
   * @throws OwnerUnreachableError; if the cause is that large packets are lost, the old value is removed first
   */
  set (newValue: NewValue, wait: 'all' | 'owner', signal?: AbortSignal, hasTurn = false): Promise<void> {
    return this.#call(removalOf(newValue), signal, caller =>
      hasTurn ? this.#afterResync(() => this.#set(newValue, wait, [caller])) : this.#queueSet(newValue, wait, caller))
  }

  #queueSet (newValue: NewValue, wait: 'all' | 'owner', caller: Caller): Promise<void> {
    const { group, key, tags } = newValue
    const id = `${group}\n${key}`
    const batch: SetBatch = this.#waitingSets.get(id) ?? { callers: [], wait, done: Promise.withResolvers() }
    batch.callers.push(caller)
    if (wait === 'all') batch.wait = wait
    const { promise, resolve, reject } = batch.done
    let isWaiting = true
    void this.inTurn({ kind: 'set', group, keys: [key], tags }, () => {
      if (batch.callers.at(-1) !== caller) return Promise.resolve()
      isWaiting = false
      this.#waitingSets.delete(id)
      return this.#afterResync(() => this.#set(newValue, batch.wait, batch.callers)).then(resolve, reject)
    })
    if (isWaiting) this.#waitingSets.set(id, batch)
    return promise
  }

  /**
   * Starts a write once the read fence is open. Otherwise:
   * 1. This process is frozen, and the others declare it dead.
   * 2. It wakes, and uses its old ring to remove keys that others own now.
   */
  #afterResync (start: () => Promise<void>): Promise<void> {
    const { fence } = this.#parts
    if (!this.#ports.view.isOpen) return Promise.reject(notStarted())
    return fence.isOpenNow ? start() : fence.resync().then(start)
  }

  /** Runs `work` for a caller, which stops waiting when its signal aborts or the node stops. */
  #call (removal: Removal, signal: AbortSignal | undefined, work: (caller: Caller) => Promise<void>): Promise<void> {
    const { view, clock } = this.#ports
    if (!view.isOpen) return Promise.reject(notStarted())
    const wasInReach = this.#reachesOwner()
    return new Promise((resolve, reject) => {
      const fail = (err: Error): void => {
        if (!this.#callers.delete(fail)) return
        stopListening()
        // even if the removal fails, this node drops its copies. A value that it owns may be that of a later set
        for (const group of this.#parts.coordinator.groupsOf(removal)) group.invalidateCopies(removal)
        reject(err)
      }
      const succeed = (): void => {
        this.#callers.delete(fail)
        stopListening()
        if (wasInReach && this.#reachesOwner()) return resolve()
        const cause = new Error('this process has weight 0, and so have all members that it reaches')
        reject(new InvalidationIncompleteError({ group: removal.group, members: [], cause }))
      }
      const stopListening = onAbortOf(signal, () => { fail(abortReason(signal)) })
      this.#callers.add(fail)
      const deadline = clock.now() + INVALIDATION_TIMEOUT
      work({ isWaiting: () => this.#callers.has(fail), deadline }).then(succeed, fail)
      if (signal?.aborted === true) fail(abortReason(signal))
    })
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
      done.resolve(this.#removeInTurn(withKeys(removal, [...new Set(names)]), callers))
    }
  }

  #removeInTurn (removal: Removal, callers: readonly Caller[]): Promise<void> {
    return this.#order.run(removal, () => this.#afterResync(() => this.#remove(removal, callers)))
  }

  #remove (removal: Removal, callers: readonly Caller[]): Promise<void> {
    if (removal.kind !== 'keys') return this.#removeEverywhere(removal, callers)
    // Each batch keeps its ticket when it is retried, and so goes whole to each of its new owners. Otherwise:
    // 1. An owner is frozen, and the removal completes at another one under a new ticket.
    // 2. The key is set.
    // 3. The first owner wakes, carries out the removal, and the new value is lost.
    const task = this.#task(removal.group, callers, async () => {})
    return Promise.all(batchesOf(removal.keys, key => this.#ownerOf(key, task.group)).map(batch => {
      const announced = { ticket: this.#newTicket(), removal: withKeys(removal, batch.keys) }
      // two owners that forwarded the batch to each other would wait for each other
      const ask: Task['ask'] = (id, hop, keys) =>
        this.#removeAt(id, keys.length < batch.keys.length ? 'forwarded' : hop, announced)
      return this.#atOwner({ ...task, ask }, batch).then(() => { if (task.unreached.size > 0) this.#giveUp(announced) })
    })).then(() => { this.#checkReached(task) })
  }

  /** Removes a tag or a whole group: every member does the owner's part. */
  #removeEverywhere (removal: Removal, callers: readonly Caller[]): Promise<void> {
    const announced = { ticket: this.#newTicket(), removal }
    return this.#atMembers(this.#task(removal.group, callers, id => this.#askToRemove(id, 'forwarded', announced)))
  }

  async #set (newValue: NewValue, wait: 'all' | 'owner', callers: readonly Caller[]): Promise<void> {
    const { view, network } = this.#ports
    const { group, key } = newValue
    const ticket = this.#newTicket()
    const announced = { ticket, removal: removalOf(newValue) }
    const task = this.#task(group, callers, (id, hop) => {
      const setting = { ticket, newValue, hop }
      const here = id === view.self ? this.#parts.sets.set(id, setting, wait) : undefined
      if (wait === 'owner') return here ?? this.#send(STORE, id, setting)
      return this.#notifyRest(id, here ?? this.#send(SET, id, setting), announced)
    })
    const isAwaited = (): boolean => callers.some(caller => caller.isWaiting())
    await this.#parts.sets.sending(ticket, isAwaited, () =>
      this.#atOwner(task, { id: this.#ownerOf(key, group), keys: [key], units: key.length }))
    const [unreached] = task.unreached
    if (unreached !== undefined) {
      const [id, cause] = unreached
      if (cause instanceof LargePacketsLostError) await this.#remove(announced.removal, callers)
      else this.#giveUp(announced)
      const { peerId } = network.peer(id)
      throw new OwnerUnreachableError({ group, key, peerId, displayName: view.get(id)?.displayName, cause })
    }
    if (wait === 'owner') void this.#followUp(announced, key)
  }

  /**
   * Follows up on a set that waited only for the owner: waits until the owner has notified the others, or notifies them
   * if the owner cannot. Never rejects.
   */
  async #followUp (announced: Announced, key: string): Promise<void> {
    const { view, clock, log } = this.#ports
    // in this tick, so that this process does not answer its callers with the value that they have replaced
    void this.#applyHere(announced)
    const task = this.#task(
      announced.removal.group,
      [{ isWaiting: () => view.isOpen, deadline: clock.now() + INVALIDATION_TIMEOUT }],
      (id, hop) => this.#removeAt(id, hop, announced)
    )
    await this.#atOwners(task, [key])
    for (const [id, err] of task.unreached) log('%s did not say whether all know of a new value - %e', id, err)
  }

  /**
   * Announces a write that is not retried any more as a removal, without waiting for anybody. Otherwise:
   * 1. The request waits at a frozen owner, and its caller aborts.
   * 2. The key is set at the next owner.
   * 3. The first owner wakes. Nobody has heard the ticket, so the request drops the newer value.
   */
  #giveUp (announced: Announced): void {
    if (this.#ports.view.isOpen) void this.#applyHere(announced)
  }

  // ---- one request ----

  #removeAt (owner: string, hop: Hop, announced: Announced): Promise<void> {
    return this.#notifyRest(owner, this.#askToRemove(owner, hop, announced), announced)
  }

  #askToRemove (id: string, hop: Hop, { ticket, removal }: Announced): Promise<number> {
    const { view, network } = this.#ports
    return id === view.self
      ? this.#parts.sets.remove(id, { ticket, removal }, hop)
      : network.peer(id).call(removing(removal), { ticket, removal, hop }, PATIENTLY)
  }

  /**
   * Sends a value to a member. If large packets to it are lost, sends the value to the first member that they reach,
   * which forwards it to the owner like any misdirected set.
   */
  #send<A> (message: Message<Setting, A>, id: string, setting: Setting): Promise<A> {
    const { view, network } = this.#ports
    return network.peer(id).call(message, setting, PATIENTLY).catch(async (failure: unknown) => {
      for (const member of failure instanceof LargePacketsLostError ? view.others() : []) {
        try {
          if (member !== id) return await network.peer(member).call(message, { ...setting, hop: 'owner' }, PATIENTLY)
        } catch (err) {
          if (!(err instanceof LargePacketsLostError)) break
        }
      }
      throw failure
    })
  }

  /**
   * Waits for the owner, and then notifies all members from here if the digests differ: the owner does not know some of
   * this node's members, or could not reach them.
   *
   * @param answer - the digest of the members that have acknowledged to the owner
   */
  async #notifyRest (owner: string, answer: Promise<number>, announced: Announced): Promise<void> {
    const { view } = this.#ports
    const digest = await answer
    // As the owner, this node has notified everybody, unless it has no digest:
    // 1. The owner notifies this node.
    // 2. It dies before it has notified another member.
    // 3. This node owns the key, and has notified nobody. It does so below.
    if (owner === view.self && digest !== NO_DIGEST) return
    const members = view.others()
    const applying = this.#applyHere(announced)
    if (applying !== undefined) await applying
    if (digest !== digestOf([view.self, ...members])) await this.#parts.notifier.notify(members, announced)
  }

  /** Does this node's part if the owner has not notified it, as when this node is not on the owner's ring. */
  #applyHere (announced: Announced): Promise<void> | undefined {
    if (this.#parts.log.has(announced.ticket)) return undefined
    return this.#parts.coordinator.onNotified(this.#ports.view.self, announced)
  }

  // ---- whom to ask, and retries ----

  #task (group: string, callers: readonly Caller[], ask: Task['ask']): Task {
    return { group, ask, callers, unreached: new Map() }
  }

  /** Asks the present owner of each key. Never rejects. */
  #atOwners (task: Task, keys: readonly string[]): Promise<unknown> {
    const batches = batchesOf(keys, key => this.#ownerOf(key, task.group))
    return Promise.all(batches.map(batch => this.#atOwner(task, batch)))
  }

  #atOwner (task: Task, batch: KeyBatch): Promise<unknown> {
    return task.ask(batch.id, 'owner', batch.keys).catch((err: unknown) => this.#failOver(task, batch, err))
  }

  /** An owner that is gone, or lacks the group, holds nothing, so the next in line is asked at once. */
  async #failOver (task: Task, failed: KeyBatch, err: unknown): Promise<void> {
    const { view } = this.#ports
    const retry = async ({ id, keys }: KeyBatch, err: unknown): Promise<void> => {
      if (await this.#mayRetry(task, id, err)) await this.#atOwners(task, keys)
    }
    if (!this.#holdsNothing(failed.id, err)) return retry(failed, err)
    const askNext = (hop: Hop, batch: KeyBatch): Promise<unknown> => task.ask(batch.id, hop, batch.keys)
      .catch((err: unknown) => {
        if (!(err instanceof GroupNotFoundError)) throw err
        // the successor lacks the group too, as during a deploy that introduces it; this node has the group
        return task.ask(view.self, 'forwarded', batch.keys)
      })
      .catch((err: unknown) => retry(batch, err))
    // an owner that has left the ring by now has no successor there: its keys have new owners
    const ownerOf = (key: string): string => this.#ownerOf(key, task.group)
    const successorOf = (key: string): string => view.ringOf(task.group).successor(key) ?? view.self
    const moved = batchesOf(
      failed.keys.filter(key => ownerOf(key) !== failed.id),
      ownerOf
    )
    const unmoved = batchesOf(
      failed.keys.filter(key => ownerOf(key) === failed.id),
      successorOf
    )
    await Promise.all([
      ...moved.map(batch => askNext('owner', batch)),
      ...unmoved.map(batch => askNext('forwarded', batch))
    ])
  }

  /**
   * Asks this node and each member that may hold values: not those that have left meanwhile, or keep none.
   * @throws InvalidationIncompleteError
   */
  async #atMembers (task: Task): Promise<void> {
    const { view, lacksLease } = this.#ports
    await Promise.all([view.self, ...view.others()].map(async id => {
      while (id === view.self || (view.has(id) && !lacksLease(id))) {
        try {
          await task.ask(id, 'forwarded', [])
          return
        } catch (err) {
          if (this.#holdsNothing(id, err) || !await this.#mayRetry(task, id, err)) return
        }
      }
    }))
    this.#checkReached(task)
  }

  #holdsNothing (id: string, err: unknown): boolean {
    this.#ports.log('%s could not be asked to remove - %e', id, err)
    return this.#ports.network.peer(id).isGone || err instanceof GroupNotFoundError
  }

  /** Pauses after a failed attempt, or notes the member as unreached. */
  async #mayRetry (task: Task, id: string, err: unknown): Promise<boolean> {
    const { clock, view } = this.#ports
    const mayRetry = !(err instanceof LargePacketsLostError) &&
      task.callers.some(({ isWaiting, deadline }) => isWaiting() && clock.now() < deadline)
    if (!mayRetry) task.unreached.set(id, err)
    // the keys of a member that is off the ring have other owners already
    else if (view.has(id)) await pause(clock, RETRY_PAUSE)
    return mayRetry
  }

  #checkReached ({ group, unreached }: Task): void {
    if (unreached.size === 0) return
    const members = Array.from(unreached.keys(), id => this.#ports.network.peer(id).peerId)
    throw new InvalidationIncompleteError({ group, members, cause: [...unreached.values()][0] })
  }

  #ownerOf (key: string, group: string): string {
    return this.#ports.view.ringOf(group).owner(key) ?? this.#ports.view.self
  }

  /** Names the set of the keys' owners. */
  #ownersOf ({ keys, group }: Removal & { kind: 'keys' }): string {
    const owners = keys.map(key => this.#ownerOf(key, group))
    return (owners.length > 1 ? [...new Set(owners)].sort() : owners).join()
  }

  #newTicket (): Ticket {
    return Math.floor(this.#ports.random() * 2 ** 53)
  }
}

function withKeys (removal: Removal, keys: readonly string[]): Removal {
  return removal.kind === 'keys' ? { ...removal, keys } : removal
}

/** The keys of one request to a member, and the sum of their lengths. */
interface KeyBatch { readonly id: string, readonly keys: string[], units: number }

/** Sorts keys by member, into batches that each fit into a frame. */
function batchesOf (keys: readonly string[], memberOf: (key: string) => string): KeyBatch[] {
  const batches: KeyBatch[] = []
  const open = new Map<string, KeyBatch>()
  for (const key of keys) {
    const id = memberOf(key)
    let batch = open.get(id)
    if (batch === undefined || batch.keys.length >= MAX_BATCH_KEYS || batch.units + key.length > MAX_BATCH_UNITS) {
      batches.push(batch = { id, keys: [], units: 0 })
      open.set(id, batch)
    }
    batch.keys.push(key)
    batch.units += key.length
  }
  return batches
}
