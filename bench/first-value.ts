// From the start of a process to its first value: one that only asks a store, beside one that asks Redis. They take turns.
//
//   npm run build && node --import tsx bench/first-value.ts [--rounds 21]

import { execFile } from 'node:child_process'
import { parseArgs, promisify } from 'node:util'
import { createGroupcache } from 'groupcache'
import { Redis } from 'ioredis'
import { ServerProcess } from './contestants/server-process.js'
import { median } from './membership-figures.js'

const CLUSTER = 'first-value'
const VALUE = 'the value'
/** Ends each program, which has `value` by then. */
const REPORT = 'const { user, system } = process.cpuUsage(); console.log(JSON.stringify({ value, ms: performance.now(), cpu: (user + system) / 1000 }))'

interface Report { value: unknown, ms: number, cpu: number }

async function run (program: string): Promise<Report> {
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program], { cwd: new URL('..', import.meta.url) })
  const report = JSON.parse(stdout) as Report
  if (report.value !== VALUE) throw new Error(`expected ${JSON.stringify(VALUE)}, got ${JSON.stringify(report.value)}`)
  return report
}

const { values } = parseArgs({ options: { rounds: { type: 'string', default: '21' } } })
const server = new ServerProcess('redis')
const store = await createGroupcache({ cluster: CLUSTER, store: true, listen: ['/ip4/127.0.0.1/tcp/0'], discovery: [], log: false })
try {
  const port = Number(await server.ask({}))
  const redis = new Redis(port, '127.0.0.1')
  await redis.set('key', VALUE)
  await redis.quit()

  const ours = (loaded: string): string => `
    import { bootstrap, createGroupcache } from 'groupcache'
    const cache = await createGroupcache({ cluster: '${CLUSTER}', weight: 0, listen: [], discovery: [bootstrap(['${String(store.multiaddrs[0])}'])] })
    const value = await cache.group('values', { load: () => '${loaded}' }).get('key')
    ${REPORT}
    await cache.stop()`
  const theirs = `
    import { Redis } from 'ioredis'
    const redis = new Redis(${port}, '127.0.0.1')
    const value = await redis.get('key')
    ${REPORT}
    await redis.quit()`

  await run(ours(VALUE))
  const rounds: Array<[Report, Report]> = []
  while (rounds.length < Number(values.rounds)) rounds.push([await run(ours('loaded again')), await run(theirs)])
  for (const [what, figure] of [['time', 'ms'], ['processor time', 'cpu']] as const) {
    const [here, there] = [median(rounds.map(([report]) => report[figure])), median(rounds.map(([, report]) => report[figure]))]
    console.log(`${what}: ${here.toFixed(0)} ms, with ioredis ${there.toFixed(0)} ms; ratio ${median(rounds.map(([one, other]) => one[figure] / other[figure])).toFixed(2)}`)
  }
} finally {
  await Promise.all([store.stop(), server.end()])
}
