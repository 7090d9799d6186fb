// The failure detector: probes one member per period, has others probe it when it does not answer, and says
// who is silent (Das, Gupta, Motivala: SWIM, 2002, §3.1), with Lifeguard's care for a node's own health.

import type { Clock } from '../../util/clock.js'
import type { MembershipTransport, Timers } from './surroundings.js'
import type { Timing, TimingPreset } from '../../api/types/groupcache.js'

/**
 * A frozen process is dead to the others after
 *
 *     time to the first probe + probeTimeout + suspicion + probeTimeout,      suspicionMin ≤ suspicion ≤ suspicionMax
 *
 * The first term is e ⁄ (e − 1) = 1.58 probe intervals on average, in clusters of any size. So `lan`, the default,
 * gives a frozen process up after 3.5 to 5 s as a rule, and never a process that stalls for 3 s; `local` takes 2.5 s at
 * the least. Less would be wrong, not only hasty: a process that was frozen for MAX_STANDSTILL asks what it missed when
 * it wakes, and a shorter freeze must therefore not have cost it its keys.
 */
export const TIMINGS: Readonly<Record<TimingPreset, Timing>> = {
  local: {
    probeInterval: 150,
    probeTimeout: 300,
    suspicionMin: 1_900,
    suspicionMax: 3_800,
    indirectProbes: 3,
    redialInterval: 500,
    exchangeInterval: 30_000
  },
  lan: {
    probeInterval: 300,
    probeTimeout: 500,
    suspicionMin: 2_600,
    suspicionMax: 5_200,
    indirectProbes: 3,
    redialInterval: 1_000,
    exchangeInterval: 30_000
  },
  wan: {
    probeInterval: 1_000,
    probeTimeout: 2_000,
    suspicionMin: 6_000,
    suspicionMax: 18_000,
    indirectProbes: 3,
    redialInterval: 3_000,
    exchangeInterval: 30_000
  }
}

export interface DetectorInit {
  transport: Pick<MembershipTransport, 'ping' | 'pingBy' | 'isConnected' | 'isCrowded'>
  clock: Clock
  timers: Timers
  random: () => number
  timing: Timing
  /** A member has answered, to us or to somebody we asked. */
  onAnswer: (id: string) => void
  /** Nobody hears a member. */
  onSilence: (id: string) => void
  /** Called once per probe period. */
  onPeriod: () => void
}

/**
 * Fraction of the probe's timeout after which others are asked to probe too: most answers have come by then, and
 * indirect ones need as long again.
 */
const DIRECT_SHARE = 0.4
/**
 * Milliseconds after which a crowded process holds a member's silence against it all the same: it may be crowded with
 * dials to the dead.
 */
const MAX_EXCUSED = 60_000

export class Detector {
  readonly order: ProbeOrder
  readonly health = new LocalHealth()
  readonly awake: AwakeTime
  readonly #init: DetectorInit
  readonly #probing = new Set<string>()
  /** By member id, when its silence was first excused because this process is crowded. */
  readonly #excusedSince = new Map<string, number>()
  #periods = 0

  constructor (init: DetectorInit) {
    this.#init = init
    this.order = new ProbeOrder(init.random)
    this.awake = new AwakeTime(init.clock, init.timing.probeInterval)
  }

  start (): void {
    this.#await(this.#init.timing.probeInterval * this.#init.random())
  }

  /** Probes a member now, unless that is under way. */
  async probe (id: string): Promise<void> {
    if (this.#probing.has(id)) return
    this.#probing.add(id)
    const { clock, timing, onAnswer, onSilence } = this.#init
    const timeout = timing.probeTimeout * this.health.multiplier
    const due = clock.now() + timeout
    const isHeard = await this.#isHeard(id, timeout)
    this.#probing.delete(id)
    if (isHeard) {
      this.#excusedSince.delete(id)
      onAnswer(id)
    } else if (this.awake.wasLate(due) || this.#excuse(id)) {
      // the member's answer may be waiting to be read, after a stall or behind handshakes
      this.health.worse()
    } else {
      onSilence(id)
    }
  }

  /**
   * A process that is behind with its handshakes cannot tell who is silent. If it gave members up, all would have to
   * connect and catch up once more.
   */
  #excuse (id: string): boolean {
    const { clock, transport } = this.#init
    if (transport.isCrowded?.() !== true) {
      this.#excusedSince.clear()
      return false
    }
    const since = this.#excusedSince.get(id) ?? clock.now()
    this.#excusedSince.set(id, since)
    return clock.now() - since < MAX_EXCUSED
  }

