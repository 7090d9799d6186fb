// Mutations of the safeguards for removals and catching up.

import { Lease } from '../../../../src/store/lease.js'
import { Notifier } from '../../../../src/invalidation/notifier.js'
import { CatchUp } from '../../../../src/invalidation/catch-up.js'
import { Remover } from '../../../../src/invalidation/remover.js'
import { Coordinator } from '../../../../src/invalidation/coordinator.js'
import { ReadFence } from '../../../../src/invalidation/read-fence.js'
import { Bars } from '../../../../src/invalidation/bars.js'
import { Broadcaster } from '../../../../src/invalidation/broadcast.js'
import { CacheGroup } from '../../../../src/group/cache-group.js'
import { Network } from '../../../../src/rpc/network.js'
import { Peer } from '../../../../src/rpc/peer.js'
import { INVALIDATE } from '../../../../src/rpc/messages/invalidation.js'
import { all, nothing, patch } from '../../patch.js'
import type { Mutation } from '../scenario.js'
import * as removals from '../scenarios/removals.js'
import * as loads from '../scenarios/loads.js'

/** Has `inside` in force while a method of the coordinator runs, up to where it first waits. */
function duringCoordinator (
  name: 'remove' | 'set' | 'onNotified',
  inside: () => () => void,
  after?: () => void
): () => void {
  return patch(Coordinator, name, original => function (this: Coordinator, ...args: never[]) {
    const undo = inside()
    try {
      const work = (original as (...args: never[]) => Promise<number>).apply(this, args)
      return after === undefined ? work : work.finally(after)
    } finally {
      undo()
    }
  })
}

const missesNothing: CatchUp['syncOrDrop'] = async () => ({
  isComplete: true,
  witnessSince: -Infinity,
  isResyncing: false
})

/** The owner invalidates when all others have. */
function invalidatesLast (): () => void {
  const late: Array<() => void> = []
  return duringCoordinator('remove',
    () =>
      patch(
        CacheGroup<unknown>,
        'invalidate',
        original =>
          function (this: CacheGroup<unknown>, removal) {
            late.push(() => {
              original.call(this, removal)
            })
          }
      ),
    () => { for (const invalidate of late.splice(0)) invalidate() })
}

/** `cache.removeByTag` is a removal for each group, the last derived one first. */
function removesGroupByGroup (): () => void {
  return patch(Remover, 'remove', original => async function (this: Remover, removal) {
    for (const group of ['derived 3', 'derived 2', 'derived 1', 'g']) await original.call(this, { ...removal, group })
  })
}

export const mutations: readonly Mutation[] = [
  {
    name: 'a tag is removed from one group after the other',
    scenario: removals.loaderBuildsOnTaggedValue,
    apply: removesGroupByGroup
  },
  {
    name: 'a member caches a tag again before all others have removed it',
    scenario: removals.loaderBuildsOnTaggedValue,
    apply: () => patch(Bars, 'all', () => () => [])
  },
  {
    name: 'a removal does not wait for acknowledgements',
    scenario: removals.lateNotification,
    apply: () => patch(Notifier, 'notify', original => function (this: Notifier, ids, announced) {
      const notified = new Set(ids)
      void original.call(this, notified, announced)
      return Promise.resolve(notified)
    })
  },
  {
    name: 'a removal does not wait for leases',
    scenario: removals.holderIsCutOff,
    apply: () => all(
      patch(Network, 'holders', () => () => new Map()),
      patch(Peer, 'call', original => function (this: Peer, message, question, options) {
        return original.call(this, message, question, message.type === INVALIDATE.type ? { timeout: 200 } : options)
      } as typeof original)
    )
  },
  {
    name: 'copies are served without a lease',
    scenario: removals.holderIsCutOff,
    apply: () => patch(Lease, 'allowsServing', () => () => true)
  },
  {
    name: 'no member catches up on missed removals',
    scenario: removals.partitionHeals,
    apply: () =>
      all(
        patch(CatchUp, 'syncOrDrop', () => missesNothing),
        patch(CatchUp, 'syncLastOrDrop', () => missesNothing)
      )
  },
  {
    name: 'a member answers a peer before it has caught up with it',
    scenario: removals.firstMeeting,
    apply: () => patch(CatchUp, 'syncOrDrop', () => missesNothing)
  },
  {
    name: 'a process that was frozen answers from memory at once',
    scenario: removals.ownerIsFrozen,
    apply: () => all(
      patch(ReadFence, 'isOpen', () => () => true),
      patch(ReadFence, 'suspendFor', () => () => {})
    )
  },
  {
    name: 'the owner invalidates its value last',
    scenario: removals.getDuringRemoval,
    apply: invalidatesLast
  },
  {
    name: 'a set does not invalidate first',
    scenario: loads.setDuringLoad,
    apply: () => duringCoordinator('set', () => patch(CacheGroup<unknown>, 'invalidate', () => nothing))
  },
  {
    name: 'a notified member notifies nobody else',
    scenario: removals.membersDisagreeOnOwner,
    apply: () => duringCoordinator('onNotified', () => patch(Notifier, 'notify', () => async () => new Set()))
  },
  {
    name: 'members do not pass removals on to newcomers',
    scenario: removals.ownerHasNotMetNewcomer,
    apply: () => patch(Coordinator, 'onJoin', () => nothing)
  },
  {
    name: 'a member that hears late of a clear does not notify the others',
    scenario: removals.clearIsHeardLate,
    apply: () => patch(Broadcaster, 'onBar', () => () => undefined)
  }
]
