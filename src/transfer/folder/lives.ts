// Which values of earlier processes may be served again. Every process that keeps values in a folder leaves its life
// there: a mark when it begins, and, when it stops in order, what it knew of the others and of removals in place of the
// mark. Pure rules.
//
//   1. A and B stop; 2. C starts, takes the values of A over, removes one, and is killed; 3. D starts. What A had may
//      be old: only C knew.
//   1. A stops, B lives on; 2. B removes a key, and stops; 3. both start again. B's removals tell which values of A are
//      old.

import { MISSED_MARGIN } from '../../util/constants.js'
import { EVERY_GROUP, concerns } from '../../rpc/wire/removal.js'
import type { Announced, Ticket } from '../../rpc/wire/removal.js'

/** A process that has begun. Beginnings and ends are numbered in the order in which they came: clocks may be set. */
export interface Life {
  /** The peer id of the process. The next process has the same one where the node's private key stays. */
  readonly id: string
  readonly began: number
  /** undefined = it lives, or was killed. */
  readonly ended?: number
}

/** What a process left behind that stopped in order. */
export interface Testament {
  /** Peer ids of the members that lived when it stopped. */
  readonly others: readonly string[]
  /**
   * Members that it had given up, and not met again: peer ids, and how many milliseconds before its end. Absent = none.
   */
  readonly lost?: ReadonlyArray<readonly [id: string, ago: number]>
  /**
   * When it began, and the lives that it has met since, by {@link nameOfLife}. Absent = it met all that lived beside
   * it.
   */
  readonly met?: { readonly since: Moment, readonly lives: readonly string[] }
  /** Removals that it had heard of, the latest last. */
  readonly removals: readonly Announced[]
  /** For each of them, how many milliseconds before its end. Absent = 0. */
  readonly removedAgo?: readonly number[]
  /** All removals are among them that it heard of in so many milliseconds before its end. */
  readonly completeFor: number
  /** Groups of which it left values. */
  readonly groups: readonly string[]
  /** Milliseconds before its end when it began to write them: their ttls count from then. Absent = 0. */
  readonly writtenFor?: number
  /** When it stopped. */
  readonly at: Moment
}

export type EndedLife = Required<Life> & Testament

/** A moment on two clocks: one that may be set, and one that begins anew when the machine does. Milliseconds. */
export interface Moment {
  readonly time: number
  readonly uptime: number
  /** Identifies the machine and, on Linux, its boot. Earlier releases did not write it. */
  readonly boot?: string
}

/** Two clocks that tell the same time differ by less. */
const DRIFT = 10_000

/** Whether the uptimes of two moments can be compared. */
export function isSameBoot (then: Moment, now: Moment): boolean {
  return now.uptime >= then.uptime && (then.boot ?? now.boot) === now.boot
}

/** The time since then: a ttl goes on while nobody runs. Within one boot it holds even if the clock was set back. */
export function elapsedSince (then: Moment, now: Moment): number {
  return Math.max(isSameBoot(then, now) ? now.uptime - then.uptime : 0, now.time - then.time)
}

/** Whether neither clock tells how much time has passed since then: this is another boot, and its clock is behind. */
export function isTimeLost (then: Moment, now: Moment): boolean {
  return !isSameBoot(then, now) && now.time < then.time - DRIFT
}

/**
 * Between the ends of two processes that lived at the same time; undefined = their clocks disagree, as those of two
 * machines may.
 */
function between (first: Moment, second: Moment): number | undefined {
  const running = second.uptime - first.uptime
  return Math.abs(running - (second.time - first.time)) > DRIFT ? undefined : Math.max(0, running)
}

/**
 * Why the values of a process may not be served; undefined = they may, but for those that were removed since. 'untold':
 * somebody lived on who has not told what it removed, and may still do so. 'forgotten': nobody can tell any more.
 * 'taken up': somebody has lived since, and left what was still of use.
 */
export type Doubt = 'untold' | 'forgotten' | 'taken up' | undefined

export interface JudgeInit {
  /** All lives in the folder but that of the process that asks. */
  lives: readonly Life[]
  ended: readonly EndedLife[]
  /** Whether a member lives now, and has told which removals it knows of. */
  isTold: (id: string) => boolean
  /**
   * Members that live now, and leave no marks here: before they began, others may have lived where they do, and removed
   * something.
   */
  hasStrangers: boolean
}

/** Decides whether anything can have been removed after the end of a process that nobody here knows of. */
export class Judge {
  readonly #init: JudgeInit
  readonly #ends: ReadonlyMap<string, EndedLife>

  constructor (init: JudgeInit) {
    this.#init = init
    this.#ends = new Map(init.ended.map(each => [nameOfLife(each), each]))
  }

