import { expect } from 'chai'
import { ManualMembership } from '../../../src/cluster/manual-membership.js'
import { FakeClock } from '../../support/fake-clock.js'
import { alive } from '../../support/records.js'

describe('manual members', () => {
  it('are pinged every five seconds, until the node stops', async () => {
    const clock = new FakeClock()
    const pinged: string[] = []
    const membership = new ManualMembership(alive('self'), { clock, ping: id => pinged.push(id), onChange: () => {} })
    for (const id of ['a', 'b']) membership.add(alive(id))
    membership.start([])
    await clock.advance(10_000)
    expect(pinged).to.deep.equal(['a', 'b', 'a', 'b'])
    membership.stop()
    await clock.advance(10_000)
    expect(pinged).to.have.length(4)
  })
})
