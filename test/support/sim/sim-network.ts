// What is between processes: who can reach whom, how long it takes, and who listens.

import { ConnectionEnd } from './sim-connection.ts'
import type { Scheduler } from './sim-clock.ts'
import type { SimNode } from './sim-node.ts'

/** The handshake, and everything else that has to be answered by a living process. */
const CONNECT_TIMEOUT = 5_000

/** What a firewall does with what is sent through it. */
export type Firewall = 'drops' | 'refuses'

/** Milliseconds after which all know of each other again that were apart, frozen, or new. */
const SETTLED_AFTER = 12_000

function pairOf (a: string, b: string): string {
  return a < b ? `${a},${b}` : `${b},${a}`
}

export interface Weather {
  /** Milliseconds that a message takes at least. */
  latency: number
  jitter: number
  /** Part of the messages that take much longer, and how much at most. Their stream waits, while others overtake it. */
  spikes: number
  spike: number
  /** Part of the gossip that is lost. */
  loss: number
}

export class SimNetwork {
  /** Nobody answers at the address of a process that has ended, as with containers. Otherwise its host refuses. */
  doAddressesVanish = false
  readonly scheduler: Scheduler
  /** Processes that run, frozen ones included, by id. */
  readonly processes = new Map<string, SimNode>()
  /** The ids of the processes that listen nowhere. */
  readonly withoutPort = new Set<string>()
  readonly random: () => number
  weather: Weather
  /** How many were sent so far, gossip included. */
  packets = 0
  /** When something was done to it that a cluster is not expected to carry on through as if nothing had been. */
  disturbedAt = 0
  /** The same, but for processes that were frozen. */
  upsetAt = 0
  /** When a direction was last cut or healed. */
  cutAt = -1
  readonly #cutAt = new Map<string, number>()
  /** Pairs that a firewall keeps apart, and how; and when it last did, or no longer did. */
  readonly #apart = new Map<string, Firewall>()
  readonly #apartAt = new Map<string, number>()
  readonly #connections = new Set<ConnectionEnd>()
  /** Directions in which nothing arrives, and how often they were cut. */
  readonly #cuts = new Map<string, number>()

  constructor (scheduler: Scheduler, random: () => number, weather: Weather) {
    this.scheduler = scheduler
    this.random = random
    this.weather = weather
  }

  get isWhole (): boolean {
    return this.#cuts.size + this.#apart.size === 0
  }

  disturbed (): void {
    this.disturbedAt = this.scheduler.now
  }

  upset (): void {
    this.upsetAt = this.scheduler.now
    this.disturbed()
  }

  /** From now on nothing is late or lost. */
  calm (): void {
    this.weather = { ...this.weather, spikes: 0, loss: 0 }
  }

  delay (): number {
    const { latency, jitter, spikes, spike } = this.weather
    const usual = latency + jitter * this.random()
    return this.random() < spikes ? usual + spike * this.random() : usual
  }

