// Formats the figures as the Markdown table of docs/performance.md.

import { cpu, markdownTable, ms, whole } from '../suite/markdown.ts'
import { RATE } from './plan.ts'
import type { Figures } from './plan.ts'

const ROWS: Array<[string, (figures: Figures) => string]> = [
  ['Requests per second', ({ warm }) => whole(warm.perSecond)],
  ['CPU time per request, warm', ({ warm }) => cpu(warm.cpu)],
  ['CPU time per request, cold', ({ cold }) => cpu(cold.cpu)],
  ['Database queries per 1,000 requests, warm', ({ warm }) => whole(warm.queries)],
  [`Latency at ${RATE} requests per second: median, p99`, ({ steady }) => `${ms(steady.median)}, ${ms(steady.p99)}`],
  ['Rolling restart: duration, p99', ({ deploy }) => `${(deploy.duration / 1_000).toFixed(1)} s, ${ms(deploy.p99)}`],
  ['Queries per 1,000 requests after a restart', ({ queriesAfter }) => whole(queriesAfter.restart)],
  ['The same after a deploy of changed code', ({ queriesAfter }) => whole(queriesAfter.deploy)],
  ['One worker killed: p99', ({ kill }) => ms(kill.p99)],
  ['Failed requests: rolling restart, kill', ({ deploy, kill }) => `${deploy.failed}, ${kill.failed}`],
  [
    'Outdated reads',
    ({ cold, warmUp, warm, steady, deploy, kill }) =>
      whole(cold.stale + warmUp.stale + warm.stale + steady.stale + deploy.stale + kill.stale)
  ]
]

/** @param shops - the figures of each of `names` */
export function shopTable (names: readonly string[], shops: readonly Figures[]): string {
  return markdownTable(names, ROWS.map(([name, cell]) => [name, ...shops.map(cell)]))
}
