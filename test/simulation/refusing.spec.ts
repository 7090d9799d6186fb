// In virtual time: a member whose host refuses, and which is still on the ring.

import { expect } from 'chai'
import { CalmCluster, SETTLED } from '../support/sim/calm-cluster.js'

describe('beside a dead member that stays on the ring, as with manual membership', () => {
  it('a member that removes many keys is not refused for its questions about that one', async () => {
    const cluster = new CalmCluster(1)
    const [remover, other, dead] = cluster.nodes
    cluster.start(remover, other, dead)
    await cluster.run(SETTLED)
    for (const { membership } of [remover, other]) membership.stop()
    dead.crash()
    const key = Array.from({ length: 50 }, (_, i) => `k${i}`).find(key => remover.core.view.owner(key) === remover.id) as string
    for (let i = 0; i < 3_000; i++) {
      await cluster.done(remover.group.remove(key))
      expect(other.core.network.peer(remover.id).isRefused, `after ${i} removals`).to.equal(false)
    }
  })
})
