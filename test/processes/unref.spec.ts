// A process whose cache does not keep it running.

import { expect } from 'chai'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { host } from '../../src/index.ts'
import { addressOf, startNode, stopNodes } from '../support/nodes.ts'

const LOOPBACK = '127.0.0.1'

describe('a process whose cache was unref()ed', () => {
  afterEach(stopNodes)

  const script = fileURLToPath(new URL('../support/unref-script.ts', import.meta.url))
  const run = async (...args: string[]): Promise<string> =>
    (await promisify(execFile)(process.execPath, [script, ...args], { timeout: 25_000 })).stdout

  it('finishes its gets, and then exits by itself', async () => {
    const cluster = `unref-${process.pid}`
    const node = await startNode({ cluster })
    // longer than all it asks for takes by itself: it is waited for
    node.group('g', { load: async key => { await new Promise(resolve => { setTimeout(resolve, 200) }); return key } })
    expect(await run(cluster, addressOf(node), LOOPBACK)).to.equal('8 values')
  })

  for (const [how, code] of [['return', 0], ['exit', 0], ['throw', 1]] as const) {
    it(`says goodbye as it exits by "${how}"${how === 'return' ? '' : ', even after ref()'}`, async () => {
      const node = await startNode({ cluster: `unref-goodbye-${process.pid}` })
      node.group('g', { load: key => key })
      const end = Promise.race(['member:leave', 'member:fail'].map(type => once(node, type).then(() => type)))
      const exitCode = await run(node.cluster, addressOf(node), LOOPBACK, how)
        .then(() => 0, (err: unknown) => (err as { code: number }).code)
      expect([await end, exitCode]).to.deep.equal(['member:leave', code])
    })
  }

  it('has no more listeners for its end with many caches than with one', async () => {
    const counts: string[] = []
    for (let i = 0; i < 3; i++) {
      (await startNode({ cluster: `unref-many-${process.pid}` })).unref()
      counts.push(`${process.listenerCount('beforeExit')} ${process.listenerCount('exit')}`)
    }
    expect(new Set(counts).size).to.equal(1)
  })

  it('stops the cache and exits by itself, also with multicast discovery', async () => {
    const cluster = `unref-host-${process.pid}`
    const node = await startNode({ cluster, discovery: [host()] })
    const group = node.group<string>('g', { load: async key => key })
    expect(await run(cluster, 'host', LOOPBACK)).to.equal('8 values')
    expect(await run(cluster, 'host', LOOPBACK, 'stop')).to.equal('8 values, handed over')
    expect(await group.getMany(['0', '1'])).to.deep.equal(['0', '1'])
  })
})
