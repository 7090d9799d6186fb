// No query runs without a reason: longer runs, in all combinations and with stores.

import { expect } from 'chai'
import { ROW_WAYS, Visit, type RowWay } from '../../support/bystander.ts'
import { SEED } from '../../support/seeds.ts'
import { sharedCluster, startCluster, useVirtualTime } from '../../support/virtual-cluster.ts'
import { sleep } from '../../support/virtual-time.ts'
import { warningsOf } from '../../support/warnings.ts'

describe('no query runs without a reason, whatever other requests do, in a long run:', () => {
  useVirtualTime()

  for (const [i, [name, way]] of Object.entries(ROW_WAYS).entries()) {
    for (const hasContext of [false, true]) {
      const seed = 100 * SEED + 2 * i + Number(hasContext)
      it(`${name}, ${hasContext ? 'with' : 'without'} an async context (seed ${seed})`, async () => {
        const cluster = await sharedCluster<string>('a', 'b')
        const visit = new Visit(cluster, cluster.names, way, hasContext, seed)
        await sleep()
        expect(await warningsOf('GROUPCACHE_FOREIGN_CONTEXT', () => visit.run(200))).to.deep.equal([])
      })
    }
  }

  for (const name of ['load', 'memoize', 'getOrSet']) {
    it(`${name} in the clients of a store (seed ${SEED})`, async () => {
      const cluster = await startCluster<string>(['a', 'b', 'x'], at => at === 'x' ? { store: true } : { weight: 0 })
      const way = { ...ROW_WAYS[name] as RowWay, cancelsAborted: name === 'load' }
      const visit = new Visit(cluster, ['a', 'b'], way, true, SEED)
      await sleep(1_000)
      await visit.run(200)
    })
  }
})
