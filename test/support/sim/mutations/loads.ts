// Mutations of the safeguards for loads and claims.

import { GroupStore } from '../../../../src/store/group-store.js'
import { Flight, Flights, separately } from '../../../../src/group/flights.js'
import { Claims } from '../../../../src/group/claims.js'
import { Loads } from '../../../../src/group/loads.js'
import { FallbackLease } from '../../../../src/store/lease.js'
import { Loader } from '../../../../src/group/loader.js'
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
    patch(Claims<unknown>, 'grant', original => async function (this: Claims<unknown>, ...args) {
      const grant = await original.call(this, ...args)
      if (grant === 'look again') return grant
      const known = of(this)
      const place = known.count++ % 3
      known.ids[place] = grant.id
      return { ...grant, id: place + 1 }
    }),
    patch(Claims<unknown>, 'settle', original => function (this: Claims<unknown>, id, holder, made) { return original.call(this, of(this).ids[id - 1] ?? 0, holder, made) })
  )
}

/** What callers make stays to be joined, whatever is removed. */
function joinsRemoved (): () => void {
  return patch(Flights, 'detach', original => function (this: Flights, removal) {
    const making = this.all().filter(({ name, key, isUntouched }) => name === separately(key) && isUntouched)
    original.call(this, removal)
    for (const flight of making) Object.assign(flight, { isDetached: false, removedTags: undefined })
  })
}

/** A load for an owner takes the result of the load that is under way for the same key. */
function joinsLoadForOwner (): () => void {
  const underWay = new WeakMap<object, Map<string, Flight>>()
  return patch(Loader<unknown>, 'load', original => function (this: Loader<unknown>, task) {
    const flights = underWay.get(this) ?? new Map<string, Flight>()
    underWay.set(this, flights)
    const { name, key } = task.flight
    const earlier = name === separately(key) ? flights.get(name) : undefined
    if (earlier?.isOver === false) earlier.join(task.done)
    else {
      flights.set(name, task.flight)
      original.call(this, task)
    }
  })
}

export const mutations: readonly Mutation[] = [
  {
    name: 'a removal does not detach loads in progress',
    scenario: loads.removalDuringLoad,
    apply: () => patch(Flights, 'detach', () => nothing)
  },
  {
    name: 'the removal of a tag does not detach loads in progress',
    scenario: loads.tagRemovalDuringLoad,
    apply: () => patch(Flights, 'detach', original => function (this: Flights, removal) {
      if (removal?.kind !== 'tag') original.call(this, removal)
    })
  },
  {
    name: 'the value of a claim is kept though it was removed meanwhile',
    scenario: loads.tagRemovalDuringGetOrSet,
    apply: () => duringClaim('settle', () => patch(Flight, 'mayKeep', () => () => true))
  },
  {
    name: 'several callers hold the claim of a key at once',
    scenario: loads.concurrentGetOrSet,
    apply: () => duringClaim('grant', () => patch(Flights, 'joinable', () => () => undefined))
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
    apply: joinsLoadForOwner
  },
  {
    name: 'a get joins one that was hedged',
    scenario: loads.removalDuringHedge,
    apply: () => patch(Flights, 'start', original => function (this: Flights, key, name) {
      const hedged = name === separately(separately(key)) ? this.joinable(key) : undefined
      if (hedged !== undefined) queueMicrotask(() => { hedged.isDetached = false })
      return original.call(this, key, name)
    })
  },
  {
    name: 'the value of a hedge is kept as if its owner were dead',
    scenario: loads.hedgeOfCutOffMember,
    apply: () => patch(Loads<unknown>, 'land', original => function (this: Loads<unknown>, flight, result, role) {
      original.call(this, flight, result, role, new FallbackLease(flight.inPlaceOf ?? '', flight.strayedAt ?? 0))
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
