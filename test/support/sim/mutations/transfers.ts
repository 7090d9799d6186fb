// Mutations of the safeguards for values that move between members.

import { EntryStore } from '../../../../src/store/entry-store.js'
import { GroupMemory } from '../../../../src/store/group-memory.js'
import { Bond, MovedLease } from '../../../../src/store/lease.js'
import { CatchUp } from '../../../../src/invalidation/catch-up.js'
import { RecentRemovals } from '../../../../src/invalidation/removal-memory.js'
import { TakeOverCheck } from '../../../../src/transfer/take-over-check.js'
import { all, nothing, patch } from '../../patch.js'
import * as transfers from '../scenarios/transfers.js'
import type { Mutation } from '../scenario.js'

/** Removals of keys pass over what this member holds for others. */
function missesMoved (): () => void {
  return patch(GroupMemory<unknown>, 'remove', original => function (this: GroupMemory<unknown>, key) {
    if (!this.isMoved(key)) original.call(this, key)
  })
}

/** A key that another member owned for a while is this one's again, with the value from before. */
function keepsWhatComesBack (): () => void {
  return patch(MovedLease, 'fate', original => function (this: MovedLease, owner, ring, now) { return owner === ring.self ? 'own' : original.call(this, owner, ring, now) })
}

/** Removals pass over second copies. */
function missesSeconds (): () => void {
  let isRemoval = false
  const removing = (name: 'remove' | 'removeTagged' | 'expire' | 'expireTagged' | 'clear'): () => void => patch(GroupMemory<unknown>, name, original => function (this: GroupMemory<unknown>, name = '') {
    isRemoval = true
    try {
      original.call(this, name)
    } finally {
      isRemoval = false
    }
  })
  return all(
    ...(['remove', 'removeTagged', 'expire', 'expireTagged', 'clear'] as const).map(removing),
    patch(EntryStore<unknown>, 'delete', original => function (this: EntryStore<unknown>, key) { return !(isRemoval && this.leaseOf(key) instanceof Bond) && original.call(this, key) })
  )
}

export const mutations: readonly Mutation[] = [
  {
    name: 'neither the previous nor the new owner applies a removal to a moving value',
    scenario: transfers.removalBeforeTransfer,
    apply: () => all(
      missesMoved(),
      patch(RecentRemovals, 'tickets', () => () => []),
      patch(TakeOverCheck, 'hasOutlived', () => () => true)
    )
  },
  {
    name: 'a moving value is not removed, and is kept when its key returns',
    scenario: transfers.keyReturnsAfterRemoval,
    apply: () => all(missesMoved(), keepsWhatComesBack())
  },
  {
    name: 'removals skip replicas',
    scenario: transfers.ownerDiesAfterRemoval,
    apply: missesSeconds
  },
  {
    name: 'a replica is kept though its owner has missed a removal',
    scenario: transfers.replicaCrossesRemoval,
    apply: () => patch(TakeOverCheck, 'isUpToDate', () => () => true)
  },
  {
    name: 'a replacement catches up only on the time since its own start',
    scenario: transfers.replacementMeetsRemover(),
    apply: () => patch(CatchUp, 'onTakeOver', () => nothing)
  },
  {
    name: 'values are not reassigned when the ring changes',
    scenario: transfers.previousOwnerIsCutOff,
    apply: () => patch(GroupMemory<unknown>, 'reassign', () => nothing)
  }
]
