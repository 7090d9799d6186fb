// A member's part in removals: as the owner it tells the others, as one of the others it forgets.
//
//   remover ── REMOVE ──► owner: 1. forgets   2. FORGET ──► everybody else   3. all confirmed ──► DONE
//
// The owner forgets first: from then on it answers with values whose load began after the removal, so
// a member that forgets later cannot get the old value back. Members need not agree on the owner:
// before a member confirms, it makes sure that the member which it would ask for the key is told as well.
//
// A tag of every group is removed from all groups of a member in one step. In that same step the member sends FORGET
// to all others, ahead of any GET that a later load sends. So no later load can build on a value that has the tag.

import { INVALIDATION_TIMEOUT, LEASE } from '../util/constants.js'
import { ConnectionLostError } from '../api/errors.js'
import { SET, removing } from '../rpc/messages/invalidation.js'
import { EVERY_GROUP, concerns, namesOf } from '../rpc/wire/removal.js'
import { digestOf } from './announcer.js'
import { Tickets } from './removal-memory.js'
import type { Clock } from '../util/clock.js'
import type { Announced, Hop, Removal, Replacement, Ticket } from '../rpc/wire/removal.js'
import type { Announcer } from './announcer.js'
import type { TakeOverCheck } from '../transfer/take-over-check.js'
import type { Others } from '../rpc/port.js'
import type { InvalidatedGroup, Ring, Told } from './ports.js'
import type { RemovalPart, RecentRemovals, RemovalLog } from './removal-memory.js'

/** A member that hears of this many removals at once asks the others what they have heard before it tells them. */
const MANY = 100

export interface CoordinatorInit {
  /** Asks a member which removals it has heard of; undefined if it does not answer. */
  heardBy: TakeOverCheck['heardBy']
  ring: Ring
  network: Others
  announcer: Announcer
  removals: RemovalLog
  recent: RecentRemovals
  groups: ReadonlyMap<string, InvalidatedGroup>
  /** Whether this node owned any of the keys until less than a lease ago. */
  ownedLately: (keys: readonly string[], group: string) => boolean
  clock: Clock
  /** @throws GroupNotFoundError */
  group: (name: string) => InvalidatedGroup
}

export class Coordinator {
  readonly #init: CoordinatorInit
  readonly #tickets: Tickets
  readonly #underWay = new Set<Announced>()
  /** Members that have joined in the last {@link LEASE}, and when. */
  readonly #newcomers = new Map<string, number>()
  /** For each set under way, by ticket: resolves when the value has its second copy. */
  readonly #copying = new Map<Ticket, Promise<void>>()

  constructor (init: CoordinatorInit) {
    this.#init = init
    this.#tickets = new Tickets(init.clock)
  }

