// Lets a get see the removals that this process has called before it, while they are in progress. Otherwise a read is
// outdated:
//
// 1. This process calls `remove`, which goes to a leader.
// 2. It calls `get`, which goes to the owner, and arrives before the leader's BAR.
//
// Only the answer says which tags a value has. So the get is sent as usual, and is repeated if its answer may be
// outdated.

import { HEARD } from '../../rpc/messages/invalidation.js'
import { EVERY_GROUP, namesOf, type NewValue, type Removal, type Ticket } from '../../base/removal.js'
import { within } from '../../util/clock.js'
import { getOrInsert } from '../../util/limits.js'
import { RETRY } from '../../util/patience.js'
import { retry } from '../../util/retry.js'
import { ANY_TAG } from '../../util/reserved-tags.js'
import type { Ports } from '../ports.js'
import type { RemovalLog } from '../removal-log.js'

/** The removals that were in progress when a get began. */
export interface EarlierRemovals {
  /**
   * Checks an answer to a request that was sent after this object was made.
   *
   * @param tags - undefined = the value may have any tag
   * @returns undefined if the answer can be used. Otherwise a promise that resolves when the member has applied the
   * removals, with the object for the next request. It never rejects
   */
  untilApplied (
    member: string, group: string, key: string, tags: readonly string[] | undefined
  ): Promise<EarlierRemovals> | undefined
}

/** What the removals of each kind name in one group. */
type Names = Record<Removal['kind'], Set<string>>

interface OwnRemoval {
  readonly removals: readonly Removal[]
  /** A member that has heard these tickets has applied the removals. */
  readonly tickets: readonly Ticket[]
  readonly appliedBy: string | undefined
  readonly ended: Promise<void>
  /** The values of the serial counter when the removal began, and when it ended. */
  readonly beganAt: number
  endedAt: number
  /** By group. Built when a get first needs them. */
  names?: ReadonlyMap<string, Names>
  /** By member: the wait until it has applied the removals, and the serial at which that became known. */
  members?: Map<string, { readonly applied: Promise<void>, appliedAt: number }>
}

export class OwnRemovals {
  readonly #ports: Ports
  readonly #open = new Set<OwnRemoval>()
  /** A copy of {@link #open} that gets share until it changes. */
  #list: readonly OwnRemoval[] | undefined
  /** A counter that shows which came first: the request of a get, or the news that a member has applied a removal. */
  #serial = 0

  constructor (ports: Ports) {
    this.#ports = ports
  }

  /** @param appliedBy - a member that has applied the removals already */
  add (removals: readonly Removal[], tickets: readonly Ticket[], done: Promise<void>, appliedBy?: string): void {
    const end = (): void => {
      own.endedAt = ++this.#serial
      this.#open.delete(own)
      this.#list = undefined
    }
    const beganAt = ++this.#serial
    const own: OwnRemoval = { removals, tickets, appliedBy, ended: done.then(end, end), beganAt, endedAt: Infinity }
    this.#open.add(own)
    this.#list = undefined
  }

  clear (): void {
    for (const own of this.#open) own.endedAt = ++this.#serial
    this.#open.clear()
    this.#list = undefined
  }

  /** Marks the present moment for {@link isUnlogged}. */
  get position (): number {
    return this.#serial
  }

  /**
   * Whether this process has called a removal of a value, and still waits for its leader's BAR. Its log shows that
   * removal only afterwards.
   *
   * @param after - a {@link position}; earlier removals do not count
   */
  isUnlogged ({ group, key, tags }: NewValue, log: Pick<RemovalLog, 'has'>, after = 0): boolean {
    return this.unlogged(log, after)(group, key, tags)
  }

  /** Returns {@link isUnlogged} as of now, for values that are yet to arrive. */
  unlogged (log: Pick<RemovalLog, 'has'>, after = 0): (group: string, key: string, tags: readonly string[]) => boolean {
    const unlogged = [...this.#open].filter(own => own.beganAt > after && !own.tickets.every(ticket => log.has(ticket)))
    return (group, key, tags) => unlogged.length > 0 && unlogged.some(concerning(group, key, tags))
  }

  /** Returns the removals in progress, if there are any. */
  snapshot (): EarlierRemovals | undefined {
    return this.#open.size === 0 ? undefined : this.#asOfNow(this.#list ??= [...this.#open])
  }

  /** Later removals are not added, or a steady flow of them would keep a get from ending. */
  #asOfNow (earlier: readonly OwnRemoval[]): EarlierRemovals {
    const sentAt = this.#serial
    return {
      untilApplied: (member, group, key, tags) => {
        const isConcerned = concerning(group, key, tags)
        const due = earlier.filter(own => own.appliedBy !== member &&
          Math.min(own.endedAt, own.members?.get(member)?.appliedAt ?? Infinity) > sentAt && isConcerned(own))
        if (due.length === 0) return undefined
        return Promise.all(due.map(own => this.#untilApplied(own, member))).then(() => this.#asOfNow(earlier))
      }
    }
  }

  /**
   * Resolves when `member` has applied a removal. The removal usually ends in a moment. If it does not, it may be
   * waiting for a third member, so `member` is asked directly.
   */
  #untilApplied (own: OwnRemoval, member: string): Promise<void> {
    const { view, network, awake } = this.#ports
    const { tickets, ended } = own
    const isOpen = (): boolean => view.isOpen && own.endedAt === Infinity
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

function concerning (group: string, key: string, tags: readonly string[] | undefined): (own: OwnRemoval) => boolean {
  const isNamedBy = (names: Names | undefined): boolean => {
    if (names === undefined) return false
    if (names.all.size > 0 || names.keys.has(key)) return true
    return names.tag.size > 0 && (tags === undefined || tags.some(tag => tag === ANY_TAG || names.tag.has(tag)))
  }
  return own => {
    const byGroup = own.names ??= namesByGroup(own.removals)
    return isNamedBy(byGroup.get(group)) || isNamedBy(byGroup.get(EVERY_GROUP))
  }
}

function noNames (): Names {
  return { all: new Set(), tag: new Set(), keys: new Set() }
}

function namesByGroup (removals: readonly Removal[]): Map<string, Names> {
  const byGroup = new Map<string, Names>()
  for (const removal of removals) {
    const names = getOrInsert(byGroup, removal.group, noNames)
    for (const name of namesOf(removal)) names[removal.kind].add(name)
  }
  return byGroup
}
