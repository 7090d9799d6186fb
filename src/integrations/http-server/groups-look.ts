// Sums up the figures of each group over all members.

import { findingsOfGroup } from './findings.js'
import type { Finding, GroupTotal } from './findings.js'
import type { Figures, GroupFigures } from '../internals.js'

/** A group's figures, summed over all members. Rates are per second. */
export interface GroupLook extends GroupTotal {
  findings: Finding[]
  gets: number
  hits: number
  loads: number
  loadErrors: number
  evictions: number
  items: number
  /** Values that other members own: `copies` were asked for, `seconds` are second copies in case the owner dies. */
  copies: number
  seconds: number
  bytes: number
  /** The group's memory limit; 0 = not known. */
  maxBytes: number
  /** The mean milliseconds of the loads that ended in the last second; null = none ended. */
  loadTime: number | null
  slowest: Array<{ key: string, ms: number }>
  /** Why a load failed last, in the last ten minutes; '' = none did. */
  failure: string
  /** Milliseconds since that failure; 0 = not known. */
  failedAgo: number
}

const SECOND = 1_000
const MAX_SLOW = 3
/** The figures that are summed over all members. */
const SUMS = [
  'items',
  'bytes',
  'maxBytes',
  'recentGets',
  'recentFailed',
  'recentEvictions',
  'recentAgain',
  'failedKeys',
  'running',
  'missed'
] as const

/** @param before - the previous result @returns the groups in trouble first, then the busiest */
export function groupsOf (
  told: ReadonlyArray<{ before?: Figures; figures: Figures }>,
  before: readonly GroupLook[] = []
): GroupLook[] {
  const parts = new Map<string, GroupAtMember[]>()
  for (const { before, figures } of told) {
    for (const group of figures.groups) {
      const seconds = (figures.process.uptime - (before?.process.uptime ?? Infinity)) / SECOND
      const part = { group, last: before?.groups.find(({ name }) => name === group.name), seconds }
      parts.set(group.name, [...parts.get(group.name) ?? [], part])
    }
  }
  return [...parts].map(([name, of]) => {
    const look = lookOf(name, of)
    return { ...look, findings: findingsOfGroup(look, before.find(group => group.name === name)?.findings) }
  }).sort((a, b) => b.findings.length - a.findings.length || busyness(b) - busyness(a) || (a.name < b.name ? -1 : 1))
}

/** Rounds coarsely, so that groups that are about equally busy do not change places all the time. */
function busyness ({ recentGets }: Pick<GroupLook, 'recentGets'>): number {
  return Math.round(Math.log2(1 + recentGets))
}

/** A group at one member. */
interface GroupAtMember {
  readonly group: GroupFigures
  readonly last: GroupFigures | undefined
  readonly seconds: number
}

function lookOf (name: string, parts: readonly GroupAtMember[]): Omit<GroupLook, 'findings'> {
  const rate = (of: (group: GroupFigures) => number): number =>
    parts.reduce(
      (sum, { group, last, seconds }) =>
        last === undefined || seconds <= 0 ? sum : sum + Math.max(0, of(group) - of(last)) / seconds,
      0
    )
  const sums = Object.fromEntries(
    SUMS.map(sum => [sum, parts.reduce((all, { group }) => all + group[sum], 0)])
  ) as Record<(typeof SUMS)[number], number>
  const failed = parts
    .filter(({ group }) => group.failure !== '')
    .map(({ group }) => group)
    .sort((a, b) => a.failedAgo - b.failedAgo)
  const ended = rate(({ loadsEnded }) => loadsEnded)
  return {
    name,
    ...sums,
    members: parts.length,
    gets: rate(({ gets }) => gets),
    hits: rate(({ mainHits, hotHits }) => mainHits + hotHits),
    loads: rate(({ loads }) => loads),
    loadErrors: rate(({ loadErrors }) => loadErrors),
    evictions: rate(({ evictions }) => evictions),
    copies: parts.reduce((sum, { group }) => sum + group.hotItems, 0),
    seconds: parts.reduce((sum, { group }) => sum + group.secondItems, 0),
    bytes: parts.reduce((sum, { group: { bytes, hotBytes, secondBytes } }) => sum + bytes + hotBytes + secondBytes, 0),
    loadTime: ended === 0 ? null : rate(({ loadMs }) => loadMs) / ended,
    slowest: slowestOf(parts),
    failure: failed[0]?.failure ?? '',
    failedAgo: failed[0]?.failedAgo ?? 0,
    unanswered: Math.max(...parts.map(({ group }) => group.unanswered)),
    recentMs: Math.max(1, ...parts.map(({ group }) => group.recentMs))
  }
}

/** Returns the slowest loads. Lists each key once, although several members may have loaded it. */
function slowestOf (parts: readonly GroupAtMember[]): GroupLook['slowest'] {
  const times = new Map<string, number>()
  for (const { group } of parts) {
    for (const { key, ms } of group.slowest) times.set(key, Math.max(ms, times.get(key) ?? 0))
  }
  return [...times]
    .map(([key, ms]) => ({ key, ms }))
    .sort((a, b) => b.ms - a.ms)
    .slice(0, MAX_SLOW)
}
