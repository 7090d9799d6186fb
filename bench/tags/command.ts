// The command `npm run bench -- tags`: a shop of many processes that removes a tag for every write.

import { parseArgs } from 'node:util'
import { requireBentocache } from '../service/find-bentocache.ts'
import { openShops } from '../service/shops.ts'
import { runCommand } from '../suite/command.ts'
import { describeMachine, machineLine } from '../suite/machine.ts'
import { wholeNumber } from '../suite/options.ts'
import { measure, table, total, type Figures, type Plan } from './plan.ts'
import { Visitors } from './visitors.ts'
import type { RunningShop } from '../service/running-shop.ts'
import type { Switches } from './shop-server.ts'

const CACHES = ['groupcache', 'bentocache'] as const
const MAX_PROCESSES = 64
const MAX_RATE = 100_000
const MAX_SECONDS = 600
const MAX_SEED = 999_999

const HELP = `Runs a web shop with memoized, tagged queries and 5 % writes, first with groupcache and then with
bentocache (Redis with a memory tier). Fails if a request to groupcache's shop fails or is stale.
Takes about four minutes.

  npm run bench -- tags [options]

  --processes COUNT   default: 24
  --replace COUNT     processes that are replaced, one at a time; default: a quarter
  --only CACHE        ${CACHES.join(' or ')}
  --rate NUMBER       requests per second while latency is measured; default: 100
  --seconds NUMBER    of each measurement, which also scales the warm-up; default: 15
  --seed NUMBER       of the traffic; default: 7
  --verify SHARE      groupcache's option verify, from 0 to 1; a mismatch fails the run
  --forget-removal    a change of a cart removes nothing, so the run should fail
  --help              prints this text

It needs PostgreSQL, Redis and bentocache. On Debian:
  apt-get install postgresql redis-server
  npm install --prefix bench/service/bentocache
`

interface TagsOptions {
  caches: Array<typeof CACHES[number]>
  seed: number
  settings: Switches & { workers: number }
  plan: Plan
}

export async function runTags (args: string[]): Promise<void> {
  await runCommand(HELP, () => readOptions(args), run)
}

async function run ({ caches, seed, settings, plan }: TagsOptions): Promise<void> {
  if (caches.includes('bentocache')) requireBentocache()
  const machine = machineLine(await describeMachine())
  const source = new URL('./shop-server.ts', import.meta.url)
  const results = new Map<string, Figures>()
  /** The name of the function, for each mismatch. */
  const mismatches: string[] = []
  // one shop at a time, because dozens of idle processes would take CPU time from the other
  for (const cache of caches) {
    const report = (phase: string): void => { console.error(`${process.uptime().toFixed()} s: ${cache}, ${phase}`) }
    report(`starting ${settings.workers} processes …`)
    const opened = await openShops([cache], seed, { source, settings, Visitors })
    try {
      const [shop] = opened.shops as [RunningShop]
      results.set(cache, await measure(shop, opened.queries, plan, report))
      mismatches.push(...await shop.notes())
    } finally {
      await opened.end()
    }
  }
  console.log(`\n${machine}; ${settings.workers} processes; seed ${seed}\n\n${table(results, plan)}`)
  if (settings.verify > 0) {
    const found = mismatches.length === 0 ? 'none' : `${mismatches.length}, in ${[...new Set(mismatches)].join(', ')}`
    console.log(`\nMismatches that verify found: ${found}`)
  }
  const ours = results.get('groupcache')
  if (ours !== undefined && total(ours, 'failed') + total(ours, 'stale') + mismatches.length > 0) {
    console.error('\nFailed: expected no failed request, stale response or mismatch with groupcache')
    process.exitCode = 1
  }
}

/** @throws TypeError or RangeError that names the expected and the actual value */
function readOptions (args: string[]): TagsOptions | 'help' {
  const { values } = parseArgs({
    args,
    options: {
      processes: { type: 'string', default: '24' },
      replace: { type: 'string' },
      only: { type: 'string' },
      rate: { type: 'string', default: '100' },
      seconds: { type: 'string', default: '15' },
      seed: { type: 'string', default: '7' },
      verify: { type: 'string', default: '0' },
      'forget-removal': { type: 'boolean', default: false },
      help: { type: 'boolean', default: false }
    }
  })
  if (values.help) return 'help'
  const caches = CACHES.filter(name => values.only === undefined || values.only === name)
  if (caches.length === 0) {
    throw new RangeError(`--only: expected ${CACHES.join(' or ')}, got ${JSON.stringify(values.only)}`)
  }
  const verify = Number(values.verify)
  if (!(verify >= 0 && verify <= 1)) {
    throw new RangeError(`--verify: expected a number from 0 to 1, got ${JSON.stringify(values.verify)}`)
  }
  const workers = wholeNumber('--processes', values.processes, MAX_PROCESSES)
  return {
    caches,
    seed: wholeNumber('--seed', values.seed, MAX_SEED),
    settings: { workers, verify, forgetsRemoval: values['forget-removal'] },
    plan: {
      rate: wholeNumber('--rate', values.rate, MAX_RATE),
      seconds: wholeNumber('--seconds', values.seconds, MAX_SECONDS),
      replaced: wholeNumber('--replace', values.replace ?? String(Math.ceil(workers / 4)), workers)
    }
  }
}
