// The fault schedules of the simulation of a feed. A seed repeats a run.

import { Fleet } from './fleet.ts'
import { ROWS } from './server.ts'
import { MAX_LAG, MAX_LATENCY, World } from './world.ts'
import type { SimProcess } from './process.ts'

export interface Outcome {
  readonly violations: readonly string[]
  readonly trace: readonly string[]
  readonly syncs: number
}

/** A stream that is lost in silence is noticed after ten seconds, and its successor may wait for a transaction. */
const SETTLING_TIME = 13_000
/** Half a second, and the messages of two removals. */
const MAX_TAKE_OVER_TIME = 500 + 4 * MAX_LATENCY
/** The messages of a call of `sync`, and the intervals at which the replica is polled. */
const SYNC_OVERHEAD = 250
const LARGE_FLEET = 30
/** The questions of one process in a second. Asking all others in each tick would take 58. */
const MAX_QUESTION_RATE = 20
/** The removals in a second. One after the other, there would be about 80. */
const MAX_REMOVAL_RATE = 40
/** The expiries in a second of a lapse. If each process sent its own, there would be 56. */
const EXPIRY_RATE = { min: 1.8, max: 8 }

const PROCESS_FAULTS: Record<string, (fleet: Fleet, process: SimProcess) => void> = {
  'is killed': (_fleet, process) => { process.kill() },
  stops: (fleet, process) => { fleet.stop(process) },
  'is blocked': ({ world }, process) => { process.stall('blocked', world.between(100, 12_000)) },
  'is paused': ({ world }, process) => { process.stall('paused', world.between(100, 12_000)) },
  'loses its stream': (_fleet, { connection }) => { connection.dropStreams(false) },
  'loses its stream in silence': (_fleet, { connection }) => { connection.dropStreams(true) },
  'is replaced': (fleet, process) => {
    fleet.join()
    fleet.world.scheduler.after(fleet.world.between(0, 500), () => { if (process.canRead) fleet.stop(process) })
  }
}

const DATABASE_FAULTS: Record<string, (fleet: Fleet, ms: number) => void> = {
  'the server restarts': ({ server, world }, ms) => {
    server.shutDown()
    world.scheduler.after(ms, () => { server.state = 'up' })
  },
  'the server is unreachable': ({ server, world }, ms) => {
    server.state = 'unreachable'
    for (const slot of server.slots) slot.drop(true)
    world.scheduler.after(ms, () => { server.state = 'up' })
  },
  'all streams are lost': ({ server }) => { for (const slot of server.slots) slot.drop(false) },
  'the replica falls behind': ({ server, world }, ms) => {
    server.replicaLag = ms
    world.scheduler.after(1_000, () => { server.replicaLag = 20 })
  },
  'a transaction stays open': ({ server, world }, ms) => { server.update(Math.floor(world.between(0, ROWS)), ms, 0) },
  'a commit stays hidden': ({ server, world }, ms) => { server.update(Math.floor(world.between(0, ROWS)), 0, ms) },
  'the schema changes': ({ server }) => { server.changeSchema() }
}

/** One listener at a time has a fault, also during a deploy. The cluster must never lose all results. */
export function simulateSingleFaults (seed: number): Promise<Outcome> {
  return simulate(seed, async fleet => {
    const { world, results } = fleet
    results.losses = 0
    for (let round = 0; round < 3 && world.violations.length === 0; round++) {
      const hasDeploy = world.random() < 0.3
      if (hasDeploy) {
        fleet.join()
        fleet.join()
        await world.run(world.between(0, 1_500))
      }
      const role = world.pick(['leader', 'leader', 'standby'] as const)
      const fault = harm(fleet, world.pick([...fleet.withRole(role), ...hasDeploy ? fleet.readers : []]))
      // all removals wait for a paused member
      if (!hasDeploy && fault !== 'is paused' && world.random() < 0.5) {
        Object.assign(fleet, { hasSlowCommits: false, maxSyncTime: MAX_TAKE_OVER_TIME })
      }
      await world.run(SETTLING_TIME)
      fleet.maxSyncTime = Infinity
      if (fleet.processes.size < 3) {
        fleet.join()
        await world.run(5_000)
      }
      await fleet.checkSettled()
      if (results.losses > 0) world.violate('all results are lost after a single fault')
    }
  })
}

/** Both listeners stop, and the first successor is blocked as soon as they have gone. No results may be lost. */
export function simulateHandOver (seed: number): Promise<Outcome> {
  return simulate(seed, async fleet => {
    const { world, results } = fleet
    while (fleet.processes.size < 5) fleet.join()
    await world.run(3_000)
    await fleet.checkSettled()
    results.losses = 0

    const stopping = [...fleet.withRole('leader'), ...fleet.withRole('standby')]
    for (const process of stopping) fleet.stop(process)
    // the slot of the second successor may have to wait for this transaction
    await world.run(world.between(0, 8))
    fleet.server.update(0, 2_000, 0)
    while (!stopping.every(process => process.isGone) && world.violations.length === 0) await world.run(2)
    const [successor] = [...fleet.withRole('leader'), ...fleet.withRole('standby')]
    successor?.stall('blocked', world.between(1_000, 8_000))

    await world.run(SETTLING_TIME)
    await fleet.checkSettled()
    if (results.losses > 0) world.violate('all results are lost after a hand-over')
  })
}

/**
 * A large fleet gets a commit each millisecond, stops its listeners, and then gets no proofs. No process may keep
 * sending to all others.
 */
