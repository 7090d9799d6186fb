// The random runs with fills find each way in which an owner's empty entry proves too little.

import { expect } from 'chai'
import { FILL_MUTATIONS } from '../../support/sim/mutations/fills.ts'
import { simulate } from '../../support/sim/simulate.ts'

/** Each mutation usually fails one of the first thirty runs. Some cause other failures too. */
const MOST_RUNS = 200

describe('simulated clusters that are used through get, set and remove', () => {
  for (const [name, expected, apply] of FILL_MUTATIONS) {
    it(`report "${expected}" if ${name}`, async function () {
      this.timeout(0)
      const undo = apply()
      let failure: string | undefined
      try {
        for (let seed = 0; seed < MOST_RUNS && failure?.startsWith(expected) !== true; seed++) {
          ({ failure } = await simulate(seed, { kind: 'fills' }))
        }
      } finally {
        undo()
      }
      expect(failure).to.match(new RegExp(`^${expected}`))
    })
  }
})
