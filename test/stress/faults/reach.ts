// Mocha hooks that record which tests reach which probes, or run only the tests that are named. A test that never
// reaches the place of a fault cannot find that fault, and need not be run for it.

import { readFileSync, writeFileSync } from 'node:fs'
import { relative } from 'node:path'

/**
 * A spec file, the position of a test in it, from 0, and the CPU time that the test took without a fault. Titles may
 * hold a seed, and then differ from run to run.
 */
export type TestId = [spec: string, index: number, seconds: number]

/** For each probe, the tests that reach it. */
export type Reach = Record<number, TestId[]>

const ids = new Map<Mocha.Test, TestId>()
const reached = new Map<number, Set<TestId>>()
const recent = new Set<number>()
let usedBefore = process.cpuUsage()
Object.assign(globalThis, { faultProbe: (probe: number) => recent.add(probe) })

/** Counts the probes that were reached since the last call as reached by these tests. */
function credit (tests: readonly TestId[]): void {
  for (const probe of recent) {
    const all = reached.get(probe) ?? new Set()
    reached.set(probe, all)
    for (const id of tests) all.add(id)
  }
  recent.clear()
}

function nameOf ([spec, index]: TestId): string {
  return `${spec} ${index}`
}

function keepOnly (suite: Mocha.Suite, wanted: ReadonlySet<string>): void {
  suite.tests = suite.tests.filter(test => wanted.has(nameOf(ids.get(test) as TestId)))
  for (const inner of suite.suites) keepOnly(inner, wanted)
}

export const mochaHooks: Mocha.RootHookObject = {
  beforeAll (this: Mocha.Context): void {
    const root = this.test?.parent as Mocha.Suite
    const counts = new Map<string, number>()
    root.eachTest(test => {
      const spec = relative('.', test.file as string)
      const index = counts.get(spec) ?? 0
      counts.set(spec, index + 1)
      ids.set(test, [spec, index, 0])
    })
    // what ran while the modules were loaded concerns every test
    credit([...ids.values()])
    const only = process.env.ONLY_TESTS
    if (only !== undefined) keepOnly(root, new Set((JSON.parse(readFileSync(only, 'utf8')) as TestId[]).map(nameOf)))
  },
  beforeEach (this: Mocha.Context): void {
    // what ran in a `before` hook may concern every test of the file
    if (recent.size > 0) credit([...ids].filter(([{ file }]) => file === this.currentTest?.file).map(([, id]) => id))
    usedBefore = process.cpuUsage()
  },
  afterEach (this: Mocha.Context): void {
    const id = ids.get(this.currentTest as Mocha.Test) as TestId
    const { user, system } = process.cpuUsage(usedBefore)
    id[2] = (user + system) / 1e6
    credit([id])
  },
  afterAll (): void {
    const reach: Reach = Object.fromEntries(Array.from(reached, ([probe, tests]) => [probe, [...tests]]))
    writeFileSync('reach.json', JSON.stringify(reach))
  }
}
