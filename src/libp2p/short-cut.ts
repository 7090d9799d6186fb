// The "short way" is a fast path between a stream and its socket. A message normally passes four layers: Yamux, Noise, TCP, and Node's own. Each has lists and
// queues, and notifies the next one by an event; for a small request that takes longer than handling the request. While no layer has anything
// queued, the short way takes a message through all of them in one step. It writes the usual frames, and leaves each layer in the same state as the usual way.
// It also knows when the encrypted bytes are no longer needed, and releases them. Small frames of other streams leave together, see SmallFrames.
//
// libp2p has no option for that. So this file replaces a method of our streams, and some methods of their connections, if their internals are as expected.
// Otherwise, and whenever a layer has data queued, is paused, or is closing, messages take the usual way.

import { Uint8ArrayList } from 'uint8arraylist'
import { afterPromises, rightAfter } from '../clock.js'
import { MIN_RELEASED_BYTES, release } from '../tables/release.js'
import { lapsed } from './lapsed.js'
import { trafficOf } from './traffic-meters.js'
import type { Connection, Stream } from '@libp2p/interface'
import type { Socket } from 'node:net'

type BytesOrList = Uint8Array | Uint8ArrayList

/** The private parts of `@libp2p/utils` 7 that this file relies on. Every layer has them. */
interface Layer {
  writeStatus: string
  readStatus: string
  remoteWriteStatus: string
  writeBuffer: { byteLength: number }
  readBuffer: { byteLength: number }
  writableNeedsDrain: boolean
  sendingData: boolean
  onData: (data: BytesOrList) => void
  send: (data: BytesOrList) => boolean
  abort: (err: Error) => void
  listenerCount: (type: string) => number
}

/** The same for `@libp2p/tcp` 11. */
interface Tcp extends Layer { socket: Pick<Socket, 'writableLength' | 'listenerCount'> & { write: (bytes: Uint8Array) => boolean } }

/** The same for `@libp2p/noise` 17. */
interface Noise extends Layer {
  stream: Layer
  handshake: { encrypt: (plain: BytesOrList) => BytesOrList }
  /** Noise's own decoder returns lists, and has no `isBetween`; see noise.ts for ours. */
  decoder: { decode: (data: Uint8Array) => Iterable<BytesOrList>, isBetween?: boolean }
  decrypt: (message: BytesOrList) => Uint8ArrayList
  metrics?: { encryptedPackets: { increment: () => void } } | undefined
}

/** The same for `@libp2p/yamux` 8. */
interface StreamLayer extends Layer {
  streamId: number
  state: number
  sendWindowCapacity: number
  recvWindow: number
  recvWindowCapacity: number
  maxMessageSize: number
  sendWindowUpdate: () => void
  onMuxerNeedsDrain: () => void
}

interface Muxer {
  status: string
  maConn: Noise
  streams: StreamLayer[]
  decoder: { buffer: { byteLength: number } }
  send: (frame: BytesOrList) => boolean
  onData: (data: BytesOrList) => void
  abort: (err: Error) => void
  /** Creates a stream, whichever end opens it. */
  _newStream: (...args: unknown[]) => StreamLayer
}

/** Header of a Yamux data frame without flags: 0 · 0 · 0 · 0 · stream u32 · length u32. */
const HEADER_BYTES = 12
const ESTABLISHED = 3
/** Largest payload of a frame that fits into one Noise message, together with its header and the tag of 16 bytes. */
const MAX_FRAME_BYTES = 65_535 - 16 - HEADER_BYTES
/** From this size on, Noise encrypts a list part by part, so joining the parts first would be a needless copy. */
const MIN_PARTS_BYTES = 1_100

/** Text for the warning that a dependency's internals have changed. */
const EFFECT = 'small requests cost up to a third more'

/** The part of a 'message' event that our listeners read. */
export interface StreamMessage { readonly data: BytesOrList }

