// Controls one shop: its processes and its visitors.

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { timeOfAll } from '../suite/processor-time.ts'
import type { ChildProcess } from 'node:child_process'
import type { Target, Traffic } from './traffic.ts'
import type { Done, Order, ShopSettings } from './workers.ts'

export class RunningShop {
  readonly visitors: Traffic
  readonly #child: ChildProcess
  readonly #cacheServer: number | undefined

  private constructor (child: ChildProcess, visitors: Traffic, cacheServer: number | undefined) {
    this.#child = child
    this.visitors = visitors
    this.#cacheServer = cacheServer
  }

  /**
   * Resolves when all workers accept requests.
   *
   * @param program - shop-server.ts, compiled
   * @param cacheServer - the pid of the process that runs the shop's Redis, if it has one
   */
  static async start (
    program: string,
    settings: ShopSettings,
    traffic: (target: Target) => Traffic,
    cacheServer?: number
  ): Promise<RunningShop> {
    const child = fork(program, { execArgv: [], env: { ...process.env, NODE_ENV: 'production' } })
    const { port } = await ask(child, { start: settings })
    return new RunningShop(child, traffic({ name: settings.cluster, port, workers: settings.workers }), cacheServer)
  }

  /**
   * Replaces that many workers, one at a time.
   * @param release - stands for changed code
   * @returns the duration in milliseconds
   */
  replace (count: number, release?: string): Promise<number> {
    return this.#timed({ replace: count, release })
  }

  /** Kills a worker. @returns milliseconds until its replacement listens */
  killOne (): Promise<number> {
    return this.#timed('kill one')
  }

  /** What the workers have reported with `process.send`, including those that have ended. */
  async notes (): Promise<string[]> {
    return (await ask(this.#child, 'report')).notes
  }

  /** Milliseconds of CPU time of its workers, including ended ones, and of its cache server. NaN except on Linux. */
  cpuTime (): number {
    return timeOfAll(this.#child.pid as number) + (this.#cacheServer === undefined ? 0 : timeOfAll(this.#cacheServer))
  }

  async end (): Promise<void> {
    await this.visitors.close()
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return
    const ended = once(this.#child, 'exit')
    this.#child.disconnect()
    await ended
  }

  async #timed (order: Order): Promise<number> {
    const began = performance.now()
    await ask(this.#child, order)
    return performance.now() - began
  }
}

/** One order at a time. */
async function ask (child: ChildProcess, order: Order): Promise<Done> {
  const over = new AbortController()
  try {
    child.send(order)
    return await Promise.race([
      once(child, 'message', { signal: over.signal }).then(([done]) => done as Done),
      once(child, 'exit', { signal: over.signal }).then(([code, signal]) => {
        throw new Error(`a shop ended with ${String(signal ?? code)}`)
      })
    ])
  } finally {
    over.abort()
  }
}
