// A group as its users see it: checks their arguments, and passes the work to CacheGroup or the cluster.

import { TimeoutError } from '@libp2p/interface'
import { inspect } from 'node:util'
import { GroupNotFoundError, show } from './errors.js'
import { Cancellation, abortReason, onAbortOf, untilAborted } from '../util/abort-signal.js'
import { GET, GET_MANY, REMOVE, traced } from '../observability/tracing.js'
import {
  checkKey,
  durationOption,
  functionOption,
  lifetime,
  lifetimeOption,
  oneOf,
  optionsObject,
  refuse,
  signalOption,
  tagOption,
  tagsOption
} from './validation.js'
import { Entry } from '../store/entry.js'
import { nextRound, untilNextRound, within } from '../util/clock.js'
import { HOW_OLD, KEYS } from '../rpc/messages/read.js'
import { Batch } from '../read/batch.js'
import { warnOfForgottenReturn } from '../read/forgotten-return.js'
import { jittered } from '../read/local-loader.js'
import { loadAt } from '../read/other-loaders.js'
import type { Clock } from '../util/clock.js'
import type {
  Claim,
  GetOptions,
  GetOrSetOptions,
  Group,
  GroupStats,
  LoadContext,
  Located,
  SetOptions,
  SignalOptions,
  Member
} from './types/group.js'
import type { Age, KeysPage } from '../rpc/messages/read.js'
import type { Held } from '../read/claims.js'
import type { Flight, WaitOptions } from '../read/flights.js'
import type { GetTrace } from '../observability/tracing.js'
import type { Removal } from '../rpc/wire/removal.js'
import type { CacheGroup } from '../read/cache-group.js'
import type { LoadedAt } from '../read/other-loaders.js'
import type { Peers } from '../read/peers.js'

/** Milliseconds that `getEntry` waits for the owner to say how old a value is. */
const AGE_PATIENCE = 1_000
/** One `setMany` runs at most this many sets at a time. */
const MAX_SETS = 1_000

/**
 * Once a round of the event loop has taken this many milliseconds, a batch continues or ends in the next round. A long
 * batch, or many in a row, would block this process, and other members would take it for dead.
 */
const LONG_ROUND = 20
/**
 * To time a round costs another one. So timing begins at most once in this many milliseconds, and may begin that late
 * in a round.
 */
const TIMED_EVERY = 5

/** Times the current round of the event loop. */
class Round {
  readonly #clock: Clock
  #since = -Infinity
  #isTimed = false

  constructor (clock: Clock) {
    this.#clock = clock
  }

