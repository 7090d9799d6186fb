// Scenarios in which a freeze overlaps with a restart, a join or a late message.

import { REPLACE } from '../../../../src/rpc/messages/invalidation.js'
import { MOMENT, SETTLED, type Scenario } from '../scenario.js'

/**
 * 1. Writes wait in the socket of a frozen member.
 * 2. Another member restarts under its identity, and stores new values.
 * 3. The frozen member wakes.
 */
export const restartDuringLongFreeze: Scenario = {
  guardsAgainst: 'second load',
  async script (world) {
    const [writer, restarted, frozen] = await world.cluster(3)
    const wake = frozen.freeze()
    await Promise.all([writer.removeByTag(), writer.set(frozen.ownKeys)])
    await world.wait(SETTLED)
    await restarted.leave()
    restarted.start(writer)
    await world.wait(SETTLED)
    await writer.get(world.keys)
    wake()
    await world.wait(SETTLED)
    await writer.expectCached(world.keys)
  }
}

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

/**
 * 1. Keys are removed while their owner is frozen, and loaded again.
 * 2. A member joins. The owner wakes, and logs the removals only now.
 * 3. The two lose their connection, and catch up with each other.
 */
export const lateLogReachesNewcomer: Scenario = {
  guardsAgainst: 'second load',
  async script (world) {
    const [writer, frozen] = await world.cluster(2)
    const newcomer = world.process()
    const wake = frozen.freeze()
    await world.wait(SETTLED)
    await writer.remove(world.keys)
    await writer.get(world.keys)
    await world.wait(SETTLED)
    newcomer.start(writer)
    await world.wait(SETTLED)
    const report = world.hold(writer, frozen)
    wake()
    await newcomer.join(frozen)
    await world.wait(MOMENT).then(report)
    await world.wait(10 * MOMENT)
    for (const end of world.network.endsBetween(frozen.id, newcomer.id)) end.closed()
    await world.wait(SETTLED)
    await newcomer.expectCached(newcomer.ownKeys)
  }
}
