// Groups that only some members have: a web process has pages, a worker has jobs.

import { expect } from 'chai'
import { until } from '../support/until.js'
import { createFakeOrigin, createTestCluster } from '../../src/integrations/testing/index.js'
import type { Group, StandaloneGroupcache } from '../../src/index.js'
import type { FakeOrigin, TestCluster } from '../../src/integrations/testing/index.js'

const KEYS = Array.from({ length: 60 }, (_, i) => `key-${i}`)

describe('a group that not all members have', () => {
  let cluster: TestCluster
  afterEach(() => cluster.stop())

  const pagesAt = (index: number, { load }: FakeOrigin<string>): Group<string> => (cluster.nodes[index] as StandaloneGroupcache).group('pages', { load, hot: false })

  it('keeps each key for its ttl, also those that would be the other members\'', async () => {
    cluster = await createTestCluster(3)
    const origin = createFakeOrigin()
    const [web, other] = [pagesAt(0, origin), pagesAt(1, origin)]
    cluster.nodes[2]?.group('jobs', { load: key => key })
    await Promise.all([web, other].map(group => group.getMany(KEYS)))
    await until(() => KEYS.every(key => [web, other].every(group => group.owner(key).name !== 'n2')), { what: 'that the worker owns no page' })
    const loads = origin.totalCalls
    expect(loads).to.equal(KEYS.length)
    for (const group of [web, other]) await group.getMany(KEYS)
    expect(origin.totalCalls).to.equal(loads)
    await other.remove(KEYS[0] as string)
    await web.get(KEYS[0] as string)
    expect(origin.totalCalls).to.equal(loads + 1)
  })

  it('stays where it is when a member joins that has it not, and is shared with it once it has: nothing is loaded again', async () => {
    cluster = await createTestCluster(1)
    const origin = createFakeOrigin()
    const web = pagesAt(0, origin)
    await web.getMany(KEYS)
    await cluster.add()
    await cluster.settled()
    expect(KEYS.filter(key => web.owner(key).name === 'n1')).to.deep.equal([])
    expect(web.stats().items).to.equal(KEYS.length)
    const late = pagesAt(1, origin)
    await until(() => KEYS.some(key => web.owner(key).name === 'n1'), { what: 'that the worker owns some' })
    await cluster.settled()
    expect(await late.getMany(KEYS)).to.deep.equal(await web.getMany(KEYS))
    expect(origin.totalCalls).to.equal(KEYS.length)
    expect(late.stats().items).to.be.greaterThan(0)
  })
})
