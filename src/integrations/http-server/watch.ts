// Collects the view of the whole cluster. While somebody watches, this member asks all members for their figures once a
// second, adds them up, and keeps ten minutes of them. While nobody watches, it asks nobody.

import { UnsupportedProtocolError } from '@libp2p/interface'
import { performance } from 'node:perf_hooks'
import { setTimeout as pause } from 'node:timers/promises'
import { MAX_SHOWN, sumOf, totalOf, isPresent } from '../internals.js'
import { insiderOf, isReady } from './context.js'
import { findingsOf, LATE, NEW_FOR, placeOf, SILENT_AFTER, SteadyVerdict, verdictOf } from './findings.js'
import { happenings } from './happenings.js'
import { groupsOf } from './groups-look.js'
import { holdingsOf } from './holdings.js'
import { columnsOf, History } from './history.js'
import { pageOf } from './pages.js'
import { VARIANTS_TAG } from './origin-group.js'
import type { Board, MemberView, Snapshot } from './board.js'
import type { Door } from './context.js'
import type { Finding, MemberFacts, Verdict } from './findings.js'
import type { GroupLook } from './groups-look.js'
import type { Mark, Missing, ToldNews } from './happenings.js'
import type { Holdings } from './holdings.js'
import type { Curve, HistoryColumns } from './history.js'
import type { Rates, Figures } from '../internals.js'

export type { GroupLook } from './groups-look.js'
export type { Mark } from './happenings.js'

/** A member, with what it tells of itself. */
export interface MemberLook extends MemberView {
  findings: Finding[]
  /** The member's sort order in lists: see {@link placeOf}. */
  place: number
  /** The member died, and is expected back. */
  isMissing: boolean
  /** The URL of the member's own live page; null = no reachable page is known. */
  page: string | null
  /** Undefined = the member has reported none. Rates are per second, sizes are bytes, times are milliseconds. */
  figures?: {
    version: string
    runtime: string
    uptime: number
    gets: number
    hits: number
    loads: number
    cached: number
    maxBytes: number
    rss: number
    /** CPU use, where 1 = one core. */
    cpu: number
    delay: number
    /** The median time that the member took to answer. */
    took: number
  }
}

/** One of the keys that callers of all members ask for most. */
export interface KeyLook {
  group: string
  key: string
  /** Gets a second. */
  rate: number
  /** Null where it is not known. */
  owner: string | null
  bytes: number | null
  copies: number | null
}

export interface Look extends Snapshot {
  members: MemberLook[]
  whole: {
    at: number
    verdict: Verdict
    rates: Rates
    groups: GroupLook[]
    hottest: KeyLook[]
    /** The latest first. */
    marks: Mark[]
    holdings: Holdings
  }
}

/**
 * The last 24 hours of the cluster: a sample for each minute, the oldest first, and what happened, the latest first.
 */
export interface DayLook {
  history: HistoryColumns
  marks: Mark[]
}

export interface Watcher {
  /** Called at first, and again whenever a member reports more of the time before watching began. */
  history (columns: HistoryColumns): void
  /** Called every ten seconds with each member's gets per second, by peer id. */
  curves (curves: Record<string, Curve>): void
  look (look: Look): void
  /** Called when the watch has ended with an error. */
  failed (err: Error): void
}

const SECOND = 1_000
/** Milliseconds that a round waits for the members' answers. */
const PATIENCE = 250
/** Milliseconds between the first two rounds of questions: a rate needs two answers. */
const FIRST_PAUSE = 500
/**
 * Slow gets are ignored this long after a member came or went: gets that waited for it stay in the counts for half a
 * minute.
 */
const DISTURBED_FOR = 45 * SECOND
/** Milliseconds after which a member is asked anew what takes its memory. */
const NEWS_INTERVAL = 10 * SECOND
const SHOWN_FOR = 10 * 60 * SECOND
const DAY = 24 * 60 * 60 * SECOND
const MAX_MARKS = 40
/** Loads count towards a deploy until this many milliseconds after its last join or leave. */
const SETTLING = 30 * SECOND
const MAX_HOTTEST = 12
/** How many of a member's answers are used to judge its speed and its standstills: those of half a minute. */
const ANSWERS = 30
/**
 * How many of the latest answers are used to count the members that a member sees: for a moment it may not know of a
 * member that has just come back.
 */
