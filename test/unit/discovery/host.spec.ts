import { expect } from 'chai'
import { InvalidParametersError } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import dnsPacket from 'dns-packet'
import { randomUUID } from 'node:crypto'
import { host } from '../../../src/discovery/mdns.js'
import { serviceTag } from '../../../src/discovery/multicast-source.js'
import { FakeClock } from '../../support/fake-clock.js'
import { fakeContext } from '../../support/fake-context.js'
import { endlessRecord } from '../../support/multicast-packets.js'
import { until } from '../../support/until.js'
import { UnwiredSockets } from '../../support/unwired-sockets.js'
import type { FakeContext } from '../../support/fake-context.js'
import type { DiscoverySource } from '../../../src/index.js'

/** A source of a node that has such an address, on the real loopback interface and a clock of the test's. */
function start (cluster: string, id: (fake: FakeContext) => string): { fake: FakeContext, clock: FakeClock, source: DiscoverySource } {
  const fake = fakeContext()
  const clock = new FakeClock()
  const peerId = fake.peers.find(peer => peer.toString() === id(fake)) ?? fake.context.peerId
  const addresses = (): ReturnType<typeof multiaddr>[] => [multiaddr(`/ip4/127.0.0.1/tcp/4001/p2p/${peerId.toString()}`)]
  const source = host({ clock })({ ...fake.context, cluster, peerId, addresses })
  return { fake, clock, source }
}

describe('host()', () => {
  it('refuses wrong options', () => {
    for (const wrong of [0, -1, NaN, Infinity, '0s', null, 2 ** 31]) {
      expect(() => host({ interval: wrong as number })).to.throw(InvalidParametersError, /^host interval: expected a number from 1 to \d+, got /)
    }
    expect(() => host({ port: 5 } as never)).to.throw(InvalidParametersError, /^host options: .+, got "port"/)
    expect(() => host(5 as never)).to.throw(InvalidParametersError, /expected an object, got 5/)
  })

  it('goes on after malformed packets', async () => {
    const sockets = new UnwiredSockets()
    const { source, fake } = start('test', ({ context }) => context.peerId.toString())
    try {
      await source.start()
      sockets.hear(endlessRecord(3))
      expect(fake.log.lines.at(-1)).to.include('a packet of 1400 bytes with a part that ends at 65558')
    } finally {
      await source.stop()
      sockets.restore()
    }
  })

  it('sends nothing while another program has the port, and binds it when it is free', async () => {
    const sockets = new UnwiredSockets()
    const { source, fake, clock } = start('test', ({ context }) => context.peerId.toString())
    sockets.isPortTaken = true
    try {
      await source.start()
      await until(() => fake.log.errors.length > 0, { what: 'the failure is logged' })
      expect(sockets.sent).to.deep.equal([])
      sockets.isPortTaken = false
      await clock.advance(1_000)
      await until(() => sockets.sent.length > 0, { what: 'it has asked' })
    } finally {
      await source.stop()
      sockets.restore()
    }
  })

  it('repeats its first query only until another process has answered', async () => {
    const sockets = new UnwiredSockets()
    const { source, fake, clock } = start('test', ({ context }) => context.peerId.toString())
    const queries = (): number => sockets.sent.filter(bytes => dnsPacket.decode(Buffer.from(bytes)).type === 'query').length
    const [tag, other] = [serviceTag('test'), String(fake.peers[0])]
    try {
      await source.start()
      await clock.advance(100)
      await until(() => queries() === 2, { what: 'it has asked twice' })
      sockets.hear(dnsPacket.encode({ type: 'response', answers: [{ name: tag, type: 'PTR', data: `${other}.${tag}` }, { name: `${other}.${tag}`, type: 'TXT', data: `/ip4/127.0.0.1/tcp/4002/p2p/${other}` }] }))
      await clock.advance(2_000)
      expect(queries()).to.equal(2)
    } finally {
      await source.stop()
      sockets.restore()
    }
  })

  it('logs that nobody else has answered, and no more once somebody has', async () => {
    const cluster = randomUUID()
    const one = start(cluster, ({ context }) => context.peerId.toString())
    await one.source.start()
    try {
      await one.clock.advance(6_000)
      const lines = (): number => one.fake.log.lines.filter(line => line.includes('no other process') && line.includes(cluster)).length
      expect(lines()).to.equal(2)
      const other = start(cluster, ({ peers }) => String(peers[0]))
      await other.source.start()
      try {
        await until(async () => {
          // a packet may be lost: it says again where it is
          await other.clock.advance(1_000)
          return one.fake.dialled.length > 0
        }, { what: 'the other one is found' })
      } finally {
        await other.source.stop()
      }
      await one.clock.advance(20_000)
      expect(lines()).to.equal(2)
    } finally {
      await one.source.stop()
    }
  })
})
