// Counts how often the members of a cluster ask each other for values after a change of the ring.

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
