import { generateKeyPair } from '@libp2p/crypto/keys'
import { defaultCrypto, pureJsCrypto } from '@libp2p/noise/crypto'
import { expect } from 'chai'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { Uint8ArrayList } from 'uint8arraylist'
import { areKeysKept, handshakeKeys, signingOnce } from '../../../src/libp2p/handshake-keys.js'
import { cryptoFor } from '../../../src/libp2p/noise.js'
import { argumentsOf } from '../../support/program.js'
import type { NoiseComponents } from '@libp2p/noise'

describe('the keys of a handshake', () => {
  const keys = handshakeKeys()

  it('are signed once, and other bytes get their own signature', async () => {
    const key = await generateKeyPair('Ed25519')
    const sign = key.sign.bind(key)
    let count = 0
    key.sign = data => {
      count++
      return sign(data)
    }
    const { privateKey } = signingOnce({ privateKey: key } as unknown as NoiseComponents)
    const areValid: boolean[] = []
    for (const byte of [1, 1, 1, 2]) areValid.push(await privateKey.publicKey.verify(Uint8Array.of(byte), await privateKey.sign(Uint8Array.of(byte))))
    expect([areValid, count]).to.deep.equal([[true, true, true, true], 2])
  })

  it('lead to the secret that Noise\'s own lead to', () => {
    const [here, there] = [keys.generateX25519KeyPair(), defaultCrypto.generateX25519KeyPair()]
    const shared = Buffer.from(defaultCrypto.generateX25519SharedKey(there.privateKey, here.publicKey)).toString('hex')
    for (const publicKey of [there.publicKey, new Uint8ArrayList(there.publicKey.subarray(0, 7), there.publicKey.subarray(7))]) {
      expect(Buffer.from(keys.generateX25519SharedKey(here.privateKey, publicKey)).toString('hex')).to.equal(shared)
    }
    expect(() => keys.generateX25519SharedKey(there.privateKey, here.publicKey), 'a key that was not made here').to.throw(TypeError)
  })

  it('are derived as Noise derives them, also from nothing', () => {
    for (const material of [new Uint8Array(), new Uint8Array(32).fill(5)]) {
      const chainingKey = new Uint8Array(32).fill(9)
      expect(keys.getHKDF(chainingKey, material)).to.deep.equal(pureJsCrypto.getHKDF(chainingKey, material).map(key => Uint8Array.from(key)))
    }
  })

  it('are made whenever V8 collects its garbage, without a deadlock', async function () {
    this.timeout(120_000)
    const maker = spawn(process.execPath, ['--max-semi-space-size=1', ...argumentsOf(new URL('../../support/make-handshake-keys.ts', import.meta.url))], { stdio: 'inherit', timeout: 100_000, killSignal: 'SIGKILL' })
    expect(await once(maker, 'exit')).to.deep.equal([0, null])
  })

  it('are left to Noise where a runtime lacks something', async () => {
    expect(await cryptoFor({ hasCipher: true, hasKeys: false })).to.have.property('getHKDF', Reflect.get(defaultCrypto, 'getHKDF'))
    expect(areKeysKept(keys)).to.equal(true)
    expect(areKeysKept({ ...keys, generateX25519KeyPair: () => { throw new Error('not supported') } })).to.equal(false)
    expect(areKeysKept({ ...keys, generateX25519SharedKey: () => new Uint8Array() })).to.equal(false)
  })
})
