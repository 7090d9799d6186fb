// Asks the other members about one that this node cannot connect to. A firewall, or two networks, may keep two healthy
// members apart, and a refused connection looks the same as a dead process: only the other members can tell one from
// the other, and relay around the obstacle.

import { within, type Clock } from '../util/clock.js'
import { LeakyCount } from '../util/leaky-count.js'
import { putLast } from '../util/limits.js'
import { MAX_MEMBERS } from '../util/constants.js'
import type { IndirectReport, MembershipTransport } from './context.js'

/** How many members are asked first whether they reach another one. The rest are asked only if none of these does. */
const FIRST_ASKED = 3
/**
 * How many more are asked once an answer has ruled out a certain death. Each of them pings or dials the member, which
 * may only be overloaded. The next search asks others.
 */
const FURTHER_ASKED = 3
/**
 * If up to this many of the asked members refuse too, this node asks the others about them. If more refuse, they are
 * assumed to have died together on their machine.
 */
const MAX_REFUSED = 3
/** Milliseconds that a member has to say whether it reaches another one. */
const PROBE_TIMEOUT = 600
/**
 * How often this node asks the others about one member: in a burst, and per second after that. In between, their last
 * answer stands. Each removal redials a member that refuses, and would otherwise flood the others with indirect
 * probes.
 */
const SEARCHES = { burst: 50, perSecond: 5 }
/**
 * After a search without a result, the next one waits `perMember` milliseconds for each member beyond a `few`, at most
 * `max`. All members search for one that was killed, and if they repeated that at once, their answers would stay late.
 */
const PAUSE = { perMember: 150, few: 8, max: 3_000 }

interface Searches {
  readonly count: LeakyCount
  last: IndirectReport | undefined
  /** No search begins before this {@link Clock.now}. */
  pausedUntil: number
}

export interface ReachabilityInit {
  clock: Clock
  random: () => number
  /** The ids of all other members. */
  others: () => readonly string[]
  /** Whether this node has ever reached a member, or was reached by it. @default it has */
  hasMet?: ((id: string) => boolean) | undefined
  transport: Pick<MembershipTransport, 'connect' | 'isConnected' | 'isCrowded' | 'pingBy'>
  /** This node cannot reach a member that `via` reaches. Called after each failed dial. */
  onApart?: ((id: string, via: string) => void) | undefined
}

export class Reachability {
  readonly #init: ReachabilityInit
  /** For each member that has no connection to this node, a member that is connected to both. At most MAX_MEMBERS. */
  readonly #relays = new Map<string, string>()
  /**
   * For each member that the others were asked about: how often recently, and their answer if the last search found no
   * relay. At most MAX_MEMBERS.
   */
  readonly #searches = new Map<string, Searches>()

  constructor (init: ReachabilityInit) {
    this.#init = init
  }

  /** The member that relays to one that this node has no connection to; undefined = no relay was needed so far. */
  relayOf (id: string): string | undefined {
    return this.#relays.get(id)
  }

