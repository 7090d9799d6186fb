// Runs specs of a copy of the project, in a network namespace of their own: code with a fault in it may send to where
// nobody wants it to.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import type { Reach, TestId } from './reach.ts'

/** A test that failed; without a file when the specs did not even run, or did not end. */
export interface Failure {
  file: string
  title: string
  /** It waited in vain, which happens on a busy machine as well. */
  isLate: boolean
}

/** Seconds of CPU time that the tests of one run take without a fault. */
const WORK_PER_RUN = 10
/** Seconds of CPU time to load the specs. A run hangs if it takes this and three times its tests' usual time. */
const START_WORK = 20
/** It also hangs after this many milliseconds. */
const MOST_TIME = 1_200_000

const NAMESPACE = [...process.getuid?.() === 0 ? [] : ['--map-root-user'], '--net']

/** Spec files whose path from `test/` on matches, except those in a folder `long`. */
export function specsOf (copy: string, pattern: RegExp): string[] {
  const files = readdirSync(join(copy, 'test'), { recursive: true, encoding: 'utf8' })
  return files.filter(file => file.endsWith('.spec.ts') && !file.includes('/long/') && pattern.test(file))
    .sort().map(file => join('test', file))
}

/** Runs the specs, which have to pass, and returns which of them reach which probe. */
export async function findReach (copy: string, specs: readonly string[], env: Record<string, string>): Promise<Reach> {
  const failure = await run(copy, specs, env, MOST_TIME / 1_000)
  if (failure !== undefined) {
    throw new Error(`expected the specs to pass without a fault, but this failed: ${failure.title}`)
  }
  return JSON.parse(readFileSync(join(copy, 'reach.json'), 'utf8')) as Reach
}

/** Divides tests into runs, the quickest tests first: most faults are found without the slow ones. */
export function inRuns (tests: readonly TestId[]): TestId[][] {
  const runs: TestId[][] = []
  for (const test of tests.toSorted((a, b) => a[2] - b[2])) {
    const last = runs.at(-1)
    if (last !== undefined && secondsOf([...last, test]) <= WORK_PER_RUN) last.push(test)
    else runs.push([test])
  }
  return runs
}

function secondsOf (tests: readonly TestId[]): number {
  return tests.reduce((sum, [, , seconds]) => sum + seconds, 0)
}

/** Runs tests until one fails. @param only - the full title of the only one of them that is to run */
export function findFailure (
  copy: string,
  tests: readonly TestId[],
  env: Record<string, string>,
  only?: string
): Promise<Failure | undefined> {
  writeFileSync(join(copy, 'only.json'), JSON.stringify(tests))
  const specs = new Set(tests.map(([spec]) => spec))
  const limit = Math.ceil(START_WORK + 3 * secondsOf(tests))
  return run(
    copy,
    [...only === undefined ? [] : ['--fgrep', only], ...specs],
    { ...env, ONLY_TESTS: 'only.json' },
    limit
  )
}

async function run (
  copy: string,
  args: readonly string[],
  env: Record<string, string>,
  seconds: number
): Promise<Failure | undefined> {
  const report = join(copy, 'report.json')
  rmSync(report, { force: true })
  const mocha = [
    'node_modules/mocha/bin/mocha.js',
    '--no-config',
    '--exit',
    '--bail',
    '--timeout',
    '120000',
    '--require',
    './scripts/test-setup.mjs',
    '--require',
    './test/stress/faults/reach.ts',
    '--reporter',
    'json',
    '--reporter-option',
    `output=${report}`,
    ...args
  ]
  const child = spawn(
    'unshare',
    [
      ...NAMESPACE,
      'sh',
      '-c',
      `ulimit -t ${seconds} && ip link set lo up && exec "$@"`,
      'sh',
      process.execPath,
      '--max-semi-space-size=32',
      '--single-threaded-gc',
      ...mocha
    ],
    {
      cwd: copy,
      detached: true,
      stdio: 'ignore',
      env: {
        ...process.env,
        ...env,
        // only the file with the fault is compiled again
        NODE_COMPILE_CACHE: join(copy, 'compile-cache'),
        // a fault may allocate without end
        NODE_OPTIONS: '--max-old-space-size=2048'
      }
    }
  )
  const stop = (): void => { if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL') }
  const timer = setTimeout(stop, MOST_TIME)
  process.once('exit', stop)
  const [code, signal] = await once(child, 'exit') as [number | null, NodeJS.Signals | null]
  clearTimeout(timer)
  process.off('exit', stop)
  if (code === 0) return undefined
  if (!existsSync(report)) {
    return {
      file: '',
      title: `the specs did not ${signal === null ? `run: exit code ${code}` : `end: ${signal}`}`,
      isLate: false
    }
  }
  const {
    failures: [first]
  } = JSON.parse(readFileSync(report, 'utf8')) as {
    failures: Array<{ file?: string, fullTitle: string, err: { message?: string } }>
  }
  if (first?.file === undefined) return { file: '', title: first?.fullTitle ?? `exit code ${code}`, isLate: false }
  return {
    file: relative(copy, first.file),
    title: first.fullTitle,
    isLate: /time|within/i.test(first.err.message ?? '')
  }
}
