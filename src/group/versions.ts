// Decides whether this process may use a result, given the versions of the code that made it, and else under which key
// it seeks its own. See docs/internals/dependencies.md.

import { groupId, kindOf, sourceOf, versionDependency, versionOf } from '../base/dependencies.ts'
import { isVariant, variantOf } from '../base/variants.ts'
import { hash32 } from '../util/hash32.ts'
import type { GroupMemory } from '../memory/group-memory.ts'
import type { Clock } from '../util/clock.ts'
import type { KeyOwners, Peers } from './peers.ts'

interface VersionedGroup {
  readonly name: string
  readonly settings: { readonly version: string | undefined }
  readonly peers: Pick<Peers, 'groupsById'>
  readonly ring: KeyOwners
  readonly clock: Clock
  readonly memory: Pick<GroupMemory<unknown>, 'resolve'>
  readonly hasLoader: boolean
  readonly isReadThrough: boolean
  readonly holdsResults: boolean
}

/** Stands for a version in the terms of a group; '' for none. */
export function digestOfVersion (version: string | undefined): string {
  return version === undefined ? '' : hash32(version).toString(36).slice(-4)
}

export class Versions {
  /** A value has been refused, so there may be variants. */
  hasRefused = false
  readonly #group: VersionedGroup
  readonly #id: string
  readonly #openedAt: number
  /** Stands in the place of a version, and passes every check. */
  readonly #unversioned: string
  #known: { version?: string | undefined, dependency?: string | undefined } = {}

  constructor (group: VersionedGroup) {
    this.#group = group
    this.#id = groupId(group.name)
    this.#openedAt = group.clock.now()
    this.#unversioned = versionDependency(group.name, '')
  }

  /** The dependency of the results that this process makes now. */
  get own (): string | undefined {
    const { name, settings: { version } } = this.#group
    if (version !== this.#known.version) {
      this.#known = { version, dependency: version === undefined ? undefined : versionDependency(name, version) }
    }
    return this.#known.dependency
  }

  /** As {@link own}, but a closure's result always has one, by which readers tell it from a value that was set. */
  get ofResults (): string | undefined {
    return this.own ?? (this.#group.hasLoader ? undefined : this.#unversioned)
  }

  /**
   * Whether a result of this group keeps a version that it has inherited. Nobody checks those of a loader's result, and
   * this process would refuse its own result for a function that it has only read by key.
   */
  inherits (dependency: string): boolean {
    return !this.#group.isReadThrough && dependency === this.#ownOf(sourceOf(dependency) as string)
  }

  /** Whether anything suggests that a key has a value of another version. */
  mayDiffer (key: string): boolean {
    const { ring, memory, clock } = this.#group
    return this.hasRefused || ring.hasMixedVersions || memory.resolve(key, clock.now(), false) !== key
  }

  /**
   * Whether a value of this age may be of a version that this process has not heard of. Only loaders announce all that
   * their results are checked for, and only while they run.
   */
  mayBeUnannounced (age: number): boolean {
    const { holdsResults, ring: { versions, memoized }, clock } = this.#group
    if (!holdsResults || (this.own === undefined && versions.every(version => version === ''))) return false
    return versions.length === 0 || memoized !== undefined || age >= clock.now() - this.#openedAt
  }

  /** Whether a member would load a value in another version than this process. */
  differsAt (member: string): boolean {
    const { ring, settings } = this.#group
    const terms = ring.versions.length > 1 ? ring.termsOf(member) : undefined
    return terms?.hasLoader === true && (terms.version ?? '') !== digestOfVersion(settings.version)
  }

  /**
   * @param canMake - the reader has a closure or a function for the value
   * @returns undefined if the reader may use a value with these tags; else the key that it gets instead
   */
  variantFor (key: string, tags: readonly string[], canMake: boolean): string | undefined {
    const { own } = this
    const group = this.#group
    if (tags.length === 0 || (tags.length === 1 && tags[0] === (own ?? this.#unversioned))) return undefined
    const runs = group.hasLoader || (canMake && group.ring.versions.length === 0)
    let wanted: string | undefined
    for (const tag of tags) {
      if (tag === own || tag === this.#unversioned || kindOf(tag) !== 'version') continue
      const id = sourceOf(tag) as string
      if (id === this.#id) wanted = runs ? digestOfVersion(group.settings.version) : this.#wantedByKey(key, tag)
      else if (runs && !group.isReadThrough && tag !== this.#ownOf(id)) wanted ??= this.#ownOf(id) ?? id
    }
    this.hasRefused ||= wanted !== undefined
    return wanted === undefined ? undefined : variantOf(key, wanted)
  }

  /**
   * A reader that cannot make the value prefers its own version, and else takes any that a running member has. It has
   * no say in who loads a variant, so it takes whatever it finds there.
   */
  #wantedByKey (key: string, found: string): string | undefined {
    const { ring: { versions, memoized }, settings: { version } } = this.#group
    const own = digestOfVersion(version)
    if (isVariant(key)) return undefined
    if (version !== undefined && (versions.length === 0 ? memoized === undefined : versions.includes(own))) return own
    return versions.includes(digestOfVersion(versionOf(found))) ? undefined : versions[0]
  }

  #ownOf (id: string): string | undefined {
    return this.#group.peers.groupsById.get(id)?.versions.own
  }
}
