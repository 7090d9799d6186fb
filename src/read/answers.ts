// Answers the requests of other members for a value.

import { GroupNotFoundError } from '../api/errors.js'
import { reasonOf } from '../util/abort-signal.js'
import { further, toKeep } from '../rpc/wire/ask.js'
import { NOTHING } from './own-loads.js'
import { inPlaceOf, isGone } from './remote-reads.js'
import { secondHere } from './second-copies.js'
import type { Entry } from '../store/entry.js'
import type { GroupMemory } from '../store/group-memory.js'
import type { Clock } from '../util/clock.js'
import type { Abortable } from '../util/abort-signal.js'
import type { GroupStats, Located, Member } from '../api/types/group.js'
import type { Ask, MovedAsk, ServedValue, Value } from '../rpc/wire/ask.js'
import type { Encoder } from './encoder.js'
import type { FormerOwners } from './former-owners.js'
import type { OwnLoads } from './own-loads.js'
import type { Peers } from './peers.js'

export interface AnswersInit<V> {
  name: string
  cache: GroupMemory<V>
  loads: OwnLoads<V>
  former: FormerOwners
  encoder: Encoder<V>
  peers: Peers
  clock: Clock
  counts: Pick<GroupStats, 'peerGets' | 'peerErrors'>
  /** Throws another member's failure if that failure ends the get. */
  mayGoOn: (failure: unknown) => void
}

export class Answers<V> {
  readonly #init: AnswersInit<V>

  constructor (init: AnswersInit<V>) {
    this.#init = init
  }

  /** Answers a value that is in memory at once, without a promise. */
  answer (key: string, ask: Ask, caller: Abortable, asker?: string): ServedValue {
    const { peers, clock } = this.#init
    const now = clock.now()
    if (!peers.fence.isOpen(now)) {
      return peers.fence.resync().then(() => toKeep(this.#answer(key, ask, caller, clock.now(), asker)))
    }
    return this.#answer(key, ask, caller, now, asker)
  }

  #answer (key: string, ask: Ask, caller: Abortable, now: number, asker?: string): ServedValue {
    if (ask === 'load' || ask === 'reload') return this.#load(asker ?? '', key, caller, ask === 'reload')
    if (ask === 'second') return this.#second(key, now)
    if (ask !== 'get' && ask !== 'forwarded') {
      return ask === 'look'
        ? this.#look(key, now)
        : ask === 'outdated'
          ? this.#outdated(key, now)
          : this.#moved(key, ask, now, caller)
    }
    const { cache, loads } = this.#init
    const owned = cache.ownedOrStale(key, now)
    if (owned !== undefined) {
      if (now >= owned.freshUntil) loads.refresh(key)
      return this.#asOwner(owned, owned.view, now)
    }
    const copy = cache.copy(key, now)
    return copy === undefined ? this.#fetchOrLoad(key, ask, caller, asker) : this.#passedOn(copy, copy.view, now)
  }

  /** Says in which part of its memory this member has the key. */
  place (key: string, now: number): Whereabouts | undefined {
    const { cache } = this.#init
    return cache.find(key, now)?.where ?? (cache.hasReplica(key) ? 'second' : undefined)
  }

  #look (key: string, now: number): Value | undefined {
    const place = this.place(key, now)
    return place === undefined ? undefined : placeAnswer(place)
  }

