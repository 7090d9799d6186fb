// The times at which this process could not run, because the machine was too busy.

import { now } from './history.ts'

interface Interval { from: number, to: number }

/** Milliseconds between two looks at the clock, and how late one is when something stood still. */
const TICK = 50
const PAUSE = 100

/** Returns a list that gets an entry for each stall of this process. */
export function watchOwnPauses (): Interval[] {
  const pauses: Interval[] = []
  let last = now()
  setInterval(() => {
    const at = now()
    if (at - last > (TICK + PAUSE) * 1e6) pauses.push({ from: last, to: at })
    last = at
  }, TICK).unref()
  return pauses
}

/** How much of a time is covered by these. */
export function covered (times: readonly Interval[], begin: number, end: number): number {
  let sum = 0
  let until = begin
  for (const { from, to } of [...times].sort((a, b) => a.from - b.from)) {
    sum += Math.max(0, Math.min(to, end) - Math.max(from, until))
    until = Math.max(until, Math.min(to, end))
  }
  return sum
}
