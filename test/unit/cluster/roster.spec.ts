import { expect } from 'chai'
import { Roster } from '../../../src/cluster/roster.js'
import { MAX_MEMBERS } from '../../../src/util/constants.js'
import { A, B, C, record } from './view-fixture.js'

function start (mayJoin?: (id: string) => boolean): { roster: Roster, heard: string[] } {
  const heard: string[] = []
  const roster = new Roster({
    self: record(A),
    groups: new Map(),
    onMember: (kind, { peerId }) => { heard.push(`${kind} ${peerId.toString()}`) },
    onRing: () => { heard.push('ring') },
    mayJoin
  })
  return { roster, heard }
}

describe('who is on the ring of a node', () => {
  it('is this node, too, whose own `allow` list does not name it: else it would not give its share back when it stops', () => {
    const { roster } = start(id => id === B)
    for (const id of [A, B, C]) roster.apply({ kind: 'update', member: record(id, { weight: id === A ? 0 : 1, incarnation: 1 }) })
    expect([roster.view.get(A)?.weight, roster.view.ids]).to.deep.equal([0, [A, B]])
  })

  it('are not so many that were removed that nobody could have by hand: the first ones are forgotten', () => {
    const { roster } = start()
    for (let i = 0; i <= 10 * MAX_MEMBERS; i++) roster.exclude(`${i}`)
    expect(['0', '1', `${10 * MAX_MEMBERS}`].map(id => roster.isExcluded(id))).to.deep.equal([false, true, true])
  })
})
