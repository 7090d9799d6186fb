// Mutations of the safeguards for writes that nobody awaits.

import { PendingSet } from '../../../../src/invalidation/writes/pending-set.js'
import { ClusterWriter } from '../../../../src/invalidation/writes/writer.js'
import { Setter } from '../../../../src/invalidation/writes/setter.js'
import { WriteOrder } from '../../../../src/invalidation/writes/write-order.js'
import { all, nothing, patch } from '../../patch.js'
import type { Mutation } from '../scenario.js'
import * as writes from '../scenarios/writes.js'

function removalsWaitForSets (): () => void {
  const lastSets = new WeakMap<WriteOrder, Promise<unknown>>()
  return all(
    patch(WriteOrder, 'set', original => function (this: WriteOrder, ...args) {
      const done = original.apply(this, args)
      lastSets.set(this, Promise.allSettled([done]))
      return done
    }),
    patch(WriteOrder, 'remove', original => function (this: WriteOrder, ...args) {
      const remove = (): Promise<void> => original.apply(this, args)
      return (this.hasSets ? lastSets.get(this)?.then(remove) : undefined) ?? remove()
    })
  )
}

export const mutations: readonly Mutation[] = [
  {
    name: 'a get ignores the removals that its process has in progress',
    scenario: writes.getOvertakesOwnRemoval,
    apply: () => patch(ClusterWriter, 'earlierRemovals', () => () => undefined)
  },
  {
    name: 'a removal waits for the broadcast of an earlier set',
    scenario: writes.removalFollowsSlowSet,
    apply: removalsWaitForSets
  },
  {
    name: 'a set goes on when its caller has left',
    scenario: writes.abortedSetArrivesLate,
    apply: () => patch(PendingSet, 'discard', () => nothing)
  },
  {
    name: 'the owner does not know that the caller of a set may leave',
    scenario: writes.abortedSetArrivesLate,
    apply: () => patch(Setter, 'newTicket', original => function (this: Setter, caller) {
      return original.call(this, { ...caller, mayLeave: false })
    })
  }
]
