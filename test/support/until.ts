// Waiting for a condition, with a deadline. Tests never sleep a guess.

export interface UntilOptions {
  /** Milliseconds in which this process runs. */
  timeout?: number
  what?: string
}

/**
 * Milliseconds that one look at a condition, and the pause after it, count at the most: a machine may stand still for
 * seconds.
 */
const LONGEST_LOOK = 500

/** Polls `condition` until it holds; rejects, naming `what` and the last error, when it does not in time. */
export async function until (
  condition: () => boolean | Promise<boolean>,
  { timeout = 30_000, what = 'the condition' }: UntilOptions = {}
): Promise<void> {
  let left = timeout
  let last: unknown
  for (let begin = performance.now(), end; ; begin = end) {
    try {
      if (await condition()) return
      last = undefined
    } catch (err) {
      last = err
    }
    if (left <= 0) throw new Error(`${what} did not hold within ${timeout} ms`, { cause: last })
    await new Promise(resolve => { setTimeout(resolve, 5) })
    end = performance.now()
    left -= Math.min(end - begin, LONGEST_LOOK)
  }
}
