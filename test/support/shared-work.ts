// Queues and batchers that run one caller's work in the async context of another, as fastq and DataLoader do.
// test/package/frameworks/contexts.spec.ts uses the real packages.

import { sleep } from './virtual-time.ts'

/** Returns a function that runs a task once fewer than `limit` are running, in the context of the one that ended. */
export function createQueue (limit: number): <T>(task: () => Promise<T>) => Promise<T> {
  const waiting: Array<() => Promise<void>> = []
  let running = 0
  async function drain (): Promise<void> {
    running++
    for (let job; (job = waiting.shift()) !== undefined;) await job()
    running--
  }
  return task => new Promise((resolve, reject) => {
    waiting.push(() => task().then(resolve, reject))
    if (running < limit) void drain()
  })
}

/** Returns a function whose tasks within 2 ms all run in the context of the first. */
export function createBatcher (): <T>(task: () => Promise<T>) => Promise<T> {
  const batch: Array<() => void> = []
  return task => new Promise(resolve => {
    if (batch.push(() => { resolve(task()) }) > 1) return
    void sleep(2).then(() => { for (const call of batch.splice(0)) call() })
  })
}
