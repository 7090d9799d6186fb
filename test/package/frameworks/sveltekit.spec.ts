// The recipe for SvelteKit, built as the manual has it, and run in two processes.

import { expect } from 'chai'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { freePort } from '../../../examples/free-ports.ts'
import { codeBlocks, readDocument } from '../../support/documents.ts'
import { Folder, execute, hasRegistry } from '../../support/installed.ts'
import { leaveOut } from '../../support/leave-out.ts'
import { until } from '../../support/until.ts'

const RECIPE = Object.fromEntries(codeBlocks(readDocument('docs/with-your-framework.md'))
  .filter(({ heading }) => heading === 'SvelteKit')
  .map(({ code }) => [/^\/\/ (\S+)/.exec(code)?.[1] ?? '', code.replace("'shop'", `'shop ${process.pid}'`)]))

const SITE = {
  'package.json': JSON.stringify({ type: 'module', imports: { '#lib/*': './src/lib/*' } }),
  'vite.config.js': `
    import adapter from '@sveltejs/adapter-node'
    import { sveltekit } from '@sveltejs/kit/vite'
    export default { plugins: [sveltekit({ adapter: adapter() })] }`,
  'src/app.html': '<html><head>%sveltekit.head%</head><body>%sveltekit.body%</body></html>',
  // a price shows which process has read it
  'src/lib/server/db.js': "export const readPrice = async id => id === 'none' ? null : process.pid",
  // it responds at once, and uses the cache when the hand-over has long been over
  'src/routes/slow/+server.js': `
    import { cache } from '#lib/server/cache.js'
    import { once } from 'node:events'
    export const GET = () => new Response(ReadableStream.from((async function * () {
      const stopping = once(process, 'SIGTERM')
      yield 'begun '
      await stopping
      await cache.handOver()
      await new Promise(resolve => setTimeout(resolve, 500))
      yield await cache.group('late').getOrSet('k', () => 'ended')
    })()).pipeThrough(new TextEncoderStream()))`
}

describe('the recipe for SvelteKit', function () {
  this.timeout(480_000)
  let folder: Folder | undefined
  before(async function () {
    if (!await hasRegistry()) leaveOut(this, 'there is no npm registry here')
    folder = await Folder.with(
      '@sveltejs/kit@3', '@sveltejs/adapter-node@6', '@sveltejs/vite-plugin-svelte@7', 'svelte@5', 'vite@8'
    )
    await folder.write({ ...SITE, ...RECIPE })
    await execute(process.execPath, ['node_modules/vite/bin/vite.js', 'build'], { cwd: folder.path, timeout: 240_000 })
  })
  after(() => folder?.remove())

  it('shares values, passes redirects on, and stops the cache after the last request', async () => {
    const ports = [await freePort(), await freePort()]
    const children = ports.map(port => spawn(process.execPath, ['build'], {
      cwd: folder?.path, env: { ...process.env, HOST: '127.0.0.1', PORT: `${port}` }, stdio: 'inherit'
    }))
    const exits = children.map(child => once(child, 'exit'))
    const ask = (process: number, path: string): Promise<Response> =>
      fetch(`http://127.0.0.1:${ports[process]}${path}`, {
        redirect: 'manual', headers: { connection: 'close' }, signal: AbortSignal.timeout(40_000)
      })
    const price = async (process: number, id: number): Promise<unknown> => (await ask(process, `/prices/${id}`)).json()
    try {
      for (const process of [0, 1]) {
        await until(() => price(process, 0).then(() => true, () => false), { what: 'it listens', timeout: 60_000 })
      }
      let id = 0
      await until(async () => await price(0, ++id) === await price(1, id), { what: 'they share', timeout: 30_000 })
      const responses = await Promise.all(['A', 'none'].map(id => ask(0, `/prices/${id}`)))
      expect(responses.map(({ status }) => status)).to.deep.equal([308, 404])

      const slow = await ask(0, '/slow')
      children[0]?.kill()
      expect([await slow.text(), await exits[0]]).to.deep.equal(['begun ended', [0, null]])
      expect(await price(1, id)).to.equal(children[0]?.pid)
    } finally {
      for (const child of children) child.kill()
      await Promise.all(exits)
    }
  })
})
