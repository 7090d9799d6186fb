import { expect } from 'chai'
import { MemberEvents } from '../../../src/metrics/member-events.js'
import { FakeClock } from '../../support/fake-clock.js'

describe('what a member remembers of the others', () => {
  const one = (name: string): { name: string, id: string } => ({ name, id: `id of ${name}` })

  it('is who is missing, until the same one comes back, or a new one takes its place', async () => {
    const clock = new FakeClock()
    const events = new MemberEvents(clock)
    await clock.advance(60_000)
    for (const name of ['m1', 'm2', 'm3']) events.note('fail', one(name))
    await clock.advance(40_000)
    expect(events.note('join', one('m2'))).to.deep.equal({ name: 'm2', ago: 40_000 })
    expect(events.note('join', one('new'))).to.deep.equal({ name: 'm1', ago: 40_000 })
    expect(events.tell().missing.map(({ name }) => name)).to.deep.equal(['m3'])
    events.note('dismiss', one('m3'))
    expect(events.note('join', one('another'))).to.equal(undefined)
    expect(events.tell().missing).to.deep.equal([])
    expect(events.tell().events.map(({ kind }) => kind)).to.deep.equal(['join', 'dismiss', 'join', 'join', 'fail', 'fail', 'fail'])
  })

  it('is who is missing, though another one is restarted in order', () => {
    const events = new MemberEvents(new FakeClock())
    events.note('fail', one('dead'))
    events.note('leave', one('m1'))
    expect([events.note('join', one('m1')), events.missing]).to.deep.equal([undefined, 1])
    expect(events.note('join', one('new'))?.name).to.equal('dead')
  })

  it('does not say of those whom it finds when it starts that they came', async () => {
    const clock = new FakeClock()
    const events = new MemberEvents(clock)
    events.note('join', one('m1'))
    await clock.advance(60_000)
    events.note('join', one('m2'))
    expect(events.tell().events.map(({ name }) => name)).to.deep.equal(['m2'])
  })
})
