// Remembers recent rings: when the ring changes, values are still at their former owners, and for a while new
// owners fetch them from there.

import { HANDED_OVER_TTL, LEASE, MAX_PAST_RINGS, MISSED_MARGIN, TAKE_OVER_WINDOW } from '../util/constants.js'
import { hash32 } from '../cluster/ring/hash-ring.js'
import { placement } from '../cluster/ring/placement.js'
import type { Clock, Timer } from '../util/clock.js'
import type { FormerOwner } from '../read/past-peers.js'
import type { Rings, View } from '../cluster/view.js'
import type { CacheGroup } from '../read/cache-group.js'

export interface PastRingsInit {
  self: string
  view: View
  /** This node's groups. */
  groups: ReadonlyMap<string, Pick<CacheGroup<unknown>, 'hasCopies'>>
  clock: Clock
  /** All members have had time to hear of the last change, and ask the present owners. */
  onSettled: () => void
  /** The ring has been quiet for so long that nobody comes for moved values any more. */
  onQuiet: () => void
}

interface PastRing { readonly rings: Rings, readonly until: number }

const NOBODY: readonly FormerOwner[] = []
/** The most former owners that are asked for one key; further back there is hardly ever anything. */
const MAX_FORMER_OWNERS = 2
/** Up to this many members that joined in a row can each find the member after them in the order of a key. */
const MAX_IN_A_ROW = 8

export class PastRings {
  readonly #init: PastRingsInit
  /** The latest first. */
  #past: PastRing[] = []
  #present: Rings
  /** The member that the last change removed, if nothing else changed. */
  lost: string | undefined
  /** −Infinity = this node does not take part. */
  #startedAt = -Infinity
  #joinedAt = -Infinity
  /** The time from which other members may have owned the keys that this node got when it joined. */
  #joinedSince = -Infinity
  #changedAt = -Infinity
  /** When this node began each group. Entries older than TAKE_OVER_WINDOW are dropped. */
  readonly #begunAt = new Map<string, number>()
  #timers: readonly Timer[] = []

  constructor (init: PastRingsInit) {
    this.#init = init
    this.#present = init.view.rings()
  }

  /** This node begins to hear of removals. */
  start (): void {
    this.#startedAt = this.#init.clock.now()
    // the ring may have been different when this node took part before
    this.#present = this.#init.view.rings(this.#init.groups.keys())
  }

  /** This node takes part: the rings are followed. */
  get isStarted (): boolean {
    return this.#startedAt !== -Infinity
  }

  /** The fingerprint of the ring by which a group has sorted its values: see {@link HashRing.mark}. */
  markOf (group: string): number {
    return this.#present.of(group).mark
  }

  /** Whether the last change only replaced other members on a group's ring: see {@link HashRing.keepsKeys}. */
  keepsKeys (group: string): boolean {
    const [before] = this.#past
    return before !== undefined && this.#present.of(group).keepsKeys(this.#init.self, before.rings.of(group))
  }

  stop (): void {
    this.#past = []
    this.#begunAt.clear()
    this.#startedAt = this.#joinedAt = this.#changedAt = -Infinity
    this.#stopTimers()
  }

  #stopTimers (): void {
    for (const timer of this.#timers) this.#init.clock.clearTimeout(timer)
  }

