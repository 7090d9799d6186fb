// Collects the figures that this node reports to the live page, the log and the metrics: the counters of its groups
// and, only while somebody watches, the most requested keys and the delay of the event loop. This file also keeps ten
// minutes of totals, for a page that is opened after an incident.

import { HTTP_SERVER_GROUPS } from '../model/http-server-groups.ts'
import VERSION from '../runtime/process/version.js'
import { Timers } from '../runtime/time/timers.ts'
import {
  Day, Departed, MAX_GROUPS, RateSum, totalOf, Usage, type Figures, type GroupFigures, type PastFigures
} from '../stats/index.ts'
import { figuresOf, heldOf, holdingsOf, missingOf } from './group-figures.ts'
import { MemberEvents } from './member-events.ts'
import { Recent, RECENT_SAMPLES, SAMPLE_INTERVAL, type RecentlyServed } from './recent.ts'
import type { FeedStats } from '../model/types/feed.ts'
import type { GroupStats } from '../model/types/group.ts'
import type { Groupcache, GroupcacheLog } from '../model/types/groupcache.ts'
import type { Cluster } from '../member/cluster.ts'
import type { CacheGroup } from '../read/cache-group.ts'
import type { FiguresQuestion } from '../rpc/wire/figures.ts'
import type { NodeMemory } from '../memory/node-memory.ts'
import type { Metrics } from '@libp2p/interface'
import type { NodeContext } from '../peers/node-context.ts'
import type { OperatorLog } from './operator-log.ts'

/** A timer that is this many milliseconds late means that the process stalled. */
const STALL = 1_000
/** The totals are recorded every ten seconds. One record more is kept than there are intervals in ten minutes. */
const SAMPLES_PER_RECORD = 10_000 / SAMPLE_INTERVAL
const RECORDS_PER_MINUTE = 6
const MAX_RECORDS = 61
/** This node stops watching keys and the event loop when no page has asked for this many milliseconds. */
const WATCHED_FOR = 5_000
/** Milliseconds between two samples of the event loop's delay, and how many samples the reported maximum covers. */
const TICK = 100
const TICKS = 10
const MAX_HOTTEST = 20
/** Milliseconds for which a member must have delayed a write to be named. */
const SLOW_WRITE = 250
/** Most groups whose memory use is reported in detail, the largest first. */
const MAX_HOLDINGS = 20

const RUNTIME =
  'Bun' in globalThis
    ? `Bun ${process.versions.bun}`
    : 'Deno' in globalThis
      ? `Deno ${process.versions.deno}`
      : `Node.js ${process.versions.node}`

export interface Monitored extends Pick<NodeContext, 'groups' | 'clock' | 'log'> {
  cache: Pick<Groupcache, 'members' | 'safeDispatchEvent'>
  settings: { cluster: string, weight: number, quorum?: number | undefined, log: GroupcacheLog | false | undefined }
  /** See GroupRegistry.borrow. */
  borrowedGroups: NodeContext['groups']
  memory: NodeMemory
  isolation: { readonly isIsolated: boolean }
  /** A function, because the cluster is built after its monitor. */
  cluster: () => Cluster
  feeds: () => FeedStats[]
  metrics: Metrics | undefined
}

type GroupReport = GroupStats & GroupFigures & RecentlyServed

export class NodeFigures {
  /** Groups record here which keys are asked for, and how long callers wait. */
  readonly usage = new Usage()
  readonly events: MemberEvents
  readonly day = new Day()
  readonly departed = new Departed()
  /** Where this member's HTTP server listens. */
  httpAddress = ''
  readonly #node: Monitored
  readonly #log: OperatorLog
  readonly #timers: Timers
  readonly #startedAt: number
  readonly #recent = new WeakMap<CacheGroup<unknown>, Recent>()
  /** The total of slow gets at each sample of the last half minute, the oldest first. */
  readonly #slow: number[] = []
  /** The oldest first. */
  readonly #records: Array<Omit<PastFigures, 'ago'> & { readonly at: number }> = []
  #sampledAt: number
  #watchedUntil = -Infinity
  /** When the next tick is due. */
  #tickDue = 0
  #ticks = 0
  /** How late the last ticks were. */
  readonly #delays = new Float64Array(TICKS)
  #rss = 0

  constructor (node: Monitored, log: OperatorLog) {
    this.#log = log
    this.#node = node
    this.#timers = new Timers(node.clock)
    this.#startedAt = this.#sampledAt = node.clock.now()
    this.events = new MemberEvents(node.clock)
  }

  start (): void {
    this.stop()
    this.events.start()
    this.#sample(0)
  }

  stop (): void {
    this.#timers.clear()
    this.#records.length = 0
    this.departed.clear()
    this.usage.rest()
  }

  /** Returns figures whose `departed` has this member's past, and reports that past no longer. */
  handOverPast (self: string): Figures {
    const { past, departed = [], ...figures } = this.report({ past: true, keys: [] })
    const { waits, writeWaits, process: { cached, uptime } } = figures
    const own = { id: `${self} ${uptime}`, past: [...past, { ...totalOf(figures), waits, writeWaits, cached, ago: 0 }] }
    this.#records.length = 0
    this.departed.clear()
    return { ...figures, groups: [], hottest: [], past: [], departed: [...departed, own] }
  }