  /** Remembers `via` as the relay to a member, unless that member is connected. A relay works in both directions. */
  setRelay (id: string, via: string): void {
    this.#searches.delete(id)
    if (!this.#init.transport.isConnected(id)) putLast(this.#relays, id, via, MAX_MEMBERS)
  }

  /** Drops the relay to a member: there is a direct connection now, or this node no longer deals with it. */
  delete (id: string): void {
    this.#relays.delete(id)
    this.#searches.delete(id)
  }

  clear (): void {
    this.#relays.clear()
    this.#searches.clear()
  }

  /**
   * Asks the others about a member that this node could not connect to, refused or not.
   * @returns whether they reach it
   */
  async unreached (id: string): Promise<IndirectReport> {
    const relays = this.relaysTo(id)
    const first = await relays.next()
    if (first.done === true) return first.value
    await relays.return('unknown')
    this.noteApart(id, first.value)
    return 'heard'
  }

  /** Notes that this node could not connect to a member, but `via` reaches it. */
  noteApart (id: string, via: string): void {
    const { transport, onApart } = this.#init
    if (transport.isConnected(id)) return
    this.setRelay(id, via)
    onApart?.(id, via)
  }

  /** Yields the members that reach `id`, as their answers arrive. Returns 'silent' if all say that they do not. */
  async * relaysTo (id: string): AsyncGenerator<string, IndirectReport> {
    const { clock, others } = this.#init
    const now = clock.now()
    const searches = this.#searches.get(id) ??
      { count: new LeakyCount(SEARCHES.perSecond), last: undefined, pausedUntil: -Infinity }
    putLast(this.#searches, id, searches, MAX_MEMBERS)
    if (now < searches.pausedUntil) return 'unknown'
    if (searches.last !== undefined && searches.count.left(now) > SEARCHES.burst - 1) return searches.last
    searches.count.add(1, now, SEARCHES.burst)
    searches.last = undefined
    searches.last = yield * this.#search(id)
    const pause = Math.min(PAUSE.max, PAUSE.perMember * (others().length - PAUSE.few))
    searches.pausedUntil = searches.last === 'unknown' ? clock.now() + pause : -Infinity
    return searches.last
  }

  async * #search (id: string): AsyncGenerator<string, IndirectReport> {
    const { others, random, transport } = this.#init
    const known = this.#relays.get(id)
    const members = others()
      .filter(other => other !== id && other !== known)
      .map(other => ({ other, rank: random() }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ other }) => other)
    if (known !== undefined && others().includes(known)) members.unshift(known)
    const firstCount = known === undefined ? FIRST_ASKED : 1
    let result: IndirectReport = this.isKnownOnlyByGossip(id) ? 'unknown' : 'silent'
    const answered: string[] = []
    const refused: string[] = []
    for (const round of [members.slice(0, firstCount), members.slice(firstCount)]) {
      const some: string[] = result === 'silent' ? round : round.slice(0, FURTHER_ASKED)
      // when all members are overloaded, each would ask all others about all others
      if (some.length > FIRST_ASKED && transport.isCrowded?.() === true) return 'unknown'
      for await (const { via, report } of inOrderOfArrival(
        some.map(async via => ({ via, report: await this.#ask(via, id) }))
      )) {
        if (report === 'heard') yield via
        else if (report === 'refused') refused.push(via)
        else answered.push(via)
        if (report === 'unknown' || report === 'heard') result = 'unknown'
      }
    }
    return result === 'silent' && await this.mayBeThere(refused, answered) ? 'unknown' : result
  }

  /**
   * Whether this node has met no member yet, and so has nobody to ask:
   * 1. A newcomer connects to A.
   * 2. A relays gossip about B before its own table arrives.
   * 3. A firewall refuses connections between the newcomer and B.
   * 4. The newcomer would take B for dead, and finish a removal of B's key alone.
   */
  isKnownOnlyByGossip (id: string): boolean {
    const { others, hasMet = () => true } = this.#init
    return others().includes(id) && !others().some(hasMet)
  }

  /**
   * Whether one of the members that refuse this node may be healthy, and reach the member that the others do not:
   * 1. Firewalls refuse connections between A and C, A and D, and B and D.
   * 2. A asks about D. B is refused too, and C, which reaches D, refuses A.
   * 3. B reaches C. So C is alive, and A must not take D for dead.
   */
  async mayBeThere (refused: readonly string[], answered: readonly string[]): Promise<boolean> {
    if (refused.length > MAX_REFUSED) return false
    const { transport } = this.#init
    const report = await Promise.all(
      refused.flatMap(id => answered.map(via => transport.pingBy(via, id, PROBE_TIMEOUT)))
    )
    return report.some(heard => heard !== 'gone')
  }

  /**
   * Asks `via` whether it reaches `id`. 'refused' = the host of `via` refuses, so this node does not wait for it: two
   * processes may die together.
   */
  async #ask (via: string, id: string): Promise<IndirectReport | 'refused'> {
    const { transport, clock } = this.#init
    const connect = async (): Promise<'refused' | 'unknown' | undefined> => {
      if (transport.isConnected(via)) return undefined
      const outcome = await within(clock, PROBE_TIMEOUT, transport.connect(via), () => 'failed' as const)
      return outcome === 'connected' ? undefined : outcome === 'refused' ? 'refused' : 'unknown'
    }
    const before = await connect()
    if (before !== undefined) return before
    const heard = await transport.pingBy(via, id, PROBE_TIMEOUT)
    if (heard === 'answers') return 'heard'
    if (heard === 'gone') return 'silent'
    // Silence does not prove a death:
    // 1. A firewall refuses connections between this node and a healthy member.
    // 2. What `via` sends that member is lost.
    // 3. The member would be taken for dead, and be notified of no removal.
    if (heard === 'silent') return 'unknown'
    // `via` may just have died as well
    return await connect() ?? 'unknown'
  }
}

/** Yields the results of promises that never reject, each as soon as it arrives. */
async function * inOrderOfArrival<T> (works: ReadonlyArray<Promise<T>>): AsyncGenerator<T> {
  const waiting = new Map(works.map((work, i) => [i, work.then(outcome => ({ i, outcome }))]))
  while (waiting.size > 0) {
    const { i, outcome } = await Promise.race(waiting.values())
    waiting.delete(i)
    yield outcome
  }
}
