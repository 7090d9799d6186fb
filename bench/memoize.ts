// The CPU time of a hit of a memoized function, compared with a get from memory.
//
//   node --import tsx bench/memoize.ts

import { createGroupcache } from '../src/index.js'

const CALLS = 50_000
const ROUNDS = 15
const IDS = 1_000

const cache = await createGroupcache({ discovery: [], listen: [] })
const row = (): object => ({ id: 7, name: 'Kettle', cents: 2_900 })
const group = cache.group('group', { load: row })
const byId = cache.memoize('byId', (_id: number) => row())
const quote = cache.memoize('quote', (_id: number, _count: number, _currency: string) => row())
const list = cache.memoize('list', (_filter: { category: string, page: number }) => row())
const keys = Array.from({ length: IDS }, (_, id) => String(id))

const calls: Record<string, (id: number) => Promise<unknown>> = {
  'get(key)': id => group.get(keys[id] as string),
  'get(JSON.stringify([id, 3, "USD"]))': id => group.get(JSON.stringify([id, 3, 'USD'])),
  'byId(id)': id => byId(id),
  'quote(id, 3, "USD")': id => quote(id, 3, 'USD'),
  'get(JSON.stringify({ category, page }))': page => group.get(JSON.stringify({ category: 'kitchen', page })),
  'list({ category, page })': page => list({ category: 'kitchen', page })
}

// the calls take turns and the fastest round counts, so that other load on the machine distorts little
const fastest: Record<string, number> = {}
for (let round = 0; round < ROUNDS; round++) {
  for (const [name, call] of Object.entries(calls)) {
    const start = process.cpuUsage()
    for (let i = 0; i < CALLS; i++) await call(i % IDS)
    const { user, system } = process.cpuUsage(start)
    fastest[name] = Math.min(fastest[name] ?? Infinity, (user + system) * 1_000 / CALLS)
    await new Promise(resolve => setImmediate(resolve))
  }
}
for (const [name, ns] of Object.entries(fastest)) {
  console.log(`${name}: ${ns.toFixed(0)} ns, ${(ns / (fastest['get(key)'] as number)).toFixed(2)} gets`)
}
await cache.stop()
