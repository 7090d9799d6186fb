// All metrics of a node, in one place, by the metrics interface of libp2p; docs/operating.md lists them.
//
// - `_total` is a counter, in seconds or bytes where its name says so; what has no suffix is calculated when it is
//   read.
// - Labels are few and known: a group's name, a result, a state. Never a key, a peer or an address.
// - A get costs nothing extra: the groups' own counters are read only when the metrics are read.

import { SIDE_DOOR_GROUPS, VERSION } from '../util/constants.js'
import { noting, tellPrometheus } from './prometheus.js'
import * as messages from '../rpc/messages/all.js'
import type { CounterGroup, Histogram, HistogramGroup, Metrics } from '@libp2p/interface'
import type { GroupStats, Member } from '../api/types/group.js'
import type { GroupcacheStats, HandOverProgress } from '../api/types/groupcache.js'
import type { Histogram as PrometheusHistogram } from 'prom-client'
import type { GroupFigures } from '../rpc/wire/figures.js'
import type { LoadOutcome, Observer, RequestKind } from './tracing.js'

export interface NodeMetricsInit {
  metrics: Metrics
  cluster: string
  stats: () => GroupcacheStats
  /** Figures of the groups that `stats` lacks. */
  figures: () => Readonly<Record<string, Pick<GroupFigures, 'maxBytes' | 'loadedAgain' | 'failedGets'>>>
  /** Bytes that all groups together may take. */
  maxBytes: () => number
  members: () => readonly Member[]
  /** Members that died, and are not back. */
  missing: () => number
  /** Part of the keys that this node owns, from 0 to 1. */
  share: () => number
  /** 0 = it only asks. */
  weight: number
}

/** Name and help text of the counter for each statistic of a group. */
const COUNTERS = {
  gets: ['groupcache_gets_total', "Gets of this node's callers."],
  mainHits: [
    'groupcache_main_hits_total',
    'Gets answered by the main cache, old values that are being renewed included.'
  ],
  staleHits: ['groupcache_stale_hits_total', 'Gets answered with an old value that is being renewed.'],
  hotHits: ['groupcache_hot_hits_total', 'Gets answered by the hot cache.'],
  joined: ['groupcache_joined_gets_total', 'Gets that joined one already under way.'],
  peerHits: ['groupcache_peer_hits_total', 'Gets answered by another member.'],
  loaded: ['groupcache_loaded_gets_total', 'Gets answered by a load on this node, or by what took its place.'],
  misses: ['groupcache_misses_total', 'Gets that found no value, in groups without a loader.'],
  peerGets: ['groupcache_peer_gets_total', 'Requests sent to other members for a value.'],
  peerErrors: ['groupcache_peer_errors_total', 'Requests to other members that brought no value.'],
  loads: ['groupcache_loads_total', 'Runs of the loader on this node.'],
  loadErrors: ['groupcache_load_errors_total', 'Runs of the loader that brought no value.'],
  takenOver: ['groupcache_taken_over_total', 'Values that came from former owners in place of a load.'],
  serverGets: ['groupcache_server_gets_total', 'Requests of other members for a value.'],
  evictions: ['groupcache_evictions_total', 'Entries dropped to keep within the limits.']
} as const satisfies Partial<Record<keyof GroupStats, readonly [string, string]>>

/** Counters that come from a group's figures instead of its statistics. */
const MORE_COUNTERS = {
  failedGets: ['groupcache_failed_gets_total', 'Callers of this node who got an error in place of a value.'],
  loadedAgain: [
    'groupcache_loaded_again_total',
    'Loads of values that had been dropped for room while they were fresh.'
  ]
} as const satisfies Partial<Record<keyof GroupFigures, readonly [string, string]>>

