// `clear({ scope })`. Each result of a scoped function depends on the value of its scope, and so does all that is built
// from it. So one removal of that dependency, which travels as a tag, reaches one tenant's results in any group.

import { scopeDependency } from '../../cache/model/dependencies.ts'
import { InvalidationIncompleteError } from '../../cache/model/errors.ts'
import { EVERY_GROUP, type Removal } from '../../cache/model/removal.ts'
import { refuseKey } from '../../cache/model/validation.ts'
import { digestOf } from '../../cache/peers/term-fields.ts'
import { OLDEST_VERSION, VERSION, isAtLeast } from '../../cache/rpc/wire/versions.ts'
import { untilAborted } from '../../cache/runtime/async/abort-signal.ts'
import { within } from '../../cache/runtime/time/clock.ts'
import { checkOptions } from '../../cache/service/groups/call-options.ts'
import { MAX_GROUPS } from '../../cache/stats/index.ts'
import { canonicalKey } from '../keys/spellings.ts'
import { isScopedKey, scopePrefix, scopeTextsOf, unscopedKey } from './scoped-keys.ts'
import type { ClearOptions } from '../../cache/model/types/memoize.ts'
import type { NodeParts } from '../../cache/service/groups/registry.ts'

const NONE: readonly string[] = []

export interface ClearHost extends Pick<NodeParts, 'cluster' | 'groups' | 'monitor'> {
  remove (removals: readonly Removal[], signal: AbortSignal | undefined): Promise<void>
}

/** The keys of a list, and most keys in a row, have the same scope. */
let last = { prefix: '', dependencies: NONE }

/** The dependencies on the values of the scopes in a key. All spellings of a value, such as 7 and '7', have one. */
export function scopeDependenciesOf (key: string): readonly string[] {
  if (!isScopedKey(key)) return NONE
  const prefix = key.slice(0, key.length - unscopedKey(key).length)
  if (prefix !== last.prefix) {
    last = { prefix, dependencies: [...new Set(scopeTextsOf(prefix).map(text => scopeDependency(canonicalKey(text))))] }
  }
  return last.dependencies
}

/** Checks the options of a `clear`. `undefined` is the value of a scope too. @throws InvalidParametersError */
export function namesScope (options: ClearOptions | undefined): options is ClearOptions {
  if (options === undefined) return false
  checkOptions(options, ['scope', 'signal'])
  return 'scope' in options
}

/** @param group - that of a function, or {@link EVERY_GROUP} */
export async function clearScope (host: ClearHost, group: string, { scope, signal }: ClearOptions): Promise<void> {
  const prefix = scopePrefix(scope) ?? refuseKey('scope', 'a value of the scope, such as the id of a tenant', scope)
  const { context: { awake, maxWriteWait }, coherence: { calls } } = host.cluster.core
  const clearing = removeResults(host, group, prefix, signal)
  if (maxWriteWait === undefined) return clearing
  // one limit for all of its steps
  await within(awake, maxWriteWait, clearing, () => { calls.inBackground(group, () => clearing) })
}

async function removeResults (host: ClearHost, group: string, prefix: string, signal?: AbortSignal): Promise<void> {
  const { view } = host.cluster
  const isPrevious = (id: string): boolean => !isAtLeast(view.versionOf(id) ?? OLDEST_VERSION, VERSION)
  const maybePrevious = view.others().filter(isPrevious)
  await host.remove(scopeDependenciesOf(prefix).map(tag => ({ kind: 'tag', group, tag })), signal)
  // A process that has only just started knows the members and their versions now. One that has left has no version.
  const hasPrevious = (): boolean => [...maybePrevious, ...view.others()].some(isPrevious)
  if (!hasPrevious()) return
  // the results of 2.0 lack the dependency, so the functions lose those of all tenants
  const functions = group === EVERY_GROUP ? await untilAborted(signal, listFunctions(host)) : [group]
  // an overdue removal has not waited for a blocked member, but the list has
  if (functions.length === 0 || !hasPrevious()) return
  await host.remove(functions.map(group => ({ kind: 'all', group })), signal)
}

/** Members announce only digests of the names of their groups. Their figures have the names, up to a limit. */
async function listFunctions ({ cluster: { view }, groups, monitor }: ClearHost): Promise<string[]> {
  const elsewhere = await Promise.all(view.peers().map(async id => {
    try {
      const names = (await monitor.figuresOf(id, { past: false, keys: [] })).groups.map(({ name }) => name)
      const known = new Set([...groups.keys(), ...names].map(digestOf))
      if (names.length < MAX_GROUPS || view.groupsOf(id)?.announced?.keys().every(each => known.has(each))) return names
      throw new Error('it has too many groups to list, and 2.0 is running. Make the call in a process that has them')
    } catch (cause) {
      if (!view.has(id)) return []
      throw new InvalidationIncompleteError({ group: EVERY_GROUP, members: [view.peerId(id)], cause })
    }
  }))
  return [...new Set([...groups.keys(), ...elsewhere.flat()])].filter(name => view.ringOf(name).memoized !== undefined)
}