  #outdated (key: string, now: number): Value | undefined {
    const { cache } = this.#init
    const old = cache.outdated(key, now)
    return old === undefined
      ? undefined
      : {
          ...this.#passedOn(old.entry, old.entry.view, now),
          ttl: now - old.since,
          mayKeep: cache.fallback(key, now) !== undefined
        }
  }

  async #fetchOrLoad (
    key: string,
    ask: Ask,
    caller: Abortable,
    asker?: string,
    isAgain = false
  ): Promise<Value | undefined> {
    const { name, peers, loads, clock, counts, mayGoOn } = this.#init
    // start nothing for a caller that has stopped waiting
    const left = reasonOf(caller)
    if (left !== undefined) throw left
    const owner = peers.owner(key)
    if (ask === 'get' && owner !== undefined && owner !== peers.self && (loads.hasLoader || owner !== asker)) {
      // the asker's ring differs from ours: ask the member that owns the key on our ring, once
      counts.peerGets++
      try {
        // 1. we have no loader, and the asker takes us for the owner; 2. we have heard who owns the key; 3. the owner
        //    takes us for the owner as well. After a 'get' it asks us, learns that it is the owner, and keeps what it
        // loads; after a 'forwarded' it would load in our place, and load again later
        const value = await peers.network
          .peer(owner)
          .fetch(name, key, isAgain || peers.loadedUnder(key) !== undefined ? 'get' : 'forwarded', { caller })
        if (value !== undefined) return { ...value, mayKeep: false }
        if (!loads.hasLoader) return undefined
        // the owner has no loader, and its announcement of that has not arrived
        throw peers.lacksLoader(owner)
          ? new GroupNotFoundError(name)
          : new Error(`${owner} has no value, and found nobody who loads it`)
      } catch (err) {
        counts.peerErrors++
        if (err instanceof GroupNotFoundError) {
          peers.lacksGroup(owner)
          if (peers.owner(key) !== owner) return this.#fetchOrLoad(key, ask, caller, asker, true)
        }
        mayGoOn(err)
        const value =
          isGone(err) || !peers.members.includes(owner) ? await this.#fromNext(key, owner, caller) : undefined
        if (value !== undefined) return value
      }
    }
    const entry = await loads.load(key, caller, { asker })
    if (entry === NOTHING) return undefined
    return peers.isOwner(key)
      ? this.#asOwner(entry, entry.bytes, clock.now())
      : this.#passedOn(entry, entry.bytes, clock.now())
  }

  /**
   * Asks the next member in line, when the owner's process is gone or off the ring. All others ask that member now, so
   * a load here would be a duplicate.
   * @returns undefined if this member has to load
   */
  async #fromNext (key: string, gone: string, caller: Abortable): Promise<Value | undefined> {
    const { name, peers, counts, mayGoOn } = this.#init
    const next = inPlaceOf(gone, key, peers)
    if (next === undefined || next === peers.self) return undefined
    counts.peerGets++
    try {
      const value = await peers.network.peer(next).fetch(name, key, 'forwarded', { caller, waits: 'briefly' })
      return value === undefined ? undefined : { ...value, mayKeep: false }
    } catch (err) {
      counts.peerErrors++
      mayGoOn(err)
      return undefined
    }
  }

  /**
   * Runs the loader for the owner, which asked. The owner keeps the value and announces its removals. `mayKeep` tells a
   * group's ttl of 0, whose values serve as old ones, from a loader's.
   */
  #load (owner: string, key: string, caller: Abortable, isOld: boolean): Promise<Value | undefined> | undefined {
    const { loads, encoder } = this.#init
    return loads
      .loadFor(owner, key, caller, isOld)
      ?.then(({ bytes, ttl, tags, isForNow }) => ({
        bytes,
        ttl: isForNow === true ? 0 : ttl,
        tags,
        format: encoder.format,
        mayKeep: isForNow !== true,
        isPopular: false
      }))
  }

  /**
   * Answers a new owner that wants to take a value over. The asker may know of the ring change before this member,
   * which then still holds the key as its own.
   */
  #moved (key: string, ask: MovedAsk, now: number, caller: Abortable): ServedValue {
    const { cache, former } = this.#init
    const entry = cache.forOwner(key, now)
    if (entry !== undefined) return this.#passedOn(entry, entry.view, now)
    // this member does not know yet that the owner has died
    if (cache.hasReplica(key)) return this.#second(key, now)
    // 1. we took the key over from B; 2. the asker took it over from us; 3. B still has the value
    const next = further(ask)
    return next === undefined
      ? undefined
      : former
        .fetch(key, next, caller)
        ?.then(value => (value === undefined ? undefined : { ...value, mayKeep: false }))
  }

  /** Answers a member that stands in for the owner, which may be dead. */
  #second (key: string, now: number): ServedValue {
    const { cache, clock } = this.#init
    const found = cache.owned(key, now) ?? cache.copy(key, now) ?? secondHere(this.#init, key)
    const answer = (entry: Entry<V> | undefined): Value | undefined =>
      entry === undefined ? undefined : this.#passedOn(entry, entry.view, clock.now())
    // this member may give the owner up meanwhile, and then own the value itself
    return found instanceof Promise
      ? found.then(second => answer(second ?? cache.owned(key, clock.now())))
      : answer(found)
  }

  #asOwner (entry: Entry<V>, bytes: Uint8Array, now: number): Value {
    return {
      bytes,
      ttl: entry.ttl(now),
      tags: entry.tags,
      format: this.#init.encoder.format,
      mayKeep: true,
      isPopular: entry.asked(now)
    }
  }

  /**
   * Answers with a value that another member owns. The asker must not keep it, because that owner will not tell the
   * asker of a removal.
   */
  #passedOn (entry: Entry<V>, bytes: Uint8Array, now: number): Value {
    return {
      bytes,
      ttl: entry.ttl(now),
      tags: entry.tags,
      format: this.#init.encoder.format,
      mayKeep: false,
      isPopular: false
    }
  }
}

// Locating a key: this member asks every member whether it has the value in memory. No member loads.

export type Whereabouts = Located['cachedAt'][number]['where'] | 'second'

/** A member answers with an index into this list, in one byte. */
const PLACES: readonly Whereabouts[] = ['main', 'stale', 'hot', 'second']

/** How long a member has to answer, in milliseconds, unless the caller says otherwise. */
const DEFAULT_TIMEOUT = 1_000

function placeAnswer (place: Whereabouts): Value {
  return { bytes: Uint8Array.of(PLACES.indexOf(place)), ttl: 0, tags: [], format: '', mayKeep: false, isPopular: false }
}

/** @param here - where this node itself has the value */
export async function locate (
  peers: Peers,
  group: string,
  key: string,
  here: Whereabouts | undefined,
  timeout = DEFAULT_TIMEOUT
): Promise<Located> {
  const owner = peers.owner(key) ?? peers.self
  const successor = peers.successor(key)
  const located: Located = {
    owner: peers.member(owner),
    successor: successor === undefined ? undefined : peers.member(successor),
    cachedAt: [],
    secondAt: [],
    unknown: []
  }
  const add = (member: Member, where: Whereabouts | undefined): void => {
    if (where === 'second') located.secondAt.push(member)
    else if (where !== undefined) located.cachedAt.push({ member, where })
  }
  await Promise.all(peers.members.map(async id => {
    const member = peers.member(id)
    if (id === peers.self) {
      add(member, here)
      return
    }
    try {
      const answer = await peers.network.peer(id).fetch(group, key, 'look', { timeout })
      add(member, answer === undefined ? undefined : PLACES[answer.bytes[0] as number])
    } catch {
      // the result lists the members that did not answer
      located.unknown.push(member)
    }
  }))
  return located
}
