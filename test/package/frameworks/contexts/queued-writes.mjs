// Each transaction waits for a busy pool or a queue, which then runs it in the async context of another request.

import { AsyncResource } from 'node:async_hooks'
import fastq from 'fastq'
import pg from 'pg'
import { IDS, NEW, cache, declined, members, pool, priceOf, report, unlessDeclined, url, variant } from './shop.mjs'

const isBound = variant.endsWith('bound')
const bind = isBound ? task => AsyncResource.bind(task) : task => task
const queue = fastq.promise(task => task(), 2)
const small = new pg.Pool({ connectionString: url, max: 2 })

const withClient = variant.startsWith('fastq')
  ? work => queue.push(bind(async () => {
    const client = await pool.connect()
    return work(client).finally(() => client.release())
  }))
  : work => new Promise((resolve, reject) => small.connect(bind((err, client, release) => {
    if (err) reject(err)
    else work(client).finally(release).then(resolve, reject)
  })))

const write = work => cache.write(() => withClient(async client => {
  await client.query('begin')
  try {
    await work(client)
    await client.query('commit')
  } catch (err) {
    await client.query('rollback')
    throw err
  }
}))

const prices = members.map(member => member.group('prices', { load: id => priceOf(id) }))
const totals = members.map(member => member.group('totals', {}))
const keyed = members.map(member => member.memoize('keyed', priceOf, { key: id => String(id) }))
const update = (client, id) => client.query('update products set cents = $2 where id = $1', [id, NEW])
const seen = { afterRollback: [], afterCommit: [] }

/** @param ahead - the requests that have the connections first */
async function run (ids, ahead) {
  await Promise.all([ahead(), ...ids.map(async id => {
    await write(async client => {
      await update(client, id)
      await totals[0].getOrSet(String(id), () => priceOf(id, client))
      await keyed[0](id, client)
      throw declined
    }).catch(unlessDeclined)
    seen.afterRollback.push(await totals[1].getOrSet(String(id), () => priceOf(id)), await keyed[1](id))
  })])
  await Promise.all([ahead(), ...ids.map(async id => {
    await write(async client => {
      await update(client, id)
      await prices[0].remove(String(id))
      await prices[1].get(String(id))
    })
    seen.afterCommit.push(await prices[1].get(String(id)))
  })])
}

await run(IDS.slice(0, 10), () => {})
// nothing shows that a job has the context of a request without a write, so only a bound one is safe there
const plainRequests = () => Promise.all([1, 2].map(() => withClient(client => client.query('select 1'))))
if (isBound) await run(IDS.slice(10), plainRequests)
await report(seen)
