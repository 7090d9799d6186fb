import { expect } from 'chai'
import { MISSED_MARGIN } from '../../../../src/util/constants.js'
import { elapsedSince, isTimeLost, Judge, Removed } from '../../../../src/transfer/folder/runs.js'
import type { EndedRun, Run } from '../../../../src/transfer/folder/runs.js'

const HOUR = 3_600_000

function ended (id: string, began: number, end: number, more: Partial<EndedRun> = {}): EndedRun {
  return { id, began, ended: end, others: [], removals: [], completeFor: Infinity, groups: [], at: { time: 1_000 * end, uptime: 1_000 * end }, ...more }
}

function doubt (run: EndedRun, { others = [], ended = [], told = [], hasStrangers = false }: { others?: Run[], ended?: EndedRun[], told?: string[], hasStrangers?: boolean } = {}): string | undefined {
  return new Judge({ runs: [run, ...ended, ...others], ended: [run, ...ended], hasReported: id => told.includes(id), hasStrangers }).doubtOf(run)
}

describe('values of a process that has ended', () => {
  it('are valid when it was the last one', () => {
    expect(doubt(ended('a', 1, 2))).to.equal(undefined)
    expect(doubt(ended('b', 2, 4), { ended: [ended('a', 1, 3)] })).to.equal(undefined)
  })

  it('are doubtful when another one ran longer, was killed, and cannot say what it removed', () => {
    expect(doubt(ended('a', 1, 3), { others: [{ id: 'b', began: 2 }] })).to.equal('unreported')
    expect(doubt(ended('a', 1, 3), { others: [{ id: 'b', began: 4 }] })).to.equal('unreported')
    expect(doubt(ended('a', 1, 3, { others: ['elsewhere'] }), { told: ['elsewhere'] })).to.equal('unknown')
  })

  it('are doubtful when a member is there that leaves no marks: others may have run next to it before', () => {
    expect(doubt(ended('a', 1, 3), { hasStrangers: true })).to.equal('unknown')
  })

  it('are doubtful when the two had declared each other dead for longer than the other one remembers', () => {
    for (const [ago, expected] of [[4_000, undefined], [4_001, 'unknown']] as const) {
      expect(doubt(ended('a', 1, 4, { lost: [['b', ago]] }), { ended: [ended('b', 2, 3, { completeFor: 4_000 })] })).to.equal(expected)
      expect(doubt(ended('a', 1, 4, { lost: [['b', ago - 1_000]] }), { ended: [ended('b', 2, 5, { completeFor: 4_000 })] })).to.equal(expected)
    }
  })

  it('are doubtful when it never met another one, which does not remember all the time that both ran', () => {
    const since = { time: 1_000, uptime: 1_000 }
    for (const [runs, completeFor, expected] of [[[], 2_000, undefined], [[], 1_999, 'unknown'], [['2.b'], 1_999, undefined], [['0.b'], 1_999, 'unknown']] as const) {
      expect(doubt(ended('a', 2, 900, { met: { since, lives: runs } }), { ended: [ended('b', 2, 3, { completeFor })] })).to.equal(expected)
    }
  })

  it('are valid when it is running and reports its removals', () => {
    expect(doubt(ended('a', 1, 3, { others: ['b'] }), { others: [{ id: 'b', began: 2 }], told: ['b'] })).to.equal(undefined)
  })

  it('are valid when it has ended, too, and remembers all that was removed since', () => {
    expect(doubt(ended('a', 1, 3, { others: ['b'] }), { ended: [ended('b', 2, 4)] })).to.equal(undefined)
    expect(doubt(ended('a', 1, 3, { others: ['b'] }), { ended: [ended('b', 2, 8, { completeFor: 4_000 })] })).to.equal('unknown')
  })

  it('are doubtful when its clock disagrees with that of a process that ran longer: it is another machine\'s', () => {
    expect(doubt(ended('a', 1, 3), { ended: [ended('b', 2, 4, { at: { time: 4_000, uptime: 4_000 + HOUR } })] })).to.equal('unknown')
  })

  it('are doubtful when the next process has the id of one that was killed', () => {
    expect(doubt(ended('a', 1, 3), { others: [{ id: 'b', began: 2 }, { id: 'b', began: 4 }], told: ['b'] })).to.equal('unknown')
  })

  it('are of no use when somebody has run since: that one restored them', () => {
    expect(doubt(ended('a', 1, 2), { ended: [ended('b', 3, 4)] })).to.equal('superseded')
  })
})

