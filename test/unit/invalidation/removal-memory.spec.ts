import { expect } from 'chai'
import { RecentRemovals, RemovalLog, Tickets } from '../../../src/invalidation/removal-memory.js'
import { MAX_LOGGED_BYTES, MAX_LOGGED_REMOVALS, MAX_RECENT_REMOVALS, MAX_TICKETS, MISSED_MARGIN, REMOVALS_KEPT_FOR } from '../../../src/util/constants.js'
import { FakeClock } from '../../support/fake-clock.js'
import { announced, keys, textOf } from './fake-network.js'
import type { Removal } from '../../../src/rpc/wire/removal.js'

function start (): { clock: FakeClock, log: RemovalLog, missed: (elapsed: number) => string[] | 'all' } {
  const clock = new FakeClock()
  const log = new RemovalLog(clock)
  return {
    clock,
    log,
    missed: elapsed => {
      const removals = log.missedIn(elapsed)
      return removals === 'all' ? 'all' : removals.map(({ removal }) => textOf(removal))
    }
  }
}

const many = (count: number): Removal => keys(...Array.from({ length: count }, (_, i) => `${i}`))

describe('the log of removals', () => {
  it('has nothing to tell when nothing was removed, however long ago', () => {
    const { missed } = start()
    expect([missed(0), missed(1e9), missed(Infinity)]).to.deep.equal([[], [], []])
  })

  it('tells what came in the time asked for and two leases before it, oldest first, to the millisecond', () => {
    const { clock, log, missed } = start()
    log.add(announced(keys('a')))
    clock.jump(100)
    log.add(announced({ kind: 'tag', group: 'g', tag: 't' }))
    clock.jump(100)
    log.add(announced({ kind: 'all', group: 'g' }))
    clock.jump(MISSED_MARGIN)
    expect(missed(Infinity)).to.deep.equal(['a', 'tag t', 'all'])
    expect(missed(200)).to.deep.equal(['a', 'tag t', 'all'])
    expect(missed(199)).to.deep.equal(['tag t', 'all'])
    expect(missed(100)).to.deep.equal(['tag t', 'all'])
    expect(missed(99)).to.deep.equal(['all'])
    expect(missed(0)).to.deep.equal(['all'])
    clock.jump(1)
    expect(missed(0)).to.deep.equal([])
  })

  it('holds so many keys and tags, and not one more', () => {
    const { clock, log, missed } = start()
    log.add(announced(keys('first')))
    clock.jump(1)
    log.add(announced(many(MAX_LOGGED_REMOVALS - 1)))
    clock.jump(1)
    expect(missed(2)).to.have.length(2)
    log.add(announced({ kind: 'tag', group: 'g', tag: 'one too many' }))
    clock.jump(MISSED_MARGIN)
    expect(missed(Infinity)).to.equal('all')
    expect(missed(0)).to.deep.equal(['tag one too many'])
  })

  it('holds so many bytes of them, and forgets the older half of what is more', () => {
    const { clock, log, missed } = start()
    const long = (i: number): Removal => keys(`${i}`.padEnd(65_535, '.'))
    const fitting = Math.floor(MAX_LOGGED_BYTES / (2 * 65_535))
    for (let i = 0; i < fitting; i++) log.add(announced(long(i)))
    clock.jump(1)
    expect(missed(Infinity)).to.have.length(fitting)
    log.add(announced(long(fitting)))
    clock.jump(MISSED_MARGIN)
    expect(missed(Infinity)).to.equal('all')
    expect(missed(0)).to.have.length.within(1, fitting / 2)
  })

  it('holds nothing of a removal that is larger than all of it', () => {
    const { clock, log, missed } = start()
    log.add(announced(keys(...Array.from({ length: 200 }, (_, i) => `${i}`.padEnd(65_535, '.')))))
    expect(missed(0)).to.equal('all')
    clock.jump(1)
    log.add(announced(keys('next')))
    clock.jump(MISSED_MARGIN)
    expect(missed(0)).to.deep.equal(['next'])
  })

  it('says "all" to who was away when the first of what it dropped came, and since: that very moment included', () => {
    const { clock, log, missed } = start()
    log.add(announced(many(MAX_LOGGED_REMOVALS)))
    clock.jump(10)
    log.add(announced(keys('kept')))
    clock.jump(MISSED_MARGIN)
    expect(missed(9)).to.deep.equal(['kept'])
    expect(missed(10)).to.equal('all')
    expect(missed(11)).to.equal('all')
  })

  it('drops half when it is full, so that not every removal moves all the others', () => {
    const { clock, log, missed } = start()
    for (let i = 0; i <= MAX_LOGGED_REMOVALS; i++) {
      log.add(announced(keys(`${i}`)))
      clock.jump(1)
    }
    clock.jump(MISSED_MARGIN)
    expect(missed(MAX_LOGGED_REMOVALS / 2)).to.have.length(MAX_LOGGED_REMOVALS / 2)
    expect(missed(MAX_LOGGED_REMOVALS / 2 + 1)).to.equal('all')
  })

  it('holds nothing that is much older than anybody asks for: who was away for longer is told "all"', () => {
    const { clock, log, missed } = start()
    const [old, kept] = [announced(keys('old')), announced(keys('kept'))]
    log.add(old)
    clock.jump(REMOVALS_KEPT_FOR / 2)
    log.add(kept)
    clock.jump(REMOVALS_KEPT_FOR / 2)
    log.add(announced(keys('next')))
    expect(missed(Infinity)).to.deep.equal(['old', 'kept', 'next'])
    clock.jump(REMOVALS_KEPT_FOR / 5)
    log.add(announced(keys('last')))
    expect(missed(Infinity)).to.equal('all')
    expect(missed(REMOVALS_KEPT_FOR)).to.deep.equal(['kept', 'next', 'last'])
    expect([log.hasSince(old.ticket, () => false), log.hasSince(kept.ticket, () => false)]).to.deep.equal([true, false])
  })

  it('says whether such a removal came after another one; where that is not in it any more, that one did', () => {
    const { log } = start()
    const [first, second] = [announced(keys('a')), announced(keys('b'))]
    const names = (key: string) => (removal: Removal) => textOf(removal) === key
    log.add(first)
    log.add(second)
    expect(['a', 'b'].map(key => log.hasSince(first.ticket, names(key)))).to.deep.equal([false, true])
    expect(log.hasSince(second.ticket, names('b'))).to.equal(false)
    log.add(announced(many(MAX_LOGGED_REMOVALS)))
    expect(log.hasSince(first.ticket, names('c'))).to.equal(true)
  })
})

