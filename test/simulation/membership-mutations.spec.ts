// Each safeguard of the membership has a scripted scenario that passes with it, and fails without it.

import { expect } from 'chai'
import { MUTATIONS } from '../support/membership-sim/mutations.ts'
import { Scenario } from '../support/membership-sim/scenario.ts'

/** No scenario depends on its seed. SCENARIO_SEEDS=100 checks that after a change. */
const SEEDS = Number(process.env['SCENARIO_SEEDS'] ?? 3)

describe('a scripted scenario of the membership passes, but fails if', () => {
  for (const { name, scenario, apply } of MUTATIONS) {
    it(name, async () => {
      for (let seed = 1; seed <= SEEDS; seed++) {
        expect(await scenario(new Scenario({ seed })), `${scenario.name}, seed ${seed}`).to.equal(true)
        const undo = apply()
        const passes = await scenario(new Scenario({ seed })).finally(undo)
        expect(passes, `${scenario.name} without the safeguard, seed ${seed}`).to.equal(false)
      }
    })
  }
})
