// The command `npm run bench -- service`: a web shop's API (Express, PostgreSQL, four workers) with each cache.

import { parseArgs } from 'node:util'
import { runCommand } from '../suite/command.ts'
import { describeMachine, machineLine } from '../suite/machine.ts'
import { CACHES } from './caches.ts'
import { measure } from './plan.ts'
import { openShops } from './shops.ts'
import { shopTable } from './table.ts'
import type { CacheName } from './caches.ts'

const DEFAULT_CACHES = 'groupcache,Redis,bentocache'

const HELP = `Runs a web shop's API with each cache: at full speed, at a steady rate, and while its workers are
replaced. Prints a Markdown table after at most about five minutes.

  npm run bench -- service [options]

  --only CACHES    some of ${CACHES.join(',')}; default: ${DEFAULT_CACHES}
  --scale NUMBER   multiplies the number of requests; default: 1
  --seed NUMBER    of the traffic; default: 7
  --help           prints this text

It needs PostgreSQL, Redis and bentocache. On Debian:
  apt-get install postgresql redis-server
  npm install --prefix bench/service/bentocache
`

interface ServiceOptions { only: CacheName[], scale: number, seed: number }

export async function runService (args: string[]): Promise<void> {
  await runCommand(HELP, () => readOptions(args), run)
}

async function run ({ only, scale, seed }: ServiceOptions): Promise<void> {
  const machine = machineLine(await describeMachine())
  const opened = await openShops(only, seed)
  try {
    const figures = await measure(opened.shops, opened.queries, scale, phase => { console.error(`${phase} …`) })
    const requests = (['cold', 'warmUp', 'warm'] as const).map(phase => figures[0]?.[phase].requests)
    console.log(`\n${machine}; seed ${seed}; requests to each shop (cold, warm-up, warm): ${requests.join(', ')}\n`)
    console.log(shopTable(only, figures))
    for (const [i, { cold, warmUp, warm, steady }] of figures.entries()) {
      const failed = cold.failed + warmUp.failed + warm.failed + steady.failed
      if (failed === 0) continue
      console.error(
        `${only[i]}: ${failed} requests failed although no worker was restarted, so its figures are not valid`
      )
      process.exitCode = 1
    }
  } finally {
    await opened.end()
  }
}

/** @throws TypeError or RangeError that names the expected and the actual value */
function readOptions (args: string[]): ServiceOptions | 'help' {
  const { values } = parseArgs({
    args,
    options: {
      only: { type: 'string', default: DEFAULT_CACHES },
      scale: { type: 'string', default: '1' },
      seed: { type: 'string', default: '7' },
      help: { type: 'boolean', default: false }
    }
  })
  if (values.help) return 'help'
  const scale = Number(values.scale)
  if (!(scale >= 0.01 && scale <= 100)) {
    throw new RangeError(`--scale: expected a number from 0.01 to 100, got ${JSON.stringify(values.scale)}`)
  }
  if (!/^[1-9]\d{0,5}$/.test(values.seed)) {
    throw new RangeError(`--seed: expected a whole number from 1 to 999999, got ${JSON.stringify(values.seed)}`)
  }
  return { only: values.only.split(',').map(cacheNamed), scale, seed: Number(values.seed) }
}

function cacheNamed (text: string): CacheName {
  const found = CACHES.find(name => name.toLowerCase() === text.toLowerCase())
  if (found === undefined) {
    throw new RangeError(`--only: expected some of ${CACHES.join(',')}, got ${JSON.stringify(text)}`)
  }
  return found
}
