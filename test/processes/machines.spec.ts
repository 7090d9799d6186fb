// Three machines of four real processes each, with second copies, under load: one machine is cut off and dies whole,
// and neither readers nor the origin notice. The machines are network namespaces, each with the id of a kernel of its
// own.

import { expect } from 'chai'
import { randomUUID } from 'node:crypto'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { now, staleReads, tell } from '../support/history.ts'
import { leaveOut } from '../support/leave-out.ts'
import { Lan, obstacle } from '../support/namespaces.ts'
import { KEYS, Origin } from '../support/origin.ts'
import { SEED, seeded } from '../support/seeds.ts'
import { until } from '../support/until.ts'
import { Updates } from '../support/updates.ts'
import { WorkerProcess, endWorkers } from '../support/worker-process.ts'

const PER_MACHINE = 4
/** Of each process: one in each lot. */
const READS_PER_SECOND = 100
/** Nobody changes these, so that each load of them is one too many; KEYS are updated all the while. */
const STEADY = Array.from({ length: 1_500 }, (_, i) => `k${1_000 + i}`)
/** Of what the dead machine had, so much at most is loaded again. */
const PART = 0.005
const FILLED_AT_ONCE = 50

interface Machine { namespace: string, address: string, bootId: string }

describe('three machines of four processes, with copies: 2', function () {
  this.timeout(300_000)
  const lan = new Lan('10.231.8')
  const loads: Array<{ key: string, at: number }> = []
  let folder: string | undefined
  let origin: Origin | undefined
  let machines: Machine[]
  let workers: WorkerProcess[]

  const machineOf = (name: string): string => name.slice(0, name.indexOf('-'))

  before(async function () {
    const reason = obstacle()
    if (reason !== undefined) leaveOut(this, reason)
    const ids = folder = await mkdtemp(join(tmpdir(), 'groupcache-'))
    const [first, second] = [lan.addSwitch(), lan.addSwitch()]
    machines = await Promise.all([first, first, second].map(async at => {
      const host = lan.addHost(at)
      const bootId = join(ids, host.namespace)
      await writeFile(bootId, randomUUID())
      return { ...host, bootId }
    }))
    const { path } = origin = await Origin.start(key => { loads.push({ key, at: now() }); return undefined })
    const cluster = randomUUID()
    const start = async (machine: number, i: number, discovery: string[]): Promise<WorkerProcess> => {
      const { namespace, address, bootId } = machines[machine] as Machine
      const worker = new WorkerProcess(`${machine}-${i}`, namespace, bootId)
      await worker.call('start', {
        name: worker.name,
        cluster,
        discovery,
        listen: [`/ip4/${address}/tcp/0`],
        origin: path,
        group: { copies: 2, hot: false }
      })
      return worker
    }
    const seed = await start(0, 0, [])
    const seeds = await seed.call('addresses')
    workers = [seed]
    // as many at a time as a small machine has processors for
    for (let i = 1; i < machines.length * PER_MACHINE; i += 2) {
      workers.push(
        ...(await Promise.all(
          [i, i + 1]
            .filter(each => each < machines.length * PER_MACHINE)
            .map(each => start(each % machines.length, Math.floor(each / machines.length), seeds))
        ))
      )
    }
    await until(
      async () =>
        (await Promise.all(workers.map(worker => worker.call('members')))).every(
          ({ length }) => length === workers.length
        ),
      { what: 'all members at each', timeout: 60_000 }
    )
  })
  after(endWorkers)
  after(async () => {
    lan.remove()
    await origin?.stop()
    if (folder !== undefined) await rm(folder, { recursive: true })
  })

  it(`survive the loss of a machine with no failed or stale get and few reloads; seed ${SEED}`, async () => {
    const [seed] = workers as [WorkerProcess]
    // A process that gets all keys at once, beside the traffic, may stall on a small machine. It then drops everything,
    // and takes nobody's second copies for 20 seconds.
    const all = [...STEADY, ...KEYS]
    for (let i = 0; i < all.length; i += FILLED_AT_ONCE) await seed.call('getAll', all.slice(i, i + FILLED_AT_ONCE))
    await Promise.all(
      workers.map((worker, i) =>
        worker.call('startTraffic', { seed: SEED + i, perSecond: READS_PER_SECOND, keys: all, isZipf: true })
      )
    )
    let uncopied = STEADY
    await until(async () => {
      // a value that came while its key went to another owner is kept nowhere
      await seed.call('getAll', uncopied)
      const located = await seed.call('located', uncopied)
      uncopied = uncopied.filter((_key, i) => {
        const { owner, seconds } = located[i] as { owner: string, seconds: string[] }
        return seconds.every(second => machineOf(second) === machineOf(owner))
      })
      return uncopied.length === 0
    }, { what: 'a second copy of each value on another machine', timeout: 60_000 })

    const [victims, others] = [
      workers.filter(({ name }) => machineOf(name) === '2'),
      workers.filter(({ name }) => machineOf(name) !== '2')
    ]
    const updates = new Updates(seeded(SEED), KEYS)
    const updating = updates.keepUp(others, 3_000)
    const had = new Set((await Promise.all(victims.map(victim => victim.call('has', STEADY)))).flat())
    const diedAt = now()
    lan.cut(1)
    await Promise.all(victims.map(victim => victim.kill()))
    // at one process of each machine, beside the callers everywhere
    const readAll = (): Promise<unknown> =>
      Promise.all(others.filter(({ name }) => name.endsWith('-0')).map(worker => worker.call('sweep')))
    // the silence that gets wait for, and what comes after it
    await readAll()
    await until(
      async () =>
        (await Promise.all(others.map(worker => worker.call('members')))).every(
          ({ length }) => length === others.length
        ),
      { what: 'the others among themselves', timeout: 60_000 }
    )
    await readAll()
    await updating
    await updates.settled()
    await Promise.all(others.map(worker => worker.call('endTraffic')))

    const again = new Set(loads.filter(({ key, at }) => at > diedAt && had.has(key)).map(({ key }) => key))
    const reads = workers.flatMap(worker => worker.reads)
    console.log(
      `    ${reads.length} reads, ${updates.done.length} updates; ${again.size} of ${had.size} values loaded again`
    )
    expect(staleReads(reads, updates.done).slice(0, 10).map(each => tell(each))).to.deep.equal([])
    expect(others.flatMap(worker => worker.failures).slice(0, 10)).to.deep.equal([])
    expect(had.size).to.be.greaterThan(300)
    expect(again.size, [...again].join()).to.be.at.most(had.size * PART)
  })
})
