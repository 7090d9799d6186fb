import { expect } from 'chai'
import { timelineOf } from '../../../../src/integrations/http-server/dashboard/timeline.js'
import type { MemberEvent } from '../../../../src/rpc/wire/figures.js'
import type { ReceivedNews } from '../../../../src/integrations/http-server/dashboard/timeline.js'

const NOW = 1e12
const report = (events: Array<[MemberEvent['kind'], string, number]>, missing: Array<[string, number]> = []): ReceivedNews => ({
  at: NOW, news: { door: '', events: events.map(([kind, name, ago]) => ({ kind, name, id: `id of ${name}`, ago: ago * 1_000 })), missing: missing.map(([name, ago]) => ({ name, id: `id of ${name}`, ago: ago * 1_000 })), holdings: [] }
})
const present = ['a', 'b'].map(name => ({ name, peerId: `id of ${name}` })) as never

describe('what happened in a cluster', () => {
  it('is what all members saw, once', () => {
    const { marks, missing } = timelineOf([report([['fail', 'm2', 12], ['leave', 'm3', 400]], [['m2', 12]]), report([['fail', 'm2', 9]], [['m2', 9]]), report([])], present)
    expect(marks.map(({ kind, name, at }) => [kind, name, (NOW - at) / 1_000])).to.deep.equal([['fail', 'm2', 12], ['leave', 'm3', 400]])
    expect(missing.map(({ name }) => name)).to.deep.equal(['m2'])
  })

  it('has a deploy in one line', () => {
    const events = Array.from({ length: 6 }, (_, i) => [['leave', `m${i}`, 300 - 20 * i], ['join', `n${i}`, 290 - 20 * i]] as Array<[MemberEvent['kind'], string, number]>).flat()
    const { marks } = timelineOf([report([...events, ['fail', 'x', 250]])], present)
    expect(marks.map(({ kind, count }) => [kind, count])).to.deep.equal([['deploy', 6], ['fail', undefined]])
    expect(marks[0]!.at - marks[0]!.since!).to.equal(110_000)
    expect(timelineOf([report([['leave', 'm1', 500], ['join', 'm1', 20]])], present).marks).to.have.length(2)
  })

  it('does not count a member that left as dead, even if some members missed its departure', () => {
    const { marks, missing } = timelineOf([report([['leave', 'm2', 12]]), report([['fail', 'm2', 6], ['fail', 'm3', 5]], [['m2', 6], ['m3', 5]]), report([['leave', 'm3', 90], ['join', 'm3', 60]])], present)
    expect(marks.flatMap(({ kind, name }) => kind === 'fail' ? name : [])).to.deep.equal(['m3'])
    expect(missing.map(({ name }) => name)).to.deep.equal(['m3'])
  })

  it('does not count a member as missing that is back, or was dismissed', () => {
    const { missing, dismissed } = timelineOf([report([], [['a', 50], ['m5', 80], ['m6', 70]]), report([['dismiss', 'm5', 10]])], present)
    expect(missing.map(({ name }) => name)).to.deep.equal(['m6'])
    expect([...dismissed]).to.deep.equal(['id of m5'])
  })
})
