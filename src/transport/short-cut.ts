// The "short way" is a fast path between a stream and its socket. A message normally passes four layers: Yamux, Noise,
// TCP, and Node's own. Each has lists and queues, and notifies the next one by an event; for a small request that takes
// longer than handling the request. While no layer has anything queued, the short way takes a message through all of
// them in one step. It writes the usual frames, and leaves each layer in the same state as the usual way. It reuses the
// memory of encrypted bytes, or releases it.
//
// libp2p has no option for that. So this file replaces a method of our streams, and some methods of their connections,
// if their internals are as expected. Otherwise, and whenever a layer has data queued, is paused, or is closing,
// messages take the usual way.

import { Uint8ArrayList } from 'uint8arraylist'
import { MIN_RELEASED_BYTES, release } from '../store/release.js'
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
interface Tcp extends Layer { socket: Socket }

/** The same for `@libp2p/noise` 17. */
interface Noise extends Layer {
  stream: Layer
  handshake: { encrypt: (plain: BytesOrList) => BytesOrList, decrypt: (sealed: BytesOrList) => BytesOrList }
  /** Noise's own decoder returns lists, and has no `isBetween`; see noise.ts for ours. */
  decoder: { decode: (data: Uint8Array) => Iterable<BytesOrList>, isBetween?: boolean }
  metrics?: Record<'encryptedPackets' | 'decryptedPackets' | 'decryptErrors', { increment: () => void }> | undefined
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
  maConn: Noise
  streams: StreamLayer[]
  decoder: { buffer: { byteLength: number } }
  onData: (data: BytesOrList) => void
  abort: (err: Error) => void
  /** Creates a stream, whichever end opens it. */
  _newStream: (...args: unknown[]) => StreamLayer
}

/** Header of a Yamux data frame without flags: 0 · 0 · 0 · 0 · stream u32 · length u32. */
const HEADER_BYTES = 12
const ESTABLISHED = 3
const MAX_MESSAGE_BYTES = 65_535
/** The authentication tag that ends a Noise message. */
const TAG_BYTES = 16
/** Largest payload of a frame that fits into one Noise message. */
const MAX_FRAME_BYTES = MAX_MESSAGE_BYTES - TAG_BYTES - HEADER_BYTES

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
    if (connection.multiplexer === '/yamux/1.0.0' && connection.encryption?.includes('noise') === true) {
      lapsed('libp2p', EFFECT)
    }
    return false
  }
  return new ShortWay(muxer, tcp as Tcp).open()
}

/**
 * Whether metrics count this connection's traffic; then the data must pass each layer. Metrics add a listener beside
 * Noise's, or replace a method.
 */
function isCounted (tcp: Partial<Tcp>): boolean {
  return (
    Object.hasOwn(tcp, 'dispatchEvent') ||
    (typeof tcp.listenerCount === 'function' && tcp.listenerCount('message') > 1)
  )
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

/**
 * Whether Noise has encrypted all that the stream was given: the caller may write over those bytes. False on a
 * connection without a short way.
 */
export function hasCopiedAll (stream: Stream): boolean {
  return ways.get(stream)?.hasCopiedAll(stream as unknown as StreamLayer) === true
}

/**
 * As `addEventListener('message')`, for a stream that has no other such listener. The short way calls the listener
 * directly, without an event.
 */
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
  return (
    noise !== undefined &&
    isLayer(tcp) &&
    isLayer(noise) &&
    noise.stream !== undefined &&
    typeof tcp.socket?.write === 'function' &&
    typeof noise.handshake?.encrypt === 'function' &&
    typeof noise.decoder?.decode === 'function' &&
    typeof noise.handshake.decrypt === 'function' &&
    typeof muxer?.onData === 'function' &&
    typeof muxer._newStream === 'function' &&
    Array.isArray(muxer.streams) &&
    typeof muxer.decoder?.buffer?.byteLength === 'number'
  )
}

function isLayer (layer: Partial<Layer> | undefined): boolean {
  return (
    typeof layer?.writeBuffer?.byteLength === 'number' &&
    typeof layer.readBuffer?.byteLength === 'number' &&
    typeof layer.writableNeedsDrain === 'boolean' &&
    typeof layer.sendingData === 'boolean' &&
    typeof layer.writeStatus === 'string' &&
    typeof layer.readStatus === 'string' &&
    typeof layer.remoteWriteStatus === 'string' &&
    typeof layer.onData === 'function' &&
    typeof layer.listenerCount === 'function'
  )
}