describe('removals that others heard of', () => {
  const removals = [
    { ticket: 1, removal: { kind: 'keys', group: 'g', keys: ['k'] } },
    { ticket: 2, removal: { kind: 'tag', group: 'g', tag: 't' } },
    { ticket: 3, removal: { kind: 'all', group: 'all' } }
  ] as const
  const removed = new Removed([ended('b', 1, 5, { removals })])
  const has = (group: string, key: string, tags: string[] = [], heard: number[] = [], run = ended('a', 1, 4)): boolean => removed.has(group, { key, tags }, run, new Set(heard))

  it('concern a value by its key, by a tag, and by its group', () => {
    expect([has('g', 'k'), has('g', 'other', ['t']), has('all', 'whatever')]).to.deep.equal([true, true, true])
    expect([has('g', 'other'), has('other', 'k', ['t'])]).to.deep.equal([false, false])
  })

  it('do not concern a value that came after them', () => {
    expect([has('g', 'k', [], [1]), has('g', 'k', ['t'], [1])]).to.deep.equal([false, true])
  })

  it('do not concern what a process had that ended later: it was notified of them, unless the other one was still a member to it, or was declared dead', () => {
    expect(has('g', 'k', [], [], ended('a', 1, 6))).to.equal(false)
    expect(has('g', 'k', [], [], ended('a', 1, 6, { others: ['b'] }))).to.equal(true)
    expect(has('g', 'k', [], [], ended('a', 1, 6, { lost: [['b', 1]] }))).to.equal(true)
  })

  it('concern what a process had that ended first, also those from long before it began: it may have taken over an older value', () => {
    const before = new Removed([ended('b', 1, 5, { removals, removedAgo: [HOUR, HOUR, HOUR] })])
    for (const runs of [['1.b'], []]) {
      const run = ended('a', 2, 4, { met: { since: { time: 2_000, uptime: 2_000 }, lives: runs } })
      expect(before.has('g', { key: 'k', tags: [] }, run, new Set())).to.equal(true)
    }
  })

  it('concern what a process had that never met the other one, but for those from before it began', () => {
    const run = ended('a', 4, 900, { met: { since: { time: 4_000, uptime: 4_000 }, lives: [] } })
    for (const [ago, expected] of [[1_000 + MISSED_MARGIN, true], [1_001 + MISSED_MARGIN, false]] as const) {
      expect(new Removed([ended('b', 1, 5, { removals, removedAgo: [ago, 0, 0] })]).has('g', { key: 'k', tags: [] }, run, new Set())).to.equal(expected)
    }
  })
})

describe('the time since a process ended', () => {
  it('is what the clock says, or what the machine has run since where the clock was set back', () => {
    const then = { time: 10 * HOUR, uptime: HOUR }
    expect(elapsedSince(then, { time: 12 * HOUR, uptime: 3 * HOUR })).to.equal(2 * HOUR)
    expect(elapsedSince(then, { time: 9 * HOUR, uptime: 3 * HOUR })).to.equal(2 * HOUR)
    // the machine was started anew
    expect(elapsedSince(then, { time: 11 * HOUR, uptime: HOUR / 2 })).to.equal(HOUR)
  })

  it('is lost by a reboot with a clock that was set back, and not by a move to a younger machine', () => {
    const then = { time: 10 * HOUR, uptime: HOUR }
    expect([9 * HOUR, 10 * HOUR + 1].map(time => isTimeLost(then, { time, uptime: HOUR / 2 }))).to.deep.equal([true, false])
  })
})
