// What one call costs through each interface, in a cluster of four processes and with Redis.

import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { Redis } from 'ioredis'
import { compile } from '../../scripts/compile-program.ts'
import { ID_STEP } from './catalogue.ts'
import { joinCluster } from './cluster.ts'
import { compare, costTable, type Costs, type Round } from './costs.ts'
import { forAll, operations, type Operation } from './operations.ts'
import { groupcacheSide, redisSide, type Side } from './side.ts'
import type { Order } from './interfaces-server.ts'

export interface Plan { readonly only: RegExp, readonly rounds: number, readonly scale: number }

const MEMBERS = 4
/** Milliseconds after a join from which a set of a new key needs no broadcast. */
const SETTLED_AFTER = 32_000

export async function measureInterfaces ({ only, rounds, scale }: Plan, redisPort: number): Promise<string> {
  const program = await compile(new URL('./interfaces-server.ts', import.meta.url))
  const cache = await joinCluster()
  const redis = new Redis(redisPort, '127.0.0.1')
  const args = [String(cache.multiaddrs[0]), String(scale)]
  const others = Array.from({ length: MEMBERS - 1 }, () => fork(program, args, { execArgv: [] }))
  try {
    const started = Promise.all(others.map(answerOf))
    const [ours, theirs] = [await groupcacheSide(cache, scale), redisSide(redis, scale)]
    await Promise.all([started, cache.ready({ members: MEMBERS })])
    const settledAt = performance.now() + SETTLED_AFTER
    let firstId = 0
    const roundOf = (side: Side, operation: Operation): Round => async () => {
      const { name, calls, run, prepare, isPreparedHere, sets } = operation
      const ids = Array.from({ length: calls }, (_, i) => firstId + i * ID_STEP)
      firstId += calls * ID_STEP
      // a clear would make the following sets more expensive
      if (sets !== true) await side.clear()
      if (prepare !== undefined && side === ours && isPreparedHere !== true) {
        const other = others[0] as ChildProcess
        other.send({ operation: name, ids } satisfies Order)
        await answerOf(other)
      } else if (prepare !== undefined) await forAll(side, prepare, ids)
      return () => forAll(side, run, ids)
    }
    const rows = new Map<string, Costs>()
    for (const operation of operations(scale).filter(({ name }) => only.test(name))) {
      console.error(`${operation.name} …`)
      if (operation.sets === true) await sleep(Math.max(0, settledAt - performance.now()))
      const sides = [roundOf(ours, operation), roundOf(theirs, operation)] as const
      rows.set(operation.name, await compare(sides, rounds, operation.calls))
    }
    return costTable('Redis', rows)
  } finally {
    for (const other of others) other.kill('SIGKILL')
    redis.disconnect()
    await cache.stop()
  }
}

async function answerOf (child: ChildProcess): Promise<void> {
  const done = new AbortController()
  const ended = once(child, 'exit', done).then(([code, signal]) => {
    throw new Error(`a member ended with ${String(code ?? signal)}`)
  })
  await Promise.race([once(child, 'message'), ended]).finally(() => { done.abort() })
}
