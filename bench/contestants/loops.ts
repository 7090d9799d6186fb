// The measuring loops, which all contestants share.

import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Contestant, Work } from './contestant.ts'

/** Calls between two clock readings, for calls that are faster than reading the clock. */
const CHUNK = 1_000
/** Milliseconds between two turns of the event loop, for calls that never yield. */
const TURN_EVERY = 10

/** Runs loops that each take the next of `items`, request it, and wait for the answer. */
export function inLoops<T> (items: readonly T[], ask: (item: T) => Promise<void>): Contestant['rate'] {
  // one counter for all loops and rounds, so that no item is requested twice at the same time
  let next = 0
  return async (inFlight, ms) => {
    let made = 0
    const started = performance.now()
    const loop = async (): Promise<void> => {
      while (performance.now() - started < ms) {
        await ask(items[next++ % items.length] as T)
        made++
      }
    }
    await Promise.all(Array.from({ length: inFlight }, loop))
    return made / (performance.now() - started) * 1_000
  }
}

/**
 * Measures calls that take less than a microsecond. Each contestant writes its own inner loop, because an extra
 * function call would cost as much as what is measured. The event loop turns regularly, as in any service. Otherwise a
 * member would count as frozen after two seconds, and resync before it served from memory again.
 *
 * @param run - makes `count` calls, for items from the `first`-th on
 */
export function inChunks (run: (first: number, count: number) => void | Promise<void>): Contestant['rate'] {
  let next = 0
  return async (_inFlight, ms) => {
    let made = 0
    const started = performance.now()
    let turned = started
    for (let now = started; now - started < ms; now = performance.now()) {
      if (now - turned >= TURN_EVERY) {
        await nextTurn()
        turned = now
      }
      await run(next, CHUNK)
      next += CHUNK
      made += CHUNK
    }
    return made / (performance.now() - started) * 1_000
  }
}

/** Limits what is in flight while the caches are filled. */
const MAX_UNDER_WAY = 256
const MAX_BYTES_UNDER_WAY = 4 * 1024 * 1024

/** Requests each key of `work` once, to fill the cache. */
export async function askOnce ({ keys, size }: Work, ask: (key: string) => Promise<void>): Promise<void> {
  const step = Math.min(MAX_UNDER_WAY, Math.ceil(MAX_BYTES_UNDER_WAY / size))
  for (let i = 0; i < keys.length; i += step) await Promise.all(keys.slice(i, i + step).map(ask))
}