  doubtOf (life: EndedLife): Doubt {
    const doubts = this.#init.lives.filter(other => nameOfLife(other) !== nameOfLife(life)).map(other => {
      const end = this.#ends.get(nameOfLife(other))
      return end === undefined ? this.ofUnended(other) : this.ofEnded(end, life)
    })
    if (this.#init.hasStrangers || this.hadOthersElsewhere(life)) doubts.push('forgotten')
    // what will not change comes first
    return doubts.find(doubt => doubt !== undefined && doubt !== 'untold') ?? doubts.find(doubt => doubt !== undefined)
  }

  /** Another one lives, or was killed. */
  ofUnended (other: Life): Doubt {
    // 1. a process removes a value, and is killed; 2. the next one has its id, and knows nothing of that
    if (this.#init.lives.some(({ id, began }) => id === other.id && began > other.began)) return 'forgotten'
    return this.#init.isTold(other.id) ? undefined : 'untold'
  }

  /** Another one has ended, too. */
  ofEnded (other: EndedLife, life: EndedLife): Doubt {
    const unmet = unmetSince(life, other)
    // a process that came later may have deleted what a third process left, which this one did not meet either
    if (unmet !== undefined && other.began > life.began) return 'forgotten'
    if (unmet !== undefined && (between(unmet, other.at) ?? Infinity) > other.completeFor) return 'forgotten'
    const apart = lostBefore(life, other) ?? 0
    // this process was told of all that it removed, while they were in touch
    if (other.ended < life.ended) return apart > other.completeFor ? 'forgotten' : undefined
    // it took over what there was to take over
    if (other.began > life.ended) return 'taken up'
    const gap = between(life.at, other.at)
    return gap === undefined || gap + apart > other.completeFor ? 'forgotten' : undefined
  }

  /** A member that leaves no marks here may have begun anew since, under the same id. */
  hadOthersElsewhere (life: EndedLife): boolean {
    return life.others.some(id => !this.#init.lives.some(other => other.id === id && other.began < life.ended))
  }
}

/**
 * 1. A network is split; 2. A starts on one side, and never hears of B on the other; 3. B removes a value that A has;
 *    4. both stop.
 *
 * @returns when a process began that lived beside another one and never met it; undefined = it met that one, or they
 * lived at other times
 */
export function unmetSince ({ began, ended, met }: EndedLife, other: Life): Moment | undefined {
  const livedBeside = other.began <= ended && (other.ended ?? Infinity) >= began
  return livedBeside && met?.lives.includes(nameOfLife(other)) === false ? met.since : undefined
}

/** Tells processes apart that had the same id one after the other. */
export function nameOfLife ({ id, began }: Life): string {
  return `${began}.${id}`
}

/** A removal, who knew of it, and how many milliseconds before that one's end. */
type KnownRemoval = Announced & { readonly by: EndedLife, readonly ago: number }

/** What was removed, as far as those knew that have stopped. */
export class Removed {
  /** By each key or tag that they name; by '' if they remove all of a group. */
  readonly #byName = new Map<string, KnownRemoval[]>()

  constructor (ended: readonly EndedLife[]) {
    for (const by of ended) {
      for (const [i, { ticket, removal }] of by.removals.entries()) {
        for (const name of removal.kind === 'keys' ? removal.keys : [removal.kind === 'tag' ? removal.tag : '']) {
          const known = this.#byName.get(name) ?? []
          known.push({ ticket, removal, by, ago: by.removedAgo?.[i] ?? 0 })
          this.#byName.set(name, known)
        }
      }
    }
  }

  /**
   * @param life - of the process that had the value
   * @param heard - removals that it had heard of: its value came after them
   */
  has (
    group: string,
    { key, tags }: { key: string; tags: readonly string[] },
    life: EndedLife,
    heard: ReadonlySet<Ticket>
  ): boolean {
    return ['', key, ...tags].some(name =>
      this.#byName
        .get(name)
        ?.some(
          known =>
            [group, EVERY_GROUP].includes(known.removal.group) &&
            !heard.has(known.ticket) &&
            concerns(known.removal, key, tags) &&
            mayHaveMissed(life, known)
        )
    )
  }
}

/**
 * A process has missed no removal of another one whose goodbye it heard. That is not every one that ended before it: 1.
 * a firewall refuses between the two, and the only member that reaches both leaves; 2. each takes the other for dead,
 * and removes something; 3. both stop.
 */
function mayHaveMissed (life: EndedLife, { by, ago }: KnownRemoval): boolean {
  // however old the removal is, and though that costs sound values: 1. B removes a key while A is apart; 2. C starts,
  // and takes the value over from A, which leaves;
  // 3. C stops before B has told it of the removal; 4. B stops
  if (by.ended >= life.ended || life.others.includes(by.id) || lostBefore(life, by) !== undefined) return true
  const unmet = unmetSince(life, by)
  // not what was removed before it began: under PM2 a process starts while another one writes, whose last clear() may
  // be days old
  return unmet !== undefined && ago <= (between(unmet, by.at) ?? Infinity) + MISSED_MARGIN
}

/** How many milliseconds before its end a process gave another one up; undefined = it did not. */
function lostBefore ({ lost = [] }: EndedLife, { id }: EndedLife): number | undefined {
  return lost.find(([known]) => known === id)?.[1]
}
