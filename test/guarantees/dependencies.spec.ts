// A write of a value does the same to the values that were built from it.

import { expect } from 'chai'
import { ROW_TAGS, Table, memoizeAll } from '../support/memoized.ts'
import { rejection } from '../support/thrown.ts'
import { startCluster, useVirtualTime, type VirtualCluster } from '../support/virtual-cluster.ts'
import { sleep } from '../support/virtual-time.ts'
import { warningsOf } from '../support/warnings.ts'
import type { Group, GroupOptions, Memoized } from '../../src/index.ts'

type Name = 'a' | 'b' | 'c'
type Make = (id: string, member: Name) => Promise<unknown>
interface Cached { read: Make, groups: Record<Name, Group<unknown>> }

const NAMES: Name[] = ['a', 'b', 'c']
const HOUR = 3_600_000

describe('a value that was built from another', () => {
  useVirtualTime()
  let cluster: VirtualCluster<Name>
  let version: number
  beforeEach(async () => {
    cluster = await startCluster(NAMES)
    version = 1
  })

  const readAll = (read: Make, id = 'k'): Promise<unknown[]> => Promise.all(NAMES.map(name => read(id, name)))
  const ids = (length: number): string[] => Array.from({ length }, (_, i) => String(i))

  const ways: Record<string, (make: Make, options?: GroupOptions<unknown>) => Promise<Cached>> = {
    async loader (make, options) {
      const groups = await cluster.group<unknown>(at => ({ ...options, load: id => make(id, at) }))
      return { groups, read: (id, at) => groups[at].get(id) }
    },
    async closure (make, options) {
      const groups = await cluster.group<unknown>({ ...options, load: undefined })
      return { groups, read: (id, at) => groups[at].getOrSet(id, () => make(id, at)) }
    },
    async function (make, options) {
      const fn = memoizeAll(cluster, make, options as object)
      await sleep(500)
      return { groups: { a: fn.a.group, b: fn.b.group, c: fn.c.group }, read: (id, at) => fn[at](id) }
    }
  }

  for (const [way, cache] of Object.entries(ways)) {
    it(`ends at any depth with each write of the inner one: ${way}`, async () => {
      const row = await cache(async () => version)
      const list = await cache((id, at) => row.read(`${id} row`, at))
      const page = await cache((id, at) => list.read(`${id} list`, at))
      const { c } = row.groups
      const key = 'k list row'
      const writes = [() => c.remove(key), () => c.expire(key), () => c.set(key, version), () => c.clear()]
      for (const write of writes) {
        await readAll(page.read)
        version++
        await write()
        expect(await readAll(page.read), String(write)).to.deep.equal([version, version, version])
        await sleep(50)
      }
    })

    it(`is neither kept nor given to later callers if the inner one is removed meanwhile: ${way}`, async () => {
      const row = await cache(async () => version)
      for (const [i, owner] of NAMES.entries()) {
        const page = await cache((id, at) => row.read(id, at).then(value => sleep(200).then(() => value)))
        const id = cluster.key(owner)
        const early = readAll(page.read, id)
        await sleep(50)
        version++
        await row.groups.c.remove(id)
        expect(await readAll(page.read, id)).to.deep.equal([i + 2, i + 2, i + 2])
        await early
      }
    })

    it(`stays for an hour, whatever else is removed, and when the inner one is loaded again: ${way}`, async () => {
      const row = await cache(async () => version++)
      const page = await cache(row.read)
      await row.read('k', 'a')
      cluster.age(0.5 * HOUR)
      await page.read('k', 'a')
      await Promise.all([row.groups.b.remove('other'), cluster.member('b').removeByTag('other')])
      cluster.age(0.8 * HOUR)
      expect([await row.read('k', 'b'), await page.read('k', 'c')]).to.deep.equal([2, 1])
      cluster.age(0.3 * HOUR)
      expect(await page.read('k', 'c')).to.equal(2)
    })

    it(`stays with inheritTags: false: ${way}`, async () => {
      const row = await cache(async () => version++)
      const page = await cache(row.read, { inheritTags: false })
      await page.read('k', 'a')
      await row.groups.b.clear()
      expect(await page.read('k', 'c')).to.equal(1)
    })
  }

  it('ends with removeByTag of the inner group, which leaves other values with that tag', async () => {
    const row = memoizeAll(cluster, () => version, ROW_TAGS)
    const page = memoizeAll(cluster, (id, at) => row[at](id))
    const unrelated = memoizeAll(cluster, () => version, ROW_TAGS)
    const read = (): Promise<number[]> => Promise.all([page.a('1'), page.b('2'), unrelated.b('1')])
    await read()
    version++
    await row.c.group.removeByTag('row:1')
    expect(await read()).to.deep.equal([2, 1, 1])
  })

  it('ends for the next call of a process that has not awaited its removal', async () => {
    const row = memoizeAll(cluster, () => version)
    const page = memoizeAll(cluster, (id, at) => row[at](id), { hot: false })
    await sleep(500)
    const id = cluster.key('b')
    await page.a(id)
    version++
    expect((await Promise.all([row.a.remove(id), page.a(id)]))[1]).to.equal(2)
  })

  it('ends at a silent member that does not own the removed key, before the removal resolves', async () => {
    const row = memoizeAll(cluster, () => version)
    const page = memoizeAll(cluster, (_id, at) => row[at](cluster.key('a')))
    await sleep(500)
    await page.b(cluster.key('c'))
    await sleep(500)
    cluster.isolate('c')
    await row.a.remove(cluster.key('a'))
    expect(cluster.member('a').members.map(({ name }) => name)).to.have.members(['a', 'b'])
  })

  it('ends with any key or like tag if it has read too many, but with nothing else', async () => {
    const row = memoizeAll(cluster, () => version, ROW_TAGS)
    const user = memoizeAll(cluster, () => 0)
    const report = memoizeAll(cluster, async () => Math.max(...await Promise.all(ids(1_100).map(id => row.a(id)))))
    await report.a('k')
    await Promise.all([user.b.group.removeMany(ids(10_000)), cluster.member('b').removeByTag('user:1')])
    await report.a('k')
    expect(report.runs).to.equal(1)
    for (const write of [() => row.b.remove('1099'), () => cluster.member('b').removeByTag('row:1099')]) {
      version++
      await write()
      await sleep(50)
      expect(await report.a('k')).to.equal(version)
    }
  })

  it('ends with any link of a chain that is longer than its dependencies may be', async () => {
    const cache = (await startCluster(['alone'])).member('alone')
    const balance: Memoized<[day: number], number> =
      cache.memoize('balance', async (day: number) => day === 0 ? version : balance(day - 1))
    await balance(1_100)
    version++
    await balance.remove(0)
    expect([await balance(500), await balance(1_100)]).to.deep.equal([2, 2])
  })

  it('does not depend on the keys of a group with passOn: false', async () => {
    const quotas = await cluster.group<number>({ load: undefined, passOn: false })
    const stock = memoizeAll(cluster, async (_id, at) =>
      quotas[at].set('left', (await quotas[at].get('left') ?? 9) - 1))
    const warnings = await warningsOf('GROUPCACHE_UNCACHED_METHOD', async () => {
      for (const id of ['1', '2', '1', '2']) await readAll((each, at) => stock[at](each), id)
    })
    expect([stock.runs, warnings]).to.deep.equal([2, []])
  })

  it('causes one warning if its own load ends it, and none if that writes other keys', async () => {
    const { a: users } = await cluster.group<number>({ load: () => version })
    const outcomeOf = async (work: (id: string) => Promise<unknown>): Promise<[number, string[]]> => {
      const page = memoizeAll(cluster, work)
      const warnings = await warningsOf('GROUPCACHE_UNCACHED_METHOD', () => page.a('k').then(() => page.a('k')))
      return [page.runs, warnings]
    }
    const ending: Array<(id: string) => Promise<unknown>> = [
      id => users.set(id, 2).then(() => users.get(id)),
      id => users.get(id).then(() => users.set(id, 2)),
      id => users.get(id).then(() => users.remove(id))
    ]
    for (const work of ending) {
      const [runs, warnings] = await outcomeOf(work)
      expect([runs, warnings.length], String(work)).to.deep.equal([2, 1])
      expect(warnings[0]).to.include(`both reads and writes a key of "${users.name}"`)
    }
    expect(await outcomeOf(id => users.get(id).then(() => users.set('other', 2)))).to.deep.equal([1, []])
  })

  it("keeps a loader's ttl after a failed read, but depends on that key", async () => {
    const banner = memoizeAll(cluster, () => { if (version === 1) throw new Error('no such file'); return 'banner' })
    let runs = 0
    const pages = await cluster.group<string>(at => ({ load: id => banner[at](id).catch(() => `none ${++runs}`) }))
    await pages.a.get('k')
    version++
    cluster.age(60_000)
    await cluster.member('b').removeByTag('other')
    expect(await pages.a.get('k')).to.equal('none 1')
    await banner.b.remove('k')
    expect(await pages.a.get('k')).to.equal('banner')
  })

  it('ends with the key that it has only asked about with has()', async () => {
    const rows = await cluster.group()
    const page = memoizeAll(cluster, (id, at) => rows[at].has(id))
    await page.a('k')
    await rows.b.set('k', 'new')
    expect(await page.a('k')).to.equal(true)
  })

  it('keeps its error for errorTtl until the inner one is removed', async () => {
    const row = memoizeAll(cluster, () => version)
    const hidden = Object.assign(new Error('hidden'), { status: 404 })
    const pages = await cluster.group<number>(at => ({
      errorTtl: '1m',
      load: async id => await row[at](id) === 1 ? Promise.reject(hidden) : 2
    }))
    await rejection(pages.a.get('k'))
    version++
    const failures = (): number => Object.values(pages).reduce((sum, page) => sum + page.stats().loadErrors, 0)
    await cluster.member('b').group('unrelated', {}).remove('k')
    await rejection(pages.a.get('k'))
    expect(failures()).to.equal(1)
    await row.b.remove('k')
    expect(await pages.a.get('k')).to.equal(2)
  })

  it('is cached inside cache.write, unless that write has removed its source', async () => {
    const table = new Table()
    const row = memoizeAll(cluster, table.select)
    const page = memoizeAll(cluster, (id, at) => row[at](id))
    await Promise.all([page.b('1'), page.b('2')])
    const found = await cluster.member('a').write(() => table.transaction(async () => {
      table.update('1')
      await row.a.remove('1')
      const runs = await page.a('1').then(() => page.runs)
      return [await page.a('1'), await page.a('2'), page.runs - runs]
    }))
    table.close()
    expect([...found, await page.c('1')]).to.deep.equal(['new', 'old', 1, 'new'])
  })

  for (const how of ['remove', 'clear'] as const) {
    it(`is built from the transaction inside the cache.write that has removed its source: ${how}`, async () => {
      const table = new Table()
      const row = memoizeAll(cluster, table.select, { context: 'none' })
      const page = memoizeAll(cluster, (id, at) => row[at](id), { context: 'none' })
      await page.a('tea')
      const found = await cluster.member('a').write(() => table.transaction(async () => {
        table.update('tea')
        await (how === 'remove' ? row.a.remove('tea') : row.a.clear())
        return page.a('tea')
      }))
      table.close()
      expect(found).to.equal('new')
    })
  }

  it('stays cached if its load sets a call that has other spellings', async () => {
    const cache = cluster.member('a')
    const row = cache.memoize('row', (id: string) => id)
    let runs = 0
    const list = cache.memoize('list', async () => {
      await row.group.set(row.key('7'), '7')
      return ++runs
    })
    expect([await list(), await list(), await cache.write(() => list())]).to.deep.equal([1, 1, 1])
  })

  it('is found in and after the cache.write that has set it, although that removes its other spellings', async () => {
    const cache = cluster.member('a')
    const search = cache.memoize('search', (_filter: object) => 'loaded')
    const found = await cache.write(async () => {
      await search.group.set(search.key({ size: 1, colour: 2 }), 'set')
      return search({ size: 1, colour: 2 })
    })
    expect([found, await search({ size: 1, colour: 2 })]).to.deep.equal(['set', 'set'])
  })

  it('ends in all spellings if the cache.write that has set it fails', async () => {
    const cache = cluster.member('a')
    const select = (_id: string | number): number => version
    const [row, elsewhere] = [cache.memoize('row', select), cluster.member('b').memoize('row', select)]
    await rejection(cache.write(async () => {
      await row.group.set(row.key('7'), 2)
      await elsewhere(7)
      version = 3
      throw new Error('after the commit')
    }))
    expect([await row('7'), await row(7)]).to.deep.equal([3, 3])
  })

  it('ends with the result of a closure that it has read with get, though no member has met its maker', async () => {
    const fleet = await startCluster<Name>(['a'])
    const rows = (at: Name): Group<number, undefined> => fleet.member(at).group<number>('rows')
    await rows('a').getOrSet('k', () => 1)
    for (const [leaving, joining] of [['a', 'b'], ['b', 'c']] as const) {
      await fleet.add(joining)
      rows(joining)
      await sleep(500)
      await fleet.stop(leaving)
    }
    const page = fleet.member('c').memoize('page', (id: string) => rows('c').get(id))
    expect(await page('k')).to.equal(1)
    for (const value of [2, 3]) {
      await rows('c').set('k', value)
      expect(await page('k')).to.equal(value)
    }
  })

  it('ends with the set of a key that it has found missing, though no running member has run a closure', async () => {
    const groups = await cluster.group<number>({ load: undefined })
    await groups.a.getOrSet('k', () => 1)
    await sleep(500)
    await cluster.stop('a')
    const page = cluster.member('b').memoize('page', async (id: string) => await groups.b.get(id) ?? 0)
    await sleep(60_000)
    const keys = cluster.keys(4, 'c')
    expect(await Promise.all(keys.map(key => page(key)))).to.deep.equal([0, 0, 0, 0])
    await sleep(500)
    for (const key of keys) {
      await groups.c.set(key, 2)
      expect(await page(key)).to.equal(2)
    }
  })

  it('ends with such a set at once if the closures of the running members have only had hits', async () => {
    const groups = await cluster.group<number>({ load: undefined })
    await groups.a.set(cluster.key('b'), 1)
    await groups.b.getOrSet(cluster.key('b'), () => 1)
    const page = cluster.member('b').memoize('page', async (id: string) => await groups.b.get(id) ?? 0)
    await sleep(60_000)
    for (const key of cluster.keys(4, 'c')) {
      expect(await page(key)).to.equal(0)
      await groups.c.set(key, 2)
      expect(await page(key)).to.equal(2)
    }
  })

  it('ends with any tag if one of its own was made of an object', async () => {
    const product = memoizeAll(cluster, () => version, { tags: () => ['product:[object Object]'] })
    const guest = memoizeAll(cluster, () => version, { tags: () => ['user:undefined'] })
    const read = (): Promise<number[]> => Promise.all([product.a('7'), guest.a('7')])
    await warningsOf('GROUPCACHE_SUSPICIOUS_TAG', read)
    version++
    await cluster.member('b').removeByTag('product:7')
    expect(await read()).to.deep.equal([2, 1])
  })
})
