// Puts into words whether a cluster is well, which members and groups stand out, and what to do about it. Pure rules:
// the page and the command line show their results.

import { isTooSmall, loaderTrouble, isPresent } from '../internals.js'
import type { Member } from '../../api/types/group.js'
import type { GroupFacts } from '../internals.js'

/** 'bad': callers get errors. 'warn': it is worth a look. 'note': good to know. */
export type Level = 'bad' | 'warn' | 'note'

/** Advice on a finding: one sentence, and the anchor of a longer section in docs/troubleshooting.md. */
interface Help { readonly advice: string, readonly manual: string }

export interface Finding extends Partial<Help> { readonly level: Level, readonly text: string }

/** The facts about one member. Counts cover the last half minute; times are milliseconds. */
export interface MemberFacts {
  readonly name: string
  readonly state: Member['state']
  /** The member died, and is expected back. */
  readonly isMissing: boolean
  readonly weight: number
  /** The member's share of the keys, from 0 to 1. */
  readonly share: number
  /** The time since the member was first seen, or since it went. */
  readonly since: number
  /** The member runs version 0.1, whose figures cannot be read. */
  readonly isOld: boolean
  /** The time since the member last reported its figures. */
  readonly silentFor: number
  /** The member's figures; undefined until it has reported some. */
  readonly told?: {
    readonly version: string
    readonly uptime: number
    /** The round trip of a request for its figures; undefined for the member that asks. */
    readonly took: number | undefined
    /** The longest delay of its event loop, and the number of seconds with a delay over LATE. */
    readonly delay: number
    readonly lateSeconds: number
    /**
     * The member was computing in most of the late seconds. Otherwise its machine had no time for it, or it waited for
     * a file.
     */
    readonly computes: boolean
    /** How many members it sees, or saw a moment ago. */
    readonly sees: number
    readonly gets: number
    readonly errors: number
  } | undefined
}

/** A member that tells nothing for so long is frozen, or cut off. */
export const SILENT_AFTER = 3_000
/** Members learn of each other within this time. */
const SETTLED_AFTER = 10_000
/** A process that has just started compiles, connects and fills its memory: nobody compares it with the others yet. */
export const NEW_FOR = 60_000
const SLOW = { times: 10, ms: 100, always: 1_000 }
/**
 * Milliseconds of delay from which an event loop counts as late. A single delay may just be a large value, or the
 * garbage collector.
 */
export const LATE = 400
const LATE_SECONDS = 5
const FAILING = { times: 3, part: 0.05, least: 10 }
const BUSY = { times: 3, gets: 3_000 }
/** A rate per second below this counts as zero. */
const NOTHING = 0.05

const HELP = {
  missing: {
    advice: 'Start it again. If it is not coming back, say so on the live page, in the list of members.',
    manual: 'a-member-died'
  },
  silent: {
    advice:
      'The others answer for its keys within seconds. If it stays silent, its process hangs or its machine is cut off: restart it.',
    manual: 'a-member-does-not-answer'
  },
  name: { advice: 'Give each process a name of its own.', manual: 'two-members-have-one-name' },
  sees: { advice: 'Open the port of each member to all others.', manual: 'a-process-finds-no-others' },
  slow: { advice: 'Look at the processor and the network of its machine.', manual: 'a-member-is-slow' },
  late: { advice: 'Move long computations out of its event loop.', manual: 'a-blocked-event-loop' },
  starved: {
    advice: 'See what else its machine does, and raise its CPU limit if it has one.',
    manual: 'a-member-is-slow'
  },
  loads: {
    advice: 'Look at what only this member has: its configuration, its network, its connections to the database.',
    manual: 'a-loader-fails'
  },
  outage: {
    advice: 'See to what the loader asks, such as the database. Until then the cache answers with what it has.',
    manual: 'a-loader-fails'
  },
  failing: {
    advice:
      'The message says why. Where a record does not exist, let the loader return null: that is kept, and no error.',
    manual: 'a-loader-fails'
  },
  hanging: {
    advice: 'See to what the loader asks, such as the database: it takes questions, and does not answer.',
    manual: 'a-loader-fails'
  },
  memory: { advice: 'Raise its maxBytes, or add members.', manual: 'too-little-memory' },
  gets: {
    advice: 'Their loads take long: look at the slowest loads below, or have old values served meanwhile.',
    manual: 'slow-gets'
  }
} as const satisfies Record<string, Help>