const LATELY = 10

interface MemberReport {
  /** Milliseconds that the answer took. */
  readonly took: number
  /** How late the event loop was in the last second, and how long the process computed in it. */
  readonly delay: number
  readonly computed: number
  /** How many members the reporting member sees. */
  readonly sees: number
}

/** The state that the watch keeps for each member that it asks. */
interface Seen {
  figures?: Figures
  /** The keys that `figures.held` tells of, in its order. A late member was asked for other keys than the rest. */
  keys?: readonly KeyLook[]
  before?: Figures
  answeredAt: number
  isAsked: boolean
  isOld: boolean
  /** The reports from the last ANSWERS answers, the latest last. */
  answers: MemberReport[]
  news?: ToldNews
  /** The member's `process.news` counter when `news` was read. */
  newsRead?: number
  newsAskedAt?: number
}

export class Watch {
  readonly #door: Pick<Door, 'settings' | 'groups'>
  readonly #board: Board
  readonly #watchers = new Set<Watcher>()
  #history = new History()
  #hottest: KeyLook[] = []
  #look: Look | undefined
  #steady = new SteadyVerdict()
  #ending: AbortController | undefined

  constructor (door: Pick<Door, 'settings' | 'groups'>, board: Board) {
    this.#door = door
    this.#board = board
  }

