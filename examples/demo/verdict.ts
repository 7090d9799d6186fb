// The final report, and whether the run counts as a success.

import { count, duration, table } from './format.ts'
import type { Run } from './run.ts'
import type { Tally } from './tally.ts'

/** Database queries allowed for each key: one, and a little for loads that the kill interrupted. */
const queriesPerKey = 1.05
const dropTarget = 2_000
/** Milliseconds. A get takes only a few when the processes are not short of CPU time. */
const busyMedian = 500

export interface Verdict {
  text: string
  success: boolean
}

export function judge (run: Run): Verdict {
  const { tally, uncached, death } = run
  const keys = tally.distinct.size + (death?.keysLost ?? 0)
  const bad = tally.failed + tally.wrong
  const figures = [
    ['', 'one shared cache', ...(uncached.asked > 0 ? ['no cache'] : [])],
    ...rows(
      ['reads', ({ asked }) => count(asked)],
      ['database queries', (_, queries) => count(queries)],
      ['a reader waits, median', reads => duration(reads.quantile(0.5))],
      ['on average', reads => duration(reads.average)],
      ['99 % wait at most', reads => duration(reads.quantile(0.99))])
  ]

  function rows (...lines: Array<[string, (reads: Tally, queries: number) => string]>): string[][] {
    return lines.map(([name, cell]) => [
      name,
      cell(tally, run.queries - run.firstQueries),
      ...uncached.asked > 0 ? [cell(uncached, run.uncachedQueries)] : []
    ])
  }

  const isSlowerAtWorst = uncached.asked > 0 && tally.quantile(0.99) > uncached.quantile(0.99)
  const reloads = death === undefined
    ? ''
    : `, and one more for each of the ${count(death.keysLost)} lost with ${death.name} that was asked for again`
  const lines = [
    ...table(figures).map(line => `  ${line}`),
    ...isSlowerAtWorst
      ? ['  (with the cache, the slowest reads waited for a process that had died, until the others knew)']
      : [],
    '',
    check(
      bad === 0,
      `${bad === 0 ? 'every read was' : `all but ${count(bad)} reads were`} answered, ` +
        'and ' +
        `correctly${tally.cutOff === 0 ? '' : ` (${count(tally.cutOff)} were under way at the killed process itself)`}`
    ),
    check(
      run.queries <= queriesPerKey * keys,
      `one query for each city${reloads}: ${count(run.queries)} queries for ${count(tally.distinct.size)} cities`
    )
  ]
  if (death !== undefined) {
    lines.push(
      check(
        death.droppedAfter <= dropTarget,
        `every survivor had dropped ${death.name} after ${duration(death.droppedAfter)} (at most ` +
          `${duration(dropTarget)})`
      )
    )
  }
  return { text: [...lines, ...remarks(run)].join('\n'), success: bad === 0 }
}

function check (good: boolean, claim: string): string {
  return `  ${good ? '✓' : '✗'} ${claim}`
}

/** Remarks on anything unusual in the run. */
function remarks (run: Run): string[] {
  const slow = run.tally.quantile(0.5)
  return [
    ...slow > busyMedian
      ? [
          `this machine was too busy for so many gets a second (half of them took more than ${duration(slow)}): ` +
            'try npm run demo -- --rate 100'
        ]
      : [],
    ...run.tally.examples,
    ...run.stragglers.map(name => `${name} had to be killed: it did not end by itself after it was stopped`),
    ...run.cluster.nodes.filter(node => node.stderr !== '').map(node => `${node.name} wrote to stderr: ${node.stderr}`)
  ].map(remark => `  ! ${remark}`)
}
