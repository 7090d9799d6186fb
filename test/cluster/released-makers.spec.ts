// What members of the released version do not know is done without them: nothing fails because of it.

import { expect } from 'chai'
import { randomUUID } from 'node:crypto'
import { bootstrap, bytes } from '../../src/index.js'
import { Revalidations } from '../../src/next/entries.js'
import { keyOwnedBy, startNode, stopNodes } from '../support/nodes.js'
import { hasReleased, importReleased } from '../support/released.js'
import { until } from '../support/until.js'
import type { Group, StandaloneGroupcache } from '../../src/index.js'

describe('beside a member of the released version', function () {
  this.timeout(300_000)
  let released: StandaloneGroupcache | undefined
  before(function () { if (!hasReleased()) this.skip() })
  afterEach(() => Promise.all([stopNodes(), released?.stop()]))

  it('values are made, claimed, expired, aged and listed, whoever owns their keys', async () => {
    const cluster = randomUUID()
    const node = await startNode({ cluster, name: 'new' })
    released = await (await importReleased()).createGroupcache({ cluster, name: 'old', discovery: [bootstrap(node.multiaddrs.map(String))], listen: ['/ip4/127.0.0.1/tcp/0'] })
    const old = released.group<string>('g', { load: async key => `${key} loaded` })
    const group = node.group<string>('g', { ttl: 60_000, staleWhileRevalidate: 60_000, load: async key => `${key} loaded` })
    await Promise.all([node, released].map(each => each.ready({ members: 2, signal: AbortSignal.timeout(60_000) })))
    for (const owner of ['old', 'new']) {
      const key = keyOwnedBy(owner, group)
      expect(await group.getOrSet(key, () => 'made')).to.be.oneOf(['made', `${key} loaded`])
      await group.remove(key)
      const claim = await group.claim(key)
      if ('set' in claim) expect(await claim.set('claimed')).to.equal(owner === 'new')
      await group.set(key, 'set')
      expect(await old.get(key)).to.equal('set')
      await group.expire(key)
      expect(await group.get(key)).to.be.oneOf(['set', `${key} loaded`])
      expect(await group.getEntry(key)).to.have.property('age').that.is.least(0)
    }
    await group.set(keyOwnedBy('new', group), 'fresh')
    const keys: string[] = []
    for await (const key of group.keys()) keys.push(key)
    expect(keys).to.deep.equal([keyOwnedBy('new', group)])
  })

  it('a group that it lacks is the others\': what is set or made there stays', async () => {
    const cluster = randomUUID()
    const nodes = [await startNode({ cluster, name: 'a' })]
    const discovery = [bootstrap((nodes[0] as StandaloneGroupcache).multiaddrs.map(String))]
    released = await (await importReleased()).createGroupcache({ cluster, name: 'old', discovery, listen: ['/ip4/127.0.0.1/tcp/0'] })
    nodes.push(await startNode({ cluster, name: 'b', discovery }))
    await Promise.all([...nodes, released].map(each => each.ready({ members: 3, signal: AbortSignal.timeout(60_000) })))
    const [first, second] = nodes.map(node => node.group<string>('new', {})) as [Group<string>, Group<string>]
    const keys = Array.from({ length: 60 }, (_, i) => `k${i}`).filter(key => first.owner(key).name === 'old')
    const [set, made] = [keys.slice(0, 5), keys.slice(5, 10)]
    await first.setMany(set.map(key => [key, 'set']))
    await until(() => set.every(key => [first, second].some(group => group.owner(key).self && group.peek(key) === 'set')))
    let count = 0
    const make = async (): Promise<string> => `made ${++count}`
    for (const key of made) expect(await first.getOrSet(key, make)).to.equal(await second.getOrSet(key, make))
    expect(count).to.equal(made.length)
    const old = released.group<string>('new', { load: async () => 'loaded' })
    expect(await Promise.all(keys.map(async key => await old.get(key)))).to.include('loaded')
    // it asks for those that it does not own
    await old.getMany(Array.from({ length: 60 }, (_, i) => `k${i}`))
    await until(() => first.owner(keys[0] as string).name === 'old')
  })

  it('a store keeps what it loads, and gives it what others have loaded', async () => {
    const cluster = randomUUID()
    const store = await startNode({ cluster, name: 'store', store: true })
    const discovery = [bootstrap(store.multiaddrs.map(String))]
    released = await (await importReleased()).createGroupcache({ cluster, name: 'old', discovery, listen: ['/ip4/127.0.0.1/tcp/0'] })
    const app = await startNode({ cluster, name: 'app', discovery, weight: 0, listen: [] })
    await Promise.all([store, released, app].map(each => each.ready({ members: 3, signal: AbortSignal.timeout(60_000) })))
    const loads: string[] = []
    const [old, group] = [released, app].map(node => node.group<string>('g', { load: async key => { loads.push(key); return `${key} from ${node.name}` } })) as [Group<string>, Group<string>]
    const keys = Array.from({ length: 60 }, (_, i) => `k${i}`)
    const [first, second] = [keys.slice(0, 30), keys.slice(30)]
    const values = [...await old.getMany(first), ...await group.getMany(second)]
    expect([...await group.getMany(first), ...await old.getMany(second)]).to.deep.equal(values)
    expect(loads.sort()).to.deep.equal([...keys].sort())
    expect(store.stats().groups['g']?.items).to.be.above(10)
    await group.removeMany(keys)
    await old.getMany(keys)
    expect(new Set(loads.slice(keys.length))).to.deep.equal(new Set(keys))
  })

  it('what it wrote with another codec is not misread, and with the same one it is not loaded once more', async () => {
    const cluster = randomUUID()
    const node = await startNode({ cluster, name: 'new' })
    const { createGroupcache, bytes: releasedBytes } = await importReleased()
    released = await createGroupcache({ cluster, name: 'old', discovery: [bootstrap(node.multiaddrs.map(String))], listen: ['/ip4/127.0.0.1/tcp/0'] })
    const load = async (key: string): Promise<Uint8Array> => Buffer.from(`picture ${key}`)
    const old = { changed: released.group('changed', { load: async key => `text ${key}` }), kept: released.group('kept', { load, codec: releasedBytes() }) }
    const groups = { changed: node.group('changed', { load, codec: bytes() }), kept: node.group('kept', { load, codec: bytes() }) }
    await Promise.all([node, released].map(each => each.ready({ members: 2, signal: AbortSignal.timeout(60_000) })))
    for (const name of ['changed', 'kept'] as const) {
      const keys = Array.from({ length: 40 }, (_, i) => `k${i}`).filter(key => groups[name].owner(key).name === 'old')
      expect(keys).to.have.length.above(5)
      for (const key of keys) {
        await old[name].get(key)
        expect(Buffer.from(await groups[name].get(key)).toString()).to.equal(`picture ${key}`)
      }
      expect(groups[name].stats().loads, name).to.equal(name === 'kept' ? 0 : keys.length)
    }
  })

  it('an instance of Next.js tells it of a revalidation, by a key that it owns', async () => {
    const cluster = randomUUID()
    const node = await startNode({ cluster, name: 'new' })
    released = await (await importReleased()).createGroupcache({ cluster, name: 'old', discovery: [bootstrap(node.multiaddrs.map(String))], listen: ['/ip4/127.0.0.1/tcp/0'] })
    const by = released.peerId.toString()
    const asked: string[] = []
    released.group('next revalidations', { load: async key => { asked.push(key); return { by, now: Date.now(), told: [], forgotten: 0 } } })
    const revalidations = new Revalidations(node)
    await Promise.all([node, released].map(each => each.ready({ members: 2, signal: AbortSignal.timeout(60_000) })))
    await revalidations.revalidate(['gone'])
    expect(asked.filter(key => key.includes('{"tell":[["gone",'))).to.have.length.above(0)
  })
})
