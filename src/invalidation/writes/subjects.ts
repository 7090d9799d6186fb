// A subject is a string that names a key, a tag or a whole group. Two writes conflict if they have one in common.

import { EVERY_GROUP, namesOf, type Removal } from '../../base/removal.js'

export function subjectOf (kind: Removal['kind'], group: string, name: string): string {
  return `${kind} ${group.length} ${group}${name}`
}

export function subjectsOf (removals: readonly Removal[]): string[] {
  return removals.flatMap(removal => namesOf(removal).map(name => subjectOf(removal.kind, removal.group, name)))
}

/** The subjects of the removals of tags and groups that would drop a value with these tags. */
export function wideSubjectsOf (group: string, tags: readonly string[]): string[] {
  return [group, EVERY_GROUP].flatMap(group =>
    [subjectOf('all', group, group), ...tags.map(tag => subjectOf('tag', group, tag))])
}

/** The subjects of all removals that would drop a value. */
export function subjectsOfValue (group: string, key: string, tags: readonly string[]): string[] {
  return [subjectOf('keys', group, key), ...wideSubjectsOf(group, tags)]
}
