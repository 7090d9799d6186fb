// Today's members and those of the last release in one cluster: a rolling deploy from the one to the other loses nothing.

import { expect } from 'chai'
import { DEFAULT_HAND_OVER_TIMEOUT } from '../../src/util/constants.js'
import { randomUUID } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { setImmediate } from 'node:timers/promises'
import { bootstrap, createGroupcache } from '../../src/index.js'
import { addressOf, keyOwnedBy, startNode, stopNodes } from '../support/nodes.js'
import { hasReleased, importReleased } from '../support/released.js'
import { rejection } from '../support/thrown.js'
import { until } from '../support/until.js'
import { warningsOf } from '../support/warnings.js'
import type { Group, StandaloneGroupcache } from '../../src/index.js'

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
  async function join (version: Version, name: string): Promise<Member> {
    const discovery = members.length === 0 ? [] : [bootstrap(members.flatMap(({ node }) => node.multiaddrs.map(String)))]
    const node = await create[version]({ cluster, name, discovery, listen: ['/ip4/127.0.0.1/tcp/0'] })
    const group = node.group<string>('g', {
      load: (key, context) => {
        loads.push(key)
        context.setTags([tagOf(key)])
        return origin.get(key) as string
      }
    })
    const member = { node, group }
    members.push(member)
    await Promise.all(members.map(({ node }) => node.ready({ members: members.length, signal: AbortSignal.timeout(60_000) })))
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

  it('get, set and remove each other\'s values, by key and by tag', async () => {
    for (const [version, name] of [['released', 'a'], ['released', 'b'], ['new', 'c'], ['new', 'd']] as const) await join(version, name)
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
    for (const [version, name] of [['released', 'a'], ['released', 'b'], ['new', 'c']] as const) await join(version, name)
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

  it('are replaced, the only one without delay though its values are refused: they are loaded again', async () => {
    const old = await join('released', 'a')
    await Promise.all(KEYS.map(key => old.group.set(key, 'set')))
    const { group } = await join('new', 'b')
    const begin = performance.now()
    await leave(old)
    expect(performance.now() - begin).to.be.below(DEFAULT_HAND_OVER_TIMEOUT)
    expect(await group.getMany(KEYS)).to.deep.equal(KEYS.map(key => origin.get(key)))
  })

  describe('with values that have more tags than the release accepts', () => {
    const tags = Array.from({ length: 300 }, (_, i) => `product-${i}`)
    const keys = KEYS.slice(0, 30)
    let version: number
    beforeEach(() => { version = 1 })

    /** The release refuses so many tags, so its own loader caches nothing. */
    const pagesAt = (node: StandaloneGroupcache, isNew: boolean): Group<number> => node.group<number>('pages', {
      copies: 2,
      staleWhileRevalidate: 60_000,
      load: (_key, { setTags, setTtl }) => {
        if (isNew) setTags(tags)
        else setTtl(0)
        return version
      }
    })

    async function expectRemovable (remover: Group<number>, ...groups: Array<Group<number>>): Promise<void> {
      version++
      await remover.removeByTag('product-299')
      for (const group of groups) expect(await group.getMany(keys)).to.deep.equal(keys.map(() => version))
    }

    it('answer every get, and none with a removed value, while members come and go', async () => {
      const first = await join('new', 'a')
      const today = pagesAt(first.node, true)
      await today.getMany(keys)
      const released = pagesAt((await join('released', 'b')).node, false)
      expect(await released.getMany(keys)).to.deep.equal(keys.map(() => 1))
      await expectRemovable(today, released, today)
      await expectRemovable(released, released, today)
      await leave(first)
      await expectRemovable(released, released)
    })

    it('lose the previous value in a set, and keep no value that its tags would not remove', async () => {
      const released = (await join('released', 'a')).node.group<number>('written')
      const today = (await join('new', 'b')).node.group<number>('written')
      const [set, stored, made] = keys.filter(key => today.owner(key).name === 'a') as [string, string, string]
      await today.setMany([[set, 0], [stored, 0]])
      await today.set(set, 1, { tags })
      await today.set(stored, 1, { tags, wait: 'owner' })
      expect(await today.getOrSet(made, () => 1, { tags })).to.equal(1)
      expect(await released.getMany([set, stored, made])).to.deep.equal([undefined, undefined, undefined])
      expect(await released.getOrSet(made, () => 2, { timeout: 10_000 })).to.equal(2)
    })

    it('get them through a store of the release, which does not keep them', async () => {
      const listen = ['/ip4/127.0.0.1/tcp/0']
      await using store = await create.released({ cluster, store: true, discovery: [], listen })
      const app = await startNode({ cluster, weight: 0, discovery: [bootstrap([addressOf(store)])] })
      await app.ready({ members: 2 })
      const today = pagesAt(app, true)
      expect(await today.getMany(keys)).to.deep.equal(keys.map(() => 1))
      await expectRemovable(today, today)
    })

    it('take them from a folder only if they can send their tags', async () => {
      const folder = await mkdtemp(`${tmpdir()}/groupcache-tags-`)
      const run = async (version: Version, work: (group: Group<number, undefined>) => Promise<void>): Promise<void> => {
        await using node = await create[version]({ cluster, folder, discovery: [], listen: ['/ip4/127.0.0.1/tcp/0'] })
        const group = node.group<number>('written')
        await node.ready({ members: 1 })
        await work(group)
      }
      try {
        await run('new', async group => {
          await group.set('few', 1)
          await group.setMany([['many', 1], ['removed', 1]], { tags })
          await group.set('removed', 1, { tags: [...tags, 'last'] })
        })
        await run('new', async group => {
          await until(() => group.stats().items === 3)
          await group.removeByTag('last')
          expect(await group.getMany(['few', 'many', 'removed'])).to.deep.equal([1, 1, undefined])
        })
        await run('released', async group => {
          await until(() => group.stats().items > 0)
          expect(await group.getMany(['few', 'many'])).to.deep.equal([1, undefined])
        })
      } finally {
        await rm(folder, { recursive: true })
      }
    })
  })

  it('keep no values in a folder after meeting an old script, whose removals need no store [long]', async () => {
    const folder = await mkdtemp(`${tmpdir()}/groupcache-script-`)
    try {
      const first = await startNode({ cluster, folder })
      await first.group<string>('g').set('k', 'old')
      const options = { cluster, weight: 0, listen: [], discovery: [bootstrap([addressOf(first)])] }
      const script = await create.released(options)
      for (const node of [first, script]) await node.ready({ members: 2, signal: AbortSignal.timeout(60_000) })
      await script.stop()
      await until(() => first.members.length === 1)
      await first.stop()
      {
        await using again = await create.released({ ...options, discovery: [] })
        await again.group('g').remove('k')
      }
      await using next = await create.new({ cluster, folder, discovery: [], listen: [] })
      const group = next.group<string>('g')
      await next.ready({ members: 1 })
      expect(await group.get('k')).to.equal(undefined)
    } finally {
      await rm(folder, { recursive: true })
    }
  })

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

  for (const commit of ['754fbee', '9a2b0c8']) {
    it(`is refused with one warning, whichever side dials: ${commit}`, async () => {
      const cluster = randomUUID()
      const node = await startNode({ cluster, name: 'new' })
      const { createGroupcache } = await importReleased(commit)
      const other = old = await createGroupcache({ cluster, name: 'old', discovery: [], listen: ['/ip4/127.0.0.1/tcp/0'] })
      const joined: string[] = []
      node.addEventListener('member:join', ({ detail }) => { joined.push(detail.name) })
      const warnings = await warningsOf('GROUPCACHE_MEMBER_TOO_OLD', async () => {
        await rejection(other.addPeer(addressOf(node)))
        expect(other.members).to.have.length(1)
        expect((await rejection(node.addPeer(addressOf(other)))).message).to.include('too old')
      })
      expect(warnings).to.have.length(1)
      expect(warnings[0]).to.include('refuses old').and.include('34048f29')
      expect(joined).to.deep.equal([])
      expect(await node.group('g', { load: key => key }).getMany(KEYS)).to.deep.equal(KEYS)
    })
  }
})
