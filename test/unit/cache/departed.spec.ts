import { expect } from 'chai'
import { Departed, MOST_USES } from '../../../src/cache/departed.js'

/** The finaliser of MurmurHash3 spreads them. */
function hash (i: number): number {
  const h = Math.imul(i ^ (i >>> 16), 0x85ebca6b)
  return Math.imul(h ^ (h >>> 13), 0xc2b2ae35)
}

/** How an entry left: its uses, and whether it was dropped for room. */
type Kind = readonly [uses: number, isDropped: boolean]
const DROPPED_NEW: Kind = [0, true]
const DROPPED_PROVEN: Kind = [1, true]
const REMOVED: Kind = [0, false]

describe('keys that have left', () => {
  it('are known while about as many others have left as there is room for, and once', () => {
    const departed = new Departed()
    const known = (from: number, to: number): number => {
      let known = 0
      for (let i = from; i < to; i++) if (departed.comesBack(hash(i)) > 0) known++
      return known / (to - from)
    }
    expect(departed.comesBack(hash(1))).to.equal(0)
    for (let i = 1; i <= 30_000; i++) departed.add(hash(i), i % 3, i % 2 === 0, 10_000)
    expect(known(25_001, 30_000)).to.be.above(0.9)
    expect(known(1, 10_000)).to.be.below(0.1)
    expect(known(25_001, 30_000)).to.be.below(0.01)
  })

  it('bring their uses back, with one more if they were dropped for room', () => {
    const departed = new Departed()
    const back = (isDropped: boolean): number[] => [0, 1, 4, MOST_USES].map(uses => {
      departed.add(hash(1), uses, isDropped, 100)
      return departed.comesBack(hash(1))
    })
    expect([back(true), back(false)]).to.deep.equal([[1, 2, 5, MOST_USES], [1, 1, 4, MOST_USES]])
  })

  it('say by their return whether new entries need more room or less, unless they were removed or left long ago', () => {
    /** What becomes of the share when a tenth of `kind` comes back after `others` more have left. */
    const changeBy = (kind: Kind, others: number): number => {
      const departed = new Departed()
      for (let i = 1; i <= 1_000 + others; i++) departed.add(hash(i), ...(i <= 1_000 ? kind : REMOVED), 1_000)
      const before = departed.newShare
      for (let i = 900; i < 1_000; i++) departed.comesBack(hash(i))
      return Math.round(10 * (departed.newShare - before))
    }
    expect([changeBy(DROPPED_NEW, 0), changeBy(DROPPED_PROVEN, 0), changeBy(REMOVED, 0), changeBy(DROPPED_NEW, 2_000)]).to.deep.equal([1, -1, 0, 0])
  })

  it('leave room for new entries and for proven ones, whatever comes back', () => {
    for (const [kind, share] of [[DROPPED_NEW, 0.8], [DROPPED_PROVEN, 0.05]] as const) {
      const departed = new Departed()
      for (let i = 1; i <= 10_000; i++) {
        departed.add(hash(i), ...kind, 100)
        departed.comesBack(hash(i))
      }
      expect(departed.newShare).to.equal(share)
    }
  })
})
