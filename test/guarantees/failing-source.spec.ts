// A source that fails: how often it is asked, when values are fresh again, and what the log says.

import { expect } from 'chai'
import {
  Database, STALE_IF_ERROR, STALE_WHILE_REVALIDATE, keysOf, randomOf, traffic
} from '../support/failing-source.ts'
import { rejection } from '../support/thrown.ts'
import { sharedCluster, startCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { abortedAfter, duration, eventually, sleep } from '../support/virtual-time.ts'
import type { Group, GroupOptions } from '../../src/index.ts'

describe('a source that is down', () => {
  useVirtualTime()

  it('gets one probe for a burst of keys, once many have failed', async () => {
    const [database, keys] = [new Database(), keysOf(60)]
    const { a } = await (await sharedCluster('a')).group({ load: database.load, ...STALE_IF_ERROR })
    await a.getMany(keys)
    await sleep(1_000)
    database.state = 'down'
    await a.getMany(keys.slice(0, 10))
    await sleep(1_000)
    database.queries = 0
    await a.getMany(keys.slice(10))
    expect(database.queries).to.equal(1)
  })

  it('is asked for one key with growing back-off, and the value is fresh a second after its return', async () => {
    const database = new Database()
    const { a } = await (await sharedCluster('a')).group({ load: database.load, ...STALE_WHILE_REVALIDATE })
    await a.get('k')
    await sleep(1_000)
    Object.assign(database, { state: 'down', version: 2, queries: 0 })
    await traffic([a], () => 'k', 3_000, 10)
    expect(database.queries).to.be.within(5, 9)
    database.state = 'up'
    await sleep(1_000)
    expect(a.peek('k')).to.equal('k, version 2')
  })

  it('is never asked more often than the cache is', async () => {
    const database = new Database()
    const { a } = await (await sharedCluster('a')).group({ load: database.load, ...STALE_WHILE_REVALIDATE })
    await a.get('k')
    await sleep(1_000)
    Object.assign(database, { state: 'down', queries: 0 })
    const gets = await traffic([a], () => 'k', 60, 10)
    await sleep(61_000)
    expect(database.queries).to.be.within(4, gets)
  })

  for (const [answer, fields] of Object.entries({
    'a 404': { status: 404 },
    'a missing row in Prisma 7': { name: 'PrismaClientKnownRequestError', code: 'P2025' },
    'a missing row in TypeORM': { name: 'EntityNotFoundError' },
    'a missing row in MikroORM': { name: 'NotFoundError' },
    'a missing row in Sequelize': { name: 'SequelizeEmptyResultError' },
    'a missing document in Mongoose': { name: 'DocumentNotFoundError' }
  })) {
    it(`is not assumed after ${answer}, which no other member tries again`, async () => {
      let queries = 0
      const cluster = await sharedCluster('a', 'b')
      const { a } = await cluster.group({ load: () => { queries++; throw Object.assign(new Error('no row'), fields) } })
      for (let i = 0; i < 10; i++) await rejection(a.get(cluster.key('b')))
      expect([queries, a.stats().loads]).to.deep.equal([10, 0])
    })
  }
})

describe('a source that is slow', () => {
  useVirtualTime()

  it('gets one more query at a time for all its overdue loads, and the first value serves all', async () => {
    let queries = 0
    const load = (key: string): Promise<string> => sleep(queries++ === 0 ? 10 : 3_000).then(() => key)
    const { a } = await (await sharedCluster('a')).group({ load })
    await a.get('typical')
    const first = a.getMany(keysOf(10))
    await sleep(10)
    await a.removeByTag('other')
    expect([await duration(Promise.all([first, a.getMany(keysOf(10))])), queries]).to.deep.equal([2_990, 12])
  })

  it('has a stuck query aborted when the second one has brought the value', async () => {
    const signals: AbortSignal[] = []
    const { a } = await (await sharedCluster('a')).group({
      load: (key, { signal }) => signals.push(signal) === 2 ? new Promise<string>(() => {}) : sleep(10).then(() => key)
    })
    await a.get('typical')
    const first = a.get('k')
    await sleep(10)
    await a.removeByTag('other')
    expect(await Promise.all([first, a.get('k')])).to.deep.equal(['k', 'k'])
    expect(signals.map(({ aborted }) => aborted)).to.deep.equal([false, true, false])
  })

  it('has its first query repeated only after the removal of a tag that the arguments determine', async () => {
    const cache = (await sharedCluster('a')).member('a')
    const tagsOf: Array<(row: { id: number }, id: number) => string[]> =
      [(_row, id) => [`row:${id}`], row => [`${row.id}`]]
    const counts: number[] = []
    for (const [i, tags] of tagsOf.entries()) {
      for (const removed of ['row:7', 'row:8']) {
        const find = cache.memoize(`${i} ${removed}`, (id: number) => sleep(3_000).then(() => ({ id })), { tags })
        await Promise.all([find(7), sleep(10).then(() => cache.removeByTag(removed)).then(() => find(7))])
        counts.push(find.group.stats().loads)
      }
    }
    expect(counts).to.deep.equal([2, 1, 1, 1])
  })

  for (const way of ['load', 'loadMany'] as const) {
    for (const owner of ['a', 'b'] as const) {
      it(`gets at most maxConcurrentLoads queries although callers abort (${way} at ${owner})`, async () => {
        const cluster = await sharedCluster('a', 'b')
        for (const takesSignal of [true, false]) {
          const query = (context: { signal: AbortSignal }, rows: string[]): Promise<string[]> => {
            if (takesSignal) context.signal.throwIfAborted()
            return sleep(100).then(() => rows)
          }
          const { a } = await cluster.group(way === 'load'
            ? { maxConcurrentLoads: 1, load: async (key, context) => (await query(context, [key])).join() }
            : { maxConcurrentLoads: 1, loadMany: (keys, context) => query(context, [...keys]) })
          const [aborted, next] = cluster.keys(2, owner) as [string, string]
          await rejection(a.get(aborted, abortedAfter(10)))
          expect([await duration(a.get(next)), await a.has(aborted)]).to.deep.equal([190, !takesSignal])
        }
      })
    }
  }

  it('has a query aborted that takes its signal after its last caller has aborted', async () => {
    const { a } = await (await sharedCluster('a')).group({
      load: (_key, context) => sleep(100).then(() => String(context.signal.aborted))
    })
    await Promise.all(['left', 'joined'].map(key => rejection(a.get(key, abortedAfter(10)))))
    expect([await a.get('joined'), await a.has('left')]).to.deep.equal(['false', false])
  })

  it('frees the slot of an aborted query that never ends at loadTimeout', async () => {
    const { a } = await (await sharedCluster('a')).group({
      maxConcurrentLoads: 1,
      loadTimeout: 1_000,
      load: (key, { signal }) => key === 'stuck' && !signal.aborted ? new Promise<string>(() => {}) : key
    })
    await rejection(a.get('stuck', abortedAfter(10)))
    expect(await duration(a.get('next'))).to.equal(990)
  })

  const newerValues: Record<string, (group: Group<string>) => Promise<unknown>> = {
    'a get after a removal': group => group.remove('k').then(() => group.get('k')),
    'a set': group => group.set('k', 'k')
  }
  for (const [name, bringValue] of Object.entries(newerValues)) {
    it(`has a stuck query aborted when ${name} has brought the value`, async () => {
      const signals: AbortSignal[] = []
      const { a } = await (await sharedCluster('a')).group({
        load: (key, { signal }) => signals.push(signal) === 1 ? new Promise<string>(() => {}) : key
      })
      const first = a.get('k')
      await sleep(10)
      await bringValue(a)
      expect([await first, signals[0]?.aborted]).to.deep.equal(['k', true])
    })
  }

  it('gets no second query for an overdue load if nothing was removed', async () => {
    let queries = 0
    const load = (key: string): Promise<string> => { queries++; return sleep(3_000).then(() => key) }
    const { a } = await (await sharedCluster('a')).group({ load })
    await Promise.all([a.get('k'), sleep(10).then(() => a.getOrSet('k', () => `${queries++}`))])
    expect(queries).to.equal(1)
  })
})

describe('requests for rows that do not exist', () => {
  useVirtualTime()

  const crawlers: Record<string, (nth: number) => string> = {
    'new ids': nth => `missing ${nth}`,
    'the same ids': nth => `missing ${nth % 30}`
  }
  for (const [ids, keyOf] of Object.entries(crawlers)) {
    for (const options of [STALE_WHILE_REVALIDATE, STALE_IF_ERROR, { ttl: 1_000 }]) {
      it(`do not delay the renewal of another key, even one that has just failed: ${ids}, ` +
        `${Object.keys(options).join(' and ')}`, async () => {
        const database = new Database()
        const { a } = await (await sharedCluster('a')).group({ load: database.load, ...options })
        await a.get('k7')
        let nth = 0
        const crawling = traffic([a], () => keyOf(nth++), 6_000, 20)
        await sleep(3_000)
        database.deleted.add('k7')
        await Promise.allSettled([a.get('k7'), sleep()])
        database.deleted.delete('k7')
        database.version = 2
        const isFresh = async (): Promise<boolean> => await a.get('k7') === 'k7, version 2'
        expect(await duration(eventually(isFresh))).to.be.at.most(20)
        await crawling
      })
    }
  }

  it('do not delay the renewal of other keys when the rows were cached, and then deleted', async () => {
    const [database, keys] = [new Database(), keysOf(40)]
    const { a } = await (await sharedCluster('a')).group({ load: database.load, ...STALE_IF_ERROR })
    await a.getMany(keys)
    for (const key of keys.slice(10)) database.deleted.add(key)
    await traffic([a], randomOf(keys), 5_000, 20)
    const crawling = traffic([a], randomOf(keys.slice(10)), 3_000, 20)
    await sleep(2_000)
    database.version = 2
    expect(await a.getMany(keysOf(10))).to.deep.equal(keysOf(10).map(key => `${key}, version 2`))
    await crawling
  })

  it('end their errorTtl at the removal of a tag, unless the source seems to be down', async () => {
    const database = new Database()
    const { a } = await (await sharedCluster('a')).group({ load: database.load, errorTtl: '1m' })
    const queriesAfterWrite = async (): Promise<number> => {
      await a.removeByTag('rows')
      database.queries = 0
      await rejection(a.get('missing'))
      return database.queries
    }
    await rejection(a.get('missing'))
    expect([await queriesAfterWrite(), await queriesAfterWrite()]).to.deep.equal([1, 0])
    await a.get('k')
    expect(await queriesAfterWrite()).to.equal(1)
  })

  it('do not keep a new key from being loaded, nor a row that has just been inserted', async () => {
    const database = new Database()
    const { a } = await (await sharedCluster('a')).group({ load: database.load })
    database.deleted.add('k1')
    await rejection(a.get('k1'))
    let nth = 0
    await traffic([a], () => `missing ${nth++}`, 1_000, 10)
    database.deleted.clear()
    expect(await a.getMany(['k1', 'k2'])).to.deep.equal(['k1, version 1', 'k2, version 1'])
  })
})

describe('the log', () => {
  useVirtualTime()

  /** A member that has loaded ten new keys a second for a while. */
  async function start (
    options: GroupOptions<string> = {}
  ): Promise<{ database: Database, group: Group<string>, lines: string[], run: (ms: number) => Promise<number> }> {
    const [database, lines] = [new Database(), [] as string[]]
    const note = (line: string): void => { lines.push(line) }
    const log = { info: note, warn: note }
    const { a: group } = await (await startCluster(['a'], { log })).group({ load: database.load, ...options })
    let nth = 0
    const run = (ms: number): Promise<number> => traffic([group], () => `k${nth++}`, ms, 100)
    await run(20_000)
    return { database, group, lines, run }
  }

  it('reports an outage within seconds, and its end', async () => {
    const { database, lines, run } = await start()
    database.state = 'down'
    await run(10_000)
    expect(lines.join()).to.match(/fails for every key: the database is down/)
    database.state = 'up'
    await run(60_000)
    expect(lines.at(-1)).to.match(/has recovered/)
  })

  it('reports an outage when only keys that have loaded before are asked for', async () => {
    const { database, group, lines } = await start({ ttl: 1_000 })
    const nextKey = randomOf(keysOf(200))
    await traffic([group], nextKey, 11_000, 100)
    database.state = 'down'
    await traffic([group], nextKey, 10_000, 100)
    expect(lines.join()).to.match(/fails for every key: the database is down/)
  })

  it('does not take requests for unknown ids for an outage, even right after a warm-up', async () => {
    const { group, lines } = await start()
    await sleep(11_000)
    await group.getMany(keysOf(400))
    let nth = 0
    await traffic([group], () => `missing ${nth++}`, 10_000, 200)
    expect(lines.join()).to.match(/fails for [\d.]+ % of the gets: no row/)
  })

  it('reports loads that do not end', async () => {
    const { database, lines, run } = await start()
    database.state = 'hanging'
    await run(10_000)
    expect(lines.join()).to.match(/has returned no value for .*, and callers are waiting/)
  })

  it('does not report a few bad rows among many hits', async () => {
    const { group, lines } = await start()
    for (let second = 0; second < 30; second++) {
      for (let i = 0; i < 10; i++) await group.getMany(keysOf(100))
      await rejection(group.get(`missing ${second % 10}`))
      await sleep(1_000)
    }
    expect(lines).to.deep.equal([])
  })

  it('does not take a few deleted rows among many hits for an outage', async () => {
    const { database, group, lines } = await start({ staleIfError: 600_000 })
    const deleted = keysOf(200).slice(-5)
    for (const key of deleted) database.deleted.add(key)
    await Promise.all(deleted.map(key => group.expire(key)))
    for (const key of [...deleted, ...deleted]) {
      for (let i = 0; i < 5; i++) await group.getMany(keysOf(100))
      await Promise.all([group.get(key), sleep(1_000)])
    }
    expect(lines.join()).to.not.include('fails for')
  })

  it('does not report a burst of slow loads after a quiet time', async () => {
    const { database, group, lines } = await start()
    await sleep(300_000)
    database.state = 'hanging'
    await rejection(group.getMany(keysOf(1_000).slice(-20), { timeout: 4_000 }))
    expect(lines).to.deep.equal([])
  })

  it('reports a group that reloads what it has just evicted', async () => {
    const { group, lines } = await start({ maxBytes: 10_000 })
    expect(lines).to.deep.equal([])
    await traffic([group], randomOf(keysOf(300)), 40_000, 50)
    expect(lines.join()).to.match(/has too little memory/)
  })
})
