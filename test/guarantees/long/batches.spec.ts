// Lists with thousands of keys.

import { expect } from 'chai'
import { sharedCluster, startCluster, useVirtualTime } from '../../support/virtual-cluster.ts'

describe('getMany and getManySettled', () => {
  useVirtualTime()

  it('take 10,000 keys, and so does removeMany', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const { a } = await cluster.group({ load: key => key })
    const keys = cluster.keys(10_000, 'b')
    for (let i = 0; i < 2; i++) expect(await a.getMany(keys)).to.deep.equal(keys)
    await a.removeMany(keys)
    expect(a.stats()).to.include({ peerGets: 10_000, hotHits: 10_000, hotItems: 0 })
  })
})

describe('lists at a member that has just joined', () => {
  useVirtualTime()

  it('load nothing again, ' +
    'even if one tick wants more keys of the previous owner than fit in a request', async () => {
    const cluster = await startCluster<'a' | 'b'>(['a'])
    let loaded = 0
    const groups = await cluster.group({ loadMany: keys => { loaded += keys.length; return keys } })
    const keys = cluster.keys(17_000, 'b')
    await groups.a.getMany(keys)
    await cluster.add('b')
    const lists = Array.from({ length: 17 }, (_, i) => groups.b.getMany(keys.slice(i * 1_000, (i + 1) * 1_000)))
    expect((await Promise.all(lists)).flat()).to.deep.equal(keys)
    expect(loaded).to.equal(keys.length)
  })
})
