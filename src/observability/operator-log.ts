// Logs, one line each, what an operator on call has to know: who died, came back or left, which loader fails, which
// group has too little memory, and who cannot be reached from here. Each line is a
// warning of Node, unless the application passes its own log. A quiet day has a handful of lines.

import { isLoopback } from '../transport/ip-ranges.js'
import { hostAndPort } from '../transport/addresses.js'
import { isTooSmall, loaderTrouble } from './troubles.js'
import { show, warningOf } from '../api/errors.js'
import type { Replaced } from './member-events.js'
import type { RecentlyServed } from './recent.js'
import type { Clock } from '../util/clock.js'
import type { Member } from '../api/types/group.js'
import type { GroupcacheLog } from '../api/types/groupcache.js'
import type { GroupFigures, MemberEvent } from '../rpc/wire/figures.js'

/** Milliseconds for which a group must be healthy before its recovery is logged. */
const CALM = 30_000
const MiB = 1024 ** 2

interface OperatorLogInit {
  cluster: string
  /** False = nothing is said. */
  log: GroupcacheLog | false | undefined
  clock: Clock
  emitWarning?: (message: string, options: { type: string, code: string }) => void
}

/** What a structured log gets with a line, besides `code` and `cluster`. */
type LogFields = Readonly<Record<string, string | number | undefined>>

interface LoggedTrouble {
  readonly since: number
  /** When the group was last seen in trouble. */
  seen: number
  readonly errors: number
}

export class OperatorLog {
  readonly #init: OperatorLogInit
  readonly #failing = new Map<string, LoggedTrouble>()
  readonly #small = new Map<string, LoggedTrouble>()

  constructor (init: OperatorLogInit) {
    this.#init = init
  }

