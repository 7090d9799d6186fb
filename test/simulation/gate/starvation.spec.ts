// A fleet has too little CPU time for a while. Meanwhile it must send no more requests for removals than it does when
// healthy. Afterwards it must recover at once, and its backlog may add only a part to the usual requests.

import { expect } from 'chai'
import { Fleet } from '../../support/sim/fleet.ts'
import { countRequests } from '../../support/sim/requests.ts'

const SEED = Number(process.env['SEED'] ?? 1)
/** `npm run test:all` also runs 64 members, which take minutes. */
const SIZES = (process.env['FLEET_SIZES'] ?? '16').split(',').map(Number)
/** Milliseconds of the shortage, and of the recovery. Requests are counted in windows of the latter length. */
const [SHORTAGE, RECOVERY] = [20_000, 5_000]
/** Cores for each member. A member needs a fiftieth of a core or more, without a rollout. */
const CORES = { normal: 1 / 4, short: 1 / 80 }
/** The processes that a rollout replaces at once. */
const REPLACED = 4
/** Milliseconds within which a write resolves in a healthy fleet. */
const NORMAL_WRITE = 250
/** The limit on the requests per write during the recovery, as a multiple of those in a healthy fleet. */
const BACKLOG_FACTOR = 1.5

/** Returns the requests of removals in each window of a period. */
async function traffic (fleet: Fleet, ms: number): Promise<number[]> {
  const counts: number[] = []
  while (counts.length < ms / RECOVERY) counts.push(await countRequests(() => fleet.wait(RECOVERY)))
  return counts
}

describe('a fleet that has too little CPU time for 20 s', () => {
  for (const size of SIZES) {
    for (const hasRollout of [false, true]) {
      const title = `of ${size} members${hasRollout ? ', in a rollout,' : ''}`
      it(`${title} sends no more meanwhile, and recovers in 5 s`, async function () {
        this.timeout(300_000)
        await Fleet.run(size, SEED, async fleet => {
          fleet.cores.count = CORES.normal * size
          const [healthy = 0] = await traffic(fleet, RECOVERY)
          const shortFrom = fleet.now
          fleet.cores.count = CORES.short * size
          const old = fleet.serving.slice(2, 2 + (hasRollout ? REPLACED : 0))
          const rollout = Promise.all(old.flatMap(node => [fleet.start(), fleet.stop(node)]))
          const counts = await traffic(fleet, SHORTAGE)
          fleet.cores.count = CORES.normal * size
          const [recovering = 0] = await traffic(fleet, RECOVERY)
          const recoveredAt = fleet.now
          await fleet.wait(1_000)
          const writes = fleet.callsIn('write', shortFrom, fleet.now)
          await Promise.all([fleet.wait(NORMAL_WRITE), rollout])

          const details = `seed ${SEED}: ${healthy}, and then ${counts.join(', ')}, and ${recovering} requests`
          expect(Math.max(...writes.map(({ took }) => took)), 'the shortage').to.be.above(1_000)
          expect(fleet.faults, details).to.deep.equal([])
          expect(Math.max(...counts), details).to.be.at.most(healthy)
          // writes come at random times, so their number differs between the windows
          const writesBefore = (end: number): number => fleet.callsIn('write', end - RECOVERY, end).length
          const factor = Math.min(2, BACKLOG_FACTOR * writesBefore(recoveredAt) / writesBefore(shortFrom))
          expect(recovering, details).to.be.at.most(factor * healthy)
          const late = writes.filter(({ dueAt, took }) => dueAt + took > Math.max(dueAt, recoveredAt) + NORMAL_WRITE)
          expect(late, details).to.deep.equal([])
        })
      })
    }
  }
})
