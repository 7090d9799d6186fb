import { expect } from 'chai'
import { Widener } from '../../../src/store/columns.js'
import type { Access } from '../../../src/store/columns.js'

const SIZE = 64
interface Table { marks: Int32Array, times: Float64Array }
const COLUMNS: ReadonlyArray<Access<Table>> = [
  [table => table.marks, (table, column) => { table.marks = column }, -1],
  [table => table.times, (table, column) => { table.times = column }]
]

function setUp (): { table: Table, widener: Widener<Table> } {
  const table: Table = { marks: new Int32Array(SIZE).fill(-1), times: new Float64Array(SIZE) }
  return { table, widener: new Widener(table, COLUMNS, SIZE) }
}

describe('columns that become longer', () => {
  it('keep what was written, also between two steps, and are empty elsewhere', () => {
    const { table, widener } = setUp()
    const count = 50_000
    for (let slot = 0; slot < count; slot++) {
      widener.reach(slot)
      table.marks[slot] = table.times[slot] = slot
      table.times[0] = slot
    }
    expect(table.marks.every((mark, slot) => mark === (slot < count ? slot : -1))).to.equal(true)
    expect(table.times.every((time, slot) => time === (slot === 0 ? count - 1 : slot < count ? slot : 0))).to.equal(true)
  })

  it('have a slot that lies far behind their end', () => {
    const { table, widener } = setUp()
    widener.reach(10_000)
    expect([table.marks[10_000], table.times[10_000]]).to.deep.equal([-1, 0])
  })

  it('free the memory of a column that is replaced, without the garbage collector', () => {
    const { table, widener } = setUp()
    widener.reach(10_000)
    const replaced = [table.marks, table.times]
    widener.reach(20_000)
    expect(replaced.map(({ buffer }) => buffer.byteLength)).to.deep.equal([0, 0])
  })

  it('are not copied for the same slot, once they are long', () => {
    const { table, widener } = setUp()
    const copied: number[] = []
    widener.reach(10_000)
    for (let slot = 10_000; slot < 100_000; slot++) {
      const { marks, times } = table
      widener.reach(slot)
      copied.push(Number(marks !== table.marks) + Number(times !== table.times))
    }
    expect([...new Set(copied)].sort()).to.deep.equal([0, 1])
  })
})
