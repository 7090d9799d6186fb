// The bundle has this module in place of the two WebAssembly packages that Noise uses for short messages. They reserve
// 30 GiB of address space when they are imported, and cannot load with --jitless. Node's own cipher, which Noise uses
// for long messages, takes so long to set up that a small get would cost half as much again.

import { ChaCha20Poly1305 as Cipher, TAG_LENGTH } from '@stablelib/chacha20poly1305'
import { createHash } from 'node:crypto'

/** Noise passes the result to the constructor below, which needs no WebAssembly instance. */
export function newInstance (): void {}

/** The results come from Node's buffer pool, which is much faster than a new array for each message. */
export class ChaCha20Poly1305 {
  seal (key: Uint8Array, nonce: Uint8Array, plain: Uint8Array, associated: Uint8Array): Uint8Array {
    return new Cipher(key).seal(nonce, plain, associated, Buffer.allocUnsafe(plain.length + TAG_LENGTH))
  }

  /** @returns null if the message is not authentic @throws RangeError if it is shorter than its tag */
  open (key: Uint8Array, nonce: Uint8Array, sealed: Uint8Array, associated: Uint8Array): Uint8Array | null {
    return new Cipher(key).open(nonce, sealed, associated, Buffer.allocUnsafe(sealed.length - TAG_LENGTH))
  }
}

export function digest (data: Uint8Array): Uint8Array {
  return createHash('sha256').update(data).digest()
}
