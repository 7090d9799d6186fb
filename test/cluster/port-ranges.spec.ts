import { expect } from 'chai'
import { bootstrap, dns } from '../../src/index.ts'
import { startNode, stopNodes } from '../support/nodes.ts'
import { rejection } from '../support/thrown.ts'

/** Below the ports that the system assigns, and different for each test process. */
const FIRST = 20_000 + 3 * (process.pid % 3_000)
const port = `${FIRST}-${FIRST + 2}`
const listen = [`127.0.0.1:${port}`]

describe('a range of ports', () => {
  afterEach(stopNodes)

  const sources = { bootstrap: bootstrap(listen), dns: dns({ hostname: '127.0.0.1', port }) }
  for (const [name, source] of Object.entries(sources)) {
    it(`gives each worker a port of its own until none is free, and ${name}() finds the worker at any`, async () => {
      const workers = await Promise.all([startNode({ listen }), startNode({ listen }), startNode({ listen })])
      expect((await rejection(startNode({ listen }))).message).to.include('all 3 ports of the range are in use')
      const client = await startNode({ discovery: [source] })
      await client.ready({ members: 4 })
      const ports = workers.map(({ multiaddrs }) => Number(String(multiaddrs[0]).split('/')[4]))
      expect(ports).to.have.members([FIRST, FIRST + 1, FIRST + 2])
    })
  }

  it('is refused if it descends, is too wide or includes an invalid port', () => {
    for (const port of ['4016-4001', '1-5000', '0-5', '65535-65536']) {
      expect(() => bootstrap([`localhost:${port}`])).to.throw('expected an ascending range')
      expect(() => dns({ hostname: 'localhost', port })).to.throw('expected an ascending range')
    }
  })
})
