// A member's part in removals: as the owner it notifies the others, as one of the others it invalidates its copy.
//
//   remover ── REMOVE ──► owner: 1. invalidates   2. INVALIDATE ──► everybody else   3. all have acknowledged ──► DONE
//
// The owner invalidates first: from then on it answers with values whose load began after the removal, so a member that
// invalidates later cannot get the old value back. Members need not agree on the owner: before a member acknowledges,
// it makes sure that the member which it would ask for the key is notified as well.
//
// A tag of every group is removed from all groups of a member in one step. In that same step the member sends
// INVALIDATE to all others, ahead of any GET that a later load sends. So no later load can build on a value that has
// the tag.

import { ConnectionLostError, GroupNotFoundError } from '../base/errors.js'
import { SET, removing, type Setting } from '../rpc/messages/invalidation.js'
import { EVERY_GROUP, type Announced, type Hop, type Removal, type NewValue, type Ticket } from '../rpc/wire/removal.js'
import { INVALIDATION_TIMEOUT, LEASE } from '../util/constants.js'
import { digestOf, type Notifier } from './notifier.js'
import { Part, type RemovalLog } from './removal-log.js'
import type { InvalidatedGroup, Ports } from './ports.js'

/** The options of a request that asks a member to carry out a removal. */
export const PATIENTLY = { timeout: INVALIDATION_TIMEOUT }

/** A removal that this member is working on. */
interface RemovalWork {
  readonly announced: Announced
  /** Resolves with the digest of the members that have acknowledged; 0 = unknown. */
  readonly done: Promise<number>
  /** For a set: resolves when the value has its replica. */
  readonly replicated: Promise<void> | undefined
}

export class Coordinator {
  readonly #ports: Ports
  readonly #removals: RemovalLog
  readonly #notifier: Notifier
  readonly #inProgress = new Map<Ticket, RemovalWork>()
  /** Members that have joined in the last {@link LEASE}, and when. */
  readonly #newcomers = new Map<string, number>()

  constructor (ports: Ports, removals: RemovalLog, notifier: Notifier) {
    this.#ports = ports
    this.#removals = removals
    this.#notifier = notifier
  }

