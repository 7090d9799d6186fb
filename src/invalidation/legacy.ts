// What members of version 0.3 need when a tag or a whole group is removed. They know no bars, and count on every member
// notifying every other one. The next release can delete this file.

import { notificationOf } from '../rpc/messages/invalidation.js'
import type { Peer } from '../rpc/peer.js'
import type { Announced } from '../rpc/wire/removal.js'
import type { Ports } from './ports.js'

/** Whether a peer is known to run version 0.3. Only a stream shows that of a peer that is no member. */
export function isLegacy ({ view, network }: Ports, id: string): boolean {
  const peer = network.peer(id)
  return (peer.isAsked || view.has(id)) && peer.isLegacy
}

/**
 * Whether every member has to notify every other. A newcomer on a relayed stream does not count: it passes for a legacy
 * member until its record arrives.
 */
export function isMixed (ports: Ports, ids: readonly string[]): boolean {
  return ids.some(id => isLegacy(ports, id) && (ports.view.has(id) || !ports.network.peer(id).isRelayed))
}

/** Takes the place of a broadcast's first round. */
export function notifyLegacy (peer: Peer, removals: readonly Announced[]): Promise<unknown> {
  return Promise.all(removals.map(announced => peer.call(notificationOf(announced.removal), announced)))
}
