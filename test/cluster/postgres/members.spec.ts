// Members that follow a real server: writes, stops and starts, and an outage.

import { expect } from 'chai'
import { fileURLToPath } from 'node:url'
import { Follower } from '../../../src/adapters/postgres/feed/follower.ts'
import { stopClusters, testCluster, testNodes } from '../../support/clusters.ts'
import { execute } from '../../support/installed.ts'
import { startCluster, stopNodes } from '../../support/nodes.ts'
import { patch } from '../../support/patch.ts'
import { usePostgres } from '../../support/postgres/servers.ts'
import { feedOf, openShop, openShops, pricesAt, takeLoads, untilSettled } from '../../support/postgres/shop.ts'
import { rejection } from '../../support/thrown.ts'
import { until } from '../../support/until.ts'
import type { StandaloneGroupcache } from '../../../src/index.ts'
import type { TestDatabase } from '../../support/postgres/servers.ts'

const SCRIPT = fileURLToPath(new URL('../../support/postgres/script.ts', import.meta.url))

describe('members that follow PostgreSQL', function () {
  this.timeout(120_000)
  const servers = usePostgres()
  let database: TestDatabase

  beforeEach(async () => { database = await servers.create() })
  afterEach(() => Promise.all([stopClusters(), stopNodes()]))

  it('hold two slots, and remove what another program changes', async () => {
    const shops = await openShops(await testNodes(3), database)
    await until(async () => await database.slots() === 2, { what: 'two slots' })
    await Promise.all([pricesAt(shops, 1), pricesAt(shops, 2)])
    takeLoads(shops)

    await database.setPrice(1, 2)
    await until(async () => (await pricesAt(shops, 1)).every(price => price === 2), { what: 'the new price' })
    expect(await pricesAt(shops, 2)).to.deep.equal([1, 1, 1])
    expect(takeLoads(shops)).to.not.include(2)
  })

  it('all read a change after db.write at any of them, and after db.sync', async () => {
    const shops = await openShops(await testNodes(3), database)
    let price = 1
    for (const { db } of [...shops, ...shops, ...shops]) {
      await pricesAt(shops, 1)
      expect(await db.write(() => database.setPrice(1, ++price).then(() => 'done'))).to.equal('done')
      expect(await pricesAt(shops, 1)).to.deep.equal([price, price, price])
      await database.setPrice(1, ++price)
      await db.sync()
      expect(await pricesAt(shops, 1)).to.deep.equal([price, price, price])
    }
  })

  it('read their own change inside db.write, and a change that was committed before its function threw', async () => {
    const shops = await openShops(await testNodes(2), database)
    const [{ db, price }] = shops
    await pricesAt(shops, 1)
    const failure = new Error('after the commit')

    expect(await rejection(db.write(async () => {
      await database.setPrice(1, 2)
      expect(await price(1)).to.equal(2)
      throw failure
    }))).to.equal(failure)
    await until(async () => (await pricesAt(shops, 1)).join() === '2,2', { what: 'the new price' })
  })

  it('remove a result only when queries see the commit', async () => {
    const shops = await openShops(await testNodes(2), database)
    const isWaiting = (): Promise<boolean> =>
      database.value("SELECT EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep')")
    const setStandbys = async (names: string): Promise<void> => {
      await database.run(`ALTER SYSTEM SET synchronous_standby_names = '${names}'`)
      await database.run('SELECT pg_reload_conf()')
    }
    await pricesAt(shops, 1)

    // a commit that waits for a synchronous standby is in the log, but not visible
    await setStandbys('absent')
    let writing: Promise<void> | undefined
    try {
      await until(async () => {
        writing ??= database.setPrice(1, 2).finally(() => { writing = undefined })
        return isWaiting()
      }, { what: 'a waiting commit' })
      const visible = await database.value<number>('SELECT price FROM items WHERE id = 1')
      await until(() => shops.some(shop => feedOf(shop).problem?.includes('not visible')), {
        timeout: 10_000,
        what: 'the waiting feed, before it lapses'
      })
      expect(await pricesAt(shops, 1)).to.deep.equal([visible, visible])
    } finally {
      await setStandbys('')
    }
    await writing
    await shops[0].db.sync()
    expect(await pricesAt(shops, 1)).to.deep.equal([2, 2])
  })

  it('keep their results when the leader stops, and when it starts again', async () => {
    // the first member only serves as the address by which the others find the cluster
    const shops = await openShops((await startCluster(3)).slice(1), database)
    const leader = shops.find(shop => feedOf(shop).role === 'leader') ?? shops[0]
    const other = shops.find(shop => shop !== leader) ?? shops[1]
    await Promise.all([pricesAt(shops, 1), pricesAt(shops, 2)])
    takeLoads(shops)

    await leader.cache.stop()
    expect((await rejection(leader.db.sync())).name).to.equal('NotStartedError')
    await other.db.write(() => database.setPrice(1, 2))
    await leader.cache.start()
    await leader.cache.ready({ members: 3 })
    await leader.db.write(() => database.setPrice(1, 3))
    expect(await Promise.all([pricesAt(shops, 1), pricesAt(shops, 2)])).to.deep.equal([[3, 3], [1, 1]])
    expect(takeLoads(shops)).to.deep.equal([1])
  })

  it('complete db.write through the standby while the stream of the leader delivers nothing', async () => {
    const streamErrors: string[] = []
    const warn = (message: string): void => { if (message.includes('stream')) streamErrors.push(message) }
    // with this maxLag, a late proof alone would not make the members ask the standby
    const shops = await openShops(await testNodes(2, { log: { info () {}, warn } }), database, { maxLag: '10m' })
    const senders = await database.value<number[]>(
      'SELECT array_agg(active_pid) FROM pg_replication_slots WHERE database = current_database()')
    expect(senders).to.have.length(2)

    // one of the two is the leader's
    for (const pid of senders) {
      await pricesAt(shops, 1)
      process.kill(pid, 'SIGSTOP')
      try {
        await shops[0].db.write(() => database.setPrice(1, pid))
        expect(await pricesAt(shops, 1)).to.deep.equal([pid, pid])
      } finally {
        process.kill(pid, 'SIGCONT')
      }
      await untilSettled(shops)
    }
    expect(streamErrors, 'the leader has not had to give up its stream').to.deep.equal([])
  })

  it('leave no slot and no connection after cache.stop()', async () => {
    const shops = await openShops(await startCluster(2), database)
    await Promise.all(shops.map(({ cache }) => cache.stop()))
    const connections = (): Promise<number> => database.value(`SELECT count(*)::int FROM pg_stat_activity
      WHERE application_name = 'groupcache' AND datname = current_database()`)
    // well before a pool would close its idle connections
    await until(async () => await connections() + await database.slots() === 0, { timeout: 8_000, what: 'the end' })
  })

  it('let a script end without cache.stop()', async () => {
    const { stdout } = await execute(process.execPath, [SCRIPT, database.url], { timeout: 90_000 })
    expect(stdout).to.equal('1 2\n')
    await until(async () => await database.slots() === 0, { what: 'the end of the slot' })
  })

  it('take no slot with enabled: false, and still complete db.write for the others', async () => {
    const cluster = await testCluster(2, { member: index => ({ enabled: index === 0 }) })
    const [enabled, disabled] = cluster.nodes as [StandaloneGroupcache, StandaloneGroupcache]
    const off = await openShop(disabled, database)
    await off.db.write(() => database.setPrice(1, 2))
    expect([await off.price(1), await database.slots()]).to.deep.equal([2, 0])

    const on = await openShop(enabled, database)
    await on.price(1)
    await off.db.write(() => database.setPrice(1, 3))
    expect([await on.price(1), await database.slots()]).to.deep.equal([3, 1])
  })

  it('serve staleIfError during an outage, whatever fails meanwhile, and work again after it', async () => {
    const shops = await openShops(await testNodes(2), database, { maxLag: '2s', staleIfError: 3_600_000 })
    const [{ db }] = shops
    await pricesAt(shops, 1)

    await servers.main.restart(async () => {
      await until(() => shops.every(shop => feedOf(shop).state === 'lapsed'), { what: 'the lapse' })
      expect((await rejection(db.sync())).name).to.equal('FeedUnavailableError')
      await rejection(db.write(() => database.setPrice(1, 2)))
      expect(await pricesAt(shops, 1)).to.deep.equal([1, 1])
    })
    await db.write(() => database.setPrice(1, 3))
    expect(await pricesAt(shops, 1)).to.deep.equal([3, 3])
    await until(() => shops.every(shop => feedOf(shop).state === 'live'), { what: 'the end of the lapse' })
  })

  it('all hear of the expiry of a lapsed member, so that they can skip their own', async () => {
    const told = new Set<Follower>()
    using patches = new DisposableStack()
    patches.defer(patch(Follower, 'onExpiry', original => function (this: Follower, tag) {
      if (tag === this.catalog.tag) told.add(this)
      original.call(this, tag)
    }))
    const caches = await testNodes(2)
    await Promise.all(caches.map((cache, i) => openShop(cache, database, { maxLag: i === 0 ? '2s' : '10m' })))

    await servers.main.restart(() => until(() => told.size === 2, { what: 'an expiry at both members' }))
    expect(Array.from(told, follower => follower.stats().state)).to.include('live')
  })
})
