import { expect } from 'chai'
import { sharedCluster, useVirtualTime } from '../support/virtual-cluster.js'
import type { Group } from '../../src/index.js'

describe('a reader', () => {
  useVirtualTime()

  /** Reads a value often enough that it is kept decoded, and returns the last two results. */
  async function readOften<V> (group: Group<V>, key: string, check = (_value: V) => {}): Promise<[V, V]> {
    for (let i = 0; i < 10; i++) check(i % 2 === 0 ? await group.get(key) : (await group.getMany([key]))[0] as V)
    return [await group.get(key), await group.get(key)]
  }

  it('may change the top level of a value, and shares its frozen parts with other readers', async () => {
    const load = () => ({ id: 1, tags: ['new'], since: new Date(0) })
    for (const group of Object.values(await (await sharedCluster('a', 'b')).group({ load }))) {
      const [one, other] = await readOften(group, 'k', value => {
        expect(value).to.deep.equal(load())
        value.since.setTime(++value.id)
        expect(value.tags).to.be.frozen
      })
      expect(one.tags).to.equal(other.tags)
    }
  })

  it('may sort an array, which keeps its holes and named properties', async () => {
    const load = (key: string) => Object.assign([3, 1, 2], key === '3' ? {} : { total: 3, length: Number(key) })
    const { a } = await (await sharedCluster('a')).group({ load })
    for (const key of '345') {
      await readOften(a, key, list => {
        expect([list.length, { ...list }]).to.deep.equal([Number(key), { ...load(key) }])
        list.sort()
      })
    }
  })

  it('shares a large table as a whole by default, and as much of it as `clone` says otherwise', async () => {
    const cluster = await sharedCluster('a')
    const load = () => Object.fromEntries(Array.from({ length: 1_000 }, (_, i) => [`k${i}`, { i }]))
    const shared: string[] = []
    for (const clone of [undefined, 'top', false, true] as const) {
      const [one, other] = await readOften((await cluster.group({ clone, load })).a, 'k')
      shared.push(one === other ? 'all' : one.k1 === other.k1 ? 'parts' : 'nothing')
    }
    expect(shared).to.deep.equal(['all', 'parts', 'all', 'nothing'])
  })
})
