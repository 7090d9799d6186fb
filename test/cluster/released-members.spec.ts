// Today's members and those of each released version in one cluster: a rolling deploy from the one to the other loses nothing.

import { expect } from 'chai'
import { randomUUID } from 'node:crypto'
import { bootstrap, createGroupcache } from '../../src/index.js'
import { encryptBorrowed } from '../../src/libp2p/cipher.js'
import { noiseCrypto } from '../../src/libp2p/noise.js'
import { keyOwnedBy, startNode, stopNodes } from '../support/nodes.js'
import { RELEASED, hasReleased, importReleased } from '../support/released.js'
import { until } from '../support/until.js'
import type { Group, StandaloneGroupcache } from '../../src/index.js'

/** The protocol of a released version, or today's code. */
type Version = '1.0' | '1.1' | 'new'
interface Member { node: StandaloneGroupcache, group: Group<string> }

const KEYS = Array.from({ length: 300 }, (_, i) => `key-${i}`)
const tagOf = (key: string): string => `tag-${Number(key.split('-')[1]) % 10}`

/** Keeps the cipher of this process's nodes busy, until it is libsodium: only that lends the same memory each time. */
async function useSodium (): Promise<void> {
  const crypto = await noiseCrypto()
  const session = { encrypt: (plain: Uint8Array) => crypto.chaCha20Poly1305Encrypt(plain, new Uint8Array(12), new Uint8Array(), new Uint8Array(32)) }
  await until(() => new Set(Array.from({ length: 500 }, () => encryptBorrowed(session, new Uint8Array(1_000)).subarray().buffer)).size === 1, { what: 'libsodium encrypts' })
}

describe('members of the released versions and of today', function () {
  this.timeout(300_000)
  let create: Record<Version, typeof createGroupcache>
  let cluster: string
  let members: Member[]
  /** What the origin has, and which keys were loaded from it. */
  let origin: Map<string, string>
  let loads: string[]

  before(async function () {
    if (!hasReleased()) this.skip()
    create = { '1.0': (await importReleased(RELEASED['1.0'])).createGroupcache, 1.1: (await importReleased(RELEASED['1.1'])).createGroupcache, new: createGroupcache }
    // the released versions have another implementation of the cipher
    await useSodium()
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
    for (const [version, name] of [['1.0', 'a'], ['1.0', 'b'], ['1.1', 'c'], ['1.1', 'd'], ['new', 'e'], ['new', 'f']] as const) await join(version, name)
    await expectFresh()
    expect(loads.length, 'each is loaded once').to.equal(KEYS.length)
    for (const { node: { name }, group } of members) {
      for (const owner of ['a', 'b', 'c', 'd', 'e', 'f']) {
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

  for (const version of ['1.0', '1.1'] as const) {
    it(`of ${version} are replaced one after the other, while all are asked, and hand over what they have`, async () => {
      for (const name of ['a', 'b', 'c']) await join(version, name)
      await expectFresh()
      loads = []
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
          await new Promise(resolve => { setImmediate(resolve) })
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
      expect(loads.length, 'loaded again').to.be.at.most(KEYS.length / 10)
    })

    it(`of ${version} are replaced, the only one a moment after its values were set: these are handed over, and nothing that was removed`, async () => {
      const old = await join(version, 'a')
      await Promise.all(KEYS.map(key => old.group.set(key, 'set')))
      await old.group.removeMany(KEYS.slice(0, 50))
      const { group } = await join('new', 'b')
      await leave(old)
      expect(await group.getMany(KEYS)).to.deep.equal(KEYS.map((key, i) => i < 50 ? origin.get(key) : 'set'))
    })
  }

  it('find values and removals of a group that a third member lacks', async () => {
    const old = await join('1.0', 'a')
    const worker = await startNode({ cluster, name: 'worker', discovery: [bootstrap(old.node.multiaddrs.map(String))] })
    worker.group('jobs', { load: key => key })
    const { group } = await join('new', 'b')
    await worker.ready({ members: 3, signal: AbortSignal.timeout(60_000) })
    const groups = [old.group, group]
    // by the ring of the released version, on which each member owns keys of each group
    const keys = ['a', 'b', 'worker'].map(name => KEYS.find(key => old.group.owner(key).name === name) as string)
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

describe('requests between members of today', () => {
  afterEach(stopNodes)

  it('use the newest protocol, and 1.0.0 where the other one knows no other', async () => {
    const n0 = await startNode({ name: 'n0' })
    await n0.libp2p.unhandle(['/groupcache/default/rpc/1.2.0', '/groupcache/default/rpc/1.1.0'])
    const n1 = await startNode({ name: 'n1', discovery: [bootstrap(n0.multiaddrs.map(String))] })
    await Promise.all([n0, n1].map(node => node.ready({ members: 2, signal: AbortSignal.timeout(60_000) })))
    const groups = [n0, n1].map(node => node.group<string>('g', { load: key => key }))
    for (const group of groups) for (const key of ['n0', 'n1'].map(name => keyOwnedBy(name, group))) expect(await group.get(key)).to.equal(key)
    const spoken = (from: StandaloneGroupcache, to: StandaloneGroupcache): string[] => from.libp2p.getConnections(to.peerId)
      .flatMap(({ streams }) => streams.flatMap(({ protocol, direction }) => protocol.includes('/rpc/') && direction === 'outbound' ? protocol : []))
    expect([spoken(n0, n1), spoken(n1, n0)]).to.deep.equal([['/groupcache/default/rpc/1.2.0'], ['/groupcache/default/rpc/1.0.0']])
  })
})
