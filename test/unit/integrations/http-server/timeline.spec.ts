import { expect } from 'chai'
import { timelineOf } from '../../../../src/integrations/http-server/dashboard/timeline.js'

/** Takes each member's events as `KIND NAME SECONDS-AGO, …`. Returns the marks in that form, and the missing names. */
function merged (...reports: string[]): string[] {
  const { marks, missing } = timelineOf(reports.map(report => {
    const events = report.split(', ').map(event => event.split(' '))
      .map(([kind, name, ago]) => ({ kind, name, id: name, ago: Number(ago) * 1_000 }))
    return { at: 0, news: { events, missing: events.filter(({ kind }) => kind === 'fail') } as never }
  }), [{ name: 'present', peerId: '' } as never])
  return [marks.map(({ kind, name, at }) => `${kind} ${name} ${-at / 1_000}`), missing.map(({ name }) => name)]
    .map(list => list.join(', '))
}

describe('the timeline of a cluster', () => {
  it('has each event once, however many members saw it, and does not take one restart for a deploy', () => {
    expect(merged('fail a 12, leave b 40, join b 30', 'fail a 9'))
      .to.deep.equal(['fail a 12, leave b 40, join b 30', 'a'])
  })

  it('does not count a member that left as dead, even if some members missed its departure', () => {
    expect(merged('leave a 12', 'fail a 6, fail b 5', 'leave b 90, join b 60'))
      .to.deep.equal(['fail b 5, leave b 90, leave a 12, join b 60', 'b'])
  })

  it('does not count a member as missing that is back, or was dismissed', () => {
    expect(merged('fail present 50, fail a 80, fail b 70', 'dismiss a 10')[1]).to.equal('b')
  })
})
