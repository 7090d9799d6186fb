// The package as users install it, into an empty folder: the README's first program runs, and so does the command. Needs the npm registry.

import { expect } from 'chai'
import { execFile, spawn } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { hasRegistry } from './support/installed.js'
import { leaveOut } from './support/leave-out.js'

const ROOT = fileURLToPath(new URL('..', import.meta.url))
const start = promisify(execFile)
const CLUSTER = "cluster: 'reports'"
const PROGRAM = /```js\n(.*?making report.*?)```/s.exec(readFileSync(join(ROOT, 'README.md'), 'utf8'))?.[1]

describe('installed into an empty folder', function () {
  // npm installs all tools of a clone to build it
  this.timeout(900_000)
  let folder: string
  before(async function () {
    if (!await hasRegistry()) leaveOut(this, 'there is no npm registry here')
  })
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'groupcache in a folder '))
    await writeFile(join(folder, 'package.json'), '{ "private": true }')
  })
  afterEach(() => rm(folder, { recursive: true }))

  async function install (source: string): Promise<void> {
    await start('npm', ['install', '--no-audit', '--no-fund', '--prefer-offline', source], { cwd: folder })
  }

  async function works (): Promise<void> {
    if (PROGRAM?.includes(CLUSTER) !== true) throw new Error(`README.md has no first program with ${CLUSTER}`)
    // an example that runs meanwhile has the same name for its cluster
    await writeFile(join(folder, 'report.mjs'), PROGRAM.replace(CLUSTER, `cluster: 'reports of ${process.pid}'`))
    const child = spawn(process.execPath, ['report.mjs'], { cwd: folder, stdio: ['ignore', 'pipe', 'inherit'] })
    const lines: string[] = []
    for await (const line of createInterface({ input: child.stdout })) {
      lines.push(line)
      if (line.startsWith('{')) child.kill('SIGINT')
    }
    expect(lines).to.deep.equal(['no other process yet', 'making report 7', `{ id: '7', madeBy: ${child.pid} }`])
    const { stdout } = await start(join(folder, 'node_modules/.bin/groupcache'), ['--help'])
    expect(stdout).to.match(/serve/)
    const door = await start(process.execPath, ['--print', "typeof require('groupcache/side-door').createSideDoor"], { cwd: folder })
    expect(door.stdout.trim()).to.equal('function')
    expect(existsSync(join(folder, 'node_modules/groupcache/dist/index.d.ts'))).to.equal(true)
  }

  it('from a tarball', async () => {
    await start('npm', ['pack', '--pack-destination', folder], { cwd: ROOT })
    await install(`./groupcache-${(JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as { version: string }).version}.tgz`)
    await works()
  })

  it('from a tarball, by pnpm, which fails where a dependency has an install script', async () => {
    await start('npm', ['pack', '--ignore-scripts', '--pack-destination', folder], { cwd: ROOT })
    const { version } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as { version: string }
    await start('npx', ['--yes', 'pnpm@12', 'add', `./groupcache-${version}.tgz`, '--store-dir', join(folder, 'store')], { cwd: folder })
    await works()
  })

  it('from a git address', async function () {
    if (!existsSync(join(ROOT, '.git'))) leaveOut(this, 'there is no git history here')
    const { stdout } = await start('git', ['rev-parse', 'HEAD'], { cwd: ROOT })
    await install(`git+${pathToFileURL(ROOT).href}#${stdout.trim()}`)
    await works()
  })
})
