import { expect } from 'chai'
import * as fc from 'fast-check'
import { A, B, C, D, record, viewOf } from '../view-fixture.js'
import type { View } from '../../../../src/cluster/view.js'

const KEYS = Array.from({ length: 200 }, (_, i) => `k${i}`)

/** A view whose group has been sorted by the ring that there is. */
function sorted (...others: string[]): View {
  const view = viewOf(A, ...others)
  view.heirs('g')
  return view
}

const heirsOf = (view: View): object => Object.fromEntries(view.heirs('g'))

describe('who owns all keys that a member has owned', () => {
  it('is that member while others only go, and nobody for a member that has gone', () => {
    const view = sorted(B, C)
    view.remove(C)
    expect(heirsOf(view)).to.deep.equal({ [A]: A, [B]: B })
  })

  it('is the process that has taken its place', () => {
    const view = sorted(B, C)
    view.put(record(D, { name: `name of ${C}`, since: 1 }))
    view.put(record(C, { weight: 0 }))
    expect(heirsOf(view)).to.deep.equal({ [A]: A, [B]: B, [C]: D, [D]: D })
  })

  it('is not known after a member has joined or has another weight, and is known again the next time', () => {
    for (const changed of [record(C), record(B, { weight: 2 })]) {
      const view = sorted(B)
      view.put(changed)
      expect(heirsOf(view)).to.deep.equal({})
      expect(heirsOf(view)).to.include({ [A]: A, [B]: B })
    }
  })

  it('is not known where a key was looked up while a member was away for a moment', () => {
    const view = sorted(B)
    view.remove(B)
    expect(view.owner('k', 'g')).to.equal(A)
    view.put(record(B))
    expect(heirsOf(view)).to.deep.equal({})
  })

  it('owns each key that was found to be that member\'s, whatever has happened to the ring', () => {
    const id = fc.constantFrom(A, B, C, D)
    const step = fc.oneof(
      fc.record({ id, name: fc.constantFrom('x', 'y', 'z'), weight: fc.constantFrom(0, 1, 1, 1, 2), since: fc.nat(3) }),
      fc.record({ gone: id }),
      fc.constantFrom('look', 'sort')
    )
    let known = 0
    fc.assert(fc.property(fc.array(step, { maxLength: 40, size: 'max' }), steps => {
      const view = sorted()
      let found: Array<[string, string | undefined]> = []
      const look = (): void => { for (const key of KEYS) found.push([key, view.owner(key, 'g')]) }
      for (const one of steps) {
        if (one === 'look') look()
        else if (one === 'sort') {
          const heirs = view.heirs('g')
          const told = found.filter(([, owner = '']) => heirs.has(owner))
          expect(told.filter(([key, owner = '']) => heirs.get(owner) !== view.owner(key, 'g'))).to.deep.equal([])
          known += told.length
          found = []
          look()
        } else if ('gone' in one) view.remove(one.gone)
        else view.put(record(one.id, one))
      }
    }))
    expect(known).to.be.above(0)
  })
})
