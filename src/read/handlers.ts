// Routes the read requests of other members to their groups.

import { SERVE } from '../observability/tracing.js'
import { CLAIM, GET_MANY, HOW_OLD, KEYS, SETTLE, TAKE_MANY, WAITS } from '../rpc/messages/read.js'
import { nothingFound } from '../rpc/wire/found-values.js'
import { stringsOf } from '../store/ascii-keys.js'
import type { Answerers } from '../rpc/responder.js'
import type { CacheGroup } from './cache-group.js'

/** @param groupOf - throws GroupNotFoundError */
export function handleReads (answerers: Answerers, groupOf: (name: string) => CacheGroup<unknown>): void {
  answerers
    // where answers are traced, each key has a trace of its own
    .on(GET_MANY, (_peer, { group, keys }) =>
      SERVE.start.hasSubscribers ? nothingFound(keys.length) : groupOf(group).serveMany(keys)
    )
    .on(TAKE_MANY, (_peer, { group, keys }) =>
      SERVE.start.hasSubscribers ? nothingFound(keys.length) : groupOf(group).handMany(stringsOf(keys))
    )
    .on(CLAIM, (peer, { group, key, number }, stream) => groupOf(group).grant(key, peer, stream, number))
    .on(HOW_OLD, (_peer, { group, key }) => groupOf(group).howOld(key))
    .on(WAITS, (_peer, { group, key }) => groupOf(group).waitsOf(key))
    .on(KEYS, (_peer, { group, prefix, from }) => groupOf(group).memory.keysFrom(from, prefix))
    .on(SETTLE, (peer, { group, id, made }) => groupOf(group).settle(id, peer, made))
}
