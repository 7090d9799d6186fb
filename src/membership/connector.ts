// Decides when this node connects to which member, and what a failed dial says about that member.

import { Concurrency } from '../limits.js'
import { isPresent } from './member-record.js'
import { dialDelay } from './surroundings.js'
import type { Clock } from '../clock.js'
import type { MemberRecord } from './member-record.js'
import type { MembershipTransport, Timers } from './surroundings.js'

/**
 * Members learn of each other from tables and news; their connections follow at leisure, spread over
 * this long per member known, so that a mass join does not drown in handshakes. A get connects at once.
 */
const SPREAD_PER_MEMBER = 150
const MAX_SPREAD = 5_000
/** See {@link dialDelay}. */
const DIAL_PATIENCE = 2_000
/** How many members this node connects to at a time, at leisure. */
const MAX_CONNECTING = 2
/**
 * After each of these connections the connector rests this many times as long as the connection took. When many nodes share a busy machine, those that
 * are not in the cluster yet come first.
 */
const REST = 2
/**
 * How many lost connections are redialled at a time. Without a limit, when many members on one machine lose all connections at once, every handshake
 * would time out, again and again. More than one, because a dial finds out whether a member is dead, and should not wait behind a dial that nobody answers.
 */
const MAX_RECOVERING = 4
/** Milliseconds between dials to a member whose connection was lost. */
const REDIAL_PAUSE = 250
/** The pause before a member that could not be reached, but that nobody has given up, is tried again. */
const RETRY_UNREACHED = 5_000

export interface ConnectorInit {
  self: string
  transport: Pick<MembershipTransport, 'connect' | 'isConnected' | 'unreached'>
  clock: Clock
  timers: Timers
  random: () => number
  get: (id: string) => MemberRecord | undefined
  /** How many members there are. */
  size: () => number
  /** The member's host refuses connections, and no other member hears it: it is gone. */
  onDead: (id: string) => void
  /** The member cannot be reached from here. */
  onUnreachable: (id: string) => void
}

/** How fast to connect: at leisure, which spares the machine, or at once. */
interface ConnectPace {
  readonly places: Concurrency
  /** Members that are being connected to at this pace, or wait for their turn: each once, however often it comes and goes. */
  readonly members: Set<string>
  /** Milliseconds that a place stays taken after a connection. */
  readonly rest: (took: number) => number
  /** Milliseconds until the next attempt. */
  readonly pause: () => number
  /** Whether dialling stops once this node has found the member dead. Others then have to find it again. */
  readonly endsRefused: boolean
}

export class Connector {
  readonly #init: ConnectorInit
  readonly #atLeisure: ConnectPace
  readonly #atOnce: ConnectPace
  #isRunning = true

  constructor (init: ConnectorInit) {
    this.#init = init
    this.#atLeisure = { places: new Concurrency(MAX_CONNECTING), members: new Set(), rest: took => REST * took, pause: () => RETRY_UNREACHED * (0.5 + init.random()), endsRefused: true }
    this.#atOnce = { places: new Concurrency(MAX_RECOVERING), members: new Set(), rest: () => 0, pause: () => REDIAL_PAUSE, endsRefused: false }
  }

  /** Connects to a member that was heard of, when its turn has come. */
  reach (id: string): void {
    const { self, random, size, transport } = this.#init
    if (transport.isConnected(id)) return
    const spread = Math.min(MAX_SPREAD, SPREAD_PER_MEMBER * size())
    void this.#keepAt(id, this.#atLeisure, () => dialDelay({ self, other: id, spread, patience: DIAL_PATIENCE, random }))
  }

  /** The connection to a member was lost: connects again, or finds that it is dead. */
  async recover (id: string): Promise<void> {
    await this.#keepAt(id, this.#atOnce)
  }

  stop (): void {
    this.#isRunning = false
  }

  /** Keeps dialling until the member is connected, whichever side dials, or is given up. */
  async #keepAt (id: string, { places, members, rest, pause, endsRefused }: ConnectPace, delay?: () => number): Promise<void> {
    const { transport, clock, timers, onDead, onUnreachable } = this.#init
    if (members.has(id)) return
    members.add(id)
    if (delay !== undefined) await timers.pause(delay())
    while (this.#isWanted(id)) {
      const outcome = await places.run(async () => {
        if (!this.#isWanted(id)) return undefined
        const begin = clock.now()
        const outcome = await transport.connect(id)
        const took = clock.now() - begin
        const hearsay = outcome === 'connected' ? 'heard' : await transport.unreached(id)
        const isDead = outcome === 'refused' && hearsay === 'silent'
        // the member may have dialled this node meanwhile, while this node's own dial was still waiting for an answer
        if (this.#isWanted(id)) (isDead ? onDead : onUnreachable)(id)
        const ms = outcome === 'connected' ? rest(took) : 0
        if (ms > 0) await timers.pause(ms)
        return isDead ? 'dead' : hearsay
      })
      if (outcome === 'dead' && endsRefused) break
      // others hear the member, so a firewall is in the way, and that lasts: take the long pause
      if (this.#isWanted(id)) await timers.pause(outcome === 'heard' ? this.#atLeisure.pause() : pause())
    }
    members.delete(id)
  }

  #isWanted (id: string): boolean {
    const record = this.#init.get(id)
    return this.#isRunning && record !== undefined && isPresent(record) && !this.#init.transport.isConnected(id)
  }
}

export interface RediallerInit {
  transport: Pick<MembershipTransport, 'connect' | 'exchange' | 'isConnected'>
  timers: Timers
  random: () => number
  interval: number
  /** Members that are dead, and not forgotten yet. */
  dead: () => string[]
}

/** The most turns for which a refusing member is not dialled. Not for ever: a firewall may refuse on behalf of a partition's other half, which only redialling finds again. */
const MAX_REST = 8

/** Redials members that are dead: after a partition that is what brings the halves together again. */
export class Redialler {
  readonly #init: RediallerInit
  readonly #underWay = new Set<string>()
  /** Members whose host refuses: each is left alone until turn `until`, and after the next refusal for twice as many turns. */
  readonly #resting = new Map<string, { until: number, turns: number }>()
  #turn = 0

  constructor (init: RediallerInit) {
    this.#init = init
  }

  start (): void {
    this.#init.timers.every(this.#init.interval, () => { void this.#redialOne() })
  }

  async #redialOne (): Promise<void> {
    const { transport, random, dead } = this.#init
    this.#turn++
    const all = dead()
    for (const id of this.#resting.keys()) if (!all.includes(id)) this.#resting.delete(id)
    const waiting = all.filter(id => !this.#underWay.has(id) && (this.#resting.get(id)?.until ?? 0) <= this.#turn)
    const id = waiting[Math.floor(random() * waiting.length)]
    if (id === undefined) return
    this.#underWay.add(id)
    // a table swap lets a live member say so; a new connection starts a swap by itself
    if (transport.isConnected(id)) await transport.exchange(id).catch(() => {})
    else this.#rest(id, await transport.connect(id))
    this.#underWay.delete(id)
  }

  /** Backs off from a member whose host refuses. Otherwise: 1. a process dies, and another one starts at its address; 2. all members of that host go on dialling the dead one; 3. the new one counts these as failed attempts, and lets nobody of that host in. */
  #rest (id: string, outcome: Awaited<ReturnType<MembershipTransport['connect']>>): void {
    if (outcome !== 'refused') {
      this.#resting.delete(id)
      return
    }
    const turns = Math.min(MAX_REST, 2 * (this.#resting.get(id)?.turns ?? 1))
    this.#resting.set(id, { until: this.#turn + turns, turns })
  }
}
