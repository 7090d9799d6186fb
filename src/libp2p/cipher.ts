// Chooses the quickest implementation of Noise's cipher, ChaCha20-Poly1305, for each message. All three write the same bytes.
//
//   Node's       is quickest for long messages, but takes as long to set up as to encrypt 10 kB
//   libsodium    is quickest for short ones. It takes 20 ms to load and some megabytes, so a process starts without it
//   Noise's own  stands in for Node's, which Bun and Node in FIPS mode lack

import { createCipheriv, createDecipheriv, getCiphers, randomInt } from 'node:crypto'
import { Uint8ArrayList } from 'uint8arraylist'
import { messageOf } from '../errors.js'
import { lapsed } from './lapsed.js'
import type { ICryptoInterface } from '@libp2p/noise'

export type BytesOrList = Uint8Array | Uint8ArrayList

const NAME = 'chacha20-poly1305'
export const TAG_BYTES = 16
const WITH_TAG = { authTagLength: TAG_BYTES }
/** Node's cipher is quicker than libsodium beyond this length. */
const MAX_SODIUM_BYTES = 5 * 1024
/** A process loads libsodium after so many short messages. With fewer, it would not save the time of its loading. */
export const SODIUM_AFTER = 1_000

type ChaCha = Pick<ICryptoInterface, 'chaCha20Poly1305Encrypt' | 'chaCha20Poly1305Decrypt'>

export function hasNodeCipher (): boolean {
  return getCiphers().includes(NAME)
}

export class Cipher implements ChaCha {
  /** Settles when libsodium is in use, or has failed to load. Undefined until it is needed. */
  loading: Promise<void> | undefined
  readonly #standIn: ChaCha | undefined
  #sodium: Sodium | undefined
  #shortMessages = 0

  /** @param standIn - takes the place of Node's cipher */
  constructor (standIn?: ChaCha) {
    this.#standIn = standIn
  }

  readonly chaCha20Poly1305Encrypt = (plain: BytesOrList, nonce: Uint8Array, context: Uint8Array, key: Uint8Array): BytesOrList => {
    const bytes = joined(plain)
    const sodium = this.#sodiumFor(bytes.length, context)
    if (sodium !== undefined) return sodium.encrypt(bytes, nonce, key)
    if (this.#standIn !== undefined) return this.#standIn.chaCha20Poly1305Encrypt(bytes, nonce, context, key)
    const cipher = createCipheriv(NAME, key, nonce, WITH_TAG)
    if (context.length > 0) cipher.setAAD(context, { plaintextLength: bytes.length })
    const encrypted = cipher.update(bytes)
    cipher.final()
    const parts = [encrypted, cipher.getAuthTag()]
    // copying a short message costs less than a list
    return bytes.length > MAX_SODIUM_BYTES ? new Uint8ArrayList(...parts) : Buffer.concat(parts)
  }

  /** @param to - memory that the result may be written to @throws when the message was changed, or has another key or nonce */
  readonly chaCha20Poly1305Decrypt = (sealed: BytesOrList, nonce: Uint8Array, context: Uint8Array, key: Uint8Array, to?: Uint8Array): BytesOrList => {
    const bytes = joined(sealed)
    const length = bytes.length - TAG_BYTES
    if (length < 0) throw new RangeError(`expected an encrypted message of at least ${TAG_BYTES} bytes, got ${bytes.length}`)
    const sodium = this.#sodiumFor(length, context)
    if (sodium !== undefined) return sodium.decrypt(bytes, nonce, key, to ?? Buffer.allocUnsafe(length))
    if (this.#standIn !== undefined) return this.#standIn.chaCha20Poly1305Decrypt(bytes, nonce, context, key, to ?? Buffer.allocUnsafe(length))
    const decipher = createDecipheriv(NAME, key, nonce, WITH_TAG)
    if (context.length > 0) decipher.setAAD(context, { plaintextLength: length })
    decipher.setAuthTag(bytes.subarray(length))
    const plain = decipher.update(bytes.subarray(0, length))
    // checks the tag
    decipher.final()
    return plain
  }

  /** Returns libsodium if it suits the message and is loaded. Begins to load it when that pays. */
  #sodiumFor (length: number, context: Uint8Array): Sodium | undefined {
    // only the messages of a handshake have a context
    if (length > MAX_SODIUM_BYTES || context.length > 0) return undefined
    if (this.loading !== undefined) return this.#sodium
    if (++this.#shortMessages === SODIUM_AFTER) this.loading = this.#load()
    return undefined
  }

  async #load (): Promise<void> {
    try {
      // @ts-expect-error -- the package has no types
      const { default: load } = await import('libsodium') as { default: (options: object) => Promise<SodiumModule> }
      this.#sodium = new Sodium(await load({ getRandomValue: () => randomInt(2 ** 32) }))
    } catch (err) {
      lapsed('libsodium', `it did not load (${messageOf(err)}), so small requests cost more`)
    }
  }
}

export function joined (bytes: BytesOrList): Uint8Array {
  return ArrayBuffer.isView(bytes) ? bytes : bytes.subarray()
}

let isBorrowing = false

/** Encrypts for a caller that copies the result at once: the next message may overwrite it. That saves a buffer for each message. */
export function encryptBorrowed (session: { encrypt: (plain: Uint8Array) => BytesOrList }, plain: Uint8Array): BytesOrList {
  isBorrowing = true
  try {
    return session.encrypt(plain)
  } finally {
    isBorrowing = false
  }
}

/** The C functions of libsodium. A pointer is an offset in `HEAPU8`, and a length is two numbers: its low and its high 32 bits. They return 0 on success. */
interface SodiumModule {
  HEAPU8: Uint8Array
  _sodium_init: () => number
  _malloc: (bytes: number) => number
  _crypto_aead_chacha20poly1305_ietf_encrypt: (to: number, toLength: 0, from: number, length: number, high: 0, context: 0, contextLength: 0, contextHigh: 0, unused: 0, nonce: number, key: number) => number
  _crypto_aead_chacha20poly1305_ietf_decrypt: (to: number, toLength: 0, unused: 0, from: number, length: number, high: 0, context: 0, contextLength: 0, contextHigh: 0, nonce: number, key: number) => number
}

/** Calls libsodium on one fixed piece of its memory. Its wrappers for JavaScript allocate for each argument. */
class Sodium {
  readonly #encrypt: SodiumModule['_crypto_aead_chacha20poly1305_ietf_encrypt']
  readonly #decrypt: SodiumModule['_crypto_aead_chacha20poly1305_ietf_decrypt']
  readonly #keyAt: number
  readonly #nonceAt: number
  readonly #at: number
  readonly #heap: Uint8Array
  readonly #buffer: ArrayBufferLike

