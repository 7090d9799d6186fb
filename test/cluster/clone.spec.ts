// What callers change of a value that they get, as a web framework does that adds a property before it renders.

import { expect } from 'chai'
import { messagePack } from '../../src/index.js'
import { createTestCluster } from '../../src/integrations/testing/index.js'
import { until } from '../support/until.js'
import type { Group } from '../../src/index.js'

interface Product { id: string, tags: string[], since: Date, _locals?: object }

const load = async (id: string): Promise<Product> => ({ id, tags: ['new'], since: new Date(0) })

describe('a value that a caller gets', () => {
  it('has a top of the caller\'s own, and parts that all share, here and afar', async () => {
    await using cluster = await createTestCluster(2)
    for (const clone of [undefined, 'top'] as const) {
      const [group] = cluster.group<Product>(`products ${clone}`, { clone, load }) as [Group<Product>]
      for (const key of [cluster.keyOwnedBy(0), cluster.keyOwnedBy(1)]) {
        // often enough to be kept decoded
        for (let i = 0; i < 10; i++) {
          const [product] = i % 2 === 0 ? [await group.get(key)] : await group.getMany([key]) as [Product]
          expect(product).to.deep.equal(await load(key))
          product._locals = { user: 'Ada' }
          product.since.setTime(5)
          product.id = 'changed'
          expect(() => { product.tags.push('sale') }).to.throw(TypeError)
        }
        // while members still learn who has the group, a value may move, or come without a copy being kept
        let [a, b]: Product[] = []
        await until(async () => {
          [a, b] = [await group.get(key), await group.get(key)]
          return a.tags === b.tags
        }, { what: 'two callers share the parts' })
        expect(a).to.not.equal(b)
      }
    }
  })

  for (const length of [4, 5]) {
    it(`may be a list that is sorted, with a name and ${length === 4 ? 'a hole' : 'holes'} too`, async () => {
      await using cluster = await createTestCluster(1)
      const strange = Object.assign([3, 1, 2], { total: 3 })
      strange.length = length
      const [group] = cluster.group<number[]>('lists', { load: async key => key === 'strange' ? strange : [3, 1, 2] }) as [Group<number[]>]
      for (let i = 0; i < 10; i++) {
        expect((await group.get('plain')).sort()).to.deep.equal([1, 2, 3])
        const list = await group.get('strange')
        expect([list.length, length - 1 in list, (list as typeof strange).total]).to.deep.equal([length, false, 3])
        list.sort()
      }
    })
  }

  it('is shared as a whole where it is a large table, or `clone` is false, and no part of it is where that is true', async () => {
    await using cluster = await createTestCluster(1)
    const table = Object.fromEntries(Array.from({ length: 1_000 }, (_, i) => [`k${i}`, { i }]))
    const groups = [undefined, 'top', false, true].map((clone, i) => cluster.group<typeof table>(`tables ${i}`, { clone: clone as 'top', load: async () => table })[0] as Group<typeof table>)
    const shared = []
    for (const group of groups) {
      for (let i = 0; i < 10; i++) await group.get('k')
      const [a, b] = [await group.get('k'), await group.get('k')]
      shared.push([a === b, a.k1 === b.k1])
    }
    expect(shared).to.deep.equal([[true, true], [false, true], [true, true], [false, false]])
  })

  it('is decoded once for the caller of its load and for later ones', async () => {
    await using cluster = await createTestCluster(2)
    const made: unknown[] = []
    const codec = {
      ...messagePack<Record<string, unknown>>(),
      decode: (bytes: Uint8Array) => {
        const value = messagePack<Record<string, unknown>>().decode(bytes)
        made.push(value)
        return value
      }
    }
    const groups = cluster.group('rows', { codec, load: async (id: string) => ({ id, at: new Date(5) }) })
    const key = cluster.keyOwnedBy(0)
    await groups[0]?.get(key)
    const [first, second] = [await groups[0]?.get(key), await groups[0]?.get(key)]
    expect(made).to.have.length(1)
    expect(first).to.deep.equal(second)
    expect(first === second).to.equal(false)
  })
})
