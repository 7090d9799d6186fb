// Which members have a group: they alone own its keys.

import { hash32 } from './ring/hash-ring.js'
import { ToldTerms, tellTerms } from './group-terms.js'
import { addTo } from '../util/limits.js'
import type { GroupTerms } from '../read/peers.js'

/**
 * Characters of a group's tag in a member's record: 24 bits of its name's hash. A member that is taken for a holder by
 * mistake says so when it is asked.
 */
const TAG_LENGTH = 4
/**
 * A member with more groups announces none, and is taken to have every group. This many tags take half of the largest
 * record.
 */
const MAX_TOLD_GROUPS = 1_000
/** The terms are left out if tags and terms together would be longer than this. */
const MAX_TOLD_LENGTH = MAX_TOLD_GROUPS * TAG_LENGTH

/**
 * Encodes groups for a member's record, whatever their order; undefined = too many.
 * @param termsOf - their terms, which follow the tags
 */
export function tellGroups (
  names: Iterable<string>,
  termsOf?: (name: string) => GroupTerms | undefined
): string | undefined {
  const byTag = new Map(Array.from(names, name => [tagOf(name), name]))
  const tags = [...byTag.keys()].sort()
  if (tags.length > MAX_TOLD_GROUPS) return undefined
  const terms =
    termsOf === undefined
      ? ''
      : tellTerms(
        tags.flatMap(tag => {
          const terms = termsOf(byTag.get(tag) as string)
          return terms === undefined ? [] : [[tag, terms] as const]
        }),
        makeTag
      )
  const told = tags.join('')
  return told.length + terms.length > MAX_TOLD_LENGTH ? told : told + terms
}

/** Caches the last tag: thousands of keys of one group are asked about in a row. */
let last = { group: '', tag: makeTag('') }

function tagOf (group: string): string {
  if (group !== last.group) last = { group, tag: makeTag(group) }
  return last.tag
}

export function makeTag (group: string): string {
  const hash = Buffer.alloc(4)
  hash.writeUInt32BE(hash32(group))
  return hash.subarray(1).toString('base64url')
}

function tagsIn (told: string): ReadonlySet<string> {
  return new Set(
    Array.from({ length: Math.floor(told.length / TAG_LENGTH) }, (_, i) =>
      told.slice(i * TAG_LENGTH, (i + 1) * TAG_LENGTH)
    )
  )
}

export class GroupHolders {
  /** The groups that each member announces. A member that announces nothing is taken to have every group. */
  readonly #told = new Map<
    string,
    { readonly text: string; readonly tags: ReadonlySet<string>; readonly terms: ToldTerms }
  >()

  /**
   * By member, groups that it has not announced but is expected to have: it was there when this node began them, and as
   * a rule all processes begin a group at the same time. The expectation ends when the member announces or denies the
   * group.
   */
  readonly #expected = new Map<string, Set<string>>()
  /**
   * By member, groups that this node loads and for which the member answered that it has no value: it has no loader,
   * but does not announce that.
   */
  readonly #idle = new Map<string, Set<string>>()
  /** For each member that announces no groups, the groups that it denied having when it was asked. */
  readonly denied = new Map<string, Set<string>>()

  has (member: string, group: string, tag = tagOf(group)): boolean {
    const told = this.#told.get(member)
    if (this.#idle.get(member)?.has(group) === true) return false
    return told === undefined
      ? this.denied.get(member)?.has(group) !== true
      : told.tags.has(tag) || this.#expected.get(member)?.has(group) === true
  }

  /**
   * Whether a member may have begun a group a moment ago: its announcement is awaited. False for a member that
   * announces no groups.
   */
  isAwaited (member: string, group: string): boolean {
    return this.#told.has(member) && this.#expected.get(member)?.has(group) === true
  }

  /** Whether a member says which groups it has. */
  tells (member: string): boolean {
    return this.#told.has(member)
  }

  /** The terms that a member announces for a group; undefined = none. */
  terms (member: string, group: string): GroupTerms | undefined {
    const told = this.#told.get(member)
    const tag = tagOf(group)
    return told?.tags.has(tag) === true ? told.terms.of(tag) : undefined
  }

  /** The `members` that lack the group. */
  without (group: string, members: Iterable<string>): string[] {
    const tag = tagOf(group)
    return Array.from(members).filter(member => !this.has(member, group, tag))
  }

  /** This node begins a group. @param others - the other members at this moment */
  begin (group: string, others: Iterable<string>): void {
    for (const member of others) addTo(this.#expected, member, group)
  }

  /** Records the groups that a member announces. @returns whether that is news */
  tell (member: string, text: string | undefined): boolean {
    if (this.#told.get(member)?.text === text) return false
    if (text === undefined) return this.#told.delete(member)
    const { tags: listed, terms } = ToldTerms.split(text)
    const tags = tagsIn(listed)
    this.#told.set(member, { text, tags, terms })
    this.#idle.delete(member)
    const expected = this.#expected.get(member)
    for (const group of expected ?? []) if (tags.has(tagOf(group))) expected?.delete(group)
    return true
  }

  /**
   * A member that was asked says that it lacks the group. Ignored unless it was only expected to have the group.
   * @returns whether that is news
   */
  deny (member: string, group: string): boolean {
    if (this.#expected.get(member)?.delete(group) !== true) return false
    if (!this.#told.has(member)) addTo(this.denied, member, group)
    return !this.has(member, group)
  }

  /**
   * A member that owns a key of a group that this node loads has answered that there is no value: its keys go to the
   * members that load.
   * @returns whether that is news
   */
  rest (member: string, group: string): boolean {
    const had = this.has(member, group)
    addTo(this.#idle, member, group)
    return had
  }

  /** A member asks for a value of a group, so it has begun it. @returns whether that is news */
  affirm (member: string, group: string): boolean {
    return this.denied.get(member)?.delete(group) === true && this.has(member, group)
  }

  forget (member: string): void {
    this.#told.delete(member)
    this.#expected.delete(member)
    this.denied.delete(member)
    this.#idle.delete(member)
  }
}
