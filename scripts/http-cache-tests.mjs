// Fetches the public suite http-tests/cache-tests with git, and runs it against `groupcache serve --origin`.
// It counts the required and the optimal tests that apply to a shared cache and use only GET and HEAD.
//
//     npm run http-cache-tests                   # fetches a fixed commit from GitHub
//     npm run http-cache-tests -- --from PATH    # fetches from another clone of the suite

import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync } from 'node:fs'
import { createServer } from 'node:http'
import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'

const REPOSITORY = 'https://github.com/http-tests/cache-tests.git'
const COMMIT = 'b55b8bda3dbb8c927c04e85bd8d496a8caa3e4ba'
/** Below node_modules, so that the suite finds undici, and the linter does not find the suite. */
const SUITE = new URL(`../node_modules/.cache/http-cache-tests/${COMMIT}/`, import.meta.url)
const CLI = fileURLToPath(new URL('../dist/cli/main.js', import.meta.url))
/** The tests that docs/internals/proxy.md names as exceptions. Any other result fails the run. */
const KNOWN_FAILURES = [
  'stale-close-must-revalidate', 'stale-close-proxy-revalidate', 'stale-close-no-cache', 'stale-close-s-maxage=2',
  'conditional-lm-fresh-no-lm', 'partial-store-partial-complete', 'partial-store-partial-reuse-partial',
  'partial-store-partial-reuse-partial-byterange', 'partial-store-partial-reuse-partial-absent',
  'partial-store-partial-reuse-partial-suffix'
]
const START_TIMEOUT = 30_000

const fromSuite = path => import(new URL(path, SUITE).href)

function fetchSuite (from) {
  if (existsSync(new URL('tests/index.mjs', SUITE))) return
  mkdirSync(SUITE, { recursive: true })
  const git = (...args) => execFileSync('git', args, { cwd: SUITE, stdio: 'inherit' })
  git('init', '--quiet')
  git('fetch', '--quiet', '--depth', '1', existsSync(from) ? resolve(from) : from, COMMIT)
  git('checkout', '--quiet', COMMIT)
}

/** @returns {Promise<number>} the port */
async function listen (server) {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return server.address().port
}

/**
 * The suite's own server listens on all interfaces and serves files, so this one uses only its handlers.
 * @returns {Promise<string>} the origin's URL
 */
async function startOrigin () {
  const handlers = new Map()
  for (const name of ['config', 'state', 'test']) {
    handlers.set(name, (await fromSuite(`test-engine/server/handle-${name}.mjs`)).default)
  }
  const port = await listen(createServer((request, response) => {
    const [, name, ...rest] = request.url.split('?')[0].split('/')
    if (handlers.has(name)) handlers.get(name)(rest, request, response)
    else response.writeHead(404).end()
  }))
  return `http://127.0.0.1:${port}`
}

/** @returns {Promise<string>} the URL of the cache's group */
async function startCache (origin) {
  const probe = createServer()
  const port = await listen(probe)
  await once(probe.close(), 'close')
  const flags = ['--discovery', 'none', '--listen', '127.0.0.1:0', '--http-port', String(port)]
  const child = spawn(process.execPath, [CLI, 'serve', ...flags, '--origin', `${origin}/{+key}`], {
    stdio: ['ignore', 'ignore', 'inherit']
  })
  process.on('exit', () => child.kill())
  const url = `http://127.0.0.1:${port}`
  const deadline = Date.now() + START_TIMEOUT
  while (!await fetch(`${url}/readyz`).then(response => response.ok, () => false)) {
    if (child.exitCode !== null || Date.now() > deadline) throw new Error('groupcache serve did not become ready')
    await sleep(100)
  }
  return `${url}/v1/default`
}

/** The suite has one base URL, but a PUT of its configuration to the cache would set a value. Only tests go there. */
function routeTests (origin, group) {
  const direct = globalThis.fetch
  globalThis.fetch = (url, init) => {
    const path = url.slice(origin.length)
    return direct(path.startsWith('/test/') ? group + path.split('/').map(encodeURIComponent).join('/') : url, init)
  }
}

function isCounted ({ kind, browser_only: isForBrowsers, requests }) {
  return kind !== 'check' && isForBrowsers !== true &&
    requests.every(({ request_method: method = 'GET' }) => method === 'GET' || method === 'HEAD')
}

const { values } = parseArgs({ options: { from: { type: 'string', default: REPOSITORY } } })
fetchSuite(values.from)
const { default: suites } = await fromSuite('tests/index.mjs')
const { runTests, getResults } = await fromSuite('test-engine/client/runner.mjs')
const { determineTestResult, resultTypes } = await fromSuite('test-engine/lib/results.mjs')

const origin = await startOrigin()
routeTests(origin, await startCache(origin))
// all of them run, because a counted test may depend on one that is not
await runTests(suites, false, origin)

const results = getResults()
const counted = suites.flatMap(suite => suite.tests).filter(isCounted)
const failed = counted.filter(({ id }) => determineTestResult(suites, id, results) !== resultTypes.pass)
for (const { id, kind = 'required' } of failed) {
  console.log(`${id} (${kind}): ${results[id][1] ?? 'depends on a test that has failed'}`)
}
for (const wanted of ['required', 'optimal']) {
  const count = tests => tests.filter(({ kind = 'required' }) => kind === wanted).length
  console.log(`${wanted}: ${count(counted) - count(failed)} of ${count(counted)} passed`)
}
const surprises = counted.filter(test => failed.includes(test) !== KNOWN_FAILURES.includes(test.id))
if (surprises.length > 0) console.error(`Unexpected results: ${surprises.map(({ id }) => id).join(', ')}`)
process.exit(surprises.length > 0 ? 1 : 0)
