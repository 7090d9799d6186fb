// Streams to members that this node cannot reach, through one that reaches both. At either end such a stream is like
// any other stream for requests: contact, leases and removals are between the two ends, and to them the member in the
// middle is a part of the network.
//
//   asker ── to ──► middle ── from ──► member: "", and takes the stream      middle: "" ──► asker      from now on the middle forwards all bytes

import { rightAfter, within } from '../util/clock.js'
import { ConnectionLostError, PeerUnreachableError, ProtocolViolationError, messageOf } from '../api/errors.js'
import { parsePeerId } from '../transport/addresses.js'
import { BackPressure } from './back-pressure.js'
import type { Clock } from '../util/clock.js'
import type { Dialler } from './dialler.js'
import type { Logger, PeerId, Stream, StreamHandler } from '@libp2p/interface'
import type { Registrar } from '@libp2p/interface-internal'

export interface RelayInit {
  /** The version in the protocol's name says which requests the two ends speak on such a stream. */
  protocol: string
  dialler: Pick<Dialler, 'openStream' | 'isConnected'>
  registrar: Pick<Registrar, 'handle' | 'unhandle'>
  /** Whether this node talks to a peer that comes through another one. */
  isWelcome: (id: string) => boolean
  /** A peer has opened a stream for requests. */
  accept: (peer: PeerId, stream: Stream, via: string) => void
  clock: Clock
  log: Logger
}

/** Milliseconds allowed for each step of opening a relayed stream. The members are already connected. */
const OPENED_WITHIN = 2_000
/**
 * Limit for the relayed streams of one peer, as an end or as the middle. Each pair of members that cannot reach each
 * other needs one per direction.
 */
const MAX_STREAMS = 1_000
const FIRST_WORDS = ['to', 'from'] as const

export class Relay {
  readonly #init: RelayInit

  constructor (init: RelayInit) {
    this.#init = init
  }

  async start (): Promise<void> {
    const { registrar, protocol } = this.#init
    await registrar.handle(protocol, this.#onStream, {
      maxInboundStreams: MAX_STREAMS,
      maxOutboundStreams: MAX_STREAMS
    })
  }

  async stop (): Promise<void> {
    await this.#init.registrar.unhandle(this.#init.protocol)
  }

  /**
   * Opens a stream for requests to `peer` through the member `via`. Rejects when `via` does not reach the peer, or
   * cannot relay.
   */
  open (via: PeerId, peer: string): Promise<Stream> {
    return this.#open(via, `to ${peer}`)
  }

  async #open (at: PeerId, request: string): Promise<Stream> {
    const { dialler, protocol, clock } = this.#init
    const stream = await dialler.openStream(at, protocol, { timeout: OPENED_WITHIN })
    try {
      const answer = readText(stream)
      sendText(stream, request)
      const refusal = await within(clock, OPENED_WITHIN, answer, () => {
        throw new ConnectionLostError(`no answer within ${OPENED_WITHIN} ms`)
      })
      if (refusal !== '') throw new PeerUnreachableError(at.toString(), refusal)
      return stream
    } catch (err) {
      stream.abort(err as Error)
      throw err
    }
  }

  readonly #onStream: StreamHandler = async (stream, { remotePeer }) => {
    const { clock, log } = this.#init
    try {
      const request = await within(clock, OPENED_WITHIN, readText(stream), () => {
        throw new ConnectionLostError('it did not say whom the stream is for')
      })
      const [word, id = ''] = request.split(' ')
      const peer = parsePeerId(id)
      if (peer === undefined || !FIRST_WORDS.some(known => known === word)) {
        throw new ProtocolViolationError('a stream that is for nobody')
      }
      if (word === 'to') await this.#leadOn(stream, remotePeer, peer)
      else this.#take(stream, peer, remotePeer)
    } catch (err) {
      log('a stream from %p could not be led on - %e', remotePeer, err)
      stream.abort(err as Error)
    }
  }

  /** Relays a stream as the member in the middle. Does not dial `to`: another member may already be connected to it. */
  async #leadOn (stream: Stream, from: PeerId, to: PeerId): Promise<void> {
    const { dialler } = this.#init
    let next: Stream
    try {
      if (!dialler.isConnected(to)) throw new Error('it is not connected to that member either')
      next = await this.#open(to, `from ${from.toString()}`)
    } catch (err) {
      sendText(stream, messageOf(err))
      return
    }
    const end = (reason: Error): void => { for (const each of [stream, next]) each.abort(reason) }
    handOn(stream, next, end)
    handOn(next, stream, end)
    if (stream.status === 'open') sendText(stream, '')
    else end(new ConnectionLostError('nobody waits for the stream any more'))
  }

  #take (stream: Stream, peer: PeerId, via: PeerId): void {
    const { isWelcome, accept } = this.#init
    if (!isWelcome(peer.toString())) {
      sendText(stream, 'it is not let in there')
      return
    }
    sendText(stream, '')
    accept(peer, stream, via.toString())
  }
}

/** Forwards bytes, no faster than the other side takes them. */
function handOn (from: Stream, to: Stream, end: (reason: Error) => void): void {
  let isFull = false
  const pressure = new BackPressure(from, () => isFull, end)
  from.addEventListener('message', ({ data }) => {
    try {
      isFull = !to.send(data)
      pressure.pauseIfBehind()
    } catch (err) {
      end(err as Error)
    }
  })
  // the stream first sends its own buffer, in a microtask
  to.addEventListener('drain', () => {
    rightAfter(() => {
      isFull = false
      pressure.resumeIfAble()
    })
  })
  for (const event of ['remoteCloseWrite', 'close'] as const) {
    from.addEventListener(event, () => {
      end(new ConnectionLostError('the other end has closed the stream'))
    })
  }
}

// Before a stream is relayed, each side says one short text and waits for the answer: its length in a byte, then its
// bytes.

const MAX_TEXT_BYTES = 255

function sendText (stream: Stream, text: string): void {
  const bytes = Buffer.from(text).subarray(0, MAX_TEXT_BYTES)
  stream.send(Buffer.concat([Buffer.of(bytes.length), bytes]))
}

function readText (stream: Stream): Promise<string> {
  const { promise, resolve, reject } = Promise.withResolvers<string>()
  let bytes = Buffer.alloc(0)
  const onMessage = ({ data }: { data: { subarray: () => Uint8Array } }): void => {
    bytes = Buffer.concat([bytes, data.subarray()])
    const end = 1 + (bytes[0] ?? MAX_TEXT_BYTES)
    if (bytes.length < end) return
    stream.removeEventListener('message', onMessage)
    if (bytes.length > end) reject(new ProtocolViolationError('more than was asked for'))
    else resolve(bytes.toString('utf8', 1))
  }
  stream.addEventListener('message', onMessage)
  for (const event of ['remoteCloseWrite', 'close'] as const) {
    stream.addEventListener(event, () => {
      reject(new ConnectionLostError('the stream was closed'))
    })
  }
  // the stream may be lost before anybody awaits this promise
  promise.catch(() => {})
  return promise
}
