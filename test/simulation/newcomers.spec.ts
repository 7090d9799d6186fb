// In virtual time: new processes, and the removals from before they joined.

import { expect } from 'chai'
import { STALL_TIME } from '../../src/cache/model/patience.ts'
import { MAX_LOGGED_REMOVALS } from '../../src/cache/rpc/limits.ts'
import { CATCH_UP, type Report } from '../../src/cache/rpc/messages/invalidation.ts'
import { Peer } from '../../src/cache/rpc/peer.ts'
import { patch } from '../support/patch.ts'
import { CalmCluster, KEYS, SETTLED, overflowLog } from '../support/sim/calm-cluster.ts'
import { expectOutcome } from '../support/sim/scenario.ts'
import { replacementMeetsRemover } from '../support/sim/scenarios/transfers.ts'
import type { Versioned } from '../support/sim/origin.ts'

describe('a member that joins after many removals', () => {
  it('gets each of them about once, however many members it asks', async () => {
    const cluster = new CalmCluster(1)
    const [a, b, c, d, newcomer] = cluster.nodes
    cluster.start(a, b, c, d)
    await cluster.run(SETTLED)
    const tags = Array.from({ length: 3_000 }, (_, i) => `order:${i}`)
    await cluster.done(a.group.removeByTag(tags))
    let reported = 0
    const undo = patch(Peer, 'call', original => async function (this: Peer, message, ...rest) {
      const answer = await original.call(this, message, ...rest)
      if (message.name === CATCH_UP.name) reported += (answer as Report).missed.length
      return answer as never
    })
    cluster.start(newcomer)
    await cluster.run(SETTLED).finally(undo)
    expect(newcomer.core.coherence.catchUp.isComplete).to.equal(true)
    expect(reported).to.be.within(tags.length, 1.2 * tags.length)
  })

  it('asks the others in time, although the first answer is late and their records are missing', async () => {
    const cluster = new CalmCluster(1)
    const [a, b, c, newcomer] = cluster.nodes
    cluster.start(a, b, c)
    await cluster.run(SETTLED)
    await cluster.done(a.group.removeByTag(Array.from({ length: 3_000 }, (_, i) => `order:${i}`)))
    cluster.start(newcomer)
    const { view, context: { network } } = newcomer.core
    Object.assign(view, { versionOf: () => undefined })
    const asked = new Set<Peer>()
    const firstAnswer = Promise.withResolvers<void>()
    const undo = patch(Peer, 'call', original => async function (this: Peer, message, ...rest) {
      const isFirst = asked.size === 0
      if (message.name === CATCH_UP.name && network.peer(this.id) === this) {
        asked.add(this)
        if (isFirst) await firstAnswer.promise
      }
      return await original.call(this, message, ...rest) as never
    })
    try {
      await cluster.run(SETTLED, () => asked.size > 0)
      await cluster.run(0.8 * STALL_TIME)
      firstAnswer.resolve()
      await cluster.run(0.5 * STALL_TIME)
    } finally {
      undo()
    }
    expect(asked.size).to.equal(3)
  })
})

describe('a set at a member that has just joined', () => {
  /** Returns as soon as the newcomer sees all members, which had removed the keys a moment before. */
  async function join (): Promise<{ cluster: CalmCluster, values: Versioned[], reloads: () => Promise<number> }> {
    const cluster = new CalmCluster(1)
    const [a, b, c, newcomer] = cluster.nodes
    cluster.start(a, b, c)
    await cluster.run(SETTLED)
    const values = await cluster.done(a.group.getMany(KEYS))
    await cluster.done(a.group.removeMany(KEYS))
    cluster.start(newcomer)
    await cluster.run(SETTLED, () => newcomer.core.view.size === 4)
    const loads = (): number => [a, b, c, newcomer].reduce((sum, { group }) => sum + group.stats().loads, 0)
    async function reloads (): Promise<number> {
      await cluster.run(2_000)
      const before = loads()
      await cluster.done(b.group.getMany(KEYS))
      return loads() - before
    }
    return { cluster, values, reloads }
  }

  it('is not undone by an earlier removal that the member hears of late', async () => {
    const { cluster, values, reloads } = await join()
    await cluster.done(Promise.all(KEYS.map((key, i) => cluster.nodes[3].group.set(key, values[i] as Versioned))))
    expect(await reloads()).to.equal(0)
  })

  it('is undone by a removal that was called after it', async () => {
    const { cluster, values, reloads } = await join()
    const { group } = cluster.nodes[3]
    await cluster.done(
      Promise.all([...KEYS.map((key, i) => group.set(key, values[i] as Versioned)), group.removeMany(KEYS)])
    )
    expect(await reloads()).to.equal(KEYS.length)
  })
})

