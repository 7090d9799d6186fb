// Each mutation takes one safeguard out of the product, and names the scenario that fails without it.

import {
  Announcer, Bond, CacheGroup, CatchUp, Claims, Coherence, Coordinator, Entry, EntryStore, FORGET, Flight, Flights,
  GroupMemory, Heard, Judge, KeptValues, MovedLease, Network, OwnLoads, Peer, Reach, RecentRemovals, Relay, Removed,
  SealedWriter, ReadFence, TakeOverCheck, isLeft
} from './internals.js'
import { SimMachine } from './sim-machine.js'
import { MemoryStorage } from '../memory-storage.js'
import { all, nothing, patch } from '../patch.js'
import * as firewalls from './scenarios/firewalls.js'
import * as folder from './scenarios/folder.js'
import * as loads from './scenarios/loads.js'
import * as removals from './scenarios/removals.js'
import * as transfers from './scenarios/transfers.js'
import type { Scenario } from './scenario.js'

export interface Mutation {
  name: string
  scenario: Scenario
  /** @returns what undoes it */
  apply: () => () => void
}

/** Has `inside` in force while a method of the coordinator runs, up to where it first waits. */
function duringCoordinator (name: 'remove' | 'set' | 'forget', inside: () => () => void, after?: () => void): () => void {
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

/** The owner forgets when all others have. */
function forgetsLast (): () => void {
  const late: Array<() => void> = []
  return duringCoordinator('remove',
    () => patch(CacheGroup<unknown>, 'forget', original => function (this: CacheGroup<unknown>, removal) { late.push(() => { original.call(this, removal) }) }),
    () => { for (const forget of late.splice(0)) forget() })
}

/** `cache.removeByTag` is a removal for each group, the last derived one first. */
function removesGroupByGroup (): () => void {
  return patch(Coherence, 'remove', original => async function (this: Coherence, removal) {
    for (const group of ['derived 3', 'derived 2', 'derived 1', 'g']) await original.call(this, { ...removal, group })
  })
}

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

/** Has `inside` in force while a method of a group's claims runs, up to where it first waits. */
function duringClaim (name: 'grant' | 'settle', inside: () => () => void): () => void {
  return patch(Claims<unknown>, name, original => function (this: Claims<unknown>, ...args: never[]) {
    const undo = inside()
    try {
      return (original as (...args: never[]) => unknown).apply(this, args)
    } finally {
      undo()
    }
  } as typeof original)
}

/** The ids of claims come again after a few, and from the first one on in a process that starts again as the same member. */
function repeatsClaims (): () => void {
  const given = new WeakMap<object, { count: number, ids: number[] }>()
  const of = (claims: object): { count: number, ids: number[] } => given.get(claims) ?? given.set(claims, { count: 0, ids: [] }).get(claims) as { count: number, ids: number[] }
  return all(
    patch(Claims<unknown>, 'grant', original => async function (this: Claims<unknown>, key, holder, stream, number) {
      const id = await original.call(this, key, holder, stream, number)
      if (id === 0) return 0
      const known = of(this)
      const place = known.count++ % 3
      known.ids[place] = id
      return place + 1
    }),
    patch(Claims<unknown>, 'settle', original => function (this: Claims<unknown>, id, holder, made) { return original.call(this, of(this).ids[id - 1] ?? 0, holder, made) })
  )
}

/** What callers make stays to be joined, whatever is removed. */
function joinsRemoved (): () => void {
  return patch(Claims<unknown>, 'forget', original => function (this: Claims<unknown>, removal) {
    Object.assign(this.making, { detach: nothing, detachTagged: nothing, detachAll: nothing })
    original.call(this, removal)
  })
}

/** What the others say of a member that this one cannot reach is not listened to. */
function believesFirewalls (): () => void {
  return patch(Reach, 'hearers', () => async function * () { return 'silent' })
}

/** Who does not say whether it hears a member counts as one that says no. */
function takesSilenceForNo (): () => void {
  return patch(Reach, 'hearers', original => async function * (this: Reach, id) {
    const all = original.call(this, id)
    let next = await all.next()
    for (; next.done !== true; next = await all.next()) yield next.value
    return 'silent'
  })
}

/** What a member says that has heard of every removal. */
const HEARD_ALL = new class extends Heard {
  override hasAll (): boolean { return true }
  override has (): boolean { return true }
}(0, [])

export const MUTATIONS: readonly Mutation[] = [
  {
    name: 'a tag is removed from one group after the other',
    scenario: removals.loaderBuildsOnTaggedValue,
    apply: removesGroupByGroup
  },
  {
    name: 'a removal does not detach loads in progress',
    scenario: loads.removalDuringLoad,
    apply: () => all(
      patch(Flights<unknown>, 'detach', () => nothing),
      patch(Flights<unknown>, 'detachAll', () => nothing),
      patch(Flights<unknown>, 'detachTagged', () => nothing)
    )
  },
  {
    name: 'the removal of a tag does not detach loads in progress',
    scenario: loads.tagRemovalDuringLoad,
    apply: () => patch(Flights<unknown>, 'detachTagged', () => nothing)
  },
  {
    name: 'a removal does not wait for acknowledgements',
    scenario: removals.lateNotification,
    apply: () => patch(Announcer, 'tell', original => function (this: Announcer, ids, ticket, removal) {
      const told = [...ids]
      original.call(this, told, ticket, removal).catch(nothing)
      return Promise.resolve(told)
    })
  },
  {
    name: 'a removal does not wait for leases',
    scenario: removals.holderIsCutOff,
    apply: () => all(
      patch(Network, 'holders', () => () => new Map()),
      patch(Peer, 'call', original => function (this: Peer, message, question, options) {
        return original.call(this, message, question, message.type === FORGET.type ? { timeout: 200 } : options)
      } as typeof original)
    )
  },
  {
    name: 'copies are served without a lease',
    scenario: removals.holderIsCutOff,
    apply: () => patch(Entry<unknown>, 'isFresh', () => function (this: Entry<unknown>, now) { return now < this.freshUntil })
  },
  {
    name: 'no member catches up on missed removals',
    scenario: removals.partitionHeals,
    apply: () => all(patch(CatchUp, 'with', () => async () => {}), patch(CatchUp, 'after', () => async () => {}))
  },
  {
    name: 'a member answers a peer before it has caught up with it',
    scenario: removals.firstMeeting,
    apply: () => patch(Coherence, 'onPeer', () => async () => {})
  },
  {
    name: 'a process that was frozen answers from memory at once',
    scenario: removals.ownerIsFrozen,
    apply: () => all(
      patch(ReadFence, 'isOpen', () => () => true),
      patch(ReadFence, 'suspendFor', () => async () => {})
    )
  },
  {
    name: 'the owner invalidates its value last',
    scenario: removals.getDuringRemoval,
    apply: forgetsLast
  },
  {
    name: 'a set does not invalidate first',
    scenario: loads.setDuringLoad,
    apply: () => duringCoordinator('set', () => patch(CacheGroup<unknown>, 'forget', () => nothing))
  },
  {
    name: 'a notified member notifies nobody else',
    scenario: removals.membersDisagreeOnOwner,
    apply: () => duringCoordinator('forget', () => patch(Announcer, 'tell', () => async () => []))
  },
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
    name: 'the value of a claim is kept though it was removed meanwhile',
    scenario: loads.tagRemovalDuringGetOrSet,
    apply: () => duringClaim('settle', () => patch(Flight<unknown>, 'mayKeep', () => () => true))
  },
  {
    name: 'several callers hold the claim of a key at once',
    scenario: loads.concurrentGetOrSet,
    apply: () => duringClaim('grant', () => patch(Flights<unknown>, 'get', () => () => undefined))
  },
  {
    name: 'callers join a getOrSet whose key was removed',
    scenario: loads.removalDuringGetOrSet,
    apply: joinsRemoved
  },
  {
    name: 'claim ids repeat',
    scenario: loads.ownerRestartsDuringClaim,
    apply: repeatsClaims
  },
  {
    name: 'a load for an owner joins one in progress',
    scenario: loads.loaderIsNotifiedLast,
    apply: () => patch(OwnLoads<unknown>, 'loadFor', original => function (this: OwnLoads<unknown>, owner, key, caller, isOld) {
      return this.forOthers.get(key)?.wait({ caller }) ?? original.call(this, owner, key, caller, isOld)
    })
  },
  {
    name: 'an expired value stays fresh',
    scenario: loads.getAfterExpire,
    apply: () => all(patch(GroupMemory<unknown>, 'expire', () => nothing), patch(GroupMemory<unknown>, 'expireTagged', () => nothing))
  },
  {
    name: 'a removal only expires the value',
    scenario: loads.getAfterRemove,
    apply: () => patch(GroupMemory<unknown>, 'remove', () => function (this: GroupMemory<unknown>, key) { this.expire(key) })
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
    name: 'a folder is restored though a process was killed since',
    scenario: folder.removingContainerIsKilled,
    apply: () => patch(Judge, 'ofUnended', () => () => undefined)
  },
  {
    name: 'the marks of killed processes are deleted, but older values are not',
    scenario: folder.removingProcessIsKilled,
    apply: () => patch(MemoryStorage, 'remove', remove => async function (this: MemoryStorage, path) {
      if (!isLeft(path)) await remove.call(this, path)
    })
  },
  {
    name: 'a folder is restored though no log has the removals since',
    scenario: folder.removalHasLeftTheLog,
    apply: () => patch(Judge, 'ofEnded', () => () => undefined)
  },
  {
    name: 'a value is restored that a longer-lived process removed',
    scenario: folder.removalIsLogged,
    apply: () => patch(Removed, 'has', () => () => false)
  },
  {
    name: 'a value is restored that was removed while the folder was read',
    scenario: folder.removalBeforeRestore,
    apply: () => patch(TakeOverCheck, 'hasOutlived', () => () => true)
  },
  {
    name: 'a folder keeps values though another member does not share it',
    scenario: folder.removerHasNoFolder,
    apply: () => all(patch(KeptValues, 'onMember', () => nothing), patch(Judge, 'hadOthersElsewhere', () => () => false))
  },
  {
    name: 'a ttl stands still while no process runs',
    scenario: folder.ttlPassesWhileDown,
    apply: () => patch(SimMachine, 'moment', () => () => ({ time: 0, uptime: 0 }))
  },
  {
    name: 'a clock that was set back is trusted',
    scenario: folder.clockIsSetBackWhileDown,
    apply: () => patch(SimMachine, 'moment', moment => function (this: SimMachine) { return { ...moment.call(this), uptime: 0 } })
  },
  {
    name: 'processes that ran at the same time are assumed to have met',
    scenario: folder.processesNeverMeet,
    apply: () => patch(SealedWriter, 'add', add => function (this: SealedWriter, record) {
      return add.call(this, Object.hasOwn(record as object, 'met') ? { ...record as object, met: undefined } : record)
    })
  },
  {
    name: 'a process that is briefly alone keeps values, though the cluster has members elsewhere',
    scenario: folder.writerWasBrieflyAlone,
    apply: () => patch(SimMachine, 'storageOf', storageOf => function (this: SimMachine, ...args) {
      const storage = storageOf.apply(this, args)
      return { ...storage, append: (path, bytes) => path === 'strangers' ? Promise.resolve() : storage.append(path, bytes) }
    })
  },
  {
    name: 'a refused connection counts as a death though others hear the member',
    scenario: firewalls.thirdMemberHearsHolder,
    apply: believesFirewalls
  },
  {
    name: 'a member that cannot say whether it hears another counts as not hearing it',
    scenario: firewalls.thirdMemberCannotTell,
    apply: takesSilenceForNo
  },
  {
    name: 'a newcomer that has met nobody takes a refused connection for a death',
    scenario: firewalls.newcomerIsRefused,
    apply: () => patch(Reach, 'knowsOnlyByNews', () => () => false)
  },
  {
    name: 'witnesses that refuse connections too are assumed dead',
    scenario: firewalls.onlyWitnessIsRefused,
    apply: () => patch(Reach, 'mayBeThere', () => async () => false)
  },
  {
    name: 'no member relays streams',
    scenario: firewalls.ownerIsBehindFirewall,
    apply: () => patch(Relay, 'open', () => () => Promise.reject(new Error('no')))
  },
  {
    name: 'members do not pass removals on to newcomers',
    scenario: removals.ownerHasNotMetNewcomer,
    apply: () => patch(Coordinator, 'joined', () => nothing)
  },
  {
    name: 'a replacement catches up only on the time since its own start',
    scenario: transfers.replacementMeetsRemover(),
    apply: () => patch(CatchUp, 'onTakeOver', () => nothing)
  },
  {
    name: 'a member that hears late of a clear does not notify the others',
    scenario: removals.clearIsHeardLate,
    apply: () => patch(TakeOverCheck, 'heardBy', () => async () => HEARD_ALL)
  },
  {
    name: 'values are not reassigned when the ring changes',
    scenario: transfers.previousOwnerIsCutOff,
    apply: () => patch(GroupMemory<unknown>, 'reassign', () => nothing)
  }
]
