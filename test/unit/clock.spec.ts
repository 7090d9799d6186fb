import { expect } from 'chai'
import { systemClock } from '../../src/util/clock.js'
import { until } from '../support/until.js'
import { warningsOf } from '../support/warnings.js'

describe('the clock of the process', () => {
  it('runs an overdue task without a warning from Node.js', async () => {
    let hasRun = false
    const warnings = await warningsOf('TimeoutNegativeWarning', () => {
      systemClock.setTimeout(() => { hasRun = true }, -5)
      return until(() => hasRun)
    })
    expect(warnings).to.deep.equal([])
  })
})
