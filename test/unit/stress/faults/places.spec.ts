import { runInNewContext } from 'node:vm'
import { expect } from 'chai'
import { choose, quotas } from '../../../stress/faults/choose.js'
import { findAgain, placesIn, withProbes } from '../../../stress/faults/places.js'
import { seeded } from '../../../support/seeds.js'
import type { Source } from '../../../stress/faults/choose.js'

const CODE = `
export class Box {
  put (item: string): boolean {
    if (this.size >= MOST) return false
    this.log('put')
    this.items.push(item)
    return true
  }
}
export const isFull = (box: Box): boolean => box.size > 0 && box.isClosed
`
const sourceOf = (file: string, content: string): Source => ({ file, content, places: placesIn(file, content) })
const put = ({ content }: Source, at: number, replacement: string, end: number): string => content.slice(0, at) + replacement + content.slice(end)

describe('faults that are put into code', () => {
  const source = sourceOf('things/box.ts', CODE)

  it('are named by kind, owner and text, and change nothing else', () => {
    expect(source.places.map(({ kind, owner, text, replacement }) => [kind, owner, text, replacement])).to.deep.equal([
      ['limit off by one', 'Box.put', 'this.size >= MOST', '(this.size > MOST)'],
      ['return swapped', 'Box.put', 'return false', 'return true'],
      ['statement left out', 'Box.put', 'this.items.push(item)', ';'],
      ['return swapped', 'Box.put', 'return true', 'return false'],
      ['and for or', 'isFull', 'box.size > 0 && box.isClosed', '(box.size > 0 || box.isClosed)'],
      ['limit off by one', 'isFull', 'box.size > 0', '(box.size >= 0)']
    ])
    const [first] = source.places
    expect(first === undefined ? '' : put(source, first.start, first.replacement, first.end)).to.equal(CODE.replace('this.size >= MOST', '(this.size > MOST)'))
  })

  it('get probes that report when they are reached, and change no result, even where places begin or end together', () => {
    const code = 'const seen = []\nif (a > 0 && b > 0) seen.push(a + b)\nelse return\na > 1 && seen.push(0)\nreturn a - b'
    const places = placesIn('nested.ts', code)
    const run = (a: number, b: number): unknown => {
      const reached: string[] = []
      const faultProbe = (number: number): unknown => reached.push(places[number]?.text as string)
      return [runInNewContext(`(() => { ${withProbes(code, [...places.entries()])} })()`, { a, b, faultProbe }), reached]
    }
    expect(run(0, 1)).to.deep.equal([undefined, ['a > 0 && b > 0', 'a > 0', 'return']])
    expect(run(3, 1)).to.deep.equal([2, [
      'a > 0 && b > 0', 'a > 0', 'b > 0', 'seen.push(a + b)', 'a + b',
      'a > 1 && seen.push(0)', 'a > 1 && seen.push(0)', 'a > 1', 'return a - b', 'a - b'
    ]])
  })

  it('are found again when their file has moved and other code came before them', () => {
    const moved = sourceOf('other.ts', `export const isEmpty = (box: Box): boolean => box.size > 0 && box.isClosed\n${CODE.replace('class Box', 'class Chest')}`)
    for (const fault of source.places) {
      const { text, kind, owner } = findAgain(fault, moved.places) ?? {}
      expect([text, kind, owner]).to.deep.equal([fault.text, fault.kind, fault.owner.replace('Box', 'Chest')])
    }
    expect(findAgain({ ...source.places[0] as Source['places'][number], text: 'no more' }, moved.places)).to.equal(undefined)
  })

  it('are spread over the folders by their lines, the same for the same seed', () => {
    const sources = [source, sourceOf('large/a.ts', CODE.repeat(3)), sourceOf('index.ts', CODE)]
    expect(quotas(sources, 10)).to.deep.equal(new Map([['large', 6], ['.', 2], ['things', 2]]))
    const chosen = choose(sources, 10, seeded(1))
    expect(chosen).to.have.length(10)
    expect(new Set(chosen).size).to.equal(10)
    expect(choose(sources, 10, seeded(1))).to.deep.equal(chosen)
  })
})
