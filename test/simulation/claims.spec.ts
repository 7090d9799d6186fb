// In virtual time: a claim that waits when a stream breaks, or the ring changes, holds up nobody, and is nobody's
// twice.

import { expect } from 'chai'
import { CalmCluster } from '../support/sim/calm-cluster.ts'
import { breakStreams, loseClaimMessages } from '../support/sim/lost-messages.ts'
import type { Claim } from '../../src/index.ts'
import type { Versioned } from '../support/sim/origin.ts'
import type { SimNode } from '../support/sim/sim-node.ts'

const SEED = 1
const KEYS = Array.from({ length: 1_000 }, (_, i) => `k${i}`)
/** Until all know of each other. */
const WARM_UP = 4_000
/** Until what was asked is known everywhere, and far less than a claim may last. */
const MOMENT = 100

describe('a claim that waits for another one, in virtual time', () => {
  const claimed = async (node: SimNode, key: string): Promise<Claim<Versioned>> => {
    const claim = await node.group.claim(key)
    if ('value' in claim) throw new Error(`expected a claim, got ${claim.value.key}`)
    return claim
  }

  it('is granted to its caller even if the stream broke meanwhile', async () => {
    const cluster = new CalmCluster(SEED, {}, 'callers')
    const [owner, first, second] = cluster.nodes
    cluster.start(owner, first, second)
    await cluster.run(WARM_UP)
    const key = KEYS.find(key => owner.core.view.owner(key) === owner.id) as string
    const claim = await cluster.done(claimed(first, key))
    const next = claimed(second, key)
    await cluster.run(MOMENT)
    breakStreams(owner, second)
    await cluster.run(MOMENT)
    claim.release()
    const releasedAt = cluster.now
    await cluster.done(next)
    expect(cluster.now - releasedAt).to.be.at.most(MOMENT)
  })

  for (const losses of [1, 2]) {
    it(`is granted soon even if the answer to the earlier claim was lost ${losses} times`, async () => {
      const cluster = new CalmCluster(SEED, {}, 'callers')
      const [owner, first, second] = cluster.nodes
      cluster.start(owner, first, second)
      await cluster.run(WARM_UP)
      const key = KEYS.find(key => owner.core.view.owner(key) === owner.id) as string
      const left = loseClaimMessages(owner, first, { answers: losses })
      const claim = await cluster.done(claimed(first, key))
      claim.release()
      const releasedAt = cluster.now
      await cluster.done(claimed(second, key))
      expect(left.answers).to.equal(0)
      expect(cluster.now - releasedAt).to.be.at.most(losses * MOMENT)
    })
  }

  it('is granted soon even if the earlier claim\'s request and its release were lost', async () => {
    const cluster = new CalmCluster(SEED, {}, 'callers')
    const [owner, first, second] = cluster.nodes
    cluster.start(owner, first, second)
    await cluster.run(WARM_UP)
    const key = KEYS.find(key => owner.core.view.owner(key) === owner.id) as string
    const left = loseClaimMessages(owner, first, { requests: 1, results: 2 })
    const claim = await cluster.done(claimed(first, key))
    claim.release()
    await cluster.run(WARM_UP, () => left.results === 0)
    const lostAt = cluster.now
    await cluster.done(claimed(second, key))
    expect(left).to.include({ requests: 0, results: 0 })
    expect(cluster.now - lostAt).to.be.at.most(4 * MOMENT)
  })

  it('is granted by the new owner of the key, to one caller at a time', async () => {
    const cluster = new CalmCluster(SEED, {}, 'callers')
    const [owner, first, second, newcomer] = cluster.nodes
    cluster.start(owner, first, second)
    await cluster.run(WARM_UP)
    const before = KEYS.filter(key => owner.core.view.owner(key) === owner.id)
    // which keys will be its own is known when it is there, and claims are to be older
    const claims = await cluster.done(Promise.all(before.map(key => claimed(first, key))))
    const held = new Set<string>()
    const twice: string[] = []
    const wait = async (node: SimNode, key: string): Promise<void> => {
      await claimed(node, key)
      if (held.has(key)) twice.push(key)
      held.add(key)
    }
    const waiting = before.map(key => wait(second, key))
    await cluster.run(MOMENT)
    cluster.start(newcomer)
    await cluster.run(WARM_UP)
    const moved = before.filter(key => owner.core.view.owner(key) === newcomer.id)
    expect(moved).to.not.have.length(0)
    for (const claim of claims) claim.release()
    await cluster.done(Promise.all(waiting))
    for (const key of moved) void wait(newcomer, key)
    await cluster.run(MOMENT)
    expect(twice).to.deep.equal([])
  })
})
