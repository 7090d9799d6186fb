// The removals that this process has called and that are in progress, by subject. Its later sets wait for them, and its
// later reads see them. Otherwise a read is outdated:
//
// 1. This process calls `remove`, which goes to a leader.
// 2. It calls `get`, which goes to the owner, and arrives before the leader's BAR.
//
// Only the answer says which tags a value has. So the get is sent as usual, and is repeated if its answer may be
// outdated.

import { HEARD } from '../../rpc/messages/invalidation.js'
import { within } from '../../util/clock.js'
import { getOrInsert } from '../../util/limits.js'
import { RETRY } from '../../util/patience.js'
import { retry } from '../../util/retry.js'
import { SubjectIndex, indexOf, subjectsOfValue, subjectsWithSources } from './subjects.js'
import type { NewValue, Removal, Ticket } from '../../base/removal.js'
import type { Ports } from '../ports.js'
import type { RemovalLog } from '../removal-log.js'

/** The removals that were in progress when a get began. */
export interface EarlierRemovals {
  /**
   * Checks an answer to a request that was sent after this object was made.
   *
   * @returns undefined if the answer can be used. Otherwise a promise that resolves when the member has applied the
   * removals, with the object for the next request. It never rejects
   */
  untilApplied (
    member: string, group: string, key: string, tags: readonly string[]
  ): Promise<EarlierRemovals> | undefined
}

interface OwnRemoval {
  readonly removals: readonly Removal[]
  /** A member that has heard these tickets has applied the removals. */
  readonly tickets: readonly Ticket[]
  readonly appliedBy: string | undefined
  readonly ended: Promise<void>
  /** The serial at which the removal began. */
  readonly beganAt: number
  /** By member: the wait until it has applied the removals, and the serial at which that became known. */
  members?: Map<string, { readonly applied: Promise<void>, appliedAt: number }>
}

/**
 * A link in the list of the removals that have ended, in that order. An answer may be older than a removal that has
 * ended while it was on its way. Each request holds the link that was last when it was sent, so the garbage collector
 * drops the links that no request needs.
 */
interface Ended {
  next?: Ended & { readonly own: OwnRemoval, subjects?: SubjectIndex<true> }
}

export class OwnRemovals {
  readonly #ports: Ports
  readonly #open = new Set<OwnRemoval>()
  readonly #index = new SubjectIndex<OwnRemoval>()
  /** The open removals that are not in the index yet. Many end before anything is looked up, and never enter it. */
  readonly #unlisted = new Set<OwnRemoval>()
  /** For the removals of a subject, one promise for the end of all those that sets wait for, however many they are. */
  readonly #ends = new WeakMap<ReadonlySet<OwnRemoval>, Promise<void>>()
  /** How many of the open removals can hold up a set. */
  #awaitedBySets = 0
  /** Undefined while no request needs the list. */
  #lastEnded: Ended | undefined
  /** A counter that shows which came first: the request of a get, or the news that a member has applied a removal. */
  #serial = 0

  constructor (ports: Ports) {
    this.#ports = ports
  }