/** Gauges: the statistics that describe a group's present state. */
const GAUGES = {
  items: ['groupcache_main_items', 'Values in the main cache.'],
  bytes: ['groupcache_main_bytes', 'Bytes of the main cache, keys and bookkeeping included.'],
  hotItems: ['groupcache_hot_items', 'Copies in the hot cache.'],
  hotBytes: ['groupcache_hot_bytes', 'Bytes of the hot cache, keys and bookkeeping included.'],
  secondItems: ['groupcache_second_items', 'Second copies of values that other members own.'],
  secondBytes: ['groupcache_second_bytes', 'Bytes of second copies, keys and bookkeeping included.']
} as const satisfies Partial<Record<keyof GroupStats, readonly [string, string]>>

/** The kinds of requests that are reported to {@link Observer}. */
const REQUESTS = [
  ...new Set([
    ...['get', 'get_many', 'moved', 'take_many', 'look'],
    ...Object.values(messages).flatMap(each => (typeof each === 'object' && 'name' in each ? [each.name] : []))
  ])
]
/** Seconds. */
const LOAD_BUCKETS = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30]
const OUTCOMES: readonly LoadOutcome[] = ['ok', 'error', 'timeout', 'left']
const REQUEST_BUCKETS = [
  0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10
]

export class NodeMetrics implements Observer {
  readonly #ownerLoads: HistogramGroup
  readonly #standInLoads: HistogramGroup
  readonly #waits: Histogram
  readonly #requests: HistogramGroup
  readonly #requestErrors: CounterGroup
  readonly #memberEvents: CounterGroup
  readonly #handedOver: CounterGroup
  readonly #increments = new Increments()
  /** By group. */
  readonly #ofGroups = new Map<string, Increments>()

