// The scopes that `cache.write` opens. A removal that is made inside a transaction comes too early:
// 1. The writer changes a row, and removes its tag.
// 2. Another caller reads the committed row, and caches it.
// 3. The writer commits. The cached row is outdated.
// So a scope records its removals, repeats them when it ends, and passes them on to the scope around it. If it fails,
// it also removes the values that were set in it. A call belongs to a scope only if it has that scope's async context.
// For a removal in the context of a scope that has ended, see late-removals.ts.

import { hash } from 'node:crypto'
import { COST, CallBudget } from '../../cache/model/call-budget.ts'
import { groupDependency, groupId, isScope, keyDependency } from '../../cache/model/dependencies.ts'
import { messageOf, notStarted } from '../../cache/model/errors.ts'
import { canonicalKey } from '../keys/spellings.ts'
import { functionOption, isValidKey, optionsObject } from '../../cache/model/validation.ts'
import {
  EVERY_GROUP, distinctRemovals, idOf, isExpiry, isKeyRemoval, removedSources, type KeyRemoval, type Removal
} from '../../cache/model/removal.ts'
import { sparing } from '../../cache/model/variants.ts'
import { OwnStorage } from '../../cache/runtime/async/async-stores.ts'
import { systemClock } from '../../cache/runtime/time/clock.ts'
import { deduplicated, warn, type Warn } from '../../cache/runtime/process/warnings.ts'
import { LateRemovals } from './late-removals.ts'
import { removalsOfTags, withinTagLimit } from '../../cache/service/groups/tag-removals.ts'
import { WriteSlots } from './write-slots.ts'
import type { WriteOptions } from '../../cache/model/types/groupcache.ts'
import type { OpenCalls } from '../../cache/service/service.ts'

/** The removal of one key, tag or group at the end of a scope. */
interface Due {
  readonly removal: Removal
  /** The key was set, and is removed only if the scope fails. False once that set has turned out to be lost. */
  isSet?: boolean
  /** The key that was set. */
  readonly key?: string
  /**
   * The digest of the value that was set. Until the commit, another request may replace that value with the committed
   * row.
   */
  readonly digest?: string
  /** The key is that of a call. Its other spellings may be loaded before the commit, so they are always removed. */
  readonly isCall?: boolean
}

interface WriteHost {
  /** Has an entry for each scope. A scope inside an open one may always begin. */
  readonly calls: OpenCalls
  /** As ClusterWriter.remove. */
  remove (removals: readonly Removal[]): Promise<void>
  /** Whether a group is known to have a loader or closures, and this process has met the cluster. */
  hasRemovableResults (group: string): boolean
  /**
   * Looks up the bytes of a key's value. That waits for a blocked owner.
   * @param areResultsRemoved - a removal is on its way that reaches the key's value if it has a version
   * @returns undefined at once if only a set can have left another value
   */
  findBytes (group: string, key: string, areResultsRemoved: boolean): Promise<Uint8Array | undefined> | undefined
}

/** How many values the end of a scope looks up at a time. */
const MAX_LOOK_UPS = 1_000

/** The writes that were made in a scope. */
interface ScopeWrites {
  readonly due: Map<string, Due>
  /** What the scope has removed or set, in the names of {@link removedSources}. */
  readonly sources: Set<string>
  /** The sets of keys that the scope has not removed since, by the dependency on their canonical spelling. */
  readonly sets: Map<string, Due>
}

interface Scope {
  /** Undefined until the first write, and after the end: a timer that was set inside keeps the scope alive. */
  writes: ScopeWrites | undefined
  /** The number of late removals before the scope began. */
  readonly since: number
  /** The enclosing scope. */
  outer: Scope | undefined
}

export class WriteScopes {
  readonly #context = new OwnStorage<Scope>()
  /** The oldest first. */
  readonly #open = new Set<Scope>()
  readonly #budget = CallBudget.of(systemClock)
  readonly #slots = new WriteSlots(this.#budget)
  readonly #late = new LateRemovals()
  readonly #host: WriteHost
  readonly #log: Warn
  readonly #warnOnce = deduplicated(warn)

