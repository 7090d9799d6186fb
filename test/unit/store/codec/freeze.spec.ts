import { expect } from 'chai'
import assert from 'node:assert/strict'
import { inspect } from 'node:util'
import { freeze, shareDates } from '../../../../src/store/freeze.js'

describe('freeze()', () => {
  it('freezes all that a value holds', () => {
    const value = { a: [{ b: [1] }], c: { d: 'e' } }
    expect(freeze(value)).to.be.greaterThan(100)
    for (const part of [value, value.a, value.a[0], value.a[0]?.b, value.c]) expect(Object.isFrozen(part)).to.equal(true)
  })

  it('says when a value, or some part of it, cannot be frozen', () => {
    for (const part of [new Date(), new Set(), new Map(), new ArrayBuffer(1), /x/g]) {
      expect([freeze(part), freeze([1, { part }, 2]), Object.isFrozen(part)]).to.deep.equal([undefined, undefined, false])
    }
  })

  it('measures: letters of one or two bytes, numbers that are small integers or not, names, typed arrays', () => {
    expect([freeze('x'.repeat(100)), freeze('é'.repeat(100)), freeze('ж'.repeat(100))]).to.deep.equal([124, 124, 224])
    expect([freeze(null), freeze(undefined), freeze(true), freeze(-5), freeze(0.5), freeze(2 ** 31)]).to.deep.equal([0, 0, 0, 0, 16, 16])
    expect(freeze([1, 2, 'abcd'])).to.equal(56 + 3 * 8 + 28)
    expect(freeze({ one: 1, two: 2 })).to.equal(56 + 2 * 8 + 6)
    expect([freeze(new Uint8Array(1_000)), freeze(10n ** 100n)].every(size => (size ?? 0) > 50)).to.equal(true)
  })

  it('comes to an end where a part is in itself or in many places, and counts it once', () => {
    const circular: unknown[] = []
    circular.push(circular, { circular })
    expect(freeze(circular)).to.be.within(100, 200)
    let wide: unknown = ['end']
    for (let i = 0; i < 100; i++) wide = [wide, wide]
    expect(freeze(wide)).to.be.lessThan(10_000)
  })
})

describe('shareDates()', () => {
  const make = (): { rows: Array<{ id: number, at: Date, span: [Date, string] }> } => ({ rows: [1, 2].map(id => ({ id, at: new Date(id), span: [new Date(0), 'x'] })) })

  it('makes a value with Dates one that can be frozen, and looks the same to whoever reads, compares, copies or prints it', () => {
    const shared = shareDates(make()) as ReturnType<typeof make>
    expect(freeze(shared)).to.be.greaterThan(100)
    assert.deepEqual(shared, make())
    expect(shared).to.deep.equal(make())
    const looks: Array<(value: typeof shared) => unknown> = [value => JSON.stringify(value), value => inspect(value), value => structuredClone(value), value => ({ ...value.rows[0] })]
    for (const show of looks) assert.deepEqual(show(shared), show(make()))
    expect(() => { (shared.rows[0] as { id: number }).id = 5 }).to.throw(TypeError)
  })

  it('gives each reader a Date of its own', () => {
    const [row] = (shareDates(make()) as ReturnType<typeof make>).rows
    const at = row?.at as Date
    at.setFullYear(1999)
    expect([at.getFullYear(), row?.at.getTime()]).to.deep.equal([1999, 1])
  })

  it('follows a value that is in itself', () => {
    const value: Record<string, unknown> = { at: new Date(5) }
    value.list = [value]
    const shared = shareDates(value) as { list: unknown[] }
    expect([shared.list[0] === shared, freeze(shared)]).to.deep.equal([true, freeze(shared)])
  })

  it('leaves a property that is called __proto__ one', () => {
    const value = { at: new Date(5), body: JSON.parse('{"__proto__": {"isAdmin": true}}') as Record<string, unknown> }
    const { body } = shareDates(value) as typeof value
    expect([body.isAdmin, Object.keys(body)]).to.deep.equal([undefined, ['__proto__']])
  })

  it('leaves Dates where they are in a table by some key, which would need a getter for each', () => {
    const table = Object.fromEntries(Array.from({ length: 2_000 }, (_, i) => [`key ${i}`, new Date(i)]))
    expect(freeze(shareDates(table))).to.equal(undefined)
  })

  it('shares a large table that has one Date', () => {
    const rates = Object.fromEntries(Array.from({ length: 2_000 }, (_, i) => [`key ${i}`, i]))
    expect(freeze(shareDates({ ...rates, updatedAt: new Date(0) }))).to.be.a('number')
  })

  it('shares the Dates of a row, however many other names of Dates the process has seen', () => {
    for (let i = 0; i < 2_000; i++) {
      const row = shareDates({ [`name ${i}`]: new Date(i) }) as Record<string, Date>
      expect([typeof freeze(row), row[`name ${i}`]?.getTime()]).to.deep.equal(['number', i])
    }
  })
})