  /** Adds a watcher. @returns a function that removes it */
  open (watcher: Watcher): () => void {
    this.#watchers.add(watcher)
    if (this.#ending === undefined) {
      const { signal } = this.#ending = new AbortController()
      this.#run(signal).catch((err: unknown) => {
        // an error here must not end the process; the next watcher starts the loop anew
        if (signal.aborted) return
        for (const each of this.#watchers) each.failed(err as Error)
        this.close()
      })
    } else if (this.#look !== undefined) {
      watcher.history(this.#history.columns())
      watcher.curves(this.#history.curves())
      watcher.look(this.#look)
    }
    return () => {
      this.#watchers.delete(watcher)
      if (this.#watchers.size === 0) this.close()
    }
  }

  /** Asks all members for their last day. */
  async day (): Promise<DayLook> {
    const { cache } = this.#door.settings
    const told = (
      await Promise.all(
        cache.members.map(async ({ peerId }) => {
          const ask = async (): Promise<ToldNews | undefined> => {
            const id = peerId.toString()
            const { process } = await insiderOf(this.#door).figuresOf(id, { past: false, keys: [] })
            const { news } =
              process.news === 0
                ? {}
                : await insiderOf(this.#door).figuresOf(id, { past: false, keys: [], news: true, day: true })
            return news === undefined ? undefined : { news, at: Date.now() }
          }
          // a member that has left, or does not answer, is left out
          return (await Promise.race([ask().catch(() => undefined), pause(SECOND, undefined, { ref: false })])) ?? []
        })
      )
    ).flat()
    const now = Date.now()
    const minutes = sumOf(told.map(({ news }) => Buffer.from(news.day ?? '', 'base64')))
    const samples = minutes.flatMap((rates, i) =>
      rates === undefined ? [] : { at: now - (minutes.length - 1 - i) * 60 * SECOND, ...rates }
    )
    const { marks } = happenings(told, new Map(cache.members.map(({ peerId, name }) => [peerId.toString(), name])))
    return {
      history: columnsOf(samples),
      marks: [...marks, ...this.#removals(now)].filter(({ at }) => now - at < DAY).sort((a, b) => b.at - a.at)
    }
  }

  close (): void {
    this.#watchers.clear()
    this.#ending?.abort()
    this.#ending = this.#look = undefined
  }

  async #run (signal: AbortSignal): Promise<void> {
    const seen = new Map<string, Seen>()
    const history = this.#history = new History()
    this.#hottest = []
    this.#steady = new SteadyVerdict()
    const wait = (ms: number): Promise<void> => pause(ms, undefined, { signal, ref: false }).catch(() => {})
    await this.#ask(seen, history, wait)
    await wait(FIRST_PAUSE)
    for (
      let next = performance.now(), before = next;
      !signal.aborted;
      next = Math.max(next + SECOND, performance.now())
    ) {
      await this.#ask(seen, history, wait)
      if (signal.aborted) return
      const passed = performance.now() - before
      before += passed
      // time in which this member stood still does not count as silence of the others
      for (const each of seen.values()) each.answeredAt += Math.max(0, passed - SECOND - PATIENCE)
      this.#assemble(seen, history)
      await wait(next + SECOND - performance.now())
    }
  }

  // ---- asking ----

  /** Asks all members for their figures. Resolves when all have answered, or after PATIENCE. */
  async #ask (seen: Map<string, Seen>, history: History, wait: (ms: number) => Promise<void>): Promise<void> {
    const ids = this.#door.settings.cache.members.map(({ peerId }) => peerId.toString())
    for (const id of seen.keys()) if (!ids.includes(id)) seen.delete(id)
    const keys = this.#hottest.filter(({ key }) => key.length <= MAX_SHOWN)
    const answers = ids.map(async id => {
      const known = seen.get(id) ?? { answeredAt: performance.now(), isAsked: false, isOld: false, answers: [] }
      seen.set(id, known)
      if (!known.isAsked && !known.isOld) await this.#askOne(id, known, history, keys)
    })
    await Promise.race([Promise.all(answers), wait(PATIENCE)])
  }

  async #askOne (id: string, seen: Seen, history: History, keys: readonly KeyLook[]): Promise<void> {
    const askedAt = performance.now()
    seen.isAsked = true
    try {
      const before = seen.figures
      const hasNews =
        before !== undefined &&
        before.process.news > 0 &&
        (before.process.news !== seen.newsRead || askedAt - (seen.newsAskedAt ?? 0) > NEWS_INTERVAL)
      const figures = await insiderOf(this.#door).figuresOf(id, {
        past: before === undefined,
        keys,
        ...(hasNews ? { news: true } : {})
      })
      const now = performance.now()
      if (before === undefined) history.learn(id, figures, Date.now())
      else seen.before = before
      if (figures.news !== undefined) {
        seen.news = { news: figures.news, at: Date.now() }
        seen.newsRead = figures.process.news
        seen.newsAskedAt = askedAt
      }
      seen.figures = figures
      seen.keys = keys
      seen.answeredAt = now
      const { delay, cpu, members } = figures.process
      seen.answers.push({ took: now - askedAt, delay, computed: cpu - (before?.process.cpu ?? 0), sees: members })
      if (seen.answers.length > ANSWERS) seen.answers.shift()
    } catch (err) {
      // other errors need no handling: the membership shows that a member has left, and `answeredAt` that it is silent
      seen.isOld = err instanceof UnsupportedProtocolError
    } finally {
      seen.isAsked = false
    }
  }

  // ---- adding up ----

  #assemble (seen: ReadonlyMap<string, Seen>, history: History): void {
    const now = performance.now()
    const at = Date.now()
    // leaves out members that have not answered in the last two seconds
    const told = new Map(
      [...seen].filter(
        ([, { answeredAt, figures }]) => figures !== undefined && now - answeredAt < 2 * SECOND
      ) as Array<[string, Seen & { figures: Figures }]>
    )
    const hadNews = history.hasNews
    history.add(at, new Map([...told].map(([id, { before, figures }]) => [id, { before, figures }])))
    const snapshot = this.#board.snapshot()
    const present = new Map(snapshot.members.filter(isPresent).map(({ peerId, name }) => [peerId, name]))
    const happened = happenings([...seen.values()].flatMap(({ news }) => news ?? []), present)
    const members = this.#members(seen, now, happened)
    const groups = groupsOf([...told.values()], this.#look?.whole.groups)
    this.#hottest = this.#hottestOf([...told.values()])
    // slow gets say nothing about the cluster while a member comes, goes or stands still, or if they ran in a member
    // that has just started
    const isDisturbed =
      [...seen.values()].some(({ answers }) => answers.some(({ delay }) => delay > SECOND)) ||
      happened.marks.some(mark => at - mark.at < DISTURBED_FOR) ||
      members.some(({ findings }) => findings.some(({ manual }) => manual === 'a-member-does-not-answer'))
    const settled = isDisturbed
      ? []
      : [...told.values()].flatMap(({ figures }) => (figures.process.uptime < NEW_FOR ? [] : figures))
    const slow = settled.reduce((sum, { process }) => sum + process.recentSlow, 0)
    const gets = settled.reduce((sum, { groups }) => groups.reduce((sum, { recentGets }) => sum + recentGets, sum), 0)
    const wasSlow = this.#look?.whole.verdict.help.some(help => help?.manual === 'slow-gets')
    const verdict = this.#steady.next(
      verdictOf(
        {
          isStopped: !isReady(this.#door),
          members,
          groups,
          missing: happened.missing.map(({ name }) => name),
          gets,
          slow,
          rates: history.latest
        },
        wasSlow
      ),
      now
    )
    this.#look = {
      ...snapshot,
      name: snapshot.displayName,
      members,
      whole: {
        at,
        verdict,
        rates: history.latest,
        groups,
        hottest: this.#hottest,
        marks: this.#marks(happened.marks, history, at),
        holdings: holdingsOf(
          [...seen.values()].flatMap(({ news }) => news ?? []),
          at
        )
      }
    }
    const isFirst = history.length === 1
    for (const watcher of this.#watchers) {
      if (isFirst || hadNews) watcher.history(history.columns())
      if (isFirst || hadNews || history.hasNewCurves) watcher.curves(history.curves())
      watcher.look(this.#look)
    }
  }

  #members (
    seen: ReadonlyMap<string, Seen>,
    now: number,
    { missing, dismissed }: { missing: readonly Missing[]; dismissed: ReadonlySet<string> }
  ): MemberLook[] {
    const views = this.#board.members(SHOWN_FOR)
    const names = new Set(views.filter(isPresent).map(({ name }) => name))
    const isMissing = ({ peerId }: MemberView): boolean => missing.some(({ id }) => id === peerId)
    const known = new Set(views.map(({ peerId }) => peerId))
    // hides a gone member whose name a present member has taken: a mark shows that change
    const shown = [
      ...views.filter(view => isPresent(view) || (!names.has(view.name) && !dismissed.has(view.peerId))),
      ...missing.filter(({ id }) => !known.has(id)).map(viewOf)
    ].map(view => ({ ...view, name: view.displayName }))
    const findings = findingsOf(
      shown.map((view): MemberFacts => {
        const { isOld = false, answeredAt = now, figures, answers = [] } = seen.get(view.peerId) ?? {}
        const late = answers.filter(({ delay }) => delay > LATE)
        const sum = (of: 'recentGets' | 'recentFailed'): number =>
          figures?.groups.reduce((sum, group) => sum + group[of], 0) ?? 0
        const told =
          figures === undefined
            ? undefined
            : {
                version: figures.version,
                uptime: figures.process.uptime,
                took: view.self ? undefined : medianOf(answers.map(({ took }) => took)),
                delay: Math.max(...answers.map(({ delay }) => delay)),
                lateSeconds: late.length,
                computes: late.filter(({ delay, computed }) => computed > delay / 2).length > late.length / 2,
                sees: Math.max(...answers.slice(-LATELY).map(({ sees }) => sees)),
                gets: sum('recentGets'),
                errors: sum('recentFailed')
              }
        return { ...view, isMissing: isMissing(view), isOld, silentFor: now - answeredAt, told }
      })
    )
    const own = shown.find(({ self }) => self)
    return shown.map((view, i) => {
      const found = findings[i] ?? []
      const of = seen.get(view.peerId)
      const isSilent = now - (of?.answeredAt ?? now) > SILENT_AFTER
      return {
        ...view,
        findings: found,
        place: placeOf({ state: view.state, findings: found }),
        isMissing: isMissing(view),
        page:
          isSilent || !isPresent(view) || own === undefined
            ? null
            : pageOf(of?.news?.news.door ?? '', view.multiaddrs, own.multiaddrs),
        ...figuresOf(of)
      }
    })
  }

  #hottestOf (told: ReadonlyArray<Seen & { figures: Figures }>): KeyLook[] {
    const rates = new Map<string, { group: string, key: string, rate: number }>()
    for (const { figures: { hottest } } of told) {
      for (const { group, key, rate } of hottest) {
        const id = `${group}\0${key}`
        const known = rates.get(id)
        if (known === undefined) rates.set(id, { group, key, rate })
        else known.rate += rate
      }
    }
    const top = [...rates.values()].sort((a, b) => b.rate - a.rate).slice(0, MAX_HOTTEST)
    return top.map(({ group, key, rate }) => {
      const answers = told.flatMap(({ keys = [], figures }) =>
        keys.flatMap((asked, place) => (asked.group === group && asked.key === key ? [figures.held[place]] : []))
      )
      const held = answers.flatMap(answer => answer ?? [])
      const owner = key.length > MAX_SHOWN ? undefined : this.#ownerOf(group, key)
      return {
        group,
        key,
        rate,
        owner: owner ?? null,
        bytes: held[0]?.bytes ?? null,
        copies: answers.length === 0 ? null : held.filter(isCopy).length
      }
    })
  }

