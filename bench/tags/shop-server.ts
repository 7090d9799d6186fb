// The program of the shop's processes.

import { Database } from '../service/database.js'
import { runShop, type ShopSettings } from '../service/workers.js'
import { withBentocache, withGroupcache } from './caches.js'
import { createShop } from './shop.js'

export interface Switches { verify: number, forgetsRemoval: boolean }

await runShop(async (settings: ShopSettings & Switches) => {
  const cache = settings.cache === 'groupcache'
    ? await withGroupcache(settings, settings.verify, settings.workers)
    : await withBentocache(settings)
  return { cache, app: createShop(cache, new Database(settings.databaseUrl), settings.forgetsRemoval) }
})
