// Limits what a peer may send before it is authenticated, or before a stream's protocol is chosen. libp2p reads a
// protocol negotiation a byte at a time, as long as input is left, and no timer runs meanwhile: 250 KiB of an endless
// length prefix, or of useless proposals, block the process for seconds. Nor does libp2p limit the bytes of a
// handshake.
//
// libp2p has no option for that. So this file inspects incoming data before libp2p does: it replaces methods of a
// connection, a stream, and a node's upgrader. It leaves alone any object whose internals are not as expected.

import { isUint8ArrayList } from 'uint8arraylist'
import {
  MAX_HANDSHAKE_BYTES,
  MAX_NEGOTIATION_BYTES,
  MAX_NEGOTIATION_LENGTH,
  MAX_NEGOTIATION_MESSAGES
} from '../util/constants.js'
import { ProtocolViolationError } from '../api/errors.js'
import { lapsed } from './lapsed.js'
import { consumeAtOnce } from './lists.js'
import type { MessageStream, MultiaddrConnection, Upgrader } from '@libp2p/interface'
import type { Uint8ArrayList } from 'uint8arraylist'

/** What is relied on of `@libp2p/utils` 7, beside the public interface. */
interface KnownStream {
  onData: (data: Bytes) => void
  send: (data: Bytes) => boolean
  /** Bytes that were received and not read yet. */
  readBuffer: Exclude<Bytes, Uint8Array>
  /** Only streams of the multiplexer have this; '' until the protocol is chosen. */
  protocol?: string
}

export interface NegotiationLimits {
  /** Whether this end takes part in a protocol that the other one proposes. */
  isHandled: (protocol: string) => boolean
  /** Called when the peer exceeds a limit that no honest peer reaches. The stream is aborted. */
  onExcess?: (err: ProtocolViolationError) => void
}

/**
 * Limits the protocol negotiation on a stream; call it before anything is sent. It neither changes nor delays data. It
 * adds no 'message' listener, because libp2p buffers data only while there is none, and that buffer bridges the time
 * between the choice and the protocol's handler.
 */
export function limitNegotiation (stream: MessageStream, { isHandled, onExcess }: NegotiationLimits): void {
  const known = stream as unknown as Partial<KnownStream>
  if (!isKnown(known)) {
    lapsed('@libp2p/utils', 'a peer that does not come to the choice of a protocol can hold up this process')
    return
  }
  if (isUint8ArrayList(known.readBuffer)) consumeAtOnce(known.readBuffer.constructor as typeof Uint8ArrayList)
  const { onData, send } = known
  const negotiation = new Negotiation(isHandled)
  const isOver = (): boolean =>
    known.protocol === undefined ? negotiation.isOver : known.protocol !== '' && !known.protocol.startsWith(IDENTIFY)
  if (isOver()) return
  let bytes = 0
  const say = (data: Bytes): boolean => {
    if (!isOver()) negotiation.say(data)
    return send.call(known, data)
  }
  /** @throws ProtocolViolationError */
  const look = (data: Bytes): void => {
    if (isOver()) {
      known.onData = onData
      return
    }
    negotiation.hear(data)
    // restores `send` at once, because metrics replace that method when the protocol is chosen
    if (!negotiation.isProposing && known.send === say) known.send = send
    // libp2p buffers incoming data until its own answer is sent, which a peer prevents by not reading
    const isAnswering = !negotiation.isOver || stream.direction === 'inbound'
    if (isAnswering && known.protocol === '' && (bytes += data.byteLength) > MAX_NEGOTIATION_BYTES) {
      throw new ProtocolViolationError(`more than ${MAX_NEGOTIATION_BYTES} bytes on a stream without a protocol`)
    }
  }
  const mayPass = (data: Bytes): boolean => {
    try {
      look(data)
      return true
    } catch (err) {
      known.onData = onData
      onExcess?.(err as ProtocolViolationError)
      stream.abort(err as Error)
      return false
    }
  }
  known.send = say
  known.onData = data => { if (mayPass(data)) onData.call(known, data) }
  // a stream that was opened together with its connection may have data already
  mayPass(known.readBuffer)
}

function isKnown (stream: Partial<KnownStream>): stream is KnownStream {
  return (
    typeof stream.onData === 'function' &&
    typeof stream.send === 'function' &&
    typeof stream.readBuffer?.byteLength === 'number' &&
    typeof stream.readBuffer[Symbol.iterator] === 'function'
  )
}

// Follows a protocol negotiation in the format of multistream-select: messages of length (varint) · text · newline. The
// end that speaks first proposes protocols until the other end repeats the last proposal. All later bytes belong to the
// chosen protocol.
/** The form in which libp2p passes sent and received data. */
export type Bytes = Uint8Array | Iterable<Uint8Array> & { byteLength: number }

/**
 * Prefix of the identify protocols. libp2p reads their messages in the same slow way, so the limits cover those, too.
 */
const IDENTIFY = '/ipfs/id/'

export class Negotiation {
  readonly #isHandled: (protocol: string) => boolean
  readonly #said = new Messages()
  readonly #heard = new Messages()
  #proposal: string | undefined
  #isProposing = true
  #count = 0
  #isOver = false

  constructor (isHandled: (protocol: string) => boolean) {
    this.#isHandled = isHandled
  }

