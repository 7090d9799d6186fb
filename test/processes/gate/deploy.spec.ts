// Deploys: real processes that restart one after the other, while all the others are asked for values.
//
// Guarantee: A result is used only by the code that made it

import { expect } from 'chai'
import { randomUUID } from 'node:crypto'
import { until } from '../../support/until.ts'
import { WorkerProcess, endWorkers, startWorkers } from '../../support/worker-process.ts'
import type { WorkerOptions } from '../../support/worker-process.ts'

const KEYS = Array.from({ length: 400 }, (_, i) => `key-${i}`)
/** Of the keys, so many at most are loaded again by a change. */
const PART = 0.05

describe('a cluster of processes', function () {
  this.timeout(180_000)
  let options: WorkerOptions
  let workers: WorkerProcess[]
  const failures: string[] = []
  let loads: string[] = []

  beforeEach(() => {
    options = { cluster: randomUUID(), discovery: 'host', loadDelay: 5, isSteady: true, handOver: { timeout: 60_000 } }
    loads = []
    failures.length = 0
  })
  afterEach(endWorkers)

  async function begin (count: number): Promise<void> {
    workers = await startWorkers(count, options)
    await Promise.all(KEYS.map((key, i) => (workers[i % count] as WorkerProcess).call('get', key)))
    await Promise.all(workers.map(worker => worker.call('hammer', KEYS)))
  }

  /** Nobody asks it any more, then it goes. */
  async function leave (worker: WorkerProcess): Promise<void> {
    failures.push(...await worker.call('endHammer'))
    await worker.call('stop')
    loads.push(...await worker.call('loads'))
    await worker.kill()
    workers = workers.filter(other => other !== worker)
  }

  async function join (name: string): Promise<void> {
    const worker = new WorkerProcess(name)
    await worker.call('start', { name, ...options })
    workers.push(worker)
    await Promise.all(workers.map(each => each.call('ready', workers.length)))
    await worker.call('hammer', KEYS)
  }

  async function end (): Promise<void> {
    const before = await Promise.all(workers.map(worker => worker.call('hammered')))
    await until(
      async () =>
        (await Promise.all(workers.map(worker => worker.call('hammered')))).every(
          (made, i) => made - (before[i] as number) >= KEYS.length
        ),
      { timeout: 60_000, what: 'gets of all keys everywhere' }
    )
    for (const worker of workers) {
      failures.push(...await worker.call('endHammer'))
      loads.push(...await worker.call('loads'))
    }
  }

  it('fails no get and reloads at most 5 % of its keys in a rolling restart', async () => {
    await begin(5)
    for (const { name } of [...workers]) {
      await leave(workers.find(worker => worker.name === name) as WorkerProcess)
      await join(name)
    }
    await end()
    expect(failures).to.deep.equal([])
    expect(loads.length, loads.join()).to.be.at.most(KEYS.length * PART)
  })

  it('keeps the values of a process that gets SIGTERM', async () => {
    await begin(2)
    const [stays, ends] = workers as [WorkerProcess, WorkerProcess]
    await ends.call('endHammer')
    await ends.call('stopOnSignals')
    expect(await ends.terminate()).to.equal('SIGTERM')
    workers = [stays]
    await end()
    expect([failures, loads]).to.deep.equal([[], []])
    expect(stays.events.map(({ event, name }) => `${event} ${name}`))
      .to.include(`member:leave ${ends.name}`).and.not.include(`member:fail ${ends.name}`)
  })
})
