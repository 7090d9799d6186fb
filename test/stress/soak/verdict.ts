// What a long run proves: which quantities of which process grow, if any.

import { seeded } from '../../support/seeds.ts'
import { binned, median, trendOf } from './trend.ts'
import type { Pick, Trend } from './trend.ts'
import type { Sample } from './soak-cluster.ts'
import type { Vitals } from './vitals.ts'

interface Watched {
  quantity: keyof Vitals
  name: string
  unit: 'MiB' | ''
  /** The least of each stretch is what is left after a garbage collection, or when nothing is under way. */
  pick: Pick
  /** It goes up and down with the members, and is judged while all are there that usually are. */
  isOfMembers: boolean
  /** A growth that is smaller than this is none, though it were certain: per hour, as a part of the level. */
  share: number
  /** The same, in all. */
  least: number
}

/**
 * Two percent an hour would double a process in a day and a half; what fragmentation costs a young process is below
 * that.
 */
const MEMORY = { unit: 'MiB', share: 0.02, least: 0, isOfMembers: false } as const
/**
 * 1.4 MiB an hour. Up to half of that is expected, and bounded: a member remembers the last thousand peers that it has
 * met, at some 5 KiB each, and V8 makes bytecode for each function that runs for the first time.
 */
const HEAP_SHARE = 0.05
/** A handle more may be a request that is under way at the end. */
const COUNT = { unit: '', pick: 'min', share: 0, least: 3, isOfMembers: true } as const

const WATCHED: readonly Watched[] = [
  { quantity: 'rss', name: 'resident set', pick: 'median', ...MEMORY },
  { quantity: 'heap', name: 'heap retained, least', pick: 'min', ...MEMORY, share: HEAP_SHARE },
  { quantity: 'external', name: 'external, least', pick: 'min', ...MEMORY },
  { quantity: 'handles', name: 'handles', ...COUNT },
  { quantity: 'timers', name: 'timers', ...COUNT },
  { quantity: 'listeners', name: 'listeners', ...COUNT },
  { quantity: 'streams', name: 'streams', ...COUNT }
]

/** Stretches that what was measured is put into. */
const BINS = 60

export interface Finding extends Watched {
  process: string
  trend: Trend
  grows: boolean
}

/** @param warmUp - seconds from the start that are left out @param seed - of the bootstrap */
export function findings (samples: readonly Sample[], warmUp: number, seed: number): Finding[] {
  const processes = [...new Set(samples.map(({ name }) => name))].sort()
  const measured = samples.filter(({ seconds }) => seconds >= warmUp)
  const usual = median(measured.map(({ members }) => members))
  return processes.flatMap(process => WATCHED.map(watched => {
    const points = measured
      .filter(({ name, members }) => name === process && (!watched.isOfMembers || members === usual))
      .map(sample => ({ at: sample.seconds / 3_600, value: sample[watched.quantity] }))
    const trend = trendOf(binned(points, BINS, watched.pick), seeded(seed))
    return { ...watched, process, trend, grows: isGrowth(trend, watched) }
  }))
}

/**
 * Standard errors that the slope has to be away from none. Seven quantities of two processes are judged in one run, and
 * the errors come out too small; of 200 hours of noise alone 3 in 100 are beyond 2.5 of them, and 1 beyond 3.5.
 */
const CERTAIN = 4

/** Growth is what the noise does not explain, and what is of any size. */
function isGrowth (
  { theilSen, error, level, hours }: Trend,
  { share, least }: { share: number, least: number }
): boolean {
  return theilSen > CERTAIN * error && theilSen > share * level && theilSen * hours >= least
}

/**
 * Twenty minutes, in which caches and the heap find their size, and bounded tables fill. Of shorter runs a third: what
 * a run of less than half an hour finds may be such a table. In seconds.
 */
export function warmUpOf (seconds: number): number {
  return Math.min(1_200, seconds / 3)
}
