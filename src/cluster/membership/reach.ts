// Who reaches whom. A firewall, or two networks, may keep two members apart that are both well, and a refused
// connection looks the same as a dead process: only the other members can tell one from the other, and relay around the
// obstacle.

import { within } from '../../util/clock.js'
import { LeakyCount, putLast } from '../../util/limits.js'
import { MAX_MEMBERS } from '../../util/constants.js'
import type { Clock } from '../../util/clock.js'
import type { Hearsay, MembershipTransport } from './context.js'

/** How many members are asked first whether they hear another one. The rest are asked only if none of these does. */
const FIRST_ASKED = 3
/**
 * If up to this many of the asked members refuse too, this node asks the others about them. If more refuse, they are
 * taken to have died together on their machine.
 */
const MAX_REFUSED = 3
/** Milliseconds that a member has to say whether it hears another one. */
const PATIENCE = 600
/**
 * How often this node asks the others about one member: in a burst, and per second after that. In between, their last
 * answer stands. Each removal dials a member that refuses anew, and the others would refuse this node for its many
 * questions.
 */
const SEARCHES = { burst: 50, perSecond: 5 }

export interface ReachInit {
  clock: Clock
  random: () => number
  /** The ids of all other members. */
  others: () => readonly string[]
  /** Whether this node has ever reached a member, or was reached by it. @default it has */
  hasMet?: ((id: string) => boolean) | undefined
  transport: Pick<MembershipTransport, 'connect' | 'isConnected' | 'isCrowded' | 'pingBy'>
  /** This node cannot reach a member that `via` reaches. Called after each failed dial. @default nobody is told */
  onApart?: ((id: string, via: string) => void) | undefined
}

export class Reach {
  readonly #init: ReachInit
  /** For each member that has no connection to this node, a member that is connected to both. At most MAX_MEMBERS. */
  readonly #ways = new Map<string, string>()
  /**
   * For each member that the others were asked about: how often lately, and their answer if the last search found no
   * way. At most MAX_MEMBERS.
   */
  readonly #searches = new Map<string, { readonly count: LeakyCount, last: Hearsay | undefined }>()

  constructor (init: ReachInit) {
    this.#init = init
  }

  /** The member that relays to one that this node has no connection to; undefined = no relay was needed so far. */
  way (id: string): string | undefined {
    return this.#ways.get(id)
  }