  #ownerOf (group: string, key: string): string | undefined {
    return (this.#door.groups.get(group)?.group.owner(key) ?? insiderOf(this.#door).ownerOf(key))?.displayName
  }

  #removals (now: number): Mark[] {
    const shown = insiderOf(this.#door)
      .wideRemovals(Infinity)
      .filter(({ removal }) => removal.kind !== 'tag' || !removal.tag.startsWith(VARIANTS_TAG))
    return shown
      .slice(0, MAX_MARKS)
      .map(({ ago, removal }): Mark =>
        removal.kind === 'tag'
          ? { at: now - ago, kind: 'tag', name: removal.tag, group: removal.group }
          : { at: now - ago, kind: 'group', name: removal.group }
      )
  }

  #marks (ofMembers: readonly Mark[], history: History, now: number): Mark[] {
    const priced = ofMembers.map(mark => {
      // new members load what was not handed over to them for a moment longer
      const loads = mark.since === undefined ? undefined : history.extraLoads(mark.since, mark.at + SETTLING)
      return loads === undefined ? mark : { ...mark, loads }
    })
    return [...priced, ...this.#removals(now)]
      .filter(({ at }) => now - at < SHOWN_FOR)
      .sort((a, b) => b.at - a.at)
      .slice(0, MAX_MARKS)
  }
}

