// `cache.clear()` empties every group of the cluster.

import { expect } from 'chai'
import { startCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { sleep } from '../support/virtual-time.ts'

describe('cache.clear()', () => {
  useVirtualTime()

  it('removes the values and the running loads of all groups, also of those that its caller lacks', async () => {
    const cluster = await startCluster(['a', 'b', 'worker'])
    let version = 1
    const load = async (_key: string): Promise<number> => {
      const read = version
      await sleep(500)
      return read
    }
    const readers = (['a', 'b'] as const).flatMap(name => {
      const group = cluster.member(name).group('rows', { load, copies: 2 })
      return [(key: string) => group.get(key), cluster.member(name).memoize('fn', load)]
    })
    const read = (key: string): Promise<number[]> => Promise.all(readers.map(reader => reader(key)))
    await read('cached')
    const running = read('running')
    await sleep(100)
    version = 2
    await cluster.member('worker').clear()
    await running
    expect([...await read('cached'), ...await read('running')]).to.deep.equal(new Array(8).fill(2))
  })
})
