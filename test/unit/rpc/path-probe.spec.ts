// What is wrong where a peer is silent: two members, and a network between them that loses what a test wants it to.

import { expect } from 'chai'
import { peerIdFromString } from '@libp2p/peer-id'
import { PathProbe } from '../../../src/rpc/path-probe.js'
import { BRIEF_FALLBACK, MAX_JOINING } from '../../../src/util/constants.js'
import { FakeClock } from '../../support/fake-clock.js'
import { fakeLog } from '../../support/fake-log.js'
import { FakeStream } from '../../support/fake-stream.js'
import type { IndirectReport } from '../../../src/membership/context.js'
import type { Peer } from '../../../src/rpc/peer.js'
import type { Connection, PeerId, StreamHandler } from '@libp2p/interface'

const [NEAR, FAR] = [
  '12D3KooWPwGgQfBHDxjxqw3Hq4jSusLQ23EbJchZZiRHcCPt33Jg',
  '12D3KooWCACr4LciSpr5KCvPXH4WFDRnNzxHJLUDHTfQSjRXs9Hi'
].map(id => peerIdFromString(id)) as [PeerId, PeerId]

interface Situation {
  /** Whether a new connection can be made. */
  connects?: boolean
  losesLarge?: boolean
  report?: IndirectReport
  /** The peer answers on its old connection only when it answers on a new one, which is after the handshake. */
  wasBusy?: boolean
  /** Milliseconds of a fallback that the far end is asked for, in place of what a member asks for. */
  asksFor?: number
  mayBeJoining?: boolean
  /** Milliseconds for which the silent connection has been open. */
  age?: number
}

/** @returns the connections that are left, and for how long each end avoids what is large */
async function look ({
  connects = true,
  losesLarge = false,
  report = 'unknown',
  wasBusy = false,
  asksFor,
  mayBeJoining = false,
  age = 0
}: Situation): Promise<{ left: string[], avoids: { near: number[], far: number[] }, lost: string[] }> {
  const avoids = { near: [] as number[], far: [] as number[] }
  const lost: string[] = []
  let connections: Array<Connection & { name: string }> = []
  let handler: StreamHandler | undefined
  let made = 0
  let isSilent = true
  const clock = new FakeClock()
  const connect = (name: string): Connection & { name: string } => {
    const connection = {
      name,
      remotePeer: FAR,
      timeline: { open: Date.now() - age },
      newStream: async () => {
        isSilent = !wasBusy
        const ends = FakeStream.pair()
        for (const [i, end] of ends.entries()) {
          const send = end.send.bind(end)
          Object.assign(end, {
            send: (data: Uint8Array) => {
              if (asksFor !== undefined && data.byteLength === 5) {
                new DataView(data.buffer, data.byteOffset).setUint32(1, asksFor)
              }
              return (losesLarge && data.byteLength > 1_400) || send(data)
            },
            close: async () => { ends[1 - i]?.closeByPeer('remoteCloseWrite') }
          })
        }
        void handler?.(ends[1].stream, { remotePeer: NEAR } as Connection)
        return ends[0].stream
      },
      abort: () => { connections = connections.filter(other => other !== connection as unknown) }
    } as unknown as Connection & { name: string }
    connections.push(connection)
    return connection
  }
  const peerOf = (at: 'near' | 'far', peerId: PeerId): Peer =>
    ({
      id: peerId.toString(),
      peerId,
      get isSilent () {
        return isSilent
      },
      avoidLarge: (ms: number) => {
        avoids[at].push(ms)
      }
    }) as unknown as Peer
  const probeOf = (at: 'near' | 'far', other: PeerId): PathProbe => new PathProbe({
    protocol: '/passage/1.2.0',
    dialler: {
      isCrowded: false,
      connectionsTo: () => at === 'near' ? [...connections] : [],
      connectAnew: async () => {
        if (!connects) throw new Error('no answer')
        return connect(`new ${++made}`)
      }
    },
    registrar: {
      handle: async (_protocol, handle) => {
        if (at === 'far') handler = handle
      },
      unhandle: async () => {}
    },
    network: { peer: () => peerOf(at, other), reach: { unreached: async () => report } } as never,
    mayBeJoining: () => mayBeJoining,
    onLargeLost: id => { lost.push(id) },
    clock,
    log: fakeLog()
  })
  const [near, far] = [probeOf('near', FAR), probeOf('far', NEAR)]
  await Promise.all([near.start(), far.start()])
  connect('old 1')
  await Promise.all([near.check(peerOf('near', FAR)), clock.advance(250)])
  await Promise.all([near.stop(), far.stop()])
  return { left: connections.map(({ name }) => name), avoids, lost }
}

describe('a silent peer', () => {
  it('gets a new connection, and both ends avoid large messages for a moment', async () => {
    expect(await look({}))
      .to.deep.equal({ left: ['new 1'], avoids: { near: [BRIEF_FALLBACK], far: [BRIEF_FALLBACK] }, lost: [] })
  })

  it('is reported, and both ends avoid large messages for a minute, when these are lost', async () => {
    const { left, avoids, lost } = await look({ losesLarge: true })
    expect([left, avoids.near.at(-1), avoids.far.at(-1), lost])
      .to.deep.equal([['new 1'], 60_000, 60_000, [FAR.toString()]])
  })

  it('avoids large messages for a minute at most, however long it is asked to', async () => {
    expect((await look({ asksFor: 0xffffffff })).avoids.far).to.deep.equal([60_000])
  })

  it('is left to the membership when no new connection can be made', async () => {
    const { left, avoids } = await look({ connects: false })
    expect([left, avoids.near]).to.deep.equal([['old 1'], []])
  })

  it('loses its connection when no new one can be made, though others hear it', async () => {
    expect((await look({ connects: false, report: 'heard' })).left).to.deep.equal([])
  })

  it('is left alone when it was only busy', async () => {
    const { left, avoids } = await look({ wasBusy: true })
    expect([left, avoids.near]).to.deep.equal([['old 1'], []])
  })

  it('is left alone while it is a newcomer', async () => {
    expect((await look({ mayBeJoining: true })).left).to.deep.equal(['old 1'])
  })

  it('gets a new connection if it has been without a lease for longer than a newcomer is', async () => {
    expect((await look({ mayBeJoining: true, age: MAX_JOINING })).left).to.deep.equal(['new 1'])
  })
})
