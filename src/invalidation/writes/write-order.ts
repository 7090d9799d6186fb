// Makes the writes of this process take effect in the order of their calls. Sharing a stream would not be enough,
// because a request can be sent in parts, forwarded, held back or retried.
//
// - A removal never waits. It discards the earlier sets of its values that are not stored yet.
// - A set waits until the earlier removals of its value have ended, and the earlier set of its key is stored. Meanwhile
//   a later set of its key takes its place, so no queue builds up.
//
// docs/internals/removals.md has the argument.

import { isExpiry, type Announced, type NewValue, type Removal } from '../../base/removal.js'
import { TICK } from '../../util/patience.js'
import { PendingSet, type WriteParts } from './pending-set.js'
import { SubjectIndex, subjectsOf, wideSubjectsOf, type Subject } from './subjects.js'
import type { Ports } from '../ports.js'
import type { Caller } from './write-calls.js'

/**
 * A client without a lease hears of no other writes, so its set counts as overtaken after this many milliseconds. A
 * write may take as long to reach the members that do hear of it.
 */
const UNHEARD_FOR = TICK / 2

export class WriteOrder {
  readonly #ports: Ports
  readonly #parts: WriteParts
  /** The sets in progress, by subject. The sets of a key are in the order of their calls. */
  readonly #sets = new SubjectIndex<PendingSet>()
  /**
   * Sets that are listed only under their keys, with their tags. They are listed under their other subjects only when a
   * tag or group is removed.
   */
  readonly #listedByKey = new Map<PendingSet, readonly string[]>()

  constructor (ports: Ports, parts: WriteParts) {
    this.#ports = ports
    this.#parts = parts
  }

  get hasSets (): boolean {
    return this.#sets.hasKeys
  }

