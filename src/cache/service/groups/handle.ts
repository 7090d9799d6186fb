// A group as its users see it: checks their arguments, and passes the work to the read path or the cluster.

import { inspect } from 'node:util'
import { show } from '../../model/errors.ts'
import { storedKey, withinLimit } from '../../model/long-keys.ts'
import { isKeyRemoval, type KeyRemoval, type NewValue, type Removal } from '../../model/removal.ts'
import { GET, GET_MANY, traced, tracedRemoval } from '../../model/tracing.ts'
import { oneOf, optionsObject, refuseKey, tagOption } from '../../model/validation.ts'
import { Batch, type GetReport, type WaitOptions } from '../../read/gets/batch.ts'
import { KeyListing } from '../../read/gets/list-keys.ts'
import { locate } from '../../read/gets/locate.ts'
import { peek } from '../../read/gets/peek.ts'
import { currentDependencies, noteWritten } from '../../read/tags/dependencies.ts'
import { untilAborted } from '../../runtime/async/abort-signal.ts'
import { detached } from '../../runtime/data/strings.ts'
import {
  REPLACES, SET_OPTIONS, type ConditionalOptions, checkKeys, checkOptions, valueOptions, waitOptions
} from './call-options.ts'
import { getEntry, has } from './freshness.ts'
import { setMany, type Aliases } from './set-many.ts'
import { removalsByTag } from './tag-removals.ts'
import { touch } from './touch.ts'
import type {
  GetOptions, Group, GroupStats, Located, Member, SetOptions, SignalOptions, TouchOptions
} from '../../model/types/group.ts'
import type { CacheGroup } from '../../read/cache-group.ts'
import type { Warn } from '../../runtime/process/warnings.ts'
import type { Bulk } from '../../write/open-writes.ts'

/** What a handle needs of its node. */
export interface HandleHost {
  warn: Warn
  /** Called when the user closes the group. */
  onClose: () => void
  /** Called before the user makes a value without a loader. */
  onMake: () => void
}

