// A source that fails or is slow, under long and heavy traffic.

import { expect } from 'chai'
import {
  Database, STALE_IF_ERROR, STALE_WHILE_REVALIDATE, keysOf, randomOf, traffic
} from '../../support/failing-source.ts'
import { startCluster, useVirtualTime } from '../../support/virtual-cluster.ts'
import { duration, sleep } from '../../support/virtual-time.ts'
import type { GroupOptions } from '../../../src/index.ts'

describe('a source that is down', () => {
  useVirtualTime()

  const cases: Array<[string, GroupOptions<string>]> = [
    ['without old values', {}],
    ['with staleWhileRevalidate', STALE_WHILE_REVALIDATE],
    ['with staleIfError', STALE_IF_ERROR]
  ]
  for (const [what, options] of cases) {
    it('gets at most a tenth of the queries, ' +
      `and values are fresh a second after its return, ${what}`, async () => {
      const [database, keys] = [new Database(), keysOf(1_000)]
      const { a, b, c } = await (await startCluster(['a', 'b', 'c'])).group({ load: database.load, ...options })
      if (options.ttl !== undefined) await a.getMany(keys)
      await sleep(1_000)
      Object.assign(database, { state: 'down', version: 2, queries: 0 })
      const nextKey = randomOf(keys)
      const gets = await traffic([a, b, c], nextKey, 60_000, 10)
      expect(database.queries).to.be.within(1, gets / 10)
      database.state = 'up'
      await traffic([a, b, c], nextKey, 1_000, 10)
      expect(await b.getMany(keys)).to.deep.equal(keys.map(key => `${key}, version 2`))
    })
  }

  it('gets at most a tenth of the queries when it never answers', async () => {
    const database = Object.assign(new Database(), { state: 'hanging' })
    const { a, b, c } = await (await startCluster(['a', 'b', 'c'])).group({ load: database.load })
    const gets = await traffic([a, b, c], randomOf(keysOf(1_000)), 60_000, 10)
    expect(database.queries).to.be.within(1, gets / 10)
  })

  for (const [what, options] of [...cases, ['with errorTtl', { errorTtl: '10s' }] as const]) {
    it(`gets at most twice the queries while 20 tags a second are removed, ${what}`, async () => {
      const queries = []
      for (const hasRemovals of [false, true]) {
        const [database, keys] = [new Database(), keysOf(50)]
        const { a, b, c } = await (await startCluster(['a', 'b', 'c'])).group({ load: database.load, ...options })
        if ('ttl' in options) await a.getMany(keys)
        await sleep(1_000)
        Object.assign(database, { state: 'down', queries: 0 })
        const writes = setInterval(() => { if (hasRemovals) void a.removeByTag('other') }, 50)
        await traffic([a, b, c], randomOf(keys), 20_000, 10)
        clearInterval(writes)
        queries.push(database.queries)
      }
      expect(queries[1]).to.be.at.most(2 * (queries[0] as number))
    })
  }
})

describe('a source that is slow', () => {
  useVirtualTime()

  it('does not make the gets of other groups wait while tags are removed', async () => {
    const cluster = await startCluster(['a', 'b'])
    const lock = Promise.withResolvers<void>()
    const { a: locked } = await cluster.group({ loadMany: keys => lock.promise.then(() => keys) })
    const { a: other } = await cluster.group({ hot: false })
    const keys = cluster.keys(1_000, 'b')
    const lists = []
    for (let request = 0; request < 30; request++) {
      lists.push(locked.getMany(keys))
      await Promise.all([locked.removeByTag('other'), sleep(20)])
      expect(await duration(other.get(cluster.key('b')))).to.equal(0)
    }
    lock.resolve()
    expect(await Promise.all(lists)).to.deep.equal(Array(30).fill(keys))
  })
})
