// One process with the real follower, on a model of the cluster's membership, requests and removals.

import { Follower } from '../../../src/adapters/postgres/feed/follower.ts'
import { SimClock, type Host } from '../sim/sim-clock.ts'
import { Connection } from './connection.ts'
import { MAX_LAG, type World } from './world.ts'
import type { FeedAnswer, FeedCluster, FeedQuestion } from '../../../src/adapters/postgres/feed/ports.ts'
import type { Member } from '../../../src/index.ts'
import type { Results } from './results.ts'
import type { Server } from './server.ts'

/** A request fails when its receiver has been silent for so long. */
const SILENCE = 1_000
/** A member has stalled when it is silent in so many checks in a row. */
const STALL_CHECKS = 5
/** A frozen member is declared dead after so long. Removals wait for it until then. */
const DETECTION = 6_000

export interface Surroundings {
  readonly world: World
  readonly server: Server
  readonly results: Results
  /** Those that have not ended. */
  readonly processes: Set<SimProcess>
}

export class SimProcess implements Host, FeedCluster {
  readonly name: string
  readonly connection: Connection
  readonly follower: Follower
  /** The processes that this one takes for members. */
  readonly view = new Set<SimProcess>([this])
  phase: 'starting' | 'serving' | 'stopping' | 'gone' = 'starting'
  /** 'blocked': only its event loop stands still, so it stays a member, and acknowledges removals. */
  #stall: 'blocked' | 'paused' | undefined
  readonly #stalls: Array<{ from: number, to: number }> = []
  readonly #surroundings: Surroundings
  readonly #weight: number
  readonly #held: Array<() => void> = []

  constructor (surroundings: Surroundings, name: string, weight: number) {
    const { world, server } = surroundings
    this.#surroundings = surroundings
    this.name = name
    this.#weight = weight
    this.connection = new Connection(world, server, this)
    this.follower = new Follower({
      self: name,
      database: this.connection,
      cluster: this,
      clock: new SimClock(world.scheduler, this, world.between(0, 1e6), () => world.between(0, 2)),
      maxLag: MAX_LAG,
      log: { warn: () => {}, always: (_level, code) => { world.note(`${name}: ${code}`) } },
      isEnabled: true
    }, server.catalog)
  }

  get isFrozen (): boolean {
    return this.#stall !== undefined
  }

  get isGone (): boolean {
    return this.phase === 'gone'
  }

  get canRead (): boolean {
    return this.phase === 'serving' && !this.isFrozen
  }

  /** The milliseconds for which it has been running since this time. */
  runningSince (time: number): number {
    const { now } = this.#surroundings.world
    const overlaps = this.#stalls.map(({ from, to }) => Math.max(0, Math.min(to, now) - Math.max(from, time)))
    return overlaps.reduce((rest, overlap) => rest - overlap, now - time)
  }

  hold (task: () => void): void {
    this.#held.push(task)
  }

  // ---- what can happen to it ----

  async start (): Promise<void> {
    const { processes } = this.#surroundings
    for (const other of processes) this.view.add(other)
    processes.add(this)
    this.#announce(50)
    await this.follower.start()
    if (this.phase === 'starting') this.phase = 'serving'
  }

  async stop (): Promise<void> {
    this.phase = 'stopping'
    await this.follower.leave()
    await this.follower.stop()
    this.#end(20)
  }

  kill (): void {
    this.connection.dropStreams(false)
    this.#end(2_000)
  }

  stall (kind: 'blocked' | 'paused', ms: number): void {
    const { world, processes } = this.#surroundings
    this.#stall = kind
    this.#stalls.push({ from: world.now, to: world.now + ms })
    if (kind === 'paused' && ms > DETECTION) {
      world.scheduler.after(DETECTION, () => {
        for (const other of processes) if (other !== this) other.view.delete(this)
      })
    }
    world.scheduler.after(ms, () => {
      this.#stall = undefined
      for (const task of this.#held.splice(0)) world.scheduler.after(0, task, this)
      this.#announce(200)
    })
  }

  #end (noticedWithin: number): void {
    this.phase = 'gone'
    this.#surroundings.processes.delete(this)
    this.#announce(noticedWithin)
  }

  /** Each other process learns in its own time whether this one is a member. */
  #announce (within: number): void {
    const { world, processes } = this.#surroundings
    for (const other of processes) {
      world.scheduler.after(world.between(0, within), () => {
        if (this.isGone) other.view.delete(this)
        else other.view.add(this)
      })
    }
  }

  // ---- the cluster as its follower sees it ----

  members (): Member[] {
    return Array.from(this.view, each => ({
      peerId: each.name, name: each.name, self: each === this, weight: each.#weight, multiaddrs: [each.name]
    }) as unknown as Member)
  }

  ask ({ name }: Member, question: FeedQuestion): Promise<FeedAnswer> {
    const { world, processes } = this.#surroundings
    const { scheduler } = world
    world.questions++
    const receiver = processes.values().find(each => each.name === name)
    return new Promise((resolve, reject) => {
      const fail = (): void => { reject(new Error('no response')) }
      if (receiver === undefined) return void scheduler.after(world.latency(), fail, this)
      let isAnswered = false
      let waited = 0
      const watch = (): void => {
        waited += SILENCE
        if (isAnswered) return
        if (receiver.isFrozen || receiver.isGone || waited >= MAX_LAG) fail()
        else scheduler.after(SILENCE, watch, this)
      }
      scheduler.after(SILENCE, watch, this)
      scheduler.after(world.latency(), () => {
        void receiver.follower.answer(question).then(answer => {
          isAnswered = true
          scheduler.after(world.latency(), () => { resolve(answer) }, this)
        })
      }, receiver)
    })
  }

  whenStalled ({ name }: Member, delay: number, onStall: () => void): () => void {
    const { world: { scheduler }, processes } = this.#surroundings
    const watched = processes.values().find(each => each.name === name)
    let silentChecks = 0
    let isWatching = true
    const check = (): void => {
      if (!isWatching) return
      silentChecks = watched === undefined || watched.isFrozen || watched.isGone ? silentChecks + 1 : 0
      if (silentChecks === STALL_CHECKS) onStall()
      else scheduler.after(delay / STALL_CHECKS, check, this)
    }
    scheduler.after(delay / STALL_CHECKS, check, this)
    return () => { isWatching = false }
  }

  remove (tags: readonly string[]): Promise<void> {
    this.#surroundings.world.removals++
    this.#surroundings.world.removers.add(this.name)
    return this.#broadcast(() => { this.#surroundings.results.remove(tags) })
  }

  expire (tag: string): Promise<void> {
    const { world, results, processes } = this.#surroundings
    world.expiries++
    return this.#broadcast(() => {
      results.expire(tag)
      for (const each of processes) world.scheduler.after(world.latency(), () => { each.follower.onExpiry(tag) }, each)
    })
  }

  /** A removal is lost if its sender is killed first. */
  #broadcast (apply: () => void): Promise<void> {
    const { world } = this.#surroundings
    return new Promise(resolve => {
      const awaitAcknowledgements = (): void => {
        if (!this.view.values().some(each => each.#stall === 'paused')) resolve()
        else world.scheduler.after(100, awaitAcknowledgements, this)
      }
      world.scheduler.after(world.latency(), () => {
        if (this.isGone) return
        apply()
        world.scheduler.after(world.latency() + world.timePerMember * this.view.size, awaitAcknowledgements, this)
      })
    })
  }
}
