// Today's members and those of the last release in one cluster: a rolling deploy from the one to the other loses
// nothing.

import { expect } from 'chai'
import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { randomUUID } from 'node:crypto'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { setImmediate } from 'node:timers/promises'
import { Keyv } from 'keyv'
import { KeyvGroupcache, wrap } from '../../src/adapters/keyv/index.ts'
import { Monitor } from '../../src/cache/monitoring/monitor.ts'
import { bootstrap, createGroupcache } from '../../src/index.ts'
import { addressOf, keyOwnedBy, startNode, stopNodes } from '../support/nodes.ts'
import { patch } from '../support/patch.ts'
import { RELEASES, SAME_CODE, hasReleased, importReleased } from '../support/released.ts'
import { rejection } from '../support/thrown.ts'
import { until } from '../support/until.ts'
import { warningsOf } from '../support/warnings.ts'
import type { Group, GroupcacheOptions, Memoized, StandaloneGroupcache } from '../../src/index.ts'

type Version = 'released' | 'new'
interface Member { node: StandaloneGroupcache, group: Group<string> }

const KEYS = Array.from({ length: 300 }, (_, i) => `key-${i}`)
const ALONE = { discovery: [], listen: ['/ip4/127.0.0.1/tcp/0'] }
const tagOf = (key: string): string => `tag-${Number(key.split('-')[1]) % 10}`