  /** @returns a promise of the next round, if the current round has taken long */
  giveWay (): Promise<void> | undefined {
    const now = this.#clock.now()
    if (this.#isTimed) return now - this.#since >= LONG_ROUND - TIMED_EVERY ? untilNextRound(this.#clock) : undefined
    if (now - this.#since < TIMED_EVERY) return undefined
    this.#since = now
    this.#isTimed = true
    void untilNextRound(this.#clock).then(() => { this.#isTimed = false })
    return undefined
  }
}

export interface GroupHandleInit<V> {
  group: CacheGroup<V>
  peers: Peers
  clock: Clock
  /** From 0 to 1, as Math.random. */
  random: () => number
  /** Called when the user closes the group. */
  onClose?: () => void
  /** Called before the user makes a value without a loader. */
  onMake?: () => void
}

export class GroupHandle<V> implements Group<V> {
  readonly #init: GroupHandleInit<V>
  readonly #group: CacheGroup<V>
  readonly #round: Round

  constructor (init: GroupHandleInit<V>) {
    this.#init = init
    this.#group = init.group
    this.#round = new Round(init.clock)
  }

  get name (): string {
    return this.#group.name
  }

  // ---- reading ----

  /** Not async: an async function would add half the cost of a look into memory. */
  get (key: string, options?: GetOptions): Promise<V> {
    if (GET.start.hasSubscribers) return this.#tracedGet(key, options)
    try {
      checkKey(key)
      const wait = waitOptions(options)
      const group = this.#group
      const now = group.begin()
      const entry = group.inMemory(key, now)
      return entry === undefined
        ? this.#whenLanded(key, group.flightFor(key, now), wait)
        : Promise.resolve(entry.plain ?? group.decode(key, entry))
    } catch (err) {
      // eslint-disable-next-line @typescript-eslint/prefer-promise-reject-errors -- as an async function does
      return Promise.reject(err)
    }
  }

  async #whenLanded (key: string, flight: Flight<Entry<V>>, options?: WaitOptions): Promise<V> {
    return this.#group.decode(key, await flight.wait(options))
  }

  /** As {@link get}, and publishes a trace. */
  #tracedGet (key: string, options?: GetOptions): Promise<V> {
    const trace: GetTrace = { group: this.name, key }
    return traced(GET, async () => (await this.#find(key, options, trace)).value, trace)
  }

  async #find (
    key: string,
    options: GetOptions | undefined,
    trace: Pick<GetTrace, 'from'>
  ): Promise<{ value: V; entry: Entry<V> }> {
    checkKey(key)
    const wait = waitOptions(options)
    const group = this.#group
    const now = group.begin()
    let entry = group.inMemory(key, now)
    if (entry !== undefined) {
      trace.from = entry.lease === undefined ? 'main' : 'hot'
    } else {
      const flight = group.flightFor(key, now)
      trace.from = flight.waiters === 0 ? 'begun' : 'joined'
      entry = await flight.wait(wait)
    }
    return { value: group.decode(key, entry), entry }
  }

  async getMany (keys: readonly string[], options?: GetOptions): Promise<V[]> {
    return (await this.#getAll(keys, options, true)).values
  }

  async getManySettled (keys: readonly string[], options?: GetOptions): Promise<Array<PromiseSettledResult<V>>> {
    return (await this.#getAll(keys, options, false)).outcomes
  }

  #getAll (keys: readonly string[], options: GetOptions | undefined, endsAtFailure: boolean): Promise<Batch<V>> {
    const get = (): Promise<Batch<V>> => this.#getEach(keys, options, endsAtFailure)
    return GET_MANY.start.hasSubscribers ? traced(GET_MANY, get, { group: this.name, keys }) : get()
  }

  async getEntry (key: string, options?: GetOptions): Promise<{ value: V, age: number, ttl: number | undefined }> {
    checkKey(key)
    const { clock } = this.#init
    const begunAt = clock.now()
    const trace: GetTrace = { group: this.name, key }
    // ask for the age first. Else: 1. an old value is answered; 2. the owner renews it; 3. the owner reports the age of
    // the new value
    const before = this.#group.mayAnswerOld ? this.#ageOf(key) : undefined
    const { value, entry } = await (GET.start.hasSubscribers
      ? traced(GET, () => this.#find(key, options, trace), trace)
      : this.#find(key, options, trace))
    const foundAt = clock.now()
    const isFresh = entry.isFresh(foundAt)
    // the value has arrived, so wait only briefly for an owner that hangs
    const patience = Math.min(
      AGE_PATIENCE,
      begunAt + durationOption('timeout', options?.timeout, Infinity, 0) - foundAt
    )
    const known = await untilAborted(
      options?.signal,
      within(clock, Math.max(0, patience), isFresh ? this.#ageOf(key) : Promise.resolve(before), () => undefined)
    )
    // a value of unknown age counts as old
    const ttl = isFresh ? known?.ttl ?? 0 : 0
    return { value, age: Math.max(known?.age ?? 0, clock.now() - foundAt), ttl: ttl === Infinity ? undefined : ttl }
  }

  async has (key: string): Promise<boolean> {
    checkKey(key)
    this.#group.checkOpen()
    const known = await this.#ageOf(key)
    if (known !== undefined && known.ttl > 0) return true
    // the owner may not report a value that exists while the ring changes
    const { load, loadMany } = this.#group.settings
    // a get would run the loader, be it that of another member
    const isLoaded = load !== undefined || loadMany !== undefined || this.#init.peers.loadedUnder(key) !== undefined
    return !isLoaded && await this.get(key) !== undefined
  }

  /**
   * Asks the owner how old a value is and how long it stays fresh, which a copy does not tell. An owner that has gone
   * gives undefined.
   */
  async #ageOf (key: string): Promise<Age | undefined> {
    const { peers } = this.#init
    const owner = peers.owner(key) ?? peers.self
    return owner === peers.self
      ? this.#group.howOld(key)
      : peers.network
        .peer(owner)
        .call(HOW_OLD, { group: this.name, key })
        .catch(() => undefined)
  }

  async * keys (options?: { prefix?: string | undefined }): AsyncGenerator<string> {
    const { prefix = '' } = optionsObject<{ prefix?: string | undefined }>('options', options, ['prefix'])
    if (typeof prefix !== 'string') refuse('prefix', 'a string', prefix)
    this.#group.checkOpen()
    const { peers } = this.#init
    /** Keys listed by a member that is not their owner on this node's ring. The owner may list them as well. */
    const strays = new Set<string>()
    const { members } = peers
    for (const id of members) {
      for (let from = 0; ;) {
        // the caller's loop may never wait for anything either, so yield to the event loop between pages
        if (from > 0) await new Promise<void>(nextRound)
        const page =
          id === peers.self ? this.#group.memory.keysFrom(from, prefix) : await this.#keysOf(id, prefix, from)
        for (const key of page.keys) {
          if (peers.owner(key) === id) yield key
          else strays.add(key)
        }
        from = page.next
        if (from === 0) break
      }
    }
    // an owner that has joined meanwhile was not asked
    for (const key of strays) if (!members.includes(peers.owner(key) ?? '')) yield key
  }

  /** Asks a member for a page of its keys. A member that lacks the group or has left lists none. */
  async #keysOf (id: string, prefix: string, from: number): Promise<KeysPage> {
    const { peers } = this.#init
    try {
      return await peers.network.peer(id).call(KEYS, { group: this.name, prefix, from })
    } catch (err) {
      if (err instanceof GroupNotFoundError || !peers.members.includes(id)) return { keys: [], next: 0 }
      throw err
    }
  }

  async getOrSet (
    key: string,
    load: (context: LoadContext<V>) => V | Promise<V>,
    options?: GetOrSetOptions
  ): Promise<V> {
    checkKey(key)
    functionOption('load', load)
    const wait = waitOptions(options, ['ttl', 'tags'])
    const group = this.#group
    const now = group.begin()
    const entry = group.inMemory(key, now)
    if (entry?.isFresh(now) === true) return group.decode(key, entry)
    this.#init.onMake?.()
    const said = {
      ttl: options?.ttl === undefined ? group.defaultTtl(key) : lifetime('ttl', options.ttl),
      tags: tagsOption('tags', options?.tags, Infinity)
    }
    if (entry !== undefined) {
      group.renew(key, load, said)
      return group.decode(key, entry)
    }
    const caller = new Cancellation()
    try {
      const value = group.decode(key, await this.#patiently(group.getOrMake(key, load, said, caller), wait))
      if (value === undefined) warnOfForgottenReturn(this.name, load)
      return value
    } catch (err) {
      group.givenUp(err as Error)
      // a caller that has stopped waiting makes no value, unless its `load` has begun
      caller.abort(err as Error)
      throw err
    }
  }

  async claim (key: string, options?: GetOptions): Promise<{ value: V } | Claim<V>> {
    checkKey(key)
    const wait = waitOptions(options)
    const group = this.#group
    group.begin()
    this.#init.onMake?.()
    const claiming = group.claim(key)
    try {
      const claimed = await this.#patiently(claiming, wait)
      return claimed instanceof Entry ? { value: group.decode(key, claimed) } : this.#claimOf(key, claimed)
    } catch (err) {
      // the caller has stopped waiting and will make no value, so release a claim that arrives late
      claiming.then(late => late instanceof Entry ? undefined : group.claims.end(late), () => {})
      throw err
    }
  }

  #claimOf (key: string, held: Held): Claim<V> {
    const group = this.#group
    let isOver = false
    return {
      set: async (value, options = {}) => {
        checkOptions<SetOptions>(options, ['ttl', 'tags', 'wait', 'signal'])
        const made = { bytes: group.encoder.encode(key, value), ...this.#said(key, options) }
        if (isOver) return false
        isOver = true
        return untilAborted(options.signal, group.claims.end(held, made))
      },
      release: () => {
        if (isOver) return
        isOver = true
        void group.claims.end(held)
      }
    }
  }

  /** Waits for `work` until this caller's timeout or signal. The work goes on for other callers. */
  #patiently<T> (work: Promise<T>, { signal, timeout }: WaitOptions = {}): Promise<T> {
    const inTime =
      timeout === undefined
        ? work
        : within(this.#init.clock, timeout, work, () => {
          throw new TimeoutError(`no value within ${timeout} ms`)
        })
    return untilAborted(signal, inTime)
  }

  /** Not part of the API. Adapters that must reach each member use it. See {@link loadAt}. */
  async loadAt (member: Member, key: string, timeout: number): Promise<LoadedAt<V>> {
    checkKey(key)
    const { group, peers } = this.#init
    group.checkOpen()
    const caller = new Cancellation()
    try {
      return await this.#patiently(
        loadAt(member.peerId.toString(), key, caller, {
          name: this.name,
          peers,
          decode: entry => group.decode(key, entry)
        }),
        { timeout }
      )
    } catch (err) {
      caller.abort(err as Error)
      throw err
    }
  }

  /**
   * Not part of the API. This number changes when the process may have missed a removal, because it was frozen, given
   * up, or cut off from a member.
   */
  get lapses (): number {
    const { peers, clock } = this.#init
    if (peers.isOpen && !peers.fence.isOpen(clock.now())) void peers.fence.resync()
    return peers.fence.lapses
  }

  peek (key: string): V | undefined {
    checkKey(key)
    return this.#group.peek(key)
  }

  /** Runs a batch, with one timer and one abort listener for all its keys. */
  async #getEach (keys: readonly string[], options: GetOptions | undefined, endsAtFailure: boolean): Promise<Batch<V>> {
    checkKeys(keys)
    const { signal, timeout } = waitOptions(options) ?? {}
    const { clock } = this.#init
    const batch = new Batch(this.#group, [...keys], endsAtFailure)
    const listenNoMore = onAbortOf(signal, () => {
      batch.abort(abortReason(signal))
    })
    const timer =
      timeout === undefined
        ? undefined
        : clock.setTimeout(() => {
          batch.abort(new TimeoutError(`not all of ${keys.length} values within ${timeout} ms`))
        }, timeout)
    try {
      batch.begin()
      await batch.settled
      await this.#round.giveWay()
      return batch
    } finally {
      listenNoMore()
      clock.clearTimeout(timer)
    }
  }

  // ---- changing ----

  async set (key: string, value: V, options: SetOptions = {}): Promise<void> {
    checkKey(key)
    checkOptions<SetOptions>(options, ['ttl', 'tags', 'wait', 'signal'])
    const { group, peers } = this.#init
    const { ttl, tags } = this.#said(key, options)
    const wait = oneOf('wait', options.wait, ['all', 'owner'], 'all')
    this.#group.checkOpen()
    this.#init.onMake?.()
    const replacement = {
      group: this.name,
      key,
      bytes: group.encoder.encode(key, value),
      ttl,
      tags,
      format: group.encoder.format
    }
    const run = (): Promise<void> => peers.set(replacement, wait, options.signal)
    await this.#change(() =>
      REMOVE.start.hasSubscribers ? traced(REMOVE, run, { group: this.name, kind: 'set', keys: [key] }) : run()
    )
  }

  async setMany (entries: Iterable<readonly [string, V]>, options?: SetOptions): Promise<void> {
    if (
      typeof (entries as Partial<Iterable<unknown>> | null | undefined)?.[Symbol.iterator] !== 'function' ||
      typeof entries === 'string'
    ) {
      refuse('entries', 'pairs of key and value, such as a Map', entries)
    }
    // if a key occurs twice, its last value counts
    const all = new Map<string, V>()
    for (const entry of entries) {
      if (!Array.isArray(entry) || entry.length !== 2) refuse('entries', 'pairs of key and value', entry)
      checkKey(entry[0])
      all.set(entry[0], entry[1])
    }
    const failures = new Map<string, unknown>()
    const left = all.entries()
    const setSome = async (): Promise<void> => {
      for (const [key, value] of left) {
        await this.set(key, value, options).catch((err: unknown) => failures.set(key, err))
        await this.#round.giveWay()
      }
    }
    await Promise.all(Array.from({ length: Math.min(MAX_SETS, all.size) }, setSome))
    for (const key of all.keys()) if (failures.has(key)) throw failures.get(key)
  }

  /** Takes the ttl and tags of a value that is set from the options. */
  #said (key: string, { ttl, tags }: Pick<SetOptions, 'ttl' | 'tags'>): { ttl: number; tags: string[] } {
    return {
      ttl: jittered(lifetimeOption('ttl', ttl, this.#group.defaultTtl(key)), this.#init.random),
      tags: tagsOption('tags', tags)
    }
  }

  async remove (key: string, options?: SignalOptions): Promise<void> {
    checkKey(key)
    await this.#remove({ kind: 'keys', group: this.name, keys: [key] }, options)
  }

  async expire (key: string, options?: SignalOptions): Promise<void> {
    checkKey(key)
    await this.#remove({ kind: 'keys', group: this.name, keys: [key], isExpiry: true }, options)
  }

  async expireByTag (tag: string, options?: SignalOptions): Promise<void> {
    await this.#remove({ kind: 'tag', group: this.name, tag: tagOption('tag', tag), isExpiry: true }, options)
  }

  async removeMany (keys: readonly string[], options?: SignalOptions): Promise<void> {
    checkKeys(keys)
    for (const key of keys) checkKey(key)
    if (keys.length > 0) await this.#remove({ kind: 'keys', group: this.name, keys: [...new Set(keys)] }, options)
  }

  async removeByTag (tag: string, options?: SignalOptions): Promise<void> {
    await this.#remove({ kind: 'tag', group: this.name, tag: tagOption('tag', tag) }, options)
  }

  async clear (options?: SignalOptions): Promise<void> {
    await this.#remove({ kind: 'all', group: this.name }, options)
  }

  async #remove (removal: Removal, options: SignalOptions = {}): Promise<void> {
    checkOptions<SignalOptions>(options, ['signal'])
    this.#group.checkOpen()
    const run = (): Promise<void> => this.#init.peers.remove(removal, options.signal)
    await this.#change(() => REMOVE.start.hasSubscribers ? traced(REMOVE, run, { ...removal }) : run())
  }

  /** Counts `work` as a pending change, which keeps the process running until the work is done. */
  async #change (work: () => Promise<void>): Promise<void> {
    this.#group.changing++
    try {
      await work()
    } finally {
      this.#group.changing--
    }
  }

