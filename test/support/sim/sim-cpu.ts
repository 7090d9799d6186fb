// CPU time in the simulation. A process does one thing at a time, each message costs it some, and processes that share
// cores slow each other down. So a cluster that sends more than it can handle falls behind, as a real one does.

import type { Scheduler } from './sim-clock.ts'

/** Milliseconds of CPU time, rounded from profiles of members on loopback. */
export const COSTS = {
  /** To write to a socket, and as much to read from it. */
  packet: 0.12,
  /** For each message of a packet, at each end. */
  message: 0.02,
  /** To encode a byte, and as much to decode it. */
  byte: 0.000_03,
  /** For each end of a connection. */
  handshake: 13,
  /** For each end of a stream, to agree on its protocol. */
  stream: 0.5,
  /** To check a signed message of gossip, and pass it on. */
  news: 0.9,
  /** For each record of a member table, at each end. */
  record: 0.03
}

/** Milliseconds of CPU time after which the share of a process is computed again. */
const TIME_SLICE = 0.5

/** The cores of one machine. */
export class Cores {
  /** May be a fraction, as under a container's CPU limit. */
  count: number
  /** How many processes have work. */
  busy = 0

  constructor (count: number) {
    this.count = count
  }
}

/** The event loop of one process. */
export class ProcessCpu {
  /** Milliseconds so far. */
  spent = 0
  readonly #cores: Cores
  readonly #scheduler: Scheduler
  readonly #queue: Array<() => void> = []
  /** How many tasks are left of those that were waiting when this round of the event loop began. */
  #leftOfRound = 0
  /** The sockets, by direction, that have been used in this round. */
  readonly #used = new Set<object>()
  #isBusy = false
  #isPaused = false
  /** The part of {@link spent} for which the process has not been kept busy yet. */
  #owed = 0

  constructor (cores: Cores, scheduler: Scheduler) {
    this.#cores = cores
    this.#scheduler = scheduler
  }

  spend (ms: number): void {
    this.spent += ms
    this.#owed += ms
  }

  /** The messages of one round share a packet, so a process that is behind pays less for each. */
  spendOnMessage (direction: object, ms: number): void {
    this.spend(ms + COSTS.message + (this.#used.has(direction) ? 0 : COSTS.packet))
    this.#used.add(direction)
  }

  /** Runs a task after the earlier ones. */
  run (task: () => void): void {
    this.#queue.push(task)
    this.#wake()
  }

  pause (): void {
    this.#isPaused = true
  }

  resume (): void {
    this.#isPaused = false
    this.#wake()
  }

  #wake (): void {
    if (this.#isBusy) return
    this.#isBusy = true
    this.#cores.busy++
    this.#step()
  }

  /** A task's cost is known only in the next event, when the promises that it has settled have run too. */
  readonly #step = (): void => {
    const cores = this.#cores
    const due = Math.min(TIME_SLICE, this.#owed)
    this.#owed -= due
    const task = due > 0 || this.#isPaused ? undefined : this.#queue.shift()
    if (due === 0 && task === undefined) {
      this.#isBusy = false
      cores.busy--
      return
    }
    this.#scheduler.after(due * Math.max(1, cores.busy / cores.count), this.#step)
    if (task === undefined) return
    if (this.#leftOfRound-- === 0) {
      this.#leftOfRound = this.#queue.length
      this.#used.clear()
    }
    task()
  }
}