  /**
   * Notes the removals under way as later than the ring change: 1. this member forgets a key; 2. it becomes the key's
   * owner, and asks the former owner for the value; 3. only then does the former owner forget.
   */
  onRingChange (): void {
    const { recent, clock } = this.#init
    for (const { ticket, removal } of this.#underWay) recent.note(removal, ticket, clock.now())
  }

  /** A member has joined: the others may not have heard of it yet. */
  joined (id: string): void {
    // the call drops members that joined long ago
    this.#joinedLately()
    this.#newcomers.set(id, this.#init.clock.now())
  }

  /** Drops what this member holds of the removed values. It neither logs the removal nor notifies anybody. */
  drop (removal: Removal): void {
    for (const group of this.#groupsOf(removal)) this.#init.groups.get(group)?.invalidate(removal)
  }

  #groupsOf ({ group }: Removal): string[] {
    return group === EVERY_GROUP ? [...this.#init.groups.keys()] : [group]
  }

  /** Whether this node has heard of the removal. */
  knows (ticket: Ticket): boolean {
    return this.#tickets.has(ticket)
  }

  /** Runs a removal as the owner, for a remover. @returns the digest of the members that have confirmed; 0 = unknown */
  remove (ticket: Ticket, removal: Removal, hop: Hop): Promise<number> {
    // the remover asks again when the stream broke before it had its answer
    const underWay = this.#tickets.workOn(ticket)
    return underWay ?? this.#once(ticket, this.#remove(ticket, removal, hop))
  }

  set (ticket: Ticket, replacement: Replacement, hop: Hop): Promise<number> {
    const underWay = this.#tickets.part(ticket) === 'replacement' ? this.#tickets.workOn(ticket) : undefined
    if (underWay !== undefined) return underWay
    const { ring, network, group } = this.#init
    const { group: name, key } = replacement
    const removal: Removal = { kind: 'keys', group: name, keys: [key] }
    if (this.#isOverdue(ticket, replacement)) return this.remove(ticket, removal, hop)
    const owner = ring.ringOf(name).owner(key)
    if (hop === 'owner' && owner !== undefined && owner !== ring.self) {
      return network
        .peer(owner)
        .call(SET, { ticket, replacement, hop: 'forwarded' }, { timeout: INVALIDATION_TIMEOUT })
        .then(() => 0)
    }
    const holder = group(name)
    return this.#once(ticket, this.#coordinate(ticket, removal, () => {
      // 1. the owner tells this member, which forgets; 2. the owner dies, and this member begins to load; 3. this
      //    member is to store the value in the owner's place
      if (this.#tickets.has(ticket)) holder.invalidate(removal)
      holder.store(replacement)
      const copying = holder.replicated(key)?.finally(() => { this.#copying.delete(ticket) })
      if (copying !== undefined) this.#copying.set(ticket, copying)
      return copying
    }), 'replacement')
  }

  /**
   * Like {@link set}, but resolves once the value and its second copy are stored. The caller follows up with a removal,
   * and learns the outcome from that.
   */
  async store (ticket: Ticket, replacement: Replacement, hop: Hop): Promise<void> {
    const told = this.set(ticket, replacement, hop)
    if (this.#tickets.part(ticket) === 'replacement') {
      told.catch(() => {})
      const copying = this.#copying.get(ticket)
      if (copying !== undefined) await copying
    } else await told
  }

  /** Does this member's part in a removal that `from` coordinates. Resolves when this member may confirm. */
  async forget (from: string, ticket: Ticket, removal: Removal): Promise<void> {
    const { announcer } = this.#init
    const others = this.#answerers(removal, from)
    if (this.#tickets.part(ticket) !== 'replacement') {
      this.#forgetHere(ticket, removal, others === undefined ? 'members and holders' : 'members')
    }
    // the coordinator waits for this member, which may be waiting for the coordinator: so a member that is told a
    // second time waits for nobody
    if (this.#tickets.has(ticket)) return
    const work = this.#noting(
      ticket,
      removal,
      () =>
        others === undefined
          ? this.#tellAll(ticket, removal, from)
          : announcer.tell(others, ticket, removal).then(() => 0),
      from
    )
    this.#tickets.add(ticket, work)
    await work
  }

  /** Applies removals that this member hears of late, in their order. @param from - the member that reports them */
  learn (missed: readonly Announced[], from: string): void {
    const { ring, removals } = this.#init
    const tell = this.#toldLate(missed.length)
    const sets = new LateSets(removals, this.#tickets)
    const ofAll: Announced[] = []
    for (const announced of missed) {
      const { ticket, removal } = announced
      const part = this.#tickets.part(ticket)
      if (part === 'replacement') {
        sets.add(announced)
      } else if (part !== undefined) {
        // 1. this member was told of a removal; 2. a value that was set before it arrives late
        for (const group of this.#groupsOf(removal)) {
          const keys = sets.removedBy({ ticket, removal: { ...removal, group } })
          if (keys.length > 0) this.drop({ kind: 'keys', group, keys })
        }
      } else {
        if (removal.kind !== 'keys') ofAll.push(announced)
        const others = this.#toBeToldLate(removal, from)
        this.#forgetHere(ticket, removal, others.has(ring.self) ? 'members and holders' : 'members')
        for (const id of [from, ring.self]) others.delete(id)
        this.#tickets.add(ticket, others.size === 0 ? undefined : tell(others, announced).then(() => 0), 'missed')
      }
    }
    if (ofAll.length > 0) for (const id of ring.others()) if (id !== from) void this.#tellUnheard(id, ofAll)
  }

  /**
   * Passes removals of a tag or a group on to a member that missed them too. Every member owns some of their keys, and
   * may be asked for the removed values.
   */
  async #tellUnheard (id: string, missed: readonly Announced[]): Promise<void> {
    const { announcer, heardBy } = this.#init
    const heard = await heardBy(id)
    await Promise.all(
      missed
        .filter(({ ticket }) => heard?.has(ticket) !== true)
        .map(({ ticket, removal }) => announcer.tell([id], ticket, removal))
    )
  }

  /**
   * Returns the peers to tell of a missed removal. First, the members that this member would ask for the keys if not
   * `from`: 1. A and B missed a removal; 2. B hears of it, and the member that told B dies; 3. A, now the key's owner,
   * never hears of it. Second, if this member would answer itself, the peers that took copies from it meanwhile:
   * 1. A has caught up; 2. A asks this member, which has not, and keeps a copy; 3. this member catches up.
   */
  #toBeToldLate (removal: Removal, from: string): Set<string> {
    const { ring, network, groups } = this.#init
    const answerer = (key: string): string | undefined =>
      ring.ringOf(removal.group).owner(key) === from
        ? ring.ringOf(removal.group).successor(key)
        : ring.ringOf(removal.group).owner(key)
    const owners = new Set(removal.kind === 'keys' ? removal.keys.map(key => answerer(key) ?? ring.self) : [ring.self])
    const hasAnswered = this.#groupsOf(removal).some(group => groups.get(group)?.hasAnswered)
    return owners.has(ring.self) && hasAnswered ? new Set([...owners, ...network.holders().keys()]) : owners
  }

  /**
   * Returns a function that passes on a missed removal. If there are many, as after a join, most members know them
   * already, so it first asks each member what it has heard.
   */
  #toldLate (count: number): (ids: ReadonlySet<string>, announced: Announced) => Promise<unknown> {
    const { announcer, heardBy, ring } = this.#init
    if (count < MANY) return (ids, { ticket, removal }) => announcer.tell(ids, ticket, removal)
    const asked = new Map<string, ReturnType<typeof heardBy>>()
    return (ids, { ticket, removal }) =>
      Promise.all(
        [...ids].map(async id => {
          const asking = asked.get(id) ?? heardBy(id)
          asked.set(id, asking)
          // a peer with a copy from this member has to forget it, even if it has heard of the removal
          const isTheirs =
            removal.kind === 'keys' && removal.keys.every(key => ring.ringOf(removal.group).owner(key) !== ring.self)
          if (isTheirs && (await asking)?.hasAll([ticket]) === true) return
          await announcer.tell([id], ticket, removal)
        })
      )
  }

  /**
   * Whether a set comes too late to be stored: 1. the value is on its way here, or this member is frozen; 2. another
   * owner stores it, and everybody forgets the old value;
   * 3. the key is removed; 4. the value arrives here. Without a removal since this member heard of the set, the value
   *    is still stored: the other owner may have died.
   */
  #isOverdue (ticket: Ticket, { group, key, tags }: Replacement): boolean {
    const part = this.#tickets.part(ticket)
    if (part === undefined) return false
    // if this member heard of the set late, it may have logged later removals before it
    return part === 'missed' || this.#init.removals.hasSince(ticket, removal =>
      this.#groupsOf(removal).includes(group) && concerns(removal, key, tags))
  }

