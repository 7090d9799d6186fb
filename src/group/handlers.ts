// Routes the requests of other members to their groups, except for gets; see get-server.ts.

import { CLAIM, CLAIM_FOR, HOW_OLD, KEYS, SETTLE, WAITS } from '../rpc/messages/read.js'
import { findAge } from './locate.js'
import type { Ports } from '../invalidation/ports.js'
import type { Answerers } from '../rpc/answerers.js'
import type { CacheGroup } from './cache-group.js'

/** @param groupOf - throws GroupNotFoundError */
export function handleReads (
  answerers: Answerers, groupOf: (name: string) => CacheGroup<unknown>, meet: Ports['meet']
): void {
  for (const kind of [CLAIM, CLAIM_FOR as typeof CLAIM]) {
    answerers.on(kind, (peer, { group, key, number, purpose }, stream) => {
      groupOf(group).doubtOwner(key)
      return groupOf(group).claims.grant(key, peer, purpose, stream, number)
    })
  }
  answerers
    .on(SETTLE, (peer, { group, id, made }) => groupOf(group).claims.settle(id, peer, made))
    .on(HOW_OLD, async (peer, { group, key }) => {
      await meet(peer)
      return findAge(groupOf(group), key)
    })
    .on(WAITS, (_peer, { group, key }) => groupOf(group).waitsOf(key))
    .on(KEYS, (_peer, { group, prefix, from }) => groupOf(group).memory.keysFrom(from, prefix))
}