export function simulateLargeFleet (seed: number): Promise<Outcome> {
  return simulate(seed, async fleet => {
    const { world, server } = fleet
    const check = async (when: string, ms: number): Promise<void> => {
      const before = world.questions
      await world.run(ms)
      const rate = (world.questions - before) / fleet.processes.size / (ms / 1_000)
      if (rate > MAX_QUESTION_RATE) world.violate(`each process sends ${Math.round(rate)} questions a second ${when}`)
    }
    while (fleet.processes.size < LARGE_FLEET) fleet.join()
    await world.run(3_000)
    await fleet.checkSettled()

    fleet.hasSlowCommits = false
    world.removals = 0
    for (let ms = 0; ms < 1_000; ms++) {
      server.update(ms % ROWS, 0, 0)
      await world.run(1)
    }
    if (world.removals > MAX_REMOVAL_RATE) world.violate(`the listeners send ${world.removals} removals a second`)
    await fleet.checkSettled()

    // the slots of the successors wait for this transaction
    server.update(0, 5_000, 0)
    for (const process of [...fleet.withRole('leader'), ...fleet.withRole('standby')]) fleet.stop(process)
    await check('during a hand-over', 2_000)
    await world.run(SETTLING_TIME)
    await fleet.checkSettled()

    fleet.mayReject = true
    // any one row may be locked
    for (let row = 0; row < ROWS; row++) server.update(row, 0, 2 * MAX_LAG)
    await world.run(MAX_LAG / 2)
    await check('without a proof', MAX_LAG)

    world.expiries = 0
    await world.run(MAX_LAG / 3)
    const rate = world.expiries / (MAX_LAG / 3 / 1_000)
    if (rate < EXPIRY_RATE.min || rate > EXPIRY_RATE.max) world.violate(`the fleet sends ${rate} expiries a second`)
  })
}

/**
 * The replica lags, or removals are slow, by up to a second. The standby must not repeat the leader's removals, and
 * `sync` must not wait for the leader's back-off.
 */
export function simulateSlowCluster (seed: number): Promise<Outcome> {
  return simulate(seed, async fleet => {
    const { world, server } = fleet
    fleet.hasSlowCommits = false
    server.replicaLag = world.between(0, world.pick([20, 1_000]))
    const removalTime = world.between(0, world.pick([200, 1_000]))
    world.timePerMember = removalTime / fleet.processes.size
    // a mark may have to wait until the replica has the batch before it
    fleet.maxSyncTime = 2 * server.replicaLag + removalTime + SYNC_OVERHEAD
    world.removers.clear()
    await world.run(SETTLING_TIME)
    if (world.removers.size !== 1) world.violate(`${world.removers.size} listeners remove commits`)
  })
}

/**
 * An index is dropped while nobody writes. The last process with the old schema is killed, and both listeners stop. The
 * results that name rows by that index must be removed when the writes resume.
 */
export function simulateQuietMigration (seed: number): Promise<Outcome> {
  return simulate(seed, async fleet => {
    const { world, server } = fleet
    while (fleet.processes.size < 5) fleet.join()
    await world.run(3_000)
    fleet.hasWrites = false
    await fleet.checkSettled()

    const { version } = server.catalog
    const outdated = (): SimProcess[] => fleet.readers.filter(({ follower }) => follower.catalog.version === version)
    server.changeSchema()
    while (outdated().length > 1 && world.violations.length === 0) await world.run(2)
    await world.run(world.between(0, 20))
    for (const process of outdated()) process.kill()
    await world.run(world.between(0, 5_000))
    for (const process of [...fleet.withRole('leader'), ...fleet.withRole('standby')]) fleet.stop(process)

    await world.run(world.between(MAX_LAG, 2 * MAX_LAG))
    fleet.hasWrites = true
    await world.run(MAX_LAG)
    await fleet.checkSettled()
  })
}

/** Faults of all kinds overlap. Results may be lost, but none may be outdated. */
export function simulateOverlappingFaults (seed: number): Promise<Outcome> {
  return simulate(seed, async fleet => {
    const { world, server } = fleet
    fleet.mayReject = true
    for (let round = 0; round < 14 && world.violations.length === 0; round++) {
      const { readers } = fleet
      const listeners = [...fleet.withRole('leader'), ...fleet.withRole('standby')]
      const choice = world.random()
      if (choice < 0.4 && server.state === 'up') {
        const [name, inject] = world.pick(Object.entries(DATABASE_FAULTS))
        const ms = world.between(0, world.pick([2_000, 25_000]))
        world.note(`${name} (${Math.round(ms)} ms)`)
        inject(fleet, ms)
      } else if (choice < 0.9 && readers.length > 1) {
        harm(fleet, world.pick([...readers, ...listeners, ...listeners]))
      } else if (server.state === 'up') {
        fleet.join()
      }
      await world.run(world.between(0, world.pick([20, 1_000, 10_000])))
    }
    await world.run(25_000 + MAX_LAG + SETTLING_TIME)
    await fleet.checkSettled()
  })
}

/** @returns the name of the fault */
function harm (fleet: Fleet, process: SimProcess): string {
  const [name, inject] = fleet.world.pick(Object.entries(PROCESS_FAULTS))
  fleet.world.note(`${process.name} (${process.follower.stats().role}) ${name}`)
  inject(fleet, process)
  return name
}

async function simulate (seed: number, disturb: (fleet: Fleet) => Promise<void>): Promise<Outcome> {
  const world = new World(seed)
  const fleet = new Fleet(world)
  for (let count = world.pick([2, 3, 5]); count > 0; count--) {
    fleet.join()
    await world.run(world.between(0, 300))
  }
  await world.run(3_000)
  await fleet.checkSettled()
  if (world.violations.length === 0) await disturb(fleet)
  return { violations: world.violations, trace: world.trace, syncs: fleet.syncs }
}
