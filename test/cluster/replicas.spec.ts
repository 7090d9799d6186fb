// Second copies between real members: what one of them had that is killed is still there.

import { expect } from 'chai'
import { bootstrap } from '../../src/index.js'
import { stopClusters, testCluster } from '../support/clusters.js'
import { addressOf, startCluster, startNode, stopNodes } from '../support/nodes.js'
import { thrownBy } from '../support/thrown.js'
import { until } from '../support/until.js'
import type { Group, GroupOptions } from '../../src/index.js'
import type { TestCluster } from '../../src/integrations/testing/index.js'

const KEYS = Array.from({ length: 300 }, (_, i) => `key-${i}`)

describe('with copies: 2', () => {
  let cluster: TestCluster
  let groups: Array<Group<string>>
  let loaded: string[]

  afterEach(stopClusters)
  afterEach(stopNodes)

  async function start (options: GroupOptions<string>, members = 3): Promise<void> {
    loaded = []
    cluster = await testCluster(members)
    groups = cluster.group<string>('g', { copies: 2, ...options })
  }

  const load = (key: string): string => {
    loaded.push(key)
    return `value of ${key}`
  }

  /** Waits until each value has its replica. */
  async function copied (): Promise<void> {
    const sum = (name: 'items' | 'secondItems'): number => cluster.live.reduce((sum, i) => sum + (groups[i]?.stats()[name] ?? 0), 0)
    await until(() => sum('secondItems') === KEYS.length && sum('items') === KEYS.length, { what: 'a second copy of each value' })
  }

  it('a zone has its replicas in another one, whether an option or the environment names it', async () => {
    process.env.GROUPCACHE_ZONE = 'here'
    const nodes = await startCluster(2).finally(() => { delete process.env.GROUPCACHE_ZONE })
    nodes.push(await startNode({ name: 'far', zone: 'there', discovery: [bootstrap(nodes.map(addressOf))] }))
    await Promise.all(nodes.map(node => node.ready({ members: 3 })))
    loaded = []
    const [first, second, far] = nodes.map(node => node.group<string>('g', { copies: 2, hot: false, load })) as [Group<string>, Group<string>, Group<string>]
    await until(async () => {
      await first.getMany(KEYS)
      return far.stats().items + far.stats().secondItems === KEYS.length && first.stats().secondItems + second.stats().secondItems === far.stats().items
    }, { what: 'each value in both zones' })
    expect(far.stats().secondItems).to.equal(first.stats().items + second.stats().items)
  })

  it('a member that is killed takes nothing with it: no value is loaded again, nor is one that was set lost', async () => {
    await start({ load })
    await groups[0]?.getMany(KEYS)
    await copied()
    for (const victim of [1, 2]) {
      await cluster.kill(victim)
      expect(await groups[0]?.getMany(KEYS)).to.deep.equal(KEYS.map(key => `value of ${key}`))
      await cluster.settled()
      // with one left there is nobody who could have it
      if (cluster.live.length > 1) await copied()
    }
    expect(loaded).to.have.length(KEYS.length)
  })

  it('two that are killed at once take with them what nobody else had, and nothing else', async () => {
    await start({ load, hot: false }, 5)
    await groups[0]?.getMany(KEYS)
    await copied()
    const victims = [1, 2]
    const names = victims.map(i => cluster.nodes[i]?.name)
    const onlyThere = await Promise.all(KEYS.map(async key => {
      const { owner, secondAt } = await (groups[0] as Group<string>).locate(key)
      return [owner, ...secondAt].every(({ name }) => names.includes(name))
    }))
    loaded = []
    await Promise.all(victims.map(i => cluster.kill(i)))
    expect(await groups[0]?.getMany(KEYS)).to.deep.equal(KEYS.map(key => `value of ${key}`))
    const lost = KEYS.filter((_, i) => onlyThere[i])
    expect(lost).to.not.have.length(0)
    expect(loaded.toSorted()).to.deep.equal(lost.toSorted())
  })

  it('nor is it in a group without a loader, at once after set() has resolved', async () => {
    await start({})
    await groups[0]?.setMany(KEYS.map(key => [key, `value of ${key}`] as const))
    await cluster.kill(1)
    expect(await groups[2]?.getMany(KEYS)).to.deep.equal(KEYS.map(key => `value of ${key}`))
    const key = cluster.keyOwnedBy(0)
    await groups[2]?.set(key, 'new', { wait: 'owner' })
    await cluster.kill(0)
    expect(await groups[2]?.get(key)).to.equal('new')
  })

  it('what was removed, by its key or its tag or with its group, has no replica, and a ttl is that of the value', async () => {
    await start({ load: (key, { setTags, setTtl }) => { setTags([key.slice(-1)]); if (key.endsWith('3')) setTtl(60_000); return load(key) } })
    await groups[0]?.getMany(KEYS)
    await copied()
    const second = async (key: string): Promise<number> => (await (groups[0] as Group<string>).locate(key)).secondAt.length
    expect([await second('key-1'), await second('key-12'), await second('key-13')]).to.deep.equal([1, 1, 1])
    await groups[0]?.remove('key-1')
    await groups[1]?.removeByTag('2')
    expect([await second('key-1'), await second('key-12'), await second('key-13')]).to.deep.equal([0, 0, 1])
    cluster.clock.advance(60_000)
    await cluster.kill(1)
    await groups[0]?.getMany(KEYS)
    expect(new Set(loaded.slice(KEYS.length).map(key => key.slice(-1))), 'what was loaded again').to.deep.equal(new Set(['1', '2', '3']))
    await groups[0]?.clear()
    expect(groups[0]?.stats().secondItems).to.equal(0)
  })

  it('replicas make way for all that is not one', async () => {
    await start({ load: key => load(key).padEnd(1_000), maxBytes: 190_000, hot: false })
    await groups[0]?.getMany(KEYS)
    await until(() => groups.every(group => group.stats().secondBytes > 0), { what: 'second copies' })
    for (const group of groups) {
      const { bytes, secondBytes, evictions } = group.stats()
      expect(bytes + secondBytes).to.be.at.most(190_000)
      expect(evictions).to.equal(0)
    }
  })

  it('is one of two numbers of copies', async () => {
    await start({})
    for (const copies of [0, 3, 1.5, '2']) expect(thrownBy(() => cluster.group('other', { copies: copies as 1 }))).to.include({ name: 'InvalidParametersError' }).and.have.property('message').that.includes('copies: expected a whole number from 1 to 2, got')
  })
})