  /** Remembers `via` as the relay to a member, unless that member is connected. A relay works in both directions. */
  lead (id: string, via: string): void {
    this.#searches.delete(id)
    if (!this.#init.transport.isConnected(id)) putLast(this.#ways, id, via, MAX_MEMBERS)
  }

  /** Forgets the relay to a member: there is a direct connection now, or this node no longer deals with it. */
  forget (id: string): void {
    this.#ways.delete(id)
    this.#searches.delete(id)
  }

  clear (): void {
    this.#ways.clear()
    this.#searches.clear()
  }

  /**
   * Asks the others about a member that this node could not connect to, refused or not.
   * @returns whether they hear it
   */
  async unreached (id: string): Promise<Hearsay> {
    const hearers = this.hearers(id)
    const first = await hearers.next()
    if (first.done === true) return first.value
    await hearers.return('unknown')
    this.noteApart(id, first.value)
    return 'heard'
  }

  /** Notes that this node could not connect to a member, but `via` reaches it. */
  noteApart (id: string, via: string): void {
    const { transport, onApart } = this.#init
    if (transport.isConnected(id)) return
    this.lead(id, via)
    onApart?.(id, via)
  }

  /** Yields the members that hear `id`, as their answers arrive. Returns 'silent' if all say that they do not. */
  async * hearers (id: string): AsyncGenerator<string, Hearsay> {
    const now = this.#init.clock.now()
    const searches = this.#searches.get(id) ?? { count: new LeakyCount(SEARCHES.perSecond), last: undefined }
    putLast(this.#searches, id, searches, MAX_MEMBERS)
    if (searches.last !== undefined && searches.count.left(now) > SEARCHES.burst - 1) return searches.last
    searches.count.add(1, now, SEARCHES.burst)
    searches.last = undefined
    searches.last = yield * this.#search(id)
    return searches.last
  }

  async * #search (id: string): AsyncGenerator<string, Hearsay> {
    const { others, random, transport } = this.#init
    const known = this.#ways.get(id)
    const members = others()
      .filter(other => other !== id && other !== known)
      .map(other => ({ other, place: random() }))
      .sort((a, b) => a.place - b.place)
      .map(({ other }) => other)
    if (known !== undefined && others().includes(known)) members.unshift(known)
    const isFirst = known === undefined ? FIRST_ASKED : 1
    let hearsay: Hearsay = this.knowsOnlyByNews(id) ? 'unknown' : 'silent'
    const answered: string[] = []
    const refused: string[] = []
    for (const some of [members.slice(0, isFirst), members.slice(isFirst)]) {
      // when all members lack time, each would ask all others about all others
      if (some.length > FIRST_ASKED && transport.isCrowded?.() === true) return 'unknown'
      for await (const { via, said } of asTheyCome(some.map(async via => ({ via, said: await this.#ask(via, id) })))) {
        if (said === 'heard') yield via
        else if (said === 'refused') refused.push(via)
        else answered.push(via)
        if (said === 'unknown' || said === 'heard') hearsay = 'unknown'
      }
    }
    return hearsay === 'silent' && await this.mayBeThere(refused, answered) ? 'unknown' : hearsay
  }

  /**
   * Whether this node has met no member yet, and so has nobody to ask. 1. A newcomer connects to A; 2. A passes on news
   * of B before its own table arrives; 3. a firewall refuses between the newcomer and B;
   * 4. the newcomer would take B for dead, and finish a removal of B's key alone.
   */
  knowsOnlyByNews (id: string): boolean {
    const { others, hasMet = () => true } = this.#init
    return others().includes(id) && !others().some(hasMet)
  }

  /**
   * Whether one of the members that refuse this node may be well, and hear the member that the others do not. 1.
   * Firewalls refuse between A and C, A and D, and B and D; 2. A asks about D: B is refused, too, and C, which hears D,
   * refuses A; 3. B hears C.
   */
  async mayBeThere (refused: readonly string[], answered: readonly string[]): Promise<boolean> {
    if (refused.length > MAX_REFUSED) return false
    const { transport } = this.#init
    const said = await Promise.all(refused.flatMap(id => answered.map(via => transport.pingBy(via, id, PATIENCE))))
    return said.some(heard => heard !== 'gone')
  }

  /**
   * Asks `via` whether it hears `id`. 'refused' = the host of `via` refuses, so this node does not wait for it: two
   * processes may die together.
   */
  async #ask (via: string, id: string): Promise<Hearsay | 'refused'> {
    const { transport, clock } = this.#init
    const isThere = async (): Promise<'refused' | 'unknown' | undefined> => {
      if (transport.isConnected(via)) return undefined
      const outcome = await within(clock, PATIENCE, transport.connect(via), () => 'failed' as const)
      return outcome === 'connected' ? undefined : outcome === 'refused' ? 'refused' : 'unknown'
    }
    const before = await isThere()
    if (before !== undefined) return before
    const heard = await transport.pingBy(via, id, PATIENCE)
    if (heard === 'answers') return 'heard'
    if (heard === 'gone') return 'silent'
    // 1. a firewall refuses between this node and the member; 2. what `via` sends it is lost; 3. it is well, and hears
    //    of no removal
    if (heard === 'silent') return 'unknown'
    // `via` may just have died as well
    return await isThere() ?? 'unknown'
  }
}

/** Yields the results of promises that never reject, each as soon as it arrives. */
async function * asTheyCome<T> (works: ReadonlyArray<Promise<T>>): AsyncGenerator<T> {
  const waiting = new Map(works.map((work, i) => [i, work.then(outcome => ({ i, outcome }))]))
  while (waiting.size > 0) {
    const { i, outcome } = await Promise.race(waiting.values())
    waiting.delete(i)
    yield outcome
  }
}