  /** The writes of a node that has stopped never end, so those after its next start must not wait for them. */
  stop (): void {
    for (const writes of [this.#sets, this.#listedByKey, this.#parts.own]) writes.clear()
  }

  /** The last set of a key, until it is stored or discarded. */
  unstoredSet (group: string, key: string): PendingSet | undefined {
    const sets = this.#sets.ofKey(group, key)
    const last = sets && [...sets].at(-1)
    if (last?.state !== 'waiting' && last?.state !== 'storing') return undefined
    const { view, clock, lacksLease } = this.#ports
    const isUnnotified = view.isClient(view.self) && lacksLease(view.self)
    if (isUnnotified && clock.now() > last.calledAt + UNHEARD_FOR) last.isOvertaken = true
    return last
  }

  /** Marks the sets whose values another member's write names; see group/gets/own-writes.ts. */
  onHeard ({ ticket, removal }: Announced): void {
    if (!this.hasSets || this.#parts.completer.isOwn(ticket)) return
    if (removal.kind !== 'keys') this.#listByTags()
    for (const subject of subjectsOf([removal])) {
      const sets = this.#sets.get(subject)
      if (sets === undefined || [...sets].some(set => set.ticket === ticket)) continue
      for (const set of sets) set.isOvertaken = true
    }
  }

  /** Whether removals concern a set in progress, and so take longer than others. */
  meetsSet (removals: readonly Removal[]): boolean {
    if (removals[0]?.kind !== 'keys') this.#listByTags()
    return this.hasSets && this.#sets.hasAny(subjectsOf(removals))
  }

  /** Starts removals in this tick. */
  remove (removals: readonly Removal[], callers: readonly Caller[]): Promise<void> {
    if (!this.meetsSet(removals)) return this.#send(removals, callers)
    const sets = this.#sets.find(subjectsOf(removals))
    const inTransit = sets.filter(set => set.isInTransit).map(set => set.stored)
    const expiries = removals.filter(isExpiry)
    const removed = new Set(this.#sets.find(subjectsOf(removals.filter(removal => !isExpiry(removal)))))
    for (const set of sets) {
      set.neverRepeat()
      const staysStale = !removed.has(set) &&
        this.#ports.groups.get(set.removal.group)?.servesWhileRevalidating === true
      if (staysStale) set.newValue &&= { ...set.newValue, ttl: 0 }
      else this.#discard(set)
    }
    const rounds = [this.#send(removals, callers)]
    // The value of a set in transit may arrive after this broadcast. Then it still has to expire, or other values may
    // be built from it before it is dropped. So the removals are broadcast again afterwards.
    if (inTransit.length > 0 && (expiries.length > 0 || removals[0]?.kind !== 'keys')) {
      const again = Promise.all(inTransit).then(() => this.#send(removals, callers))
      this.#parts.own.add(removals, [], again)
      rounds.push(again)
    }
    // the values that those sets replace may lack the tag, and must be gone too
    return Promise.all(rounds).then(async () => { await Promise.allSettled(sets.map(set => set.done)) })
  }

  /** Sends a set when the earlier writes of its value allow it; in this tick if there are none. */
  set (newValue: NewValue, wait: 'all' | 'owner', caller: Caller): Promise<void> {
    const { group, key, tags } = newValue
    const subject: Subject = ['keys', group, key]
    const listed = this.#sets.get(subject)
    const ofKey = listed === undefined ? [] : [...listed]
    let set = ofKey.find(({ state }) => state === 'waiting')
    for (const other of ofKey) {
      if (other !== set) other.neverRepeat()
      if (other.state === 'stored') this.#unlist(other)
    }
    // discard the waiting set if the new one has to wait for further writes. Otherwise a steady flow of writes could
    // keep its callers waiting forever
    if (set !== undefined && !containsAll(set.earlier, this.#before(newValue, ofKey))) this.#discard(set)
    if (set?.state === 'waiting') this.#unlist(set)
    else set = this.#enqueue(newValue, this.#before(newValue, ofKey))
    set.replace(newValue, wait, caller)
    set.calledAt = this.#ports.clock.now()
    set.subjects = [subject]
    this.#sets.add(subject, set)
    this.#listedByKey.set(set, tags)
    this.#discardOnLeave(set, caller)
    if (set.earlier.length === 0) set.start()
    return set.done
  }

  /**
   * Returns a promise for the end of each write that a set has to wait for.
   * @param ofKey - the earlier sets of its key
   */
  #before (newValue: NewValue, ofKey: readonly PendingSet[]): Array<Promise<void>> {
    const sets = ofKey.filter(({ state }) => state === 'storing').map(({ stored }) => stored)
    return [...sets, ...this.#parts.own.endsBefore(newValue)]
  }

  #enqueue (newValue: NewValue, earlier: ReadonlyArray<Promise<void>>): PendingSet {
    const set = new PendingSet(this.#parts, newValue, earlier, this.#unlist)
    if (earlier.length > 0) void Promise.all(earlier).then(() => { set.start() })
    return set
  }

  /**
   * Discards a set that is not stored when its call ends. From then on, a write of any process counts as later than the
   * set, and must not be overwritten by it.
   */
  #discardOnLeave (set: PendingSet, caller: Caller): void {
    caller.onLeave = () => {
      if (set.callers.at(-1) !== caller) return
      set.onCallerLeft()
      this.#discard(set)
    }
  }

  /** Ends a set that is not stored yet as a removal of its key, which is later than the key's earlier sets too. */
  #discard (set: PendingSet): void {
    const isOpen = ({ state }: PendingSet): boolean => state === 'waiting' || state === 'storing'
    if (!isOpen(set)) return
    const ofKey = this.#sets.find(subjectsOf([set.removal]))
    for (const each of [...ofKey.slice(0, ofKey.indexOf(set)), set].filter(isOpen)) {
      const removals = [each.removal]
      each.discard(announced => this.#send(removals, each.callers, announced && [announced]))
      if (!each.isInTransit) this.#unlist(each)
    }
  }

  #send (
    removals: readonly Removal[], callers: readonly Caller[],
    frames: ReadonlyArray<readonly Announced[]> = this.#parts.completer.announce(removals)
  ): Promise<void> {
    const done = this.#parts.completer.remove(frames, callers)
    // a member applies a frame as a whole
    this.#parts.own.add(removals, frames.map(frame => (frame.at(-1) as Announced).ticket), done)
    return done
  }

  #listByTags (): void {
    for (const [set, tags] of this.#listedByKey) {
      const subjects = wideSubjectsOf(set.removal.group, tags)
      set.subjects = [...set.subjects, ...subjects]
      for (const subject of subjects) this.#sets.add(subject, set)
    }
    this.#listedByKey.clear()
  }

  readonly #unlist = (set: PendingSet): void => {
    this.#listedByKey.delete(set)
    for (const subject of set.subjects) this.#sets.delete(subject, set)
  }
}

function containsAll<T> (all: readonly T[], some: readonly T[]): boolean {
  return some.every(item => all.includes(item))
}
