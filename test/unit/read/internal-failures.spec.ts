// Failures that cannot be provoked through the public API must reach the callers, who would otherwise wait forever.

import { expect } from 'chai'
import { GroupMemory } from '../../../src/store/group-memory.js'
import { OverloadedError } from '../../../src/api/errors.js'
import { CacheGroup } from '../../../src/read/cache-group.js'
import { patch } from '../../support/patch.js'
import { rejection } from '../../support/thrown.js'
import { sharedCluster, useVirtualTime } from '../../support/virtual-cluster.js'

describe('a failure inside a group', () => {
  useVirtualTime()

  it('rejects a get when there is no memory for the copy', async () => {
    const cluster = await sharedCluster('a', 'b')
    const { a } = await cluster.group()
    const key = cluster.key('b')
    const undo = patch(GroupMemory<unknown>, 'storeCopy', () => () => { throw new RangeError('Array buffer allocation failed') })
    expect(await rejection(a.get(key)).finally(undo)).to.be.instanceOf(RangeError)
    expect(await a.get(key)).to.equal(`${key} from b`)
  })

  it('ends a batch whose keys are refused at once each time that they are retried', async () => {
    const cluster = await sharedCluster('a', 'b')
    const { a } = await cluster.group()
    const undo = patch(CacheGroup<unknown>, 'flightFor', () => () => { throw new OverloadedError('too much waits for one peer') })
    const outcomes = await a.getManySettled(cluster.keys(4, 'b')).finally(undo)
    expect(outcomes.map(({ status }) => status)).to.deep.equal(Array(4).fill('rejected'))
  })
})
