// Scenarios in which a firewall refuses connections, which looks like the death of a process.

import { MOMENT, SETTLED } from '../scenario.ts'
import type { Process, Scenario, World } from '../scenario.ts'

/**
 * 1. A member has a copy; 2. a firewall refuses between it and the owner, with `more` faults; 3. the key is removed.
 */
function holderIsRefused (
  size: number,
  more: (world: World, ...members: [Process, Process, Process, Process]) => void
): Scenario {
  return {
    guardsAgainst: 'stale read',
    async script (world) {
      const members = await world.cluster(size)
      const [owner, holder] = members
      const keys = owner.ownKeys
      await holder.get(keys)
      world.refuse(owner, holder)
      more(world, owner, holder, members[2], members[3])
      await owner.remove(keys)
      await holder.expectCurrent(keys)
    }
  }
}

/** A third member reaches both. */
export const thirdMemberHearsHolder = holderIsRefused(3, () => {})

/** The third member is cut off from the holder, and cannot say whether it is alive. */
export const thirdMemberCannotTell = holderIsRefused(3, (world, _owner, holder, third) => { world.cut(third, holder) })

/**
 * The holder refuses the third member too. A fourth hears it, though its own messages are late, but refuses the owner.
 */
export const onlyWitnessIsRefused = holderIsRefused(4, (world, owner, holder, third, witness) => {
  world.refuse(third, holder)
  world.refuse(owner, witness)
  world.hold(witness, holder)
})

/** 1. A firewall refuses between a member and an owner, and a third reaches both; 2. the member removes a key. */
export const ownerIsBehindFirewall: Scenario = {
  guardsAgainst: 'failed removal',
  async script (world) {
    const [owner, remover] = await world.cluster(3)
    const keys = owner.ownKeys
    await owner.get(keys)
    world.refuse(remover, owner)
    await world.wait(SETTLED)
    await remover.remove(keys)
    await owner.expectCurrent(keys)
  }
}

/**
 * 1. A newcomer hears of an owner before it has met any member; 2. a firewall refuses between the two;
 * 3. the newcomer removes a key; 4. it meets a member that reaches both.
 */
export const newcomerIsRefused: Scenario = {
  guardsAgainst: 'stale read',
  async script (world) {
    const [owner, third] = await world.cluster(2)
    await owner.get(world.keys)
    const newcomer = world.process()
    world.refuse(newcomer, owner)
    newcomer.start()
    newcomer.hearOf(owner)
    const keys = newcomer.keysOf(owner)
    const checked = newcomer.remove(keys).then(() => owner.expectCurrent(keys))
    await Promise.all([checked, world.wait(5 * MOMENT).then(() => newcomer.join(third))])
  }
}
