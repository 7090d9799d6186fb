// Members that keep values of groups for which they have no code.

import { expect } from 'chai'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { bootstrap, json } from '../../src/index.js'
import { newsTopicOf } from '../../src/rpc/news-topic.js'
import { createTestCluster } from '../../src/integrations/testing/index.js'
import { addressOf, startNode, stopNodes } from '../support/nodes.js'
import { until } from '../support/until.js'
import type { Group, GroupOptions, LoadContext, StandaloneGroupcache } from '../../src/index.js'
import type { StandaloneService } from '../../src/api/standalone-service.js'
import type { TestCluster } from '../../src/integrations/testing/index.js'
import type { GossipSub } from '@libp2p/gossipsub'

const KEYS = Array.from({ length: 200 }, (_, i) => `k${i}`)

describe('stores, and members that only ask', () => {
  let cluster: TestCluster
  let names = 0
  let loads: string[]
  const APPS = [2, 3, 4]

  const versions = new Map<string, number>()
  let old: Array<Group<string>>
  before(async () => {
    // n0 and n1 are stores
    cluster = await createTestCluster(5, { member: index => index < 2 ? { store: true } : { weight: 0 } })
    old = APPS.map(index => cluster.nodes[index]?.group<string>('old', {
      ttl: 60_000,
      staleWhileRevalidate: 600_000,
      load: async (key: string, { previous }: LoadContext<string>) => {
        const version = (versions.get(key) ?? 0) + 1
        versions.set(key, version)
        return `${version} after ${previous?.value.split(' ')[0]}`
      }
    }) as Group<string>)
  })
  after(() => cluster.stop())
  beforeEach(() => { loads = [] })

  const create = (options?: GroupOptions<string>): Array<Group<string>> => {
    const name = `g${++names}`
    return APPS.map(index => cluster.nodes[index]?.group<string>(name, options ?? { load: async key => { loads.push(key); return `${key} by n${index}` } }) as Group<string>)
  }
  const stats = (name: string): number[] => [0, 1].map(index => cluster.nodes[index]?.stats().groups[name]?.items ?? 0)

  it('load each value once for the cluster, and keep it at the stores', async () => {
    const groups = create()
    const all = await Promise.all(groups.map(group => group.getMany(KEYS)))
    expect(all[1]).to.deep.equal(all[0])
    expect(all[2]).to.deep.equal(all[0])
    expect(loads.sort()).to.deep.equal([...KEYS].sort())
    const items = stats(`g${names}`)
    expect(items[0]).to.be.above(20)
    expect((items[0] ?? 0) + (items[1] ?? 0)).to.equal(KEYS.length)
    expect(groups.map(group => group.stats().items)).to.deep.equal([0, 0, 0])
  })

  it('bring many keys to one call of loadMany, made by who asks', async () => {
    const calls: number[] = []
    const name = `g${++names}`
    const [first, second] = APPS.map(index => cluster.nodes[index]?.group<string>(name, { loadMany: async keys => { calls.push(keys.length); return keys.map(key => `${key} by n${index}`) } }) as Group<string>)
    await cluster.settled()
    expect(await first?.getMany(KEYS)).to.deep.equal(KEYS.map(key => `${key} by n2`))
    expect(calls.reduce((sum, count) => sum + count, 0)).to.equal(KEYS.length)
    expect(calls.length).to.be.below(20)
    expect(await second?.getMany(KEYS)).to.deep.equal(KEYS.map(key => `${key} by n2`))
  })

  it('have what is set, made, claimed, tagged and removed, as among equals', async () => {
    const [first, second, third] = create({ ttl: 3_600_000 }) as [Group<string>, Group<string>, Group<string>]
    await first.set('a', 'set')
    expect(await second.get('a')).to.equal('set')
    let made = 0
    const make = async (): Promise<string> => { made++; return 'made' }
    expect(await Promise.all([first, second, third].map(group => group.getOrSet('b', make, { tags: ['t'] })))).to.deep.equal(['made', 'made', 'made'])
    expect(made).to.equal(1)
    const claim = await third.claim('c')
    expect('set' in claim && await claim.set('claimed')).to.equal(true)
    expect(await first.get('c')).to.equal('claimed')
    await second.removeByTag('t')
    expect([await first.get('b'), await third.get('a')]).to.deep.equal([undefined, 'set'])
    await first.remove('a')
    expect(await third.get('a')).to.equal(undefined)
  })

  it('know how long values live, and answer old ones while one of those that load makes them anew', async () => {
    const [first, second] = old as [Group<string>, Group<string>]
    await cluster.settled()
    // it takes a moment until the stores know how the others have the group
    expect(await first.get('k')).to.equal('1 after undefined')
    expect((await second.getEntry('k')).ttl).to.be.within(50_000, 60_000)
    cluster.clock.advance(61_000)
    expect(await second.get('k')).to.equal('1 after undefined')
    await until(async () => await second.get('k') === '2 after 1')
  })

  it('keep what another codec writes, named or not', async () => {
    const own = { encode: (value: string) => Buffer.from(`<${value}>`), decode: (bytes: Uint8Array) => Buffer.from(bytes).toString().slice(1, -1) }
    for (const codec of [json<string>(), own, { ...own, format: 'brackets' }]) {
      loads = []
      const [first, second] = create({ codec, load: async key => { loads.push(key); return key } }) as [Group<string>, Group<string>]
      await cluster.settled()
      expect(await second.getMany(KEYS)).to.deep.equal(await first.getMany(KEYS))
      expect(loads).to.have.length(KEYS.length)
    }
  })

  it('tell whoever asks why a load failed', async () => {
    const [first] = create({ load: async () => { throw Object.assign(new Error('no such user'), { code: 'ENOUSER' }) } }) as [Group<string>]
    const failure = await first.get('k').then(() => undefined, (err: Error) => err)
    expect(failure).to.include({ name: 'LoadError' })
    expect(failure?.cause).to.include({ message: 'no such user', code: 'ENOUSER' })
  })
})

