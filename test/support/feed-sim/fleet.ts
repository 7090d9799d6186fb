// The processes of a simulated service, their writes, and the checks of the feed's guarantees.

import { SimProcess } from './process.ts'
import { Results } from './results.ts'
import { ROWS, Server, type Commit } from './server.ts'
import { MAX_LAG, MAX_LATENCY, type World } from './world.ts'

const STEP = 200
const CALM_TIME = 5_000
/** A proof does not cover a change of the schema that is younger than this. */
const SCHEMA_POLL_INTERVAL = 1_000
/** A call may wait for a proof, then for a replica, and then for its queries and its removal. */
const MAX_CALL_TIME = 2 * MAX_LAG + 20_000

export class Fleet {
  readonly world: World
  readonly server: Server
  readonly results: Results
  readonly processes = new Set<SimProcess>()
  /** The calls of `sync` that have resolved. */
  syncs = 0
  /** Whether a call may reject, because the database may be down or its replica far behind. */
  mayReject = false
  /** How long a call of `sync` that begins now may take. */
  maxSyncTime = Infinity
  /** Whether some transactions stay open, or their commits hidden, for long. */
  hasSlowCommits = true
  /** Whether any program changes rows. */
  hasWrites = true
  readonly #calls = new Set<{ readonly what: string, readonly process: SimProcess, readonly since: number }>()
  #started = 0

  constructor (world: World) {
    this.world = world
    this.server = new Server(world, world.random() < 0.5)
    this.results = new Results(world, this.server, () => this.readers.map(({ follower }) => follower))
    this.#step()
  }

  get readers (): SimProcess[] {
    return [...this.processes].filter(process => process.canRead)
  }

  withRole (role: 'leader' | 'standby'): SimProcess[] {
    return this.readers.filter(({ follower }) => follower.stats().role === role)
  }

  /** Its name decides whether it displaces a listener. */
  join (): void {
    const name = `${this.world.pick([...'abcdefgh'])}${this.#started++}`
    const process = new SimProcess(this, name, this.world.random() < 0.2 ? 0 : 1)
    this.world.note(`${name} joins`)
    this.#watch('start', process, process.start())
  }

  stop (process: SimProcess): void {
    this.#watch('stop', process, process.stop())
  }

  async checkSettled (): Promise<void> {
    this.hasSlowCommits = true
    await this.world.run(CALM_TIME)
    if (this.world.violations.length > 0) return
    const states = new Set(Array.from(this.processes, ({ follower }) => follower.stats().state))
    const found = `${this.server.slots.size} streams, ${this.withRole('leader').length} leader, ${[...states].join()}`
    const expected = `${Math.min(2, this.processes.size)} streams, 1 leader, live`
    if (found !== expected) this.world.violate(`not settled: ${found}`)
  }

  #step (): void {
    const { world } = this
    this.results.load()
    this.#checkLag()
    for (const call of this.#calls) {
      if (call.process.isGone) this.#calls.delete(call)
      else if (call.process.runningSince(call.since) > MAX_CALL_TIME) world.violate(`${call.what} hangs`)
    }
    if (this.hasWrites) this.#write()
    if (world.random() < (this.maxSyncTime === Infinity ? 0.05 : 0.5)) this.#sync('other', commit => commit.visibleAt)
    world.scheduler.after(world.between(0, 2 * STEP), () => { this.#step() })
  }

  /** Most commits come from other programs. */
  #write (): void {
    const { world } = this
    const openFor = world.between(0, this.hasSlowCommits && world.random() < 0.03 ? 2_000 : 5)
    const hiddenFor = world.between(0, this.hasSlowCommits && world.random() < 0.1 ? 300 : 1)
    this.server.update(Math.floor(world.between(0, ROWS)), openFor, hiddenFor, own => {
      if (world.random() < 0.1) this.#sync('own', commit => commit === own ? commit.visibleAt : Infinity)
    })
  }

  /** @param committedAt - the call covers the commits for which this time has come */
  #sync (kind: 'own' | 'other', committedAt: (commit: Commit) => number): void {
    const { world, readers } = this
    if (readers.length === 0) return
    const process = world.pick(readers)
    const calledAt = world.now
    const { maxSyncTime } = this
    const check = (): void => {
      this.syncs++
      const time = process.runningSince(calledAt)
      if (time > maxSyncTime) world.violate(`sync of ${process.name} takes ${Math.round(time)} ms`)
      // a change of the schema is not in the stream, so sync does not wait for it
      const missed = this.results.missed({ withExpired: true }).filter(({ row }) => row !== 'all')
      if (missed.some(commit => committedAt(commit) <= calledAt)) {
        world.violate(`a result is outdated after sync('${kind}') of ${process.name} at ${Math.round(calledAt)} ms`)
      }
    }
    this.#watch('sync', process, process.follower.sync(kind).then(check, (err: unknown) => {
      if (process.phase !== 'serving') return
      if (!this.mayReject || (err as Error).name !== 'FeedUnavailableError') throw err
    }))
  }

  /** The own pauses of a process do not count, because it relies on the others meanwhile. */
  #checkLag (): void {
    const { readers } = this
    for (const commit of this.results.missed({ withExpired: false })) {
      const seenAt = this.server.seenAt(commit)
      const limit = MAX_LAG + 2 * MAX_LATENCY + (commit.row === 'all' ? SCHEMA_POLL_INTERVAL : 0)
      if (readers.some(process => process.runningSince(seenAt) > limit)) {
        return this.world.violate(`a result is outdated for longer than maxLag, since ${Math.round(seenAt)} ms`)
      }
    }
  }

  #watch (what: string, process: SimProcess, work: Promise<void>): void {
    const call = { what: `${what} of ${process.name}`, process, since: this.world.now }
    this.#calls.add(call)
    void work.catch((err: unknown) => { this.world.violate(`${call.what} fails: ${String(err)}`) })
      .finally(() => this.#calls.delete(call))
  }
}
