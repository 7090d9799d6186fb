// What the programs in this folder share: two members, a pool, and a way to report.

import { bootstrap, createGroupcache } from 'groupcache'
import pg from 'pg'

export const [url, variant] = process.argv.slice(2)
export const [OLD, NEW] = [100, 200]
export const IDS = Array.from({ length: 20 }, (_, i) => i + 1)
export const pool = new pg.Pool({ connectionString: url })

const warnings = new Set()
process.removeAllListeners('warning').on('warning', ({ name, code }) => {
  if (name === 'GroupcacheWarning') warnings.add(code)
})

await pool.query(`
  drop table if exists products;
  create table products (id integer primary key, cents integer not null);
  insert into products select id, ${OLD} from generate_series(1, ${IDS.length}) as id`)

export const start = (discovery, options = { context: 'none' }) =>
  createGroupcache({ cluster: 'shop', listen: ['127.0.0.1:0'], discovery, log: false, ...options })
export const cache = await start([])
export const members = [cache, await start([bootstrap([String(cache.multiaddrs[0])])])]
await Promise.all(members.map(member => member.ready({ members: 2 })))

export async function priceOf (id, client = pool) {
  return (await client.query('select cents from products where id = $1', [id])).rows[0].cents
}

export const declined = new Error('the card was declined')
export const unlessDeclined = err => { if (err !== declined) throw err }

/** Prints the distinct values of each list, and the codes of the cache's warnings, and ends the process. */
export async function report (lists) {
  // a warning is emitted a tick later
  await new Promise(resolve => setImmediate(resolve))
  const distinct = Object.entries(lists).map(([name, list]) => [name, [...new Set(list)]])
  console.log(JSON.stringify({ ...Object.fromEntries(distinct), warnings: [...warnings] }))
  process.exit()
}
