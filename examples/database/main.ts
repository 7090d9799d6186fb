// For each ORM: starts three processes of the shop, writes 100 times while clients read, and counts stale reads.

import { fork } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import pg from 'pg'
import { startPrivatePostgres } from '../../scripts/private-postgres.ts'
import { PAGE_SIZE } from './shop.ts'
import type { Product } from './shop.ts'
import type { GroupcacheStats } from 'groupcache'

const PRODUCTS = 25
const WRITES = 100
/** Every tenth write adds a product; the others raise a price. */
const ADDED = WRITES / 10
const CLIENTS = 8

const categoryOf = (id: number): string => id % 2 === 0 ? 'books' : 'games'

async function request<T> (url: string, method = 'GET', body?: object): Promise<T> {
  const response = await fetch(url, {
    method,
    body: JSON.stringify(body),
    headers: { 'content-type': 'application/json' }
  })
  if (!response.ok) throw new Error(`${method} ${url}: ${await response.text()}`)
  return await response.json() as T
}

/**
 * Reads a product as a row, in a list and in a quote. Prices only rise, so a lower one is stale.
 *
 * @param least - the price that was acknowledged before these reads began; 0 if the product did not exist
 * @returns for each read, whether it was stale
 */
async function readThreeWays (url: string, id: number, least: number): Promise<boolean[]> {
  const [row, page, quote] = await Promise.all([
    request<Product | null>(`${url}/products/${id}`),
    request<Product[]>(`${url}/products?category=${categoryOf(id)}&after=${id - 1 - (id - 1) % (2 * PAGE_SIZE)}`),
    request<{ total: number } | null>(`${url}/quotes/${id}?count=4&currency=USD`)
  ])
  const prices = [row?.cents, page.find(each => each.id === id)?.cents, quote === null ? 0 : quote.total / (4 * 1.25)]
  return prices.map((cents = 0) => cents < least)
}

async function writeUnderLoad (urls: string[]): Promise<{ reads: number, stale: number }> {
  const prices = new Map(Array.from({ length: PRODUCTS }, (_, i) => [i + 1, 100]))
  const counts = { reads: 0, stale: 0 }
  const check = async (url: string, id: number): Promise<void> => {
    for (const isStale of await readThreeWays(url, id, prices.get(id) ?? 0)) {
      counts.reads++
      if (isStale) counts.stale++
    }
  }
  const done = new AbortController()
  const read = async (url: string): Promise<void> => {
    while (!done.signal.aborted) await check(url, 1 + randomInt(PRODUCTS + ADDED))
  }
  const write = async (): Promise<void> => {
    for (let i = 1; i <= WRITES; i++) {
      const [url, cents] = [urls[i % urls.length], 100 + i]
      const id = 1 + (i % 10 === 0 ? prices.size : randomInt(prices.size))
      if (prices.has(id)) await request(`${url}/products/${id}`, 'PUT', { cents })
      else await request(`${url}/products`, 'POST', { id, category: categoryOf(id), cents })
      prices.set(id, cents)
      await Promise.all(urls.map(each => check(each, id)))
    }
  }
  const clients = Array.from({ length: CLIENTS }, (_, i) => read(urls[i % urls.length]))
  await Promise.all([write().finally(() => { done.abort() }), ...clients])
  return counts
}

async function run (orm: string, url: string): Promise<void> {
  const db = new pg.Client(url)
  await db.connect()
  await db.query(`
    drop table if exists products;
    create table products (id integer primary key, category text not null, cents integer not null);
    insert into products
      select id, case when id % 2 = 0 then 'books' else 'games' end, 100 from generate_series(1, ${PRODUCTS}) as id`)
  await db.end()

  const env = { ...process.env, ORM: orm, DATABASE_URL: url, CLUSTER: `shop ${process.pid}` }
  const servers = [1, 2, 3].map(() => fork(new URL('server.ts', import.meta.url), { env }))
  const exits = servers.map(server => once(server, 'exit'))
  try {
    const started = Promise.all(servers.map(async server => (await once(server, 'message'))[0] as string))
    const urls = await Promise.race([started, Promise.race(exits).then(() => { throw new Error('a process ended') })])
    const { reads, stale } = await writeUnderLoad(urls)
    const stats = await Promise.all(urls.map(each => request<GroupcacheStats>(`${each}/stats`)))
    const queries = stats.reduce((sum, { groups }) => sum + groups.product.loads + groups.page.loads, 0)
    console.log(`${orm}: 3 processes, ${WRITES} writes, ${reads} reads, ${queries} queries for them, ${stale} stale`)
  } finally {
    for (const server of servers) if (server.connected) server.disconnect()
    await Promise.all(exits)
  }
}

const postgres = await startPrivatePostgres()
try {
  for (const orm of ['Drizzle', 'Prisma']) await run(orm, postgres.url)
} finally {
  await postgres.stop()
}
