// The command-line options, with their limits and defaults.

import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'

export interface Options {
  nodes: number
  /** How long the workload runs. */
  seconds: number
  /** Gets per second, all nodes together. */
  rate: number
  kill: boolean
  /** Do the same reads once more without the cache. */
  compare: boolean
  /** Show the live page in a browser. */
  open: boolean
  seed: number
}

export const usage = `Usage: npm run demo -- [options]

Several Node.js processes share one cache in front of a Postgres that holds the cities of the world. Halfway
through, one of them is killed, and another joins. For comparison, the same reads also run without the cache.

  --nodes N     processes to start, 2 to 16                     (default 5)
  --seconds N   how long the workload runs, 4 to 600            (default 25)
  --rate N      gets per second in total, 10 to 10000           (default 200 per core, at most 1000)
  --no-kill     do not kill a node halfway
  --no-compare  do not repeat the reads without the cache
  --open        open the live page in a browser
  --seed N      repeat the workload of an earlier run, 0 to 4294967295
  --help        show this

  DATABASE_URL  environment variable: use this Postgres instead of the embedded one. The demo creates
                its own schema there and drops it at the end.
`

/** Returns the options, or 'help'. @throws Error that names the option, and the expected and the actual value */
export function parseOptions (args: string[]): Options | 'help' {
  const { values } = parseArgs({
    args,
    options: {
      nodes: { type: 'string', default: '5' },
      seconds: { type: 'string', default: '25' },
      rate: { type: 'string', default: `${Math.min(1_000, 200 * availableParallelism())}` },
      'no-kill': { type: 'boolean', default: false },
      'no-compare': { type: 'boolean', default: false },
      open: { type: 'boolean', default: false },
      seed: { type: 'string' },
      help: { type: 'boolean', short: 'h', default: false }
    }
  })
  if (values.help) return 'help'
  return {
    nodes: integer('--nodes', values.nodes, 2, 16),
    seconds: integer('--seconds', values.seconds, 4, 600),
    rate: integer('--rate', values.rate, 10, 10_000),
    kill: !values['no-kill'],
    compare: !values['no-compare'],
    open: values.open,
    seed: values.seed === undefined
      ? Math.floor(Math.random() * 2 ** 32)
      : integer('--seed', values.seed, 0, 2 ** 32 - 1)
  }
}

function integer (option: string, text: string, min: number, max: number): number {
  const value = Number(text)
  if (/^\d+$/.test(text) && value >= min && value <= max) return value
  throw new Error(`${option} must be a whole number from ${min} to ${max}, got '${text}'`)
}
