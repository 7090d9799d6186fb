// What is particular to `loadAt: 'caller'`. every-way.spec.ts has the guarantees that it shares with the other ways.

import { expect } from 'chai'
import { rejection } from '../support/thrown.ts'
import { sharedCluster, startCluster, useVirtualTime, type VirtualCluster } from '../support/virtual-cluster.ts'
import { duration, sleep } from '../support/virtual-time.ts'

const KEYS = Array.from({ length: 24 }, (_, i) => `k${i}`)

describe('with loadAt: \'caller\',', () => {
  useVirtualTime()

  async function lists (cluster: VirtualCluster<'a' | 'b' | 'c'>, copies: 1 | 2 = 1) {
    const calls: Array<{ member: string, keys: readonly string[] }> = []
    const groups = await cluster.group(member => ({
      loadAt: 'caller',
      hedge: 50,
      copies,
      loadMany: async keys => {
        calls.push({ member, keys })
        await sleep(10)
        return [...keys]
      }
    }))
    return { ...groups, calls }
  }

  for (const copies of [1, 2] as const) {
    it(`a list takes one call of loadMany, although its owners answer at different times (${copies})`, async () => {
      const cluster = await sharedCluster('a', 'b', 'c')
      const { a, b, calls } = await lists(cluster, copies)
      await a.getMany(KEYS.slice(12))
      void sleep(20).then(cluster.hold('c', 'b'))
      expect(await b.getMany(KEYS)).to.deep.equal(KEYS)
      expect(calls.map(({ member, keys }) => `${member} ${keys.length}`)).to.deep.equal(['a 12', 'b 12'])
    })
  }

  it('overlapping lists load each key once, and do not wait for each other before they load', async () => {
    const { a, b, c, calls } = await lists(await sharedCluster('a', 'b', 'c'))
    const gets = Promise.all([a, b, c].map(group => group.getMany(KEYS)))
    expect([await duration(gets), await gets]).to.deep.equal([10, [KEYS, KEYS, KEYS]])
    expect(calls.flatMap(({ keys }) => keys)).to.have.members(KEYS)
  })

  it('a stalled owner holds up the other keys of a list for no longer than hedge', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    const { a, b } = await lists(cluster)
    await a.getMany(KEYS.map(key => `warm ${key}`))
    const wake = cluster.hold('c', 'a')
    const list = a.getMany(KEYS)
    await sleep()
    expect(await duration(b.get(cluster.key('b')))).to.be.at.most(50 + 10)
    expect(await list.finally(wake)).to.deep.equal(KEYS)
  })

  it('all waiting members get the 404 of one load', async () => {
    const cluster = await sharedCluster('a', 'b', 'c')
    let loads = 0
    const groups = await cluster.group({
      loadAt: 'caller',
      load: () => sleep(10).then(() => { throw Object.assign(new Error(`load ${++loads}`), { status: 404 }) })
    })
    for (const err of await Promise.all(Object.values(groups).map(group => rejection(group.get('k'))))) {
      expect(err).to.include({ name: 'LoadError', message: 'load 1', status: 404 })
    }
  })

  it('a key is loaded once although the caller takes another member for its owner', async () => {
    const cluster = await startCluster(['a', 'b', 'c'], { membership: 'manual' })
    const { a, b, calls } = await lists(cluster)
    await cluster.setRing(['a', 'c'], 'a')
    const key = cluster.key('b', 'c')
    await Promise.all([a.get(key), sleep(5).then(() => b.get(key))])
    expect([calls, a.peek(key), b.peek(key)]).to.deep.equal([[{ member: 'a', keys: [key] }], undefined, key])
  })
})
