// Clients that are frozen most of the time, or hear of no removal because they have no lease.

import { expect } from 'chai'
import { ClientFleet } from '../../support/sim/client-fleet.ts'
import { simulateIdleFleet } from '../../support/sim/idle-fleet.ts'
import { SETTLED, expectOutcome } from '../../support/sim/scenario.ts'
import type { World } from '../../support/sim/scenario.ts'
import type { SimNode } from '../../support/sim/sim-node.ts'

/** SEEDS=n makes so many runs. Four have one and two stores, with names and without. */
const COUNT = Number(process.env['SEEDS'] ?? 4)

describe('clients that are frozen most of the time', function () {
  this.timeout(0)

  for (const [fault, title] of [
    ['pause', 'the stores pause'], ['deploy', 'a store is replaced'], ['kill', 'a store is killed']
  ] as const) {
    it(`cost no value and no wait, and read nothing outdated, if ${title}`, async () => {
      for (let seed = 0; seed < COUNT; seed++) {
        expect(await simulateIdleFleet(seed, fault), `seed ${seed}`).to.deep.equal([])
      }
    })
  }
})

describe('a client that needs a lease', () => {
  it('serves no copy until the owners have confirmed it, and goes on asking', async () => {
    const fleet = new ClientFleet()
    await fleet.start(0)
    fleet.addClient()
    const { membership, group } = fleet.clients[0] as SimNode
    const takeLease = membership.takeLease.bind(membership)
    const hasCopy = async (): Promise<boolean> => {
      await fleet.run(SETTLED)
      await fleet.duration(group.get('k'))
      return group.peek('k') !== undefined
    }
    membership.takeLease = async lease => lease === 'none' && takeLease(lease)
    expect(await hasCopy()).to.equal(false)
    membership.takeLease = takeLease
    expect(await hasCopy()).to.equal(true)
  })
})

describe('the only store', () => {
  const expectNoStaleRead = (script: (world: World) => Promise<void>): Promise<void> =>
    expectOutcome({ guardsAgainst: 'stale read', script }, 1, 'no violation')

  it('serves nothing that another store has removed during its freeze, of which only a client knows', () =>
    expectNoStaleRead(async world => {
      const [store, other, client] = [world.process(), world.process(), world.process(undefined, { isClient: true })]
      await world.start(store, client)
      await client.get(world.keys)
      const wake = store.freeze()
      other.start()
      await client.join(other)
      await world.wait(2 * SETTLED)
      await other.remove(world.keys)
      world.cut(store, other)
      wake()
      await store.expectCurrent(world.keys)
    }))
})
