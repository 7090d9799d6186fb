// A process that has a group without its loader, as a queue worker that removes what its jobs change, beside processes that load it.

import { expect } from 'chai'
import { createTestCluster } from '../../src/integrations/testing/index.js'
import { rejection } from '../support/thrown.js'
import { until } from '../support/until.js'
import type { Group } from '../../src/index.js'
import type { TestCluster } from '../../src/integrations/testing/index.js'

interface User { id: string, by: number }

/** Two web processes, and a worker whose group has no loader. */
function members (cluster: TestCluster, loads: string[] = [], ttl = 3_600_000): { web: Array<Group<User>>, worker: Group<User>, ids: string[] } {
  const web = [0, 1].map(by => cluster.nodes[by]?.group<User>('users', { ttl, load: async id => { loads.push(id); return { id, by } } }) as Group<User>)
  const worker = cluster.nodes[2]?.group<User>('users') as Group<User>
  return { web, worker, ids: [0, 1, 2].flatMap(owner => [0, 1, 2, 3].map(nth => cluster.keyOwnedBy(owner, nth))) }
}

describe('a process without the loader of a group that others load', () => {
  it('owns none of its keys: values come from the first get on, and live as long as they may', async () => {
    await using cluster = await createTestCluster(3)
    const loads: string[] = []
    const { web, worker, ids } = members(cluster, loads)
    // no news of the worker's group has come yet
    for (const users of web) expect((await users.getMany(ids)).map(user => user.id)).to.deep.equal(ids)
    await cluster.settled()
    await until(() => [...web, worker].every(users => ids.every(id => users.owner(id).name !== 'n2')))
    for (const users of web) await users.getMany(ids)
    const before = loads.length
    // longer than what is loaded in place of an owner
    cluster.clock.advance(30_000)
    for (const users of [...web, worker]) expect((await users.getMany(ids)).map(user => user.id)).to.deep.equal(ids)
    expect(loads).to.have.length(before)
    await worker.removeMany(ids)
    await web[0]?.getMany(ids)
    expect(loads).to.have.length(before + ids.length)
  })

  it('has them from its own first get on, before anybody has told who loads them, and asks in vain no longer than that', async () => {
    await using cluster = await createTestCluster(3)
    const loads: string[] = []
    const { worker, ids } = members(cluster, loads)
    expect((await worker.getMany(ids)).map(user => user.id)).to.deep.equal(ids)
    expect(loads).to.have.length(ids.length)
    const [alone] = cluster.group<string>('set only')
    expect(await alone?.get('k')).to.equal(undefined)
    await until(async () => { const { peerGets } = alone?.stats() ?? { peerGets: 1 }; await alone?.get(cluster.keyOwnedBy(0)); return alone?.stats().peerGets === peerGets })
  })

  it('sets values that live as long as those that are loaded, unless it says otherwise', async () => {
    await using cluster = await createTestCluster(3)
    const { web, worker, ids } = members(cluster, [], 60_000)
    const [id = ''] = ids
    // to all of them: who has not heard of it yet passes what is set on to the worker
    await until(() => [...web, worker].every(users => ids.every(id => users.owner(id).name !== 'n2')))
    for (const id of ids) await worker.set(id, { id, by: 2 })
    expect((await web[0]?.getEntry(id))?.ttl).to.be.within(50_000, 60_000)
    cluster.clock.advance(60_001)
    expect((await web[0]?.getMany(ids))?.every(({ by }) => by < 2)).to.equal(true)
    await worker.set(id, { id, by: 2 }, { ttl: 500_000 })
    expect((await web[0]?.getEntry(id))?.ttl).to.be.within(440_000, 500_000)
  })

  it('is told of a failed load, and may make the value itself', async () => {
    await using cluster = await createTestCluster(2)
    cluster.nodes[0]?.group('users', { load: async () => { throw new Error('the database is down') } })
    const worker = cluster.nodes[1]?.group<string>('users') as Group<string>
    await until(() => worker.owner('1').name === 'n0' && worker.owner(cluster.keyOwnedBy(1)).name === 'n0')
    expect(await rejection(worker.get('1'))).to.include({ name: 'LoadError' })
    expect(await worker.getOrSet('1', () => 'made here')).to.equal('made here')
  })

  it('owns them as soon as it has a loader, too', async () => {
    await using cluster = await createTestCluster(3)
    const { web, worker, ids } = members(cluster)
    const key = cluster.keyOwnedBy(2)
    await until(() => [...web, worker].every(users => ids.every(id => users.owner(id).name !== 'n2')))
    cluster.nodes[2]?.group<User>('users', { replace: true, ttl: 3_600_000, load: async id => ({ id, by: 2 }) })
    // each member hears of the loader in its own time, and until then it takes another member for the owner
    await until(() => [...web, worker].every(users => users.owner(key).name === 'n2'))
    expect(await web[0]?.get(key)).to.deep.equal({ id: key, by: 2 })
  })

  it('owns its share of a group that nobody loads', async () => {
    await using cluster = await createTestCluster(2)
    const groups = cluster.group<string>('set only')
    await cluster.settled()
    const key = cluster.keyOwnedBy(1)
    await groups[0]?.set(key, 'there')
    expect([groups[0]?.owner(key).name, await groups[1]?.get(key)]).to.deep.equal(['n1', 'there'])
  })
})

describe('settings of a group that differ', () => {
  it('are named once by each process, with the member that has others', async () => {
    const warnings: Error[] = []
    const listen = (warning: Error & { code?: string }): void => { if (warning.code === 'GROUPCACHE_SETTINGS_DIFFER') warnings.push(warning) }
    process.on('warning', listen)
    try {
      await using cluster = await createTestCluster(2)
      cluster.group('same', () => ({ ttl: 1_000, load: async key => key }))
      cluster.group('with and without', index => index === 0 ? { ttl: 1_000, load: async (key: string) => key } : {})
      cluster.group('different', index => ({ ttl: 1_000 * (index + 1), load: async key => key }))
      await until(() => warnings.length >= 2)
      await cluster.settled()
      expect(warnings.map(({ message }) => message.split(', so')[0]).sort()).to.deep.equal(['group "different" has other settings at member "n0"', 'group "different" has other settings at member "n1"'])
      expect(warnings.map(({ message }) => message).join()).to.include('ttl is 1000 here and 2000 there')
    } finally {
      process.off('warning', listen)
    }
  })
})
