// Whose streams end because they are notified of no removals, or did not acknowledge one.

import { expect } from 'chai'
import { View } from '../../../src/cluster/view.js'
import { endUnnotifiedStreams } from '../../../src/invalidation/coordinator.js'
import { LEASE } from '../../../src/util/constants.js'
import { FAR, NEAR, startRpcPair } from '../../support/rpc-pair.js'
import { PING } from '../../../src/rpc/messages/cluster.js'
import type { RpcPair } from '../../support/rpc-pair.js'

const far = FAR.toString()

/** A node with a stream to another one, which is no member. */
async function setUp (): Promise<{ pair: RpcPair, view: View }> {
  const pair = await startRpcPair()
  const view = new View(NEAR.toString())
  await pair.near.network.peer(FAR).call(PING, undefined)
  return { pair, view }
}

describe('a peer with a stream', () => {
  it('that is no member loses it', async () => {
    const { pair: { near: { network: peers } }, view } = await setUp()
    expect(peers.asked().map(({ id }) => id)).to.deep.equal([far])
    endUnnotifiedStreams({ view, network: peers }, true)
    expect([peers.asked().map(({ id }) => id), peers.peer(far).openSince]).to.deep.equal([[], Infinity])
  })

  it('that is a member keeps it', async () => {
    const { pair: { near: { network: peers } }, view } = await setUp()
    view.put({ id: far, name: 'far', weight: 1, state: 'alive', incarnation: 0, since: 0, addresses: [] })
    endUnnotifiedStreams({ view, network: peers }, true)
    expect(peers.asked().map(({ id }) => id)).to.deep.equal([far])
  })

  it('that may hold a copy is notified, and keeps it until its lease has ended', async () => {
    const { pair: { clock, near: { network: peers }, far: { network: other } }, view } = await setUp()
    await other.peer(NEAR).call(PING, undefined)
    endUnnotifiedStreams({ view, network: peers }, true)
    expect(peers.asked().map(({ id }) => id)).to.deep.equal([far])
    await clock.advance(LEASE)
    endUnnotifiedStreams({ view, network: peers }, true)
    expect(peers.asked().map(({ id }) => id)).to.deep.equal([])
  })

  it('that may hold a copy loses its streams when only members are notified', async () => {
    const { pair: { near: { network: peers }, far: { network: other } }, view } = await setUp()
    await other.peer(NEAR).call(PING, undefined)
    endUnnotifiedStreams({ view, network: peers }, false)
    expect(peers.asked().map(({ id }) => id)).to.deep.equal([])
  })
})

describe('a member that did not acknowledge a removal', () => {
  const reason = new Error('it did not acknowledge')

  it('is in contact no more', async () => {
    const { pair: { clock, near: { network: peers }, far: { network: other } } } = await setUp()
    await other.peer(NEAR).call(PING, undefined)
    await clock.advance(2_000)
    peers.peer(FAR).avoid(reason, 0)
    expect(peers.peer(far).openSince).to.equal(Infinity)
  })

  it('stays in contact where that began after the removal did', async () => {
    const { pair: { clock, near: { network: peers }, far: { network: other } } } = await setUp()
    peers.peer(FAR).endStreams(new Error('they were apart'))
    await clock.advance(1_000)
    await Promise.all([peers.peer(FAR).call(PING, undefined), other.peer(NEAR).call(PING, undefined)])
    peers.peer(FAR).avoid(reason, 999)
    expect(peers.peer(far).openSince).to.equal(1_000)
  })

  it('does not where one of their streams is older', async () => {
    const { pair: { clock, near: { network: peers }, far: { network: other } } } = await setUp()
    await clock.advance(1_000)
    await other.peer(NEAR).call(PING, undefined)
    peers.peer(FAR).avoid(reason, 999)
    expect(peers.peer(far).openSince).to.equal(Infinity)
  })
})
