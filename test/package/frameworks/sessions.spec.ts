// The store for express-session in docs/adapters.md, with the real express-session in three processes.

import { expect } from 'chai'
import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { codeBlocks, readDocument } from '../../support/documents.ts'
import { usePackages } from '../../support/installed.ts'

const SERVER = `// server.js
import express from 'express'
import session from 'express-session'
import { cache } from './adapter.js'
import { store } from './session-store.js'

const options = { secret: 'test', resave: false, saveUninitialized: true, rolling: true, cookie: { maxAge: 600_000 } }
const app = express().use(session({ ...options, store }))
app.get('/page', (request, response) => response.send(request.session.user ?? 'guest'))
app.get('/login', (request, response) => response.send(request.session.user = 'ada'))
app.get('/logout', (request, response) => request.session.destroy(err => response.send(err?.name ?? 'done')))
app.get('/left', async (request, response) => response.json(await cache.group('sessions').getEntry(request.sessionID)))
await cache.ready({ members: 3 })
const server = app.listen(0, '127.0.0.1', () => process.send(server.address().port))
process.on('disconnect', () => process.exit())`

describe('the store for express-session in the manual', function () {
  this.timeout(120_000)
  const { path } = usePackages('express@5', 'express-session@1')
  let children: ChildProcess[] = []
  let ports: number[]
  after(() => { for (const child of children) child.kill('SIGKILL') })

  before(async () => {
    const files = codeBlocks(readDocument('docs/adapters.md')).filter(({ language }) => language === 'js')
    for (const { code } of [...files, { code: SERVER }]) {
      const [, file = ''] = /^\/\/ ([\w-]+\.js)/.exec(code) ?? []
      // on a busy machine, the short times would cut writes short. guarantees/adapter.spec.ts tests them
      const patient = code.replace(/'\d+ms'/g, "'60s'")
      await writeFile(join(path(), file), patient.replace("cluster: 'shop'", `cluster: 'sessions ${process.pid}'`))
    }
    children = [1, 2, 3].map(() => fork('server.js', { cwd: path(), execArgv: [] }))
    ports = await Promise.all(children.map(async child => (await once(child, 'message'))[0] as number))
  })

  /** @returns a function that sends the visitor's request to one of the processes */
  async function newVisitor (): Promise<(process: number, route: string) => Promise<string>> {
    const first = await fetch(`http://127.0.0.1:${ports[0]}/page`)
    await first.text()
    const headers = { cookie: first.headers.getSetCookie()[0]?.split(';')[0] as string }
    return async (process, route) =>
      (await fetch(`http://127.0.0.1:${ports[process % 3]}/${route}`, { headers })).text()
  }

  it('misses no login, and lets no request in flight undo a logout', async () => {
    for (let n = 0; n < 200; n++) {
      const visit = await newVisitor()
      const pages = (): Promise<string[]> => Promise.all([0, 1, 2, 3].map(i => visit(n + i, 'page')))
      await pages()
      await Promise.all([pages(), visit(n, 'login')])
      expect(await pages(), `login ${n}`).to.deep.equal(Array(4).fill('ada'))
      expect((await Promise.all([pages(), visit(n, 'logout')]))[1]).to.equal('done')
      expect(await pages(), `logout ${n}`).to.deep.equal(Array(4).fill('guest'))
    }
  })

  it('extends a session with each request', async () => {
    const visit = await newVisitor()
    for (let i = 0; i < 20; i++) await visit(i, 'page')
    const { age, ttl } = JSON.parse(await visit(0, 'left')) as { age: number, ttl: number }
    expect(age + ttl).to.be.above(600_000)
  })
})
