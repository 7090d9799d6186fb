// Makes the key operations of a handshake cheaper. Noise serialises each private key and parses it again for each of its three uses. OpenSSL takes half a
// millisecond for that, ten times as long as for the use itself. This file parses a key once, and keeps it. It uses only Noise's public option for that.

import { createPrivateKey, createPublicKey, diffieHellman, generateKeyPairSync, hkdfSync } from 'node:crypto'
import type { ICryptoInterface, KeyPair, NoiseComponents } from '@libp2p/noise'
import type { KeyObject } from 'node:crypto'

type KeyBytes = Parameters<ICryptoInterface['generateX25519SharedKey']>[0]

export type HandshakeKeys = Pick<ICryptoInterface, 'generateX25519KeyPair' | 'generateX25519SharedKey' | 'getHKDF'>

export function handshakeKeys (): HandshakeKeys {
  const made = new WeakMap<KeyBytes, KeyObject>()
  return {
    generateX25519KeyPair (): KeyPair {
      const key = newKey()
      const pair = { publicKey: bytesOf(key.x), privateKey: bytesOf(key.d) }
      made.set(pair.privateKey, createPrivateKey({ format: 'jwk', key }))
      return pair
    },
    generateX25519SharedKey (privateKey, publicKey) {
      const key = made.get(privateKey)
      if (key === undefined) throw new TypeError('expected a private key of generateX25519KeyPair(), got another one')
      const x = Buffer.from(publicKey.subarray()).toString('base64url')
      return diffieHellman({ privateKey: key, publicKey: createPublicKey({ format: 'jwk', key: { kty: 'OKP', crv: 'X25519', x } }) })
    },
    getHKDF (chainingKey, material) {
      const bytes = new Uint8Array(hkdfSync('sha256', material, chainingKey, '', 96))
      return [bytes.subarray(0, 32), bytes.subarray(32, 64), bytes.subarray(64)]
    }
  }
}

/** Whether this runtime supports all operations of {@link HandshakeKeys}. */
export function areKeysKept (keys: HandshakeKeys): boolean {
  try {
    const { privateKey, publicKey } = keys.generateX25519KeyPair()
    // a public key is what its private key shares with the curve's base point
    const shared = keys.generateX25519SharedKey(privateKey, new Uint8Array(32).fill(9, 0, 1))
    return Buffer.compare(shared, publicKey) === 0 && keys.getHKDF(shared, new Uint8Array())[2].length === 32
  } catch {
    return false
  }
}

/** Wraps the components of one Noise instance so that they cache the last signature: Noise signs the same static key in every handshake. */
export function signingOnce (components: NoiseComponents): NoiseComponents {
  const { privateKey } = components
  let last: { readonly data: Buffer, readonly signature: Uint8Array } | undefined
  const sign: typeof privateKey.sign = async (bytes, options) => {
    const data = Buffer.from(bytes.subarray())
    if (last?.data.equals(data) === true) return last.signature
    const signature = await privateKey.sign(data, options)
    last = { data, signature }
    return signature
  }
  const { type, raw, publicKey } = privateKey
  // libp2p's components are a proxy, which cannot be copied
  return Object.create(components, { privateKey: { value: { type, raw, publicKey, sign, equals: (other: unknown) => privateKey.equals(other) } } }) as NoiseComponents
}

/**
 * Has Node export the key while it generates it. To call `export()` afterwards can stop the process for ever: 1. `export()` locks the key; 2. V8 collects
 * the job that has made the key; 3. that job waits for the same lock, on the same thread.
 */
function newKey (): { x: string, d: string } {
  // Node's types lack this format
  const generate = generateKeyPairSync as unknown as (type: 'x25519', options: object) => { privateKey: { x: string, d: string } }
  return generate('x25519', { publicKeyEncoding: { format: 'jwk' }, privateKeyEncoding: { format: 'jwk' } }).privateKey
}

function bytesOf (text: string): Uint8Array {
  return Uint8Array.from(Buffer.from(text, 'base64url'))
}
