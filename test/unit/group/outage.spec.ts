import { expect } from 'chai'
import { DroppedValues } from '../../../src/group/dropped-values.js'
import { Outage } from '../../../src/group/outage.js'
import { loaderTrouble } from '../../../src/metrics/troubles.js'

let gets = 0
const newOutage = (): Outage => new Outage(() => gets)

/** Loads of a second, evenly: how many succeed, and which fail. All else that is asked for is in memory. */
function second (outage: Outage, at: number, succeed: number, failing: readonly string[]): void {
  gets += 1_000
  const loads = [...Array<undefined>(succeed).fill(undefined), ...failing]
  for (const [i, key] of loads.entries()) {
    const now = at * 1_000 + i * 1_000 / loads.length
    outage.begun(now)
    if (key === undefined) outage.succeeded(20, now + 20)
    else outage.failed(key)
  }
}

const troubleOf = (outage: Outage, now: number): string | undefined =>
  loaderTrouble({ members: 1, recentGets: 30_000, recentFailed: 20, recentAgain: 0, failedAgo: outage.keys > 0 ? 100 : 0, failedKeys: outage.keys, running: outage.running, unanswered: outage.waitingFor(now), missed: outage.missed(now) })

describe('an outage of what a loader asks', () => {
  it('is found within five seconds, and over with the first value', () => {
    const outage = newOutage()
    for (let at = 0; at < 60; at++) second(outage, at, 10, [])
    expect(troubleOf(outage, 60_000)).to.equal(undefined)
    for (let at = 60; at < 64; at++) second(outage, at, 0, Array.from({ length: 10 }, (_, i) => `${at} ${i}`))
    expect(troubleOf(outage, 64_000)).to.equal('outage')
    // the source is tried now and then only
    for (let at = 64; at < 600; at++) second(outage, at, 0, ['1'])
    expect(troubleOf(outage, 600_000)).to.equal('outage')
    second(outage, 600, 1, [])
    expect(troubleOf(outage, 601_000)).to.equal(undefined)
  })

  it('has its loads stuck while callers give up on them, and not once one has failed with a reason', () => {
    const outage = newOutage()
    for (let i = 0; i < 3; i++) outage.begun(0)
    outage.failed('given up', false)
    expect([outage.isStuck(50), outage.isStuck(2_000)]).to.deep.equal([false, true])
    outage.failed('refused')
    expect(outage.isStuck(2_000)).to.equal(false)
  })

  it('is not a few bad records, whether others are loaded as well or all is in memory', () => {
    const outage = newOutage()
    const bad = (at: number): string[] => [`bad ${at % 10}`, `bad ${(at * 7) % 10}`]
    for (let at = 0; at < 600; at++) {
      second(outage, at, at < 300 ? 1 : 0, bad(at))
      expect(troubleOf(outage, at * 1_000 + 999), `${at} s`).to.equal(undefined)
    }
  })

  it('is told as failing gets where few keys are asked for', () => {
    const outage = newOutage()
    for (let at = 0; at < 60; at++) second(outage, at, 3, [])
    for (let at = 60; at < 70; at++) second(outage, at, 0, ['a', 'b', 'c'])
    const now = 70_000
    const facts = { members: 1, recentGets: 30_000, recentFailed: 10_000, recentAgain: 0, failedAgo: 100, failedKeys: outage.keys, running: 0, unanswered: outage.waitingFor(now), missed: outage.missed(now) }
    expect(loaderTrouble(facts)).to.equal('failing')
  })

  it('is found where loads do not come to an end', () => {
    const outage = newOutage()
    for (let at = 0; at < 60; at++) second(outage, at, 10, [])
    for (let i = 0; i < 40; i++) outage.begun(60_000 + i * 100)
    expect(troubleOf(outage, 62_000)).to.equal(undefined)
    expect(troubleOf(outage, 64_000)).to.equal('hanging')
  })

  it('is not a burst after a night without a load', () => {
    const outage = newOutage()
    for (let at = 0; at < 60; at++) second(outage, at, 100, [])
    for (let i = 0; i < 20; i++) outage.begun(3_600_000)
    expect(troubleOf(outage, 3_604_000)).to.equal(undefined)
  })
})

describe('values that were dropped for room', () => {
  it('count when they are loaded again while they would have been fresh', () => {
    const dropped = new DroppedValues()
    dropped.loaded('a', 0)
    for (const key of 'abc') dropped.dropped(key, key === 'c' ? 1_000 : Infinity, 100)
    for (const key of ['a', 'a', 'c', 'd']) dropped.loaded(key, 5_000)
    expect(dropped.loadedAgain).to.equal(1)
  })

  it('are counted by a sample where there are many', () => {
    const dropped = new DroppedValues()
    for (let i = 0; i < 20_000; i++) dropped.dropped(`user ${i}`, Infinity, 50_000)
    for (let i = 0; i < 20_000; i++) dropped.loaded(`user ${i}`, 0)
    expect(dropped.loadedAgain).to.be.within(14_000, 26_000)
  })
})
