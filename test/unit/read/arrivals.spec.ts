import { expect } from 'chai'
import { Arrivals } from '../../../src/read/arrivals.js'
import { rejection } from '../../support/thrown.js'
import type { FoundHere } from '../../../src/read/former-owners.js'

/** Asks a former owner for a value with the tag 'own', and runs `meanwhile` before the answer comes. @returns the keys that are stored */
async function storedAfter (meanwhile: (arrivals: Arrivals) => void): Promise<string[]> {
  const stored: string[] = []
  const fetchMany = async (): Promise<FoundHere> => {
    meanwhile(arrivals)
    return { values: new Map([['k', { bytes: new Uint8Array(), ttl: Infinity, tags: ['own'] }]]), nowhere: new Set() }
  }
  const arrivals = new Arrivals({ former: { of: () => ['b'], whenKnown: () => undefined, fetch: () => undefined, fetchMany }, isWanted: () => true, store: key => { stored.push(key) } })
  await arrivals.expect(['k'])
  return stored
}

describe('a value that is on its way from a former owner while another tag is removed', () => {
  it('is kept', async () => {
    expect(await storedAfter(arrivals => { arrivals.detachTagged('other') })).to.deep.equal(['k'])
  })

  const events: Record<string, (arrivals: Arrivals) => void> = {
    'its key is removed': arrivals => { arrivals.detach('k') },
    'its own tag is removed': arrivals => { arrivals.detachTagged('own') },
    'the group is cleared': arrivals => { arrivals.detachAll() },
    'its key goes to another member': arrivals => { arrivals.onRingChange(() => false) }
  }
  for (const [what, happen] of Object.entries(events)) {
    it(`is not kept if after that ${what}`, async () => {
      expect(await storedAfter(arrivals => {
        arrivals.detachTagged('other')
        happen(arrivals)
      })).to.deep.equal([])
    })
  }
})

describe('a value from a former owner that could not be stored', () => {
  it('leaves no key waiting for its question', async () => {
    let asked = 0
    const content = { bytes: new Uint8Array(), ttl: Infinity, tags: [] }
    const fetchMany = async (): Promise<FoundHere> => ({ values: new Map(asked++ === 0 ? [['a', content], ['b', content]] : []), nowhere: new Set() })
    const arrivals = new Arrivals({ former: { of: () => ['b'], whenKnown: () => undefined, fetch: () => undefined, fetchMany }, isWanted: () => true, store: () => { throw new RangeError('no memory') } })
    expect((await rejection(arrivals.expect(['a', 'b']) as Promise<unknown>)).message).to.equal('no memory')
    await arrivals.expect(['b'])
    expect(asked).to.equal(2)
  })
})
