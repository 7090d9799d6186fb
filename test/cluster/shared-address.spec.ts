// One address for many members, as a Kubernetes service has that is not headless: each connection to it leads to any of
// them.

import { expect } from 'chai'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { createGroupcache, pull } from '../../src/index.ts'
import { until } from '../support/until.ts'
import type { AddressInfo, Server, Socket } from 'node:net'
import type { StandaloneGroupcache } from '../../src/index.ts'

describe('members behind one shared address', function () {
  this.timeout(120_000)
  const nodes: StandaloneGroupcache[] = []
  const services: Server[] = []
  after(() => Promise.all(nodes.map(node => node.stop())))
  after(() => { for (const service of services) service.close() })

  it('find each other although their first connections led back to themselves, and one of them warns', async () => {
    const said: string[] = []
    const onWarning = ({ message }: Error): void => { said.push(message) }
    process.on('warning', onWarning)
    const cluster = randomUUID()
    const isReady = (): boolean => nodes.length === 2
    for (const i of [0, 1]) {
      let dials = 0
      const service = createServer(socket => {
        // to itself twice, then to each in turn
        const to = dials++ < 2 ? i : dials % 2
        lead(socket, nodes[to])
      }).listen(0, '127.0.0.1')
      services.push(service)
      await once(service, 'listening')
      const address = `/ip4/127.0.0.1/tcp/${(service.address() as AddressInfo).port}`
      nodes.push(
        await createGroupcache({
          cluster,
          name: `pod-${i}`,
          listen: ['/ip4/127.0.0.1/tcp/0'],
          discovery: [pull(() => isReady() ? [address] : [], { interval: 500 })]
        })
      )
    }
    await until(() => nodes.every(({ members }) => members.length === 2), { timeout: 90_000, what: 'both see both' })
    await until(
      () => said.some(text => /^127\.0\.0\.1:\d+ leads to several members, such as pod-\d and pod-\d/.test(text)),
      { what: 'the warning' }
    )
    process.off('warning', onWarning)
    expect(nodes.map(({ members }) => members.length)).to.deep.equal([2, 2])
  })
})

function lead (socket: Socket, node: StandaloneGroupcache | undefined): void {
  const port = /\/tcp\/(\d+)/.exec(String(node?.multiaddrs[0]))?.[1]
  if (port === undefined) {
    socket.destroy()
    return
  }
  const other = connect(Number(port), '127.0.0.1')
  for (const [from, to] of [
    [socket, other],
    [other, socket]
  ] as const) {
    from
      .on('error', () => {
        to.destroy()
      })
      .on('close', () => {
        to.destroy()
      })
      .pipe(to)
  }
}