function isKnownStream (stream: Partial<StreamLayer>): boolean {
  return (
    isLayer(stream) &&
    typeof stream.streamId === 'number' &&
    typeof stream.state === 'number' &&
    typeof stream.sendWindowCapacity === 'number' &&
    typeof stream.recvWindow === 'number' &&
    typeof stream.recvWindowCapacity === 'number' &&
    typeof stream.maxMessageSize === 'number' &&
    typeof stream.sendWindowUpdate === 'function' &&
    typeof stream.onMuxerNeedsDrain === 'function'
  )
}

/** Nothing waits to be sent, and what is sent leaves at once. */
function isWritable (layer: Layer): boolean {
  return (
    layer.writeBuffer.byteLength === 0 &&
    !layer.writableNeedsDrain &&
    !layer.sendingData &&
    layer.writeStatus === 'writable'
  )
}

/** Nothing waits to be read, and what comes is handed on at once, to one listener. */
function isReadable (layer: Layer): boolean {
  return (
    layer.readBuffer.byteLength === 0 &&
    layer.readStatus === 'readable' &&
    layer.remoteWriteStatus === 'writable' &&
    layer.listenerCount('message') === 1
  )
}

class ShortWay {
  readonly #muxer: Muxer
  readonly #noise: Noise
  readonly #tcp: Tcp
  /** False once a stream had unexpected internals; the short way is off then. */
  #isOpen = true

