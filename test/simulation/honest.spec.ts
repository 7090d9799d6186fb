// In virtual time: trouble in the network does not make an honest member an offender.

import { expect } from 'chai'
import { MAX_PEER_STREAMS } from '../../src/constants.js'
import { FakeStream } from '../support/fake-stream.js'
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

describe('streams of a member beyond the limit', () => {
  async function open (isRelayed: boolean): Promise<{ isRefused: boolean, left: number }> {
    const cluster = new CalmCluster(1)
    const [node, other, between] = cluster.nodes
    cluster.start(node, other, between)
    await cluster.run(SETTLED)
    const peer = node.core.network.peer(other.id)
    const streams = Array.from({ length: 3 * MAX_PEER_STREAMS }, () => new FakeStream().stream)
    for (const stream of streams) peer.accept(stream, isRelayed ? between.id : undefined)
    return { isRefused: peer.isRefused, left: streams.filter(({ status }) => status === 'open').length }
  }

  it('are ended, and are no offence if they were relayed: news of their end may be late', async () => {
    expect(await open(true)).to.deep.equal({ isRefused: false, left: MAX_PEER_STREAMS })
  })

  it('are an offence on a direct connection', async () => {
    expect(await open(false)).to.deep.equal({ isRefused: true, left: 0 })
  })
})
