// Merges the events that each member saw into one timeline of the cluster. So all pages show the same, even the page of
// a member that has just started.

import { isScope } from '../../../cache/model/dependencies.ts'
import { isExpiry, type KeyRemoval, type Removal } from '../../../cache/model/removal.ts'
import { databaseOf } from '../../../cache/model/reserved-tags.ts'
import { VARIANTS_TAG } from '../proxy/origin-group.ts'
import { mainMarks, type Mark } from '../page/events.ts'
import type { Member } from '../../../cache/model/types/group.ts'
import type { InternalCache } from '../../../adapters/internals.ts'
import type { News } from '../../../cache/stats/index.ts'

/** A member's news, the Date.now() at which it arrived, and the member's uptime then. */
export interface ReceivedNews { news: News, at: number, uptime: number }

export interface Timeline {
  marks: Mark[]
  /** Members that died and are expected back, with the time of their death. */
  missing: Array<{ name: string, id: string, at: number }>
  /** The ids of dead members that are no longer expected. */
  dismissed: Set<string>
}

/** Members notice the same event within this many milliseconds of each other. */
const SAME_EVENT = 15_000
/** The longest gap between two joins or leaves of the same deploy, in milliseconds. */
const MAX_DEPLOY_GAP = 180_000
/** At least this many members have to leave, and as many join, to count as a deploy. */
const MIN_DEPLOY_SIZE = 2
/** The longest gap within a series of removals, in milliseconds. */
const MAX_REMOVAL_GAP = 60_000
/** A series of more joins, leaves or removals than this is merged into one mark. */
const MAX_SINGLE_MARKS = 3
const MAX_MARKS = 100

export function timelineOf (reports: readonly ReceivedNews[], present: readonly Member[]): Timeline {
  const events = reports
    .flatMap(({ news, at }) => news.events.map(event => ({ ...event, at: at - event.ago })))
    .sort(byTime)
  // a member that missed another's graceful departure reports it as dead
  const hasLeft = (id: string, at: number): boolean =>
    events.findLast(event => event.id === id && event.kind !== 'fail' && event.at <= at + SAME_EVENT)?.kind === 'leave'
  const lastSeen = new Map<string, number>()
  const distinct = events.filter(({ kind, id, at }) => {
    if (kind === 'fail' && hasLeft(id, at)) return false
    const before = lastSeen.get(kind + id) ?? -Infinity
    lastSeen.set(kind + id, at)
    return at - before > SAME_EVENT
  })
  const dismissed = new Set(distinct.flatMap(({ kind, id }) => kind === 'dismiss' ? id : []))
  const isBack = (name: string, id: string): boolean =>
    present.some(member => member.name === name || member.peerId.toString() === id)
  const missing = reports
    .flatMap(({ news, at }) => news.missing.map(({ name, id, ago }) => ({ name, id, at: at - ago })))
    .filter(({ name, id, at }) => !isBack(name, id) && !dismissed.has(id) && !hasLeft(id, at))
    .filter(({ id }, i, all) => all.findIndex(other => other.id === id) === i)
    .sort(byTime)
  const starts = reports.map(({ at, uptime }) => at - uptime)
  return { marks: withDeploys(distinct.map(({ at, kind, name }) => ({ at, kind, name })), starts), missing, dismissed }
}

function marksOf (removal: Exclude<Removal, KeyRemoval>, at: number): Mark | Mark[] {
  const { kind, group } = removal
  switch (kind) {
    case 'all': return { at, kind: 'group', name: group || '(all)' }
    case 'tag':
      if (isScope(removal.tag)) return { at, kind: 'group', name: `${group || '(all)'}, one scope` }
      if (removal.tag.startsWith(VARIANTS_TAG)) return []
      return { at, kind: isExpiry(removal) ? 'expiry' : kind, name: removal.tag, group }
  }
}

/** Adds the removals of tags and of whole groups. @returns the marks of the last `span` milliseconds, latest first */
export function withRemovals (marks: readonly Mark[], cache: InternalCache, span: number): Mark[] {
  const now = Date.now()
  const removals = (cache.monitor?.wideRemovals() ?? []).flatMap(({ ago, removal }) => marksOf(removal, now - ago))
  // a service may remove a tag with each write. Such a series must not hide the removal of a database's results
  const merged = [...Map.groupBy(removals, ({ kind, name }) => `${kind} ${databaseOf(name) ?? ''}`).values()]
    .flatMap(alike => seriesOf(alike, MAX_REMOVAL_GAP))
    .flatMap(series => series.length <= MAX_SINGLE_MARKS ? series : spanOf(series))
  return mainMarks([...marks, ...merged].filter(({ at }) => now - at < span), MAX_MARKS)
}

/** Merges each series of joins and leaves. @param starts - when the present members have started */
function withDeploys (marks: readonly Mark[], starts: readonly number[]): Mark[] {
  const isChange = ({ kind }: Mark): boolean => kind === 'leave' || kind === 'join'
  const changes = seriesOf(marks.filter(isChange), MAX_DEPLOY_GAP).flatMap(series => mergeSeries(series, starts))
  return [...marks.filter(mark => !isChange(mark)), ...changes]
}

/** Sorts marks by time, and splits them wherever two are more than `maxGap` milliseconds apart. */
function seriesOf (marks: readonly Mark[], maxGap: number): Mark[][] {
  const series: Mark[][] = []
  let last = -Infinity
  for (const mark of marks.toSorted(byTime)) {
    if (mark.at - last > maxGap) series.push([])
    series.at(-1)?.push(mark)
    last = mark.at
  }
  return series
}

/** The last mark of a series, with the start and the length of the series. */
function spanOf (series: readonly Mark[]): Mark {
  return { ...series.at(-1) as Mark, since: (series[0] as Mark).at, count: series.length }
}

/** Members that leave and join one after the other are a deploy. Many joins, or many leaves, are one mark as well. */
function mergeSeries (series: Mark[], starts: readonly number[]): Mark[] {
  const byKind = ['leave', 'join'].map(kind => series.filter(mark => mark.kind === kind))
  const [leaves = 0, seenJoins = 0] = byKind.map(({ length }) => length)
  // once all members are replaced, nobody is left who saw the first new one join
  const hasUnseenJoin = starts.length === seenJoins + 1 && (series[0] as Mark).at - Math.min(...starts) < MAX_DEPLOY_GAP
  const joins = seenJoins + Number(hasUnseenJoin)
  const count = Math.min(leaves, joins)
  if (count >= MIN_DEPLOY_SIZE) {
    return [{ ...spanOf(series), kind: 'deploy', name: '', count, isPartial: hasUnseenJoin && leaves < joins }]
  }
  return byKind.flatMap(marks =>
    marks.length <= MAX_SINGLE_MARKS ? marks : { ...marks.at(-1) as Mark, name: `${marks.length} members` })
}

function byTime (a: { at: number }, b: { at: number }): number {
  return a.at - b.at
}
