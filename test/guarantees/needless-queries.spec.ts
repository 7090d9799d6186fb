// In a healthy cluster with enough memory, a function runs again only if its value has expired, or its key, its group
// or one of its tags was removed.

import { expect } from 'chai'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { ROW_WAYS, Visit, type RowWay } from '../support/bystander.ts'
import { SEED } from '../support/seeds.ts'
import { sharedCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { sleep } from '../support/virtual-time.ts'
import { warningsOf } from '../support/warnings.ts'

describe('no query runs without a reason, whatever other requests do:', () => {
  useVirtualTime()

  for (const [i, [name, way]] of Object.entries(ROW_WAYS).entries()) {
    for (const hasContext of [false, true]) {
      const seed = 100 * SEED + 2 * i + Number(hasContext)
      // long/ has all combinations
      if (hasContext !== (i % 2 === 1) && name !== 'getOrSet') continue
      it(`${name}, ${hasContext ? 'with' : 'without'} an async context (seed ${seed})`, async () => {
        const cluster = await sharedCluster<string>('a', 'b')
        const visit = new Visit(cluster, cluster.names, way, hasContext, seed)
        await sleep()
        expect(await warningsOf('GROUPCACHE_FOREIGN_CONTEXT', () => visit.run(40))).to.deep.equal([])
      })
    }
  }

  it(`and nothing of it stays on the heap (seed ${SEED})`, async () => {
    setFlagsFromString('--expose-gc')
    const gc = runInNewContext('gc') as () => void
    const heap = (): number => { gc(); return process.memoryUsage().heapUsed / 2 ** 20 }
    const cluster = await sharedCluster<string>('a', 'b')
    const cache = cluster.member('a')
    const tags = (_value: unknown, list: number): string[] => Array.from({ length: 500 }, (_, row) => `${list} ${row}`)
    const list = cache.memoize('list', (number: number) => number, { tags })
    const page = cache.memoize('page', (number: number) => list(number))
    const visit = new Visit(cluster, cluster.names, ROW_WAYS['memoize'] as RowWay, true, SEED)
    await sleep()
    const before = heap()
    await visit.run(20)
    for (let number = 0; number < 300; number++) await page(number)
    await cache.clear()
    await sleep(100)
    expect(heap() - before, 'MiB').to.be.below(3)
  })
})
