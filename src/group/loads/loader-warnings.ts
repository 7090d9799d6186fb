// Warnings about a group's loader, each emitted once per process and group.

import { show } from '../../base/errors.js'
import { isArrow, sourceOf } from '../../util/source-text.js'
import { warnOnce } from '../../util/warnings.js'

/** @param problem - continues the sentence "the loader of group …" */
export function warnOfLoader (code: string, group: string, problem: string): void {
  warnOnce(code, `the loader of group ${show(group)} ${problem}`, group)
}

/** @param source - the group of the read that has failed */
export function warnOfCaughtError (group: string, source: string): void {
  const problem = `has caught an error of ${show(source)}, so its result is cached for only a second, and so is ` +
    'every value that is built from it. That is meant for an outage'
  const advice = `If the error is normal, such as a missing file, let ${show(source)} catch it and return null`
  warnOfLoader('GROUPCACHE_CAUGHT_ERROR', group, `${problem}. ${advice}`)
}

/**
 * Call this when a function of the application has returned undefined. It warns if the function never returns anything:
 * undefined is cached like any other value, so only the application's users would notice.
 */
export function warnOfMissingReturn (group: string, load: (...args: never[]) => unknown): void {
  if (!lacksReturn(sourceOf(load))) return
  const advice = 'If that is meant, write `return undefined`'
  warnOfLoader('GROUPCACHE_NO_RETURN', group, `has no \`return\`, so each of its values is undefined. ${advice}`)
}

/**
 * Judges by the function's source text. A bound or built-in function has none, and is assumed to return something.
 */
export function lacksReturn (text: string): boolean {
  if (/\breturn\b/.test(text) || text.includes('[native code]')) return false
  return !isArrow(text) || /=>\s*\{/.exec(text)?.index === text.indexOf('=>')
}
