// A deploy of a whole service, as npm run bench -- service measures it: what its visitors notice.

import { expect } from 'chai'
import { MissingError } from '../../bench/contestants/contestant.js'
import { SHORT, measure } from '../../bench/service/plan.js'
import { WORKERS, openShops } from '../../bench/service/shops.js'
import { leaveOut } from '../support/leave-out.js'
import { SEEDS } from '../support/seeds.js'
import type { RunningShop } from '../../bench/service/running-shop.js'
import type { Shops } from '../../bench/service/shops.js'

const SEED = SEEDS.at(-1) as number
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

  it(`answers 99 of 100 within the time of ${MOST_SWAPS} swaps of a worker without a cache, fails next to none, and shows no old cart; seed ${SEED}`, async () => {
    const { shops, queries } = opened as Shops
    const swap = await (shops.get('no cache') as RunningShop).replaceAll() / WORKERS
    const plan = { ...SHORT, rate: REQUESTS_PER_SWAP / swap * 1_000 }
    const figures = (await measure(new Map([['groupcache', shops.get('groupcache') as RunningShop]]), queries, plan, () => {})).get('groupcache')
    console.log(`    a swap takes ${swap.toFixed(0)} ms; replaced after ${figures?.replaced.toFixed(0)} ms; 99th percentile ${figures?.replacedP99.toFixed(0)} ms, ${figures?.replacedFailed} failed`)
    expect(figures?.stale).to.equal(0)
    expect(figures?.replacedP99).to.be.below(MOST_SWAPS * swap)
    expect(figures?.replacedFailed).to.be.at.most(5)
  })
})
