import { expect } from 'chai'
import { MISSED_MARGIN } from '../../../src/util/constants.js'
import { RecentRemovals } from '../../../src/invalidation/removal-memory.js'
import { TakeOverCheck } from '../../../src/transfer/take-over-check.js'
import { FakeClock } from '../../support/fake-clock.js'
import { fakeLog } from '../../support/fake-log.js'
import { FakeNetwork, announced, keys } from './fake-network.js'
import type { Announced } from '../../../src/rpc/wire/removal.js'

/** This member owns the keys since time 0, and has heard of these removals since. b, the former owner, has heard of what `heard` says. */
function start (heard: () => Promise<Announced[] | 'all'>, ...known: Announced[]): { recent: RecentRemovals, network: FakeNetwork, clock: FakeClock, mayTake: (key: string, ...tags: string[]) => Promise<boolean> } {
  const [clock, network, recent] = [new FakeClock(), new FakeNetwork('me', 'b'), new RecentRemovals()]
  clock.jump(10)
  for (const { ticket, removal } of known) recent.note(removal, ticket, 5)
  network.onCatchUp = heard
  const check = new TakeOverCheck({ network, recent, clock, log: fakeLog() })
  return { recent, network, clock, mayTake: async (key, ...tags) => (await check.of('b', 'g', key, 0, 500))?.(tags) === true }
}

describe('second copies of a group', () => {
  it('are up to date all at once only while nothing of that group was removed lately, and nothing was missed', () => {
    const [clock, recent] = [new FakeClock(), new RecentRemovals()]
    const check = new TakeOverCheck({ network: new FakeNetwork('me', 'b'), recent, clock, log: fakeLog() })
    for (const { ticket, removal } of [announced(keys('k')), announced({ kind: 'tag', group: 'g', tag: 't' }), announced({ kind: 'all', group: 'g' })]) {
      recent.note(removal, ticket, clock.now())
      clock.jump(MISSED_MARGIN)
      expect([check.areAllUpToDate('g'), check.areAllUpToDate('other')]).to.deep.equal([false, true])
      clock.jump(1)
      expect(check.areAllUpToDate('g')).to.equal(true)
    }
    recent.lose(clock.now())
    expect(check.areAllUpToDate('g')).to.equal(false)
  })
})

describe('the value of a former owner', () => {
  const [k, l, tag] = [announced(keys('k')), announced(keys('l')), announced({ kind: 'tag', group: 'g', tag: 't' })]

  it('may be taken over where that member has heard of each removal there was: it is asked once for all keys', async () => {
    const { network, mayTake } = start(async () => [l, tag, k], k, l, tag)
    expect(await Promise.all([mayTake('k', 't'), mayTake('l'), mayTake('never removed')])).to.deep.equal([true, true, true])
    expect(network.done).to.have.length(1)
  })

  it('may not where it has not heard of one, of the key or of a tag that the value has', async () => {
    const { network, mayTake } = start(async () => [l], k, l, tag)
    expect([await mayTake('k'), await mayTake('l'), await mayTake('l', 't'), await mayTake('k')]).to.deep.equal([false, true, false, false])
    expect(network.done).to.have.length(1)
  })

  it('may not where it has yet to hear of what this one confirmed just before it owned the key', async () => {
    for (const [ago, may] of [[MISSED_MARGIN, false], [MISSED_MARGIN + 1, true]] as const) {
      const { recent, mayTake } = start(async () => [])
      recent.note(k.removal, k.ticket, -ago)
      expect(await mayTake('k')).to.equal(may)
    }
  })

  it('is asked about anew where one of its tags was removed since, once its tags are known', async () => {
    const [clock, network, recent] = [new FakeClock(), new FakeNetwork('me', 'b'), new RecentRemovals()]
    const check = new TakeOverCheck({ network, recent, clock, log: fakeLog() })
    network.onCatchUp = async () => []
    await check.heardBy('b')
    await clock.advance(1_000)
    recent.note(tag.removal, tag.ticket, clock.now())
    network.onCatchUp = async () => [tag]
    const mayTake = async (...known: string[]): Promise<boolean | undefined> => (await check.of('b', 'g', 'k', 0, 500, known))?.(['t'])
    expect([await mayTake(), await mayTake('t')]).to.deep.equal([false, true])
  })

  it('is asked about anew where there was a removal since', async () => {
    const { recent, network, clock, mayTake } = start(async () => [k], k)
    expect(await mayTake('k')).to.equal(true)
    clock.jump(5)
    recent.note(l.removal, l.ticket, clock.now())
    network.onCatchUp = async () => [k, l]
    const taken = mayTake('l')
    await clock.advance(200)
    expect([await taken, network.done.length]).to.deep.equal([true, 2])
  })

  it('may not be taken over where it cannot say, or cannot be asked, or nobody knows what was removed', async () => {
    const unknown = start(async () => [k], k)
    unknown.recent.lose(1)
    const cases = [start(async () => 'all', k), start(() => Promise.reject(new Error('no stream')), k), unknown]
    expect(await Promise.all(cases.map(({ mayTake }) => mayTake('k')))).to.deep.equal([false, false, false])
  })
})

describe('what a member tells with many values', () => {
  it('is what was removed lately and has not been told, or nothing where that is too much', () => {
    const [clock, recent] = [new FakeClock(), new RecentRemovals()]
    const check = new TakeOverCheck({ network: new FakeNetwork('me'), recent, clock, log: fakeLog() })
    const remove = (ticket: number): void => { recent.note({ kind: 'keys', group: 'g', keys: [`${ticket}`] }, ticket, clock.now()) }
    remove(1)
    clock.jump(60_000)
    remove(2)
    remove(3)
    const told = check.heardLately(0)
    expect(told).to.deep.equal({ tickets: [3, 2], count: 3 })
    remove(4)
    expect(check.heardLately(told?.count ?? 0)?.tickets).to.deep.equal([4])
    for (let ticket = 5; ticket < 2_000; ticket++) remove(ticket)
    expect(check.heardLately(0)).to.equal(undefined)
  })
})
