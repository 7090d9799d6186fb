// Routes the read requests of other members to their groups.

import { Cancellation } from '../util/abort-signal.js'
import { SERVE } from '../observability/tracing.js'
import { CLAIM, GET_MANY, HOW_OLD, KEYS, SETTLE, TAKE_MANY, WAITS } from '../rpc/messages/read.js'
import { nothingFound } from '../rpc/wire/found-values.js'
import { stringsOf } from '../store/ascii-keys.js'
import type { Answerers } from '../rpc/answerers.js'
import type { ServedGet } from '../rpc/served-get.js'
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

/** Answers a GET key by key. */
export function servePerKey (group: CacheGroup<unknown>, request: ServedGet): void {
  const callers = request.keys.map(() => new Cancellation())
  request.onCancel = (index, reason) => { callers[index]?.abort(reason) }
  for (const [index, key] of request.keys.entries()) {
    if (!request.isOpen(index)) continue
    const fail = (err: unknown): void => { request.fail(index, err) }
    try {
      const value = group.serve(key, request.ask, callers[index] as Cancellation, request.peer)
      if (value instanceof Promise) value.then(later => { request.answer(index, later) }, fail)
      else request.answer(index, value)
    } catch (err) {
      fail(err)
    }
  }
}
