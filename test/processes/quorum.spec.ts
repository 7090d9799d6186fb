// Five hosts with a quorum of three, which firewalls split under load. Needs root and nftables.

import { expect } from 'chai'
import { randomUUID } from 'node:crypto'
import { now, slowest, staleReads, tell } from '../support/history.ts'
import { leaveOut } from '../support/leave-out.ts'
import { Lan, firewallObstacle, obstacle, type Host } from '../support/namespaces.ts'
import { Origin } from '../support/origin.ts'
import { SEED, seeded } from '../support/seeds.ts'
import { until } from '../support/until.ts'
import { Updates } from '../support/updates.ts'
import { WorkerProcess, endWorkers } from '../support/worker-process.ts'

const READS_PER_SECOND = 100
/** A phase lasts until so many of the writes that began in it have ended as expected. */
const WRITES = 20

describe(`five hosts with a quorum of three, seed ${SEED}`, function () {
  this.timeout(150_000)
  const lan = new Lan('10.231.19')
  const updates = new Updates(seeded(SEED))
  let origin: Origin
  let hosts: Host[]
  let workers: WorkerProcess[]

  before(async function () {
    const reason = obstacle() ?? firewallObstacle()
    if (reason !== undefined) leaveOut(this, reason)
    const at = lan.addSwitch()
    hosts = Array.from({ length: 5 }, () => lan.addHost(at))
    origin = await Origin.start()
    workers = hosts.map(({ namespace }, i) => new WorkerProcess(`p${i}`, namespace))
    const discovery = hosts.map(({ address }) => `/ip4/${address}/tcp/4001`)
    const options = { cluster: randomUUID(), quorum: 3, discovery, origin: origin.path }
    await Promise.all(workers.map((worker, i) =>
      worker.call('start', { ...options, name: worker.name, listen: discovery.slice(i, i + 1) })))
    await Promise.all(workers.map(worker => worker.call('ready', workers.length)))
  })
  after(endWorkers)
  after(async () => {
    await origin?.stop()
    lan.remove()
  })

  /** Writes at all processes, until enough writes of `side` have resolved, or were rejected with `failure`. */
  async function writeUntil (side: readonly WorkerProcess[], failure?: string): Promise<void> {
    const from = now()
    await until(async () => {
      await updates.keepUp(workers, 100)
      return updates.done.filter(({ node, begin, error }) =>
        begin > from && error?.name === failure && side.some(({ name }) => name === node)).length >= WRITES
    }, { timeout: 60_000, what: `writes that end with ${failure ?? 'success'}` })
  }

  for (const verdict of ['drop', 'reject with tcp reset']) {
    for (const few of [1, 2]) {
      it(`fail no get and serve no removed value in a split of ${few}:${5 - few} by "${verdict}"`, async () => {
        const [minority, majority] = [workers.slice(0, few), workers.slice(few)]
        await Promise.all(workers.map((worker, i) =>
          worker.call('startTraffic', { seed: SEED + i, perSecond: READS_PER_SECOND })))
        await writeUntil(workers)
        const splitAt = now()
        const heal = lan.split(hosts.slice(0, few), hosts.slice(few), verdict)
        await writeUntil(majority)
        await writeUntil(minority, 'InvalidationIncompleteError')
        heal()
        await writeUntil(minority)
        await Promise.all(workers.map(worker => worker.call('ready', workers.length)))
        await updates.settled()
        await Promise.all(workers.map(worker => worker.call('sweep')))
        await Promise.all(workers.map(worker => worker.call('endTraffic')))

        const reads = workers.flatMap(worker => worker.reads.splice(0))
        console.log(`    ${reads.length} reads, the slowest in ${slowest(reads)} ms`)
        expect(staleReads(reads, updates.done).slice(0, 10).map(stale => tell(stale, splitAt))).to.deep.equal([])
        expect(workers.flatMap(worker => worker.failures).slice(0, 10)).to.deep.equal([])
      })
    }
  }
})
