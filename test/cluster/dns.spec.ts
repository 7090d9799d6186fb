// Nodes that find each other through a real DNS server, and keep each other when it fails.

import { expect } from 'chai'
import { networkInterfaces } from 'node:os'
import { dns } from '../../src/index.ts'
import { startDnsServer } from '../support/dns-server.ts'
import { freePort } from '../../examples/free-ports.ts'
import { startNode, stopNodes } from '../support/nodes.ts'
import { until } from '../support/until.ts'
import type { GroupcacheOptions, StandaloneGroupcache } from '../../src/index.ts'
import type { DnsServer } from '../support/dns-server.ts'
import type { Answer } from 'dns-packet'

const SERVICE = '_groupcache._tcp.cache.test'
const NAME = 'cache.test'

function portOf (node: StandaloneGroupcache): number {
  const port = node.multiaddrs[0]?.getComponents().find(({ name }) => name === 'tcp')?.value
  if (port === undefined) throw new Error('the node does not listen')
  return Number(port)
}

function allSee (nodes: readonly StandaloneGroupcache[]): Promise<void[]> {
  return Promise.all(nodes.map(node => node.ready({ members: nodes.length, signal: AbortSignal.timeout(60_000) })))
}

function namesOf (node: StandaloneGroupcache): string[] {
  return node.members.map(({ name }) => name).sort()
}

