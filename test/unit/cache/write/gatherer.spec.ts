import { expect } from 'chai'
import { gathering } from '../../../../src/cache/write/broadcast/gatherer.ts'
import { MAX_BATCH_KEYS } from '../../../../src/cache/model/limits.ts'
import type { Announced } from '../../../../src/cache/model/removal.ts'

describe('gathering', () => {
  it('merges the calls of a tick into frames, each of which has only keys or no keys', async () => {
    const submitted: number[][] = []
    const submit = gathering(async removals => {
      submitted.push(removals.map(({ ticket }) => ticket))
      return { acknowledged: [submitted.length], isCancelled: false, quorum: 0 }
    }, flush => flush)
    const ofKeys = (ticket: number, count: number): Announced =>
      ({ ticket, removal: { kind: 'keys', group: 'g', keys: Array.from({ length: count }, (_, i) => String(i)) } })
    const ofGroup = (ticket: number): Announced => ({ ticket, removal: { kind: 'all', group: 'g' } })

    const all = [ofKeys(1, 1), ofGroup(2), ofKeys(3, MAX_BATCH_KEYS - 1), ofKeys(4, 1), ofGroup(5)]
    const outcomes = await Promise.all(all.map(announced => submit([announced])))

    expect(submitted).to.deep.equal([[1, 3], [4], [2, 5]])
    expect(outcomes.flatMap(({ acknowledged }) => acknowledged)).to.deep.equal([1, 3, 1, 2, 3])
  })
})
