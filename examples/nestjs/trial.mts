// Runs the service under PM2, compares its responses with those of a process without the cache, and reloads it under
// traffic. PostgreSQL and PM2's home are temporary, so yours are not touched.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { mkdtemp, readFile, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { promisify } from 'node:util'
import pg from 'pg'
import { startPrivatePostgres } from '../../scripts/private-postgres.ts'
import { freePort } from '../free-ports.ts'

const PRODUCTS = 200
/** Only the products up to this id are changed. */
const CHANGED = 10
const RELOADS = 3
const CLIENTS = 6

const postgres = await startPrivatePostgres()
const home = await mkdtemp(join(tmpdir(), 'pm2-'))
const [port, plainPort] = [await freePort(), await freePort()]
const env = {
  ...process.env,
  PM2_HOME: home,
  PM2_DISABLE_VERSION_CHECK: 'true',
  PM2_DISCRETE_MODE: 'true',
  DATABASE_URL: postgres.url,
  CACHE_SECRET: randomUUID(),
  PORT: `${port}`
}
let resent = 0

try {
  await createTables()
  await pm2('start dist/main.js --name plain', { CACHE: 'off', PORT: `${plainPort}` })
  // workers inherit the environment of the command that has started PM2's daemon
  await pm2('start ecosystem.config.js', { CACHE: 'on' })
  await Promise.all([port, plainPort].map(untilListening))
  await compareResponses()
  await reloadUnderTraffic()
} finally {
  await pm2('kill')
  await postgres.stop()
  await rm(home, { recursive: true, force: true })
}

async function pm2 (command: string, more = {}): Promise<void> {
  await promisify(execFile)('pm2', command.split(' '), { env: { ...env, ...more }, timeout: 120_000 })
}

async function createTables (): Promise<void> {
  const client = new pg.Client(postgres.url)
  await client.connect()
  await client.query(`
    create table seller (id serial primary key, name text, "passwordHash" text);
    create table product (
      id serial primary key, name text, cents int, "createdAt" timestamp default now(), "sellerId" int references seller
    );
    insert into seller values (1, 'Tea & Co', 'not for clients');
    insert into product (name, cents, "sellerId") select 'Tea ' || i, i % 7, 1 from generate_series(1, ${PRODUCTS}) i`)
  await client.end()
}

/** The status, headers and body of a response, without the time. */
async function responseOf (port: number, path: string): Promise<unknown[]> {
  const response = await fetch(`http://127.0.0.1:${port}/products${path}`, { headers: { connection: 'close' } })
  return [response.status, [...response.headers].filter(([name]) => name !== 'date'), await response.text()]
}

async function untilListening (port: number): Promise<void> {
  const signal = AbortSignal.timeout(60_000)
  while (!await responseOf(port, '').then(() => true, () => false)) await setTimeout(200, undefined, { signal })
}

async function compareResponses (): Promise<void> {
  // the last three fail: in the service, in the database, and in validation
  const paths = ['/7', '', '?sort=cents&skip=5', '/average-price', '/999', '/99999999999', '?sort=passwordHash']
  for (const path of paths) {
    // new connections go to the workers in turn, so this covers a miss, remote hits and local hits
    for (let i = 0; i < 6; i++) assert.deepEqual(await responseOf(port, path), await responseOf(plainPort, path))
  }
  console.log(`${paths.length} kinds of responses are byte for byte the same with and without the cache`)
}

async function request (id: number, init?: RequestInit): Promise<string> {
  const send = (): Promise<Response> => fetch(`http://127.0.0.1:${port}/products/${id}`, init)
  const response = await send().catch(err => {
    // any server that stops may close an idle connection just as a request is sent. Load balancers send it again
    if (!['UND_ERR_SOCKET', 'ECONNRESET'].includes(err.cause?.code)) throw err
    resent++
    return send()
  })
  assert.equal(response.status, 200)
  return response.text()
}

/** Reads TypeORM's query log. A `findOne` with a relation sends two statements, of which the first is counted. */
async function productQueries (): Promise<Array<{ id: number, pid: number }>> {
  const files = await readdir(join(home, 'logs'))
  const logs = await Promise.all(files.map(file => readFile(join(home, 'logs', file), 'utf8')))
  return [...logs.join().matchAll(/DISTINCT.*\/\* product (\d+) for (\d+) /g)]
    .map(([, id, pid]) => ({ id: Number(id), pid: Number(pid) }))
}

async function reloadUnderTraffic (): Promise<void> {
  for (let id = 1; id <= PRODUCTS; id++) await request(id)
  /** The last price of each product whose write was acknowledged. Prices only rise. */
  const written = new Map<number, number>()
  let [reads, stale, cents, isOver] = [0, 0, 100, false]

  async function read (): Promise<void> {
    const id = 1 + Math.floor(Math.random() * (reads++ % 2 === 0 ? CHANGED : PRODUCTS))
    const least = written.get(id) ?? 0
    if (JSON.parse(await request(id)).cents < least) stale++
  }

  async function write (): Promise<void> {
    const id = 1 + ++cents % CHANGED
    const body = JSON.stringify({ cents })
    await request(id, { method: 'PATCH', headers: { 'content-type': 'application/json' }, body })
    written.set(id, cents)
  }

  async function repeat (action: () => Promise<void>, pause: number): Promise<void> {
    while (!isOver) await action().then(() => setTimeout(pause))
  }

  async function reload (): Promise<void> {
    for (let i = 0; i < RELOADS && !isOver; i++) await pm2('reload shop')
    isOver = true
  }

  // PM2 writes the workers' output in order, so the log is complete when it has answered
  await pm2('ping')
  const earlier = await productQueries()
  const before = earlier.filter(({ id }) => id > CHANGED).length
  assert(before >= PRODUCTS - CHANGED)
  // fetch keeps its connections alive
  await Promise.all([reload(), repeat(write, 200), ...Array.from({ length: CLIENTS }, () => repeat(read, 40))])
    .finally(() => { isOver = true })
  for (let id = 1; id <= PRODUCTS; id++) await request(id)
  await pm2('ping')
  const log = await readFile(join(home, 'pm2.log'), 'utf8')
  const killed = log.split('SIGKILL').length - 1
  // the log shows how long each worker took to start and to stop
  if (killed > 0) console.error(log.replace(/^.*failed to kill.*\n/gm, ''))
  const unchanged = (await productQueries()).filter(({ id }) => id > CHANGED)
  console.log(`${RELOADS} reloads: ${killed} workers killed, ${stale} of ${reads} reads stale`)
  console.log(`${unchanged.length - before} queries for unchanged rows`)
  console.log(`${resent} requests met a closing connection, and were sent again`)
}
