// The object that an application holds: a member of the cache, to which `memoize`, `cache.write` and versions are
// added.

import { DuplicateGroupError } from '../cache/model/errors.ts'
import { EVERY_GROUP, type Removal } from '../cache/model/removal.ts'
import { objectOption } from '../cache/model/validation.ts'
import { hasSettings } from '../cache/read/settings.ts'
import { callersOf } from '../cache/runtime/process/call-sites.ts'
import { within } from '../cache/runtime/time/clock.ts'
import { CacheService, type ServiceContext } from '../cache/service/service.ts'
import { settingsOf } from '../cache/service/settings.ts'
import { FunctionHandle } from './group.ts'
import { memoize, type MemoizeHost } from './memoize/memoize.ts'
import { memoizeMany } from './memoize/memoize-many.ts'
import { FunctionPolicy, type FunctionGroup } from './policy.ts'
import { clearScope, namesScope } from './scopes/clear.ts'
import { checkDefinition } from './scopes/shared-groups.ts'
import { functionSettings, isSecondCopy, type MemoizedFunction } from './settings.ts'
import { WriteScopes } from './transactions/write-scope.ts'
import { Verifier } from './verify/verifier.ts'
import { findAnyVersion } from './versions/find-cached.ts'
import { Release, withCodeDigest } from './versions/release.ts'
import type { Group, GroupOptions } from '../cache/model/types/group.ts'
import type { Groupcache, GroupcacheComponents, GroupcacheInit, WriteOptions } from '../cache/model/types/groupcache.ts'
import type {
  ClearOptions, MemoizeManyOptions, MemoizeOptions, Memoized, MemoizedMany
} from '../cache/model/types/memoize.ts'

type ServiceClass<Components, Service> =
  new (components: Components, init: GroupcacheInit, context?: ServiceContext) => Service

/** See adapters/internals.ts. @internal */
export interface SharedGroups {
  /**
   * Checks the option `scope` of a group, for an adapter that defines the group later, or has defined it already.
   * @throws InvalidParametersError
   */
  checkGroupScope (name: string, scope: unknown): void
  /** Returns a group that only other members have, to inspect or remove its keys. This member owns none of them. */
  borrowGroup (name: string): Group<unknown>
}

/** @internal */
export type WithFunctions<Service> =
  Pick<Groupcache, 'group' | 'memoize' | 'memoizeMany' | 'write' | 'clear'> & Service & SharedGroups

/**
 * A mixin, because the cache has two services: one for the application's libp2p node, and one with a node of its own.
 * @internal
 */
