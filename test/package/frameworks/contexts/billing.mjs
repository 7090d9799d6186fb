// Runs the service of docs/tenants-and-transactions.md in two processes, and asks both for the unpaid invoices.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { pool, report, url } from './shop.mjs'

await pool.query(`
  create table invoice (id integer primary key, tenant text not null, cents integer not null, paid integer not null);
  insert into invoice values (1, 'acme', 100, 0), (2, 'acme', 100, 0), (3, 'bolt', 100, 0)`)

async function startServer () {
  const probe = createServer().listen(0, '127.0.0.1')
  await once(probe, 'listening')
  const { port } = probe.address()
  await once(probe.close(), 'close')
  const env = { ...process.env, PORT: port, DATABASE_URL: url }
  const child = spawn(process.execPath, ['server.js'], { env, timeout: 90_000 })
  process.on('exit', () => child.kill())
  const printed = text(child.stderr)
  const ask = (path, method) => fetch(`http://127.0.0.1:${port}/${path}`, { method })
  while (!await ask('').then(() => true, () => false)) {
    if (child.exitCode !== null) throw new Error(await printed)
    await sleep(100)
  }
  return { child, printed, ask }
}

// the second is ready only when it has met the first
const servers = [await startServer(), await startServer()]
const unpaid = (before = '') => Promise.all(servers.map(async ({ ask }) =>
  `${before}${await (await ask('acme/unpaid')).json()} ${await (await ask('bolt/unpaid')).json()}`))
const pay = async cents => unpaid(`${(await servers[1].ask(`acme/pay/1/${cents}`, 'POST')).status} `)

const first = await unpaid()
// no write has the tag of this change, so only a cached result can hide it
await pool.query("update invoice set paid = cents where tenant = 'bolt'")
const seen = { first, cached: await unpaid(), afterRollback: await pay(101), afterCommit: await pay(100) }
for (const { child } of servers) child.kill()
const printed = (await Promise.all(servers.map(({ printed }) => printed))).join().match(/GROUPCACHE_\w+/g) ?? []
await report({ ...seen, printed })
