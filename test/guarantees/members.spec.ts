import { expect } from 'chai'
import { PeerUnreachableError } from '../../src/index.ts'
import { rejection } from '../support/thrown.ts'
import { startCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { duration, sleep } from '../support/virtual-time.ts'

describe('members', () => {
  useVirtualTime()

  it('are ready after one round trip, however many groups they have', async () => {
    const cluster = await startCluster(['a', 'b'])
    for (let i = 0; i < 40; i++) cluster.member('a').group(`group ${i}`, { load: key => key })
    setTimeout(cluster.hold('b', 'a'), 50)
    expect(await duration(cluster.member('a').ready({ members: 2 }))).to.be.within(50, 100)
  })

  it('cache at once if their first peer belongs to another cluster', async () => {
    const cluster = await startCluster<'a' | 'b'>(['a'])
    const [blog] = cluster.member('a').multiaddrs
    cluster.isolate('a')
    await cluster.add('b', { cluster: 'shop' })
    cluster.heal()
    await rejection(cluster.member('b').addPeer(String(blog)))
    const { b } = await cluster.group()
    for (let i = 0; i < 3; i++) await b.get('k').then(() => sleep(10))
    expect([cluster.loads, await duration(b.set('other', 'value'))]).to.deep.equal([['b k'], 0])
  })

  it('do not add a peer when the caller gives up, or when the peer is removed meanwhile', async () => {
    const cluster = await startCluster(['a', 'b'], { membership: 'manual' })
    const [a, b] = [cluster.member('a'), cluster.member('b')]
    const address = String(b.multiaddrs[0])
    await a.removePeer(address)
    const release = cluster.hold('b', 'a')
    expect((await rejection(a.addPeer(address, { signal: AbortSignal.timeout(100) }))).name).to.equal('TimeoutError')
    const adding = rejection(a.addPeer(address))
    await sleep()
    await a.removePeer(b.peerId)
    release()
    expect(await adding)
      .to.be.instanceOf(PeerUnreachableError).with.property('message').that.includes('removed meanwhile')
    expect(a.members).to.have.length(1)
    await a.addPeer(address)
    expect(a.members).to.have.length(2)
  })

  it('report one change of the ring when another member stops or fails', async () => {
    const cluster = await startCluster(['a', 'b', 'c'])
    await (await cluster.group()).b.get(cluster.key('b'))
    const events: string[] = []
    for (const type of ['member:leave', 'member:fail', 'ring:change'] as const) {
      cluster.member('a').addEventListener(type, () => {
        events.push(type)
      })
    }
    await cluster.stop('b')
    await cluster.kill('c')
    await sleep(10_000)
    expect(events).to.deep.equal(['ring:change', 'member:leave', 'member:fail', 'ring:change'])
  })

  it('that are stores have only the groups of their applications, ' +
    'also while they keep replicas for each other', async () => {
    const cluster = await startCluster(['store 1', 'store 2', 'app'], name =>
      name === 'app' ? { weight: 0 } : { store: true }
    )
    const { app } = await cluster.group(name => name === 'app' ? { copies: 2 } : undefined)
    await app.getMany(cluster.keys(20))
    await sleep(10_000)
    for (const name of ['store 1', 'store 2'] as const) {
      const { groups } = cluster.member(name).stats()
      expect(Object.keys(groups)).to.deep.equal([app.name])
      expect(groups[app.name]?.replicaItems).to.be.above(0)
    }
  })
})
