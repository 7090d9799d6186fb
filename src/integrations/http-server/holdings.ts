// Merges the members' reports of which keys take the most memory, and which loads were slow.

import type { ToldNews } from './happenings.js'

export interface Holdings {
  /** Memory use by key prefix. */
  beginnings: Array<{ group: string, beginning: string, bytes: number, items: number }>
  largest: Array<{ group: string, key: string, bytes: number }>
  /** `at` is as Date.now(). */
  slow: Array<{ group: string, key: string, ms: number, at: number }>
}

const MOST = 8

/** Each key is in `largest` and `slow` once. @param now - as Date.now() */
export function holdingsOf (told: readonly ToldNews[], now: number): Holdings {
  const beginnings = new Map<string, Holdings['beginnings'][number]>()
  const largest = new Map<string, Holdings['largest'][number]>()
  const slow = new Map<string, Holdings['slow'][number]>()
  for (const { news, at } of told) {
    for (const { name: group, ...of } of news.holdings) {
      for (const { beginning, bytes, items } of of.beginnings) {
        const known = beginnings.get(`${group}\0${beginning}`) ?? { group, beginning, bytes: 0, items: 0 }
        beginnings.set(`${group}\0${beginning}`, { ...known, bytes: known.bytes + bytes, items: known.items + items })
      }
      for (const { key, bytes } of of.largest) largest.set(`${group}\0${key}`, { group, key, bytes })
      for (const { key, ms, ago } of of.slow) {
        if (ms > (slow.get(`${group}\0${key}`)?.ms ?? 0)) {
          slow.set(`${group}\0${key}`, { group, key, ms, at: Math.min(now, at - ago) })
        }
      }
    }
  }
  const heaviest = <T extends { bytes: number }>(all: ReadonlyMap<string, T>): T[] =>
    [...all.values()].sort((a, b) => b.bytes - a.bytes).slice(0, MOST)
  return {
    beginnings: heaviest(beginnings),
    largest: heaviest(largest),
    slow: [...slow.values()].sort((a, b) => b.ms - a.ms).slice(0, MOST)
  }
}
