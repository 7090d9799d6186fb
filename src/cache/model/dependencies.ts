// A value depends on what it was built from. Each dependency is a reserved tag of the value, so it is stored, sent and
// inherited like any other tag. Members derive the same tags from a removal (removal.ts), so they must not change.
// See docs/internals/dependencies.md.
//
//   key       DEL k group key      the value was built from this key
//   any key   DEL w group          from more keys of the group than fit
//   group     DEL g group          from any value of the group
//   family    DEL f family         from values with more tags of this family than fit
//   scope     DEL s digits         for one tenant, or from such a value. A removal names it as it does a tag
//   version   DEL v group version  by this version of the group's code
//   deadline  DEL e ms             from a value that was set, and expires so long after this one
//   claim     DEL c                the value was stored by a claim, and not by a set. It is not inherited
//   separator DEL |                what follows was inherited from one value; see tag-bundles.ts
//
// Groups, keys, families and scopes are hashes, so a dependency is short and reveals no key.

import { hash32 } from '../runtime/data/hash32.ts'
import { dropOldest } from '../runtime/data/collections.ts'

/** The first character of all dependencies, and of no tag of the application. */
const MARK = '\x7f'
const MARK_CODE = MARK.charCodeAt(0)
export type DependencyKind =
  'key' | 'any key' | 'group' | 'family' | 'scope' | 'version' | 'deadline' | 'claim' | 'separator'
export const CLAIMED = `${MARK}c`
export const SEPARATOR = `${MARK}|`

/** Where the group's id ends in a dependency. */
const GROUP_END = 8
const MAX_KNOWN_GROUPS = 16_384
/** Families share these dependencies, so all of them fit into one value. */
const FAMILIES = Array.from({ length: 512 }, (_, family) => `${MARK}f${family}`)
/** A tag up to its last separator before any digit; else the letters before its first digit. */
const FAMILY = /^\D*[^\p{L}\p{N}]|^\D*(?=\d)/u

const ids = new Map<string, string>()

/** Six characters for a hash, which JSON need not escape. */
function textOf (hash: number): string {
  const digit = (shift: number): number => 93 + (hash >>> shift & 31)
  return String.fromCharCode(digit(0), digit(5), digit(10), digit(15), digit(20), 40 + (hash >>> 25) % 52)
}

/** The part of a hash that {@link textOf} keeps. */
function keptOf (hash: number): number {
  return hash & 0x1ff_ffff | (hash >>> 25) % 52 << 25
}

/** The same, from the six characters at an index. */
function keptAt (text: string, at: number): number {
  let kept = text.charCodeAt(at + 5) - 40
  for (let i = 4; i >= 0; i--) kept = kept << 5 | text.charCodeAt(at + i) - 93
  return kept
}

/** Stands for the name of a group in dependencies. */
export function groupId (group: string): string {
  let id = ids.get(group)
  if (id === undefined) {
    ids.set(group, id = textOf(hash32(group)))
    dropOldest(ids, MAX_KNOWN_GROUPS)
  }
  return id
}

/** Any removal, expiry or set of the key covers the values that have this tag, in all groups. */
export function keyDependency (group: string, key: string): string {
  return `${MARK}k${groupId(group)}${textOf(hash32(key, 1))}${String.fromCharCode(40 + hash32(key, 2) % 52)}`
}

/**
 * Equals {@link hashOfKeyDependency} of the key's dependency, without building the string: each removal needs the hash.
 */
export function hashOfKey (group: string, key: string): number {
  return hash32(groupId(group), keptOf(hash32(key, 1)))
}

export function hashOfKeyDependency (dependency: string): number {
  return hash32(dependency.slice(2, GROUP_END), keptAt(dependency, GROUP_END))
}

export function anyKeyDependency (id: string): string {
  return `${MARK}w${id}`
}

export function groupDependency (id: string): string {
  return `${MARK}g${id}`
}

/** Stands for all tags that the same template makes, as `product:` does for `product:7`. */
export function familyDependency (tag: string): string {
  return FAMILIES[hash32(FAMILY.exec(tag)?.[0] ?? '') % FAMILIES.length] as string
}

/** In digits, so that all of them have one {@link familyDependency}. */
export function scopeDependency (value: string): string {
  return `${MARK}s${hash32(value, 3)}`
}

export function versionDependency (group: string, version: string): string {
  return `${MARK}v${groupId(group)}${version}`
}

/** A duration, because the clocks of members need not agree. */
export function deadlineDependency (ms: number): string {
  return `${MARK}e${Math.max(0, Math.floor(ms))}`
}

/** The milliseconds in a {@link deadlineDependency}. */
export function deadlineOf (tag: string): number {
  return Number(tag.slice(2)) || 0
}

export function isDependency (tag: string): boolean {
  return tag.charCodeAt(0) === MARK_CODE
}

/** Whether a text that is made of tags may have a dependency among them. */
export function hasDependency (text: string): boolean {
  return text.includes(MARK)
}

/** @returns undefined for an ordinary tag */
export function kindOf (tag: string): DependencyKind | undefined {
  if (!isDependency(tag)) return undefined
  // this runs several times for each inherited dependency, and a table is much slower
  switch (tag.charAt(1)) {
    case 'k': return 'key'
    case 'w': return 'any key'
    case 'g': return 'group'
    case 'f': return 'family'
    case 's': return 'scope'
    case 'v': return 'version'
    case 'e': return 'deadline'
    case 'c': return 'claim'
    case '|': return 'separator'
    default: return undefined
  }
}

/** The {@link groupId} in a dependency; undefined if it names no group. */
export function sourceOf (tag: string): string | undefined {
  const kind = kindOf(tag)
  const hasGroup = kind === 'key' || kind === 'any key' || kind === 'group' || kind === 'version'
  return hasGroup ? tag.slice(2, GROUP_END) : undefined
}

/** Equal for the dependencies of one kind on one group. */
export function kindAndSourceOf (dependency: string): string {
  return dependency.slice(0, GROUP_END)
}

/** Whether a tag is a dependency on one key of a group, or on any. */
export function isOnKeys (tag: string): boolean {
  const kind = kindOf(tag)
  return kind === 'key' || kind === 'any key'
}

/** The version in a {@link versionDependency}. */
export function versionOf (tag: string): string {
  return tag.slice(GROUP_END)
}

/** Whether the removal of some tag of the application covers a value that has this one. */
export function isTagLike (tag: string): boolean {
  return !isDependency(tag) || kindOf(tag) === 'family'
}

/** Whether a tag is a {@link scopeDependency}. */
export function isScope (tag: string): boolean {
  return kindOf(tag) === 'scope'
}

/** The tags that users may see. */
export function withoutDependencies (tags: readonly string[]): string[] {
  return tags.filter(tag => !isDependency(tag))
}
