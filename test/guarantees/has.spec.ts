import { expect } from 'chai'
import { startCluster, useVirtualTime } from '../support/virtual-cluster.ts'

describe('has()', () => {
  useVirtualTime()

  it('is false for a stale value that gets still return', async () => {
    const cluster = await startCluster(['a', 'b'])
    const { a, b } = await cluster.group({ load: undefined, staleWhileRevalidate: '1h' })
    await a.set('k', 'v')
    await a.expire('k')
    expect([await a.has('k'), await b.has('k'), await a.get('k')]).to.deep.equal([false, false, 'v'])
  })

  it('is true for a value that has not reached its new owner yet, and loads nothing', async () => {
    const cluster = await startCluster<'a' | 'b'>(['a'])
    const groups = await cluster.group()
    const [key, missing] = cluster.keys(2, 'b') as [string, string]
    await groups.a.get(key)
    await cluster.add('b')
    const answers = await Promise.all([groups.a.has(key), groups.b.has(key), groups.b.has(missing)])
    expect([answers, groups.b.stats().items, cluster.loads.length]).to.deep.equal([[true, true, false], 0, 1])
  })

  it('is true for the replica of an owner that has just been killed', async () => {
    const cluster = await startCluster(['a', 'b', 'c'])
    const { a } = await cluster.group({ copies: 2 })
    const keys = [cluster.key('c', 'a'), cluster.key('c', 'b')]
    await a.setMany(keys.map(key => [key, 'set']))
    const killed = cluster.kill('c')
    expect(await Promise.all(keys.map(key => a.has(key)))).to.deep.equal([true, true])
    await killed
  })
})