/** The short way of each stream's connection, if it has one. */
const ways = new WeakMap<object, ShortWay>()
/** The listener of each stream, which the short way calls directly, without an event. */
const listeners = new WeakMap<object, (message: StreamMessage) => void>()

/** @returns whether messages on this connection may take the short way: only over TCP, with Noise and Yamux */
export function shortenWay (connection: Connection): boolean {
  const { muxer, maConn: tcp } = connection as unknown as { muxer?: Partial<Muxer>, maConn?: Partial<Tcp> }
  if (tcp?.socket === undefined || isCounted(tcp)) return false
  // a private network encrypts in between
  const below = muxer?.maConn?.stream
  if (below !== undefined && below !== tcp) return false
  if (!isKnown(muxer, tcp)) {
    if (connection.multiplexer === '/yamux/1.0.0' && connection.encryption?.includes('noise') === true) lapsed('libp2p', EFFECT)
    return false
  }
  return new ShortWay(muxer, tcp as Tcp).open()
}

/** Whether metrics count this connection's traffic; then the data must pass each layer. Metrics add a listener beside Noise's, or replace a method. */
function isCounted (tcp: Partial<Tcp>): boolean {
  return Object.hasOwn(tcp, 'dispatchEvent') || (typeof tcp.listenerCount === 'function' && tcp.listenerCount('message') > 1)
}

/** Makes a stream send by the short way where it can. Call this when its protocol is chosen. */
export function sendShortly (stream: Stream): void {
  const way = ways.get(stream)
  const known = stream as unknown as StreamLayer
  const traffic = trafficOf(stream)
  if ((way === undefined && traffic === undefined) || Object.hasOwn(known, 'dispatchEvent')) return
  const { send } = known
  known.send = data => {
    if (traffic !== undefined) traffic.sent += data.byteLength
    return way === undefined ? send.call(known, data) : way.send(known, data, send)
  }
}

/** Whether Noise has encrypted all that the stream was given: the caller may write over those bytes. False on a connection without a short way. */
export function hasCopiedAll (stream: Stream): boolean {
  return ways.get(stream)?.hasCopiedAll(stream as unknown as StreamLayer) === true
}

/** As `addEventListener('message')`, for a stream that has no other such listener. The short way calls the listener directly, without an event. */
export function listenShortly (stream: Stream, listener: (message: StreamMessage) => void): void {
  const traffic = trafficOf(stream)
  const hear = traffic === undefined
    ? listener
    : (message: StreamMessage): void => {
        traffic.received += message.data.byteLength
        listener(message)
      }
  stream.addEventListener('message', hear)
  listeners.set(stream, hear)
}

function isKnown (muxer: Partial<Muxer> | undefined, tcp: Partial<Tcp>): muxer is Muxer {
  const noise: Partial<Noise> | undefined = muxer?.maConn
  return noise !== undefined && isLayer(tcp) && isLayer(noise) && noise.stream !== undefined && typeof tcp.socket?.write === 'function' && typeof noise.handshake?.encrypt === 'function' && typeof noise.decoder?.decode === 'function' &&
    typeof noise.decrypt === 'function' && typeof muxer?.onData === 'function' && typeof muxer.send === 'function' && typeof muxer._newStream === 'function' && Array.isArray(muxer.streams) && typeof muxer.decoder?.buffer?.byteLength === 'number'
}

function isLayer (layer: Partial<Layer> | undefined): boolean {
  return typeof layer?.writeBuffer?.byteLength === 'number' && typeof layer.readBuffer?.byteLength === 'number' && typeof layer.writableNeedsDrain === 'boolean' && typeof layer.sendingData === 'boolean' &&
    typeof layer.writeStatus === 'string' && typeof layer.readStatus === 'string' && typeof layer.remoteWriteStatus === 'string' && typeof layer.onData === 'function' && typeof layer.listenerCount === 'function'
}

