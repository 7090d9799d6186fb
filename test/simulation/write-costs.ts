// Counts the requests that each kind of write causes in a whole cluster.

import { expect } from 'chai'
import { countRequests } from '../support/sim/requests.ts'
import { SETTLED, expectOutcome, type Process } from '../support/sim/scenario.ts'

type Write = (writer: Process, keys: string[]) => Promise<void>

const WRITES: Record<string, Write> = {
  remove: (writer, keys) => writer.remove(keys),
  expire: (writer, keys) => writer.expire(keys),
  removeByTag: writer => writer.removeByTag(),
  expireByTag: writer => writer.expireByTag(),
  'cache.removeByTag': writer => writer.removeByTagEverywhere(),
  clear: writer => writer.clear(),
  // last, because its value lacks the tag
  set: (writer, keys) => writer.set(keys)
}

/**
 * Depending on when a frozen member wakes, it and the remover may notify everybody once more: in up to three rounds.
 */
const EXTRA_ROUNDS = 3

/** For each kind of write, the requests for each other member. */
async function costsAmong (size: number, isOneFrozen: boolean): Promise<Map<string, number>> {
  const costs = new Map<string, number>()
  await expectOutcome({
    guardsAgainst: 'stale read',
    async script (world) {
      const members = await world.cluster(size)
      const keys = world.keys.slice(0, 1)
      const [writer, frozen] = members.filter(member => !member.owns(keys[0] as string)) as [Process, Process]
      for (const [name, write] of Object.entries(WRITES)) {
        // so that it holds leases of many members
        await frozen.get(world.keys)
        const requests = await countRequests(async () => {
          const wake = isOneFrozen ? frozen.freeze() : undefined
          await write(writer, keys)
          if (wake === undefined) return
          wake()
          await world.wait(SETTLED)
        })
        costs.set(name, requests / (size - 1))
        await frozen.expectCurrent(keys)
      }
    }
  }, 1, 'no violation')
  return costs
}

export function testWriteCosts (size: number, isOneFrozen: boolean): void {
  it(`from 8 to ${size} members, of which ${isOneFrozen ? 'one' : 'none'} is frozen`, async () => {
    const [few, many] = [await costsAmong(8, isOneFrozen), await costsAmong(size, isOneFrozen)]
    for (const [name, cost] of few) {
      expect(many.get(name), name).to.be.within(1, isOneFrozen ? cost + EXTRA_ROUNDS : cost)
    }
  }).timeout(600_000)
}
