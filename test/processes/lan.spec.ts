// Real mDNS between hosts of a LAN: network namespaces on a bridge, made and removed here. Needs root.

import { expect } from 'chai'
import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { Lan, obstacle } from '../support/namespaces.ts'
import { until } from '../support/until.ts'
import { WorkerProcess, endWorkers } from '../support/worker-process.ts'
import { leaveOut } from '../support/leave-out.ts'
import type { Host } from '../support/namespaces.ts'

describe('three hosts on a LAN', function () {
  this.timeout(300_000)
  const lan = new Lan('10.231.7')
  let hosts: Host[]
  let workers: WorkerProcess[]

  async function startAll (): Promise<void> {
    const cluster = randomUUID()
    workers = hosts.map(({ namespace }) => new WorkerProcess(namespace, namespace))
    await Promise.all(workers.map((worker, index) => worker.call('start', {
      name: worker.name,
      cluster,
      discovery: 'mdns',
      listen: [`/ip4/${hosts[index]?.address}/tcp/0`],
      loadDelay: 50,
      isSteady: true
    })))
    await Promise.all(workers.map(worker => worker.call('ready', 3)))
  }

  before(function () {
    const reason = obstacle()
    if (reason !== undefined) leaveOut(this, reason)
    const [first, second] = [lan.addSwitch(), lan.addSwitch()]
    hosts = [first, first, second].map(at => lan.addHost(at))
  })
  after(() => { lan.remove() })
  afterEach(endWorkers)

  it('find each other by mDNS, load each key once, and drop a killed member', async () => {
    await startAll()
    for (let i = 0; i < 10; i++) {
      const answers = await Promise.all(workers.map(worker => worker.call('getTimes', `key-${i}`, 100)))
      expect(new Set(answers.flat()).size).to.equal(1)
    }
    const loads = (await Promise.all(workers.map(worker => worker.call('loads')))).flat()
    expect(loads).to.have.length(10)
    const [victim, ...survivors] = workers as [WorkerProcess, ...WorkerProcess[]]
    await victim.kill()
    await until(async () => {
      const views = await Promise.all(survivors.map(worker => worker.call('members')))
      return views.every(names => names.length === 2)
    }, { what: 'the survivors among themselves' })
    for (const survivor of survivors) expect(await survivor.call('get', 'key-after')).to.match(/^key-after from /)
  })

  it('let a script exit after it calls unref()', async () => {
    const [host, other] = hosts as [Host, Host]
    const cluster = randomUUID()
    const worker = new WorkerProcess(host.namespace, host.namespace)
    await worker.call('start', {
      name: 'a',
      cluster,
      discovery: 'mdns',
      listen: [`/ip4/${host.address}/tcp/0`],
      loadDelay: 1
    })
    const script = fileURLToPath(new URL('../support/unref-script.ts', import.meta.url))
    const { stdout } = await promisify(execFile)(
      'ip',
      ['netns', 'exec', other.namespace, process.execPath, script, cluster, 'mdns', other.address],
      { timeout: 25_000 }
    )
    expect(stdout).to.equal('8 values')
  })
})
