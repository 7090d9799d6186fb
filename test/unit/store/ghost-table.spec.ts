import { expect } from 'chai'
import { GhostTable, MAX_USES } from '../../../src/store/ghost-table.js'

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
  it('are known while about twice as many others have left as there is room for, and once', () => {
    const ghosts = new GhostTable()
    const known = (from: number, to: number): number => {
      let known = 0
      for (let i = from; i < to; i++) if (ghosts.take(hash(i)) > 0) known++
      return known / (to - from)
    }
    expect(ghosts.take(hash(1))).to.equal(0)
    for (let i = 1; i <= 50_000; i++) ghosts.add(hash(i), 1, i % 2 === 0, 10_000)
    expect(known(40_001, 50_000)).to.be.above(0.9)
    expect(known(1, 10_000)).to.be.below(0.1)
    expect(known(40_001, 50_000)).to.be.below(0.01)
  })

  it('are known longer if they were used often, and leave room for the last ones', () => {
    const ghosts = new GhostTable()
    for (let i = 1; i <= 100_000; i++) ghosts.add(hash(i), i <= 50_000 ? MAX_USES : 0, true, 1_000)
    const known = (from: number): number => Array.from({ length: 500 }, (_, i) => ghosts.take(hash(from + i))).filter(uses => uses > 0).length / 500
    expect(known(49_501)).to.be.above(0.8)
    expect(known(99_501)).to.be.above(0.9)
  })

  it('bring their uses back; if they were dropped for room, three quarters of them and one more', () => {
    const ghosts = new GhostTable()
    const back = (isDropped: boolean): number[] => [0, 1, 4, MAX_USES].map(uses => {
      ghosts.add(hash(1), uses, isDropped, 100)
      return ghosts.take(hash(1))
    })
    expect([back(true), back(false)]).to.deep.equal([[1, 2, 4, 13], [1, 1, 4, MAX_USES]])
  })

  it('bring fewer uses back after others have left', () => {
    const ghosts = new GhostTable()
    // the marks of four entries are one row
    for (let i = 1; i <= 5; i++) ghosts.add(hash(i), 8, true, 4)
    expect([1, 5].map(i => ghosts.take(hash(i)))).to.deep.equal([6, 7])
  })

  it('say by their return whether new entries need more room or less, unless they were removed or left long ago', () => {
    /** What becomes of the share when the last of `kind` comes back after `others` more have left. */
    const changeBy = (kind: Kind, others: number): number => {
      const ghosts = new GhostTable()
      for (let i = 1; i <= 1_000 + others; i++) ghosts.add(hash(i), ...(i <= 1_000 ? kind : REMOVED), 1_000)
      const before = ghosts.newShare
      ghosts.take(hash(1_000))
      return Math.round(100 * (ghosts.newShare - before))
    }
    expect([changeBy(DROPPED_NEW, 0), changeBy(DROPPED_PROVEN, 0), changeBy(REMOVED, 0), changeBy(DROPPED_NEW, 2_000)]).to.deep.equal([8, -2, 0, 0])
  })

  it('give new entries no more room than twice their part of the uses', () => {
    const ghosts = new GhostTable()
    for (let i = 1; i <= 10_000; i++) {
      for (let use = 0; use < 9; use++) ghosts.used(1)
      ghosts.add(hash(i), ...DROPPED_NEW, 1_000)
      ghosts.take(hash(i))
    }
    expect(ghosts.newShare).to.be.closeTo(0.2, 0.01)
  })

  it('leave room for new entries and for proven ones, whatever comes back', () => {
    for (const [kind, share] of [[DROPPED_NEW, 0.8], [DROPPED_PROVEN, 0.02]] as const) {
      const ghosts = new GhostTable()
      for (let i = 1; i <= 10_000; i++) {
        ghosts.add(hash(i), ...kind, 100)
        ghosts.take(hash(i))
      }
      expect(ghosts.newShare).to.equal(share)
    }
  })
})
