import { expect } from 'chai'
import { Recent } from '../../../src/observability/recent.js'
import { isTooSmall } from '../../../src/observability/troubles.js'

it('what a group did recently is that of half a minute, and of failures only those that go on', () => {
  const recent = new Recent(0)
  const counts = { gets: 0, loads: 0, failedGets: 0, evictions: 0, loadedAgain: 0 }
  const seen: Array<[second: number, gets: number, failed: number]> = []
  for (let second = 0; second <= 100; second++) {
    counts.gets += 100
    // an outage of twenty seconds, and one bad record a second
    counts.failedGets += second >= 40 && second < 60 ? 50 : 1
    if (second % 2 === 0) recent.add(second * 1_000, { ...counts })
    const { recentGets, recentFailed } = recent.until(second * 1_000, counts)
    if (second % 10 === 9) seen.push([second, recentGets, recentFailed])
  }
  expect(seen.slice(4).map(([, gets]) => gets)).to.deep.equal(seen.slice(4).map(() => 2_900))
  for (const [second, , failed] of seen) {
    if (second === 59) expect(failed).to.equal(20 * 50 + 9)
    if (second < 40 || second >= 70) expect(failed, `${second} s`).to.be.within(1, 30)
  }
})

it('what is loaded again counts within three seconds where it is much, and over half a minute where it is little', () => {
  const tooSmallAt = (loadedAgain: number): number | undefined => {
    const recent = new Recent(0)
    const counts = { gets: 0, loads: 0, failedGets: 0, evictions: 0, loadedAgain: 0 }
    for (let second = 0; second <= 100; second++) {
      counts.gets += 100
      if (second > 40) counts.loadedAgain += loadedAgain
      if (second % 2 === 0) recent.add(second * 1_000, { ...counts })
      if (isTooSmall(recent.until(second * 1_000, counts))) return second - 40
    }
    return undefined
  }
  expect(tooSmallAt(50)).to.be.at.most(3)
  expect(tooSmallAt(15)).to.be.within(10, 25)
  expect(tooSmallAt(8)).to.equal(undefined)
})
