// Members that own no keys: they ask, and make values where the owner cannot.

import { expect } from 'chai'
import { createTestCluster } from '../../src/integrations/testing/index.js'
import { until } from '../support/until.js'
import type { Group } from '../../src/index.js'

const KEYS = Array.from({ length: 100 }, (_, i) => `k${i}`)

describe('a member of weight 0', () => {
  it('owns no keys, and its loader runs once for the cluster, where the owner has none', async () => {
    // n0 and n1 keep values, and have no loader
    await using cluster = await createTestCluster(4, { member: index => ({ weight: index < 2 ? 1 : 0 }) })
    const loads: string[] = []
    const groups = cluster.group<string>('g', index => index < 2 ? {} : { ttl: 3_600_000, load: async (key, { setTags }) => { loads.push(key); setTags(['all']); return `${key} from n${index}` } }) as [Group<string>, Group<string>, Group<string>, Group<string>]
    await cluster.settled()
    expect(cluster.nodes.map(({ members }) => members.length)).to.deep.equal([4, 4, 4, 4])
    const values = await groups[2].getMany(KEYS)
    expect(values.every((value, i) => new RegExp(`^${KEYS[i]} from n[23]$`).test(value))).to.equal(true)
    for (const group of groups) expect(await group.getMany(KEYS)).to.deep.equal(values)
    expect(loads).to.have.length(KEYS.length)
    expect(new Set(KEYS.map(key => groups[3].owner(key).name))).to.deep.equal(new Set(['n0', 'n1']))
    expect(groups.slice(2).map(group => group.stats().items)).to.deep.equal([0, 0])
    expect(groups[0].stats().items + groups[1].stats().items).to.equal(KEYS.length)
    await groups[3].removeByTag('all')
    await groups[3].getMany(KEYS)
    expect(await groups[0].get('a key of its own')).to.match(/^a key of its own from n[23]$/)
    await until(() => loads.length === 2 * KEYS.length + 1)
  })
})
