// The package as it is published, installed into a folder of its own, in three processes of which one is killed.

import { expect } from 'chai'
import { execFileSync, fork } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { ROOT } from '../support/documents.ts'
import { IpcCalls } from '../support/ipc-calls.ts'
import { until } from '../support/until.ts'
import type { ChildProcess } from 'node:child_process'
import type { Answer } from '../support/ipc-calls.ts'

const NAMES = ['a', 'b', 'c']
const KEYS = Array.from({ length: 100 }, (_, i) => String(i))

interface Seen { loaded: string[], reads: number, wrong: string[], members: string[] }

/** A process that runs member.js. */
class Service {
  readonly process: ChildProcess
  /** It has met the others. Rejects where it ends before that. */
  readonly ready: Promise<void>
  readonly #calls: IpcCalls

  constructor (file: string, name: string, cluster: string) {
    // The test kills a member, of which the others would warn.
    this.process = fork(file, [name, cluster], { execArgv: ['--disable-warning=GROUPCACHE_MEMBER_DIED'] })
    this.#calls = new IpcCalls(name, (message, onSent) => this.process.send(message, onSent))
    this.ready = new Promise((resolve, reject) => {
      this.process.on('message', message => {
        if (message === 'ready') resolve()
        else this.#calls.onAnswer(message as Answer)
      })
      this.process.once('exit', () => {
        const reason = new Error(`process ${name} has ended`)
        this.#calls.end(reason)
        reject(reason)
      })
    })
  }

  get (keys: readonly string[]): Promise<number[]> { return this.#calls.call('get', [keys]) }
  readOn (keys: readonly string[]): Promise<void> { return this.#calls.call('readOn', [keys]) }
  seen (): Promise<Seen> { return this.#calls.call('seen', []) }
  stop (): Promise<void> { return this.#calls.call('stop', []) }
}

describe('the packed package in three processes', function () {
  this.timeout(120_000)
  let folder: string
  let services: Service[] = []

  before(async () => {
    if (!existsSync(join(ROOT, 'dist/index.js'))) throw new Error('there is no dist: npm run build')
    // inside the project, whose dependencies it finds
    folder = mkdtempSync(join(ROOT, '.tmp-'))
    const installed = join(folder, 'node_modules/groupcache')
    mkdirSync(installed, { recursive: true })
    const [packed] = JSON.parse(
      execFileSync('npm', ['pack', '--json', '--ignore-scripts', '--pack-destination', folder], {
        cwd: ROOT,
        encoding: 'utf8',
        stdio: ['ignore', 'pipe', 'ignore']
      })
    ) as [{ filename: string }]
    execFileSync('tar', ['-xf', join(folder, packed.filename), '-C', installed, '--strip-components=1'])
    const file = join(folder, 'member.mjs')
    copyFileSync(fileURLToPath(new URL('smoke-member.js', import.meta.url)), file)
    const cluster = randomUUID()
    services = NAMES.map(name => new Service(file, name, cluster))
    await Promise.all(services.map(({ ready }) => ready))
  })
  after(() => {
    for (const { process } of services) process.kill('SIGKILL')
    rmSync(folder, { recursive: true })
  })

  it('loads each value once for all of them', async () => {
    const values = await Promise.all(services.map(service => service.get(KEYS)))
    for (const each of values) expect(each).to.deep.equal(KEYS.map(key => Number(key) ** 2))
    const loaded = (await Promise.all(services.map(service => service.seen()))).flatMap(seen => seen.loaded)
    expect(loaded.sort()).to.deep.equal([...KEYS].sort())
  })

  it('fails no get when one process is killed, and lets the others exit after stop()', async () => {
    const [victim, ...others] = services as [Service, ...Service[]]
    await Promise.all(services.map(service => service.readOn(KEYS)))
    victim.process.kill('SIGKILL')
    await until(
      async () =>
        (await Promise.all(others.map(service => service.seen()))).every(({ members }) => members.join() === 'b,c'),
      { what: 'the others without it' }
    )
    const reads = (await Promise.all(others.map(service => service.seen()))).map(seen => seen.reads)
    await until(
      async () =>
        (await Promise.all(others.map(service => service.seen()))).every(
          (seen, i) => seen.reads > (reads[i] as number) + 1_000
        ),
      { what: 'reads after that' }
    )
    for (const { wrong } of await Promise.all(others.map(service => service.seen()))) expect(wrong).to.deep.equal([])
    const ended = others.map(async ({ process }) => (await once(process, 'exit') as [number])[0])
    await Promise.all(others.map(service => service.stop()))
    expect(await Promise.all(ended)).to.deep.equal([0, 0])
  })
})