  /** Answers a member whose live page is open. */
  report ({ past, news = false, day = false, keys }: FiguresQuestion): Figures {
    const { groups, memory, cluster, clock, settings } = this.#node
    const { usage, events } = this
    const { coherence } = cluster().core
    const now = clock.now()
    this.#watchedUntil = now + WATCHED_FOR
    if (this.#timers.has('tick')) this.#checkStall(this.#tickDue)
    else this.#watch()
    const figures = this.groups()
    if (figures.length > MAX_GROUPS) figures.sort((a, b) => b.gets - a.gets || b.bytes - a.bytes).length = MAX_GROUPS
    const { user, system } = process.cpuUsage()
    try {
      this.#rss = process.memoryUsage.rss()
    } catch {
      // the reading needs a free file descriptor; the last value stays
    }
    return {
      version: VERSION,
      runtime: RUNTIME,
      process: {
        uptime: now - this.#startedAt,
        cached: memory.bytes,
        maxBytes: memory.maxBytes,
        rss: this.#rss,
        members: cluster().view.size,
        delay: Math.max(...this.#delays),
        cpu: (user + system) / 1_000,
        recentSlow: usage.waits.slow - (this.#slow[0] ?? 0),
        news: events.count,
        ...coherence.fence.lacksQuorum && { lackedQuorum: settings.quorum },
        ...this.#node.isolation.isIsolated && { isolated: 1 }
      },
      waits: usage.waits.counts(),
      writeWaits: coherence.calls.durations.counts(),
      awaited: coherence.findAwaitedMembers(SLOW_WRITE),
      groups: figures,
      feeds: this.#node.feeds(),
      hottest: usage.keys.top(MAX_HOTTEST)
        .map(({ group, key, gets }) => ({ group, key, rate: Usage.rateOf(gets, this.#ticks / TICKS) })),
      held: keys.map(({ group, key }) => heldOf(groups.get(group), key)),
      missing: keys.map(({ group, key }) => missingOf(groups.get(group), key)),
      past: past ? this.#records.map(({ at, ...record }) => ({ ...record, ago: now - at })) : [],
      ...past && { departed: this.departed.report(now) },
      ...news && {
        news: {
          door: this.httpAddress,
          ...events.report(),
          holdings: this.#cached
            .sort((a, b) => b.stats().bytes - a.stats().bytes)
            .slice(0, MAX_HOLDINGS)
            .map(holdingsOf),
          ...day && { day: Buffer.from(this.day.bytes).toString('base64') }
        }
      }
    }
  }

  /** The figures of each of the application's groups. @param isSample - they become a baseline of the recent counts */
  groups (isSample = false): GroupReport[] {
    const now = this.#node.clock.now()
    return this.#cached.map(group => {
      const figures = figuresOf(group)
      const recent = this.#recent.getOrInsertComputed(group, () => new Recent(this.#sampledAt))
      // with a leading spread, V8 would make new hidden classes for each sample
      const report = Object.assign(figures, recent.until(now, figures))
      if (isSample) recent.add(now, figures)
      return report
    })
  }

  /** The application's groups, without those by which HTTP servers talk to each other. */
  get #cached (): Array<CacheGroup<unknown>> {
    return [...this.#node.groups.values()].filter(({ name }) => !HTTP_SERVER_GROUPS.includes(name))
  }

  /**
   * Notifies the groups if this process has stalled, so that they do not mistake that for an outage of their loaders.
   * @param due - when a timer should have fired
   */
  #checkStall (due: number): void {
    const { clock, groups } = this.#node
    if (clock.now() - due < STALL) return
    for (const group of groups.values()) group.times.flow.restartWait(clock.now())
  }

  /** Runs every SAMPLE_INTERVAL. @param count - of the samples since the start */
  #sample (count: number): void {
    const { clock, memory, cluster } = this.#node
    const { waits } = this.usage
    const groups = this.groups(true)
    const at = this.#sampledAt = clock.now()
    this.#log.groups(groups)
    if (this.#slow.push(waits.slow) > RECENT_SAMPLES) this.#slow.shift()
    if (count % SAMPLES_PER_RECORD === 0) {
      const writeWaits = cluster().core.coherence.calls.durations.counts()
      const record = { ...totalOf({ groups }), cached: memory.bytes, waits: waits.counts(), writeWaits, at }
      const minuteAgo = this.#records.at(-RECORDS_PER_MINUTE)
      if (this.#records.push(record) > MAX_RECORDS) this.#records.shift()
      if (minuteAgo !== undefined && count % (SAMPLES_PER_RECORD * RECORDS_PER_MINUTE) === 0) {
        const minute = new RateSum()
        minute.add(minuteAgo, record, (at - minuteAgo.at) / 1_000)
        this.day.add(minute.done())
      }
    }
    this.#timers.after(SAMPLE_INTERVAL, () => {
      this.#checkStall(at + SAMPLE_INTERVAL)
      this.#sample(count + 1)
    })
  }

  /** Samples the event loop's delay and the hottest keys, until no page has asked for WATCHED_FOR. */
  #watch (): void {
    const { clock } = this.#node
    const due = this.#tickDue = clock.now() + TICK
    if (this.#ticks++ % TICKS === 0) this.usage.watch()
    this.#timers.after(TICK, () => {
      const now = clock.now()
      this.#checkStall(due)
      this.#delays[this.#ticks % TICKS] = Math.max(0, now - due)
      if (now < this.#watchedUntil) {
        this.#watch()
        return
      }
      this.#delays.fill(0)
      this.#ticks = 0
      this.usage.rest()
    }, 'tick')
  }
}