function isKnownStream (stream: Partial<StreamLayer>): boolean {
  return isLayer(stream) && typeof stream.streamId === 'number' && typeof stream.state === 'number' && typeof stream.sendWindowCapacity === 'number' && typeof stream.recvWindow === 'number' && typeof stream.recvWindowCapacity === 'number' &&
    typeof stream.maxMessageSize === 'number' && typeof stream.sendWindowUpdate === 'function' && typeof stream.onMuxerNeedsDrain === 'function'
}

/** Nothing waits to be sent, and what is sent leaves at once. */
function isWritable (layer: Layer): boolean {
  return layer.writeBuffer.byteLength === 0 && !layer.writableNeedsDrain && !layer.sendingData && layer.writeStatus === 'writable'
}

/** Nothing waits to be read, and what comes is handed on at once, to one listener. */
function isReadable (layer: Layer): boolean {
  return layer.readBuffer.byteLength === 0 && layer.readStatus === 'readable' && layer.remoteWriteStatus === 'writable' && layer.listenerCount('message') === 1
}

class ShortWay {
  readonly #muxer: Muxer
  readonly #noise: Noise
  readonly #tcp: Tcp
  readonly #small: SmallFrames
  /** False once a stream had unexpected internals; the short way is off then. */
  #isOpen = true

  constructor (muxer: Muxer, tcp: Tcp) {
    this.#muxer = muxer
    this.#noise = muxer.maConn
    this.#tcp = tcp
    this.#small = new SmallFrames(muxer)
  }

  /** @returns whether it is open */
  open (): boolean {
    const muxer = this.#muxer
    const tcp = this.#tcp
    for (const stream of muxer.streams) this.#add(stream)
    const newStream = muxer._newStream.bind(muxer)
    muxer._newStream = (...args) => {
      const stream = newStream(...args)
      this.#add(stream)
      return stream
    }
    muxer.send = frame => this.#small.send(frame)
    const { onData } = tcp
    tcp.onData = bytes => {
      if (this.#isOpen && bytes instanceof Uint8Array && isReadable(tcp) && isReadable(this.#noise)) this.#receive(bytes)
      else onData.call(tcp, bytes)
    }
    return this.#isOpen
  }

  #add (stream: StreamLayer): void {
    if (isKnownStream(stream)) {
      ways.set(stream, this)
      return
    }
    this.#isOpen = false
    lapsed('@libp2p/yamux', EFFECT)
  }

  // ---- from a stream to the socket ----

  /** Sends frame after frame while nothing waits, and the rest by `usualWay`. @returns whether more may be sent, as the stream itself would */
  send (stream: StreamLayer, data: BytesOrList, usualWay: StreamLayer['send']): boolean {
    const most = Math.min(MAX_FRAME_BYTES, stream.maxMessageSize)
    if (data.byteLength <= most) return this.#sendFrame(stream, data) ?? usualWay.call(stream, data)
    const rest = new Uint8ArrayList(data)
    for (;;) {
      const frame = rest.sublist(0, Math.min(most, rest.byteLength))
      const hasRoom = this.#sendFrame(stream, frame)
      if (hasRoom === undefined) return usualWay.call(stream, rest)
      rest.consume(frame.byteLength)
      if (rest.byteLength === 0) return hasRoom
    }
  }

