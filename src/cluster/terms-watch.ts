// Warns once for each group whose settings differ between members.

import { show } from '../base/errors.js'
import { warn } from '../util/warnings.js'
import { announcedFormat } from './group-terms.js'
import type { GroupTerms } from '../group/peers.js'
import type { View } from './view.js'

export class TermsWatch {
  readonly #warned = new Set<string>()

  /** To be called when a member announces a change, and when this node begins a group or changes its settings. */
  check (view: View, groups: ReadonlyMap<string, { readonly terms: GroupTerms }>): void {
    for (const [group, { terms }] of groups) {
      for (const id of view.others()) {
        if (this.#warned.has(group)) break
        const there = view.ringOf(group).termsOf(id)
        const found = there === undefined ? [] : differences(terms, there)
        if (found.length === 0) continue
        this.#warned.add(group)
        warn(
          'GROUPCACHE_SETTINGS_DIFFER',
          `group ${show(group)} has other settings at member ${JSON.stringify(view.get(id)?.displayName)}` +
          `, so results depend on which process owns a key: ${found.join('; ')}. ` +
          'Give the group the same settings everywhere'
        )
      }
    }
  }
}

/**
 * Describes the differences that make results depend on which of two members owns a key. If only one has a loader,
 * settings that only loading members apply are ignored.
 */
function differences (own: GroupTerms, other: GroupTerms): string[] {
  const compared = own.hasLoader === other.hasLoader
    ? ['ttl', 'staleWhileRevalidate', 'staleIfError'] as const
    : (own.hasLoader ? other : own).ttl === Infinity ? [] : ['ttl'] as const
  const found = compared
    .filter(name => own[name] !== other[name])
    .map(name => `${name} is ${own[name]} here and ${other[name]} there`)
  if (announcedFormat(own.format) !== other.format) {
    found.push(`codec writes ${show(own.format)} here and another format there`)
  }
  return found
}
