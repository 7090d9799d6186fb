// The random runs with fills find each way in which an owner's empty entry proves too little. A process that was frozen
// serves no value that a fill has replaced meanwhile.

import { expect } from 'chai'
import { FILL_MUTATIONS } from '../../support/sim/mutations/fills.js'
import { expectOutcome, type World } from '../../support/sim/scenario.js'
import { simulate } from '../../support/sim/simulate.js'

/** Each mutation usually fails one of the first twenty runs. */
const MOST_RUNS = 100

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

  for (const [name, expected, apply] of FILL_MUTATIONS) {
    it(`find a ${expected} if ${name}`, async function () {
      this.timeout(0)
      const undo = apply()
      let failure: string | undefined
      try {
        for (let seed = 0; seed < MOST_RUNS && failure === undefined; seed++) {
          ({ failure } = await simulate(seed, { kind: 'fills' }))
        }
      } finally {
        undo()
      }
      expect(failure).to.match(new RegExp(`^${expected}`))
    })
  }
})

describe('a process that has missed a fill, whose owner has died before it told anybody', () => {
  for (const freezes of [[39], [20, 19], [8, 31], [13, 13, 13], [31, 8]]) {
    it(`drops its old value after freezes of ${freezes.join(' and ')} seconds`, () => {
      const script = async (world: World): Promise<void> => {
        const [frozen, next, witness] = await world.cluster(3)
        const { ownKeys } = frozen
        await frozen.set(ownKeys)
        let wake = frozen.freeze()
        for (const [i, seconds] of freezes.entries()) {
          if (i > 0) {
            wake()
            await world.wait(1)
            wake = frozen.freeze()
          }
          await world.wait(seconds * 1_000)
        }
        const keys = ownKeys.filter(key => next.owns(key))
        expect(keys).to.not.deep.equal([])
        world.hold(next, witness)
        await next.set(keys)
        next.crash()
        wake()
        expect(await Promise.all(keys.map(key => frozen.has(key)))).to.not.include(true)
      }
      return expectOutcome({ guardsAgainst: 'stale read', makers: 'callers', script }, 1, 'no violation')
    })
  }
})
