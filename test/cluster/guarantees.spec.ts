// The guarantees between real nodes, one test each: in manual mode, where the ring is to stay as it is, over loopback.

import { expect } from 'chai'
import { stopClusters, testNodes } from '../support/clusters.ts'
import { addressOf, keyOwnedBy, startManual, startNode, stopNodes } from '../support/nodes.ts'
import { until } from '../support/until.ts'
import type { Group, GroupOptions, StandaloneGroupcache } from '../../src/index.ts'

type Nodes = [StandaloneGroupcache, StandaloneGroupcache, StandaloneGroupcache]

describe('with real members,', () => {
  /** Keys in the order in which any node's loader was called. */
  let loaded: string[]

  beforeEach(() => { loaded = [] })
  afterEach(stopNodes)
  afterEach(stopClusters)

  function groupAt (node: StandaloneGroupcache, options: Partial<GroupOptions<string>> = {}): Group<string> {
    return node.group<string>('group', {
      load: async key => {
        loaded.push(key)
        await new Promise(resolve => { setImmediate(resolve) })
        return `${key} from ${node.name}`
      },
      ...options
    })
  }

  it('a member that leaves is known to be gone before its stop has finished', async () => {
    const nodes = await testNodes(3) as Nodes
    const left: string[] = []
    for (const node of [nodes[0], nodes[1]]) {
      node.addEventListener('member:leave', event => {
        left.push(`${event.detail.name} ${event.detail.state} at ${node.name}`)
      })
    }
    await until(() => nodes.every(node => node.stats().connections === 2), { what: 'the full mesh' })
    await nodes[2].stop()
    expect(left).to.have.members(['n2 left at n0', 'n2 left at n1'])
    expect(nodes[0].members.map(member => member.name)).to.have.members(['n0', 'n1'])
  })

  it('a member that restarts with the same key and name rejoins', async () => {
    const nodes = await testNodes(2)
    const [first, second] = nodes as [StandaloneGroupcache, StandaloneGroupcache]
    await second.stop()
    await until(() => first.members.length === 1, { what: 'the leave' })
    await second.start()
    await second.addPeer(addressOf(first))
    await Promise.all(nodes.map(node => node.ready({ members: 2, signal: AbortSignal.timeout(5_000) })))
    expect(first.members.map(member => member.name)).to.have.members(['n0', 'n1'])
  })

  it('stop leaves nothing: pending gets are rejected, later ones too, and no socket is open', async () => {
    const nodes = await startManual(2) as [StandaloneGroupcache, StandaloneGroupcache]
    let aborted = 0
    const [a, b] = nodes.map(node => groupAt(node, {
      load: (_key, { signal }) => new Promise<string>((_resolve, reject) => {
        signal.addEventListener('abort', () => { aborted++; reject(signal.reason as Error) })
      })
    })) as [Group<string>, Group<string>]
    const own = a.get(keyOwnedBy('n0', a)).catch((err: Error) => err.name)
    const remote = a.get(keyOwnedBy('n1', a)).catch((err: Error) => err.name)
    await until(() => b.stats().loads === 1, { what: 'the remote load' })
    await nodes[0].stop()
    expect(await Promise.all([own, remote])).to.deep.equal(['NotStartedError', 'NotStartedError'])
    expect(await a.get('later').catch((err: Error) => err.name)).to.equal('NotStartedError')
    expect(await a.remove('later').catch((err: Error) => err.name)).to.equal('NotStartedError')
    expect(aborted).to.equal(1)
    await nodes[0].stop()
    await nodes[1].stop()
    await until(() => !process.getActiveResourcesInfo().some(resource => resource.startsWith('TCP')), {
      what: 'no TCP handle'
    })
  })

  it('await using stops the node', async () => {
    let node: StandaloneGroupcache
    {
      await using scoped = await startNode()
      node = scoped
      expect(node.libp2p.status).to.equal('started')
    }
    expect(node.libp2p.status).to.equal('stopped')
  })
})
