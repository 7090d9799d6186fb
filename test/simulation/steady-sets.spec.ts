// In virtual time: a member joins, while callers keep getting the keys that it takes over.

import { expect } from 'chai'
import { CalmCluster, SETTLED } from '../support/sim/calm-cluster.ts'

const KEYS = Array.from({ length: 500 }, (_, i) => `k${i}`)
/** Milliseconds between two sets, and between two gets. */
const INTERVAL = 2

describe('gets at a member that has just joined', () => {
  it('share one comparison of removals with the previous owner, which may name thousands', async () => {
    const cluster = new CalmCluster(1)
    const [previous, newcomer] = cluster.nodes
    cluster.start(previous)
    await cluster.run(SETTLED)
    await cluster.done(previous.group.getMany(KEYS))
    cluster.slowDown(50)
    cluster.start(newcomer)
    await cluster.run(SETTLED, () => newcomer.core.view.size === 2)
    const peer = newcomer.core.network.peer(previous.id)
    const call = peer.call.bind(peer)
    let pulls = 0
    peer.call = (message, ...rest) => {
      if (message.name === 'pull') pulls++
      return call(message, ...rest)
    }
    const gets: Array<Promise<unknown>> = []
    for (const key of KEYS.filter(key => newcomer.group.owner(key).self).slice(0, 100)) {
      gets.push(newcomer.group.get(key))
      await cluster.run(INTERVAL)
    }
    await cluster.done(Promise.all(gets))
    expect(cluster.origin.loads).to.have.length(KEYS.length)
    expect(pulls).to.be.below(10)
  })
})
