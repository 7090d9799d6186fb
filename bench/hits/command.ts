// The command `npm run bench -- hits`: a hot value, from a memoized function and from node-redis' client-side cache.

import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { MissingError } from '../contestants/contestant.ts'
import { catalogue } from '../interfaces/catalogue.ts'
import { joinCluster } from '../interfaces/cluster.ts'
import { runCalls } from '../interfaces/command.ts'
import { compare, costTable, type Costs, type Round } from '../interfaces/costs.ts'
import type { Plan } from '../interfaces/interfaces.ts'

interface Client {
  get (key: string): Promise<string>
  set (key: string, text: string): Promise<unknown>
  destroy (): void
}

const CONNECT = new URL('./node-redis/connect.js', import.meta.url)
const HOT_KEYS = 20
const CALLS = [['One row', 100_000], ['50 rows', 4_000], ['500 rows', 400]] as const

export function runHits (args: string[]): Promise<void> {
  return runCalls(measureHits, args)
}

async function measureHits ({ only, rounds, scale }: Plan, redisPort: number): Promise<string> {
  if (!existsSync(new URL('node_modules', CONNECT))) {
    throw new MissingError('no node-redis; run: npm install --prefix bench/hits/node-redis')
  }
  const { connect } = await import(CONNECT.href) as { connect: (port: number) => Promise<Client> }
  const [redis, cache] = [await connect(redisPort), await joinCluster()]
  try {
    const rows = new Map<string, Costs>()
    for (const [name, calls] of CALLS.filter(([name]) => only.test(name))) {
      const { make, idOf } = catalogue(scale)[name]
      for (let id = 0; id < HOT_KEYS; id++) await redis.set(`${name}:${id}`, JSON.stringify(make(id)))
      const roundOf = (read: (id: number) => Promise<unknown>): Round => async () => {
        assert.equal(idOf(await read(1)), 1)
        return async () => { for (let call = 0; call < calls; call++) await read(call % HOT_KEYS) }
      }
      const ours = roundOf(cache.memoize(name, make))
      const theirs = roundOf(async id => JSON.parse(await redis.get(`${name}:${id}`)) as unknown)
      rows.set(name, await compare([ours, theirs], rounds, calls))
    }
    return costTable('node-redis', rows)
  } finally {
    redis.destroy()
    await cache.stop()
  }
}
