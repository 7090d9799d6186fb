// Limits for what is said before it is known who says it, or what a stream is for. libp2p reads a choice of protocols a byte at a time, for as long as there
// is anything to read, and no timer runs meanwhile: 250 KiB of a length that does not end, or of proposals that come to nothing, are a standstill of
// seconds. Nor does it limit what may come in a handshake.
//
// There is no option for that. So this looks at what comes before libp2p does: it replaces methods of one connection, of one stream, and of a node's
// upgrader, where they are as they are known to be. Where one is not, it is left as it is.

import { MAX_HANDSHAKE_BYTES, MAX_NEGOTIATION_BYTES, MAX_NEGOTIATION_LENGTH, MAX_NEGOTIATION_MESSAGES } from '../constants.js'
import { ProtocolViolationError } from '../errors.js'
import { lapsed } from './lapsed.js'
import type { MessageStream, MultiaddrConnection, Upgrader } from '@libp2p/interface'

/** What is relied on of `@libp2p/utils` 7, beside the public interface. */
interface KnownStream {
  onData: (data: Bytes) => void
  send: (data: Bytes) => boolean
  /** What has come, and was not read. */
  readBuffer: Exclude<Bytes, Uint8Array>
  /** Of a stream of the multiplexer: '' until it is chosen. */
  protocol?: string
}

export interface NegotiationLimits {
  /** Whether this end takes part in a protocol that the other one proposes. */
  isHandled: (protocol: string) => boolean
  /** The peer said what no honest peer does, and is cut off. */
  onExcess?: (err: ProtocolViolationError) => void
}

/**
 * To be called before anything is said. What comes is neither changed nor held up. This is no listener to 'message': between the choice and whoever
 * handles the protocol there is none, and for as long as there is none libp2p keeps what comes.
 */
export function limitNegotiation (stream: MessageStream, { isHandled, onExcess }: NegotiationLimits): void {
  const known = stream as unknown as Partial<KnownStream>
  if (!isKnown(known)) {
    lapsed('@libp2p/utils', 'a peer that does not come to the choice of a protocol can hold up this process')
    return
  }
  const { onData, send } = known
  const negotiation = new Negotiation(isHandled)
  const isOver = (): boolean => known.protocol === undefined ? negotiation.isOver : known.protocol !== '' && !known.protocol.startsWith(IDENTIFY)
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
    // at once: metrics put a method of their own in its place when the choice is made
    if (!negotiation.isProposing && known.send === say) known.send = send
    // libp2p keeps what comes until its own answer has left, which a peer that does not read prevents
    const isAnswering = !negotiation.isOver || stream.direction === 'inbound'
    if (isAnswering && known.protocol === '' && (bytes += data.byteLength) > MAX_NEGOTIATION_BYTES) throw new ProtocolViolationError(`more than ${MAX_NEGOTIATION_BYTES} bytes on a stream without a protocol`)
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
  // of a stream that was opened together with its connection
  mayPass(known.readBuffer)
}

function isKnown (stream: Partial<KnownStream>): stream is KnownStream {
  return typeof stream.onData === 'function' && typeof stream.send === 'function' && typeof stream.readBuffer?.byteLength === 'number' && typeof stream.readBuffer[Symbol.iterator] === 'function'
}

// Reads along while two ends agree on a protocol, as multistream-select has it: messages of length (varint) · text · newline. Whoever speaks
// first proposes protocols, until the other one repeats what was proposed last. What comes behind that is the protocol's own.
/** As libp2p hands on what is sent, and what has come. */
export type Bytes = Uint8Array | Iterable<Uint8Array> & { byteLength: number }

/** Protocols whose own messages libp2p reads in the same way, so that they are read along as well. */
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

  /** Whether it matters what this end says: it has spoken first, and there is no choice yet. */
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
      if (++this.#count > MAX_NEGOTIATION_MESSAGES) throw new ProtocolViolationError(`more than ${MAX_NEGOTIATION_MESSAGES} messages to choose a protocol`)
    }
  }
}

/** The texts in what is said, put together from however many parts they come in. */
class Messages {
  #lengthBytes = 0
  /** Of the message that comes: its length, and then what is left of that. */
  #left = 0
  #isText = false
  #parts: Uint8Array[] = []

  #measure (byte: number): void {
    this.#left += (byte & 0x7f) * 2 ** (7 * this.#lengthBytes++)
    this.#isText = byte < 0x80
    if (!this.#isText && this.#lengthBytes === MAX_NEGOTIATION_LENGTH) throw new ProtocolViolationError(`a length of more than ${MAX_NEGOTIATION_LENGTH} bytes where a protocol is chosen`)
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

// ---- on a connection: the two ends agree on an encryption, and those of other versions of libp2p on a multiplexer as well ----

/** What is relied on of `libp2p` 3, beside the public interface: each has a protocol chosen on the connection that it is given. */
type KnownUpgrader = Record<typeof ENCRYPTIONS[number] | typeof MULTIPLEXERS[number], (connection: MessageStream, ...rest: unknown[]) => unknown>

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

// ---- in a handshake: all that somebody may send who has not proved who it is ----

/** What is relied on of `@libp2p/utils` 7, beside the public interface. */
interface DataReceiver { onData: (data: Uint8Array) => void }

export interface HandshakeLimit {
  /** To be called when the handshake is over. */
  end: () => void
  /** Whether nothing was sent at all, as by who only looks whether the port is open. */
  readonly isSilent: boolean
}

export function limitHandshake (connection: MultiaddrConnection): HandshakeLimit {
  const receiver = connection as Partial<DataReceiver>
  const { onData } = receiver
  // what is not counted may have been anything
  if (typeof onData !== 'function') {
    lapsed('@libp2p/utils', 'what somebody may send in a handshake is not limited')
    return { end: () => {}, isSilent: false }
  }
  let bytes = 0
  receiver.onData = data => {
    bytes += data.byteLength
    if (bytes > MAX_HANDSHAKE_BYTES) connection.abort(new ProtocolViolationError(`more than ${MAX_HANDSHAKE_BYTES} bytes in a handshake`))
    else onData.call(receiver, data)
  }
  return {
    end: () => { receiver.onData = onData },
    get isSilent () { return bytes === 0 }
  }
}
