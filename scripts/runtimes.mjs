// Checks that two processes on Deno and on Bun share a cache as they do on Node.js, and that a service with the
// runtime's own web server stops gracefully. Installs both runtimes into a temporary folder, from their npm packages.
//
//     npm run runtimes                 # the newest releases of both
//     npm run runtimes -- bun          # one of them
//     npm run runtimes -- bun@1.3.14   # a given release

import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { createGroupcache } from '../dist/index.js'

/**
 * By name: the packages, and the command in front of a program. The scripts of the packages are not run: their platform
 * packages hold the program.
 */
const { arch, platform } = process
const bunArch = arch === 'arm64' ? 'aarch64' : arch
const RUNTIMES = {
  node: { command: () => [process.execPath] },
  deno: {
    install: (version = 'latest') => `deno@${version}`,
    // without --allow-sys
    command: folder => [
      process.execPath, join(folder, 'node_modules/deno/bin.cjs'), 'run', '--no-prompt',
      '--allow-net', '--allow-read', '--allow-env', `--allow-write=${folder}`
    ]
  },
  bun: {
    install: (version = 'latest') => `@oven/bun-${platform}-${bunArch}@${version}`,
    command: folder => [join(folder, `node_modules/@oven/bun-${platform}-${bunArch}/bin/bun`)]
  }
}
const TIMEOUT = 120_000
const ROOT = fileURLToPath(new URL('..', import.meta.url))
const [MEMBER, SERVICE] = ['runtimes-member.mjs', 'runtimes-service.mjs']

const asked = process.argv.slice(2)
const versions = new Map((asked.length > 0 ? asked : ['deno', 'bun']).map(each => each.split('@')))
const names = [...versions.keys()]
const unknown = names.find(name => !(name in RUNTIMES))
if (unknown !== undefined) fail(`expected ${Object.keys(RUNTIMES).join(', ')}; got ${unknown}`)

const folder = mkdtempSync(join(tmpdir(), 'groupcache-runtimes-'))
process.on('exit', () => { rmSync(folder, { recursive: true, force: true }) })
const packages = names.flatMap(name => RUNTIMES[name].install?.(versions.get(name)) ?? [])
if (packages.length > 0) {
  execFileSync('npm', ['install', '--prefix', folder, '--ignore-scripts', '--no-audit', '--no-fund', ...packages], {
    stdio: 'inherit'
  })
}
// Deno treats code in node_modules differently, so the package goes where an application has it
const installed = join(folder, 'node_modules/groupcache')
for (const name of ['dist', 'package.json']) cpSync(join(ROOT, name), join(installed, name), { recursive: true })
symlinkSync(join(ROOT, 'node_modules'), join(installed, 'node_modules'))
for (const name of [MEMBER, SERVICE]) cpSync(join(ROOT, 'scripts', name), join(folder, name))
writeFileSync(join(folder, 'package.json'), JSON.stringify({ dependencies: { groupcache: '*' } }))

for (const name of names) {
  // the second pair is a cluster of both runtimes
  for (const pair of [[name, name], [name, 'node']]) {
    const cluster = `runtimes-${process.pid}-${pair.join('-')}`
    const reports = await Promise.all(
      pair.map((runtime, index) => run(RUNTIMES[runtime].command(folder), cluster, index))
    )
    const loads = reports.reduce((sum, report) => sum + report.loads, 0)
    const { keys } = reports[0]
    console.log(
      `${pair.join(' and ')}: ${loads} loads of ${keys} keys, ` +
        `${reports.map(({ peerErrors }) => peerErrors).join(' and ')} failed remote gets`
    )
    if (loads !== keys || reports.some(({ peerErrors, peerHits }) => peerErrors > 0 || peerHits === 0)) {
      fail('expected one load for each key, and remote gets that all succeed')
    }
  }
  if (name !== 'node') await stopDuringRequest(name)
}

/** Sends SIGTERM to a service while it answers a request, and checks what a member on Node.js is left with. */
async function stopDuringRequest (name) {
  const cluster = `runtimes-${process.pid}-${name}-stop`
  // the service is another program, so the default releases would differ, and no value would be shared
  const cache = await createGroupcache({
    cluster, release: '1', listen: ['127.0.0.1:0'], discovery: [], folder: join(folder, name)
  })
  const rows = cache.group('rows', { load: key => `${key} from Node.js` })
  const [program, ...args] = RUNTIMES[name].command(folder)
  const child = spawn(program, [...args, SERVICE, cluster, String(cache.multiaddrs[0]), join(folder, name)], {
    cwd: folder,
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: TIMEOUT
  })
  const [ended, errors] = [once(child, 'close'), text(child.stderr)]
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  const nextLine = async () => (await lines.next()).value ?? fail(`${name} ended early: ${await errors}`)
  const { pid, port } = JSON.parse(await nextLine())
  const keys = Array.from({ length: 100 }, (_, i) => String(i))
  const values = await rows.getMany(keys)
  const loaded = keys.filter((_, i) => values[i].endsWith('the service'))
  assert.notEqual(loaded.length, 0, 'the service owns no keys')
  await rows.set('written', 'old')
  const response = fetch(`http://127.0.0.1:${port}/`)
  await nextLine()
  const { process: figures } = await cache.monitor.figuresOf(String(rows.owner(loaded[0]).peerId), { keys: [] })
  assert.equal(figures.members, 2, 'the service reports nothing to the live page')

  // the child may be a launcher, which passes no signal on
  process.kill(pid, 'SIGTERM')
  const signalledAt = performance.now()
  assert.equal(await (await response).text(), 'written')
  await ended
  const seconds = ((performance.now() - signalledAt) / 1_000).toFixed(1)
  assert.equal(await rows.get('written'), 'written from Node.js')
  assert.deepEqual(await rows.getMany(keys), values)
  assert.deepEqual((await errors).match(/\bGROUPCACHE_\w+/g), ['GROUPCACHE_STOP_FAILED'], await errors)
  assert.match(await errors, /the queue is gone/)
  console.log(`${name}: stopped in ${seconds} s, after its request's write, and handed over ${loaded.length} values`)
  await cache.stop()
}

/** Runs one member until its process ends by itself. @returns what it reports */
function run ([program, ...args], cluster, index) {
  return new Promise((resolve, reject) => {
    const child = spawn(program, [...args, MEMBER, cluster, String(index)], {
      cwd: folder,
      stdio: ['ignore', 'pipe', 'inherit'],
      timeout: TIMEOUT
    })
    let report
    createInterface({ input: child.stdout }).on('line', line => { report = JSON.parse(line) })
    child.on('error', reject)
    child.on('close', (code, signal) => {
      if (code === 0 && report !== undefined) resolve(report)
      else {
        reject(
          new Error(
            `${program} ended with ${signal ?? code}${report === undefined ? '' : ', after it had stopped its member'}`
          )
        )
      }
    })
  })
}

function fail (reason) {
  console.error(reason)
  process.exit(1)
}
