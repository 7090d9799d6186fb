// Each safeguard has a scripted scenario that passes with it, and breaks the expected guarantee without it.

import { MUTATIONS } from '../../support/sim/mutations.ts'
import { expectOutcome } from '../../support/sim/scenario.ts'

/** No scenario depends on its seed. SCENARIO_SEEDS=100 checks that after a change. */
const SEEDS = Number(process.env['SCENARIO_SEEDS'] ?? 3)

describe('a scripted scenario passes, but ends in', () => {
  for (const { name, scenario, apply } of MUTATIONS) {
    it(`a ${scenario.guardsAgainst} if ${name}`, async () => {
      for (let seed = 1; seed <= SEEDS; seed++) {
        await expectOutcome(scenario, seed, 'no violation')
        // the default join hides the lack of some of these safeguards, so this run is not repeated with the mutation
        if (scenario.skipsJoin === true) await expectOutcome({ ...scenario, skipsJoin: false }, seed, 'no violation')
        const undo = apply()
        await expectOutcome(scenario, seed, scenario.guardsAgainst).finally(undo)
      }
    })
  }
})