describe('a store that reaches an application only through another member', () => {
  after(stopNodes)

  it('keeps what that application loads for as long as the group says', async () => {
    const middle = await startNode({ name: 'middle', store: true })
    // neither has an open port
    const store = await startNode({ name: 'store', store: true, listen: [], discovery: [bootstrap([addressOf(middle)])] })
    const app = await startNode({ name: 'app', weight: 0, listen: [], discovery: [bootstrap([addressOf(middle)])] })
    const group = app.group<string>('g', { ttl: 600_000, load: key => key })
    await Promise.all([middle, store, app].map(node => node.ready({ members: 3, signal: AbortSignal.timeout(60_000) })))
    const key = KEYS.find(key => group.owner(key).name === 'store') as string
    await group.get(key)
    expect(store.stats().groups['g']).to.include({ items: 1 })
    expect((await store.group<string>('g').getEntry(key)).ttl).to.be.above(400_000)
  })
})

describe('a store and its applications', () => {
  afterEach(stopNodes)
  const startApp = async (store: StandaloneGroupcache): Promise<StandaloneGroupcache> => {
    const app = await startNode({ weight: 0, log: false, discovery: [bootstrap([addressOf(store)])] })
    await app.ready({ members: 2, signal: AbortSignal.timeout(60_000) })
    return app
  }
  /** Caches of one process share a group only if its loaders have the same text. */
  const giving = (value: string) => () => value
  /** An announcement names all groups, so the store knows of the others once it gives values of a later one their ttl. */
  const untilHeard = async (store: StandaloneGroupcache, app: StandaloneGroupcache): Promise<void> => {
    app.group<string>('later', { ttl: 600_000, load: () => 'loaded' })
    const later = store.group<string>('later')
    await until(async () => {
      await later.set('k', 'at the store')
      return (await later.getEntry('k')).ttl !== undefined
    }, { what: 'the store has heard of the groups' })
  }
  const untilKept = async (group: Group<string>): Promise<void> => {
    let tries = 0
    await until(async () => {
      const key = `try ${++tries}`
      await group.get(key)
      return group.has(key)
    }, { what: 'the store keeps what the application loads' })
  }

  for (const end of ['stop', 'kill'] as const) {
    it(`give a claim to the next one at once after a ${end} of the application that has it`, async () => {
      const store = await startNode({ store: true, log: false })
      const [first, second] = [await startApp(store), await startApp(store)]
      const [making, waiting] = [first, second].map(app => app.group<string>('g', { loadTimeout: 600_000 })) as [Group<string>, Group<string>]
      await making.set('known', 'to the store')
      await until(async () => await waiting.get('known') !== undefined)
      expect(await making.claim('k')).to.have.property('release')
      const made = waiting.getOrSet('k', () => 'by the second', { timeout: 20_000 })
      await (first as StandaloneService)[end]()
      expect(await made).to.equal('by the second')
    })
  }

  it('do not take values of a codec without a name for those of the next codec', async () => {
    const store = await startNode({ store: true, log: false })
    const codec = { encode: (value: string) => Buffer.from(JSON.stringify({ value })), decode: (bytes: Uint8Array) => (JSON.parse(Buffer.from(bytes).toString()) as { value: string }).value }
    const old = await startApp(store)
    await old.group<string>('g', { codec, load: giving('old') }).get('k')
    expect(store.stats().groups['g']).to.include({ items: 1 })
    await old.stop()
    const group = (await startApp(store)).group<string>('g', { codec: json(), load: giving('new') })
    await untilKept(group)
    expect(await group.get('k')).to.equal('new')
  })

  it('keep the values of a codec without a name when another application comes', async () => {
    const store = await startNode({ store: true, log: false })
    const codec = { encode: (value: string) => Buffer.from(value), decode: (bytes: Uint8Array) => Buffer.from(bytes).toString() }
    await (await startApp(store)).group<string>('g', { codec, load: giving('first') }).get('k')
    const second = await startApp(store)
    const group = second.group<string>('g', { codec, load: giving('second') })
    await untilHeard(store, second)
    expect(await group.get('k')).to.equal('first')
  })

  it('go by the new settings when the last application of a deploy has left', async () => {
    const store = await startNode({ store: true, log: false })
    const old = await startApp(store)
    await old.group<string>('g', { load: giving('old') }).get('k')
    const fresh = await startApp(store)
    const group = fresh.group<string>('g', { codec: json(), load: giving('new') })
    await untilHeard(store, fresh)
    await old.stop()
    await untilKept(group)
  })

  describe('that have gone, and a process that names their group without options', () => {
    async function start (): Promise<{ store: StandaloneGroupcache, group: Group<string> }> {
      const store = await startNode({ store: true, log: false })
      const app = await startApp(store)
      await app.group<string>('g', { codec: json(), load: giving('old') }).getMany(['a', 'b', 'c'])
      await app.stop()
      await until(() => store.members.length === 1)
      const script = await startApp(store)
      const group = script.group<string>('g') as Group<string>
      await untilHeard(store, script)
      return { store, group }
    }

    it('lose only the key that it removes', async () => {
      const { store, group } = await start()
      await group.remove('a')
      expect(store.stats().groups['g']).to.include({ items: 2 })
    })

    const makers: Record<string, (group: Group<string>) => Promise<unknown>> = {
      set: group => group.set('new', 'made'),
      getOrSet: group => group.getOrSet('new', () => 'made'),
      claim: async group => {
        const claim = await group.claim('new')
        if ('set' in claim) await claim.set('made')
      }
    }
    for (const [how, make] of Object.entries(makers)) {
      it(`go by its settings once it makes values with ${how}`, async () => {
        const { group } = await start()
        await until(async () => {
          await make(group)
          return group.has('new')
        }, { what: 'the store keeps what the process makes' })
      })
    }
  })

  it('go by the options of an application, not by the defaults of an older worker that names the group and sets values', async () => {
    const store = await startNode({ store: true, log: false })
    const worker = await startApp(store)
    await worker.group<string>('g').set('job', 'done')
    await untilHeard(store, worker)
    const app = await startApp(store)
    const group = app.group<string>('g', { codec: json() })
    await until(async () => {
      await group.set('k', 'kept')
      return await group.get('k') === 'kept'
    }, { what: 'the store keeps what the application sets' })
  })

  it('end a claim after the loadTimeout of the applications', async () => {
    const store = await startNode({ store: true, log: false })
    const apps = [await startApp(store), await startApp(store)]
    const [making, waiting] = apps.map(app => app.group<string>('g', { loadTimeout: 300 })) as [Group<string>, Group<string>]
    await untilHeard(store, apps[0] as StandaloneGroupcache)
    expect(await making.claim('k')).to.have.property('release')
    expect(await waiting.getOrSet('k', () => 'by the second', { timeout: 15_000 })).to.equal('by the second')
  })

  it('keep a value with a ttl of 0 for staleWhileRevalidate, unless its loader says 0', async () => {
    const store = await startNode({ store: true, log: false })
    const app = await startApp(store)
    let loads = 0
    const group = app.group<number>('g', {
      ttl: 0,
      staleWhileRevalidate: 600_000,
      load: (key, context) => {
        if (key === 'for now') context.setTtl(0)
        return ++loads
      }
    })
    await untilHeard(store, app)
    expect([await group.get('for now'), await group.get('for now')]).to.deep.equal([1, 2])
    expect([await group.get('k'), await group.get('k')]).to.deep.equal([3, 3])
  })

  it('keep second copies while no application has the group', async () => {
    const first = await startNode({ store: true, log: false })
    const stores = [first, await startNode({ store: true, log: false, discovery: [bootstrap([addressOf(first)])] })]
    const seconds = (): number => stores.reduce((sum, store) => sum + (store.stats().groups['g']?.secondItems ?? 0), 0)
    const app = await startApp(first)
    await app.ready({ members: 3, signal: AbortSignal.timeout(60_000) })
    await app.group<string>('g', { copies: 2, load: key => key }).getMany(KEYS)
    await until(() => seconds() === KEYS.length, { what: 'each value has a second copy' })
    await app.stop()
    await until(() => stores.every(store => store.members.length === 2))
    await startApp(first)
    await until(() => stores.every(store => store.members.length === 3))
    expect(seconds()).to.equal(KEYS.length)
  })

  for (const by of ['load', 'getOrSet']) {
    it(`warn at the store when it has too little memory for what comes by ${by}`, async () => {
      const warnings: string[] = []
      const store = await startNode({ store: true, maxBytes: 200_000, log: { info: () => {}, warn: text => { warnings.push(text) } } })
      const load = async (key: string): Promise<string> => key.padEnd(5_000)
      const group = (await startApp(store)).group<string>('g', { hot: false, ...by === 'load' ? { load } : {} })
      await until(async () => {
        await Promise.all(KEYS.slice(0, 100).map(key => by === 'load' ? group.get(key) : group.getOrSet(key, () => load(key))))
        return warnings.length > 0
      }, { what: 'the store warns' })
      expect(warnings[0]).to.include('group "g" has too little memory')
    })
  }
})

