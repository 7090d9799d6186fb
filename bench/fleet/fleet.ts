// Starts the processes of a fleet with one cache, and takes them through the phases of one workload.

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { ServerProcess } from '../contestants/server-process.ts'
import { BENTOCACHE_URL } from '../service/find-bentocache.ts'
import { freePort } from '../suite/free-port.ts'
import { delayed } from './delay.ts'
import { PROCESSES, TICK, WORKLOADS } from './workloads.ts'
import type { Contender, Order, Setup } from './fleet-server.ts'
import type { Outcome, Phase, Workload, WorkloadName } from './workloads.ts'
import type { ChildProcess } from 'node:child_process'

export interface Trial {
  /** The compiled fleet-server.ts, in a temporary folder. */
  program: string
  workload: WorkloadName
  contender: Contender
  /** The length of each phase, and of the warm-up. */
  seconds: number
}

/** @returns the outcome of each phase */
export async function runTrial ({ program, workload, contender, seconds }: Trial): Promise<Outcome[]> {
  const { delay, phases }: Workload = WORKLOADS[workload]
  const reachedAt = async (port: number): Promise<number> => delay === undefined ? port : delayed(port, delay)
  const redis = contender.cache === 'groupcache' ? undefined : new ServerProcess('redis')
  let children: ChildProcess[] = []
  try {
    const ports = await Promise.all(Array.from({ length: PROCESSES }, freePort))
    const common: Omit<Setup, 'index' | 'port'> = {
      ...contender,
      workload,
      database: `${program}.rows`,
      cluster: `fleet-${process.pid}`,
      addresses: (await Promise.all(ports.map(reachedAt))).map(port => `127.0.0.1:${port}`),
      redisPort: redis === undefined ? 0 : await reachedAt(Number(await redis.ask({}))),
      bentocacheUrl: BENTOCACHE_URL
    }
    await writeFile(common.database, '')
    children = ports.map((port, index) => fork(program, [JSON.stringify({ ...common, port, index })], { execArgv: [] }))
    const ended = Promise.race(children.map(child => once(child, 'exit'))).then(([code, signal]) => {
      throw new Error(`a process with ${contender.cache} ended with ${String(code ?? signal)}`)
    })
    return await Promise.race([runPhases(children, phases, seconds * 1_000 / TICK), ended])
  } finally {
    for (const child of children) child.kill('SIGKILL')
    await redis?.end()
  }
}

async function runPhases (children: ChildProcess[], phases: Phase[], ticks: number): Promise<Outcome[]> {
  const askAll = <T> (orderOf: (index: number) => Order): Promise<T[]> => Promise.all(children.map(async (child, i) => {
    child.send(orderOf(i))
    return (await once(child, 'message'))[0] as T
  }))
  await Promise.all(children.map(child => once(child, 'message')))
  await askAll(() => ({ type: 'run', firstTick: 0, ticks, block: undefined }))

  const outcomes: Outcome[] = []
  for (const { block } of phases) {
    const firstTick = (outcomes.length + 1) * ticks
    const written = await askAll<number[]>(i => ({ type: 'run', firstTick, ticks, block: i === 0 ? block : undefined }))
    const parts = await askAll<Outcome>(() => ({ type: 'report', written: written.flat() }))
    const timesOf = (kind: keyof Outcome['times']): number[] => parts.flatMap(part => part.times[kind])
    outcomes.push({
      times: { get: timesOf('get'), list: timesOf('list'), remove: timesOf('remove') },
      loaded: parts.reduce((sum, part) => sum + part.loaded, 0),
      stale: parts.flatMap(part => part.stale)
    })
  }
  return outcomes
}