  /** A protocol is chosen. */
  get isOver (): boolean {
    return this.#isOver
  }

  /** Whether this end's own messages must be parsed: it spoke first, and no protocol is chosen yet. */
  get isProposing (): boolean {
    return this.#isProposing && !this.#isOver
  }

  say (data: Bytes): void {
    if (this.isProposing) for (const text of this.#said.read(data)) this.#proposal = text
  }

  /** @throws ProtocolViolationError */
  hear (data: Bytes): void {
    if (this.#isOver || data.byteLength === 0) return
    if (this.#proposal === undefined) this.#isProposing = false
    for (const text of this.#heard.read(data)) {
      const isChosen = this.#isProposing ? text === this.#proposal : this.#isHandled(text)
      if (isChosen && !text.startsWith(IDENTIFY)) {
        this.#isOver = true
        return
      }
      if (++this.#count > MAX_NEGOTIATION_MESSAGES) {
        throw new ProtocolViolationError(`more than ${MAX_NEGOTIATION_MESSAGES} messages to choose a protocol`)
      }
    }
  }
}

/** Reassembles the messages of a negotiation from chunks of any size. */
class Messages {
  #lengthBytes = 0
  /** The length of the current message, and then how many of its bytes are still missing. */
  #left = 0
  #isText = false
  #parts: Uint8Array[] = []

  #measure (byte: number): void {
    this.#left += (byte & 0x7f) * 2 ** (7 * this.#lengthBytes++)
    this.#isText = byte < 0x80
    if (!this.#isText && this.#lengthBytes === MAX_NEGOTIATION_LENGTH) {
      throw new ProtocolViolationError(
        `a length of more than ${MAX_NEGOTIATION_LENGTH} bytes where a protocol is chosen`
      )
    }
  }

  #take (bytes: Uint8Array): number {
    const part = bytes.subarray(0, this.#left)
    this.#parts.push(part)
    this.#left -= part.length
    return part.length
  }

  #end (): string {
    // as libp2p does
    const text = Buffer.concat(this.#parts).toString().trimEnd()
    this.#parts = []
    this.#lengthBytes = 0
    this.#isText = false
    return text
  }

  /** @throws ProtocolViolationError when a length does not end */
  * read (data: Bytes): Generator<string> {
    for (const bytes of data instanceof Uint8Array ? [data] : data) {
      for (let at = 0; at < bytes.length;) {
        if (this.#isText) at += this.#take(bytes.subarray(at))
        else this.#measure(bytes[at++] as number)
        if (this.#isText && this.#left === 0) yield this.#end()
      }
    }
  }
}

// ---- on a connection: the two ends agree on an encryption, and those of other versions of libp2p on a multiplexer as
// well ----

/**
 * What is relied on of `libp2p` 3, beside the public interface: each of these methods negotiates a protocol on the
 * connection that it is given.
 */
type KnownUpgrader = Record<
  (typeof ENCRYPTIONS)[number] | (typeof MULTIPLEXERS)[number],
  (connection: MessageStream, ...rest: unknown[]) => unknown
>

const ENCRYPTIONS = ['_encryptInbound', '_encryptOutbound'] as const
const MULTIPLEXERS = ['_multiplexInbound', '_multiplexOutbound'] as const

export function limitUpgrades (upgrader: Upgrader): void {
  const known = upgrader as Upgrader & Partial<KnownUpgrader>
  const limit = (name: keyof KnownUpgrader, isHandled: (protocol: string) => boolean): void => {
    const choose = known[name]
    if (typeof choose !== 'function') {
      lapsed('libp2p', 'what is said before a connection is one is not limited')
      return
    }
    known[name] = (connection, ...rest) => {
      limitNegotiation(connection, { isHandled })
      return choose.call(known, connection, ...rest)
    }
  }
  for (const name of ENCRYPTIONS) limit(name, protocol => upgrader.getConnectionEncrypters().has(protocol))
  for (const name of MULTIPLEXERS) limit(name, protocol => upgrader.getStreamMuxers().has(protocol))
}

// ---- in a handshake: the bytes that a peer may send before it has proved who it is ----

/** What is relied on of `@libp2p/utils` 7, beside the public interface. */
interface DataReceiver { onData: (data: Uint8Array) => void }

export interface HandshakeLimit {
  /** To be called when the handshake is over. */
  end: () => void
  /** Whether the peer sent nothing at all, as a check for an open port does. */
  readonly isSilent: boolean
}

export function limitHandshake (connection: MultiaddrConnection): HandshakeLimit {
  const receiver = connection as Partial<DataReceiver>
  const { onData } = receiver
  // without a count, the peer cannot be called silent
  if (typeof onData !== 'function') {
    lapsed('@libp2p/utils', 'what somebody may send in a handshake is not limited')
    return { end: () => {}, isSilent: false }
  }
  let bytes = 0
  receiver.onData = data => {
    bytes += data.byteLength
    if (bytes > MAX_HANDSHAKE_BYTES) {
      connection.abort(new ProtocolViolationError(`more than ${MAX_HANDSHAKE_BYTES} bytes in a handshake`))
    } else onData.call(receiver, data)
  }
  return {
    end: () => { receiver.onData = onData },
    get isSilent () { return bytes === 0 }
  }
}
