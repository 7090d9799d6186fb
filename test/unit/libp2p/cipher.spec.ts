import { pureJsCrypto } from '@libp2p/noise'
import { asCrypto } from '@libp2p/noise/crypto'
import { expect } from 'chai'
import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import { Uint8ArrayList } from 'uint8arraylist'
import { Cipher, SODIUM_AFTER, encryptBorrowed } from '../../../src/libp2p/cipher.js'
import { all, patch } from '../../support/patch.js'

const bytes = (length: number, from = 0): Uint8Array => Uint8Array.from({ length }, (_, i) => (from + i) * 7 % 251)
const hex = (data: Uint8Array | Uint8ArrayList): string => Buffer.from(data.subarray()).toString('hex')
const [NONCE, KEY, NONE] = [bytes(12, 1), bytes(32, 2), bytes(0)]
/** On both sides of each length at which another implementation takes over. */
const LENGTHS = [0, 1, 64, 5_120, 5_121, 65_519]

/** A cipher that has had so many short messages. */
async function used (messages: number): Promise<Cipher> {
  const cipher = new Cipher()
  for (let i = 0; i < messages; i++) cipher.chaCha20Poly1305Encrypt(new Uint8Array(100), NONCE, NONE, KEY)
  await cipher.loading
  return cipher
}

function expectSameAsNoise (cipher: Pick<Cipher, 'chaCha20Poly1305Encrypt' | 'chaCha20Poly1305Decrypt'>): void {
  for (const length of LENGTHS) {
    for (const context of [NONE, bytes(32, 3)]) {
      const [plain, key, nonce] = [bytes(length), bytes(32, length), bytes(12, length)]
      const sealed = pureJsCrypto.chaCha20Poly1305Encrypt(plain, nonce, context, key).subarray()
      expect(hex(cipher.chaCha20Poly1305Encrypt(new Uint8ArrayList(plain.subarray(0, 5), plain.subarray(5)), nonce, context, key))).to.equal(hex(sealed))
      expect(hex(cipher.chaCha20Poly1305Decrypt(sealed, nonce, context, key))).to.equal(hex(plain))
      expect(hex(cipher.chaCha20Poly1305Decrypt(sealed, nonce, context, key, sealed.subarray(0, length)))).to.equal(hex(plain))
    }
  }
}

describe('the cipher', () => {
  for (const [name, isUsed] of [['a new process', false], ['a process that has sent much', true]] as const) {
    describe(`of ${name}`, () => {
      let cipher: Cipher
      before(async () => { cipher = await used(isUsed ? SODIUM_AFTER : 0) })

      it('writes and reads what Noise does', () => { expectSameAsNoise(cipher) })

      it('refuses a message that was changed or cut, or has another nonce', () => {
        for (const length of LENGTHS) {
          const sealed = cipher.chaCha20Poly1305Encrypt(bytes(length), NONCE, NONE, KEY).subarray()
          const changed = (at: number): Uint8Array => sealed.map((byte, i) => i === at ? byte ^ 1 : byte)
          for (const wrong of [changed(0), changed(sealed.length - 1), sealed.subarray(0, -1)]) expect(() => cipher.chaCha20Poly1305Decrypt(wrong, NONCE, NONE, KEY), `${length} bytes`).to.throw()
          expect(() => cipher.chaCha20Poly1305Decrypt(sealed, bytes(12), NONE, KEY)).to.throw()
        }
      })

      it('leaves earlier results as they were', () => {
        const sealed = [1, 2].map(from => cipher.chaCha20Poly1305Encrypt(bytes(100, from), NONCE, NONE, KEY))
        const plain = sealed.map(each => cipher.chaCha20Poly1305Decrypt(each, NONCE, NONE, KEY))
        expect(plain.map(hex)).to.deep.equal([1, 2].map(from => hex(bytes(100, from))))
      })

      it(isUsed ? 'lends the memory of libsodium' : 'does not load libsodium', () => {
        const [one, other] = [1, 2].map(from => encryptBorrowed({ encrypt: plain => cipher.chaCha20Poly1305Encrypt(plain, NONCE, NONE, KEY) }, bytes(100, from))).map(hex)
        expect([cipher.loading !== undefined, one === other]).to.deep.equal([isUsed, isUsed])
      })
    })
  }

  it('does without that of node:crypto, which Bun lacks', () => {
    const cipher = new Cipher(asCrypto)
    const refuse = () => (): never => { throw new Error('Unknown cipher') }
    const restore = all(patch({ prototype: crypto }, 'createCipheriv', refuse), patch({ prototype: crypto }, 'createDecipheriv', refuse))
    syncBuiltinESMExports()
    try {
      expectSameAsNoise(cipher)
    } finally {
      restore()
      syncBuiltinESMExports()
    }
  })
})
