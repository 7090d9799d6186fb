// Checks that two processes on Deno and on Bun share a cache as they do on Node.js. Installs both runtimes into a
// temporary folder, from their npm packages.
//
//     npm run runtimes              # both
//     npm run runtimes -- bun       # one of them

import { execFileSync, spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'

/**
 * By name: the packages, and the command in front of a program. The scripts of the packages are not run: their platform
 * packages hold the program.
 */
const { arch, platform } = process
const bunArch = arch === 'arm64' ? 'aarch64' : arch
const RUNTIMES = {
  node: { command: () => [process.execPath] },
  deno: {
    install: 'deno@2',
    command: folder => [process.execPath, join(folder, 'node_modules/deno/bin.cjs'), 'run', '--allow-all']
  },
  bun: {
    install: `@oven/bun-${platform}-${bunArch}@1`,
    command: folder => [join(folder, `node_modules/@oven/bun-${platform}-${bunArch}/bin/bun`)]
  }
}
const TIMEOUT = 120_000
const MEMBER = fileURLToPath(new URL('runtimes-member.mjs', import.meta.url))

const asked = process.argv.slice(2)
const unknown = asked.find(name => !(name in RUNTIMES))
if (unknown !== undefined) fail(`expected ${Object.keys(RUNTIMES).join(', ')}; got ${unknown}`)
const names = asked.length > 0 ? asked : ['deno', 'bun']

const folder = mkdtempSync(join(tmpdir(), 'groupcache-runtimes-'))
process.on('exit', () => { rmSync(folder, { recursive: true, force: true }) })
const packages = names.flatMap(name => RUNTIMES[name].install ?? [])
if (packages.length > 0) {
  execFileSync('npm', ['install', '--prefix', folder, '--ignore-scripts', '--no-audit', '--no-fund', ...packages], {
    stdio: 'inherit'
  })
}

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
}

/** Runs one member until its process ends by itself. @returns what it reports */
function run ([program, ...args], cluster, index) {
  return new Promise((resolve, reject) => {
    const child = spawn(program, [...args, MEMBER, cluster, String(index)], {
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
