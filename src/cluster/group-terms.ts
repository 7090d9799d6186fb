// What members tell each other of their groups beside the names: who loads the values, and the settings on which
// results depend.

import { DEFAULT_FORMAT, DEFAULT_LOAD_TIMEOUT } from '../util/constants.js'
import { show, warningOf } from '../api/errors.js'
import type { GroupTerms } from '../read/peers.js'

/** Separators that occur in no group's tag. */
const BEGIN = '!'
const BETWEEN = ','
const END = ';'

/** The terms of most groups. They are not written out. */
const USUAL: GroupTerms = {
  hasLoader: true,
  ttl: Infinity,
  staleWhileRevalidate: 0,
  staleIfError: 0,
  format: DEFAULT_FORMAT,
  copies: 1
}
/** Stands for a time that a function computes for each value. */
const BY_VALUE = 'f'
const ONLY_NAMED = 'o'
const NAMED_AND_MAKING = 'm'
/** The longest time that a timer takes. */
const MAX_TIMEOUT = 2 ** 31 - 1

/** @param tagOf - shortens a name of any length to four characters */
export function tellTerms (
  groups: ReadonlyArray<readonly [tag: string, terms: GroupTerms]>,
  tagOf: (name: string) => string
): string {
  const entries = groups.map(
    ([
      tag,
      {
        hasLoader,
        ttl,
        staleWhileRevalidate,
        staleIfError,
        format,
        copies,
        loadTimeout = DEFAULT_LOAD_TIMEOUT,
        isOnlyNamed,
        makesValues
      }
    ]) => {
      const named = makesValues === true ? NAMED_AND_MAKING : ONLY_NAMED
      const later = [
        copies === 1 ? '' : copies,
        loadTimeout === DEFAULT_LOAD_TIMEOUT ? '' : loadTimeout,
        isOnlyNamed === true ? named : ''
      ]
      while (later.at(-1) === '') later.pop()
      const fields = [
        hasLoader ? '' : 'n',
        ttl === Infinity ? '' : ttl,
        timeText(staleWhileRevalidate),
        timeText(staleIfError),
        format === DEFAULT_FORMAT ? '' : tagOf(format),
        ...later
      ].join(BETWEEN)
      return fields === BETWEEN.repeat(4) ? '' : `${tag}${fields}${END}`
    }
  )
  return BEGIN + entries.join('')
}

function timeText (time: GroupTerms['staleIfError']): string {
  return time === 'by value' ? BY_VALUE : time === 0 ? '' : String(time)
}

/** The terms that a member announces, by the tag of a group; undefined if its version announces none. */
export class ToldTerms {
  readonly #text: string | undefined
  #terms: ReadonlyMap<string, GroupTerms> | undefined

  /** @param text - what follows the tags */
  constructor (text: string | undefined) {
    this.#text = text
  }

  /** @returns what a member tells, as tags and terms */
  static split (told: string): { tags: string, terms: ToldTerms } {
    const begin = told.indexOf(BEGIN)
    return begin === -1
      ? { tags: told, terms: new ToldTerms(undefined) }
      : { tags: told.slice(0, begin), terms: new ToldTerms(told.slice(begin + BEGIN.length)) }
  }

  of (tag: string): GroupTerms | undefined {
    if (this.#text === undefined) return undefined
    this.#terms ??= new Map(
      this.#text
        .split(END)
        .filter(entry => entry !== '')
        .map(entry => [entry.slice(0, tag.length), termsIn(entry.slice(tag.length))])
    )
    return this.#terms.get(tag) ?? USUAL
  }
}

function termsIn (fields: string): GroupTerms {
  const [loader, ttl = '', staleWhileRevalidate = '', staleIfError = '', format = '', copies, timeout = '', named] =
    fields.split(BETWEEN)
  const loadTimeout = Number(timeout)
  const later = {
    ...(loadTimeout >= 1 && loadTimeout <= MAX_TIMEOUT ? { loadTimeout } : {}),
    ...(named === ONLY_NAMED ? { isOnlyNamed: true } : {}),
    ...(named === NAMED_AND_MAKING ? { isOnlyNamed: true, makesValues: true } : {})
  }
  return {
    hasLoader: loader !== 'n',
    ttl: numberIn(ttl, Infinity),
    staleWhileRevalidate: timeIn(staleWhileRevalidate),
    staleIfError: timeIn(staleIfError),
    format: format === '' ? DEFAULT_FORMAT : format,
    copies: copies === '2' ? 2 : 1,
    ...later
  }
}

function timeIn (text: string): number | 'by value' {
  return text === BY_VALUE ? 'by value' : numberIn(text, 0)
}

/** Newer members may write more than is understood here. */
function numberIn (text: string, fallback: number): number {
  const number = text === '' ? fallback : Number(text)
  return number >= 0 ? number : fallback
}

/**
 * Describes the differences that make results depend on which of two members owns a key. If only one has a loader,
 * settings that only loading members apply are ignored.
 * @param tagOf - as in {@link tellTerms}
 */
function differences (own: GroupTerms, other: GroupTerms, tagOf: (name: string) => string): string[] {
  const found: string[] = []
  const compare = (name: string, here: unknown, there: unknown): void => {
    if (here !== there) found.push(`${name} is ${String(here)} here and ${String(there)} there`)
  }
  const isTtlSaid = own.hasLoader === other.hasLoader || (own.hasLoader ? other : own).ttl !== Infinity
  if (isTtlSaid) compare('ttl', own.ttl, other.ttl)
  if (own.hasLoader === other.hasLoader) {
    compare('staleWhileRevalidate', own.staleWhileRevalidate, other.staleWhileRevalidate)
    compare('staleIfError', own.staleIfError, other.staleIfError)
  }
  const formatThere = other.format
  if ((own.format === DEFAULT_FORMAT ? DEFAULT_FORMAT : tagOf(own.format)) !== formatThere) {
    found.push(`codec writes ${show(own.format)} here and another format there`)
  }
  return found
}

export interface TermsWatchInit {
  /** This node's own groups. */
  groups: ReadonlyMap<string, { readonly terms: GroupTerms }>
  others: () => ReadonlyArray<{ readonly id: string, readonly name: string }>
  /** The terms that a member announces for a group. */
  termsOf: (member: string, group: string) => GroupTerms | undefined
  tagOf: (name: string) => string
}

/** Warns once for each group whose settings differ between members. */
export class TermsWatch {
  readonly #init: TermsWatchInit
  readonly #told = new Set<string>()

  constructor (init: TermsWatchInit) {
    this.#init = init
  }

  /** To be called when a member tells something new, and when this node begins a group or changes its settings. */
  look (): void {
    const { groups, others, termsOf, tagOf } = this.#init
    const members = others()
    for (const [group, { terms }] of groups) {
      if (this.#told.has(group)) continue
      for (const { id, name } of members) {
        const there = termsOf(id, group)
        const what = there === undefined ? [] : differences(terms, there, tagOf)
        if (what.length === 0) continue
        this.#told.add(group)
        process.emitWarning(
          `group ${show(group)} has other settings at member ${JSON.stringify(name)}, so results depend on which process owns a key: ${what.join('; ')}. Give the group the same settings everywhere`,
          warningOf('GROUPCACHE_SETTINGS_DIFFER')
        )
        break
      }
    }
  }
}