  async close (): Promise<void> {
    this.#group.end()
    this.#init.onClose?.()
  }

  // ---- looking ----

  owner (key: string): Member {
    checkKey(key)
    const { peers } = this.#init
    return peers.member(peers.owner(key) ?? peers.self)
  }

  async locate (key: string, options?: GetOptions): Promise<Located> {
    checkKey(key)
    const { signal, timeout } = waitOptions(options) ?? {}
    return untilAborted(signal, this.#group.locate(key, timeout))
  }

  successor (key: string): Member | undefined {
    checkKey(key)
    const { peers } = this.#init
    const successor = peers.successor(key)
    return successor === undefined ? undefined : peers.member(successor)
  }

  stats (): GroupStats {
    return this.#group.stats()
  }

  /** How a JSON log shows the group. */
  toJSON (): object {
    return { name: this.name, items: this.stats().items }
  }

  /** How `console.log` shows the group. */
  [inspect.custom] (): string {
    return `Group { name: ${show(this.name)}, items: ${this.stats().items} }`
  }
}

/** @throws the reason of a signal that is aborted already */
export function checkOptions<T extends SignalOptions> (options: T, known: ReadonlyArray<keyof T & string>): void {
  const signal = signalOption('signal', optionsObject<T>('options', options, known).signal)
  if (signal?.aborted === true) throw abortReason(signal)
}

/** Checks the options of a get, and converts its timeout to milliseconds. @param more - other options of the call */
function waitOptions (options?: GetOptions, more?: ReadonlyArray<keyof GetOrSetOptions>): WaitOptions | undefined {
  if (options === undefined) return undefined
  checkOptions<GetOrSetOptions>(options, ['signal', 'timeout', ...more ?? []])
  const { signal, timeout } = options
  return { signal, timeout: timeout === undefined ? undefined : durationOption('timeout', timeout, 0, 0) }
}

function checkKeys (keys: unknown): asserts keys is readonly unknown[] {
  if (!Array.isArray(keys)) refuse('keys', 'an array of strings', keys)
}
