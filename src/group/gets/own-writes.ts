// Lets the reads of this process see its own writes while those are in progress. The value of a set comes from the
// call itself until the owner has it. For removals, see invalidation/writes/own-removals.ts.

import { ANY_TAG } from '../../util/reserved-tags.js'
import type { Content } from '../../store/types.js'
import type { GetFlight } from './get-flight.js'
import type { GroupState } from '../group-state.js'

/**
 * The value that this process has last set for a key, if the owner may not have it yet.
 *
 * 'overtaken' = another member has written the value since, and only the owner can put the two writes in order. A read
 * must then use neither that value nor an older one from memory. Otherwise a removal seems to have no effect:
 * 1. The owner is frozen. This process sets a permission.
 * 2. Another process removes it, and this one applies that removal.
 * 3. This process serves the permission for as long as its set waits.
 */
export function unstoredValue<V> (group: GroupState<V>, key: string): Content | 'overtaken' | undefined {
  const newValue = group.peers.removals.unstoredValue(group.name, key)
  if (newValue === undefined) return undefined
  // without a quorum the set is refused. After a freeze it waits for new votes instead, and a get must not overtake it
  if (group.isBypassed && !group.peers.fence.holdsUp(group.clock.now())) return undefined
  if (newValue === 'overtaken') return newValue
  // a copy, because a reader of raw bytes could otherwise change what is about to be sent
  return { bytes: new Uint8Array(newValue.bytes), ttl: newValue.ttl, tags: newValue.tags }
}

/**
 * Checks whether a member's answer may be older than a removal that this process had called before the get.
 * @returns undefined if not; else a promise that resolves when the member should be asked again
 */
export function untilCurrent<V> (
  group: GroupState<V>, flight: GetFlight, member: string, tags: readonly string[]
): Promise<unknown> | undefined {
  const applied = flight.earlierRemovals?.untilApplied(member, group.name, flight.key, tags)
  // if the member stalls, ask it again at once: that request will be hedged
  return applied && group.hedging.unlessStalled(member, applied).then(earlier => {
    if (earlier !== 'stalled') flight.earlierRemovals = earlier
  })
}

/** Resolves with whether the owner of a key has applied the removals of this process, or with false if it stalls. */
export function untilOwnerIsCurrent<V> (group: GroupState<V>, key: string): Promise<boolean> | undefined {
  const earlier = group.peers.removals.earlierRemovals()
  const owner = earlier && group.ring.owner(key)
  if (owner === undefined || owner === group.peers.self) return undefined
  const applied = earlier?.untilApplied(owner, group.name, key, [ANY_TAG])
  return applied && group.hedging.unlessStalled(owner, applied).then(outcome => outcome !== 'stalled')
}
