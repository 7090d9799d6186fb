// Creates, reconfigures and closes the groups of a node.

import { warnOfDifferences } from '../../peers/terms-watch.ts'
import { ADOPTED, storeSettings, type Groups } from '../../peers/store-groups.ts'
import { AnyCodec } from '../../memory/codec/index.ts'
import { Usage } from '../../stats/index.ts'
import { CacheGroup } from '../../read/cache-group.ts'
import { groupSettings, hasSettings, type GroupSettings } from '../../read/settings.ts'
import { HTTP_SERVER_GROUPS } from '../../model/http-server-groups.ts'
import { DuplicateGroupError, show } from '../../model/errors.ts'
import { nameOption } from '../../model/validation.ts'
import { deduplicated, warn, warnOnce } from '../../runtime/process/warnings.ts'
import type { Cluster } from '../../member/cluster.ts'
import type { Monitor } from '../../monitoring/index.ts'
import type { NodeMemory } from '../../memory/node-memory.ts'
import type { SavedValues } from '../../transfer/folder/index.ts'
import type { Settings } from '../settings.ts'
import type { GroupOptions } from '../../model/types/group.ts'
import type { NodeContext } from '../../peers/node-context.ts'
import type { GroupState } from '../../read/group-state.ts'
import type { ResultPolicy } from '../../read/result-policy.ts'
import type { HandleHost } from './handle.ts'

/** The parts of a node that its groups use. */
export interface NodeParts extends Pick<NodeContext, 'events' | 'clock' | 'random' | 'log'> {
  settings: Settings
  groups: Groups<CacheGroup<unknown>>
  borrowedGroups: Map<string, CacheGroup<unknown>>
  memory: NodeMemory
  cluster: Cluster
  monitor: Monitor
  folder: SavedValues | undefined
}

export class GroupRegistry {
  /** Gives each group its policy. Set this before the first group is opened. */
  policyOf: ((group: GroupState<unknown>) => ResultPolicy) | undefined
  readonly #node: NodeParts
  readonly #warnOnce = deduplicated(warn)

  constructor (node: NodeParts) {
    const { settings, groups, cluster: { view } } = node
    this.#node = node
    node.events.on('ring', this.#onRing).on('groups', this.#onAnnouncement)
    if (settings.store) {
      groups.makeOnDemand(name => this.#createGroup(name, storeSettings(view.ringOf(name).lastTerms), true))
    }
  }

  /**
   * See Groupcache.group.
   * @param settingsOf - checks the options
   * @param isSame - whether two settings come from one definition, which may then be repeated without `replace`
   */
  open<V> (
    name: string, options: GroupOptions<V> = {},
    settingsOf: (options: GroupOptions<V>, classes: Settings['classes']) => GroupSettings<V> = groupSettings,
    isSame?: (first: GroupSettings<V>, second: GroupSettings<V>) => boolean
  ): CacheGroup<V> {
    const { groups, memory } = this.#node
    nameOption('group name', name)
    const settings = settingsOf(options, this.#node.settings.classes)
    warnIfSeconds(name, options.ttl)
    const isOnlyNamed = !hasSettings(options)
    const existing = groups.get(name) as CacheGroup<V> | undefined
    if (!isOnlyNamed) {
      if (existing === undefined) memory.reserve(name, options.maxBytes === undefined ? undefined : settings.maxBytes)
      else if (existing.isOnlyNamed || settings.replace || isSame?.(existing.settings, settings) === true) {
        this.#reconfigureGroup(existing, options, settings)
      } else throw new DuplicateGroupError(name)
    }
    return existing ?? this.#createGroup(name, settings, isOnlyNamed)
  }

  /**
   * Returns a group of other members, to inspect or remove its keys. It is not one of this node's groups: the node does
   * not announce it and owns none of its keys, so it needs neither the group's settings nor its codec.
   */
  borrow (name: string, settings: GroupSettings<unknown>): CacheGroup<unknown> {
    return this.#node.borrowedGroups.getOrInsertComputed(name, () => this.#buildGroup(name, settings, true))
  }

  /** Warns if another member has different settings for a group. @param only - the one group that has changed */
  #compareSettings<V> (only?: CacheGroup<V>): void {
    const { settings, cluster } = this.#node
    const groups = only === undefined ? this.#node.groups : new Map([[only.name, only]])
    // a store copies the settings of its groups from the others, so there is nothing to compare
    if (!settings.store) warnOfDifferences(cluster.view, groups, this.#warnOnce)
  }

  readonly #onRing = (): void => {
    this.#compareSettings()
    for (const group of this.#node.groups.values()) {
      this.#adoptPrivacy(group)
      group.memory.recheckVersions()
    }
  }

  /**
   * If a group's keys are private, a member that only names the group announces `privateKeys` too, so that its
   * replacement keeps them private.
   */
  #adoptPrivacy<V> (group: CacheGroup<V>): void {
    if (!group.isOnlyNamed || group.settings.privateKeys || !group.hasPrivateKeys) return
    group.settings.privateKeys = true
    this.#node.cluster.announceGroups()
  }

  /** The groups that other members announce have changed. A store adopts their settings. */
  readonly #onAnnouncement = (): void => {
    const { groups, cluster: { view, announceGroups } } = this.#node
    this.#onRing()
    for (const group of groups.values()) group.adoptTtl()
    if (!this.#node.settings.store) return
    announceGroups()
    for (const [name, group] of groups) {
      const terms = group.isOnlyNamed ? view.ringOf(name).lastTerms : undefined
      if (terms === undefined) continue
      const settings = storeSettings(terms, group.settings)
      if (ADOPTED.some(option => settings[option] !== group.settings[option])) group.configure(settings)
    }
  }

  /** Changes some settings of a store's group. Those that the store adopts from an application still win. */
  adjust (name: string, settings: Partial<GroupSettings<unknown>>): void {
    const group = this.#node.groups.get(name)
    group?.configure({ ...group.settings, ...settings })
    this.#onAnnouncement()
  }

  /** Whether a store keeps a group's values in another format than raw bytes. A group without one adopts raw bytes. */
  refusesBytes (name: string): boolean {
    const codec = this.#node.groups.get(name)?.settings.codec
    return codec instanceof AnyCodec && !codec.takes('bytes')
  }

  #buildGroup<V> (name: string, settings: GroupSettings<V>, isOnlyNamed: boolean): CacheGroup<V> {
    const { memory, cluster, monitor, clock, random, log } = this.#node
    const group = new CacheGroup(name, settings, cluster.core.peersOf(name), {
      cluster: this.#node.settings.cluster,
      clock,
      random,
      log,
      observer: monitor.metrics,
      memory,
      onTerms: cluster.announceGroups,
      policyOf: this.policyOf,
      onStale: monitor.staleReporter(name),
      usage: HTTP_SERVER_GROUPS.includes(name) ? new Usage() : monitor.figures.usage
    })
    group.isOnlyNamed = isOnlyNamed
    return group
  }

