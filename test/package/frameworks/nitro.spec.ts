// The driver for unstorage in a Nitro server, set up as the README of the example says.

import { expect } from 'chai'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFile, mkdtemp, rm } from 'node:fs/promises'
import { pathToFileURL } from 'node:url'
import { codeBlocks, readDocument, ROOT } from '../../support/documents.js'
import { freePort } from '../../../examples/free-ports.js'
import { Folder, execute } from '../../support/installed.js'
import { leaveOut } from '../../support/leave-out.js'
import { until } from '../../support/until.js'
import type { ChildProcess } from 'node:child_process'

const DRIVER = 'examples/unstorage/driver.js'
/** The members stay on this machine. */
const OPTIONS = { cluster: `nitro ${process.pid}`, listen: ['/ip4/127.0.0.1/tcp/0'] }
const PAGES = Array.from({ length: 20 }, (_, i) => i)

interface Driver {
  setItem(key: string, value: string): Promise<void>
  getItem(key: string): Promise<unknown>
  dispose(): Promise<void>
}

describe('the driver for unstorage of the examples', function () {
  this.timeout(600_000)

  it('takes its options as Nitro gives them, with its own path among them', async () => {
    // inside the package, where its own name leads to it
    const folder = await mkdtemp(`${ROOT}.tmp-`)
    await copyFile(ROOT + DRIVER, `${folder}/driver.js`)
    const { default: create } = await import(pathToFileURL(`${folder}/driver.js`).href).finally(() =>
      rm(folder, { recursive: true })
    ) as { default: (options: object) => Driver }
    const driver = create({ driver: './driver.js', ...OPTIONS, discovery: [] })
    try {
      await driver.setItem('key', 'value')
      expect(await driver.getItem('key')).to.equal('value')
    } finally {
      await driver.dispose()
    }
  })

  it('has two instances of Nitro share their pages, also after one of them has ended', async function () {
    const { NITRO } = process.env
    if (NITRO === undefined) {
      return leaveOut(this, 'installing and building Nitro is slow: set NITRO=nitropack@2 or NITRO=nitro@3')
    }
    const printed = codeBlocks(readDocument('examples/unstorage/README.md')).filter(({ language }) => language === 'js')
    // only Nitro 2 imports its functions by itself
    const adapted = (code: string): string =>
      (NITRO.startsWith('nitropack') ? code : code.replace('// Nitro 3: ', '')).replace(
        "cluster: 'shop'",
        JSON.stringify(OPTIONS).slice(1, -1)
      )
    const folder = await Folder.with(NITRO)
    const servers: ChildProcess[] = []
    try {
      await folder.write({
        ...Object.fromEntries(printed.map(({ code }) => [/^\/\/ (\S+)/.exec(code)?.[1] ?? '', adapted(code)])),
        // a source of members does not fit into Nitro's configuration, which is JSON
        'driver.js':
          "import { host } from 'groupcache'\n" +
          readDocument(DRIVER).replace(
            'createGroupcache(options)',
            'createGroupcache({ ...options, discovery: [host()] })'
          ),
        'routes/[id].js': adapted(
          "// Nitro 3: import { defineCachedEventHandler } from 'nitro/runtime'\n" +
            'export default defineCachedEventHandler(() => crypto.randomUUID(), { maxAge: 600 })'
        )
      })
      await execute('npx', ['--no', 'nitro', 'build'], { cwd: folder.path })
      const [a, b] = [await freePort(), await freePort()]
      for (const port of [a, b]) {
        servers.push(
          spawn(process.execPath, ['.output/server/index.mjs'], {
            cwd: folder.path,
            env: { ...process.env, HOST: '127.0.0.1', PORT: `${port}` },
            stdio: ['ignore', 'ignore', 'inherit']
          })
        )
      }
      const page = async (port: number, id: number | string): Promise<string> =>
        await (await fetch(`http://127.0.0.1:${port}/${id}`, { headers: { connection: 'close' } })).text()
      const pages = (port: number): Promise<string[]> => Promise.all(PAGES.map(id => page(port, id)))
      let tries = 0
      const isShared = async (id: string): Promise<boolean> => await page(a, id) === await page(b, id)
      await until(() => isShared(`met${tries++}`).catch(() => false), {
        what: 'the instances have one page',
        timeout: 60_000
      })
      // Nitro stores a page after it has answered
      await until(async () => String(await pages(a)) === String(await pages(b)), {
        what: 'the instances have the same pages',
        timeout: 60_000
      })
      const before = await pages(a)
      const first = servers[0] as ChildProcess
      first.kill('SIGTERM')
      await once(first, 'exit')
      expect(await pages(b)).to.deep.equal(before)
    } finally {
      for (const server of servers) server.kill('SIGKILL')
      await folder.remove()
    }
  })
})
