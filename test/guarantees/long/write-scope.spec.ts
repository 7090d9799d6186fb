// `cache.write` with hundreds of transactions in one queue.

import { expect } from 'chai'
import { channel } from 'node:diagnostics_channel'
import { Table } from '../../support/memoized.ts'
import { createQueue } from '../../support/shared-work.ts'
import { sharedCluster, useVirtualTime, type VirtualCluster } from '../../support/virtual-cluster.ts'
import { sleep } from '../../support/virtual-time.ts'
import type { Groupcache } from '../../../src/index.ts'

describe('a write scope', () => {
  useVirtualTime()
  let cluster: VirtualCluster<'a' | 'b'>
  let cache: Groupcache
  let table: Table
  beforeEach(async () => {
    cluster = await sharedCluster('a', 'b')
    cache = cluster.member('a')
    table = new Table()
  })
  afterEach(() => { table.close() })

  describe('whose transaction waits in a queue', () => {
    it('repeats a number of removals that grows linearly with the queue', async () => {
      const { a, b } = await cluster.group({ load: table.select })
      const add = createQueue(1)
      const traces = channel('tracing:groupcache:remove:start')
      let removed = 0
      const count = (trace: unknown): void => { removed += (trace as { keys: string[] }).keys.length }
      const ids = Array.from({ length: 300 }, (_, i) => String(i))
      traces.subscribe(count)
      const rows = await Promise.all(ids.map(id => cache.write(() => add(async () => {
        await sleep(1).then(() => a.remove(id)).then(() => b.get(id))
        table.update(id)
      })).then(() => b.get(id)))).finally(() => traces.unsubscribe(count))
      expect([...new Set(rows)]).to.deep.equal(['new'])
      expect(removed / ids.length).to.be.within(2, 102)
    })
  })
})
