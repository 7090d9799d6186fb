// One memory limit for all groups of a process. Entries are evicted across groups in the same order as within one
// group: see entry-store.ts.

import { Arena } from './arena.js'

/** Which entries are to go next: copies of other members' values, new entries, or any but new ones. */
export type Going = 'copies' | 'new' | 'others'

/** A group, as NodeMemory sees it. */
export interface Tenant {
  /** Bytes that new entries take beyond their share; below 0 = they have room left. */
  readonly newExcess: number
  /** Bytes that hot copies take beyond their share. */
  readonly hotExcess: number
  /**
   * {@link NodeMemory.uses} at the last use of the next entry of this kind to evict; Infinity = there is none. Below 0
   * = a spare value, which is evicted before all others.
   */
  nextUse (going: Going): number
  /** Evicts the entry that `nextUse` refers to. */
  evictNext (going: Going): void
  /** Drops all entries without freeing them in the old arena, and uses `arena` from now on. */
  beginAnew (arena: Arena): void
}

/**
 * The default limit, as a fraction of the process's memory. The rest is for the application, and for garbage that is
 * not collected yet.
 */
const SHARE = 1 / 4

export class NodeMemory {
  /** All groups share one arena: forty arenas would leave forty times as many blocks half empty. */
  arena: Arena
  /** Counts up with each value that is stored: a clock that costs a hit nothing. */
  uses = 0
  /** Bytes of all groups, which keep this sum up to date. */
  bytes = 0
  readonly #tenants = new Set<Tenant>()
  readonly #given: number | undefined
  readonly #available: number
  /** The `maxBytes` that the user set for each group, by group name. */
  readonly #reserved = new Map<string, number>()
  #allReserved = 0

  /**
   * @param maxBytes - undefined = a quarter of `available`, or the sum of the groups' own limits if that is more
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

  /** Records a group's own `maxBytes`; 0 = it has none. The default limit grows to cover the sum. */
  reserve (group: string, bytes = 0): void {
    this.#allReserved += bytes - (this.#reserved.get(group) ?? 0)
    if (bytes === 0) this.#reserved.delete(group)
    else this.#reserved.set(group, bytes)
    this.arena.resize(this.maxBytes)
  }

  /**
   * Empties all groups at once. To free their values one by one would hold up the end of the process: a second for a
   * million.
   */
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
   * @param bytes - the size of the entry to be stored
   * @param before - only entries last used before this are evicted
   * @returns whether there is room
   */
  makeRoom (bytes: number, before = Infinity): boolean {
    while (this.bytes + bytes > this.maxBytes) {
      // summed over all groups: otherwise a group that is asked only for new keys would keep a share of its room for
      // them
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
