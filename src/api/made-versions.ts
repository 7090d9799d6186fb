// Finds the versions of a result that is made outside a load, as `wrap()` makes its own.

import { kindOf } from '../base/dependencies.ts'
import { currentDependencies, watchingReads } from '../group/tags/dependencies.ts'
import type { GroupState } from '../group/group-state.ts'

/** Runs `make`. @returns its result, and the dependencies on the versions of the group and of all that was read */
export async function makeWithVersions<V, T> (
  { versions }: GroupState<V>, make: () => T | Promise<T>
): Promise<{ value: T, versions: string[] }> {
  const found = new Set(versions.own === undefined ? [] : [versions.own])
  currentDependencies()?.inherit([...found])
  const value = await watchingReads((_source, _key, tags) => {
    for (const tag of tags) if (kindOf(tag) === 'version' && versions.inherits(tag)) found.add(tag)
  }, async () => make())
  return { value, versions: [...found] }
}
