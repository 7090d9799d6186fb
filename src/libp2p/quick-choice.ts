// Chooses the protocol of a stream in one step, between nodes that have introduced themselves. Two members that meet open five streams, and libp2p
// reads each message of each choice through two wrappers, its length a byte at a time.
//
// The bytes stay those of multistream-select: one end proposes a protocol, and the other repeats the proposal. libp2p skips its own negotiation for a stream
// that already has a protocol. It has no option to set that, so this file wraps three methods of a connection, if its internals are as expected.

import { UnsupportedProtocolError } from '@libp2p/interface'
import { rightAfter } from '../clock.js'
import { CONNECT_TIMEOUT } from '../constants.js'
import { ConnectionLostError } from '../errors.js'
import { lapsed } from './lapsed.js'
import type { Connection, CreateStreamOptions, Stream, StreamCloseEvent, StreamMessageEvent, StreamMuxer } from '@libp2p/interface'
import type { Uint8ArrayList } from 'uint8arraylist'

/** What is relied on of `libp2p` 3, beside the public interface. */
interface NegotiatingConnection {
  muxer: StreamMuxer
  /** Listens to the multiplexer: negotiates a protocol, and calls its handler. Never rejects. */
  onIncomingStream: (event: CustomEvent<Stream>) => void
}

const HEADER = '\x13/multistream/1.0.0\n'
/** The protocols that members open, if their length fits into one byte. libp2p negotiates all others. */
const QUICK = /^\/(?:groupcache|meshsub)\/[!-~]{1,114}$/
const MAX_PROPOSAL_BYTES = HEADER.length + 128

/** @param theirs - the protocols that the peer has named @param ours - lists the protocols that this node handles now */
export function chooseQuickly (connection: Connection, theirs: readonly string[], ours: () => readonly string[]): void {
  const { muxer, onIncomingStream } = connection as Partial<NegotiatingConnection>
  if (typeof onIncomingStream !== 'function' || !Object.hasOwn(connection, 'onIncomingStream') || muxer?.listenerCount('stream') !== 1) {
    lapsed('libp2p', 'a new connection costs some percent more')
    return
  }
  muxer.removeEventListener('stream', onIncomingStream)
  muxer.addEventListener('stream', event => {
    // the proposal usually is the next frame of the same message. Members wait for the answer: a stream that is proposed, written and closed in one read would be reset
    rightAfter(() => {
      accept(event.detail, ours())
      onIncomingStream(event)
    })
  })

  const newStream = connection.newStream.bind(connection)
  // libp2p tells the multiplexer the protocol only if there is no choice
  connection.newStream = (protocols, options) => newStream([protocols].flat().find(protocol => theirs.includes(protocol) && QUICK.test(protocol)) ?? protocols, options)
  const createStream = muxer.createStream.bind(muxer)
  muxer.createStream = async (options: CreateStreamOptions = {}) => {
    const stream = await createStream(options)
    const { protocol = '', signal } = options
    if (QUICK.test(protocol)) await propose(stream, protocol, signal ?? AbortSignal.timeout(CONNECT_TIMEOUT))
    return stream
  }
}

function proposalOf (protocol: string): string {
  return `${HEADER}${String.fromCharCode(protocol.length + 1)}${protocol}\n`
}

function textOf (bytes: Uint8Array | Uint8ArrayList, most: number): string {
  return Buffer.from(bytes.subarray(0, Math.min(most, bytes.byteLength))).toString('latin1')
}

/** Agrees to the peer's proposal, if that is whole and all that has come. Otherwise it leaves the stream as it is. */
function accept (stream: Stream, ours: readonly string[]): void {
  const { readBuffer } = stream as { readBuffer?: Uint8ArrayList }
  if (readBuffer === undefined || stream.status !== 'open' || stream.remoteWriteStatus !== 'writable') return
  const heard = textOf(readBuffer, MAX_PROPOSAL_BYTES + 1)
  const protocol = heard.slice(HEADER.length + 1, -1)
  if (!QUICK.test(protocol) || heard !== proposalOf(protocol) || !ours.includes(protocol)) return
  try {
    readBuffer.consume(heard.length)
    stream.send(Buffer.from(heard, 'latin1'))
    stream.protocol = protocol
  } catch (err) {
    stream.abort(err as Error)
  }
}

/** Resolves when the peer has agreed. Aborts the stream otherwise. @throws UnsupportedProtocolError when the peer refuses */
async function propose (stream: Stream, protocol: string, signal: AbortSignal): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  let awaited = proposalOf(protocol)
  const onMessage = ({ data }: StreamMessageEvent): void => {
    const heard = textOf(data, awaited.length)
    if (!awaited.startsWith(heard)) reject(new UnsupportedProtocolError(`Protocol selection failed - could not negotiate ${protocol}`))
    awaited = awaited.slice(heard.length)
    if (awaited !== '') return
    // without a listener, the stream keeps what follows for its next reader
    stream.removeEventListener('message', onMessage)
    if (data.byteLength > heard.length) stream.unshift(data.subarray(heard.length))
    resolve()
  }
  const onEnd = ({ error }: Partial<StreamCloseEvent>): void => { reject(error ?? new ConnectionLostError('the stream was closed while it was being opened')) }
  const onAbort = (): void => { reject(signal.reason) }
  try {
    signal.throwIfAborted()
    stream.send(Buffer.from(awaited, 'latin1'))
    stream.addEventListener('message', onMessage)
    stream.addEventListener('close', onEnd)
    stream.addEventListener('remoteCloseWrite', onEnd)
    signal.addEventListener('abort', onAbort)
    await promise
    stream.protocol = protocol
  } catch (err) {
    stream.abort(err as Error)
    throw err
  } finally {
    signal.removeEventListener('abort', onAbort)
  }
}