describe('a member that joins just after a removal, which another member passes on later', () => {
  for (const how of ['clear', 'removeByTag'] as const) {
    it(`keeps the values that were set after ${how}`, async () => {
      const cluster = new CalmCluster(1, {}, 'callers')
      const [a, b, late, newcomer] = cluster.nodes
      cluster.start(a, b, late)
      await cluster.run(SETTLED)
      const heal = cluster.cut([a, b, newcomer], [late])
      await cluster.run(SETTLED)
      await cluster.done(how === 'clear' ? a.group.clear() : a.group.removeByTag('all'))
      const values = KEYS.map(key => ({ key, version: 1, source: 0 }))
      await cluster.done(Promise.all(values.map(value => a.group.set(value.key, value, { tags: ['all'] }))))
      newcomer.skipJoining()
      cluster.start(newcomer)
      await cluster.run(SETTLED)
      expect(newcomer.group.stats().items).to.be.above(0)
      heal()
      await cluster.run(60_000, () => late.core.view.size === 4)
      await cluster.run(SETTLED)
      expect(await cluster.done(b.group.getMany(KEYS))).to.deep.equal(values)
    })
  }
})

describe('a set of a key that a join has not moved', () => {
  it('does not wait for a frozen member that has owned the key before', async () => {
    const cluster = new CalmCluster(1, {}, 'callers')
    const [owner, frozen, newcomer] = cluster.nodes
    cluster.start(owner, frozen)
    await cluster.run(SETTLED)
    newcomer.skipJoining()
    cluster.start(newcomer)
    await cluster.run(SETTLED, () => owner.core.view.ownerCount === 3)
    frozen.freeze()
    const key = KEYS.find(
      key => owner.group.owner(key).self && owner.core.view.ringOf('g').successor(key) === frozen.id
    ) as string
    const begin = cluster.now
    await cluster.done(owner.group.set(key, { key, version: 1, source: 0 }, { wait: 'owner' }))
    expect(cluster.now - begin).to.be.below(200)
  })
})

describe('a holder that has just joined, while another member is frozen', () => {
  for (const skipsJoin of [false, true]) {
    it(`has the replica of a set whose owner crashes${skipsJoin ? ', if it skips the join' : ''}`, async () => {
      const cluster = new CalmCluster(1, { copies: 2 })
      const [a, owner, frozen, holder] = cluster.nodes
      cluster.start(a, owner, frozen)
      await cluster.run(SETTLED)
      const values = await cluster.done(a.group.getMany(KEYS))
      if (skipsJoin) holder.skipJoining()
      cluster.start(holder)
      await cluster.run(SETTLED, () => holder.core.view.has(frozen.id))
      // with the default join, it holds no replicas until it has its position
      if (!skipsJoin) await cluster.run(SETTLED, () => holder.core.view.ownerCount === 4)
      frozen.freeze()
      await cluster.run(100)
      const key = KEYS.find(
        key => owner.group.owner(key).self && owner.core.view.ringOf('g').successor(key) === holder.id
      ) as string
      void owner.group.set(key, values[KEYS.indexOf(key)] as Versioned)
      await cluster.run(100)
      owner.crash()
      await cluster.run(600)
      frozen.thaw('as it came')
      await cluster.run(SETTLED)
      await cluster.done(a.group.get(key))
      expect(cluster.origin.loads).to.have.length(KEYS.length)
    })
  }
})

describe('where logs of removals are full', () => {
  it('two newcomers that have found each other first take the values of those that they replace', async () => {
    const cluster = new CalmCluster(2, { copies: 2 })
    const [a, b, c, first, second] = cluster.nodes
    cluster.start(a, b, c)
    await cluster.run(SETTLED)
    for (const remover of [a, b]) await overflowLog(cluster, remover)
    await cluster.done(a.group.getMany(KEYS))
    await cluster.run(90_000)
    const heal = cluster.cut([a, b, c], [first, second])
    cluster.start(first, second)
    await cluster.done(first.group.getMany(KEYS.map(key => `new ${key}`)))
    await cluster.run(1_000)
    heal()
    await cluster.run(15_000)
    expect(
      Math.max(...[first, second].map(({ core }) => core.coherence.catchUp.emptiedAt)),
      'they cannot know that their own values are good'
    ).to.be.above(0)
    for (const old of [a, b, c]) await cluster.done(old.leave())
    const loads = (): number => first.group.stats().loads + second.group.stats().loads
    const before = loads()
    await cluster.done(first.group.getMany(KEYS))
    expect(loads() - before).to.equal(0)
  })

  it('a replacement serves nothing that the other side of a partition had removed', async () => {
    const more = Array.from({ length: MAX_LOGGED_REMOVALS + 1 }, (_, i) => `absent ${i}`)
    await expectOutcome(replacementMeetsRemover(more), 1, 'no violation')
  })
})

describe('a member that had to drop everything when it joined', () => {
  it('takes the values of a member that stops half a minute later', async () => {
    const cluster = new CalmCluster(1, { hot: false })
    const [a, b, newcomer] = cluster.nodes
    cluster.start(a, b)
    await cluster.run(SETTLED)
    cluster.start(newcomer)
    await cluster.run(SETTLED, () => a.core.view.ownerCount === 3)
    newcomer.core.coherence.catchUp.dropAll()
    await cluster.done(a.group.getMany(KEYS))
    await cluster.run(30_000)
    await cluster.done(a.leave())
    await cluster.done(b.group.getMany(KEYS))
    expect(cluster.origin.loads).to.have.length(KEYS.length)
  })
})
