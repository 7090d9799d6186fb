// One call that is right on a laptop, where a process is alone, and in a deploy, where the others are there.

import { expect } from 'chai'
import { setTimeout as wait } from 'node:timers/promises'
import { bootstrap, createGroupcache, pull } from '../../src/index.ts'
import { rejection } from '../support/thrown.ts'
import type { Discovery, StandaloneGroupcache } from '../../src/index.ts'

const SECRET = 'a secret that only one process has'

describe('ready({ allowAlone: true })', () => {
  const nodes: StandaloneGroupcache[] = []
  afterEach(async () => { await Promise.all(nodes.splice(0).map(node => node.stop())) })

  async function start (...discovery: Discovery[]): Promise<StandaloneGroupcache> {
    const node = await createGroupcache({ cluster: 'if there', listen: ['/ip4/127.0.0.1/tcp/0'], discovery })
    nodes.push(node)
    return node
  }

  it('resolves early if there is no source, an empty list or only an unused address', async () => {
    for (const discovery of [[], [pull(async () => [])], [bootstrap(['/ip4/127.0.0.1/tcp/1'])]]) {
      const node = await start(...discovery)
      await node.ready({ allowAlone: true, signal: AbortSignal.timeout(60_000) })
      expect(node.members).to.have.length(1)
    }
  })

  it('rejects while the other members refuse this process', async () => {
    const other = await createGroupcache({
      cluster: 'if there',
      listen: ['127.0.0.1:0'],
      discovery: [],
      secret: SECRET
    })
    nodes.push(other)
    const node = await start(bootstrap(other.multiaddrs))
    expect((await rejection(node.ready({ allowAlone: true }))).name).to.equal('HandshakeRefusedError')
    await node.addPeer(String((await start()).multiaddrs[0]))
    await node.ready({ members: 3, allowAlone: true })
  })

  it("rejects, as writes do, if the other members' `allow` lacks this process", async () => {
    const other = await createGroupcache({ cluster: 'if there', listen: ['127.0.0.1:0'], discovery: [], allow: [] })
    nodes.push(other)
    const node = await start(bootstrap(other.multiaddrs))
    const errors = await Promise.all([node.removeByTag('rows'), node.ready({ allowAlone: true })].map(rejection))
    expect(errors.map(({ name }) => name)).to.deep.equal(['HandshakeRefusedError', 'HandshakeRefusedError'])
  })

  it('waits for existing members, however long a source takes to list them', async () => {
    const first = await start()
    const addresses = first.multiaddrs.map(String)
    const node = await start(pull(async () => { await wait(2_500); return addresses }))
    await node.ready({ allowAlone: true })
    expect(node.members).to.have.length(2)
  })
})
