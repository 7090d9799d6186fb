// Follows the rings of a group from one to the next, to tell whose keys have stayed together.
//
// A member loses keys only to a place that is new on the ring. As long as places only go, or pass to another process as
// in a deploy, all keys of a member belong to whoever holds its place now. Then the group need not look up the owner of
// each key in memory, which stops a process for tens of milliseconds.

import type { RingPeer } from './hash-ring.js'

export class Lineage {
  /** The member at each place of the last ring. A place is a weight and a name. */
  #holders = new Map<string, string>()
  /**
   * Each member's place on the rings since {@link take}; undefined = some ring had a new place, or a member has had
   * two.
   */
  #places: Map<string, string> | undefined

  /** Must be called with every ring that may be used to look up the owner of a key. */
  follow (peers: Iterable<RingPeer>): void {
    const before = this.#holders
    this.#holders = new Map(Array.from(peers, ({ id, name, weight }) => [`${weight} ${name}`, id]))
    for (const [place, id] of this.#holders) {
      if (!before.has(place) || (this.#places?.get(id) ?? place) !== place) this.#places = undefined
      this.#places?.set(id, place)
    }
  }

  /**
   * Maps each member to the present owner of all keys that it has owned since the last call. A member whose keys may
   * have gone to several owners is missing.
   */
  take (): ReadonlyMap<string, string> {
    const heirs = new Map<string, string>()
    for (const [id, place] of this.#places ?? []) {
      const heir = this.#holders.get(place)
      if (heir !== undefined) heirs.set(id, heir)
    }
    this.#places = new Map(Array.from(this.#holders, ([place, id]) => [id, place]))
    return heirs
  }
}
