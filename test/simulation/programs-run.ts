// Generated programs from the command line: npm run simulate -- programs --count 5000
//
//   --search NAME                    the source: seeds, short, blocks, races or starts; --from and --count select some
//   --failures N                     goes on until so many have failed
//   --only PATTERN                   runs only the programs whose text matches
//   --build COMMIT                   runs them on a commit instead of the working tree
//   --replay JSON                    runs one program, and prints its trace

import { parseArgs } from 'node:util'
import { loadBuild } from '../support/programs/build.ts'
import { BLOCKS, RACES, SEARCHES, SHORT, STARTS, only, showFailure, type Run } from '../support/programs/search.ts'
import { runProgram } from '../support/programs/world.ts'
import type { Program } from '../support/programs/program.ts'

const { values } = parseArgs({
  options: {
    search: { type: 'string', default: 'seeds' },
    from: { type: 'string', default: '0' },
    count: { type: 'string' },
    failures: { type: 'string', default: '1' },
    only: { type: 'string', default: '' },
    build: { type: 'string' },
    replay: { type: 'string' }
  }
})
if (!Object.hasOwn(SEARCHES, values.search)) {
  throw new Error(`--search: expected one of ${Object.keys(SEARCHES).join(', ')}, got ${values.search}`)
}

async function replay (run: Run, program: Program): Promise<void> {
  const { fault, trace } = await run(program)
  console.log(`${trace.join('\n')}\n${fault ?? 'passes'}`)
  if (fault !== undefined) process.exitCode = 1
}

async function runMany (run: Run, name: keyof typeof SEARCHES): Promise<void> {
  const from = Number(values.from)
  const enumerations = { short: SHORT, blocks: BLOCKS, races: RACES, starts: STARTS }
  const count = Number(values.count ?? (name === 'seeds' ? 500 : enumerations[name].all.length))
  let [done, failed] = [0, 0]
  for (; done < count && failed < Number(values.failures); done++) {
    const failure = await SEARCHES[name](run, from + done)
    if (failure === undefined) continue
    failed++
    console.log(`${name} ${from + done}: ${showFailure(failure)}`)
  }
  console.log(`${name}: ${failed} of ${done} failed, in ${(process.cpuUsage().user / 1e6).toFixed(1)} s of CPU time`)
  if (failed > 0) process.exitCode = 1
}

const build = await loadBuild(values.build)
const run = only(values.only, program => runProgram(build, program))
if (values.replay !== undefined) await replay(run, JSON.parse(values.replay) as Program)
else await runMany(run, values.search as keyof typeof SEARCHES)
