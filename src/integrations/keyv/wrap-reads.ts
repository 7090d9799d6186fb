// Tells a store which of its reads come from `wrap()`, so that a call counts as one get, and as a miss only if it makes
// the value. Such a read passes through Keyv, which gives the store nothing but the key.

import { ofProcess } from '../../util/of-process.js'
import type { Counted } from '../internals.js'

interface PendingRead { readonly counted: Counted }

/** The reads that have not reached their store yet, by store and key. */
const pending = ofProcess('keyv reads', () => new WeakMap<object, Map<string, PendingRead[]>>())

/** Runs `read`, which asks the store for `key` through its Keyv. */
export async function countedAs<T> (counted: Counted, store: object, key: string, read: () => Promise<T>): Promise<T> {
  const byKey = pending.get(store) ?? new Map<string, PendingRead[]>()
  const reads = byKey.get(key) ?? []
  const own = { counted }
  pending.set(store, byKey.set(key, reads))
  reads.push(own)
  try {
    return await read()
  } finally {
    // a hook of the Keyv may have changed the key, or thrown
    if (reads.includes(own)) reads.splice(reads.indexOf(own), 1)
    if (byKey.get(key)?.length === 0) byKey.delete(key)
  }
}

/**
 * @param key - as the store gets it: Keyv 5 puts the namespace before it
 * @returns how the read counts; undefined = it does not come from `wrap()`
 */
export function takeCounted (store: { readonly namespace?: string | undefined }, key: string): Counted | undefined {
  const byKey = pending.get(store)
  if (byKey === undefined || byKey.size === 0) return undefined
  return (byKey.get(key) ?? byKey.get(key.slice(`${store.namespace}:`.length)))?.shift()?.counted
}
