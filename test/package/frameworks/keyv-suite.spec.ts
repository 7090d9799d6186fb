// Keyv's own test suite for stores, with its own runner, against the installed package. Each instance of Keyv is at
// another member than the one before.

import { expect } from 'chai'
import { existsSync, readFileSync } from 'node:fs'
import { Folder, execute, hasRegistry } from '../../support/installed.ts'
import { leaveOut } from '../../support/leave-out.ts'

const SUITE = `
import keyvTestSuite, { keyvIteratorTests } from '@keyv/test-suite'
import { createTestCluster } from 'groupcache/testing'
import { KeyvGroupcache } from 'groupcache/keyv'
import { Keyv as Keyv5 } from 'keyv'
import { Keyv as Keyv6 } from 'keyv6'
import { afterAll, afterEach, beforeAll, beforeEach, describe, it } from 'vitest'

// Keyv 6 has an outcome for each key there, where the suite expects the one of Keyv 5
const OF_KEYV_5 = ['.deleteMany([keys]) with nonexistent keys resolves to false']
let cluster
let turn = 0
beforeAll(async () => { cluster = await createTestCluster(3) })
afterAll(() => cluster.stop())
const store = () => new KeyvGroupcache(cluster.nodes[turn++ % 3])

for (const [name, Keyv] of Object.entries({ Keyv5, Keyv6 })) {
  describe(name, () => {
    const test = { beforeEach, afterEach, it: (title, run) => {
      if (name === 'Keyv5' || !OF_KEYV_5.includes(title)) it(title, run, 30_000)
    } }
    keyvTestSuite(test, Keyv, store)
    keyvIteratorTests(test, Keyv, store)
  })
}
`

interface Report {
  testResults: Array<{
    assertionResults: Array<{ ancestorTitles: string[], title: string, status: string, failureMessages: string[] }>
  }>
}

describe('the test suite of Keyv', function () {
  this.timeout(600_000)
  let folder: Folder | undefined
  before(async function () {
    if (!await hasRegistry()) leaveOut(this, 'there is no npm registry here')
    folder = await Folder.with('@keyv/test-suite@2', 'vitest@5', 'keyv@5', 'keyv6@npm:keyv@6')
  })
  after(() => folder?.remove())

  it('passes for Keyv 5 and Keyv 6, its iterator tests too', async () => {
    await folder?.write({ 'keyv.test.js': SUITE })
    const cwd = folder?.path as string
    await execute('npx', ['vitest', 'run', '--reporter=json', '--outputFile=report.json'], { cwd }).catch(err => {
      // failed tests are in the report
      if (!existsSync(`${cwd}/report.json`)) throw err
    })
    const { testResults } = JSON.parse(readFileSync(`${cwd}/report.json`, 'utf8')) as Report
    const results = testResults.flatMap(({ assertionResults }) => assertionResults)
    expect(
      results
        .filter(({ status }) => status !== 'passed')
        .map(({ ancestorTitles, title, failureMessages }) => [...ancestorTitles, title, ...failureMessages].join(' '))
    ).to.deep.equal([])
    for (const name of ['Keyv5', 'Keyv6']) {
      expect(results.filter(({ ancestorTitles }) => ancestorTitles.includes(name)).length, name).to.be.at.least(40)
    }
  })
})
