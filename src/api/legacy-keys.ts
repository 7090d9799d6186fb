// Makes the removal of a memoized call hold between this version and 0.3, whose keys lack what the `toJSON` of an
// argument leaves out: our <Day+>[json,"digest"] is its <Day>json. The next release can delete this file and its uses.
//
// Our removals name both keys. Those of 0.3 cannot name ours, so such calls are not cached while it has a member.

import { VERSIONS } from '../rpc/wire/frames.js'
import type { CacheGroup } from '../group/cache-group.js'
import type { RingCore } from '../node/ring-core.js'
import type { Removal } from '../rpc/wire/removal.js'

/** Begins the JSON of an instance that leaves something out. */
const OMISSION = '+>['
/** Begins the digest of a long part, which does not show whether the part has such an instance. */
const DIGEST = '<#>"'
/** The start of such an instance, what may be its end, any other string, or a bracket. */
const TOKEN = /\+>\[|,"[\w-]{43}"\]|"(?:[^"\\]|\\.)*"|[[\]]/g

export class LegacyKeys {
  /** Some member runs version 0.3. */
  #isMixed = false

  constructor ({ events, groups, membership, view }: RingCore['context']) {
    const update = (): void => {
      const isMixed = membership().all().some(({ id, protocol }) => protocol === VERSIONS[1] && view.has(id))
      if (isMixed === this.#isMixed) return
      this.#isMixed = isMixed
      for (const group of groups.values()) dropDiffering(group)
    }
    // a process that restarts with its key may stay a member, but announces its groups again
    events.on('member', update).on('groups', update)
  }

  /** Whether a key must have no value for now, because a member could not remove it. */
  forbids<V> (group: CacheGroup<V>, key: string): boolean {
    return this.#isMixed && mayDiffer(key) && hasCallKeys(group)
  }

  /** Extends a removal to the keys of 0.3. Their values outlive its members, and a rollback would find them again. */
  extend<V> (group: CacheGroup<V>, removal: Removal): Removal {
    if (removal.kind !== 'keys' || !removal.keys.some(mayDiffer)) return removal
    const { keys } = removal
    if (keys.some(key => key.includes(DIGEST) && this.forbids(group, key))) return { kind: 'all', group: group.name }
    return { ...removal, keys: [...new Set([...keys, ...keys.map(legacyKeyOf)])] }
  }
}

function hasCallKeys<V> ({ settings, ring }: CacheGroup<V>): boolean {
  return (settings.memoized?.keys ?? ring.memoized) === 'arguments'
}

function mayDiffer (key: string): boolean {
  return key.includes(OMISSION) || key.includes(DIGEST)
}

function legacyKeyOf (key: string): string {
  const open: string[] = []
  return key.replace(TOKEN, token => {
    if (token.endsWith('[')) open.push(token)
    if (token.endsWith(']') && open.pop() === OMISSION) return ''
    return token === OMISSION ? '>' : token
  })
}

/**
 * Drops the values and loads that 0.3 cannot remove. Stale otherwise:
 * 1. A result is cached while all members are new.
 * 2. A member of 0.3 joins, removes the call under its own key, and leaves.
 * 3. The call is cached again, and finds the result of step 1.
 */
function dropDiffering (group: CacheGroup<unknown>): void {
  if (!hasCallKeys(group)) return
  const keys = [...group.gets.all(), ...group.loads.all()].map(({ key }) => key).filter(mayDiffer)
  for (const key of group.memory.keys()) if (mayDiffer(key)) keys.push(key)
  if (keys.length > 0) group.invalidate({ kind: 'keys', group: group.name, keys })
}
