// Looks up this member's second copy of a value whose owner cannot be asked.

import { MISSED_MARGIN } from '../util/constants.js'
import type { Entry } from '../store/entry.js'
import type { GroupMemory } from '../store/group-memory.js'
import type { Clock } from '../util/clock.js'
import type { PastPeers } from './past-peers.js'

export interface SecondCopiesInit<V> {
  cache: GroupMemory<V>
  peers: PastPeers
  clock: Clock
}

/**
 * Until a silent owner is given up, it may remove the value without reaching this member. So this member asks the
 * others for removals, once for all values.
 *
 * @param owner - undefined = any owner
 * @returns the copy, without a promise if it is certainly valid; undefined if there is no valid copy
 */
export function secondHere<V> (
  { cache, peers, clock }: SecondCopiesInit<V>,
  key: string,
  owner?: string
): Entry<V> | undefined | Promise<Entry<V> | undefined> {
  const now = clock.now()
  const second = cache.second(key, now, { owner })
  if (second !== undefined || cache.knownUntil(key, owner) < now - MISSED_MARGIN) return second
  return peers.hearAll().then(isTold => isTold ? cache.second(key, clock.now(), { owner, isTold }) : undefined)
}
