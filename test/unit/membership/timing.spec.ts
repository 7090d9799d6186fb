import { expect } from 'chai'
import { MAX_STANDSTILL } from '../../../src/util/time-windows.js'
import { TIMINGS } from '../../../src/membership/timings.js'

describe('the presets of the failure detector', () => {
  for (const [preset, { probeTimeout, suspicionMin, suspicionMax }] of Object.entries(TIMINGS)) {
    it(`(${preset}) declare no member dead for a stall that is too short for it to notice`, () => {
      expect(2 * probeTimeout + suspicionMin).to.be.at.least(MAX_STANDSTILL + 500)
      expect(suspicionMax).to.be.at.least(suspicionMin)
    })
  }
})
