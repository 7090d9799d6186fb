import { expect } from 'chai'
import { CalmCluster, KEYS, SETTLED } from '../support/sim/calm-cluster.ts'
import { rejection } from '../support/thrown.ts'

describe('a member that stops', () => {
  it('leaves no timer, although a set was waiting for the holder of its replica', async () => {
    const cluster = new CalmCluster(1, { copies: 2 })
    const [owner, holder] = cluster.nodes
    cluster.start(owner, holder)
    await cluster.run(SETTLED)
    const key = KEYS.find(key => owner.group.owner(key).self) as string
    holder.freeze()
    const failure = rejection(owner.group.set(key, { key, version: 1, source: 0 }))
    await cluster.run(100)
    owner.stop()
    await cluster.run(5 * SETTLED)
    expect([(await failure).name, owner.clock.timers]).to.deep.equal(['NotStartedError', 0])
  })
})
