import { expect } from 'chai'
import { MAX_STRANGERS, Strangers } from '../../../../src/cluster/membership/strangers.js'
import { Timers } from '../../../../src/cluster/membership/surroundings.js'
import { FakeClock } from '../../../support/fake-clock.js'
import { alive } from '../../../support/records.js'
import { seeded } from '../../../support/seeds.js'

/** @param outcome - how each dial ends */
function start (outcome: 'connected' | 'refused'): { clock: FakeClock, strangers: Strangers, calls: string[] } {
  const clock = new FakeClock()
  const calls: string[] = []
  const strangers = new Strangers({
    timers: new Timers(clock, seeded(4)),
    transport: {
      connect: async id => {
        calls.push(`connect ${id}`)
        return outcome
      },
      exchange: async id => { calls.push(`exchange ${id}`) }
    }
  })
  return { clock, strangers, calls }
}

describe('a peer that is known by hearsay', () => {
  it('is dialled once, asked for its table unless it sends that by itself, and then forgotten', async () => {
    const { clock, strangers, calls } = start('connected')
    for (const id of ['quiet', 'quiet', 'speaks']) strangers.introduce(alive(id))
    strangers.settle('speaks')
    await clock.advance(1_000)
    expect([calls, strangers.ids]).to.deep.equal([['connect quiet', 'connect speaks', 'exchange quiet'], []])
  })

  it('has the addresses of its newest record', () => {
    const { strangers } = start('connected')
    for (const incarnation of [1, 3, 2]) strangers.introduce({ ...alive('x', incarnation), addresses: [`/${incarnation}`] })
    expect(strangers.addressesOf('x')).to.deep.equal(['/3'])
  })

  it('is one of a limited number, and makes room when it is not found', async () => {
    const { clock, strangers, calls } = start('refused')
    for (let i = 0; i < 2 * MAX_STRANGERS; i++) strangers.introduce(alive(`x${i}`))
    expect(strangers.size).to.equal(MAX_STRANGERS)
    await clock.advance(1_000)
    expect([calls.length, strangers.size]).to.deep.equal([MAX_STRANGERS, 0])
  })
})
