// Which members are to have the value of a key. cluster/replicator.ts brings it there, and whoever looks for a second copy looks there.

import { hash32 } from './hash-ring.js'
import type { HashRing, RingPeer } from './hash-ring.js'

/**
 * The owner comes first. With two copies the next in line in another zone follows, else the next one on another machine, else the next one: a machine that dies
 * takes all its members with it. All members find the same, since each says where it runs.
 *
 * A member of an earlier version says nothing, and looks for second copies only in its own memory. So where the owner or its successor is such a member, the
 * successor has the copy.
 *
 * @param ring - of the members that have the key's group
 * @param joined - so many members at the head of the line are left out, as if they had not joined yet
 */
export function placement (ring: Pick<HashRing, 'owners' | 'get' | 'nearest'>, key: string, copies: 1 | 2, joined = 0): readonly string[] {
  const hash = hash32(key)
  const line = ring.owners(hash, joined + copies)
  const [owner, successor] = line.slice(joined)
  if (owner === undefined || successor === undefined) return line.slice(joined)
  const here = ring.get(owner)
  const next = ring.get(successor)
  if (here?.machine === undefined || next?.machine === undefined || isFarAway(next, here)) return [owner, successor]
  const before = line.slice(0, joined)
  const nearest = (fits: (peer: RingPeer, here: RingPeer) => boolean): string | undefined => ring.nearest(hash, peer => fits(peer, here) && !before.includes(peer.id))
  const byZone = (fits: typeof isFarAway): string | undefined => here.zone === undefined ? undefined : nearest(fits)
  // people try zones out on one machine. Where there is another machine, that is safer
  const elsewhere = byZone(isFarAway) ?? (isOnOtherMachine(next, here) ? successor : nearest(isOnOtherMachine)) ?? byZone(isInOtherZone)
  return [owner, elsewhere ?? successor]
}

function isFarAway (peer: RingPeer, here: RingPeer): boolean {
  return isOnOtherMachine(peer, here) && isInOtherZone(peer, here)
}

function isInOtherZone (peer: RingPeer, here: RingPeer): boolean {
  return peer.zone !== undefined && here.zone !== undefined && peer.zone !== here.zone
}

function isOnOtherMachine (peer: RingPeer, here: RingPeer): boolean {
  return peer.machine !== undefined && peer.machine !== here.machine
}
