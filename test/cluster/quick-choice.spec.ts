// Members choose the protocols of their streams in one step, over real connections.

import { UnsupportedProtocolError } from '@libp2p/interface'
import { expect } from 'chai'
import { startNode, stopNodes } from '../support/nodes.js'
import { until } from '../support/until.js'
import type { Connection, Libp2p, Stream, StreamMuxer } from '@libp2p/interface'

const PROTOCOL = '/groupcache/test/1.0.0'
const PROPOSAL = `\x13/multistream/1.0.0\n\x17${PROTOCOL}\n`

function muxerOf (connection: Connection): StreamMuxer {
  return (connection as unknown as { muxer: StreamMuxer }).muxer
}

/** Reads until the text is as long as the expected one. */
async function expectText (stream: Stream, expected: string): Promise<void> {
  let text = ''
  stream.addEventListener('message', ({ data }) => { text += Buffer.from(data.subarray()).toString() })
  await until(() => text.length >= expected.length, { what: 'the text has come' })
  expect(text).to.equal(expected)
}

describe('the choice of a protocol between members', () => {
  let answerer: Libp2p
  let near: Connection
  let far: Connection

  beforeEach(async () => {
    const asker = await startNode({ cluster: 'a' })
    answerer = (await startNode({ cluster: 'b' })).libp2p
    await answerer.handle(PROTOCOL, stream => { stream.send(Buffer.from('hello')) })
    near = await asker.libp2p.dial(answerer.getMultiaddrs())
    await until(() => near.streams.filter(({ protocol }) => protocol.startsWith('/meshsub')).length === 2, { what: 'both ends have opened their gossip' })
    far = answerer.getConnections()[0] as Connection
  })
  afterEach(stopNodes)

  /** From now on `answer` gets the new streams of the far end, and libp2p does not. */
  function answerBy (answer: (stream: Stream) => void): void {
    muxerOf(far).dispatchEvent = event => {
      answer((event as CustomEvent<Stream>).detail)
      return true
    }
  }

  const failure = (signal = AbortSignal.timeout(10_000)): Promise<unknown> => near.newStream(PROTOCOL, { signal }).catch((err: unknown) => err)

  it('is over at both ends before libp2p begins to negotiate', async () => {
    const atFarEnd = new Promise(resolve => {
      muxerOf(far).addEventListener('stream', ({ detail }) => { queueMicrotask(() => { resolve(detail.protocol) }) })
    })
    const stream = await muxerOf(near).createStream({ protocol: PROTOCOL })
    expect([stream.protocol, await atFarEnd]).to.deep.equal([PROTOCOL, PROTOCOL])
    await expectText(stream, 'hello')
  })

  it('proposes only the first protocol that the peer has named', async () => {
    const heard = new Promise<Stream>(answerBy)
    const opening = near.newStream(['/groupcache/test/2.0.0', PROTOCOL, '/meshsub/1.2.0'])
    const stream = await heard
    await expectText(stream, PROPOSAL)
    stream.send(Buffer.from(PROPOSAL))
    expect((await opening).protocol).to.equal(PROTOCOL)
  })

  it('reads an answer that is cut anywhere, and keeps what follows it', async () => {
    const answer = Buffer.from(`${PROPOSAL}hello`)
    for (let cut = 1; cut < answer.length; cut++) {
      answerBy(stream => { for (const part of [answer.subarray(0, cut), answer.subarray(cut)]) stream.send(part) })
      const stream = await near.newStream(PROTOCOL)
      await expectText(stream, 'hello')
      stream.abort(new Error('it is read'))
    }
  })

  it('leaves a proposal to libp2p that data follows at once', async () => {
    const stream = await muxerOf(near).createStream()
    stream.send(Buffer.from(`${PROPOSAL}early`))
    await expectText(stream, `${PROPOSAL}hello`)
    await expectText(far.streams.find(({ protocol }) => protocol === PROTOCOL) as Stream, 'early')
  })

  it('fails when the peer has given up the protocol', async () => {
    await answerer.unhandle(PROTOCOL)
    expect(await failure()).to.be.instanceOf(UnsupportedProtocolError)
  })

  it('fails when the peer ends the stream, or the caller stops waiting, and leaves no stream open', async () => {
    answerBy(stream => { stream.abort(new Error('no')) })
    expect(await failure()).to.have.property('name', 'StreamResetError')
    answerBy(stream => { void stream.close() })
    expect(await failure()).to.have.property('name', 'ConnectionLostError')
    const caller = new AbortController()
    answerBy(() => { caller.abort() })
    expect(await failure(caller.signal)).to.equal(caller.signal.reason)
    expect(near.streams.filter(({ protocol }) => protocol === '')).to.deep.equal([])
  })
})
