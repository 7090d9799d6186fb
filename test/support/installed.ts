// A folder with the package as users install it, beside others from the npm registry.

import { execFile } from 'node:child_process'
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { ROOT } from './documents.ts'
import { leaveOut } from './leave-out.ts'

export const execute = promisify(execFile)
/** Milliseconds. With a full cache it takes some seconds, without one a minute. */
const PATIENCE = 240_000
/**
 * pnpm lays the packages out as npm does, in a tenth of the time once it has them. install.spec.ts and the examples
 * install with npm.
 */
const INSTALL = [
  '--yes',
  'pnpm@12',
  'add',
  '--ignore-scripts',
  '--prefer-offline',
  '--config.node-linker=hoisted',
  '--store-dir',
  join(ROOT, 'node_modules/.cache/pnpm')
]

/** A process packs the project once. */
let tarball: Promise<Buffer> | undefined

async function pack (folder: string): Promise<Buffer> {
  const { version } = JSON.parse(await readFile(join(ROOT, 'package.json'), 'utf8')) as { version: string }
  await execute('npm', ['pack', '--ignore-scripts', '--pack-destination', folder], { cwd: ROOT, timeout: PATIENCE })
  return readFile(join(folder, `groupcache-${version}.tgz`))
}

/** Whether npm has a registry to ask. */
export async function hasRegistry (): Promise<boolean> {
  return execute('npm', ['view', 'keyv', 'version', '--fetch-retries', '0', '--fetch-timeout', '10000'], {
    timeout: 20_000
  }).then(
    () => true,
    () => false
  )
}

export class Folder {
  readonly path: string

  private constructor (path: string) {
    this.path = path
  }

  /** @param packages - as npm takes them; scripts of theirs do not run */
  static async with (...packages: string[]): Promise<Folder> {
    const folder = new Folder(await mkdtemp(join(tmpdir(), 'groupcache-')))
    await folder.write({ 'package.json': '{ "name": "installed", "private": true, "type": "module" }' })
    await writeFile(join(folder.path, 'groupcache.tgz'), await (tarball ??= pack(folder.path)))
    await execute('npx', [...INSTALL, './groupcache.tgz', ...packages], { cwd: folder.path, timeout: PATIENCE })
    return folder
  }

  /** @param files - texts by path */
  async write (files: Readonly<Record<string, string>>): Promise<void> {
    for (const [name, text] of Object.entries(files)) {
      await mkdir(dirname(join(this.path, name)), { recursive: true })
      await writeFile(join(this.path, name), text)
    }
  }

  async remove (): Promise<void> {
    await rm(this.path, { recursive: true, maxRetries: 5 })
  }

  [Symbol.asyncDispose] (): Promise<void> {
    return this.remove()
  }
}

/** Call it in a `describe`. It installs packages that only these tests need, and returns a `require` for them. */
export function usePackages (...packages: string[]): { require: <T>(name: string) => T, path: () => string } {
  let folder: Folder | undefined
  const path = (): string => folder?.path as string
  before(async function () {
    this.timeout(2 * PATIENCE)
    if (!await hasRegistry()) leaveOut(this, 'there is no npm registry here')
    folder = await Folder.with(...packages)
  })
  after(() => folder?.remove())
  return { path, require: <T>(name: string) => createRequire(`${path()}/`)(name) as T }
}
