// Scenarios in which a freeze overlaps with a join or a late message.

import { REPLACE } from '../../../../src/rpc/messages/invalidation.js'
import { MOMENT, SETTLED, type Scenario } from '../scenario.js'

/**
 * 1. An owner with replicas freezes.
 * 2. A member with `copies: 1` joins, and is asked in its place.
 */
export const joinBesideFrozenOwner: Scenario = {
  guardsAgainst: 'second load',
  async script (world) {
    const owner = world.process(undefined, { options: { copies: 2 } })
    const [holder, newcomer] = [world.process(), world.process()]
    await world.start(owner, holder)
    await owner.set(world.keys)
    owner.freeze()
    newcomer.start(holder)
    await world.wait(MOMENT)
    await holder.expectCached(holder.keysOf(owner))
  }
}

/**
 * 1. A member hears of a set, and freezes.
 * 2. The key is removed, and the member hears of that when it catches up.
 * 3. The notification with the value of the set arrives late.
 */
export const valueArrivesAfterMissedRemoval: Scenario = {
  guardsAgainst: 'stale read',
  options: { copies: 2 },
  async script (world) {
    const [owner, holder] = await world.cluster(2)
    const [other = '', ...keys] = owner.ownKeys
    const deliverAgain = owner.record(REPLACE, holder)
    await owner.set(keys)
    const wake = holder.freeze()
    await world.wait(SETTLED)
    await owner.remove(keys)
    wake()
    await world.wait(SETTLED)
    // renews the lease for replicas
    await owner.set([other])
    await deliverAgain()
    owner.crash()
    await holder.expectCurrent(keys)
  }
}