/** Returns the findings of each member, the worst first. */
export function findingsOf (members: readonly MemberFacts[]): Finding[][] {
  const present = members.filter(isPresent)
  const told = present.flatMap(({ told }) => told ?? [])
  const typical = {
    took: median(told.flatMap(({ took }) => took ?? [])),
    gets: median(told.map(({ gets }) => gets)),
    failing: median(told.map(failingPart)),
    version: mostFrequent(told.map(({ version }) => version))
  }
  return members.map(member => {
    if (member.state === 'dead') {
      return [
        member.isMissing
          ? { level: 'warn', text: `died ${ago(member.since)} and is not back`, ...HELP.missing }
          : { level: 'note', text: `died ${ago(member.since)}` }
      ]
    }
    if (member.state === 'left') return [{ level: 'note', text: `left ${ago(member.since)}` }]
    const findings = [...ofPresence(member, present), ...ofFigures(member, typical)]
    return findings.sort((a, b) => rankOf(a.level) - rankOf(b.level))
  })
}

function * ofPresence (
  { state, weight, share, since, isOld, silentFor, told }: MemberFacts,
  present: readonly MemberFacts[]
): Generator<Finding> {
  if (!isOld && silentFor > SILENT_AFTER) {
    yield { level: 'warn', text: `has not answered for ${time(silentFor)}`, ...HELP.silent }
  }
  // only a note: the member still answers here, and one lost probe is no trouble
  else if (state === 'suspect') yield { level: 'note', text: 'did not answer another member in time' }
  if (isOld) yield { level: 'note', text: 'runs version 0.1, whose figures are not shown here' }
  if (since < SETTLED_AFTER) return
  if (share === 0 && weight > 0 && present.some(other => other.share > 0)) {
    yield { level: 'warn', text: 'owns no keys, because another member has its name', ...HELP.name }
  }
  if (told !== undefined && told.sees < present.length && present.every(other => other.since >= SETTLED_AFTER)) {
    yield { level: 'warn', text: `sees ${told.sees} of ${present.length} members`, ...HELP.sees }
  }
}

function * ofFigures (
  { told, silentFor }: MemberFacts,
  typical: { took: number; gets: number; failing: number; version: string | undefined }
): Generator<Finding> {
  if (told === undefined || silentFor > SILENT_AFTER) return
  const { took, delay, lateSeconds, computes, gets, errors, version, uptime } = told
  if (version !== typical.version) yield { level: 'note', text: `runs version ${version}, most run ${typical.version}` }
  if (uptime < NEW_FOR) return
  if (took !== undefined && took > SLOW.ms && took > SLOW.times * typical.took) {
    yield {
      level: 'warn',
      text: `answers ${Math.round(took / typical.took)} times slower than the others, in ${time(took)}`,
      ...HELP.slow
    }
  } else if (took !== undefined && took > SLOW.always) {
    yield { level: 'warn', text: `answers only after ${time(took)}`, ...HELP.slow }
  }
  if (lateSeconds >= LATE_SECONDS) {
    yield {
      level: 'warn',
      ...(computes
        ? { text: `stands still for up to ${time(delay)}: something blocks its event loop`, ...HELP.late }
        : { text: `gets no processor for up to ${time(delay)}`, ...HELP.starved })
    }
  }
  if (
    errors >= FAILING.least &&
    errors > FAILING.part * gets &&
    failingPart({ errors, gets }) > FAILING.times * typical.failing
  ) {
    yield {
      level: 'warn',
      text: `fails for ${percent(errors / gets)} of its gets, and the others do not`,
      ...HELP.loads
    }
  }
  if (gets > BUSY.gets && gets > BUSY.times * typical.gets && typical.gets > 0) {
    yield { level: 'note', text: `is asked ${Math.round(gets / typical.gets)} times as much as the others` }
  }
}

/** A group's figures, summed over all members. */
export interface GroupTotal extends GroupFacts {
  readonly name: string
  /** Why loads fail. */
  readonly failure: string
  /** How many values were evicted, and over how many milliseconds these and `recentAgain` were counted. */
  readonly recentEvictions: number
  readonly recentMs: number
}

/**
 * Returns the findings of a group, the worst first.
 * @param was - its previous findings: they stay until the trouble is clearly over
 */
