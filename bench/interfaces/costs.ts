// Measures the CPU time of two caches in alternating rounds, and formats it.

import { MissingError } from '../contestants/contestant.ts'
import { markdownTable, whole } from '../suite/markdown.ts'
import { median } from '../suite/median.ts'
import { processorTime } from '../suite/processor-time.ts'

/** Prepares a round, and returns the work to measure. */
export type Round = () => Promise<() => Promise<void>>
/** Microseconds per call, of groupcache and of its peer. */
export type Costs = readonly [ours: number, theirs: number]

/** V8 needs about 14,000 calls to optimize the path of a write. */
const WARM_UP_ROUNDS = 8

export async function compare (sides: readonly [Round, Round], rounds: number, calls: number): Promise<Costs> {
  const times: [number[], number[]] = [[], []]
  for (let round = 0; round < WARM_UP_ROUNDS + rounds; round++) {
    for (const side of [0, 1] as const) {
      const work = await sides[side]()
      const before = cpuTime()
      await work()
      times[side].push(1_000 * (cpuTime() - before) / calls)
    }
  }
  return [median(times[0].slice(WARM_UP_ROUNDS)), median(times[1].slice(WARM_UP_ROUNDS))]
}

function cpuTime (): number {
  const time = processorTime()
  if (time === undefined) throw new MissingError('the CPU time of other processes can be read only on Linux')
  return time.here + time.there
}

export function costTable (peer: string, rows: ReadonlyMap<string, Costs>): string {
  const micro = (time: number): string => `${time < 10 ? time.toFixed(1) : whole(time)} µs`
  const cells = Array.from(rows, ([name, [ours, theirs]]) =>
    [name, micro(ours), micro(theirs), (ours / theirs).toFixed(2)])
  return markdownTable(['groupcache', peer, 'Ratio'], cells)
}
