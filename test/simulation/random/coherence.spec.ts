import { expect } from 'chai'
import { checkLossBudget } from '../../support/sim/loss-budget.ts'
import { simulate } from '../../support/sim/simulate.ts'
import type { SimulateOptions } from '../../support/sim/simulate.ts'

/** SEED=n replays one run, SEEDS=n makes so many. */
const ONE = process.env['SEED'] === undefined ? undefined : Number(process.env['SEED'])
const COUNT = Number(process.env['SEEDS'] ?? 300)
/** Lines of the trace that are shown of a run that failed. */
const SHOWN = 60

async function expectPass (seed: number, options: SimulateOptions = {}): Promise<Record<string, number>> {
  const outcome = await simulate(seed, options)
  if (outcome.failure === undefined) return outcome.counts
  const { failure, trace, plan } = await simulate(seed, { ...options, isTraced: true })
  throw new Error(`SEED=${seed} ${failure}\n${JSON.stringify(plan)}\n${trace.slice(-SHOWN).join('\n')}`)
}

describe('simulated clusters under random faults', () => {
  it('produce the same run for the same seed', async () => {
    const [once, again, traced] = [await simulate(1), await simulate(1), await simulate(1, { isTraced: true })]
    expect({ hash: again.hash, events: again.events, counts: again.counts, sum: again.sum })
      .to.deep.equal({ hash: once.hash, events: once.events, counts: once.counts, sum: once.sum })
    expect(traced.hash, 'with the trace switched on').to.equal(once.hash)
    expect((await simulate(2)).hash).to.not.equal(once.hash)
  })

  it(ONE === undefined ? `stay coherent in ${COUNT} runs` : `stay coherent in run ${ONE}`, async function () {
    this.timeout(0)
    const sums = { losses: 0, checkedReads: 0 }
    for (const seed of ONE === undefined ? Array(COUNT).keys() : [ONE]) {
      const { losses = 0, checkedReads = 0 } = await expectPass(seed)
      sums.losses += losses
      sums.checkedReads += checkedReads
    }
    expect(checkLossBudget(sums)).to.equal(undefined)
  })

  it('stay coherent if the loaders are at client-only members', async function () {
    this.timeout(0)
    if (ONE !== undefined) await expectPass(ONE, { makers: 'others' })
    else for (let seed = 0; seed < COUNT / 5; seed++) await expectPass(seed, { makers: 'others' })
  })

  it('stay coherent if event loops block, and mailboxes acknowledge the writes', async function () {
    this.timeout(0)
    if (ONE !== undefined) await expectPass(ONE, { mailboxes: true })
    else for (let seed = 0; seed < COUNT / 10; seed++) await expectPass(seed, { mailboxes: true })
  })

  it('stay coherent with replicas, and lose no value when one member dies', async function () {
    this.timeout(0)
    if (ONE !== undefined) await expectPass(ONE, { kind: 'crashes' })
    else for (let seed = 0; seed < COUNT / 5; seed++) await expectPass(seed, { kind: 'crashes' })
  })

  it('show a process its own set, if its caller leaves before the replica is stored and a get fails over', async () => {
    await expectPass(395_203_624, { kind: 'crashes' })
  })

  it('stay coherent if a firewall isolates one member, and then reopens peer by peer', async function () {
    this.timeout(0)
    if (ONE !== undefined) await expectPass(ONE, { kind: 'islands' })
    else for (let seed = 0; seed < COUNT / 10; seed++) await expectPass(seed, { kind: 'islands' })
  })

  it('stay coherent through a full restart with values saved in a folder', async function () {
    this.timeout(0)
    if (ONE !== undefined) await expectPass(ONE, { kind: 'restarts' })
    else for (let seed = 0; seed < COUNT / 10; seed++) await expectPass(seed, { kind: 'restarts' })
  })
})
