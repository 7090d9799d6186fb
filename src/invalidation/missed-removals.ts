// Applies removals that this member hears of late, and passes them on to the peers that may have missed them too.

import { CATCH_UP } from '../rpc/messages/invalidation.js'
import { EVERY_GROUP, namesOf, type Announced, type Removal, type Ticket } from '../rpc/wire/removal.js'
import { MISSED_MARGIN, REMOVALS_KEPT_FOR } from '../util/constants.js'
import { addTo, shared } from '../util/limits.js'
import { Part, type RemovalLog } from './removal-log.js'
import type { Coordinator } from './coordinator.js'
import type { Notifier } from './notifier.js'
import type { Ports } from './ports.js'

/** A member asks for the removals of so many milliseconds to get all that a peer remembers. */
export const ALL_REMEMBERED = REMOVALS_KEPT_FOR - MISSED_MARGIN

/**
 * With this many removals at once, as after a join, most members know them already. So each is asked what it has heard
 * of before it is notified.
 */
const MANY = 100

/** The ticket of the latest set whose value this member has stored, by group and key. */
type StoredSets = Map<string, Map<string, Ticket>>

export class MissedRemovals {
  readonly #ports: Ports
  readonly #removals: RemovalLog
  readonly #notifier: Notifier
  readonly #coordinator: Coordinator
  /** One question at a time to each member, because an answer may list thousands of removals. */
  readonly #asking = new Map<string, Promise<ReadonlySet<Ticket>>>()

  constructor (ports: Ports, removals: RemovalLog, notifier: Notifier, coordinator: Coordinator) {
    this.#ports = ports
    this.#removals = removals
    this.#notifier = notifier
    this.#coordinator = coordinator
  }

  /** @param missed - a part of the log of member `from`, in its order */
  apply (missed: readonly Announced[], from: string): void {
    const { view } = this.#ports
    const { position } = this.#removals
    const sets: StoredSets = new Map()
    /** By member, the removals of which it is notified unless it has heard of them. */
    const unlessHeard = new Map<string, Set<Announced>>()
    for (const announced of missed) {
      const { ticket, removal } = announced
      const part = this.#removals.partOf(ticket)
      if (part === Part.stored) {
        const ofGroup = sets.get(removal.group) ?? new Map<string, Ticket>()
        for (const key of namesOf(removal)) sets.set(removal.group, ofGroup.set(key, ticket))
      } else if (part !== undefined) {
        this.#undoLateSets(announced, sets)
      } else {
        const peers = this.#peersFor(removal, from)
        const isOwner = peers.delete(view.self)
        this.#coordinator.apply(announced, isOwner, Part.missed)
        peers.delete(from)
        // a peer with a copy from this member has to invalidate it, even if it has heard of the removal
        if (isOwner || missed.length < MANY) void this.#notifier.notify(peers, announced)
        else for (const id of peers) addTo(unlessHeard, id, announced)
        // every member owns some of the keys of a tag or a group, and may be asked for the removed values
        if (removal.kind !== 'keys') for (const id of view.others()) if (id !== from) addTo(unlessHeard, id, announced)
      }
    }
    this.#removals.sortIn(missed, position)
    for (const [id, removals] of unlessHeard) {
      void this.heardBy(id).then(heard => {
        for (const announced of removals) if (!heard.has(announced.ticket)) void this.#notifier.notify([id], announced)
      })
    }
  }

  /** Asks a member which removals it has heard of; none if it does not answer. */
  heardBy (id: string): Promise<ReadonlySet<Ticket>> {
    const { network, log } = this.#ports
    return shared(this.#asking, id, async () => {
      try {
        // asks for the whole log first: this member may have heard of a removal long after member `id` did
        for (const elapsed of [ALL_REMEMBERED, 0]) {
          const missed = await network.peer(id).call(CATCH_UP, elapsed)
          if (missed !== 'all') return new Set(missed.map(({ ticket }) => ticket))
        }
      } catch (err) {
        log('%s did not say which removals it has heard of - %e', id, err)
      }
      return new Set<Ticket>()
    })
  }

  /**
   * Returns the peers to notify of a missed removal. First, the members that this member would ask for the keys if not
   * `from`, which may be itself: 1. A and B missed a removal; 2. B hears of it, and the member that reported it dies;
   * 3. A, now the key's owner, never hears of it. Second, if this member would answer itself, the peers that took
   * copies from it meanwhile: 1. A has caught up; 2. A asks this member, which has not, and keeps a copy; 3. this
   * member catches up.
   */
  #peersFor (removal: Removal, from: string): Set<string> {
    const { view, network } = this.#ports
    const answerer = (key: string): string => {
      const ring = view.ringOf(removal.group)
      return (ring.owner(key) === from ? ring.successor(key) : ring.owner(key)) ?? view.self
    }
    const owners = new Set(removal.kind === 'keys' ? removal.keys.map(answerer) : [view.self])
    const hasHolders = owners.has(view.self) && this.#coordinator.groupsOf(removal).some(group => group.hasAnswered)
    return hasHolders ? new Set([...owners, ...network.holders().keys()]) : owners
  }

  /**
   * Drops values that were set here too late: 1. this member is notified of a removal; 2. a value that was set before
   * it arrives, and is stored; 3. another member's log has the removal after the set. Each set is undone only once,
   * because later the key may have a newer value.
   */
  #undoLateSets ({ ticket, removal }: Announced, sets: StoredSets): void {
    for (const [group, byKey] of sets) {
      if (removal.group !== group && removal.group !== EVERY_GROUP) continue
      // which tags the values have is not known here
      for (const key of removal.kind === 'keys' ? removal.keys : byKey.keys()) {
        const set = byKey.get(key)
        if (set === undefined || !this.#removals.isBefore(ticket, set)) continue
        byKey.delete(key)
        this.#removals.setPart(set, Part.missed)
        this.#coordinator.invalidate({ kind: 'keys', group, keys: [key] })
      }
    }
  }
}
