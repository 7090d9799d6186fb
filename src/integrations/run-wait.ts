// How long processes wait for an entry that another one makes, in a framework that does not report a failure.

const WAIT_FACTOR = 2
const MAX_WAIT = 10_000

/**
 * Returns WAIT_FACTOR times the last duration, but at least `min` and at most MAX_WAIT. All are milliseconds.
 * @param took - how long the last such entry took
 */
export function waitForRun (min: number, took = 0): number {
  return Math.min(MAX_WAIT, Math.max(min, WAIT_FACTOR * took))
}
