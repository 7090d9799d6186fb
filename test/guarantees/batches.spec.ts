import { expect } from 'chai'
import { sharedCluster, useVirtualTime } from '../support/virtual-cluster.js'
import type { Group } from '../../src/index.js'

const KEYS = Array.from({ length: 300 }, (_, i) => `product ${i}`)

describe('loadMany', () => {
  useVirtualTime()

  const ways: Record<string, (groups: Record<'a' | 'b' | 'c', Group<string>>) => Promise<string[]>> = {
    'one getMany': ({ a }) => a.getMany(KEYS),
    'many single gets': ({ a }) => Promise.all(KEYS.map(key => a.get(key))),
    'a getMany at every member': async ({ a, b, c }) => (await Promise.all([a.getMany(KEYS), b.getMany(KEYS), c.getMany(KEYS)]))[2]
  }
  for (const [way, get] of Object.entries(ways)) {
    it(`is called once at each owner for ${way}`, async () => {
      const cluster = await sharedCluster('a', 'b', 'c')
      const asked: string[] = []
      const groups = await cluster.group({ loadMany: keys => { asked.push(...keys); return keys.map(key => `value of ${key}`) } })
      expect(await get(groups)).to.deep.equal(KEYS.map(key => `value of ${key}`))
      expect(asked).to.have.members(KEYS)
      expect(Object.values(groups).map(group => group.stats().loads)).to.deep.equal([1, 1, 1])
    })
  }
})
