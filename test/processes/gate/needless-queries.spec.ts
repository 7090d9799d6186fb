// Three real processes read the same keys, while writes name some of them, or none.
//
// Guarantee: No query without a reason

import { expect } from 'chai'
import { randomUUID } from 'node:crypto'
import { KEYS, Origin, tagOf } from '../../support/origin.ts'
import { endWorkers, startWorkers, type WorkerProcess } from '../../support/worker-process.ts'

describe('three processes in front of a database', function () {
  this.timeout(120_000)
  let origin: Origin
  let onRead = (): Promise<void> | undefined => undefined

  before(async () => { origin = await Origin.start(() => onRead()) })
  after(endWorkers)
  after(() => origin.stop())

  it('load a key again only after a write has named the key or its tag', async () => {
    const workers = await startWorkers(3, {
      cluster: randomUUID(),
      discovery: 'host',
      origin: origin.path,
      isSteady: true,
      // a busy machine must not pass for a frozen owner
      group: { hedge: false }
    })
    const [a, b, c] = workers as [WorkerProcess, WorkerProcess, WorkerProcess]
    const removeOthers = (): Promise<unknown> =>
      Promise.all([a.call('remove', 'other'), b.call('removeByTag', 'other')])
    const readAll = (): Promise<unknown> => Promise.all(workers.map(worker => worker.call('getMany', KEYS)))
    const expected: string[] = []
    async function expectNewLoads (keys: readonly string[], when: string): Promise<void> {
      await readAll()
      await readAll()
      expected.push(...keys)
      const loads = await Promise.all(workers.map(worker => worker.call('loads')))
      expect(loads.flat(), when).to.have.members(expected)
    }

    // each of the first loads is in progress during removals that do not name it
    onRead = async () => { await removeOthers() }
    await expectNewLoads(KEYS, 'at first')
    onRead = () => undefined
    await Promise.all([removeOthers(), readAll()])
    await expectNewLoads([], 'after writes of other keys and tags')
    await a.call('remove', 'k0')
    await expectNewLoads(['k0'], 'after the removal of a key')
    await b.call('removeByTag', 't1')
    await expectNewLoads(KEYS.filter(key => tagOf(key) === 't1'), 'after the removal of a tag')
    await c.call('set', 'k2', 'new')
    await expectNewLoads([], 'after a set')
  })
})
