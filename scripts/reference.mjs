// Checks that docs/reference/ is what the doc comments say, and that those are complete. With --write, it writes the
// pages instead. test/package/docs-code.spec.ts compiles their examples.

import { existsSync, readFileSync, readdirSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { Application } from 'typedoc'
import { outline } from './reference/outline.mjs'
import { LEFT_OUT, PAGES } from './reference/pages.mjs'
import { render } from './reference/render.mjs'

const FOLDER = 'docs/reference/'
/** The only page that is not generated. */
const INDEX = 'README.md'

process.chdir(fileURLToPath(new URL('..', import.meta.url)))
const { values: { write } } = parseArgs({ options: { write: { type: 'boolean' } } })

const app = await Application.bootstrap()
const project = await app.convert()
if (project === undefined) process.exit(1)
app.validate(project)

const { pages, targetOf, faults } = outline(project, PAGES, LEFT_OUT)
const index = readFileSync(FOLDER + INDEX, 'utf8')
for (const page of pages) {
  const path = FOLDER + page.file
  const text = render(page, targetOf)
  if (write) writeFileSync(path, text)
  else if (!existsSync(path) || readFileSync(path, 'utf8') !== text) {
    faults.push(`${path} is out of date: npm run docs:api -- --write`)
  }
  if (!index.includes(`](${page.file})`)) faults.push(`${FOLDER}${INDEX} does not link to ${page.file}`)
}
for (const file of readdirSync(FOLDER)) {
  if (file !== INDEX && !pages.some(page => page.file === file)) faults.push(`${FOLDER}${file} is not generated`)
}

for (const fault of faults) console.error(fault)
if (faults.length > 0 || app.logger.hasErrors() || app.logger.hasWarnings()) process.exit(1)
console.log(`${FOLDER}: ${pages.length} pages ${write ? 'written' : 'are up to date'}`)
