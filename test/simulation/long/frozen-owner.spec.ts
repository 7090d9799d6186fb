// A frozen or killed owner, with enough seeds to judge the mean number of loads.

import { FIRST_SEED, MANY_SEEDS, testLostOwner } from '../frozen-owner.ts'

describe(`in virtual time, with ${MANY_SEEDS} seeds from ${FIRST_SEED} on,`, function () {
  // time is virtual, and what the processor takes for it depends on who else needs it
  this.timeout(600_000)
  testLostOwner(MANY_SEEDS)
})
