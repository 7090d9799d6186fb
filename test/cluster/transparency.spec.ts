// A memoized function behaves like the function, for generated arguments, values and errors.

import { expect } from 'chai'
import { randomUUID } from 'node:crypto'
import { fileURLToPath } from 'node:url'
import { Child, endChildren } from '../support/child.ts'
import { SEED } from '../support/seeds.ts'
import type { Calls } from '../support/transparency-script.ts'

const CALLS = 60

describe('a memoized function in three processes', () => {
  afterEach(endChildren)

  it(`has the outcomes of the function, while its callers change what they get (seed ${SEED})`, async function () {
    this.timeout(60_000)
    const script = fileURLToPath(new URL('../support/transparency-script.ts', import.meta.url))
    const members = ['a', 'b', 'c'].map(name => new Child<Calls>({ name, script }))
    const cluster = randomUUID()
    const addresses: string[] = []
    for (const member of members) addresses.push(await member.call('start', cluster, addresses))
    await Promise.all(members.map(member => member.call('ready', members.length)))

    let distinct = 0
    // the first round meets running calls, the second remote values, and the third local copies
    for (let round = 0; round < 3; round++) {
      const reports = await Promise.all(members.map(member => member.call('compare', SEED, CALLS)))
      for (const { differences, results } of reports) {
        expect(differences.slice(0, 3)).to.deep.equal([])
        distinct = results
      }
    }
    const made = await Promise.all(members.map(member => member.call('made')))
    // a busy process is hedged
    expect(made.reduce((sum, count) => sum + count)).to.be.within(distinct, 1.1 * distinct)
  })
})
