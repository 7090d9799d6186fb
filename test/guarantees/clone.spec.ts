import { expect } from 'chai'
import assert from 'node:assert/strict'
import { bytes, json, type Codec, type Group } from '../../src/index.ts'
import { sharedCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { sleep } from '../support/virtual-time.ts'

describe('a reader', () => {
  useVirtualTime()

  /** Reads a value often enough that it is kept decoded, and returns the last two results. */
  async function readOften<V> (group: Group<V>, key: string, check = (_value: V) => {}): Promise<[V, V]> {
    for (let i = 0; i < 10; i++) check(i % 2 === 0 ? await group.get(key) : (await group.getMany([key]))[0] as V)
    return [await group.get(key), await group.get(key)]
  }

  /** Changes every part of a value. */
  function spoil (value: unknown, seen = new Set()): void {
    if (typeof value !== 'object' || value === null || seen.has(value)) return
    seen.add(value)
    const isCollection = value instanceof Map || value instanceof Set
    for (const part of isCollection ? [...value] : Object.values(value)) spoil(part, seen)
    if (isCollection) value.clear()
    else if (value instanceof Date) value.setTime(-1)
    else if (ArrayBuffer.isView(value)) new Uint8Array(value.buffer).fill(9)
    else if (value instanceof URL) value.pathname = '/changed'
    else Object.assign(value, { 0: 'changed' })
  }

  const values: Record<string, () => unknown> = {
    rows: () => Array.from({ length: 20 }, (_, id) => ({ id, at: new Date(id), seller: { roles: ['admin'] } })),
    'a Date': () => new Date(5),
    'a long Buffer': () => Buffer.alloc(20_000, 1),
    'typed arrays': () => [Buffer.from('key'), Float32Array.of(0.5), new DataView(new ArrayBuffer(2))],
    collections: () => new Map([[{ id: 1 }, new Set([{ at: new Date(5) }])]]),
    'a URL': () => ({ link: new URL('https://shop.example/tea'), pattern: /tea/gi }),
    holes: () => Object.assign([], { 3: { sum: 1 }, total: {} }),
    'a property named __proto__': () => JSON.parse('{"__proto__": {"isAdmin": true}}') as unknown,
    'a circular reference': () => {
      const order = { lines: [] as object[] }
      order.lines.push({ order })
      return order
    }
  }
  for (const [name, load] of Object.entries(values)) {
    it(`may change all of a value with ${name}, however often it is read`, async () => {
      for (const group of Object.values(await (await sharedCluster('a', 'b')).group({ load }))) {
        await readOften(group, 'k', value => {
          assert.deepEqual(value, load())
          spoil(value)
        })
      }
    })
  }

  it('gets a value of its own that is as the function has returned it, although the function keeps it', async () => {
    const cluster = await sharedCluster('a', 'b')
    const { a } = await cluster.group<object>({ load: undefined })
    for (const owner of ['a', 'b'] as const) {
      const kept = { roles: ['admin'], at: new Date(5) }
      const make = () => {
        setTimeout(() => { kept.roles.push('later') })
        return kept
      }
      const key = cluster.key(owner)
      const values = await Promise.all([a.getOrSet(key, make), a.getOrSet(key, make), a.getOrSet(key, make)])
      await sleep(10)
      for (const value of values) {
        assert.deepEqual(value, { roles: ['admin'], at: new Date(5) })
        spoil(value)
      }
      assert.deepEqual(kept, { roles: ['admin', 'later'], at: new Date(5) })
    }
  })

  it('gets what a codec of its own returns, with getters, hidden properties and private fields', async () => {
    class Counter {
      #count = 0
      next (): number { return ++this.#count }
    }
    const decoders: Array<() => { next: () => number }> = [
      () => new Counter(),
      () => Object.defineProperty({} as Counter, 'next', { value: () => 1 }),
      (count = 0) => ({ next: () => ++count })
    ]
    for (const decode of decoders) {
      const codec: Codec<ReturnType<typeof decode>> = { encode: () => Uint8Array.of(1), decode: () => decode() }
      const { a } = await (await sharedCluster('a')).group({ codec, load: decode })
      await readOften(a, 'k', value => { expect(value.next()).to.equal(1) })
    }
  })

  it('gets its own value from json(), and the stored bytes themselves from bytes()', async () => {
    const cluster = await sharedCluster('a')
    const [one, other] = await readOften((await cluster.group({ codec: json<object[]>(), load: () => [{}] })).a, 'k')
    expect(one[0]).to.not.equal(other[0]).and.not.be.frozen
    const { a } = await cluster.group({ codec: bytes(), load: () => new Uint8Array(20_000) })
    expect((await a.get('k')).buffer).to.equal((await a.get('k')).buffer)
  })

  it("with clone: 'top' may change the top level of a value, and shares its frozen parts", async () => {
    const load = () => ({ id: 1, tags: ['new'], since: new Date(0) })
    for (const group of Object.values(await (await sharedCluster('a', 'b')).group({ load, clone: 'top' }))) {
      const [one, other] = await readOften(group, 'k', value => {
        expect(value).to.deep.equal(load())
        value.since.setTime(++value.id)
        expect(value.tags).to.be.frozen
      })
      expect(one.tags).to.equal(other.tags)
    }
  })

  it("with clone: 'top' may sort an array, which keeps its holes and named properties", async () => {
    const load = (key: string) => Object.assign([3, 1, 2], key === '3' ? {} : { total: 3, length: Number(key) })
    const { a } = await (await sharedCluster('a')).group({ load, clone: 'top' })
    for (const key of '345') {
      await readOften(a, key, list => {
        expect([list.length, { ...list }]).to.deep.equal([Number(key), { ...load(key) }])
        list.sort()
      })
    }
  })

  it('shares as much of a large table as `clone` says, and by default nothing', async () => {
    const cluster = await sharedCluster('a')
    const load = () => Object.fromEntries(Array.from({ length: 1_000 }, (_, i) => [`k${i}`, { i }]))
    const shared: string[] = []
    for (const clone of [undefined, 'top', false, true] as const) {
      const [one, other] = await readOften((await cluster.group({ clone, load })).a, 'k')
      shared.push(one === other ? 'all' : one.k1 === other.k1 ? 'parts' : 'nothing')
    }
    expect(shared).to.deep.equal(['nothing', 'parts', 'all', 'nothing'])
  })
})
