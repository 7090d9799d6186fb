// Wraps an encrypter to make many small messages cheaper: each message leaves in one write, and our own decoder
// splits the received bytes into messages.
//
// Noise sends each message as two buffers, its length and itself, and TCP writes each by itself: two system calls here
// and, as the other end wakes up for two bytes, two reads there. Joined, they are one.

import { serviceCapabilities, StreamStateError } from '@libp2p/interface'
import { asCrypto, defaultCrypto } from '@libp2p/noise/crypto'
import { getCiphers } from 'node:crypto'
import { lapsed } from './lapsed.js'
import type { ConnectionEncrypter, MessageStream, SecureConnectionOptions, SecuredConnection } from '@libp2p/interface'
import type { ICryptoInterface } from '@libp2p/noise'

/** The largest Noise message, with its length. Longer data holds several messages, and is not worth copying. */
const MAX_JOINED_BYTES = 2 + 65_535

export class LeanEncrypter implements ConnectionEncrypter {
  readonly [Symbol.toStringTag] = 'groupcache/lean-encrypter'
  readonly [serviceCapabilities] = ['@libp2p/connection-encryption']
  readonly protocol: string
  readonly #encrypter: ConnectionEncrypter

  constructor (encrypter: ConnectionEncrypter) {
    this.protocol = encrypter.protocol
    this.#encrypter = encrypter
  }

  async secureOutbound (connection: MessageStream, options?: SecureConnectionOptions): Promise<SecuredConnection> {
    return quiet(await this.#encrypter.secureOutbound(joining(connection), options))
  }

  async secureInbound (connection: MessageStream, options?: SecureConnectionOptions): Promise<SecuredConnection> {
    return quiet(await this.#encrypter.secureInbound(joining(connection), options))
  }
}

/**
 * Makes `send` join its buffers. Patches the connection in place, because libp2p and the encrypter both hold a
 * reference to it.
 */
function joining (connection: MessageStream): MessageStream {
  const send = connection.send.bind(connection)
  // subarray() of a list copies its parts into one
  connection.send = data =>
    send(data instanceof Uint8Array || data.byteLength > MAX_JOINED_BYTES ? data : data.subarray())
  return connection
}

/**
 * Installs our decoder.
 * @throws StreamStateError when the connection has closed already: libp2p would give it a multiplexer that never learns
 * of the close.
 */
function quiet (secured: SecuredConnection): SecuredConnection {
  // 1. the end of the handshake and what follows it come at once; 2. that cannot be decrypted
  if (secured.connection.status !== 'open') throw new StreamStateError('the connection closed as its handshake ended')
  decodeQuietly(secured.connection)
  return secured
}

// ---- the decoder ----
//
// The decoder finds the messages in the bytes that a Noise connection receives: length u16 · message. Noise's own
// decoder detects the end of its input by an exception, one for each read, and splits lists even if they have one part.
// The exceptions alone take 6 % of the time of an owner that answers many small requests.
//
// Noise has no option for that. So this code replaces the decoder of each connection, unless Noise's internals are not
// as expected.

/** What is relied on of `@libp2p/noise` 17, beside the public interface. */
interface NoiseStream {
  decoder: Decoder & {
    /** What was received and is no whole message yet. */
    buffer: Iterable<Uint8Array> & { byteLength: number }
  }
}

interface Decoder { decode: (data: Received) => Iterable<Uint8Array> }

type Received = Uint8Array | Iterable<Uint8Array>

/** @returns whether the connection's internals are as expected, so that the decoder was replaced */
export function decodeQuietly (connection: MessageStream): boolean {
  const noise = connection as Partial<NoiseStream>
  if (!isKnown(noise)) {
    lapsed('@libp2p/noise', 'small requests cost some percent more')
    return false
  }
  const messages = new NoiseMessages()
  messages.decode(noise.decoder.buffer)
  Object.assign(noise, { decoder: messages })
  return true
}

function isKnown (connection: Partial<NoiseStream>): connection is NoiseStream {
  const { decoder } = connection
  return (
    typeof decoder?.decode === 'function' &&
    typeof decoder.buffer?.byteLength === 'number' &&
    typeof decoder.buffer[Symbol.iterator] === 'function'
  )
}

export class NoiseMessages implements Decoder {
  /**
   * True if no partial message is buffered, so the next byte begins a message. A field, not a getter, to save readers a
   * call.
   */
  isBetween = true
  /** The first byte of a length whose second one has not come. */
  #highByte: number | undefined
  /** A message of which the first `#filled` bytes have come. */
  #partial: Uint8Array | undefined
  #filled = 0

  /** @returns the messages that are whole now: views of what was received, where they came in one piece */
  decode (data: Received): Uint8Array[] {
    const messages: Uint8Array[] = []
    if (data instanceof Uint8Array) this.#read(data, messages)
    else for (const part of data) this.#read(part, messages)
    this.isBetween = this.#highByte === undefined && this.#partial === undefined
    return messages
  }

  #read (bytes: Uint8Array, messages: Uint8Array[]): void {
    let at = 0
    while (at < bytes.length) {
      if (this.#partial !== undefined) {
        at += this.#fill(this.#partial, bytes.subarray(at), messages)
        continue
      }
      if (this.#highByte === undefined) {
        this.#highByte = bytes[at++]
        continue
      }
      const length = (this.#highByte << 8) | (bytes[at++] as number)
      this.#highByte = undefined
      const end = at + length
      if (end > bytes.length) {
        // #fill() writes every byte before it hands the message on
        this.#partial = Buffer.allocUnsafeSlow(length)
        this.#filled = 0
      } else {
        // skips empty messages
        if (length > 0) messages.push(bytes.subarray(at, end))
        at = end
      }
    }
  }

  /** @returns how many of the bytes belong to the message */
  #fill (message: Uint8Array, bytes: Uint8Array, messages: Uint8Array[]): number {
    const taken = Math.min(message.length - this.#filled, bytes.length)
    message.set(bytes.subarray(0, taken), this.#filled)
    this.#filled += taken
    if (this.#filled === message.length) {
      messages.push(message)
      this.#partial = undefined
    }
    return taken
  }
}

// ---- the cryptography that Noise uses ----

/** Noise's option `crypto`. Its default encrypts long messages with a cipher that Bun and Node.js in FIPS mode lack. */
export function noiseCrypto (): ICryptoInterface {
  return getCiphers().includes('chacha20-poly1305') ? defaultCrypto : { ...defaultCrypto, ...asCrypto }
}
