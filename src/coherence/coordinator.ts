// A member's part in removals: as the owner it tells the others, as one of the others it forgets.
//
//   remover ── REMOVE ──► owner: 1. forgets   2. FORGET ──► everybody else   3. all confirmed ──► DONE
//
// The owner forgets first: from then on it answers with values whose load began after the removal, so
// whoever forgets after it cannot get the old one back. It does not matter who owns the key in whose
// view: each who is told makes sure that whom it would itself ask is told as well, before it confirms.

import { INVALIDATION_TIMEOUT, LEASE } from '../constants.js'
import { ConnectionLostError } from '../errors.js'
import { removing, setting } from '../wire/messages.js'
import { concerns, namesOf } from '../wire/removal.js'
import { digestOf } from './announcer.js'
import { Tickets } from './removal-memory.js'
import type { Clock } from '../clock.js'
import type { Announced, Hop, Removal, Replacement, Ticket } from '../wire/removal.js'
import type { Announcer } from './announcer.js'
import type { TakeOverCheck } from './take-over-check.js'
import type { Others } from '../peer/port.js'
import type { Forgetful, Ring, Told } from './network.js'
import type { RemovalPart, RecentRemovals, RemovalLog } from './removal-memory.js'

/** Removals that a member hears of at once, from which on it asks the others before it tells them. */
const MANY = 100

export interface CoordinatorInit {
  /** What a member has heard of; nothing where it does not say. */
  heardBy: TakeOverCheck['heardBy']
  ring: Ring
  network: Others
  announcer: Announcer
  removals: RemovalLog
  recent: RecentRemovals
  groups: ReadonlyMap<string, Forgetful>
  /** Whether this node owned any of the keys until less than a lease ago. */
  ownedLately: (keys: readonly string[], group: string) => boolean
  clock: Clock
  /** @throws GroupNotFoundError */
  group: (name: string) => Forgetful
}

export class Coordinator {
  readonly #init: CoordinatorInit
  readonly #tickets: Tickets
  readonly #underWay = new Set<Announced>()
  /** Members that have joined in the last {@link LEASE}, and when. */
  readonly #newcomers = new Map<string, number>()
  /** By the ticket of a set that is under way, its second copy. */
  readonly #copying = new Map<Ticket, Promise<void>>()

  constructor (init: CoordinatorInit) {
    this.#init = init
    this.#tickets = new Tickets(init.clock)
  }

