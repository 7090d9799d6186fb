// The program of the shop's processes.

import { openCache } from './caches.ts'
import { Database } from './database.ts'
import { createShop } from './shop.ts'
import { runShop } from './workers.ts'

await runShop(async settings => {
  const cache = await openCache(settings.cache, settings)
  return { cache, app: createShop(cache, new Database(settings.databaseUrl)) }
})
