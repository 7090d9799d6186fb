// Discovery sources between real nodes. mDNS on a LAN is in test/processes/lan.spec.ts.

import { identify } from '@libp2p/identify'
import { gossipsub } from '@libp2p/gossipsub'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { expect } from 'chai'
import { createLibp2p } from 'libp2p'
import { bootstrap, gossipsubSettings, groupcache, host, pull } from '../../src/index.ts'
import { freePort } from '../../examples/free-ports.ts'
import { addressOf, startNode, stopNodes } from '../support/nodes.ts'
import { until } from '../support/until.ts'
import type { Groupcache } from '../../src/index.ts'

const READY = { members: 2, signal: undefined as AbortSignal | undefined }

function bothReady (nodes: Groupcache[]): Promise<void[]> {
  return Promise.all(nodes.map(node => node.ready({ ...READY, signal: AbortSignal.timeout(60_000) })))
}

describe('discovery:', () => {
  afterEach(stopNodes)

  it('bootstrap waits for a seed that comes later, and finds one that was restarted', async () => {
    const port = await freePort()
    const listen = [`/ip4/127.0.0.1/tcp/${port}`]
    const node = await startNode({ discovery: [bootstrap(listen)] })
    const seed = await startNode({ listen })
    await bothReady([node, seed])
    await seed.stop()
    await until(() => node.members.length === 1, { what: 'the seed gone' })
    const successor = await startNode({ listen, name: 'successor' })
    await bothReady([node, successor])
    expect(node.members.map(member => member.name)).to.include('successor')
  })

  it('pull replaces the peers of a member with manual membership', async () => {
    const others = await Promise.all(['a', 'b'].map(name => startNode({ name, membership: 'manual' })))
    let listed = others.map(addressOf)
    const node = await startNode({
      name: 'node',
      membership: 'manual',
      discovery: [pull(() => [...listed, addressOf(node0())], { interval: 20 })]
    })
    function node0 (): typeof node { return node }
    await node.ready({ members: 3, signal: AbortSignal.timeout(60_000) })
    listed = listed.slice(0, 1)
    await until(() => node.members.length === 2, { what: 'b dropped' })
    expect(node.members.map(member => member.name)).to.have.members(['node', 'a'])
  })

  it('a source skips its own and unusable addresses, and dials the rest', async () => {
    const port = await freePort()
    const own = `/ip4/127.0.0.1/tcp/${port}`
    const other = await startNode({ name: 'other' })
    const theirs = addressOf(other).replace(/\/p2p\/.*/, '')
    for (const source of [
      bootstrap([own, '/ip4/127.0.0.1/tcp/1', theirs]),
      pull(() => [own, 'nonsense', '/ip4/127.0.0.1/tcp/1', theirs], { interval: 50 })
    ]) {
      const node = await startNode({ name: 'node', listen: [own], discovery: [source] })
      await node.ready({ members: 2, signal: AbortSignal.timeout(60_000) })
      expect(node.members.map(({ name }) => name)).to.have.members(['node', 'other'])
      await node.stop()
    }
  })

  it('host finds the nodes of the same cluster on this machine, and no others', async () => {
    const cluster = `cluster ${process.pid}`
    const nodes = await Promise.all(['a', 'b', 'c'].map(name => startNode({ name, cluster, discovery: [host()] })))
    const stranger = await startNode({ cluster: `${cluster} 2`, discovery: [host()] })
    await Promise.all(nodes.map(node => node.ready({ members: 3, signal: AbortSignal.timeout(60_000) })))
    for (const node of nodes) expect(node.members.map(member => member.name)).to.have.members(['a', 'b', 'c'])
    expect(stranger.members).to.have.length(1)
  })

  const createNode = async (peers: string[], mayDial = Promise.resolve()) => createLibp2p({
    connectionGater: { denyDialMultiaddr: () => mayDial.then(() => false) },
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    services: {
      identify: identify(),
      pubsub: gossipsub(gossipsubSettings),
      cache: groupcache({ discovery: [bootstrap(peers)] })
    }
  })

  it('addPeer rejects if the service stops during the dial while its libp2p node keeps running', async () => {
    const stopped = Promise.withResolvers<void>()
    const [first, second] = [await createNode([]), await createNode([], stopped.promise)]
    try {
      const adding = second.services.cache.addPeer(String(first.getMultiaddrs()[0])).then(
        () => 'no error',
        (err: Error) => err.name
      )
      await second.services.cache.stop()
      stopped.resolve()
      expect(await adding).to.equal('NotStartedError')
    } finally {
      await Promise.all([first.stop(), second.stop()])
    }
  })

  it('caches that are services of existing libp2p nodes find each other, and can stop alone', async () => {
    const first = await createNode([])
    const second = await createNode(first.getMultiaddrs().map(String))
    try {
      const caches = [first.services.cache, second.services.cache]
      await bothReady(caches)
      const [a, b] = caches.map(cache => cache.group<string>('group', { load: key => `${key} from ${cache.name}` }))
      for (let i = 0; i < 20; i++) expect(await a?.get(`k${i}`)).to.equal(await b?.get(`k${i}`))
      // the application stops the service alone; its node goes on
      await second.services.cache.stop()
      expect(second.status).to.equal('started')
      await until(() => first.services.cache.members.length === 1, { what: 'the goodbye' })
    } finally {
      await Promise.all([first.stop(), second.stop()])
    }
  })
})
