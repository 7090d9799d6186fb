// Warns of a loader without a `return`. Its undefined is cached like any other value, so only the application's users
// would notice.

import { warnOnce } from './warn-once.js'

/**
 * Call this when a function of the application has returned undefined. It warns once per group, if the function never
 * returns anything.
 */
export function warnOfForgottenReturn (group: string, load: (...args: never[]) => unknown): void {
  if (!lacksReturn(Function.prototype.toString.call(load))) return
  const advice = 'If that is meant, write `return undefined`'
  warnOnce('GROUPCACHE_NO_RETURN', group, `has no \`return\`, so each of its values is undefined. ${advice}`)
}

/**
 * Judges by the function's source text. A bound or built-in function has no source, and is assumed to return something.
 */
export function lacksReturn (text: string): boolean {
  if (/\breturn\b/.test(text) || text.includes('[native code]')) return false
  const isArrow = /^(?:async\b\s*)?(?:\(|[\w$]+\s*=>)/.test(text)
  return !isArrow || /=>\s*\{/.exec(text)?.index === text.indexOf('=>')
}
