// The command `npm run bench -- aside`: a fleet that uses its cache as frameworks do, through get, set and delete.

import { parseArgs } from 'node:util'
import { compile } from '../../scripts/compile-program.ts'
import { runCommand } from '../suite/command.ts'
import { describeMachine, machineLine } from '../suite/machine.ts'
import { wholeNumber } from '../suite/options.ts'
import { table, type Figures } from './figures.ts'
import { rerunInNamespace } from './packets.ts'
import { runTrial, type Contender } from './trial.ts'

const CONTENDERS = {
  redis: { title: 'Redis', cache: 'Redis' },
  default: { title: 'groupcache', cache: 'groupcache' },
  evicting: { title: 'always evicting', cache: 'groupcache', options: { maxBytes: '30kB' } },
  stores: { title: 'two stores, `hot: false`', cache: 'groupcache', options: { hot: false }, stores: 2 }
} satisfies Record<string, Contender>
const NAMES = Object.keys(CONTENDERS).join(',')
const MAX_PROCESSES = 64
const MAX_RATE = 10_000
const MAX_SECONDS = 600

const HELP = `Runs a fleet whose requests get a key, and on a miss query for 2 ms and await a set. One request in 20
awaits a delete instead. Then one process is blocked for 3 seconds, and later killed. Fails if a request with
groupcache fails or is outdated. Takes about a minute for each setup and size.

  npm run bench -- aside [options]

  --processes COUNTS   the sizes of the fleet, such as 4,16; default: 16
  --only SETUPS        some of ${NAMES}; default: all
  --rate NUMBER        requests per second in each process; default: 40
  --seconds NUMBER     of the measurement without faults; default: 10
  --warm-up SECONDS    half of them idle. Sets cost more for 30 seconds after a join; default: 36
  --help               prints this text

It needs Redis. Packets are counted in a network namespace, which takes Linux, unshare and ip. On Debian:
  apt-get install redis-server iproute2
`

interface AsideOptions { sizes: number[], contenders: Contender[], rate: number, seconds: number, warmUp: number }

export async function runAside (args: string[]): Promise<void> {
  await runCommand(HELP, () => readOptions(args), run)
}

async function run ({ sizes, contenders, ...plan }: AsideOptions): Promise<void> {
  if (await rerunInNamespace()) return
  console.log(`${machineLine(await describeMachine())}; ${plan.rate} requests per second in each process`)
  const program = await compile(new URL('./aside-server.ts', import.meta.url))
  for (const size of sizes) {
    const results = new Map<string, Figures>()
    for (const contender of contenders) {
      console.error(`${process.uptime().toFixed()} s: ${contender.title}, ${size} processes …`)
      const figures = await runTrial({ ...plan, program, contender, size })
      results.set(contender.title, figures)
      if (contender.cache === 'groupcache' && figures.failed + figures.outdated > 0) {
        console.error('Failed: expected no failed or outdated request with groupcache')
        process.exitCode = 1
      }
    }
    console.log(`\n${size} processes\n\n${table(results)}`)
  }
}

/** @throws TypeError or RangeError that names the expected and the actual value */
function readOptions (args: string[]): AsideOptions | 'help' {
  const { values } = parseArgs({
    args,
    options: {
      processes: { type: 'string', default: '16' },
      only: { type: 'string', default: NAMES },
      rate: { type: 'string', default: '40' },
      seconds: { type: 'string', default: '10' },
      'warm-up': { type: 'string', default: '36' },
      help: { type: 'boolean', default: false }
    }
  })
  if (values.help) return 'help'
  const only = values.only.split(',')
  const unknown = only.find(name => !Object.hasOwn(CONTENDERS, name))
  if (unknown !== undefined) throw new RangeError(`--only: expected some of ${NAMES}, got ${JSON.stringify(unknown)}`)
  const sizes = values.processes.split(',').map(text => wholeNumber('--processes', text, MAX_PROCESSES))
  if (sizes.includes(1)) throw new RangeError('--processes: expected at least 2, because one is killed, got 1')
  return {
    sizes,
    contenders: only.map(name => CONTENDERS[name as keyof typeof CONTENDERS]),
    rate: wholeNumber('--rate', values.rate, MAX_RATE),
    seconds: wholeNumber('--seconds', values.seconds, MAX_SECONDS),
    warmUp: wholeNumber('--warm-up', values['warm-up'], MAX_SECONDS)
  }
}
