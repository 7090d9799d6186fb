import { expect } from 'chai'
import { simulate } from '../../support/sim/simulate.ts'

describe('simulated clusters that are used through get, set and remove', () => {
  it('store many sets as fills', async () => {
    const counts = { sets: 0, fills: 0 }
    for (let seed = 0; seed < 5; seed++) {
      const { failure, counts: { sets = 0, fills = 0 } } = await simulate(seed, { kind: 'fills' })
      expect(failure, `SEED=${seed}`).to.equal(undefined)
      counts.sets += sets
      counts.fills += fills
    }
    expect(counts.fills).to.be.above(counts.sets / 10)
  })
})
