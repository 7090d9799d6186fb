// A module that creates a cache is evaluated again, as development servers do it. Needs the build.

import { expect } from 'chai'
import { execFile } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'

const IMPORT = `import { createGroupcache } from '${new URL('../../dist/index.js', import.meta.url).href}'\n`
const CREATE = "createGroupcache({ listen: ['127.0.0.1:0'], discovery: [] })"
/** Vite's module runner wraps the code of a module in such a function. */
const RUNNER = `const run = code =>
  new (async () => {}).constructor('createGroupcache', code + '\\n//# sourceURL=/app/cache.js')`

const PROGRAMS: Array<[string, boolean, string]> = [
  ['is imported with another query', true, "await import('./cache.mjs?t=1'); await import('./cache.mjs?t=2')"],
  ['is run again after an edit', true, `${RUNNER}
    for (const edit of [1, 2]) await run(\`await (() => ${CREATE})() // \${edit}\`)(createGroupcache)`],
  ['is run again after an edit of a dependency', true, `${RUNNER}
    for (const edit of [1, 2]) await run("await 0; await ${CREATE}")(createGroupcache)`],
  ['keeps its cache on globalThis', false, `${RUNNER}
    for (const edit of [1, 2]) await run("await (globalThis.cache ??= ${CREATE}) //" + edit)(createGroupcache)`],
  ['has stopped its earlier cache', false,
    "await (await import('./cache.mjs?t=1')).cache.stop(); await import('./cache.mjs?t=2')"],
  ['starts several members', false, `const start = () => ${CREATE}
    for (const each of [1, 2]) await Promise.all([start(), ${CREATE}])
    await import('./cache.mjs')`],
  ['starts several members in a function on its first line', false,
    "await (await import('./loop.cjs')).default(createGroupcache)"]
]

describe('a module that creates a cache', () => {
  let folder: string
  before(async () => {
    folder = await mkdtemp(join(tmpdir(), 'groupcache-reload-'))
    await writeFile(join(folder, 'cache.mjs'), `${IMPORT}export const cache = await ${CREATE}`)
    await writeFile(join(folder, 'loop.cjs'),
      `async function main (createGroupcache) { for (const each of [1, 2]) await ${CREATE} }\nmodule.exports = main`)
  })
  after(() => rm(folder, { recursive: true }))

  for (const [what, isWarned, code] of PROGRAMS) {
    it(`gets ${isWarned ? 'a' : 'no'} warning if it ${what}`, async () => {
      const file = join(folder, 'main.mjs')
      await writeFile(file, `${IMPORT}${code}\nprocess.exit()`)
      const { stderr } = await promisify(execFile)(process.execPath, [file], { env: { ...process.env, NODE_ENV: '' } })
      expect(stderr.includes('GROUPCACHE_CREATED_AGAIN'), stderr).to.equal(isWarned)
    })
  }
})
