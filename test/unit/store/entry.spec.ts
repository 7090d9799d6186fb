import { expect } from 'chai'
import { Entry } from '../../../src/store/entry.js'
import { bytes, json, markAs } from '../../../src/store/codec/built-in.js'
import { messagePack } from '../../../src/store/codec/message-pack.js'
import { KEEP, content, cost, hex, start, underLease } from './cache-fixture.js'
import type { Codec } from '../../../src/api/types/group.js'

/** A codec that counts its decodes. */
function counted (): { codec: Codec<unknown>, decodes: () => number } {
  const codec = messagePack<unknown>()
  let decodes = 0
  return { codec: { ...codec, decode: encoded => { decodes++; return codec.decode(encoded) } }, decodes: () => decodes }
}

const encoded = (value: unknown): ReturnType<typeof content> => content(0, { bytes: messagePack().encode(value) })

describe('an entry', () => {
  it('decodes once, for null and undefined as well, and freezes all of what it decoded', () => {
    for (const value of [null, undefined, 0, { a: [{ b: [1] }], u: Uint8Array.of(1) }]) {
      const { codec, decodes } = counted()
      const entry = new Entry<unknown>(codec.encode(value))
      const first = entry.value(codec)
      expect(entry.value(codec)).to.equal(first)
      expect([decodes(), first]).to.deep.equal([1, value])
      if (first === null || typeof first !== 'object') continue
      const { a } = first as { a: Array<{ b: number[] }> }
      for (const part of [first, a, a[0], a[0]?.b]) expect(Object.isFrozen(part)).to.equal(true)
    }
  })

  it('throws what the codec throws, each time', () => {
    const entry = new Entry<unknown>(Uint8Array.of(0x92, 1))
    for (let i = 0; i < 2; i++) expect(() => entry.value(messagePack())).to.throw(Error)
    expect(entry.isDecoded).to.equal(false)
  })

  describe('that is read from the memory of its store', () => {
    const readers: Record<string, (entry: Entry<unknown>, codec: Codec<unknown>) => unknown> = {
      shared: (entry, codec) => entry.value(codec),
      'own top': (entry, codec) => entry.valueWithOwnTop(codec, true),
      copy: (entry, codec) => entry.copy(codec)
    }

    /** Reads a value, and then stores other bytes where it lay. */
    function readAndOverwrite (codec: Codec<unknown>, value: unknown, read: typeof readers[string]): unknown {
      const { cache, owned } = start({ codec })
      const encoded = codec.encode(value)
      // the other value keeps the block in use, so that the next value gets the same place
      for (const key of ['other', 'key']) cache.storeOwned(key, content(0, { bytes: encoded }), KEEP)
      const got = read(owned('key') as Entry<unknown>, codec)
      cache.storeOwned('key', content(0, { bytes: new Uint8Array(encoded.length) }), KEEP)
      return got
    }

    for (const [form, read] of Object.entries(readers)) {
      it(`gives a value that stays whole when that memory is used again: ${form}`, () => {
        for (const size of [10, 5_000]) {
          const value = { text: 'x'.repeat(size), buffer: Buffer.alloc(size, 7), floats: new Float64Array(3).fill(0.5), view: new DataView(Uint8Array.of(1, 2).buffer), big: 2n ** 80n }
          expect(readAndOverwrite(messagePack(), value, read)).to.deep.equal(value)
          const keepsView: Codec<unknown> = { ...json(), decode: encoded => encoded.subarray(1, 4) }
          expect(readAndOverwrite(markAs(keepsView, { ...keepsView }), value.text, read)).to.deep.equal(new TextEncoder().encode('xxx'))
        }
      })

      it(`is not copied for a codec that only reads: ${form}`, () => {
        for (const builtIn of [messagePack(), json()]) {
          let seen = 0
          const codec = markAs(builtIn, { ...builtIn, decode: encoded => { seen = encoded.buffer.byteLength } })
          readAndOverwrite(codec, 'x'.repeat(100), read)
          expect(seen).to.be.above(1_000)
        }
      })
    }
  })

  it('counts key, value and bookkeeping', () => {
    expect(cost('', 0)).to.be.within(100, 200)
    expect(cost('k'.repeat(132), 0) - cost('k'.repeat(32), 0)).to.be.within(100, 120)
    expect(cost('日本', 0) - cost('ab', 0)).to.be.within(100, 300)
    expect(cost('', 1_024) - cost('', 32)).to.equal(1_024 - 32)
  })

  describe('of a store', () => {
    it('that is used in a later tick leaves no copy there that is not counted', () => {
      const { cache, owned } = start({ codec: bytes() })
      const [plain, apart] = ['plain', 'apart'].map(key => {
        cache.storeOwned(key, content(10_000), KEEP)
        // from the fourth read on it is shared
        const entry = [owned(key), owned(key), owned(key), owned(key)].at(-1)
        if (key === 'apart') expect(hex(entry?.apart())).to.equal(hex(entry))
        const before = cache.bytes
        cache.decode(key, owned(key) as Entry<unknown>)
        return cache.bytes - before
      })
      expect(plain).to.be.greaterThan(10_000)
      expect(apart).to.equal(plain)
    })

    it('shares its decoded value among the many who read it, and not for the few', () => {
      const { codec, decodes } = counted()
      const { cache, owned } = start({ codec })
      cache.storeOwned('k', encoded({ a: 1 }), KEEP)
      const values = Array.from({ length: 20 }, () => cache.decode('k', owned('k') as Entry<unknown>))
      expect(values[10]).to.equal(values[19])
      expect([decodes() <= 4, values.every(value => Object.isFrozen(value))]).to.deep.equal([true, true])
    })

    it('is counted with its decoded value from when that is kept, until it goes', () => {
      const { cache, owned } = start()
      cache.storeOwned('other', content(), KEEP)
      const other = cache.bytes
      cache.storeOwned('k', encoded('x'.repeat(5_000)), KEEP)
      const before = cache.bytes
      for (let i = 0; i < 10; i++) cache.decode('k', owned('k') as Entry<unknown>)
      expect(cache.bytes - before).to.be.within(5_000, 16_000)
      expect(cache.bytes).to.equal(other + (owned('k') as Entry<unknown>).cost('k'))
      cache.remove('k')
      expect(cache.bytes).to.equal(other)
    })

    it('is counted once where its readers are given the cached bytes themselves', () => {
      const { cache, owned } = start({ codec: bytes() })
      cache.storeOwned('k', content(100_000), KEEP)
      const before = cache.bytes
      for (let i = 0; i < 10; i++) cache.decode('k', owned('k') as Entry<unknown>)
      expect([owned('k')?.isDecoded, cache.bytes]).to.deep.equal([true, before])
    })

    it('makes room for its decoded value', () => {
      const { cache, owned } = start({ maxBytes: 5_000 })
      for (let i = 0; i < 10; i++) cache.storeOwned(`x${i}`, content(), KEEP)
      cache.storeOwned('k', encoded('x'.repeat(1_000)), KEEP)
      for (let i = 0; i < 10; i++) expect(cache.decode('k', owned('k') as Entry<unknown>)).to.equal('x'.repeat(1_000))
      expect([owned('k')?.isDecoded, cache.bytes <= 5_000, cache.evictions > 0]).to.deep.equal([true, true, true])
    })

    it('does not go for its decoded value: one that is too large is decoded for each reader', () => {
      const maxBytes = 15_000
      for (const [mine, copies] of [[0, 1], [5, 5], [12, 1]] as const) {
        for (let size = 250; size < 5_000; size += 250) {
          const { cache, owned, copy } = start({ maxBytes })
          for (let i = 0; i < mine; i++) cache.storeOwned(`mine ${i}`, content(), KEEP)
          for (let i = 0; i < copies; i++) cache.storeCopy(`copy ${i}`, content(), underLease())
          const value = 'x'.repeat(size)
          const readOften = (read: typeof owned): void => {
            for (let i = 0; i < 10; i++) {
              const entry = read('k')
              expect(entry === undefined ? undefined : cache.decode('k', entry), `${size} bytes beside ${mine} and ${copies}`).to.equal(value)
              expect(cache.bytes + cache.hotBytes).to.be.at.most(maxBytes)
            }
          }
          cache.storeOwned('k', encoded(value), KEEP)
          readOften(owned)
          cache.remove('k')
          cache.storeCopy('k', encoded(value), underLease())
          readOften(copy)
        }
      }
    })

    it('leaves the others where they are when its decoded value alone is larger than the cache', () => {
      const { cache, owned } = start({ maxBytes: 10_000 })
      for (let i = 0; i < 5; i++) cache.storeOwned(`x${i}`, content(), KEEP)
      cache.storeOwned('k', encoded('x'.repeat(3_500)), KEEP)
      for (let i = 0; i < 10; i++) cache.decode('k', owned('k') as Entry<unknown>)
      expect([cache.items, cache.evictions]).to.deep.equal([6, 0])
    })

    it('is not counted when another one has its place', () => {
      const { cache, owned } = start()
      const old = cache.storeOwned('k', encoded('x'.repeat(5_000)), KEEP)
      for (let i = 0; i < 5; i++) owned('k')
      const oldKept = owned('k') as Entry<unknown>
      cache.storeOwned('k', content(), KEEP)
      const before = cache.bytes
      for (const entry of [old, oldKept]) expect(cache.decode('k', entry)).to.equal('x'.repeat(5_000))
      expect(cache.bytes).to.equal(before)
    })

    it('that is held keeps its bytes and its value after it was evicted, removed or replaced, however often it was read', () => {
      for (const reads of [0, 1, 2, 3, 10]) {
        for (const size of [3, 1_000, 20_000]) {
          const { cache, owned, copy } = start({ maxBytes: 400_000 })
          const value = 'v'.repeat(size)
          const stored = [cache.storeOwned('mine', encoded(value), KEEP), cache.storeCopy('copy', encoded(value), underLease())]
          for (let i = 1; i < reads; i++) {
            owned('mine')
            copy('copy')
          }
          const read = reads === 0 ? [] : [owned('mine')?.hold(), copy('copy')?.hold()]
          cache.remove('mine')
          cache.remove('copy')
          // others take its place, and would write over its memory
          for (let i = 0; i < 600; i++) cache.storeOwned(`x${i}`, content(size), KEEP)
          for (const entry of [...stored, ...read]) {
            expect(hex(entry), `${reads} reads of ${size}`).to.equal(Buffer.from(messagePack().encode(value)).toString('hex'))
            expect(entry === undefined ? undefined : cache.decode('mine', entry)).to.equal(value)
          }
        }
      }
    })

    it('that is not held never gives out what lies in its place later', () => {
      for (const reads of [1, 2, 3, 10]) {
        const { cache, owned } = start({ maxBytes: 400_000 })
        cache.storeOwned('mine', encoded('mine'), KEEP)
        for (let i = 1; i < reads; i++) owned('mine')
        const read = owned('mine') as Entry<unknown>
        cache.remove('mine')
        cache.storeOwned('other', encoded('other'), KEEP)
        // from the fourth time on it is shared, and held when it goes
        if (reads < 4) expect(() => read.view).to.throw('not held')
        else expect(cache.decode('mine', read)).to.equal('mine')
      }
    })
  })
})

