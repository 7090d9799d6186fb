import { expect } from 'chai'
import * as fc from 'fast-check'
import { Awareness } from '../../../src/membership/awareness.js'

describe('the local health multiplier', () => {
  it('is 1 when the node is healthy, one more with each bad sign, one less with each answer', () => {
    const health = new Awareness()
    const seen = [health.multiplier]
    for (const sign of ['worse', 'worse', 'better', 'worse'] as const) {
      health[sign]()
      seen.push(health.multiplier)
    }
    expect(seen).to.deep.equal([1, 2, 3, 2, 3])
  })

  it('is 9 at most, however many bad signs there are', () => {
    const health = new Awareness()
    for (let i = 0; i < 50; i++) health.worse()
    expect(health.multiplier).to.equal(9)
    health.better()
    expect(health.multiplier).to.equal(8)
  })

  it('stays from 1 to 9 whatever happens, and either end is left at the first sign', () => {
    fc.assert(fc.property(fc.array(fc.boolean(), { maxLength: 60 }), signs => {
      const health = new Awareness()
      let expected = 1
      for (const isBad of signs) {
        if (isBad) health.worse()
        else health.better()
        expected = Math.min(9, Math.max(1, expected + (isBad ? 1 : -1)))
        expect(health.multiplier).to.equal(expected)
      }
    }))
  })
})
