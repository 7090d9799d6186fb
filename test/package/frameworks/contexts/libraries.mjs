// The libraries that the manual names. Pages read their cached rows through one, which all of them share, and then each
// row changes. A library keeps the async context if each page has inherited the tag of its own row.

import { defineContract, postgres15, postgresDriver } from '@prisma/orm-postgres/contract-builder'
import postgres from '@prisma/orm-postgres/runtime'
import { Mutex } from 'async-mutex'
import Bottleneck from 'bottleneck'
import DataLoader from 'dataloader'
import fastq from 'fastq'
import { createPool } from 'generic-pool'
import knex from 'knex'
import { AsyncResource } from 'node:async_hooks'
import { EventEmitter, once } from 'node:events'
import pLimit4 from 'p-limit-4'
import pLimit5 from 'p-limit-5'
import pLimit6 from 'p-limit-6'
import pLimit7 from 'p-limit-7'
import PQueue from 'p-queue'
import PQueue9 from 'p-queue-9'
import pg from 'pg'
import { IDS, cache, priceOf, report, url, variant } from './shop.mjs'

const smallPool = () => new pg.Pool({ connectionString: url, max: 1 })

/** Each returns a function that runs a task through the library. */
const LIBRARIES = {
  'pg with await': (pool = smallPool()) => async task => {
    const client = await pool.connect()
    await client.query('select 1')
    return task().finally(() => client.release())
  },
  knex () {
    const db = knex({ client: 'pg', connection: url, pool: { min: 0, max: 1 } })
    return task => db.transaction(trx => trx('products').first().then(task))
  },
  Prisma () {
    const requiredCapabilities = [...postgres15, ...postgresDriver]
    const contract = defineContract({ requiredCapabilities }, ({ field, model, type }) => {
      const fields = { id: field.column(type.Int()).id() }
      return { models: { Product: model('Product', { fields }).sql({ table: 'products' }) } }
    })
    const db = postgres({ contract, pg: smallPool() })
    return task => db.transaction(tx => tx.orm.public.Product.first({ id: 1 }).then(task))
  },
  'async-mutex': (mutex = new Mutex()) => task => mutex.runExclusive(task),
  'generic-pool': (pool = createPool({ create: () => ({}), destroy () {} }, { max: 1 })) => task => pool.use(task),
  'p-limit 5': () => pLimit5(1),
  'p-limit 6': () => pLimit6(1),
  'p-limit 7': () => pLimit7(1),
  'p-queue 10': (queue = new PQueue({ concurrency: 1 })) => task => queue.add(task),
  'p-limit 4': () => pLimit4(1),
  DataLoader: (loader = new DataLoader(tasks => Promise.all(tasks.map(task => task())))) => task => loader.load(task),
  'p-queue 9': (queue = new PQueue9({ concurrency: 1 })) => task => queue.add(task),
  fastq: (queue = fastq.promise(task => task(), 1)) => task => queue.push(task),
  Bottleneck: (limiter = new Bottleneck({ maxConcurrent: 1 })) => task => limiter.schedule(task),
  "pg's callbacks": (pool = smallPool()) => task => new Promise((resolve, reject) => {
    pool.query('select 1', err => err ? reject(err) : resolve(task()))
  })
}

const tags = (_value, id) => [`product:${id}`]
const price = cache.memoize('price', id => priceOf(id), { tags })
const bind = variant === 'bound' ? task => AsyncResource.bind(task) : task => task
const seen = { keep: [], lose: [] }

for (const [name, create] of Object.entries(LIBRARIES)) {
  const through = create()
  const events = new EventEmitter()
  const allRead = once(events, 'all read')
  let reads = 0
  const page = cache.memoize(name, async id => {
    const cents = await through(bind(() => price(id)))
    // no page ends before the last read, so nothing shows that a context was lost
    if (++reads === IDS.length) events.emit('all read')
    return allRead.then(() => cents)
  }, variant === 'own tags' ? { tags } : {})
  await Promise.all(IDS.map(id => page(id)))
  let outdated = 0
  for (const id of IDS) {
    await cache.removeByTag(`product:${id}`)
    if (await page.group.has(page.key(id))) outdated++
  }
  seen[outdated === 0 ? 'keep' : 'lose'].push(name)
}
await report(seen)
