// Runs the removals and sets of this node's callers: finds the owners, asks them, and retries.

import { pause, rightAfter } from '../util/clock.js'
import { INVALIDATION_TIMEOUT, MAX_BATCH_KEYS, MAX_BATCH_UNITS } from '../util/constants.js'
import { GroupNotFoundError, InvalidationIncompleteError, OwnerUnreachableError } from '../api/errors.js'
import { LargePacketsLostError } from '../rpc/port.js'
import { FIGURES } from '../rpc/messages/cluster.js'
import { SET, STORE, removing } from '../rpc/messages/invalidation.js'
import { EVERY_GROUP, namesOf } from '../rpc/wire/removal.js'
import { digestOf } from './announcer.js'
import { groupByOwner } from './coordinator.js'
import type { Clock } from '../util/clock.js'
import type { Hop, Removal, Replacement, Ticket } from '../rpc/wire/removal.js'
import type { Announcer, AnnouncerInit } from './announcer.js'
import type { Coordinator } from './coordinator.js'
import type { Others } from '../rpc/port.js'
import type { Message } from '../rpc/messages/message.js'
import type { Setting } from '../rpc/messages/invalidation.js'
import type { Ring } from './ports.js'
import type { Logger } from '@libp2p/interface'

/** Milliseconds between attempts to reach an owner. By then the ring may name another owner. */
const RETRY_PAUSE = 250
/** The longest chain of groups that load from each other which a removal covers at members of version 0.1. */
const MAX_CHAIN = 3

export interface RemoverInit extends Pick<AnnouncerInit, 'lacksLease'> {
  ring: Ring
  network: Pick<Others, 'peer'>
  coordinator: Coordinator
  announcer: Announcer
  clock: Clock
  random: () => number
  /** Whether this node is running. */
  isRunning: () => boolean
  /** This node's own groups. */
  groups: ReadonlyMap<string, unknown>
  /** Whether a member of version 0.1, which ignores {@link EVERY_GROUP}, may hold values. */
  hasOldMembers?: () => boolean
  log: Logger
}

/**
 * The result of an attempt: the keys or members that are left to retry, and the error of each member that was not
 * reached.
 */
interface Left { what: string[], unreached: Map<string, unknown> }
type RemovalAttempt = (what: readonly string[]) => Promise<Left>
/** Asks one member, for all or a part of the keys. */
type AskMember = (id: string, hop: Hop, keys: readonly string[]) => Promise<unknown>

/** Removals of one tick that travel as one. */
interface RemovalBatch extends PromiseWithResolvers<void> {
  /** The first of the removals. The others differ only in their keys. */
  readonly removal: Removal
  readonly names: Set<string>
  /** For each caller, whether it has stopped waiting. */
  readonly callers: Array<() => boolean>
}

export class Remover {
  readonly #init: RemoverInit
  /** The batches that start at the end of this tick. Undefined until the first removal of a tick. */
  #batches: Map<string, RemovalBatch> | undefined

  constructor (init: RemoverInit) {
    this.#init = init
  }

