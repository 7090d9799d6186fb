// A deploy of a whole service, as npm run bench -- service measures it: what its visitors notice.

import { expect } from 'chai'
import { MissingError } from '../../bench/contestants/contestant.js'
import { during, throughput } from '../../bench/service/plan.js'
import { WORKERS, openShops } from '../../bench/service/shops.js'
import { leaveOut } from '../support/leave-out.js'
import { SEED } from '../support/seeds.js'
import type { RunningShop } from '../../bench/service/running-shop.js'
import type { Shops } from '../../bench/service/shops.js'

// Time is counted in swaps: what it takes on this machine to replace a worker of the same shop without a cache. A load that is the same on all machines
// leaves a quick one idle, and buries a slow one.
const REQUESTS_PER_SWAP = 100
const MOST_SWAPS = 2

describe('a web shop whose four workers are replaced while it has visitors', function () {
  this.timeout(240_000)
  let opened: Shops | undefined

  before(async function () {
    opened = await openShops(['no cache', 'groupcache'], SEED).catch((err: unknown) => {
      if (!(err instanceof MissingError)) throw err
      return leaveOut(this, err.message)
    })
  })
  after(() => opened?.end())

  it(`keeps its p99 below ${MOST_SWAPS} swaps of a worker without a cache, fails almost no request, and shows no stale cart; seed ${SEED}`, async () => {
    const { shops, queries } = opened as Shops
    const [uncached, shop] = shops as [RunningShop, RunningShop]
    const swap = await uncached.replaceAll() / WORKERS
    await throughput([shop], queries, { requests: 4_000, seconds: 60 })
    const { duration, p99, failed, retried, stale } = await during(shop, REQUESTS_PER_SWAP / swap * 1_000, () => shop.replaceAll())
    console.log(`    a swap takes ${swap.toFixed(0)} ms; replaced after ${duration.toFixed(0)} ms; p99 ${p99.toFixed(0)} ms, ${failed} failed, ${retried} retried`)
    expect(stale).to.equal(0)
    expect(failed + retried).to.be.at.most(5)
    expect(p99).to.be.below(MOST_SWAPS * swap)
  })
})
