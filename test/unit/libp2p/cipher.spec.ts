import { pureJsCrypto } from '@libp2p/noise'
import { expect } from 'chai'
import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import { Uint8ArrayList } from 'uint8arraylist'
import { BUSY, Cipher, encryptBorrowed } from '../../../src/libp2p/cipher.js'
import { cryptoFor } from '../../../src/libp2p/noise.js'
import { FakeClock } from '../../support/fake-clock.js'
import { all, patch } from '../../support/patch.js'

const bytes = (length: number, from = 0): Uint8Array => Uint8Array.from({ length }, (_, i) => (from + i) * 7 % 251)
const hex = (data: Uint8Array | Uint8ArrayList): string => Buffer.from(data.subarray()).toString('hex')
const [NONCE, KEY, NONE] = [bytes(12, 1), bytes(32, 2), bytes(0)]
/** On both sides of each length at which another implementation takes over. */
const LENGTHS = [0, 1, 64, 5_120, 5_121, 65_519]

/** A cipher that has had many short messages, within `ms` milliseconds. */
async function used (ms: number): Promise<Cipher> {
  const clock = new FakeClock()
  const cipher = new Cipher(undefined, clock)
  for (let i = 0; i < BUSY.bytes; i += 1_000) {
    cipher.chaCha20Poly1305Encrypt(new Uint8Array(1_000), NONCE, NONE, KEY)
    clock.jump(ms * 1_000 / BUSY.bytes)
  }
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
  for (const [name, ms] of [['a calm process', 2 * BUSY.within], ['a busy process', 0]] as const) {
    describe(`of ${name}`, () => {
      let cipher: Cipher
      before(async () => { cipher = await used(ms) })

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

      it(ms === 0 ? 'lends the memory of libsodium' : 'does not load libsodium', () => {
        const [one, other] = [1, 2].map(from => encryptBorrowed({ encrypt: plain => cipher.chaCha20Poly1305Encrypt(plain, NONCE, NONE, KEY) }, bytes(100, from))).map(hex)
        expect([cipher.loading !== undefined, one === other]).to.deep.equal([ms === 0, ms === 0])
      })
    })
  }

  it('does without that of node:crypto, which Bun lacks', async () => {
    const cipher = await cryptoFor({ hasCipher: false, hasKeys: true })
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