  /**
   * Starts the first removal of a tick at once, and merges the later ones. Only keys of the same owners are merged, so
   * an owner that does not answer neither delays nor fails the removal of other keys.
   *
   * @throws InvalidationIncompleteError naming the members that were not reached
   */
  remove (removal: Removal, isStopped: () => boolean): Promise<void> {
    if (this.#batches === undefined) {
      this.#batches = new Map()
      rightAfter(() => { this.#flush() })
      return this.#remove(removal, isStopped)
    }
    // a get that this process makes next finds nothing old in memory
    this.#init.coordinator.drop(removal)
    const owners = removal.kind === 'keys' && new Set(removal.keys.map(key => this.#ownerOf(key, removal.group)))
    const id = JSON.stringify({ ...removal, keys: owners && [...owners].sort() })
    const batch = this.#batches.get(id) ?? { ...Promise.withResolvers<void>(), removal, names: new Set(), callers: [] }
    this.#batches.set(id, batch)
    for (const name of namesOf(removal)) batch.names.add(name)
    batch.callers.push(isStopped)
    return batch.promise
  }

  #flush (): void {
    const batches = this.#batches?.values() ?? []
    this.#batches = undefined
    for (const { removal, names, callers, resolve } of batches) {
      const merged = removal.kind === 'keys' ? { ...removal, keys: [...names] } : removal
      resolve(this.#remove(merged, () => callers.every(isStopped => isStopped())))
    }
  }

  async #remove (removal: Removal, isStopped: () => boolean): Promise<void> {
    await this.#removeOnce(removal, isStopped)
    if (removal.group !== EVERY_GROUP || this.#init.hasOldMembers?.() !== true) return
    // old members need a removal for each group, and only their figures tell the names of their groups
    const { ring, network } = this.#init
    const groups = new Set([EVERY_GROUP, ...this.#init.groups.keys()])
    await this.#complete(removal, ring.others(), this.#atEach(removal, async id => {
      const figures = await network.peer(id).call(FIGURES, { past: false, keys: [] })
      for (const { name } of figures.groups) groups.add(name)
    }), isStopped)
    // 1. the tag is removed from pages; 2. a page is built from an old row; 3. the tag is removed from rows
    for (let round = 0; round < MAX_CHAIN; round++) {
      await Promise.all([...groups].map(group => this.#removeOnce({ ...removal, group }, isStopped)))
    }
  }

  #removeOnce (removal: Removal, isStopped: () => boolean): Promise<void> {
    const { ring } = this.#init
    if (removal.kind === 'keys') {
      return this.#complete(removal, removal.keys, keys => this.#removeKeys({ ...removal, keys }), isStopped)
    }
    const ticket = this.#newTicket()
    const attempt = this.#atEach(removal, id => this.#askToRemove(id, ticket, removal, 'forwarded'))
    return this.#complete(removal, [ring.self, ...ring.others()], attempt, isStopped)
  }

  /** Like {@link #persist}. @throws InvalidationIncompleteError naming the members that were not reached */
  async #complete (
    { group }: Removal, what: readonly string[], attempt: RemovalAttempt, isStopped: () => boolean
  ): Promise<void> {
    const unreached = await this.#persist(what, attempt, isStopped)
    const members = [...unreached.keys()].map(id => this.#init.network.peer(id).peerId)
    if (unreached.size > 0) throw new InvalidationIncompleteError({ group, members, cause: [...unreached.values()][0] })
  }

  /** @throws OwnerUnreachableError; if the cause is that large packets are lost, the old value is removed first */
  async set (replacement: Replacement, wait: 'all' | 'owner', isStopped: () => boolean): Promise<void> {
    // a removal that was called earlier must not remove the new value
    this.#flush()
    const { group, key } = replacement
    const ticket = this.#newTicket()
    const removal: Removal = { kind: 'keys', group, keys: [key] }
    const unreached = await this.#persist(
      [key],
      async () =>
        this.#attempt([key], group, this.#ownerOf(key, group), async (owner, hop) => {
          const { ring, coordinator } = this.#init
          const [isHere, question] = [owner === ring.self, { ticket, replacement, hop }]
          if (wait === 'owner') {
            return isHere ? coordinator.store(ticket, replacement, hop) : this.#send(STORE, owner, question)
          }
          const digest = await (isHere ? coordinator.set(ticket, replacement, hop) : this.#send(SET, owner, question))
          return this.#tellTheRest(owner, digest, ticket, removal)
        }),
      isStopped
    )
    const [first] = unreached
    if (first?.[1] instanceof LargePacketsLostError) await this.#remove(removal, isStopped)
    if (first !== undefined) {
      throw new OwnerUnreachableError({
        group,
        key,
        peerId: this.#init.network.peer(first[0]).peerId,
        cause: first[1]
      })
    }
    if (wait === 'owner') void this.#finish(ticket, removal)
  }

  /**
   * Follows up on a set that waited only for the owner: waits until the owner has told the others, or tells them if the
   * owner cannot. Never rejects.
   */
  async #finish (ticket: Ticket, removal: Removal & { kind: 'keys' }): Promise<void> {
    const { ring, coordinator, isRunning, log } = this.#init
    try {
      // forgets in this tick, so that this process does not answer its callers with the value that they have replaced
      const here = coordinator.knows(ticket) ? undefined : coordinator.forget(ring.self, ticket, removal)
      const unreached = await this.#persist(
        removal.keys,
        keys => this.#removeAtOwner(ticket, { ...removal, keys }),
        () => !isRunning()
      )
      await here
      for (const [id, err] of unreached) log('%s did not say whether all know of a new value - %e', id, err)
    } catch (err) {
      log('not all may know of a new value - %e', err)
    }
  }