  constructor (muxer: Muxer, tcp: Tcp) {
    this.#muxer = muxer
    this.#noise = muxer.maConn
    this.#tcp = tcp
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
    const { onData } = tcp
    // our decoder copies an incomplete message. Another decoder may keep a reference to the bytes, and so may another
    // listener on the socket
    const isCopying = this.#noise.decoder.isBetween !== undefined
    tcp.onData = bytes => {
      if (!(bytes instanceof Uint8Array) || !this.#receive(bytes)) onData.call(tcp, bytes)
      else if (isCopying && tcp.socket.listenerCount('data') === 1) release(bytes)
    }
    if (isCopying) lendReads(tcp.socket, bytes => this.#receive(bytes))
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

  /**
   * Sends frame after frame while nothing waits, and the rest by `usualWay`.
   * @returns whether more may be sent, as the stream itself would
   */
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
    const length = data.byteLength
    if (length === 0 || length > stream.sendWindowCapacity || stream.state !== ESTABLISHED) return undefined
    if (!this.#isOpen || !isWritable(stream) || !isWritable(this.#noise) || !isWritable(this.#tcp)) return undefined
    stream.sendWindowCapacity -= length
    return this.#write(data, stream.streamId)
  }

  /** Writes one frame as one Noise message. @returns whether the socket has room for more */
  #write (data: BytesOrList, streamId: number): boolean {
    const noise = this.#noise
    const tcp = this.#tcp
    const room = spareRoom ?? new MessageRoom()
    spareRoom = undefined
    const frame = room.frame(streamId, data)
    // for a list, Noise returns the cipher's own buffers instead of a copy, and those can be released below
    const encrypted = noise.handshake.encrypt(frame.length < MIN_RELEASED_BYTES ? frame : new Uint8ArrayList(frame))
    const sealed = room.message(encrypted)
    noise.metrics?.encryptedPackets.increment()
    // a socket that is behind keeps what it is given, and a short message should not keep a whole room
    const isCopied = tcp.socket.writableLength > 0
    const takesMore = tcp.socket.write(isCopied ? Buffer.from(sealed) : sealed)
    if (isCopied || (takesMore && tcp.socket.writableLength === 0)) spareRoom = room
    // the cipher has made these parts, and nobody else has them
    if (!(encrypted instanceof Uint8Array)) for (const part of encrypted) release(part)
    if (takesMore) return true
    // each layer waits until the socket says that it has room
    tcp.writableNeedsDrain = noise.writableNeedsDrain = true
    for (const each of this.#muxer.streams) each.onMuxerNeedsDrain()
    return false
  }

  hasCopiedAll (stream: StreamLayer): boolean {
    return this.#isOpen && isWritable(stream) && isWritable(this.#noise)
  }

  // ---- and back ----

  /** @returns false = nothing was done: the bytes have to take the usual way */
  #receive (bytes: Uint8Array): boolean {
    const noise = this.#noise
    if (!this.#isOpen || !isReadable(this.#tcp) || !isReadable(noise)) return false
    try {
      if (isOneMessage(bytes, noise)) {
        this.#takeFrames(this.#decrypt(bytes.subarray(2)))
        return true
      }
      for (const message of noise.decoder.decode(bytes)) {
        const plain = this.#decrypt(message)
        // our decoder has made a buffer for a message that came in several reads
        if (
          noise.decoder.isBetween !== undefined &&
          message instanceof Uint8Array &&
          message.length >= MIN_RELEASED_BYTES &&
          message.buffer !== bytes.buffer
        ) { release(message) }
        // the previous message may have ended or paused the connection
        if (isReadable(noise)) this.#takeFrames(plain)
        else noise.onData(plain)
      }
    } catch (err) {
      noise.abort(err as Error)
    }
    return true
  }

  /** Decrypts into new memory, since streams may keep what they get. */
  #decrypt (message: BytesOrList): Uint8Array {
    const { handshake, metrics } = this.#noise
    try {
      if (message.length < TAG_BYTES) {
        throw new RangeError(`expected an encrypted message of at least ${TAG_BYTES} bytes, got ${message.length}`)
      }
      const plain = handshake.decrypt(message)
      metrics?.decryptedPackets.increment()
      return ArrayBuffer.isView(plain) ? plain : plain.subarray()
    } catch (err) {
      metrics?.decryptErrors.increment()
      throw err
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
      const id = u32(bytes, at + 4)
      const length = u32(bytes, at + 8)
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

/** All connections write their messages here, as long as the operating system takes each at once. */
let spareRoom: MessageRoom | undefined

/** Memory for one message on its way to a socket. */
class MessageRoom {
  readonly #buffer = new ArrayBuffer(2 + MAX_MESSAGE_BYTES)
  readonly #bytes = new Uint8Array(this.#buffer)
  readonly #numbers = new DataView(this.#buffer)

  /** Builds a Yamux data frame. @returns a view of this room */
  frame (streamId: number, data: BytesOrList): Uint8Array {
    const { length } = data
    this.#numbers.setUint32(0, 0)
    this.#numbers.setUint32(4, streamId)
    this.#numbers.setUint32(8, length)
    join(data, this.#bytes, HEADER_BYTES)
    return new Uint8Array(this.#buffer, 0, HEADER_BYTES + length)
  }

  /** Prefixes encrypted bytes with their length. @returns a view of this room */
  message (encrypted: BytesOrList): Buffer {
    const { length } = encrypted
    join(encrypted, this.#bytes, 2)
    this.#numbers.setUint16(0, length)
    return Buffer.from(this.#buffer, 0, 2 + length)
  }
}

/** Whether the bytes are one message with its length, as nearly always: then there is nothing to take apart. */
function isOneMessage (bytes: Uint8Array, { decoder }: Noise): boolean {
  return (
    decoder.isBetween === true &&
    bytes.length > 2 &&
    bytes.length === 2 + (((bytes[0] as number) << 8) | (bytes[1] as number))
  )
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
  return (
    (((bytes[at] as number) << 24) |
      ((bytes[at + 1] as number) << 16) |
      ((bytes[at + 2] as number) << 8) |
      (bytes[at + 3] as number)) >>>
    0
  )
}

// ---- all sockets read into one buffer ----
//
// Otherwise Node allocates 64 kB for each read, and a second buffer for the bytes that came.
//
// Node has the option `onread` for that, but only for a socket that dials, and only as it is created. So this code sets
// what that option sets, in the versions of Node whose tests have shown it to work. Other versions, and other runtimes,
// read as usual.

const NEWEST_TESTED_NODE = 24
const IS_TESTED =
  process.versions.bun === undefined &&
  process.versions.deno === undefined &&
  parseInt(process.versions.node) <= NEWEST_TESTED_NODE
/** Holds several of Noise's longest messages, so that few of them are cut in two. */
const READ_BYTES = 256 * 1024

let readMemory: ArrayBuffer | undefined

interface SocketInternals {
  [field: symbol]: unknown
  _handle?: { useUserBuffer?: (buffer: Uint8Array) => void } | null
}

/**
 * Offers each read of a flowing socket to `take`, in place of its only 'data' listener.
 *
 * @param take - gets bytes that the next read overwrites. If it returns false, the socket emits a copy of them as usual
 */
function lendReads (socket: Socket, take: (bytes: Uint8Array) => boolean): void {
  const internals = socket as unknown as SocketInternals
  const fields = Object.getOwnPropertySymbols(socket)
  const [buffer, callback] = ['kBuffer', 'kBufferCb'].map(name =>
    fields.find(field => field.description === name && internals[field] === null)
  )
  if (
    !IS_TESTED ||
    buffer === undefined ||
    callback === undefined ||
    typeof internals._handle?.useUserBuffer !== 'function'
  ) { return }
  const shared = readMemory ??= new ArrayBuffer(READ_BYTES)
  internals[callback] = (length: number): boolean => {
    const bytes = new Uint8Array(shared, 0, length)
    const isNext = socket.readableFlowing === true && socket.readableLength === 0 && socket.listenerCount('data') === 1
    return (isNext && take(bytes)) || socket.push(Buffer.from(bytes))
  }
  internals._handle.useUserBuffer(internals[buffer] = new Uint8Array(shared))
}
