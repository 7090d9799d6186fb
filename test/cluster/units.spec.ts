// Durations, sizes and addresses, written as people type them.

import { expect } from 'chai'
import { networkInterfaces } from 'node:os'
import { bootstrap, dns, host, mdns, pull } from '../../src/index.ts'
import { stopClusters, testCluster } from '../support/clusters.ts'
import { startNode, stopNodes } from '../support/nodes.ts'
import { rejection } from '../support/thrown.ts'
import type { StandaloneGroupcache } from '../../src/index.ts'

const never = (): Promise<never> => new Promise(() => {})

async function oneMember (): Promise<StandaloneGroupcache> {
  return (await testCluster(1)).nodes[0] as StandaloneGroupcache
}

function portOf (node: StandaloneGroupcache): string {
  return node.multiaddrs[0]?.getComponents()[1]?.value ?? 'none'
}

describe('options with units', () => {
  afterEach(stopClusters)

  it('set the lifetime of a value in a group, a loader, set, getOrSet and a claim', async () => {
    const cache = await oneMember()
    const loaded = cache.group('loaded', {
      ttl: '5m',
      load: (key, { setTtl }) => {
        if (key === 'own') setTtl('1.5 h')
        return key
      }
    })
    const stored = cache.group<string>('stored')
    await stored.set('set', 'value', { ttl: '30s' })
    await stored.getOrSet('made', () => 'value', { ttl: '2d' })
    const claim = await stored.claim('claimed')
    if ('set' in claim) await claim.set('value', { ttl: '90_000ms' })
    const cases = [
      [loaded, 'key', 300_000], [loaded, 'own', 5_400_000],
      [stored, 'set', 30_000], [stored, 'made', 172_800_000], [stored, 'claimed', 90_000]
    ] as const
    // jitter shortens each lifetime by up to a tenth
    for (const [group, key, ms] of cases) expect((await group.getEntry(key)).ttl, key).to.be.within(0.8 * ms, ms)
  })

  it('set the timeout of every call that has one', async () => {
    const cache = await oneMember()
    const [hanging, claimed] = [cache.group('hanging', { load: never }), cache.group('claimed')]
    await claimed.claim('k')
    const options = { timeout: '7ms' }
    const calls = [
      hanging.get('k', options), hanging.getMany(['k'], options), hanging.getEntry('k', options),
      claimed.getOrSet('k', never, options), claimed.claim('k', options)
    ]
    for (const err of await Promise.all(calls.map(rejection))) expect(err.message).to.match(/within 7 ms$/)
    expect((await hanging.locate('k', { timeout: '1s' })).unknown).to.deep.equal([])
  })

  it('tell decimal sizes from binary ones', async () => {
    const cache = await oneMember()
    const value = new Uint8Array(1_005)
    await cache.group('binary', { maxValueBytes: '1 KiB', maxBytes: '1MB' }).set('k', value)
    const err = await rejection(cache.group('decimal', { maxValueBytes: '1kB' }).set('k', value))
    expect(err.name).to.equal('ValueTooLargeError')
  })

  it("limit a member's memory", async () => {
    const cache = (await testCluster(1, { maxBytes: '4kB' })).nodes[0] as StandaloneGroupcache
    const group = cache.group<Uint8Array>('g')
    await group.setMany([['large', new Uint8Array(20_000)], ['small', new Uint8Array(20)]])
    expect([group.peek('large')?.length, group.peek('small')?.length]).to.deep.equal([undefined, 20])
  })

  it('are accepted by all other options that are durations or sizes', async () => {
    const cluster = await testCluster(1, {
      rpc: { timeout: '20s' },
      handOver: { timeout: '2s', maxBytes: '1GB' },
      membership: { probeInterval: '1s', suspicionMax: '1m' }
    })
    let loads = 0
    const [group] = cluster.group('g', {
      load: () => ++loads,
      ttl: '1h',
      staleWhileRevalidate: '1h',
      staleIfError: '1d',
      errorTtl: '1s',
      loadTimeout: '10s',
      hot: { ttl: '1m' }
    })
    await group?.get('k')
    cluster.clock.advance('90m')
    expect(await group?.get('k')).to.equal(1)
    expect(group?.stats().staleHits).to.equal(1)
    const interval = '30s'
    const sources = [mdns({ interval }), host({ interval }), pull(() => [], { interval })]
    for (const source of [...sources, dns({ hostname: 'localhost', port: 1, interval })]) {
      expect(source).to.be.a('function')
    }
  })

  it('are refused without a unit, with a wrong one, and out of range', async () => {
    const cache = await oneMember()
    for (const ttl of ['300', '', 's', '_s', '-5s', '1.000s', '1,5h', '5MB', '1h30m', '5 constructor']) {
      expect(() => cache.group('g', { ttl }))
        .to.throw(/^ttl: expected a number, or a string with a unit such as "500ms"/)
    }
    for (const maxBytes of ['4096', '5s']) {
      expect(() => cache.group('g', { maxBytes })).to.throw(/^maxBytes: expected .* with a unit such as "200MB"/)
    }
    expect(() => cache.group('g', { maxBytes: '1kB' })).to.throw(/^maxBytes: expected .* from 1024 .*, got "1kB"$/)
    expect(() => cache.group('g', { loadTimeout: '30d' })).to.throw(/^loadTimeout: expected .*, got "30d"$/)
  })
})

describe('addresses written as host:port', () => {
  afterEach(stopNodes)
  const hasIPv6 = Object.values(networkInterfaces()).flat().some(each => each?.address === '::1')

  for (const hostname of ['127.0.0.1', 'localhost', '[::1]']) {
    it(`are listened on and dialled: ${hostname}`, async function () {
      if (hostname === '[::1]' && !hasIPv6) this.skip()
      const seed = await startNode({ listen: [`${hostname}:0`] })
      const other = await startNode({ discovery: [bootstrap([`${hostname}:${portOf(seed)}`])] })
      await other.ready({ members: 2 })
      expect(other.members.map(({ name }) => name)).to.have.members([seed.name, other.name])
    })
  }

  it('add and remove a peer', async () => {
    const [a, b] = await Promise.all([startNode({ membership: 'manual' }), startNode({ membership: 'manual' })])
    await a.addPeer(`127.0.0.1:${portOf(b)}`)
    expect(a.members).to.have.length(2)
    await a.removePeer(`127.0.0.1:${portOf(b)}`)
    expect(a.members).to.have.length(1)
  })

  it('are refused if the host or the port is invalid', () => {
    for (const address of [
      '127.0.0.1:70000', '127.0.0.256:1', '::1:4001', '[x]:1', 'a b:1', 'http://localhost:1', ':1'
    ]) {
      expect(() => bootstrap([address]), address).to.throw(/^peer: expected a multiaddr .*, or host:port/)
    }
  })
})
