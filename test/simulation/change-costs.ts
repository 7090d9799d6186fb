// The messages of a join, a leave and a kill grow in proportion to the members.

import { expect } from 'chai'
import { countChanges, type Change, type Counts } from '../support/sim/change-costs.ts'

const SEED = 1
const FEW = 8
/** How many more messages per member a larger cluster may send. Quadratic growth would give 3 for 24 members. */
const TOLERANCE = 1.5

const sum = (counts: Counts): number => Object.values(counts).reduce((a, b) => a + b, 0)

export function testChangeCosts (size: number, isUnnamed: boolean): void {
  const title = `cost each of ${size} ${isUnnamed ? 'unnamed' : 'named'} members as many messages as each of ${FEW}`
  it(title, async function () {
    this.timeout(300_000)
    const few = await countChanges(FEW, SEED, isUnnamed)
    const many = await countChanges(size, SEED, isUnnamed)
    for (const change of Object.keys(few) as Change[]) {
      const details = `seed ${SEED}, ${change}: ${JSON.stringify([few[change], many[change]])}`
      expect(sum(many[change]), details).to.be.within(1, TOLERANCE * sum(few[change]))
    }
    expect(many.leave, 'after a goodbye').to.not.have.any.keys('dial', 'probe', 'poll')
  })
}
