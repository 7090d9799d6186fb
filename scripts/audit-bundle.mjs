// Fails if a bundled package has a known vulnerability. `npm audit` alone cannot tell them from development tools.
//
//     npm run audit:bundle

import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { PATH_PROPERTY, SBOM_FILE } from './bundled-packages.mjs'

const { components } = JSON.parse(readFileSync(SBOM_FILE, 'utf8'))
const bundled = new Set(components.map(({ properties }) => properties.find(({ name }) => name === PATH_PROPERTY).value))

const { stdout, stderr, error } = spawnSync('npm', ['audit', '--json', '--include=dev'], { encoding: 'utf8' })
if (error !== undefined) throw error
const { vulnerabilities } = JSON.parse(stdout)
if (vulnerabilities === undefined) throw new Error(`expected a report from npm audit, got: ${stdout}${stderr}`)

const advisories = Object.values(vulnerabilities)
  .filter(({ nodes }) => nodes.some(path => bundled.has(path)))
  // a string names a vulnerable dependency, which has its own entry
  .flatMap(({ via }) => via.filter(cause => typeof cause !== 'string'))
for (const { name, range, severity, title, url } of advisories) {
  console.error(`${name} ${range} (${severity}): ${title}\n  ${url}`)
}
console.log(`Advisories for the ${bundled.size} bundled packages: ${advisories.length}`)
if (advisories.length > 0) process.exitCode = 1
