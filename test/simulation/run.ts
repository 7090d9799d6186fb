// Many runs from the command line: npm run simulate -- coherence --from 0 --count 100000
// One of them, with its trace: npm run simulate -- coherence --seed 17
// With --makers load, loadMany or callers, all groups get their values in that way. With --kind overlaps, fills,
// faults, deploys, crashes, restarts, firewalls or islands, those faults occur. With --quorum, all clusters have a
// quorum, and no read may be stale during their partitions either. With --clients, most members are client-only.
// With --mailboxes, members have mailboxes, and their event loops block.

import { parseArgs } from 'node:util'
import { checkLossBudget } from '../support/sim/loss-budget.ts'
import { simulate } from '../support/sim/simulate.ts'
import type { Makers, PlanKind } from '../support/sim/plan.ts'

const { values } = parseArgs({
  options: {
    from: { type: 'string', default: '0' },
    count: { type: 'string', default: '1000' },
    seed: { type: 'string' },
    lines: { type: 'string', default: '60' },
    failures: { type: 'string', default: '1' },
    makers: { type: 'string' },
    kind: { type: 'string' },
    quorum: { type: 'boolean' },
    clients: { type: 'boolean' },
    mailboxes: { type: 'boolean' }
  }
})
const options = {
  ...values.quorum === true && { quorum: true },
  ...values.clients === true && { clients: true },
  ...values.mailboxes === true && { mailboxes: true },
  ...values.makers === undefined ? {} : { makers: values.makers as Makers },
  ...values.kind === undefined ? {} : { kind: values.kind as PlanKind }
}

async function replay (seed: number): Promise<void> {
  const { failure, trace, plan, hash, events } = await simulate(seed, { ...options, isTraced: true })
  console.log(JSON.stringify(plan))
  console.log(trace.slice(-Number(values.lines)).join('\n'))
  console.log(`SEED=${seed} ${failure ?? 'passes'}; ${events} events, hash ${hash}`)
}

async function runMany (from: number, count: number, most: number): Promise<void> {
  const begin = performance.now()
  let events = 0
  const failed: number[] = []
  const sums: Record<string, number> = {}
  for (let seed = from; seed < from + count && failed.length < most; seed++) {
    const outcome = await simulate(seed, options)
    events += outcome.events
    for (const [name, value] of Object.entries({ ...outcome.counts, ...outcome.sum })) {
      sums[name] = name.startsWith('slowest') ? Math.max(sums[name] ?? 0, value) : (sums[name] ?? 0) + value
    }
    if (outcome.failure !== undefined) {
      failed.push(seed)
      console.log(`SEED=${seed} ${outcome.failure}`)
    }
    const done = seed - from + 1
    if (done % 100 === 0) {
      console.log(
        `${done} runs, ${failed.length} failed, ${((performance.now() - begin) / done).toFixed(2)} ms each, ` +
          `${Math.round(events / done)} events each`
      )
    }
  }
  console.log(JSON.stringify(sums))
  console.log(`${((performance.now() - begin) / 1_000).toFixed(1)} s, ${failed.length} failed`)
  const overBudget = checkLossBudget(sums)
  if (overBudget !== undefined) console.log(overBudget)
  if (failed.length > 0 || overBudget !== undefined) process.exitCode = 1
}

process.on('unhandledRejection', err => {
  console.error('nobody handles', err)
  process.exit(2)
})
if (values.seed !== undefined) await replay(Number(values.seed))
else await runMany(Number(values.from), Number(values.count), Number(values.failures))
