// What forty groups with one limit take of a process, as the operating system counts, by the method of
// docs/performance.md. Needs the build.
//
// Guarantee: Cached values are bounded

import { expect } from 'chai'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'

const MIB = 1024 * 1024
const LIMIT = 64
/**
 * Of the limit. With nothing else on the machine it is 1.2; V8's collector falls behind where other programs take the
 * processor.
 */
const MOST = 2

describe('forty groups', () => {
  it(`take less than ${MOST} times the limit of their node, ` +
    'however many values they ask for', async function () {
    this.timeout(300_000)
    const args = ['--groups', '40', '--mib', String(LIMIT), '--gets', '200000', '--run', 'node|string']
    const file = fileURLToPath(new URL('../../../bench/memory.ts', import.meta.url))
    const child = fork(file, args, { execArgv: [] })
    const [{ growth, items, loads }] = await once(child, 'message') as [
      { growth: number, items: number, loads: number }
    ]
    console.log(`      ${(growth / MIB).toFixed(0)} MiB for ${items} values, after ${loads} loads`)
    expect(items).to.be.above(30_000)
    expect(loads).to.be.above(2 * items)
    expect(growth).to.be.below(MOST * LIMIT * MIB)
  })
})
