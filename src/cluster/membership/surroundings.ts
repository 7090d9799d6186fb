// What the membership rules are given to act with: the network, and timers.

import type { MemberRecord } from './member-record.js'
import type { Clock, Timer } from '../../util/clock.js'

/**
 * What the others say of a member: 'heard' = one of them hears it; 'silent' = its host refuses all of them; 'unknown' =
 * some of them cannot say.
 */
export type Hearsay = 'heard' | 'silent' | 'unknown'

/** The network, as the rules see it. Members are named by peer id. */
export interface MembershipTransport {
  /** Tells all members, best effort. */
  publish (news: MemberRecord): void
  /**
   * Swaps whole tables with a member, and hands what comes back to Membership.learn. Rejects when that fails, and logs
   * why.
   */
  exchange (id: string): Promise<void>
  /**
   * Connects, unless connected; 'refused' = its host answers that nothing listens there, or that it is somebody else.
   */
  connect (id: string): Promise<'connected' | 'refused' | 'failed'>
  isConnected (id: string): boolean
  /** This process has more connections to make than it has time for. Absent = never. */
  isCrowded? (): boolean
  /** Asks whether other members hear a member that this node could not connect to. See {@link Reach.unreached}. */
  unreached (id: string): Promise<Hearsay>
  /** Whether a member answers within `timeout` milliseconds. Never rejects. */
  ping (id: string, timeout: number): Promise<boolean>
  /**
   * Has the member `via` ping another one within `timeout` milliseconds. 'gone' = the pinged member's host refuses;
   * 'unheard' = `via` itself did not answer. Never rejects.
   */
  pingBy (via: string, id: string, timeout: number): Promise<'answers' | 'silent' | 'gone' | 'unheard'>
}

/** The timers of one state machine, which all end with it. */
export class Timers {
  readonly #clock: Clock
  readonly #random: () => number
  readonly #running = new Set<Timer>()

  constructor (clock: Clock, random: () => number) {
    this.#clock = clock
    this.#random = random
  }

  after (ms: number, task: () => void): Timer {
    const timer = this.#clock.setTimeout(() => {
      this.#running.delete(timer)
      task()
    }, ms)
    this.#running.add(timer)
    return timer
  }

  cancel (timer: Timer): void {
    if (this.#running.delete(timer)) this.#clock.clearTimeout(timer)
  }

  /** Runs `task` every `ms` ± 10 %, so that members that started together do not act together. */
  every (ms: number, task: () => void): void {
    this.after(ms * (0.9 + 0.2 * this.#random()), () => {
      task()
      this.every(ms, task)
    })
  }

  /** Never resolves once the timers were cleared. */
  pause (ms: number): Promise<void> {
    return new Promise(resolve => { this.after(ms, resolve) })
  }

  clear (): void {
    for (const timer of this.#running) this.#clock.clearTimeout(timer)
    this.#running.clear()
  }
}
