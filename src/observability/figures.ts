// Collects the figures that this node reports to the live page: the counters of its groups and, only while somebody
// watches, the most requested keys and the delay of the event loop. It notes the counters every ten seconds and keeps
// ten minutes of them, for a page that is opened after an incident.

import { SIDE_DOOR_GROUPS, VERSION } from '../util/constants.js'
import { figuresOf, heldOf, holdingsOf } from './group-figures.js'
import { Usage } from './usage/usage.js'
import { Day } from './day.js'
import { MemberEvents } from './member-events.js'
import { Sum } from './rates.js'
import { Recent, RECENT_INTERVAL } from './recent.js'
import type { NodeMemory } from '../store/node-memory.js'
import type { Clock, Timer } from '../util/clock.js'
import type { CacheGroup } from '../read/cache-group.js'
import type { Figures, FiguresQuestion, GroupFigures, GroupHoldings, PastFigures } from '../rpc/wire/figures.js'

const SECOND = 1_000
const HALF_A_MINUTE = 30 * SECOND
/** A timer that is this many milliseconds late means that the process stood still. */
const STANDSTILL = SECOND
/** Milliseconds between two notes of the counters, and how many notes are kept: one more than there are intervals. */
const NOTE_INTERVAL = 10 * SECOND
const MAX_NOTES = 61
const NOTES_A_MINUTE = 6
/** This node stops watching keys and the event loop when no page has asked for this long. */
const WATCHED_FOR = 5 * SECOND
/** Milliseconds between two samples of the event loop's delay, and how many samples the reported maximum covers. */
const TICK = 100
const TICKS = 10
/** Most groups that are reported; those with the most gets, then bytes, come first. */
const MAX_GROUPS = 100
const MAX_HOTTEST = 20
/** Most groups whose memory use is reported in detail, the largest first. */
const MAX_HOLDING = 20

const RUNTIME =
  'Bun' in globalThis
    ? `Bun ${process.versions.bun}`
    : 'Deno' in globalThis
      ? `Deno ${process.versions.deno}`
      : `Node.js ${process.versions.node}`

export interface NodeFiguresInit {
  groups: ReadonlyMap<string, CacheGroup<unknown>>
  memory: NodeMemory
  /** How many members this node sees. */
  members: () => number
  clock: Clock
  /** Called every few seconds with the figures of each group. */
  onGroups?: (groups: readonly GroupFigures[]) => void
}

type FiguresNote = Omit<PastFigures, 'ago'> & { readonly at: number }

export class NodeFigures {
  /** Groups record here which keys are asked for, and how long callers wait. */
  readonly usage = new Usage()
  readonly events: MemberEvents
  /** Where this member's side door listens. */
  door = ''
  readonly #recent = new WeakMap<CacheGroup<unknown>, Recent>()
  /** The total of slow gets at each recent call of #look, the oldest first. */
  readonly #slow: number[] = []
  #looking: Timer | undefined
  /** When the next tick is due. */
  #due = 0
  #lookedAt: number
  readonly #init: NodeFiguresInit
  readonly #startedAt: number
  /** The oldest first. */
  readonly #notes: FiguresNote[] = []
  #noted = 0
  readonly day = new Day()
  #noting: Timer | undefined
  #watching: Timer | undefined
  #watchedUntil = -Infinity
  /** How late the last ticks were. */
  readonly #delays = new Float64Array(TICKS)
  #ticks = 0
  #rss = 0

  constructor (init: NodeFiguresInit) {
    this.#init = init
    this.#startedAt = this.#lookedAt = init.clock.now()
    this.events = new MemberEvents(init.clock)
  }

  start (): void {
    this.stop()
    this.events.start()
    this.#note()
    this.#look()
  }

