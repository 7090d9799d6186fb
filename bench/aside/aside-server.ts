// One process of the fleet. It makes requests at random times while its parent asks for that, and records each of them.

import { setTimeout as sleep } from 'node:timers/promises'
import { generator } from '../zipf.ts'
import type { GroupOptions } from 'groupcache'
import type { Request } from './figures.ts'

export interface Setup {
  cache: 'groupcache' | 'Redis'
  options?: Pick<GroupOptions<unknown>, 'maxBytes' | 'hot'>
  role: 'member' | 'client' | 'store'
  index: number
  /** The number of processes, including stores. */
  members: number
  /** The address of the first process, unless this is the one. */
  seed: string | undefined
  redisPort: number
  rate: number
}

/** Times are in milliseconds. */
export type Order = { type: 'ready' } | { type: 'run', length: number, blockFor: number } | { type: 'report' }

interface Row { fill: string, text: string }

interface Cache {
  address: string
  ready (): Promise<unknown>
  get (key: string): Promise<Row | undefined>
  set (key: string, row: Row): Promise<unknown>
  delete (key: string): Promise<unknown>
}

const TTL = 10_000
const QUERY_TIME = 2
const TEXT = 'row '.repeat(50)
const DELETE_SHARE = 0.05
/** As with sticky sessions, this share of the requests is for keys that no other process reads. */
const STICKY_SHARE = 0.75
/** The number of keys that all processes read, and of those that each one has for itself. */
const KEYS = 256

process.on('disconnect', () => process.exit())
const setup = JSON.parse(process.argv[2] as string) as Setup
// similar seeds would begin with similar numbers
const random = generator(Math.imul(setup.index + 1, 0x9e3779b1))
const requests: Request[] = []
let fills = 0

/** Milliseconds on a clock that all processes of a machine share. */
function now (): number {
  return Number(process.hrtime.bigint()) / 1e6
}

async function openRedis (): Promise<Cache> {
  const { Redis } = await import('ioredis')
  const redis = new Redis({ host: '127.0.0.1', port: setup.redisPort, enableAutoPipelining: true })
  return {
    address: '',
    ready: () => redis.ping(),
    get: key => redis.get(key).then(text => text === null ? undefined : JSON.parse(text) as Row),
    set: (key, row) => redis.set(key, JSON.stringify(row), 'PX', TTL),
    delete: key => redis.del(key)
  }
}

async function openGroupcache (): Promise<Cache> {
  const { bootstrap, createGroupcache } = await import('groupcache')
  const { role, index, members, seed, options } = setup
  const cache = await createGroupcache({
    cluster: 'aside',
    name: `${role}-${index}`,
    secret: 'the secret of a benchmark',
    listen: role === 'client' ? [] : ['127.0.0.1:0'],
    discovery: seed === undefined ? [] : [bootstrap([seed])],
    log: false,
    ...role === 'client' && { weight: 0 },
    ...role === 'store' && { store: true, maxBytes: '64MB' }
  })
  // a store gets no requests, and takes the group's settings from its clients
  const rows = role === 'store' ? undefined : cache.group<Row>('rows', { ttl: TTL, ...options })
  return {
    address: String(cache.multiaddrs[0]),
    ready: () => cache.ready({ members }),
    get: async key => rows?.get(key),
    set: async (key, row) => rows?.set(key, row),
    delete: async key => rows?.remove(key)
  }
}

const cache = await (setup.cache === 'Redis' ? openRedis() : openGroupcache())

async function readOrFill (key: string): Promise<Pick<Request, 'outcome' | 'fill'>> {
  const row = await cache.get(key)
  if (row !== undefined) return { outcome: 'hit', fill: row.fill }
  const fill = `${setup.index} ${fills++}`
  await sleep(QUERY_TIME)
  await cache.set(key, { fill, text: TEXT })
  return { outcome: 'filled', fill }
}

async function request (due: number): Promise<void> {
  const scope = random() < STICKY_SHARE ? setup.index : 'all'
  // half of the requests are for an eighth of the keys
  const key = `${scope}:${Math.floor(KEYS * random() ** 3)}`
  const began = now()
  let result: Pick<Request, 'outcome' | 'fill'> = { outcome: 'deleted' }
  try {
    if (random() < DELETE_SHARE) await cache.delete(key)
    else result = await readOrFill(key)
  } catch (err) {
    console.error(`a request of process ${setup.index} failed: ${String(err)}`)
    result = { outcome: 'failed' }
  }
  requests.push({ key, due: Math.min(due, began), began, ended: now(), ...result })
}

/** Requests arrive as a Poisson process, however long the earlier ones take. */
async function run (length: number, blockFor: number): Promise<void> {
  const gap = (): number => -Math.log(1 - random()) * 1_000 / setup.rate
  const start = now()
  const running: Array<Promise<void>> = []
  // this blocks the event loop without taking a core from the others
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, blockFor)
  for (let due = start + gap(); due < start + length; due += gap()) {
    const left = due - now()
    if (left > 0) await sleep(left)
    running.push(request(due))
  }
  await Promise.all(running)
}

async function answer (order: Order): Promise<Request[]> {
  if (order.type === 'report') return requests.splice(0)
  await (order.type === 'ready' ? cache.ready() : run(order.length, order.blockFor))
  return []
}

process.on('message', (order: Order) => { void answer(order).then(result => process.send?.(result)) })
process.send?.(cache.address)
