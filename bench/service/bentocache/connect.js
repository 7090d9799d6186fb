// Sets up bentocache for several processes: memory as the first tier, Redis as the second, and a bus for removals.

import { BentoCache, bentostore } from 'bentocache'
import { memoryDriver } from 'bentocache/drivers/memory'
import { redisBusDriver, redisDriver } from 'bentocache/drivers/redis'

export function connect (connection) {
  const tiers = bentostore()
    .useL1Layer(memoryDriver({ maxItems: 200_000 }))
    .useL2Layer(redisDriver({ connection }))
    .useBus(redisBusDriver({ connection }))
  return new BentoCache({ default: 'tiers', stores: { tiers } })
}
