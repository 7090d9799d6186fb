import { expect } from 'chai'
import { hash32 } from '../../../src/ring/hash-ring.js'
import { MAX_STANDSTILL } from '../../../src/util/time-windows.js'
import { settled } from '../../support/fake-clock.js'
import { announced, watch } from './fake-network.js'
import { fixture } from './fixture.js'

const TAG = { kind: 'tag', group: 'g', tag: 't' } as const
const STREAM = { isClosed: false }
const never = (): Promise<never> => new Promise(() => {})
const hashes = (...ids: string[]): number[] => ids.map(id => hash32(id))

describe('a broadcast', () => {
  it('asks the other members to notify one that has not acknowledged, before it lifts the bar', async () => {
    const { clock, network, coherence: { broadcaster, bars } } = fixture(['me', 'b', 'silent'])
    const repeated = Promise.withResolvers<void>()
    network.onNotify = id => id === 'silent' ? never() : Promise.resolve()
    const leading = broadcaster.lead(announced(TAG))
    await settled()
    network.onNotify = () => repeated.promise
    await clock.advance(MAX_STANDSTILL)
    expect([network.covered.get('b'), bars.current]).to.deep.equal([hashes('me', 'b'), [TAG]])
    repeated.resolve()
    expect([[...(await leading).acknowledged], bars.current]).to.deep.equal([['b'], []])
  })

  for (const [slow, isCancelled] of [[['b'], true], [['b', 'c', 'd'], false]] as const) {
    it(`is ${isCancelled ? '' : 'not '}cancelled if ${slow.length} of 4 members stall`, async () => {
      const { clock, network, coherence: { broadcaster, bars } } = fixture(['me', 'b', 'c', 'd'])
      let pings = 0
      network.onNotify = id => slow.some(each => each === id) ? never() : Promise.resolve()
      network.ping = async () => {
        pings++
        return false
      }
      void broadcaster.lead(announced(TAG), { mayCancel: true })
      await settled()
      await clock.advance(MAX_STANDSTILL / 2)
      expect([bars.current, pings]).to.deep.equal(isCancelled ? [[], 1] : [[TAG], 0])
    })
  }

  it('waits for an uncovered peer on behalf of its first sender only, also if that sender asks again', () => {
    const { network, coherence: { broadcaster } } = fixture(['me', 'b', 'c', 'uncovered'])
    network.onNotify = never
    const request = { id: 1, covered: hashes('me', 'b', 'c'), removals: [announced(TAG)] }
    const waits = ['b', 'c', 'b'].map(from => broadcaster.onBar(from, request, STREAM) !== undefined)
    expect([waits, [...network.covered.keys()]]).to.deep.equal([[true, false, true], ['uncovered']])
  })

  it('of a completed removal drops only local copies, in both rounds', async () => {
    const { group, coherence: { broadcaster, bars } } = fixture(['me', 'b'])
    const removal = announced(TAG)
    await broadcaster.lead(removal)
    await broadcaster.onBar('b', { id: 1, covered: [], removals: [removal] }, STREAM)
    expect(bars.current).to.deep.equal([])
    await broadcaster.onLift({ id: 1, outcome: 'complete' })
    expect(group.done).to.deep.equal(['invalidate tag t', 'invalidate copies tag t', 'invalidate copies tag t'])
  })

  it('of a missed removal comes before the gets of a new stream', async () => {
    const { network, coherence } = fixture(['me', 'b', 'c'])
    const acknowledged = Promise.withResolvers<void>()
    network.onCatchUp = async () => [announced(TAG)]
    network.onNotify = () => acknowledged.promise
    const ready = watch(coherence.onPeer('b'))
    await settled()
    expect([ready.isOver, [...network.covered.keys()]]).to.deep.equal([false, ['b', 'c']])
    acknowledged.resolve()
    await settled()
    expect(ready.isOver).to.equal(true)
  })
})
