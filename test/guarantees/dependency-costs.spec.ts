// What dependencies cost: in memory, and in results that are not cached while a removal is in progress.

import { expect } from 'chai'
import { ROW_TAGS, memoizeAll } from '../support/memoized.ts'
import { startCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { isPending, sleep } from '../support/virtual-time.ts'

const ids = (length: number): string[] => Array.from({ length }, (_, i) => String(i))

describe('the dependencies of a result', () => {
  useVirtualTime()

  it('are kept once for all that inherit them from the same values, and still end each of those', async () => {
    const cluster = await startCluster(['a', 'b'])
    const product = memoizeAll(cluster, id => id, ROW_TAGS)
    const menu = memoizeAll(cluster, async (size, at) =>
      (await Promise.all(ids(Number(size)).map(id => product[at](id)))).length)
    // the two menus overlap
    const page = memoizeAll(cluster, (id, at) =>
      Promise.all([product[at](`own ${id}`), menu[at]('400'), menu[at]('300')]))
    const rendersAfter = async (write: () => Promise<void>): Promise<number> => {
      const before = page.runs
      await write()
      await sleep(50)
      await Promise.all(ids(100).map(id => page.a(id)))
      return page.runs - before
    }
    await rendersAfter(() => sleep(500))
    for (const { group } of [page.a, page.b]) expect(group.stats().bytes).to.be.below(400_000)
    expect([
      await rendersAfter(() => product.b.remove('own 7')),
      await rendersAfter(() => product.b.remove('400')),
      await rendersAfter(() => product.b.remove('399')),
      await rendersAfter(() => cluster.member('b').removeByTag('row:7')),
      await rendersAfter(() => product.b.group.removeByTag('row:7'))
    ]).to.deep.equal([1, 0, 100, 100, 100])
    await product.b.remove('0')
    expect([page.a, page.b].map(({ group }) => group.stats().bytes)).to.deep.equal([0, 0])
  })

  it('keep a slow result cached beside removals of many other keys of its source', async () => {
    const cluster = await startCluster(['a'])
    const row = memoizeAll(cluster, id => id)
    const query = Promise.withResolvers<void>()
    const report = memoizeAll(cluster, () => row.a('read').then(() => query.promise))
    const loading = report.a('k')
    await sleep(10)
    await row.a.group.removeMany(ids(20_000))
    query.resolve()
    await loading
    await report.a('k')
    expect(report.runs).to.equal(1)
  })

  for (const write of ['remove', 'set'] as const) {
    it(`do not keep it uncached while a ${write} waits for a stalled member, nor outdated afterwards`, async () => {
      const cluster = await startCluster(['a', 'b', 'c'])
      let cents = 5
      const prices = await cluster.group<number>({ load: () => cents })
      const totals = await cluster.group<number>(at => ({ load: () => prices[at].get(cluster.key('a')) }))
      const read = (): Promise<number[]> =>
        Promise.all([totals.a.get(cluster.key('a')), totals.b.get(cluster.key('b'))])
      const loads = (): number => totals.a.stats().loads + totals.b.stats().loads
      await read()
      await sleep(500)
      cluster.isolate('c')
      cents = 7
      const writing = write === 'set' ? prices.b.set(cluster.key('a'), 8) : prices.b.remove(cluster.key('a'))
      await sleep(1_500)
      const before = loads()
      for (let i = 0; i < 10; i++) await read()
      expect([loads() - before, await isPending(writing, 10)]).to.deep.equal([2, true])
      cluster.heal()
      await writing
      await sleep(50)
      // what was cached meanwhile may have been built on the stalled member's values
      expect([await read(), loads() - before]).to.deep.equal([write === 'set' ? [8, 8] : [7, 7], 4])
    })
  }
})
