// The keys of a handshake. Noise writes each private key out in a long form, and has it read again for each of its three uses: OpenSSL takes half a
// millisecond for that, ten times as long as for the use itself. Here a key is read once, and kept. Noise has an option for this; all that is used is public.

import { createPrivateKey, createPublicKey, diffieHellman, generateKeyPairSync, hkdfSync } from 'node:crypto'
import type { ICryptoInterface, KeyPair, NoiseComponents } from '@libp2p/noise'
import type { KeyObject } from 'node:crypto'

type KeyBytes = Parameters<ICryptoInterface['generateX25519SharedKey']>[0]

export type HandshakeKeys = Pick<ICryptoInterface, 'generateX25519KeyPair' | 'generateX25519SharedKey' | 'getHKDF'>

/** @param fallback - for keys that were not made here */
export function handshakeKeys (fallback: HandshakeKeys): HandshakeKeys {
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
      if (key === undefined) return fallback.generateX25519SharedKey(privateKey, publicKey)
      const x = Buffer.from(publicKey.subarray()).toString('base64url')
      return diffieHellman({ privateKey: key, publicKey: createPublicKey({ format: 'jwk', key: { kty: 'OKP', crv: 'X25519', x } }) })
    },
    getHKDF (chainingKey, material) {
      const bytes = new Uint8Array(hkdfSync('sha256', material, chainingKey, '', 96))
      return [bytes.subarray(0, 32), bytes.subarray(32, 64), bytes.subarray(64)]
    }
  }
}

/** Whether this runtime can do all of that; see {@link HandshakeKeys}. */
export function areKeysKept (keys: HandshakeKeys): boolean {
  try {
    const [one, other] = [keys.generateX25519KeyPair(), keys.generateX25519KeyPair()]
    const [here, there] = [keys.generateX25519SharedKey(one.privateKey, other.publicKey), keys.generateX25519SharedKey(other.privateKey, one.publicKey)]
    return here.length === 32 && Buffer.compare(here, there) === 0 && keys.getHKDF(here, new Uint8Array())[2].length === 32
  } catch {
    return false
  }
}

/** The same components for one Noise, which signs its static key anew in each handshake: with these it gets the same signature again. */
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
 * Node writes the key out as it makes it. To call `export()` afterwards can stop the process for ever: 1. `export()` locks the key; 2. V8 collects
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
