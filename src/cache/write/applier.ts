// Applies removals to this member's own memory. A removal drops the member's own values once, when the member first
// hears its ticket. What it stores afterwards is newer, and stays however often the removal comes again.

import { ConnectionLostError } from '../model/errors.ts'
import { EVERY_GROUP, coveredTags, isKeyRemoval, type Announced, type Removal } from '../model/removal.ts'
import type { Dependents } from './dependents.ts'
import type { InvalidatedGroup, Ports } from './ports.ts'
import type { Part, RemovalLog } from './logs/removal-log.ts'

export class Applier {
  readonly #ports: Ports
  readonly #removalLog: RemovalLog
  readonly #dependents: Dependents
  readonly #onNew: (announced: Announced) => void

  /** @param onNew - is called for each removal that drops this member's own values */
  constructor (ports: Ports, removalLog: RemovalLog, dependents: Dependents, onNew: (announced: Announced) => void) {
    this.#ports = ports
    this.#removalLog = removalLog
    this.#dependents = dependents
    this.#onNew = onNew
  }

  /**
   * Whether a notification has to drop this member's own values. It drops the results again for a tag or a group that
   * the member had only found in a log, without a bar. Otherwise a read is outdated:
   * 1. This member wakes, and catches up on the removal of a tag.
   * 2. This member builds a page from the outdated row of a member that the removal has not reached yet.
   */
  isNew ({ ticket, removal }: Announced): boolean {
    const part = this.#removalLog.partOf(ticket)
    return part === 'unheard' || part === 'forgotten' || (part === 'missed' && !isKeyRemoval(removal))
  }

  /**
   * Applies the removals of a notification. Of one that it knows already, this member drops the local copies, which may
   * have come from a member that did not.
   *
   * @param part - for removals that are known to be new, and are not logged as 'invalidated'
   */
  hear (removals: readonly Announced[], part?: Part): void {
    if (removals.length > 0) this.#endUnnotifiedStreams()
    for (const announced of removals) {
      const { ticket, removal } = announced
      if (part !== undefined || this.isNew(announced)) {
        const wasMissed = !isKeyRemoval(removal) && this.#removalLog.partOf(ticket) === 'missed'
        this.#removalLog.add(announced, part)
        if (wasMissed) this.#invalidateResults(removal)
        else this.invalidate(removal)
        this.#onNew(announced)
      } else if (this.#removalLog.partOf(ticket) === 'stored') {
        // the value of a set may be a fallback value here, and has been under a bar since it was stored
        this.#dependents.invalidate(removal, true)
      } else this.invalidateCopies(removal, true)
    }
  }

  /** Drops what this member holds of the removed values, without logging the removal. */
  invalidate (removal: Removal): void {
    for (const group of this.#groupsOf(removal)) group.invalidate(removal)
    this.#dependents.invalidate(removal)
  }

  /**
   * Drops only the local copies of the removed values, and what was built from those values.
   * @param isRepeated - see {@link Dependents.invalidate}
   */
  invalidateCopies (removal: Removal, isRepeated = false): void {
    for (const group of this.#groupsOf(removal)) group.invalidateCopies(removal)
    this.#dependents.invalidate(removal, isRepeated)
  }

  /**
   * Spares the groups that only `set` fills, since their values are built from nothing. Lost otherwise:
   * 1. A group is cleared, and filled again.
   * 2. This member joins, finds the removal in a log, and takes values over.
   * 3. Another member passes on what it has missed, and this member drops those values.
   */
  #invalidateResults (removal: Removal): void {
    for (const group of this.#groupsOf(removal)) {
      if (group.isOnlySet) group.invalidateCopies(removal)
      else group.invalidate(removal)
    }
    this.#dependents.invalidate(removal)
  }

  #groupsOf (removal: Removal): Iterable<InvalidatedGroup> {
    const { groups } = this.#ports
    if (removal.group !== EVERY_GROUP) {
      const group = groups.get(removal.group)
      return group === undefined ? [] : [group]
    }
    switch (removal.kind) {
      case 'tag': return this.#groupsWith(coveredTags(removal))
      case 'keys': case 'all': return groups.values()
    }
  }

  #groupsWith (tags: readonly string[]): InvalidatedGroup[] {
    const found: InvalidatedGroup[] = []
    for (const { name } of this.#dependents.tags.groupsWith(tags)) {
      const group = this.#ports.groups.get(name)
      if (group !== undefined) found.push(group)
    }
    return found
  }

  /**
   * Ends the streams to peers that are not notified of removals. Otherwise a read is outdated:
   * 1. B has this node on its ring, but is not on this node's ring.
   * 2. A key is removed, and B is not notified.
   * 3. B joins this node's ring, assumes that it was notified of every removal, and keeps the value.
   */
  #endUnnotifiedStreams (): void {
    const { view, network, clock } = this.#ports
    for (const peer of network.asked(id => view.has(id))) {
      if (peer.notifiedUntil > clock.now()) continue
      peer.endStreams(new ConnectionLostError('a peer that is no member was not notified of a removal'))
    }
  }
}