describe('dns() against a DNS server', () => {
  let server: DnsServer

  beforeEach(async () => { server = await startDnsServer() })
  afterEach(async () => {
    await stopNodes()
    await server.stop()
  })

  /** A node that finds the others by SRV records, and is in them. */
  async function startListed (name: string, options: GroupcacheOptions = {}): Promise<StandaloneGroupcache> {
    const node = await startNode({
      name,
      discovery: [dns({ hostname: SERVICE, interval: 100, resolver: server.resolver() })],
      ...options
    })
    list(node)
    return node
  }

  function list (node: StandaloneGroupcache): void {
    server.records.push(
      {
        type: 'SRV',
        name: SERVICE,
        data: { target: `${node.name}.${NAME}`, port: portOf(node), priority: 0, weight: 1 }
      },
      { type: 'A', name: `${node.name}.${NAME}`, data: '127.0.0.1' }
    )
  }

  /** Until each node has asked a few times more. */
  async function turns (nodes: number): Promise<void> {
    const before = server.questions
    await until(() => server.questions > before + 6 * nodes, { what: 'a few more questions' })
  }

  it('forms a cluster from SRV records, keeps it through DNS failures, and grows it after recovery', async () => {
    const nodes = await Promise.all(['a', 'b', 'c'].map(name => startListed(name)))
    await allSee(nodes)
    const joins: string[] = []
    const losses: string[] = []
    for (const node of nodes) {
      node.addEventListener('member:join', ({ detail }) => { joins.push(detail.name) })
      for (const type of ['member:leave', 'member:fail'] as const) {
        node.addEventListener(type, ({ detail }) => {
          losses.push(detail.name)
        })
      }
    }
    const { records } = server
    for (const failure of ['SERVFAIL', 'NXDOMAIN', 'REFUSED', 'NOERROR', 'garbage', 'silence'] as const) {
      server.failure = failure
      await turns(1)
    }
    server.failure = undefined
    server.records = []
    await turns(3)
    expect(nodes.map(namesOf)).to.deep.equal([['a', 'b', 'c'], ['a', 'b', 'c'], ['a', 'b', 'c']])
    expect([joins, losses]).to.deep.equal([[], []])
    server.records = records
    const fourth = await startListed('d')
    await allSee([...nodes, fourth])
    expect(namesOf(fourth)).to.deep.equal(['a', 'b', 'c', 'd'])
    expect(losses).to.deep.equal([])
  })

  it('forms a cluster from A records and one port, and ignores the address of the node itself', async () => {
    const port = await freePort()
    const nodes: StandaloneGroupcache[] = []
    for (const address of ['127.0.0.1', '127.0.0.2', '127.0.0.3']) {
      server.records.push({ type: 'A', name: NAME, data: address })
      nodes.push(await startNode({
        name: address,
        listen: [`/ip4/${address}/tcp/${port}`],
        discovery: [dns({ hostname: NAME, port, interval: 100, resolver: server.resolver() })]
      }))
    }
    await allSee(nodes)
    await turns(3)
    for (const node of nodes) {
      expect(namesOf(node)).to.deep.equal(['127.0.0.1', '127.0.0.2', '127.0.0.3'])
      expect(node.stats().connections).to.equal(2)
    }
  })

  it('does not redial connected members', async () => {
    const nodes = await Promise.all(['a', 'b'].map(name => startListed(name)))
    await allSee(nodes)
    let opened = 0
    for (const { libp2p } of nodes) libp2p.addEventListener('connection:open', () => { opened++ })
    await until(() => nodes.every(({ libp2p }) => libp2p.getConnections().length > 0), { what: 'both connected' })
    opened = 0
    await turns(4)
    expect(opened).to.equal(0)
  })

  it('finds a member that has restarted at the same address with a new id', async () => {
    const listen = [`/ip4/127.0.0.1/tcp/${await freePort()}`]
    for (const membership of ['gossip', 'manual'] as const) {
      server.records = []
      const first = await startListed('first', { listen, membership, discovery: [] })
      const other = await startListed('other', { membership })
      await other.ready({ members: 2, signal: AbortSignal.timeout(60_000) })
      await first.stop()
      const second = await startNode({ name: 'second', listen, membership, discovery: [] })
      await until(() => namesOf(other).join() === 'other,second', {
        what: `the other one in its place (${membership})`
      })
      await Promise.all([second, other].map(node => node.stop()))
    }
  })

  it('makes manual membership follow the records, and removes no peer while the server fails', async () => {
    const [b] = await Promise.all(
      ['b', 'a', 'c'].map(name => startListed(name, { membership: 'manual', discovery: [] }))
    ) as [StandaloneGroupcache]
    const node = await startListed('node', { membership: 'manual' })
    await node.ready({ members: 4, signal: AbortSignal.timeout(60_000) })
    const isOf = (gone: StandaloneGroupcache) => (record: Answer) =>
      JSON.stringify(record).includes(`"${gone.name}.${NAME}"`)
    server.records = server.records.filter(record => !isOf(b)(record))
    await until(() => namesOf(node).join() === 'a,c,node', { what: 'b off the ring' })
    for (const failure of ['SERVFAIL', 'NXDOMAIN', 'silence'] as const) {
      server.failure = failure
      await turns(1)
      expect(namesOf(node)).to.deep.equal(['a', 'c', 'node'])
    }
    // the list is the word: who was dropped comes back when it is listed again
    server.failure = undefined
    list(b)
    await until(() => namesOf(node).join() === 'a,b,c,node', { what: 'b back' })
  })

  it('finds all members despite partial UDP answers, by gossip or by DNS over TCP', async () => {
    server.mostOverUdp = 3
    const names = ['a', 'b', 'c', 'd', 'e']
    const nodes = await Promise.all(names.map(name => startListed(name)))
    await allSee(nodes)
    // for c-ares, which reads it when a resolver is made
    const before = process.env['RES_OPTIONS']
    process.env['RES_OPTIONS'] = 'use-vc'
    try {
      const node = await startNode({
        name: 'node',
        membership: 'manual',
        discovery: [dns({ hostname: SERVICE, interval: 100, resolver: server.resolver() })]
      })
      await node.ready({ members: 6, signal: AbortSignal.timeout(60_000) })
      expect(namesOf(node)).to.deep.equal([...names, 'node'])
    } finally {
      if (before === undefined) delete process.env['RES_OPTIONS']
      else process.env['RES_OPTIONS'] = before
    }
  })

  it('uses the system resolver by default', async () => {
    const seed = await startNode({ name: 'seed' })
    const node = await startNode({
      name: 'node',
      discovery: [dns({ hostname: 'localhost', port: portOf(seed), interval: 100 })]
    })
    await node.ready({ members: 2, signal: AbortSignal.timeout(60_000) })
    expect(namesOf(node)).to.deep.equal(['node', 'seed'])
  })

  it('does not make a node its own peer if its announced and listen addresses differ', async () => {
    const node = await startListed('node', { listen: ['/ip4/0.0.0.0/tcp/0'], announce: ['/ip4/192.0.2.1/tcp/4001'] })
    server.records = [
      { type: 'SRV', name: SERVICE, data: { target: `node.${NAME}`, port: listenPort(node), priority: 0, weight: 0 } }
    ]
    const own = Object.values(networkInterfaces())
      .flat()
      .flatMap(entry => entry?.family === 'IPv4' ? [entry.address] : [])
    for (const address of ['127.0.0.1', ...own]) server.records.push({ type: 'A', name: `node.${NAME}`, data: address })
    await turns(4)
    expect(node.members).to.have.length(1)
    expect(node.libp2p.getConnections()).to.deep.equal([])
  })
})

/** The port behind what a node announces. */
function listenPort (node: StandaloneGroupcache): number {
  const { components } = node.libp2p as unknown as {
    components: { transportManager: { getAddrs: () => Array<{ toString: () => string }> } }
  }
  const port = /tcp\/(\d+)/.exec(String(components.transportManager.getAddrs()[0]))?.[1]
  if (port === undefined) throw new Error('the node does not listen')
  return Number(port)
}
