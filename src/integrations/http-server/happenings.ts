// Merges the events that each member saw into one history of the cluster. So all pages say the same, even that of a
// member that has just started.

import type { News } from '../internals.js'

/** Something that happened in the cluster. */
export interface Mark {
  /** A Date.now() of the member that serves the page. */
  at: number
  kind: 'join' | 'leave' | 'fail' | 'dismiss' | 'deploy' | 'tag' | 'group'
  /** The name of the member, the tag or the group. */
  name: string
  /** The tag's group. */
  group?: string
  /** When a deploy began, and how many members it replaced. */
  since?: number
  count?: number
  /** How many extra loads a deploy caused. */
  loads?: number
}

/** A member that died, and is expected back. */
export interface Missing { readonly name: string, readonly id: string, readonly at: number }

/** A member's news, and the Date.now() at which it arrived. */
export interface ToldNews { readonly news: News, readonly at: number }

const SECOND = 1_000
/** Members notice the same event within this time of each other. */
const SAME = 15 * SECOND
/** The longest pause between two joins or leaves of the same deploy. */
const DEPLOY_PAUSE = 180 * SECOND
/** At least this many members have to leave, and as many join, to count as a deploy. */
const DEPLOY_LEAST = 2
/** More joins than this, or more leaves, are merged into one mark. */
const MOST_LINES = 3

interface Event {
  readonly at: number
  readonly kind: News['events'][number]['kind']
  readonly name: string
  readonly id: string
}

/** @param present - the names of the present members, by id @returns the marks with the latest first */
export function happenings (
  told: readonly ToldNews[],
  present: ReadonlyMap<string, string>
): { marks: Mark[]; missing: Missing[]; dismissed: Set<string> } {
  const events = told
    .flatMap(({ news, at }) => news.events.map(({ ago, ...event }): Event => ({ ...event, at: at - ago })))
    .sort((a, b) => a.at - b.at)
  // a member that missed another's goodbye reports it as dead
  const hasLeft = (id: string, at: number): boolean =>
    events.findLast(event => event.id === id && event.kind !== 'fail' && event.at <= at + SAME)?.kind === 'leave'
  const latest = new Map<string, number>()
  const once = events.filter(({ kind, id, at }) => {
    if (kind === 'fail' && hasLeft(id, at)) return false
    const before = latest.get(`${kind} ${id}`)
    latest.set(`${kind} ${id}`, at)
    return before === undefined || at - before > SAME
  })
  const dismissed = new Set(once.flatMap(({ kind, id }) => kind === 'dismiss' ? id : []))
  const names = new Set(present.values())
  const missing = new Map<string, Missing>()
  for (const { news, at } of told) {
    for (const { name, id, ago } of news.missing) {
      if (!names.has(name) && !present.has(id) && !dismissed.has(id) && !missing.has(id) && !hasLeft(id, at - ago)) {
        missing.set(id, { name, id, at: at - ago })
      }
    }
  }
  return { marks: withDeploys(once).reverse(), missing: [...missing.values()].sort((a, b) => a.at - b.at), dismissed }
}

/** Members that go and come one after the other are one deploy. */
function withDeploys (events: readonly Event[]): Mark[] {
  const marks: Mark[] = []
  let row: Event[] = []
  const end = (): void => {
    const [first] = row
    const last = row.at(-1)
    const count = Math.min(
      ...(['leave', 'join'] as const).map(kind => row.filter(event => event.kind === kind).length)
    )
    if (first !== undefined && last !== undefined && count >= DEPLOY_LEAST) {
      marks.push({ at: last.at, kind: 'deploy', name: '', since: first.at, count })
    } else {
      for (const kind of ['leave', 'join'] as const) marks.push(...together(row.filter(event => event.kind === kind)))
    }
    row = []
  }
  for (const event of events) {
    if (event.kind !== 'leave' && event.kind !== 'join') {
      marks.push(markOf(event))
      continue
    }
    if (event.at - (row.at(-1)?.at ?? event.at) > DEPLOY_PAUSE) end()
    row.push(event)
  }
  end()
  return marks.sort((a, b) => a.at - b.at)
}

/** Merges many joins, or many leaves, into one mark. */
function together (events: readonly Event[]): Mark[] {
  const last = events.at(-1)
  return last === undefined || events.length <= MOST_LINES
    ? events.map(markOf)
    : [{ ...markOf(last), name: `${events.length} members` }]
}

function markOf ({ at, kind, name }: Event): Mark {
  return { at, kind, name }
}
