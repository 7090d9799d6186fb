// 100,000 cases of malformed input. `npm run fuzz` tries more.

import { expect } from 'chai'
import { SEED } from '../../support/seeds.ts'
import { Fuzzer } from './fuzzer.ts'
import { casesOf, inputText } from './report.ts'
import { TARGETS } from './targets.ts'
import { Watchdog } from './watchdog.ts'
import type { Target } from './target.ts'

const CASES = 100_000
/** Of a good part of them the first look must not be the last one. */
const LEAST_ACCEPTED = 0.03
/** Cases over sockets wait for the machine, and say as much in fewer. */
const most = ({ name }: Target): { most?: number } => name === 'socket' ? { most: 60 } : {}

describe(`malformed input (seed ${SEED}) causes no crash, hang or leak in`, () => {
  const targets = TARGETS.map(target => ({ ...target, ...most(target) }))
  const cases = casesOf(targets, CASES)
  let watchdog: Watchdog
  const { stackTraceLimit } = Error

  before(() => {
    watchdog = new Watchdog()
    // most of what is thrown is meant to be
    Error.stackTraceLimit = 0
  })

  after(async () => {
    Error.stackTraceLimit = stackTraceLimit
    await watchdog.stop()
  })

  for (const target of targets) {
    const count = cases.get(target.name) as number
    it(`${target.what} (${target.name}, ${count} cases)`, async function () {
      // on a busy machine; the watchdog ends what hangs
      this.timeout(600_000)
      const { failures, accepted, cases } = await new Fuzzer(target, { seed: SEED, watchdog }).run(count)
      const [failure] = failures
      if (failure !== undefined) {
        throw new Error(
          `npm run fuzz -- --target ${target.name} --seed ${SEED} --case ${failure.index}\n${failure.reason}\ninput, ` +
            `made smaller: ${inputText(failure.input)}`
        )
      }
      expect(cases).to.equal(count)
      expect(accepted / cases).to.be.greaterThan(LEAST_ACCEPTED)
    })
  }
})
