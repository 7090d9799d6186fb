// Packs the package, checks its list of files, and runs publint, attw and knip.
//
//     npm run check:package

import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('..', import.meta.url))
const folder = mkdtempSync(join(tmpdir(), 'groupcache-package-'))
process.on('exit', () => { rmSync(folder, { recursive: true, force: true }) })

/** The files that the package may contain. */
const WANTED =
  /^(?:dist\/.*\.(?:c?js|d\.c?ts|html|css)|dist\/(?:packages\.txt|sbom\.cdx\.json)|docs\/(?!internals).+|package\.json|[A-Z]+\.md|LICENSE)$/

const json = execFileSync('npm', ['pack', '--json', '--pack-destination', folder], {
  cwd: root,
  encoding: 'utf8',
  stdio: ['ignore', 'pipe', 'ignore']
})
// The build's output precedes the JSON, which is an array in npm 11 and an object in npm 12.
const [packed] = Object.values(JSON.parse(json.slice(json.search(/^[[{]$/m))))
const tarball = join(folder, packed.filename)
const unwanted = packed.files.map(({ path }) => path).filter(path => !WANTED.test(path))
if (unwanted.length > 0) fail(`unexpected files in the package: ${unwanted.join(', ')}`)
console.log(
  `${packed.filename}: ${packed.entryCount} files, ${Math.round(packed.size / 1_000)} kB, ` +
    `unpacked ${Math.round(packed.unpackedSize / 1_000)} kB`
)

// its warning is expected: there are types for require(), although Node.js always loads the ES module
check('publint', ['run', tarball])
check('attw', [tarball, '--profile', 'esm-only', '--ignore-rules', 'false-cjs', '--no-emoji', '--format', 'ascii'])
check('knip', [])

function check (tool, args) {
  console.log(`\n${tool}`)
  try {
    execFileSync(process.execPath, [binOf(tool), ...args], { cwd: root, stdio: 'inherit' })
  } catch {
    fail(`${tool} found problems`)
  }
}

function binOf (tool) {
  return join(root, 'node_modules/.bin', tool)
}

function fail (reason) {
  console.error(reason)
  process.exit(1)
}
