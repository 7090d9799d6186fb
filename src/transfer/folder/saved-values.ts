// Saves values across a restart of all processes. A process that stops writes its values to a folder, and later
// processes restore those of their own keys. They treat it as a previous owner that cannot be asked again: runs.ts
// decides whether a removal may have happened since that nobody remembers.

import { createHash } from 'node:crypto'
import { pause, untilNextRound, within, type Clock } from '../../util/clock.js'
import { FOLDER_PATIENCE, FOLDER_WINDOW, MAX_MEMBERS } from '../../util/constants.js'
import { messageOf } from '../../base/errors.js'
import { putLast } from '../../util/limits.js'
import { PeersSeen, type PeersSeenInit } from './peers-seen.js'
import { isFull } from './disk.js'
import {
  elapsedSince, isSameBoot, isTimeLost, Judge, nameOfRun, Removed, unmetSince, type EndedRun, type Run, type Moment,
  type ShutdownRecord
} from './runs.js'
import { readSealed, SealedWriter, type FolderKey, type Storage } from './sealed-file.js'
import type { Content } from '../../store/types.js'
import type { Member } from '../../base/types/group.js'
import type { Ticket } from '../../rpc/wire/removal.js'

interface SavedValue extends Required<Omit<Content, 'took'>> { readonly key: string }

export interface SavedValuesInit extends Pick<PeersSeenInit, 'isDead'> {
  /** The peer id of this process. */
  self: string
  storage: Storage
  keys: readonly FolderKey[]
  groups: ReadonlyMap<string, { readonly format: string }>
  /**
   * The fresh values that this process owns or has handed over, the most recently used first. Each is valid until the
   * next.
   */
  valuesOf: (group: string) => Iterator<SavedValue>
  /** Peer ids of the other members. */
  others: () => readonly string[]
  /** Whether this process has looked for other members wherever it can. */
  hasLooked: () => boolean
  /** Asks a member what was removed in the last `elapsed` milliseconds. @returns false = it does not know all of it */
  hear: (id: string, elapsed: number) => Promise<boolean>
  /**
   * Declares that this process has values from `elapsed` milliseconds ago: members that it meets later have to report
   * what they removed since.
   */
  holdSince: (elapsed: number) => void
  /** What this process has heard of removals. */
  removals: () => Pick<ShutdownRecord, 'removals' | 'removedAgo' | 'completeFor'>
  /** Whether a key is this process's own. */
  isOwn: (key: string, group: string) => boolean
  /** Resolves when all members have reported the removals that this process missed. @returns false = some have not */
  mayTake: () => Promise<boolean>
  /**
   * Stores values of a group, as from a previous owner; to be called right after {@link mayTake}. The values have
   * outlived the removals in `heard`; this process has heard of all others `since` it began.
   * @returns false = the group can read none of them
   */
  take: (
    group: string,
    format: string,
    values: readonly SavedValue[],
    removals: { heard: ReadonlySet<Ticket>; since: number }
  ) => boolean
  /** The present moment, by clocks that go on while no process runs. */
  moment: () => Moment
  clock: Clock
  warn: (message: string) => void
}

/** The ended processes whose values may be served again, and the removals that exclude some of those values. */
interface Restorable {
  readonly runs: readonly EndedRun[]
  readonly removed: Removed
}

const NOTHING: Restorable = { runs: [], removed: new Removed([]) }
/** Milliseconds between two checks whether other processes have come. */
const LOOK = 200
const ABOUT = 'about'
/** After the disk has filled up, the next attempt writes this share of the bytes. */
const RETRY_SHARE = 3 / 4

export class SavedValues {
  readonly #init: SavedValuesInit
  #began = 0
  /** When this process began: by {@link Clock.now}, and by clocks that later processes can read. */
  #since = { now: 0, moment: { time: 0, uptime: 0 } }
  /** Undefined = the folder cannot be used. */
  #restorable: Promise<Restorable> | undefined
  readonly #reading = new Set<Promise<void>>()
  readonly #peers: PeersSeen
  #isOver = false
  /** This process warns only of the first file that it cannot read: mostly all have the same fault. */
  #hasFailedToRead = false

  constructor (init: SavedValuesInit) {
    this.#init = init
    this.#peers = new PeersSeen(init)
  }

