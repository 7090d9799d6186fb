// Safeguards, each taken out in turn: what a simulation that does not find it missing is worth nothing.

import {
  Announcer, Bond, CacheGroup, CatchUp, Claims, Coherence, Coordinator, Entry, EntryStore, FORGET, Flight, Flights,
  GroupMemory, Heard, Judge, KeptValues, MovedLease, Network, OwnLoads, Peer, Reach, RecentRemovals, Relay, Removed,
  SealedWriter, Standing, TakeOverCheck, isLeft
} from './internals.js'
import { SimMachine } from './sim-machine.js'
import { MemoryStorage } from '../memory-storage.js'
import { all, nothing, patch } from '../patch.js'
import { oldBehindFirewalls, oldBesideNewcomer } from './behind-firewalls.js'
import { oldAtHeir } from './heir-apart.js'
import { oldFromLastToHear } from './last-to-hear.js'
import { oldAfterLateClear } from './late-clear.js'
import { oldBesideUnmet } from './never-met.js'
import { oldAtNewcomer } from './newcomer.js'
import type { TimingPreset } from '../../../src/interface/groupcache.js'
import type { Makers, PlanKind } from './plan.js'

export interface Mutation {
  name: string
  /** How patient members are where it matters. @default 'lan' */
  timing?: TimingPreset
  /** What befalls them. @default 'faults' */
  kind?: PlanKind
  /** @default 'load' */
  makers?: Makers
  /** The first seed that is tried, where that saves many runs. @default 0 */
  from?: number
  /** What finds it instead of runs from seeds, where these hardly ever do. @returns how often something went wrong */
  story?: () => Promise<number>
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

/** What a member hears of late it tells nobody. */
function keepsNewsToItself (): () => void {
  return patch(Coordinator, 'learn', original => function (this: Coordinator, missed, from) {
    const undo = patch(Announcer, 'tell', () => async () => [])
    original.call(this, missed, from)
    undo()
  })
}

/** The owner forgets when all others have. */
function forgetsLast (): () => void {
  const late: Array<() => void> = []
  return duringCoordinator('remove',
    () => patch(CacheGroup<unknown>, 'forget', original => function (this: CacheGroup<unknown>, removal) { late.push(() => { original.call(this, removal) }) }),
    () => { for (const forget of late.splice(0)) forget() })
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
    name: 'flights are not taken off their keys',
    apply: () => all(
      patch(Flights<unknown>, 'detach', () => nothing),
      patch(Flights<unknown>, 'detachAll', () => nothing),
      patch(Flights<unknown>, 'detachTagged', () => nothing)
    )
  },
  { name: 'flights may be joined whose tag was removed', apply: () => patch(Flights<unknown>, 'detachTagged', () => nothing) },
  {
    name: 'nobody waits until the others have confirmed',
    apply: () => patch(Announcer, 'tell', original => function (this: Announcer, ids, ticket, removal) {
      const told = [...ids]
      original.call(this, told, ticket, removal).catch(nothing)
      return Promise.resolve(told)
    })
  },
  {
    name: 'leases are not waited for',
    from: 190,
    apply: () => all(
      patch(Network, 'holders', () => () => new Map()),
      patch(Peer, 'call', original => function (this: Peer, message, question, options) { return original.call(this, message, question, message.type === FORGET.type ? { timeout: 200 } : options) } as typeof original)
    )
  },
  // those who are less patient give up whom they have lost contact with before the lease ends, and drop its copies
  { name: 'copies are served without a lease', timing: 'wan', apply: () => patch(Entry<unknown>, 'isFresh', () => function (this: Entry<unknown>, now) { return now < this.freshUntil }) },
  { name: 'nobody catches up', from: 84, apply: () => all(patch(CatchUp, 'with', () => async () => {}), patch(CatchUp, 'after', () => async () => {})) },
  // who hears that it was given up asks as well, so that has to be out for two of these; and who catches up tells others that have not
  {
    name: 'peers are answered before one has caught up with them',
    // one run in a thousand or two
    from: 20_100,
    apply: () => all(patch(Coherence, 'onPeer', () => async () => {}), patch(Coherence, 'onGivenUp', () => nothing), keepsNewsToItself())
  },
  {
    name: 'who was frozen answers from memory at once',
    apply: () => all(
      patch(Standing, 'start', () => function (this: Standing) { this.until = Infinity }),
      patch(Standing, 'suspendFor', () => async () => {})
    )
  },
  { name: 'the owner forgets last', apply: forgetsLast },
  { name: 'a set does not forget what was before', apply: () => duringCoordinator('set', () => patch(CacheGroup<unknown>, 'forget', () => nothing)) },
  { name: 'who is told tells nobody in its turn', from: 228, apply: () => duringCoordinator('forget', () => patch(Announcer, 'tell', () => async () => [])) },
  // either end of a take-over sees to it alone, so both have to be out
  { name: 'what waits for its new owner is removed neither there nor by the one that takes it over', kind: 'deploys', from: 15, apply: () => all(missesMoved(), patch(RecentRemovals, 'tickets', () => () => []), patch(TakeOverCheck, 'hasOutlived', () => () => true)) },
  { name: 'what waits for its new owner is not removed, and kept when it comes back', kind: 'deploys', apply: () => all(missesMoved(), keepsWhatComesBack()) },
  { name: 'what a caller made is kept though it was removed meanwhile', makers: 'callers', apply: () => duringClaim('settle', () => patch(Flight<unknown>, 'mayKeep', () => () => true)) },
  { name: 'a key is claimed by several at a time', makers: 'callers', apply: () => duringClaim('grant', () => patch(Flights<unknown>, 'get', () => () => undefined)) },
  { name: 'callers join what is made of a key that was removed', makers: 'callers', apply: joinsRemoved },
  { name: 'the ids of claims come again', makers: 'callers', kind: 'deploys', apply: repeatsClaims },
  {
    name: 'a load for the owner of a key joins one that is under way',
    story: oldFromLastToHear,
    apply: () => patch(OwnLoads<unknown>, 'loadFor', original => function (this: OwnLoads<unknown>, owner, key, caller, isOld) { return this.forOthers.get(key)?.wait({ caller }) ?? original.call(this, owner, key, caller, isOld) })
  },
  { name: 'what has expired is fresh', makers: 'callers', apply: () => all(patch(GroupMemory<unknown>, 'expire', () => nothing), patch(GroupMemory<unknown>, 'expireTagged', () => nothing)) },
  { name: 'what was removed is only old', makers: 'loadMany', apply: () => patch(GroupMemory<unknown>, 'remove', () => function (this: GroupMemory<unknown>, key) { this.expire(key) }) },
  { name: 'removals pass over second copies', kind: 'crashes', apply: missesSeconds },
  { name: 'second copies are kept whose owner has not heard of a removal', kind: 'crashes', apply: () => patch(TakeOverCheck, 'isUpToDate', () => () => true) },
  { name: 'values come back from a folder though a process was killed since', kind: 'restarts', from: 12, apply: () => patch(Judge, 'ofUnended', () => () => undefined) },
  { name: 'the marks of killed processes go, and older values stay', kind: 'restarts', from: 100, apply: () => patch(MemoryStorage, 'remove', remove => async function (this: MemoryStorage, path) { if (!isLeft(path)) await remove.call(this, path) }) },
  { name: 'values come back from a folder though nobody remembers what was removed since', kind: 'restarts', from: 213, apply: () => all(patch(Coherence, 'heardOf', () => () => ({ removals: [], removedAgo: [], completeFor: 0 })), patch(Judge, 'ofEnded', () => () => undefined)) },
  { name: 'values come back from a folder that a process removed which lived on', kind: 'restarts', from: 213, apply: () => patch(Removed, 'has', () => () => false) },
  { name: 'values come back from a folder that are removed while it is read', kind: 'restarts', apply: () => patch(TakeOverCheck, 'hasOutlived', () => () => true) },
  { name: 'a folder keeps values though others do not share it', kind: 'restarts', from: 150, apply: () => all(patch(KeptValues, 'onMember', () => nothing), patch(Judge, 'hadOthersElsewhere', () => () => false)) },
  { name: 'a ttl stands still while nobody runs', kind: 'restarts', from: 93, apply: () => patch(SimMachine, 'moment', () => () => ({ time: 0, uptime: 0 })) },
  { name: 'a clock that was set back is believed', kind: 'restarts', from: 576, apply: () => patch(SimMachine, 'moment', moment => function (this: SimMachine) { return { ...moment.call(this), uptime: 0 } }) },
  { name: 'processes that lived at the same time are taken to have met', story: oldBesideUnmet, apply: () => patch(SealedWriter, 'add', add => function (this: SealedWriter, record) { return add.call(this, Object.hasOwn(record as object, 'met') ? { ...record as object, met: undefined } : record) }) },
  {
    name: 'a process that is alone for a moment keeps values, though the cluster has members elsewhere',
    kind: 'restarts',
    // one run in some thousands
    from: 111_100,
    apply: () => patch(SimMachine, 'storageOf', storageOf => function (this: SimMachine, ...args) {
      const storage = storageOf.apply(this, args)
      return { ...storage, append: (path, bytes) => path === 'strangers' ? Promise.resolve() : storage.append(path, bytes) }
    })
  },
  { name: 'a host that refuses is taken for dead though others hear it', kind: 'firewalls', apply: believesFirewalls },
  { name: 'who does not say whether it hears a member counts as one that does not', story: oldBehindFirewalls, apply: takesSilenceForNo },
  { name: 'a newcomer that has met nobody takes a refusal for a death', story: oldBesideNewcomer, apply: () => patch(Reach, 'knowsOnlyByNews', () => () => false) },
  // one run in two thousand: firewalls between three pairs of four members
  { name: 'members that refuse as well are not asked about', kind: 'firewalls', from: 7_003_069, apply: () => patch(Reach, 'mayBeThere', () => async () => false) },
  { name: 'nobody leads streams on to members that others cannot reach', kind: 'firewalls', from: 440, apply: () => patch(Relay, 'open', () => () => Promise.reject(new Error('no'))) },
  // one run in ten thousand
  { name: 'newcomers are told nothing by the members that know them', story: oldAtNewcomer, apply: () => patch(Coordinator, 'joined', () => nothing) },
  { name: 'a newcomer that has taken over values asks a stranger only for the time since its own start', story: oldAtHeir, apply: () => patch(CatchUp, 'onTakeOver', () => nothing) },
  { name: 'who hears late that a group was cleared does not tell all others', story: oldAfterLateClear, apply: () => patch(TakeOverCheck, 'heardBy', () => async () => HEARD_ALL) },
  // one run in several hundred; members that others lead to hear of removals all the same, so that has to be out, too
  { name: 'what was held before the ring changed is held on to', from: 5_924, apply: () => all(patch(GroupMemory<unknown>, 'reassign', () => nothing), patch(Coherence, 'onGivenUp', () => nothing), patch(Relay, 'open', () => () => Promise.reject(new Error('no')))) }
]
