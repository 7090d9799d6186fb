// Who goes on and on instead of choosing a protocol is cut off before libp2p has read it; whoever is honest notices
// nothing.

import { expect } from 'chai'
import { connect, createServer } from 'node:net'
import { gossipsub } from '@libp2p/gossipsub'
import { identify } from '@libp2p/identify'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { Uint8ArrayList } from 'uint8arraylist'
import { addressOf, startNode, stopNodes } from '../support/nodes.ts'
import { patch } from '../support/patch.ts'
import { until } from '../support/until.ts'
import type { AddressInfo } from 'node:net'
import type { ConnectionEncrypter, Libp2p, SecuredConnection, Stream } from '@libp2p/interface'
import type { NoiseComponents } from '@libp2p/noise'
import type { StandaloneGroupcache } from '../../src/index.ts'

const SECRET = 'what only the members know'
/** Less than a handshake may have. */
const ENDLESS = Buffer.alloc(15_000, 0xff)
const PROPOSALS = Buffer.from('\u0001\n'.repeat(7_500))
/** libp2p takes what it reads off a list, a byte at a time. */
const FEW_READS = 2_000

interface Muxed { muxer: { createStream: (options: object) => Promise<Stream>, streams: Stream[] } }

/** What is to be ended after a test. */
const running: Array<() => unknown> = []

/**
 * Without the limits of a member. `onSecured` may say something before the multiplexer is chosen, which Noise is told
 * to leave to those behind it.
 */
async function plainNode (onSecured?: (secured: SecuredConnection) => void): Promise<Libp2p> {
  const encrypter = (components: NoiseComponents): ConnectionEncrypter => {
    const plain = noise()(components)
    if (onSecured === undefined) return plain
    const secure =
      (side: 'secureInbound' | 'secureOutbound'): ConnectionEncrypter[typeof side] =>
        async (connection, options) => {
          const secured = await plain[side](connection, { ...options, skipStreamMuxerNegotiation: true })
          onSecured(secured)
          return secured
        }
    return {
      protocol: plain.protocol,
      secureInbound: secure('secureInbound'),
      secureOutbound: secure('secureOutbound')
    }
  }
  const node = await createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [encrypter],
    streamMuxers: [yamux()],
    connectionMonitor: { enabled: false },
    services: { identify: identify(), pubsub: gossipsub() }
  })
  running.push(() => node.stop())
  return node
}

/** Says something to whoever connects. */
async function listener (data: Uint8Array): Promise<string> {
  const server = createServer(socket => {
    running.push(() => socket.destroy())
    socket.on('error', () => {}).end(data)
  })
  running.push(() => server.close())
  await new Promise<void>(resolve => { server.listen(0, '127.0.0.1', resolve) })
  return `/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}`
}

