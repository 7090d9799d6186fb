// Writes that nobody awaits, in three real processes. A worker begins its calls in the order in which they are sent.
//
// Guarantee: Writes take effect at once and in order

import { expect } from 'chai'
import { randomUUID } from 'node:crypto'
import { rejection } from '../../support/thrown.ts'
import { until } from '../../support/until.ts'
import { endWorkers, startWorkers, type WorkerProcess } from '../../support/worker-process.ts'

/** Milliseconds after which a frozen process is declared dead. No test lasts that long. */
const SILENCE = 60_000

describe('among three processes,', function () {
  this.timeout(120_000)
  let workers: WorkerProcess[]
  let a: WorkerProcess, b: WorkerProcess, c: WorkerProcess

  beforeEach(async () => {
    workers = await startWorkers(3, {
      cluster: randomUUID(),
      discovery: 'host',
      isWithoutLoader: true,
      isSteady: true,
      membership: { preset: 'local', suspicionMin: SILENCE, suspicionMax: SILENCE }
    })
    ;[a, b, c] = workers as [WorkerProcess, WorkerProcess, WorkerProcess]
    // each process has heard of the group of each other
    await Promise.all(workers.map(worker => worker.call('remove', 'other')))
  })
  afterEach(endWorkers)

  async function keyOf (owner: WorkerProcess): Promise<string> {
    for (let i = 0; ; i++) if (await owner.call('owner', `key-${i}`) === owner.name) return `key-${i}`
  }
  const everywhere = (key: string): Promise<unknown[]> => Promise.all(workers.map(worker => worker.call('get', key)))

  it('a process sees its own writes at once, and the last one holds in all', async () => {
    for (const owner of workers) {
      const key = await keyOf(owner)
      const writes = [a.call('set', key, 'first'), a.call('set', key, 'second')]
      expect(await a.call('get', key), `a key of ${owner.name}`).to.equal('second')
      writes.push(a.call('set', key, 'third'), a.call('remove', key))
      expect(await a.call('get', key), `a key of ${owner.name}`).to.equal(undefined)
      writes.push(a.call('remove', key), a.call('set', key, 'last'))
      await Promise.all(writes)
      expect(await everywhere(key), `a key of ${owner.name}`).to.deep.equal(['last', 'last', 'last'])
    }
  })

  it('a removal does not wait behind a set that waits for a frozen process', async () => {
    const key = await keyOf(b)
    await a.call('set', key, 'old')
    await everywhere(key)
    c.signal('SIGSTOP')
    let isSet = false
    const set = a.call('set', key, 'new').then(() => { isSet = true })
    await until(async () => await b.call('get', key) !== 'old', { what: 'the set at the owner' })
    const removal = a.call('remove', key)
    await until(async () => await b.call('get', key) === undefined, { what: 'the removal at the owner' })
    expect(isSet).to.equal(false)
    c.signal('SIGCONT')
    await Promise.all([set, removal])
    expect(await everywhere(key)).to.deep.equal([undefined, undefined, undefined])
  })

  it('a set that was aborted stores no value when its frozen owner wakes', async () => {
    const key = await keyOf(c)
    c.signal('SIGSTOP')
    expect((await rejection(a.call('set', key, 'late', 50))).message).to.match(/timeout/i)
    c.signal('SIGCONT')
    // a process's writes take effect in order, so the set has ended when a later one has
    await a.call('set', 'other', 'later')
    expect(await everywhere(key)).to.deep.equal([undefined, undefined, undefined])
  })
})
