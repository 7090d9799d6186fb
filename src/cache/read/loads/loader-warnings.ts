// Warnings about the loader or the function of a group, each emitted once per process and group.

import { show } from '../../model/errors.ts'
import { warnOnce } from '../../runtime/process/warnings.ts'

/** @param problem - continues the sentence "a load of …" */
export function warnOfLoader (code: string, group: string, problem: string): void {
  warnOnce(code, `a load of ${show(group)} ${problem}`, group)
}

/** @param source - the group of the read that has failed */
export function warnOfCaughtError (group: string, source: string): void {
  const problem = `has caught an error of ${show(source)}, so its result is cached for only a second, and so is ` +
    'every value that is built from it. That is meant for an outage'
  const advice = `If the error is normal, such as a missing file, let ${show(source)} catch it and return null`
  warnOfLoader('GROUPCACHE_CAUGHT_ERROR', group, `${problem}. ${advice}`)
}

/** @param source - the group of the value with the short ttl */
export function warnOfShortenedTtl (group: string, source: string): void {
  const message = `results of ${show(group)} are cached for a tenth of their ttl or less, because they are built ` +
    `from values of ${show(source)} that expire sooner. If they show those values, shorten their ttl. If they may ` +
    `outlive those values, even after a removal, give ${show(source)} the option \`passOn: false\``
  warnOnce('GROUPCACHE_SHORTENED_TTL', message, group)
}

/** @param target - the group of the key that was read and written */
export function warnOfOwnWrite (group: string, target: string): void {
  const message = `a load of ${show(group)} both reads and writes a key of ${show(target)}. That ends its own ` +
    'result, so a call that writes runs uncached. Use the written value without reading it, write outside the load, ' +
    `or give ${show(target)} the option \`passOn: false\``
  warnOnce('GROUPCACHE_UNCACHED_METHOD', message, `writes of ${group}`)
}