it('a value has a top of its reader\'s own also where it holds what cannot be frozen', () => {
  interface Value { parts: Map<string, number>, note?: string }
  const codec: Codec<Value> = { encode: () => new Uint8Array(1), decode: () => ({ parts: new Map([['a', 1]]) }) }
  for (const isForOne of [true, false]) {
    const entry = new Entry<Value>(new Uint8Array(1), [], Infinity, undefined, undefined, isForOne)
    for (let i = 0; i < 3; i++) {
      const value = entry.valueWithOwnTop(codec, false)
      expect(value).to.deep.equal({ parts: new Map([['a', 1]]) })
      value.note = 'changed'
    }
  }
})

describe('a row that each reader has a top of', () => {
  const codec = messagePack<{ name: string, at: Date }>()
  const ROW = { name: 'chair', at: new Date(5) }

  it('is decoded once, and nothing that a reader does to it or to its Dates reaches the next one', () => {
    const { codec: counting, decodes } = counted()
    const entry = new Entry<unknown>(codec.encode(ROW))
    const plain = entry.cost('k')
    for (let i = 0; i < 3; i++) {
      const row = entry.valueWithOwnTop(counting, false) as typeof ROW
      expect(row).to.deep.equal(ROW)
      row.name = 'changed'
      row.at.setTime(6)
    }
    expect([decodes(), entry.cost('k') > plain]).to.deep.equal([1, true])
    entry.dropDecoded()
    expect(entry.cost('k')).to.equal(plain)
  })

  it('is frozen for readers that share it after the group was given other settings', () => {
    const entry = new Entry<typeof ROW>(codec.encode(ROW))
    entry.valueWithOwnTop(codec, false)
    expect([entry.value(codec), Object.isFrozen(entry.value(codec))]).to.deep.equal([ROW, true])
  })
})
