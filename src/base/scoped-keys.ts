// The key of a memoized call that has a scope: the scope's value, and then the key that the call would have without it,
// as in <@scope>"acme",7,"USD". No class has that label; see api/memoize-key.ts. Members compute these keys
// independently, so their form must not change.

const LABEL = '<@scope>'
const PREFIX = /^<@scope>(?:"(?:[^"\\]|\\.)*"|[^",]*),/s

export type ScopeValue = string | number | bigint | boolean | null | undefined

export function isScopeValue (value: unknown): value is ScopeValue {
  return value === null || !(typeof value === 'object' || typeof value === 'function' || typeof value === 'symbol')
}

export function scopedKey (value: ScopeValue, key: string): string {
  const text = typeof value === 'string' ? JSON.stringify(value) : typeof value === 'bigint' ? `${value}n` : value
  return `${LABEL}${text},${key}`
}

/** The key that a call has in common with the same call in all other scopes. */
export function unscopedKey (key: string): string {
  return key.startsWith(LABEL) ? key.replace(PREFIX, '') : key
}