/** functions/group.ts adds the other methods of a group, and extends the protected steps. */
export class GroupHandle<V, State extends CacheGroup<V> = CacheGroup<V>>
implements Omit<Group<V>, 'getOrSet' | 'claim'> {
  readonly #state: State
  readonly #host: HandleHost

  constructor (group: State, host: HandleHost) {
    this.#state = group
    this.#host = host
  }

  /** A call reaches its group only through this accessor, and so follows every write that the mailbox has received. */
  protected get group (): State {
    this.#state.peers.mailbox.empty()
    return this.#state
  }

  get name (): string {
    return this.#state.name
  }

  // ---- reading ----

  get (key: string, options?: GetOptions): Promise<V> {
    return GET.start.hasSubscribers ? this.getReported(key, options, {}) : this.#get(key, options)
  }

  /** Not async: an async function would add half the cost of a hit. */
  #get (key: string, options: GetOptions | undefined, report?: GetReport): Promise<V> {
    try {
      return this.read(storedKey(key, this.group), waitOptions(options), report)
    } catch (err) {
      // oxlint-disable-next-line typescript/prefer-promise-reject-errors -- as an async function does
      return Promise.reject(err)
    }
  }

  /** Gets a valid key. @throws CodecError */
  protected read (key: string, wait?: WaitOptions, report?: GetReport): Promise<V> {
    return this.#state.reader.get(key, wait, report)
  }

  /** Gets a key, fills in `report`, and publishes a trace if gets are traced. */
  protected getReported (key: string, options: GetOptions | undefined, report: GetReport): Promise<V> {
    report.trace = { group: this.name, key }
    return traced(GET, () => this.#get(key, options, report), report.trace)
  }

  getMany (keys: readonly string[], options?: GetOptions): Promise<V[]> {
    return this.#getMany(keys, options, 'values')
  }

  getManySettled (keys: readonly string[], options?: GetOptions): Promise<Array<PromiseSettledResult<V>>> {
    return this.#getMany(keys, options, 'outcomes')
  }

  #getMany<T> (keys: readonly string[], options: GetOptions | undefined, yields: 'values' | 'outcomes'): Promise<T[]> {
    const group = this.group
    const { settings, policy } = group
    return traced(GET_MANY, () => {
      try {
        checkKeys(keys)
        const wait = waitOptions(options)
        const all: string[] = []
        for (const key of keys) all.push(withinLimit(key, group))
        if (policy?.isRunByCallers === true) {
          const gets = all.map(key => this.#get(key, options))
          return (yields === 'values' ? Promise.all(gets) : Promise.allSettled(gets)) as Promise<T[]>
        }
        // with `clone`, readers may change values, so each occurrence of a key gets its own
        const distinct = settings.clone === false ? [...new Set(all)] : all
        const getting = this.readMany(distinct, yields, wait, all.length) as Promise<T[]>
        if (distinct.length === all.length) return getting
        return getting.then(results => {
          const byKey = new Map(distinct.map((key, i) => [key, results[i]]))
          return all.map(key => byKey.get(key) as T)
        })
      } catch (err) {
        // oxlint-disable-next-line typescript/prefer-promise-reject-errors -- as an async function does
        return Promise.reject(err)
      }
    }, { group: this.name, keys })
  }

  /** See {@link Batch}. */
  protected readMany (
    keys: readonly unknown[], yields: 'values' | 'outcomes', wait: WaitOptions | undefined, asked: number
  ): Promise<unknown> {
    const { reader, clock } = this.#state
    return new Batch(reader, keys, yields).run(wait, clock.now(), asked)
  }

  getEntry (key: string, options?: GetOptions): Promise<{ value: V, age: number, ttl: number | undefined }> {
    return getEntry(this.group, key, options, report => this.getReported(key, options, report))
  }

  has (key: string): Promise<boolean> {
    return has(this.group, key, report => this.getReported(key, undefined, report))
  }

  async * keys (options?: { prefix?: string | undefined }): AsyncGenerator<string> {
    const { prefix = '' } = optionsObject('options', options, ['prefix'])
    if (typeof prefix !== 'string') refuseKey('prefix', 'a string', prefix)
    this.group.checkOpen()
    yield * new KeyListing(this.group, prefix).keys()
  }

  peek (key: string): V | undefined {
    const group = this.group
    return peek(group, storedKey(key, group))
  }

  // ---- changing ----

  set (key: string, value: V, options?: SetOptions): Promise<void> {
    return this.#set(key, value, options)
  }

  /** @param bulk - see {@link ClusterWriter.set} */
  async #set (key: string, value: V, options: ConditionalOptions = {}, bulk?: Bulk): Promise<void> {
    key = storedKey(key, this.group)
    checkOptions(options, SET_OPTIONS)
    const { name: group, encoder, peers } = this.group
    const { ttl, tags } = valueOptions(this.group, key, options)
    const wait = oneOf('wait', options.wait, ['all', 'owner'], 'all')
    if (ttl < 0) return this.removeKeys([key], { signal: options.signal })
    this.group.checkOpen()
    this.#host.onMake()
    let bytes
    try {
      bytes = encoder.encode(key, value)
    } catch (refusal) {
      // the old value must not be served in place of the refused one
      await this.removeKeys([key], { signal: options.signal })
        .catch((err: unknown) => { this.group.host.log('the key of a refused value was not removed - %e', err) })
      throw refusal
    }
    const replaces = options[REPLACES]
    const newValue = { group, key: detached(key), bytes, ttl, tags, format: encoder.format, replaces }
    noteWritten(this.group.reads, tags)
    if (!peers.isEnabled) return this.removeKeys([key], { signal: options.signal })
    return this.store(newValue, wait, options.signal, bulk)
  }

  /** @param onLost - see {@link ClusterWriter.set} */
  protected store (
    newValue: NewValue, wait: 'all' | 'owner', signal: AbortSignal | undefined, bulk?: Bulk, onLost?: () => void
  ): Promise<void> {
    const { group, key } = newValue
    const { peers, reader, passesOn } = this.group
    peers.touches.onSet(group, key)
    if (passesOn) currentDependencies()?.wrote(group, [key])
    reader.sendAll()
    // not awaited: this call would keep the value in memory after a later set has replaced it
    return tracedRemoval([{ group, kind: 'set', keys: [key] }], () =>
      peers.removals.set(newValue, wait, signal, bulk, onLost))
  }

  setMany (entries: Iterable<readonly [string, V]>, options?: SetOptions): Promise<void> {
    return this.setAll(entries, options)
  }

  /** See set-many.ts. */
  protected setAll (
    entries: Iterable<readonly [string, V]>, options?: SetOptions, optionsOf?: (key: string) => SetOptions,
    aliases?: Aliases
  ): Promise<void> {
    return setMany(this.group, aliases, this.#set.bind(this), entries, options, optionsOf)
  }

  touch (key: string, options?: TouchOptions): Promise<boolean> {
    return touch(this.group, this, key, options)
  }

  async remove (key: string, options?: SignalOptions): Promise<void> {
    await this.removeKeys([key], options)
  }

  async expire (key: string, options?: SignalOptions): Promise<void> {
    await this.removeKeys([key], options, { isExpiry: true })
  }

  async expireByTag (tag: string, options?: SignalOptions): Promise<void> {
    await this.invalidate([{ kind: 'tag', group: this.name, tag: tagOption('tag', tag), isExpiry: true }], options)
  }

  async removeMany (keys: readonly string[], options?: SignalOptions): Promise<void> {
    checkKeys(keys)
    if (keys.length > 0) await this.removeKeys(keys, options)
  }

  protected removeKeys (keys: readonly string[], options?: SignalOptions, kind?: { isExpiry: true }): Promise<void> {
    return this.invalidate([{ ...this.removalOf(keys), ...kind }], options)
  }

  /** Checks keys that are to be removed. */
  protected removalOf (keys: readonly string[]): KeyRemoval {
    const stored = [...keys].map(key => storedKey(key, this.group))
    // the log of removals keeps the keys
    const all = this.namesOf(stored).map(detached)
    return { kind: 'keys', group: this.name, keys: all.length > 1 ? [...new Set(all)] : all }
  }

  /** All keys that a removal of these valid ones names. */
  protected namesOf (keys: string[]): string[] {
    return keys
  }

  async removeByTag (tag: string | readonly string[], options?: SignalOptions): Promise<void> {
    await this.invalidate(removalsByTag(this.name, tag, this.#host.warn), options)
  }

  async clear (options?: SignalOptions): Promise<void> {
    await this.invalidate([{ kind: 'all', group: this.name }], options)
  }

  protected invalidate (removals: readonly Removal[], options?: SignalOptions): Promise<void> {
    if (options !== undefined) checkOptions(options, ['signal'])
    this.group.checkOpen()
    return this.broadcast(removals, options?.signal)
  }

  protected broadcast (removals: readonly Removal[], signal: AbortSignal | undefined): Promise<void> {
    const { reader, peers } = this.group
    reader.sendAll()
    const load = this.group.passesOn ? currentDependencies() : undefined
    for (const removal of removals) if (isKeyRemoval(removal)) load?.wrote(removal.group, removal.keys)
    return tracedRemoval(removals, () => peers.removals.remove(removals, signal))
  }

  async close (): Promise<void> {
    this.group.end()
    this.#host.onClose()
  }

  // ---- looking ----

  owner (key: string): Member {
    key = storedKey(key, this.group)
    const { peers, ring } = this.group
    return this.group.member(ring.owner(key) ?? peers.self)
  }

  async locate (key: string, options?: GetOptions): Promise<Located> {
    key = storedKey(key, this.group)
    const { signal, timeout } = waitOptions(options) ?? {}
    this.group.checkOpen()
    return untilAborted(signal, locate(this.group, key, timeout))
  }

  successor (key: string): Member | undefined {
    key = storedKey(key, this.group)
    const [, successor] = this.group.ring.owners(key, 2)
    return successor === undefined ? undefined : this.group.member(successor)
  }

  stats (): GroupStats {
    return this.group.stats()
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