  #once (ticket: Ticket, work: Promise<number>, as?: RemovalPart): Promise<number> {
    this.#tickets.add(ticket, work, as)
    return work
  }

  async #remove (ticket: Ticket, removal: Removal, hop: Hop): Promise<number> {
    const { ring, network } = this.#init
    if (removal.kind !== 'keys' || hop === 'forwarded') return this.#coordinate(ticket, removal)
    // the remover's ring may differ from ours: forward the removal, once, to the owners on our ring, and return 0 so
    // that the remover tells its members itself
    const elsewhere = groupByOwner(removal.keys, key => ring.ringOf(removal.group).owner(key))
    elsewhere.delete(ring.self)
    const [digest] = await Promise.all([
      this.#coordinate(ticket, removal),
      ...[...elsewhere.keys()].map(owner =>
        network
          .peer(owner)
          .call(removing(removal), { ticket, removal, hop: 'forwarded' }, { timeout: INVALIDATION_TIMEOUT })
      )
    ])
    return elsewhere.size === 0 ? digest : 0
  }

  /** @param then - runs once this member has forgotten the value; the removal also waits for its promise */
  #coordinate (
    ticket: Ticket,
    removal: Removal,
    then: () => Promise<void> | undefined = () => undefined
  ): Promise<number> {
    return this.#noting(ticket, removal, () => {
      this.#forgetHere(ticket, removal, 'members and holders')
      const done = then()
      const told = this.#tellAll(ticket, removal)
      return done === undefined ? told : Promise.all([told, done]).then(([digest]) => digest)
    })
  }

  /**
   * Runs `work`, and counts the removal as under way until it ends.
   * @param from - the member that told this member; it had already forgotten the value
   */
  async #noting (ticket: Ticket, removal: Removal, work: () => Promise<number>, from?: string): Promise<number> {
    const { ring, groups, recent, clock } = this.#init
    const announced = { ticket, removal }
    this.#underWay.add(announced)
    try {
      return await work()
    } finally {
      this.#underWay.delete(announced)
      recent.note(removal, ticket, clock.now())
      // 1. this member forgets, and tells B; 2. B is the owner, and gives it a copy before it has heard; 3. B tells
      //    everybody but this member
      const isOfOther = (key: string): boolean => ![ring.self, from].includes(ring.ringOf(removal.group).owner(key))
      if (removal.kind === 'keys' && removal.keys.some(isOfOther)) groups.get(removal.group)?.invalidateCopies(removal)
    }
  }

  async #tellAll (ticket: Ticket, removal: Removal, except?: string): Promise<number> {
    const { ring, announcer } = this.#init
    const confirmed = new Set(await announcer.tell(announcer.audience(except), ticket, removal))
    return digestOf([ring.self, ...ring.others().filter(id => id === except || confirmed.has(id))])
  }

  /** @param told - which peers are told of the removal, by this member or by the coordinator */
  #forgetHere (ticket: Ticket, removal: Removal, told: Told): void {
    const { ring, network, groups, removals, recent, clock } = this.#init
    recent.note(removal, ticket, clock.now())
    if (this.#tickets.has(ticket)) {
      // 1. this member forgets; 2. the owner on its ring has not yet, and gives it a copy; 3. that owner forgets, and
      //    tells it. Values loaded or set here since step 1 stay
      if (removal.group !== EVERY_GROUP) groups.get(removal.group)?.invalidateCopies(removal)
      // a loader here may have built a value of another group from such a copy
      else this.drop(removal)
      return
    }
    removals.add({ ticket, removal })
    partWithUntold(ring, network, told)
    this.drop(removal)
  }

  /**
   * Returns the members that this member has to tell when `from` tells it of a removal. They include newcomers: 1. a
   * newcomer has loaded a key while it was alone; 2. it meets this member; 3. the key's owner, which has not heard of
   * the newcomer, removes the key.
   *
   * @returns the newcomers, and the owners on this member's ring; undefined = everybody, because others may have copies
   * from this member: it owns some of the keys, or did until a moment ago
   */
  #answerers (removal: Removal, from: string): string[] | undefined {
    const { ring, ownedLately } = this.#init
    if (removal.kind !== 'keys' || ownedLately(removal.keys, removal.group)) return undefined
    const owners = new Set(removal.keys.map(key => ring.ringOf(removal.group).owner(key)))
    if (owners.has(ring.self)) return undefined
    for (const id of this.#joinedLately()) owners.add(id)
    owners.delete(from)
    return [...owners].filter(id => id !== undefined)
  }

  #joinedLately (): string[] {
    const { ring, clock } = this.#init
    const now = clock.now()
    for (const [id, at] of this.#newcomers) if (now - at >= LEASE || !ring.has(id)) this.#newcomers.delete(id)
    return [...this.#newcomers.keys()]
  }
}

