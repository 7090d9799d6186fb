// Decides when the owners of a group may store fills, which are sets without a broadcast. An owner knows only the
// copies that it has given out itself. So the other members keep nothing else while fills are possible, and drop what a
// change of the ring has left with them before fills begin again:
//
//     the ring changes, or the      the others drop       the owners
//     last loader or maker goes     their leftovers       store fills
//     ├─────────────────────────────┼─────────────────────┼──────────►
//     0                             LEFTOVERS_KEPT_FOR    FILL_DELAY

import { placement } from '../ring/placement.js'
import { FILL_DELAY, LEASE, LEFTOVERS_KEPT_FOR } from '../util/time-windows.js'
import type { View } from '../cluster/view.js'
import type { GroupParts } from '../group/peers.js'
import type { RingHistory } from './ring-history.js'

interface FilledGroup extends Pick<GroupParts, 'name' | 'memory' | 'settings'> {
  readonly history: RingHistory
  readonly copies: 1 | 2
}

export class FillPeriod {
  /** This member has sent replicas of the group, so other members may have some whatever its settings are now. */
  hasReplicated = false
  readonly #view: View
  readonly #group: FilledGroup
  /** Whether the terms of all members allow fills. */
  #isAllowed = false
  /** An owner may store fills until then, because it has not heard yet that some member forbids them. */
  #unheardUntil = -Infinity
  #beginsAt = Infinity
  #ringChangedAt = -Infinity

  constructor (view: View, group: FilledGroup) {
    this.#view = view
    this.#group = group
  }

  /** See {@link FillRules.mayFill}. */
  isOpen (now: number): boolean {
    const { settings, copies } = this.#group
    return this.#isAllowed && now >= this.#beginsAt && (settings.copies === 2 || (copies === 1 && !this.hasReplicated))
  }

  /** See {@link FillRules.mayBeFilled}. */
  mayBeOpenElsewhere (now: number): boolean {
    return this.#isAllowed || now < this.#unheardUntil
  }

  /** Stores no fill for as long as after a change of the ring. */
  postpone (now: number): void {
    this.#beginsAt = now + FILL_DELAY
  }

  onRingChange (now: number): void {
    this.#ringChangedAt = now
    this.postpone(now)
  }

  /** Call this when any member's terms may have changed. @returns whether fills have just become possible */
  readTerms (now: number): boolean {
    const { name, memory } = this.#group
    const { allowsFills, current } = this.#view.ringOf(name)
    if (allowsFills === this.#isAllowed) return false
    this.#isAllowed = allowsFills
    if (allowsFills) {
      this.postpone(now)
      // these copies may outlive their owners' entries
      memory.invalidate({ kind: 'all' }, true)
    } else if (!current.has(this.#view.self) || now >= this.#ringChangedAt + LEFTOVERS_KEPT_FOR) {
      // a member that is not on the ring does not know how long the owners have had it
      this.#unheardUntil = now + LEASE
    }
    return allowsFills
  }

  /** Drops what this member holds because of changes of the ring up to the time `before`. */
  dropLeftovers (before: number): void {
    if (!this.#isAllowed) return
    const { self } = this.#view
    const { memory, history } = this.#group
    const rings = history.since(before)
    // a member that is not on the ring gets replicas only from a member that stops, and stores no fills any more
    const mayKeepReplica = (hash: number): boolean =>
      !history.current.has(self) || rings.some(ring => placement(ring, hash, 2)[1] === self)
    memory.dropLeftovers(before, mayKeepReplica)
  }
}