describe('a store with a folder', () => {
  let folder: string
  before(async () => { folder = await mkdtemp(join(tmpdir(), 'groupcache-store-')) })
  after(async () => {
    await stopNodes()
    await rm(folder, { recursive: true })
  })

  it('has its values after a restart of everything, where the applications share the folder', async () => {
    const loads: string[] = []
    for (const life of ['first', 'second']) {
      const store = await startNode({ name: 'store', store: true, folder })
      const app = await startNode({ name: 'app', weight: 0, folder, discovery: [bootstrap([addressOf(store)])] })
      const group = app.group<string>('g', { load: async key => { loads.push(key); return `${key} of the ${life} life` } })
      await app.ready({ members: 2, signal: AbortSignal.timeout(60_000) })
      if (life === 'second') await until(() => store.stats().groups['g']?.items === KEYS.length, { what: 'the values are taken up' })
      expect(await group.getMany(KEYS)).to.deep.equal(KEYS.map(key => `${key} of the first life`))
      await until(() => store.stats().groups['g']?.items === KEYS.length, { what: 'the store has all values' })
      await app.stop()
      await store.stop()
    }
    expect(loads).to.have.length(KEYS.length)
  })
})

describe('a member that only asks and does not listen', () => {
  afterEach(stopNodes)
  const gossipOf = (node: StandaloneGroupcache): GossipSub => node.libp2p.services['pubsub'] as GossipSub

  it('exchanges news with a store, also after a restart', async () => {
    const store = await startNode({ store: true })
    const asker = await startNode({ weight: 0, listen: [] })
    const hasNews = (node: StandaloneGroupcache): boolean => gossipOf(node).getSubscribers(newsTopicOf(store.cluster)).length === 1
    for (const life of ['first', 'second']) {
      await asker.start()
      await asker.addPeer(addressOf(store))
      await until(() => [asker, store].every(hasNews), { what: `news pass both ways in its ${life} life` })
      for (const { peerId } of [asker, store]) expect((await asker.libp2p.peerStore.get(peerId)).protocols).to.include('/meshsub/1.2.0')
      await asker.stop()
      await until(() => !hasNews(store), { what: 'the store has forgotten it' })
    }
  })
})