let ticket = 0

describe('removals that a node was told of lately', () => {
  it('concern what they name, in their group, from their own moment back', () => {
    const recent = new RecentRemovals()
    recent.note(keys('k', 'l'), ++ticket, 10)
    const may = (group: string, key: string, since: number): boolean => recent.mayHave(group, key, [], since)
    expect([may('g', 'k', 9), may('g', 'l', 10), may('g', 'k', 11), may('g', 'm', 0), may('other', 'k', 0)]).to.deep.equal([true, true, false, false, false])
  })

  it('by tag concern the values that have it; all of a group, every value of it', () => {
    const recent = new RecentRemovals()
    recent.note({ kind: 'tag', group: 'g', tag: 'red' }, ++ticket, 10)
    expect([recent.mayHave('g', 'k', ['blue', 'red'], 5), recent.mayHave('g', 'k', ['blue'], 5), recent.mayHave('g', 'red', [], 5), recent.mayHave('other', 'k', ['red'], 5)]).to.deep.equal([true, false, false, false])
    recent.note({ kind: 'all', group: 'g' }, ++ticket, 20)
    expect([recent.mayHave('g', 'k', [], 20), recent.mayHave('g', 'k', [], 21), recent.mayHave('other', 'k', [], 0)]).to.deep.equal([true, false, false])
  })

  it('are not taken for those of a group or a key with a name that only looks alike', () => {
    const recent = new RecentRemovals()
    recent.note({ kind: 'keys', group: 'a b', keys: ['c'] }, ++ticket, 10)
    recent.note({ kind: 'tag', group: 'a', tag: 'x' }, ++ticket, 10)
    recent.note({ kind: 'all', group: 'all' }, ++ticket, 10)
    expect([recent.mayHave('a', 'b c', [], 0), recent.mayHave('a', '#x', [], 0), recent.mayHave('a', 'x', [], 0), recent.mayHave('al', 'l', [], 0)]).to.deep.equal([false, false, false, false])
  })

  it('count from the last time that they were noted', () => {
    const recent = new RecentRemovals()
    recent.note(keys('k'), ++ticket, 10)
    recent.note(keys('k'), ++ticket, 30)
    expect([recent.mayHave('g', 'k', [], 20), recent.mayHave('g', 'k', [], 31)]).to.deep.equal([true, false])
  })

  it('that are not known any more, or were missed, may have been of anything', () => {
    const recent = new RecentRemovals()
    for (let i = 0; i < MAX_RECENT_REMOVALS + 10; i++) recent.note(keys(`k${i}`), ++ticket, i)
    expect([recent.mayHave('g', 'never', [], 9), recent.mayHave('g', 'never', [], 10), recent.mayHave('g', 'k10', [], 10), recent.mayHave('g', 'k10', [], 11)]).to.deep.equal([true, false, true, false])
    const last = MAX_RECENT_REMOVALS + 9
    expect(recent.mayHave('g', `k${last}`, [], last)).to.equal(true)
    recent.lose(last + 5)
    expect([recent.mayHave('other', 'never', [], last + 5), recent.mayHave('g', 'never', [], last + 6)]).to.deep.equal([true, false])
  })

  it('are forgotten in time: then any may have been of anything', () => {
    const recent = new RecentRemovals()
    recent.note(keys('old'), ++ticket, 10)
    recent.note(keys('k'), ++ticket, 20)
    recent.note(keys('next'), ++ticket, 10 + REMOVALS_KEPT_FOR)
    expect([recent.mayHave('g', 'never', [], 10), recent.mayHave('g', 'old', [], 5)]).to.deep.equal([false, true])
    recent.note(keys('last'), ++ticket, 15 + REMOVALS_KEPT_FOR)
    expect([recent.mayHave('g', 'never', [], 10), recent.mayHave('g', 'never', [], 11), recent.mayHave('g', 'k', [], 15)]).to.deep.equal([true, false, true])
  })

  it('are as many of the longest keys, and of those that are noted again and again', () => {
    const recent = new RecentRemovals()
    const long = (i: number): string => `${i}`.padEnd(65_000, '.')
    for (let i = 0; i < 1_000; i++) recent.note(keys(long(i)), ++ticket, i)
    for (let i = 0; i < 2 * MAX_RECENT_REMOVALS; i++) recent.note(keys('k'), ++ticket, 1_000)
    expect([recent.mayHave('g', 'never', [], 0), recent.mayHave('g', long(0), [], 0), recent.mayHave('g', long(0), [], 1), recent.mayHave('g', long(999), [], 999)]).to.deep.equal([false, true, false, true])
  })
})

