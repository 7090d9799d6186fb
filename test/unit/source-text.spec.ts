import { expect } from 'chai'
import { onlyReturnsArray, mayReadPrevious } from '../../src/util/source-text.js'

describe('the source text of a function', () => {
  for (const [text, position, expected] of [
    ['key => db.get(key)', 1, false],
    ['async (key, { signal, setTags: tag }) => db.get(key, signal)', 1, false],
    ['async load (key) { return db.get(key) }', 1, false],
    ['() => db.get(...ids)', 0, false],
    ['({ signal }) => db.get(id, signal)', 0, false],
    ['context => fetchRow(context)', 0, true],
    ['(key, { previous }) => previous?.value', 1, true],
    ['(key, { signal, ...rest }) => fetchRow(key, rest)', 1, true],
    ['(key, context = {}) => fetchRow(key, context)', 1, true],
    ['(...args) => fetchRow(...args)', 1, true],
    ['function () { return fetchRow.apply(this, arguments) }', 1, true],
    ['function () { [native code] }', 1, true]
  ] as const) {
    it(`shows that \`${text}\` ${expected ? 'may read' : 'cannot read'} the previous value`, () => {
      expect(mayReadPrevious(text, position)).to.equal(expected)
    })
  }

  it('shows that a list of tags has no side effect only if it calls nothing', () => {
    const texts = ["(row, { id }) => ['row:' + id]", 'row => [log(row)]', "row => { log(row); return ['rows'] }"]
    expect(texts.map(onlyReturnsArray)).to.deep.equal([true, false, false])
  })
})