/**
 * Finds values that were set here too late: another member's log has a removal after the set, but this member logged
 * that removal before the set.
 */
class LateSets {
  readonly #removals: RemovalLog
  readonly #tickets: Pick<Tickets, 'undo'>
  /** The ticket of each set, by group and key. */
  readonly #sets = new Map<string, Map<string, Ticket>>()
  #order: ReadonlyMap<Ticket, number> | undefined

  constructor (removals: RemovalLog, tickets: Pick<Tickets, 'undo'>) {
    this.#removals = removals
    this.#tickets = tickets
  }

  add ({ ticket, removal }: Announced): void {
    let ofGroup = this.#sets.get(removal.group)
    if (ofGroup === undefined) this.#sets.set(removal.group, ofGroup = new Map<string, Ticket>())
    for (const key of namesOf(removal)) ofGroup.set(key, ticket)
  }

  /**
   * Returns the keys whose values may be older than the next removal in the other member's log. Returns each set only
   * once: later the key may have a newer value.
   */
  removedBy ({ ticket, removal }: Announced): string[] {
    const sets = this.#sets.get(removal.group)
    if (sets === undefined) return []
    // which tags the values have is not known here
    const named = removal.kind === 'keys' ? removal.keys.filter(key => sets.has(key)) : [...sets.keys()]
    if (named.length === 0) return named
    const order = this.#order ??= this.#removals.order()
    const removedAt = order.get(ticket) ?? -Infinity
    return named.filter(key => {
      const set = sets.get(key) as Ticket
      return removedAt < (order.get(set) ?? Infinity) && this.#tickets.undo(set)
    })
  }
}

/**
 * Ends the streams to peers that are not told of a removal: 1. B has this node on its ring, but is not on this node's
 * ring; 2. a key is removed, and B is not told; 3. B joins this node's ring, and assumes that it was told of every
 * removal.
 */
export function partWithUntold (ring: Pick<Ring, 'has'>, network: Pick<Others, 'asked' | 'holders'>, told: Told): void {
  const strangers = network.asked().filter(({ id }) => !ring.has(id))
  if (strangers.length === 0) return
  const holders = told === 'members' ? undefined : network.holders()
  for (const peer of strangers) {
    if (holders?.has(peer.id) !== true) {
      peer.endStreams(new ConnectionLostError('a removal was not told to a peer that is no member'))
    }
  }
}

/** Groups keys by owner, and leaves out keys that have none. */
export function groupByOwner (
  keys: readonly string[],
  ownerOf: (key: string) => string | undefined
): Map<string, string[]> {
  const groups = new Map<string, string[]>()
  for (const key of keys) {
    const owner = ownerOf(key)
    if (owner === undefined) continue
    const group = groups.get(owner)
    if (group === undefined) groups.set(owner, [key])
    else group.push(key)
  }
  return groups
}
