// After the ring changes, a value is still where it was. So a new owner asks the key's former owners before it loads
// from the origin.
//
//   this member ── HELD: what do you have of mine? ──► each other member, once for each change of the ring that is more
//   than another member's replacement this member ── TAKE_MANY ──► the member that has the keys wanted now. A key that
//   nobody has is loaded at once
//
// A member that has not heard of the change yet is asked for the keys that it owned, and in turn asks the owners before
// it.

import { BUSY_FOR, MISSED_MARGIN, TAKE_OVER_PATIENCE, TAKE_OVER_TIMEOUT, TAKE_OVER_WINDOW } from '../util/constants.js'
import { within } from '../util/clock.js'
import { hash32 } from '../cluster/ring/hash-ring.js'
import { FIRST_MOVED, LAST_MOVED } from '../rpc/wire/ask.js'
import { HELD } from '../rpc/messages/transfer.js'
import { TAKE_MANY } from '../rpc/messages/read.js'
import type { Content } from '../store/group-memory.js'
import type { Clock } from '../util/clock.js'
import type { MayTake } from '../transfer/take-over-check.js'
import type { Abortable } from '../util/abort-signal.js'
import type { MovedAsk, Value } from '../rpc/wire/ask.js'
import type { Encoder } from './encoder.js'
import type { FormerOwner, PastPeers } from './past-peers.js'
import type { GroupSettings } from './settings.js'
import type { Logger } from '@libp2p/interface'

/**
 * Milliseconds before members that did not say what they have are asked again. The pause grows by this much each time.
 */
const PAUSE = 100
/**
 * Milliseconds that gets wait for the members' lists, once for each change of the ring. Without the lists, a get would
 * have to ask a former owner for the value.
 */
const FIRST_PATIENCE = 200
/** The most keys that a member lists. A member that has more is asked as if it had not heard of the change. */
const MOST_NAMED = 100_000

export interface FormerOwnersInit {
  name: string
  clock: Clock
  peers: PastPeers
  encoder: Encoder<unknown>
  settings: Pick<GroupSettings<unknown>, 'copies' | 'load' | 'loadMany'>
  log: Logger
}

/**
 * The values that a former owner returned, and the keys that must be loaded: no former owner has them, or they may have
 * been removed.
 */
export interface FoundHere { readonly values: Map<string, Content>, readonly nowhere: Set<string> }

type Check = readonly [key: string, mayTake: MayTake]

const NOBODY: readonly string[] = []

/** The {@link hash32} of each key that this member owns and another member still holds. */
type Hashes = ReadonlySet<number>

export class FormerOwners {
  readonly #init: FormerOwnersInit
  /** The running fetches, by key. */
  readonly #sought = new Map<string, Promise<Value | undefined>>()
  /**
   * Maps a member to the keys that it has listed for this member on the current ring. It gains no further keys until
   * the ring changes again.
   */
  #held = new Map<string, Hashes>()
  /** Set while gets should wait for the members' first answers. */
  #firstAnswers: Promise<void> | undefined
  #isAsked = false
  /** All members have answered for the current ring. */
  #areAllKnown = false
  #askedAt = -Infinity
  #pause = 0
  /** When this member last may have got new keys. */
  #gainedAt: number

  constructor (init: FormerOwnersInit) {
    this.#init = init
    this.#gainedAt = init.clock.now()
  }