describe('members of the last release and of today', function () {
  this.timeout(300_000)
  let create: Record<Version, typeof createGroupcache>
  let cluster: string
  let members: Member[]
  /** What the origin has, and which keys were loaded from it. */
  let origin: Map<string, string>
  let loads: string[]

  before(async function () {
    if (!hasReleased()) this.skip()
    create = { released: (await importReleased()).createGroupcache, new: createGroupcache }
  })
  beforeEach(() => {
    cluster = randomUUID()
    members = []
    origin = new Map(KEYS.map(key => [key, `${key} at first`]))
    loads = []
  })
  afterEach(async () => {
    await Promise.all([stopNodes(), ...members.map(({ node }) => node.stop())])
  })

  /** One more member, once all have seen it. */
  async function join (version: Version, name: string, options: GroupcacheOptions = {}): Promise<Member> {
    const seeds = members.flatMap(({ node }) => node.multiaddrs.map(String))
    const discovery = seeds.length === 0 ? [] : [bootstrap(seeds)]
    const node = await create[version]({ cluster, name, discovery, listen: ['/ip4/127.0.0.1/tcp/0'], ...options })
    const group = node.group<string>('g', {
      load: (key, context) => {
        loads.push(key)
        context.setTags([tagOf(key)])
        return origin.get(key) as string
      }
    })
    const member = { node, group }
    members.push(member)
    await Promise.all(
      members.map(({ node }) => node.ready({ members: members.length, signal: AbortSignal.timeout(60_000) }))
    )
    return member
  }

  async function leave (member: Member): Promise<void> {
    members = members.filter(other => other !== member)
    await member.node.stop()
  }

  /** All members have what the origin has. */
  async function expectFresh (keys = KEYS): Promise<void> {
    const expected = keys.map(key => origin.get(key))
    for (const { group } of members) expect(await group.getMany(keys)).to.deep.equal(expected)
  }

  it('warn of different ttls, but not of their defaults', async () => {
    const warnings = await warningsOf('GROUPCACHE_SETTINGS_DIFFER', async () => {
      const nodes = [await join('released', 'a'), await join('new', 'b')].map(({ node }) => node)
      for (const node of nodes) node.group('same', { load: () => 1, ttl: '1h' })
      const groups = nodes.map((node, i) => node.group('other', { load: () => 1, ttl: 1_000 + i }))
      await until(() => groups.every(group => new Set(KEYS.map(key => group.owner(key).name)).size === 2))
      await join('new', 'c')
    })
    expect(warnings.map(text => text.split('"')[1])).to.deep.equal(['other', 'other'])
  })

  it('extend a lifetime, and set a ttl of any length', async () => {
    const nodes = [await join('released', 'a'), await join('new', 'b'), await join('new', 'c')].map(({ node }) => node)
    const group = nodes.map(node => node.group<string>('sessions', { copies: 2 }))[2] as Group<string>
    for (const key of KEYS.slice(0, 30)) {
      expect(await group.touch(key, { ttl: '1h' })).to.equal(false)
      await group.set(key, 'ada', { ttl: '100d' })
      expect((await group.getEntry(key)).ttl).to.be.above(99 * 86_400_000)
      await group.set(key, 'ada', { ttl: '10m' })
      expect(await group.touch(key, { ttl: '1h' })).to.equal(true)
      expect((await group.getEntry(key)).ttl).to.be.above(600_000)
    }
  })

  it('keep a value that was set while a refresh of wrap() ran', async () => {
    const [released, { node }] = [await join('released', 'a'), await join('new', 'b')]
    released.node.group('rows', {})
    const store = new KeyvGroupcache(node, { group: 'rows' })
    const keyv = new Keyv({ store, useKeyPrefix: false, ttl: 600_000 })
    const ownerOf = (key: string): string | undefined => store.group.owner(store.idOf(key)).name
    await until(() => KEYS.some(key => ownerOf(key) === 'a'))
    const key = KEYS.find(key => ownerOf(key) === 'a') as string
    await keyv.set(key, 'admin')
    const refresh = (): Promise<string> => keyv.set(key, 'locked').then(() => 'admin')
    await wrap(keyv, key, refresh, { refreshThreshold: '1h', context: 'caller' })
    expect(await keyv.get(key)).to.equal('locked')
  })

  it('share values with long lists of tags, whichever of them loads, owns and reads them', async () => {
    const members = [await join('released', 'a'), await join('new', 'b'), await join('new', 'c')] as const
    const ids = KEYS.slice(0, 30)
    const tags = (_: number, id: string): string[] => Array.from({ length: 20 }, (_, i) => `${id}:${i}`)
    let runs = 0
    const lists = members.map(({ node }) => node.memoize('list', (_id: string) => ++runs, { tags, version: '1' }))
    await until(() => lists.every(({ group }) => new Set(KEYS.map(key => group.owner(key).name)).size === 3))
    for (const [i, first] of lists.entries()) {
      const values = await Promise.all(ids.map(id => first(id)))
      for (const list of lists) expect(await Promise.all(ids.map(id => list(id)))).to.deep.equal(values)
      expect(runs).to.equal((i + 1) * ids.length)
      await members[i]?.node.removeByTag(ids.map(id => `${id}:19`))
    }
  })

  it('remove a value whose tags are too many by any of them', async () => {
    const members = [await join('released', 'a'), await join('new', 'b')] as const
    let version = 1
    const tags = Array.from({ length: 1_100 }, (_, i) => `row:${i}`)
    const [old, today] = members.map(({ node }) => node.memoize('list', (_id: string) => version, { tags: () => tags }))
    await warningsOf('GROUPCACHE_TOO_MANY_TAGS', () => Promise.all(KEYS.slice(0, 20).map(async id => today?.(id))))
    await warningsOf('GROUPCACHE_TOO_MANY_TAGS', () => Promise.all(KEYS.slice(0, 20).map(async id => old?.(id))))
    version++
    await members[0].node.removeByTag('row:7')
    expect(await Promise.all(KEYS.slice(0, 20).map(async id => old?.(id)))).to.deep.equal(Array(20).fill(2))
  })

  it('read each other\'s listed instances and Temporal values, and take an unlisted instance for a miss', async () => {
    class Seller { name = 'ada' }
    class Coupon { percent = 5 }
    const at = Temporal.Now.instant()
    const dictionary = Object.assign(Object.create(null) as object, { a: 1 })
    const value = { seller: new Seller(), coupon: new Coupon(), dictionary, at }
    const keys = KEYS.slice(0, 20)
    const open = ({ node }: Member): Group<typeof value, undefined> => node.group('rows', { classes: [Seller] })
    const newer = open(await join('new', 'a', { classes: [Coupon] }))
    await newer.setMany(keys.map(key => [key, value]))
    const older = open(await join('released', 'b', { classes: [Coupon] }))
    await until(() => older.stats().items > 0 && keys.some(key => newer.owner(key).name === 'b'))
    for (const writer of [undefined, older, newer]) {
      await writer?.setMany(keys.map(key => [key, value]))
      for (const reader of [older, newer]) {
        const values = await reader.getMany(keys)
        assert.deepEqual(values, keys.map(() => value))
        expect(values.map(each => String(each?.at))).to.deep.equal(keys.map(() => String(at)))
      }
    }
    for (const version of ['released', 'new'] as const) {
      const withoutCoupon = open(await join(version, version, { weight: 0 }))
      expect(await withoutCoupon.getMany(keys)).to.deep.equal(keys.map(() => undefined))
    }
  })

  it('each make their own result if it is not data, whichever of them owns the key', async () => {
    class Connection { isOpen = true }
    const groups = [await join('released', 'a'), await join('new', 'b')]
      .map(({ node }) => node.group('connections', { load: () => new Connection() }))
    await until(() => groups.every(group => new Set(KEYS.map(key => group.owner(key).name)).size === 2))
    const keys = KEYS.slice(0, 20)
    for (const group of groups) assert.deepEqual(await group.getMany(keys), keys.map(() => new Connection()))
  })

  it('keep the results of different versions apart, and remove them all', async () => {
    const [first, second] = [await join('new', 'first'), await join('new', 'second')]
    const keys = KEYS.slice(0, 40)
    const define = ({ node }: Member, fn: (key: string) => string): Memoized<[string], string> => node.memoize('f', fn)
    const older = define(first, key => `${origin.get(key)} in the first`)
    const newer = define(second, key => `${origin.get(key)} in the second`)
    for (const fn of [older, newer]) await Promise.all(keys.map(key => fn(key)))
    const released = define(await join('released', 'released'), key => `${origin.get(key)}`)
    // a value that is made while the group's ring changes may be made again
    const owners = (fn: Memoized<[string], string>): string => KEYS.map(key => fn.group.owner(fn.key(key))?.name).join()
    await until(
      () => owners(released).includes('released') && [older, newer].every(fn => owners(fn) === owners(released)),
      { what: 'all agree on the owners' }
    )
    for (const key of keys) origin.set(key, 'changed')
    await Promise.all(keys.map(key => released.remove(key)))
    const results = await Promise.all([released, older, newer].map(fn => Promise.all(keys.map(key => fn(key)))))
    expect(results.map(each => [...new Set(each)]))
      .to.deep.equal([['changed'], ['changed in the first'], ['changed in the second']])
  })

  it('get, set and remove each other\'s values, by key and by tag', async () => {
    for (const [version, name] of [
      ['released', 'a'],
      ['released', 'b'],
      ['new', 'c'],
      ['new', 'd']
    ] as const) { await join(version, name, SAME_CODE) }
    await expectFresh()
    expect(loads.length, 'each is loaded once').to.equal(KEYS.length)
    for (const { node: { name }, group } of members) {
      for (const owner of ['a', 'b', 'c', 'd']) {
        const key = keyOwnedBy(owner, { owner: key => group.owner(key.replace('k', 'key-')) }).replace('k', 'key-')
        origin.set(key, `set by ${name}`)
        await group.set(key, `set by ${name}`)
        await expectFresh([key])
        origin.set(key, `removed by ${name}`)
        await group.remove(key)
        await expectFresh([key])
      }
      const tagged = KEYS.filter(key => tagOf(key) === 'tag-3')
      for (const key of tagged) origin.set(key, `removed by its tag by ${name}`)
      await group.removeByTag('tag-3')
      await expectFresh(tagged)
    }
  })

  it('lose a tag in every group when a worker without groups removes it', async () => {
    for (const [version, name] of [
      ['released', 'a'],
      ['released', 'b'],
      ['new', 'c']
    ] as const) { await join(version, name) }
    // only the old members have the pages
    const pages = members.slice(0, 2).map(({ node, group }) => node.group<string>('pages', {
      load: (key, { setTags }) => { setTags([tagOf(key)]); return group.get(key) }
    }))
    const worker = await startNode({ cluster, weight: 0, discovery: [bootstrap(members[2]?.node.multiaddrs ?? [])] })
    await worker.ready({ members: 4, signal: AbortSignal.timeout(60_000) })
    const tagged = KEYS.filter(key => tagOf(key) === 'tag-3')
    const readPages = (): Promise<string[][]> => Promise.all(pages.map(group => group.getMany(tagged)))
    for (const version of ['second', 'third', 'fourth']) {
      await readPages()
      for (const key of tagged) origin.set(key, version)
      const removal = { isOver: false }
      const reads = (async () => { while (!removal.isOver) await Promise.all([readPages(), setImmediate()]) })()
      await worker.removeByTag('tag-3').finally(() => { removal.isOver = true })
      await reads
      expect(new Set((await readPages()).flat())).to.deep.equal(new Set([version]))
      await expectFresh(tagged)
    }
  })

  for (const owners of [['released', 'released'], ['released', 'new'], ['new', 'new']] as const) {
    it(`see each other as clients, and share removals, with ${owners.join(' and ')} owners`, async () => {
      for (const [i, version] of owners.entries()) await join(version, `owner ${i}`)
      const clients: Member[] = []
      for (const version of ['new', 'released', 'new'] as const) {
        clients.push(await join(version, `client ${members.length}`, { weight: 0, listen: [] }))
        clients.push(await join(version, `client ${members.length}`, { weight: 0 }))
      }
      for (const [i, { group }] of clients.entries()) {
        await expectFresh()
        for (const key of KEYS.filter(key => tagOf(key) === `tag-${i}`)) origin.set(key, 'second')
        await group.removeByTag(`tag-${i}`)
      }
      await expectFresh()
      for (const client of clients.slice(0, 4)) await leave(client)
      await until(() => members.every(({ node }) => node.members.length === 4), { what: 'all have seen them leave' })
    })
  }

  for (const [owner, client] of [['released', 'new'], ['new', 'released']] as const) {
    it(`leave no error or value in a ${client} client without a lease, next to a ${owner} owner`, async () => {
      const { node } = await join(owner, 'owner')
      const discovery = [bootstrap(node.multiaddrs.map(String))]
      await using fn = await create[client]({ cluster, weight: 0, listen: [], discovery })
      const [here, there] = [node.group<string>('rows'), fn.group<string>('rows', { hot: false, errorTtl: '1m' })]
      const read = (): Promise<string> =>
        there.getOrSet('k', () => origin.get('k') ?? Promise.reject(new Error('there is no such row')))
      await fn.ready({ members: 2, signal: AbortSignal.timeout(60_000) })
      await rejection(read())
      for (const version of ['first', 'second']) {
        origin.set('k', version)
        await here.remove('k')
        // no removal waits for this client, but a later request on the same stream is answered after its BAR
        await here.locate('k')
        expect(await read()).to.equal(version)
      }
    })
  }

  it("lose one tenant's results, whichever release has made them, and keep their sessions", async () => {
    const tenants = new AsyncLocalStorage<string>()
    let state = 0
    const all = [await join('released', 'a'), await join('new', 'b')]
    const [old, current] = all.map(({ node }) =>
      node.memoize('rows', (_id: string) => state, { scope: tenants, version: 1 }))
    const read = (rows: typeof old, tenant: string): Promise<number[]> =>
      tenants.run(tenant, async () => [...new Set(await Promise.all(KEYS.map(async key => rows?.(key) ?? NaN)))])
    const job = await join('new', 'job', { weight: 0 })
    await job.group.set('session', 'ada')
    await read(old, 'acme')
    state++
    await job.node.clear({ scope: 'acme' })
    expect([await read(old, 'acme'), await read(old, 'bolt')]).to.deep.equal([[1], [1]])
    await leave(all[0] as Member)
    await until(() => job.node.members.length === 2)
    state++
    await job.node.clear({ scope: 'acme' })
    expect([await read(current, 'acme'), await read(current, 'bolt')]).to.deep.equal([[2], [1]])
    expect(await job.group.get('session')).to.equal('ada')
    tenants.disable()
  })

  it("cause a warning if a clear of one tenant's results fails after maxWriteWait", async () => {
    await join('released', 'a')
    const { node } = await join('new', 'b', { maxWriteWait: 50 })
    const listing = Promise.withResolvers<never>()
    let isAsked = false
    const undo = patch(Monitor, 'figuresOf', () => () => {
      isAsked = true
      return listing.promise
    })
    const warnings = await warningsOf('GROUPCACHE_WRITE_NOT_REMOVED', async () => {
      await node.clear({ scope: 'acme' })
      await until(() => isAsked)
      listing.reject(new Error('no response'))
      await setImmediate()
    }).finally(undo)
    expect(warnings).to.have.length(1)
  })

  it('lose the values of every group when a new member clears the cache', async () => {
    const old = [await join('released', 'a'), await join('released', 'b')]
    const { node } = await join('new', 'c')
    const pages = old.map(({ node, group }) => node.group<string>('pages', { load: key => group.get(key) }))
    for (const group of pages) await group.getMany(KEYS)
    for (const key of KEYS) origin.set(key, 'second')
    await node.clear()
    await expectFresh()
    for (const group of pages) expect(new Set(await group.getMany(KEYS))).to.deep.equal(new Set(['second']))
  })

  it('are replaced one after the other, while all are asked, and no get fails or is stale', async () => {
    for (const name of ['a', 'b', 'c']) await join('released', name)
    await expectFresh()
    const failures: unknown[] = []
    const traffic = { isOver: false }
    const busy = (async () => {
      for (let i = 0; !traffic.isOver; i = (i + 7) % KEYS.length) {
        const key = KEYS[i] as string
        for (const { node, group } of members) {
          const value = await group.get(key).catch((err: unknown) => err)
          // one that has left meanwhile answers no more
          if (value !== origin.get(key) && members.some(member => member.node === node)) failures.push(value)
        }
        await setImmediate()
      }
    })()
    for (const old of [...members]) {
      await leave(old)
      await join('new', old.node.name)
    }
    traffic.isOver = true
    await busy
    expect(failures).to.deep.equal([])
    await expectFresh()
  })

  for (const [from, to] of [['released', 'new'], ['new', 'released']] as const) {
    it(`hand all values over from a ${from} member to a ${to} one`, async () => {
      const old = await join(from, 'a')
      await Promise.all(KEYS.map(key => old.group.set(key, 'set')))
      const { group } = await join(to, 'b')
      await leave(old)
      expect(await group.getMany(KEYS)).to.deep.equal(KEYS.map(() => 'set'))
    })

    it(`open the folder of a ${from} member whole in a ${to} one`, async () => {
      await using folder = await mkdtempDisposable(`${tmpdir()}/groupcache-released-`)
      const at = Temporal.Now.instant()
      type Work = (group: Group<unknown, undefined>) => Promise<void>
      const run = async (version: Version, work: Work): Promise<void> => {
        await using node = await create[version]({ cluster, folder: folder.path, ...ALONE })
        const group = node.group('written')
        await node.ready({ members: 1 })
        await work(group)
      }
      await run(from, async group => {
        await group.set('few', 1)
        await group.set('many', 2, { tags: KEYS })
        await group.set('time', at, { ttl: '1h' })
      })
      await run(to, async group => {
        await until(() => group.stats().items === 3)
        expect((await group.getMany(['few', 'many', 'time'])).map(String)).to.deep.equal(['1', '2', String(at)])
        expect((await group.getEntry('time'))?.ttl).to.be.within(1_800_000, 3_600_000)
      })
    })
  }

  it('find values and removals of a group that a third member lacks', async () => {
    const old = await join('released', 'a')
    const worker = await startNode({ cluster, name: 'worker', discovery: [bootstrap(old.node.multiaddrs.map(String))] })
    worker.group('jobs', { load: key => key })
    const { group } = await join('new', 'b')
    await worker.ready({ members: 3, signal: AbortSignal.timeout(60_000) })
    const groups = [old.group, group]
    const keys = ['a', 'b'].map(name => KEYS.find(key => old.group.owner(key).name === name) as string)
    for (const each of groups) {
      for (const key of keys) {
        expect(await Promise.all(groups.map(group => group.get(key)))).to.deep.equal([origin.get(key), origin.get(key)])
        await each.set(key, 'set')
        expect(await Promise.all(groups.map(group => group.get(key)))).to.deep.equal(['set', 'set'])
        await each.remove(key)
      }
    }
  })
})

