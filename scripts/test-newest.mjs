// Builds and tests with the newest version of each dependency that package.json allows, without the lock file, to see
// what an update would break. It works in a temporary copy. Further arguments go to scripts/test.mjs.

import { execFileSync } from 'node:child_process'
import { cpSync, mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('..', import.meta.url))
using copy = mkdtempDisposableSync(join(tmpdir(), 'groupcache-newest-'))
const folder = copy.path
const json = path => JSON.parse(readFileSync(path, 'utf8'))
const run = (command, ...args) => {
  execFileSync(command, args, { cwd: folder, stdio: 'inherit', env: { ...process.env, GIT_DIR: join(ROOT, '.git') } })
}

try {
  const files = execFileSync('git', ['ls-files', '-z', '--cached', '--others', '--exclude-standard'], {
    cwd: ROOT,
    encoding: 'utf8'
  }).split('\0')
  for (const file of files) {
    if (file !== '' && file !== 'package-lock.json') cpSync(join(ROOT, file), join(folder, file))
  }
  run('npm', 'install', '--no-package-lock', '--no-audit', '--no-fund', '--ignore-scripts')
  const { packages } = json(join(ROOT, 'package-lock.json'))
  for (const [path, { version }] of Object.entries(packages)) {
    if (!/^node_modules\/(@[^/]+\/)?[^/]+$/.test(path)) continue
    try {
      const newest = json(join(folder, path, 'package.json')).version
      if (newest !== version) {
        console.log(`${path.slice('node_modules/'.length)} ${newest}, ${version} in the lock file`)
      }
    } catch { /* not needed any more */ }
  }
  run('npm', 'run', 'build')
  run(process.execPath, 'node_modules/mocha/bin/mocha.js', 'test/processes/dependencies.spec.ts')
  run(process.execPath, 'scripts/test.mjs', ...process.argv.slice(2))
} catch (err) {
  // the failed command has printed its error
  if (err.status === undefined) throw err
  process.exitCode = 1
}