export function findingsOfGroup (group: GroupTotal, was: readonly Finding[] = []): Finding[] {
  const { name, failure, recentFailed, recentGets, recentAgain, recentMs, unanswered } = group
  const said = (help: Help): boolean => was.some(({ manual }) => manual === help.manual)
  const findings: Finding[] = []
  const reason = failure === '' ? '' : `: ${failure}`
  const trouble = loaderTrouble(group, said(HELP.outage))
  // a 'bad' finding stays 'bad' until the trouble is over
  const wasBad = was.some(({ level }) => level === 'bad')
  if (trouble === 'outage') {
    findings.push({ level: 'bad', text: `no value of ${name} can be loaded${reason}`, ...HELP.outage })
  }
  if (trouble === 'hanging') {
    findings.push({
      level: 'bad',
      text: `no load of ${name} has come to an end for ${time(unanswered)}`,
      ...HELP.hanging
    })
  }
  if (trouble === 'failing') {
    findings.push({
      level: wasBad || recentFailed >= MANY_FAIL * recentGets ? 'bad' : 'warn',
      text: `${percent(recentFailed / Math.max(1, recentGets))} of the gets of ${name} fail${reason}`,
      ...HELP.failing
    })
  }
  if (isTooSmall(group, said(HELP.memory))) {
    findings.push({
      level: 'warn',
      text: `${name} has too little memory: ${many((recentAgain / recentMs) * 1_000)} values a second are dropped for room and loaded again`,
      ...HELP.memory
    })
  }
  return findings
}

/** If this share of the gets fails, the finding is 'bad'. */
const MANY_FAIL = 0.1

export interface ClusterFacts {
  /** The member that serves the page is stopped: its gets fail, and it knows of no others. */
  readonly isStopped?: boolean
  readonly members: ReadonlyArray<{
    readonly name: string
    readonly state: Member['state']
    readonly findings: readonly Finding[]
  }>
  readonly groups: ReadonlyArray<{ readonly findings: readonly Finding[] }>
  /** Members that died and are expected back. */
  readonly missing: readonly string[]
  /** The gets of the last half minute, at members that have not just started. */
  readonly gets: number
  /** How many of those gets took longer than a second. */
  readonly slow: number
  /** Rates per second. */
  readonly rates: { readonly gets: number, readonly loads: number }
}

export interface Verdict {
  readonly level: 'well' | 'warn' | 'bad'
  readonly title: string
  /** The troubles that need attention, the worst first. */
  readonly reasons: string[]
  /** The advice for each reason; null = there is none. */
  readonly help: Array<Help | null>
  /** What the cache does, in a sentence or two. */
  readonly story: string
}

/** The verdict names at most this many reasons. The list of members shows the rest. */
const MAX_REASONS = 3
/** Gets that take over a second are a finding from this share of all gets, and from this count. */
const SLOW_GETS = { part: 0.01, least: 10 }

/** @param wasSlow - slow gets were a reason a moment ago */
export function verdictOf (
  { isStopped = false, members, groups, missing, gets, slow, rates }: ClusterFacts,
  wasSlow = false
): Verdict {
  const present = members.filter(isPresent).length
  const expected = present + missing.length
  const count =
    missing.length === 0 ? `${present} ${present === 1 ? 'member' : 'members'}` : `${present} of ${expected} members`
  const found: Finding[] = groups.flatMap(({ findings }) => findings)
  if (isStopped) found.unshift({ level: 'bad', text: 'this member is stopped, and its side door is still open' })
  if (missing.length > 0) {
    found.push({
      level: 'warn',
      text: `${listed(missing)} died and ${missing.length === 1 ? 'is' : 'are'} not back: ${count} are there`,
      ...HELP.missing
    })
  }
  const ofMembers = members.flatMap(({ name, state, findings: [worst] }) =>
    worst !== undefined && worst.level !== 'note' && isPresent({ state }) ? { ...worst, name } : []
  )
  for (const one of ofMembers) {
    const [first, ...others] = ofMembers.filter(({ advice }) => advice === one.advice)
    const too = others.length === 0 ? '' : ` (${others.length} ${others.length === 1 ? 'other' : 'others'} too)`
    if (one === first) found.push({ ...one, text: `${one.name} ${one.text}${too}` })
  }
  // where loads do not come to an end, or the memory is too small, gets are slow because of that
  if (
    found.every(({ manual }) => manual !== HELP.outage.manual && manual !== HELP.memory.manual) &&
    slow >= SLOW_GETS.least &&
    slow >= SLOW_GETS.part * gets * (wasSlow ? 0.5 : 1)
  ) {
    found.push({ level: 'warn', text: `${percent(slow / gets)} of the gets take longer than a second`, ...HELP.gets })
  }
  const reasons = found.filter(({ level }) => level !== 'note').sort((a, b) => rankOf(a.level) - rankOf(b.level))
  const story = `${count}. ${storyOf(rates)}`
  const [worst] = reasons
  if (worst === undefined) return { level: 'well', title: TITLES.well, reasons: [], help: [], story }
  const shown = reasons.slice(0, MAX_REASONS)
  return {
    level: worst.level as 'warn' | 'bad',
    title: TITLES[worst.level as 'warn' | 'bad'],
    reasons: [
      ...shown.map(({ text }) => text),
      ...(reasons.length > MAX_REASONS ? [`and ${reasons.length - MAX_REASONS} more`] : [])
    ],
    help: shown.map(({ advice, manual }) =>
      advice === undefined || manual === undefined ? null : { advice, manual }
    ),
    story
  }
}