  /** The removals for which this member is still waiting for acknowledgements. */
  inProgress (): Ticket[] {
    return [...this.#inProgress.keys()]
  }

  /**
   * Logs the removals in progress as later than the ring change: 1. this member invalidates a key; 2. it becomes the
   * key's owner, and asks the previous owner for the value; 3. only then does the previous owner invalidate it.
   */
  onRingChange (): void {
    for (const { announced } of this.#inProgress.values()) this.#removals.touch(announced)
  }

  /** A member has joined: the others may not have heard of it yet. */
  onJoin (id: string): void {
    this.#pruneNewcomers()
    this.#newcomers.set(id, this.#ports.clock.now())
  }

  /** Runs a removal as the owner. @returns the digest of the members that have acknowledged; 0 = unknown */
  remove (ticket: Ticket, removal: Removal, hop: Hop): Promise<number> {
    // the remover asks again when the stream broke before it had its answer
    const result = this.#resultOf(ticket)
    if (result !== undefined) return result
    const { view, network } = this.#ports
    const announced = { ticket, removal }
    if (this.#removals.has(ticket)) this.#applyAgain(announced)
    else this.apply(announced, true)
    const notified = this.#notifyAll(announced)
    // the remover's ring may differ from ours: forward the removal, once, to the owners on our ring, and return 0 so
    // that the remover notifies its members itself
    const owners = hop === 'owner' ? this.#ownersOf(removal) : new Set<string>()
    owners.delete(view.self)
    if (owners.size === 0) return this.#track(announced, notified)
    const forwarded = Array.from(owners, id =>
      network.peer(id).call(removing(removal), { ...announced, hop: 'forwarded' }, PATIENTLY))
    return this.#track(announced, Promise.all([notified, ...forwarded]).then(() => 0))
  }

  /** Like {@link remove}, and stores the new value. @throws GroupNotFoundError */
  set ({ ticket, newValue, hop }: Setting): Promise<number> {
    const { view, network, groups } = this.#ports
    const { group: name, key, tags } = newValue
    const announced = { ticket, removal: removalOf(newValue) }
    const part = this.#removals.partOf(ticket)
    // A set comes too late to be stored: 1. the value is on its way here, or this member is frozen; 2. another owner
    // stores it, and everybody invalidates the old value; 3. the key is removed; 4. the value arrives here. Without a
    // removal since this member heard of the set, the value is still stored: the other owner may have died. But if it
    // heard of the set late, it may have logged later removals before it.
    if (part !== undefined && (part !== Part.invalidated || !this.#removals.isLatest(ticket, name, key, tags))) {
      return this.remove(ticket, announced.removal, hop)
    }
    const owner = view.ringOf(name).owner(key) ?? view.self
    if (hop === 'owner' && owner !== view.self) {
      return network.peer(owner).call(SET, { ticket, newValue, hop: 'forwarded' }, PATIENTLY).then(() => 0)
    }
    const group = groups.get(name)
    if (group === undefined) throw new GroupNotFoundError(name)
    if (part === undefined) this.apply(announced, true)
    else {
      // 1. the owner notifies this member; 2. the owner dies, and this member begins to load; 3. this member is to
      // store the value instead of the owner
      this.#removals.touch(announced)
      group.invalidate(announced.removal)
    }
    group.store(newValue)
    this.#removals.setPart(ticket, Part.stored)
    const replicated = group.replicated(key)
    const notified = this.#notifyAll(announced)
    return this.#track(announced, replicated?.then(() => notified) ?? notified, undefined, replicated)
  }

  /**
   * Like {@link set}, but resolves once the value and its replica are stored. The caller follows up with a removal
   * under the same ticket, and learns the outcome from that.
   */
  async store (setting: Setting): Promise<void> {
    const done = this.set(setting)
    const isStored = this.#removals.partOf(setting.ticket) === Part.stored
    if (isStored) done.catch(() => {})
    await (isStored ? this.#inProgress.get(setting.ticket)?.replicated : done)
  }

  /**
   * Does this member's part in a removal that `from` coordinates.
   * @returns a promise if this member may acknowledge only when that resolves
   */
  onNotified (from: string, announced: Announced): Promise<void> | undefined {
    const { ticket, removal } = announced
    const part = this.#removals.partOf(ticket)
    if (part === Part.stored) return undefined
    // the coordinator waits for this member, which may be waiting for the coordinator: so a member that is notified a
    // second time waits for nobody
    if (part !== undefined) {
      this.#applyAgain(announced)
      return undefined
    }
    const others = this.#nextToNotify(removal, from)
    const isDone = others !== 'all' && others.size === 0
    this.apply(announced, others === 'all', Part.invalidated, isDone ? 0 : NaN)
    if (isDone) return undefined
    const notified =
      others === 'all' ? this.#notifyAll(announced, from) : this.#notifier.notify(others, announced).then(() => 0)
    return this.#track(announced, notified, from).then(() => {})
  }

  /**
   * Logs a removal that is new to this member, as {@link RemovalLog.add} does, and invalidates this member's values.
   * @param notifiesHolders - whether lease holders that are no members are notified of it
   */
  apply (announced: Announced, notifiesHolders: boolean, part?: number, digest?: number): void {
    this.#removals.add(announced, part, digest)
    endUnnotifiedStreams(this.#ports, notifiesHolders)
    this.invalidate(announced.removal)
  }

  #applyAgain (announced: Announced): void {
    const { removal } = announced
    this.#removals.touch(announced)
    // 1. this member invalidates; 2. the owner on its ring has not yet, and gives it a copy; 3. that owner invalidates,
    // and notifies it. Values loaded or set here since step 1 stay
    if (removal.group !== EVERY_GROUP) this.#ports.groups.get(removal.group)?.invalidateCopies(removal)
    // a loader here may have built a value of another group from such a copy
    else this.invalidate(removal)
  }

  /** Drops what this member holds of the removed values. It neither logs the removal nor notifies anybody. */
  invalidate (removal: Removal): void {
    for (const group of this.groupsOf(removal)) group.invalidate(removal)
  }

  /** This node's groups that a removal concerns. */
  groupsOf (removal: Removal): InvalidatedGroup[] {
    const { groups } = this.#ports
    if (removal.group === EVERY_GROUP) return [...groups.values()]
    const group = groups.get(removal.group)
    return group === undefined ? [] : [group]
  }

  /** The result of this member's earlier work on a removal; undefined = there was none, or it failed. */
  #resultOf (ticket: Ticket): Promise<number> | undefined {
    const digest = this.#removals.digestOf(ticket)
    return this.#inProgress.get(ticket)?.done ?? (digest === undefined ? undefined : Promise.resolve(digest))
  }

  /**
   * Counts a removal as in progress until `work` ends.
   * @param from - the member that notified this member; it had already invalidated the value
   */
  #track (announced: Announced, work: Promise<number>, from?: string, replicated?: Promise<void>): Promise<number> {
    const { view, groups } = this.#ports
    const { ticket, removal } = announced
    /** @param digest - NaN = the work has failed */
    const end = (digest: number): number => {
      // a set under the same ticket may have begun meanwhile
      if (this.#inProgress.get(ticket)?.done === done) {
        this.#inProgress.delete(ticket)
        this.#removals.setDigest(ticket, digest)
      }
      this.#removals.touch(announced)
      // 1. this member invalidates, and notifies B; 2. B is the owner, and gives it a copy before it has heard; 3. B
      // notifies everybody but this member
      if ([...this.#ownersOf(removal)].some(id => id !== view.self && id !== from)) {
        groups.get(removal.group)?.invalidateCopies(removal)
      }
      return digest
    }
    const done: Promise<number> = work.then(end, (err: unknown) => {
      end(NaN)
      throw err
    })
    this.#inProgress.set(ticket, { announced, done, replicated })
    return done
  }

  /** Notifies the other members, and any other peer that may hold a copy of this member's values. */
  async #notifyAll (announced: Announced, from?: string): Promise<number> {
    const { view, network } = this.#ports
    const peers = [...view.others(), ...network.holders().keys()].filter(id => id !== view.self && id !== from)
    const acknowledged = await this.#notifier.notify(peers, announced)
    return digestOf([view.self, ...view.others().filter(id => id === from || acknowledged.has(id))])
  }

  /**
   * Returns the members that this member has to notify when `from` notifies it. They include newcomers: 1. a newcomer
   * has loaded a key while it was alone; 2. it meets this member; 3. the key's owner, which has not heard of the
   * newcomer, removes the key.
   *
   * @returns the newcomers, and the owners on this member's ring; 'all' if others may have copies from this member: it
   * owns some of the keys, or did until a moment ago
   */
  #nextToNotify (removal: Removal, from: string): Set<string> | 'all' {
    const { view, ownedLately } = this.#ports
    const ids = this.#ownersOf(removal)
    if (removal.kind !== 'keys' || ids.has(view.self) || ownedLately(removal.keys, removal.group)) return 'all'
    this.#pruneNewcomers()
    for (const id of this.#newcomers.keys()) ids.add(id)
    ids.delete(from)
    return ids
  }

  /** The owners of a removal's keys on this member's ring; none for a tag or a whole group. */
  #ownersOf (removal: Removal): Set<string> {
    const owners = new Set<string>()
    if (removal.kind !== 'keys') return owners
    const ring = this.#ports.view.ringOf(removal.group)
    for (const key of removal.keys) {
      const owner = ring.owner(key)
      if (owner !== undefined) owners.add(owner)
    }
    return owners
  }

  #pruneNewcomers (): void {
    const { view, clock } = this.#ports
    for (const [id, at] of this.#newcomers) if (clock.now() - at >= LEASE || !view.has(id)) this.#newcomers.delete(id)
  }
}

/** The removal of the value that a set replaces. */
export function removalOf ({ group, key }: NewValue): Removal {
  return { kind: 'keys', group, keys: [key] }
}

/**
 * Ends the streams to peers that are not notified of a removal: 1. B has this node on its ring, but is not on this
 * node's ring; 2. a key is removed, and B is not notified; 3. B joins this node's ring, and assumes that it was
 * notified of every removal.
 */
export function endUnnotifiedStreams (
  { view, network }: Pick<Ports, 'view' | 'network'>, notifiesHolders: boolean
): void {
  let holders: ReadonlyMap<string, number> | undefined
  for (const peer of network.asked(id => view.has(id))) {
    if (notifiesHolders && (holders ??= network.holders()).has(peer.id)) continue
    peer.endStreams(new ConnectionLostError('a peer that is no member was not notified of a removal'))
  }
}