  constructor ({
    metrics: registry,
    cluster,
    stats: all,
    figures,
    maxBytes,
    members,
    missing,
    share,
    weight
  }: NodeMetricsInit) {
    const helps = new Map<string, string>()
    const metrics = noting(registry, helps)
    // leaves out the groups by which side doors talk to each other, which are not caches
    const stats = (): GroupcacheStats => {
      const { groups, ...rest } = all()
      return {
        ...rest,
        groups: Object.fromEntries(Object.entries(groups).filter(([name]) => !SIDE_DOOR_GROUPS.includes(name)))
      }
    }
    // the first to be registered, so that it is the first to be read: it brings the counters up to date
    metrics.registerMetric('groupcache_connections', {
      help: 'Open connections to other members.',
      calculate: () => {
        const { connections, groups } = stats()
        this.#count(counters, results, groups)
        this.#countMore(moreCounters, figures())
        return connections
      }
    })
    const counters = Object.entries(COUNTERS).map(([statistic, [name, help]]) => ({
      statistic: statistic as keyof typeof COUNTERS,
      counter: metrics.registerCounterGroup(name, { label: 'group', help })
    }))
    const moreCounters = Object.entries(MORE_COUNTERS).map(([figure, [name, help]]) => ({
      figure: figure as keyof typeof MORE_COUNTERS,
      counter: metrics.registerCounterGroup(name, { label: 'group', help })
    }))
    const results = metrics.registerCounterGroup('groupcache_get_results_total', {
      label: 'result',
      help: 'Gets of all groups by where their value came from.'
    })
    for (const [statistic, [name, help]] of Object.entries(GAUGES)) {
      metrics.registerMetricGroup(name, {
        label: 'group',
        help,
        calculate: () => ({
          ...Object.fromEntries([...this.#ofGroups.keys()].map(group => [group, 0])),
          ...mapValues(stats().groups, group => group[statistic as keyof typeof GAUGES])
        })
      })
    }
    metrics.registerMetricGroup('groupcache_max_bytes', {
      label: 'group',
      help: 'Bytes that the group may take on this node.',
      calculate: () => mapValues(figures(), ({ maxBytes }) => maxBytes)
    })
    metrics.registerMetric('groupcache_node_max_bytes', {
      help: 'Bytes that all groups of this node may take together.',
      calculate: maxBytes
    })
    metrics.registerMetricGroup('groupcache_version_info', {
      label: 'version',
      help: 'Always 1: the version of groupcache is the label.',
      calculate: () => ({ [VERSION]: 1 })
    })
    metrics.registerMetricGroup('groupcache_cluster_info', {
      label: 'cluster',
      help: 'Always 1: the name of the cluster is the label.',
      calculate: () => ({ [cluster]: 1 })
    })
    metrics.registerMetricGroup('groupcache_members', {
      label: 'state',
      help: 'Members that this node sees, itself included.',
      calculate: () => countStates(members())
    })
    metrics.registerMetric('groupcache_missing_members', {
      help: 'Members that died, as this node saw it, and are neither back nor replaced.',
      calculate: missing
    })
    metrics.registerMetric('groupcache_ring_share', {
      help: 'Part of the keys that this node owns, from 0 to 1.',
      calculate: share
    })
    metrics.registerMetric('groupcache_weight', {
      help: 'Weight of this node on the ring; 0 = it only asks.',
      calculate: () => weight
    })
    this.#ownerLoads = metrics.registerHistogramGroup('groupcache_owner_load_duration_seconds', {
      label: 'outcome',
      help: 'Loads of keys that this node owns.',
      buckets: LOAD_BUCKETS
    })
    this.#standInLoads = metrics.registerHistogramGroup('groupcache_stand_in_load_duration_seconds', {
      label: 'outcome',
      help: 'Loads in place of an owner that could not.',
      buckets: LOAD_BUCKETS
    })
    this.#waits = metrics.registerHistogram('groupcache_get_wait_seconds', {
      help: 'Time for which callers waited whose value was not in the memory of their process.',
      buckets: LOAD_BUCKETS
    })
    this.#requests = metrics.registerHistogramGroup('groupcache_rpc_duration_seconds', {
      label: 'request',
      help: "Requests to other members until they were answered; a ping is a probe's round trip.",
      buckets: REQUEST_BUCKETS
    })
    this.#requestErrors = metrics.registerCounterGroup('groupcache_rpc_errors_total', {
      label: 'request',
      help: 'Requests to other members that failed, or were not answered.'
    })
    this.#memberEvents = metrics.registerCounterGroup('groupcache_member_events_total', {
      label: 'event',
      help: 'Members that joined, left or failed, and changes of the ring.'
    })
    this.#handedOver = metrics.registerCounterGroup('groupcache_hand_over_keys_total', {
      label: 'step',
      help: 'Keys offered to their new owners, and those that these took.'
    })
    // starts the counters at 0, because a rate misses the event that creates a counter
    this.#requestErrors.increment(Object.fromEntries(REQUESTS.map(name => [name, 0])))
    this.#memberEvents.increment({ join: 0, leave: 0, fail: 0, ring_change: 0 })
    results.increment({ main: 0, stale: 0, hot: 0, joined: 0, peer: 0, load: 0, miss: 0 })
    this.#handedOver.increment({ offered: 0, taken: 0 })
    for (const loads of [this.#ownerLoads, this.#standInLoads]) startAtZero(loads, 'outcome', OUTCOMES)
    startAtZero(this.#requests, 'request', REQUESTS)
    tellPrometheus(this.#requests, helps, AGGREGATORS)
  }

  loadEnded (isOwner: boolean, outcome: LoadOutcome, ms: number): void {
    (isOwner ? this.#ownerLoads : this.#standInLoads).observe({ [outcome]: ms / 1_000 })
  }

  /** A caller waited for a value. @param times - how many waits this sample stands for */
  waited (ms: number, times: number): void {
    for (let i = 0; i < times; i++) this.#waits.observe(ms / 1_000)
  }

  answered (request: RequestKind, isFailure: boolean, ms: number): void {
    this.#requests.observe({ [request]: ms / 1_000 })
    if (isFailure) this.#requestErrors.increment({ [request]: true })
  }

  unanswered (request: RequestKind): void {
    this.#requestErrors.increment({ [request]: true })
  }

  event (event: 'join' | 'leave' | 'fail' | 'ring_change'): void {
    this.#memberEvents.increment({ [event]: true })
  }

  handOver ({ offered, taken, isDone }: HandOverProgress): void {
    this.#handedOver.increment({
      offered: this.#increments.of('offered', offered),
      taken: this.#increments.of('taken', taken)
    })
    // the next hand-over counts from 0
    if (isDone) this.#increments.forget('offered', 'taken')
  }

  /**
   * Increments the counters by hand. Calculated counters would not do: some implementations expect the total from them,
   * and others the increase.
   */
  #count (
    counters: ReadonlyArray<{ statistic: keyof typeof COUNTERS; counter: CounterGroup }>,
    results: CounterGroup,
    groups: GroupcacheStats['groups']
  ): void {
    // resets the totals of a closed group, because a new group may take its name
    for (const name of this.#ofGroups.keys()) {
      if (!Object.hasOwn(groups, name)) this.#ofGroups.set(name, new Increments())
    }
    for (const name of Object.keys(groups)) if (!this.#ofGroups.has(name)) this.#ofGroups.set(name, new Increments())
    const added = (name: string, what: string, sum: number): number =>
      (this.#ofGroups.get(name) as Increments).of(what, sum)
    for (const { statistic, counter } of counters) {
      counter.increment(mapValues(groups, (group, name) => added(name, statistic, group[statistic])))
    }
    for (const [name, group] of Object.entries(groups)) {
      results.increment(mapValues(resultsOf(group), (sum, result) => added(name, result, sum)))
    }
  }

  /** Call this after {@link NodeMetrics.#count}, which registers new groups. */
  #countMore (
    counters: ReadonlyArray<{ figure: keyof typeof MORE_COUNTERS; counter: CounterGroup }>,
    groups: ReturnType<NodeMetricsInit['figures']>
  ): void {
    for (const { figure, counter } of counters) {
      counter.increment(mapValues(groups, (group, name) => this.#ofGroups.get(name)?.of(figure, group[figure]) ?? 0))
    }
  }
}

/** Each worker of node:cluster sees the same members: they are not to be added up. */
const AGGREGATORS = {
  groupcache_members: 'max',
  groupcache_missing_members: 'max',
  groupcache_version_info: 'max',
  groupcache_cluster_info: 'max'
} as const

/**
 * Starts a histogram's series at 0. libp2p's interface cannot do that, but its Prometheus implementation holds a
 * histogram of prom-client, which can.
 */
function startAtZero (group: HistogramGroup, label: string, values: readonly string[]): void {
  const { histogram } = group as { histogram?: Partial<Pick<PrometheusHistogram, 'zero'>> }
  for (const value of values) histogram?.zero?.({ [label]: value })
}

function resultsOf ({
  mainHits,
  staleHits,
  hotHits,
  joined,
  peerHits,
  loaded,
  misses
}: GroupStats): Record<string, number> {
  return {
    main: mainHits - staleHits,
    stale: staleHits,
    hot: hotHits,
    joined,
    peer: peerHits,
    load: loaded,
    miss: misses
  }
}

function countStates (members: readonly Member[]): Record<string, number> {
  const counts: Record<string, number> = { alive: 0, suspect: 0 }
  for (const { state } of members) counts[state] = (counts[state] ?? 0) + 1
  return counts
}

function mapValues<A, B> (record: Record<string, A>, map: (value: A, name: string) => B): Record<string, B> {
  return Object.fromEntries(Object.entries(record).map(([name, value]) => [name, map(value, name)]))
}

// Turns running totals into their increase since the last read.

class Increments {
  readonly #last = new Map<string, number>()

  of (name: string, sum: number): number {
    const last = this.#last.get(name) ?? 0
    this.#last.set(name, sum)
    // a sum that has become smaller has begun anew
    return sum >= last ? sum - last : sum
  }

  /** These sums begin anew. */
  forget (...names: string[]): void {
    for (const name of names) this.#last.delete(name)
  }
}