  isBlocked (from: SimNode, to: SimNode): boolean {
    return (
      (this.#cuts.size > 0 && this.#cuts.has(`${from.id}>${to.id}`)) ||
      (this.#apart.size > 0 && this.#apart.has(pairOf(from.id, to.id)))
    )
  }

  isCut (a: SimNode, b: SimNode): boolean {
    return this.isBlocked(a, b) || this.isBlocked(b, a)
  }

  /** Nothing arrives any more from one at the other; what is on its way, and what is sent, is held up. */
  cut (from: string, to: string): void {
    this.#noteCut(from, to)
    const direction = `${from}>${to}`
    this.#cuts.set(direction, (this.#cuts.get(direction) ?? 0) + 1)
  }

  heal (from: string, to: string): void {
    this.#noteCut(from, to)
    const direction = `${from}>${to}`
    const left = (this.#cuts.get(direction) ?? 0) - 1
    if (left > 0) this.#cuts.set(direction, left)
    else this.#cuts.delete(direction)
    if (left > 0) return
    for (const end of this.#connections) {
      if (end.process.id === from && end.peer.id === to) end.flush()
    }
  }

  /** Whether two processes could not reach each other at some time since then, nor go round what was between them. */
  wasCut (a: SimNode, b: SimNode, since: number): boolean {
    return this.#wasParted(a, b, since) || (this.#wasApart(a, b, since) && !this.#wasBridged(a, b, since))
  }

  #wasParted (a: SimNode, b: SimNode, since: number): boolean {
    return (
      (this.#cuts.size > 0 && this.isCutBetween(a.id, b.id)) || (this.#cutAt.get(pairOf(a.id, b.id)) ?? -1) >= since
    )
  }

  #noteCut (from: string, to: string): void {
    this.cutAt = this.scheduler.now
    this.#partUntil(from, to, this.scheduler.now)
    this.upset()
  }

  #partUntil (a: string, b: string, time: number): void {
    this.#cutAt.set(pairOf(a, b), Math.max(time, this.#cutAt.get(pairOf(a, b)) ?? -1))
  }

  // ---- firewalls between two processes ----

  /** From now on two processes do not reach each other: what they send vanishes, or is refused. */
  separate (a: string, b: string, how: Firewall): void {
    this.#apart.set(pairOf(a, b), how)
    this.#apartAt.set(pairOf(a, b), this.scheduler.now)
    this.disturbed()
  }

  join (a: string, b: string): void {
    this.#apart.delete(pairOf(a, b))
    this.#apartAt.set(pairOf(a, b), this.scheduler.now)
    this.disturbed()
    for (const end of this.#connections) if (pairOf(end.process.id, end.peer.id) === pairOf(a, b)) end.flush()
  }

  isApart (a: string, b: string): boolean {
    return this.#apart.has(pairOf(a, b))
  }

  /** Whether a firewall has come or gone since then. */
  hadNewFirewalls (since: number): boolean {
    return [...this.#apartAt.values()].some(at => at >= since)
  }

  #wasApart (a: SimNode, b: SimNode, since: number): boolean {
    return this.isApart(a.id, b.id) || (this.#apartAt.get(pairOf(a.id, b.id)) ?? -1) >= since
  }

  /** Whether a third process reached both all the while. */
  #wasBridged (a: SimNode, b: SimNode, since: number): boolean {
    const isFree = (one: SimNode, other: SimNode): boolean =>
      !this.#wasParted(one, other, since - SETTLED_AFTER) && !this.#wasApart(one, other, since - SETTLED_AFTER)
    return [...this.processes.values()].some(
      third =>
        third !== a &&
        third !== b &&
        // a client has contact only with owners
        (!third.isClient || (!a.isClient && !b.isClient)) &&
        third.isUp &&
        !third.isFrozen &&
        Math.max(third.wokenAt, third.startedAt) < since - SETTLED_AFTER &&
        isFree(third, a) &&
        isFree(third, b)
    )
  }

  /**
   * Whether nothing else was wrong since then but that firewalls keep some pairs apart, each of which a third process
   * reaches.
   */
  hasOnlyFirewalls (since: number): boolean {
    const all = [...this.processes.values()]
    if (
      this.weather.spikes > 0 ||
      this.upsetAt >= since ||
      all.some(({ isFrozen, wokenAt }) => isFrozen || wokenAt >= since)
    ) { return false }
    return all.every(a => all.every(b => a === b || !this.wasCut(a, b, since)))
  }

  /** The ends at which a process that is there holds a connection for open. */
  endsBetween (a: string, b: string): ConnectionEnd[] {
    return [...this.#connections].filter(
      end => end.process.id === a && end.peer.id === b && end.isOpen && !end.process.isGone
    )
  }

  /** A new connection. @throws as a dial does: refused by the host, or no answer in time */
  dial (from: SimNode, id: string): Promise<ConnectionEnd> {
    if (this.withoutPort.has(id)) return Promise.reject(new Error('the peer has no address'))
    const { promise, resolve, reject } = Promise.withResolvers<ConnectionEnd>()
    let isOver = false
    const timesOutAt = this.scheduler.now + CONNECT_TIMEOUT
    const timer = from.awake.setTimeout(() => {
      isOver = true
      reject(Object.assign(new Error('the dial timed out'), { name: 'TimeoutError' }))
    }, CONNECT_TIMEOUT)
    const settle = (action: () => void): void => {
      if (isOver) return
      isOver = true
      from.awake.clearTimeout(timer)
      action()
    }
    this.scheduler.after(this.delay(), () => {
      const there = this.processes.get(id)
      const firewall = this.#apart.get(pairOf(from.id, id))
      // a dial that is lost is not sent again, so the cut keeps the two apart until it times out, even if it heals
      // before
      if (this.isCutBetween(from.id, id)) this.#partUntil(from.id, id, timesOutAt)
      if (this.isCutBetween(from.id, id) || firewall === 'drops' || (there === undefined && this.doAddressesVanish)) {
        return
      }
      if (there === undefined || firewall === 'refuses') {
        this.scheduler.after(
          this.delay(),
          () => {
            settle(() => {
              reject(Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' }))
            })
          },
          from
        )
        return
      }
      there.run(() => {
        if (isOver) return
        const [here, end] = ConnectionEnd.pair(this, from, there)
        this.#connections.add(here).add(end)
        end.open()
        end.transmit(() => {
          if (isOver) here.abort()
          else settle(() => { here.open(); resolve(here) })
        })
      })
    })
    return promise
  }

  isCutBetween (a: string, b: string): boolean {
    return this.#cuts.size > 0 && (this.#cuts.has(`${a}>${b}`) || this.#cuts.has(`${b}>${a}`))
  }

  /** Ends all that a process had: the others hear of it from its host. */
  vanish (process: SimNode): void {
    this.processes.delete(process.id)
    this.upset()
    for (const end of this.#connections) {
      if (end.process === process) end.transmit(() => { end.other.closed() })
    }
  }

  forget (end: ConnectionEnd): void {
    // what was sent before it closed is still on its way
    this.scheduler.after(60_000, () => { this.#connections.delete(end) })
  }
}
