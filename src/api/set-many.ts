// Turns a call of `setMany` into single sets, which invalidation/writes/bulk-sets.ts paces.

import { AsyncResource } from 'node:async_hooks'
import { limitedTags } from '../group/tags/limit.js'
import { checkKey, refuseKey, tagsOption } from '../base/validation.js'
import { SET_OPTIONS, checkOptions } from './call-options.js'
import type { CacheGroup } from '../group/cache-group.js'
import type { Bulk } from '../invalidation/writes/bulk-sets.js'
import type { SetOptions } from '../base/types/group.js'

/** @param ttlOf - gives each value a ttl of its own, when its set begins */
export async function setMany<V> (
  group: CacheGroup<V>,
  set: (key: string, value: V, options: SetOptions, bulk: Bulk) => Promise<void>,
  entries: Iterable<readonly [string, V]>,
  options: SetOptions = {},
  ttlOf?: (key: string) => number | undefined
): Promise<void> {
  if (
    typeof (entries as Partial<Iterable<unknown>> | null | undefined)?.[Symbol.iterator] !== 'function' ||
    typeof entries === 'string'
  ) {
    refuseKey('entries', 'pairs of key and value, such as a Map', entries, group)
  }
  // if a key occurs twice, its last value counts
  const all = new Map<string, V>()
  for (const entry of entries) {
    const isPair = Array.isArray(entry) && entry.length === 2
    if (!isPair) refuseKey('entries', 'pairs of key and value', entry, group)
    checkKey(entry[0], group)
    all.set(entry[0], entry[1])
  }
  const failures = new Map<string, unknown>()
  const { name, peers, round, clock } = group
  checkOptions(options, SET_OPTIONS)
  const shared = { ...options, tags: limitedTags(name, tagsOption('tags', options.tags)) }
  const optionsOf = (key: string): SetOptions => ttlOf === undefined ? shared : { ...shared, ttl: ttlOf(key) }
  const bulk: Bulk = {
    group: name,
    tags: shared.tags,
    keys: new Set(all.keys()),
    calledAt: clock.now(),
    set: key => set(key, all.get(key) as V, optionsOf(key), bulk).catch((err: unknown) => failures.set(key, err)),
    setEarly: AsyncResource.bind((key: string) => bulk.set(key)),
    giveWay: () => round.giveWay(clock.now())
  }
  await peers.removals.setMany(bulk)
  for (const key of all.keys()) if (failures.has(key)) throw failures.get(key)
}
