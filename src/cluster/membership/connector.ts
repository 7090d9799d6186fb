// Keeps this node connected to all members, and decides what a failed dial says. rpc/dial-queue.ts paces the dials.

import { isPresent } from './member-record.js'
import type { MemberRecord } from './member-record.js'
import type { MembershipTransport, Timers } from './surroundings.js'

/** Milliseconds between dials to a member whose connection was lost. */
const REDIAL_PAUSE = 250
/** The pause before a member that could not be reached, but that nobody has given up, is tried again. */
const RETRY_UNREACHED = 5_000

export interface ConnectorInit {
  transport: Pick<MembershipTransport, 'connect' | 'isConnected' | 'unreached'>
  timers: Timers
  random: () => number
  get: (id: string) => MemberRecord | undefined
  /** The member's host refuses connections, and no other member hears it: it is gone. */
  onDead: (id: string) => void
  /** The member cannot be reached from here. */
  onUnreachable: (id: string) => void
}

export class Connector {
  readonly #init: ConnectorInit
  /** Members that are being dialled: each once, however often it comes and goes. */
  readonly #reaching = new Set<string>()
  /** The same for members whose connection was lost. Their dials do not wait for the long pause of an earlier one. */
  readonly #recovering = new Set<string>()
  #isRunning = true

  constructor (init: ConnectorInit) {
    this.#init = init
  }

  /** Connects to a member that was heard of. */
  reach (id: string): void {
    void this.#keepDialling(id, this.#reaching)
  }

  /** The connection to a member was lost: connects again, or finds that it is dead. */
  recover (id: string): void {
    void this.#keepDialling(id, this.#recovering, REDIAL_PAUSE)
  }

  stop (): void {
    this.#isRunning = false
  }

  /** Dials until the member is connected, by either side, or is given up. @param pause - default: RETRY_UNREACHED */
  async #keepDialling (id: string, members: Set<string>, pause?: number): Promise<void> {
    const { transport, timers, random, onDead, onUnreachable } = this.#init
    if (members.has(id)) return
    members.add(id)
    while (this.#isWanted(id)) {
      const outcome = await transport.connect(id)
      const hearsay = outcome === 'connected' ? 'heard' : await transport.unreached(id)
      // the member may have dialled this node meanwhile, while this node's own dial was still waiting for an answer
      if (this.#isWanted(id)) (outcome === 'refused' && hearsay === 'silent' ? onDead : onUnreachable)(id)
      // if others hear the member, a firewall is in the way, and that lasts
      const ms = pause === undefined || hearsay === 'heard' ? RETRY_UNREACHED * (0.5 + random()) : pause
      if (this.#isWanted(id)) await timers.pause(ms)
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

/**
 * The most turns for which a refusing member is not dialled. Not for ever: a firewall may refuse on behalf of a
 * partition's other half, which only redialling finds again.
 */
const MAX_REST = 8

/** Redials members that are dead: after a partition that is what brings the halves together again. */
export class Redialler {
  readonly #init: RediallerInit
  readonly #underWay = new Set<string>()
  /**
   * Members whose host refuses: each is left alone until turn `until`, and after the next refusal for twice as many
   * turns.
   */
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

  /**
   * Backs off from a member whose host refuses. Otherwise: 1. a process dies, and another one starts at its address; 2.
   * all members of that host go on dialling the dead one; 3. the new one counts these as failed attempts, and lets
   * nobody of that host in.
   */
  #rest (id: string, outcome: Awaited<ReturnType<MembershipTransport['connect']>>): void {
    if (outcome !== 'refused') {
      this.#resting.delete(id)
      return
    }
    const turns = Math.min(MAX_REST, 2 * (this.#resting.get(id)?.turns ?? 1))
    this.#resting.set(id, { until: this.#turn + turns, turns })
  }
}
