import { expect } from 'chai'
import { GroupMemory } from '../../../src/store/group-memory.js'
import { NodeMemory } from '../../../src/store/node-memory.js'
import { messagePack } from '../../../src/store/codec/message-pack.js'
import { FakeClock } from '../../support/fake-clock.js'
import { KEEP, content, cost, start, underLease } from './cache-fixture.js'
import type { Entry } from '../../../src/store/entry.js'

const COST = cost('key 100', 10)
const keys = (count: number, from = 100): string[] => Array.from({ length: count }, (_, i) => `key ${from + i}`)

describe('a full cache', () => {
  it('gives new values more room where they are used again later than the room lasts, and less where they are not', () => {
    const { cache, owned } = start({ maxBytes: 100 * COST })
    const use = (key: string): boolean => {
      const isThere = owned(key) !== undefined
      if (!isThere) cache.storeOwned(key, content(), KEEP)
      return isThere
    }
    // each is used twice, with thirty others in between
    const hits = (from: number, to: number): number => {
      let hits = 0
      for (let i = from; i < to; i++) {
        use(`key ${i}`)
        if (use(`key ${i - 30}`)) hits++
      }
      return hits / (to - from)
    }
    hits(1_000, 5_000)
    expect(hits(5_000, 6_000)).to.be.above(0.7)
    // 88 are used in turn, and as many others once
    const inTurn = (rounds: number): number => {
      let hits = 0
      for (let i = 0; i < 88 * rounds; i++) {
        if (use(`key ${100 + i % 88}`)) hits++
        use(`key ${10_000 * rounds + i}`)
      }
      return hits / 88 / rounds
    }
    inTurn(50)
    expect(inTurn(20)).to.be.above(0.5)
  })

  it('keeps its popular values through a burst of keys that are each wanted twice', () => {
    const { cache, owned } = start({ maxBytes: 1_000 * cost('key 10000', 10) })
    const use = (key: string): void => {
      if (owned(key) === undefined) cache.storeOwned(key, content(), KEEP)
    }
    const popular = keys(600, 10_000)
    let missed = 0
    for (let i = 0; i < 5_000; i++) {
      use(`key ${20_000 + i}`)
      use(`key ${20_000 + i - 450}`)
      for (let read = 4 * i; read < 4 * (i + 1); read++) {
        const key = popular[read % popular.length] as string
        if (i >= 1_000 && !cache.has(key)) missed++
        use(key)
      }
    }
    expect(missed).to.equal(0)
  })

  it('keeps values rather than what is decoded of them and read now and then', () => {
    const value = 'x'.repeat(1_000)
    const bytes = messagePack().encode(value)
    const { cache, owned } = start({ maxBytes: 100 * cost('key 100', 1_003) })
    for (let i = 0, key = 1; i < 10_000; i++) {
      key = key * 48_271 % 2_147_483_647
      const entry = owned(`key ${key % 200}`)
      if (entry === undefined) cache.storeOwned(`key ${key % 200}`, content(0, { bytes }), KEEP)
      else expect(cache.decode(`key ${key % 200}`, entry)).to.equal(value)
    }
    expect(cache.items).to.be.within(85, 100)
  })

  it('keeps no value decoded between whose reads a fifth of the cache is loaded anew', () => {
    const bytes = messagePack().encode('x'.repeat(100))
    const { cache, owned } = start({ maxBytes: 100 * cost('key 100', bytes.byteLength) })
    for (const key of keys(100)) cache.storeOwned(key, content(0, { bytes }), KEEP)
    const wasDecoded = Array.from({ length: 10 }, (_, round) => {
      const entry = owned('key 199')
      if (entry !== undefined) cache.decode('key 199', entry)
      const isDecoded = entry === undefined ? 'gone' : owned('key 199')?.isDecoded
      for (const key of keys(20, 200 + 20 * round)) cache.storeOwned(key, content(0, { bytes }), KEEP)
      return isDecoded
    })
    expect(wasDecoded).to.deep.equal(Array(10).fill(false))
  })

  for (const kind of ['new', 'proven']) {
    it(`keeps a few values decoded that are read all the time, among many ${kind} ones that nobody reads`, () => {
      const bytes = messagePack().encode('x'.repeat(100))
      const { cache, owned } = start({ maxBytes: 2_000 * cost('key 10000', bytes.byteLength) })
      const store = (key: string, isProven: boolean): void => {
        for (let i = 0; i <= Number(isProven); i++) cache.storeOwned(key, content(0, { bytes }), KEEP)
      }
      const read = keys(20, 20_000)
      for (const key of keys(2_000, 10_000)) store(key, kind === 'proven')
      for (const key of read) store(key, kind === 'new')
      for (let round = 0; round < 10; round++) {
        for (const key of read) {
          const entry = owned(key)
          if (entry !== undefined) cache.decode(key, entry)
        }
      }
      expect(read.filter(key => owned(key)?.isDecoded !== true)).to.deep.equal([])
    })
  }

  it('counts a text again that it has let go of and decodes anew', () => {
    const { cache, owned } = start()
    cache.storeOwned('key', content(0, { bytes: messagePack().encode('text') }), KEEP)
    const entry = Array.from({ length: 4 }, () => owned('key')).at(-1) as Entry<unknown>
    cache.decode('key', entry)
    entry.dropDecoded()
    expect([cache.decode('key', entry), entry.isDecoded]).to.deep.equal(['text', true])
  })

  it('counts no decoded value that it has let go of with an expiry', () => {
    const { cache, owned } = start({ staleWhileRevalidate: 1_000 })
    cache.storeOwned('key', content(0, { bytes: messagePack().encode('x'.repeat(1_000)) }), KEEP)
    const encoded = cache.bytes
    for (let read = 0; read < 10; read++) {
      const entry = owned('key')
      if (entry !== undefined) cache.decode('key', entry)
    }
    expect(cache.bytes).to.be.above(encoded)
    cache.expire('key')
    expect(cache.bytes).to.equal(encoded)
  })
})

