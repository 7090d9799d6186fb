// An encrypter as it is, at less cost for many small messages: what is sent leaves in one write, and what is received is
// taken apart by a decoder of our own.
//
// Noise sends each message as two buffers, its length and itself, and TCP writes each by itself: two system calls here
// and, as the other end wakes up for two bytes, two reads there. Joined, they are one.

import { serviceCapabilities, StreamStateError } from '@libp2p/interface'
import { asCrypto, defaultCrypto } from '@libp2p/noise/crypto'
import { getCiphers } from 'node:crypto'
import { areKeysKept, handshakeKeys } from './handshake-keys.js'
import { lapsed } from './lapsed.js'
import type { Introductions } from './introductions.js'
import type { ConnectionEncrypter, MessageStream, SecureConnectionOptions, SecuredConnection } from '@libp2p/interface'
import type { NoiseInit } from '@libp2p/noise'

/** Any one message of Noise's. What is more is several, of which large buffers are better left where they are. */
const MAX_JOINED_BYTES = 2 + 65_535

export class LeanEncrypter implements ConnectionEncrypter {
  readonly [Symbol.toStringTag] = 'groupcache/lean-encrypter'
  readonly [serviceCapabilities] = ['@libp2p/connection-encryption']
  readonly protocol: string
  readonly #encrypter: ConnectionEncrypter
  readonly #introductions: Introductions | undefined

  constructor (encrypter: ConnectionEncrypter, introductions?: Introductions) {
    this.protocol = encrypter.protocol
    this.#encrypter = encrypter
    this.#introductions = introductions
  }

  secureOutbound (connection: MessageStream, options?: SecureConnectionOptions): Promise<SecuredConnection> {
    return this.#secure(connection, joined => this.#encrypter.secureOutbound(joined, options))
  }

  secureInbound (connection: MessageStream, options?: SecureConnectionOptions): Promise<SecuredConnection> {
    return this.#secure(connection, joined => this.#encrypter.secureInbound(joined, options))
  }

  async #secure (connection: MessageStream, shakeHands: (joined: MessageStream) => Promise<SecuredConnection>): Promise<SecuredConnection> {
    this.#introductions?.prepare()
    const secured = quiet(await shakeHands(joining(connection)))
    this.#introductions?.hear(connection, secured)
    return secured
  }
}

/** The same connection: libp2p and the encrypter both hold on to it. */
function joining (connection: MessageStream): MessageStream {
  const send = connection.send.bind(connection)
  // subarray() of a list copies its parts into one
  connection.send = data => send(data instanceof Uint8Array || data.byteLength > MAX_JOINED_BYTES ? data : data.subarray())
  return connection
}

/** @throws StreamStateError when it has closed already: libp2p would put a multiplexer on it that never hears of that. */
function quiet (secured: SecuredConnection): SecuredConnection {
  // 1. the end of the handshake and what follows it come at once; 2. that cannot be decrypted
  if (secured.connection.status !== 'open') throw new StreamStateError('the connection closed as its handshake ended')
  decodeQuietly(secured.connection)
  return secured
}

// ---- the decoder ----
//
// It finds the messages in what a Noise connection receives: length u16 · message. Noise's own decoder learns that nothing is left from an exception, one
// for each read, and takes lists apart that have one part. The exceptions alone take 6 % of the time of an owner that answers many small requests.
//
// There is no option for that. So the decoder of one connection is replaced, where all is as it is known to be; where it is not, nothing is touched.

/** What is relied on of `@libp2p/noise` 17, beside the public interface. */
interface NoiseStream {
  decoder: Decoder & {
    /** What was received and is no whole message yet. */
    buffer: Iterable<Uint8Array> & { byteLength: number }
  }
}

interface Decoder { decode: (data: Received) => Iterable<Uint8Array> }

type Received = Uint8Array | Iterable<Uint8Array>

/** @returns whether this is a connection that it knows */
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
  return typeof decoder?.decode === 'function' && typeof decoder.buffer?.byteLength === 'number' && typeof decoder.buffer[Symbol.iterator] === 'function'
}

export class NoiseMessages implements Decoder {
  /** Nothing is left of what has come: the next byte begins a message. Not a getter, so that who looks needs no call. */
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
        // an empty one says nothing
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

// What Noise computes with.

/**
 * Options for every `noise()`. From 1,200 bytes on, Noise encrypts a message with the cipher of `node:crypto`. Bun and Node in FIPS mode
 * lack that cipher: the first large message would end the connection. There its WebAssembly encrypts messages of any size.
 */
export function noiseInit (ciphers: readonly string[] = getCiphers()): NoiseInit {
  const { chaCha20Poly1305Encrypt, chaCha20Poly1305Decrypt } = ciphers.includes('chacha20-poly1305') ? defaultCrypto : asCrypto
  const keys = handshakeKeys(defaultCrypto)
  return { crypto: { ...defaultCrypto, chaCha20Poly1305Encrypt, chaCha20Poly1305Decrypt, ...(areKeysKept(keys) ? keys : {}) } }
}
