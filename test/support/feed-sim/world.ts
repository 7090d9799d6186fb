// What all parts of the simulation of a feed share: time, chance, and the record of what has happened.

import { seeded } from '../seeds.ts'
import { Scheduler } from '../sim/sim-clock.ts'

export const MAX_LAG = 15_000
export const MAX_LATENCY = 3

export class World {
  readonly scheduler = new Scheduler()
  readonly random: () => number
  /** The faults so far, for the report of a failure. */
  readonly trace: string[] = []
  readonly violations: string[] = []
  /** How many questions the followers have sent each other. */
  questions = 0
  /** The removals that listeners have begun. */
  removals = 0
  /** The expiries that lapsed followers have begun. */
  expiries = 0
  /** The names of the processes that have begun them. */
  readonly removers = new Set<string>()
  /** The sender of a removal takes so many milliseconds for the acknowledgement of each member. */
  timePerMember = 0.2

  constructor (seed: number) {
    this.random = seeded(seed)
  }

  get now (): number {
    return this.scheduler.now
  }

  between (min: number, max: number): number {
    return min + this.random() * (max - min)
  }

  /** The milliseconds that one message takes. */
  latency (): number {
    return this.between(0.2, MAX_LATENCY)
  }

  pick<T> (choices: readonly T[]): T {
    return choices[Math.floor(this.random() * choices.length)] as T
  }

  /** Runs the simulation for so long, or up to the first violation. */
  run (ms: number): Promise<void> {
    return this.scheduler.run(this.now + ms, () => this.violations.length > 0)
  }

  note (event: string): void {
    this.trace.push(`${Math.round(this.now)} ms: ${event}`)
  }

  violate (rule: string): void {
    this.violations.push(rule)
    this.note(rule)
  }
}
