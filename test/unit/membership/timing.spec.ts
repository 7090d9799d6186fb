import { expect } from 'chai'
import { MAX_STANDSTILL } from '../../../src/util/constants.js'
import { TIMINGS } from '../../../src/membership/timings.js'

describe('the presets of the failure detector', () => {
  for (const [preset, { probeTimeout, suspicionMin, suspicionMax }] of Object.entries(TIMINGS)) {
    it(`of ${preset} declare nobody dead who was frozen for no longer than it takes to notice that oneself`, () => {
      expect(2 * probeTimeout + suspicionMin).to.be.at.least(MAX_STANDSTILL + 500)
      expect(suspicionMax).to.be.at.least(suspicionMin)
    })
  }
})
