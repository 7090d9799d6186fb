// `maxConcurrentLoads` holds for loaders that get other keys, and does not deadlock them.

import { expect } from 'chai'
import { sharedCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { duration, sleep } from '../support/virtual-time.ts'
import type { Group } from '../../src/index.ts'

const IDS = Array.from({ length: 12 }, (_, i) => `${i}`)

/** Counts the connections that loaders hold. */
class Pool {
  most = 0
  #taken = 0

  async with<T> (work: () => Promise<T>): Promise<T> {
    this.most = Math.max(this.most, ++this.#taken)
    return work().finally(() => { this.#taken-- })
  }
}

describe('a load that gets other keys', () => {
  useVirtualTime()

  it('keeps its slot, and leaves the limit of the other group in force', async () => {
    const cluster = await sharedCluster('a')
    const [forUsers, forOrders] = [new Pool(), new Pool()]
    const users = await cluster.group({
      maxConcurrentLoads: 2,
      load: id => forUsers.with(() => sleep(150).then(() => id))
    })
    const orders = await cluster.group({ maxConcurrentLoads: 4, load: id => forOrders.with(() => users.a.get(id)) })
    const pages = await cluster.group({ load: () => orders.a.getMany(IDS) })
    expect([await pages.a.get('/'), forUsers.most, forOrders.most]).to.deep.equal([IDS, 2, 4])
  })

  it('lends its slot to one of them at a time', async () => {
    const cluster = await sharedCluster('a')
    const pool = new Pool()
    const { a } = await cluster.group({
      maxConcurrentLoads: 1,
      load: (id): Promise<unknown> => id === 'all' ? a.getMany(IDS) : pool.with(() => sleep(5).then(() => id))
    })
    expect([await a.get('all'), pool.most]).to.deep.equal([IDS, 1])
  })

  it('gets them even if cycle detection had turned off when it began', async () => {
    const cluster = await sharedCluster('a')
    const { a } = await cluster.group({
      maxConcurrentLoads: 2,
      load: async (path): Promise<string> => path.startsWith('/') ? a.get(path.slice(1)) : path
    })
    for (let id = 0; id < 30; id++) await a.get(`${id}`)
    expect(await a.getMany(['/root', '//root'])).to.deep.equal(['root', 'root'])
  })

  it('may begin a chain that is longer than the limit', async () => {
    const cluster = await sharedCluster('a')
    const { a } = await cluster.group({
      load: async (day): Promise<number> => day === '0' ? 0 : 1 + await a.get(`${Number(day) - 1}`)
    })
    expect(await a.get('3000')).to.equal(3_000)
  })

  for (const names of [['a'], ['a', 'b', 'c']]) {
    it(`does not deadlock two full groups that get each other's keys (${names.length} members)`, async () => {
      const cluster = await sharedCluster(...names)
      const groups: Array<Record<string, Group<string>>> = []
      for (const other of [1, 0]) {
        groups.push(await cluster.group<string>(name => ({
          maxConcurrentLoads: 1,
          load: id => id.startsWith('leaf') ? id : (groups[other]?.[name] as Group<string>).get(`leaf ${id}`)
        })))
      }
      const lists = Promise.all(groups.map(({ a }) => (a as Group<string>).getMany(IDS)))
      expect(await duration(lists)).to.be.below(1_000)
      expect(await lists).to.deep.equal(Array(2).fill(IDS.map(id => `leaf ${id}`)))
    })
  }
})