/** A member that this one has never seen, because it died before. */
function viewOf ({ name, id, at }: Missing): MemberView {
  return {
    name,
    displayName: name,
    peerId: id,
    self: false,
    state: 'dead',
    weight: 1,
    incarnation: 0,
    multiaddrs: [],
    share: 0,
    since: Date.now() - at
  }
}

function medianOf (numbers: readonly number[]): number {
  return numbers.toSorted((a, b) => a - b)[Math.floor(numbers.length / 2)] ?? 0
}

function isCopy ({ where }: { where: string }): boolean {
  return where === 'hot'
}

function figuresOf (seen: Seen | undefined): Pick<MemberLook, 'figures'> {
  if (seen?.figures === undefined) return {}
  const { figures, before = figures, answers } = seen
  const { version, runtime, process: { uptime, cached, maxBytes, rss, delay } } = figures
  const { gets, hits, loads } = ratesBetween(before, figures)
  const passed = uptime - before.process.uptime
  const cpu = passed <= 0 ? 0 : (figures.process.cpu - before.process.cpu) / passed
  return {
    figures: {
      version,
      runtime,
      uptime,
      gets,
      hits,
      loads,
      cached,
      maxBytes,
      rss,
      cpu,
      delay,
      took: medianOf(answers.map(({ took }) => took))
    }
  }
}

function ratesBetween (before: Figures, after: Figures): ReturnType<typeof totalOf> {
  const seconds = (after.process.uptime - before.process.uptime) / SECOND
  const [from, to] = [totalOf(before), totalOf(after)]
  const rate = (name: keyof typeof to): number => seconds <= 0 ? 0 : Math.max(0, to[name] - from[name]) / seconds
  return {
    gets: rate('gets'),
    hits: rate('hits'),
    loads: rate('loads'),
    loadErrors: rate('loadErrors'),
    peerErrors: rate('peerErrors')
  }
}
