import { expect } from 'chai'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { serveOptions } from '../../../../src/integrations/cli/serve-options.js'
import { command } from '../../../support/cli.js'
import type { AddressInfo } from 'node:net'

const TOKEN = 'a-token-of-the-tests'
const EXPECTED = 'expected a token of letters, digits and -._~+/, got one with'

describe('a token as people paste it', () => {
  const server = createServer(({ headers }, response) => {
    response.writeHead(headers.authorization === `Bearer ${TOKEN}` ? 200 : 401, { connection: 'close' })
    response.end(JSON.stringify({ service: 'groupcache', error: { name: 'Unauthorized', message: 'the token is wrong' } }))
  })
  let url: string
  before(async () => {
    await once(server.listen(0, '127.0.0.1'), 'listening')
    url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  })
  after(() => once(server.close(), 'close'))

  for (const [token, cause] of [[`“${TOKEN}”`, 'typographic quotes'], [`# ours\n${TOKEN}`, 'several lines'], [`${TOKEN}\u200b`, 'whitespace or an invisible character'], [`${TOKEN}–`, 'other characters']] as const) {
    it(`is refused with its cause, and is not shown, if it has ${cause}`, async () => {
      for (const args of [['status', '--url', url], ['serve', '--discovery', 'none', '--http-port', '0']]) {
        expect(await command(args, { GROUPCACHE_TOKEN: token })).to.include({ code: 2, err: `groupcache: token: ${EXPECTED} ${cause}\n` })
      }
    })
  }

  it('has its quotes named when the HTTP server refuses it', async () => {
    expect((await command(['status', '--url', url], { GROUPCACHE_TOKEN: `"${TOKEN}"` })).err).to.equal(`groupcache: ${url} denied access: the token is wrong: ${EXPECTED} quotes\n`)
  })

  it('is without the blanks and the byte order mark around it', async () => {
    const env = { GROUPCACHE_TOKEN: `\ufeff${TOKEN} \r` }
    expect(await command(['remove', 'g', 'k', '--url', url], env)).to.include({ code: 0, err: '' })
    const { http: { token } } = await serveOptions({ discovery: ['none'] }, env)
    expect(token).to.equal(TOKEN)
  })
})
