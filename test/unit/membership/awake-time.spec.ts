import { expect } from 'chai'
import * as fc from 'fast-check'
import { AwakeTime } from '../../../src/membership/awake-time.js'
import type { Clock } from '../../../src/util/clock.js'

const TOLERANCE = 100

function start (): { awake: AwakeTime, at: (ms: number) => void } {
  let now = 0
  const clock: Clock = { now: () => now, setTimeout: () => ({}), clearTimeout: () => {} }
  return { awake: new AwakeTime(clock, TOLERANCE), at: ms => { now = ms } }
}

describe('the time that a process was awake', () => {
  it('excludes the delay of timers after a stall, and no stall twice', () => {
    const { awake, at } = start()
    at(3_000)
    awake.wasLate(1_000)
    at(3_400)
    expect(awake.wasLate(2_000)).to.equal(true)
    expect(awake.now()).to.equal(1_000)
    at(9_000)
    awake.wasLate(8_000)
    // it was due in the first sleep, and says nothing of how long the second one was
    awake.wasLate(500)
    expect(awake.now()).to.equal(1_000 + 8_000 - 3_400)
  })

  it('is the clock\'s time minus each stall, counted from its first late timer', () => {
    const sleep = fc.record({
      awakeFor: fc.integer({ min: 1, max: 3_000 }),
      asleepFor: fc.integer({ min: 0, max: 10_000 }),
      dues: fc.array(fc.integer({ min: 0, max: 10_000 }), { maxLength: 4 })
    })
    fc.assert(fc.property(fc.array(sleep, { maxLength: 8 }), sleeps => {
      const { awake, at } = start()
      let [now, slept] = [0, 0]
      for (const { awakeFor, asleepFor, dues } of sleeps) {
        const fellAsleep = now + awakeFor
        now = fellAsleep + asleepFor
        at(now)
        // a timer may have been due at any time in the sleep
        const late = dues.map(part => fellAsleep + part % (asleepFor + 1))
        for (const due of late) expect(awake.wasLate(due)).to.equal(now - due > TOLERANCE)
        slept += Math.max(0, ...late.map(due => now - due > TOLERANCE ? now - due : 0))
        expect(awake.now()).to.equal(now - slept)
        expect(awake.now()).to.be.within(0, now)
      }
    }))
  })
})
