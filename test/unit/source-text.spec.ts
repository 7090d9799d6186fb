import { expect } from 'chai'
import { onlyReturnsArray } from '../../src/util/source-text.ts'

describe('the source text of a function', () => {
  it('shows that a list of tags has no side effect only if it calls nothing', () => {
    const texts = ["(row, { id }) => ['row:' + id]", 'row => [log(row)]', "row => { log(row); return ['rows'] }"]
    expect(texts.map(onlyReturnsArray)).to.deep.equal([true, false, false])
  })
})
