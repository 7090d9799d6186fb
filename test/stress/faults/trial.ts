// Runs specs of a copy of the project, in a network namespace of their own: code with a fault in it may send to where nobody
// wants it to. The copy is plain JavaScript beside the TypeScript, which takes half the time of compiling it in each run.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join, relative } from 'node:path'

/** A test that failed; without a file when the specs did not even run, or did not end. */
export interface Failure {
  file: string
  title: string
  /** It waited in vain, which happens on a busy machine as well. */
  isLate: boolean
}

/** Processor time that a run may take, in seconds, however busy the machine is, and the time of day until it is held to hang. */
const MOST_WORK = 120
const MOST_TIME = 1_200_000

const NAMESPACE = [...process.getuid?.() === 0 ? [] : ['--map-root-user'], '--net']

/** Spec files whose path from `test/` on matches. */
export function specsOf (copy: string, pattern: RegExp): string[] {
  const files = readdirSync(join(copy, 'test'), { recursive: true, encoding: 'utf8' })
  return files.filter(file => file.endsWith('.spec.js') && pattern.test(file)).sort().map(file => join('test', file))
}

/** Runs specs until one fails. @param only - the full title of the only test that is to run */
export async function findFailure (copy: string, specs: readonly string[], env: Record<string, string>, only?: string): Promise<Failure | undefined> {
  const report = join(copy, 'report.json')
  rmSync(report, { force: true })
  const mocha = ['node_modules/mocha/bin/mocha.js', '--no-config', '--exit', '--bail', '--timeout', '120000', '--reporter', 'json', '--reporter-option', `output=${report}`, ...only === undefined ? [] : ['--fgrep', only], ...specs]
  const child = spawn('unshare', [...NAMESPACE, 'sh', '-c', `ulimit -t ${MOST_WORK} && ip link set lo up && exec "$@"`, 'sh', process.execPath, ...mocha], {
    cwd: copy,
    detached: true,
    stdio: 'ignore',
    // no room to grow without end
    env: { ...process.env, ...env, NODE_OPTIONS: '--max-old-space-size=2048' }
  })
  const stop = (): void => { if (child.pid !== undefined) process.kill(-child.pid, 'SIGKILL') }
  const timer = setTimeout(stop, MOST_TIME)
  process.once('exit', stop)
  const [code, signal] = await once(child, 'exit') as [number | null, NodeJS.Signals | null]
  clearTimeout(timer)
  process.off('exit', stop)
  if (code === 0) return undefined
  if (!existsSync(report)) return { file: '', title: `the specs did not ${signal === null ? `run: exit code ${code}` : `end: ${signal}`}`, isLate: false }
  const { failures: [first] } = JSON.parse(readFileSync(report, 'utf8')) as { failures: Array<{ file?: string, fullTitle: string, err: { message?: string } }> }
  if (first?.file === undefined) return { file: '', title: first?.fullTitle ?? `exit code ${code}`, isLate: false }
  return { file: relative(copy, first.file), title: first.fullTitle, isLate: /time|within/i.test(first.err.message ?? '') }
}
