import { expect } from 'chai'
import { Waits } from '../../../../src/usage/waits.js'
import { History } from '../../../../src/integrations/http-server/dashboard/history.js'
import { NO_FIGURES } from '../../../support/group-figures.js'
import type { Figures } from '../../../../src/rpc/wire/figures.js'

/** A member that has counted so many gets, half of them from its memory, `uptime` milliseconds after its start, and noted some before. */
function figuresOf (gets: number, { uptime = 1e6, past = [], waits = [] }: { uptime?: number, past?: Array<{ ago: number, gets: number }>, waits?: Figures['waits'] } = {}): Figures {
  return {
    version: '',
    runtime: '',
    process: { uptime, cached: 100, maxBytes: 0, rss: 0, members: 1, delay: 0, cpu: 0, recentSlow: 0, news: 0 },
    waits,
    hottest: [],
    held: [],
    groups: [{ ...NO_FIGURES, gets, mainHits: gets / 2 }],
    past: past.map(({ ago, gets }) => ({ ago, gets, hits: gets / 2, loads: 0, loadErrors: 0, peerErrors: 0, cached: 50, waits: [] }))
  }
}

describe('the history of a cluster', () => {
  it('has the ten minutes before somebody looked, of members that noted them at different times', () => {
    const history = new History()
    const now = Date.now()
    // 100 gets a second, and 10 a second since five minutes ago
    const steady = (offset: number): Array<{ ago: number, gets: number }> => Array.from({ length: 60 }, (_, i) => ({ ago: (60 - i) * 10_000 - offset, gets: i * 1_000 }))
    history.addPast('a', figuresOf(59_000 + 1_000, { past: steady(0) }), now)
    history.addPast('b', figuresOf(59_000 + 300, { past: steady(7_000) }), now)
    history.addPast('c', figuresOf(3_000, { past: Array.from({ length: 30 }, (_, i) => ({ ago: (30 - i) * 10_000, gets: i * 100 })) }), now)
    const { at, gets, cached } = history.columns()
    expect(at.length).to.be.within(59, 60)
    expect(gets[10]).to.be.closeTo(200, 1)
    expect(gets.at(-5)).to.be.closeTo(210, 1)
    expect(cached.at(-5)).to.equal(150)
    expect(history.curves()['c']?.filter(rate => rate !== null).every(rate => Math.abs(rate - 10) < 0.1)).to.equal(true)
  })

  it('counts the past of a member once, even if it was declared dead and is back', () => {
    const history = new History()
    for (let i = 0; i < 2; i++) history.addPast('a', figuresOf(60_000, { past: [{ ago: 600_000, gets: 0 }] }), Date.now())
    expect(history.columns().gets[10]).to.equal(100)
  })

  it('has what each second brought, and how long callers waited', () => {
    const history = new History()
    const [tenth, slow] = [10, 40]
    const before = figuresOf(1_000, { waits: [[tenth, 5]] })
    const figures = figuresOf(1_200, { uptime: 1e6 + 2_000, waits: [[tenth, 95], [slow, 10]] })
    history.add(Date.now(), new Map([['a', { before, figures }], ['new', { figures }]]))
    expect(history.latest).to.deep.include({ gets: 100, hits: 50, cached: 100, median: 0, p99: Waits.timeOf(slow) })
    expect(history.columns().at.length).to.equal(1)
  })

  it('counts the extra loads of a deploy', () => {
    const history = new History()
    const now = Date.now()
    const loaded = (loads: number, second: number): Figures => ({ ...figuresOf(0, { uptime: second * 1_000 }), groups: [{ ...NO_FIGURES, loads }] })
    let loads = 0
    for (let i = 0; i < 100; i++) {
      const before = loaded(loads, i)
      loads += i >= 50 && i < 60 ? 25 : 5
      history.add(now + i * 1_000, new Map([['a', { before, figures: loaded(loads, i + 1) }]]))
    }
    expect(history.extraLoads(now + 50_000, now + 70_000)).to.equal(200)
    expect(history.extraLoads(now - 50_000, now)).to.equal(undefined)
  })

  it('ends after ten minutes', () => {
    const history = new History()
    const now = Date.now()
    for (let i = 0; i < 700; i++) history.add(now + i * 1_000, new Map([['a', { before: figuresOf(i), figures: figuresOf(i + 5, { uptime: 1e6 + 1_000 }) }]]))
    expect(history.columns().at.length).to.equal(601)
    expect(history.curves()['a']).to.have.length(60)
  })
})
