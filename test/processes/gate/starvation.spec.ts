// A machine gives its processes almost no CPU time for a while, as a noisy neighbour or swapping does.

import { expect } from 'chai'
import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { WorkerProcess, endWorkers } from '../../support/worker-process.ts'

const SIZE = 8
const KEYS = Array.from({ length: 200 }, (_, i) => `key-${i}`)
/** Milliseconds for which all processes are stopped, and for which they run in between. Some stops outlast a lease. */
const [STOPS, RUN] = [[3_000, 6_000, 3_000, 6_000], 30]
/** Milliseconds in which pings are counted, before and after the shortage. */
const WINDOW = 3_000

describe(`${SIZE} processes that are starved of CPU time`, function () {
  this.timeout(120_000)
  const workers: WorkerProcess[] = []
  after(endWorkers)

  const sum = (counts: readonly number[]): number => counts.reduce((a, b) => a + b)
  async function count (): Promise<{ pings: number, closed: number, loads: number }> {
    const upkeep = await Promise.all(workers.map(worker => worker.call('upkeep')))
    const loads = await Promise.all(workers.map(async worker => (await worker.call('loads')).length))
    const total = (what: 'pings' | 'closed'): number => sum(upkeep.map(each => each[what]))
    return { pings: total('pings'), closed: total('closed'), loads: sum(loads) }
  }

  /** Resolves when each process has removed a key of its own, and has read all others. */
  const work = (): Promise<unknown> => Promise.all(workers.flatMap(worker =>
    [worker.call('remove', worker.name), worker.call('getMany', KEYS)]))

  it('keep their connections and their values, and send at most twice as many pings afterwards', async () => {
    const cluster = randomUUID()
    workers.push(...Array.from({ length: SIZE }, (_, i) => new WorkerProcess(`p${i}`)))
    const [first, ...rest] = workers as [WorkerProcess, ...WorkerProcess[]]
    const discovery = await first.call('start', { name: first.name, cluster, discovery: [] })
    await Promise.all(rest.map(worker => worker.call('start', { name: worker.name, cluster, discovery })))
    await Promise.all(workers.map(worker => worker.call('ready', SIZE)))
    await work()
    const start = await count()
    await Promise.all([work(), sleep(WINDOW)])
    const healthy = await count()

    const calls: Array<Promise<unknown>> = []
    for (const ms of STOPS) {
      calls.push(work())
      await sleep(RUN)
      for (const worker of workers) worker.signal('SIGSTOP')
      await sleep(ms)
      for (const worker of workers) worker.signal('SIGCONT')
    }
    await Promise.all(calls)
    // each wake costs a ping for each peer, so only a window with the same length and work is comparable
    const woken = await count()
    await Promise.all([work(), sleep(WINDOW)])
    const recovered = await count()

    expect(recovered).to.include({ closed: healthy.closed, loads: healthy.loads })
    expect(recovered.pings - woken.pings).to.be.at.most(2 * (healthy.pings - start.pings))
  })
})
