// Real nodes in place of each other, as in a deploy.

import { expect } from 'chai'
import { systemClock } from '../../src/util/clock.js'
import { bootstrap } from '../../src/index.js'
import { createFakeOrigin, createTestCluster } from '../../src/integrations/testing/index.js'
import { addressOf, startCluster, startNode, stopNodes } from '../support/nodes.js'
import { until } from '../support/until.js'
import type { Group, StandaloneGroupcache } from '../../src/index.js'

const KEYS = Array.from({ length: 300 }, (_, i) => `k${i}`)
/** Milliseconds after which a cluster is no new one any more. */
const A_WHILE = 10_000

describe('a node that hands over before it stops', () => {
  afterEach(stopNodes)

  it('goes on answering, and has nothing more to bring when it stops', async () => {
    const [first, second] = await startCluster(2, { handOver: { timeout: 60_000 } }) as [StandaloneGroupcache, StandaloneGroupcache]
    let loads = 0
    const options = {
      load: (key: string) => {
        loads++
        return key
      }
    }
    const [group, other] = [first, second].map(node => node.group('g', options)) as [Group<string>, Group<string>]
    await group.getMany(KEYS)
    const brought: number[] = []
    first.addEventListener('handover:progress', ({ detail: { isDone, taken, reason } }) => { if (isDone && reason === 'stop') brought.push(taken) })
    const own = group.stats().items
    await first.handOver()
    expect([other.stats().items, new Set(KEYS.map(key => group.owner(key).name))]).to.deep.equal([KEYS.length, new Set([second.name])])
    expect(await group.getMany(KEYS)).to.deep.equal(KEYS)
    await first.stop()
    expect(await other.getMany(KEYS)).to.deep.equal(KEYS)
    expect([loads, brought]).to.deep.equal([KEYS.length, [own]])
  })
})

describe('a node that starts before another one stops', function () {
  this.timeout(300_000)
  afterEach(stopNodes)

  it('[long] has nothing until then, and all of that one\'s keys and values after that: the ring of the others changes once', async () => {
    let loads = 0
    const options = {
      load: (key: string) => {
        loads++
        return key
      }
    }
    const first = await startNode()
    const discovery = [bootstrap([addressOf(first)])]
    const second = await startNode({ discovery })
    await Promise.all([first, second].map(node => node.ready({ members: 2 })))
    await Promise.all([first, second].map(node => node.group('g', options).getMany(KEYS)))
    const since = systemClock.now()
    await until(() => systemClock.now() - since > A_WHILE, { timeout: 2 * A_WHILE, what: 'the cluster is no new one' })

    let changes = 0
    first.addEventListener('ring:change', () => { changes++ })
    const owners = (): string[] => KEYS.map(key => first.group('g').owner(key).name)
    const before = owners()
    const third = await startNode({ discovery })
    const group = third.group('g', options)
    await third.ready({ members: 3 })
    await until(() => [first, second].every(({ members }) => members.length === 3), { what: 'all see all' })
    expect([changes, owners()]).to.deep.equal([0, before])
    expect(third.members.find(({ self }) => self)?.weight).to.equal(0)

    // the values come first, so nobody waits for a process that is busy with itself
    let early = 0
    second.addEventListener('handover:progress', ({ detail: { taken } }) => { if (changes === 0) early = taken })
    const { items } = second.group('g').stats()
    await second.stop()
    expect(early).to.equal(items)
    await until(() => first.members.length === 2, { what: 'the second one has gone' })
    expect(owners()).to.deep.equal(before.map(name => name === second.name ? third.name : name))
    expect(await group.getMany(KEYS)).to.deep.equal(KEYS)
    expect([changes, loads]).to.deep.equal([1, KEYS.length])
  })
})

describe('a node that is killed', () => {
  it('leaves the others their copies of its values, which removals still reach', async () => {
    const origin = createFakeOrigin({ value: key => `${key} at first` })
    await using cluster = await createTestCluster(3)
    const [reader, other] = cluster.group('g', { load: origin.load }) as [Group<string>, Group<string>]
    await until(async () => (await reader.getMany(KEYS)).every((value, i) => reader.peek(KEYS[i] as string) === value), { what: 'there are copies' })
    const lost = KEYS.filter(key => reader.owner(key).name === cluster.nodes[2]?.name)
    await cluster.kill(2)
    await cluster.settled()
    const keys = lost.filter(key => !reader.owner(key).self)
    expect(keys).to.have.length.above(10)
    expect(keys.map(key => reader.peek(key))).to.deep.equal(keys.map(key => `${key} at first`))
    await other.removeMany(keys)
    expect(keys.filter(key => reader.peek(key) !== undefined)).to.deep.equal([])
  })
})
