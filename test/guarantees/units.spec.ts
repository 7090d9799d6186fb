import { expect } from 'chai'
import { Keyv } from 'keyv'
import { KeyvGroupcache, wrap } from '../../src/integrations/keyv/index.ts'
import { DURATION_UNITS, SIZE_UNITS, parseQuantity } from '../../src/util/units.ts'
import { startCluster, useVirtualTime } from '../support/virtual-cluster.ts'
import { eventually, sleep } from '../support/virtual-time.ts'
import { warningsOf } from '../support/warnings.ts'

describe('a string with a unit', () => {
  useVirtualTime()

  it('is read as the ms package and Kubernetes read it', () => {
    expect(['2 Days', '1w', '.5 hours', '0.125s'].map(text => parseQuantity(text, DURATION_UNITS)))
      .to.deep.equal([172_800_000, 604_800_000, 1_800_000, 125])
    expect(['512Mi', '1Ti', '7B'].map(text => parseQuantity(text, SIZE_UNITS))).to.deep.equal([2 ** 29, 2 ** 40, 7])
  })

  it('may be the result of a staleWhileRevalidate function, and nonsense there causes a warning', async () => {
    const { a } = await (await startCluster(['a'])).group({ ttl: 100, load: key => key, staleWhileRevalidate: String })
    await a.getMany(['1 hour', 'soon'])
    await sleep(200)
    const warnings = await warningsOf('GROUPCACHE_STALE_FUNCTION', async () => { await a.getMany(['1 hour', 'soon']) })
    expect(a.stats().staleHits).to.equal(1)
    expect(warnings.join()).to.include('got "soon"')
  })

  it('sets the ttl and the refresh threshold of wrap()', async () => {
    const keyv = new Keyv({ store: new KeyvGroupcache((await startCluster(['a'])).member('a')) })
    let runs = 0
    for (let i = 0; i < 2; i++) await wrap(keyv, 'k', () => ++runs, { ttl: '1h', refreshThreshold: '2h' })
    await eventually(() => runs === 2)
    expect((await keyv.getRaw('k'))?.expires).to.be.closeTo(Date.now() + 3_600_000, 60_000)
  })
})