describe('a member of an earlier release', function () {
  this.timeout(300_000)
  let old: StandaloneGroupcache | undefined
  before(function () { if (!hasReleased()) this.skip() })
  afterEach(() => Promise.all([stopNodes(), old?.stop()]))

  // the releases from 0.1 to 1.0
  const commits = ['34048f29', '372fcf3b', '7643954b', '90caded8', '6cce9cf1', '26112f6c', '53dfbd11', '1fad8b42']
  for (const commit of commits) {
    it(`is refused with one warning, whichever side dials: ${commit}`, async () => {
      const cluster = randomUUID()
      const node = await startNode({ cluster, name: 'new' })
      const { createGroupcache } = await importReleased(commit)
      const other = (old = await createGroupcache({
        cluster,
        name: 'old',
        discovery: [],
        listen: ['/ip4/127.0.0.1/tcp/0']
      }))
      const joined: string[] = []
      node.addEventListener('member:join', ({ detail }) => { joined.push(detail.name) })
      const warnings = await warningsOf('GROUPCACHE_MEMBER_TOO_OLD', async () => {
        await rejection(other.addPeer(addressOf(node)))
        expect(other.members).to.have.length(1)
        expect((await rejection(node.addPeer(addressOf(other)))).message).to.include('too old')
      })
      expect(warnings).to.have.length(1)
      expect(warnings[0]).to.include('refuses old').and.include('works with 2.0')
      expect(joined).to.deep.equal([])
      expect(await node.group('g', { load: key => key }).getMany(KEYS)).to.deep.equal(KEYS)
    })
  }
})