  /**
   * Sends each owner its keys, in batches. The caller retries the keys that are left, with the ring as it is by then.
   */
  #removeKeys (whole: Removal & { kind: 'keys' }): Promise<Left> {
    const { group } = whole
    const batches = [...groupByOwner(whole.keys, key => this.#ownerOf(key, group))].flatMap(([owner, owned]) =>
      chunks(owned).map(chunk => ({ owner, chunk }))
    )
    return merge(
      batches.map(({ owner, chunk }) => this.#removeAtOwner(this.#newTicket(), { ...whole, keys: chunk }, owner))
    )
  }

  #removeAtOwner (
    ticket: Ticket,
    removal: Removal & { kind: 'keys' },
    owner = this.#ownerOf(removal.keys[0] as string, removal.group)
  ): Promise<Left> {
    return this.#attempt(removal.keys, removal.group, owner, async (id, hop, keys) => {
      const part = { ...removal, keys }
      // members remember tickets, not keys
      const ofPart = keys.length === removal.keys.length ? ticket : this.#newTicket()
      await this.#tellTheRest(id, await this.#askToRemove(id, ofPart, part, hop), ofPart, part)
    })
  }

  /** Returns an attempt to run `work` for members. It skips those without keys: they have left, or have no lease. */
  #atEach ({ group }: Removal, work: AskMember): RemovalAttempt {
    const { ring, lacksLease } = this.#init
    const hasKeys = (id: string): boolean => id === ring.self || (ring.has(id) && lacksLease?.(id) !== true)
    return ids => merge(ids.filter(hasKeys).map(id => this.#attempt([id], group, id, work, 'needs no successor')))
  }

  /** Runs `work` at the owner. An owner that is gone, or lacks the group, holds nothing, so its successor does it. */
  async #attempt (
    what: readonly string[], group: string, owner: string, work: AskMember, successor?: 'needs no successor'
  ): Promise<Left> {
    const { ring, network, log } = this.#init
    try {
      await work(owner, 'owner', what)
      return nothingLeft
    } catch (err) {
      log('%s could not be asked to remove - %e', owner, err)
      if (!network.peer(owner).isGone && !(err instanceof GroupNotFoundError)) {
        return { what: [...what], unreached: new Map([[owner, err]]) }
      }
    }
    if (successor === 'needs no successor') return nothingLeft
    // an owner that has left the ring by now has no successor there: its keys have new owners
    const isReplaced = (key: string): boolean => this.#ownerOf(key, group) !== owner
    const next = [
      ['owner', groupByOwner(what.filter(isReplaced), key => this.#ownerOf(key, group))],
      [
        'forwarded',
        groupByOwner(
          what.filter(key => !isReplaced(key)),
          key => ring.ringOf(group).successor(key) ?? ring.self
        )
      ]
    ] as const
    return merge(next.flatMap(([hop, owners]) => [...owners].map(async ([id, keys]) => {
      try {
        await work(id, hop, keys).catch(async (err: unknown) => {
          if (!(err instanceof GroupNotFoundError)) throw err
          // the successor lacks the group too, as during a deploy that introduces it; this node has the group
          await work(ring.self, 'forwarded', keys)
        })
        return nothingLeft
      } catch (err) {
        return { what: keys, unreached: new Map([[id, err]]) }
      }
    })))
  }

  #askToRemove (id: string, ticket: Ticket, removal: Removal, hop: Hop): Promise<number> {
    const { ring, network, coordinator } = this.#init
    return id === ring.self
      ? coordinator.remove(ticket, removal, hop)
      : network.peer(id).call(removing(removal), { ticket, removal, hop }, { timeout: INVALIDATION_TIMEOUT })
  }

  /**
   * Sends a value to a member. If large packets to it are lost, sends the value to the first member that they reach,
   * which forwards it to the owner like any misdirected set.
   */
  async #send<A> (message: Message<Setting, A>, id: string, question: Setting): Promise<A> {
    const { ring, network } = this.#init
    const sendTo = (member: string, hop: Hop): Promise<A> =>
      network.peer(member).call(message, { ...question, hop }, { timeout: INVALIDATION_TIMEOUT })
    let failure: unknown
    for (const member of [id, ...ring.others().filter(other => other !== id)]) {
      try {
        return await sendTo(member, member === id ? question.hop : 'owner')
      } catch (err) {
        failure ??= err
        if (!(err instanceof LargePacketsLostError)) break
      }
    }
    throw failure
  }

  /**
   * Tells all members from here if the digests differ: the owner does not know some of this node's members, or could
   * not reach them.
   *
   * @param digest - the digest of the members that have confirmed to the owner
   */
  async #tellTheRest (owner: string, digest: number, ticket: Ticket, removal: Removal): Promise<void> {
    const { ring, announcer, coordinator } = this.#init
    // as the owner, this node has told everybody, unless the digest is 0: 1. the owner tells this node; 2. it dies
    // before it has told another member; 3. this node owns the key, and has told nobody
    if (owner === ring.self && digest !== 0) return
    const members = ring.others()
    // the owner does not tell this node if this node is not on its ring
    if (!coordinator.knows(ticket)) await coordinator.forget(ring.self, ticket, removal)
    if (digest !== digestOf([ring.self, ...members])) await announcer.tell(members, ticket, removal)
  }

  /** Repeats `attempt` for up to INVALIDATION_TIMEOUT. @returns the members that the last attempt did not reach */
  async #persist (
    what: readonly string[], attempt: RemovalAttempt, isStopped: () => boolean
  ): Promise<Map<string, unknown>> {
    const { clock } = this.#init
    const deadline = clock.now() + INVALIDATION_TIMEOUT
    for (let left = await attempt(what); ; left = await attempt(left.what)) {
      if (
        left.what.length === 0 ||
        clock.now() >= deadline ||
        isStopped() ||
        [...left.unreached.values()].some(err => err instanceof LargePacketsLostError)
      ) { return left.unreached }
      await pause(clock, RETRY_PAUSE)
    }
  }

  #ownerOf (key: string, group: string): string {
    return this.#init.ring.ringOf(group).owner(key) ?? this.#init.ring.self
  }

  #newTicket (): Ticket {
    return Math.floor(this.#init.random() * 2 ** 53)
  }
}

const nothingLeft: Left = { what: [], unreached: new Map() }

async function merge (attempts: ReadonlyArray<Promise<Left>>): Promise<Left> {
  const parts = await Promise.all(attempts)
  return {
    what: parts.flatMap(({ what }) => what),
    unreached: new Map(parts.flatMap(({ unreached }) => [...unreached]))
  }
}

function chunks (keys: readonly string[]): string[][] {
  const found: string[][] = []
  let units = Infinity
  for (const key of keys) {
    const last = found.at(-1)
    if (last === undefined || last.length >= MAX_BATCH_KEYS || units + key.length > MAX_BATCH_UNITS) {
      found.push([key])
      units = key.length
    } else {
      last.push(key)
      units += key.length
    }
  }
  return found
}
