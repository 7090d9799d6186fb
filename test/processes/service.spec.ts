// A deploy of a whole service, as npm run bench -- service measures it: what its visitors notice.

import { expect } from 'chai'
import { constants } from 'node:os'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { MissingError } from '../../bench/contestants/contestant.ts'
import { during, throughput } from '../../bench/service/plan.ts'
import { WITH_LOADERS, WORKERS, openShops } from '../../bench/service/shops.ts'
import { leaveOut } from '../support/leave-out.ts'
import { SEEDS } from '../support/seeds.ts'
import type { RunningShop } from '../../bench/service/running-shop.ts'
import type { Shops } from '../../bench/service/shops.ts'

const SEED = SEEDS.at(-1) as number
// A swap is the time that this machine takes to replace a worker of the same shop without a cache. A load that is the
// same on all machines would leave a fast one idle, and overload a slow one.
const REQUESTS_PER_SWAP = 100
// Real visitors do not wait for the shop's CPU. These would, and would then send all their overdue requests at once.
const SHOP = { ...WITH_LOADERS, settings: { workers: WORKERS, priority: constants.priority.PRIORITY_BELOW_NORMAL } }

describe('a web shop whose four workers are replaced while it has visitors', function () {
  this.timeout(240_000)
  let opened: Shops | undefined

  before(async function () {
    opened = await openShops(['no cache', 'groupcache'], SEED, SHOP).catch((err: unknown) => {
      if (!(err instanceof MissingError)) throw err
      return leaveOut(this, err.message)
    })
  })
  after(() => opened?.end())

  it(`fails almost no request, and shows no stale cart; seed ${SEED}`, async () => {
    const { shops, queries } = opened as Shops
    const [uncached, shop] = shops as [RunningShop, RunningShop]
    const swap = await uncached.replace(WORKERS) / WORKERS
    await throughput([shop], queries, { requests: 4_000, seconds: 60 })
    // visitors that pause for over 300 ms miss their last use of a connection, and then find it closed
    const delays = monitorEventLoopDelay()
    delays.enable()
    const { failed, retried, stale } = await during(shop, REQUESTS_PER_SWAP / swap * 1_000, () => shop.replace(WORKERS))
    delays.disable()
    expect(stale).to.equal(0)
    expect(failed + retried, `${failed} failed; the visitors paused for ${Math.round(delays.max / 1e6)} ms`)
      .to.be.at.most(5)
  })
})
