import { expect } from 'chai'
import { Roster } from '../../../src/cluster/roster.js'
import { MAX_MEMBERS } from '../../../src/util/constants.js'
import { FakeClock, settled } from '../../support/fake-clock.js'
import { A, B, C, record } from './view-fixture.js'
import { tagOf } from '../../../src/cluster/group-terms.js'
import type { RosterInit } from '../../../src/cluster/roster.js'

function start (mayJoin?: (id: string) => boolean, groups: RosterInit['groups'] = new Map()): { roster: Roster, heard: string[] } {
  const heard: string[] = []
  const roster = new Roster({
    self: record(A),
    clock: new FakeClock(),
    groups,
    onMember: (kind, { peerId }) => { heard.push(`${kind} ${peerId.toString()}`) },
    onRing: () => { heard.push('ring') },
    mayJoin
  })
  return { roster, heard }
}

describe('who is on the ring of a node', () => {
  it('has a group go through its values only when others own them: a member that joins begins its groups a moment later', async () => {
    let changes = 0
    const group = { onRingChange: () => { changes++ } }
    const { roster, heard } = start(undefined, new Map([['g', group]]) as unknown as RosterInit['groups'])
    roster.past.start()
    const join = async (incarnation: number, groups: string): Promise<number> => {
      roster.apply({ kind: 'update', member: record(B, { incarnation, groups }) })
      await settled()
      return changes
    }
    expect([await join(1, ''), await join(2, tagOf('g'))]).to.deep.equal([0, 1])
    expect(heard).to.deep.equal([`join ${B}`, 'ring', 'ring'])
    roster.past.stop()
  })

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
