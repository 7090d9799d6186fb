// Reads a value from this member's memory alone, without counting a get.

import { MISS } from '../../memory/group-memory.ts'
import { currentDependencies, noteRead } from '../tags/dependencies.ts'
import { decodeResult } from '../decode-result.ts'
import { classVariantOf } from './class-learner.ts'
import type { Entry } from '../../memory/types.ts'
import type { GroupState } from '../group-state.ts'

/** See {@link Group.peek}. */
export function peek<V> (group: GroupState<V>, plain: string): V | undefined {
  const { memory } = group
  const now = group.clock.now()
  const unstored = group.unstoredValue(plain)
  const key = unstored === undefined ? memory.resolve(plain, now, false) : plain
  const dependencies = currentDependencies()
  if (dependencies !== undefined) {
    const held = unstored ?? memory.describe(key, now, 'servable') ?? memory.describe(key, now, 'replica')
    noteRead(group.reads, dependencies, key, held === 'overtaken' ? undefined : held)
  }
  if (unstored === 'overtaken') return undefined
  if (unstored !== undefined) return decodeResult(group, key, unstored)
  const value = memory.peekDecoded(key, now)
  if (value !== MISS) return value
  const entry = memory.peek(key, now, 'servable')
  if (entry !== undefined) return decodeWhole(group, key, entry)
  // a replica counts while the owner cannot have finished a removal without this member
  const replica = memory.peek(key, now, 'replica')
  const { lease } = replica ?? {}
  const isValid = lease !== undefined && now < lease.notifiedUntil && lease.peer === group.ring.owner(key)
  const isUsable = replica !== undefined && group.versions.variantFor(key, replica.tags, false) === undefined
  return isUsable && isValid ? decodeWhole(group, key, replica) : undefined
}

/** A process that can make a value never hands it out without its classes. */
function decodeWhole<V> (group: GroupState<V>, key: string, entry: Entry): V | undefined {
  if (!group.hasLoader || !group.encoder.lacksClass(key, entry.bytes)) return decodeResult(group, key, entry)
  const variant = classVariantOf(group, key, entry.bytes)
  return variant === undefined ? undefined : peek(group, variant)
}