  #await (ms: number): void {
    const { clock, timers, timing, random, transport, onPeriod } = this.#init
    const due = clock.now() + ms
    timers.after(ms, () => {
      // a node that was asleep has not heard the others, and must give them more time
      if (this.awake.wasLate(due)) this.health.worse()
      onPeriod()
      // a node that is not well itself probes less often
      if (++this.#periods % this.health.multiplier === 0) {
        // the connector looks after members that are not connected
        const id = this.order.next(other => transport.isConnected(other))
        if (id !== undefined) void this.probe(id)
      }
      this.#await(timing.probeInterval * (0.9 + 0.2 * random()))
    })
  }

  async #isHeard (id: string, timeout: number): Promise<boolean> {
    const { transport, timers, timing, clock } = this.#init
    const begin = clock.now()
    const direct = transport.ping(id, timeout)
    const late = Promise.withResolvers<'late'>()
    const timer = timers.after(timeout * DIRECT_SHARE, () => { late.resolve('late') })
    const first = await Promise.race([direct, late.promise])
    timers.cancel(timer)
    if (first === true) {
      this.health.better()
      return true
    }
    const left = timeout - (clock.now() - begin)
    const helpers =
      left <= 0 ? [] : this.order.sample(timing.indirectProbes, other => other !== id && transport.isConnected(other))
    const asked = helpers.map(via => transport.pingBy(via, id, left))
    if (await anyOf([direct, ...asked.map(answer => answer.then(heard => heard === 'answers'))])) return true
    const answers = await Promise.all(asked)
    // a node that is well hears at least one of the members that it asks; the rest may have died with the probed member
    if (answers.some(answer => answer !== 'unheard')) this.health.better()
    else if (answers.length > 0) this.health.worse()
    return false
  }
}

/** Resolves to true as soon as an answer is true, else to false when all have come. None of them rejects. */
async function anyOf (answers: ReadonlyArray<Promise<boolean>>): Promise<boolean> {
  return new Promise(resolve => {
    let left = answers.length
    for (const answer of answers) {
      void answer.then(isTrue => {
        left--
        if (isTrue || left === 0) resolve(isTrue)
      })
    }
  })
}

/**
 * A clock that runs only while this process is awake. A process that stalls hears nothing meanwhile; what it finds
 * unanswered when it wakes says something about itself, and nothing about the others.
 */
export class AwakeTime {
  readonly #clock: Clock
  readonly #tolerance: number
  #slept = 0
  /**
   * {@link Clock.now} when the last sleep began, as far as is known, when it ended, and when the sleep before it ended.
   */
  #from = -Infinity
  #to = -Infinity
  #before = -Infinity

  /** @param tolerance - milliseconds that a timer may be late without anything being wrong */
  constructor (clock: Clock, tolerance: number) {
    this.#clock = clock
    this.#tolerance = tolerance
  }

  /** Milliseconds awake, counted from an arbitrary start. */
  now (): number {
    return this.#clock.now() - this.#slept
  }

  /** To be called from a timer that was due at `due`. @returns whether this process was asleep */
  wasLate (due: number): boolean {
    const now = this.#clock.now()
    if (now - due <= this.#tolerance) return false
    if (due >= this.#to) {
      this.#before = this.#to
      this.#from = due
      this.#slept += now - due
    } else {
      // of all timers that were due in one sleep, the earliest tells how long that was; they run in any order
      const from = due < this.#before ? this.#from : Math.min(this.#from, due)
      this.#slept += this.#from - from + now - this.#to
      this.#from = from
    }
    this.#to = now
    return true
  }
}

const MAX_SCORE = 8

/**
 * How well this node itself is, as far as it can tell: Lifeguard's local health multiplier (Dadgar,
 * Phillips, Currey 2017, §III.A). A node that does not keep up has to give the others more time.
 */
export class LocalHealth {
  #score = 0

  /** The factor for the probe interval and the probe timeout: 1 = all is well. */
  get multiplier (): number {
    return this.#score + 1
  }

  /** A probe was answered, or a member that was asked to probe another one has said in time that it hears nothing. */
  better (): void {
    this.#score = Math.max(0, this.#score - 1)
  }

  /** This node stalled, was suspected itself, or hears nothing from the members that it asked to probe another. */
  worse (): void {
    this.#score = Math.min(MAX_SCORE, this.#score + 1)
  }
}

/**
 * Which member to probe next: each once in a random order, then all again in another order (SWIM §4.3).
 * If each choice were random, a member could go without a probe for arbitrarily long.
 */
export class ProbeOrder {
  readonly #random: () => number
  /** The members whose turn is still to come in this round, the next one last. */
  #round: string[] = []
  readonly #known = new Set<string>()

  /** @param random - from 0 to 1, as Math.random */
  constructor (random: () => number) {
    this.#random = random
  }

  /** A new member gets a random place, so that two that join do not wait for each other. */
  add (id: string): void {
    if (this.#known.has(id)) return
    this.#known.add(id)
    this.#insert(this.#round, id)
  }

  /** The member is passed over from now on. */
  delete (id: string): void {
    this.#known.delete(id)
    this.#round = this.#round.filter(other => other !== id)
  }

  clear (): void {
    this.#known.clear()
    this.#round = []
  }

  /** @returns the next eligible member; undefined when there is none */
  next (isEligible: (id: string) => boolean): string | undefined {
    // the members that are left of this round, and all of the next round
    for (let left = this.#round.length + this.#known.size; left > 0; left--) {
      if (this.#round.length === 0) for (const id of this.#known) this.#insert(this.#round, id)
      const id = this.#round.pop() as string
      if (isEligible(id)) return id
    }
    return undefined
  }

  /** Up to `count` different eligible members, at random. */
  sample (count: number, isEligible: (id: string) => boolean): string[] {
    const ids: string[] = []
    for (const id of this.#known) if (isEligible(id)) this.#insert(ids, id)
    return ids.slice(0, count)
  }

  #insert (list: string[], id: string): void {
    list.splice(Math.floor(this.#random() * (list.length + 1)), 0, id)
  }
}
