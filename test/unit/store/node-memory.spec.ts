import { expect } from 'chai'
import { GroupMemory } from '../../../src/store/group-memory.js'
import { NodeMemory } from '../../../src/store/node-memory.js'
import { bytes } from '../../../src/store/codec/built-in.js'
import { FakeClock } from '../../support/fake-clock.js'
import { KEEP, content, underLease } from './cache-fixture.js'

const MIB = 1024 * 1024

describe('the memory of all groups of a process', () => {
  it('is a quarter of what there is, and gives way to what groups are given for as long as they are there', () => {
    const memory = new NodeMemory(undefined, 512 * MIB)
    expect(memory.maxBytes).to.equal(128 * MIB)
    for (let reload = 0; reload < 100; reload++) {
      memory.reserve('users', 100 * MIB)
      memory.reserve('posts', 100 * MIB)
      expect(memory.maxBytes).to.equal(200 * MIB)
      memory.reserve('posts')
    }
    expect(memory.maxBytes).to.equal(128 * MIB)
  })

  it('is the sum of what its groups hold, whatever they store, decode and drop', () => {
    const node = new NodeMemory(MIB, MIB)
    const init = { clock: new FakeClock(), node, maxBytes: MIB, codec: { ...bytes(), decode: (encoded: Uint8Array) => encoded.slice() }, staleWhileRevalidate: 0, staleIfError: 0, hot: { maxItems: 5, ttl: Infinity } }
    const [one, other] = [new GroupMemory(init), new GroupMemory(init)]
    const steps = [
      () => { for (let i = 0; i < 2_000; i++) (i % 2 === 0 ? one : other).storeOwned(`k${i}`, content(1_000), KEEP) },
      () => { for (let i = 0; i < 9; i++) one.storeCopy(`c${i}`, content(100), underLease()) },
      () => { for (let i = 0; i < 9; i++) one.decode('c8', one.copy('c8', 0) ?? expect.fail('c8 is gone')) },
      () => { other.remove(other.keysFrom(0, '').keys[0] as string) },
      () => { one.configure(init) },
      () => { one.clear() },
      () => { other.close() }
    ]
    for (const step of steps) {
      const before = node.bytes
      step()
      expect(node.bytes).to.equal(one.bytes + one.hotBytes + other.bytes).and.not.equal(before)
    }
  })

  it('is emptied at once, leaves readers what they have in hand, and fills again', () => {
    const node = new NodeMemory(MIB, MIB)
    const cache = new GroupMemory({ clock: new FakeClock(), node, maxBytes: MIB, codec: bytes(), staleWhileRevalidate: 0, staleIfError: 0, hot: { maxItems: 1, ttl: Infinity } })
    const fill = (size: number): void => {
      cache.storeOwned('own', content(size), KEEP)
      for (const key of ['a', 'b']) cache.storeCopy(key, content(size), underLease())
    }
    fill(10)
    const inHand = cache.owned('own', 0)
    node.clear()
    expect([node.bytes, node.arena.bytes, cache.owned('own', 0), cache.copy('b', 0)]).to.deep.equal([0, 0, undefined, undefined])
    fill(11)
    expect([inHand?.bytes, cache.owned('own', 0)?.bytes, cache.hotItems]).to.deep.equal([content(10).bytes, content(11).bytes, 1])
  })
})