describe('the folder of an earlier release', function () {
  this.timeout(300_000)
  before(function () { if (!hasReleased()) this.skip() })

  /** Has a release write a folder, and opens that with today's. */
  async function upgrade (
    commit: string,
    write: (node: StandaloneGroupcache) => Promise<unknown>,
    read: (node: StandaloneGroupcache) => Promise<void>
  ): Promise<void> {
    await using folder = await mkdtempDisposable(`${tmpdir()}/groupcache-released-`)
    const options = { cluster: randomUUID(), folder: folder.path, ...ALONE }
    const old = await (await importReleased(commit)).createGroupcache(options)
    await write(old).finally(() => old.stop())
    await using node = await createGroupcache({ release: false, ...options })
    await read(node)
  }

  for (const [release, commit] of Object.entries(RELEASES)) {
    it(`opens whole, with its ttls and tags: ${release}`, async () => {
      const rowOf = (key: string): object => ({ key, at: new Date(0), parts: new Map([[1n, new Set([key])]]) })
      await upgrade(commit, node => {
        const group = node.group('rows')
        return Promise.all(KEYS.map(key => group.set(key, rowOf(key), { ttl: 3_600_000, tags: [tagOf(key)] })))
      }, async node => {
        const group = node.group('rows')
        await until(() => group.stats().items === KEYS.length)
        expect(await group.getMany(KEYS)).to.deep.equal(KEYS.map(rowOf))
        expect((await group.getEntry('key-0'))?.ttl).to.be.within(1_800_000, 3_600_000)
        await group.removeByTag('tag-3')
        const remaining = KEYS.map(key => tagOf(key) === 'tag-3' ? undefined : rowOf(key))
        expect(await group.getMany(KEYS)).to.deep.equal(remaining)
      })
    })
  }

  it('restores a Temporal value that 1.0 has written as a listed instance', async () => {
    const at = Temporal.Instant.from('2027-01-08T10:00:00.000000001Z')
    const write = (node: StandaloneGroupcache): Promise<void> =>
      node.group('times', { classes: [Temporal.Instant] }).set('at', at)
    await upgrade(RELEASES['1.0'], write, async node => {
      const group = node.group('times')
      await until(() => group.stats().items === 1)
      expect(await group.get('at')).to.be.instanceOf(Temporal.Instant).and.satisfy((got: typeof at) => got.equals(at))
    })
  })

  it('has a result loaded again whose class 1.0 has learned', async () => {
    class Seller { name = 'ada' }
    const load = (): Seller => new Seller()
    const write = (node: StandaloneGroupcache): Promise<Seller> => node.group('sellers', { load }).get('k')
    const warnings = await warningsOf('GROUPCACHE_FOLDER', () => upgrade(RELEASES['1.0'], write, async node => {
      const group = node.group('sellers', { load, classes: [Seller] })
      await node.ready({ members: 1 })
      assert.deepEqual(await group.get('k'), new Seller())
      expect(group.stats().loads).to.equal(1)
    }))
    expect(warnings).to.have.length(1)
  })
})
