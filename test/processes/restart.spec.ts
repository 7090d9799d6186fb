// All processes stop, and start again: values are kept in a folder meanwhile.

import { expect } from 'chai'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { until } from '../support/until.ts'
import { endWorkers, startWorkers } from '../support/worker-process.ts'
import type { WorkerOptions, WorkerProcess } from '../support/worker-process.ts'
import type { Readable } from 'node:stream'

const KEYS = Array.from({ length: 20_000 }, (_, i) => `key ${i}`)

describe('values in a folder, with real processes', function () {
  this.timeout(300_000)

  let options: WorkerOptions
  let folder: string
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'groupcache-restart-'))
    // a busy machine takes longer than the five seconds that are usual
    options = {
      discovery: 'host',
      cluster: folder,
      folder,
      secret: 'only for this test',
      handOver: { timeout: 60_000 },
      isSteady: true
    }
  })
  afterEach(async () => {
    await endWorkers()
    await rm(folder, { recursive: true })
  })

  const loads = async (workers: readonly WorkerProcess[]): Promise<number> =>
    (await Promise.all(workers.map(worker => worker.call('loads')))).flat().length

  it('survive a restart of four processes, in files that only their user can read', async () => {
    const workers = await startWorkers(4, options)
    await workers[0]?.call('getAll', KEYS)
    expect(await loads(workers)).to.equal(KEYS.length)
    await Promise.all(workers.map(worker => worker.stop()))
    const files = (await readdir(folder, { recursive: true, withFileTypes: true })).filter(entry => entry.isFile())
    expect(files).to.have.length.above(4)
    for (const file of files) expect((await stat(join(file.parentPath, file.name))).mode & 0o777).to.equal(0o600)

    const next = await startWorkers(4, options)
    // on a busy machine reading takes longer than they are waited for
    await until(
      async () =>
        (await Promise.all(next.map(worker => worker.call('stats')))).reduce((sum, { items }) => sum + items, 0) >=
        0.99 * KEYS.length,
      { timeout: 60_000, what: 'taking the values up' }
    )
    await next[0]?.call('getAll', KEYS)
    expect(await loads(next)).to.be.at.most(KEYS.length / 100)
  })

  it('survive a restart by `node --watch`', async () => {
    const file = fileURLToPath(new URL('../support/watched.ts', import.meta.url))
    const main = join(folder, 'main.mjs')
    const save = (expected: number): Promise<void> =>
      writeFile(main, `process.env.EXPECTED = ${expected}\nawait import(${JSON.stringify(pathToFileURL(file).href)})\n`)
    await save(0)
    const watching = spawn(process.execPath, ['--watch', main], {
      env: { ...process.env, FOLDER: folder, KEYS: String(KEYS.length) },
      stdio: ['ignore', 'pipe', 'inherit']
    })
    try {
      const counts = countsIn(watching.stdout)
      expect((await counts.next()).value).to.equal(KEYS.length)
      await save(0.99 * KEYS.length)
      expect((await counts.next()).value).to.be.at.most(KEYS.length / 100)
    } finally {
      watching.kill()
      await once(watching, 'exit')
    }
  })

  it('are loaded again once after a process was killed, and not at the restart after that', async () => {
    const some = KEYS.slice(0, 100)
    const counts: number[] = []
    for (const end of ['stop', 'kill', 'stop', 'stop'] as const) {
      const [worker] = await startWorkers(1, { ...options, discovery: [] }) as [WorkerProcess]
      await worker.call('getAll', some)
      counts.push(await loads([worker]))
      await worker[end]()
    }
    expect(counts).to.deep.equal([100, 0, 100, 0])
  })
})

/** What an application says that it has loaded, each time that it starts. */
async function * countsIn (output: Readable): AsyncGenerator<number, undefined> {
  for await (const line of createInterface(output)) {
    const [, count] = /^loaded (\d+)$/.exec(line) ?? []
    if (count !== undefined) yield Number(count)
  }
  return undefined
}