  /** @param isOnlyNamed - the group is created by name alone, and may get its options later */
  #createGroup<V> (name: string, settings: GroupSettings<V>, isOnlyNamed: boolean): CacheGroup<V> {
    const { groups, cluster, folder } = this.#node
    const group = this.#buildGroup(name, settings, isOnlyNamed)
    groups.set(name, group as CacheGroup<unknown>)
    cluster.begin(name, settings.source)
    group.adoptTtl()
    this.#adoptPrivacy(group)
    this.#compareSettings(group)
    folder?.restore(name)
    return group
  }

  #reconfigureGroup<V> (group: CacheGroup<V>, options: GroupOptions<V>, settings: GroupSettings<V>): void {
    const { memory, cluster, folder } = this.#node
    const { name, format, isOnlyNamed: isFirst } = group
    group.isOnlyNamed = false
    // options without a loader do not remove an existing loader, and settings that they omit stay
    const replacesAll = settings.source !== undefined || !group.terms.hasLoader
    if (options.maxBytes !== undefined) memory.reserve(name, settings.maxBytes)
    else if (replacesAll) memory.reserve(name)
    const given = Object.entries(settings).filter(([option]) => options[option as keyof GroupOptions<V>] !== undefined)
    if (options.classes !== undefined) given.push(['codec', settings.codec], ['clone', settings.clone])
    group.reconfigure(replacesAll ? settings : { ...group.settings, ...Object.fromEntries(given) })
    cluster.updateGroup(name, isFirst ? settings.source : undefined)
    if (isFirst && group.format !== format) folder?.restore(name)
    this.#compareSettings(group)
  }

  /** What a handle of the group needs. */
  hostOf<V> (group: CacheGroup<V>): HandleHost {
    const { groups, memory, cluster, monitor } = this.#node
    return {
      warn: monitor.log.warn,
      onClose: () => {
        if (groups.get(group.name) !== group as unknown) return
        groups.delete(group.name)
        memory.reserve(group.name)
        cluster.announceGroups()
      },
      onMake: () => {
        if (!group.isOnlyNamed || group.makesValues) return
        group.makesValues = true
        cluster.announceGroups()
        this.#compareSettings(group)
      }
    }
  }
}

/** Redis and node-cache take a ttl in seconds. Few mean less than a second for all values of a group. */
function warnIfSeconds (group: string, ttl: unknown): void {
  if (typeof ttl !== 'number' || ttl < 1 || ttl >= 1_000) return
  const message = `ttl of ${show(group)}: ${ttl} has no unit, so it means milliseconds. Write '${ttl}s' or '${ttl}ms'`
  warnOnce('GROUPCACHE_NO_UNIT', message, `ttl of ${group}`)
}