describe('a full cache whose values were all wanted more than once', () => {
  function proven (): ReturnType<typeof start> & { pass: (count: number) => void, useOften: (key: string, times?: number) => void, outlasts: (key: string) => number } {
    const size = 100
    const started = start({ maxBytes: size * cost('key 10000', 10) })
    const { cache, owned } = started
    let next = 10_000
    const prove = (key: string): void => {
      for (let i = 0; i < 2; i++) cache.storeOwned(key, content(), KEEP)
    }
    /** Stores so many other keys. */
    const pass = (count: number): void => {
      keys(count, next).forEach(prove)
      next += count
    }
    const useOften = (key: string, times = 20): void => {
      prove(key)
      for (let use = 0; use < times; use++) {
        pass(size / 5)
        owned(key)
      }
    }
    /** How often the cache is filled with other keys until `key` goes. */
    const outlasts = (key: string): number => {
      let passed = 0
      for (; passed < 20 * size && cache.has(key); passed++) pass(1)
      return Math.round(passed / size)
    }
    pass(size)
    return { ...started, pass, useOften, outlasts }
  }

  it('keeps a popular value 15 times as long as others', () => {
    const { useOften, outlasts } = proven()
    useOften('popular')
    expect(outlasts('popular')).to.equal(15)
  })

  it('keeps a popular value as long again after a single use', () => {
    const { owned, pass, useOften, outlasts } = proven()
    useOften('popular')
    pass(550)
    owned('popular')
    expect(outlasts('popular')).to.equal(15)
  })

  for (const goes of ['evicted', 'removed', 'renewed']) {
    it(`knows a popular key again whose value was ${goes}`, () => {
      const { cache, useOften, outlasts } = proven()
      useOften('popular')
      if (goes === 'evicted') outlasts('popular')
      if (goes === 'removed') cache.remove('popular')
      cache.storeOwned('popular', content(), KEEP)
      expect(outlasts('popular')).to.equal(goes === 'evicted' ? 13 : 15)
    })
  }

  it('hands over what was used last before older new values, also when it has just spared another one', () => {
    const { cache, owned, pass, useOften } = proven()
    useOften('popular', 7)
    pass(95)
    cache.storeOwned('new', content(), KEEP)
    pass(1)
    const last = 'key 10300'
    owned(last)
    pass(6)
    const order = Array.from(cache.keys(false), ({ key }) => key)
    expect(order).to.include.members(['popular', 'new', last])
    expect(order.indexOf(last)).to.be.below(order.indexOf('new'))
  })

  it('does not take a key for popular that is only written', () => {
    const { cache, pass, outlasts } = proven()
    for (let write = 0; write < 10; write++) {
      pass(10)
      cache.storeOwned('written', content(), KEEP)
    }
    expect(outlasts('written')).to.equal(1)
  })

  it('looks at a few hundred values for one that may go, where all are popular', () => {
    const all = keys(2_000, 10_000)
    const { cache, owned } = start({ maxBytes: all.length * cost('key 10000', 10) })
    for (let round = 0; round < 4; round++) {
      for (const key of all) if (round === 0 || owned(key) !== undefined) cache.storeOwned(key, content(), KEEP)
    }
    cache.storeOwned('key 99999', content(), KEEP)
    // a walk through all of them would end at the first one again
    expect(all.filter(key => !cache.has(key))).to.deep.equal([all[256]])
  })
})

describe('groups that are full together', () => {
  it('keep a value decoded in a small one, however much another one loads between its reads', () => {
    const node = new NodeMemory(100 * COST, 0)
    const group = (): GroupMemory<unknown> => new GroupMemory({ clock: new FakeClock(), maxBytes: 1e9, node, hot: false, codec: messagePack(), staleWhileRevalidate: 0, staleIfError: 0 })
    const [small, busy] = [group(), group()]
    small.storeOwned('list', content(0, { bytes: messagePack().encode([1, 2, 3]) }), KEEP)
    for (const key of keys(300)) {
      busy.storeOwned(key, content(), KEEP)
      const entry = small.owned('list', 0)
      if (entry !== undefined) small.decode('list', entry)
    }
    expect(small.owned('list', 0)?.isDecoded).to.equal(true)
  })

  it('do not let copies drive out what they own, in whichever it is', () => {
    const node = new NodeMemory(90 * COST, 0)
    const group = (): GroupMemory<unknown> => new GroupMemory({ clock: new FakeClock(), maxBytes: 1e9, node, hot: { maxItems: 1_000, ttl: 1_000 }, codec: messagePack(), staleWhileRevalidate: 0, staleIfError: 0 })
    const [own, copies] = [group(), group()]
    for (const key of keys(90)) own.storeOwned(key, content(), KEEP)
    for (const key of keys(700)) copies.storeCopy(key, content(), underLease())
    expect([own.items, copies.hotItems]).to.deep.equal([79, 11])
  })
})