  /** This node is not alone any more. */
  joined (): void {
    if (this.#joinedAt !== -Infinity) return
    this.#joinedAt = this.#init.clock.now()
    this.#joinedSince = this.#startedAt
  }

  /**
   * The others may have taken this node for dead, and its keys over: as when it joins.
   * @param elapsed - milliseconds for which it may not have heard of anything
   */
  returned (elapsed: number): void {
    if (this.#joinedAt === -Infinity) return
    this.#joinedAt = this.#init.clock.now()
    this.#joinedSince = Math.max(this.#startedAt, this.#joinedAt - elapsed - TAKE_OVER_WINDOW)
  }

  /** This node begins a group: its keys have had other owners, as when it joins. */
  begin (group: string): void {
    const now = this.#init.clock.now()
    for (const [begun, at] of this.#begunAt) if (now - at > TAKE_OVER_WINDOW) this.#begunAt.delete(begun)
    if (this.#startedAt === -Infinity) return
    this.#begunAt.set(group, now)
    this.#present.set(group, this.#init.view.ringOf(group).current)
  }

  /** To be called with each change of the ring. */
  changed (): void {
    const { clock, view, groups, onSettled, onQuiet } = this.#init
    if (this.#startedAt === -Infinity) return
    const now = this.#changedAt = clock.now()
    this.#past.unshift({ rings: this.#present, until: now })
    this.#past.length = Math.min(this.#past.length, MAX_PAST_RINGS)
    const before = this.#present
    this.#present = view.rings(groups.keys())
    this.lost = this.#present.of(undefined).lostSince(before.of(undefined))
    this.#stopTimers()
    this.#timers = [
      clock.setTimeout(onSettled, HANDED_OVER_TTL),
      clock.setTimeout(() => {
        this.#past = []
        onQuiet()
      }, TAKE_OVER_WINDOW)
    ]
  }

  /** Whether values may be on their way to new owners. */
  get isRecent (): boolean {
    return this.#init.clock.now() - Math.max(this.#changedAt, this.#joinedAt) <= TAKE_OVER_WINDOW
  }

  /** When this node joined, or began a group, and from when on others may have owned its keys. */
  #joined (group = ''): { joinedAt: number, joinedSince: number } {
    const begunAt = this.#begunAt.get(group) ?? -Infinity
    return {
      joinedAt: Math.max(this.#joinedAt, begunAt),
      joinedSince:
        begunAt > this.#joinedAt ? Math.max(this.#joinedSince, begunAt - TAKE_OVER_WINDOW) : this.#joinedSince
    }
  }

  /**
   * Whether this node owned any of these keys until less than {@link LEASE} ago: members that it answered may have
   * copies under a lease of its own.
   */
  owned (keys: readonly string[], group: string): boolean {
    const { clock, self } = this.#init
    const now = clock.now()
    const lately = this.#past.filter(({ until }) => now - until < LEASE)
    // there may have been more
    if (lately.length === MAX_PAST_RINGS) return true
    return lately.some(({ rings }) => keys.some(key => rings.of(group).owners(hash32(key), 1)[0] === self))
  }

  #copiesOf (group = ''): 1 | 2 {
    return this.#init.groups.get(group)?.hasCopies === true ? 2 : 1
  }

  /**
   * Describes a member that has the value of a key that this node owns. `since` is when the key went to another member,
   * or earlier where that is not known.
   */
  formerOwner (key: string, id: string, group?: string): FormerOwner {
    // it may have second copies of one that has died, and never have owned the key
    const former =
      this.#copiesOf(group) === 1 ? undefined : this.formerOwners(key, group).find(owner => owner.id === id)
    if (former !== undefined) return former
    const now = this.#init.clock.now()
    const hash = hash32(key)
    const owned = this.#past.find(({ rings }) => rings.of(group).owners(hash, 1)[0] === id)
    const { joinedAt, joinedSince } = this.#joined(group)
    return {
      id,
      since:
        owned?.until ??
        (now - joinedAt <= TAKE_OVER_WINDOW ? joinedSince : Math.max(this.#startedAt, now - TAKE_OVER_WINDOW))
    }
  }

  /**
   * The former owners of a key of a group, the latest first, without this node and the present owner.
   *
   * This node has not seen the rings from before it joined. But the member that comes after this node in
   * the order of a key owned the key until this node came, and knows who did before. That member may be leaving by now,
   * and appear only on an earlier ring.
   *
   * A former owner that has died is replaced by the holder of its second copies.
   */
  formerOwners (key: string, group?: string): readonly FormerOwner[] {
    const { clock, view, self } = this.#init
    const now = clock.now()
    const { joinedAt, joinedSince } = this.#joined(group)
    if (now - Math.max(this.#changedAt, joinedAt) > TAKE_OVER_WINDOW) return NOBODY
    const found: FormerOwner[] = []
    const owner = group === undefined ? view.owner(key) : view.ringOf(group).owner(key)
    const copies = this.#copiesOf(group)
    const add = ([id, second]: readonly string[], since: number): void => {
      if (id === undefined || id === self || id === owner || found.some(known => known.id === id)) return
      // look further back: the holder may have confirmed a removal that the dead owner had not told all members of
      if (view.get(id) === undefined) add(second === undefined ? [] : [second], since - MISSED_MARGIN)
      else if (group === undefined || view.ringOf(group).isAt(id)) {
        found.push({ id, since, ...(second === undefined ? {} : { second }) })
      }
    }
    const hash = hash32(key)
    for (const { rings, until } of this.#past) {
      if (found.length >= MAX_FORMER_OWNERS) break
      if (now - until <= TAKE_OVER_WINDOW) add(placement(rings.of(group), key, copies), until)
    }
    if (now - joinedAt <= TAKE_OVER_WINDOW) {
      for (const rings of [this.#present, ...this.#past.map(({ rings }) => rings)]) {
        if (found.length >= MAX_FORMER_OWNERS) break
        const order = rings.of(group).owners(hash, MAX_IN_A_ROW + 1)
        if (order.includes(self)) add(placement(rings.of(group), key, copies, order.indexOf(self) + 1), joinedSince)
      }
    }
    return found.slice(0, MAX_FORMER_OWNERS)
  }
}
