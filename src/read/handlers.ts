// Routes the requests of other members to their groups, except for gets; see get-server.ts.

import { CLAIM, GET_MANY, HOW_OLD, KEYS, SETTLE, TAKE_MANY, WAITS } from '../rpc/messages/read.js'
import { nothingFound } from '../rpc/wire/found-values.js'
import { ageOfOwned } from './locate.js'
import type { Answerers } from '../rpc/answerers.js'
import type { CacheGroup } from './cache-group.js'

/** @param groupOf - throws GroupNotFoundError */
export function handleReads (answerers: Answerers, groupOf: (name: string) => CacheGroup<unknown>): void {
  answerers
    // a member of version 0.1 then asks for the keys with a GET
    .on(GET_MANY, (_peer, { keys }) => nothingFound(keys.length))
    .on(TAKE_MANY, (_peer, { keys }) => nothingFound(keys.length))
    .on(CLAIM, (peer, { group, key, number }, stream) => {
      groupOf(group).doubtOwner(key)
      return groupOf(group).claims.grant(key, peer, stream, number)
    })
    .on(SETTLE, (peer, { group, id, made }) => groupOf(group).claims.settle(id, peer, made))
    .on(HOW_OLD, (_peer, { group, key }) => ageOfOwned(groupOf(group), key))
    .on(WAITS, (_peer, { group, key }) => groupOf(group).waitsOf(key))
    .on(KEYS, (_peer, { group, prefix, from }) => groupOf(group).memory.keysFrom(from, prefix))
}
