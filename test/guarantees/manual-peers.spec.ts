import { expect } from 'chai'
import { rejection } from '../support/thrown.ts'
import { startCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import type { VirtualCluster } from '../support/virtual-cluster.ts'

const KEYS = Array.from({ length: 60 }, (_, i) => `k${i}`)

describe('with manual membership,', () => {
  useVirtualTime()
  let cluster: VirtualCluster<'a' | 'b' | 'c'>

  beforeEach(async () => {
    cluster = await startCluster(['a', 'b', 'c'], { membership: 'manual' })
    await cluster.setRing([], 'a', 'b', 'c')
  })

  const address = (name: 'a' | 'b' | 'c') => String(cluster.member(name).multiaddrs[0])
  const members = () => cluster.member('a').members.map(({ name }) => name).sort().join()

  it('addPeer, removePeer and setPeers each change the ring once, and only at the caller', async () => {
    const cache = cluster.member('a')
    const { a } = await cluster.group()
    const rings: string[] = []
    cache.addEventListener('ring:change', () => { rings.push(members()) })
    for (const change of [
      () => cache.addPeer(address('b')),
      () => cache.addPeer(address('c')),
      () => cache.removePeer(address('b')),
      () => cache.setPeers([address('b')])
    ]) {
      await change()
      await a.removeMany(KEYS)
      expect(await a.getMany(KEYS)).to.deep.equal(KEYS.map(key => `${key} from ${a.owner(key).name}`))
    }
    expect(rings).to.deep.equal(['a,b', 'a,b,c', 'a,c', 'a,b'])
    expect(cluster.member('b').members).to.have.length(1)
  })

  it('setPeers adds the reachable peers, and rejects with an error for each other one', async () => {
    const dead = address('c')
    await cluster.kill('c')
    const err = await rejection(cluster.member('a').setPeers([dead, address('b'), 'nonsense']))
    expect(err.message).to.include(dead)
    expect((err.errors as Error[]).map(({ name }) => name))
      .to.have.members(['PeerUnreachableError', 'InvalidParametersError'])
    expect(members()).to.equal('a,b')
  })

  it('setPeers ignores the own address, and keeps a listed member that is down', async () => {
    const list = [address('a'), address('b')]
    await cluster.member('a').setPeers(list)
    await cluster.stop('b')
    await cluster.member('a').setPeers(list)
    expect(members()).to.equal('a,b')
  })
})
