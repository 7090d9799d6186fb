// In virtual time: callers do not wait for members that come and go.

import { expect } from 'chai'
import { CONTACT_EXPECTED } from '../../src/cache/lease.js'
import { GENTLE_FOR } from '../../src/cluster/replicator.js'
import { HAND_OVER_DELAY } from '../../src/constants.js'
import { CalmCluster, KEYS, SETTLED } from '../support/sim/calm-cluster.js'

describe('beside a new owner that has not answered yet', () => {
  /** Two members have all values, and hear of a third one, which is busy with its start. */
  async function start (): Promise<{ cluster: CalmCluster, moved: string[], served: () => number[] }> {
    const cluster = new CalmCluster(1)
    const [a, b, newcomer] = cluster.nodes
    cluster.start(a, b)
    await cluster.run(SETTLED)
    for (const { group } of [a, b]) await cluster.done(group.getMany(KEYS))
    newcomer.start([])
    newcomer.freeze()
    for (const { membership } of [a, b]) membership.hear(newcomer.id, newcomer.membership.self)
    await cluster.run(1)
    const moved = KEYS.filter(key => a.core.view.owner(key) === newcomer.id)
    expect(moved.length).to.be.above(10)
    return { cluster, moved, served: () => [a, b].map(({ group }) => moved.filter(key => group.peek(key) !== undefined).length) }
  }

  it('former owners and holders of copies answer from memory, for a moment and no longer', async () => {
    const { cluster, moved, served } = await start()
    expect(served()).to.deep.equal([moved.length, moved.length])
    await cluster.run(CONTACT_EXPECTED)
    expect(served()).to.deep.equal([0, 0])
  })

  it('a further change of the ring does not begin that moment anew', async () => {
    const { cluster, served } = await start()
    const [a, b, , next] = cluster.nodes
    await cluster.run(CONTACT_EXPECTED)
    next.start([])
    next.freeze()
    for (const { membership } of [a, b]) membership.hear(next.id, next.membership.self)
    await cluster.run(1)
    expect(served()).to.deep.equal([0, 0])
  })

  it('a member that was alone does not answer with what it loaded then', async () => {
    const cluster = new CalmCluster(1)
    const [alone, other] = cluster.nodes
    for (const node of [alone, other]) node.start([])
    await cluster.done(alone.group.getMany(KEYS))
    other.freeze()
    alone.membership.hear(other.id, other.membership.self)
    await cluster.run(1)
    expect(new Set(KEYS.filter(key => alone.core.view.owner(key) === other.id).map(key => alone.group.peek(key)))).to.deep.equal(new Set([undefined]))
  })

  it('they answer with nothing whose removal has resolved', async () => {
    const { cluster, moved, served } = await start()
    await cluster.done(cluster.nodes[0].group.removeMany(moved))
    expect(served()).to.deep.equal([0, 0])
  })
})

describe('a member that stops', () => {
  /** @returns milliseconds until the other member has all values */
  async function stop (values: number, isAsked: boolean): Promise<number> {
    const cluster = new CalmCluster(1, { hot: false })
    const [going, other] = cluster.nodes
    cluster.start(going, other)
    await cluster.run(SETTLED)
    const keys = Array.from({ length: 2 * values }, (_, i) => `k${i}`).filter(key => going.core.view.owner(key) === going.id)
    await cluster.done(going.group.getMany(keys))
    const begin = cluster.now
    const leaving = going.leave()
    await cluster.run(SETTLED, () => other.group.stats().items > 0)
    if (isAsked) await cluster.done(other.core.network.peer(going.id).fetch(going.group.name, keys[0] as string, 'get'))
    await cluster.done(leaving)
    expect(other.group.stats().items).to.equal(keys.length)
    return cluster.now - begin
  }

  it('hands over at full speed while nobody asks it for values', async () => {
    expect(await stop(8_000, false)).to.be.below(GENTLE_FOR / 4)
  })

  it('leaves the others time for their callers while they ask, but not for long', async () => {
    expect(await stop(8_000, true)).to.be.within(GENTLE_FOR, 1.25 * GENTLE_FOR)
  })

  it('does not pause if it has many values', async () => {
    expect(await stop(22_000, true)).to.be.below(GENTLE_FOR / 2)
  })

  it('lets those who have asked it sort their values before it sends any', async () => {
    const cluster = new CalmCluster(1, { hot: false })
    const [going, other] = cluster.nodes
    cluster.start(going, other)
    await cluster.run(SETTLED)
    const keys = Array.from({ length: 2_000 }, (_, i) => `k${i}`).filter(key => going.core.view.owner(key) === going.id)
    await cluster.done(other.group.getMany(keys))
    const leaving = going.leave()
    await cluster.run(HAND_OVER_DELAY)
    expect(other.group.stats().items).to.equal(0)
    await cluster.done(leaving)
    expect(other.group.stats().items).to.equal(keys.length)
  })
})

describe('a member that is joined by another', () => {
  it('looks at the moved keys as their turn comes, and brings all values', async () => {
    const cluster = new CalmCluster(1, { hot: false })
    const [first, newcomer] = cluster.nodes
    cluster.start(first)
    await cluster.run(SETTLED)
    const keys = Array.from({ length: 8_000 }, (_, i) => `k${i}`)
    await cluster.done(first.group.getMany(keys))
    cluster.start(newcomer)
    await cluster.run(30_000)
    const moved = keys.filter(key => first.core.view.owner(key) === newcomer.id).length
    expect(newcomer.group.stats().items).to.equal(moved)
    expect(first.mostQueued).to.be.below(moved / 3)
  })
})
