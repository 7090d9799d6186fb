import { expect } from 'chai'
import { setTimeout as delay } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { firstOf } from '../../../src/util/abort-signal.js'
import { until } from '../../support/until.js'

/** @returns collects all garbage */
function collector (): () => void {
  setFlagsFromString('--expose-gc')
  return runInNewContext('gc') as () => void
}

describe('a signal that combines several others', () => {
  it('aborts with the reason of the first one that aborts', () => {
    const [one, other] = [new AbortController(), new AbortController()]
    const first = firstOf(one.signal, other.signal)
    expect(first.aborted).to.equal(false)
    // Node 24 looks when it is asked where nobody listens
    const reasons: unknown[] = []
    first.addEventListener('abort', () => { reasons.push(first.reason) })
    const reason = new Error('enough')
    other.abort(reason)
    one.abort(new Error('too late'))
    expect(reasons).to.deep.equal([reason])
  })

  it('is aborted at once if one of them already is', () => {
    const reason = new Error('it was over before')
    expect(firstOf(new AbortController().signal, AbortSignal.abort(reason)).reason).to.equal(reason)
  })

  it('aborts even if nothing else references them when garbage is collected', async () => {
    const collect = collector()
    const count = 50
    let aborted = 0
    const listen = (): void => {
      firstOf(AbortSignal.timeout(100), new AbortController().signal).addEventListener('abort', () => {
        aborted++
      })
    }
    for (let i = 0; i < count; i++) listen()
    // what one task has made is collected in another
    await delay(0)
    collect()
    await until(() => aborted === count, { what: 'each has aborted' })
    expect(aborted).to.equal(count)
  })
})
