// Starts a fleet with one cache, and takes it through the phases: idle, warm-up, steady, blocked and killed.

import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { ServerProcess } from '../contestants/server-process.ts'
import { processorTime } from '../suite/processor-time.ts'
import { figuresOf, type Cost, type Figures, type Request } from './figures.ts'
import { packetsSent } from './packets.ts'
import type { Order, Setup } from './aside-server.ts'

export interface Contender extends Pick<Setup, 'cache' | 'options'> {
  title: string
  /** This many further processes keep the values, and the fleet consists of their clients. */
  stores?: number
}

export interface Trial {
  /** The compiled aside-server.ts, in a temporary folder. */
  program: string
  contender: Contender
  size: number
  rate: number
  seconds: number
  warmUp: number
}

/** Milliseconds for which a process is blocked, and the lengths of the phases that begin with a fault. */
const BLOCK = 3_000
const LENGTHS = { blocked: 5_000, recovery: 2_000, killed: 7_000 }

export async function runTrial (trial: Trial): Promise<Figures> {
  const { program, contender: { cache, options, stores = 0 }, size, rate } = trial
  const redis = cache === 'Redis' ? new ServerProcess('redis') : undefined
  const children: ChildProcess[] = []
  let onCrash: (err: Error) => void
  const crashed = new Promise<never>((_resolve, reject) => { onCrash = reject })
  try {
    const redisPort = redis === undefined ? 0 : Number(await redis.ask({}))
    const members = stores + size
    const start = async (index: number, seed?: string): Promise<string> => {
      const role = index < stores ? 'store' : stores > 0 ? 'client' : 'member'
      const setup: Setup = { cache, ...options && { options }, role, index, members, seed, redisPort, rate }
      const child = children[index] = fork(program, [JSON.stringify(setup)], { execArgv: [] })
      child.on('exit', (code, signal) => {
        if (!child.killed) onCrash(new Error(`a process with ${cache} ended with ${String(code ?? signal)}`))
      })
      return (await once(child, 'message'))[0] as string
    }
    const run = async (): Promise<Figures> => {
      const seed = await start(0)
      await Promise.all(Array.from({ length: members - 1 }, (_, i) => start(i + 1, seed)))
      await askAll(children, { type: 'ready' })
      return runPhases(children.slice(stores), trial)
    }
    return await Promise.race([run(), crashed])
  } finally {
    await Promise.all([...children.map(kill), redis?.end()])
  }
}

async function runPhases (fleet: readonly ChildProcess[], { seconds, warmUp }: Trial): Promise<Figures> {
  const [others, victim] = [fleet.slice(0, -1), fleet.slice(-1)]
  const run = (some: readonly ChildProcess[], length: number, blockFor = 0): Promise<unknown> =>
    askAll(some, { type: 'run', length, blockFor })
  const report = (some: readonly ChildProcess[]): Promise<Request[]> => askAll(some, { type: 'report' })

  await sleep(warmUp * 1_000 / 3)
  const idle = await costOf(() => sleep(warmUp * 1_000 / 6))
  await run(fleet, warmUp * 1_000 / 2)
  const unmeasured = [await report(fleet)]

  const busy = await costOf(() => run(fleet, seconds * 1_000))
  const steady = await report(fleet)

  await Promise.all([run(victim, LENGTHS.blocked, BLOCK), run(others, LENGTHS.blocked)])
  const blocked = await report(others)
  await run(fleet, LENGTHS.recovery)
  unmeasured.push(await report(fleet))

  await Promise.all([...victim.map(kill), run(others, LENGTHS.killed)])
  return figuresOf({ idle, busy, steady, blocked, killed: await report(others), unmeasured: unmeasured.flat() })
}

async function askAll (children: readonly ChildProcess[], order: Order): Promise<Request[]> {
  const answers = await Promise.all(children.map(async child => {
    child.send(order)
    return (await once(child, 'message'))[0] as Request[]
  }))
  return answers.flat()
}

/** What all processes spend during `work`, including Redis and stores. */
async function costOf (work: () => Promise<unknown>): Promise<Cost> {
  const read = (): Cost => ({ time: performance.now(), cpu: processorTime()?.there ?? NaN, packets: packetsSent() })
  const before = read()
  await work()
  const after = read()
  return { time: after.time - before.time, cpu: after.cpu - before.cpu, packets: after.packets - before.packets }
}

async function kill (child: ChildProcess): Promise<void> {
  if (child.exitCode === null && child.signalCode === null && child.kill('SIGKILL')) await once(child, 'exit')
}
