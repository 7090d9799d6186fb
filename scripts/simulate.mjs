// Runs many seeds of a simulation on one core, in half the time that they take with tsx.
//
//     npm run simulate -- coherence --count 20000     more: test/simulation/run.ts
//     npm run simulate -- membership --count 20000    more: test/simulation/membership-run.ts

import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { FLAGS, compile } from './compile.mjs'

const RUNS = { coherence: 'run.js', membership: 'membership-run.js' }
/** A run leaves much garbage. With half a gigabyte, V8 collects it less often. */
const ROOMY = ['--min-semi-space-size=128', '--max-semi-space-size=128', '--initial-old-space-size=400']
const [what, ...args] = process.argv.slice(2)
if (!Object.hasOwn(RUNS, what)) {
  console.error(`expected one of ${Object.keys(RUNS).join(', ')}, got ${what ?? 'nothing'}`)
  process.exit(2)
}
const program = `${await compile()}/test/simulation/${RUNS[what]}`
process.exitCode = spawnSync(process.execPath, [...FLAGS, ...ROOMY, program, ...args], { cwd: fileURLToPath(new URL('..', import.meta.url)), stdio: 'inherit' }).status ?? 1
