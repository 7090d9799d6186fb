// Runs the specs, several files at a time, and reports briefly. Needs `npm run build`.

import { spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { FLAGS, compile } from './compile.mjs'

const ROOT = fileURLToPath(new URL('..', import.meta.url))
/** Tests with this in their title run only in `all`. */
const WITHOUT_LONG = ['--fgrep', '[long]', '--invert']
/**
 * Of the tests with real processes, only those with this in their title run in `gate`: one for each guarantee in the
 * README.
 */
const ONLY_GATE = ['--fgrep', '[gate]']
/**
 * The specs in virtual time, the unit tests, and one with real processes. The longest come first, so that all cores
 * are busy to the end.
 */
const QUICK = ['cluster/smoke', 'simulation', 'guarantees', 'unit']
/** The simulations of whole fleets in deploys, crashes and overload. `quick` leaves them to `gate`. */
const FLEETS = [
  'change-costs', 'clients', 'containers', 'machines', 'moving', 'replicas', 'ring-change-costs', 'starvation',
  'unnoticed', 'write-costs'
].map(name => `simulation/${name}.spec.js`)
/** Clusters of processes that measure time: one file at a time. */
const PROCESSES = 'processes'
/** .mocharc.json is for single specs, with tsx. Next to other work, what takes seconds may take a minute. */
const MOCHA = [
  '--timeout', '120000', '--forbid-only', '--require', './scripts/watchdog.mjs', '--require',
  './scripts/test-setup.mjs', '--reporter', 'scripts/short-reporter.cjs'
]
const INTERRUPTED = 130
const folders = [...new Set(readdirSync(`${ROOT}test`, { recursive: true, encoding: 'utf8' })
  .filter(file => file.endsWith('.spec.ts')).map(file => file.slice(0, file.indexOf('/'))))]

const SETS = {
  quick: () => {
    // the number of runs of each random simulation, and of each scripted scenario
    process.env.SEEDS ??= '5'
    process.env.SCENARIO_SEEDS ??= '1'
    const withoutFleets = FLEETS.flatMap(file => ['--ignore', `${compiled}/test/${file}`])
    // These specs hardly wait, and each further process has to load and compile the code again.
    mocha(QUICK, [...WITHOUT_LONG, ...withoutFleets], Number(values.jobs ?? Math.min(availableParallelism(), 4)))
  },
  gate: () => {
    process.env.SEEDS ??= '60'
    const specs = ['simulation/coherence', 'simulation/membership.', ...FLEETS, 'package', 'cluster']
    mocha(specs, [...WITHOUT_LONG, '--ignore', `${compiled}/test/package/*/*`])
    processes(ONLY_GATE)
  },
  all: () => {
    process.env.SEEDS ??= '60'
    process.env.FLEET_SIZES ??= '16,64'
    // The package's frameworks come last: their servers wait for each other only as long as a page usually takes.
    mocha(['simulation', ...folders].filter(name => name !== PROCESSES && name !== 'package').concat('package'))
    processes()
  }
}
const USAGE = `node scripts/test.mjs [--jobs N] [--short] [what]
  quick       ${QUICK.join(', ')}, without fleets and the tests marked [long]; npm test runs this
  gate        what .ci/run adds: more seeds, fleets, cluster, package, documents, and the processes marked [gate]
  all         every spec; npm run test:all begins with this
  FOLDER...   some of ${folders.join(' ')}
  --jobs N    files at a time; with 1 the tests run in one process, and a leaked handle fails the run
  --short     of folders: without the tests marked [long]`

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    jobs: { type: 'string' },
    short: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false }
  }
})
const [what = 'quick'] = positionals
const isSet = Object.hasOwn(SETS, what) && positionals.length < 2
if (values.help) {
  console.log(USAGE)
  process.exit()
}
if (!isSet && !positionals.every(name => folders.includes(name))) {
  console.error(`cannot run ${process.argv.slice(2).join(' ')}\n${USAGE}`)
  process.exit(2)
}
// so that the compiled files are deleted
process.on('SIGINT', () => process.exit(INTERRUPTED))
const compiled = process.env.COMPILED = await compile()
if (isSet) SETS[what]()
else mocha(positionals, values.short ? WITHOUT_LONG : [])

function processes (options = []) {
  // These specs start hundreds of processes and download nothing. Reading extra certificates would double each start.
  delete process.env.NODE_EXTRA_CA_CERTS
  mocha([PROCESSES], options, 1)
}

/** Runs the specs whose paths begin with one of `names`. A failure does not keep the next call from running. */
function mocha (names, options = [], jobs = Number(values.jobs ?? 3)) {
  const all = readdirSync(`${ROOT}${compiled}/test`, { recursive: true, encoding: 'utf8' })
    .filter(file => file.endsWith('.spec.js')).sort()
  const specs = new Set(names.flatMap(name => all.filter(file => file.startsWith(name))))
  const parallel = jobs === 1 ? [] : ['--parallel', '--jobs', String(jobs)]
  const { status, signal } = spawnSync(
    process.execPath,
    [
      '--enable-source-maps',
      ...FLAGS,
      'node_modules/mocha/bin/mocha.js',
      '--no-config',
      ...MOCHA,
      ...parallel,
      ...options,
      ...[...specs].map(file => `${compiled}/test/${file}`)
    ],
    { cwd: ROOT, stdio: 'inherit' }
  )
  if (signal === 'SIGINT') process.exit(INTERRUPTED)
  if (signal !== null) console.error(`failed: mocha was ended by ${signal}`)
  if (status !== 0) process.exitCode = 1
}