  constructor (sodium: SodiumModule) {
    if (sodium._sodium_init() < 0) throw new Error('libsodium did not start')
    this.#encrypt = sodium._crypto_aead_chacha20poly1305_ietf_encrypt
    this.#decrypt = sodium._crypto_aead_chacha20poly1305_ietf_decrypt
    this.#keyAt = sodium._malloc(32)
    this.#nonceAt = sodium._malloc(12)
    this.#at = sodium._malloc(MAX_SODIUM_BYTES + TAG_BYTES)
    // nothing allocates after this, so the memory stays where it is
    this.#heap = sodium.HEAPU8
    this.#buffer = sodium.HEAPU8.buffer
  }

  encrypt (plain: Uint8Array, nonce: Uint8Array, key: Uint8Array): Uint8Array {
    this.#put(plain, nonce, key)
    if (this.#encrypt(this.#at, 0, this.#at, plain.length, 0, 0, 0, 0, 0, this.#nonceAt, this.#keyAt) !== 0) throw new Error('libsodium could not encrypt a message')
    const sealed = new Uint8Array(this.#buffer, this.#at, plain.length + TAG_BYTES)
    return isBorrowing ? sealed : Buffer.from(sealed)
  }

  decrypt (sealed: Uint8Array, nonce: Uint8Array, key: Uint8Array, to: Uint8Array): Uint8Array {
    this.#put(sealed, nonce, key)
    if (this.#decrypt(this.#at, 0, 0, this.#at, sealed.length, 0, 0, 0, 0, this.#nonceAt, this.#keyAt) !== 0) throw new Error('Invalid chacha20poly1305 decryption')
    to.set(new Uint8Array(this.#buffer, this.#at, sealed.length - TAG_BYTES))
    return to
  }

  #put (message: Uint8Array, nonce: Uint8Array, key: Uint8Array): void {
    this.#heap.set(key, this.#keyAt)
    this.#heap.set(nonce, this.#nonceAt)
    this.#heap.set(message, this.#at)
  }
}