/** As long as others may tell of it. */
const KEPT_FOR = REMOVALS_KEPT_FOR + MISSED_MARGIN

describe('tickets', () => {
  it('say once of each set that it is undone, also where they have grown, and anew of a set that is stored again', () => {
    const tickets = new Tickets(new FakeClock())
    const sets = Array.from({ length: 200 }, (_, i) => i + 1)
    for (const set of sets) {
      tickets.add(set, undefined, 'replacement')
      expect(tickets.undo(set)).to.equal(true)
    }
    expect(sets.filter(set => tickets.undo(set))).to.deep.equal([])
    tickets.add(1, undefined, 'replacement')
    expect(tickets.undo(1)).to.equal(true)
  })

  it('are known once they were added, with the work there is to wait for', () => {
    const tickets = new Tickets(new FakeClock())
    const work = Promise.resolve(5)
    expect([tickets.has(1), tickets.workOn(1), tickets.part(1)]).to.deep.equal([false, undefined, undefined])
    tickets.add(1, work)
    tickets.add(2)
    tickets.add(3, work, 'replacement')
    expect([tickets.has(1), tickets.has(2), tickets.has(3), tickets.has(4)]).to.deep.equal([true, true, true, false])
    expect([tickets.workOn(1), tickets.workOn(2)]).to.deep.equal([work, undefined])
    expect([tickets.part(1), tickets.part(3)]).to.deep.equal(['removal', 'replacement'])
  })

  it('say what came of the work when it is done, and keep nothing else of it', async () => {
    const tickets = new Tickets(new FakeClock())
    const work = Promise.resolve(5)
    tickets.add(1, work, 'replacement')
    await work
    expect(tickets.workOn(1)).not.to.equal(work)
    expect([await tickets.workOn(1), tickets.part(1)]).to.deep.equal([5, 'replacement'])
  })

  it('may be worked on again once the work has failed', async () => {
    const tickets = new Tickets(new FakeClock())
    const work = Promise.reject(new Error('nobody there'))
    tickets.add(1, work)
    expect(tickets.has(1)).to.equal(true)
    await work.catch(() => {})
    expect([tickets.has(1), tickets.workOn(1)]).to.deep.equal([false, undefined])
  })

  it('that are added again do not mind how the earlier work ends', async () => {
    const tickets = new Tickets(new FakeClock())
    const [first, failed, last] = [Promise.resolve(5), Promise.reject(new Error('nobody there')), new Promise<number>(() => {})]
    for (const work of [first, failed, last]) tickets.add(1, work)
    await Promise.allSettled([first, failed])
    expect(tickets.workOn(1)).to.equal(last)
  })

  it('are dropped when nobody speaks of them any more, and not before', () => {
    const clock = new FakeClock()
    const tickets = new Tickets(clock)
    tickets.add(1)
    clock.jump(KEPT_FOR - 1)
    tickets.add(2)
    expect(tickets.has(1)).to.equal(true)
    clock.jump(2)
    tickets.add(3)
    expect([tickets.has(1), tickets.has(2)]).to.deep.equal([false, true])
  })

  it('that are added again are as young as new ones', () => {
    const clock = new FakeClock()
    const tickets = new Tickets(clock)
    tickets.add(1)
    tickets.add(2)
    clock.jump(KEPT_FOR / 2)
    tickets.add(1)
    clock.jump(KEPT_FOR / 2 + 1)
    tickets.add(3)
    expect([tickets.has(1), tickets.has(2)]).to.deep.equal([true, false])
  })

  it('are no more than a limit, the oldest being dropped', () => {
    const tickets = new Tickets(new FakeClock())
    const work = new Promise<number>(() => {})
    for (let i = 0; i <= MAX_TICKETS; i++) tickets.add(i, i === 0 ? work : undefined)
    expect([tickets.has(0), tickets.has(1), tickets.has(MAX_TICKETS)]).to.deep.equal([false, true, true])
    // in the place of the one that was dropped
    tickets.add(-1)
    expect([tickets.has(1), tickets.has(-1), tickets.workOn(MAX_TICKETS), tickets.workOn(-1)]).to.deep.equal([false, true, undefined, undefined])
  })
})
