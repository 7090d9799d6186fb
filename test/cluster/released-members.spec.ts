// Today's members and those of the last release in one cluster: a rolling deploy from the one to the other loses
// nothing.

import { expect } from 'chai'
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { mkdtemp, mkdtempDisposable, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { setImmediate } from 'node:timers/promises'
import { bootstrap, createGroupcache } from '../../src/index.ts'
import { addressOf, keyOwnedBy, startNode, stopNodes } from '../support/nodes.ts'
import { hasReleased, importReleased } from '../support/released.ts'
import { rejection } from '../support/thrown.ts'
import { until } from '../support/until.ts'
import { warningsOf } from '../support/warnings.ts'
import type { Group, GroupcacheOptions, Memoized, StandaloneGroupcache } from '../../src/index.ts'

type Version = 'released' | 'new'
interface Member { node: StandaloneGroupcache, group: Group<string> }

const KEYS = Array.from({ length: 300 }, (_, i) => `key-${i}`)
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
    create = {
      released: (await importReleased()).createGroupcache,
      new: options => createGroupcache({ release: false, ...options })
    }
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

  it('read each other\'s values and listed instances, and take any other value for a miss', async () => {
    class Seller { name = 'ada' }
    class Coupon { percent = 5 }
    const open = ({ node }: Member): Group<unknown, undefined> => node.group('rows', { classes: [Seller] })
    const rows = Array.from({ length: 20 }, (_, i) => ({ id: 60 + i, at: new Date(i), seller: new Seller() }))
    const dictionary = Object.assign(Object.create(null) as object, { a: 1 })
    const [keys, newKeys] = [KEYS.slice(0, 20), KEYS.slice(20, 40)]
    const newValues = newKeys.map((key, i) => [key, i % 2 === 0 ? new Coupon() : Temporal.Now.instant()] as const)
    const newer = open(await join('new', 'a', { classes: [Coupon] }))
    await newer.setMany([...keys.map(key => [key, { rows, dictionary }] as const), ...newValues])
    const older = open(await join('released', 'b'))
    await until(() => older.stats().items > 0 && keys.some(key => newer.owner(key).name === 'b'))
    assert.deepEqual(await older.getMany(keys), keys.map(() => ({ rows, dictionary: { a: 1 } })))
    expect(await older.getMany(newKeys), 'handed over').to.deep.equal(newKeys.map(() => undefined))
    await newer.setMany(newValues)
    expect(await older.getMany(newKeys), 'set').to.deep.equal(newKeys.map(() => undefined))
    await older.setMany(keys.map(key => [key, rows]))
    assert.deepEqual(await newer.getMany(keys), keys.map(() => rows))
  })

  it('load a result again whose class the last release has learned', async () => {
    class Seller { name = 'ada' }
    const keys = KEYS.slice(0, 20)
    const older = (await join('released', 'a')).node.group('sellers', { load: () => new Seller() })
    await older.getMany(keys)
    const newer = (await join('new', 'b', { classes: [Seller] })).node.group('sellers', { load: () => new Seller() })
    await until(() => newer.stats().items > 0)
    for (const group of [newer, older]) assert.deepEqual(await group.getMany(keys), keys.map(() => new Seller()))
  })

  it('open each other\'s folders, with Temporal values', async () => {
    await using folder = await mkdtempDisposable(`${tmpdir()}/groupcache-released-`)
    const at = Temporal.Instant.from('2027-01-08T10:00:00.000000001Z')
    type Work = (group: Group<unknown, undefined>) => Promise<void>
    const run = async (version: Version, items: number, work: Work): Promise<void> => {
      const { node } = await join(version, version, { folder: folder.path })
      const group = node.group<unknown>('times', { classes: items === 0 ? [Temporal.Instant] : [] })
      await until(() => group.stats().items === items)
      await work(group)
      await members.pop()?.node.stop()
    }
    await run('released', 0, group => group.setMany([['old', at], ['plain', 1]]))
    await run('new', 2, async group => {
      expect(await group.get('old')).to.be.instanceOf(Temporal.Instant).and.satisfy((got: typeof at) => got.equals(at))
      await group.set('old', at)
    })
    await run('new', 2, async group => { expect(await group.get('old')).to.be.instanceOf(Temporal.Instant) })
    await run('released', 1, async group => {
      expect(await group.getMany(['old', 'plain'])).to.deep.equal([undefined, 1])
    })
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
    ] as const) { await join(version, name) }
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
      const folder = await mkdtemp(`${tmpdir()}/groupcache-released-`)
      const run = async (version: Version, work: (group: Group<number, undefined>) => Promise<void>): Promise<void> => {
        await using node = await create[version]({ cluster, folder, discovery: [], listen: ['/ip4/127.0.0.1/tcp/0'] })
        const group = node.group<number>('written')
        await node.ready({ members: 1 })
        await work(group)
      }
      try {
        await run(from, async group => {
          await group.set('few', 1)
          await group.set('many', 2, { tags: KEYS })
        })
        await run(to, async group => {
          await until(() => group.stats().items === 2)
          expect(await group.getMany(['few', 'many'])).to.deep.equal([1, 2])
        })
      } finally {
        await rm(folder, { recursive: true })
      }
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

  for (const commit of ['34048f29', '372fcf3b', '7643954b', '90caded8', '6cce9cf1', '26112f6c', '53dfbd11']) {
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
      expect(warnings[0]).to.include('refuses old').and.include('works with 1.0')
      expect(joined).to.deep.equal([])
      expect(await node.group('g', { load: key => key }).getMany(KEYS)).to.deep.equal(KEYS)
    })
  }
})
