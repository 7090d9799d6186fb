// In virtual time: new processes that have taken over values before they meet members whose logs of removals are full.

import { expect } from 'chai'
import { MAX_LOGGED_REMOVALS } from '../../src/util/constants.js'
import { CalmCluster, KEYS, SETTLED, overflowLog } from '../support/sim/calm-cluster.js'
import { expectOutcome } from '../support/sim/scenario.js'
import { replacementMeetsRemover } from '../support/sim/scenarios/transfers.js'

describe('where logs of removals are full', () => {
  it('two newcomers that have found each other first take the values of those that they replace', async () => {
    const cluster = new CalmCluster(2, { copies: 2 })
    const [a, b, c, first, second] = cluster.nodes
    cluster.start(a, b, c)
    await cluster.run(SETTLED)
    await overflowLog(cluster, a)
    await cluster.done(a.group.getMany(KEYS))
    await cluster.run(90_000)
    const heal = cluster.cut([a, b, c], [first, second])
    cluster.start(first, second)
    await cluster.done(first.group.getMany(KEYS.map(key => `new ${key}`)))
    await cluster.run(1_000)
    heal()
    await cluster.run(15_000)
    expect(first.core.coherence.catchUp.drops + second.core.coherence.catchUp.drops, 'they cannot know that their own values are good').to.be.above(0)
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
