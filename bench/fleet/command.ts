// The command `npm run bench -- fleet`: four processes with each cache, in the situations where the caches differ.

import { parseArgs } from 'node:util'
import { compile } from '../../scripts/compile-program.ts'
import { requireBentocache } from '../service/find-bentocache.ts'
import { runCommand } from '../suite/command.ts'
import { describeMachine, machineLine } from '../suite/machine.ts'
import { markdownTable } from '../suite/markdown.ts'
import { wholeNumber } from '../suite/options.ts'
import { runTrial } from './fleet.ts'
import { WORKLOADS } from './workloads.ts'
import type { Contender } from './fleet-server.ts'
import type { Workload, WorkloadName } from './workloads.ts'

const NAMES = Object.keys(WORKLOADS).join(',')
const MAX_SECONDS = 600
const CONTENDERS: Record<string, Contender> = {
  groupcache: { cache: 'groupcache' },
  Redis: { cache: 'Redis' },
  bentocache: { cache: 'bentocache' }
}
const HEDGING: Record<string, Contender> = {
  "groupcache, `hedge: '20ms'`": { cache: 'groupcache', options: { hedge: '20ms' } }
}

const HELP = `Runs four processes with groupcache, Redis and bentocache in turn. All workloads take about eight minutes.

  npm run bench -- fleet [options]

  --only WORKLOADS   some of ${NAMES}; default: all
  --seconds NUMBER   of each measurement, and of the warm-up before it; default: 10
  --help             prints this text

It needs Redis and bentocache. On Debian:
  apt-get install redis-server
  npm install --prefix bench/service/bentocache
`

interface FleetOptions { only: WorkloadName[], seconds: number }

export async function runFleet (args: string[]): Promise<void> {
  await runCommand(HELP, () => readOptions(args), run)
}

async function run ({ only, seconds }: FleetOptions): Promise<void> {
  requireBentocache()
  console.log(`${machineLine(await describeMachine())}; ${seconds} seconds each`)
  const program = await compile(new URL('./fleet-server.ts', import.meta.url))
  for (const workload of only) {
    const { phases }: Workload = WORKLOADS[workload]
    const contenders = workload === 'blocked' ? { ...HEDGING, ...CONTENDERS } : CONTENDERS
    const rows = phases.map(({ title }) => [title])
    for (const contender of Object.values(contenders)) {
      const outcomes = await runTrial({ program, workload, contender, seconds })
      for (const [i, outcome] of outcomes.entries()) rows[i]?.push(phases[i]?.cell(outcome) ?? '')
    }
    console.log(`\n${markdownTable(Object.keys(contenders), rows)}`)
  }
}

/** @throws TypeError or RangeError that names the expected and the actual value */
function readOptions (args: string[]): FleetOptions | 'help' {
  const { values } = parseArgs({
    args,
    options: {
      only: { type: 'string', default: NAMES },
      seconds: { type: 'string', default: '10' },
      help: { type: 'boolean', default: false }
    }
  })
  if (values.help) return 'help'
  const only = values.only.split(',')
  const unknown = only.find(name => !Object.hasOwn(WORKLOADS, name))
  if (unknown !== undefined) throw new RangeError(`--only: expected some of ${NAMES}, got ${JSON.stringify(unknown)}`)
  return { only: only as WorkloadName[], seconds: wholeNumber('--seconds', values.seconds, MAX_SECONDS) }
}
