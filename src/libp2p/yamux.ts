// Limits that libp2p's connections lack below our streams. Yamux collects a frame of whatever length is announced before it
// looks whether its stream may send so much; it answers as many pings, and resets as many streams, as there are; what waits for one
// that does not read is queued without end; and a stream may bring megabytes before it is known what it is for. And one mistake:
// a stream that is opened just when its connection closes throws where nobody can catch it, which ends the process.
//
// There are no options for that. So this sets and replaces properties of one connection's objects, where all is as it is known
// to be; where it is not, another muxer for example, nothing is touched, and all works as before.

import { Uint8ArrayList } from 'uint8arraylist'
import { MAX_CONNECTION_BYTES } from '../constants.js'
import { ProtocolViolationError } from '../errors.js'
import { limitNegotiation } from './early-limits.js'
import { lapsed } from './lapsed.js'
import { shortenWay } from './short-cut.js'
import type { NegotiationLimits } from './early-limits.js'
import type { Connection, Stream } from '@libp2p/interface'

/** What is relied on of `libp2p` 3, `@libp2p/yamux` 8 and `@libp2p/utils` 7, beside the public interface. */
interface KnownConnection {
  maConn: BufferedWriter
  muxer: {
    maConn: BufferedWriter
    /** Absent = Yamux's own. */
    streamOptions?: { maxStreamWindowSize?: number } | undefined
    send: (bytes: Uint8Array | object) => boolean
    onData: (data: Uint8Array) => void
    /** Of these a frame may have thousands. */
    handlePing: (header: object) => void
    incomingStream: (id: number) => void
    /** Makes one that either end opens. */
    _newStream: (...args: unknown[]) => Stream
    streams: Stream[]
    /** What has come of a frame that is not whole. */
    decoder: { buffer: { byteLength: number, subarray: (start: number, end: number) => Uint8Array } }
  }
}

/** Aborts by itself when more waits to be written. */
interface BufferedWriter { maxWriteBufferLength?: number, socket?: { destroy?: () => void } }

const HEADER_BYTES = 12
const LENGTH_AT = 8
const TYPE_AT = 1
const DATA = 0
const WINDOW_UPDATE = 1
/** Yamux's own: what a stream may have under way at the most, and a frame with it. */
const USUAL_WINDOW = 16 * 1024 * 1024

export interface Limits extends NegotiationLimits {
  /** It has opened just now. Of an older one the streams are past their beginning, and left alone. */
  isNew: boolean
  /** The peer wants something. @throws ProtocolViolationError when it has had too much of it */
  spend: (kind: 'muxerPings' | 'muxerStreams') => void
  /** It has gone beyond a limit; its stream or connection has ended. */
  onExcess: (err: ProtocolViolationError) => void
}

/** @returns whether this is a connection that it knows */
export function limitConnection (connection: Connection, { isNew, spend, isHandled, onExcess }: Limits): boolean {
  const known = connection as unknown as Partial<KnownConnection>
  if (!isKnown(known)) {
    if (connection.multiplexer === '/yamux/1.0.0') lapsed('@libp2p/yamux', 'frames, pings and streams of the multiplexer are not limited')
    return false
  }
  known.maConn.maxWriteBufferLength = known.muxer.maConn.maxWriteBufferLength = MAX_CONNECTION_BYTES
  connection.addEventListener('close', ({ error }) => {
    if (error?.name === 'StreamBufferError') onExcess(new ProtocolViolationError('it does not read what it asked for'))
  }, { once: true })
  // one that its peer has ended stays until that one has read all, and a node that stops waits for it
  connection.addEventListener('close', () => { known.maConn?.socket?.destroy?.() }, { once: true })
  limitFrames(known.muxer, onExcess)
  limitCalls(known.muxer, spend)
  forgiveUpdates(known.muxer)
  limitStreams(known.muxer, isNew, { isHandled, onExcess })
  shortenWay(connection)
  return true
}

function limitFrames (muxer: KnownConnection['muxer'], onExcess: (err: ProtocolViolationError) => void): void {
  const { decoder, streamOptions } = muxer
  const most = streamOptions?.maxStreamWindowSize ?? USUAL_WINDOW
  const onData = muxer.onData.bind(muxer)
  muxer.onData = data => {
    try {
      onData(data)
    } catch (err) {
      if (err instanceof ProtocolViolationError) onExcess(err)
      throw err
    }
    if (decoder.buffer.byteLength < HEADER_BYTES) return
    const header = decoder.buffer.subarray(0, HEADER_BYTES)
    const length = new DataView(header.buffer, header.byteOffset).getUint32(LENGTH_AT)
    if (header[TYPE_AT] !== DATA || length <= most) return
    const err = new ProtocolViolationError(`a frame of the multiplexer that announces ${length} bytes, expected at most ${most}`)
    onExcess(err)
    // the muxer ends the connection
    throw err
  }
}

/** What is thrown ends the connection. */
function limitCalls (muxer: KnownConnection['muxer'], spend: Limits['spend']): void {
  const handlePing = muxer.handlePing.bind(muxer)
  muxer.handlePing = header => {
    spend('muxerPings')
    handlePing(header)
  }
  const incomingStream = muxer.incomingStream.bind(muxer)
  muxer.incomingStream = id => {
    spend('muxerStreams')
    incomingStream(id)
  }
}

