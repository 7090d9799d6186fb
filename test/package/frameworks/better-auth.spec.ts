// The options for better-auth in docs/adapters.md, with the real better-auth in two processes that share a database.

import { expect } from 'chai'
import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { codeBlocks, readDocument } from '../../support/documents.ts'
import { usePackages } from '../../support/installed.ts'

const ORIGIN = 'http://shop.test'
const PASSWORD = 'a long password'

const SERVER = `// server.js
import { betterAuth } from 'better-auth'
import { getMigrations } from 'better-auth/db/migration'
import { toNodeHandler } from 'better-auth/node'
import { oneTimeToken } from 'better-auth/plugins/one-time-token'
import { createServer } from 'node:http'
import { DatabaseSync } from 'node:sqlite'
import { cache } from './adapter.js'
import { authOptions } from './auth-options.js'

const options = {
  ...authOptions,
  rateLimit: { ...authOptions.rateLimit, enabled: true, customRules: { '/ok': { window: 600, max: 3 }, '/**': false } },
  database: new DatabaseSync('auth.db', { timeout: 30_000 }),
  baseURL: '${ORIGIN}',
  secret: 'only for this test, and long enough for better-auth',
  emailAndPassword: { enabled: true },
  telemetry: { enabled: false },
  plugins: [oneTimeToken()]
}
await (await getMigrations(options)).runMigrations()
const handle = toNodeHandler(betterAuth(options))
const server = createServer(async (request, response) => {
  if (request.url.startsWith('/evict/')) response.end(await cache.group('auth').remove(request.url.slice(7)))
  else await handle(request, response)
}).listen(0, '127.0.0.1', () => process.send(server.address().port))
process.on('disconnect', () => process.exit())`

describe('the options for better-auth in the manual', function () {
  this.timeout(120_000)
  const { path } = usePackages('better-auth@latest')
  const children: ChildProcess[] = []
  const ports: number[] = []
  let users = 0
  after(() => { for (const child of children) child.kill('SIGKILL') })

  before(async () => {
    const files = codeBlocks(readDocument('docs/adapters.md')).filter(({ language }) => language === 'js')
    for (const { code } of [...files, { code: SERVER }]) {
      const [, file = ''] = /^\/\/ ([\w-]+\.js)/.exec(code) ?? []
      const joining = code.replace('allowAlone: true', 'members: Number(process.argv[2])')
      await writeFile(join(path(), file), joining.replace("cluster: 'shop'", `cluster: 'auth ${process.pid}'`))
    }
    // one after the other, because each runs the migration
    for (const members of ['1', '2']) {
      const child = fork('server.js', [members], { cwd: path(), execArgv: [] })
      children.push(child)
      ports.push((await once(child, 'message'))[0] as number)
    }
  })

  function request (server: number, route: string, cookie = '', body?: object): Promise<Response> {
    const headers = { cookie, origin: ORIGIN, 'content-type': 'application/json', 'x-forwarded-for': '192.0.2.1' }
    const init = body === undefined ? { headers } : { headers, method: 'POST', body: JSON.stringify(body) }
    return fetch(`http://127.0.0.1:${ports[server % 2]}/api/auth/${route}`, init)
  }

  async function signUp (): Promise<{ cookie: string, id: string, token: string }> {
    const user = { name: 'ada', email: `${++users}@shop.test`, password: PASSWORD }
    const response = await request(0, 'sign-up/email', '', user)
    const { user: { id }, token } = await response.json() as { user: { id: string }, token: string }
    return { id, token, cookie: response.headers.getSetCookie()[0]?.split(';')[0] as string }
  }

  /** Who is logged in at each server. */
  const namesFor = (cookie: string): Promise<unknown[]> => Promise.all([0, 1].map(async server =>
    (await (await request(server, 'get-session', cookie)).json() as { user: { name: string } } | null)?.user.name))

  async function evict (key: string): Promise<void> {
    await fetch(`http://127.0.0.1:${ports[0]}/evict/${key}`)
  }

  it('serve a session from the cache, and from the database once it is evicted', async () => {
    const { cookie, id, token } = await signUp()
    using database = new DatabaseSync(join(path(), 'auth.db'), { timeout: 30_000 })
    database.prepare('update user set name = ? where id = ?').run('in the database', id)
    expect(await namesFor(cookie)).to.deep.equal(['ada', 'ada'])
    await evict(token)
    expect(await namesFor(cookie)).to.deep.equal(['in the database', 'in the database'])
  })

  for (const route of ['sign-out', 'revoke-sessions']) {
    it(`end a session everywhere at ${route}`, async () => {
      const { cookie } = await signUp()
      expect(await namesFor(cookie)).to.deep.equal(['ada', 'ada'])
      await request(1, route, cookie, {})
      expect(await namesFor(cookie)).to.deep.equal([undefined, undefined])
    })
  }

  it("serve no outdated user or revoked session after the user's other values are evicted", async () => {
    const { cookie, id } = await signUp()
    await evict(`active-sessions-${id}`)
    await request(1, 'update-user', cookie, { name: 'grace' })
    expect(await namesFor(cookie)).to.deep.equal(['grace', 'grace'])
    await request(1, 'revoke-sessions', cookie, {})
    await evict(`revoked-sessions-before-${id}`)
    expect(await namesFor(cookie)).to.deep.equal([undefined, undefined])
  })

  it('accept a one-time token once', async () => {
    const token = await (await request(0, 'one-time-token/generate', (await signUp()).cookie)).json() as object
    const statuses: number[] = []
    for (const server of [1, 0, 1]) statuses.push((await request(server, 'one-time-token/verify', '', token)).status)
    expect(statuses).to.deep.equal([200, 400, 400])
  })

  it('share one rate limit', async () => {
    const statuses: number[] = []
    for (let i = 0; i < 5; i++) statuses.push((await request(i, 'ok')).status)
    expect(statuses).to.deep.equal([200, 200, 200, 429, 429])
  })
})