describe('protocol negotiation', () => {
  let reads = 0
  let undo = (): void => {}

  beforeEach(() => {
    reads = 0
    undo = patch(Uint8ArrayList, 'consume', consume => function (this: Uint8ArrayList, bytes) {
      reads++
      consume.call(this, bytes)
    })
  })

  afterEach(async () => {
    undo()
    await stopNodes()
    for (const end of running.splice(0)) await end()
  })

  /** Each resolves when the node has ended it. */
  const attempts: Record<string, (victim: StandaloneGroupcache, flood: Uint8Array) => Promise<void>> = {
    'of an encryption, with a peer that connects': async (victim, flood) => {
      const socket = connect(Number(addressOf(victim).split('/')[4]), '127.0.0.1')
        .on('error', () => {})
        .on('data', () => {})
      const closed = new Promise<void>(resolve => { socket.on('close', () => { resolve() }) })
      socket.end(flood)
      await closed
    },
    'of an encryption, with a peer that is dialled': async (victim, flood) => {
      await victim.libp2p.dial(multiaddr(await listener(flood))).catch(() => { /* it was cut off */ })
    },
    'of a multiplexer, with a peer that connects': async (victim, flood) => {
      const closed = Promise.withResolvers<void>()
      const other = await plainNode(({ connection }) => {
        connection.addEventListener('close', () => { closed.resolve() })
        connection.send(flood)
      })
      await other.dial(victim.multiaddrs).catch(() => { /* it was cut off */ })
      await closed.promise
    },
    'of a multiplexer, with a peer that is dialled': async (victim, flood) => {
      const other = await plainNode(({ connection }) => { connection.send(flood) })
      await victim.libp2p.dial(other.getMultiaddrs()).catch(() => { /* it was cut off */ })
    },
    'for a stream, with a peer that opens it': async (victim, flood) => {
      const connection = await (await plainNode()).dial(victim.multiaddrs)
      const stream = await (connection as unknown as Muxed).muxer.createStream({})
      const closed = new Promise(resolve => { stream.addEventListener('close', resolve) })
      stream.send(flood)
      await closed
    },
    'for a stream, with a peer that is asked': async (victim, flood) => {
      const other = await plainNode()
      const closed = Promise.withResolvers<void>()
      await other.unhandle('/ipfs/id/1.0.0')
      await other.handle('/ipfs/id/1.0.0', stream => {
        stream.addEventListener('close', () => { closed.resolve() })
        stream.send(flood)
      })
      await other.dial(victim.multiaddrs)
      await closed.promise
    }
  }
  for (const [who, attempt] of Object.entries(attempts)) {
    // who proposes reads one answer to each proposal
    const floods = {
      'a length that does not end': ENDLESS,
      ...(who.includes('that is') ? {} : { 'proposals without end': PROPOSALS })
    }
    for (const [what, flood] of Object.entries(floods)) {
      it(`${who}, is cut off early on ${what}`, async () => {
        const victim = await startNode(who.includes('encryption') ? { secret: SECRET } : {})
        reads = 0
        await attempt(victim, flood)
        expect(reads).to.be.lessThan(FEW_READS)
      })
    }
  }

  describe('with a node of plain libp2p', () => {
    for (const [how, onSecured] of [['within the handshake', undefined], ['behind the handshake', () => {}]] as const) {
      it(`succeeds when the multiplexer is chosen ${how}`, async () => {
        for (const dials of ['it', 'the member'] as const) {
          const [member, plain] = [await startNode(), await plainNode(onSecured)]
          const identified = [member.libp2p, plain].map(
            node =>
              new Promise(resolve => {
                node.addEventListener('peer:identify', resolve)
              })
          )
          const connection = await (dials === 'it'
            ? plain.dial(member.multiaddrs)
            : member.libp2p.dial(plain.getMultiaddrs()))
          await Promise.all(identified)
          const gossip = (): Stream[] => connection.streams.filter(({ protocol }) => protocol.startsWith('/meshsub/'))
          await until(() => gossip().length === 2, { what: 'each has a stream for gossip' })
        }
      })
    }

    it('passes any bytes that directly follow it on to the chosen protocol', async () => {
      const [member, plain] = [await startNode(), await plainNode()]
      const heard = Promise.withResolvers<Uint8Array>()
      await member.libp2p.handle('/test', stream => {
        stream.addEventListener('message', ({ data }) => {
          heard.resolve(data.subarray())
        })
      })
      await plain.handle('/test', stream => { stream.send(ENDLESS) })
      const connection = await plain.dial(member.multiaddrs)
      // all at once, as Go's libp2p has it
      const stream = await (connection as unknown as Muxed).muxer.createStream({})
      stream.send(Buffer.concat([Buffer.from('\u0013/multistream/1.0.0\n\u0006/test\n'), ENDLESS]))
      expect(Buffer.compare(await heard.promise, ENDLESS)).to.equal(0)
      // who is asked speaks first
      const asked = await member.libp2p.dialProtocol(plain.peerId, ['/another', '/test'])
      const answer = await new Promise<Uint8Array>(resolve => {
        asked.addEventListener('message', ({ data }) => {
          resolve(data.subarray())
        })
      })
      expect(Buffer.compare(answer, ENDLESS)).to.equal(0)
    })
  })
})
