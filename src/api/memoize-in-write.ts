// Memoized calls in the async context of `cache.write`, whose functions may see a transaction.

import { warnOfInference } from '../base/context-option.ts'
import { groupDependency, groupId, keyDependency } from '../base/dependencies.ts'
import { noteRead } from '../group/tags/dependencies.ts'
import { GroupHandle } from './group-handle.ts'
import { getUnshared } from './uncached.ts'
import type { MemoizedCall, CallMakers } from './memoize-maker.ts'

/**
 * Only a function without tags that cannot see the transaction, through its context, its `this` or an argument
 * that `key` ignores, takes the cached route in a write scope. Inherited tags show only when it runs, so the writer
 * stops waiting at their first sign: the load may be waiting for the writer's connection or locks.
 * Nor does a call take it if the write has removed its key, or any key of a group that the function reads: only a run
 * shows which keys it reads.
 */
export async function callInWrite<V> (
  group: GroupHandle<V>, makers: CallMakers<V>, call: MemoizedCall, signal?: AbortSignal
): Promise<V> {
  const { key } = call
  const { keys, context } = makers.definition
  const state = GroupHandle.stateOf(group)
  const { reads } = state
  const maker = makers.declared(call)
  const mayHoldTransaction = context !== 'none' && keys === 'custom'
  noteRead(reads, undefined, key, state.memory.describe(key, state.clock.now(), 'servable'))
  const own = [keyDependency(state.name, key), groupDependency(groupId(state.name))]
  const mayBeRemoved = (): boolean => state.host.isRemovedByWrite?.([...own, ...state.presumedSources(key)]) === true
  if (reads.hasTags || mayHoldTransaction || mayBeRemoved() || maker.makeInBackground === undefined) {
    return getUnshared(state, key, maker, reads.hasTags ? 'none' : 'untagged', { signal })
  }
  const { promise, resolve } = Promise.withResolvers<{ value: V } | void>()
  reads.onTags.add(resolve)
  // a failure may be for lack of an uncommitted row
  GroupHandle.getOrMake(group, key, signal, () => maker).then(value => { resolve({ value }) }, () => { resolve() })
  const cached = await promise
  reads.onTags.delete(resolve)
  // its first run shows what the function reads
  if (cached !== undefined && !mayBeRemoved()) return cached.value
  return getUnshared(state, key, maker, cached === undefined ? 'none' : 'untagged', { signal })
}

/**
 * Handles a call in the async context of a write that has ended. It is cached as usual, unless it could see the
 * transaction of another write, which a queue may run in that context.
 */
export async function callAfterWrite<V> (
  group: GroupHandle<V>, makers: CallMakers<V>, call: MemoizedCall, signal?: AbortSignal
): Promise<V> {
  const { key } = call
  const state = GroupHandle.stateOf(group)
  const maker = await makers.shared(call)
  if (maker.makeInBackground !== undefined) return GroupHandle.getOrMake(group, key, signal, () => maker)
  const forWriter = state.reads.hasTags ? 'none' : 'untagged'
  const warn = (): void => { warnOfInference(maker.inference?.(), 'after write') }
  return getUnshared(state, key, maker, maker.keepsContext === true ? forWriter : 'all', { signal }, warn)
}
