// Applies removals to this member's own memory. Whom it notifies is up to coordinator.ts and broadcast.ts.

import { ConnectionLostError } from '../base/errors.js'
import { EVERY_GROUP, type Announced, type Removal } from '../rpc/wire/removal.js'
import type { InvalidatedGroup, Ports } from './ports.js'
import type { Part, RemovalLog } from './removal-log.js'

export class Applier {
  readonly #ports: Ports
  readonly #log: RemovalLog

  constructor (ports: Ports, log: RemovalLog) {
    this.#ports = ports
    this.#log = log
  }

  /**
   * Whether a notification is the first of its removal, which is the only one to drop this member's own values. A
   * removal that this member has skipped as too old comes again when a later newcomer passes it on.
   */
  isNew ({ ticket }: Announced): boolean {
    const part = this.#log.partOf(ticket)
    return part === 'unheard' || part === 'forgotten'
  }

  /**
   * Logs a removal that is new to this member, and invalidates this member's values.
   * @param notifiesHolders - whether lease holders that are no members are notified of it
   */
  apply (announced: Announced, part?: Part, notifiesHolders = true): void {
    this.#log.add(announced, part)
    endUnnotifiedStreams(this.#ports, notifiesHolders)
    this.invalidate(announced.removal)
  }

  /** Drops what this member holds of the removed values, without logging the removal. */
  invalidate (removal: Removal): void {
    for (const group of this.groupsOf(removal)) group.invalidate(removal)
  }

  /** Drops only the local copies of the removed values. */
  invalidateCopies (removal: Removal): void {
    for (const group of this.groupsOf(removal)) group.invalidateCopies(removal)
  }

  /** This node's groups that a removal concerns. */
  groupsOf (removal: Removal): InvalidatedGroup[] {
    const { groups } = this.#ports
    if (removal.group === EVERY_GROUP) return [...groups.values()]
    const group = groups.get(removal.group)
    return group === undefined ? [] : [group]
  }
}

/**
 * Ends the streams to peers that are not notified of a removal. Stale otherwise:
 * 1. B has this node on its ring, but is not on this node's ring.
 * 2. A key is removed, and B is not notified.
 * 3. B joins this node's ring, assumes that it was notified of every removal, and keeps the value.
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
