// A result ends with every key that it has read, in any group, and lives no longer than what it was built from.

import { expect } from 'chai'
import { memoizeAll } from '../support/memoized.ts'
import { startCluster, useVirtualTime, type VirtualCluster } from '../support/virtual-cluster.ts'
import { sleep } from '../support/virtual-time.ts'
import { warningsOf } from '../support/warnings.ts'

type Name = 'a' | 'b'
const MINUTE = 60_000

describe('a result', () => {
  useVirtualTime()
  let cluster: VirtualCluster<Name>
  /** One key of each member. */
  let keys: string[]
  beforeEach(async () => {
    cluster = await startCluster<Name>(['a', 'b'])
    keys = [cluster.key('a'), cluster.key('b')]
  })

  describe('that has read a group without a loader', () => {
    it('ends with the set of a missing key, although the owner stores fills, and with its removal', async () => {
      const sessions = await cluster.group<string>({ load: undefined })
      const visitor = memoizeAll(cluster, async (token, at) => await sessions[at].get(token) ?? 'nobody')
      const token = cluster.key('b')
      await sleep(30_000)
      const seen = [await visitor.a(token)]
      await sessions.b.set(token, 'ada')
      seen.push(await visitor.a(token))
      await sessions.b.remove(token)
      expect([...seen, await visitor.a(token)]).to.deep.equal(['nobody', 'ada', 'nobody'])
    })

    for (const way of ['get', 'has'] as const) {
      it(`expires with the value, at any depth, if it has asked with ${way}`, async () => {
        const sessions = await cluster.group<string>({ load: undefined })
        const visitor =
          memoizeAll(cluster, async (token, at) => Boolean(await sessions[at][way](token)), { ttl: '10s' })
        const page = memoizeAll(cluster, (token, at) => visitor[at](token), { ttl: '10s' })
        await sessions.b.setMany(keys.map(key => [key, 'ada']), { ttl: '12s' })
        await Promise.all(keys.map(key => visitor.a(key)))
        await sleep(8_000)
        expect(await Promise.all(keys.map(key => page.a(key)))).to.deep.equal([true, true])
        await sleep(4_100)
        expect(await Promise.all(keys.map(key => page.a(key)))).to.deep.equal([false, false])
      })
    }

    it('outlasts the local copy through which it has read the value', async () => {
      const settings = await cluster.group<string>({ load: undefined, hot: { ttl: '1s' } })
      const page = memoizeAll(cluster, () => settings.a.get(cluster.key('b')))
      await settings.b.set(cluster.key('b'), 'EUR', { ttl: '1d' })
      await settings.a.get(cluster.key('b'))
      await page.a('k')
      expect((await page.a.group.getEntry('k')).ttl).to.be.above(50 * MINUTE)
    })
  })

  describe('that has read other results', () => {
    it('lives for their whole ttl, with a jitter, however little of it is left', async () => {
      const prices = await cluster.group({ load: () => 5, ttl: '10m' })
      const page = memoizeAll(cluster, () => prices.a.getMany(keys))
      await Promise.all(keys.map(key => prices[key === keys[0] ? 'a' : 'b'].get(key)))
      cluster.age(8 * MINUTE)
      const ids = ['1', '2', '3', '4']
      await Promise.all(ids.map(id => page.a(id)))
      const ttls = await Promise.all(ids.map(async id => (await page.a.group.getEntry(id)).ttl ?? Infinity))
      for (const ttl of ttls) expect(ttl).to.be.within(8 * MINUTE, 10 * MINUTE)
      expect(Math.max(...ttls) - Math.min(...ttls)).to.be.above(100)
    })

    it('keeps its ttl above a long chain of results with the same one', async () => {
      const link = memoizeAll(cluster, async (id): Promise<number> => id === '0' ? 0 : link.a(String(Number(id) - 1)))
      await link.a('100')
      expect((await link.a.group.getEntry('100')).ttl).to.be.above(53 * MINUTE)
    })

    it('lives for a second if one is never cached, and causes a warning that names passOn', async () => {
      const stock = memoizeAll(cluster, () => 1, { ttl: () => 0 })
      let runs = 0
      const shelves = await cluster.group<number>(at => ({ load: async id => await stock[at](id) && ++runs }))
      const warnings = await warningsOf('GROUPCACHE_SHORTENED_TTL', () => shelves.a.get('k'))
      await sleep(800)
      const early = await shelves.a.get('k')
      await sleep(300)
      expect([early, await shelves.a.get('k'), warnings.length]).to.deep.equal([1, 2, 1])
      expect(warnings[0]).to.include('passOn: false')
    })

    for (const write of ['removeByTag', 'expireByTag'] as const) {
      it(`causes no such warning if one was not cached only because of a write: ${write}`, async () => {
        const price = memoizeAll(cluster, async () => {
          await sleep(100)
          return 5
        }, { tags: ['prices'] })
        const page = memoizeAll(cluster, (id, at) => price[at](id))
        const warnings = await warningsOf('GROUPCACHE_SHORTENED_TTL', async () => {
          const writing = sleep(50).then(() => price.b.group[write]('prices'))
          await Promise.all([...keys.map(key => page.a(key)), writing])
        })
        expect(warnings).to.deep.equal([])
      })
    }

    it('is not offered to its loader again once they have ended', async () => {
      let cents = 5
      const price = memoizeAll(cluster, () => cents, { ttl: '2s' })
      const pages = await cluster.group<number>(at =>
        ({ load: (id, { previous }) => (previous?.value as number | undefined) ?? price[at](id), ttl: '10s' }))
      await pages.a.get('k')
      cents = 7
      await sleep(2_100)
      expect(await pages.a.get('k')).to.equal(7)
    })
  })

  for (const count of [1, 500]) {
    it(`ends with each of ${count} keys that a loader had read before it failed, in any process`, async () => {
      let isPublished = false
      const product = memoizeAll(cluster, () => isPublished)
      const published = await cluster.group<string>(at => ({
        async load () {
          const all = await Promise.all(Array.from({ length: count }, (_, id) => product[at](String(id))))
          if (!all.includes(true)) throw Object.assign(new Error('not found'), { status: 404 })
          return 'coffee'
        }
      }))
      const page = memoizeAll(cluster, (id, at) => published[at].get(id).catch(() => 'not found'))
      const read = (): Promise<string[]> => Promise.all(keys.map(key => page.a(key)))
      expect([await read(), await read(), page.runs]).to.deep.equal([['not found', 'not found'], await read(), 2])
      isPublished = true
      await product.b.remove(String(count - 1))
      expect(await read()).to.deep.equal(['coffee', 'coffee'])
    })
  }

  it('gets nothing from a group with passOn: false, also in a process that only names the group', async () => {
    const flags = {
      a: cluster.member('a').group<number>('flags', { passOn: false }),
      b: cluster.member('b').group('flags')
    }
    const page = memoizeAll(cluster, (_id, at) => flags[at].get('sale'))
    await flags.a.set('sale', 1, { ttl: '1s', tags: ['flags'] })
    await sleep(500)
    const read = (): Promise<unknown[]> => Promise.all([page.a('1'), page.b('2')])
    await read()
    await Promise.all([flags.a.remove('sale'), flags.a.clear(), cluster.member('a').removeByTag('flags')])
    await sleep(2_000)
    expect(await read()).to.deep.equal([1, 1])
  })
})