  /**
   * @param before - the member that died whose place this one takes
   * @param left - members that there are now
   * @param keepers - those of them that own keys
   */
  member (
    kind: MemberEvent['kind'],
    member: Pick<Member, 'name'> & Partial<Member>,
    before: Replaced | undefined,
    left: number,
    keepers = left
  ): void {
    const { displayName: name = member.name, peerId, multiaddrs = [], weight = 1 } = member
    // not show(), which would not print the long name of a pod
    const who = `member ${JSON.stringify(name)}`
    const fields = { member: name, peerId: peerId?.toString(), members: left }
    const count = `${left} ${left === 1 ? 'member' : 'members'}`
    const address = multiaddrs.find(each => !isLoopback(each)) ?? multiaddrs[0]
    const where = address === undefined ? '' : ` at ${hostAndPort(address)}`
    if (kind === 'fail') {
      this.#say(
        'warn',
        'GROUPCACHE_MEMBER_DIED',
        `${who}${where} died: ${weight === 0 ? 'it had no keys' : heirs(keepers)}`,
        fields
      )
    }
    // a graceful departure is routine, so it is not worth a warning of Node
    if (kind === 'leave' && this.#init.log !== undefined) {
      this.#say(
        'info',
        'GROUPCACHE_MEMBER_LEFT',
        `${who} has left: ${count} ${left === 1 ? 'remains' : 'remain'}`,
        fields
      )
    }
    if (kind !== 'join' || before === undefined) return
    const ago = duration(before.ago)
    this.#say(
      'info',
      'GROUPCACHE_MEMBER_BACK',
      before.name === name
        ? `${who} is back after ${ago}: ${count}`
        : `${who} takes the place of ${JSON.stringify(before.name)}, which died ${ago} ago: ${count}`,
      fields
    )
  }

  /** Logs troubles of the groups. Call this every few seconds. */
  groups (groups: ReadonlyArray<GroupFigures & Partial<RecentlyServed>>): void {
    const now = this.#init.clock.now()
    for (const group of groups) {
      this.#loader(group, now)
      this.#memory(group, now)
    }
    for (const troubles of [this.#failing, this.#small]) {
      for (const name of troubles.keys()) if (!groups.some(group => group.name === name)) troubles.delete(name)
    }
  }

  /** Logs a warning for another part of this node. */
  readonly warn = (code: string, message: string): void => { this.#emit('warn', code, message) }

  /** Logs a change in the answers that callers get. If the log is off, emits a warning of Node instead. */
  tell (level: 'info' | 'warn', code: string, message: string, fields?: LogFields): void {
    if (this.#init.log === false) this.#emitByNode(level, code, message)
    else this.#emit(level, code, message, fields)
  }

  #loader (group: GroupFigures, now: number): void {
    const { name, failure, loadErrors, recentGets, recentFailed, unanswered } = group
    const before = this.#failing.get(name)
    const trouble = loaderTrouble({ ...group, members: 1 }, before !== undefined)
    if (trouble !== undefined) {
      if (before !== undefined) {
        before.seen = now
        return
      }
      this.#failing.set(name, { since: now, seen: now, errors: loadErrors })
      const reason = failure === '' ? '' : `: ${failure}`
      this.#say('warn', 'GROUPCACHE_LOADER_FAILS', {
        outage: `the loader of group ${show(name)} fails for every key${reason}`,
        hanging: `the loader of group ${show(name)} has brought no value for ${duration(unanswered)}, and callers wait`,
        failing: `the loader of group ${show(name)} fails for ${percent(recentFailed, recentGets)} of the gets${reason}`
      }[trouble], { group: name })
    } else if (before !== undefined && now - before.seen >= CALM) {
      this.#failing.delete(name)
      this.#say(
        'info',
        'GROUPCACHE_LOADER_WELL',
        `the loader of group ${show(name)} is well again, after ${duration(before.seen - before.since)} and ${(loadErrors - before.errors).toLocaleString('en')} failed loads`,
        { group: name }
      )
    }
  }

  #memory (group: GroupFigures & Partial<RecentlyServed>, now: number): void {
    const { name, maxBytes, recentAgain, recentGets, recentServed = 0, recentMs } = group
    const before = this.#small.get(name)
    if (isTooSmall({ recentAgain, recentGets: Math.max(recentGets, recentServed) }, before !== undefined)) {
      if (before === undefined) {
        this.#say(
          'warn',
          'GROUPCACHE_MEMORY_SMALL',
          `group ${show(name)} has too little memory: ${Math.ceil((recentAgain / recentMs) * 1_000)} values a second are dropped for room and loaded again. Raise its maxBytes, now ${Math.round((maxBytes / MiB) * 10) / 10} MiB`,
          { group: name }
        )
      }
      this.#small.set(name, { since: now, seen: now, errors: 0 })
    } else if (before !== undefined && now - before.seen >= 20 * CALM) {
      this.#small.delete(name)
    }
  }

  #say (level: 'info' | 'warn', code: string, text: string, fields: LogFields): void {
    this.#emit(level, code, `cluster ${show(this.#init.cluster)}: ${text}`, fields)
  }

  #emit (level: 'info' | 'warn', code: string, line: string, fields?: LogFields): void {
    const { log, cluster } = this.#init
    if (log === false) return
    if (log === undefined) this.#emitByNode(level, code, line)
    // all members tell of the same event, so a log that throws or rejects would end all their processes at once
    else {
      Promise.resolve(`groupcache: ${line}`)
        .then((text): unknown => withFields(log, { code, cluster, ...fields })[level](text))
        .catch(() => {
          this.#emitByNode(level, code, line)
        })
    }
  }

  #emitByNode (level: 'info' | 'warn', code: string, line: string): void {
    const { emitWarning = process.emitWarning.bind(process) } = this.#init
    emitWarning(line, level === 'warn' ? warningOf(code) : { type: 'GroupcacheWarning', code })
  }
}

/** pino takes fields before the message and winston after it, but both have child loggers that add them. */
function withFields (
  log: GroupcacheLog & { child?: (fields: object) => GroupcacheLog },
  fields: object
): GroupcacheLog {
  return typeof log.child === 'function' ? log.child(fields) : log
}

function heirs (count: number): string {
  return count === 0
    ? 'no member that keeps values is left'
    : `${count} ${count === 1 ? 'member now answers' : 'members now answer'} for its keys`
}

function percent (part: number, whole: number): string {
  const number = 100 * Math.min(1, part / Math.max(1, whole))
  return `${number < 10 ? number.toFixed(1) : Math.round(number)} %`
}

function duration (ms: number): string {
  const seconds = Math.max(1, Math.round(ms / 1_000))
  return seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`
}
