// Scenarios in which a removal meets a load, or a value that may be served while it is reloaded.

import { MOMENT, SETTLED } from '../scenario.ts'
import type { Process, Scenario } from '../scenario.ts'

/** 1. A load begins; 2. its key is changed; 3. another get begins; 4. the load ends, with the value from before 2. */
function changeDuringLoad (change: (process: Process, keys: string[]) => Promise<void>): Scenario {
  return {
    guardsAgainst: 'stale read',
    async script (world) {
      const [owner, caller] = await world.cluster(2)
      const keys = owner.ownKeys
      const endLoads = world.database.holdLoads()
      const early = caller.get(keys)
      await world.wait(MOMENT)
      await change(owner, keys)
      const late = caller.expectCurrent(keys)
      await world.wait(MOMENT)
      endLoads()
      await Promise.all([early, late])
      await owner.expectCurrent(keys)
    }
  }
}

export const removalDuringLoad = changeDuringLoad((owner, keys) => owner.remove(keys))
export const tagRemovalDuringLoad = changeDuringLoad(owner => owner.removeByTag())
export const setDuringLoad = changeDuringLoad((owner, keys) => owner.set(keys))
export const removalDuringGetOrSet: Scenario = { ...removalDuringLoad, makers: 'callers' }

/** 1. A caller begins to make a value; 2. its tag is removed; 3. the caller delivers the value to the owner. */
export const tagRemovalDuringGetOrSet: Scenario = {
  guardsAgainst: 'stale read',
  makers: 'callers',
  async script (world) {
    const [owner, caller] = await world.cluster(2)
    const keys = owner.ownKeys
    const endLoads = world.database.holdLoads()
    const making = caller.get(keys)
    await world.wait(MOMENT)
    await owner.removeByTag()
    endLoads()
    await making
    await owner.expectCurrent(keys)
  }
}

/** 1. A caller begins to make a value; 2. a caller at another member wants the same key. */
export const concurrentGetOrSet: Scenario = {
  guardsAgainst: 'second load',
  makers: 'callers',
  async script (world) {
    const [owner, first, second] = await world.cluster(3)
    const keys = owner.ownKeys
    const endLoads = world.database.holdLoads()
    const gets = [first.get(keys), second.get(keys)]
    await world.wait(MOMENT)
    endLoads()
    await Promise.all(gets)
    world.expectLoadedOnce(keys)
  }
}

/**
 * 1. A caller claims a key; 2. the owner restarts; 3. the key is removed; 4. the caller's process claims it again;
 * 5. the value of the first claim is delivered.
 */
export const ownerRestartsDuringClaim: Scenario = {
  guardsAgainst: 'stale read',
  makers: 'callers',
  async script (world) {
    const [owner, caller] = await world.cluster(2)
    const keys = owner.ownKeys.slice(0, 1)
    const endFirstLoad = world.database.holdLoads()
    const first = caller.get(keys)
    await world.wait(MOMENT)
    owner.crash()
    owner.start(caller)
    await world.wait(SETTLED)
    await owner.remove(keys)
    const endSecondLoad = world.database.holdLoads()
    const second = caller.get(keys)
    await world.wait(MOMENT)
    endFirstLoad()
    await first
    endSecondLoad()
    await second
    await owner.expectCurrent(keys)
  }
}

/**
 * Only a client-only member has the loader. 1. It begins a load for the owner; 2. the key is removed, and its
 * notification is held up; 3. a newcomer owns the key, and asks it for a load; 4. the notification arrives.
 */
export const loaderIsNotifiedLast: Scenario = {
  guardsAgainst: 'stale read',
  makers: 'others',
  async script (world) {
    const [owner, loader] = await world.cluster(2)
    const endLoads = world.database.holdLoads()
    const early = owner.get(world.keys)
    await world.wait(MOMENT)
    const deliver = world.hold(owner, loader)
    const removal = owner.remove(world.keys)
    const newcomer = world.process()
    // the newcomer meets the loader first, so it has no removal to report to it
    const wake = owner.freeze()
    newcomer.start(owner, loader)
    await world.wait(MOMENT)
    wake()
    await world.wait(MOMENT)
    const keys = newcomer.ownKeys
    const late = newcomer.get(keys)
    await world.wait(MOMENT)
    endLoads()
    await late
    deliver()
    await Promise.all([early, removal])
    await newcomer.expectCurrent(keys)
  }
}

/**
 * 1. The owner seems stalled to a caller, whose hedge has the successor begin a load.
 * 2. The key is removed. The caller is notified, and the notification of the successor is held up.
 * 3. Another get begins, and its hedge joins that load.
 * 4. The removal completes, and a third get begins, which must not join the second.
 */
export const removalDuringHedge: Scenario = {
  guardsAgainst: 'stale read',
  options: { hedge: 20 },
  async script (world) {
    const [owner, caller, successor] = await world.cluster(3)
    const keys = owner.ownKeys
    const endLoads = world.database.holdLoads()
    const release = world.hold(caller, owner)
    const gets = [caller.get(keys)]
    await world.wait(MOMENT)
    const notify = world.hold(owner, successor)
    const removal = owner.remove(keys)
    await world.wait(MOMENT)
    gets.push(caller.get(keys))
    await world.wait(MOMENT)
    world.hold(owner, caller)
    release()
    notify()
    await removal
    gets.push(caller.expectCurrent(keys))
    endLoads()
    await Promise.all(gets)
  }
}

/**
 * 1. A member is cut off from the owner, and its hedge loads a value.
 * 2. The owner removes the key, and waits for that member's lease.
 * 3. The member gets the key again. The value of step 1 must have ended with the lease.
 */
export const hedgeOfCutOffMember: Scenario = {
  guardsAgainst: 'stale read',
  options: { hedge: 20 },
  timing: 'wan',
  async script (world) {
    const [owner, caller] = await world.cluster(2)
    const keys = owner.ownKeys
    await caller.get(keys.splice(0, 1))
    world.cut(caller, owner)
    await world.wait(2_000)
    await caller.get(keys)
    await owner.remove(keys)
    await caller.expectCurrent(keys)
  }
}

const SERVES_STALE = { ttl: 600_000, staleWhileRevalidate: 600_000 }

/** 1. A value is expired; 2. a get may still return it, and starts the reload; 3. a later get follows. */
export const getAfterExpire: Scenario = {
  guardsAgainst: 'stale read',
  options: SERVES_STALE,
  async script (world) {
    const [member] = await world.cluster(1)
    await member.get(world.keys)
    await member.expire(world.keys)
    await member.get(world.keys)
    await world.wait(MOMENT)
    await member.expectCurrent(world.keys)
  }
}

/** 1. A value is removed from a group that serves stale values while it reloads them; 2. a get follows. */
export const getAfterRemove: Scenario = {
  guardsAgainst: 'stale read',
  options: SERVES_STALE,
  async script (world) {
    const [member] = await world.cluster(1)
    await member.get(world.keys)
    await member.remove(world.keys)
    await member.expectCurrent(world.keys)
  }
}