  /**
   * Removals that are under way count as later than the change: 1. this member forgets a key; 2. it owns it from now on, and asks the former
   * owner; 3. that one forgets.
   */
  onRingChange (): void {
    const { recent, clock } = this.#init
    for (const { ticket, removal } of this.#underWay) recent.note(removal, ticket, clock.now())
  }

  /** A member has joined: the others may not have heard of it yet. */
  joined (id: string): void {
    // who joined long ago is forgotten
    this.#joinedLately()
    this.#newcomers.set(id, this.#init.clock.now())
  }

  /** Whether this node has heard of the removal. */
  knows (ticket: Ticket): boolean {
    return this.#tickets.has(ticket)
  }

  /** On behalf of a remover, as the owner. @returns the digest of the members that have confirmed; 0 = cannot say */
  remove (ticket: Ticket, removal: Removal, hop: Hop): Promise<number> {
    // the remover asks again when the stream broke before it had its answer
    const underWay = this.#tickets.workOn(ticket)
    if (underWay !== undefined) return underWay
    return this.#once(ticket, this.#remove(ticket, removal, hop))
  }

  set (ticket: Ticket, replacement: Replacement, hop: Hop): Promise<number> {
    const underWay = this.#tickets.part(ticket) === 'replacement' ? this.#tickets.workOn(ticket) : undefined
    if (underWay !== undefined) return underWay
    const { ring, network, group } = this.#init
    const { group: name, key } = replacement
    const removal: Removal = { kind: 'keys', group: name, keys: [key] }
    if (this.#isOverdue(ticket, replacement)) return this.remove(ticket, removal, hop)
    const owner = ring.owner(key, name)
    if (hop === 'owner' && owner !== undefined && owner !== ring.self) {
      return network.peer(owner).call(setting(replacement), { ticket, replacement, hop: 'forwarded' }, { timeout: INVALIDATION_TIMEOUT }).then(() => 0)
    }
    const holder = group(name)
    return this.#once(ticket, this.#coordinate(ticket, removal, () => {
      // 1. the owner tells this member, which forgets; 2. the owner dies, and this member begins to load; 3. this member is to store the value in the owner's place
      if (this.#tickets.has(ticket)) holder.forget(removal)
      holder.store(replacement)
      const copying = holder.copied(key)?.finally(() => { this.#copying.delete(ticket) })
      if (copying !== undefined) this.#copying.set(ticket, copying)
      return copying
    }), 'replacement')
  }

  /** As {@link set}, but resolves when the value is stored, and its second copy. Who asked for that goes on with the removal, and hears what becomes of it. */
  async store (ticket: Ticket, replacement: Replacement, hop: Hop): Promise<void> {
    const told = this.set(ticket, replacement, hop)
    if (this.#tickets.part(ticket) === 'replacement') {
      told.catch(() => {})
      const copying = this.#copying.get(ticket)
      if (copying !== undefined) await copying
    } else await told
  }

  /** On behalf of whoever coordinates the removal. Resolves when it may count on this member. */
  async forget (from: string, ticket: Ticket, removal: Removal): Promise<void> {
    const { announcer } = this.#init
    const others = this.#answerers(removal, from)
    if (this.#tickets.part(ticket) !== 'replacement') this.#forgetHere(ticket, removal, others === undefined ? 'members and holders' : 'members')
    // who coordinates waits for us, and we may be waiting for it: a second time nobody is waited for
    if (this.#tickets.has(ticket)) return
    const work = this.#noting(ticket, removal, () => others === undefined ? this.#tellAll(ticket, removal, from) : announcer.tell(others, ticket, removal).then(() => 0), from)
    this.#tickets.add(ticket, work)
    await work
  }

  /** Removals that this member hears of late, in their order. @param from - who tells of them */
  learn (missed: readonly Announced[], from: string): void {
    const { ring, groups, removals } = this.#init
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
        const keys = sets.removedBy(announced)
        if (keys.length > 0) groups.get(removal.group)?.forget({ kind: 'keys', group: removal.group, keys })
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

  /** Each member owns some of the keys that a tag has, or a group: those that missed a removal as well may be asked for what it removed. */
  async #tellUnheard (id: string, missed: readonly Announced[]): Promise<void> {
    const { announcer, heardBy } = this.#init
    const heard = await heardBy(id)
    await Promise.all(missed.filter(({ ticket }) => heard?.has(ticket) !== true).map(({ ticket, removal }) => announcer.tell([id], ticket, removal)))
  }

  /**
   * Whom this member would ask for the keys if not `from`: 1. A and B missed a removal; 2. B hears of it, and who told it dies; 3. A, who owns
   * the key then, never hears of it. And, where that is this member, who took copies from it meanwhile: 1. A has caught up; 2. it asks this member, which
   * has not, and keeps a copy; 3. this one catches up.
   */
  #toBeToldLate (removal: Removal, from: string): Set<string> {
    const { ring, network, groups } = this.#init
    const answerer = (key: string): string | undefined => ring.owner(key, removal.group) === from ? ring.successor(key, removal.group) : ring.owner(key, removal.group)
    const owners = new Set(removal.kind === 'keys' ? removal.keys.map(key => answerer(key) ?? ring.self) : [ring.self])
    return owners.has(ring.self) && groups.get(removal.group)?.hasAnswered === true ? new Set([...owners, ...network.holders().keys()]) : owners
  }

  /** Where many removals are heard of at once, as by a member that joins, most of the others have heard of them as well: they are asked first. */
  #toldLate (count: number): (ids: ReadonlySet<string>, announced: Announced) => Promise<unknown> {
    const { announcer, heardBy, ring } = this.#init
    if (count < MANY) return (ids, { ticket, removal }) => announcer.tell(ids, ticket, removal)
    const asked = new Map<string, ReturnType<typeof heardBy>>()
    return (ids, { ticket, removal }) => Promise.all([...ids].map(async id => {
      const asking = asked.get(id) ?? heardBy(id)
      asked.set(id, asking)
      // who has a copy of this member's has to forget it all the same
      const isTheirs = removal.kind === 'keys' && removal.keys.every(key => ring.owner(key, removal.group) !== ring.self)
      if (isTheirs && (await asking)?.hasAll([ticket]) === true) return
      await announcer.tell([id], ticket, removal)
    }))
  }

  /**
   * 1. The value lies on its way to us, or we are frozen; 2. another owner stores it, and everybody forgets the old one;
   * 3. it is removed; 4. it comes to us. But if it has not been removed since we heard of it, that owner may have died.
   */
  #isOverdue (ticket: Ticket, { group, key, tags }: Replacement): boolean {
    const part = this.#tickets.part(ticket)
    if (part === undefined) return false
    // heard of late, what came after it may have been heard of before
    return part === 'missed' || this.#init.removals.hasSince(ticket, removal => removal.group === group && concerns(removal, key, tags))
  }

  #once (ticket: Ticket, work: Promise<number>, as?: RemovalPart): Promise<number> {
    this.#tickets.add(ticket, work, as)
    return work
  }

