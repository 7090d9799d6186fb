// Five real processes with replicas, under a load in Zipf's distribution: some are killed and replaced, one after the other, and neither readers nor the
// origin notice, nor is anything lost that was set. KILLS makes it longer.

import { expect } from 'chai'
import { randomUUID } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { now, staleReads, tell } from '../support/history.js'
import { KEYS, Origin } from '../support/origin.js'
import { SEED, seeded } from '../support/seeds.js'
import { until } from '../support/until.js'
import { Updates } from '../support/updates.js'
import { WorkerProcess, endWorkers } from '../support/worker-process.js'
import type { FailedRead } from '../support/history.js'

const KILLS = Number(process.env['KILLS'] ?? 2)
const READS_PER_SECOND = 100
/** Nobody changes these, so that each load of them is one too many; KEYS are updated all the while. */
const STEADY = Array.from({ length: 1_000 }, (_, i) => `k${1_000 + i}`)
/** Of what a killed process had, so much at most is loaded again, or lost. */
const PART = 0.005
/** There was no value. */
const isMiss = ({ error }: FailedRead): boolean => error.endsWith('answered undefined')

for (const isWithoutLoader of [false, true]) {
  describe(`five processes under load, with copies: 2${isWithoutLoader ? ' and without a loader' : ''}`, function () {
    this.timeout(180_000 + KILLS * 60_000)
    const loads: Array<{ key: string, at: number }> = []
    const ended: WorkerProcess[] = []
    let origin: Origin
    let cluster: string
    let workers: WorkerProcess[] = []

    before(async () => {
      cluster = randomUUID()
      origin = await Origin.start(key => { loads.push({ key, at: now() }); return undefined })
      await start(new WorkerProcess('p0'))
      await Promise.all([1, 2, 3, 4].map(i => start(new WorkerProcess(`p${i}`))))
      await Promise.all(workers.map(worker => worker.call('ready', 5)))
      if (isWithoutLoader) await until(fill, { what: 'a value of each key', timeout: 60_000 })
      await Promise.all(workers.map(ask))
      await Promise.all(workers.map(worker => worker.call('sweep')))
    })
    after(endWorkers)
    after(() => origin.stop())

    async function start (worker: WorkerProcess): Promise<void> {
      const { name } = worker
      const seeds = await Promise.all(workers.map(async other => (await other.call('addresses')).slice(0, 1)))
      await worker.call('start', { name, cluster, discovery: seeds.flat(), origin: origin.path, isWithoutLoader, group: { copies: 2 } })
      workers.push(worker)
    }

    function ask (worker: WorkerProcess): Promise<void> {
      return worker.call('startTraffic', { seed: SEED + Number(worker.name.slice(1)), perSecond: READS_PER_SECOND, keys: [...STEADY, ...KEYS], isZipf: true })
    }

    /** Sets what is not there: a process that is starved of the processor for seconds may drop what it has. @returns whether all was there */
    async function fill (): Promise<boolean> {
      const there = new Set((await Promise.all(workers.map(worker => worker.call('has', STEADY)))).flat())
      const missing = STEADY.filter(key => !there.has(key))
      await Promise.all(missing.map((key, i) => (workers[i % workers.length] as WorkerProcess).call('update', 'set', [key])))
      return missing.length === 0
    }

    /** @returns how many values the victim had, and those of them that were loaded after its death, or that somebody did not find any more */
    async function kill (victim: WorkerProcess): Promise<{ had: number, missed: string[], copiedIn: number }> {
      const had = new Set(await victim.call('has', STEADY))
      const begin = now()
      // beside other work on the machine, a member that has just joined may take more than a second to be sent what it is to have
      await until(() => victim.call('areCopied', [...had]), { what: 'a second copy of each value', timeout: 60_000 })
      const killedAt = now()
      await victim.kill()
      ended.push(victim)
      workers = workers.filter(worker => worker !== victim)
      await Promise.all(workers.map(worker => worker.call('sweep')))
      const lost = workers.flatMap(worker => worker.failures.filter(read => read.end > killedAt && had.has(read.key) && isMiss(read)))
      const again = loads.filter(({ key, at }) => at > killedAt && had.has(key))
      return { had: had.size, copiedIn: (killedAt - begin) / 1e6, missed: [...new Set([...lost, ...again].map(({ key }) => key))] }
    }

    it(`no get fails or is stale, and next to nothing is missed, when ${KILLS} are killed and replaced; seed ${SEED}`, async () => {
      const updates = new Updates(seeded(SEED), KEYS, isWithoutLoader ? ['set'] : undefined)
      const killed: Array<Awaited<ReturnType<typeof kill>>> = []
      for (let i = 0; i < KILLS; i++) {
        // some are under way when it dies
        const updating = updates.keepUp(workers, 3_000)
        await delay(1_000)
        if (isWithoutLoader) await until(fill, { what: 'a value of each key', timeout: 60_000 })
        const victim = workers[1] as WorkerProcess
        killed.push(await kill(victim))
        await updating
        const next = new WorkerProcess(victim.name)
        await start(next)
        await Promise.all(workers.map(worker => worker.call('ready', 5)))
        await ask(next)
      }
      await updates.settled()
      await Promise.all(workers.map(worker => worker.call('endTraffic')))
      const all = [...workers, ...ended]
      const reads = all.flatMap(worker => worker.reads)
      // who is starved of the processor is given up, and what it has is loaded again
      const givenUp = workers.flatMap(worker => worker.events.filter(({ event, name }) => event === 'member:fail' && !ended.some(victim => victim.name === name)))
      console.log(`    ${reads.length} reads, ${updates.done.length} updates; ${killed.map(({ had, missed }) => `${missed.length} of ${had}`).join(', ')} missed; all had second copies in ${Math.max(...killed.map(({ copiedIn }) => copiedIn)).toFixed(0)} ms; ${givenUp.length} times a live member was given up`)
      expect(staleReads(reads, updates.done).slice(0, 10).map(each => tell(each))).to.deep.equal([])
      expect(all.flatMap(worker => worker.failures).filter(read => !isWithoutLoader || !isMiss(read)).slice(0, 10)).to.deep.equal([])
      for (const { had, missed } of killed) {
        expect(had).to.be.greaterThan(100)
        expect(missed.length, missed.join()).to.be.at.most(had * PART)
      }
    })
  })
}
