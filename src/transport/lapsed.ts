// This folder patches private parts of dependencies. If such a part has changed, its patch is skipped, and the
// dependency works as it would without this folder. The operator gets one warning for each skipped patch.

import { warningOf } from '../api/errors.js'

const told = new Set<string>()

/**
 * Warns that a patch is skipped. Call it when an object comes from the expected dependency, but its internals have
 * changed.
 *
 * @param dependency - the name of its package
 * @param effect - what the skipped patch means for the operator
 */
export function lapsed (dependency: string, effect: string): void {
  if (told.has(effect)) return
  told.add(effect)
  process.emitWarning(
    `${dependency} has changed inside: ${effect}. Install the versions that groupcache was tested with, or a newer groupcache`,
    warningOf('GROUPCACHE_DEPENDENCY_CHANGED')
  )
}