  constructor (host: WriteHost, log: Warn) {
    this.#host = host
    this.#log = log
  }

  /**
   * A timer or a socket may keep the context of an ended scope forever. An ended scope matters only while another is
   * open.
   */
  get #current (): Scope | undefined {
    return this.#open.size === 0 ? undefined : this.#context.getStore()
  }

  /**
   * Whether the current call has the context of a scope. 'after': that scope has ended, but another one is open, whose
   * transaction a queue may be running in this context.
   */
  get position (): 'inside' | 'after' | undefined {
    const scope = this.#current
    return scope && (this.#nearestOpen(scope) === undefined ? 'after' : 'inside')
  }

  /** The same for all calls that have the context of one scope; undefined if {@link position} is. */
  get identity (): object | undefined {
    return this.#current
  }

  /** See Groupcache.write. */
  async run<T> (write: () => T | PromiseLike<T>, options?: WriteOptions<T>): Promise<T> {
    functionOption('fn', write)
    const { tags = [] } = optionsObject('options', options, ['tags'])
    let own = typeof tags === 'function' ? [] : removalsOfTags('tags', EVERY_GROUP, tags, this.#log)
    const { position } = this
    const { calls } = this.#host
    if (!calls.isAccepting && position === undefined) throw notStarted()
    const refusal = this.#budget.refusal(position === 'inside')
    if (refusal !== undefined) throw refusal
    const cost = COST.queued + COST.tag * own.length
    const { promise: ended, resolve: onEnd } = Promise.withResolvers<void>()
    let hasSlot = false
    let result: T
    calls.pending.add(ended)
    this.#budget.bytes += cost
    try {
      // the scope around an inner one has a slot, and waits for it
      const turn = position === 'inside' ? undefined : this.#slots.take()
      if (turn !== undefined) await turn
      hasSlot = position !== 'inside'
      const scope = this.#beginScope()
      try {
        // the query of an ORM is a thenable that begins when it is awaited, which has to happen inside the scope
        result = await this.#context.run(scope, async () => await write())
        if (typeof tags === 'function') own = removalsOfTags('the result of tags', EVERY_GROUP, tags(result), this.#log)
      } catch (err) {
        // the function may have committed before it failed
        await this.#endScope(scope, own, true).catch((failure: unknown) => {
          const problem = 'a write failed, and so did the removal after it. If it committed, reads may be outdated'
          this.#log('GROUPCACHE_WRITE_NOT_REMOVED', `${problem}: ${messageOf(failure)}`)
        })
        throw err
      }
      await this.#endScope(scope, own, false)
      return result
    } finally {
      if (hasSlot) this.#slots.free()
      this.#budget.bytes -= cost
      calls.pending.delete(ended)
      onEnd()
    }
  }

  /** Whether a scope around the current call has removed or set what any of these dependencies names. */
  hasWritten (dependencies: readonly string[]): boolean {
    for (let scope = this.#current; scope !== undefined; scope = scope.outer) {
      if (namesAny(scope, dependencies)) return true
    }
    return false
  }

  /** Whether the last write to any spelling of a key, in the scopes around the current call, has set this value. */
  hasSet (group: string, key: string, bytes: Uint8Array): boolean {
    const own = [key, canonicalKey(key)].map(each => keyDependency(group, each))
    for (let scope = this.#current; scope !== undefined; scope = scope.outer) {
      const sets = scope.writes?.sets
      const set = own.map(dependency => sets?.get(dependency)).find(due => due?.key === key)
      if (set !== undefined) return set.digest === digestOf(bytes)
      if (namesAny(scope, [...own, groupDependency(groupId(group))])) return false
    }
    return false
  }

  /** Call this for each removal that the application makes. */
  record (removals: readonly Removal[]): void {
    if (this.#current !== undefined) this.#addDue(removals.flatMap(partsOf).map(removal => ({ removal })))
  }

  /**
   * Call this for each set.
   * @param spellings - for the key of a call, this key and all others that its removal names
   * @returns a function to call if the value may not be stored. The set then counts as a removal, which is repeated
   */
  recordSet (group: string, key: string, bytes: Uint8Array, spellings: readonly string[]): (() => void) | undefined {
    const hasCancelled = this.#late.cancel(group, key)
    if (!hasCancelled && this.#current === undefined) return undefined
    const isCall = spellings.length > 0
    const keys = isCall ? [...new Set([canonicalKey(key), ...spellings])] : [key]
    const due: Due = { removal: { kind: 'keys', group, keys }, isSet: true, key, digest: digestOf(bytes), isCall }
    this.#addDue([due])
    return () => {
      due.isSet = false
      if (hasCancelled && this.#open.size > 0) this.#late.add(due.removal)
    }
  }

  #addDue (all: readonly Due[]): void {
    const scope = this.#current
    if (scope === undefined) return
    const isOpen = this.#open.has(scope)
    const nearest = this.#nearestOpen(scope)
    for (const due of all) {
      if (nearest !== undefined) putDue(nearest, due)
      // a late set is no evidence of a lost context
      if (!isOpen && due.isSet !== true) this.#late.add(due.removal)
    }
    if (isOpen || all.every(({ isSet }) => isSet)) return
    this.#warnOnce('GROUPCACHE_FOREIGN_CONTEXT', 'a removal has outlived its async context, a cache.write, so all ' +
      'writes in progress repeat it. If a queue or pool runs the work of a write, wrap its task or callback in ' +
      'AsyncResource.bind(). If Promise.race() or a timer has left the work running, await it inside the write')
  }

  #nearestOpen (scope: Scope | undefined): Scope | undefined {
    while (scope !== undefined && !this.#open.has(scope)) scope = scope.outer
    return scope
  }

  #beginScope (): Scope {
    const outer = this.#nearestOpen(this.#current)
    const scope: Scope = { writes: undefined, since: this.#late.count, outer }
    this.#open.add(scope)
    this.#budget.bytes += COST.scope
    return scope
  }

  /** Runs in the context of the scope's caller. @throws the first failure, once all removals have ended */
  #endScope (scope: Scope, own: readonly Removal[], hasFailed: boolean): Promise<void> {
    const { writes } = scope
    const all = writes === undefined ? [] : [...writes.due.values()]
    for (const removal of own) all.push({ removal })
    const due: Removal[] = []
    const besideResults: Due[] = []
    for (const each of all) {
      if (hasFailed || each.isSet !== true) due.push(each.removal)
      else if (each.isCall === true || this.#canSpare(each)) besideResults.push(each)
    }
    // a value without a version may be a result too, but never that of a call
    const sets = hasFailed || writes === undefined
      ? []
      : [...writes.sets.values()].filter(due => due.isSet === true && due.isCall !== true)
    this.#open.delete(scope)
    // a Set finds its first entry only after skipping the deleted ones
    const late = this.#late.count === scope.since
      ? []
      : this.#late.take(scope.since, this.#open.values().next().value?.since)
    scope.writes = undefined
    scope.outer = this.#nearestOpen(scope.outer)
    this.#budget.bytes -= COST.scope
    // for the scope around a failed one, its sets have become removals
    this.#addDue(hasFailed ? due.flatMap(partsOf).map(removal => ({ removal })) : all)
    const lists = mergeParts([...due, ...late])
    if (besideResults.length > 0) lists.push(...removalsOfResults(besideResults))
    const removing = lists.map(list => this.#host.remove(withinTagLimit(list, this.#log)))
    if (sets.length > 0) removing.push(this.#removeReplaced(sets, new Set(besideResults)))
    if (removing.length <= 1) return removing[0] ?? Promise.resolve()
    return Promise.allSettled(removing).then(async () => { await Promise.all(removing) })
  }

  /** Unlike the value of a call, a cart cannot be made again, so it must certainly outlast the removal of results. */
  #canSpare ({ removal, key = '' }: Due): boolean {
    return isValidKey(sparing(key)) && this.#host.hasRemovableResults(removal.group)
  }

  /**
   * Removes the keys that no longer have the value of their set: a load may have read the row before the commit.
   * @param spared - the sets whose results are removed already
   */
  async #removeReplaced (sets: readonly Due[], spared: ReadonlySet<Due>): Promise<void> {
    const replaced: Removal[] = []
    for (let i = 0; i < sets.length; i += MAX_LOOK_UPS) {
      await Promise.all(sets.slice(i, i + MAX_LOOK_UPS).map(async set => {
        const { removal, key = '', digest } = set
        const finding = this.#host.findBytes(removal.group, key, spared.has(set))
        if (finding === undefined) return
        const bytes = await finding
        if (bytes === undefined || digestOf(bytes) !== digest) replaced.push(...partsOf(removal))
      }))
    }
    await Promise.all(mergeParts(replaced).map(list => this.#host.remove(list)))
  }
}

/** A set drops the earlier removals of its key, in any spelling. To repeat them would reverse the calls' order. */
function putDue (scope: Scope, due: Due): void {
  const writes = (scope.writes ??= { due: new Map(), sources: new Set(), sets: new Map() })
  const { removal, isSet } = due
  for (const part of isSet === true ? partsOf(removal) : []) {
    for (const each of [part, { ...part, isExpiry: true } as Removal]) writes.due.delete(idOf(each))
  }
  writes.due.set(idOf(removal), due)
  switch (removal.kind) {
    case 'tag':
      // a value with other tags counts as written anyway
      if (isScope(removal.tag)) writes.sources.add(removal.tag)
      return
    case 'all':
      writes.sources.add(groupDependency(groupId(removal.group)))
      return writes.sets.clear()
    case 'keys':
      for (const source of removedSources(removal)) {
        writes.sources.add(source)
        writes.sets.delete(source)
      }
      if (isSet === true) writes.sets.set(keyDependency(removal.group, removal.keys[0] as string), due)
  }
}

function namesAny ({ writes }: Scope, dependencies: readonly string[]): boolean {
  if (writes === undefined) return false
  const { sources } = writes
  return sources.has(groupDependency(groupId(EVERY_GROUP))) || dependencies.some(each => sources.has(each))
}

/**
 * For each group, a removal of the keys that were set, which spares the values of those sets. It reaches the results
 * that were loaded before the commit: under another spelling, or by a process that has yet to join.
 */
function removalsOfResults (all: readonly Due[]): Removal[][] {
  return Array.from(Map.groupBy(all, due => due.removal.group), ([group, sets]) => {
    // in pairs, which stay together when the removal is split into frames
    const keys = sets.flatMap(({ key = '', isCall }) => [isCall === true ? canonicalKey(key) : key, sparing(key)])
      .filter(isValidKey)
    return [{ kind: 'keys', group, keys }]
  })
}

/** Splits a removal into one for each of its keys. */
function partsOf (removal: Removal): Removal[] {
  return isKeyRemoval(removal) ? removal.keys.map(key => ({ ...removal, keys: [key] })) : [removal]
}

/** Joins such parts into the arguments for ClusterWriter.remove: the keys of each group, and all tags and groups. */
function mergeParts (all: readonly Removal[]): Removal[][] {
  const parts = distinctRemovals(all)
  const others = parts.filter(part => !isKeyRemoval(part))
  const lists: Removal[][] = others.length > 0 ? [others] : []
  if (others.length === parts.length) return lists
  for (const same of Map.groupBy(parts.filter(isKeyRemoval), part => `${isExpiry(part)} ${part.group}`).values()) {
    lists.push([{ ...same[0] as KeyRemoval, keys: same.flatMap(({ keys }) => keys) }])
  }
  return lists
}

function digestOf (bytes: Uint8Array): string {
  return hash('sha256', bytes, 'base64')
}
