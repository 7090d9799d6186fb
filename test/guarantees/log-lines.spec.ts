import { expect } from 'chai'
import { command } from '../support/cli.ts'
import { rejection } from '../support/thrown.ts'
import { startCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { sleep } from '../support/virtual-time.ts'

describe('the warning about a failing loader', () => {
  useVirtualTime()

  it('names the innermost cause in one line, without the query or control characters', async () => {
    const lines: string[] = []
    const cluster = await startCluster(['a'], { log: { info () {}, warn: line => lines.push(line) } })
    const cause = new AggregateError([new Error(`\n${'source code\n'.repeat(50)}\x1b[31mECONNREFUSED`)])
    const { a } = await cluster.group({ load: () => { throw new Error('select 1', { cause }) } })
    for (let i = 0; i < 1_500 && lines.length === 0; i++) await Promise.all([rejection(a.get(`k${i}`)), sleep(20)])
    expect(lines[0]).to.include('ECONNREFUSED').and.not.match(/\p{Cc}|select/u)
  })
})

describe('an error of the command line', () => {
  it('is one line, with its control characters escaped', async () => {
    expect((await command(['status', '--token-file', 'a\n\x1bb'])).err).to.include('a \\u001bb')
  })
})
