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
app.get('/change', (request, response) => response.send(request.session.cart = 'tea'))
const block = ms => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
process.on('message', ms => process.send('busy', () => block(ms)))
app.get('/brief', (request, response) => response.send(String(request.session.cookie.maxAge = 3_000)))
app.get('/save', (request, response) => request.session.save(err => response.send(err?.name ?? 'done')))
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
      await writeFile(join(path(), file), code.replace("cluster: 'shop'", `cluster: 'sessions ${process.pid}'`))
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

  it('logs nobody out whose session is saved while a process is busy', async () => {
    const visits = await Promise.all(Array.from({ length: 30 }, newVisitor))
    const visitAll = (route: string): Promise<string[]> => Promise.all(visits.map(visit => visit(0, route)))
    await visitAll('login')
    const busy = children[1] as ChildProcess
    busy.send(1_500)
    await once(busy, 'message')
    await visitAll('change')
    expect(await visitAll('page')).to.deep.equal(Array(30).fill('ada'))
  })

  it('keeps an active visitor whose session is saved after more than `maxAge`', async () => {
    const visit = await newVisitor()
    await visit(0, 'login')
    const end = Number(await visit(0, 'brief')) + Date.now() + 500
    for (let i = 0; Date.now() < end; i++) await visit(i, 'page')
    expect([await visit(1, 'save'), await visit(2, 'page')]).to.deep.equal(['done', 'ada'])
  })

  it('extends a session with each request', async () => {
    const visit = await newVisitor()
    for (let i = 0; i < 20; i++) await visit(i, 'page')
    const { age, ttl } = JSON.parse(await visit(0, 'left')) as { age: number, ttl: number }
    expect(age + ttl).to.be.above(600_000)
  })
})
