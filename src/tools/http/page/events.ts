// What the live page and the command line share as clients of an HTTP server: its paths, its samples, and the texts of
// a cluster's events. This file runs in browsers and in Node.js.

import { databaseOf } from '../../../cache/model/reserved-tags.ts'
import { count, duration } from './format.ts'
import type { Rates } from '../../../cache/stats/index.ts'
import type { HistoryColumns } from '../dashboard/history.ts'
import type { TaggedValues } from '../inspection.ts'

/** An event in the cluster, as the charts mark it. */
export interface Mark {
  /** A Date.now() of the member that serves the page. */
  at: number
  kind: 'join' | 'leave' | 'fail' | 'dismiss' | 'deploy' | 'tag' | 'expiry' | 'group'
  /** The name of the member, the tag or the group. */
  name: string
  /** The tag's group. */
  group?: string
  /** When a deploy or a series of removals began, and how many members or removals it had. */
  since?: number
  count?: number
  /** The deploy may have begun earlier, with a departure that no present member saw. */
  isPartial?: boolean
  /** How many extra loads a deploy caused. */
  loads?: number | undefined
}

export type ChartSample = { at: number } & Record<keyof Rates, number | null>

/** Milliseconds without a snapshot after which what is shown counts as outdated. */
export const OUTDATED_AFTER = 3_000
export const TEN_MINUTES = 600_000

/** The text of each kind of event, and its sign and colour in the charts. The most important kind is first. */
export const MARKS: Record<Mark['kind'], { sign: string, colour: string, text: (mark: Mark) => string }> = {
  fail: { sign: '✕', colour: 'red', text: ({ name }) => `${name} died` },
  leave: { sign: '▽', colour: 'grey', text: ({ name }) => `${name} left` },
  dismiss: { sign: '▽', colour: 'grey', text: ({ name }) => `${name} was dismissed` },
  deploy: {
    sign: '⟳',
    colour: 'blue',
    text: ({ count: replaced, at, since = at, loads, isPartial }) =>
      `${isPartial ? 'at least ' : ''}${replaced} members were replaced in ${duration(at - since)}` +
      (loads === undefined ? '' : `, which cost ${count(loads)} loads`)
  },
  join: { sign: '△', colour: 'green', text: ({ name }) => `${name} joined` },
  tag: { sign: '◇', colour: 'violet', text: mark => tagChange(mark, 'was removed from', 'were removed') },
  expiry: { sign: '◇', colour: 'orange', text: mark => tagChange(mark, 'expired in', 'expired') },
  group: { sign: '◆', colour: 'violet', text: ({ name }) => `group ${name} was cleared` }
}

function tagChange ({ name, group }: Mark, ofTag: string, ofDatabase: string): string {
  const database = group ? undefined : databaseOf(name)
  if (database !== undefined) return `all results of the database ${database} ${ofDatabase}`
  return `tag ${name} ${ofTag} ${group || 'every group'}`
}

export function describe (mark: Mark): string {
  const { kind, count: removals, at, since = at } = mark
  const series = isRemoval(mark) && removals ? `, the last of ${count(removals)} in ${duration(at - since)}` : ''
  return MARKS[kind].text(mark) + series
}

const isRemoval = ({ kind }: Mark): boolean => ['tag', 'expiry', 'group'].includes(kind)

/**
 * Shortens a list of marks. Removals are routine, so they get only the room that the events of members leave.
 * @returns the latest first
 */
export const mainMarks = (marks: readonly Mark[], limit: number): Mark[] => marks
  .toSorted((a, b) => Number(isRemoval(a)) - Number(isRemoval(b)) || b.at - a.at)
  .slice(0, limit)
  .sort((a, b) => b.at - a.at)

export const samplesOf = (columns: HistoryColumns): ChartSample[] => columns.at.map((_, i) =>
  Object.fromEntries(Object.entries(columns).map(([name, values]) => [name, values[i]])) as ChartSample)

/** Adds newer samples, which replace those of the same time, and keeps ten minutes. */
export function withSamples (samples: readonly ChartSample[], newer: readonly ChartSample[]): ChartSample[] {
  const [from, to] = [newer[0]?.at ?? Infinity, newer.at(-1)?.at ?? 0]
  return [...samples.filter(({ at }) => at >= to - TEN_MINUTES && at < from), ...newer]
}

export const pathOf = (group: string, operation: string, query?: Record<string, string>): string =>
  `v1/${encodeURIComponent(group)}:${operation}?${new URLSearchParams(query)}`

/** @param group - undefined = all groups */
export const taggedPath = (group: string | undefined, query: Record<string, string>): string =>
  group === undefined ? `v1/tagged?${new URLSearchParams(query)}` : pathOf(group, 'tagged', query)

/** Whether a search has found any value with its tag; undefined = unknown. */
export const hasValues = ({ values, unknown }: TaggedValues): boolean | undefined =>
  values.length > 0 || (unknown.length === 0 ? false : undefined)
