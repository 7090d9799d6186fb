// What is measured of one shop, and the table of the results.

import { after, during, latency, throughput } from '../service/plan.ts'
import { cpu, markdownTable, ms, whole } from '../suite/markdown.ts'
import type { Change, Latency, Queries, Throughput } from '../service/plan.ts'
import type { RunningShop } from '../service/running-shop.ts'
import type { Visitors } from './visitors.ts'

export interface Plan {
  /** Requests per second in the phases that measure latency. */
  rate: number
  /** The length of each measurement. */
  seconds: number
  /** How many processes are replaced. */
  replaced: number
}

export interface Figures {
  warmUp: Throughput
  warm: Throughput
  writes: Throughput
  steady: Latency
  deploy: Change
  kill: Change
}

/**
 * Requests of the warm-up, for each second of a measurement. It is not limited by time, because the slower shop would
 * then be measured with a colder cache.
 */
const WARM_UP = 800

/** @param report - is called when a phase begins, and with its figures, which a run that is cut short would lose */
export async function measure (
  shop: RunningShop,
  queries: Queries,
  { rate, seconds, replaced }: Plan,
  report: (phase: string) => void
): Promise<Figures> {
  const visitors = shop.visitors as Visitors
  const atFullSpeed = async (seconds: number, requests = Infinity): Promise<Throughput> =>
    (await throughput([shop], queries, { requests, seconds }))[0] as Throughput
  const phase = async <T extends object>(name: string, run: () => Promise<T>): Promise<T> => {
    report(`${name} …`)
    const figures = await run()
    report(Object.entries(figures).map(([field, value]) => `${field} ${whole(value as number)}`).join(', '))
    return figures
  }
  const warmUp = await phase('warming up', () => atFullSpeed(Infinity, WARM_UP * seconds))
  const warm = await phase('at full speed', () => atFullSpeed(seconds))
  const steady = await phase('steady', async () => latency([await visitors.atRate(rate, after(seconds * 1_000))]))
  visitors.onlyWrites = true
  const writes = await phase('only writes', () => atFullSpeed(seconds / 2))
  visitors.onlyWrites = false
  const deploy = await phase('replacing processes', () => during(shop, rate, () => shop.replace(replaced)))
  const kill = await phase('killing a process', () => during(shop, rate, () => shop.killOne()))
  return { warmUp, warm, writes, steady, deploy, kill }
}

/** The sum over all phases, including the warm-up. */
export function total ({ warmUp, warm, writes, steady, deploy, kill }: Figures, field: 'failed' | 'stale'): number {
  return warmUp[field] + warm[field] + writes[field] + steady[field] + deploy[field] + kill[field]
}

export function table (results: ReadonlyMap<string, Figures>, { rate, replaced }: Plan): string {
  const spread = ({ median, p99 }: Latency): string => `${ms(median)}, ${ms(p99)}`
  const rows: Array<[string, (figures: Figures) => string]> = [
    ['Requests per second', ({ warm }) => whole(warm.perSecond)],
    ['CPU time per request', ({ warm }) => cpu(warm.cpu)],
    ['Database queries per 1,000 requests', ({ warm }) => whole(warm.queries)],
    [`Latency at ${rate} requests per second: median, p99`, ({ steady }) => spread(steady)],
    ['Only writes: per second, CPU time of each', ({ writes }) => `${whole(writes.perSecond)}, ${cpu(writes.cpu)}`],
    ['While processes are replaced: median, p99', ({ deploy }) => spread(deploy)],
    ['Time to replace one', ({ deploy }) => `${(deploy.duration / replaced / 1_000).toFixed(1)} s`],
    ['One process killed: median, p99', ({ kill }) => spread(kill)],
    ['Requests sent again: replaced, killed', ({ deploy, kill }) => `${deploy.retried}, ${kill.retried}`],
    ['Failed requests', figures => whole(total(figures, 'failed'))],
    ['Outdated responses', figures => whole(total(figures, 'stale'))]
  ]
  return markdownTable([...results.keys()], rows.map(([name, cell]) => [name, ...Array.from(results.values(), cell)]))
}