  /**
   * @param tickets - none for removals that are yet to be sent. Only sets wait for those
   * @param appliedBy - for the broadcast of a set, the member that has stored its value. No set waits for this one
   */
  add (removals: readonly Removal[], tickets: readonly Ticket[], done: Promise<void>, appliedBy?: string): void {
    const end = (): void => { this.#end(own) }
    const beganAt = ++this.#serial
    const own: OwnRemoval = { removals, tickets, appliedBy, ended: done.then(end, end), beganAt }
    this.#open.add(own)
    this.#unlisted.add(own)
    if (appliedBy === undefined) this.#awaitedBySets++
  }

  clear (): void {
    for (const own of this.#open) this.#end(own)
  }

  /** Marks the present moment for {@link isUnlogged}. */
  get position (): number {
    return this.#serial
  }

  /** Returns promises for the end of the removals that a set of this value has to wait for. They never reject. */
  endsBefore ({ group, key, tags }: NewValue): Array<Promise<void>> {
    if (this.#awaitedBySets === 0) return []
    const index = this.#listed()
    return subjectsOfValue(group, key, tags).flatMap(subject => {
      const removals = index.get(subject)
      return (removals && this.#ends.get(removals)) ?? []
    })
  }

  /**
   * Whether this process has called a removal of a value, and still waits for its leader's BAR. Its log shows that
   * removal only afterwards.
   *
   * @param after - a {@link position}; earlier removals do not count
   */
  isUnlogged ({ group, key, tags }: NewValue, removalLog: Pick<RemovalLog, 'has'>, after = 0): boolean {
    return this.#covering(group, key, tags)
      .some(own => own.beganAt > after && !own.tickets.every(ticket => removalLog.has(ticket)))
  }

  /** Returns {@link isUnlogged} as of now, for values that are yet to arrive. */
  unlogged (
    removalLog: Pick<RemovalLog, 'hadHeard'>
  ): (group: string, key: string, tags: readonly string[]) => boolean {
    if (this.#open.size === 0) return () => false
    const { clock } = this.#ports
    const [position, since, now] = [this.#serial, this.#lastEnded ??= {}, clock.now()]
    // the clock may not have moved between this call and a BAR that follows it
    const wasLogged = (ticket: Ticket): boolean => removalLog.hadHeard(ticket, clock.now() - now + 1)
    return (group, key, tags) => this.#covering(group, key, tags, position, since)
      .some(own => own.appliedBy === undefined && !own.tickets.every(wasLogged))
  }

  /** Returns the removals in progress, if there are any. */
  snapshot (): EarlierRemovals | undefined {
    return this.#open.size === 0 ? undefined : this.#begunBy(this.#serial)
  }

  /** Later removals do not count, or a steady flow of them would keep a get from ending. */
  #begunBy (position: number): EarlierRemovals {
    const [sentAt, since] = [this.#serial, this.#lastEnded ??= {}]
    return {
      untilApplied: (member, group, key, tags) => {
        const due = this.#covering(group, key, tags, position, since).filter(own =>
          own.tickets.length > 0 && own.appliedBy !== member &&
          (own.members?.get(member)?.appliedAt ?? Infinity) > sentAt)
        if (due.length === 0) return undefined
        return Promise.all(due.map(own => this.#untilApplied(own, member))).then(() => this.#begunBy(position))
      }
    }
  }

  /**
   * The open removals that cover a value.
   *
   * @param position - leaves out those that have begun later
   * @param since - adds those that have ended after this link
   */
  #covering (group: string, key: string, tags: readonly string[], position = Infinity, since?: Ended): OwnRemoval[] {
    const subjects = subjectsOfValue(group, key, tags)
    const found = this.#listed().find(subjects).filter(own => own.beganAt <= position)
    for (let link = since?.next; link !== undefined; link = link.next) {
      const { own } = link
      if (own.beganAt <= position && (link.subjects ??= indexOf(own.removals)).hasAny(subjects)) found.push(own)
    }
    return found
  }

  #listed (): SubjectIndex<OwnRemoval> {
    if (this.#unlisted.size === 0) return this.#index
    for (const own of this.#unlisted) {
      for (const subject of subjectsWithSources(own.removals)) {
        const removals = this.#index.add(subject, own)
        if (removals === undefined || own.appliedBy !== undefined) continue
        this.#ends.set(removals, this.#ends.get(removals)?.then(() => own.ended) ?? own.ended)
      }
    }
    this.#unlisted.clear()
    return this.#index
  }

  #end (own: OwnRemoval): void {
    if (!this.#open.delete(own)) return
    if (own.appliedBy === undefined) this.#awaitedBySets--
    if (!this.#unlisted.delete(own)) {
      for (const subject of subjectsWithSources(own.removals)) this.#index.delete(subject, own)
    }
    if (this.#lastEnded === undefined) return
    const link: Ended['next'] = { own }
    this.#lastEnded.next = link
    // no request that has been sent so far needs a later link
    this.#lastEnded = this.#open.size === 0 ? undefined : link
  }

  /**
   * Resolves when `member` has applied a removal. The removal usually ends in a moment. If it does not, it may be
   * waiting for a third member, so `member` is asked directly.
   */
  #untilApplied (own: OwnRemoval, member: string): Promise<void> {
    const { view, network, awake } = this.#ports
    const { tickets, ended } = own
    const isOpen = (): boolean => view.isOpen && this.#open.has(own)
    own.members ??= new Map()
    return getOrInsert(own.members, member, () => {
      const ask = async (): Promise<void> => {
        if (!isOpen()) return
        const heard = await network.peer(member).call(HEARD, { tickets, ago: 0 })
        if (heard.length < tickets.length) throw new Error('the member has not heard of the removal yet')
        wait.appliedAt = ++this.#serial
      }
      const asking = within(awake, RETRY.first, ended, () => {}).then(() => retry(this.#ports, RETRY, ask, isOpen))
      const wait = { applied: Promise.race([ended, asking.catch(() => ended)]), appliedAt: Infinity }
      return wait
    }).applied
  }
}