const TITLES = {
  well: 'The cache is well',
  warn: 'The cache works, but something is off',
  bad: 'The cache needs attention'
}
const RANKS = { well: 0, warn: 1, bad: 2 }

/** Milliseconds that an improvement has to last before the verdict improves. */
const OVER_AFTER = 10_000

/** Keeps the verdict from flapping: it gets worse at once, but better only after OVER_AFTER. */
export class SteadyVerdict {
  #shown: Verdict['level'] = 'well'
  #betterSince: number | undefined

  next (verdict: Verdict, now: number): Verdict {
    if (RANKS[verdict.level] >= RANKS[this.#shown]) {
      this.#shown = verdict.level
      this.#betterSince = undefined
      return verdict
    }
    this.#betterSince ??= now
    if (now - this.#betterSince >= OVER_AFTER) {
      this.#shown = verdict.level
      this.#betterSince = undefined
      return verdict
    }
    if (verdict.reasons.length > 0) return { ...verdict, level: this.#shown, title: TITLES[this.#shown] }
    return {
      ...verdict,
      level: this.#shown,
      title: TITLES[this.#shown],
      reasons: ['It seems to be over'],
      help: [null]
    }
  }
}

function storyOf ({ gets, loads }: ClusterFacts['rates']): string {
  if (gets < NOTHING) return 'Nothing is asked for at the moment.'
  if (loads < NOTHING) return `${many(gets)} gets a second, and none needs the database.`
  return `${many(gets)} gets a second, and ${many(loads)} ${many(loads) === '1' ? 'load' : 'loads'} from the database.`
}

/** The place of a member in lists: those that stand out are first, and those that went a while ago last. */
export function placeOf ({
  state,
  findings: [worst]
}: Pick<ClusterFacts['members'][number], 'state' | 'findings'>): number {
  return worst?.level === 'note' && !isPresent({ state }) ? GONE : rankOf(worst?.level)
}

function rankOf (level: Level | undefined): number {
  return level === undefined ? 3 : { bad: 0, warn: 1, note: 2 }[level]
}

const GONE = 4

function failingPart ({ errors, gets }: { errors: number, gets: number }): number {
  return gets === 0 ? 0 : errors / gets
}

function median (numbers: readonly number[]): number {
  return numbers.toSorted((a, b) => a - b)[Math.floor((numbers.length - 1) / 2)] ?? 0
}

function mostFrequent (texts: readonly string[]): string | undefined {
  const counts = new Map<string, number>()
  for (const text of texts) counts.set(text, (counts.get(text) ?? 0) + 1)
  return [...counts].sort((a, b) => b[1] - a[1])[0]?.[0]
}

/** Joins names as `m1, m2 and m3`. With more than four, gives the first three and counts the others. */
function listed (names: readonly string[]): string {
  const shown = names.length > 4 ? [...names.slice(0, 3), `${names.length - 3} others`] : names
  return shown.length === 1 ? shown[0] as string : `${shown.slice(0, -1).join(', ')} and ${shown.at(-1)}`
}

function many (rate: number): string {
  return rate >= 10 || Number.isInteger(rate)
    ? Math.round(rate).toLocaleString('en')
    : rate.toFixed(1).replace('.0', '')
}

function percent (part: number): string {
  const number = 100 * Math.min(1, part)
  return `${number < 10 ? number.toFixed(1).replace('.0', '') : Math.round(number)} %`
}

function ago (ms: number): string {
  return ms < 1_000 ? 'a moment ago' : `${time(ms)} ago`
}

function time (ms: number): string {
  if (ms < 1_000) return `${Math.round(ms)} ms`
  const seconds = Math.round(ms / 1_000)
  return seconds < 60
    ? `${seconds} s`
    : seconds < 3_600
      ? `${Math.floor(seconds / 60)} min`
      : `${Math.floor(seconds / 3_600)} h`
}
