// Runs the specs, several files at a time, and reports briefly. Needs `npm run build`.

import { spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { FLAGS, compile } from './compile.mjs'

const ROOT = fileURLToPath(new URL('..', import.meta.url))
/** Stands in the titles of tests that `quick` leaves out. */
const LONG = '[long]'
const WITHOUT_LONG = ['--fgrep', LONG, '--invert']
/** The longest first, so that all cores are busy to the end. */
const QUICK = ['simulation', 'smoke', 'cluster', 'unit']
/** Clusters of processes that measure time: one file at a time. */
const ALONE = ['processes']
/** Installs packages, and takes as long as the rest. It comes last: its servers wait for each other only as long as a page takes as a rule. */
const FRAMEWORKS = 'frameworks'
/** .mocharc.json is for single specs, with tsx. Beside other work, what takes seconds may take a minute. */
const MOCHA = ['--timeout', '120000', '--forbid-only', '--require', './scripts/watchdog.mjs', '--require', './scripts/no-unhandled.cjs', '--reporter', 'scripts/short-reporter.cjs']
const INTERRUPTED = 130
const folders = [...new Set(readdirSync(`${ROOT}test`, { recursive: true, encoding: 'utf8' })
  .filter(file => file.endsWith('.spec.ts')).map(file => file.includes('/') ? file.slice(0, file.indexOf('/')) : '.'))]
const others = folders.filter(name => ![...QUICK, ...ALONE, FRAMEWORKS].includes(name))

const SETS = {
  quick: () => {
    // runs of each simulation, of 300
    process.env.SEEDS ??= '200'
    console.log('two minutes on two cores; the longest files come first, so most tests are counted at the end')
    mocha(QUICK, WITHOUT_LONG)
    console.log(`left to npm run test:all: tests marked ${LONG}, and ${[...others, FRAMEWORKS, ...ALONE].map(name => name === '.' ? 'test/*.spec.ts' : `test/${name}`).join(', ')}`)
  },
  rest: () => {
    mocha(QUICK, ['--fgrep', LONG])
    mocha(others)
  },
  alone: () => {
    // these specs start hundreds of processes and download nothing, and reading the certificates takes Node.js longer than the rest of its start
    delete process.env.NODE_EXTRA_CA_CERTS
    mocha(ALONE, [], 1)
  },
  simulated: () => { mocha(['simulation'], ['--fgrep', LONG]) },
  left: () => {
    mocha(QUICK.filter(name => name !== 'simulation'), ['--fgrep', LONG])
    mocha([...others, FRAMEWORKS])
    SETS.alone()
  },
  all: () => {
    mocha([...QUICK, ...others, FRAMEWORKS])
    SETS.alone()
  }
}
const USAGE = `node scripts/test.mjs [--jobs N] [--part K/N] [--short] [what]
  quick       every layer, in some two minutes on two cores; what npm test runs
  rest        what that leaves out and may run beside other work, without ${FRAMEWORKS}
  alone       ${ALONE.join(' and ')}, for a quiet machine
  simulated   the simulations marked ${LONG}
  left        all that quick and simulated leave out
  all         everything; npm run test:all
  FOLDER...   some of ${folders.join(' ')}
  --jobs N    files at a time; with 1 the tests run in one process, which has to end by itself: what is left running shows
  --part K/N  of each N files, the Kth only
  --short     of folders: without the tests marked ${LONG}`

const { values, positionals } = parseArgs({ allowPositionals: true, options: { jobs: { type: 'string', default: '3' }, part: { type: 'string', default: '1/1' }, short: { type: 'boolean', default: false }, help: { type: 'boolean', default: false } } })
const [what = 'quick'] = positionals
const isSet = Object.hasOwn(SETS, what) && positionals.length < 2
if (values.help) {
  console.log(USAGE)
  process.exit()
}
const [part, parts] = values.part.split('/').map(Number)
if (!(part >= 1 && part <= parts) || (!isSet && !positionals.every(name => folders.includes(name)))) {
  console.error(`cannot run ${process.argv.slice(2).join(' ')}\n${USAGE}`)
  process.exit(2)
}
// so that the compiled files go, too
process.on('SIGINT', () => process.exit(INTERRUPTED))
const compiled = process.env.COMPILED = await compile()
if (isSet) SETS[what]()
else mocha(positionals, values.short ? WITHOUT_LONG : [])

/** Runs the specs of folders. What fails does not keep the next call from running. */
function mocha (names, options = [], jobs = Number(values.jobs)) {
  const specsIn = name => readdirSync(`${ROOT}${compiled}/test/${name}`, { recursive: name !== '.', encoding: 'utf8' }).filter(file => file.endsWith('.spec.js')).sort().map(file => `${compiled}/test/${name}/${file}`)
  const specs = names.flatMap(specsIn).filter((_, i) => i % parts === part - 1)
  const parallel = jobs === 1 ? [] : ['--parallel', '--jobs', String(jobs)]
  const { status, signal } = spawnSync(process.execPath, ['--enable-source-maps', ...FLAGS, 'node_modules/mocha/bin/mocha.js', '--no-config', ...MOCHA, ...parallel, ...options, ...specs], { cwd: ROOT, stdio: 'inherit' })
  if (signal === 'SIGINT') process.exit(INTERRUPTED)
  if (signal !== null) console.error(`failed: mocha was ended by ${signal}`)
  if (status !== 0) process.exitCode = 1
}
