// The program of the shop's processes.

import { Database } from '../service/database.ts'
import { runShop, type ShopSettings } from '../service/workers.ts'
import { withBentocache, withGroupcache } from './caches.ts'
import { createShop } from './shop.ts'

export interface Switches { verify: number, forgetsRemoval: boolean }

await runShop(async (settings: ShopSettings & Switches) => {
  const cache = settings.cache === 'groupcache'
    ? await withGroupcache(settings, settings.verify, settings.workers)
    : await withBentocache(settings)
  return { cache, app: createShop(cache, new Database(settings.databaseUrl), settings.forgetsRemoval) }
})
