import { expect } from 'chai'
import { startCluster, useVirtualTime } from '../support/virtual-cluster.js'
import { duration, sleep } from '../support/virtual-time.js'

describe('members', () => {
  useVirtualTime()

  it('are ready after one round trip, however many groups they have', async () => {
    const cluster = await startCluster(['a', 'b'])
    for (let i = 0; i < 40; i++) cluster.member('a').group(`group ${i}`, { load: key => key })
    setTimeout(cluster.hold('b', 'a'), 50)
    expect(await duration(cluster.member('a').ready({ members: 2 }))).to.be.within(50, 100)
  })

  it('that are stores have only the groups of their applications, also while they keep replicas for each other', async () => {
    const cluster = await startCluster(['store 1', 'store 2', 'app'], name => name === 'app' ? { weight: 0 } : { store: true })
    const { app } = await cluster.group(name => name === 'app' ? { copies: 2 } : undefined)
    await app.getMany(cluster.keys(20))
    await sleep(10_000)
    for (const name of ['store 1', 'store 2'] as const) {
      const { groups } = cluster.member(name).stats()
      expect(Object.keys(groups)).to.deep.equal([app.name])
      expect(groups[app.name]?.secondItems).to.be.above(0)
    }
  })
})
