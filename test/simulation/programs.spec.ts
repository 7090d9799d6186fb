// A seeded sample of the generated programs. `npm run simulate -- programs` runs more.

import { expect } from 'chai'
import { loadBuild } from '../support/programs/build.ts'
import { RACES, SEARCHES, searchFaults, showFailure, type Failure, type Run } from '../support/programs/search.ts'
import { runProgram } from '../support/programs/world.ts'
import { SEED } from '../support/seeds.ts'

const SHORT_PROGRAMS = 100
const LONG_PROGRAMS = 6
const BLOCKED_PROGRAMS = 12
/** Of the faults of one race, every so many are tried. */
const FAULT_STRIDE = 17

describe('generated programs', function () {
  this.timeout(300_000)
  let run: Run

  before(async () => {
    const build = await loadBuild()
    run = program => runProgram(build, program)
  })

  function expectNone (failure: Failure | undefined): void {
    if (failure !== undefined) expect.fail(showFailure(failure))
  }

  it('get only allowed results, and run no needless query, in two steps', async () => {
    for (let i = 0; i < SHORT_PROGRAMS; i++) expectNone(await SEARCHES.short(run, SEED * SHORT_PROGRAMS + i))
  })

  it('get only allowed results, and run no needless query, in many steps', async () => {
    for (let i = 0; i < LONG_PROGRAMS; i++) expectNone(await SEARCHES.seeds(run, SEED * LONG_PROGRAMS + i))
  })

  it('get only allowed results in the first step after a block', async () => {
    for (let i = 0; i < BLOCKED_PROGRAMS; i++) expectNone(await SEARCHES.blocks(run, SEED * BLOCKED_PROGRAMS + i))
  })

  it('get only allowed results when a message is held back, or a member crashes at it', async () => {
    expectNone(await searchFaults(run, RACES.at(SEED), FAULT_STRIDE))
  })
})
