// The services in the documents, for Express, Fastify, Hono and CommonJS: two processes of each, and a change that both
// see at once.

import { expect } from 'chai'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { codeBlocks, readDocument, ROOT } from '../../support/documents.ts'
import { freePort } from '../../../examples/free-ports.ts'
import { until } from '../../support/until.ts'

const PROGRAMS = ['getting-started.md', 'with-your-framework.md']
  .flatMap(page => codeBlocks(readDocument(`docs/${page}`)))
  .flatMap(({ code }) => ({
    name: /^\/\/ (\w+\.c?js)/.exec(code)?.[1] ?? '',
    code: code.replace("cluster: 'shop'", `cluster: 'shop ${process.pid}'`)
  }))

describe('the service in the documents', function () {
  this.timeout(180_000)
  let folder: string
  before(() => {
    // inside the package, where its own name leads to it
    folder = mkdtempSync(join(ROOT, '.tmp-'))
    for (const { name, code } of PROGRAMS) if (name !== '') writeFileSync(join(folder, name), code)
  })
  after(() => { rmSync(folder, { recursive: true }) })

  for (const name of ['express.js', 'fastify.js', 'hono.js', 'server.cjs']) {
    it(`answers with a new price at both processes, and runs no call uncached: ${name}`, async () => {
      const ports = [await freePort(), await freePort()]
      const children = ports.map(port =>
        spawn(process.execPath, [name], { cwd: folder, env: { ...process.env, PORT: `${port}` }, stdio: 'pipe' })
      )
      const printed = Promise.all(children.map(({ stderr }) => text(stderr)))
      try {
        const ask = (process: number, path: string, method = 'GET'): Promise<Response> =>
          fetch(`http://127.0.0.1:${ports[process]}/prices/${path}`, { method, signal: AbortSignal.timeout(40_000) })
        const prices = async (): Promise<unknown[]> =>
          Promise.all([0, 1].map(async process => (await ask(process, '7')).json()))
        for (const process of [0, 1]) {
          await until(
            () =>
              ask(process, '7/100', 'PUT').then(
                ({ status }) => status === 204,
                () => false
              ),
            { what: 'it listens', timeout: 60_000 }
          )
        }
        expect(await prices()).to.deep.equal([100, 100])
        let price = 100
        const change = async (): Promise<boolean> => {
          await ask(1, `7/${++price}`, 'PUT')
          return (await prices()).every(each => each === price)
        }
        // on a busy machine they may find each other later
        await until(change, { what: 'both see a change', timeout: 30_000 })
        expect([await change(), await change()]).to.deep.equal([true, true])
      } finally {
        const ended = Promise.all(children.map(async child => child.signalCode ?? once(child, 'exit')))
        for (const child of children) child.kill()
        await ended
      }
      expect((await printed).join()).not.to.include('runs uncached')
    })
  }
})