  /**
   * @param keepsKeys - other members were replaced. No value moves to this member for that, so its loads need not wait
   * for lists, least of all for that of a process that has just started
   */
  onRingChange (keepsKeys: boolean): void {
    const now = this.#init.clock.now()
    if (!keepsKeys) this.#gainedAt = now
    else if (now - this.#gainedAt <= TAKE_OVER_WINDOW && this.#areAllKnown) return
    this.#held = new Map()
    this.#firstAnswers = undefined
    this.#isAsked = false
    this.#areAllKnown = now - this.#gainedAt > TAKE_OVER_WINDOW
    this.#askedAt = -Infinity
    this.#pause = 0
  }

  /**
   * Resolves when the members have listed what they hold for this member, or after FIRST_PATIENCE; undefined = there is
   * nothing to wait for.
   */
  whenKnown (): Promise<void> | undefined {
    const { peers, clock } = this.#init
    if (this.#areAllKnown || !peers.hasChanged || this.#isKnown) return undefined
    if (!this.#isAsked) {
      this.#isAsked = true
      const answers = this.#askAll()
      const first: Promise<void> = (this.#firstAnswers = within(clock, FIRST_PATIENCE, answers, () => {}).then(() => {
        if (this.#firstAnswers === first) this.#firstAnswers = undefined
      }))
    } else if (this.#firstAnswers === undefined && clock.now() >= this.#askedAt + this.#pause) {
      // some members were busy, or had not heard of the change
      void this.#askAll()
    }
    return this.#firstAnswers
  }

  /** Whether each member has said what it holds for this member. */
  get #isKnown (): boolean {
    if (this.#areAllKnown) return true
    const { members, self } = this.#init.peers
    this.#areAllKnown = this.#held.size >= members.length - 1 && members.every(id => id === self || this.#held.has(id))
    return this.#areAllKnown
  }

  /**
   * Whether another member may have a value that this member owns. If not, a load need not look up its key's former
   * owners.
   */
  get mayHold (): boolean {
    if (this.#areAllKnown && !this.#hasListed) return false
    return this.#init.peers.hasChanged
  }

  get #hasListed (): boolean {
    for (const { size } of this.#held.values()) if (size > 0) return true
    return false
  }

  /**
   * Whether this member knows who holds the values that it owns now. Then its gets are about as fast as those of other
   * members.
   */
  get isSettled (): boolean {
    return this.whenKnown() === undefined && (!this.#init.peers.hasChanged || this.#isKnown)
  }

  /** Asks the members that have not said what they hold. */
  async #askAll (): Promise<void> {
    const { peers, clock } = this.#init
    this.#askedAt = clock.now()
    this.#pause += PAUSE
    await Promise.all(
      peers.members.map(async id => {
        if (id !== peers.self && !this.#held.has(id)) await this.#askOne(id)
      })
    )
  }

  async #askOne (id: string): Promise<void> {
    const { name, peers, log } = this.#init
    // the answer belongs to the current ring, and onRingChange() may replace this map meanwhile
    const held = this.#held
    const peer = peers.network.peer(id)
    const question = { group: name, ring: peers.mark, most: MOST_NAMED }
    try {
      const hashes = await peer.call(HELD, question, { timeout: TAKE_OVER_TIMEOUT })
      if (hashes !== undefined) held.set(id, new Set(hashes))
    } catch (err) {
      log('%s did not say what it has for this member - %e', id, err)
    }
  }

  /**
   * Fetches a value from the key's former owners, which may in turn ask the owners before them. All are asked at once,
   * and the first value counts. If they cannot be asked, the result is undefined and the key is loaded from the origin.
   *
   * @returns undefined, without a promise, if there is nobody to ask
   */
  fetch (key: string, ask: MovedAsk, caller: Abortable): Promise<Value | undefined> | undefined {
    const underWay = this.#sought.get(key)
    // another member's request must not join, because the running fetch may be waiting for that member. This member's
    // own get, begun anew after a removal, does join
    if (underWay !== undefined) return ask === FIRST_MOVED ? underWay : undefined
    const former = this.of(key)
    if (former.length === 0) return undefined
    const asking = first(former.map(id => this.#askInLine(id, key, ask, caller)))
    const fetching = asking.finally(() => { this.#sought.delete(key) })
    this.#sought.set(key, fetching)
    return fetching
  }

  /**
   * The members that may have the value of a key: those that listed it, if this member owns it, and former owners that
   * have sent no list.
   */
  of (key: string): readonly string[] {
    const { peers } = this.#init
    if (!peers.hasChanged) return NOBODY
    if (!peers.isOwner(key)) return peers.formerOwners(key).map(({ id }) => id)
    void this.whenKnown()
    const hash = hash32(key)
    let holders: string[] | undefined
    // a member that stops owns nothing before it says goodbye, so it leaves without another change of the ring
    for (const [id, hashes] of this.#held) if (hashes.has(hash) && peers.members.includes(id)) (holders ??= []).push(id)
    if (this.#isKnown) return holders ?? NOBODY
    const others = peers.formerOwners(key).filter(({ id }) => !this.#held.has(id)).map(({ id }) => id)
    return holders === undefined ? others : [...holders, ...others]
  }

  /**
   * Asks a former owner for many values, as many as fit into one answer. Also reports the keys that no former owner can
   * supply.
   */
  async fetchMany (keys: readonly string[], from: string): Promise<FoundHere> {
    const { name, peers } = this.#init
    const here: FoundHere = { values: new Map(), nowhere: new Set() }
    // the member may have left since it was chosen, or since it offered the keys
    if (!peers.members.includes(from)) return here
    const known: Check[] = []
    // if a key was removed lately, first ask the member whether it has heard of that removal
    const asked: Array<Promise<Check | undefined>> = []
    for (const key of keys) {
      const mayTake = peers.takeOverCheck(peers.formerOwner(key, from), name, key, TAKE_OVER_TIMEOUT / 2)
      // a value that may have been removed is loaded instead
      const refused = (): undefined => { here.nowhere.add(key) }
      if (typeof mayTake === 'function') known.push([key, mayTake])
      else if (mayTake !== undefined) {
        asked.push(mayTake.then(mayTake => (mayTake === undefined ? refused() : [key, mayTake])))
      } else refused()
    }
    await Promise.all([
      this.#take(known, from, here),
      asked.length > 0 &&
        Promise.all(asked).then(checks =>
          this.#take(
            checks.filter(check => check !== undefined),
            from,
            here
          )
        )
    ])
    return here
  }

  async #take (checks: readonly Check[], from: string, here: FoundHere): Promise<void> {
    if (checks.length === 0) return
    const { name, peers, encoder, log } = this.#init
    try {
      const values = await peers.network
        .peer(from)
        .call(TAKE_MANY, { group: name, keys: checks.map(([key]) => key) }, { timeout: TAKE_OVER_TIMEOUT })
      if (values.count !== checks.length || values.format !== encoder.format) return
      for (const [key, mayTake] of checks) {
        if (!values.next()) {
          if (values.isNowhere) here.nowhere.add(key)
        } else if (mayTake(values.tags)) {
          here.values.set(key, { bytes: values.value, ttl: values.ttl, tags: values.tags })
        }
      }
    } catch (err) {
      log('%s could not be asked for many values together - %e', from, err)
    }
  }

  /** Asks a former owner; or, where it has just died, the member with the second copy. */
  async #askInLine (id: string, key: string, ask: MovedAsk, caller: Abortable): Promise<Value | undefined> {
    const { peers } = this.#init
    const owner = peers.formerOwner(key, id)
    const { second } = owner
    const moved = await this.#ask(owner, key, this.#held.has(id) ? LAST_MOVED : ask, caller)
    if (moved !== undefined || second === undefined || second === peers.self || !peers.network.peer(id).isGone) {
      return moved
    }
    return this.#ask({ id: second, since: owner.since }, key, ask, caller)
  }

  /**
   * Fetches the second copy of a value when this member stands in for an owner that cannot be asked. Former owners are
   * asked too: just after a ring change, the copy may not have moved yet.
   *
   * @returns undefined, without a promise, if no other member should have the copy
   */
  fetchSecond (key: string, caller: Abortable): Promise<Value | undefined> | undefined {
    const { peers, settings, clock } = this.#init
    if (settings.copies !== 2) return undefined
    const owner = peers.owner(key)
    // the member that sent the get here may not know yet that the holder of the second copy is the owner now
    const present =
      owner === undefined || (peers.network.peer(owner).lease === undefined && !this.#wasHeardLately(owner))
        ? undefined
        : owner
    const holders = new Set(
      [present, peers.second(key), ...peers.formerOwners(key).map(({ id }) => id)].filter(
        id => id !== undefined && id !== peers.self
      )
    )
    const since = clock.now() - MISSED_MARGIN
    const ask = (id: string): Promise<Value | undefined> => this.#ask({ id, since }, key, 'second', caller)
    return holders.size === 0 ? undefined : first([...holders].map(id => ask(id as string)))
  }

  #wasHeardLately (id: string): boolean {
    const { peers, clock } = this.#init
    return clock.now() < (peers.network.peer(id).lastContact ?? -Infinity) + BUSY_FOR
  }

  /** @param refusedTags - the tags of the value that the member returned a moment ago, and that could not be taken */
  async #ask (
    owner: FormerOwner,
    key: string,
    ask: MovedAsk | 'second',
    caller: Abortable,
    refusedTags?: readonly string[]
  ): Promise<Value | undefined> {
    const {
      name,
      peers,
      log,
      encoder,
      settings: { load, loadMany }
    } = this.#init
    // the holder of a second copy first asks the others what was removed, and after the loss of a machine all members
    // are busy
    const timeout =
      ask === 'second' || (load === undefined && loadMany === undefined) ? TAKE_OVER_PATIENCE : TAKE_OVER_TIMEOUT
    try {
      const check = peers.takeOverCheck(owner, name, key, timeout / 2, refusedTags)
      const mayTake = check instanceof Promise ? await check : check
      // the member may have left meanwhile
      if (mayTake === undefined || !peers.members.includes(owner.id)) return undefined
      const waits = ask === 'second' && this.#wasHeardLately(owner.id) ? 'long' : 'briefly'
      const moved = await peers.network.peer(owner.id).fetch(name, key, ask, { timeout, caller, waits })
      if (moved === undefined) return undefined
      // 1. the member answers; 2. the key, or a tag of the value, is removed; 3. the answer arrives. Or 2. this member
      //    has just joined, and hears of a removal that is older than the value
      if (!mayTake(moved.tags)) {
        return refusedTags === undefined ? await this.#ask(owner, key, ask, caller, moved.tags) : undefined
      }
      return encoder.isReadable(moved.format, moved.bytes) ? moved : undefined
    } catch (err) {
      log('former owner %s could not be asked - %e', owner.id, err)
      return undefined
    }
  }
}

/** Resolves with the first answer that is a value, or with undefined if no answer is. */
function first<T> (answers: ReadonlyArray<Promise<T | undefined>>): Promise<T | undefined> {
  return new Promise(resolve => {
    let left = answers.length
    for (const answer of answers) {
      void answer.then(value => {
        if (value !== undefined || --left === 0) resolve(value)
      })
    }
  })
}
