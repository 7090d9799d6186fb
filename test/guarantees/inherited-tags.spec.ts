// A value gets the tags of the cached values that it was built from.

import { expect } from 'chai'
import { ROW_TAGS, memoizeAll } from '../support/memoized.js'
import { sharedCluster, startCluster, useVirtualTime, type VirtualCluster } from '../support/virtual-cluster.js'
import { sleep } from '../support/virtual-time.js'
import { warningsOf } from '../support/warnings.js'
import type { GroupOptions, LoadContext } from '../../src/index.js'

type Name = 'a' | 'b' | 'c'
type Read = (id: string, member: Name) => Promise<unknown>

describe('inherited tags', () => {
  useVirtualTime()
  let cluster: VirtualCluster<Name>
  let version: number
  beforeEach(async () => {
    cluster = await sharedCluster('a', 'b', 'c')
    version = 1
  })

  async function update (id: string): Promise<void> {
    version++
    await cluster.member('c').removeByTag(`row:${id}`)
  }

  async function load (id: string, { setTags }: Pick<LoadContext<unknown>, 'setTags'>): Promise<unknown> {
    setTags([`row:${id}`])
    await sleep(5)
    return version
  }

  type Make = (id: string, context: Pick<LoadContext<unknown>, 'setTags'>, member: Name) => Promise<unknown>
  /** Each way to cache the results of `make`. */
  const ways: Record<string, (make: Make, options?: GroupOptions<unknown>) => Promise<Read>> = {
    async load (make, options) {
      const groups = await cluster.group<unknown>(at => ({ ...options, load: (id, context) => make(id, context, at) }))
      return (id, member) => groups[member].get(id)
    },
    async loadMany (make, options) {
      const groups = await cluster.group<unknown>(at => ({
        ...options,
        loadMany: (ids, { setTags }) =>
          Promise.all(ids.map(id => make(id, { setTags: tags => { setTags(id, tags) } }, at)))
      }))
      return async (id, member) => (await groups[member].getMany([id]))[0]
    },
    async getOrSet (make, options) {
      const groups = await cluster.group<unknown>({ ...options, load: undefined })
      return (id, member) => groups[member].getOrSet(id, context => make(id, context, member))
    },
    async memoize (make, options) {
      const tags = make === load ? ROW_TAGS : {}
      const fn = memoizeAll(cluster, (id, member) => make(id, { setTags () {} }, member), { ...options, ...tags })
      return (id, member) => fn[member](id)
    }
  }

  for (const [way, cache] of Object.entries(ways).filter(([way]) => way.startsWith('load'))) {
    ways[`${way} at the caller`] = (make, options) => cache(make, { ...options, loadAt: 'caller' })
  }

  for (const [way, cache] of Object.entries(ways)) {
    it(`come from a miss, a hit and a joined load of ${way}, at any owner and depth`, async () => {
      const row = await cache(load)
      const card = memoizeAll(cluster, row)
      const page = memoizeAll(cluster, (id, member) => card[member](id))
      for (const owner of ['a', 'b'] as const) {
        const ids = cluster.keys(5, owner) as [string, string, string, string, string]
        await Promise.all([row(ids[0], 'a'), row(ids[1], 'c')])
        await Promise.all([row(ids[2], 'a'), row(ids[3], 'c'), ...ids.map(id => page.a(id))])
        const before = version
        for (const id of ids) {
          expect(await page.b(id), 'after removals of other tags').to.equal(before)
          await update(id)
          expect([await page.a(id), await page.b(id)]).to.deep.equal([version, version])
        }
      }
    })

    it(`go to a value of ${way} as inheritTags says`, async () => {
      const row = memoizeAll(cluster, () => version, ROW_TAGS)
      const pages: Read[] = []
      for (const inheritTags of [true, false, undefined]) {
        pages.push(await cache((id, _context, member) => row[member](id), { inheritTags }))
      }
      for (const page of pages) await page('1', 'a')
      await update('1')
      expect(await Promise.all(pages.map(page => page('1', 'b')))).to.deep.equal([2, 1, way === 'memoize' ? 2 : 1])
    })

    it(`bring no ttl, but an expired value of ${way} is not stored in a fresh one`, async () => {
      const card = memoizeAll(cluster, await cache(load, { ttl: '1m', staleWhileRevalidate: '1h' }))
      const page = memoizeAll(cluster, (id, member) => card[member](id))
      for (const id of [cluster.key('a'), cluster.key('b')]) {
        const old = await page.a(id)
        version++
        cluster.age(61_000)
        expect(await page.a(id)).to.equal(old)
        await Promise.all([card.a.remove(id), page.a.remove(id)])
        expect(await page.a(id)).to.equal(old)
        await sleep(50)
        expect(await page.a(id)).to.equal(version)
      }
    })
  }

  it('come from peek, getEntry and claim', async () => {
    const { a } = await cluster.group<unknown>({ load })
    for (const method of ['peek', 'getEntry', 'claim'] as const) {
      const page = memoizeAll(cluster, id => a[method](id))
      for (let runs = 1; runs <= 2; runs++) {
        await a.get('1')
        await page.a('1')
        expect(page.runs, method).to.equal(runs)
        await update('1')
      }
    }
  })

  it('do not let a value outlast an outage in which it was built from an expired one', async () => {
    let isDown = false
    const row = memoizeAll(cluster, async () => isDown ? Promise.reject(new Error('down')) : version, {
      ttl: '1m', staleIfError: '1h'
    })
    const page = memoizeAll(cluster, id => row.a(id))
    for (const id of [cluster.key('a'), cluster.key('b')]) {
      const old = await row.a(id)
      version++
      cluster.age(61_000)
      isDown = true
      expect(await page.a(id)).to.equal(old)
      isDown = false
      expect(await page.a(id)).to.equal(version)
    }
  })

  it('keep a value out of the cache if one of them is removed while it is built', async () => {
    const row = memoizeAll(cluster, () => version, ROW_TAGS)
    const page = memoizeAll(cluster, (id, member) => row[member](id).finally(() => sleep(100)))
    const early = page.a('1')
    await sleep(50)
    await update('1')
    expect(await Promise.all([page.a('1'), page.b('1'), early.then(() => page.c('1'))])).to.deep.equal([2, 2, 2])
  })

  it('are still recorded after many loads that read nothing', async () => {
    const row = memoizeAll(cluster, () => version, ROW_TAGS)
    const page = memoizeAll(cluster, async id => id === 'last' ? sleep(1).then(() => row.a(id)) : 0)
    for (const id of [...cluster.keys(150, 'a'), 'last']) await page.a(id)
    await update('last')
    expect(await page.a('last')).to.equal(2)
  })

  it('are dropped with a warning if the value would have more than 1,024 tags', async () => {
    const list = memoizeAll(cluster, () => version, {
      tags: (_value, count) => Array.from({ length: Number(count) }, (_, i) => `row:${i}`)
    })
    const page = memoizeAll(cluster, count => list.a(count), { tags: ['row:own'] })
    const read = (): Promise<number[]> => Promise.all([page.a('1023'), page.a('1024')])
    expect(await warningsOf('GROUPCACHE_TOO_MANY_TAGS', read)).to.have.length(1)
    await update('0')
    expect(await read()).to.deep.equal([2, 1])
    await update('own')
    expect(await read()).to.deep.equal([2, 3])
  })

  it('reach the clients of a store that keep no copies', async () => {
    cluster = await startCluster(['a', 'b', 'c'], name => name === 'c' ? { store: true } : { weight: 0 })
    const [a, b] = (['a', 'b'] as const).map(name => {
      const row = cluster.member(name).memoize('row', (_id: string) => version, { ...ROW_TAGS, hot: false })
      return { row, page: cluster.member(name).memoize('page', (id: string) => row(id), { hot: false }) }
    })
    await sleep(1_000)
    expect([await b?.row('1'), await a?.page('1')]).to.deep.equal([1, 1])
    await update('2')
    expect(await b?.page('1')).to.equal(1)
    await update('1')
    expect(await b?.page('1')).to.equal(3)
  })
})
