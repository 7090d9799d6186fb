// The program of the shop's processes.

import { openCache } from './caches.js'
import { Database } from './database.js'
import { createShop } from './shop.js'
import { runShop } from './workers.js'

await runShop(async settings => {
  const cache = await openCache(settings.cache, settings)
  return { cache, app: createShop(cache, new Database(settings.databaseUrl)) }
})