export function withFunctions<Components, Service extends CacheService> (
  Cache: new (components: Components, init: GroupcacheInit, context: ServiceContext) => Service
): ServiceClass<Components, WithFunctions<Service>> {
  return class GroupcacheService extends (Cache as unknown as typeof CacheService) {
    readonly #release: Release
    readonly #writes: WriteScopes
    readonly #verifier: Verifier

    constructor (components: GroupcacheComponents, init: GroupcacheInit, context?: ServiceContext) {
      const release = new Release(settingsOf(init), init)
      super(components, init, { ...context, release: release.versionOf() })
      const { cluster, groups, monitor, registry, search, writes: calls } = this.parts
      const find = (name: string): FunctionGroup<unknown> | undefined => groups.get(name) as FunctionGroup<unknown>
      this.#verifier = new Verifier(monitor.onMismatch)
      this.#release = release
      this.#writes = new WriteScopes({
        calls,
        remove: removals => super.broadcast(removals),
        hasRemovableResults: name => find(name)?.policy.holdsResults === true && search.isOver,
        findBytes: (name, key, areResultsRemoved) => {
          const group = find(name)
          if (group === undefined) return undefined
          const mayBeReplaced = group.policy.hasUnversionedMakers || (group.policy.holdsResults && !areResultsRemoved)
          if (!mayBeReplaced) return undefined
          const { awake, maxWriteWait } = cluster.core.context
          const finding = findAnyVersion(group, key).then(found => found?.bytes)
          // an overdue look-up ends as a removal, as an overdue set does
          return maxWriteWait === undefined ? finding : within(awake, maxWriteWait, finding)
        }
      }, monitor.log.warn)
      registry.policyOf = group => new FunctionPolicy(group, this.#writes)
    }

    readonly #open = <V>(name: string, options?: GroupOptions<V>, fn?: MemoizedFunction<V>): FunctionHandle<V> => {
      const group = this.parts.registry.open(
        name, options, (given, classes) => functionSettings(given, classes, this.#release, fn), isSecondCopy
      )
      return this.#handleOf(group as FunctionGroup<V>)
    }

    borrowGroup (name: string): Group<unknown> {
      const { registry, settings } = this.parts
      const group = registry.borrow(name, functionSettings({}, settings.classes, this.#release))
      return this.#handleOf(group as FunctionGroup<unknown>)
    }

    #handleOf<V> (group: FunctionGroup<V>): FunctionHandle<V> {
      const { registry, settings } = this.parts
      return new FunctionHandle(group, registry.hostOf(group), this.#verifier, settings.scope || undefined)
    }

    override group<V> (name: string, options?: GroupOptions<V>): Group<V> {
      if (options === undefined) return this.#open(name)
      this.checkGroupScope(name, objectOption('group options', options).scope)
      const existing = this.parts.groups.get(name) as FunctionGroup<V> | undefined
      if (!hasSettings(options) && existing?.policy.isRunByCallers === true) throw new DuplicateGroupError(name)
      const group = this.#open(name, options)
      FunctionHandle.stateOf(group).policy.isDefinedAsGroup = true
      return group
    }

    checkGroupScope (name: string, scope: unknown): void {
      checkDefinition(this.parts.settings.scope, name, scope)
    }

    readonly #openFunction: MemoizeHost['open'] = (name, options, fn) => {
      const existing = this.parts.groups.get(name) as FunctionGroup<unknown> | undefined
      // the registry takes a group with `{}` for one that is only named
      const isTaken = existing?.isOnlyNamed === true && existing.policy.isDefinedAsGroup
      if (isTaken && options.replace !== true) throw new DuplicateGroupError(name)
      return this.#open(name, options, fn)
    }

    memoize<V> (
      name: string, fn: (...args: unknown[]) => V, options?: MemoizeOptions<unknown[], V>
    ): Memoized<unknown[], V> {
      return memoize(this.#memoizeHost, name, fn, options)
    }

    memoizeMany<Row> (
      name: string, fn: (ids: unknown[]) => unknown, options: MemoizeManyOptions<unknown, Row>
    ): MemoizedMany<unknown, Row> {
      return memoizeMany(this.#memoizeHost, name, fn, options)
    }

    get #memoizeHost (): MemoizeHost {
      return { settings: this.parts.settings, open: this.#openFunction, clearScope: this.#clearScope }
    }

    override async clear (options?: ClearOptions): Promise<void> {
      await (namesScope(options) ? this.#clearScope(EVERY_GROUP, options) : super.clear(options))
    }

    readonly #clearScope = (group: string, options: ClearOptions): Promise<void> =>
      clearScope({ ...this.parts, remove: (removals, signal) => this.broadcast(removals, signal) }, group, options)

    write<T> (fn: () => T | PromiseLike<T>, options?: WriteOptions<T>): Promise<T> {
      return this.#writes.run(fn, options)
    }

    protected override broadcast (removals: readonly Removal[], signal?: AbortSignal): Promise<void> {
      this.#writes.record(removals)
      return super.broadcast(removals, signal)
    }
  } as never
}

const EmbeddedService = withFunctions(CacheService)

/**
 * Runs the cache as a service of a libp2p node that the application already has. That node needs the identify service
 * and, unless `membership` is `'manual'`, gossipsub as `pubsub`, with {@link gossipsubSettings}.
 *
 * @throws InvalidParametersError when an option is wrong
 * @see docs/security.md#your-own-libp2p-node
 * @example
 * import { gossipsubSettings, groupcache } from 'groupcache'
 *
 * const libp2p = await createLibp2p({
 *   // and your transports, encrypters and stream muxers
 *   services: { identify: identify(), pubsub: gossipsub(gossipsubSettings), cache: groupcache({ cluster: 'shop' }) }
 * })
 * const users = libp2p.services.cache.group('users', { load })
 */
export function groupcache (init: GroupcacheInit = {}): (components: GroupcacheComponents) => Groupcache {
  // checked now, where the mistake was made, and not when the node is built
  const options = withCodeDigest(init, callersOf(groupcache, 1)[0])
  return components => new EmbeddedService(components, options)
}
