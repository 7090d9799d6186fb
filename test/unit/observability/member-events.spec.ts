import { expect } from 'chai'
import { MemberEvents } from '../../../src/observability/member-events.js'
import { FakeClock } from '../../support/fake-clock.js'

describe('the member events', () => {
  const one = (name: string): { name: string, id: string } => ({ name, id: `id of ${name}` })

  it('list the missing members, until the same one comes back, or a new one replaces it', async () => {
    const clock = new FakeClock()
    const events = new MemberEvents(clock)
    await clock.advance(60_000)
    for (const name of ['m1', 'm2', 'm3']) events.record('fail', one(name))
    await clock.advance(40_000)
    expect(events.record('join', one('m2'))).to.deep.equal({ name: 'm2', ago: 40_000 })
    expect(events.record('join', one('new'))).to.deep.equal({ name: 'm1', ago: 40_000 })
    expect(events.report().missing.map(({ name }) => name)).to.deep.equal(['m3'])
    events.record('dismiss', one('m3'))
    expect(events.record('join', one('another'))).to.equal(undefined)
    expect(events.report().missing).to.deep.equal([])
    expect(events.report().events.map(({ kind }) => kind)).to.deep.equal(['join', 'dismiss', 'join', 'join', 'fail', 'fail', 'fail'])
  })

  it('list the missing members, though another one is restarted gracefully', () => {
    const events = new MemberEvents(new FakeClock())
    events.record('fail', one('dead'))
    events.record('leave', one('m1'))
    expect([events.record('join', one('m1')), events.missing]).to.deep.equal([undefined, 1])
    expect(events.record('join', one('new'))?.name).to.equal('dead')
  })

  describe('with newcomers of weight 0', () => {
    const asker = (id: string): { name: string, id: string, weight: number } => ({ name: id, id, weight: 0 })
    let clock: FakeClock
    let events: MemberEvents
    beforeEach(() => {
      clock = new FakeClock()
      events = new MemberEvents(clock)
    })

    it('list the missing members again once a script has left, or has stayed without taking a ring position', async () => {
      events.record('fail', one('dead'))
      events.record('join', asker('script'))
      expect(events.missing).to.equal(0)
      events.record('leave', asker('script'))
      expect(events.missing).to.equal(1)
      events.record('join', asker('app'))
      await clock.advance(90_000)
      expect(events.report().missing.map(({ name }) => name)).to.deep.equal(['dead'])
    })

    it('list the missing members at once, though client-only members have come a moment before', async () => {
      events.record('join', asker('app'))
      await clock.advance(1)
      events.record('fail', one('store'))
      expect(events.missing).to.equal(1)
    })

    it('list nobody once the newcomer has a ring position of its own, but not that of a member that stops', async () => {
      events.record('fail', one('dead'))
      for (const name of ['heir', 'new']) events.record('join', asker(name))
      expect(events.onRing('heir', 'stopping')).to.equal(undefined)
      await clock.advance(60_000)
      expect(events.onRing('new', 'new')).to.deep.equal({ name: 'dead', ago: 60_000 })
      await clock.advance(60_000)
      expect(events.missing).to.equal(0)
    })

    for (const self of [false, true]) {
      for (const order of ['before', 'after']) {
        it(`list nobody where ${self ? 'this member' : 'a newcomer'} has waited, and takes a ring position ${order} the death is known`, async () => {
          if (self) events.onRing('new', undefined, self)
          else events.record('join', asker('new'))
          await clock.advance(3_000)
          if (order === 'before') events.onRing('new', 'new', self)
          events.record('fail', one('dead'))
          events.onRing('new', 'new', self)
          await clock.advance(100_000)
          expect(events.missing).to.equal(0)
        })
      }
    }

    it('list a member that dies right after a step of a deploy, but not one that is killed when its replacement has its position', () => {
      for (const id of ['old', 'older']) events.onRing(id, id)
      for (const id of ['heir', 'next heir']) events.record('join', asker(id))
      events.onRing('heir', 'old')
      events.record('leave', asker('old'))
      events.record('fail', one('dead'))
      events.record('fail', { name: 'older', id: 'older' })
      events.onRing('next heir', 'older')
      expect(events.report().missing.map(({ name }) => name)).to.deep.equal(['dead'])
    })

    it('list a replacement that dies before its predecessor has left', () => {
      events.onRing('old', 'old')
      events.record('join', asker('heir'))
      events.onRing('old', undefined)
      events.onRing('heir', 'old')
      events.record('fail', { name: 'heir', id: 'heir' })
      expect(events.missing).to.equal(1)
    })

    it('list nobody once a process has a ring position that crashed while it waited, and was started again', async () => {
      events.record('fail', one('dead'))
      for (const kind of ['join', 'fail'] as const) events.record(kind, asker('first try'))
      events.record('join', asker('second try'))
      events.onRing('second try', 'second try')
      await clock.advance(100_000)
      expect(events.missing).to.equal(0)
    })

    it('list the missing members, though another one is restarted gracefully and waits for a ring position', () => {
      events.record('fail', one('dead'))
      for (const kind of ['leave', 'join'] as const) events.record(kind, asker('again'))
      events.onRing('again', 'again')
      expect(events.missing).to.equal(1)
    })

    it('list nobody where a client-only member replaces another', async () => {
      events.record('fail', asker('app'))
      expect(events.record('join', asker('next'))?.name).to.equal('app')
      await clock.advance(100_000)
      expect(events.missing).to.equal(0)
    })
  })

  it('list nobody where another process has the name of the dead one already', () => {
    const events = new MemberEvents(new FakeClock())
    events.onRing('the older one', 'm1')
    events.record('fail', one('m1'))
    expect(events.missing).to.equal(0)
  })

  it('do not count the members found at the start as joining', async () => {
    const clock = new FakeClock()
    const events = new MemberEvents(clock)
    events.record('join', one('m1'))
    await clock.advance(60_000)
    events.record('join', one('m2'))
    expect(events.report().events.map(({ name }) => name)).to.deep.equal(['m2'])
  })
})
