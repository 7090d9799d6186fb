import { expect } from 'chai'
import { gatheringWhileOpen } from '../../../src/invalidation/broadcast/gatherer.ts'
import { systemClock, untilNextRound } from '../../../src/util/clock.ts'
import type { Announced } from '../../../src/base/removal.ts'

describe('gatheringWhileOpen', () => {
  it('submits the first write in its tick, and merges the later ones of a round without waiting for it', async () => {
    const submitted: number[][] = []
    const submit = gatheringWhileOpen(removals => {
      submitted.push(removals.map(({ ticket }) => ticket))
      return new Promise(() => {})
    }, systemClock, new Set())
    for (const ticket of [1, 2, 3]) {
      const announced: Announced = { ticket, removal: { kind: 'all', group: 'g' } }
      void submit([announced])
      await Promise.resolve()
    }
    expect(submitted).to.deep.equal([[1]])
    await untilNextRound(systemClock)
    expect(submitted).to.deep.equal([[1], [2, 3]])
  })
})
