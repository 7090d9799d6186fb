// One limit for all groups of a process. What goes first is as in one group, in whichever it is: see entry-store.ts.

import { Arena } from './arena.js'

/** Which entries are to go next: copies of other members' values, new entries, or any but new ones. */
export type Going = 'copies' | 'new' | 'others'

/** What this needs of a group. */
export interface Tenant {
  /** All that it holds. */
  readonly allBytes: number
  /** Bytes that new entries take beyond their share; below 0 = they have room left. */
  readonly newExcess: number
  /** The same of copies. */
  readonly hotExcess: number
  /** {@link NodeMemory.uses} when that was last used which is to go next of these; Infinity = there is none. Below 0 for what goes before all these. */
  nextUse (going: Going): number
  /** Drops that. */
  evictNext (going: Going): void
  /** Lets go of all that it holds, without freeing it in the arena that it had, and uses this one from now on. */
  beginAnew (arena: Arena): void
}

/** Of the memory that the process may take. The rest is for its own work, and for what the garbage collector has not come to. */
const SHARE = 1 / 4

export class NodeMemory {
  /** Values of all groups lie in the same blocks: forty groups would leave forty times as many half empty. */
  arena: Arena
  /** Counts up with each value that is stored: a clock that costs a hit nothing. */
  uses = 0
  readonly #tenants = new Set<Tenant>()
  readonly #given: number | undefined
  readonly #available: number
  /** What each group was given by name. */
  readonly #reserved = new Map<string, number>()
  #allReserved = 0

  /**
   * @param maxBytes - undefined = a quarter of what is available, and never less than groups were given by name
   * @param available - bytes that the process may take
   */
  constructor (maxBytes: number | undefined, available: number) {
    this.#given = maxBytes
    this.#available = available
    this.arena = new Arena(this.maxBytes)
  }

  get maxBytes (): number {
    return this.#given ?? Math.max(Math.floor(this.#available * SHARE), this.#allReserved)
  }

  get bytes (): number {
    let sum = 0
    for (const { allBytes } of this.#tenants) sum += allBytes
    return sum
  }

  /** A group is given so much of its own, or nothing any more: a limit that nobody has set gives way. */
  reserve (group: string, bytes = 0): void {
    this.#allReserved += bytes - (this.#reserved.get(group) ?? 0)
    if (bytes === 0) this.#reserved.delete(group)
    else this.#reserved.set(group, bytes)
    this.arena.resize(this.maxBytes)
  }

  /** Empties all groups at once. To free their values one by one would hold up the end of the process: a second for a million. */
  clear (): void {
    this.arena = new Arena(this.maxBytes)
    for (const tenant of this.#tenants) tenant.beginAnew(this.arena)
  }

  add (tenant: Tenant): void {
    this.#tenants.add(tenant)
  }

  delete (tenant: Tenant): void {
    this.#tenants.delete(tenant)
  }

  /**
   * @param bytes - that are to be stored
   * @param before - what was used later stays
   * @returns whether there is room
   */
  makeRoom (bytes: number, before = Infinity): boolean {
    while (this.bytes + bytes > this.maxBytes) {
      // counted over all groups: one that is asked for new keys only would hold on to a share of its room for them
      let [newExcess, hotExcess] = [0, 0]
      for (const tenant of this.#tenants) {
        newExcess += tenant.newExcess
        hotExcess += tenant.hotExcess
      }
      if (hotExcess > 0 && this.#evictNext('copies', before)) continue
      if (newExcess > 0 && this.#evictNext('new', before)) continue
      if (!this.#evictNext('others', before) && !this.#evictNext('new', before)) return false
    }
    return true
  }

  /** @returns whether there was anything to drop */
  #evictNext (going: Going, before: number): boolean {
    let victim: Tenant | undefined
    let least = before
    for (const tenant of this.#tenants) {
      const use = tenant.nextUse(going)
      if (use < least) [victim, least] = [tenant, use]
    }
    victim?.evictNext(going)
    return victim !== undefined
  }
}
