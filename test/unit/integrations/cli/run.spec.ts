import { expect } from 'chai'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { run } from '../../../../src/integrations/cli/run.js'
import type { AddressInfo } from 'node:net'

describe('the command line', () => {
  it('prints its version', async () => {
    const printed: string[] = []
    const shell = { env: {}, isTerminal: false, print: (text: string) => { printed.push(text) }, printError: () => {}, signal: new AbortController().signal }
    for (const flag of ['--version', '-v']) expect(await run([flag], shell)).to.equal(0)
    const { version } = JSON.parse(readFileSync('package.json', 'utf8')) as { version: string }
    expect(printed).to.deep.equal([version, version])
  })

  it('does not report success for a command that was interrupted', async () => {
    const said: string[] = []
    const shell = { env: {}, isTerminal: false, print: () => {}, printError: (text: string) => { said.push(text) }, signal: AbortSignal.abort(new Error('interrupted by SIGINT')) }
    for (const command of [['remove', 'g', 'k'], ['status']]) expect(await run([...command, '--url', 'http://127.0.0.1:9'], shell)).to.equal(1)
    expect(said).to.deep.equal(Array(2).fill('groupcache: interrupted by SIGINT'))
  })

  it('says what to do when the port of the HTTP server is taken', async () => {
    const other = createServer().listen(0, '127.0.0.1')
    await once(other, 'listening')
    const { port } = other.address() as AddressInfo
    const said: string[] = []
    const shell = { env: {}, isTerminal: false, print: () => {}, printError: (text: string) => { said.push(text) }, signal: new AbortController().signal }
    try {
      expect(await run(['serve', '--discovery', 'none', '--http-port', String(port)], shell)).to.equal(1)
    } finally {
      other.close()
    }
    expect(said).to.deep.equal([`groupcache: listen EADDRINUSE: address already in use 127.0.0.1:${port}: choose another port with --http-port, or 0 for any free port`])
  })

  for (const [how, expected] of [['dns:name', /dns port: expected a whole number .*, got undefined/], ['dns:name:x', /dns port: expected a whole number .*, got "x"/], ['dns:a b:1', /dns hostname: expected a DNS name/], ['/nonsense', /expected a multiaddr/]] as const) {
    it(`says in one line, with exit code 2, that the discovery ${how} is invalid`, async () => {
      const said: string[] = []
      const shell = { env: {}, isTerminal: false, print: () => {}, printError: (text: string) => { said.push(text) }, signal: new AbortController().signal }
      expect(await run(['serve', '--discovery', how], shell)).to.equal(2)
      expect(said).to.have.length(1)
      expect(said[0]).to.match(expected).and.match(/^groupcache: [^\n]+$/)
    })
  }
})
