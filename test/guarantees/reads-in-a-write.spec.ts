// What a call returns inside cache.write depends on the write, and never on what its process has run before.

import { expect } from 'chai'
import { AsyncResource } from 'node:async_hooks'
import { Table } from '../support/memoized.ts'
import { sharedCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { duration } from '../support/virtual-time.ts'
import type { Groupcache } from '../../src/index.ts'

describe('a read inside cache.write', () => {
  useVirtualTime()
  let table: Table
  let cache: Groupcache
  let serial = 0
  const memoize = <V> (fn: (id: string) => V) => cache.memoize(`in write ${++serial}`, fn)
  const write = <T> (work: () => Promise<T>): Promise<T> => cache.write(() => table.transaction(work))

  beforeEach(async () => {
    table = new Table()
    cache = (await sharedCluster('a')).member('a')
  })
  afterEach(() => { table.close() })

  it('shows the row that the write has set, although another request has loaded the committed one since', async () => {
    const row = memoize(table.select)
    const reloadElsewhere = AsyncResource.bind(() => row.remove('7').then(() => row('7')))
    await write(async () => {
      table.update('7')
      await row.group.set(row.key('7'), 'new')
      expect(await reloadElsewhere()).to.equal('old')
      expect(await row('7')).to.equal('new')
    })
  })

  for (const isWarm of [false, true]) {
    const history = isWarm ? 'that has run before' : 'that is new to the process'

    it(`shows the row that the write has removed, through a function ${history}`, async () => {
      const row = memoize(table.select)
      const page = memoize(id => row(id))
      const site = memoize(id => page(id))
      if (isWarm) await site('8')
      expect(await write(async () => {
        table.update('7')
        await row.remove('7')
        return site('7')
      })).to.equal('new')
    })

    it(`gets the shared result if it reads only other rows, through a function ${history}`, async () => {
      const row = memoize(table.select)
      let runs = 0
      const page = memoize(async id => [++runs && table.select('title'), await row(id)])
      if (isWarm) await page('9')
      runs = 0
      await write(async () => {
        table.update('title')
        await row.remove('7')
        for (let i = 0; i < 5; i++) expect(await page('8')).to.deep.equal(['old', 'old'])
      })
      expect(runs).to.be.at.most(2)
    })

    it(`does not wait for a load that the transaction blocks, through a function ${history}`, async () => {
      const lock = Promise.withResolvers<void>()
      const row = memoize(id => id === '7' && table.select(id) === 'old' ? lock.promise : table.select(id))
      const page = memoize(id => row(id))
      if (isWarm) await page('8')
      expect(await duration(write(async () => {
        table.update('7')
        await row.remove('7')
        expect(await page('7')).to.equal('new')
      }))).to.be.below(100)
      lock.resolve()
    })
  }

  it('uses no result of a removed key that another request has loaded before the commit', async () => {
    const row = memoize(table.select)
    const rows = cache.group<string>(`in write ${++serial}`, {})
    const read = (): Promise<string[]> => Promise.all([row('7'), rows.getOrSet('7', () => table.select('7'))])
    const removed = Promise.withResolvers<void>()
    const other = removed.promise.then(read)
    expect(await write(async () => {
      table.update('7')
      await Promise.all([row.remove('7'), rows.remove('7')])
      removed.resolve()
      return [await other, await read()]
    })).to.deep.equal([['old', 'old'], ['new', 'new']])
  })
})