/** What is said about the window of a stream does not matter any more when the connection has closed. */
function forgiveUpdates (muxer: KnownConnection['muxer']): void {
  const send = muxer.send.bind(muxer)
  muxer.send = bytes => {
    try {
      return send(bytes)
    } catch (err) {
      const isUpdate = bytes instanceof Uint8Array && bytes.length === HEADER_BYTES && bytes[TYPE_AT] === WINDOW_UPDATE
      if (isUpdate && (err as Error).name === 'StreamStateError') return true
      throw err
    }
  }
}

function limitStreams (muxer: KnownConnection['muxer'], isNew: boolean, limits: NegotiationLimits): void {
  const newStream = muxer._newStream.bind(muxer)
  muxer._newStream = (...args) => {
    const stream = newStream(...args)
    limitNegotiation(stream, limits)
    saveWindowUpdates(stream)
    return stream
  }
  // libp2p has begun with these, and has read nothing yet
  if (isNew) for (const stream of muxer.streams) limitNegotiation(stream, limits)
}

function isKnown (connection: Partial<KnownConnection>): connection is KnownConnection {
  const { maConn, muxer } = connection
  return maConn !== undefined && typeof muxer?.maConn === 'object' && typeof muxer.send === 'function' && typeof muxer.onData === 'function' && typeof muxer.handlePing === 'function' && typeof muxer.incomingStream === 'function' && typeof muxer._newStream === 'function' && Array.isArray(muxer.streams) &&
    typeof muxer.decoder?.buffer?.byteLength === 'number' && typeof muxer.decoder.buffer.subarray === 'function'
}

// ---- updates of the window ----

/** What is relied on of `@libp2p/yamux` 8, beside the public interface. */
interface YamuxStream {
  /** 0 = what it sends next is to open it, at the other end as well. */
  state: number
  /** Bytes that the other end may have under way in all, and those of them that it may still send. */
  recvWindow: number
  recvWindowCapacity: number
  /** Gives it the whole window again, unless that would be nothing new. */
  sendWindowUpdate: () => void
}

const INIT = 0
const saving = new WeakSet<Stream>()

/**
 * Yamux tells the other end about every frame that was read, in a frame of its own: written, encrypted and read like any other, it is half of what a node
 * with small requests does. Now it tells when half of the window is used up, as Go's implementation does.
 *
 * @returns whether this is a stream that it knows
 */
export function saveWindowUpdates (stream: Stream): boolean {
  const yamux = stream as Partial<YamuxStream>
  if (!isKnownStream(yamux)) {
    if (stream.constructor.name === 'YamuxStream') lapsed('@libp2p/yamux', 'small requests cost up to twice as much')
    return false
  }
  if (saving.has(stream)) return true
  saving.add(stream)
  const sendWindowUpdate = yamux.sendWindowUpdate.bind(yamux)
  yamux.sendWindowUpdate = () => {
    if (yamux.state === INIT || yamux.recvWindowCapacity <= yamux.recvWindow / 2) sendWindowUpdate()
  }
  return true
}

function isKnownStream (stream: Partial<YamuxStream>): stream is YamuxStream {
  return typeof stream.state === 'number' && typeof stream.sendWindowUpdate === 'function' && typeof stream.recvWindow === 'number' && typeof stream.recvWindowCapacity === 'number'
}

/** Ends a connection at once, whatever has become of it. Below a multiplexer that was put on a connection just as it closed there is nothing left to say goodbye on: it throws, and has ended all the same. */
export function hangUp (connection: Connection, reason: Error): void {
  try {
    connection.abort(reason)
  } catch (err) {
    connection.log('it had closed before it was ended - %e', err)
  }
}

// What arrives is put together in lists of parts: by Yamux, by gossipsub, and by whoever reads messages of a length that is told first. Such a
// list takes off each part for itself, and moves all others each time. Of a message that comes a byte at a time that is the square of its
// length: 60,000 bytes are a standstill of 2.5 seconds, 4 MiB would be hours.
//
// There is no option for that. So this replaces a method of all lists of this process, where they are as they are known to be. It does what it
// did, and where they are not, all works as before.

/** What is relied on of `uint8arraylist` 3, beside the public interface. */
interface KnownList {
  bufs: Uint8Array[]
  length: number
  consume: (bytes: number) => void
}

/** To take off so many one by one costs no more than to look how many there are. */
const FEW = 64

let isDone = false

/** Has lists take off many parts at once. To be called before anything arrives. */
export function consumeAtOnce (): void {
  const lists = Uint8ArrayList.prototype as unknown as KnownList
  if (isDone) return
  isDone = true
  if (!areListsKnown(new Uint8ArrayList(Uint8Array.of(1, 2), Uint8Array.of(3)) as unknown as Partial<KnownList>)) {
    lapsed('uint8arraylist', 'a peer that sends its messages a byte at a time can hold up this process')
    return
  }
  const { consume } = lists
  lists.consume = function (bytes) {
    const parts = this.bufs.length > FEW && bytes < this.length ? wholeParts(this.bufs, bytes) : 0
    if (parts > FEW) {
      const gone = this.bufs.splice(0, parts).reduce((sum, part) => sum + part.length, 0)
      this.length -= gone
      bytes -= gone
    }
    consume.call(this, bytes)
  }
}

/** How many of the first parts are taken off as a whole. */
function wholeParts (parts: readonly Uint8Array[], bytes: number): number {
  let left = bytes
  return parts.findIndex(part => (left -= part.length) < 0)
}

function areListsKnown ({ bufs, length, consume }: Partial<KnownList>): boolean {
  return Array.isArray(bufs) && bufs.length === 2 && length === 3 && typeof consume === 'function'
}