  /** @returns whether the socket has room for more; undefined = nothing was done: this has to take the usual way */
  #sendFrame (stream: StreamLayer, data: BytesOrList): boolean | undefined {
    // the waiting small frames go first: an earlier frame of this stream may be among them
    this.#small.flush()
    const length = data.byteLength
    if (!this.#isOpen || length === 0 || length > stream.sendWindowCapacity || stream.state !== ESTABLISHED) return undefined
    const [noise, tcp] = [this.#noise, this.#tcp]
    if (!isWritable(stream) || !isWritable(noise) || !isWritable(tcp)) return undefined
    const bytes = this.#sealed(stream.streamId, data)
    noise.metrics?.encryptedPackets.increment()
    stream.sendWindowCapacity -= length
    if (tcp.socket.write(bytes)) {
      // the bytes can be released if the operating system has taken all of them
      if (length >= MIN_RELEASED_BYTES && tcp.socket.writableLength === 0) release(bytes)
      return true
    }
    // each layer waits until the socket says that it has room
    tcp.writableNeedsDrain = noise.writableNeedsDrain = true
    for (const each of this.#muxer.streams) each.onMuxerNeedsDrain()
    return false
  }

  hasCopiedAll (stream: StreamLayer): boolean {
    return this.#isOpen && isWritable(stream) && isWritable(this.#noise)
  }

  /** Builds a Yamux data frame, encrypts it as one Noise message, and prefixes the length. */
  #sealed (streamId: number, data: BytesOrList): Uint8Array {
    const { byteLength } = data
    const isJoined = byteLength < MIN_PARTS_BYTES
    const plain = Buffer.allocUnsafe(HEADER_BYTES + (isJoined ? byteLength : 0))
    plain.writeUInt32BE(0, 0)
    plain.writeUInt32BE(streamId, 4)
    plain.writeUInt32BE(byteLength, 8)
    if (isJoined) join(data, plain, HEADER_BYTES)
    const sealed = this.#noise.handshake.encrypt(isJoined ? plain : new Uint8ArrayList(plain, data))
    // a part of Node's pool could not be released
    const bytes = byteLength < MIN_RELEASED_BYTES ? Buffer.allocUnsafe(2 + sealed.byteLength) : Buffer.allocUnsafeSlow(2 + sealed.byteLength)
    bytes.writeUInt16BE(sealed.byteLength, 0)
    join(sealed, bytes, 2)
    // the cipher has made these parts, and nobody else has them
    if (!(sealed instanceof Uint8Array)) for (const part of sealed) release(part)
    return bytes
  }

  // ---- and back ----

  #receive (bytes: Uint8Array): void {
    const noise = this.#noise
    // our decoder copies an incomplete message. Another decoder may keep a reference to the bytes, and so may another listener on the socket
    const isOurs = noise.decoder.isBetween !== undefined
    let isSpent = isOurs && bytes.length >= MIN_RELEASED_BYTES && this.#tcp.socket.listenerCount('data') === 1
    try {
      for (const message of isOneMessage(bytes, noise) ? [bytes.subarray(2)] : noise.decoder.decode(bytes)) {
        const plain = noise.decrypt(message).subarray()
        // a short message is decrypted in place, so its bytes are still in use
        if (isSpent && plain.buffer === bytes.buffer) isSpent = false
        // our decoder has made a buffer for a message that came in several reads
        if (isOurs && message instanceof Uint8Array && message.length >= MIN_RELEASED_BYTES && message.buffer !== bytes.buffer && message.buffer !== plain.buffer) release(message)
        // the previous message may have ended or paused the connection
        if (isReadable(noise)) this.#takeFrames(plain)
        else noise.onData(plain)
      }
      if (isSpent) release(bytes)
    } catch (err) {
      noise.abort(err as Error)
    }
  }

  /** Processes decrypted frames. A failure ends the connection, as it does in Yamux. */
  #takeFrames (bytes: Uint8Array): void {
    const muxer = this.#muxer
    try {
      const taken = this.#takeData(bytes)
      if (taken < bytes.length) muxer.onData(taken === 0 ? bytes : bytes.subarray(taken))
    } catch (err) {
      muxer.abort(err as Error)
      this.#noise.abort(err as Error)
    }
  }

  /** Takes the whole data frames at the beginning. @returns how many bytes they have */
  #takeData (bytes: Uint8Array): number {
    const { streams, decoder } = this.#muxer
    let at = 0
    while (bytes.length - at >= HEADER_BYTES && decoder.buffer.byteLength === 0 && u32(bytes, at) === 0) {
      const [id, length] = [u32(bytes, at + 4), u32(bytes, at + 8)]
      const end = at + HEADER_BYTES + length
      const stream = end > bytes.length ? undefined : streams.find(each => each.streamId === id)
      // leaves this frame to Yamux, which buffers it or reports the error
      if (stream === undefined || stream.recvWindowCapacity < length) break
      stream.recvWindowCapacity -= length
      const data = bytes.subarray(at + HEADER_BYTES, end)
      const listener = isReadable(stream) ? listeners.get(stream) : undefined
      if (listener === undefined || length === 0) stream.onData(data)
      else listener({ data })
      // no update is due until half of the window is used: see saveWindowUpdates()
      if (stream.recvWindowCapacity <= stream.recvWindow / 2) stream.sendWindowUpdate()
      at = end
    }
    return at
  }
}

