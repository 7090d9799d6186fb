// Counts the requests and connections that a change of the ring causes.

import { expect } from 'chai'
import { PULL } from '../../src/rpc/messages/transfer.js'
import { TAKE_OVER_WINDOW } from '../../src/util/time-windows.js'
import { countRequests } from '../support/sim/requests.js'
import { SETTLED, expectOutcome, type Process, type World } from '../support/sim/scenario.js'

const SIZE = 12
const CHANGES: Record<string, (world: World, member: Process) => Promise<void> | void> = {
  joins: (world, member) => { world.process().start(member) },
  leaves: (_world, member) => member.leave(),
  crashes: (_world, member) => { member.crash() }
}

describe('members that keep their positions do not ask each other for values', () => {
  for (const [name, change] of Object.entries(CHANGES)) {
    it(`when another one ${name}`, () => expectOutcome({
      guardsAgainst: 'stale read',
      async script (world) {
        const [reader, other] = await world.cluster(SIZE)
        await world.wait(TAKE_OVER_WINDOW + SETTLED)
        const requests = await countRequests(async () => {
          await change(world, other)
          await world.wait(SETTLED)
          await reader.expectCurrent(world.keys)
        }, new Set([PULL]))
        expect(requests).to.be.at.most(2 * SIZE)
      }
    }, 1, 'no violation'))
  }
})

describe('a newcomer without keys', () => {
  it('is not dialled at once by all members that hold values or hear of a removal', () => expectOutcome({
    guardsAgainst: 'stale read',
    async script (world) {
      const members = await world.cluster(SIZE)
      const [owner] = members
      await owner.get(world.keys)
      const newcomer = world.process(undefined, { isClient: true })
      newcomer.start()
      for (const member of members.slice(1)) member.hearOf(newcomer)
      await owner.remove(owner.ownKeys)
      expect(members.flatMap(({ id }) => world.network.endsBetween(id, newcomer.id))).to.have.length(0)
    }
  }, 1, 'no violation'))
})
