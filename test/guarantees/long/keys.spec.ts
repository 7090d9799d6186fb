// `group.keys()` with thousands of keys.

import { expect } from 'chai'
import { sharedCluster, useVirtualTime } from '../../support/virtual-cluster.ts'

describe('a listing of keys', () => {
  useVirtualTime()

  it('has thousands of keys of all members, or those with a prefix', async () => {
    const { a } = await (await sharedCluster('a', 'b')).group()
    const keys = Array.from({ length: 10_000 }, (_, i) => `${i}`).sort()
    await a.getMany(keys)
    for (const prefix of ['', '49']) {
      const found: string[] = []
      for await (const key of a.keys({ prefix })) found.push(key)
      expect(found.sort()).to.deep.equal(keys.filter(key => key.startsWith(prefix)))
    }
  })
})