/** Most bytes that SmallFrames holds back, in one frame or in all together. */
const MAX_SMALL_BYTES = 8 * 1024
/** The byte of a header that has its flags, and FIN and RST in it. */
const FLAGS_AT = 3
const ENDING = 4 | 8

/**
 * Yamux sends each frame by itself: encrypted, written, and read. Opening a stream, choosing its protocol and closing it take some ten frames of a few bytes, and
 * two members that meet open five streams. Here small frames wait until this process has nothing left to do in this tick, and leave as one message.
 */
class SmallFrames {
  readonly #muxer: Muxer
  readonly #usualWay: Muxer['send']
  #waiting: Uint8Array[] = []
  #bytes = 0

  constructor (muxer: Muxer) {
    this.#muxer = muxer
    this.#usualWay = muxer.send.bind(muxer)
  }

  /** @returns whether more may be sent, as the multiplexer would */
  send (frame: BytesOrList): boolean {
    // a multiplexer that closes says goodbye, and its connection ends before the tick does
    if (this.#bytes + frame.byteLength > MAX_SMALL_BYTES || this.#muxer.status !== 'open' || !isWritable(this.#muxer.maConn)) {
      this.flush()
      return this.#usualWay(frame)
    }
    if (this.#bytes === 0) rightAfter(this.#flushAfterPromises)
    // the stream may write over its bytes once this returns
    const copy = Buffer.allocUnsafe(frame.byteLength)
    join(frame, copy, 0)
    this.#waiting.push(copy)
    this.#bytes += copy.length
    // a frame that closes a stream leaves at once, because the caller may end the process next
    return ((copy[FLAGS_AT] as number) & ENDING) === 0 || this.flush()
  }

  /** @returns as {@link send} */
  flush (): boolean {
    if (this.#bytes === 0) return true
    const frames = Buffer.concat(this.#waiting, this.#bytes)
    this.#waiting = []
    this.#bytes = 0
    // a connection that has ended meanwhile has told its streams
    return this.#muxer.maConn.writeStatus === 'writable' && this.#usualWay(frames)
  }

  readonly #flushAfterPromises = (): void => {
    afterPromises(() => {
      try {
        this.flush()
      } catch (err) {
        this.#muxer.maConn.abort(err as Error)
      }
    })
  }
}

/** Whether the bytes are one message with its length, as nearly always: then there is nothing to take apart. */
function isOneMessage (bytes: Uint8Array, { decoder }: Noise): boolean {
  return decoder.isBetween === true && bytes.length > 2 && bytes.length === 2 + ((bytes[0] as number) << 8 | (bytes[1] as number))
}

function join (data: BytesOrList, to: Uint8Array, at: number): void {
  if (data instanceof Uint8Array) {
    to.set(data, at)
    return
  }
  for (const part of data) {
    to.set(part, at)
    at += part.byteLength
  }
}

function u32 (bytes: Uint8Array, at: number): number {
  return ((bytes[at] as number) << 24 | (bytes[at + 1] as number) << 16 | (bytes[at + 2] as number) << 8 | (bytes[at + 3] as number)) >>> 0
}
