// The feed of `groupcache/postgres` in several processes, on a model of the database and the cluster.

import { expect } from 'chai'
import { SEED } from '../../support/seeds.ts'
import {
  simulateHandOver, simulateLargeFleet, simulateOverlappingFaults, simulateQuietMigration, simulateSingleFaults,
  simulateSlowCluster
} from '../../support/feed-sim/simulate.ts'

/** SEED=n repeats one run, and SEEDS=n makes so many. */
const SEEDS = process.env['SEED'] === undefined
  ? Array.from({ length: 2 * Number(process.env['SEEDS'] ?? 20) }, (_, index) => SEED + index)
  : [Number(process.env['SEED'])]

describe('the simulation of a PostgreSQL feed', function () {
  this.timeout(30_000 + 2_000 * SEEDS.length)

  for (const [title, simulate] of [
    ['keeps all results through any single fault of a listener', simulateSingleFaults],
    ['keeps all results if both listeners stop and their successor is blocked', simulateHandOver],
    ['has one leader in a slow cluster, whose back-off delays no db.write', simulateSlowCluster],
    ['serves nothing outdated after a migration and a deploy while nobody writes', simulateQuietMigration],
    ['serves nothing outdated and settles again when faults overlap', simulateOverlappingFaults]
  ] as const) {
    it(title, async () => {
      for (const seed of SEEDS) {
        const { violations, trace, syncs } = await simulate(seed)
        expect(violations, [`SEED=${seed}`, ...trace].join('\n')).to.deep.equal([])
        expect(syncs, `the calls of sync with SEED=${seed}`).to.be.greaterThan(0)
      }
    })
  }

  it('sends few messages in a large fleet: with many commits, during a hand-over, and without a proof', async () => {
    const { violations, trace } = await simulateLargeFleet(SEED)
    expect(violations, [`SEED=${SEED}`, ...trace].join('\n')).to.deep.equal([])
  })

  it('repeats a run for the same seed', async () => {
    expect(await simulateOverlappingFaults(SEED)).to.deep.equal(await simulateOverlappingFaults(SEED))
  })
})