  /** Writes the marker of this run. To be called before it answers anybody. Never rejects. */
  async begin (): Promise<void> {
    this.#isOver = this.#hasFailedToRead = false
    this.#restorable = undefined
    this.#since = { now: this.#init.clock.now(), moment: this.#init.moment() }
    await this.#orWarn('keeps no values', async () => {
      const names = await this.#init.storage.list()
      const before = runsIn(names)
      this.#peers.begin(names)
      this.#began = nextNumber(before)
      await this.#mark()
      const isCleared = await this.#clearAfterKills(before)
      this.#restorable =
        isCleared || this.#peers.fearsStrangers || !before.some(isEnded) ? Promise.resolve(NOTHING) : this.#judge()
      void this.#clear()
      // restore the groups that were created before this call
      for (const group of this.#init.groups.keys()) this.restore(group)
    })
  }

  /**
   * If the marker cannot be written, this deletes the values of earlier processes. Otherwise:
   * 1. The disk is full.
   * 2. This process removes a value, and ends without a trace.
   * 3. The next one restores the removed value.
   */
  async #mark (): Promise<void> {
    try {
      await this.#init.storage.mark(aliveName(this.#run))
    } catch (err) {
      await this.#removeOlder().catch((cause: unknown) => {
        throw new Error(
          `${messageOf(err)}. Empty the folder before a process can use it again: ` +
            'it has values that this one may remove',
          { cause }
        )
      })
      throw err
    }
  }

  /**
   * If processes were killed and no other one runs, nothing in the folder is of use. This deletes it now: otherwise
   * their markers would keep all later processes from restoring values, until one has run for {@link FOLDER_WINDOW}.
   *
   * @returns whether the folder was in that state
   */
  async #clearAfterKills (runs: readonly Run[]): Promise<boolean> {
    const unended = runs.filter(run => !isEnded(run))
    const areOrphaned = await Promise.all(unended.map(run => this.#init.storage.isOrphaned(aliveName(run))))
    if (unended.length === 0 || areOrphaned.includes(false)) return false
    await this.#orWarn('cannot clear its folder', () => this.#removeKilled(unended))
    return true
  }

  async #removeKilled (runs: readonly Run[]): Promise<void> {
    const { storage } = this.#init
    // the values go first: without the marker of a killed process, older values would seem valid
    await this.#removeOlder()
    for (const run of runs) {
      // the process may have been killed while it wrote
      await storage.remove(partName(run))
      await storage.remove(aliveName(run))
    }
  }

  /** A member has come, has left, or was declared dead. */
  onMember (id: string, kind: 'join' | 'leave' | 'fail', weight?: number): void {
    if (kind === 'join' && weight === 0) putLast(this.#peers.clients, id, true, MAX_MEMBERS)
    else if (kind === 'join') this.#peers.clients.delete(id)
    if (kind === 'fail') void this.#peers.lose(id)
    else this.#peers.heardFrom(id)
    if (kind === 'join' && this.#restorable !== undefined) {
      void this.#orWarn('cannot see who shares its folder', () => this.#meet(id))
    }
  }

  /** The ring has changed. A member that joined with weight 0 may only have waited to replace another. */
  onRing (members: readonly Member[]): void {
    for (const { peerId, weight } of members) {
      if (weight > 0 && this.#peers.clients.has(String(peerId))) this.onMember(String(peerId), 'join')
    }
  }

  async #meet (id: string): Promise<void> {
    if (await this.#peers.meet(id, this.#runs())) {
      this.#init.warn(
        `keeps no values: member ${id} does not share the folder, and may remove values unnoticed. ` +
          'Give every member the same folder, also those of weight 0'
      )
    }
  }

  /** Restores a group's values from the folder, hot ones first. Never rejects. */
  restore (group: string): void {
    const reading: Promise<void> = this.#restore(group).finally(() => { this.#reading.delete(reading) })
    this.#reading.add(reading)
  }

  /** Resolves when all values that were found are restored, or after `patience` milliseconds. */
  async restored (patience: number): Promise<void> {
    await within(this.#init.clock, patience, Promise.all(this.#reading), () => {})
  }

  async #restore (group: string): Promise<void> {
    const { runs, removed } = await this.#restorable ?? NOTHING
    for (const run of runs) {
      if (this.#isOver || !this.#init.groups.has(group)) return
      await this.#read(run, group, removed).catch((err: unknown) => {
        if (!this.#hasFailedToRead) {
          this.#init.warn(`cannot restore all values of group ${JSON.stringify(group)}: ${messageOf(err)}`)
        }
        this.#hasFailedToRead = true
      })
    }
  }

  async #read (run: EndedRun, group: string, removed: Removed): Promise<void> {
    const { storage, keys, take, isOwn, moment, clock } = this.#init
    if (!run.groups.includes(group)) return
    const heard = new Set(run.removals.map(({ ticket }) => ticket))
    // a ttl goes on while the file is written, while nobody runs, and while the file is read
    const writtenAt = clock.now() - elapsedSince(run.at, moment()) - (run.writtenFor ?? 0)
    // where no clock tells the age of the values, this process takes only those without a ttl
    const leastTtl = isTimeLost(run.at, moment()) ? Number.MAX_SAFE_INTEGER : 0
    let format: string | undefined
    let isReadable: boolean | undefined
    for await (const records of readSealed(storage, `${endedName(run)}/${fileOf(group)}`, keys)) {
      format ??= records.shift() as string
      const mayTake = await this.#init.mayTake()
      if (this.#isOver) return
      const elapsed = clock.now() - writtenAt
      const values = (records as Array<[string, Uint8Array, number, number, string[], number?]>)
        .map(([key, bytes, old, age, tags, ttl = old]) => ({
          key,
          bytes,
          ttl: ttl - elapsed,
          age: age + elapsed,
          tags
        }))
        .filter(value => value.ttl > leastTtl && isOwn(value.key, group) && !removed.has(group, value, run, heard))
      if (mayTake && values.length > 0) {
        isReadable = take(group, format, values, { heard, since: this.#since.now }) || isReadable === true
      }
      await untilNextRound(clock)
    }
    if (isReadable === false) {
      throw new Error(`they were written by another codec, whose format is ${JSON.stringify(format)}`)
    }
  }

  /**
   * Decides which values may be restored. Waits up to {@link FOLDER_PATIENCE} for other processes that have left a
   * marker: they may be about to join. Never rejects.
   */
  async #judge (): Promise<Restorable> {
    const { clock } = this.#init
    const end = clock.now() + FOLDER_PATIENCE
    const records = new Map<string, EndedRun>()
    /**
     * Members that have reported what was removed, and since when by {@link Clock.now}. This process hears of their
     * later removals like any member.
     */
    const reported = new Map<string, number>()
    let restorable = NOTHING
    await this.#orWarn('restores no values', async () => {
      for (let isLate = false; !isLate && !this.#isOver; await pause(clock, LOOK)) {
        isLate = clock.now() >= end
        const runs = await this.#otherRuns()
        try {
          // another process may still be writing
          for (const run of runs.filter(isEnded)) {
            if (!records.has(nameOfRun(run))) records.set(nameOfRun(run), await this.#shutdownRecordOf(run))
          }
        } catch (err) {
          // another process may be clearing the folder
          if (isLate || (err as NodeJS.ErrnoException).code !== 'ENOENT') throw err
          continue
        }
        const ended = runs.flatMap(run => records.get(nameOfRun(run)) ?? [])
        let valid = await this.#validOf(runs, ended, reported)
        // 1. A process removes a value, and is killed.
        // 2. The next one has its id, and reports what it knows.
        // 3. Its marker shows that it is another process, so the runs must be judged again.
        if ((await this.#otherRuns()).some(run => !runs.some(known => nameOfRun(known) === nameOfRun(run)))) {
          valid = undefined
        }
        if (valid === undefined && !isLate) continue
        restorable = { runs: valid ?? [], removed: new Removed(ended) }
        return
      }
    })
    return restorable
  }

  /**
   * The runs none of whose values can have been removed unnoticed, the last to end first; undefined = a member may
   * still report more.
   */
  async #validOf (
    runs: readonly Run[],
    ended: readonly EndedRun[],
    reported: Map<string, number>
  ): Promise<readonly EndedRun[] | undefined> {
    const { others, hasLooked, hear, holdSince, moment, clock } = this.#init
    if (!hasLooked()) return undefined
    const now = moment()
    // removals must not depend on the clocks of two machines
    const longestSince = (then: Moment): number => isSameBoot(then, now) ? elapsedSince(then, now) : Infinity
    const elapsed = Math.max(0, ...ended.map(({ at }) => longestSince(at)))
    const members = others()
    const haveReported = await Promise.all(
      members.map(async id => {
        // a process that never met the member knows of none of its removals
        const unmet = runs
          .filter(other => other.id === id && !isEnded(other))
          .flatMap(other => ended.flatMap(run => unmetSince(run, other) ?? []))
        const wanted = Math.max(elapsed, ...unmet.map(longestSince))
        const since = clock.now() - wanted
        // clock readings differ a little between two checks, and a member reports some seconds more than it is asked
        // for
        if ((reported.get(id) ?? Infinity) <= since + LOOK) return true
        if (!(await hear(id, wanted))) return false
        reported.set(id, since)
        return true
      })
    )
    if (haveReported.includes(false)) return undefined
    const hasStrangers = members.some(id => !this.#peers.clients.has(id) && !runs.some(run => run.id === id))
    const judge = new Judge({ runs, ended, hasReported: id => reported.has(id), hasStrangers })
    const doubts = new Map(ended.map(run => [run, judge.doubtOf(run)]))
    if ([...doubts.values()].includes('unreported')) return undefined
    const valid = ended.filter(run => doubts.get(run) === undefined)
    if (valid.length > 0) holdSince(elapsed)
    return valid.sort((a, b) => b.ended - a.ended)
  }

  async #shutdownRecordOf (run: Required<Run>): Promise<EndedRun> {
    const file = readSealed(this.#init.storage, `${endedName(run)}/${ABOUT}`, this.#init.keys)
    const [about] = (await file.next()).value as [ShutdownRecord]
    await file.return(undefined)
    return { ...about, ...run }
  }

  async #otherRuns (): Promise<Run[]> {
    return (await this.#runs()).filter(run => nameOfRun(run) !== nameOfRun(this.#run))
  }

  /**
   * Deletes what earlier processes left, once all members have had {@link FOLDER_WINDOW} to restore it. From then on
   * the members know better what was removed.
   */
  async #clear (): Promise<void> {
    const { clock, others } = this.#init
    await pause(clock, FOLDER_WINDOW)
    if (this.#isOver) return
    this.#restorable &&= Promise.resolve(NOTHING)
    await this.#orWarn('cannot clear its folder', async () => {
      await this.#removeKilled(
        (await this.#runs()).filter(run => !isEnded(run) && run.began < this.#began && !others().includes(run.id))
      )
      await this.#peers.settle()
    })
  }

  /**
   * Deletes the files of processes that ended before this one began. The oldest go first, because the later ones show
   * that they are of no use.
   */
  async #removeOlder (): Promise<void> {
    for (const path of await this.#older()) await this.#init.storage.remove(path)
  }

  async #older (): Promise<string[]> {
    return (await this.#runs())
      .filter(isEnded)
      .filter(({ ended }) => ended < this.#began)
      .sort((a, b) => a.ended - b.ended)
      .map(endedName)
  }

  async #runs (): Promise<Run[]> {
    return runsIn(await this.#init.storage.list())
  }

  /**
   * Writes this process's values, most recently used first, and what it knew of members and removals. To be called when
   * nothing arrives here any more. Never rejects.
   *
   * @param others - peer ids of the members that keep running
   * @param limits - `end`, by {@link Clock.now}: writing stops then, and the values written so far are kept
   * @param suspects - those of `others` that do not answer
   */
  async finish (
    others: readonly string[], { end, maxBytes }: { end: number, maxBytes: number }, suspects: readonly string[] = []
  ): Promise<void> {
    this.#isOver = true
    if (this.#restorable === undefined) return
    await this.#orWarn('could not keep its values', async () => {
      const { storage, warn } = this.#init
      const { clients } = this.#peers
      await this.#removeEndedClients()
      // a client is suspected as soon as its connection closes. One that is still connected counts as any member does
      const survivors = others.filter(id => !clients.has(id) || !suspects.includes(id))
      for (const id of survivors) if (clients.delete(id)) await this.#meet(id)
      // makes room. This process's marker shows that they are of no use, so each may go even if another cannot
      for (const path of await this.#older()) await this.#orWarn('cannot clear its folder', () => storage.remove(path))
      const { unsure, fearsStrangers } = this.#peers
      if (unsure.length === 0 && fearsStrangers) {
        warn(
          'keeps no values: a member has joined that does not share the folder, ' +
            'and no process has run for a minute without one since'
        )
      }
      await this.#write([...survivors, ...unsure], end, unsure.length === 0 && !fearsStrangers ? maxBytes : 0)
      // only now: with neither the marker nor the renamed folder, nobody would know that this process has run
      await storage.remove(aliveName(this.#run))
    })
  }

  /** Deletes the markers of clients that have ended without stop(). */
  async #removeEndedClients (): Promise<void> {
    const { storage } = this.#init
    const { clients, met } = this.#peers
    for (const run of await this.#runs()) {
      const isClient = clients.has(run.id) && met.includes(nameOfRun(run))
      if (isClient && await storage.isOrphaned(aliveName(run))) await storage.remove(aliveName(run))
    }
  }

  /**
   * Writes up to `maxBytes` of values and the shutdown record. If the disk fills up, it begins again with fewer values.
   */
  async #write (others: readonly string[], end: number, maxBytes: number, isRetry = false): Promise<void> {
    const { storage, keys, groups, removals, moment, clock, warn } = this.#init
    const part = partName(this.#run)
    const writtenAt = clock.now()
    const files = new Map<string, SealedWriter>()
    let bytes = 0
    try {
      for (const [group, value] of inTurns(groups.keys(), this.#init.valuesOf)) {
        if (clock.now() >= end || bytes >= maxBytes) break
        let file = files.get(group)
        if (file === undefined) {
          files.set(group, file = new SealedWriter(storage, `${part}/${fileOf(group)}`, keys[0]))
          await file.add(groups.get(group)?.format)
        }
        const before = file.size
        const written = file.add([value.key, value.bytes, value.ttl, value.age, value.tags])
        bytes += file.size - before
        if (written !== undefined) await written
      }
      for (const file of files.values()) await file.end()
      const { lost, met } = this.#peers
      const about = new SealedWriter(storage, `${part}/${ABOUT}`, keys[0])
      await about.add({
        others,
        lost,
        met: { since: this.#since.moment, lives: met },
        ...removals(),
        groups: [...files.keys()],
        writtenFor: clock.now() - writtenAt,
        at: moment()
      } satisfies ShutdownRecord)
      await about.end()
      await storage.rename(part, endedName({ ...this.#run, ended: nextNumber(await this.#runs()) }))
    } catch (err) {
      await storage.remove(part)
      if (!isFull(err) || bytes === 0) throw err
      if (!isRetry) warn(`keeps only the values that were used last: ${messageOf(err)}`)
      await this.#write(others, end, Math.floor(Math.min(bytes, maxBytes) * RETRY_SHARE), true)
    }
  }

  get #run (): Run {
    return { id: this.#init.self, began: this.#began }
  }

  async #orWarn (what: string, work: () => Promise<void>): Promise<void> {
    try {
      await work()
    } catch (err) {
      this.#init.warn(`${what}: ${messageOf(err)}`)
    }
  }
}

/** Yields one value of each group in turn. */
function * inTurns (groups: Iterable<string>, valuesOf: SavedValuesInit['valuesOf']): Generator<[string, SavedValue]> {
  const sources = new Map(Array.from(groups, group => [group, valuesOf(group)]))
  while (sources.size > 0) {
    for (const [group, values] of sources) {
      const next = values.next()
      if (next.done === true) sources.delete(group)
      else yield [group, next.value]
    }
  }
}

// ---- names in the folder ----

/** The name of a marker, or of what a stopped process has left. */
const RUN = /^(\d+)(?:\.alive|-(\d+)\.values)\.(\w+)$/

/** Whether a path names what a stopped process has left. */
export function isLeft (path: string): boolean {
  return runsIn([path]).some(isEnded)
}

function partName ({ id, began }: Run): string {
  return `${began}.part.${id}`
}

function aliveName ({ id, began }: Run): string {
  return `${began}.alive.${id}`
}

function endedName ({ id, began, ended }: Required<Run>): string {
  return `${began}-${ended}.values.${id}`
}

/** The file name for a group. It is a hash, because a group's name may have characters that a file name may not. */
function fileOf (group: string): string {
  return createHash('sha256').update(group).digest('hex').slice(0, 32)
}

/** One run for each process that has a path here. If a process has both an end and a marker, the end counts. */
function runsIn (paths: readonly string[]): Run[] {
  const runs = new Map<string, Run>()
  for (const path of paths) {
    const [, began, ended, id] = RUN.exec(path) ?? []
    if (id === undefined) continue
    const run = { id, began: Number(began) }
    if (ended !== undefined) runs.set(nameOfRun(run), { ...run, ended: Number(ended) })
    else if (!runs.has(nameOfRun(run))) runs.set(nameOfRun(run), run)
  }
  return [...runs.values()]
}

function isEnded (run: Run): run is Required<Run> {
  return run.ended !== undefined
}

function nextNumber (runs: readonly Run[]): number {
  return 1 + Math.max(0, ...runs.map(({ began, ended = began }) => Math.max(began, ended)))
}
