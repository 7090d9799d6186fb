// Scenarios in which a partition separates members that have the option `quorum`.

import { MOMENT, SETTLED } from '../scenario.ts'
import type { Scenario } from '../scenario.ts'

/** 1. An owner is cut off; 2. the majority removes its keys; 3. a caller at the owner asks for them. */
export const minorityReads: Scenario = {
  guardsAgainst: 'stale read',
  quorum: 2,
  async script (world) {
    const [owner, remover, third] = await world.cluster(3)
    const keys = owner.ownKeys
    await owner.get(keys)
    world.cut(owner, remover, third)
    await world.wait(SETTLED)
    await remover.remove(keys)
    await owner.expectCurrent(keys)
  }
}

/**
 * 1. A firewall refuses all connections to an owner, which so seems dead at once, but still has its votes; 2. the
 * majority removes its keys; 3. a caller at the owner asks for them.
 */
export const holderOfVotesSeemsDead: Scenario = {
  guardsAgainst: 'stale read',
  quorum: 2,
  async script (world) {
    const [owner, remover, third] = await world.cluster(3)
    const keys = owner.ownKeys
    await owner.get(keys)
    for (const other of [remover, third]) world.refuse(other, owner)
    await world.wait(MOMENT)
    await remover.remove(keys)
    await owner.expectCurrent(keys)
  }
}

/**
 * 1. An owner is cut off; 2. the majority removes its keys; 3. one of them restarts on the owner's side, and gives it
 * the quorum without knowing of the removal.
 */
export const voterRestarts: Scenario = {
  guardsAgainst: 'stale read',
  quorum: 2,
  async script (world) {
    const [owner, remover, third] = await world.cluster(3)
    const keys = owner.ownKeys
    await owner.get(keys)
    world.cut(owner, remover)
    const repair = world.cut(owner, third)
    await world.wait(SETTLED)
    await remover.remove(keys)
    third.crash()
    repair()
    world.cut(third, remover)
    third.start(owner)
    await world.wait(SETTLED)
    await owner.expectCurrent(keys)
  }
}
