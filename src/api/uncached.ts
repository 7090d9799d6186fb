// The two halves of a get, each without the other: to look a value up without making it, and to make a value without
// sharing it. Write scopes and `verify` use them.

import { currentDependencies } from '../base/dependencies.js'
import { lifetime, tagsOption } from '../base/validation.js'
import type { LoadContext } from '../base/types/group.js'
import type { GroupState } from '../group/group-state.js'
import type { Content } from '../store/types.js'

/** Milliseconds that the owner has to answer. */
const LOOK_UP_TIMEOUT = 1_000

/** The fresh value that this member or the key's owner holds. An owner that cannot be asked counts as a miss. */
export async function findCached<V> (group: GroupState<V>, key: string): Promise<Content | undefined> {
  const { name, memory, clock, peers, encoder, host } = group
  const held = memory.peek(key, clock.now(), 'fresh')
  const owner = group.remoteOwner(key)
  if (held !== undefined || owner === undefined) return held
  try {
    const value = await peers.network.peer(owner).fetch(name, key, 'cached get', { timeout: LOOK_UP_TIMEOUT })
    const isFresh = value !== undefined && value.ttl > 0 && !group.hasExpired(value)
    return isFresh && encoder.isReadable(value.format, value.bytes) ? value : undefined
  } catch (err) {
    host.log('the owner did not say whether it has a value - %e', err)
    return undefined
  }
}

/** The context for a function whose result is not stored. A load that uses the result still inherits its tags. */
export function uncachedContext<V> (signal: AbortSignal): LoadContext<V> {
  return {
    signal,
    setTtl (ttl) { lifetime('setTtl', ttl) },
    setTags (tags) {
      const checked = tagsOption('setTags', tags, Infinity)
      currentDependencies()?.add({ tags: checked })
    }
  }
}
