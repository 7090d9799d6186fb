// Short schedules of the chaos suite: real processes, faults of all kinds, and every answer checked. `npm run chaos` plays longer ones, and more.
// SEED and SECONDS play another one.

import { expect } from 'chai'
import { bundleWorker } from '../stress/chaos/bundle.js'
import { KINDS } from '../stress/chaos/fault.js'
import { figuresOf } from '../stress/chaos/many.js'
import { run } from '../stress/chaos/run.js'
import { scheduleOf } from '../stress/chaos/schedule.js'
import { tableOf } from '../stress/chaos/table.js'
import { leaveOut } from '../support/leave-out.js'
import type { Bundle } from '../stress/chaos/bundle.js'

const SECONDS = Number(process.env['SECONDS'] ?? 12)
/** Between them they have all kinds of faults, and the last of them is in namespaces. `npm run chaos` is for those that nobody has seen yet. */
const FIXED = [57, 85, 73, 5, 379]
const SEEDS = process.env['SEED'] === undefined ? FIXED : [Number(process.env['SEED'])]

describe('a cluster of real processes, and a schedule of faults', function () {
  this.timeout(SECONDS * 1_000 + 240_000)
  let bundle: Bundle

  before(async () => {
    bundle = await bundleWorker()
  })
  after(() => bundle.remove())

  for (const seed of SEEDS) {
    it(`answers rightly, and is whole again; seed ${seed}`, async function () {
      const schedule = scheduleOf(seed, SECONDS)
      console.log(tableOf(schedule).replace(/^/gm, '      '))
      const outcome = await run(schedule, bundle.path)
      if (outcome.leftOut !== undefined) leaveOut(this, outcome.leftOut)
      console.log(`    ${figuresOf(outcome)}`)
      expect(outcome.failures.slice(0, 10), outcome.log.join('\n')).to.deep.equal([])
      expect(outcome.figures['gets']).to.be.greaterThan(0)
      expect(outcome.figures['updates']).to.be.greaterThan(0)
      expect(outcome.figures['judgedStrictly']).to.be.greaterThan(0)
    })
  }

  it('have all kinds of faults between them', () => {
    const kinds = new Set(FIXED.flatMap(seed => scheduleOf(seed, 12).faults.map(({ kind }) => kind)))
    expect(kinds).to.have.all.keys(...KINDS)
  })
})