  async #remove (ticket: Ticket, removal: Removal, hop: Hop): Promise<number> {
    const { ring, network } = this.#init
    if (removal.kind !== 'keys' || hop === 'forwarded') return this.#coordinate(ticket, removal)
    // the remover's ring is another one than ours: our owners are told, once, and it had better tell its members itself
    const elsewhere = groupByOwner(removal.keys, key => ring.owner(key, removal.group))
    elsewhere.delete(ring.self)
    const [digest] = await Promise.all([
      this.#coordinate(ticket, removal),
      ...[...elsewhere.keys()].map(owner => network.peer(owner).call(removing(removal), { ticket, removal, hop: 'forwarded' }, { timeout: INVALIDATION_TIMEOUT }))
    ])
    return elsewhere.size === 0 ? digest : 0
  }

  /** @param then - what is done when the value is forgotten here; its promise is waited for as well */
  #coordinate (ticket: Ticket, removal: Removal, then: () => Promise<void> | undefined = () => undefined): Promise<number> {
    return this.#noting(ticket, removal, () => {
      this.#forgetHere(ticket, removal, 'members and holders')
      const done = then()
      const told = this.#tellAll(ticket, removal)
      return done === undefined ? told : Promise.all([told, done]).then(([digest]) => digest)
    })
  }

  /** @param from - who has told this member, and had forgotten by then */
  async #noting (ticket: Ticket, removal: Removal, work: () => Promise<number>, from?: string): Promise<number> {
    const { ring, groups, recent, clock } = this.#init
    const announced = { ticket, removal }
    this.#underWay.add(announced)
    try {
      return await work()
    } finally {
      this.#underWay.delete(announced)
      recent.note(removal, ticket, clock.now())
      // 1. this member forgets, and tells B; 2. B is the owner, and gives it a copy before it has heard; 3. B tells everybody but this member
      const isOfOther = (key: string): boolean => ![ring.self, from].includes(ring.owner(key, removal.group))
      if (removal.kind === 'keys' && removal.keys.some(isOfOther)) groups.get(removal.group)?.forgetCopies(removal)
    }
  }

  async #tellAll (ticket: Ticket, removal: Removal, except?: string): Promise<number> {
    const { ring, announcer } = this.#init
    const confirmed = new Set(await announcer.tell(announcer.audience(except), ticket, removal))
    return digestOf([ring.self, ...ring.others().filter(id => id === except || confirmed.has(id))])
  }

  /** @param told - who is told of it, by us or by whoever coordinates it */
  #forgetHere (ticket: Ticket, removal: Removal, told: Told): void {
    const { ring, network, groups, removals, recent, clock } = this.#init
    recent.note(removal, ticket, clock.now())
    if (this.#tickets.has(ticket)) {
      // 1. we forget; 2. who is the owner to us has not yet, and gives us a copy; 3. it has, and tells us. What was loaded or set here since 1. stays
      groups.get(removal.group)?.forgetCopies(removal)
      return
    }
    removals.add({ ticket, removal })
    partWithUntold(ring, network, told)
    groups.get(removal.group)?.forget(removal)
  }

  /**
   * Whom this member has to tell in its turn, being told by `from`. Newcomers as well: 1. one has loaded a key while it was alone; 2. it meets this member; 3. the key's owner,
   * which has not heard of it, removes the key.
   *
   * @returns the owners in its own view, whom it would ask for the values; undefined = all: it is one
   * itself, or was until a moment ago, so the others may have copies from it
   */
  #answerers (removal: Removal, from: string): string[] | undefined {
    const { ring, ownedLately } = this.#init
    if (removal.kind !== 'keys' || ownedLately(removal.keys, removal.group)) return undefined
    const owners = new Set(removal.keys.map(key => ring.owner(key, removal.group)))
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

/** Values that were set here, as another member tells of them: those that it knows to have been removed after that, and this member before. */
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

  /** The keys whose values may be from before a removal that the other member tells of next. This notes each set that it names, and names none twice: by then the key may have a newer value. */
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
 * Ends the streams to those who are not told of a removal: 1. B takes us for a member, we do not; 2. a key is removed: B is not told; 3. B is on our ring, and
 * counts on having been.
 */
export function partWithUntold (ring: Pick<Ring, 'has'>, network: Pick<Others, 'asked' | 'holders'>, told: Told): void {
  const strangers = network.asked().filter(({ id }) => !ring.has(id))
  if (strangers.length === 0) return
  const holders = told === 'members' ? undefined : network.holders()
  for (const peer of strangers) {
    if (holders?.has(peer.id) !== true) peer.endStreams(new ConnectionLostError('a removal was not told to a peer that is no member'))
  }
}

/** Keys nobody owns are left out. */
export function groupByOwner (keys: readonly string[], ownerOf: (key: string) => string | undefined): Map<string, string[]> {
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
