// Mutations of the safeguards for loads and claims.

import { GroupStore } from '../../../../src/store/group-store.js'
import { Flight, Flights } from '../../../../src/read/flights.js'
import { Claims } from '../../../../src/read/claims.js'
import { OwnLoads } from '../../../../src/read/own-loads.js'
import { all, nothing, patch } from '../../patch.js'
import * as loads from '../scenarios/loads.js'
import type { Mutation } from '../scenario.js'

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

export const mutations: readonly Mutation[] = [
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
    apply: () => patch(GroupStore<unknown>, 'invalidate', original => function (this: GroupStore<unknown>, removal, onlyCopies) { if (!('isExpiry' in removal)) original.call(this, removal, onlyCopies) })
  },
  {
    name: 'a removal only expires the value',
    scenario: loads.getAfterRemove,
    apply: () => patch(GroupStore<unknown>, 'invalidate', original => function (this: GroupStore<unknown>, removal, onlyCopies) { original.call(this, removal.kind === 'keys' ? { ...removal, isExpiry: true } : removal, onlyCopies) })
  }
]