  stop (): void {
    const { clock } = this.#init
    for (const timer of [this.#noting, this.#watching, this.#looking]) clock.clearTimeout(timer)
    this.#noting = this.#watching = this.#looking = undefined
    this.#notes.length = this.#noted = 0
    this.usage.rest()
  }

  tell ({ past, news = false, day = false, keys }: FiguresQuestion): Figures {
    const { groups, memory, members, clock } = this.#init
    const now = clock.now()
    if (this.#watching !== undefined) this.#beat(this.#due)
    this.#watchedUntil = now + WATCHED_FOR
    if (this.#watching === undefined) this.#watch()
    const figures = this.#groups()
    return {
      version: VERSION,
      runtime: RUNTIME,
      process: {
        uptime: now - this.#startedAt,
        cached: memory.bytes,
        maxBytes: memory.maxBytes,
        rss: this.#residentBytes(),
        members: members(),
        delay: Math.max(...this.#delays),
        cpu: usedTime(),
        recentSlow: this.usage.waits.slow - (this.#slow[0] ?? 0),
        news: this.events.count
      },
      waits: this.usage.waits.counts(),
      groups:
        figures.length <= MAX_GROUPS
          ? figures
          : figures.sort((a, b) => b.gets - a.gets || b.bytes - a.bytes).slice(0, MAX_GROUPS),
      hottest: this.usage.keys
        .top(MAX_HOTTEST)
        .map(({ group, key, gets }) => ({ group, key, rate: Usage.rateOf(gets, this.#ticks / TICKS) })),
      held: keys.map(({ group, key }) => heldOf(groups.get(group), key)),
      past: past ? this.#notes.map(({ at, ...note }) => ({ ...note, ago: now - at })) : [],
      ...(news
        ? {
            news: {
              door: this.door,
              ...this.events.tell(),
              holdings: this.#holdings(),
              ...(day ? { day: Buffer.from(this.day.bytes).toString('base64') } : {})
            }
          }
        : {})
    }
  }

  /** The figures of each group, by name. */
  groups (): Record<string, GroupFigures> {
    return Object.fromEntries(this.#groups().map(group => [group.name, group]))
  }

  #groups (): GroupFigures[] {
    const now = this.#init.clock.now()
    return this.#shown.map(group => {
      const figures = figuresOf(group)
      return { ...figures, ...this.#recentOf(group).until(now, figures) }
    })
  }

  #holdings (): GroupHoldings[] {
    const largest = this.#shown.sort((a, b) => b.stats().bytes - a.stats().bytes)
    return largest.slice(0, MAX_HOLDING).map(holdingsOf)
  }

  /** The application's groups, without those of the HTTP server. */
  get #shown (): Array<CacheGroup<unknown>> {
    return [...this.#init.groups.values()].filter(({ name }) => !SIDE_DOOR_GROUPS.includes(name))
  }

  #recentOf (group: CacheGroup<unknown>): Recent {
    const recent = this.#recent.get(group) ?? new Recent(this.#lookedAt)
    this.#recent.set(group, recent)
    return recent
  }

  /**
   * Tells the groups if this process stood still, so that they do not mistake the pause for an outage of their loaders.
   * @param due - when the timer should have fired
   */
  #beat (due: number): void {
    if (this.#init.clock.now() - due < STANDSTILL) return
    for (const group of this.#init.groups.values()) group.times.outage.resumed(group.clock.now())
  }

  /** Notes the counters every RECENT_INTERVAL, as baselines for the figures of the last half minute. */
  #look (): void {
    const { clock, groups, onGroups } = this.#init
    onGroups?.(this.#groups())
    for (const group of groups.values()) this.#recentOf(group).note(clock.now(), figuresOf(group))
    this.#lookedAt = clock.now()
    this.#slow.push(this.usage.waits.slow)
    if (this.#slow.length > HALF_A_MINUTE / RECENT_INTERVAL) this.#slow.shift()
    const due = clock.now() + RECENT_INTERVAL
    this.#looking = clock.setTimeout(() => {
      this.#beat(due)
      this.#look()
    }, RECENT_INTERVAL)
  }

  #note (): void {
    const { clock, memory } = this.#init
    const sum = { gets: 0, hits: 0, loads: 0, loadErrors: 0, peerErrors: 0, unreached: 0 }
    for (const group of this.#shown) {
      const { gets, mainHits, hotHits, loads, loadErrors, peerErrors, unreached } = figuresOf(group)
      sum.gets += gets
      sum.hits += mainHits + hotHits
      sum.loads += loads
      sum.loadErrors += loadErrors
      sum.peerErrors += peerErrors
      sum.unreached += unreached
    }
    this.#notes.push({ ...sum, cached: memory.bytes, waits: this.usage.waits.counts(), at: clock.now() })
    if (this.#notes.length > MAX_NOTES) this.#notes.shift()
    if (this.#noted++ % NOTES_A_MINUTE === 0) this.#noteMinute()
    this.#noting = clock.setTimeout(() => { this.#note() }, NOTE_INTERVAL)
  }

  #noteMinute (): void {
    const [from, to] = [this.#notes.at(-1 - NOTES_A_MINUTE), this.#notes.at(-1)]
    if (from === undefined || to === undefined) return
    const minute = new Sum()
    minute.add({ ...from, peerErrors: from.unreached }, { ...to, peerErrors: to.unreached }, (to.at - from.at) / SECOND)
    this.day.add(minute.done())
  }

  /** Samples the event loop's delay and the hottest keys, until no page has asked for WATCHED_FOR. */
  #watch (): void {
    const { clock } = this.#init
    const due = this.#due = clock.now() + TICK
    if (this.#ticks++ % TICKS === 0) this.usage.watch()
    this.#watching = clock.setTimeout(() => {
      const now = clock.now()
      this.#beat(due)
      this.#delays[this.#ticks % TICKS] = Math.max(0, now - due)
      if (now < this.#watchedUntil) {
        this.#watch()
        return
      }
      this.#watching = undefined
      this.#delays.fill(0)
      this.#ticks = 0
      this.usage.rest()
    }, TICK)
  }

  /** Resident memory, or its last known value if reading fails: reading needs a free file descriptor. */
  #residentBytes (): number {
    try {
      this.#rss = process.memoryUsage.rss()
    } catch {}
    return this.#rss
  }
}

/** CPU time that this process has used, in milliseconds. */
function usedTime (): number {
  const { user, system } = process.cpuUsage()
  return (user + system) / 1_000
}
