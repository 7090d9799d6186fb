import { expect } from 'chai'
import { peerIdFromString } from '@libp2p/peer-id'
import { MAX_FORGIVEN_OFFENCES } from '../../../src/constants.js'
import { Relay } from '../../../src/peer/relay.js'
import { RATES } from '../../../src/wire/messages.js'
import { FakeClock, settled } from '../../support/fake-clock.js'
import { fakeLog } from '../../support/fake-log.js'
import { FakeStream } from '../../support/fake-stream.js'
import { lonelyNetwork } from '../../support/rpc-pair.js'
import { rejection } from '../../support/thrown.js'
import type { Connection, PeerId, StreamHandler } from '@libp2p/interface'
import type { Network } from '../../../src/peer/network.js'

const [ASKER, MIDDLE, FAR] = ['12D3KooWPwGgQfBHDxjxqw3Hq4jSusLQ23EbJchZZiRHcCPt33Jg', '12D3KooWCACr4LciSpr5KCvPXH4WFDRnNzxHJLUDHTfQSjRXs9Hi', '12D3KooWGAvobtmvxV6wyd4UQ3QYgtGBiTDpzoyLwjfHkH1Fu4dF'].map(id => peerIdFromString(id)) as [PeerId, PeerId, PeerId]

interface Accepted { from: string, via: string, stream: FakeStream }

/** Three members; the first and the last reach only the one in the middle. */
async function start ({ isWelcome = true, isConnected = true, mayPass = true } = {}): Promise<{ clock: FakeClock, open: () => Promise<FakeStream>, accepted: Accepted[], opened: FakeStream[] }> {
  const clock = new FakeClock()
  const handlers = new Map<string, StreamHandler>()
  const accepted: Accepted[] = []
  const opened: FakeStream[] = []
  const relayOf = async (self: PeerId): Promise<Relay> => {
    const relay = new Relay({
      protocol: '/relay/1.2.0',
      dialler: {
        isConnected: () => isConnected,
        openStream: async peer => {
          const [here, there] = FakeStream.pair()
          opened.push(here)
          void handlers.get(peer.toString())?.(there.stream, { remotePeer: self } as Connection)
          return here.stream
        }
      },
      registrar: { handle: async (_protocol, handler) => { handlers.set(self.toString(), handler) }, unhandle: async () => {} },
      mayPass: () => mayPass,
      isWelcome: () => isWelcome,
      accept: (peer, stream, via) => { accepted.push({ from: peer.toString(), via, stream: stream as unknown as FakeStream }) },
      clock,
      log: fakeLog()
    })
    await relay.start()
    return relay
  }
  const [asker] = await Promise.all([ASKER, MIDDLE, FAR].map(relayOf)) as [Relay]
  return { clock, open: async () => await asker.open(MIDDLE, FAR.toString()) as unknown as FakeStream, accepted, opened }
}

const heardOn = (stream: FakeStream): string[] => {
  const heard: string[] = []
  stream.addEventListener('message', ({ data }) => { heard.push(Buffer.from(data.subarray()).toString()) })
  return heard
}

describe('a stream through a member in the middle', () => {
  it('brings what either end sends to the other one, which knows whom it is from', async () => {
    const { open, accepted } = await start()
    const near = await open()
    const [{ from, via, stream: far }] = accepted as [Accepted]
    expect([from, via]).to.deep.equal([ASKER, MIDDLE].map(String))
    const [atNear, atFar] = [heardOn(near), heardOn(far)]
    near.send(Buffer.from('question'))
    await settled()
    far.send(Buffer.from('answer'))
    await settled()
    expect([atFar, atNear]).to.deep.equal([['question'], ['answer']])
  })

  it('ends at one end when it ends at the other: what waits there is asked anew', async () => {
    const { open, accepted } = await start()
    const near = await open()
    let isClosed = false
    near.addEventListener('close', () => { isClosed = true })
    accepted[0]?.stream.abort(new Error('gone'))
    await settled()
    expect(isClosed).to.equal(true)
  })

  it('is read no faster than the other end takes it', async () => {
    const { open, opened } = await start()
    const near = await open()
    const onward = opened[1] as FakeStream
    onward.accepts = false
    near.send(Buffer.from('1'))
    await settled()
    near.send(Buffer.from('2'))
    await settled()
    expect(Buffer.concat(onward.sends).toString()).to.match(/1$/)
    onward.drain()
    await settled()
    expect(Buffer.concat(onward.sends).toString()).to.match(/12$/)
  })

  for (const [why, options, message] of [
    ['the member in the middle is not connected to the other one', { isConnected: false }, 'not connected to that member either'],
    ['the other one does not let this one in', { isWelcome: false }, 'it is not let in there']
  ] as const) {
    it(`is not there where ${why}`, async () => {
      const { open, accepted } = await start(options)
      expect((await rejection(open())).message).to.include(message)
      expect(accepted).to.deep.equal([])
    })
  }

  it('is not led on for a peer that opens too many', async () => {
    const { clock, open, accepted } = await start({ mayPass: false })
    const failure = rejection(open())
    await clock.advance(2_000)
    expect((await failure).message).to.include('no answer within 2000 ms')
    expect(accepted).to.deep.equal([])
  })
})

/** A node that `MIDDLE` brings streams of others to. `come` returns the answer to one of them. */
async function startNetwork (): Promise<{ network: Network, come: (from: PeerId) => Promise<string> }> {
  const handlers = new Map<string, StreamHandler>()
  const network = lonelyNetwork({
    protocols: ['/rpc/1.2.0'],
    relayProtocol: '/relay/1.2.0',
    registrar: { handle: async (protocol, handler) => { handlers.set(String(protocol), handler) }, unhandle: async () => {} }
  })
  await network.start()
  const come = async (from: PeerId): Promise<string> => {
    const [here, there] = FakeStream.pair()
    const heard = heardOn(here)
    void handlers.get('/relay/1.2.0')?.(there.stream, { remotePeer: MIDDLE } as Connection)
    const request = `from ${from.toString()}`
    here.send(Buffer.from(`${String.fromCharCode(request.length)}${request}`))
    await settled()
    return heard.join('').slice(1)
  }
  return { network, come }
}

describe('a node that others come to through a member in the middle', () => {
  it('lets in none that it refuses, for what it sent, nor looks for it there', async () => {
    const { network, come } = await startNetwork()
    expect([await come(FAR), network.reach.way(FAR.toString())]).to.deep.equal(['', MIDDLE.toString()])
    for (let i = 0; i <= MAX_FORGIVEN_OFFENCES; i++) network.peer(FAR).offend('nonsense')
    expect(network.reach.way(FAR.toString())).to.equal(undefined)
    expect([await come(FAR), network.reach.way(FAR.toString())]).to.deep.equal(['it is not let in there', undefined])
    await network.stop()
  })

  it('does not blame that member for how many come', async () => {
    const { network, come } = await startNetwork()
    for (let i = 0; i < RATES.streams.burst; i++) await come(i % 2 === 0 ? FAR : ASKER)
    expect([await come(FAR), network.peer(MIDDLE).isRefused]).to.deep.equal(['', false])
    for (let i = 0; i < MAX_FORGIVEN_OFFENCES; i++) await come(ASKER)
    expect(network.peer(MIDDLE).isRefused).to.equal(false)
    await network.stop()
  })
})
