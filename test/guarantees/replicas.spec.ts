import { expect } from 'chai'
import { startCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { eventually, sleep } from '../support/virtual-time.ts'

const KEYS = Array.from({ length: 60 }, (_, i) => `k${i}`)

describe('with copies: 2,', () => {
  useVirtualTime()

  it('replicas are in another zone, which an option or GROUPCACHE_ZONE names', async () => {
    process.env.GROUPCACHE_ZONE = 'here'
    const cluster = await startCluster(['a', 'b', 'far'], name => name === 'far' ? { zone: 'there' } : {})
      .finally(() => { delete process.env.GROUPCACHE_ZONE })
    const { a, b, far } = await cluster.group({ copies: 2, hot: false })
    await a.getMany(KEYS)
    await eventually(() => far.stats().items + far.stats().replicaItems === KEYS.length)
    await eventually(() => a.stats().replicaItems + b.stats().replicaItems === far.stats().items)
  })

  it('a value survives the crash of its owner as soon as its set has resolved', async () => {
    const cluster = await startCluster(['a', 'b', 'c'])
    const { a } = await cluster.group({ copies: 2, load: undefined })
    await a.setMany(KEYS.map(key => [key, key]))
    await cluster.kill('b')
    expect(await a.getMany(KEYS)).to.deep.equal(KEYS)
    const key = cluster.key('c')
    await a.set(key, 'new', { wait: 'owner' })
    await cluster.kill('c')
    expect(await a.get(key)).to.equal('new')
  })

  it('a value survives a crash right after a process without a name has joined the only owner', async () => {
    const cluster = await startCluster<'old' | 'fresh'>(['old'], { name: undefined })
    const groups = await cluster.group({ copies: 2, hot: false, load: undefined })
    await sleep(11_000)
    await cluster.add('fresh')
    await cluster.member('fresh').ready({ members: 2 })
    await groups.fresh.setMany(KEYS.map(key => [key, key]))
    await cluster.kill('old')
    expect(await groups.fresh.getMany(KEYS)).to.deep.equal(KEYS)
  })

  it('a replica is removed with its value, and expires with it', async () => {
    const cluster = await startCluster(['a', 'b'])
    const { a, b } = await cluster.group({ copies: 2, load: undefined })
    const keys = cluster.keys(4, 'b') as [string, string, string, string]
    for (const key of keys) await b.set(key, 'v', { tags: [key], ttl: key === keys[2] ? 60_000 : 600_000 })
    expect((await b.locate(keys[0])).replicaAt).to.have.length(1)
    await b.remove(keys[0])
    await b.removeByTag(keys[1])
    cluster.age(60_000)
    await cluster.kill('b')
    expect(await a.getMany(keys)).to.deep.equal([undefined, undefined, undefined, 'v'])
  })

  it('replicas count towards maxBytes, but never evict a value that their holder owns', async () => {
    const cluster = await startCluster(['a', 'b'])
    const { a } = await cluster.group({ copies: 2, hot: false, maxBytes: 190_000, load: key => key.padEnd(4_000) })
    await a.getMany(KEYS)
    await sleep(2_000)
    const { bytes, replicaBytes, evictions } = a.stats()
    expect(replicaBytes).to.be.within(1, 190_000 - bytes)
    expect(evictions).to.equal(0)
  })
})
